//! Messages that an entry, or a script on a view, publishes: kept aside until it is known that it has happened.

use bytes::Bytes;

use super::{KeyEvent, Keyspace, View};

/// A message for the subscribers of a channel. Channels belong to no logical database.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChannelMessage {
    /// Shard channels have names and subscribers of their own, and no patterns.
    pub sharded: bool,
    /// The channel's name.
    pub channel: Bytes,
    /// What its subscribers get.
    pub payload: Bytes,
}

impl ChannelMessage {
    /// A message with copies of both, so that the buffer they came in is not kept.
    pub fn new(sharded: bool, channel: &[u8], payload: &[u8]) -> ChannelMessage {
        let (channel, payload) = (Bytes::copy_from_slice(channel), Bytes::copy_from_slice(payload));
        ChannelMessage { sharded, channel, payload }
    }

    /// Returns about how much memory the message takes. The number is the same on every node.
    fn memory_bytes(&self) -> u64 {
        (64 + self.channel.len() + self.payload.len()) as u64
    }
}

/// What an entry has for subscribers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Published {
    /// From a client. The node that proposed the entry sends it to all others.
    Message(ChannelMessage),
    /// Every node has it, and tells its own subscribers.
    Event(KeyEvent),
}

impl Keyspace<'_> {
    /// Publishes once the entry is applied, unless its part is undone.
    pub fn publish(&mut self, message: ChannelMessage) {
        self.budget().hold(message.memory_bytes());
        self.published.push(Published::Message(message));
    }

    /// What the entry publishes, in order. To be asked at the end.
    pub fn take_published(&mut self) -> Vec<Published> {
        std::mem::take(&mut self.published)
    }
}

impl View<'_> {
    /// Publishes once the reply of this read is certain.
    pub fn publish(&self, message: ChannelMessage) {
        self.published.borrow_mut().push(message);
    }

    /// What was published, in order.
    pub fn take_published(&self) -> Vec<ChannelMessage> {
        self.published.take()
    }
}
