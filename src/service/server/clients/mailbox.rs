//! One client's subscriptions, and the messages that its connection has not taken yet.
//!
//! A publisher never waits for a subscriber. A slow subscriber is disconnected when its buffer
//! fills.

use std::collections::{BTreeSet, VecDeque};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use parking_lot::Mutex;
use resp::Reply;

use crate::command::acl::User;
use crate::proxy::resumption::Position;
use crate::server::clients::limits::{OutputWatch, SharedOutputLimits};
use crate::server::clients::registry::Client;

/// The estimated overhead of one message, in bytes.
const MESSAGE_BYTES: usize = 64;

/// A message, and its size in bytes.
pub(in crate::server) type SizedPush = (Arc<Reply>, usize);

/// The kinds of subscription.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::server) enum Kind {
    Channel,
    /// A PSUBSCRIBE pattern. It matches ordinary channels, but not shard channels.
    Pattern,
    ShardChannel,
}

impl Kind {
    pub const COUNT: usize = 3;
}

/// The subscriptions and pending messages of one client.
#[derive(Debug, Default)]
pub(in crate::server) struct Mailbox {
    /// The client's connection, if it has one.
    connection: OnceLock<Arc<Client>>,
    /// The limits on the total size of pending messages. A single message may exceed them. They are
    /// unset if the client has no connection, and the default limits then apply.
    limits: OnceLock<Arc<SharedOutputLimits>>,
    /// The subscribed channels and patterns, by kind. They change only while the node's
    /// subscription index is locked.
    names: Mutex<[BTreeSet<Bytes>; Kind::COUNT]>,
    /// The number of subscriptions. It is read without a lock before every command.
    count: AtomicUsize,
    waiting: Mutex<Waiting>,
    /// Whether the client's proxy can continue it on another connection; see `pubsub/sequence.rs`.
    is_resumable: AtomicBool,
    /// The user whose key permissions decide which key names a message may reveal; `None` while the
    /// client is not logged in.
    user: Mutex<Option<Arc<User>>>,
}

#[derive(Debug, Default)]
struct Waiting {
    pushes: VecDeque<Arc<Reply>>,
    bytes: usize,
    watch: OutputWatch,
    /// Whether the client has exceeded its output buffer limit. It then receives no more messages.
    lost: bool,
    /// The position of a resumable subscriber that has all `pushes`. It is `None` if it has missed one.
    position: Option<Position>,
}

/// The result of adding a Pub/Sub message to a subscriber's queue.
pub(in crate::server) enum Posted {
    /// The message was dropped, because the client has exceeded its output buffer limit. The client
    /// receives no more messages.
    Lost,
    /// The message was queued, and no further wake-up is needed.
    Queued,
    /// The message is the first in the queue, so this connection must be woken.
    NeedsWake(Arc<Client>),
}

impl Mailbox {
    /// Sets the connection that is woken for new messages. It must be called at most once.
    pub fn connect(&self, connection: Arc<Client>, limits: Arc<SharedOutputLimits>) {
        let is_first = self.connection.set(connection).is_ok() && self.limits.set(limits).is_ok();
        assert!(is_first, "the connection is already set");
    }

    pub fn connection(&self) -> Option<&Arc<Client>> {
        self.connection.get()
    }

    pub fn is_resumable(&self) -> bool {
        self.is_resumable.load(Ordering::Relaxed)
    }

    /// Makes the client resumable at `position`, and drops its pending messages.
    pub fn begin_resumable(&self, position: Position) {
        let mut waiting = self.waiting.lock();
        let lost = waiting.lost;
        *waiting = Waiting { lost, position: (!lost).then_some(position), ..Waiting::default() };
        self.is_resumable.store(true, Ordering::Relaxed);
    }

    pub fn end_resumable(&self) {
        self.is_resumable.store(false, Ordering::Relaxed);
    }

    /// Records that a resumable subscriber may have missed a message.
    pub fn interrupt(&self) {
        self.waiting.lock().position = None;
    }

    /// Sets the client's user.
    pub fn set_user(&self, user: Option<Arc<User>>) {
        *self.user.lock() = user;
    }

    /// Returns whether a message to this client may name `key`.
    pub fn may_name(&self, key: &[u8]) -> bool {
        let user = self.user.lock();
        user.as_ref().is_some_and(|user| user.is_unrestricted() || user.may_read_key(key))
    }

    /// Returns the size of the pending messages in bytes.
    pub fn bytes(&self) -> usize {
        self.waiting.lock().bytes
    }

    pub fn has_subscriptions(&self) -> bool {
        self.count.load(Ordering::Relaxed) > 0
    }

    /// Returns the number of subscriptions of each kind.
    pub fn counts(&self) -> [usize; Kind::COUNT] {
        self.names.lock().each_ref().map(BTreeSet::len)
    }

