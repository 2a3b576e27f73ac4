//! The part of the protocol that concerns a connection to a node, and not the requests on it.
//!
//! A proxy begins every connection with [`Message::Probe`], and uses it only if the expected node of the
//! expected cluster answers. A node announces [`Control`] by appending [`Details`] to its [`Probe`]; release
//! 0.3.0 appends none, and ignores them. From 0.8.0 on, a further byte announces `SHARE`, and from 0.9.0 on
//! another announces pings and moves on shared connections. A proxy shares connections only with those.

use bytes::{Bytes, BytesMut};
use resp::Reply;
use serde::{Deserialize, Serialize};

use super::protocol::{self, Message, NAME, Probe};

/// The reply to [`Control::Release`]. It is not in a frame.
pub const RELEASED: &[u8] = b"+RELEASED\r\n";
/// The longest text in an [`Origin`], in bytes.
pub const ORIGIN_TEXT_BYTES_MAX: usize = 256;
/// The request that makes a connection [shared](super::multiplex). Nothing else may be on its way. The reply
/// is the number of the node's threads for clients, and only packets follow it.
pub(crate) const SHARE: [&[u8]; 2] = [NAME, b"share"];
/// The byte behind the [`Details`] of a node that takes [`SHARE`].
const SHARES: u8 = 1;
/// The byte behind that, of a node that answers pings and lets streams move.
const MOVES: u8 = 1;

/// What a proxy may tell a node that has sent [`Details`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Control {
    /// Like [`Message::Probe`], but the node answers only once it is the master, or after this time.
    AwaitMaster {
        /// The longest wait.
        longest_ms: u32,
    },
    /// Describes the client, before [`Message::Attach`]. It has no reply.
    Origin {
        /// The client's connection to the proxy.
        origin: Origin,
        /// The proxy's own user and password, which can make the node believe it.
        login: Option<(Bytes, Bytes)>,
    },
    /// Ends the client, whose requests are all answered. After [`RELEASED`], the connection is like a new one.
    Release,
}

/// The connection of a client to its proxy.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    /// The client's address.
    pub address: String,
    /// The address that the client has connected to.
    pub local_address: String,
    /// Whether the client uses TLS, if it could.
    pub is_tls: Option<bool>,
    /// The name in the client's verified certificate. Only a node's own proxy may send one.
    pub certified: Option<String>,
}

/// What a node appends to its [`Probe`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Details {
    /// A hash of the node's name and of the id of its data directory.
    pub node: u64,
    /// Whether the node is the master or follows one.
    pub knows_master: bool,
    /// The cluster's `lease`.
    pub lease_ms: u64,
}

/// A node's whole answer to a probe.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Answer {
    /// The part that every release sends.
    pub probe: Probe,
    /// The part that release 0.3.0 lacks.
    pub details: Option<Details>,
}

impl Control {
    /// Appends the request that carries this message.
    pub fn encode(self, out: &mut BytesMut) {
        Message::Control(self).encode(out);
    }
}

impl Answer {
    /// Returns the node's identity, if it has sent one.
    pub fn node(&self) -> Option<u64> {
        self.details.map(|details| details.node)
    }

    /// Returns the reply that carries this answer.
    pub fn reply(&self) -> Reply {
        let mut bytes = protocol::encode(&self.probe);
        bytes.extend(self.details.iter().flat_map(|it| protocol::encode(&(it, SHARES, MOVES))));
        Reply::bulk(bytes)
    }

    /// Returns whether the reply to a probe announces [`SHARE`] with pings and moves.
    pub(super) fn offers_sharing(reply: &Reply) -> bool {
        let Reply::Bulk(bytes) = reply else { return false };
        matches!(postcard::from_bytes::<(Probe, Details, u8, u8)>(bytes), Ok((.., SHARES, MOVES)))
    }

    /// Decodes the reply to a probe. The error says what is wrong with the node.
    pub fn decode(reply: &Reply) -> Result<Answer, String> {
        match reply {
            Reply::Bulk(bytes) if let Ok((probe, rest)) = postcard::take_from_bytes(bytes) => {
                Ok(Answer { probe, details: postcard::from_bytes(rest).ok() })
            }
            Reply::Error(text) if !text.starts_with("ERR unknown command") => {
                Err(format!("it replies {}", text.replace(char::is_control, " ")))
            }
            _ => {
                Err("it is not the client port of Arakoon 0.3.0 or later; upgrade all nodes".into())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_is_understood_with_and_without_details() {
        let probe = Probe { is_master: true, addresses: vec!["a:1".into()], ..Probe::default() };
        for details in [None, Some(Details { node: 7, knows_master: true, lease_ms: 500 })] {
            let answer = Answer { probe: probe.clone(), details };
            assert_eq!(Answer::decode(&answer.reply()).as_ref(), Ok(&answer));
            assert_eq!(Answer::offers_sharing(&answer.reply()), details.is_some());
            // This is how release 0.3.0 decodes it.
            let Reply::Bulk(bytes) = answer.reply() else { panic!("an answer is a bulk string") };
            assert_eq!(postcard::from_bytes(&bytes).as_ref(), Ok(&probe));
            // This is how release 0.8.0 looks for the offer, and how it answers itself.
            let offer = postcard::from_bytes::<(Probe, Details, u8)>(&bytes);
            assert_eq!(matches!(offer, Ok((.., SHARES))), details.is_some());
            assert!(!Answer::offers_sharing(&Reply::bulk(bytes.slice(..bytes.len() - 1))));
        }
    }
}
