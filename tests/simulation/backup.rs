//! A scenario of its own, in which a backup follows the cluster under the usual workload and
//! faults. The backup turns to random nodes, and its own process and disk fail too.
//!
//! The nodes' states are sampled along the way. At the end, a replay of the backup must give each
//! sampled state that it covers, and a restore must give the final state under a new identity.

use std::path::Path;
use std::sync::Arc;

use arakoon::disk::{Disk, SimulatedDisk};
use arakoon::keyspace::{ClusterRecord, Identity};
use arakoon::node::backup::restore::{self, Destination};
use arakoon::node::backup::{
    Archiver, ArchiverOptions, Backup, BackupError, Replayed, Request, Source, Step, Until,
};
use arakoon::node::disaster_recovery::NewCluster;
use arakoon::node::startup::StartError;
use arakoon::node::{Handle, Inbox};
use arakoon::paxos::{Incarnation, Index, NodeId};
use arakoon::store::{EngineChoice, MemoryEngine, MemoryFile, Store, StoreLocation, StoreOptions};
use arakoon::transaction_log::Options;
use bytes::Bytes;

use crate::machine::{Machine, directory, node_settings};
use crate::panics::Panics;
use crate::plan::Plan;
use crate::runner::run;
use crate::users::Counts;
use crate::world::World;

const DIRECTORY: &str = "/backup";
/// The most simulated time between two steps of the backup.
const STEP_US_MAX: u64 = 40_000;
/// One in this many steps samples a node's state.
const STEPS_PER_SAMPLE: u32 = 60;
/// The backup's own clock is far ahead, so the cluster's clock alone decides what is removed.
const HOST_CLOCK_MS: u64 = u64::MAX;

type State = Vec<(Vec<u8>, Vec<u8>)>;

/// The backup's machine, and the states that the backup is compared with.
pub struct Scenario {
    disk: SimulatedDisk,
    archiver: Option<Archiver>,
    /// The last index of the last commit that succeeded.
    committed: Index,
    samples: Vec<(Index, State)>,
}

/// Returns the parameters of the run `seed` of this scenario.
pub fn plan(seed: u64) -> Plan {
    let plan = Plan::new(seed);
    Plan { backup: true, disaster: false, faults_us: plan.faults_us.min(8_000_000), ..plan }
}

impl World {
    /// Runs the backup while the faults last.
    pub fn run_with_backup(&mut self) -> Scenario {
        let disk = SimulatedDisk::new(self.rng.u64(..));
        disk.create_directory(Path::new(DIRECTORY)).expect("the disk is new");
        let mut backup =
            Scenario { disk, archiver: None, committed: Index(0), samples: Vec::new() };
        let mut node = 0;
        while self.violation.is_none() && self.now_us < self.plan.faults_us {
            let mut pause_us = self.rng.u64(..STEP_US_MAX);
            match self.rng.u32(..200) {
                0 => {
                    backup.crash(self.rng.bool());
                    pause_us = self.rng.u64(..3_000_000);
                }
                1 => backup.disk.fail_from_change(backup.disk.changes() + self.rng.u64(..12)),
                _ => {}
            }
            self.run_until(self.plan.faults_us.min(self.now_us + pause_us));
            if self.rng.u32(..STEPS_PER_SAMPLE) == 0 {
                backup.samples.extend(self.sample(node));
            }
            let commits = self.rng.u8(..4) == 0;
            if self.step_backup(&mut backup, node, commits).is_none() || self.rng.u8(..30) == 0 {
                node = self.rng.usize(..self.plan.member_count);
            }
        }
        backup
    }

