//! Decides when memtables are flushed, how urgently, and when writes are stalled.
//!
//! Flushes are delayed, so that a row that changes repeatedly is written only once. The threshold
//! for starting a flush falls with the time since the last flush. A flush yields to the log, but less
//! so as the backlog grows. The write stall is the last resort: it delays each
//! entry, and more as memory fills, so that writes slow to the engine's pace instead of waiting for
//! a whole memtable.

use std::time::{Duration, Instant};

use crate::store::MemtableUsage;

/// A flush starts once the memtables, the unflushed log or its work reach this fraction of their limit.
const FLUSH_THRESHOLD: f64 = 3.0 / 8.0;
/// Once the memtables fill this fraction of their memory limit, writes are throttled.
const STALL_THRESHOLD: f64 = 0.5;
/// The fraction of the memtables' memory limit at which the delay between writes reaches
/// [`DELAY_MAX`]. The remaining memory is for memtables that are being flushed, because they are
/// freed only once all their rows are in the engine.
const FULL_STALL_THRESHOLD: f64 = 0.75;
/// The longest delay that write throttling puts between two log entries with client writes. It is
/// well below the timeout of a write.
const DELAY_MAX: Duration = Duration::from_millis(500);
/// The limit on the bytes of log whose changes are not flushed yet. A restart must replay that part
/// of the log.
const LOG_BYTES_MAX: f64 = 2e9;
/// The limit on the time that applying those entries has taken. Writes to a few keys fill no memtable,
/// and under full load a restarted node replays them little faster than new ones arrive.
const WORK_MAX: Duration = Duration::from_secs(24);
/// The size limit for log entries whose changes are not flushed yet, as a multiple of
/// `snapshot_every_bytes`. Such entries cannot be removed from the log, even if a snapshot covers
/// them.
const LOG_SNAPSHOTS_MAX: f64 = 8.0;
/// The size limit for log entries whose changes are not flushed yet shrinks with the free disk
/// space, but never below this many bytes.
const LOG_BYTES_MIN: f64 = 128e6;
/// A flush starts once there are this many frozen memtables, because each lookup searches all of
/// them.
const FROZEN_MEMTABLES_MAX: usize = 4;
/// Any unflushed data, however little, is flushed this long after the last flush.
const INTERVAL: Duration = Duration::from_secs(300);
/// While no writes arrive, any unflushed data is flushed this long after the last flush.
const INTERVAL_PAUSED: Duration = Duration::from_secs(30);
/// On a nearly full disk, the log is compacted only as far as the store has flushed, so it flushes this
/// often.
const INTERVAL_DISK_FULL: Duration = Duration::from_secs(1);
/// Writes count as paused when no entry was applied for this long.
const PAUSE: Duration = Duration::from_secs(1);
/// How often the storage engine releases unused disk space while writes are arriving. This is
/// infrequent because deleting files can delay the log's syncs.
const RELEASE_INTERVAL: Duration = Duration::from_secs(60);

/// The amount of data that the store has not flushed yet.
#[derive(Clone, Copy, Debug)]
pub struct Backlog {
    /// The last index applied to the store.
    pub applied: u64,
    /// The last index flushed to the engine.
    pub flushed: u64,
    /// The size of the log entries that are applied to the store but not yet flushed to the engine.
    pub log_bytes: u64,
    /// The time that this process has spent applying entries.
    pub work: Duration,
    /// The number of bytes that flushes may still write to the disk.
    pub budget_bytes: u64,
    pub is_disk_nearly_full: bool,
    pub frozen_memtables: usize,
    pub memtables: MemtableUsage,
}

/// What the flush thread should do next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Decision {
    /// Do not flush yet.
    Wait,
    /// Freeze the active memtable, then flush.
    Freeze,
    /// Flush the frozen memtables.
    Flush,
}

/// The flush policy of one node. The caller passes in the time.
#[derive(Debug)]
pub struct Governor {
    log_bytes_max: f64,
    is_flushing: bool,
    flushed_at: Instant,
    /// [`Backlog::work`] at the latest freeze, and at the freeze of the latest complete flush.
    frozen_work: Duration,
    flushed_work: Duration,
    applied: u64,
    applied_at: Instant,
    released_at: Instant,
}

impl Governor {
    pub fn new(applied: u64, snapshot_every_bytes: u64, now: Instant) -> Governor {
        Governor {
            log_bytes_max: LOG_BYTES_MAX.min(LOG_SNAPSHOTS_MAX * snapshot_every_bytes as f64),
            is_flushing: false,
            flushed_at: now,
            frozen_work: Duration::ZERO,
            flushed_work: Duration::ZERO,
            applied,
            applied_at: now,
            released_at: now,
        }
    }

