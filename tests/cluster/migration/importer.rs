//! A running `arakoon import`, or another subcommand.

use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};
use tempfile::NamedTempFile;
use test_support::{Cluster, program, wait_timeout};

/// A process that is killed on drop.
pub struct Importer {
    child: Child,
    /// Receives both stdout and stderr.
    output: NamedTempFile,
}

impl Importer {
    /// Starts to import from the server `from`, with the further words of `options`.
    pub fn start(cluster: &Cluster, from: &str, options: &str) -> Importer {
        let line = format!("import --from {from} --connect {} {options}", cluster.address(0));
        Importer::run_line(cluster, &line)
    }

    /// Starts to follow `from`, and waits until the copy has caught up.
    #[track_caller]
    pub fn follow(cluster: &Cluster, from: &str, options: &str) -> Importer {
        let mut importer = Importer::start(cluster, from, &format!("--follow {options}"));
        importer.wait_for("Caught up");
        importer
    }

    /// Starts `arakoon` with the words of `line`, in the directory of the config file. Leading
    /// words with `=` set environment variables.
    pub fn run_line(cluster: &Cluster, line: &str) -> Importer {
        let output = NamedTempFile::new().expect("create a file");
        let file = || output.as_file().try_clone().expect("share the file");
        let variables: Vec<_> = line.split(' ').map_while(|word| word.split_once('=')).collect();
        let child = Command::new(program())
            .args(line.split_whitespace().skip(variables.len()))
            .env_remove("REDISCLI_AUTH")
            .envs(variables)
            .current_dir(cluster.file().parent().expect("a file is in a directory"))
            .stdin(Stdio::null())
            .stdout(file())
            .stderr(file())
            .spawn();
        Importer { child: child.expect("start the program"), output }
    }

    /// Returns what the process has printed. Every password in these tests contains `sesame`.
    pub fn text(&self) -> String {
        let text = std::fs::read_to_string(&self.output).expect("read the output");
        assert!(!text.contains("sesame"), "a password is shown: {text}");
        text
    }

    /// Returns the most memory that the process has had, in MiB.
    pub fn peak_mib(&self) -> u64 {
        test_support::peak_memory_mib(self.child.id()).expect("the process runs")
    }

    pub fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.child), signal).expect("signal the process");
    }

    #[track_caller]
    pub fn wait_for(&mut self, phrase: &str) {
        self.wait(|importer| importer.text().contains(phrase));
        assert!(self.text().contains(phrase), "expected {phrase:?}: {}", self.text());
    }

    /// Cuts over with SIGTERM, which must succeed.
    #[track_caller]
    pub fn cut_over(self, phrases: &[&str]) -> String {
        self.signal(Signal::TERM);
        self.succeeds_with(phrases)
    }

    #[track_caller]
    pub fn succeeds_with(self, phrases: &[&str]) -> String {
        self.ends(true, phrases)
    }

    #[track_caller]
    pub fn fails_with(self, phrases: &[&str]) -> String {
        self.ends(false, phrases)
    }

    #[track_caller]
    fn ends(mut self, succeeds: bool, phrases: &[&str]) -> String {
        self.wait(|_| false);
        let (status, text) = (self.child.wait().expect("the process has ended"), self.text());
        let has_all = phrases.iter().all(|phrase| text.contains(phrase));
        assert!(status.success() == succeeds && has_all, "expected {phrases:?}: {status}: {text}");
        text
    }

    /// Waits until the process ends or `is_done` returns true.
    #[track_caller]
    fn wait(&mut self, is_done: impl Fn(&Importer) -> bool) {
        let deadline = Instant::now() + wait_timeout();
        while !is_done(self) && self.child.try_wait().expect("check the process").is_none() {
            assert!(Instant::now() < deadline, "timed out: {}", self.text());
            std::thread::sleep(Duration::from_millis(10));
        }
    }
}

impl Drop for Importer {
    fn drop(&mut self) {
        // Neither call fails for a child of this process, and `drop` must not panic.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
