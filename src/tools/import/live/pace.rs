//! Estimates when a source's next write would come, so that a cutover does not take the pause of a slow writer for
//! its end.

use std::time::Duration;

use super::spool::now_ms;

/// A longer pause is not waited for, because the source's other writers are stopped meanwhile.
const PAUSE_MS_MAX: u64 = 10_000;
/// How long a pause is remembered.
const MEMORY_MS: u64 = 30_000;

/// The recent pauses between a source's writes. All times are Unix times of arrival.
#[derive(Default)]
pub(super) struct Pace {
    latest_ms: u64,
    longest_pause_ms: u64,
    /// When that pause has ended.
    paused_until_ms: u64,
}

impl Pace {
    pub fn note_write(&mut self, arrival_ms: u64) {
        let pause_ms = Some(arrival_ms.saturating_sub(self.latest_ms))
            .filter(|it| *it <= PAUSE_MS_MAX)
            .unwrap_or(0);
        if pause_ms >= self.longest_pause_ms || arrival_ms > self.paused_until_ms + MEMORY_MS {
            (self.longest_pause_ms, self.paused_until_ms) = (pause_ms, arrival_ms);
        }
        self.latest_ms = arrival_ms;
    }

    /// Returns the time within which the writers would write again, with a margin of a half.
    pub fn time_until_next_write(&self) -> Duration {
        let silent_ms = now_ms().saturating_sub(self.latest_ms);
        Duration::from_millis((self.longest_pause_ms * 3 / 2).saturating_sub(silent_ms))
    }
}

#[test]
fn the_longest_recent_pause_is_waited_for() {
    let (start_ms, mut pace) = (now_ms() + 3_600_000, Pace::default());
    for (at_s, expected_ms) in
        [(0, 0), (4, 6000), (5, 6000), (25, 6000), (34, 13_500), (70, 0), (71, 1500)]
    {
        pace.note_write(start_ms + at_s * 1000);
        assert_eq!(pace.time_until_next_write().as_millis(), expected_ms, "at {at_s} s");
    }
}
