//! Measures the offset of the replicated clock (the time by which keys expire) from real time,
//! using the wall clocks of a majority.
//!
//! The replicated clock never goes back, and is slewed toward the master's wall clock by only 10%
//! of the elapsed time. If the wall clock is one hour off at the first start after an outage, the
//! error would therefore last ten hours. So when a majority agrees for some seconds on an offset
//! that is too large for slewing, the master records the offset in a log entry. Absolute times are
//! converted with that offset from then on.

use crate::paxos::NodeId;

/// The largest offset of the replicated clock from real time that is left to slewing instead of
/// being corrected by a log entry. Slewing runs the clock 10% fast or slow, and so removes one
/// second of offset every ten seconds.
pub const SLEW_OFFSET_MS_MAX: i64 = 5_000;
/// Two clocks agree if they differ by at most this.
const AGREE_WITHIN_MS: i64 = 1_000;
/// A majority must agree on the replicated clock's offset from real time for this long before the
/// offset is recorded.
const AGREED_FOR_US: u64 = 3_000_000;
/// How long a node's report of its wall clock's offset stays valid.
const REPORT_VALID_US: u64 = 2_000_000;

/// The wall clock reports that a master has collected from the other nodes. They are cleared
/// whenever this node is elected.
#[derive(Debug, Default)]
pub struct WallClockReports {
    /// Each node's latest report: the replicated clock minus that node's wall clock, and the time
    /// of receipt.
    reports: Vec<(NodeId, i64, u64)>,
    agreed_since_us: Option<u64>,
    /// How far the master's own wall clock is behind that of the majority.
    pub own_behind_ms: i64,
    /// The clock offset that this master last proposed as a correction. The log entry that carries
    /// it may not be applied yet.
    corrected_ms: i64,
}

impl WallClockReports {
    /// Records a node's report that the replicated clock is `ahead_ms` ahead of that node's wall
    /// clock.
    pub fn observe(&mut self, node: NodeId, ahead_ms: i64, now_us: u64) {
        self.reports.retain(|(other, ..)| *other != node);
        self.reports.push((node, ahead_ms, now_us));
    }

    /// Returns a new offset of the replicated clock from real time, if one should be recorded. That
    /// requires a majority of the `member_count` nodes to agree on it for long enough, and it must
    /// be far from the current offset, `known_ms`. `own_ms` is the replicated clock's offset from
    /// this node's wall clock.
    pub fn look(
        &mut self,
        own_ms: i64,
        known_ms: i64,
        member_count: usize,
        now_us: u64,
    ) -> Option<i64> {
        self.reports.retain(|(.., at_us)| now_us <= at_us + REPORT_VALID_US);
        let others = || self.reports.iter().map(|(_, ahead_ms, _)| *ahead_ms);
        let reports = || std::iter::once(own_ms).chain(others());
        let near = |one: i64, other: i64| one.abs_diff(other) <= AGREE_WITHIN_MS.unsigned_abs();
        let by_majority =
            reports().find(|one| 2 * reports().filter(|it| near(*it, *one)).count() > member_count);
        // Forget the recorded error of the master's wall clock once that clock has been fixed. It
        // counts as fixed when it is closer to the majority's time than to its old, wrong time.
        let wrong_ms = self.corrected_ms.saturating_add(self.own_behind_ms);
        if own_ms.abs_diff(self.corrected_ms) < own_ms.abs_diff(wrong_ms) {
            self.own_behind_ms = 0;
        }
        let off = |ahead_ms: &i64| ahead_ms.abs_diff(known_ms) > SLEW_OFFSET_MS_MAX.unsigned_abs();
        let Some(ahead_ms) = by_majority.filter(off) else {
            self.agreed_since_us = None;
            return None;
        };
        let since_us = *self.agreed_since_us.get_or_insert(now_us);
        if now_us < since_us + AGREED_FOR_US {
            return None;
        }
        self.agreed_since_us = None;
        self.corrected_ms = ahead_ms;
        self.own_behind_ms = if near(own_ms, ahead_ms) { 0 } else { own_ms - ahead_ms };
        Some(ahead_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND_US: u64 = 1_000_000;
    const HOUR_MS: i64 = 3_600_000;

    /// Simulates ten seconds in which the other nodes report the clock offsets `others` once per
    /// second. Returns the second at which the replicated clock's offset was corrected, the new
    /// offset, and the error of the master's own wall clock.
    fn found(own_ms: i64, others: &[i64], known_ms: i64) -> Option<(u64, i64, i64)> {
        let mut clocks = WallClockReports::default();
        (0..10).find_map(|second| {
            for (member_id, ahead_ms) in (1..).zip(others) {
                clocks.observe(NodeId(member_id), *ahead_ms, second * SECOND_US);
            }
            let ahead_ms = clocks.look(own_ms, known_ms, 3, second * SECOND_US)?;
            Some((second, ahead_ms, clocks.own_behind_ms))
        })
    }

    #[test]
    fn a_lasting_agreement_of_a_majority_causes_a_correction() {
        assert_eq!(found(HOUR_MS, &[HOUR_MS + 300], 0), Some((3, HOUR_MS, 0)));
        assert_eq!(found(HOUR_MS, &[2 * HOUR_MS], 0), None, "they do not agree");
        assert_eq!(found(HOUR_MS, &[], 0), None, "one of three");
        assert_eq!(found(HOUR_MS, &[HOUR_MS], HOUR_MS), None, "the offset is already recorded");
        assert_eq!(found(4_000, &[4_000], 0), None, "small enough for slewing");
        assert_eq!(found(-HOUR_MS, &[-HOUR_MS], 0), Some((3, -HOUR_MS, 0)), "behind");
    }

    #[test]
    fn a_master_whose_own_clock_is_wrong_follows_the_others() {
        let found = found(0, &[HOUR_MS, HOUR_MS], 0);
        assert_eq!(found, Some((3, HOUR_MS, -HOUR_MS)));
    }

    #[test]
    fn a_masters_own_error_is_remembered_until_its_clock_is_fixed() {
        let mut clocks = WallClockReports::default();
        for second in 0..=3 {
            (1..3).for_each(|member_id| {
                clocks.observe(NodeId(member_id), HOUR_MS, second * SECOND_US)
            });
            let found = clocks.look(0, 0, 3, second * SECOND_US);
            assert_eq!(found, (second == 3).then_some(HOUR_MS));
        }
        // The three cases are: before the clock correction is applied, after it is applied, and
        // after the master's wall clock has been fixed.
        for (own_ms, known_ms, behind_ms) in
            [(0, 0, -HOUR_MS), (0, HOUR_MS, -HOUR_MS), (HOUR_MS, HOUR_MS, 0)]
        {
            assert_eq!(clocks.look(own_ms, known_ms, 3, 4 * SECOND_US), None);
            assert_eq!(clocks.own_behind_ms, behind_ms, "{own_ms}, {known_ms}");
        }
    }
}
