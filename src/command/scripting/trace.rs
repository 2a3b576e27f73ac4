//! Records the commands that scripts call on this thread, for MONITOR. Nothing that a script does depends on it.

use std::cell::RefCell;

use bytes::Bytes;

use crate::command::parse::command_bytes;

/// Calls beyond so many bytes are not recorded. No more may wait for a monitor.
const BYTES_MAX: usize = 64 << 20;
/// What a recorded call takes beside its arguments.
const CALL_BYTES: usize = 128;

/// Calls in their order, each with its database.
pub type Calls = Vec<(u8, Vec<Bytes>)>;

#[derive(Default)]
struct Trace {
    /// The database of a script on a view, until the script selects another.
    db: u8,
    calls: Calls,
    bytes: usize,
}

thread_local! {
    /// `None`: nothing is recorded.
    static TRACE: RefCell<Option<Trace>> = const { RefCell::new(None) };
}

/// Starts recording.
pub fn begin() {
    TRACE.set(Some(Trace::default()));
}

/// Sets the database in which the next scripts on a view start.
pub fn select(db: u8) {
    TRACE.with_borrow_mut(|trace| trace.iter_mut().for_each(|trace| trace.db = db));
}

/// Stops recording, and returns the calls since [`begin`].
pub fn end() -> Calls {
    TRACE.take().map(|trace| trace.calls).unwrap_or_default()
}

/// Drops the calls of an attempt that is repeated.
pub(super) fn restart() {
    TRACE.with_borrow_mut(|trace| trace.iter_mut().for_each(|trace| *trace = Trace::default()));
}

/// Records a call, if anything is recorded. `db` is `None` for the database of [`select`].
pub(super) fn record(db: Option<u8>, args: &[Bytes]) {
    TRACE.with_borrow_mut(|trace| {
        if let Some(trace) = trace.as_mut().filter(|trace| trace.bytes < BYTES_MAX) {
            trace.bytes += command_bytes(args) + CALL_BYTES;
            trace.calls.push((db.unwrap_or(trace.db), args.to_vec()));
        }
    });
}
