//! What the driver proposes, and when: entries as large as the load makes them, and the master's own.

use bytes::BytesMut;

use super::proposals::LARGE_BATCH_BYTES;
use super::{Driver, UNAPPLIED_ENTRIES_MAX};
use crate::command::batch;
use crate::node::environment::Environment;
use crate::paxos::Value;

/// Entries proposed and not on this node's own disk; what comes meanwhile makes the next one. So a batch
/// is as large as the load makes it, and the network between the nodes costs its delay only once.
const UNSAVED_ENTRIES_MAX: u64 = 1;
/// Entries proposed and not chosen: bounds what a lead that ends leaves UNCERTAIN.
const UNCHOSEN_ENTRIES_MAX: u64 = 256;

impl Driver {
    /// Proposes what has gathered.
    pub(super) fn propose(&mut self, environment: &mut dyn Environment) {
        if self.lead.is_none() {
            return;
        }
        if !self.serves() {
            let refusal = self.refusal();
            return self.proposals.refuse_queued(&refusal);
        }
        if self.holds_updates() {
            return;
        }
        // Before the updates, so that a new cluster applies even its first one by the newest rules.
        if !self.stopping() {
            self.propose_raise(environment);
        }
        while self.may_propose(environment) {
            let stamp_ms = self.stamp_ms();
            let seed = self.random.u64(..);
            let Some((payload, waiters, deadline_us)) = self.proposals.next_batch(stamp_ms, seed)
            else {
                break;
            };
            let position =
                self.replica.propose(Value::Batch(payload)).expect("the lead was checked above");
            self.proposals.proposed(position, waiters, deadline_us);
            environment.updates_proposed();
            self.flush(environment);
        }
        // Its own entries would keep a stop from settling.
        if self.stopping_since_us.is_none() {
            self.propose_own(environment);
        }
    }

    fn may_propose(&self, environment: &dyn Environment) -> bool {
        let last = self.replica.last().index.0;
        let is_large = self.proposals.queued_bytes() >= LARGE_BATCH_BYTES;
        (last - self.replica.durable().0 < UNSAVED_ENTRIES_MAX || is_large)
            && last - self.replica.chosen().0 < UNCHOSEN_ENTRIES_MAX
            && last - self.applied.index.0 < UNAPPLIED_ENTRIES_MAX
            && environment.admits_updates()
    }

    /// By how much the log's clock is ahead of real time, when a majority has found that out.
    fn correction_ms(&mut self, environment: &dyn Environment) -> Option<i64> {
        self.applied.cluster?;
        let (own_ms, known_ms) = (self.ahead_of_wall_ms(environment), self.applied.ahead_ms);
        let (seats, now_us) = (self.membership.count(), self.now_us);
        let ahead_ms = self.wall_clocks.look(own_ms, known_ms, seats, now_us)?;
        tracing::warn!(
            "the log's clock was {} ms off real time, as the wall clocks of a majority say: corrected",
            ahead_ms.abs_diff(known_ms)
        );
        Some(ahead_ms)
    }

    /// Entries that the master needs itself: the clock's when a deadline is due,
    /// and heads.
    fn propose_own(&mut self, environment: &mut dyn Environment) {
        let mut items = BytesMut::new();
        let mut asks_for_head = false;
        let late_ms =
            self.applied.earliest_deadline_ms.and_then(|at| self.stamp_ms().checked_sub(at));
        if let Some(ahead_ms) = self.correction_ms(environment) {
            batch::encode_real_time(&mut items, ahead_ms);
        } else if let Some(late_ms) =
            late_ms.filter(|_| self.clock_entries.may_propose(self.now_us))
        {
            batch::encode_clock(&mut items, self.clock_entries.expired_keys_max());
            let index = self.replica.last().index.next();
            self.clock_entries.proposed(index, late_ms, &self.applied, self.now_us);
        } else if self.heads.due(self.now_us) {
            batch::encode_head(&mut items);
            asks_for_head = true;
        } else {
            return;
        }
        let (stamp_ms, seed) = (self.stamp_ms(), self.random.u64(..));
        let payload = batch::seal(stamp_ms, seed, 1, &[items]);
        let position = self
            .replica
            .propose(Value::Batch(payload))
            .expect("the lead was checked by the caller");
        if asks_for_head {
            self.heads.proposed(position.index);
        }
        self.flush(environment);
    }
}
