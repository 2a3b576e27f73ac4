//! Every frame between nodes.
//!
//! Programs match [`NodeMessage`] exhaustively, so it gains no variant. A new kind of message is a variant of
//! [`PeerMessage`], which the library does not export. Its frame begins with a number that `NodeMessage` lacks,
//! and older nodes drop such a frame. So only nodes that are known to support it may get it.

use bytes::Bytes;
use serde::Serialize;

use super::message::NodeMessage;

/// The first byte of [`PeerMessage::Parameters`].
const PARAMETERS: u8 = 127;
/// The first byte of [`PeerMessage::Subscriptions`].
const SUBSCRIPTIONS: u8 = 120;

/// A message between two nodes.
#[derive(Debug)]
pub enum PeerMessage {
    /// One of the messages that the released traits of a node carry.
    Node(NodeMessage),
    /// An encoded report for the subscription table, which the master logs. It needs cluster version 6.
    Subscriptions(Bytes),
    /// The settings that clients of proxies have changed: the version, name and value of each. Only a node
    /// whose profile has the key `settings` gets this message.
    Parameters(Vec<(u64, String, String)>),
}

fn tagged(tag: u8, content: &impl Serialize) -> Bytes {
    postcard::to_stdvec(&(tag, content)).expect("writing to memory cannot fail").into()
}

impl PeerMessage {
    /// Encodes the message as the payload of a frame.
    pub fn encode(&self) -> Bytes {
        match self {
            PeerMessage::Node(message) => message.encode(),
            PeerMessage::Subscriptions(report) => [&[SUBSCRIPTIONS][..], report].concat().into(),
            PeerMessage::Parameters(changes) => tagged(PARAMETERS, changes),
        }
    }

    /// Decodes a frame. Returns `None` if the message is unknown or malformed.
    pub fn decode(frame: &[u8]) -> Option<PeerMessage> {
        let (tag, content) = frame.split_first()?;
        Some(match *tag {
            SUBSCRIPTIONS => PeerMessage::Subscriptions(Bytes::copy_from_slice(content)),
            PARAMETERS => PeerMessage::Parameters(postcard::from_bytes(content).ok()?),
            _ => PeerMessage::Node(NodeMessage::decode(frame)?),
        })
    }
}
