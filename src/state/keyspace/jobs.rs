//! The background jobs, which clock entries advance by one bounded step each.
//!
//! A job keeps its state in rows, so all nodes do the same work. The master proposes a clock entry
//! when any job is due, and that entry runs the steps of all jobs. A step must therefore check by
//! itself whether it has work. The order and the sizes of the steps are replicated state.

use super::{IndexState, Keyspace, Meta};
use crate::store::StoreError;

/// The most rows that a step of a range deletion deletes. This is about a millisecond of work.
const REMOVED_PER_CLOCK_MAX: usize = 250;

/// What the jobs of one clock entry have done.
#[derive(Debug, Default)]
pub struct JobReport {
    /// The number of keys that were deleted because they had expired.
    pub expired_keys: usize,
    /// Whether a range deletion has finished.
    pub range_deletion_ended: bool,
}

#[derive(Clone, Copy)]
struct Job {
    /// Returns a lower bound on when the job has work, on the replicated clock.
    due_ms: fn(&Meta) -> Option<u64>,
    /// Does one step. The number is the clock entry's limit on keys.
    step: fn(&mut Keyspace, u16, &mut JobReport) -> Result<(), StoreError>,
}

/// The jobs that run first, in their order.
const JOBS: [Job; 7] = [
    // Expired keys and hash fields.
    Job {
        due_ms: |meta| {
            let earliest_ms = meta.databases.iter().map(|database| database.earliest_ms).min();
            earliest_ms.filter(|_| !meta.is_importing)
        },
        step: |keyspace, keys_max, report| {
            report.expired_keys = keyspace.delete_expired(keys_max.into())?;
            Ok(())
        },
    },
    // Range deletions.
    Job {
        due_ms: |meta| (meta.deletions > 0).then_some(meta.deletions_due_ms),
        step: |keyspace, _, report| {
            report.range_deletion_ended =
                keyspace.continue_range_deletions(REMOVED_PER_CLOCK_MAX)?;
            Ok(())
        },
    },
    // The tree nodes of deleted collections.
    Job { due_ms: |meta| meta.garbage.due_ms(), step: |keyspace, _, _| keyspace.collect_garbage() },
    // Expired ids of AK.ONCE.
    Job {
        due_ms: |meta| meta.once.due_ms(),
        step: |keyspace, keys_max, _| keyspace.once_ids().delete_expired(keys_max),
    },
    // Expired sessions of proxies.
    Job {
        due_ms: Meta::sessions_due_ms,
        step: |keyspace, keys_max, _| keyspace.sessions().expire(keys_max),
    },
    // Sizes that an older cluster version has only estimated.
    Job {
        due_ms: |meta| meta.maxmemory.is_measuring.then_some(meta.clock_ms),
        step: |keyspace, _, _| keyspace.sizes().continue_remeasuring(),
    },
    // Keys that existed when `maxmemory` was set.
    Job {
        due_ms: |meta| meta.maxmemory.is_counting().then_some(meta.clock_ms),
        step: |keyspace, _, _| keyspace.sizes().continue_counting(),
    },
];

/// Data above `maxmemory`.
const EVICTION: Job = Job {
    due_ms: |meta| meta.awaits_evictions().then_some(meta.clock_ms),
    step: |keyspace, keys_max, _| {
        keyspace.eviction().evict_excess(keys_max.into())?;
        keyspace.eviction().evict_remaining_victims()
    },
};

/// Documents that existed before their index, and indexes of an older cluster version.
const FILLING: Job = Job {
    due_ms: |meta| (meta.indexes == IndexState::Filling).then_some(meta.clock_ms),
    step: |keyspace, _, _| keyspace.indexer().continue_filling(),
};

/// Returns all jobs in the order in which they run.
fn all_jobs(evicts_before_filling: bool) -> impl Iterator<Item = Job> {
    let last = if evicts_before_filling { [EVICTION, FILLING] } else { [FILLING, EVICTION] };
    JOBS.into_iter().chain(last)
}

impl Meta {
    /// Returns a lower bound on the time at which a background job is due, or `None` if no job has
    /// work.
    pub fn earliest_deadline_ms(&self) -> Option<u64> {
        let earliest_ms = all_jobs(true).filter_map(|job| (job.due_ms)(self)).min();
        earliest_ms.filter(|ms| *ms != u64::MAX)
    }
}

impl Keyspace<'_> {
    /// Runs one step of every background job. `keys_max` limits the keys, ids or sessions that each
    /// of them expires or evicts.
    pub fn run_jobs(&mut self, keys_max: u16) -> Result<JobReport, StoreError> {
        let mut report = JobReport::default();
        for job in all_jobs(self.rules().evicts_before_filling) {
            (job.step)(self, keys_max, &mut report)?;
        }
        Ok(report)
    }
}