    /// Returns the names of the client's subscriptions of type `kind`, such as channels or
    /// patterns.
    pub fn names(&self, kind: Kind) -> Vec<Bytes> {
        self.names.lock()[kind as usize].iter().cloned().collect()
    }

    /// Returns whether the client has this subscription.
    pub fn has(&self, kind: Kind, name: &[u8]) -> bool {
        self.names.lock()[kind as usize].contains(name)
    }

    pub(in crate::server) fn add(&self, kind: Kind, name: Bytes) {
        if self.names.lock()[kind as usize].insert(name) {
            self.count.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Removes a subscription. Returns whether it existed.
    pub(in crate::server) fn remove(&self, kind: Kind, name: &[u8]) -> bool {
        let removed = self.names.lock()[kind as usize].remove(name);
        if removed {
            self.count.fetch_sub(1, Ordering::Relaxed);
        }
        removed
    }

    /// Queues the message `push`, whose size is `bytes`, and wakes the subscriber's connection.
    /// Returns false if the message was dropped.
    pub fn post(&self, push: &Arc<Reply>, bytes: usize) -> bool {
        match self.put(push, bytes) {
            Posted::Lost => false,
            Posted::Queued => true,
            Posted::NeedsWake(connection) => {
                connection.notify();
                true
            }
        }
    }

    /// Queues the message `push`, whose size is `bytes`. The caller must wake the subscriber's
    /// connection if the result says so.
    pub fn put(&self, push: &Arc<Reply>, bytes: usize) -> Posted {
        self.put_into(&mut self.waiting.lock(), push, bytes)
    }

    /// Queues the messages with which a resumable subscriber reaches `position`, so that it takes either
    /// all or none. Returns its connection if the caller must wake that.
    pub fn put_all(&self, pushes: &[SizedPush], position: Position) -> Option<Arc<Client>> {
        let (mut waiting, mut woken) = (self.waiting.lock(), None);
        waiting.position = Some(waiting.position?.merge(position));
        for (push, bytes) in pushes {
            if let Posted::NeedsWake(connection) = self.put_into(&mut waiting, push, *bytes) {
                woken = Some(connection);
            }
        }
        woken
    }

    fn put_into(&self, waiting: &mut Waiting, push: &Arc<Reply>, bytes: usize) -> Posted {
        if waiting.lost {
            return Posted::Lost;
        }
        let all = waiting.bytes + bytes + MESSAGE_BYTES;
        let limit = self.limits.get().map(|it| it.get()).unwrap_or_default().pubsub;
        if waiting.watch.is_exceeded(limit, all) && !waiting.pushes.is_empty() {
            *waiting = Waiting { lost: true, ..Waiting::default() };
            if let Some(connection) = self.connection.get() {
                let (id, address) = (connection.id(), connection.address());
                tracing::warn!(
                    "disconnected slow subscriber {id} from {address}: {all} unsent bytes exceed \
                     client-output-buffer-limit"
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

    /// Removes and returns the oldest pending messages. [`Mailbox::take`] must follow.
    pub fn take_oldest(&self, count: usize) -> Vec<Arc<Reply>> {
        let pushes = &mut self.waiting.lock().pushes;
        pushes.drain(..count.min(pushes.len())).collect()
    }

    pub fn count_pending(&self) -> usize {
        self.waiting.lock().pushes.len()
    }

    /// Removes and returns the pending messages, oldest first. Also returns the position that a
    /// resumable subscriber reaches with them, or `None` if it has missed a message.
    pub fn take(&self) -> (VecDeque<Arc<Reply>>, Option<Position>) {
        let mut waiting = self.waiting.lock();
        (waiting.bytes, waiting.watch) = Default::default();
        (std::mem::take(&mut waiting.pushes), waiting.position)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WAITING_BYTES_MAX: usize = 32 << 20;

    #[test]
    fn a_slow_subscriber_receives_no_more_messages() {
        let mailbox = Mailbox::default();
        let push = Arc::new(Reply::Push(Vec::new()));
        let half = WAITING_BYTES_MAX / 2 - MESSAGE_BYTES;
        assert!(mailbox.post(&push, 2 * WAITING_BYTES_MAX), "a single large message is accepted");
        assert_eq!(mailbox.take().0.len(), 1);
        assert!(mailbox.post(&push, half) && mailbox.post(&push, half));
        assert_eq!(mailbox.take().0.len(), 2, "reading frees the buffer");
        assert!(mailbox.post(&push, half) && mailbox.post(&push, half));
        assert!(!mailbox.post(&push, 0));
        assert_eq!(mailbox.take().0.len(), 0);
        assert!(!mailbox.post(&push, 0));
    }
}
