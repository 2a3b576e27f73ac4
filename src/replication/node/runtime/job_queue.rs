//! A worker thread's queue. Many threads push, and the worker takes all queued jobs at once.

use std::mem::discriminant;

use parking_lot::{Condvar, Mutex};

/// An unbounded queue. The producers' own flow control limits its size.
pub struct JobQueue<T> {
    state: Mutex<State<T>>,
    arrived: Condvar,
}

struct State<T> {
    queue: Vec<T>,
    closed: bool,
}

impl<T> Default for JobQueue<T> {
    fn default() -> Self {
        let state = State { queue: Vec::new(), closed: false };
        JobQueue { state: Mutex::new(state), arrived: Condvar::new() }
    }
}

impl<T> JobQueue<T> {
    /// Queues a job. After [`JobQueue::close`] the job is dropped.
    pub fn push(&self, job: T) {
        self.push_quietly(job);
        self.wake();
    }

    /// Queues a job without waking the worker.
    pub fn push_quietly(&self, job: T) {
        let mut state = self.state.lock();
        if !state.closed {
            state.queue.push(job);
        }
    }

    /// Makes the worker look at the queue.
    pub fn wake(&self) {
        self.arrived.notify_one();
    }

    /// Replaces the queued jobs of the same variant with `job`.
    pub fn replace(&self, job: T) {
        self.state.lock().queue.retain(|queued| discriminant(queued) != discriminant(&job));
        self.push(job);
    }

    /// Returns whether no job waits to be taken.
    pub fn is_empty(&self) -> bool {
        self.state.lock().queue.is_empty()
    }

    /// Waits for a job, then moves all queued jobs to `into`, which must be empty. Returns false
    /// once the queue is closed and empty.
    pub fn take(&self, into: &mut Vec<T>) -> bool {
        assert!(into.is_empty(), "{} jobs were not processed", into.len());
        let mut state = self.state.lock();
        self.arrived.wait_while(&mut state, |state| state.queue.is_empty() && !state.closed);
        std::mem::swap(&mut state.queue, into);
        !state.closed || !into.is_empty()
    }

    /// Waits for a job without taking it. Returns false once the queue is closed and empty.
    pub fn wait(&self) -> bool {
        let mut state = self.state.lock();
        self.arrived.wait_while(&mut state, |state| state.queue.is_empty() && !state.closed);
        !state.queue.is_empty()
    }

    /// Takes the queued jobs without waiting, unless one of them fails `is_wanted`.
    pub fn take_if_all(&self, is_wanted: impl Fn(&T) -> bool) -> Option<Vec<T>> {
        let queue = &mut self.state.lock().queue;
        queue.iter().all(is_wanted).then(|| std::mem::take(queue))
    }

    /// Returns whether [`JobQueue::close`] has been called.
    pub(super) fn is_closed(&self) -> bool {
        self.state.lock().closed
    }

    /// Rejects further jobs. Queued jobs can still be taken.
    pub fn close(&self) {
        self.state.lock().closed = true;
        self.arrived.notify_all();
    }
}
