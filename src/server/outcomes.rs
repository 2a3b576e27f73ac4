//! Outcomes of submissions on their way to the connections.
//!
//! Whoever has them, the apply thread as a rule, puts them into the queue of the client's I/O thread, where
//! a task hands them out: to wake each connection from another thread would cost a system call for each.
//! For the same reason the driver is woken once for all submissions of a round of connections.

use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};

use crate::node::Outcome;

/// The queues of all I/O threads, by their numbers.
pub struct Outcomes {
    threads: Vec<Queue>,
}

#[derive(Default)]
struct Queue {
    outcomes: Mutex<Vec<(oneshot::Sender<Outcome>, Outcome)>>,
    arrived: Notify,
    submitted: Notify,
}

impl Outcomes {
    /// For so many threads.
    pub fn new(threads: usize) -> Outcomes {
        Outcomes { threads: (0..threads).map(|_| Queue::default()).collect() }
    }

    /// Has an outcome handed out on that thread.
    pub fn send(&self, thread: usize, to: oneshot::Sender<Outcome>, outcome: Outcome) {
        let queue = &self.threads[thread];
        let mut outcomes = queue.outcomes.lock();
        let is_first = outcomes.is_empty();
        outcomes.push((to, outcome));
        drop(outcomes);
        if is_first {
            queue.arrived.notify_one();
        }
    }

    /// A connection of that thread has submitted something without waking the driver.
    pub fn note_submitted(&self, thread: usize) {
        self.threads[thread].submitted.notify_one();
    }

    /// Calls `wake` after submissions of that thread, for ever. It must run on that thread, where it is queued
    /// behind the connections that are ready, so their submissions share an entry.
    pub async fn wake_driver(&self, thread: usize, wake: impl Fn()) {
        loop {
            self.threads[thread].submitted.notified().await;
            wake();
        }
    }

    /// Hands out what is sent to that thread, for ever. To be run there.
    pub async fn hand_out(&self, thread: usize) {
        let queue = &self.threads[thread];
        loop {
            queue.arrived.notified().await;
            let outcomes = std::mem::take(&mut *queue.outcomes.lock());
            for (to, outcome) in outcomes {
                // The client may have gone meanwhile.
                let _ = to.send(outcome);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::node::{Answers, Refusal};

    #[tokio::test]
    async fn each_gets_its_own_and_who_has_gone_holds_nobody_up() {
        let outcomes = Arc::new(Outcomes::new(2));
        let there = outcomes.clone();
        let task = tokio::spawn(async move { there.hand_out(1).await });
        let (first, one) = oneshot::channel();
        let (gone, _) = oneshot::channel();
        let (last, other) = oneshot::channel();
        outcomes.send(1, gone, Err(Refusal::Uncertain));
        outcomes.send(1, first, Ok(Answers::default()));
        outcomes.send(1, last, Err(Refusal::Uncertain));
        assert_eq!(other.await, Ok(Err(Refusal::Uncertain)));
        assert_eq!(one.await, Ok(Ok(Answers::default())));
        task.abort();
    }
}
