//! Requests a snapshot once the entries after the last one would take long to replay.
//!
//! The driver schedules snapshots by the bytes of the log, but a short entry can be costly. After a power
//! failure, a node with sled applies all entries after its newest snapshot again.

use std::time::Duration;

/// The replay may take this long, and one more second for each [`STATE_BYTES_PER_S`] of data. Writing the
/// snapshots thus costs a small part of that work, however large they are.
const REPLAY_MIN: Duration = Duration::from_secs(30);
const STATE_BYTES_PER_S: u64 = 8 << 20;
/// Only a leader acts on a request, so it is repeated after this much more work.
const REPEAT_AFTER: Duration = Duration::from_secs(1);

/// All durations are totals of the time that this process has spent applying entries.
#[derive(Default)]
pub(super) struct ReplayWatch {
    requested_at: Duration,
}

impl ReplayWatch {
    /// Returns whether to request a snapshot. The last one began at `saved`, and has `state_bytes`.
    pub fn is_due(&mut self, work: Duration, saved: Duration, state_bytes: u64) -> bool {
        let limit = REPLAY_MIN + Duration::from_secs(state_bytes / STATE_BYTES_PER_S);
        let is_due = work >= (saved + limit).max(self.requested_at + REPEAT_AFTER);
        if is_due {
            self.requested_at = work;
        }
        is_due
    }
}

#[test]
fn a_snapshot_is_due_after_work_that_grows_with_the_data() {
    let mut watch = ReplayWatch::default();
    let mut is_due = |work_s, saved_s, mib: u64| {
        watch.is_due(Duration::from_secs(work_s), Duration::from_secs(saved_s), mib << 20)
    };
    assert_eq!([29, 30, 30, 31].map(|work_s| is_due(work_s, 0, 0)), [false, true, false, true]);
    assert_eq!([61, 160, 161].map(|work_s| is_due(work_s, 31, 800)), [false, false, true]);
}
