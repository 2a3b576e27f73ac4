//! Isolates a run in its own namespaces.
//!
//! The runner re-executes itself in anonymous network and mount namespaces, and creates the bridge,
//! the nodes' network namespaces and their disks there. These are invisible to the host, and
//! concurrent runs do not collide. The kernel removes them when the run's last process exits. That
//! also holds if the runner gets SIGKILL, because the nodes exit with it.

use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

use anyhow::{Context, bail};
use rustix::process::geteuid;

/// The environment variable that is set when the test runner re-executes itself in private Linux
/// namespaces.
const INSIDE_VARIABLE: &str = "ARAKOON_CHAOS_INSIDE";
/// The environment variable that skips tests which mount file systems, even for root.
const NO_MOUNT_VARIABLE: &str = "ARAKOON_NO_MOUNT";

/// The programs that a run needs, each with its Debian package.
const PROGRAMS: [(&str, &str); 8] = [
    ("unshare", "util-linux"),
    ("nsenter", "util-linux"),
    ("setpriv", "util-linux"),
    ("mount", "mount"),
    ("ip", "iproute2"),
    ("nft", "nftables"),
    ("faketime", "faketime"),
    ("env", "coreutils"),
];

/// Returns the reason to skip the run, if mounting is disabled or the user is not root.
pub fn reason_to_skip() -> Option<String> {
    if std::env::var_os(NO_MOUNT_VARIABLE).is_some() {
        return Some(format!("{NO_MOUNT_VARIABLE} is set"));
    }
    (!geteuid().is_root())
        .then(|| "root is required to create network namespaces and mount disks".to_string())
}

/// Re-executes the runner in new namespaces. It returns `Ok` only in the re-executed process.
pub fn enter() -> anyhow::Result<()> {
    if std::env::var_os(INSIDE_VARIABLE).is_some() {
        return mount_private_directories();
    }
    let missing: Vec<&str> = PROGRAMS
        .iter()
        .filter(|(program, _)| !is_installed(program))
        .map(|(_, package)| *package)
        .collect();
    if !missing.is_empty() {
        bail!("required programs are missing; install the Debian packages {}", missing.join(" "));
    }
    let program = std::env::current_exe().context("cannot find the runner's executable")?;
    let error = Command::new("unshare")
        .args(["--net", "--mount", "--propagation", "private", "--"])
        .arg(program)
        .args(std::env::args_os().skip(1))
        .env(INSIDE_VARIABLE, "1")
        .exec();
    Err(error).context("cannot re-execute the runner in new namespaces")
}

/// Mounts private directories for network namespace names and shared memory.
fn mount_private_directories() -> anyhow::Result<()> {
    std::fs::create_dir_all("/run/netns").context("cannot create /run/netns")?;
    for directory in ["/run/netns", "/dev/shm"] {
        run(&["mount", "-t", "tmpfs", "tmpfs", directory]).with_context(|| {
            format!("cannot mount {directory}; set {NO_MOUNT_VARIABLE}=1 to skip this test")
        })?;
    }
    Ok(())
}

fn is_installed(program: &str) -> bool {
    std::env::split_paths(&std::env::var_os("PATH").unwrap_or_default())
        .any(|directory| directory.join(program).is_file())
}

/// Runs a program to completion. If it fails, the error includes its standard error output.
pub fn run(words: &[&str]) -> anyhow::Result<()> {
    let mut command = Command::new(words[0]);
    let output = command
        .args(&words[1..])
        .stdin(Stdio::null())
        .output()
        .with_context(|| format!("cannot start {}", words[0]))?;
    if !output.status.success() {
        bail!("{}: {}", words.join(" "), String::from_utf8_lossy(&output.stderr).trim());
    }
    Ok(())
}