    /// Completes the backup from the healed cluster, and checks its replays and a restore.
    pub fn check_backup(&mut self, mut backup: Scenario) {
        backup.crash(false);
        let Some((last, state)) = self.sample(0) else {
            return self.violate("backup", "the healed node cannot be read".to_owned());
        };
        let deadline_us = self.now_us + 10 * self.plan.recovery_us();
        while backup.archiver.as_ref().and_then(Archiver::restorable) < Some(last) {
            if self.violation.is_some() || self.now_us > deadline_us {
                return self.violate("liveness", format!("the backup does not reach entry {last}"));
            }
            let node = self.rng.usize(..self.plan.member_count);
            self.step_backup(&mut backup, node, true);
            self.run_until(self.now_us + STEP_US_MAX);
        }
        let committed = backup.archiver.as_mut().map(|it| it.commit(HOST_CLOCK_MS));
        committed.expect("the archiver runs").expect("the disk works");
        backup.crash(true);
        let opened = Backup::open(Arc::new(backup.disk.clone()), Path::new(DIRECTORY));
        let opened = opened.expect("a committed backup opens");
        if let Some(error) = opened.verify(&mut |_| ()).pop() {
            return self.violate("backup", error.to_string());
        }
        backup.samples.push((last, state));
        for (index, state) in &backup.samples {
            match replay(&opened, Some(Until::Index(*index))) {
                Ok(replayed) if rows(&replayed.store).as_ref() == Some(state) => {
                    self.count("state replayed")
                }
                Ok(_) => self.violate("backup", format!("the replay differs at entry {index}")),
                Err(BackupError::Refused(_)) => self.count("state not covered"),
                // The replay does not panic, so it differs from the skip to the next snapshot.
                Err(BackupError::Skipped(_)) if self.plan.panics != Panics::Nowhere => {}
                Err(error) => self.violate("backup", error.to_string()),
            }
        }
        match replay(&opened, None) {
            Ok(replayed) => self.check_restore(&replayed),
            Err(error) => self.violate("backup", error.to_string()),
        }
    }

    /// Returns the state of a node, unless it is down, damaged or has skipped a command.
    fn sample(&mut self, node: usize) -> Option<(Index, State)> {
        let process = self.process(node)?;
        let applied = process.applier.applied();
        applied.skipped.is_none().then_some((applied.index, rows(&process.store)?))
    }

    /// Runs one step of the backup against `node`. Returns `None` if the step failed.
    fn step_backup(&mut self, backup: &mut Scenario, node: usize, commits: bool) -> Option<Step> {
        let machine = &self.machines[node];
        let process =
            machine.process.as_ref().filter(|_| machine.paused_until_us <= self.now_us)?;
        let (inbox, clock_us) = (Arc::<Inbox>::default(), machine.clock.now_us(self.now_us));
        let handle = Handle::new(inbox.clone(), process.store.clone(), Arc::new(move || clock_us))
            .with_counts(process.applier.counts());
        handle.publish(&process.status);
        let source = Source::new(handle, process.log.reader(), process.snapshots.clone());
        let stepped = backup.step(&source, self.plan.seed, commits);
        let mut inputs = Vec::new();
        inbox.take(&mut inputs);
        inputs.into_iter().for_each(|input| self.input(node, input));
        let fetched = backup.archiver.as_ref().and_then(Archiver::restorable).unwrap_or_default();
        if fetched.0 > self.applied.len() as u64 {
            self.violate(
                "backup holds chosen entries",
                format!("no node has applied entry {fetched}"),
            );
        }
        match stepped {
            Ok(step) => {
                step.snapshot.iter().for_each(|_| self.count("snapshot taken"));
                return step.snapshot_failure.is_none().then_some(step);
            }
            Err(BackupError::Node(_)) => self.count("node refused"),
            Err(BackupError::Compacted(_)) => {
                self.count("gap");
                backup.archiver.iter_mut().for_each(Archiver::accept_gap);
            }
            Err(BackupError::Io { .. }) => {
                self.count("disk failed");
                backup.crash(self.rng.bool());
            }
            Err(error) => self.violate("backup", error.to_string()),
        }
        None
    }

    /// Restores onto a new machine, at first with a disk that fails.
    fn check_restore(&mut self, replayed: &Replayed) {
        let mut machine = Machine::new(0, &self.plan, &mut self.rng);
        let disk: Arc<dyn Disk> = Arc::new(machine.disk.clone());
        let (before, last) = (rows(&replayed.store), replayed.applied.index);
        let old = ClusterRecord::read(&replayed.store.read()).expect("the store is in memory");
        let cluster = NewCluster {
            identity: Identity(self.rng.u128(..)),
            members: node_settings(&self.plan, 0).membership.names(),
            member_id: NodeId(0),
            incarnation: Incarnation(1),
            log: Options::with_segment_bytes(self.plan.segment_bytes),
            resets_users: false,
            skips_failed_commands: false,
            cluster_file: Vec::new(),
        };
        let destination = Destination {
            cluster_id: "simulated".to_owned(),
            index: restore::first_index(last, 0),
            cluster,
        };
        for is_interrupted in [true, false] {
            machine.wipe();
            disk.create_directory(&directory()).expect("the disk works");
            restore::begin(&*disk, &directory()).expect("the disk works");
            if is_interrupted {
                machine.disk.fail_from_change(machine.disk.changes() + self.rng.u64(..60));
            }
            let written = restore::write(&disk, &directory(), replayed, &destination, &mut |_| ());
            if !is_interrupted {
                written
                    .and_then(|()| restore::finish(&*disk, &directory()))
                    .expect("the disk works");
            }
            machine.disk.crash(true);
            let node = match machine.open(&self.plan, Incarnation(1), 0, self.now_us) {
                Err(StartError::UnfinishedRestore(_)) if is_interrupted => continue,
                Ok(node) if !is_interrupted => node,
                other => {
                    return self.violate("restore", format!("the start gives {:?}", other.err()));
                }
            };
            if node.cluster.map(|it| it.identity) == old.as_ref().map(|it| it.identity) {
                let what = "the old cluster's nodes would be accepted as peers".to_owned();
                return self.violate("restore makes a new cluster", what);
            }
            let is_ahead = node.start.applied.index.0 > last.0 + u64::from(u32::MAX);
            if !is_ahead || rows(&node.store).map(data) != before.clone().map(data) {
                return self.violate("restore", "the node has another state or index".to_owned());
            }
            self.count("restored");
        }
    }

