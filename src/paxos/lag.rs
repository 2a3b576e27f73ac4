//! How long ago the entries were chosen that a follower lacks.

use super::types::Index;

/// The interval between two samples.
const SAMPLE_EVERY_US: u64 = 100_000;
/// With this many samples, every second one of the older half is dropped. So the error grows with the lag.
const SAMPLES_MAX: usize = 512;

/// Samples of a leader's chosen index. They begin with its leadership, so a longer lag is understated.
#[derive(Debug, Default)]
pub(super) struct ChosenTimes {
    /// Rising indexes, each with the time at which it was first seen.
    samples: Vec<(Index, u64)>,
}

impl ChosenTimes {
    pub fn note(&mut self, chosen: Index, now_us: u64) {
        let is_due =
            |(index, at_us): &(Index, u64)| chosen > *index && now_us >= at_us + SAMPLE_EVERY_US;
        if !self.samples.last().is_none_or(is_due) {
            return;
        }
        if self.samples.len() == SAMPLES_MAX {
            // A merged sample has the earlier time, so that a long lag never seems to shrink.
            let older = self.samples[..SAMPLES_MAX / 2].chunks(2).map(|it| (it[1].0, it[0].1));
            self.samples = older.chain(self.samples[SAMPLES_MAX / 2..].iter().copied()).collect();
        }
        self.samples.push((chosen, now_us));
    }

    /// Returns the age of the oldest chosen entry after `matched`, or 0 if there is none.
    pub fn age_us(&self, matched: Index, now_us: u64) -> u64 {
        let first = self.samples.partition_point(|(index, _)| *index <= matched);
        self.samples.get(first).map_or(0, |(_, at_us)| now_us - at_us)
    }
}

#[test]
fn a_short_lag_is_exact_and_a_long_one_is_never_understated() {
    let (mut times, end) = (ChosenTimes::default(), 5_000);
    (1..=end).for_each(|second| times.note(Index(second), second * 1_000_000));
    let age_s = |matched| times.age_us(Index(matched), end * 1_000_000) / 1_000_000;
    assert_eq!([age_s(end), age_s(end - 11), age_s(end - 201), age_s(0)], [0, 10, 200, end - 1]);
    assert!((1..end).all(|matched| age_s(matched) >= end - matched - 1));
    assert!(times.samples.len() <= SAMPLES_MAX);
}
