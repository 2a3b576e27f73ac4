//! Decides which batches are loaded ahead, so that hot data pays next to nothing for it.
//!
//! Each kind of batch has a debt. The processor time of its speculations adds to it, and their waits for
//! the disk repay it. A kind with a high debt is not loaded ahead. The waits of the apply thread repay all
//! debts, and so does time, so a rare command is always loaded ahead.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

/// Kinds whose hashes collide share a debt.
const KINDS: usize = 1024;
const DEBT_US_MAX: u64 = 5_000;
/// A debt can be this far below zero, so that a few hot batches do not keep a cold one from being loaded.
const SAVINGS_US_MAX: u64 = 1_000_000;
/// A wait of all writers is worth this many times its length in the processor time of another thread.
const WAIT_WEIGHT: u64 = 4;
/// A kind that never waits takes one processor divided by this.
const TIME_DIVISOR: u64 = 1000;

pub(super) struct Payoff {
    /// The debt of a kind is the amount by which its number exceeds the credit.
    charged_us: Vec<AtomicU64>,
    waited_us: AtomicU64,
}

impl Payoff {
    pub fn new(now_us: u64) -> Payoff {
        let charged_us =
            (0..KINDS).map(|_| AtomicU64::new(SAVINGS_US_MAX + now_us / TIME_DIVISOR)).collect();
        Payoff { charged_us, waited_us: AtomicU64::new(0) }
    }

    fn credit_us(&self, now_us: u64) -> u64 {
        SAVINGS_US_MAX + WAIT_WEIGHT * self.waited_us.load(Relaxed) + now_us / TIME_DIVISOR
    }

    pub fn is_worthwhile(&self, kind: u64, now_us: u64) -> bool {
        self.charged_us[kind as usize % KINDS].load(Relaxed) < self.credit_us(now_us) + DEBT_US_MAX
    }

    /// Records a speculation. Concurrent calls may overwrite each other.
    pub fn note(&self, kind: u64, computed: Duration, waited: Duration, now_us: u64) {
        let charged_us = &self.charged_us[kind as usize % KINDS];
        let us = charged_us.load(Relaxed).max(self.credit_us(now_us) - SAVINGS_US_MAX)
            + computed.as_micros() as u64;
        charged_us.store(us.saturating_sub(WAIT_WEIGHT * waited.as_micros() as u64), Relaxed);
    }

    /// Cancels the debt of a kind that is known to have turned cold.
    pub fn forgive(&self, kind: u64) {
        self.charged_us[kind as usize % KINDS].store(0, Relaxed);
    }

    /// Records that the apply thread has waited for the disk itself.
    pub fn note_missed(&self, waited: Duration) {
        self.waited_us.fetch_add(waited.as_micros() as u64, Relaxed);
    }
}

#[test]
fn only_kinds_that_wait_for_the_disk_stay_worthwhile() {
    let (payoff, us) = (Payoff::new(0), Duration::from_micros);
    let mut runs = [0, 0];
    for step in 0..100_000 {
        for kind in [0, 1].into_iter().filter(|kind| payoff.is_worthwhile(*kind, step * 10)) {
            runs[kind as usize] += 1;
            let waited = if kind == 1 && step % 20 == 0 { us(500) } else { us(0) };
            payoff.note(kind, us(30), waited, step * 10);
        }
    }
    assert!(runs[0] <= 210 && runs[1] == 100_000, "{runs:?}");
    assert!(!payoff.is_worthwhile(0, 0) && payoff.is_worthwhile(2, 0));
    payoff.note(1, us(50_000), us(0), 1_000_000);
    assert!(payoff.is_worthwhile(1, 1_000_000), "one hot batch follows many cold ones");
    payoff.note_missed(us(500));
    assert!(payoff.is_worthwhile(0, 0), "the hot kind may have turned cold");
}
