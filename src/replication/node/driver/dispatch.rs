//! Sends chosen (committed) log entries to the apply thread in log order, and limits the bytes that
//! are waiting to be applied.

use super::Driver;
use crate::node::environment::{ApplyJob, Environment, ReadPurpose};
use crate::paxos::{Entry, Index};
use crate::planted::{Bug, plants};

/// The limit on the total size of the log entries that have been sent to the apply thread but not
/// yet applied.
const APPLY_BYTES_MAX: usize = 8 << 20;
/// The target size of one apply job, in bytes.
const APPLY_JOB_BYTES: usize = 1 << 20;
/// A busy replica collects chosen entries for this long, and applies them together. That takes about
/// half the processor time of waking the apply thread for each.
const COLLECT_US: u64 = 5_000;
/// How often a waiting driver asks whether the apply thread is computing.
const ASK_EVERY_US: u64 = 500_000;

/// How long the store has made no progress, although it has work to do.
#[derive(Debug, Default)]
pub(super) struct StoreWait {
    us: u64,
    /// The applied index and the time at the last measurement.
    measured: (Index, u64),
}

impl Driver {
    /// Tells the replica whether the store hangs, because a leader with such a store must make way.
    pub(super) fn watch_store(&mut self, environment: &mut dyn Environment) {
        let now = (self.applied.index, self.now_us);
        let (applied, at_us) = std::mem::replace(&mut self.store_wait.measured, now);
        // A pause of the whole process does not count.
        let waited_us =
            self.store_wait.us + (self.now_us - at_us).min(self.settings.heartbeat_us());
        let waits = match environment.is_memory_full() {
            true => !environment.store_makes_progress(),
            false => {
                // One entry can run for minutes if it holds a script.
                let asks = waited_us / ASK_EVERY_US > self.store_wait.us / ASK_EVERY_US;
                self.dispatched > applied
                    && !self.catch_up.installing()
                    && !(asks && environment.apply_thread_has_computed())
            }
        };
        self.store_wait.us = if waits && applied == self.applied.index { waited_us } else { 0 };
        self.replica.set_store_wait(self.store_wait.us);
    }

    /// Returns whether chosen entries are held back so that they are applied with later ones. That
    /// happens only on a replica that follows a master, and while no read waits for them.
    pub(super) fn collects_entries(&self) -> bool {
        self.now_us < self.collect_until_us
            && self.dispatched < self.replica.chosen()
            && self.lead.is_none()
            && self.replica.leader().is_some()
            && !self.replica_reads.awaits_applied()
    }

    /// Sends chosen (committed) log entries to the apply thread.
    pub(super) fn dispatch(&mut self, environment: &mut dyn Environment) {
        if self.is_witness || self.collects_entries() {
            return;
        }
        let early = plants(Bug::AppliesBeforeChosen) && self.lead.is_some();
        while (self.dispatched < self.replica.chosen()
            || (early && self.dispatched < self.replica.last().index))
            && !self.reading_for_apply
        {
            let bytes: usize = self.dispatched_bytes.iter().map(|(_, bytes)| bytes).sum();
            let full = bytes > APPLY_BYTES_MAX || environment.is_memory_full();
            let is_halted = self.awaits_replacement() || self.replaces_store();
            if full || is_halted || self.catch_up.installing() {
                return;
            }
            let from = self.dispatched.next();
            match self.replica.cached_entries(from, APPLY_JOB_BYTES) {
                Some(entries) => self.dispatch_entries(entries, environment),
                None if from <= self.replica.base().index => return, // A snapshot will cover it.
                None => {
                    // Read only up to the last index that is synced on this node. Beyond it, the
                    // log file may still hold old entries that are about to be replaced.
                    let to = self.replica.chosen().min(self.replica.durable());
                    if to < from {
                        return;
                    }
                    self.reading_for_apply = true;
                    environment.read(ReadPurpose::Apply { from, to });
                }
            }
        }
    }

    pub(super) fn dispatch_entries(
        &mut self,
        entries: Vec<Entry>,
        environment: &mut dyn Environment,
    ) {
        let chosen = match plants(Bug::AppliesBeforeChosen) {
            true => self.replica.last().index,
            false => self.replica.chosen(),
        };
        let job: Vec<_> = entries
            .into_iter()
            .take_while(|entry| entry.index <= chosen)
            .map(|entry| {
                let waiters = self.proposals.take(entry.position());
                (entry, waiters)
            })
            .collect();
        let Some((last, _)) = job.last() else { return };
        self.dispatched = last.index;
        if self.dispatched >= chosen {
            self.collect_until_us = self.now_us + COLLECT_US;
        }
        let bytes = job.iter().map(|(entry, _)| entry.value.size_bytes()).sum();
        self.snapshots.logged(bytes as u64);
        self.log_pins.logged(bytes as u64);
        self.reclaim.logged(bytes as u64);
        self.dispatched_bytes.push_back((last.index, bytes));
        environment.apply(ApplyJob { entries: job });
    }
}
