//! What the driver asks of the world, and what the world tells it.
//!
//! Two worlds implement [`Environment`]: the threads and files of a real node (`world.rs`), and
//! the simulator (`tests/simulation`). Each job is answered by one [`Input`], later.

use std::sync::Arc;

use super::message::{HeadChunk, HeadName, NodeMessage};
use super::snapshot::{HeadInfo, HeadSize};
use super::status::Status;
use super::submission::{Submission, Waiter};
use crate::keyspace::{Identity, Skipped};
use crate::paxos::{Entry, Incarnation, Index, NodeId, Position, ReadRequest, Save, SaveId};

pub use super::submission::Respond;

/// Entries to apply, in order, each with those who wait for its replies.
pub struct ApplyJob {
    /// Contiguous, all chosen.
    pub entries: Vec<(Entry, Vec<Waiter>)>,
}

/// Where entries that were read from the log go.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadPurpose {
    /// Back to the replica.
    Replica(ReadRequest),
    /// To be applied.
    Apply {
        /// The first one wanted.
        from: Index,
        /// The last one wanted.
        to: Index,
    },
}

impl ReadPurpose {
    /// The first and the last entry wanted.
    pub fn range(self) -> (Index, Index) {
        match self {
            ReadPurpose::Replica(request) => (request.from, request.to),
            ReadPurpose::Apply { from, to } => (from, to),
        }
    }
}

/// Work on head files.
#[derive(Clone, Debug)]
pub enum HeadJob {
    /// Send a part of a head: of `partial` if it is still here, else of the newest from its start.
    Serve {
        /// To whom.
        to: NodeId,
        /// What it has a part of.
        partial: Option<HeadName>,
        /// How much of it.
        offset_bytes: u64,
    },
    /// That node fetches no longer: close the snapshot that was held open for it.
    Release(NodeId),
    /// Write a snapshot on this node only, once all up to this position is applied. Answered by
    /// [`Input::HeadWritten`] or [`Input::HeadFailed`].
    Write(Position),
    /// Keep a part. Answered by [`Input::HeadChunkKept`].
    Keep(HeadChunk),
    /// Check the whole head, replace the store by it. Answered by [`Input::HeadInstalled`].
    Install(HeadName),
}

/// Something happened.
#[derive(Debug)]
pub enum Input {
    /// A message came.
    Message {
        /// The seat that sent it.
        from: NodeId,
        /// In which life.
        incarnation: Incarnation,
        /// The message.
        message: NodeMessage,
    },
    /// A client wants something in the log.
    Submission(Submission),
    /// The items of a submission that did not fit in their entry's budget.
    Deferred(Submission),
    /// This save, and each before it, is on disk.
    Saved(SaveId),
    /// Entries came from the log; empty: they are not there.
    Read(ReadPurpose, Vec<Entry>),
    /// The store reflects everything up to here.
    Applied(Applied),
    /// A head was written and checked here.
    HeadWritten {
        /// Which.
        name: HeadName,
        /// How large it is.
        size: HeadSize,
    },
    /// The head at this index will not be written here: there was no room for it, or the state that
    /// it was of is gone.
    HeadFailed(Index),
    /// This snapshot was found damaged while it was served, and has been removed.
    HeadDamaged(HeadName),
    /// A part of a head is on disk; the transfer goes on from there.
    HeadChunkKept {
        /// Which.
        name: HeadName,
        /// How much is here without a gap.
        kept_bytes: u64,
        /// The whole.
        size_bytes: u64,
    },
    /// The store holds that head now; `None`: it was damaged or not needed.
    HeadInstalled(Option<HeadInfo>),
    /// The log starts after this index now.
    Collapsed(Index),
    /// Disk space is short, or is not any more.
    DiskNearlyFull(bool),
    /// Whether the log is about to run out of space, so that even deletions must be refused.
    LogFull(bool),
    /// The operator allows this node to confirm the skipping of commands that may have been acknowledged.
    SkipFailedCommands,
    /// Stop in order: hand over what is led.
    Stop,
    /// Hand over what is led, and go on as a replica.
    HandOver(HandOverOrder),
    /// Go on as the master, if the handover has not happened yet.
    AbortHandOver,
    /// Become the master: ask the present one; by force also when none is known.
    AskForMastership {
        /// Campaign at once when no master is known.
        force: bool,
    },
    /// Have all nodes write a head now, if this one leads and none that it asked for is to come.
    WriteHead,
    /// Raise the cluster version to this one now, if this node leads and all members support it.
    RaiseVersion(u16),
}