    fn count(&mut self, what: &'static str) {
        *self.users.counts.entry(what).or_default() += 1;
    }
}

impl Scenario {
    fn crash(&mut self, power: bool) {
        self.archiver = None;
        self.disk.crash(power);
    }

    fn step(&mut self, source: &Source, seed: u64, commits: bool) -> Result<Step, BackupError> {
        let options = ArchiverOptions {
            snapshot_every_ms: 2_000,
            snapshot_every_bytes: 64 << 10,
            segment_bytes: 16 << 10,
            keep_ms: seed.is_multiple_of(3).then_some(3_000),
        };
        let end =
            |archiver: &Archiver| archiver.coverage().pop().map_or(Index(0), |it| it.to.index);
        let archiver = match &mut self.archiver {
            Some(archiver) => archiver,
            None => {
                let opened =
                    Archiver::open(Arc::new(self.disk.clone()), Path::new(DIRECTORY), options)?;
                assert!(end(&opened) >= self.committed, "a crash has undone a commit");
                self.archiver.insert(opened)
            }
        };
        let step = archiver.step(&mut |command| {
            let args: Vec<Bytes> = command[1..].iter().map(|it| it.clone().into()).collect();
            Ok(source.serve(&Request::parse(&args).expect("the request is valid")))
        })?;
        if commits {
            archiver.commit(HOST_CLOCK_MS)?;
            self.committed = end(archiver);
        }
        Ok(step)
    }
}

fn replay(backup: &Backup, until: Option<Until>) -> Result<Replayed, BackupError> {
    let location = StoreLocation {
        engine: EngineChoice::Memory(MemoryEngine::new()),
        journal: Box::new(MemoryFile::new()),
        control_file: Box::new(MemoryFile::new()),
        boot_id: String::new(),
        boot_clock_ms: || 0,
    };
    backup.replay(until, Store::open(StoreOptions::default(), location)?.0, false, &mut |_| ())
}

fn rows(store: &Store) -> Option<State> {
    let mut rows = State::new();
    let exported = store.freeze().export_rows(&[], &mut |row, value| {
        rows.push((row.to_vec(), value.to_vec()));
        true
    });
    exported.ok().map(|()| rows)
}

/// Drops the rows that name the cluster and its members.
fn data(mut state: State) -> State {
    state.retain(|(row, _)| !matches!(row[..], [0, 0, 0, 0, b'C' | b'L']));
    state
}

/// Runs the seeds `0..ARAKOON_BACKUP_SEEDS`, or only `ARAKOON_BACKUP_SEED`.
#[test]
fn a_backup_gives_the_states_of_the_cluster() {
    let from_env = |name| Some(std::env::var(name).ok()?.parse::<u64>().expect("a number"));
    let seeds = match from_env("ARAKOON_BACKUP_SEED") {
        Some(only) => only..only + 1,
        None => 0..from_env("ARAKOON_BACKUP_SEEDS").unwrap_or(16),
    };
    let mut counts = Counts::new();
    for seed in seeds.clone() {
        let done = run(plan(seed));
        assert!(done.failure.is_none(), "{}replay with ARAKOON_BACKUP_SEED={seed}", done.report());
        for (what, count) in done.counts {
            *counts.entry(what).or_default() += count;
        }
    }
    println!("{counts:#?}");
    for what in
        ["state replayed", "snapshot taken", "node refused", "gap", "disk failed", "restored"]
    {
        assert!(seeds.end - seeds.start == 1 || counts.contains_key(what), "never: {what}");
    }
}
