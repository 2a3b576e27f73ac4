//! Paces client writes by the speed of the engine, once the memtables fill faster than it flushes.
//!
//! The admitted rate depends little on the backlog, so writes continue evenly while a flush writes
//! its journal or a snapshot blocks all flushes. Until the engine's speed is known, and if memory
//! fills nevertheless, [`write_delay`] stalls the writes instead.

use super::flush::write_delay;
use crate::store::MemtableUsage;

/// Writes are paced while the unflushed changes exceed this fraction of the memtables' limit. The
/// flush thread does not sleep from there on, so this is also when the engine's speed is measured.
const PACED_FROM: f64 = 0.5;
/// The admitted rate as a multiple of the engine's speed, when pacing begins.
const FIRST_PACE: f64 = 1.5;
/// The backlog, as a fraction of the memtables' limit, from which the pace is [`CATCH_UP_PACE`].
const CATCH_UP_FROM: f64 = 0.6;
/// A pace at which the backlog shrinks whenever flushes can run.
const CATCH_UP_PACE: f64 = 0.7;
/// The fraction of the memtables' limit that paced writes may fill. The rest is for memtables that
/// are being flushed.
const FILLED_MAX: f64 = 0.75;
/// The room below [`FILLED_MAX`] must last until the spilled memtables are flushed, which frees no
/// memory, and then this further fraction of the memtables' limit.
const MARGIN: f64 = 0.1;
/// Unused allowance is kept for this many seconds, because the driver may look only once a tick.
const CREDIT_MAX_S: f64 = 0.02;
/// One entry delays the next by at most this many seconds, well below the timeout of a write.
const DEBT_MAX_S: f64 = 0.5;
/// Flushes count as running for this long after their last progress.
const RUNNING_US: u64 = 2_000_000;
/// The engine's speed is averaged over about this many seconds of flushing.
const AVERAGED_S: f64 = 10.0;
/// The engine's speed is unknown until this many seconds of flushing have been measured.
const MEASURED_MIN_S: f64 = 0.25;

/// A token bucket for the growth of the memtables. The driver asks it before each proposal, and at
/// least once a tick.
#[derive(Default)]
pub(super) struct Pacer {
    /// The time of the previous call, and the memtables then.
    at_us: u64,
    memtables: MemtableUsage,
    /// Decaying sums of the bytes that flushes wrote at full speed, and of the time that they took.
    flushed_bytes: f64,
    flushed_s: f64,
    progress_at_us: u64,
    proposed_at_us: u64,
    /// How long writes must still wait. It is negative if they have credit.
    debt_s: f64,
}

fn part(bytes: usize, memtables: &MemtableUsage) -> f64 {
    bytes as f64 / memtables.memory_bytes_max.max(1) as f64
}

impl Pacer {
    /// Records that an entry with client writes was proposed.
    pub fn note_proposed(&mut self, now_us: u64) {
        self.proposed_at_us = now_us;
    }

    /// Returns whether another entry with client writes may be proposed.
    pub fn admits(&mut self, now_us: u64, memtables: &MemtableUsage) -> bool {
        let passed_s = now_us.saturating_sub(self.at_us) as f64 / 1e6;
        let before = std::mem::replace(&mut self.memtables, *memtables);
        self.at_us = now_us;
        self.measure(&before, passed_s);

        let backlog =
            part(memtables.changes_bytes.saturating_sub(memtables.written_bytes), memtables);
        let filled = backlog.min(part(memtables.memory_bytes, memtables));
        let is_measured = self.flushed_s >= MEASURED_MIN_S && self.flushed_bytes >= 1.0;
        if backlog <= PACED_FROM || filled >= FILLED_MAX || !is_measured {
            self.debt_s = 0.0;
            let delay_us = write_delay(memtables).as_micros() as u64;
            return !memtables.is_full() && now_us >= self.proposed_at_us + delay_us;
        }
        let rate = self.pace(backlog, filled) * self.flushed_bytes / self.flushed_s;
        let added_bytes = memtables.changes_bytes.saturating_sub(before.changes_bytes);
        let debt_s = self.debt_s - passed_s + added_bytes as f64 / rate;
        self.debt_s = debt_s.clamp(-CREDIT_MAX_S, DEBT_MAX_S);
        !memtables.is_full() && self.debt_s <= 0.0
    }

    /// Adds the time since the memtables were as in `before` to the measurement of the engine's
    /// speed, if one flush ran at full speed throughout.
    fn measure(&mut self, before: &MemtableUsage, passed_s: f64) {
        let Some(bytes) = self.memtables.written_bytes.checked_sub(before.written_bytes) else {
            return;
        };
        if bytes > 0 {
            self.progress_at_us = self.at_us;
        }
        // After a long gap, the process itself was paused.
        let is_gap = passed_s > DEBT_MAX_S;
        if before.written_bytes > 0 && part(before.memory_bytes, before) >= PACED_FROM && !is_gap {
            let kept = (-passed_s / AVERAGED_S).exp();
            self.flushed_bytes = self.flushed_bytes * kept + bytes as f64;
            self.flushed_s = self.flushed_s * kept + passed_s;
        }
    }