    pub fn decide(&mut self, backlog: &Backlog, now: Instant) -> Decision {
        self.note_updates(backlog.applied, now);
        if self.is_flushing {
            if backlog.frozen_memtables > 0 {
                return Decision::Flush;
            }
            self.is_flushing = false;
            (self.flushed_at, self.flushed_work) = (now, self.frozen_work);
        }
        let interval = match () {
            () if backlog.is_disk_nearly_full => INTERVAL_DISK_FULL,
            () if self.is_paused(now) => INTERVAL_PAUSED,
            () => INTERVAL,
        };
        let waited = (now - self.flushed_at).as_secs_f64() / interval.as_secs_f64();
        let is_due = self.filled(backlog) / FLUSH_THRESHOLD + waited >= 1.0;
        let freezes = is_due && backlog.applied > backlog.flushed;
        if freezes {
            self.frozen_work = backlog.work;
        }
        self.is_flushing = freezes || backlog.frozen_memtables >= FROZEN_MEMTABLES_MAX;
        match self.is_flushing {
            true if freezes => Decision::Freeze,
            true => Decision::Flush,
            false => Decision::Wait,
        }
    }

    /// Returns the urgency of flushing: 0 where a flush is due, and 1 halfway from there to a write stall.
    pub fn urgency(&self, backlog: &Backlog) -> f64 {
        let excess = (self.filled(backlog) - FLUSH_THRESHOLD) / (STALL_THRESHOLD - FLUSH_THRESHOLD);
        (2.0 * excess).clamp(0.0, 1.0)
    }

    /// Returns whether flushing can be put off without affecting clients: no writes are arriving,
    /// and that is not because they are stalled.
    pub fn can_wait(&self, backlog: &Backlog, now: Instant) -> bool {
        let memtables = &backlog.memtables;
        self.is_paused(now) && write_delay(memtables).is_zero() && !memtables.is_full()
    }

    /// Returns whether the idle engine should release disk space now.
    pub fn should_release_space(&mut self, is_scarce: bool, now: Instant) -> bool {
        let every = if is_scarce || self.is_paused(now) { PAUSE } else { RELEASE_INTERVAL };
        let is_due = now - self.released_at >= every;
        if is_due {
            self.released_at = now;
        }
        is_due
    }

    fn note_updates(&mut self, applied: u64, now: Instant) {
        if applied != self.applied {
            (self.applied, self.applied_at) = (applied, now);
        }
    }

    fn is_paused(&self, now: Instant) -> bool {
        now - self.applied_at >= PAUSE
    }

    /// Returns the highest of four ratios: unflushed memtable data to its limit in memory and to the
    /// disk space for a flush, and the bytes and the work of the unflushed log to their limits. The
    /// limit for the bytes is capped by the free disk space.
    fn filled(&self, backlog: &Backlog) -> f64 {
        let budget_bytes = (backlog.budget_bytes as f64).max(LOG_BYTES_MIN);
        let log = backlog.log_bytes as f64 / self.log_bytes_max.min(budget_bytes);
        let disk = backlog.memtables.changes_bytes as f64 / backlog.budget_bytes.max(1) as f64;
        let work = backlog.work.saturating_sub(self.flushed_work).div_duration_f64(WORK_MAX);
        log.max(disk).max(work).max(memory_filled(&backlog.memtables))
    }
}

fn memory_filled(memtables: &MemtableUsage) -> f64 {
    memtables.memory_bytes as f64 / memtables.memory_bytes_max.max(1) as f64
}

/// Returns the minimum time between two log entries with client writes. This delay slows writes
/// down as the memtables fill.
pub fn write_delay(memtables: &MemtableUsage) -> Duration {
    let staying_bytes = memtables.memory_bytes.saturating_sub(memtables.releasing_bytes);
    let filled = staying_bytes as f64 / memtables.memory_bytes_max.max(1) as f64;
    let excess = (filled - STALL_THRESHOLD) / (FULL_STALL_THRESHOLD - STALL_THRESHOLD);
    DELAY_MAX.mul_f64(excess.clamp(0.0, 1.0).powi(3))
}

#[cfg(test)]
mod tests {
    use super::*;

    const SNAPSHOT_EVERY_BYTES: u64 = 1 << 28;
    const MEMORY_BYTES: usize = 512 << 20;

