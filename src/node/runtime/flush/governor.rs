//! When layers go to the engine, how fast, and when updates are held back for it.
//!
//! Draining begins late, because a row that changes again meanwhile is written once; but the longer ago it
//! ended, the less has to have gathered. While updates come it leaves them most of disk and processors, less the
//! more has gathered. Back-pressure comes last: each entry is delayed a little, and ever more as memory fills,
//! so that updates keep to the engine's pace instead of waiting for a whole layer at once.

use std::time::{Duration, Instant};

use crate::store::Undrained;

/// Draining begins once layers, or the log that the engine lacks, take this part of what they may take.
const DRAINED_FROM: f64 = 3.0 / 8.0;
/// Part of what layers may take from which on draining does not rest, and updates are held back.
const HELD_BACK_FROM: f64 = 0.5;
/// Part of it at which updates are held back by [`DELAY_MAX`]. The layers that the engine is being handed need
/// the rest: their memory is free only once it has them whole.
const HELD_BACK_MOST_AT: f64 = 0.75;
/// The longest time between two entries with updates; well below that within which updates are answered.
const DELAY_MAX: Duration = Duration::from_millis(500);
/// Log that the engine may lack, in bytes: a restart replays it.
const LOG_BYTES_MAX: f64 = 2e9;
/// The same in distances between heads: log below a head is kept for the engine only.
const LOG_HEADS_MAX: f64 = 8.0;
/// On a full disk less log than this is not worth a drain, in bytes.
const LOG_BYTES_MIN: f64 = 128e6;
/// Draining begins with so many frozen layers: each lookup goes through them.
const FROZEN_LAYERS_MAX: usize = 4;
/// After this long whatever has gathered is drained, however little,
const INTERVAL: Duration = Duration::from_secs(300);
/// and this long after the last drain if updates have paused.
const INTERVAL_PAUSED: Duration = Duration::from_secs(30);
/// Updates have paused when none was applied for this long.
const PAUSE: Duration = Duration::from_secs(1);
/// While updates come draining rests up to so many times as long as it worked.
const RESTS: f64 = 15.0;
/// How often the engine gives room back while updates come: syncs of the log may wait for a disk that is told of
/// deleted files.
const TIDIED_EVERY: Duration = Duration::from_secs(60);

/// What there is to drain.
#[derive(Clone, Copy, Debug)]
pub struct Backlog {
    /// The index whose state the store shows.
    pub applied: u64,
    /// The one whose state the engine holds.
    pub drained: u64,
    /// Log between these two.
    pub log_bytes: u64,
    /// What may still be written to the disk.
    pub room_bytes: u64,
    pub frozen_layers: usize,
    pub layers: Undrained,
}

/// What to do about it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// Nothing yet.
    Wait,
    /// Freeze the active layer, then drain.
    Freeze,
    /// Drain the frozen layers.
    Drain,
}

/// Decides for one node. Knows no clock.
#[derive(Debug)]
pub struct Governor {
    log_bytes_max: f64,
    drains: bool,
    drained_at: Instant,
    applied: u64,
    applied_at: Instant,
    tidied_at: Instant,
}

impl Governor {
    pub fn new(applied: u64, head_every_bytes: u64, now: Instant) -> Governor {
        Governor {
            log_bytes_max: LOG_BYTES_MAX.min(LOG_HEADS_MAX * head_every_bytes as f64),
            drains: false,
            drained_at: now,
            applied,
            applied_at: now,
            tidied_at: now,
        }
    }

    pub fn look(&mut self, backlog: &Backlog, now: Instant) -> Order {
        self.note_updates(backlog.applied, now);
        if self.drains {
            if backlog.frozen_layers > 0 {
                return Order::Drain;
            }
            self.drains = false;
            self.drained_at = now;
        }
        let interval = if self.is_paused(now) { INTERVAL_PAUSED } else { INTERVAL };
        let waited = (now - self.drained_at).as_secs_f64() / interval.as_secs_f64();
        let is_due = self.filled(backlog) / DRAINED_FROM + waited >= 1.0;
        let freezes = is_due && backlog.applied > backlog.drained;
        self.drains = freezes || backlog.frozen_layers >= FROZEN_LAYERS_MAX;
        match self.drains {
            true if freezes => Order::Freeze,
            true => Order::Drain,
            false => Order::Wait,
        }
    }

    /// How long to leave disk and processors to others after draining for `worked`.
    pub fn rest(&mut self, worked: Duration, backlog: &Backlog, now: Instant) -> Duration {
        self.note_updates(backlog.applied, now);
        let times = if self.is_paused(now) { 1.0 } else { RESTS };
        worked.mul_f64(times * (1.0 - urgency(self.filled(backlog))))
    }

