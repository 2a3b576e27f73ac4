//! What the driver asks of the world, and what the world tells it.
//!
//! Two worlds implement [`Environment`]: the threads and files of a real node (`world.rs`), and
//! the simulator (`tests/simulation`). Each job is answered by one [`Input`], later.

use std::sync::Arc;

use bytes::Bytes;
use resp::Reply;

pub use super::deferred::Remainder;
use super::handover::HandOverOrder;
use super::head_plan::HeadSize;
use super::keepers::Keepers;
use super::message::{HeadChunk, HeadName, NodeMessage};
use super::refusal::Refusal;
use super::status::Status;
use crate::command::apply::CountedLater;
use crate::command::scripting::LuaCall;
use crate::keyspace::{Changed, Filled, Identity, Published, Skipped};
use crate::paxos::{Entry, Incarnation, Index, NodeId, Position, ReadRequest, Save, SaveId};

/// What a submission is answered that was applied.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Answers {
    /// One for each item.
    pub replies: Vec<Reply>,
    /// What some of them lack yet, by the place in the submission.
    pub counted_later: Vec<CountedLater>,
    /// The time of day at which the entry ran, in ms since the epoch.
    pub time_ms: u64,
}

/// What became of a submission: its answers, or why there are none.
pub type Outcome = Result<Answers, Refusal>;

/// What sessions wait for, beside the outcomes of their submissions.
pub enum News {
    /// A log has more on its disk: this node's, or a follower's.
    Synced,
    /// A head was written here, or could not be.
    HeadEnded,
    /// A removal has ended, and its count is known.
    RemovalEnded,
    /// Lists and sorted sets have more elements than before. The clients of that entry are answered by the call, once
    /// those who waited have theirs.
    Filled(Vec<Filled>, Then),
    /// Databases have changed places, or a head has replaced them.
    Swapped,
    /// An entry has these for subscribers, in order; messages only if it was proposed here.
    Published(Vec<Published>),
    /// These keys have changed. Whoever changed them is answered after the call. Whose the entry's items are.
    Changed(Changed, Keepers),
    /// This script of the log begins, or the one that ran has ended.
    Script(Option<LuaCall>),
}

/// To be called once.
pub type Then = Box<dyn FnOnce() + Send>;

/// Told at once to who waits. Must not wait.
pub type OnNews = Arc<dyn Fn(News) + Send + Sync>;

/// Called exactly once.
pub type Respond = Box<dyn FnOnce(Outcome) + Send>;

/// Encoded items (see `command::batch`) that one client wants in the log, in this order.
pub struct Submission {
    /// The items, one after the other.
    pub items: Bytes,
    /// How many.
    pub count: u32,
    /// What their results may come to, in bytes, see `command::size_estimate`.
    pub charge: usize,
    /// When the request was read whole, by the boot clock.
    pub read_at_us: u64,
    /// Present if these items are a piece of a submission that was deferred.
    pub remainder: Option<Box<Remainder>>,
    /// Who keeps values of their own.
    pub keepers: Keepers,
    /// Takes the outcome.
    pub respond: Respond,
}

impl std::fmt::Debug for Submission {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Submission({} items, {} bytes)", self.count, self.items.len())
    }
}

/// Who waits for a part of an entry's replies.
pub struct Waiter {
    /// How many of the replies.
    pub count: u32,
    /// See [`Submission::remainder`].
    pub remainder: Option<Box<Remainder>>,
    /// The encoded items, in case some of them are deferred.
    pub items: Bytes,
    /// Who of them keep values of their own.
    pub keepers: Keepers,
    /// `None`: it has been answered already, or nobody asked.
    pub respond: Option<Respond>,
}

impl Waiter {
    /// Answers, unless that has happened.
    pub fn answer(&mut self, outcome: Outcome) {
        if let Some(respond) = self.respond.take() {
            respond(outcome);
        }
    }
}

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
    HeadInstalled(Option<InstalledHead>),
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

/// What a head says that the protocol must know.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InstalledHead {
    /// Which head.
    pub name: HeadName,
    /// The last entry in it.
    pub position: Position,
    /// The lives of the seats then.
    pub members: Vec<Incarnation>,
    /// The log's clock then.
    pub stamp_ms: u64,
    /// How large it is.
    pub size: HeadSize,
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