    fn memtables(filled: f64) -> MemtableUsage {
        let memory_bytes = (filled * MEMORY_BYTES as f64) as usize;
        MemtableUsage {
            memory_bytes,
            memory_bytes_max: MEMORY_BYTES,
            changes_bytes: memory_bytes,
            releasing_bytes: 0,
        }
    }

    fn backlog(applied: u64) -> Backlog {
        Backlog {
            applied,
            flushed: 5,
            log_bytes: 1000,
            work: Duration::ZERO,
            budget_bytes: u64::MAX,
            is_disk_nearly_full: false,
            frozen_memtables: 0,
            memtables: memtables(0.01),
        }
    }

    /// Returns the governor's decision for `backlog`, `second` seconds after the start. If `paused`
    /// is true, no writes arrived during that time.
    fn decision(backlog: Backlog, second: u64, paused: bool) -> Decision {
        let start = Instant::now();
        let mut governor = Governor::new(5, SNAPSHOT_EVERY_BYTES, start);
        if paused {
            governor.decide(&Backlog { applied: backlog.applied, ..self::backlog(6) }, start);
        }
        governor.decide(&backlog, start + Duration::from_secs(second))
    }

    #[test]
    fn each_threshold_starts_a_flush() {
        let full = |part: f64| Backlog { memtables: memtables(part), ..backlog(6) };
        assert_eq!(decision(full(FLUSH_THRESHOLD - 0.01), 0, false), Decision::Wait);
        assert_eq!(decision(full(FLUSH_THRESHOLD), 0, false), Decision::Freeze);
        let log = |log_bytes| Backlog { log_bytes, ..backlog(6) };
        assert_eq!(decision(log(700 << 20), 0, false), Decision::Wait);
        assert_eq!(decision(log(800 << 20), 0, false), Decision::Freeze);
        let frozen = |frozen_memtables| Backlog { frozen_memtables, ..backlog(6) };
        assert_eq!(decision(frozen(FROZEN_MEMTABLES_MAX - 1), 0, false), Decision::Wait);
        assert_eq!(decision(frozen(FROZEN_MEMTABLES_MAX), 0, false), Decision::Flush);
        assert_eq!(
            decision(backlog(6), 299, false),
            Decision::Freeze,
            "the threshold falls with time"
        );
        assert_eq!(decision(backlog(6), 25, false), Decision::Wait);
        assert_eq!(decision(backlog(6), 30, true), Decision::Freeze);
        assert_eq!(decision(full(0.2), 10, true), Decision::Wait);
        assert_eq!(decision(full(0.2), 20, true), Decision::Freeze);
        assert_eq!(decision(backlog(5), 1000, true), Decision::Wait, "there is nothing to flush");
    }

    #[test]
    fn costly_writes_are_flushed_although_they_fill_no_memtable() {
        let start = Instant::now();
        let mut governor = Governor::new(5, SNAPSHOT_EVERY_BYTES, start);
        let freezes = (1..=30).filter(|second| {
            let work = Duration::from_secs(*second);
            let backlog = Backlog { work, ..backlog(5 + second) };
            governor.decide(&backlog, start + work) == Decision::Freeze
        });
        assert_eq!(freezes.collect::<Vec<_>>(), [9, 18, 27]);
    }

    #[test]
    fn low_disk_space_starts_a_flush_earlier() {
        let decision = |log_bytes, changes_bytes, budget_bytes| {
            let memtables = MemtableUsage { changes_bytes, ..memtables(0.01) };
            decision(Backlog { log_bytes, budget_bytes, memtables, ..backlog(6) }, 0, false)
        };
        assert_eq!(decision(100 << 20, 0, 300 << 20), Decision::Wait);
        assert_eq!(decision(100 << 20, 0, 200 << 20), Decision::Freeze);
        assert_eq!(decision(30 << 20, 0, 0), Decision::Wait, "the log is below the minimum");
        assert_eq!(decision(0, 10 << 20, 40 << 20), Decision::Wait);
        assert_eq!(decision(0, 20 << 20, 40 << 20), Decision::Freeze);
    }

    #[test]
    fn a_flush_continues_until_no_frozen_memtable_is_left() {
        let now = Instant::now();
        let mut governor = Governor::new(5, SNAPSHOT_EVERY_BYTES, now);
        for (frozen_memtables, decision) in [
            (4, Decision::Flush),
            (1, Decision::Flush),
            (2, Decision::Flush),
            (0, Decision::Wait),
            (3, Decision::Wait),
        ] {
            let backlog = Backlog { frozen_memtables, ..backlog(6) };
            assert_eq!(governor.decide(&backlog, now), decision, "{frozen_memtables} memtables");
        }
    }

