//! What a replica needs from the master to serve a linearizable read; see `driver/replica_reads.rs`.

use serde::{Deserialize, Serialize};

use super::refusal::Refusal;
use super::reply_slot::ReplySlot;
use crate::paxos::Index;

/// The master's state at a moment after a read had arrived. The order of the fields is part of the
/// wire format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadIndex {
    /// The read must see the entries up to this index.
    pub index: Index,
    /// The master's estimate of the replicated clock, against which the read checks expiry.
    pub stamp_ms: u64,
    /// Whether the master can write the entries that expire keys.
    pub expires_keys: bool,
}

/// Receives a read index once this node has applied it, or the reason why the read fails.
pub type ReadWaiter = ReplySlot<Result<ReadIndex, Refusal>>;
