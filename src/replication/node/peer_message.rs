//! Every frame between nodes.
//!
//! Programs match [`NodeMessage`] exhaustively, so it gains no variant. A new kind of message is a variant of
//! [`PeerMessage`], which the library does not export. Its frame begins with a number that `NodeMessage` lacks,
//! and older nodes drop such a frame. So only nodes that are known to support it may get it.

use bytes::Bytes;
use serde::Serialize;

use super::message::NodeMessage;
use crate::keyspace::subscribers::Scope;

/// The first byte of [`PeerMessage::Parameters`].
const PARAMETERS: u8 = 127;
/// The first byte of [`PeerMessage::Subscriptions`].
const SUBSCRIPTIONS: u8 = 120;
/// The first byte of [`PeerMessage::Scopes`].
const SCOPES: u8 = 121;

/// A message between two nodes.
#[derive(Debug, PartialEq, Eq)]
pub enum PeerMessage {
    /// One of the messages that the released traits of a node carry.
    Node(NodeMessage),
    /// An encoded report for the subscription table, which the master logs. It needs cluster version 6.
    Subscriptions(Bytes),
    /// Tells the master about the scopes of the subscription table. It needs cluster version 7.
    Scopes {
        /// The table has the sender's subscriptions for the scopes up to this revision.
        reported: u64,
        /// The scopes whose counts the sender's clients have needed since its last message.
        needed: Vec<Scope>,
    },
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
            PeerMessage::Scopes { reported, needed } => tagged(SCOPES, &(reported, needed)),
            PeerMessage::Parameters(changes) => tagged(PARAMETERS, changes),
        }
    }

    /// Decodes a frame. Returns `None` if the message is unknown or malformed.
    pub fn decode(frame: &[u8]) -> Option<PeerMessage> {
        let (tag, content) = frame.split_first()?;
        Some(match *tag {
            SUBSCRIPTIONS => PeerMessage::Subscriptions(Bytes::copy_from_slice(content)),
            SCOPES => {
                let (reported, needed) = postcard::from_bytes(content).ok()?;
                PeerMessage::Scopes { reported, needed }
            }
            PARAMETERS => PeerMessage::Parameters(postcard::from_bytes(content).ok()?),
            _ => PeerMessage::Node(NodeMessage::decode(frame)?),
        })
    }
}
