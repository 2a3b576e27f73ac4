//! Keeps the snapshot from before a large `FLUSHDB` or `FLUSHALL` for a while.
//!
//! If the flush was a mistake and there is no backup, that snapshot and its log are the only copy of
//! the data. A backup that begins during the hold can still undo the flush.

use std::time::{Duration, Instant};

const HOLD: Duration = Duration::from_secs(3600);

#[derive(Default)]
pub(super) struct UndoHold {
    began: Option<Instant>,
}

impl UndoHold {
    /// Returns whether the snapshot is kept. A restart resets the timer.
    pub fn update(&mut self, has_flushed_rows: bool, now: Instant) -> bool {
        self.began = has_flushed_rows.then(|| self.began.unwrap_or(now));
        self.began.is_some_and(|began| now < began + HOLD)
    }
}

#[test]
fn each_flush_holds_the_snapshot_for_a_limited_time() {
    let (mut hold, start) = (UndoHold::default(), Instant::now());
    let steps = [(false, 0), (true, 4), (true, 5), (true, 6), (true, 7), (false, 8), (true, 9)];
    let held = steps.map(|(is_flushed, halves)| hold.update(is_flushed, start + HOLD / 2 * halves));
    assert_eq!(held, [false, true, true, false, false, false, true]);
}
