//! A thread that does for clients what the driver's thread has caused.
//!
//! Waking waiters and delivering messages take locks that client work can hold for long, and take time in proportion
//! to the number of clients. The driver's thread only queues such jobs here. They run in the order of the calls.

use std::io;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Sender, channel};
use std::sync::{Arc, OnceLock, Weak};
use std::thread;

use crate::server::Shared;
use crate::server::blocking::queues::Respond;

/// The most bytes of messages from other nodes that wait here.
const MESSAGE_BYTES_MAX: usize = 256 << 20;
/// What a queued message takes beside its bytes.
const MESSAGE_OVERHEAD_BYTES: usize = 128;

type Job = Box<dyn FnOnce() + Send>;

/// The queue of that thread. Until it is started, as in the simulator, jobs run on the caller's thread.
#[derive(Default)]
pub struct Relay {
    jobs: OnceLock<Sender<Job>>,
    message_bytes: Arc<AtomicUsize>,
}

impl Relay {
    /// Starts the thread, which ends when this is dropped.
    ///
    /// # Errors
    /// The operating system has no thread for us.
    pub fn start(&self) -> io::Result<()> {
        let (jobs, queued) = channel::<Job>();
        let run = move || queued.into_iter().for_each(|job| job());
        thread::Builder::new().name("relay".to_owned()).spawn(run)?;
        assert!(self.jobs.set(jobs).is_ok(), "the relay is started once");
        Ok(())
    }

    /// Queues a job. Never waits.
    pub fn run(&self, job: impl FnOnce() + Send + 'static) {
        match self.jobs.get() {
            // The thread outlives the sender, since a panic ends the process.
            Some(jobs) => drop(jobs.send(Box::new(job))),
            None => job(),
        }
    }

    /// Queues the delivery of a message of so many bytes. Drops it if too much is queued: delivery is at most once.
    pub fn run_for_message(&self, bytes: usize, job: impl FnOnce() + Send + 'static) {
        if self.message_bytes.load(Ordering::Relaxed) >= MESSAGE_BYTES_MAX {
            return;
        }
        let (queued, bytes) = (self.message_bytes.clone(), bytes + MESSAGE_OVERHEAD_BYTES);
        queued.fetch_add(bytes, Ordering::Relaxed);
        self.run(move || {
            job();
            queued.fetch_sub(bytes, Ordering::Relaxed);
        });
    }
}

/// Wraps `respond` so that refusals, which come from the driver, reach it through the relay.
pub fn refusals(shared: Weak<Shared>, respond: Respond) -> Respond {
    Box::new(move |outcome| match shared.upgrade().filter(|_| outcome.is_err()) {
        Some(shared) => shared.relay.run(move || respond(outcome)),
        None => respond(outcome),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stalled_job_holds_up_no_caller_and_messages_behind_it_are_bounded() {
        let relay = Relay::default();
        relay.start().expect("a thread starts");
        let ((go_on, stalled), (done, order)) = (channel(), channel());
        relay.run(move || stalled.recv().expect("the test goes on"));
        for number in 0..3 {
            let done = done.clone();
            relay.run_for_message(MESSAGE_BYTES_MAX / 2, move || done.send(number).expect("heard"));
        }
        relay.run(move || done.send(9).expect("heard"));
        go_on.send(()).expect("the job waits");
        assert_eq!(order.iter().collect::<Vec<_>>(), [0, 1, 9]);
    }
}
