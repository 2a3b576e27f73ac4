//! Every frame between nodes, by the part of the node that handles it.
//!
//! Programs match [`NodeMessage`] exhaustively, so it gains no variant. A new kind of message is a variant of
//! [`PeerMessage`], which the library does not export. Its frame begins with a number that `NodeMessage` lacks,
//! and older nodes drop such a frame. So only nodes that are known to support it may get it.

use bytes::Bytes;

use super::message::NodeMessage;

/// The first byte of [`PeerMessage::Parameters`].
const PARAMETERS: u8 = 127;
/// The first byte of [`PeerMessage::Subscriptions`].
const SUBSCRIPTIONS: u8 = 120;

/// A message that has arrived from another node.
#[derive(Debug)]
pub enum PeerMessage {
    /// A message for the consensus loop.
    Consensus(NodeMessage),
    /// A message for the pub/sub broker.
    Subscribers(NodeMessage),
    /// An encoded report for the subscription table, which the master logs. It needs cluster version 6.
    Subscriptions(Bytes),
    /// See [`NodeMessage::HasUsers`].
    HasUsers,
    /// The number and the keys of a [`NodeMessage::KeysUsed`].
    KeysUsed(u64, Vec<((u8, u64), u8)>),
    /// See [`NodeMessage::ReportRequest`].
    ReportRequest,
    /// The JSON of a [`NodeMessage::Report`].
    Report(Bytes),
    /// The settings that clients of proxies have changed: the version, name and value of each. Only a node
    /// whose profile has the key `settings` gets this message.
    Parameters(Vec<(u64, String, String)>),
}

impl PeerMessage {
    /// Returns the frame of a [`PeerMessage::Parameters`].
    pub fn encode_parameters(changes: &[(u64, String, String)]) -> Bytes {
        postcard::to_stdvec(&(PARAMETERS, changes)).expect("writing to memory cannot fail").into()
    }

    /// Returns the frame of a [`PeerMessage::Subscriptions`].
    pub fn encode_subscriptions(report: &[u8]) -> Bytes {
        [&[SUBSCRIPTIONS][..], report].concat().into()
    }

    /// Decodes a frame. Returns `None` if the message is unknown or malformed.
    pub fn decode(frame: &[u8]) -> Option<PeerMessage> {
        if let [PARAMETERS, changes @ ..] = frame {
            return postcard::from_bytes(changes).ok().map(PeerMessage::Parameters);
        }
        if let [SUBSCRIPTIONS, report @ ..] = frame {
            return Some(PeerMessage::Subscriptions(Bytes::copy_from_slice(report)));
        }
        Some(match NodeMessage::decode(frame)? {
            NodeMessage::HasUsers => PeerMessage::HasUsers,
            NodeMessage::KeysUsed { number, keys } => PeerMessage::KeysUsed(number, keys),
            NodeMessage::ReportRequest => PeerMessage::ReportRequest,
            NodeMessage::Report { json } => PeerMessage::Report(json),
            message if message.is_for_subscribers() => PeerMessage::Subscribers(message),
            message => PeerMessage::Consensus(message),
        })
    }
}
