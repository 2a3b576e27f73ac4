//! Who has subscribed to what on this node: an index by channel, so that a message costs nothing for those
//! who do not get it.
//!
//! Messages are delivered under the index's lock, so all subscribers get them in one order.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use resp::Reply;

use crate::command::glob;
use crate::keyspace::ChannelMessage;
use crate::server::clients::mailbox::{Kind, Mailbox, Posted};
use crate::server::pubsub::wake_queue::{AT_ONCE, WakeQueue};

/// A pattern is tried on each channel that is published to, and on all of its bytes: one that is longer than this
/// matches nothing, nor does any match a channel whose name is.
const MATCHED_BYTES_MAX: usize = 1024;

/// By the numbers of the clients.
type Subscribers = BTreeMap<u64, Arc<Mailbox>>;

/// All subscriptions of a node's clients.
#[derive(Debug, Default)]
pub(in crate::server) struct Subscriptions {
    /// By kind, then by name. Nobody's name is there.
    index: Mutex<[BTreeMap<Bytes, Subscribers>; Kind::COUNT]>,
    /// Whose mailboxes have something, and who are to be called later.
    wake_queue: WakeQueue,
}

impl Subscriptions {
    pub fn wake_queue(&self) -> &WakeQueue {
        &self.wake_queue
    }

    /// From now on the client gets what is published there.
    pub fn subscribe(&self, kind: Kind, name: &[u8], client: u64, mailbox: &Arc<Mailbox>) {
        // A copy, so that the request's whole buffer is not kept.
        let name = Bytes::copy_from_slice(name);
        let mut index = self.index.lock();
        mailbox.add(kind, name.clone());
        index[kind as usize].entry(name).or_default().insert(client, mailbox.clone());
    }

    /// Nothing that is published there reaches the client any more.
    pub fn unsubscribe(&self, kind: Kind, name: &[u8], client: u64, mailbox: &Mailbox) {
        let mut index = self.index.lock();
        if !mailbox.remove(kind, name) {
            return;
        }
        let names = &mut index[kind as usize];
        if let Some(subscribers) = names.get_mut(name) {
            subscribers.remove(&client);
            if subscribers.is_empty() {
                names.remove(name);
            }
        }
    }

    /// Ends all subscriptions of a client.
    pub fn unsubscribe_all(&self, client: u64, mailbox: &Mailbox) {
        for kind in [Kind::Channel, Kind::Pattern, Kind::ShardChannel] {
            for name in mailbox.names(kind) {
                self.unsubscribe(kind, &name, client, mailbox);
            }
        }
    }

    /// Puts a message into the mailboxes of all who have subscribed: once for the channel and once for each
    /// pattern that matches it. Returns how often that was.
    pub fn deliver(&self, message: &ChannelMessage) -> u64 {
        let ChannelMessage { sharded, channel, payload } = message;
        let part = |bytes: &Bytes| Reply::Bulk(bytes.clone());
        let (kind, word) = match sharded {
            true => (Kind::ShardChannel, "smessage"),
            false => (Kind::Channel, "message"),
        };
        let index = self.index.lock();
        let mut delivered = 0;
        if let Some(subscribers) = index[kind as usize].get(channel) {
            let push = vec![Reply::bulk(word), part(channel), part(payload)];
            delivered += self.post(subscribers, push, message);
        }
        for (pattern, subscribers) in matching(&index, message) {
            let push = vec![Reply::bulk("pmessage"), part(pattern), part(channel), part(payload)];
            delivered += self.post(subscribers, push, message);
        }
        delivered
    }

    fn post(&self, subscribers: &Subscribers, push: Vec<Reply>, message: &ChannelMessage) -> u64 {
        let push = Arc::new(Reply::Push(push));
        let bytes = message.channel.len() + message.payload.len();
        let (mut delivered, mut calls) = (0, Vec::new());
        for mailbox in subscribers.values() {
            match mailbox.put(&push, bytes) {
                Posted::Lost => continue,
                Posted::Queued => {}
                Posted::NeedsWake(connection) => calls.push(connection),
            }
            delivered += 1;
        }
        let later = calls.split_off(calls.len().min(AT_ONCE));
        calls.iter().for_each(|connection| connection.call());
        self.wake_queue.add(later);
        delivered
    }

