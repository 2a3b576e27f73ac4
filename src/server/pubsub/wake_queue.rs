//! Wakes many subscribers a few at a time, so that the other clients of their thread do not wait behind ten thousand
//! of them.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::task::yield_now;

use crate::server::clients::registry::Client;

/// Connections that are called together: some milliseconds of work.
pub(in crate::server) const AT_ONCE: usize = 100;

/// Those whose turn comes later.
#[derive(Debug, Default)]
pub(in crate::server) struct WakeQueue {
    waiting: Mutex<VecDeque<Arc<Client>>>,
    added: Notify,
}

impl WakeQueue {
    /// They are called in this order, after those who wait already.
    pub fn add(&self, connections: Vec<Arc<Client>>) {
        if !connections.is_empty() {
            self.waiting.lock().extend(connections);
            self.added.notify_one();
        }
    }

    /// Calls them, for ever. Other connections of the same thread get their turn in between.
    pub async fn run(&self) {
        loop {
            self.added.notified().await;
            while self.wake_some() {
                yield_now().await;
            }
        }
    }

    /// Whether there were any.
    fn wake_some(&self) -> bool {
        let mut waiting = self.waiting.lock();
        let count = waiting.len().min(AT_ONCE);
        let next: Vec<_> = waiting.drain(..count).collect();
        drop(waiting);
        next.iter().for_each(|connection| connection.call());
        !next.is_empty()
    }
}