    #[test]
    fn a_flush_stops_pausing_before_writes_stall() {
        let governor = Governor::new(5, SNAPSHOT_EVERY_BYTES, Instant::now());
        let urgency =
            |part| governor.urgency(&Backlog { memtables: memtables(part), ..backlog(6) });
        assert_eq!([0.1, FLUSH_THRESHOLD, 13.0 / 32.0, 0.45].map(urgency), [0.0, 0.0, 0.5, 1.0]);
        assert!(write_delay(&memtables(0.45)).is_zero());
    }

    #[test]
    fn a_flush_can_wait_only_while_no_client_wants_to_write() {
        let start = Instant::now();
        let governor = Governor::new(5, SNAPSHOT_EVERY_BYTES, start);
        let can_wait = |part, now| {
            governor.can_wait(&Backlog { memtables: memtables(part), ..backlog(5) }, now)
        };
        assert!(can_wait(0.4, start + PAUSE));
        assert!(!can_wait(0.4, start), "a write has just been applied");
        assert!(!can_wait(0.7, start + PAUSE), "writes are stalled");
    }

    #[test]
    fn disk_space_is_released_sooner_when_writes_pause_or_space_is_scarce() {
        let start = Instant::now();
        let mut governor = Governor::new(5, SNAPSHOT_EVERY_BYTES, start);
        let mut should_release_space = |applied, is_scarce, second| {
            let now = start + Duration::from_secs(second);
            governor.decide(&backlog(applied), now);
            governor.should_release_space(is_scarce, now)
        };
        let times = (1..=150).filter(|second| should_release_space(5 + second, false, *second));
        assert_eq!(times.collect::<Vec<_>>(), [60, 120]);
        assert!(!should_release_space(156, false, 151) && should_release_space(157, true, 152));
        assert!(should_release_space(157, false, 153), "writes have paused");
    }

    /// Simulates writes at the highest admitted rate, and an engine that flushes 128 MiB at a time
    /// at 25 MB/s after a two-second stall. Returns the write rate as a fraction of the engine's,
    /// the peak memory as a fraction of its limit, and the longest delay.
    fn saturated(entry_bytes: usize) -> (f64, f64, Duration) {
        const PIECE_BYTES: usize = 128 << 20;
        const PIECE_US: u64 = 2_000_000 + PIECE_BYTES as u64 / 25;
        let (mut memtables, mut proposed_us, mut admitted_bytes) = (memtables(0.0), 0, 0);
        let (mut memory_most, mut delay_most, mut began_us) = (0, Duration::ZERO, 0);
        let (warm_us, end_us) = (60_000_000, 300_000_000);
        for now_us in (0..end_us).step_by(1_000) {
            let delay = write_delay(&memtables);
            if !memtables.is_full() && now_us >= proposed_us + delay.as_micros() as u64 {
                proposed_us = now_us;
                memtables.memory_bytes += entry_bytes;
                memtables.changes_bytes += entry_bytes;
                if now_us >= warm_us {
                    admitted_bytes += entry_bytes;
                }
            }
            let worked_us = now_us - began_us;
            memtables.releasing_bytes = (worked_us.saturating_sub(2_000_000) * 25) as usize;
            if worked_us >= PIECE_US {
                began_us = now_us;
                memtables.releasing_bytes = 0;
                memtables.memory_bytes -= PIECE_BYTES.min(memtables.memory_bytes);
                memtables.changes_bytes = memtables.memory_bytes;
            }
            (memory_most, delay_most) =
                (memory_most.max(memtables.memory_bytes), delay_most.max(delay));
        }
        let pace = PIECE_BYTES as f64 / PIECE_US as f64;
        let updates_pace = admitted_bytes as f64 / (end_us - warm_us) as f64;
        (updates_pace / pace, memory_most as f64 / MEMORY_BYTES as f64, delay_most)
    }

    #[test]
    fn writes_slow_to_the_pace_of_a_saturated_engine() {
        for (entry_bytes, delay_ms_max) in [(30 << 10, 10), (300 << 10, 50), (3 << 20, 400)] {
            let (pace, memory, delay) = saturated(entry_bytes);
            assert!((0.95..1.05).contains(&pace), "{entry_bytes}: {pace} of the engine's pace");
            assert!(memory < 1.0, "{entry_bytes}: {memory} of the memory");
            let delay_ms = delay.as_millis();
            assert!(delay_ms <= delay_ms_max, "{entry_bytes}: stalled for {delay_ms} ms");
        }
    }
}
