//! The three nodes under test: their health, their restarts and the audit of their states.

use std::path::Path;
use std::time::{Duration, Instant};

use resp::Reply;
use tempfile::TempDir;
use test_support::{Cluster, env_number, peak_memory_mib, program};

use crate::checker::{Violation, audit};
use crate::sender::REPLY_TIMEOUT;

pub const NODES: usize = 3;
/// The polling interval. It is short enough to stop a node that allocates without bound before the
/// machine runs out of memory.
const POLL_EVERY: Duration = Duration::from_millis(20);
const SETTINGS: &str = "lease = \"1s\"";
/// A log line that contains one of these reports a bug.
const FAULTS_IN_LOG: [&str; 2] = ["panicked", "SNAPSHOT MISMATCH"];

pub struct Nodes {
    pub cluster: Cluster,
    memory_cap_mib: usize,
    /// The node that the test has killed and does not restart.
    killed: Option<usize>,
}

impl Nodes {
    /// Starts a new cluster. If `released` gives the binary of an earlier release, that binary
    /// bootstraps the cluster and keeps running on one node.
    pub fn start(released: Option<&Path>, seed: u64) -> Nodes {
        let dir = TempDir::new().expect("create a directory");
        let mut cluster = match released {
            None => Cluster::start_in(dir, NODES as u16, SETTINGS),
            Some(released) => Cluster::start_with_program(dir, NODES as u16, SETTINGS, released),
        };
        if released.is_some() {
            for member_id in (0..NODES).filter(|member_id| *member_id != seed as usize % NODES) {
                cluster.switch_program(member_id, &program());
            }
        }
        Nodes { cluster, memory_cap_mib: env_number("ARAKOON_MEMORY_MIB", 4096), killed: None }
    }

    /// Watches a cluster that holds almost no data. Strangers must not make its nodes grow.
    pub fn for_strangers(cluster: Cluster) -> Nodes {
        Nodes { cluster, memory_cap_mib: env_number("ARAKOON_MEMORY_MIB", 256), killed: None }
    }

    /// Kills a node, and stops watching it.
    pub fn kill_for_good(&mut self, member_id: usize) {
        self.cluster.kill(member_id);
        self.killed = Some(member_id);
    }

    /// Polls until `probe` has a value. Fails if a node ends or exceeds the memory cap meanwhile.
    pub fn wait_for<T>(
        &mut self,
        what: &str,
        within: Duration,
        mut probe: impl FnMut(&Cluster) -> Option<T>,
    ) -> T {
        let deadline = Instant::now() + within;
        loop {
            (0..NODES).for_each(|member_id| self.check_process(member_id));
            if let Some(value) = probe(&self.cluster) {
                return value;
            }
            assert!(Instant::now() < deadline, "not within {within:?}: {what}");
            std::thread::sleep(POLL_EVERY);
        }
    }

    fn check_process(&mut self, member_id: usize) {
        if self.killed == Some(member_id) {
            return;
        }
        if let Some(exit) = self.cluster.exit_status(member_id) {
            self.check_logs();
            panic!("n{} ended: {exit}", member_id + 1);
        }
        let mib = peak_memory_mib(self.cluster.pid(member_id)).unwrap_or(0) as usize;
        let cap = self.memory_cap_mib;
        assert!(mib <= cap, "n{} took {mib} MiB of memory; the cap is {cap} MiB", member_id + 1);
    }

    pub fn check_logs(&self) {
        for member_id in 0..NODES {
            let log = self.cluster.log(member_id);
            if let Some(at) = FAULTS_IN_LOG.iter().find_map(|fault| log.find(fault)) {
                let lines: Vec<&str> = log[at..].lines().take(2).collect();
                panic!("n{} logged: {}", member_id + 1, lines.join(" "));
            }
        }
    }

    /// Sends a command to the master until it succeeds.
    pub fn command(&mut self, arguments: &[&str]) {
        self.wait_for(arguments[0], REPLY_TIMEOUT, |cluster| {
            let mut client = cluster.connect(cluster.master_now()?).ok()?;
            // Repeating a slow script too soon would queue more work than the master gets done.
            client.set_timeout(test_support::WAIT_TIMEOUT);
            let reply = client.call(arguments).ok()?;
            (!matches!(reply, Reply::Error(_))).then_some(())
        });
    }

    /// Restarts nodes in a way that depends on the round, so that they replay the log or load a
    /// snapshot.
    pub fn restart(&mut self, round: usize, member_id: usize) {
        match round % 3 {
            0 => {
                let exit = self.cluster.stop(member_id);
                assert!(exit.success(), "n{} did not stop gracefully: {exit}", member_id + 1);
                self.cluster.start_node(member_id);
            }
            1 => {
                self.cluster.kill(member_id);
                self.cluster.start_node(member_id);
            }
            _ => {
                self.cluster.kill_all();
                let store = self.cluster.dir(member_id).join("store");
                std::fs::remove_dir_all(store).expect("the node has a store");
                self.cluster.start_all();
            }
        }
    }

    /// Restarts all nodes gracefully, which flushes their memtables and empties their caches.
    pub fn move_data_to_disk(&mut self) {
        assert!(self.cluster.stop_all().iter().all(|exit| exit.success()), "a stop failed");
        self.cluster.start_all();
    }

    /// Makes all nodes write a snapshot at the same index, and audits it.
    pub fn audit(&mut self) {
        self.command(&["ak.nop"]);
        let wanted = self.wait_for("a master", REPLY_TIMEOUT, |cluster| {
            cluster.report(cluster.master_now()?)?.number("applied_index")
        });
        self.wait_for("a snapshot on every node", REPLY_TIMEOUT, |cluster| {
            let reports: Vec<_> = (0..NODES).map(|it| cluster.report(it)).collect::<Option<_>>()?;
            let master = reports.iter().position(|report| report.is_master())?;
            let index = reports[master].number("head_index")?;
            if index < wanted {
                // Send BGSAVE on every poll, because the master ignores it while a snapshot is in
                // progress.
                let _ = cluster.call(master, &["bgsave"]);
                return None;
            }
            reports.iter().all(|it| it.number("head_index") == Some(index)).then_some(())
        });
        let directories: Vec<_> = (0..NODES).map(|it| self.cluster.dir(it).to_owned()).collect();
        match audit::check_snapshots(&directories) {
            Ok(index) => assert!(index >= wanted, "the audit saw only the snapshot at {index}"),
            Err(Violation { check, what }) => panic!("the audit violates: {check}\n{what}"),
        }
        self.check_logs();
    }
}
