//! Pub/sub messages from a log entry or a read-only script. They are buffered until the command
//! that published them can no longer be rolled back or repeated.

use bytes::Bytes;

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
    /// Creates a message. `channel` and `payload` are copied, so that the message does not keep a
    /// larger source buffer alive.
    pub fn new(sharded: bool, channel: &[u8], payload: &[u8]) -> ChannelMessage {
        let (channel, payload) = (Bytes::copy_from_slice(channel), Bytes::copy_from_slice(payload));
        ChannelMessage { sharded, channel, payload }
    }

    /// Returns about how much memory the message takes. The number is the same on every node.
    pub(super) fn memory_bytes(&self) -> u64 {
        (64 + self.channel.len() + self.payload.len()) as u64
    }
}
