//! The part of the [protocol](super::protocol) with which subscribers, blocked clients and scripts continue
//! on another connection. Release 0.3.0 lacks it.
//!
//! The proxy appends its part to a [`Message`] as a *trailer*, which a node of 0.3.0 ignores:
//!
//! | Message | Trailer |
//! |---|---|
//! | `Restored` | `Option<Position>`, where a subscriber continues. It also announces this module. From 0.6.0 on, `InDoubt` follows, and from 0.7.0 on `true`, which asks for `PACES_CHANGES`. |
//! | `Begin` | The [`Place`] of the next request, if that has been blocked before. |
//! | `CacheScript` | The latest [`Progress::ScriptsFlushed`] that the proxy knows. |
//!
//! A node sends [`Progress`] only after that announcement.

use bytes::{Bytes, BytesMut};
use resp::encode_request;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::protocol::{Message, NAME, encode};

/// The longest time for which a new master delays PUBLISH while subscribers return.
pub(crate) const PUBLISH_DELAY_US_MAX: u64 = 3_000_000;

/// The byte behind the notes of a node that takes any mix of pipelined changes of subscriptions. After
/// each logged batch, such a node stops at the next change until a `Begin` confirms the replies.
pub(crate) const PACES_CHANGES: u8 = 1;

/// Orders events that are not in the log. Each master begins with an entry of its own, so the places that
/// it gives out follow those of all earlier masters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Place {
    /// The log index that the master had applied.
    pub index: u64,
    /// A number that grows within the master's process.
    pub number: u64,
}

impl Place {
    /// Returns the place of the entry at `index`, which precedes the events that follow that entry.
    pub fn of_entry(index: u64) -> Place {
        Place { index, number: 0 }
    }
}

/// How far a subscriber has been served.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Position {
    /// It has all messages of the entries up to this log index, and none of a later entry.
    pub entry: u64,
    /// The same for the messages that a master has published without the log.
    pub direct: Place,
    /// The node's `notify_keyspace_events`. Nodes with different settings derive different notifications.
    pub event_classes: u16,
}

impl Position {
    /// Returns the position of a subscriber that has reached two positions on one node.
    pub fn merge(self, other: Position) -> Position {
        Position {
            entry: self.entry.max(other.entry),
            direct: self.direct.max(other.direct),
            event_classes: self.event_classes.max(other.event_classes),
        }
    }
}

/// What the client's earlier connections may have done without the proxy's knowledge.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct InDoubt {
    /// A subscription may have begun after this log index.
    pub subscribing_since: Option<u64>,
    /// Whether the open round has a PUBLISH, whose count may wait for [`PUBLISH_DELAY_US_MAX`].
    pub awaits_count: bool,
}

impl InDoubt {
    /// Decodes it from the arguments of `Restored`. An older proxy reports nothing.
    pub fn of(args: &[Bytes]) -> InDoubt {
        Message::trailer::<(Option<Position>, InDoubt)>(args).unwrap_or_default().1
    }
}

/// What a node tells a proxy for the client's next connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Progress {
    /// The node has understood the announcement, and takes `CacheScript` at any time.
    Welcome {
        /// A number that differs between nodes and between their starts.
        process: u64,
    },
    /// The subscriber has this position, with the subscriptions that it has after the frame.
    Served(Position),
    /// The first unanswered request has this place among the blocked commands.
    Blocked(Place),
    /// The entry at this log index had a SCRIPT FLUSH.
    ScriptsFlushed(u64),
}

impl Message {
    /// Appends the request that carries this message and a trailer.
    pub fn encode_with(&self, trailer: &impl Serialize, out: &mut BytesMut) {
        encode_request(&[NAME, &encode(&(self, trailer))], out);
    }

    /// Decodes the trailer in the arguments of a request with the name [`NAME`], if it has one.
    pub fn trailer<T: DeserializeOwned>(args: &[Bytes]) -> Option<T> {
        let [_, encoded] = args else { return None };
        postcard::from_bytes::<(Message, T)>(encoded).ok().map(|(_, trailer)| trailer)
    }
}
