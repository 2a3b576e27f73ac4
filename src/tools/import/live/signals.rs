//! Turns Ctrl-C and SIGTERM into the cutover, or into the end of the importer.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::Context;

use crate::import::INTERRUPTED;
use crate::terminal::progress::print_line;
use crate::terminal::stop_signals;

/// Handles the signals from now on. With --follow (`follows`), the first signal sets the
/// returned flag to request the cutover.
///
/// Any other signal prints `farewell` and ends the process, which is safe at any moment,
/// because the cluster stores the position together with the data.
pub(super) fn watch(follows: bool, farewell: String) -> anyhow::Result<Arc<AtomicBool>> {
    let signals = stop_signals::watch()?;
    let wants_cutover = Arc::<AtomicBool>::default();
    let flag = wants_cutover.clone();
    let watch = move || {
        if follows && signals.recv().is_ok() {
            print_line("Cutting over once the copy has caught up. A second signal aborts.");
            flag.store(true, Ordering::Relaxed);
        }
        if signals.recv().is_ok() {
            print_line(&farewell);
            std::process::exit(INTERRUPTED);
        }
    };
    let thread = std::thread::Builder::new().name("signals".into());
    thread.spawn(watch).context("cannot start a thread")?;
    Ok(wants_cutover)
}