/// How far the store is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Applied {
    /// The last entry applied.
    pub index: Index,
    /// The log's clock there.
    pub stamp_ms: u64,
    /// The earliest deadline of any key.
    pub earliest_deadline_ms: Option<u64>,
    /// Keys deleted since the node began because their deadline had passed.
    pub expired_keys: u64,
    /// The same for fields of hashes.
    pub expired_fields: u64,
    /// How long the entries took that deleted them, in microseconds.
    pub expiry_us: u64,
    /// Changes made to keys otherwise since the node began.
    pub changes: u64,
    /// By how much the log's clock is ahead of real time, in ms, as far as it is known.
    pub ahead_ms: i64,
    /// Which cluster this is, and what all of its nodes understand; `None`: no entry has said so.
    pub cluster: Option<(Identity, u16)>,
    /// The state is unconfirmed: it lacks commands that panicked here (`driver/skipping.rs`).
    pub skipped: Option<Skipped>,
}

/// The world around a driver. No call blocks.
pub trait Environment {
    /// Appends to the transaction log and syncs; answered by [`Input::Saved`].
    fn save(&mut self, saves: Vec<Save>);
    /// Sends, perhaps in vain.
    fn send(&mut self, to: NodeId, message: NodeMessage);
    /// Reads the log; answered by [`Input::Read`].
    fn read(&mut self, purpose: ReadPurpose);
    /// Applies; answered by [`Input::Applied`].
    fn apply(&mut self, job: ApplyJob);
    /// Works on head files.
    fn head(&mut self, job: HeadJob);
    /// Drops the log below an index as far as the store is safe without it; answered by
    /// [`Input::Collapsed`].
    fn collapse_log(&mut self, below: Index);
    /// Shows clients' sessions where things stand. Takes effect before this returns: a driver that
    /// has stopped serving may hand its lease back in the next call.
    fn publish(&mut self, status: &Arc<Status>);
    /// Closes the connection of every client that is not in READONLY mode.
    fn close_clients(&mut self);
    /// The store's memory is full: nothing more is applied until it is not. Must not wait for the store.
    fn over_bound(&self) -> bool;
    /// Whether another entry may be proposed; not while memory is full, and while the engine is behind
    /// only some time after the last one. Must not wait for the store.
    fn admits_updates(&self) -> bool;
    /// Whether the store is known to be working off its backlog, so that updates which wait for it should wait on.
    fn store_advances(&mut self) -> bool {
        false
    }
    /// An entry with updates was proposed.
    fn updates_proposed(&self);
    /// The highest cluster version that another node supports; `None` while it is not connected.
    fn peer_version(&self, node: NodeId) -> Option<u16>;
    /// Makes the transaction log unreadable for programs that do not support this cluster version.
    fn mark_log(&mut self, cluster_version: u16);
    /// Wall time in milliseconds since the epoch.
    fn wall_ms(&self) -> u64;
    /// Whether the machine seems to have stood still, and its clocks with it, since this was last asked.
    fn stood_still(&mut self) -> bool;
}

/// What a master shall do.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HandOverOrder {
    /// The successor; `None`: whoever has the most.
    pub target: Option<NodeId>,
    /// Hand over when the time is up even so: the successor then fetches what it lacks.
    pub force: bool,
    /// How long to wait for the successor; `None`: until it has caught up.
    pub timeout_us: Option<u64>,
}
