//! Sets how long the allocator keeps freed memory before returning it to the operating system.

use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

/// The environment variable that the allocator reads before `main`, in milliseconds. An existing
/// value is respected.
const PURGE_DELAY: &str = "MIMALLOC_PURGE_DELAY";
/// A flushed memtable frees its memory, and the next memtable soon needs as much. Getting it back
/// from the kernel, which zeroes each page, costs a quarter of the apply time with millions of
/// keys. Returning memory also splits huge pages, which slows all lookups.
const PURGE_DELAY_MS: &str = "10000";

/// Re-executes the program with the purge delay set, unless it is set already. Nothing is open yet,
/// and the pid stays the same. If the exec fails, the allocator keeps its default delay.
pub fn keep_freed_memory() {
    if std::env::var_os(PURGE_DELAY).is_some() {
        return;
    }
    let mut arguments = std::env::args_os();
    let (Ok(program), Some(name)) = (std::env::current_exe(), arguments.next()) else { return };
    // Different names mean that the executable of this process is a loader or a debugger.
    if program.file_name() != Path::new(&name).file_name() {
        return;
    }
    let mut command = Command::new(program);
    drop(command.arg0(name).args(arguments).env(PURGE_DELAY, PURGE_DELAY_MS).exec());
}
