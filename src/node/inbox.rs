//! What the driver has to take in: many threads and tasks push, the driver takes everything that is
//! there at once.

use parking_lot::Mutex;
use tokio::sync::Notify;

use super::environment::Input;

/// An unbounded queue; what bounds it is the flow control of those who push.
#[derive(Default)]
pub struct Inbox {
    letters: Mutex<Letters>,
    arrived: Notify,
}

#[derive(Default)]
struct Letters {
    queue: Vec<Input>,
    /// The driver was told that something is there, and has not taken it yet.
    is_told: bool,
    closed: bool,
}

impl Inbox {
    /// Adds one, and wakes the driver. After [`Inbox::close`] it is dropped.
    pub fn push(&self, input: Input) {
        let mut letters = self.letters.lock();
        if letters.closed {
            return;
        }
        letters.queue.push(input);
        let is_first = !std::mem::replace(&mut letters.is_told, true);
        drop(letters);
        if is_first {
            self.arrived.notify_one();
        }
    }

    /// Adds one without waking the driver: it finds it at its next step.
    pub fn push_quietly(&self, input: Input) {
        let mut letters = self.letters.lock();
        if !letters.closed {
            letters.queue.push(input);
        }
    }

    /// Wakes the driver for what was pushed quietly, unless it has taken that already.
    pub fn wake(&self) {
        let mut letters = self.letters.lock();
        if !letters.queue.is_empty() && !std::mem::replace(&mut letters.is_told, true) {
            drop(letters);
            self.arrived.notify_one();
        }
    }

    /// Waits until something was pushed since the last [`Inbox::take`]. Cancel safe.
    pub async fn wait(&self) {
        while !self.letters.lock().is_told {
            self.arrived.notified().await;
        }
    }

    /// Swaps all that is there into `into`, which must be empty.
    pub fn take(&self, into: &mut Vec<Input>) {
        assert!(into.is_empty(), "{} inputs were not read", into.len());
        let mut letters = self.letters.lock();
        letters.is_told = false;
        std::mem::swap(&mut letters.queue, into);
    }

    /// Nothing more is taken in; what is there can still be taken out.
    pub fn close(&self) {
        self.letters.lock().closed = true;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn one_that_waits_hears_of_the_first_and_takes_all() {
        let inbox = std::sync::Arc::new(Inbox::default());
        let pushed = inbox.clone();
        let pusher = tokio::spawn(async move {
            for _ in 0..100 {
                pushed.push_quietly(Input::Stop);
                pushed.push(Input::Stop);
                tokio::task::yield_now().await;
            }
        });
        let (mut inputs, mut count) = (Vec::new(), 0);
        while count < 200 {
            inbox.wait().await;
            inbox.take(&mut inputs);
            assert!(!inputs.is_empty());
            count += inputs.drain(..).count();
        }
        pusher.await.expect("the pusher ends");
        inbox.close();
        inbox.push(Input::Stop);
        inbox.take(&mut inputs);
        assert!(inputs.is_empty(), "taken in after the end");
    }
}
