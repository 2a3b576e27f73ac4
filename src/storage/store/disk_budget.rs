//! The one budget that all background work of a node shares, so that the transaction log goes first.
//!
//! Clients wait for the log's syncs, and those wait for whatever the disk has been given before. A job
//! therefore works in *slices*: it syncs each one, and then pauses. All jobs together work for a *share*
//! of the time, which falls while the log's syncs are delayed and recovers while they are not. The budget
//! counts time, so it covers reads and computing too, and needs no figure for the disk's speed.
//!
//! A job's *urgency*, from 0 to 1, is the part of the time that it may work whatever the share is. It
//! grows with the job's backlog, which bounds that backlog. No job pauses while the log is idle.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::shared::Store;

const SHARE_MIN: f64 = 0.1;
const SHARE_MAX: f64 = 0.5;
/// The share is multiplied by these after a delayed sync and after any other. It is stable while one
/// sync in a hundred is delayed.
const SHARE_FALL: f64 = 0.8;
const SHARE_RISE: f64 = 1.00225;
/// A sync is delayed if it takes this much longer than twice the usual time.
const DELAY_MIN: Duration = Duration::from_micros(500);
/// The usual time is multiplied by these after a faster and after a slower sync. It settles at the lower
/// quartile, which is a sync in a pause of the background work.
const USUAL_FALL: f64 = 0.97;
const USUAL_RISE: f64 = 1.01;
/// The usual time could not rise again from zero.
const USUAL_MIN: Duration = Duration::from_micros(10);
/// The log is idle, and a backlog is no longer at its limit, this long after the last sign of either.
const RECENT: Duration = Duration::from_millis(500);
/// Shorter pauses add up, because each costs a system call.
const PAUSE_MIN: Duration = Duration::from_millis(1);
/// A job may hold a lock while it pauses, and must notice a stop.
const PAUSE_MAX: Duration = Duration::from_millis(100);
/// A slice has the smallest size for each such time that a sync takes anyway. Otherwise the jobs would
/// get nothing done on a disk with slow syncs.
const SYNC_PER_SLICE: Duration = Duration::from_millis(1);
const SLICE_BYTES_MAX: u64 = 4 << 20;

/// The budget of one node. Clones share it.
#[derive(Clone, Default)]
pub struct DiskBudget(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    log: Option<Syncs>,
    /// When the work that has been done is paid for.
    paid_at: Option<Instant>,
    /// When a job last had the highest urgency.
    at_limit: Option<Instant>,
    engine_urgency: f64,
}

#[derive(Clone, Copy)]
struct Syncs {
    last: Instant,
    usual: Duration,
    share: f64,
}

impl State {
    fn note_sync(&mut self, took: Duration, now: Instant) {
        let log = self.log.get_or_insert(Syncs { last: now, usual: took, share: SHARE_MAX });
        let is_delayed = took > 2 * log.usual + DELAY_MIN;
        let share = log.share * if is_delayed { SHARE_FALL } else { SHARE_RISE };
        let usual = log.usual.mul_f64(if took < log.usual { USUAL_FALL } else { USUAL_RISE });
        let (usual, share) = (usual.max(USUAL_MIN), share.clamp(SHARE_MIN, SHARE_MAX));
        *log = Syncs { last: now, usual, share };
    }

    fn busy_log(&self, now: Instant) -> Option<Syncs> {
        self.log.filter(|log| now < log.last + RECENT)
    }

    /// Adds work that has just ended, and returns how long its job must pause.
    fn charge(&mut self, worked: Duration, urgency: f64, now: Instant) -> Duration {
        let Some(log) = self.busy_log(now) else { return Duration::ZERO };
        if urgency >= 1.0 {
            self.at_limit = Some(now);
        }
        let began = now.checked_sub(worked).unwrap_or(now);
        let paid_at = self.paid_at.unwrap_or(began).max(began) + worked.div_f64(log.share);
        let pause = (paid_at - now).min(PAUSE_MAX);
        self.paid_at = Some(now + pause);
        pause.min(worked.mul_f64(1.0 / urgency.clamp(0.001, 1.0) - 1.0))
    }

    fn slice_bytes(&self, now: Instant) -> u64 {
        let is_at_limit = self.at_limit.is_some_and(|at| now < at + RECENT);
        let Some(log) = self.busy_log(now).filter(|_| !is_at_limit) else { return SLICE_BYTES_MAX };
        let times = (log.usual.div_duration_f64(SYNC_PER_SLICE) as u64).max(1);
        (DiskBudget::SLICE_BYTES_MIN << times.ilog2()).min(SLICE_BYTES_MAX)
    }
}

