//! What nodes say to each other: the protocol's messages, and what travels beside them.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::paxos;
use crate::peers::decode;

/// A message between two nodes, as the peers' connections carry it (postcard; the connection's
/// hello carries the version).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NodeMessage {
    /// The protocol's.
    Paxos(paxos::Message),
    /// The master's clock; its receiver estimates the log's clock by it.
    Stamp {
        /// Of its reign: a stamp that comes late, from an earlier one, sets no clock back.
        ballot: paxos::Ballot,
        /// Milliseconds since the epoch.
        stamp_ms: u64,
        /// The master cannot acknowledge updates, because these nodes are silent. `None` from nodes of
        /// cluster version 0.
        updates_lack: Option<Vec<paxos::NodeId>>,
    },
    /// A head of this index was written here.
    HeadDigest(HeadName),
    /// Send me your newest head, or go on with the one that I have a part of.
    HeadRequest {
        /// What the sender has a part of.
        partial: Option<HeadName>,
        /// How much of it.
        offset_bytes: u64,
    },
    /// A part of a head.
    HeadChunk(HeadChunk),
    /// The sender wants to be the master: the leader of that ballot shall hand over to it. A node
    /// of an older version drops it as no message.
    AskForMastership {
        /// Whose leader is asked.
        ballot: paxos::Ballot,
    },
    /// To the master: the log's clock is far from the sender's wall clock. Sent only once all nodes
    /// understand it.
    WallClock {
        /// By how much the log's clock is ahead, in ms.
        ahead_ms: i64,
    },
    /// From the master, for the subscribers of a channel.
    Publish {
        /// Answer with it who got the message; `None`: nobody asks.
        number: Option<u64>,
        /// It is a shard channel.
        sharded: bool,
        /// Its name.
        channel: Bytes,
        /// What its subscribers get.
        payload: Bytes,
    },
    /// How many subscribers of the sender got a message.
    Received {
        /// The message's.
        number: u64,
        /// Once for each subscription.
        receivers: u64,
    },
    /// To the leader: the sender skipped commands after a panic (`driver/skipping.rs`).
    Skipped {
        /// Identifies the skipped commands.
        digest: u64,
        /// The last entry that the sender has started to apply.
        index: paxos::Index,
    },
    /// From the leader: the receiver's state is wrong, and must be replaced by a snapshot.
    SkipsRejected {
        /// The leader's newest snapshot, if it is ahead of the receiver.
        snapshot: Option<HeadName>,
    },
}

/// Names one head: heads of one index have one hash on all nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeadName {
    /// The state after this entry.
    pub index: paxos::Index,
    /// Over its rows.
    pub hash: [u8; 32],
}

impl HeadName {
    /// The first eight bytes of the hash, in hexadecimal.
    pub fn short_hash(&self) -> String {
        self.hash[..8].iter().map(|byte| format!("{byte:02x}")).collect()
    }
}

/// A part of a head file. The files of one head may differ between nodes in blocks and footer, so
/// a transfer that changes its source starts over unless the sizes agree.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeadChunk {
    /// Which head.
    pub name: HeadName,
    /// The whole file's.
    pub size_bytes: u64,
    /// Where in the file `bytes` begin.
    pub offset_bytes: u64,
    /// The part.
    pub bytes: Bytes,
}

impl NodeMessage {
    /// The bytes of a frame.
    pub fn encode(&self) -> Bytes {
        postcard::to_stdvec(self).expect("writing to memory cannot fail").into()
    }

    /// Whether it is about clients' subscriptions, and nothing to the driver.
    pub fn is_for_subscribers(&self) -> bool {
        matches!(self, NodeMessage::Publish { .. } | NodeMessage::Received { .. })
    }

    /// The message in a frame; `None`: not one of ours.
    pub fn decode(frame: &[u8]) -> Option<NodeMessage> {
        decode(frame)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_keep_their_numbers_and_unknown_ones_are_dropped() {
        let (ballot, stamp_ms) = (paxos::Ballot::ZERO, 7);
        let stamp = NodeMessage::Stamp { ballot, stamp_ms, updates_lack: None };
        let ask = NodeMessage::AskForMastership { ballot: paxos::Ballot::ZERO };
        let received = NodeMessage::Received { number: 1, receivers: 2 };
        for (number, message) in [(1, stamp), (5, ask), (8, received)] {
            let frame = message.encode();
            assert_eq!(frame[0], number);
            assert_eq!(NodeMessage::decode(&frame), Some(message));
        }
        assert_eq!(NodeMessage::decode(&[99, 0, 0]), None);
    }

    #[test]
    fn a_promise_of_version_0_1_0_lacks_the_ballot_of_what_is_chosen() {
        let promise = NodeMessage::Paxos(paxos::Message::Promise {
            ballot: paxos::Ballot::ZERO,
            accepted: paxos::Ballot::ZERO,
            last: paxos::Position::default(),
            base: paxos::Index(300),
            chosen: paxos::Index(400),
            time_ms: 7,
            chosen_ballot: None,
        });
        let frame = promise.encode();
        let (last, older) = frame.split_last().expect("it has bytes");
        assert_eq!((*last, NodeMessage::decode(older)), (0, Some(promise)));
    }
}
