//! One `arakoon serve` process in its own network namespace, on its own disk, with its own clocks.

use std::fs::File;
use std::io::{BufRead, BufReader, Seek, SeekFrom};
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;

use anyhow::Context;
use rustix::process::Signal;
use test_support::{NodeConfig, NodeProcess};

use crate::clocks::Clocks;
use crate::disk::SmallDisk;
use crate::network;

/// The exit code of a node whose disk failed, as `arakoon serve` documents it.
const EXIT_STORAGE_FAILED: i32 = 3;
/// Words in a node's log that are a violation, whatever fault goes on.
const BAD_WORDS: [&str; 2] = ["panicked at", "STORES DIFFER"];

/// What the runner has done to the process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Life {
    Down,
    Running,
    Paused,
    /// Asked to end in order.
    Stopping,
    /// Asked to end so early that the signal may have struck it down.
    StoppingEarly,
}

/// A node and what surrounds it.
pub struct Node {
    /// The first field, so that the process is killed before its disk is unmounted.
    process: NodeProcess,
    pub name: String,
    pub disk: SmallDisk,
    pub clocks: Clocks,
    pub life: Life,
    /// Its disk is full, or was when it last wrote: it may stop because of it.
    pub may_stop_for_disk: bool,
    seat: usize,
    log_read_bytes: u64,
}

impl Node {
    /// Not running yet. `directory` is where its log lines and its disk go.
    pub fn new(
        seat: usize,
        directory: &Path,
        config: &Path,
        rng: &mut fastrand::Rng,
    ) -> anyhow::Result<Node> {
        let name = NodeConfig::name_of(seat);
        Ok(Node {
            disk: SmallDisk::mount(directory.join(&name))?,
            clocks: Clocks::new(directory.join(format!("{name}.clock")), rng)?,
            log_read_bytes: 0,
            life: Life::Down,
            may_stop_for_disk: false,
            process: NodeProcess::new(&name, config),
            seat,
            name,
        })
    }

    /// The node's data; on its disk, so that a fault can fill that beside it.
    pub fn data(&self) -> PathBuf {
        self.disk.path().join("data")
    }

    /// Starts it; returns by how much its boot clock drifts in this life, in millionths.
    pub fn start(&mut self, rng: &mut fastrand::Rng) -> anyhow::Result<i64> {
        let drift_ppm = self.clocks.new_rate(rng)?;
        let network = format!("--net={}", network::namespace_file(self.seat));
        let wrapper = [vec!["nsenter".to_owned(), network], self.clocks.wrapper()].concat();
        let mut command = self.process.command(&wrapper)?;
        command.args(["--exit-with-parent", &std::process::id().to_string()]);
        self.process.start(&mut command).context("cannot start nsenter")?;
        self.life = Life::Running;
        Ok(drift_ppm)
    }

    fn signal(&self, signal: Signal) {
        // This fails if the node has exited by itself, which `poll` reports.
        let _ = self.process.signal(signal);
    }

    /// Kills the node with SIGKILL, and waits until it has exited.
    pub fn kill(&mut self) {
        self.process.kill();
        self.life = Life::Down;
    }

    pub fn terminate(&mut self) {
        if let Some(pid) = self.process.pid() {
            self.life = match handles_sigterm(pid) {
                true => Life::Stopping,
                false => Life::StoppingEarly,
            };
            self.signal(Signal::TERM);
        }
    }

    pub fn pause(&mut self) {
        if self.process.pid().is_some() {
            self.life = Life::Paused;
            self.signal(Signal::STOP);
        }
    }

    pub fn resume(&mut self) {
        if self.life == Life::Paused {
            self.life = Life::Running;
            self.signal(Signal::CONT);
        }
    }

    /// Looks whether it has ended by itself; an error is an end that no fault explains.
    pub fn poll(&mut self) -> Result<(), String> {
        let exit = match self.process.exit_status() {
            Ok(None) => return Ok(()),
            Ok(Some(exit)) => exit,
            Err(error) => return Err(format!("{}: {error}", self.name)),
        };
        self.process.kill();
        let life = std::mem::replace(&mut self.life, Life::Down);
        let explained = match life {
            Life::Stopping => exit.success() || self.stopped_for_disk(exit),
            Life::StoppingEarly => exit.success() || exit.signal() == Some(Signal::TERM.as_raw()),
            _ => self.stopped_for_disk(exit),
        };
        match explained {
            true => Ok(()),
            false => Err(format!("{} ended by itself ({exit}); see its log", self.name)),
        }
    }

    fn stopped_for_disk(&self, exit: ExitStatus) -> bool {
        self.may_stop_for_disk && exit.code() == Some(EXIT_STORAGE_FAILED)
    }

    /// Reads on in what the node has logged; an error is a line that must not be there.
    pub fn read_log(&mut self) -> Result<(), String> {
        let Ok(mut file) = File::open(self.process.log_path()) else { return Ok(()) };
        if file.seek(SeekFrom::Start(self.log_read_bytes)).is_err() {
            return Ok(());
        }
        let mut reader = BufReader::new(file);
        let mut line = Vec::new();
        loop {
            line.clear();
            // A line that is not whole yet is read again next time.
            if reader.read_until(b'\n', &mut line).is_err() || line.last() != Some(&b'\n') {
                return Ok(());
            }
            self.log_read_bytes += line.len() as u64;
            let text = String::from_utf8_lossy(&line);
            if BAD_WORDS.iter().any(|word| text.contains(word)) {
                return Err(format!("{} logs: {}", self.name, text.trim_end()));
            }
        }
    }
}

/// Whether a process has come so far that SIGTERM does not simply end it.
fn handles_sigterm(pid: u32) -> bool {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    let caught = status.lines().find_map(|line| line.strip_prefix("SigCgt:"));
    let caught = caught.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok());
    caught.is_some_and(|mask| mask >> (Signal::TERM.as_raw() - 1) & 1 == 1)
}
