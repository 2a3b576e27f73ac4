//! Runs commands on a private store, with the code that applies them on a node. That shows what the
//! cluster would refuse, without changing it.

use std::path::Path;

use anyhow::{Context, bail};
use bytes::{Bytes, BytesMut};
use resp::Reply;

use super::group::Group;
use super::scratch::Scratch;
use crate::command::apply::{Ending, Mode, Replies, apply_batch_as};
use crate::command::batch::{encode_command, seal};
use crate::keyspace::{CLUSTER_VERSION, DATABASES_MAX};
use crate::store::{
    EngineChoice, EntryRows, FlushProgress, RealFile, Store, StoreLocation, StoreOptions,
};

/// The time at which every command runs. It is fixed, so that every run has the same results.
const STAMP_MS: u64 = 1;
const CACHE_BYTES: u64 = 16 << 20;
const MEMTABLES_BYTES: usize = 128 << 20;

/// A store that stays empty.
pub(super) struct EmptyStore(Store);

impl EmptyStore {
    pub fn open() -> anyhow::Result<EmptyStore> {
        Ok(EmptyStore(Store::open(StoreOptions::with_cache(0), StoreLocation::in_memory())?.0))
    }

    /// Returns the reply of a command and whether it has hit a limit. Its changes are discarded.
    pub fn reply_to(&self, args: &[Bytes]) -> anyhow::Result<(Reply, bool)> {
        let (reply, has_hit_limit, _) = apply(&self.0, args)?;
        Ok((reply, has_hit_limit))
    }
}

/// An import into a temporary store on disk.
pub(super) struct TrialImport {
    store: Store,
    groups: u64,
    /// The store's directory. It is the last field, so that it is removed after the store is closed.
    _scratch: Scratch,
}

impl TrialImport {
    /// Begins the import, with its files in a new directory below `dir`.
    pub fn begin(dir: &Path) -> anyhow::Result<TrialImport> {
        let scratch = Scratch::create_in(dir)?;
        let location = StoreLocation {
            engine: EngineChoice::fjall(scratch.join("store"), CACHE_BYTES),
            journal: Box::new(RealFile::new(scratch.join("store.journal"))),
            ..StoreLocation::in_memory()
        };
        let options = StoreOptions::with_cache(CACHE_BYTES).with_memtables_at_most(MEMTABLES_BYTES);
        let trial =
            TrialImport { store: Store::open(options, location)?.0, groups: 0, _scratch: scratch };
        let databases = DATABASES_MAX.to_string().into();
        trial.commit(&["CONFIG".into(), "SET".into(), "databases".into(), databases])?;
        trial.commit(&["AK.IMPORT", "BEGIN", "1", "trial"].map(Bytes::from))?;
        Ok(trial)
    }

    /// Applies a group, or fails with the error that the cluster would reply.
    pub fn apply(&mut self, group: &Group) -> anyhow::Result<()> {
        let number = |number: u64| Bytes::from(number.to_string());
        let mut args = Vec::from(["AK.IMPORT", "APPLY", "1"].map(Bytes::from));
        args.extend([self.groups, self.groups + 1].map(number));
        args.extend(["file", "", "0", "0"].map(Bytes::from));
        for (database, command) in group.commands() {
            args.extend([database.into(), command.len() as u64].map(number));
            args.extend_from_slice(command);
        }
        self.groups += 1;
        self.commit(&args)
    }

    fn commit(&self, args: &[Bytes]) -> anyhow::Result<()> {
        let (reply, _, rows) = apply(&self.store, args)?;
        if let Reply::Error(text) = reply {
            bail!("the cluster would reply: {}", text.replace(char::is_control, " "));
        }
        let index = self.store.applied() + 1;
        rows.commit(index);
        while self.store.frozen_memtables() > 0 {
            match self.store.flush_step(&|| index)? {
                FlushProgress::DiskFull => {
                    bail!("the disk is full; pass another directory with --spool-dir")
                }
                step if step.worked() => {}
                _ => break,
            }
        }
        Ok(())
    }
}

/// Applies a command as the next log entry. Returns its reply, whether it was rolled back, and its
/// uncommitted changes.
fn apply(store: &Store, args: &[Bytes]) -> anyhow::Result<(Reply, bool, EntryRows)> {
    let mut item = BytesMut::new();
    encode_command(&mut item, 0, args);
    let (index, batch) = (store.applied() + 1, seal(STAMP_MS, 0, 1, &[item]));
    let mut rows = store.entry();
    let mode = Mode { cluster_version: CLUSTER_VERSION, ..Mode::read(&rows, Replies::Wanted)? };
    let mut effects = apply_batch_as(index, &batch, &mut rows, mode)?;
    match effects.outcomes.pop().map(|outcome| outcome.ending) {
        Some(Ending::Applied(reply)) => Ok((reply, false, rows)),
        ending => {
            Ok((ending.and_then(Ending::into_reply).context("a command has no reply")?, true, rows))
        }
    }
}
