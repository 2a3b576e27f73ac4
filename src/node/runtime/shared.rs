//! The queues and the state that the threads of a node share.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::Duration;

use super::disk_watch::DiskWatch;
use super::job_queue::Mailbox;
use super::log_thread::Saving;
use super::report::Fatal;
use crate::node::environment::{ApplyJob, ReadPurpose};
use crate::node::inbox::Inbox;
use crate::node::message::{HeadChunk, HeadName};
use crate::node::snapshot::{Frozen, HeadDirectory, HeadSize};
use crate::paxos::{NodeId, Position};
use crate::store::Store;

/// How long housekeeping and draining rest when there is nothing to do; so often free space is looked
/// at, much more often than a fast disk needs to write the reserve.
pub(super) const REST: Duration = Duration::from_millis(20);

/// One rest is no longer than this.
pub(super) const REST_MAX: Duration = Duration::from_millis(100);

pub(super) enum StoreJob {
    Apply(ApplyJob),
    Install(HeadName),
    Freeze(Position),
}

pub(super) enum ReadJob {
    Log(ReadPurpose),
    Serve { to: NodeId, partial: Option<HeadName>, offset_bytes: u64 },
    Release(NodeId),
    Keep(HeadChunk),
    HeadWritten(HeadName, HeadSize),
}

/// What all threads share.
#[derive(Clone)]
pub(super) struct Common {
    pub(super) inbox: Arc<Inbox>,
    pub(super) saving: Arc<Saving>,
    pub(super) store_jobs: Arc<Mailbox<StoreJob>>,
    pub(super) read_jobs: Arc<Mailbox<ReadJob>>,
    pub(super) frozen: Arc<Mailbox<Frozen>>,
    pub(super) stopping: Arc<AtomicBool>,
    /// The driver goes on only when more is applied.
    pub(super) applied_is_awaited: Arc<AtomicBool>,
    /// This node's log is on disk up to here, and says what the replica says; what the store may drain.
    /// Written by the driver before it hands out what is to be applied: when the log is to lose its end,
    /// this falls before what comes in its place can be applied.
    pub(super) log_durable: Arc<AtomicU64>,
    pub(super) store: Store,
    pub(super) heads: HeadDirectory,
    pub(super) disk_watch: DiskWatch,
    pub(super) fatal: Fatal,
}
