//! The driver's input queue. Many threads and tasks push, and the driver takes all queued inputs at
//! once.

use parking_lot::Mutex;
use tokio::sync::Notify;

use super::environment::Input;

/// An unbounded queue of inputs. The producers' own flow control limits its size.
#[derive(Default)]
pub struct Inbox {
    state: Mutex<State>,
    arrived: Notify,
}

#[derive(Default)]
struct State {
    queue: Vec<Input>,
    /// The driver has been woken and has not taken the queue yet.
    is_woken: bool,
    /// The number of queued [votes](Input::is_vote).
    votes: usize,
    /// Up to this many votes do not wake the driver.
    idle_votes: usize,
    closed: bool,
}

impl Inbox {
    /// Queues an input and wakes the driver, unless it is an idle vote. After [`Inbox::close`] the input
    /// is dropped.
    #[doc(hidden)]
    pub fn enqueue(&self, input: Input) {
        let mut state = self.state.lock();
        if state.closed {
            return;
        }
        let is_vote = input.is_vote();
        state.queue.push(input);
        state.votes += usize::from(is_vote);
        let wakes = !is_vote || state.votes > state.idle_votes;
        let is_first = wakes && !std::mem::replace(&mut state.is_woken, true);
        drop(state);
        if is_first {
            self.arrived.notify_one();
        }
    }

    /// Queues an input without waking the driver, which takes it in the next iteration of its loop.
    pub(crate) fn enqueue_quietly(&self, input: Input) {
        let mut state = self.state.lock();
        if !state.closed {
            state.queue.push(input);
        }
    }

    /// Wakes the driver if inputs are queued.
    pub fn wake(&self) {
        let mut state = self.state.lock();
        if !state.queue.is_empty() && !std::mem::replace(&mut state.is_woken, true) {
            drop(state);
            self.arrived.notify_one();
        }
    }

    /// Wakes the driver even if no input is queued.
    pub(super) fn interrupt(&self) {
        self.state.lock().is_woken = true;
        self.arrived.notify_one();
    }

    /// Waits until the driver has been woken since the last [`Inbox::dequeue_all`], or more than `idle_votes`
    /// votes are queued. Cancel safe.
    pub async fn wait(&self, idle_votes: usize) {
        {
            let mut state = self.state.lock();
            state.idle_votes = idle_votes;
            state.is_woken |= state.votes > idle_votes;
        }
        while !self.state.lock().is_woken {
            self.arrived.notified().await;
        }
    }

    /// Moves all queued inputs to `into`, which must be empty.
    #[doc(hidden)]
    pub fn dequeue_all(&self, into: &mut Vec<Input>) {
        assert!(into.is_empty(), "{} inputs were not processed", into.len());
        let mut state = self.state.lock();
        // Only the next wait knows which of the votes that arrive during the step are idle.
        (state.is_woken, state.votes, state.idle_votes) = (false, 0, usize::MAX);
        std::mem::swap(&mut state.queue, into);
    }

    /// Rejects further inputs. Queued inputs can still be taken.
    pub fn close(&self) {
        self.state.lock().closed = true;
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::task::{Context, Waker};

    use super::*;
    use crate::paxos::SaveId;

    #[test]
    fn idle_votes_do_not_wake_the_driver_whenever_they_arrive() {
        let (inbox, mut context) = (Inbox::default(), Context::from_waker(Waker::noop()));
        let vote = || inbox.enqueue(Input::Saved(SaveId(1)));
        for during_step in 0..=3 {
            inbox.dequeue_all(&mut Vec::new());
            (0..during_step).for_each(|_| vote());
            let mut wait = pin!(inbox.wait(2));
            for _ in during_step..3 {
                assert!(wait.as_mut().poll(&mut context).is_pending());
                vote();
            }
            assert!(wait.poll(&mut context).is_ready());
        }
    }

    #[tokio::test]
    async fn a_waiting_driver_is_woken_and_takes_all_inputs() {
        let inbox = std::sync::Arc::new(Inbox::default());
        let pushed = inbox.clone();
        let pusher = tokio::spawn(async move {
            for _ in 0..100 {
                pushed.enqueue_quietly(Input::Stop);
                pushed.enqueue(Input::Stop);
                tokio::task::yield_now().await;
            }
        });
        let (mut inputs, mut count) = (Vec::new(), 0);
        while count < 200 {
            inbox.wait(0).await;
            inbox.dequeue_all(&mut inputs);
            assert!(!inputs.is_empty());
            count += inputs.drain(..).count();
        }
        pusher.await.expect("the producer does not panic");
        inbox.close();
        inbox.enqueue(Input::Stop);
        inbox.dequeue_all(&mut inputs);
        assert!(inputs.is_empty(), "an input was queued after close");
    }
}
