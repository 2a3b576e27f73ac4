//! `arakoon restore-keys --undo`: sets back exactly the keys that some writes have changed.
//!
//! 1. `tracer` replays the log from the first of the writes on. It saves each key in the `ledger` as it
//!    was before a selected write first changed it, and notes whether another write has changed it since.
//! 2. [`WriteUndo::survey`] compares the keys' versions in the cluster with those that the writes have
//!    left, which reveals the writes after the replay.
//! 3. `writer` changes the announced keys in transactions that assert those versions.
//!
//! Beyond the two temporary stores, memory grows by one byte for each key.

mod ledger;
mod tracer;
mod writer;
mod writes;

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::path::Path;

use anyhow::{Context, ensure};
use bytes::Bytes;
use resp::Reply;

use self::ledger::{Ledger, LedgerWriter, Recorded};
use self::tracer::Tracer;
pub use self::writes::{IndexRange, Writes};
use super::definitions::{self, Names};
use super::selection::Unmatched;
use super::{Answer, ClusterClock, Options, Pipeline, refused};
use crate::backup::manifest::Chain;
use crate::backup::{Backup, BackupError, BackupState, Replay, Until};
use crate::client::Master;
use crate::import::scratch::Scratch;
use crate::keyspace::Version;
use crate::paxos::Index;
use crate::rdb::load::describe_key;
use crate::terminal::progress::{Progress, Unit};

/// What an undo does with a key that the writes have changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Action {
    /// The key is missing, and gets its old value.
    Create,
    /// The key exists, and gets its old value.
    Replace,
    /// The key did not exist before, or its old value has expired since.
    Delete,
    /// Others have written the key since, so it stays as it is.
    Leave,
    /// The key is missing, and its old value has expired since.
    Expired,
}

