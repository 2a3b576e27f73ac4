//! `arakoon backup --to`: drives the archiver. It chooses the node, and decides when to commit,
//! when a gap is final, and when the backup is complete.

use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::Receiver;
use std::time::{Duration, Instant};

use anyhow::bail;
use rustix::fs::Mode;

use super::BackupArgs;
use super::nodes::Nodes;
use crate::cli::progress::{Progress, Unit, print_line};
use crate::cli::{print, stop_signals};
use crate::disk::RealDisk;
use crate::node::backup::{
    Archiver, ArchiverOptions, BackupError, SourceStatus, Step, format_time,
};
use crate::node::clock::wall_ms;
use crate::paxos::Index;
use crate::server::startup::data_directory;

/// The pause after a step that had nothing to fetch, and after a node has failed.
const POLL_EVERY: Duration = Duration::from_millis(100);
/// The backup pauses after a poll that fetched fewer bytes, so that entries come in batches.
const BUSY_BYTES: u64 = 256 << 10;
/// How often `--follow` commits what it has fetched.
const COMMIT_EVERY: Duration = Duration::from_secs(1);
/// A node is left if it has not reached the master's chosen index within this time.
const LAG_MAX: Duration = Duration::from_secs(10);
/// How long a backup waits while no node serves it. Once `--follow` has a backup, it waits for ever.
const NODES_PATIENCE: Duration = Duration::from_secs(15);
/// How often `--follow` repeats its warning while no node serves it.
const WARN_EVERY: Duration = Duration::from_secs(60);
/// How long a backup without `--follow` waits for a node to write a snapshot.
const SNAPSHOT_PATIENCE: Duration = Duration::from_secs(3600);
/// How long a stop may take to fetch the last entries.
const STOP_PATIENCE: Duration = Duration::from_secs(5);
const SNAPSHOT_EVERY_BYTES: u64 = 1 << 30;
const SEGMENT_BYTES: u64 = 64 << 20;

/// Writes or extends the backup in `directory`, and prints a summary.
pub fn run(args: &BackupArgs, directory: &Path) -> anyhow::Result<()> {
    let (nodes, stop, started) = (Nodes::new(args)?, stop_signals::watch()?, Instant::now());
    // A backup holds all data and the password hashes, so only its owner may read it.
    rustix::process::umask(Mode::RWXG | Mode::RWXO);
    data_directory::create(&RealDisk, directory)?;
    Archiver::check_directory(&RealDisk, directory)?;
    let _lock = data_directory::lock(directory)?;
    let ms = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
    let options = ArchiverOptions {
        snapshot_every_ms: ms(args.snapshot_every),
        snapshot_every_bytes: SNAPSHOT_EVERY_BYTES,
        segment_bytes: SEGMENT_BYTES,
        keep_ms: args.keep.map(ms),
    };
    let mut run = Run {
        archiver: Archiver::open(Arc::new(RealDisk), directory, options)?,
        nodes,
        stop,
        progress: Some(Progress::start("backing up", Unit::Bytes, None)),
        fetched_bytes: 0,
        served_at: started,
        warned_at: None,
        is_compacted: false,
        target: None,
    };
    run.catch_up(args.follow)?;
    if args.follow {
        run.progress = None;
        run.follow()?;
    }
    let Run { progress, fetched_bytes, .. } = run;
    drop(progress);
    // With `--follow`, the files were checked as they arrived, and a stop must be quick.
    let backup = if args.follow { super::open(directory)? } else { super::verify(directory)? };
    print(&format!(
        "{}Fetched {} in {:.1} s.{}\n",
        super::describe(&backup, directory),
        Unit::Bytes.amount(fetched_bytes),
        started.elapsed().as_secs_f64(),
        if args.follow { "" } else { " The backup is complete and verified." },
    ))
}

struct Run {
    archiver: Archiver,
    nodes: Nodes,
    stop: Receiver<()>,
    progress: Option<Progress>,
    fetched_bytes: u64,
    /// When a step last succeeded.
    served_at: Instant,
    /// When the backup last said that no node serves it, if none has since.
    warned_at: Option<Instant>,
    /// Whether a node has compacted the next entry, since a step last succeeded.
    is_compacted: bool,
    /// The cluster's chosen index, and when it was asked for.
    target: Option<(Index, Instant)>,
}

impl Run {
    /// Fetches and commits everything that the cluster had acknowledged when the backup began.
    fn catch_up(&mut self, follows: bool) -> anyhow::Result<()> {
        let had_backup = !self.archiver.coverage().is_empty();
        let (mut goal, mut fetched_at) = (None, Instant::now());
        loop {
            let step = self.step()?;
            if step.is_some() {
                goal = goal.or(self.target.map(|(index, _)| index));
            }
            let is_reached = goal.is_some() && self.archiver.restorable() >= goal;
            if step.is_some() && is_reached && (follows || !self.archiver.is_taking_snapshot()) {
                return Ok(self.archiver.commit()?);
            }
            let is_refused = self.nodes.is_refused() && self.nodes.have_all_failed();
            let waits = follows && had_backup || self.served_at.elapsed() < NODES_PATIENCE;
            if step.is_none() && (is_refused || !waits) {
                bail!("no node serves the backup ({})", self.nodes.describe_failures());
            }
            let fetched_bytes = step.map_or(0, |step| step.fetched_bytes);
            if fetched_bytes > 0 && self.archiver.transfer().is_some() {
                fetched_at = Instant::now();
            }
            if !follows
                && self.archiver.is_taking_snapshot()
                && fetched_at.elapsed() > SNAPSHOT_PATIENCE
            {
                bail!(
                    "{} writes no snapshot; check its log and its free disk space",
                    self.nodes.address()
                );
            }
            if self.pause(fetched_bytes) {
                match (follows, had_backup) {
                    (true, true) => self.archiver.commit()?,
                    (false, true) => bail!("interrupted; the backup is as it was before"),
                    (_, false) => bail!("interrupted before the backup was complete; run it again"),
                }
                bail!("interrupted before the backup had caught up; run it again to continue");
            }
        }
    }