impl DiskBudget {
    /// The smallest slice, which a cloud volume counts as one operation.
    pub const SLICE_BYTES_MIN: u64 = 256 << 10;
    /// The urgency of reading or copying files that another node or a client waits for.
    pub const AWAITED: f64 = 0.25;

    /// Returns the budget of the node that owns `store`.
    pub fn of(store: &Store) -> &DiskBudget {
        &store.shared.budget
    }

    /// Records how long a write to the log took, with its sync.
    pub fn note_log_sync(&self, took: Duration) {
        self.0.lock().note_sync(took, Instant::now());
    }

    /// Returns how much a job may write before it syncs. The result is a power of two.
    pub fn slice_bytes(&self) -> u64 {
        self.0.lock().slice_bytes(Instant::now())
    }

    /// Charges work that has just ended, and sleeps until its job may continue.
    pub fn pause(&self, worked: Duration, urgency: f64) {
        let pause = self.0.lock().charge(worked, urgency, Instant::now());
        if pause >= PAUSE_MIN {
            std::thread::sleep(pause);
        }
    }

    /// Charges work that cannot wait. The other jobs pause in its place.
    pub fn charge(&self, worked: Duration) {
        self.0.lock().charge(worked, 0.0, Instant::now());
    }

    /// Returns the urgency of the engine's compactions.
    pub fn engine_urgency(&self) -> f64 {
        self.0.lock().engine_urgency
    }

    pub(super) fn set_engine_urgency(&self, urgency: f64) {
        self.0.lock().engine_urgency = urgency.clamp(0.0, 1.0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    /// Runs jobs with these urgencies for a minute. A slice takes 2 ms, and a sync of the log takes 1 ms,
    /// or `disturbed_ms` during a slice. Returns the percentage of the time that each job has worked.
    fn worked<const JOBS: usize>(urgencies: [f64; JOBS], disturbed_ms: u32) -> [u32; JOBS] {
        let (mut state, start) = (State::default(), Instant::now());
        let (mut begins, mut slices) = ([start; JOBS], [0; JOBS]);
        let mut random = fastrand::Rng::with_seed(1);
        for now in (0..600_000).map(|tick| start + MS * tick / 10) {
            if random.u8(..50) == 0 {
                let is_disturbed = begins.iter().any(|begin| *begin < now);
                state.note_sync(if is_disturbed { MS * disturbed_ms } else { MS }, now);
            }
            for ((begin, slices), urgency) in begins.iter_mut().zip(&mut slices).zip(urgencies) {
                if now >= *begin + 2 * MS {
                    (*begin, *slices) = (now + state.charge(2 * MS, urgency, now), *slices + 1);
                }
            }
        }
        slices.map(|slices| (slices + 150) / 300)
    }

    #[test]
    fn jobs_divide_one_share_that_follows_the_delay_of_the_log() {
        assert_eq!(worked([0.0], 1), [50]);
        assert_eq!(worked([0.0, 0.0], 1), [25, 25]);
        let [alone] = worked([0.0], 5);
        let [one, other] = worked([0.0, 0.0], 5);
        assert!((10..=13).contains(&alone) && (10..=14).contains(&(one + other)), "{alone} {one}");
    }

    #[test]
    fn a_backlog_gets_its_time_although_the_log_is_delayed() {
        assert_eq!(worked([1.0], 5), [100]);
        let [urgent, other] = worked([0.5, 0.0], 5);
        assert!(urgent >= 49 && (1..5).contains(&other), "{urgent} {other}");
    }

    #[test]
    fn slices_are_small_only_beside_a_busy_log_with_quick_syncs() {
        let now = Instant::now();
        for (sync_ms, kib) in [(0, 256), (1, 256), (5, 1024), (70, 4096)] {
            let mut state = State::default();
            state.note_sync(MS * sync_ms, now);
            assert_eq!(state.slice_bytes(now), kib << 10);
            assert_eq!(state.slice_bytes(now + RECENT), SLICE_BYTES_MAX);
            assert_eq!(state.charge(MS, 0.0, now + RECENT), Duration::ZERO);
            state.charge(MS, 1.0, now);
            assert_eq!(state.slice_bytes(now), SLICE_BYTES_MAX);
        }
    }
}
