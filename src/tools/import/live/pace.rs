//! Estimates when a source's next write would come, so that a cutover does not take the pause of a slow writer for
//! its end.

use std::time::Duration;

use super::spool::now_ms;

/// A longer pause is not waited for, because the source's other writers are stopped meanwhile.
pub(super) const PAUSE_MS_MAX: u64 = 10_000;
/// How long a pause is remembered.
const MEMORY_MS: u64 = 30_000;

/// The recent pauses between a source's writes. All times are Unix times of arrival.
pub(super) struct Pace {
    /// The start of the stream, or its latest write after a long silence. The pause that follows is unknown, so
    /// the longest one is waited for.
    unknown_since_ms: u64,
    latest_ms: u64,
    longest_pause_ms: u64,
    /// When that pause has ended.
    paused_until_ms: u64,
}

impl Pace {
    /// Begins to watch a stream.
    pub fn begin() -> Pace {
        Pace { unknown_since_ms: now_ms(), latest_ms: 0, longest_pause_ms: 0, paused_until_ms: 0 }
    }

    pub fn note_write(&mut self, arrival_ms: u64) {
        let mut pause_ms = arrival_ms.saturating_sub(self.latest_ms);
        if pause_ms > PAUSE_MS_MAX {
            (self.unknown_since_ms, pause_ms) = (arrival_ms, 0);
        }
        if pause_ms >= self.longest_pause_ms || arrival_ms > self.paused_until_ms + MEMORY_MS {
            (self.longest_pause_ms, self.paused_until_ms) = (pause_ms, arrival_ms);
        }
        self.latest_ms = arrival_ms;
    }

    /// Returns the time from `now_ms` within which the writers would write again. A known pause has a margin of a
    /// half.
    pub fn time_until_next_write(&self, now_ms: u64) -> Duration {
        let expected_ms = self.latest_ms + self.longest_pause_ms * 3 / 2;
        let until_ms = expected_ms.max(self.unknown_since_ms + PAUSE_MS_MAX);
        Duration::from_millis(until_ms.saturating_sub(now_ms))
    }
}

#[test]
fn the_longest_recent_pause_is_waited_for_and_an_unknown_one_in_full() {
    let mut pace = Pace::begin();
    let start_ms = pace.unknown_since_ms;
    assert_eq!(pace.time_until_next_write(start_ms + 1000).as_secs(), 9);
    for (at_s, expected_ms) in [
        (2, 10_000),
        (6, 6000),
        (9, 6000),
        (13, 6000),
        (22, 13_500),
        (70, 10_000),
        (71, 9000),
        (75, 6000),
        (79, 6000),
    ] {
        let now_ms = start_ms + at_s * 1000;
        pace.note_write(now_ms);
        assert_eq!(pace.time_until_next_write(now_ms).as_millis(), expected_ms, "at {at_s} s");
    }
    for now_ms in (80..=120).map(|at_s| start_ms + at_s * 1000) {
        pace.note_write(now_ms);
    }
    assert_eq!(pace.time_until_next_write(start_ms + 120_000).as_millis(), 1500);
}