    /// Archives the log until a signal arrives, and then up to the cluster's chosen index.
    fn follow(&mut self) -> anyhow::Result<()> {
        self.note(&format!(
            "the backup is complete; following the log of {}",
            self.nodes.address()
        ));
        let mut committed_at = Instant::now();
        loop {
            let fetched_bytes = self.step()?.map_or(0, |step| step.fetched_bytes);
            if committed_at.elapsed() >= COMMIT_EVERY {
                self.archiver.commit()?;
                committed_at = Instant::now();
            }
            if self.pause(fetched_bytes) {
                break;
            }
        }
        self.archiver.commit()?;
        let stopped_at = Instant::now();
        self.target = None;
        let has_all = loop {
            let fetched_bytes = self.step()?.map(|step| step.fetched_bytes);
            if self.target.is_some_and(|(index, _)| self.archiver.restorable() >= Some(index)) {
                break true;
            }
            if stopped_at.elapsed() > STOP_PATIENCE || self.pause(fetched_bytes.unwrap_or(0)) {
                break false;
            }
        };
        if !has_all {
            self.note("WARNING: stopping without the cluster's latest entries");
        }
        Ok(self.archiver.commit()?)
    }

    /// Runs one step of the archiver. Returns `None` if the node failed, and turns to the next one.
    fn step(&mut self) -> anyhow::Result<Option<Step>> {
        let stepped = self.archiver.step(&mut |command| self.nodes.call(command));
        let reason = match stepped {
            Ok(step) => match self.check_lag(&step.status) {
                Ok(()) => return Ok(Some(self.succeeded(step))),
                Err(reason) => reason,
            },
            Err(error @ BackupError::Compacted(_)) => {
                self.is_compacted = true;
                error.to_string()
            }
            Err(BackupError::Node(reason)) => reason,
            Err(error) => return Err(error.into()),
        };
        let line = format!("cannot back up from {}: {reason}", self.nodes.address());
        if self.nodes.leave(reason) {
            self.note(&line);
        }
        if self.nodes.have_all_failed() && std::mem::take(&mut self.is_compacted) {
            self.accept_gap();
        } else if self.served_at.elapsed() > NODES_PATIENCE
            && self.warned_at.is_none_or(|at| at.elapsed() > WARN_EVERY)
        {
            self.warned_at = Some(Instant::now());
            let seconds = self.served_at.elapsed().as_secs();
            self.note(&format!("WARNING: no node has served the backup for {seconds} s"));
        }
        Ok(None)
    }

    fn accept_gap(&mut self) {
        let after =
            self.archiver.restorable().map_or(String::new(), |it| format!(" after index {it}"));
        self.note(&format!(
            "WARNING: GAP IN THE BACKUP: the nodes have compacted the entries{after}. The moments from there to \
             the snapshot that is taken now cannot be restored. Keep --follow running, or raise log_keep in the config"
        ));
        self.archiver.accept_gap();
        self.nodes.succeeded();
    }

    /// Fails if the node has stayed behind the master for too long. It also renews the target.
    fn check_lag(&mut self, status: &SourceStatus) -> Result<(), String> {
        match self.target {
            Some((_, asked_at)) if asked_at.elapsed() < LAG_MAX => return Ok(()),
            Some((index, _)) if status.available < index => {
                self.target = Some((index, Instant::now()));
                return Err(format!("it stays behind the master, at index {}", status.available));
            }
            _ => {}
        }
        let chosen = self.nodes.chosen_in_cluster(status).unwrap_or_else(|reason| {
            if self.target.is_none() {
                self.note(&format!(
                    "WARNING: cannot ask the master for its last write ({reason}); relying on {}, which can lag",
                    self.nodes.address()
                ));
            }
            status.chosen
        });
        self.target = Some((chosen, Instant::now()));
        Ok(())
    }

    fn succeeded(&mut self, step: Step) -> Step {
        if self.progress.is_none() && !self.nodes.describe_failures().is_empty() {
            self.note(&format!("following the log of {}", self.nodes.address()));
        }
        self.nodes.succeeded();
        (self.served_at, self.warned_at, self.is_compacted) = (Instant::now(), None, false);
        self.fetched_bytes += step.fetched_bytes;
        match (&self.progress, step.snapshot) {
            (Some(progress), _) => {
                progress.set(self.fetched_bytes);
                let left = self.archiver.transfer().map(|(done, size)| size - done);
                progress.set_total(left.map_or(0, |left| self.fetched_bytes + left));
                progress.set_detail(match left {
                    None if self.archiver.is_taking_snapshot() => "waiting for the node's snapshot",
                    None => "log",
                    Some(_) => "snapshot",
                });
            }
            (None, Some(index)) => self.note(&format!("took a snapshot at index {index}")),
            (None, None) => {}
        }
        step
    }

    /// Pauses unless the last step was busy. Returns whether a signal has asked for a stop.
    fn pause(&self, fetched_bytes: u64) -> bool {
        let pause = if fetched_bytes < BUSY_BYTES { POLL_EVERY } else { Duration::ZERO };
        self.stop.recv_timeout(pause).is_ok()
    }

    fn note(&self, text: &str) {
        let line = format!("{} {text}", format_time(wall_ms()));
        match &self.progress {
            Some(progress) => progress.note(&line),
            None => print_line(&line),
        }
    }
}
