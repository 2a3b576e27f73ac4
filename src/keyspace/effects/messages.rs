//! Pub/sub messages from a log entry or a read-only script. They are buffered until the outcome is
//! certain.

use bytes::Bytes;

use super::{KeyEvent, Keyspace, View};

/// A message for the subscribers of a channel. Channels belong to no logical database.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChannelMessage {
    /// Whether this is a shard channel. Shard channels have a separate namespace and no pattern
    /// subscriptions.
    pub sharded: bool,
    /// The channel's name.
    pub channel: Bytes,
    /// The message's content.
    pub payload: Bytes,
}

impl ChannelMessage {
    /// Creates a message from copies of the channel and payload, so that it does not keep their
    /// buffer in memory.
    pub fn new(sharded: bool, channel: &[u8], payload: &[u8]) -> ChannelMessage {
        let (channel, payload) = (Bytes::copy_from_slice(channel), Bytes::copy_from_slice(payload));
        ChannelMessage { sharded, channel, payload }
    }

    /// Returns about how much memory the message takes. The number is the same on every node.
    fn memory_bytes(&self) -> u64 {
        (64 + self.channel.len() + self.payload.len()) as u64
    }
}

/// A message or event that an entry produces for subscribers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Published {
    /// A client's message. The node that proposed the entry sends it to all other nodes.
    Message(ChannelMessage),
    /// A keyspace event. Every node produces it and notifies its own subscribers.
    Event(KeyEvent),
}

impl Keyspace<'_> {
    /// Buffers a message. It is published after the entry is applied, unless it is rolled back.
    pub fn publish(&mut self, message: ChannelMessage) {
        self.budget().hold(message.memory_bytes());
        self.published.push(Published::Message(message));
    }

    /// Returns the entry's messages and events in order. Call this at the end of the entry.
    pub fn take_published(&mut self) -> Vec<Published> {
        std::mem::take(&mut self.published)
    }
}

impl View<'_> {
    /// Buffers a message. It is published once the reply of this read is certain.
    pub fn publish(&self, message: ChannelMessage) {
        self.published.borrow_mut().push(message);
    }

    /// Returns the buffered messages in order.
    pub fn take_published(&self) -> Vec<ChannelMessage> {
        self.published.take()
    }
}
