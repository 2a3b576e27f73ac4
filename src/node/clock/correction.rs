//! What the wall clocks of a majority say of the log's clock, as its master hears it.
//!
//! The log's clock never goes back, and follows the master's wall clock by a tenth of the time that
//! passes. So a wrong clock at the first start after a stop would be felt for ten times as long as it
//! was off. Where a majority of the nodes agree for a while that the log's clock is off by more than is soon
//! made up for, an entry says by how much it is ahead of real time, and absolute times are counted
//! from there on.

use crate::paxos::NodeId;

/// A difference up to this is left to slewing, which takes ten times as long.
pub const SLEWED_MS_MAX: i64 = 5_000;
/// Clocks that agree are so close to each other.
const AGREE_WITHIN_MS: i64 = 1_000;
/// They agree for so long before it is believed.
const AGREED_FOR_US: u64 = 3_000_000;
/// What a node said counts for so long.
const SAID_FOR_US: u64 = 2_000_000;

/// Collected by a master; a new one begins anew.
#[derive(Debug, Default)]
pub struct WallClocks {
    /// By how much the log's clock is ahead of each node's wall clock, and when it was heard.
    said: Vec<(NodeId, i64, u64)>,
    agreed_since_us: Option<u64>,
    /// By how much the master's own wall clock is behind that of a majority.
    pub own_behind_ms: i64,
    /// The last correction that this master proposed. Its entry may not be applied yet.
    corrected_ms: i64,
}

impl WallClocks {
    /// A node says that the log's clock is ahead of its wall clock by so much.
    pub fn hear(&mut self, node: NodeId, ahead_ms: i64, now_us: u64) {
        self.said.retain(|(other, ..)| *other != node);
        self.said.push((node, ahead_ms, now_us));
    }

    /// By how much the log's clock is ahead of real time, if that is not what `known_ms` says and a
    /// majority of `seats` has agreed for long enough. `own_ms`: by this node's wall clock.
    pub fn look(&mut self, own_ms: i64, known_ms: i64, seats: usize, now_us: u64) -> Option<i64> {
        self.said.retain(|(.., at_us)| now_us <= at_us + SAID_FOR_US);
        let others = || self.said.iter().map(|(_, ahead_ms, _)| *ahead_ms);
        let said = || std::iter::once(own_ms).chain(others());
        let near = |one: i64, other: i64| one.abs_diff(other) <= AGREE_WITHIN_MS.unsigned_abs();
        let by_majority =
            said().find(|one| 2 * said().filter(|it| near(*it, *one)).count() > seats);
        // The master's wall clock was put right if it is now nearer to the majority's than to where it was.
        let wrong_ms = self.corrected_ms.saturating_add(self.own_behind_ms);
        if own_ms.abs_diff(self.corrected_ms) < own_ms.abs_diff(wrong_ms) {
            self.own_behind_ms = 0;
        }
        let off = |ahead_ms: &i64| ahead_ms.abs_diff(known_ms) > SLEWED_MS_MAX.unsigned_abs();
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

    /// What is found in ten seconds when the nodes say this each second.
    fn found(own_ms: i64, others: &[i64], known_ms: i64) -> Option<(u64, i64, i64)> {
        let mut clocks = WallClocks::default();
        (0..10).find_map(|second| {
            for (seat, ahead_ms) in (1..).zip(others) {
                clocks.hear(NodeId(seat), *ahead_ms, second * SECOND_US);
            }
            let ahead_ms = clocks.look(own_ms, known_ms, 3, second * SECOND_US)?;
            Some((second, ahead_ms, clocks.own_behind_ms))
        })
    }

    #[test]
    fn a_majority_that_agrees_for_a_while_is_believed() {
        assert_eq!(found(HOUR_MS, &[HOUR_MS + 300], 0), Some((3, HOUR_MS, 0)));
        assert_eq!(found(HOUR_MS, &[2 * HOUR_MS], 0), None, "they do not agree");
        assert_eq!(found(HOUR_MS, &[], 0), None, "one of three");
        assert_eq!(found(HOUR_MS, &[HOUR_MS], HOUR_MS), None, "it is known");
        assert_eq!(found(4_000, &[4_000], 0), None, "soon made up for");
        assert_eq!(found(-HOUR_MS, &[-HOUR_MS], 0), Some((3, -HOUR_MS, 0)), "behind");
    }

    #[test]
    fn a_master_whose_own_clock_is_wrong_follows_the_others() {
        let found = found(0, &[HOUR_MS, HOUR_MS], 0);
        assert_eq!(found, Some((3, HOUR_MS, -HOUR_MS)));
    }

    #[test]
    fn a_masters_own_error_is_remembered_until_its_clock_is_put_right() {
        let mut clocks = WallClocks::default();
        for second in 0..=3 {
            (1..3).for_each(|seat| clocks.hear(NodeId(seat), HOUR_MS, second * SECOND_US));
            let found = clocks.look(0, 0, 3, second * SECOND_US);
            assert_eq!(found, (second == 3).then_some(HOUR_MS));
        }
        // Before the correction is applied, after it, and after the clock was put right.
        for (own_ms, known_ms, behind_ms) in
            [(0, 0, -HOUR_MS), (0, HOUR_MS, -HOUR_MS), (HOUR_MS, HOUR_MS, 0)]
        {
            assert_eq!(clocks.look(own_ms, known_ms, 3, 4 * SECOND_US), None);
            assert_eq!(clocks.own_behind_ms, behind_ms, "{own_ms}, {known_ms}");
        }
    }
}
