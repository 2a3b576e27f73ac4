//! Starting the program anew in place: the same process with the same arguments.

use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use rustix::thread;

use crate::cli::logging;

/// Names the program that runs, whatever became of its file.
const RUNNING: &str = "/proc/self/exe";

/// Returns only if that cannot be.
pub fn exec_self() -> std::io::Error {
    logging::finish();
    let mut arguments = std::env::args_os();
    let mut command = Command::new(program(Path::new(RUNNING)));
    if let Some(name) = arguments.next() {
        command.arg0(name);
    }
    command.args(arguments).exec()
}

/// An upgrade replaces the file under the running program. The new one counts from the restart on that
/// whoever upgrades decides on, not from this one.
fn program(running: &Path) -> PathBuf {
    // Of a file that is gone the link says so behind the name.
    let file = std::fs::read_link(running).ok().filter(|file| file.exists());
    file.unwrap_or_else(|| running.to_owned())
}

/// A program started by that name is called `exe` in `ps` and `top`, where nobody would find it.
pub fn keep_process_name() {
    if thread::name().is_ok_and(|name| name.as_bytes() == b"exe") {
        // Without it only the name is wrong.
        let _ = thread::set_name(c"arakoon");
    }
}

#[cfg(test)]
mod tests {
    use std::process::Stdio;

    use super::*;

    #[test]
    fn a_program_whose_file_was_replaced_can_be_started_again() {
        let directory = tempfile::tempdir().expect("a directory");
        let file = directory.path().join("program");
        std::fs::copy("/bin/cat", &file).expect("it can be copied");
        let mut running =
            Command::new(&file).stdin(Stdio::piped()).spawn().expect("it can be started");
        let link = PathBuf::from(format!("/proc/{}/exe", running.id()));
        assert_eq!(program(&link), file);
        let another = directory.path().join("another");
        std::fs::write(&another, "of another version").expect("it is written");
        std::fs::rename(another, &file).expect("it is replaced");
        assert_eq!(program(&link), link);
        let again = Command::new(program(&link)).arg("/dev/null").status();
        drop(running.stdin.take());
        running.wait().expect("it ends with its input");
        assert!(again.expect("it can be started").success());
    }
}
