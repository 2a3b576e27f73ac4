//! Sets how long the allocator keeps freed memory before returning it to the operating system.

use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

/// The environment variable that sets how long mimalloc keeps freed memory, in milliseconds.
/// mimalloc reads it before `main`. A value set by the user is not overridden.
const PURGE_DELAY: &str = "MIMALLOC_PURGE_DELAY";
/// How long freed memory is kept. A flushed memtable frees its memory, and the next memtable soon
/// needs as much. With millions of keys, getting that memory back from the kernel, which zeroes
/// each page, takes a quarter of the time spent applying entries. Returning memory also splits huge
/// pages, which slows all lookups.
const PURGE_DELAY_MS: &str = "10000";

/// Re-executes the program with `MIMALLOC_PURGE_DELAY` set, unless it is set already. No files are
/// open yet, and the pid stays the same. If the exec fails, the allocator keeps its default delay.
pub fn keep_freed_memory() {
    if std::env::var_os(PURGE_DELAY).is_some() {
        return;
    }
    let mut arguments = std::env::args_os();
    let (Ok(program), Some(name)) = (std::env::current_exe(), arguments.next()) else { return };
    // If the executable's name differs from `argv[0]`, the process was started through a loader or
    // a debugger, which must not be re-executed.
    if program.file_name() != Path::new(&name).file_name() {
        return;
    }
    let mut command = Command::new(program);
    drop(command.arg0(name).args(arguments).env(PURGE_DELAY, PURGE_DELAY_MS).exec());
}
