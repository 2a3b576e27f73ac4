//! Locates the program under test, and runs it and other programs.

use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Output, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use rustix::time::{ClockId, clock_gettime};

/// Returns the most resident memory that a process has had, in MiB, or `None` while it ends.
pub fn peak_memory_mib(pid: u32) -> Option<u64> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let kib = status.lines().find_map(|line| line.strip_prefix("VmHWM:"))?;
    Some(kib.trim_end_matches("kB").trim().parse::<u64>().expect("a number") / 1024)
}

/// Returns the processor time that this thread has used. Unlike the elapsed time, it does not grow on a
/// busy machine.
pub fn thread_time() -> Duration {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    Duration::new(time.tv_sec as u64, time.tv_nsec as u32)
}

/// Returns the program under test: `ARAKOON_PROGRAM`, or else the one that Cargo built with the
/// tests.
pub fn program() -> PathBuf {
    crate::check_variables();
    path_from_env("ARAKOON_PROGRAM").unwrap_or_else(planted_program)
}

/// Returns the program that Cargo built with the tests. Only this one obeys the variables
/// `ARAKOON_PLANTED_*`.
pub fn planted_program() -> PathBuf {
    path_from_env("CARGO_BIN_EXE_arakoon").unwrap_or_else(|| {
        // The test was started without Cargo. Its executable is below `build/`, which is beside the program.
        let test = std::env::current_exe().expect("locate the test executable");
        let build = test.ancestors().find(|it| it.ends_with("build"));
        build.expect("the test is in Cargo's directory").with_file_name("arakoon")
    })
}

/// Returns the program of an earlier release, if `ARAKOON_RELEASED` names one.
pub fn released_program() -> Option<PathBuf> {
    path_from_env("ARAKOON_RELEASED")
}

/// Returns the path in the environment variable `variable`. The path is made absolute, because a
/// node may start in another working directory.
fn path_from_env(variable: &str) -> Option<PathBuf> {
    let path = PathBuf::from(std::env::var_os(variable)?);
    Some(std::path::absolute(&path).unwrap_or(path))
}

/// Returns a command that runs `program` without the caller's variables that would configure Arakoon.
pub fn isolated_command(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    let names = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    for name in names {
        if name.starts_with("ARAKOON_") || ["RUST_LOG", "REDISCLI_AUTH"].contains(&name.as_str()) {
            command.env_remove(name);
        }
    }
    command
}

/// Runs a program until it exits, and returns its output.
pub fn run(command: &mut Command) -> Output {
    command
        .stdin(Stdio::null())
        .output()
        .unwrap_or_else(|error| panic!("cannot start {}: {error}", command.get_program().display()))
}

/// Runs redis-cli against a local port, and returns what it prints.
pub fn redis_cli(port: &str, arguments: &[&str]) -> String {
    let output = run(Command::new("redis-cli").args(["-p", port]).args(arguments));
    String::from_utf8_lossy(&output.stdout).trim_end().to_string()
}

/// The `arakoon serve` process of one node. It can be started repeatedly, and is killed on drop.
pub struct NodeProcess {
    /// The executable to run the next time the node is started.
    pub program: PathBuf,
    /// The arguments that follow `serve`.
    pub arguments: Vec<OsString>,
    name: String,
    log: PathBuf,
    child: Option<Child>,
}

impl NodeProcess {
    /// Returns a node that is not running yet. It logs to `NAME.log` beside the config file.
    pub fn new(name: &str, config: &Path) -> NodeProcess {
        NodeProcess {
            program: program(),
            arguments: vec!["--node".into(), name.into(), "--config".into(), config.into()],
            name: name.to_owned(),
            log: config.with_file_name(format!("{name}.log")),
            child: None,
        }
    }

    /// Returns the node's name in the config.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the path of the log file, to which every start appends.
    pub fn log_path(&self) -> &Path {
        &self.log
    }

    /// Returns the command that runs the node with its output appended to the log file.
    ///
    /// `wrapper` is a command prefix such as `nsenter ...`, or empty. It must `exec` the program,
    /// so that signals reach the node itself.
    pub fn command(&self, wrapper: &[String]) -> io::Result<Command> {
        let mut words = wrapper.iter().map(OsStr::new).chain([self.program.as_os_str()]);
        let mut command = isolated_command(words.next().expect("the program is always a word"));
        command.args(words).arg("serve").args(&self.arguments);
        let log = File::options().create(true).append(true).open(&self.log)?;
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        Ok(command)
    }

    /// Starts the node with a command from [`NodeProcess::command`]. Panics if it is already
    /// started.
    pub fn start(&mut self, command: &mut Command) -> io::Result<()> {
        assert!(self.child.is_none(), "{} is already running", self.name);
        self.child = Some(command.spawn()?);
        Ok(())
    }

    /// Returns the process id, from [`NodeProcess::start`] until [`NodeProcess::kill`].
    pub fn pid(&self) -> Option<u32> {
        self.child.as_ref().map(Child::id)
    }

    /// Sends a signal. Fails if the node is not running.
    pub fn signal(&self, signal: Signal) -> io::Result<()> {
        let child = self.child.as_ref().ok_or(io::Error::other("the node is not running"))?;
        Ok(kill_process(Pid::from_child(child), signal)?)
    }

    /// Returns the exit status if the node was started and has exited. Does not block.
    pub fn exit_status(&mut self) -> io::Result<Option<ExitStatus>> {
        self.child.as_mut().map_or(Ok(None), Child::try_wait)
    }

    /// Kills the process unless it has already exited, and reaps it. The node can then be started
    /// again.
    pub fn kill(&mut self) {
        if let Some(mut child) = self.child.take() {
            // Neither call fails for a child of this process, and `drop` must not panic.
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

impl Drop for NodeProcess {
    fn drop(&mut self) {
        self.kill();
    }
}
