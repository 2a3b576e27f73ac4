//! Sets how long the allocator keeps freed memory before returning it to the operating system.

use std::ffi::{OsStr, OsString};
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

/// The factor by which mimalloc lengthens that delay for most memory. Its own default is 4.
const PURGE_FACTOR: &str = "MIMALLOC_ARENA_PURGE_MULT";

/// The environment variable that lets mimalloc use transparent huge pages.
const HUGE_PAGES: &str = "MIMALLOC_ALLOW_THP";
/// A node with at most this much memory returns freed memory at once and uses no huge pages.
/// Under writes, the two would otherwise add more than 100 MiB. Even a short delay is unsafe: a race
/// in mimalloc 3 can lose its timer, and no memory is returned from then on.
const SMALL_BYTES_MAX: u64 = 2 << 30;

/// Like [`configure`], for a process that must return freed memory at once. mimalloc returns kept memory only
/// while it allocates, so an idle proxy would keep that of a burst for good.
pub fn configure_frugally() {
    configure(Some(SMALL_BYTES_MAX));
}

/// Like [`configure`], for an import into a stopped node. It has no row cache and one memtable, so it can afford
/// to keep freed memory sooner than a node. That saves a fifth of its time.
pub fn configure_for_import(memory_bytes: Option<u64>) {
    configure(memory_bytes.filter(|bytes| *bytes <= SMALL_BYTES_MAX / 4));
}

/// Re-executes the program with the allocator's settings for a node with `memory_bytes`, unless
/// they are set already. No files are open yet, and the pid stays the same. If the exec fails, the
/// allocator keeps its defaults.
pub fn configure(memory_bytes: Option<u64>) {
    let mut variables = match memory_bytes {
        Some(..=SMALL_BYTES_MAX) => vec![(PURGE_DELAY, "0"), (HUGE_PAGES, "0")],
        _ => vec![(PURGE_DELAY, PURGE_DELAY_MS), (HUGE_PAGES, "1")],
    };
    variables.push((PURGE_FACTOR, "1"));
    variables.retain(|(name, _)| std::env::var_os(name).is_none());
    if !variables.is_empty() {
        exec_with(variables, std::env::args_os());
    }
}

/// Re-executes the program with further variables, and with `arguments` as its whole command line.
/// It returns if that is impossible.
pub(super) fn exec_with<K: AsRef<OsStr>, V: AsRef<OsStr>>(
    variables: impl IntoIterator<Item = (K, V)>,
    arguments: impl IntoIterator<Item = OsString>,
) {
    let mut arguments = arguments.into_iter();
    let (Ok(program), Some(name)) = (std::env::current_exe(), arguments.next()) else { return };
    // If the executable's name differs from `argv[0]` and lacks the usual one, the process was started
    // through a loader or a debugger, which must not be re-executed. A link may lead to `arakoon-VERSION`.
    let is_ours = program.file_name().is_some_and(|it| it.to_string_lossy().contains("arakoon"));
    if program.file_name() != Path::new(&name).file_name() && !is_ours {
        return;
    }
    let mut command = Command::new(program);
    drop(command.arg0(name).args(arguments).envs(variables).exec());
}
