//! The endurance run: one cluster with default settings serves constant live data at full speed through
//! the proxy, while a backup follows it and its nodes are killed and restarted.
//!
//! It fails if a client gets an error or is closed, or if anything keeps growing (`growth.rs`).
//! `docs/internals/testing.md` explains its use.

mod faults;
mod growth;
mod listeners;
mod samples;
mod writers;

use std::path::Path;
use std::process::{Child, Command, ExitCode, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use clap::Parser;
use parking_lot::Mutex;
use rustix::process::{Pid, Resource, Rlimit, Signal, getrlimit, kill_process, setrlimit};
use test_support::{Cluster, Proxy, eventually, isolated_command, program, run};

use crate::samples::Sampler;

/// How long any client waits for a reply. The proxy gives up on a master much sooner.
const REPLY_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Parser)]
struct Arguments {
    /// The length of the run, without the time that the faults take.
    #[arg(long, default_value_t = 60)]
    seconds: u64,
    /// The storage engine of all nodes.
    #[arg(long, default_value = "sled", value_parser = ["sled", "sled-rows"])]
    engine: String,
    /// Each node's `memory`, such as 1GiB. Smaller caches fill sooner, which makes a leak easier to see.
    #[arg(long)]
    memory: Option<String>,
    /// The subscribers, each with a connection and a channel of its own.
    #[arg(long, default_value_t = 5000)]
    subscribers: usize,
    /// The messages that they get together in a second.
    #[arg(long, default_value_t = 3000)]
    messages: usize,
    /// The further clients, of which half are blocked and half track keys.
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u32).range(2..))]
    waiters: u32,
    /// The seconds between two faults.
    #[arg(long, default_value_t = 60)]
    fault_every: u64,
    /// Runs only the listening clients, in order to measure the pause of a failover.
    #[arg(long)]
    no_writers: bool,
    /// Makes each sync of the nodes take this many milliseconds longer. It needs a C compiler.
    #[arg(long, default_value_t = 0)]
    sync_ms: u64,
}

/// What all parts of a run share.
struct Run {
    /// The address of the proxy.
    address: String,
    is_ending: AtomicBool,
    failures: Mutex<Vec<String>>,
}

impl Run {
    fn is_ending(&self) -> bool {
        self.is_ending.load(Ordering::SeqCst)
    }

    /// Records a failure, which ends the run.
    fn fail(&self, what: String) {
        self.failures.lock().push(what);
        self.is_ending.store(true, Ordering::SeqCst);
    }
}

/// A backup that follows the cluster. It is killed on drop.
struct Backup(Child);