    /// Whether no channel has a subscriber, shard channels aside.
    pub fn is_empty(&self) -> bool {
        let index = self.index.lock();
        index[Kind::Channel as usize].is_empty() && index[Kind::Pattern as usize].is_empty()
    }

    /// How often [`Subscriptions::deliver`] would deliver it.
    pub fn count_receivers(&self, message: &ChannelMessage) -> u64 {
        let kind = if message.sharded { Kind::ShardChannel } else { Kind::Channel };
        let index = self.index.lock();
        let by_name = index[kind as usize].get(&message.channel).map_or(0, BTreeMap::len);
        let by_pattern: usize =
            matching(&index, message).map(|(_, subscribers)| subscribers.len()).sum();
        (by_name + by_pattern) as u64
    }

    /// How many clients have subscribed to this.
    pub fn subscribers(&self, kind: Kind, name: &[u8]) -> usize {
        self.index.lock()[kind as usize].get(name).map_or(0, BTreeMap::len)
    }

    /// How many different names there are.
    pub fn count(&self, kind: Kind) -> usize {
        self.index.lock()[kind as usize].len()
    }

    /// The names that match a pattern, or all.
    pub fn names(&self, kind: Kind, pattern: Option<&[u8]>) -> Vec<Bytes> {
        let index = self.index.lock();
        let names = index[kind as usize].keys();
        names.filter(|name| pattern.is_none_or(|pattern| matches(pattern, name))).cloned().collect()
    }
}

fn matches(pattern: &[u8], channel: &[u8]) -> bool {
    let is_short = pattern.len().max(channel.len()) <= MATCHED_BYTES_MAX;
    is_short && glob::matches(pattern, channel)
}

fn matching<'i>(
    index: &'i [BTreeMap<Bytes, Subscribers>; Kind::COUNT],
    message: &'i ChannelMessage,
) -> impl Iterator<Item = (&'i Bytes, &'i Subscribers)> {
    let patterns = index[Kind::Pattern as usize].iter().filter(|_| !message.sharded);
    patterns.filter(|(pattern, _)| matches(pattern, &message.channel))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message(sharded: bool, channel: &str) -> ChannelMessage {
        ChannelMessage::new(sharded, channel.as_bytes(), b"hello")
    }

    #[test]
    fn a_message_comes_once_for_the_channel_and_once_for_each_pattern() {
        let (subscriptions, mailbox) = (Subscriptions::default(), Arc::new(Mailbox::default()));
        let subscribe = |kind, name: &str| {
            subscriptions.subscribe(kind, name.as_bytes(), 1, &mailbox);
        };
        subscribe(Kind::Channel, "news");
        subscribe(Kind::Pattern, "n*");
        subscribe(Kind::Pattern, "*s");
        subscribe(Kind::Pattern, "x*");
        subscribe(Kind::ShardChannel, "news");
        for (message, times) in [
            (message(false, "news"), 3),
            (message(false, "nobody"), 1),
            (message(false, "old"), 0),
            (message(true, "news"), 1),
            (message(true, "nobody"), 0),
        ] {
            assert_eq!(subscriptions.count_receivers(&message), times, "{message:?}");
            assert_eq!(subscriptions.deliver(&message), times, "{message:?}");
            assert_eq!(mailbox.take().len() as u64, times, "{message:?}");
        }
        subscriptions.unsubscribe_all(1, &mailbox);
        assert!(!mailbox.has_subscriptions());
        assert!(subscriptions.index.lock().iter().all(BTreeMap::is_empty));
    }

    #[test]
    fn matching_is_bounded() {
        let long = |bytes: usize| "a".repeat(bytes);
        let (longest, longer) = (long(MATCHED_BYTES_MAX), long(MATCHED_BYTES_MAX + 1));
        assert!(matches(longest.as_bytes(), longest.as_bytes()));
        assert!(!matches(longer.as_bytes(), longer.as_bytes()));
        assert!(!matches(b"*", longer.as_bytes()));
    }
}
