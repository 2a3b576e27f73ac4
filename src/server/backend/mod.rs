//! What a session needs of its node.

mod collect_status;
pub mod handover;
mod long_reads;
pub mod node;
pub mod outcomes;
pub mod refusal;

use bytes::Bytes;

use self::handover::{FailoverRefused, FailoverRequest};
use super::ClientRefusal;
use super::status::NodeInfo;
use crate::node::{Keepers, Outcome};
use crate::store::{Rows, StoreError};

/// The node as its sessions see it. All calls but [`Backend::with_rows_for_long`]
/// and [`Backend::put_in_order`] return at once; these two are for [`super::Session::handle_for_long`].
pub trait Backend: Send + Sync {
    /// Calls `read` once with a view of the applied state, in which every entry is there as a whole
    /// or not at all. Returns the index of the last entry in it.
    fn with_rows(&self, read: &mut dyn FnMut(&dyn Rows)) -> Result<u64, ClientRefusal>;

    /// The same for long: the view holds nothing up while it is read. Long reads run one at a time.
    /// [`ClientRefusal::TryAgain`] means that `read` has not had its turn yet; the caller checks whether to wait on.
    fn with_rows_for_long(&self, read: &mut dyn FnMut(&dyn Rows)) -> Result<u64, ClientRefusal>;

    /// Whether the rows are in order, or soon will be: those that [`Backend::with_rows`] has refused to
    /// scan with [`StoreError::WouldWait`], or that an update is about to scan.
    fn is_in_order(&self) -> bool;

    /// Puts them in order. May take a while, and holds up only who waits for it.
    fn put_in_order(&self);

    /// Whether this node is master, its lease holds at this moment, and a view at `view_index` is
    /// of this mastership: one taken earlier may lack what another master acknowledged meanwhile.
    /// Asked AFTER the view was read and before the reply leaves: only then was the view the newest
    /// there is. `u64::MAX`: nothing was read.
    fn lease(&self, view_index: u64) -> Result<(), ClientRefusal>;

    /// Whether reads in READONLY mode may be answered: this node leads, or follows somebody, or did a
    /// moment ago.
    fn follows(&self) -> Result<(), ClientRefusal>;

    /// Whether a write has a chance; a cheap early answer, the proposal may still be refused.
    fn may_write(&self) -> Result<(), ClientRefusal>;

    /// What the master would stamp an entry with now, in ms since the epoch. A clock item submitted
    /// after this call brings the log's clock to at least this.
    fn stamp_ms(&self) -> u64;

    /// The time of day by the log's clock, in ms since the epoch.
    fn real_time_ms(&self) -> u64 {
        self.stamp_ms()
    }

    /// How far each node's log is on its disk.
    fn synced(&self) -> Synced;

    /// What INFO, ROLE and HELLO tell.
    fn info(&self) -> NodeInfo;

    /// The same with what the process takes of its machine. For those commands only that show it: to ask takes longer
    /// than most others as a whole.
    fn info_with_process(&self) -> NodeInfo {
        self.info()
    }

    /// Asks for a head now. `Ok`: the log's next entry but few will ask all nodes for it, unless
    /// this node leads no longer when it comes to that, or has asked for one that is neither written
    /// here nor failed yet.
    fn write_head(&self) -> Result<(), ClientRefusal>;

    /// Asks for a raise of the cluster version to at least this one. `Ok`: the master is about to propose it.
    /// [`ClientRefusal::TryAgain`] says what blocks it.
    fn raise_cluster_version(&self, version: u16) -> Result<(), ClientRefusal>;

    /// Stops this node in order, soon: what it leads is handed over first.
    fn shut_down(&self);

    /// Begins a planned handover; it happens later, and `info` says how far it is.
    fn hand_over(&self, order: FailoverRequest) -> Result<(), FailoverRefused>;

    /// Ends a handover that has not happened yet; whether there was one.
    fn abort_hand_over(&self) -> bool;

    /// The store could not answer a read: the node must stop. The session closes.
    fn store_failed(&self, error: StoreError);
}

/// How far the logs are on the disks, as the master knows it: at least so far.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Synced {
    /// This node's.
    pub here: u64,
    /// The others'.
    pub others: Vec<u64>,
}

/// Items to be proposed, in the encoding of `command::batch`. Its outcome is one reply for each
/// item, or one refusal for all: `Result<Vec<Reply>, ClientRefusal>`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientSubmission {
    /// The items one after the other.
    pub items: Bytes,
    /// How many.
    pub count: u32,
    /// What their results may come to, in bytes, see `command::size_estimate`.
    pub charge: usize,
    /// Who of those that wait keep values of their own.
    pub keepers: Keepers,
}

impl ClientSubmission {
    /// Returns the driver's form of this submission. `read_at_us` is the boot clock's time at which the request was
    /// read, and `respond` is called exactly once with the outcome.
    pub fn for_driver(
        self,
        read_at_us: u64,
        respond: Box<dyn FnOnce(Outcome) + Send>,
    ) -> crate::node::Submission {
        let ClientSubmission { items, count, charge, keepers } = self;
        let remainder = None;
        crate::node::Submission { items, count, charge, read_at_us, remainder, keepers, respond }
    }
}