    /// Whether the engine is to give back room on the disk, now that it has nothing else to do.
    pub fn tidies(&mut self, is_scarce: bool, now: Instant) -> bool {
        let every = if is_scarce || self.is_paused(now) { PAUSE } else { TIDIED_EVERY };
        let is_due = now - self.tidied_at >= every;
        if is_due {
            self.tidied_at = now;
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

    /// How much of what may gather has: memory, or log, of which no more may wait than the disk has room for.
    fn filled(&self, backlog: &Backlog) -> f64 {
        let room_bytes = (backlog.room_bytes as f64).max(LOG_BYTES_MIN);
        let log = backlog.log_bytes as f64 / self.log_bytes_max.min(room_bytes);
        log.max(memory_filled(&backlog.layers))
    }
}

fn memory_filled(layers: &Undrained) -> f64 {
    layers.memory_bytes as f64 / layers.memory_bytes_max.max(1) as f64
}

/// From 0, when nothing has gathered, to 1, when draining must not rest.
fn urgency(filled: f64) -> f64 {
    (filled / HELD_BACK_FROM).min(1.0)
}

/// How much work that keeps layers in memory has to hurry, from 0 to 1.
pub fn memory_urgency(layers: &Undrained) -> f64 {
    urgency(memory_filled(layers))
}

/// Back-pressure: the least time between two entries with updates.
pub fn update_delay(layers: &Undrained) -> Duration {
    // What the engine lacks, as far as it takes memory.
    let lacking_bytes = layers.changes_bytes.saturating_sub(layers.handed_bytes);
    let filled =
        lacking_bytes.min(layers.memory_bytes) as f64 / layers.memory_bytes_max.max(1) as f64;
    let excess = (filled - HELD_BACK_FROM) / (HELD_BACK_MOST_AT - HELD_BACK_FROM);
    DELAY_MAX.mul_f64(excess.clamp(0.0, 1.0).powi(3))
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEAD_EVERY_BYTES: u64 = 1 << 28;
    const MEMORY_BYTES: usize = 512 << 20;

    fn layers(filled: f64) -> Undrained {
        let memory_bytes = (filled * MEMORY_BYTES as f64) as usize;
        Undrained {
            memory_bytes,
            memory_bytes_max: MEMORY_BYTES,
            changes_bytes: memory_bytes,
            handed_bytes: 0,
        }
    }

    fn backlog(applied: u64) -> Backlog {
        Backlog {
            applied,
            drained: 5,
            log_bytes: 1000,
            room_bytes: u64::MAX,
            frozen_layers: 0,
            layers: layers(0.01),
        }
    }

    /// What it orders when it sees this so many seconds after its start; updates came until then, or paused.
    fn order(backlog: Backlog, second: u64, paused: bool) -> Order {
        let start = Instant::now();
        let mut governor = Governor::new(5, HEAD_EVERY_BYTES, start);
        if paused {
            governor.look(&Backlog { applied: backlog.applied, ..self::backlog(6) }, start);
        }
        governor.look(&backlog, start + Duration::from_secs(second))
    }

    #[test]
    fn draining_begins_for_each_of_its_reasons() {
        let full = |part: f64| Backlog { layers: layers(part), ..backlog(6) };
        assert_eq!(order(full(DRAINED_FROM - 0.01), 0, false), Order::Wait);
        assert_eq!(order(full(DRAINED_FROM), 0, false), Order::Freeze);
        let log = |log_bytes| Backlog { log_bytes, ..backlog(6) };
        assert_eq!(order(log(700 << 20), 0, false), Order::Wait);
        assert_eq!(order(log(800 << 20), 0, false), Order::Freeze);
        let frozen = |frozen_layers| Backlog { frozen_layers, ..backlog(6) };
        assert_eq!(order(frozen(FROZEN_LAYERS_MAX - 1), 0, false), Order::Wait);
        assert_eq!(order(frozen(FROZEN_LAYERS_MAX), 0, false), Order::Drain);
        assert_eq!(
            order(backlog(6), 299, false),
            Order::Freeze,
            "the longer ago, the less is enough"
        );
        assert_eq!(order(backlog(6), 25, false), Order::Wait);
        assert_eq!(order(backlog(6), 30, true), Order::Freeze);
        assert_eq!(order(full(0.2), 10, true), Order::Wait);
        assert_eq!(order(full(0.2), 20, true), Order::Freeze);
        assert_eq!(order(backlog(5), 1000, true), Order::Wait, "there is nothing to drain");
    }

    #[test]
    fn a_disk_that_gets_full_has_log_drained_that_would_make_room() {
        let order = |log_bytes, room_bytes| {
            order(Backlog { log_bytes, room_bytes, ..backlog(6) }, 0, false)
        };
        assert_eq!(order(100 << 20, 300 << 20), Order::Wait);
        assert_eq!(order(100 << 20, 200 << 20), Order::Freeze);
        assert_eq!(order(30 << 20, 0), Order::Wait, "too little to be worth it");
    }

    #[test]
    fn it_goes_on_until_no_layer_waits() {
        let now = Instant::now();
        let mut governor = Governor::new(5, HEAD_EVERY_BYTES, now);
        for (frozen_layers, order) in [
            (4, Order::Drain),
            (1, Order::Drain),
            (2, Order::Drain),
            (0, Order::Wait),
            (3, Order::Wait),
        ] {
            let backlog = Backlog { frozen_layers, ..backlog(6) };
            assert_eq!(governor.look(&backlog, now), order, "{frozen_layers} layers");
        }
    }

    #[test]
    fn it_rests_less_the_more_has_gathered() {
        let start = Instant::now();
        let mut governor = Governor::new(5, HEAD_EVERY_BYTES, start);
        let worked = Duration::from_millis(1);
        let mut rests = |applied, part, second| {
            let (backlog, now) = (
                Backlog { layers: layers(part), ..backlog(applied) },
                start + Duration::from_secs(second),
            );
            governor.rest(worked, &backlog, now).as_secs_f64() / worked.as_secs_f64()
        };
        let half = HELD_BACK_FROM / 2.0;
        for (applied, part, second, expected) in [
            (6, 0.0, 1, RESTS),
            (7, half, 1, RESTS / 2.0),
            (8, HELD_BACK_FROM, 1, 0.0),
            // Nobody updates anything.
            (8, half, 3, 0.5),
        ] {
            let times = rests(applied, part, second);
            assert!((times - expected).abs() < 0.01, "{part}: {times}, not {expected}");
        }
    }

    #[test]
    fn the_engine_gives_room_back_when_updates_pause_or_it_is_scarce() {
        let start = Instant::now();
        let mut governor = Governor::new(5, HEAD_EVERY_BYTES, start);
        let mut tidies = |applied, is_scarce, second| {
            let now = start + Duration::from_secs(second);
            governor.look(&backlog(applied), now);
            governor.tidies(is_scarce, now)
        };
        let times = (1..=150).filter(|second| tidies(5 + second, false, *second));
        assert_eq!(times.collect::<Vec<_>>(), [60, 120]);
        assert!(!tidies(156, false, 151) && tidies(157, true, 152));
        assert!(tidies(157, false, 153), "updates have paused");
    }

    /// An engine that takes 128 MiB at a time at 25 MB/s, after two seconds in which it takes nothing, and
    /// updates that come as fast as they are let. Returns the pace of updates in parts of the engine's, the
    /// most memory taken, in parts of what may be, and the longest delay.
    fn saturated(entry_bytes: usize) -> (f64, f64, Duration) {
        const PIECE_BYTES: usize = 128 << 20;
        const PIECE_US: u64 = 2_000_000 + PIECE_BYTES as u64 / 25;
        let (mut layers, mut proposed_us, mut admitted_bytes) = (layers(0.0), 0, 0);
        let (mut memory_most, mut delay_most, mut began_us) = (0, Duration::ZERO, 0);
        let (warm_us, end_us) = (60_000_000, 300_000_000);
        for now_us in (0..end_us).step_by(1_000) {
            let delay = update_delay(&layers);
            if !layers.is_full() && now_us >= proposed_us + delay.as_micros() as u64 {
                proposed_us = now_us;
                layers.memory_bytes += entry_bytes;
                layers.changes_bytes += entry_bytes;
                if now_us >= warm_us {
                    admitted_bytes += entry_bytes;
                }
            }
            let worked_us = now_us - began_us;
            layers.handed_bytes = (worked_us.saturating_sub(2_000_000) * 25) as usize;
            if worked_us >= PIECE_US {
                began_us = now_us;
                layers.handed_bytes = 0;
                layers.memory_bytes -= PIECE_BYTES.min(layers.memory_bytes);
                layers.changes_bytes = layers.memory_bytes;
            }
            (memory_most, delay_most) =
                (memory_most.max(layers.memory_bytes), delay_most.max(delay));
        }
        let pace = PIECE_BYTES as f64 / PIECE_US as f64;
        let updates_pace = admitted_bytes as f64 / (end_us - warm_us) as f64;
        (updates_pace / pace, memory_most as f64 / MEMORY_BYTES as f64, delay_most)
    }

    #[test]
    fn updates_keep_to_the_pace_of_a_saturated_engine() {
        for (entry_bytes, delay_ms_max) in [(30 << 10, 10), (300 << 10, 50), (3 << 20, 400)] {
            let (pace, memory, delay) = saturated(entry_bytes);
            assert!((0.95..1.05).contains(&pace), "{entry_bytes}: {pace} of the engine's pace");
            assert!(memory < 1.0, "{entry_bytes}: {memory} of the memory");
            let delay_ms = delay.as_millis();
            assert!(delay_ms <= delay_ms_max, "{entry_bytes}: held back for {delay_ms} ms");
        }
    }
}
