//! Slows writes down while they owe the background jobs too much (`keyspace/debts.rs`).
//!
//! Writes then get one entry at a time, each once the debt is lower than it was at the one before. The
//! debt therefore falls at any rate of writes, and yet writes go on while an old one is repaid.
//!
//! One write can owe seconds of work, which must not stop all others. So writes also get their turn
//! after a limited wait. That limit doubles each time, or a series of such writes would never be repaid.

use super::clock_entries::OWED_ENTRIES_MAX;
use crate::paxos::Index;

/// The first limit on the wait for a turn.
const FIRST_WAIT_US: u64 = 50_000;

/// All debts are in clock entries.
#[derive(Debug, Default)]
pub(super) struct DebtThrottle(Option<Turn>);

/// The latest entry with writes since the debt has been too high.
#[derive(Clone, Copy, Debug)]
struct Turn {
    index: Index,
    at_us: u64,
    /// The debt before it.
    owed: u64,
    /// The longest wait for the next turn.
    wait_us: u64,
}

impl DebtThrottle {
    /// Returns whether an entry with writes may be proposed, given the debt at the index `applied`.
    pub fn admits(&self, owed: u64, applied: Index, now_us: u64) -> bool {
        let is_over = |turn: Turn| {
            applied >= turn.index && (owed < turn.owed || now_us - turn.at_us >= turn.wait_us)
        };
        owed <= OWED_ENTRIES_MAX || self.0.is_none_or(is_over)
    }

    /// Records an entry with writes.
    pub fn proposed(&mut self, index: Index, owed: u64, now_us: u64) {
        let wait_us = self.0.map_or(FIRST_WAIT_US, |turn| {
            turn.wait_us.saturating_mul(if owed < turn.owed { 1 } else { 2 })
        });
        self.0 = (owed > OWED_ENTRIES_MAX).then_some(Turn { index, at_us: now_us, owed, wait_us });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs a minute in which a clock entry takes 5 ms, and the writes of each turn owe `added` of them.
    /// Returns the longest wait of a write in ms, and the highest debt.
    fn run(mut owed: u64, added: u64) -> (u64, u64) {
        let (mut throttle, mut turn_ms, mut longest_ms, mut highest) =
            (DebtThrottle::default(), 0, 0, 0);
        for step in 1..12_000 {
            let now_ms = 5 * step;
            if throttle.admits(owed, Index(step - 1), now_ms * 1000) {
                throttle.proposed(Index(step), owed, now_ms * 1000);
                longest_ms = longest_ms.max(now_ms - std::mem::replace(&mut turn_ms, now_ms));
                owed += added;
            }
            (highest, owed) = (highest.max(owed), owed.saturating_sub(1));
        }
        (longest_ms, highest)
    }

    #[test]
    fn writes_go_on_while_a_large_debt_is_repaid() {
        assert_eq!(run(10_000, 3), (20, 10_003));
    }

    #[test]
    fn a_series_of_large_writes_is_repaid() {
        let (longest_ms, highest) = run(0, 400);
        assert!(longest_ms <= 2005 && highest <= 8 * 400, "{longest_ms} ms, {highest} entries");
    }
}
