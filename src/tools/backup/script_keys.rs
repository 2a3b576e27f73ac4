//! Finds the keys that scripts have changed without declaring them. The log has only the calls, so
//! they must run again on the data of their time.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use anyhow::anyhow;
use bytes::Bytes;

use super::history::{PositionedWrite, VisitPositions};
use super::{Backup, BackupError, BackupState, Filter, Replay, Until};
use crate::command::apply::trace_batch;
use crate::command::users::UserTable;
use crate::import::scratch::Scratch;
use crate::keyspace::{CLUSTER_VERSION, NewerVersion};
use crate::node::disaster_recovery::apply_offline;
use crate::node::{Applier, panics};
use crate::paxos::{Entry, Index, Value};
use crate::store::Store;

impl Backup {
    /// Visits the logged writes that match `filter`. If `replay` gives a spool directory and its memory, a
    /// script also matches by the keys that it has changed: from the first script for which that matters,
    /// the backup is replayed there.
    ///
    /// If the replay fails, the list goes on with the declared keys, and the cause is returned.
    pub fn history_with_positions(
        &self,
        filter: &Filter,
        replay: Option<(&Path, u64)>,
        visit: VisitPositions,
    ) -> Result<Option<anyhow::Error>, BackupError> {
        let Some((spool_dir, memory_bytes)) = replay else {
            return self.amended_history(filter, &mut |_, _| (), visit).map(|()| None);
        };
        let (mut running, mut failure) = (None::<Running>, None);
        let mut follow = |entry: &Entry, writes: &mut [PositionedWrite]| {
            // The backup may have a gap.
            running.take_if(|it| it.applier.applied().index.next() != entry.index);
            if running.is_none() && writes.iter().any(|(_, it)| filter.depends_on_effects(it)) {
                running = Some(Running::before(entry.index, self, spool_dir, memory_bytes)?);
            }
            running.as_mut().map_or(Ok(()), |it| it.apply(entry, writes, filter))
        };
        let mut amend = |entry: &Entry, writes: &mut [PositionedWrite]| {
            if failure.is_none() {
                failure = follow(entry, writes).err();
            }
        };
        self.amended_history(filter, &mut amend, visit)?;
        Ok(failure)
    }
}

/// A replay that follows the listed entries. The store is closed before its directory is removed.
struct Running {
    applier: Applier,
    state: BackupState,
    _scratch: Scratch,
}

impl Running {
    fn before(
        index: Index,
        backup: &Backup,
        spool_dir: &Path,
        memory_bytes: u64,
    ) -> anyhow::Result<Running> {
        let until = Some(Until::Index(Index(index.0 - 1)));
        let replay = Replay { until, skips_failed_commands: false, memory_bytes };
        let scratch = Scratch::create_in(spool_dir)?;
        let state = BackupState::replay_once(backup, replay, &scratch.join("store"))?;
        let users = Arc::new(UserTable::read(&state.replayed.store.read())?);
        let applier = Applier::new(state.replayed.store.clone(), state.replayed.applied, users);
        Ok(Running { applier, state, _scratch: scratch })
    }

    fn apply(
        &mut self,
        entry: &Entry,
        writes: &mut [PositionedWrite],
        filter: &Filter,
    ) -> anyhow::Result<()> {
        let (store, index) = (&self.state.replayed.store, entry.index);
        if let Value::Batch(batch) = &entry.value {
            panics::contain(|| add_undeclared_keys(writes, filter, batch, store))
                .map_err(|_| anyhow!("a command of entry {index} panics"))??;
        }
        apply_offline(&mut self.applier, store, entry.clone(), index)?;
        let version = self.applier.applied().cluster.map_or(0, |(_, version)| version);
        Ok(NewerVersion::check(version, CLUSTER_VERSION)?)
    }
}

/// Adds the changed keys that match `filter` to each script that would not match it otherwise. `writes`
/// are those of `batch`, which `store` would apply next.
pub(super) fn add_undeclared_keys(
    writes: &mut [PositionedWrite],
    filter: &Filter,
    batch: &Bytes,
    store: &Store,
) -> anyhow::Result<()> {
    let mut scripts: Vec<_> =
        writes.iter_mut().filter(|(_, it)| filter.depends_on_effects(it)).collect();
    if scripts.is_empty() {
        return Ok(());
    }
    let splits = scripts.iter().any(|(_, write)| write.is_in_transaction);
    let mut users = Arc::new(UserTable::read(&store.read())?);
    trace_batch(batch, store, &mut users, splits, &mut |position, difference| {
        let Ok(found) = scripts.binary_search_by_key(&position, |it| it.0) else { return Ok(()) };
        let mut names = BTreeSet::new();
        difference.each_key(&mut |key| {
            if !key.is_feed && filter.matches_key(key.name) {
                names.insert(Bytes::copy_from_slice(key.name));
            }
            anyhow::Ok(())
        })?;
        scripts[found].1.keys.extend(names);
        Ok(())
    })
}
