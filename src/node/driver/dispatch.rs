//! Hands chosen entries to the applier, in log order and with a bound on the bytes outstanding.

use super::Driver;
use crate::node::environment::{ApplyJob, Environment, ReadPurpose};
use crate::paxos::Entry;
use crate::planted::{Bug, plants};

/// The most bytes of entries that may have been handed to the apply thread and not be applied yet.
const APPLY_BYTES_MAX: usize = 8 << 20;
/// The target size of one apply job, in bytes.
const APPLY_JOB_BYTES: usize = 1 << 20;
impl Driver {
    /// Hands chosen entries to the applier.
    pub(super) fn dispatch(&mut self, environment: &mut dyn Environment) {
        let early = plants(Bug::AppliesBeforeChosen) && self.lead.is_some();
        while (self.dispatched < self.replica.chosen()
            || (early && self.dispatched < self.replica.last().index))
            && !self.reading_for_apply
        {
            let bytes: usize = self.dispatched_bytes.iter().map(|(_, bytes)| bytes).sum();
            let full = bytes > APPLY_BYTES_MAX || environment.is_memory_full();
            if full || self.catch_up.installing() || self.awaits_replacement() {
                return;
            }
            let from = self.dispatched.next();
            match self.replica.cached_entries(from, APPLY_JOB_BYTES) {
                Some(entries) => self.dispatch_entries(entries, environment),
                None if from <= self.replica.base().index => return, // A snapshot will cover it.
                None => {
                    // Beyond the durable index, the log file may still hold entries that are being
                    // replaced.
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
        let bytes = job.iter().map(|(entry, _)| entry.value.size_bytes()).sum();
        self.snapshots.logged(bytes as u64);
        self.log_pins.logged(bytes as u64);
        self.dispatched_bytes.push_back((last.index, bytes));
        environment.apply(ApplyJob { entries: job });
    }
}
