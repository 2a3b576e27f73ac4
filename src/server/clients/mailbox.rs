//! What one client has subscribed to, and the messages that wait for its connection.
//!
//! Who publishes never waits for a subscriber: a client for whom too much waits is parted from.

use std::collections::{BTreeSet, VecDeque};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use parking_lot::Mutex;
use resp::Reply;

use crate::server::clients::limits::{OutputWatch, SharedOutputLimits};
use crate::server::clients::registry::Client;

/// What a message takes beside its bytes.
const MESSAGE_BYTES: usize = 64;

/// What may be subscribed to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::server) enum Kind {
    Channel,
    /// All channels whose names match, but no shard channels.
    Pattern,
    ShardChannel,
}

impl Kind {
    pub const COUNT: usize = 3;
}

/// One for each client.
#[derive(Debug, Default)]
pub(in crate::server) struct Mailbox {
    /// Its socket, if it has one.
    connection: OnceLock<Arc<Client>>,
    /// How much may wait. A single message may be longer. Without a socket the default applies.
    limits: OnceLock<Arc<SharedOutputLimits>>,
    /// By kind. Changed only under the lock of the index that has the same names.
    names: Mutex<[BTreeSet<Bytes>; Kind::COUNT]>,
    /// How many names there are, for those who ask before each command.
    count: AtomicUsize,
    waiting: Mutex<Waiting>,
}

#[derive(Debug, Default)]
struct Waiting {
    pushes: VecDeque<Arc<Reply>>,
    bytes: usize,
    watch: OutputWatch,
    /// Too much waited: the client gets nothing more.
    lost: bool,
}

/// What became of a message.
pub(in crate::server) enum Posted {
    /// The client gets nothing more.
    Lost,
    /// It waits, and the connection knows that something does.
    Queued,
    /// It waits, and this connection is to be called: it then takes all.
    NeedsWake(Arc<Client>),
}

impl Mailbox {
    /// This socket is called when something waits. To be said once.
    pub fn connect(&self, connection: Arc<Client>, limits: Arc<SharedOutputLimits>) {
        let is_first = self.connection.set(connection).is_ok() && self.limits.set(limits).is_ok();
        assert!(is_first, "a client has one connection");
    }

    /// Returns the bytes of the messages that wait.
    pub fn bytes(&self) -> usize {
        self.waiting.lock().bytes
    }

    /// Whether the client has subscribed to anything.
    pub fn has_subscriptions(&self) -> bool {
        self.count.load(Ordering::Relaxed) > 0
    }

    /// How many names it has subscribed to, by kind.
    pub fn counts(&self) -> [usize; Kind::COUNT] {
        self.names.lock().each_ref().map(BTreeSet::len)
    }

    /// What it has subscribed to.
    pub fn names(&self, kind: Kind) -> Vec<Bytes> {
        self.names.lock()[kind as usize].iter().cloned().collect()
    }

    pub(in crate::server) fn add(&self, kind: Kind, name: Bytes) {
        if self.names.lock()[kind as usize].insert(name) {
            self.count.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Whether it was there.
    pub(in crate::server) fn remove(&self, kind: Kind, name: &[u8]) -> bool {
        let removed = self.names.lock()[kind as usize].remove(name);
        if removed {
            self.count.fetch_sub(1, Ordering::Relaxed);
        }
        removed
    }

    /// Puts a message in, of so many bytes, and calls the connection; whether the client may still get it.
    pub fn post(&self, push: &Arc<Reply>, bytes: usize) -> bool {
        match self.put(push, bytes) {
            Posted::Lost => false,
            Posted::Queued => true,
            Posted::NeedsWake(connection) => {
                connection.call();
                true
            }
        }
    }

    /// Puts a message in, of so many bytes.
    pub fn put(&self, push: &Arc<Reply>, bytes: usize) -> Posted {
        let mut waiting = self.waiting.lock();
        if waiting.lost {
            return Posted::Lost;
        }
        let all = waiting.bytes + bytes + MESSAGE_BYTES;
        let limit = self.limits.get().map(|it| it.get()).unwrap_or_default().pubsub;
        if waiting.watch.is_exceeded(limit, all) && !waiting.pushes.is_empty() {
            *waiting = Waiting { lost: true, ..Waiting::default() };
            drop(waiting);
            if let Some(connection) = self.connection.get() {
                let (id, address) = (connection.id(), connection.address());
                tracing::warn!(
                    "closed the connection of subscriber {id} from {address}: too slow, {all} bytes wait \
                     (client-output-buffer-limit)"
                );
                connection.kill();
            }
            return Posted::Lost;
        }
        waiting.bytes = all;
        waiting.pushes.push_back(push.clone());
        match (waiting.pushes.len(), self.connection.get()) {
            (1, Some(connection)) => Posted::NeedsWake(connection.clone()),
            _ => Posted::Queued,
        }
    }

    /// What waits, oldest first.
    pub fn take(&self) -> VecDeque<Arc<Reply>> {
        let mut waiting = self.waiting.lock();
        (waiting.bytes, waiting.watch) = Default::default();
        std::mem::take(&mut waiting.pushes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WAITING_BYTES_MAX: usize = 32 << 20;

    #[test]
    fn who_does_not_read_gets_nothing_more() {
        let mailbox = Mailbox::default();
        let push = Arc::new(Reply::Push(Vec::new()));
        let half = WAITING_BYTES_MAX / 2 - MESSAGE_BYTES;
        assert!(mailbox.post(&push, 2 * WAITING_BYTES_MAX), "a long one waits alone");
        assert_eq!(mailbox.take().len(), 1);
        assert!(mailbox.post(&push, half) && mailbox.post(&push, half));
        assert_eq!(mailbox.take().len(), 2, "who reads gets the next ones");
        assert!(mailbox.post(&push, half) && mailbox.post(&push, half));
        assert!(!mailbox.post(&push, 0));
        assert_eq!(mailbox.take().len(), 0);
        assert!(!mailbox.post(&push, 0));
    }
}