impl Drop for Backup {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

fn start_cluster(arguments: &Arguments) -> Cluster {
    let engine = if arguments.engine == "sled" { "sled" } else { "sled-rows" };
    let directory = tempfile::tempdir().expect("create a directory");
    let mut cluster = Cluster::start_custom(directory, 3, "", |_| engine, "endurance");
    if let Some(memory) = &arguments.memory {
        cluster.set_node_settings(&format!("memory = \"{memory}\""));
    }
    if arguments.sync_ms > 0 {
        let library = cluster.file().with_file_name("slow_sync.so");
        let source = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/endurance/slow_sync.c");
        let delay = format!("-DDELAY_MS={}", arguments.sync_ms);
        let built =
            run(Command::new("cc").args(["-shared", "-fPIC", &delay, source, "-o"]).arg(&library));
        assert!(built.status.success(), "{built:?}");
        cluster.set_environment(&[("LD_PRELOAD", library.to_str().expect("valid UTF-8"))]);
    }
    if arguments.memory.is_some() || arguments.sync_ms > 0 {
        cluster.stop_all();
        cluster.start_all();
        cluster.wait_until_healthy();
    }
    cluster
}

fn log_file(cluster: &Cluster, name: &str) -> Stdio {
    std::fs::File::create(cluster.file().with_file_name(name)).expect("create a log").into()
}

fn backup_command(arguments: &[&str], directory: &Path) -> Command {
    let mut command = isolated_command(program());
    command.arg("backup").args(arguments).arg(directory);
    command
}

/// Stops the backup, and returns what is wrong with it.
fn check_backup(mut backup: Backup, directory: &Path) -> Option<String> {
    if let Some(status) = backup.0.try_wait().expect("poll the backup") {
        return Some(format!("the backup has ended with {status}"));
    }
    kill_process(Pid::from_child(&backup.0), Signal::TERM).expect("signal the backup");
    let status = eventually("the backup stops", || backup.0.try_wait().expect("poll the backup"));
    let verified = backup_command(&["--verify"], directory).output().expect("verify the backup");
    let reason = String::from_utf8_lossy(&verified.stderr);
    (!status.success() || !verified.status.success())
        .then(|| format!("the backup has stopped with {status}, and its check says: {reason}"))
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let maximum = getrlimit(Resource::Nofile).maximum;
    setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }).expect("allow more files");
    let mut cluster = start_cluster(&arguments);
    let nodes = cluster.addresses().join(",");
    let proxy = Proxy::start_logging(&["--connect", &nodes], log_file(&cluster, "proxy.log"));
    drop(proxy.connect());
    let directory = cluster.file().with_file_name("backup");
    let options = ["--connect", &nodes, "--follow", "--keep", "1m", "--to"];
    let backup =
        backup_command(&options, &directory).stderr(log_file(&cluster, "backup.log")).spawn();
    let backup = Backup(backup.expect("start the backup"));

    let (is_ending, failures) = Default::default();
    let run = Arc::new(Run { address: proxy.address.clone(), is_ending, failures });
    let listeners = listeners::start(
        &run,
        arguments.subscribers,
        arguments.waiters as usize,
        arguments.messages,
    );
    let writers = writers::start(&run, !arguments.no_writers);
    let mut sampler = Sampler::new(&[("proxy", proxy.process.id()), ("backup", backup.0.id())]);
    let (mut began, length) = (Instant::now(), Duration::from_secs(arguments.seconds));
    let (every, mut faults) = (Duration::from_secs(arguments.fault_every), 0);
    let mut fault_at = every / 2;
    while began.elapsed() < length && !run.is_ending() {
        std::thread::sleep(
            (length / 120).clamp(Duration::from_millis(500), Duration::from_secs(2)),
        );
        sampler.sample(&cluster, &writers, began.elapsed());
        if (fault_at..length).contains(&began.elapsed()) {
            writers.take_longest_pause();
            listeners.take_longest_delay();
            // A restart hides a leak, so one master lives through the thirds that are compared.
            let spares_master =
                !arguments.no_writers && faults >= faults::KINDS && began.elapsed() > length / 3;
            let injected_at = Instant::now();
            let fault = faults::inject(&mut cluster, faults, spares_master);
            let (pause, delay) = (writers.take_longest_pause(), listeners.take_longest_delay());
            let (pause, delay) = (pause.as_millis(), delay.as_millis());
            println!("{fault}: a write took at most {pause} ms, and a message {delay} ms");
            began += injected_at.elapsed();
            (faults, fault_at) = (faults + 1, began.elapsed() + every);
        }
    }
    run.is_ending.store(true, Ordering::SeqCst);
    writers.join();
    listeners.join();

    let mut failures = std::mem::take(&mut *run.failures.lock());
    failures.extend(check_backup(backup, &directory));
    failures.extend(growth::judge(sampler.series(), length));
    if failures.is_empty() {
        println!("The run has passed, with {faults} faults.");
        return ExitCode::SUCCESS;
    }
    failures.iter().take(20).for_each(|failure| println!("FAILED: {failure}"));
    let others = ["proxy.log", "backup.log"].map(|name| cluster.file().with_file_name(name));
    let others = others.map(|path| std::fs::read_to_string(path).unwrap_or_default());
    for log in (0..3).map(|node| cluster.log(node)).chain(others) {
        let lines: Vec<&str> = log.lines().collect();
        println!("A log ends with:\n{}", lines[lines.len().saturating_sub(25)..].join("\n"));
    }
    ExitCode::FAILURE
}
