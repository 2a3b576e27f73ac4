//! `arakoon recover`: a new cluster from what one node has left, for the day when a majority is lost for
//! good.
//!
//! The old directory is not changed. Beside it a new one is made, with the whole state as a head and a log
//! that begins behind it, under another identity; then the two change names. The new cluster is founded
//! like any other, when all its nodes run: those that are empty fetch the head first. Nodes of the old
//! cluster are refused by their identity.

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail};

use super::info::Report;
use super::serve::{self, Belonging, ServeOptions};
use super::{RecoverArgs, print};
use crate::config::Config;
use crate::disk::{Disk, RealDisk};
use crate::keyspace::{CLUSTER_VERSION, ClusterRecord, Identity};
use crate::node::applier::forget_members;
use crate::node::environment::ApplyJob;
use crate::node::heads::HeadDirectory;
use crate::node::recovery::OpenedNode;
use crate::node::{Frozen, clock};
use crate::paxos::{Ballot, DurableState, Incarnation, Index, Position, Save};
use crate::transaction_log::{self, Identity as LogIdentity, TransactionLog};

/// What another node may take to say whether the cluster lives.
const ANSWER_WITHIN: Duration = Duration::from_secs(1);
/// Bytes of entries read at a time.
const READ_BYTES: usize = 8 << 20;

/// Says what would be lost, and with `--yes` does it.
pub fn run(args: &RecoverArgs) -> anyhow::Result<ExitCode> {
    let config = Config::load(&args.config)?;
    let options = serve::options_of(config, &args.node, &args.config)?;
    let dir = options.config.node(options.seat).dir.clone();
    refuse_if_it_lives(&options)?;
    let lock = serve::lock(&dir)?;
    let mut opened = serve::open_as_it_was(&options)?;
    let last = opened.log.last();
    if last.index == Index(0) {
        bail!("{}: no data is here to go on with", dir.display());
    }
    apply_all(&mut opened, last.index)?;
    let applied = opened.applier.applied();
    let written = humantime::format_rfc3339_seconds(
        std::time::UNIX_EPOCH + Duration::from_millis(applied.stamp_ms),
    );
    let names: Vec<&str> = options.config.nodes.iter().map(|node| &*node.name).collect();
    let (names, name) = (names.join(", "), &args.node);
    print(&format!(
        "{name} has {last} entries of the log; the last update is of {written}.\n\
         Lost is whatever the nodes that are gone have acknowledged and {name} had not got: nothing, if \
         {name} was up to date. If another node is left, recover the one with the higher number.\n",
        last = last.index,
    ))?;
    if !args.yes {
        print(&format!(
            "Nothing was changed. With --yes this becomes the start of a new cluster of {names}, which \
             nodes of the old one cannot join with their data.\n"
        ))?;
        return Ok(ExitCode::FAILURE);
    }
    let fresh = sibling(&dir, "recovered");
    let kept = sibling(&dir, "before-recovery");
    if kept.exists() {
        bail!("{} is there from an earlier recovery; move it away first", kept.display());
    }
    if fresh.exists() {
        std::fs::remove_dir_all(&fresh)
            .with_context(|| format!("cannot remove {}", fresh.display()))?;
    }
    write_new(&options, &opened, last, &fresh)?;
    drop(opened);
    change_names(&dir, &fresh, &kept)?;
    drop(lock);
    print(&format!(
        "{name} is the start of a new cluster of {names}. The old data is kept in {}.\n\
         Now start {name}, and the others with empty directories: they fetch all from it, and the cluster \
         serves once all of them run.\n",
        kept.display()
    ))?;
    Ok(ExitCode::SUCCESS)
}

/// A cluster that has a master needs no recovery, and would go on beside the new one.
fn refuse_if_it_lives(options: &ServeOptions) -> anyhow::Result<()> {
    for node in &options.config.nodes {
        if let Ok(report) = Report::ask(node.advertised(), ANSWER_WITHIN)
            && report.is_master()
        {
            bail!(
                "{} is the master of a cluster that lives: there is nothing to recover",
                node.name
            );
        }
    }
    Ok(())
}

/// Also what is not known to be chosen: the nodes that are gone may have acknowledged it.
fn apply_all(opened: &mut OpenedNode, last: Index) -> anyhow::Result<()> {
    let reader = opened.log.reader();
    while opened.applier.applied().index < last {
        let from = opened.applier.applied().index.next();
        let entries = reader.read(from, last, READ_BYTES)?;
        let entries = entries.into_iter().map(|entry| (entry, Vec::new())).collect();
        // The states that heads were asked of are passed by.
        drop(opened.applier.apply(ApplyJob { entries })?);
    }
    Ok(())
}

fn write_new(
    options: &ServeOptions,
    opened: &OpenedNode,
    last: Position,
    directory: &Path,
) -> anyhow::Result<()> {
    let disk: Arc<dyn Disk> = Arc::new(RealDisk);
    let (config, node) = (&options.config, options.config.node(options.seat));
    let mut random = fastrand::Rng::new();
    let life = Incarnation(clock::wall_ms() << 20 | random.u64(..1 << 20));
    let record = ClusterRecord {
        version: CLUSTER_VERSION,
        identity: Identity(random.u128(..)),
        members: config.nodes.iter().map(|node| node.name.clone()).collect(),
    };
    // Above all that was promised: rounds count on from here.
    let round = opened.log.state().promised.round.max(last.ballot.round) + 1;
    let ballot = Ballot { round, node: options.seat, incarnation: life };
    let position = Position { index: last.index.next(), ballot };

    let mut rows = opened.store.entry();
    record.write(&mut rows);
    forget_members(&mut rows);
    rows.commit(position.index.0);
    let applied = opened.applier.applied();
    let frozen = Frozen {
        position,
        stamp_ms: applied.stamp_ms,
        changes: applied.changes,
        view: opened.store.freeze(),
    };
    disk.create_directory(directory)
        .with_context(|| format!("cannot create {}", directory.display()))?;
    let heads = HeadDirectory::open(disk.clone(), &directory.join("heads"), &config.cluster.id)?;
    heads.write(&frozen, |_| Ok(()))?;
    let identity = LogIdentity {
        cluster_id: config.cluster.id.clone(),
        node_name: node.name.clone(),
        incarnation: life,
    };
    let sizes = transaction_log::Options::with_segment_bytes(config.cluster.log_segment_bytes);
    let mut log = TransactionLog::create(disk, &directory.join("log"), &sizes, identity)?;
    log.append(&Save {
        reset_to: Some(position),
        state: Some(DurableState { promised: ballot, ..DurableState::default() }),
        chosen: position.index,
        ..Save::default()
    })?;
    log.sync()?;
    Belonging::from(&record).write(directory)?;
    Ok(())
}

fn sibling(directory: &Path, suffix: &str) -> PathBuf {
    let mut name = directory.file_name().unwrap_or_default().to_os_string();
    name.push(format!(".{suffix}"));
    directory.with_file_name(name)
}

fn change_names(directory: &Path, fresh: &Path, kept: &Path) -> anyhow::Result<()> {
    for (from, to) in [(directory, kept), (fresh, directory)] {
        std::fs::rename(from, to)
            .with_context(|| format!("cannot rename {} to {}", from.display(), to.display()))?;
    }
    let parent = directory.parent().filter(|parent| !parent.as_os_str().is_empty());
    RealDisk.sync_directory(parent.unwrap_or(Path::new("."))).context("cannot sync the new names")
}