/// A key as a survey lists it.
pub struct Finding {
    /// The key's database.
    pub db: u8,
    /// The key's name.
    pub name: Bytes,
    /// What becomes of it.
    pub action: Action,
    /// The type and the expiry time, or 0, of the old value, unless there is none or it has expired.
    pub old_value: Option<(&'static str, u64)>,
}

/// What an undo would do.
#[derive(Default)]
pub struct Plan {
    /// The number of keys for each database and action.
    pub databases: BTreeMap<u8, BTreeMap<Action, u64>>,
    /// What the operator should know before the undo.
    pub warnings: Vec<String>,
    /// How each key of the ledger is changed, if at all.
    announced: Vec<Option<Action>>,
}

impl Plan {
    /// Returns the number of keys that would be written or deleted.
    pub fn changes(&self) -> u64 {
        self.announced.iter().flatten().count() as u64
    }
}

/// The effects of some writes, which can be undone.
pub struct WriteUndo {
    ledger: Ledger,
    options: Options,
    /// The number of selected writes.
    selected: u64,
    /// The streams of the cluster's feeds.
    feeds: Names,
    warnings: Vec<String>,
    /// It is the last field, so that it is removed after the ledger is closed.
    _scratch: Scratch,
}

impl WriteUndo {
    /// Finds what `writes` have changed, in a temporary directory below `spool_dir`. `master` must
    /// belong to the cluster of `backup`. The writes determine `replay.until`.
    pub fn trace(
        backup: &mut Backup,
        master: &mut Master,
        writes: &Writes,
        replay: Replay,
        spool_dir: &Path,
        options: Options,
    ) -> anyhow::Result<WriteUndo> {
        let span = writes.span().context("no write is selected")?;
        chain_of(backup, span)?;
        let (until, ledger_bytes) =
            (Some(Until::Index(Index(span.first - 1))), replay.memory_bytes / 3);
        backup.prepare_replay(until)?;
        let scratch = Scratch::create_in(spool_dir)?;
        let replay = Replay { until, memory_bytes: replay.memory_bytes - ledger_bytes, ..replay };
        let state = BackupState::replay(backup, replay, &scratch.join("store"))?;
        let ledger = LedgerWriter::create(&scratch.join("ledger"), ledger_bytes)?;
        let mut tracer = Tracer::new(&state.replayed, writes, &options.selection, ledger)?;
        let (chain, mut traced) = (chain_of(backup, span)?, Ok(()));
        tracer.progress.set_total(chain.last_index + 1 - span.first);
        backup.read_log(chain, span.first - 1, &mut |entry| {
            traced = tracer.apply(entry);
            let has_no_key = tracer.reached().0 >= span.last && tracer.ledger.keys == 0;
            let ends = traced.is_err() || has_no_key;
            Ok(if ends { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
        })?;
        traced?;
        ensure!(
            tracer.selected > 0,
            "no write matches; `arakoon history` prints the right options"
        );
        let mut warnings = Vec::new();
        tracer.progress.set_total(0);
        if tracer.ledger.keys > 0
            && let Some(reason) = tracer.catch_up(master)?
        {
            warnings.push(format!(
                "cannot read the cluster's writes after index {} ({}), so a key that was created and \
                 deleted again since then counts as untouched",
                tracer.reached(),
                reason.replace(char::is_control, " ")
            ));
        }
        if tracer.applier.applied().skipped.is_some() && !replay.skips_failed_commands {
            return Err(BackupError::Skipped(tracer.reached()).into());
        }
        if let Some((db, name)) = &tracer.omitted {
            warnings.push(format!(
                "this undoes the writes only in part, because they have also changed keys that are not \
                 selected, such as the {}; leave out --match and --db to set back all of them",
                describe_key((*db).into(), name)
            ));
        }
        warnings.extend(tracer.feeds.iter().map(|(db, it)| definitions::describe_feed(*db, it)));
        warnings.extend(definitions::missing_indexes(master, &tracer.indexes)?);
        let feeds = definitions::feed_streams(master, &state.replayed.store.freeze())?;
        let (selected, ledger) = (tracer.selected, tracer.ledger.finish()?);
        Ok(WriteUndo { ledger, options, selected, feeds, warnings, _scratch: scratch })
    }

    /// Returns the number of selected writes, and of the keys that they have changed.
    pub fn size(&self) -> (u64, u64) {
        (self.selected, self.ledger.keys)
    }

    /// Finds out what the undo would do, and changes nothing. It passes the keys to `show`, some at a time.
    pub fn survey(
        &self,
        master: &mut Master,
        show: &mut dyn FnMut(&[Finding]) -> anyhow::Result<()>,
    ) -> anyhow::Result<Plan> {
        let Options { selection, replaces, renews_ttls } = &self.options;
        let mut plan = Plan { warnings: self.warnings.clone(), ..Plan::default() };
        let (clock, mut unmatched) = (ClusterClock::read(master)?, Unmatched::of(selection));
        let progress = Progress::start("comparing", Unit::Items("keys"), Some(self.ledger.keys));
        let (mut overwritten, mut expired) = (0, 0);
        self.ledger.each_batch(&mut |db, keys| {
            let (versions, mut findings) = (versions_of(master, db, keys.iter())?, Vec::new());
            progress.add(keys.len() as u64);
            for (key, version) in keys.into_iter().zip(versions) {
                unmatched.note(&key.name);
                let now_ms = clock.now_ms();
                let old_value = self.ledger.with_old_value(&key, now_ms, *renews_ttls, |it| {
                    Ok((it.header.kind.name(), it.deadline_ms()))
                })?;
                let is_written = key.record.is_written_since(version, now_ms);
                let action = match (old_value.is_some(), version != Version::ABSENT) {
                    (false, false) => key.record.had_value().then_some(Action::Expired),
                    _ if self.feeds.contains(&(db, key.name.clone())) => {
                        plan.warnings.push(definitions::describe_feed(db, &key.name));
                        None
                    }
                    _ if is_written && !replaces => Some(Action::Leave),
                    (true, false) => Some(Action::Create),
                    (true, true) => Some(Action::Replace),
                    (false, true) => Some(Action::Delete),
                };
                let is_change = !matches!(action, None | Some(Action::Leave | Action::Expired));
                plan.announced.push(action.filter(|_| is_change));
                let Some(action) = action else { continue };
                overwritten += u64::from(is_change && is_written);
                expired += u64::from(action == Action::Delete && key.record.had_value());
                *plan.databases.entry(db).or_default().entry(action).or_default() += 1;
                findings.push(Finding { db, name: key.name, action, old_value });
            }
            progress.suspend(|| show(&findings))
        })?;
        plan.warnings.extend(unmatched.warnings());
        for (count, what) in [
            (overwritten, "--replace discards the later writes of others"),
            (expired, "without --renew-ttls, a key is deleted if its old value has expired since"),
        ] {
            let keys = Unit::Items("keys").amount(count);
            plan.warnings.extend((count > 0).then(|| format!("{what}; that affects {keys}")));
        }
        Ok(plan)
    }
}

/// Returns the chain that has these entries and the state before them.
fn chain_of(backup: &Backup, span: IndexRange) -> anyhow::Result<&Chain> {
    let covers = |chain: &&Chain| {
        chain
            .coverage()
            .is_some_and(|it| it.from.index.0 < span.first && span.last <= it.to.index.0)
    };
    backup.manifest.chains.iter().rfind(covers).with_context(|| {
        let ranges = backup.describe_coverage();
        format!("no range of the backup has all writes of --undo {span}; it covers {ranges}")
    })
}

/// Returns the versions that `keys` have in the cluster.
fn versions_of<'k>(
    master: &mut Master,
    db: u8,
    keys: impl Iterator<Item = &'k Recorded>,
) -> anyhow::Result<Vec<Version>> {
    let mut pipeline = Pipeline::new();
    keys.for_each(|key| pipeline.push(db, vec!["AK.VERSION".into(), key.name.clone()], &key.name));
    let parse = |reply: &Reply| {
        let Reply::Bulk(text) = reply else { return None };
        let (index, position) = str::from_utf8(text).ok()?.split_once('-')?;
        Some(Version { index: index.parse().ok()?, position: position.parse().ok()? })
    };
    let version = |Answer { subject, reply, .. }: Answer<&Bytes>| match reply {
        Reply::Error(text) => Err(refused(db, subject, &text)),
        reply => parse(&reply).context("the reply to AK.VERSION is malformed"),
    };
    pipeline.send(master)?.into_iter().map(version).collect()
}
