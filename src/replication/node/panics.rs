//! Catches panics in commands, so that a bug in one command does not end the process.

use std::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind};

thread_local! {
    static IS_CONTAINED: Cell<bool> = const { Cell::new(false) };
}

/// Returns whether a panic on this thread is about to be caught. The panic hook runs first, and
/// must then not end the process.
pub fn panic_is_contained() -> bool {
    IS_CONTAINED.get()
}

/// Calls `run`, which executes commands, and catches any panic. The caller must discard everything
/// that `run` may have left half changed.
pub fn contain<T>(run: impl FnOnce() -> T) -> std::thread::Result<T> {
    let outer = IS_CONTAINED.replace(true);
    let result = catch_unwind(AssertUnwindSafe(run));
    IS_CONTAINED.set(outer);
    result
}
