//! Adds up what a thread's commands are charged, so that `tests/released/entries` can pin the totals.
//!
//! A changed charge makes nodes diverge only at the boundary of a limit, but it changes these totals
//! with any input. A build without planted faults counts nothing.

/// The kinds of charges.
#[derive(Clone, Copy, Debug)]
pub enum Tally {
    /// The steps of log entries.
    Steps,
    /// The work on documents and queries, before it is rounded to steps.
    Work,
    /// The instructions of scripts that have run to their end.
    Instructions,
    /// The bytes that were charged.
    Held,
    /// The bytes whose charge was taken back.
    Released,
    /// The bytes for which a quota had to have room.
    Reserved,
    /// The limits that applied, in their own units.
    Limits,
    /// The steps that were charged, but count towards no limit of their item.
    ExemptSteps,
    /// The same for bytes.
    ExemptBytes,
    /// The bytes that were charged to the limit of one indexed document, and not to their item.
    DocumentBytes,
}

thread_local! {
    static TOTALS: [std::cell::Cell<u64>; 10] = const { [const { std::cell::Cell::new(0) }; 10] };
}

impl Tally {
    /// Adds to this thread's total, which wraps around.
    #[inline(always)]
    pub fn add(self, amount: u64) {
        if crate::IS_ENABLED {
            TOTALS.with(|totals| totals[self as usize].update(|total| total.wrapping_add(amount)));
        }
    }

    /// Returns this thread's totals in the order of the variants, and resets them.
    pub fn take_totals() -> [u64; 10] {
        crate::require_enabled();
        TOTALS.with(|totals| totals.each_ref().map(std::cell::Cell::take))
    }
}