    /// Returns the admitted rate as a multiple of the engine's speed. `backlog` is the size of the
    /// changes that the engine lacks, and `filled` the part of them that is in memory.
    fn pace(&self, backlog: f64, filled: f64) -> f64 {
        let way = ((backlog - PACED_FROM) / (CATCH_UP_FROM - PACED_FROM)).min(1.0);
        let pace = FIRST_PACE + (CATCH_UP_PACE - FIRST_PACE) * way;
        // While a view blocks all flushes, memtables are spilled, and that frees memory.
        let is_flushing = self.at_us < self.progress_at_us + RUNNING_US;
        let spilled = if is_flushing { backlog - filled } else { 0.0 };
        pace.min((FILLED_MAX - filled) / (spilled + MARGIN))
    }
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use super::*;

    const LIMIT_BYTES: usize = 512 << 20;
    const FLUSH_BYTES: usize = LIMIT_BYTES / 4;
    /// The engine takes 20 MB a second, after half a second for each flush's journal.
    const BYTES_PER_MS: usize = 20_000;
    const JOURNAL_MS: usize = 500;

    /// Simulates 200 s of clients that are twice as fast as the engine. During `pinned_ms`, no
    /// flush begins and memtables are spilled. Returns the lowest rate of five seconds as a
    /// fraction of the engine's, and the longest wait in ms, both after the first 30 s.
    fn saturated(entry_bytes: usize, pinned_ms: Range<usize>) -> (f64, usize) {
        let mut usage = MemtableUsage { memory_bytes_max: LIMIT_BYTES, ..MemtableUsage::default() };
        let (mut pacer, mut flushing_ms) = (Pacer::default(), 0);
        let (mut admitted_bytes, mut admitted_ms, mut wait_ms) = ([0; 40], 0, 0);
        for now_ms in 0..200_000 {
            let is_ready = (now_ms - admitted_ms) * 2 * BYTES_PER_MS >= entry_bytes;
            if pacer.admits(now_ms as u64 * 1000, &usage) && is_ready {
                pacer.note_proposed(now_ms as u64 * 1000);
                usage.changes_bytes += entry_bytes;
                usage.memory_bytes += entry_bytes;
                admitted_bytes[now_ms / 5000] += entry_bytes;
                wait_ms = if now_ms < 30_000 { 0 } else { wait_ms.max(now_ms - admitted_ms) };
                admitted_ms = now_ms;
            }
            assert!(!usage.is_full(), "at {now_ms} ms");
            if flushing_ms == 0 && pinned_ms.contains(&now_ms) {
                if usage.memory_bytes > LIMIT_BYTES / 2 {
                    usage.memory_bytes -= LIMIT_BYTES / 8;
                }
            } else if flushing_ms > 0 || usage.changes_bytes >= FLUSH_BYTES {
                flushing_ms += 1;
                usage.written_bytes = usize::saturating_sub(flushing_ms, JOURNAL_MS) * BYTES_PER_MS;
                if usage.written_bytes >= FLUSH_BYTES {
                    usage.changes_bytes -= FLUSH_BYTES;
                    usage.memory_bytes = usage.memory_bytes.min(usage.changes_bytes);
                    (usage.written_bytes, flushing_ms) = (0, 0);
                }
            }
        }
        let lowest_bytes = admitted_bytes[6..].iter().min().copied().unwrap_or(0);
        (lowest_bytes as f64 / (5000 * BYTES_PER_MS) as f64, wait_ms)
    }

    #[test]
    fn writes_follow_the_engines_speed_evenly() {
        for (entry_bytes, wait_ms_max) in [(60_000, 10), (1 << 20, 80)] {
            let (lowest, wait_ms) = saturated(entry_bytes, 0..0);
            assert!(
                lowest > 0.8 && wait_ms <= wait_ms_max,
                "{entry_bytes}: {lowest}, {wait_ms} ms"
            );
        }
    }

    #[test]
    fn writes_continue_during_and_after_a_snapshot() {
        let (lowest, wait_ms) = saturated(60_000, 60_000..90_000);
        assert!(lowest > 0.25 && wait_ms <= 20, "{lowest}, {wait_ms} ms");
    }

    #[test]
    fn without_a_measurement_only_a_large_backlog_stalls_writes() {
        let admits = |memory_bytes| {
            let (changes_bytes, memory_bytes_max) = (memory_bytes, LIMIT_BYTES);
            let usage =
                MemtableUsage { memory_bytes, memory_bytes_max, changes_bytes, written_bytes: 0 };
            Pacer::default().admits(1000, &usage)
        };
        assert!(admits(LIMIT_BYTES / 2) && !admits(LIMIT_BYTES / 10 * 6));
    }
}
