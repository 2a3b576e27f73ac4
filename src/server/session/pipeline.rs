//! The writes of a session that are batched for the log, and the replies that wait behind them.

use bytes::{Bytes, BytesMut};
use resp::Reply;

use super::context::Wait;
use super::transaction::layout::Layout;
use crate::command::admission::Admitted;
use crate::command::batch::{self, Watch};
use crate::command::parse::command_bytes;
use crate::command::size_estimate::ENTRY_ESTIMATE_MAX;
use crate::node::{TrackingClient, TrackingClients};
use crate::server::ClientSubmission;
use crate::server::blocking::phases::Access;

/// A submission ends when it has this many bytes. Its last command may make it larger.
const SUBMISSION_BYTES_MAX: usize = 1 << 20;
/// The most replies that may wait for one submission.
const PENDING_MAX: usize = 16_384;
/// The most expired keys that are deleted when a read advances the log clock. The read needs only
/// the new time, but DBSIZE should no longer count the expired key that it found. The number is
/// small because many clients may read when many keys expire; the master's own clock updates delete
/// the rest.
const EXPIRED_PER_READ_MAX: u16 = 16;

/// A reply that is sent when the submission has completed. The numbers are the commands' indexes in
/// the statistics.
pub enum Pending {
    /// The reply is known, but must follow those of earlier writes.
    Known(Reply),
    /// The submission's next reply, which belongs to a single command.
    Command(usize),
    /// The submission's next reply, which belongs to a transaction. The index is that of EXEC.
    Transaction(Layout, usize),
    /// The submission's next reply, which belongs to a log clock update for a waiting read. It is
    /// not sent to the client.
    Clock,
}

/// The fields that are logged with a transaction, other than its commands.
pub struct TransactionItem<'a> {
    pub level: u8,
    /// The seed for its scripts, if it has any.
    pub seed: Option<u64>,
    pub watches: &'a [Watch],
    /// The estimated size of its results, in bytes.
    pub estimate: usize,
}

#[derive(Default)]
pub struct Pipeline {
    /// The encoded items of the next submission: commands, transactions and log clock updates.
    items: BytesMut,
    count: u32,
    /// The estimated size of the items' results, in bytes.
    estimate: usize,
    /// The size of the largest command or estimated result among the items, in bytes.
    largest: usize,
    pending: Vec<Pending>,
    /// What the items may do to keys that other clients are blocked on.
    access: Option<Access>,
    in_flight: Option<ClientSubmission>,
}

impl Pipeline {
    /// Returns whether no reply is pending.
    pub fn is_empty(&self) -> bool {
        self.pending.is_empty()
    }

    /// Fails unless all earlier requests have been replied to.
    pub fn require_empty(&self) -> Result<(), Wait> {
        if self.is_empty() { Ok(()) } else { Err(Wait::Submission) }
    }

    /// Returns whether there are items that have not been submitted.
    pub fn has_items(&self) -> bool {
        self.count > 0
    }

    /// Returns whether the items must be submitted before another request is handled.
    pub fn is_full(&self) -> bool {
        self.items.len() >= SUBMISSION_BYTES_MAX
            || self.estimate >= ENTRY_ESTIMATE_MAX
            || self.pending.len() >= PENDING_MAX
    }

    pub fn is_in_flight(&self) -> bool {
        self.in_flight.is_some()
    }

    pub fn largest(&self) -> usize {
        self.largest
    }

    pub fn access(&self) -> Option<Access> {
        self.access
    }

    /// Records what the next request may do to keys that other clients are blocked on. Fails if the
    /// writes collected so far have a different access, because they must then be submitted first.
    pub fn join_phase(&mut self, access: Option<Access>) -> Result<(), Wait> {
        if !self.has_items() {
            self.access = None;
        }
        match access {
            Some(access) if *self.access.get_or_insert(access) != access => Err(Wait::Submission),
            _ => Ok(()),
        }
    }

    pub fn push_reply(&mut self, reply: Reply) {
        self.pending.push(Pending::Known(reply));
    }

    pub fn push_clock(&mut self) {
        batch::encode_clock(&mut self.items, EXPIRED_PER_READ_MAX);
        self.count += 1;
        self.pending.push(Pending::Clock);
    }

    /// Adds a write. `seed` is for a script, and `estimate` is the size of its result in bytes.
    pub fn push_command(&mut self, db: u8, call: Admitted, seed: Option<u64>, estimate: usize) {
        self.begin_item(call.spec().level(call.args()), seed, estimate);
        batch::encode_command(&mut self.items, db, call.args());
        self.largest = self.largest.max(estimate).max(command_bytes(call.args()));
        self.pending.push(Pending::Command(call.stats_index()));
    }

    /// Adds the transaction that `exec` ends. Each call comes with its database.
    pub fn push_transaction<'a>(
        &mut self,
        exec: Admitted,
        item: TransactionItem,
        calls: impl ExactSizeIterator<Item = (u8, &'a [Bytes])>,
        layout: Layout,
    ) {
        self.begin_item(item.level, item.seed, item.estimate);
        batch::encode_transaction(&mut self.items, item.watches, calls);
        self.pending.push(Pending::Transaction(layout, exec.stats_index()));
    }

    fn begin_item(&mut self, level: u8, seed: Option<u64>, estimate: usize) {
        batch::encode_level(&mut self.items, level);
        if let Some(seed) = seed {
            batch::encode_seed(&mut self.items, seed);
        }
        self.count += 1;
        self.estimate += estimate;
    }

    /// Turns the items into a submission, which is in flight until [`Pipeline::complete`].
    pub fn submit(&mut self, tracking_client: Option<TrackingClient>) -> ClientSubmission {
        assert!(self.has_items(), "an empty pipeline cannot be submitted");
        let (count, charge) = (std::mem::take(&mut self.count), std::mem::take(&mut self.estimate));
        self.largest = 0;
        let mut tracking_clients = TrackingClients::default();
        if let Some(tracking_client) = tracking_client {
            tracking_clients.push(0, count, tracking_client);
        }
        let items = std::mem::take(&mut self.items).freeze();
        self.in_flight.insert(ClientSubmission { items, count, charge, tracking_clients }).clone()
    }

    /// Returns the submission in flight and the replies that waited for it.
    pub fn complete(&mut self) -> (ClientSubmission, Vec<Pending>) {
        let submission = self.in_flight.take().expect("a submission is completed exactly once");
        (submission, std::mem::take(&mut self.pending))
    }

    /// Takes back the emptied vector from [`Pipeline::complete`], to reuse its allocation.
    pub fn recycle(&mut self, pending: Vec<Pending>) {
        assert!(pending.is_empty() && self.is_empty(), "a pending reply would be lost");
        self.pending = pending;
    }
}
