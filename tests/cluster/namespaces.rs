//! Runs a test in its own network and mount namespaces, where no other machine can reach its ports.

use std::process::Command;

use rustix::process::geteuid;
use test_support::{report_skipped, run, share_machine};

/// Set in the copy of the test that runs in the namespaces.
const INSIDE: &str = "TEST_IS_IN_NAMESPACES";

pub fn succeeds(command: &mut Command) {
    let output = run(command);
    let text = [output.stdout, output.stderr].concat();
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&text));
}

/// Returns true in the copy of the running test that has its own namespaces. Otherwise runs that copy.
pub fn is_in_namespaces() -> bool {
    if !geteuid().is_root() {
        report_skipped("only root can create a network namespace");
        return false;
    }
    if std::env::var_os(INSIDE).is_none() {
        share_machine();
        let name = std::thread::current().name().expect("a test has a name").to_owned();
        let tests = std::env::current_exe().expect("locate the test executable");
        let mut again = Command::new("unshare");
        again.args(["--net", "--mount"]).arg(tests).args(["--exact", &name]).env(INSIDE, "1");
        succeeds(&mut again);
        return false;
    }
    succeeds(Command::new("ip").args(["link", "set", "lo", "up"]));
    true
}
