//! From what is on disk to a node that can run: log, heads and store are opened, checked against
//! each other, and mended where they may be.
//!
//! - The log is truth, and says who this node is. Damage in it ends the start.
//! - A head further than the log (a crash between installing a head in the store and in the log)
//!   resets the log to it: all in a head is chosen.
//! - A store that cannot be trusted, or does not fit the log, is rebuilt from the newest head that
//!   verifies, and the log is replayed.

mod early_stop;
mod error;
pub(super) mod switch;

use std::path::Path;
use std::sync::Arc;

use crate::disk::Disk;
use crate::keyspace::{ClusterRecord, Meta, NewerVersion};
use crate::node::apply::Applier;
use crate::node::driver::Start;
use crate::node::environment::Applied;
use crate::node::members_row::members;
use crate::node::snapshot::{HeadDirectory, HeadFileError, HeadInfo};
use crate::node::version_gate::VersionSettings;
use crate::paxos::{
    DurableState, Incarnation, Index, Membership, Recovered, Save, Settings, Value,
};
use crate::planted::{Bug, plants};
use crate::store::{Distrust, Opened, Store, StoreError, StoreOptions, StorePlace};
use crate::transaction_log::{self, Identity, TransactionLog};

pub use self::early_stop::EarlyStop;
pub use self::error::StartError;
pub use self::switch::{CLUSTER_FILE, STAGING, finish_switch};

/// What a node is told about itself.
#[derive(Clone, Debug)]
pub struct NodeSettings {
    /// The members of the cluster.
    pub membership: Arc<Membership>,
    /// The protocol's settings; the incarnation is replaced by the log's.
    pub paxos: Settings,
    /// Sizes of the store.
    pub store: StoreOptions,
    /// The transaction log's.
    pub log: transaction_log::Options,
    /// Bytes of log between heads.
    pub head_every_bytes: u64,
    /// Which cluster version it supports, and when it raises the cluster's.
    pub versions: VersionSettings,
    /// Whether it shall stop while it is opened.
    pub early_stop: EarlyStop,
}

/// A node that is ready to run.
pub struct OpenedNode {
    /// Its log.
    pub log: TransactionLog,
    /// Its heads.
    pub heads: HeadDirectory,
    /// Its store.
    pub store: Store,
    /// The store's writer.
    pub applier: Applier,
    /// Which cluster its data belong to, if they say.
    pub cluster: Option<ClusterRecord>,
    /// For the driver.
    pub start: Start,
}

/// Opens a node in `directory`, which may be empty. `fresh` is the life of a node that has no log
/// yet; `above`, if not 0, a life of this seat that the cluster knows, which a node without a vote
/// must exceed.
///
/// # Errors
/// The node cannot start; the text says what to do.
#[allow(clippy::too_many_arguments)]
pub fn open(
    disk: &Arc<dyn Disk>,
    directory: &Path,
    place: StorePlace,
    settings: NodeSettings,
    fresh: Incarnation,
    above: Incarnation,
    seed: u64,
    now_us: u64,
) -> Result<OpenedNode, StartError> {
    finish_switch(&**disk, directory)?;
    let log_directory = directory.join("log");
    disk.create_directory(&log_directory)
        .map_err(|error| StartError::Io { path: log_directory.clone(), error })?;
    let heads = HeadDirectory::open(
        disk.clone(),
        &directory.join("heads"),
        settings.membership.cluster_name(),
    )?;
    let heads = heads.supporting(settings.versions.highest);
    let newest = heads.newest();
    // A node that kept its heads but lost its log must still live above its earlier lives.
    let seat = usize::from(settings.paxos.node.0);
    let in_head = newest.as_ref().and_then(|head| head.members.get(seat).copied());
    let above_all = above.max(in_head.unwrap_or_default());
    let lives = Lives { fresh, lowest: above_all, above, seed };
    let (mut log, mut found) = open_log(disk, &log_directory, &settings, lives)?;
    let incarnation = found.identity.incarnation;
    let (known, listed) = (found.state.members.len(), settings.membership.count());
    if known > 0 && known != listed {
        let directory = directory.to_path_buf();
        return Err(StartError::OtherMembers { directory, known, listed });
    }

    if let Some(head) = &newest {
        let held = log.reader().position_at(head.position.index);
        if head.position.index > found.last || (held.is_some() && held != Some(head.position)) {
            reset_log(&mut log, &mut found, head, incarnation, &settings.paxos)?;
        }
    }
    let store_options = settings.store.clone();
    let (store, opened) = Store::open(store_options, place)?;
    let applied = match fitting(&opened, &found) {
        true => opened.applied,
        false => rebuild(&store, &opened, &heads, &found, directory, &settings.early_stop)?,
    };
    // Before any other row is read, since a newer one might look damaged. Real damage is handled below.
    if let Ok(found) = ClusterRecord::read_version(&store.read()) {
        let checked = NewerVersion::check(found, settings.versions.highest);
        checked.map_err(|error| StartError::Newer { directory: directory.to_path_buf(), error })?;
    }
    let (applied, (meta, lives, cluster)) = match read_state(&store) {
        Ok(state) => (applied, state),
        Err(StoreError::Damaged(reason)) => {
            let opened = Opened { applied, rebuild_reason: Some(Distrust::Marked(reason)) };
            let applied =
                rebuild(&store, &opened, &heads, &found, directory, &settings.early_stop)?;
            (applied, read_state(&store)?)
        }
        Err(error) => return Err(error.into()),
    };
    let applied = Applied {
        index: Index(applied),
        stamp_ms: meta.clock_ms,
        ahead_ms: meta.ahead_ms,
        earliest_deadline_ms: meta.earliest_deadline_ms(),
        expired_keys: 0,
        expired_fields: 0,
        expiry_us: 0,
        changes: 0,
        cluster: cluster.as_ref().map(|record| (record.identity, record.version)),
        skipped: crate::keyspace::Skipped::read(&store.read())?,
    };
    let chosen = found.chosen.max(applied.index);
    take_over_members(&mut found.state, &lives, incarnation, &settings.paxos);
    let start = Start {
        settings: Settings { incarnation, ..settings.paxos },
        membership: settings.membership,
        recovered: Recovered {
            admissions: admissions(&log, found.chosen, found.last)?,
            state: found.state,
            base: found.base,
            last: found.last,
            chosen,
            runs: found.ballots,
        },
        applied,
        heads: heads.list().iter().map(|head| (head.name, head.size)).collect(),
        head_every_bytes: settings.head_every_bytes,
        versions: settings.versions,
        log_bytes_since_head: match &newest {
            Some(head) if head.position.index >= found.base.index => {
                log.bytes_since(head.position.index.next())
            }
            // No head reaches the log: who lags could not be helped. One is due at once.
            _ if found.base.index > Index(0) => u64::MAX,
            _ => log.bytes_since(Index(1)),
        },
        seed,
        now_us,
    };
    let applier = Applier::new(store.clone(), applied);
    Ok(OpenedNode { log, heads, store, applier, cluster, start })
}

/// What the life of a node without a log is made from.
struct Lives {
    fresh: Incarnation,
    /// It must be above this.
    lowest: Incarnation,
    /// A log of this life or a lower one that never had a vote is of no use any more.
    above: Incarnation,
    seed: u64,
}

fn open_log(
    disk: &Arc<dyn Disk>,
    directory: &Path,
    settings: &NodeSettings,
    Lives { fresh, lowest, above, seed }: Lives,
) -> Result<(TransactionLog, transaction_log::Recovered), StartError> {
    let (cluster_id, node_name) =
        (settings.membership.cluster_name(), &settings.membership.own().name);
    let known = TransactionLog::read_identity(&**disk, directory)?;
    if let Some(identity) = known {
        let (log, found) =
            TransactionLog::open(disk.clone(), directory, &settings.log, cluster_id, node_name)?;
        // A life that never had a vote has promised nobody anything.
        let outlived = identity.incarnation <= above && !found.state.voting;
        if !outlived {
            return Ok((log, found));
        }
        drop(log);
        TransactionLog::wipe(&**disk, directory)?;
    }
    let identity = Identity {
        cluster_id: cluster_id.to_owned(),
        node_name: node_name.clone(),
        incarnation: match plants(Bug::LifeReused) {
            true => Incarnation(1),
            false => life_above(lowest, fresh, seed),
        },
    };
    // Not opened again: that would write as much as creating it.
    let log = TransactionLog::create(disk.clone(), directory, &settings.log, identity)?;
    let found = log.recovered();
    Ok((log, found))
}

/// A life that this seat never had. Usually that is the fresh one, made of the wall clock and chance.
/// With a wall clock that went back it is above those that the others know, and not the very next
/// number: a machine that loses its disk again would take that one again, and with it the votes of a
/// node that is gone.
fn life_above(lowest: Incarnation, fresh: Incarnation, seed: u64) -> Incarnation {
    let beyond = lowest.0.saturating_add(1).saturating_add(seed >> 32);
    if fresh > lowest { fresh } else { Incarnation(beyond) }
}

/// The log starts anew behind a head.
fn reset_log(
    log: &mut TransactionLog,
    found: &mut transaction_log::Recovered,
    head: &HeadInfo,
    incarnation: Incarnation,
    paxos: &Settings,
) -> Result<(), StartError> {
    let position = head.position;
    tracing::warn!(index = %position.index, "the newest head is further than the log: starts there");
    take_over_members(&mut found.state, &head.members, incarnation, paxos);
    log.append(&Save {
        reset_to: Some(position),
        state: Some(found.state.clone()),
        chosen: position.index,
        ..Save::default()
    })?;
    log.sync()?;
    (found.base, found.last, found.chosen) = (position, position.index, position.index);
    found.ballots.clear();
    Ok(())
}

/// What the store says about itself.
fn read_state(
    store: &Store,
) -> Result<(Meta, Vec<Incarnation>, Option<ClusterRecord>), StoreError> {
    let rows = store.read();
    let lives = members(&rows)?.into_iter().map(Incarnation).collect();
    Ok((Meta::read(&rows)?, lives, ClusterRecord::read(&rows)?))
}

/// Store and head may reflect admissions of which the log has not kept that they are chosen.
fn take_over_members(
    state: &mut DurableState,
    lives: &[Incarnation],
    incarnation: Incarnation,
    paxos: &Settings,
) {
    for (known, life) in state.members.iter_mut().zip(lives) {
        *known = (*known).max(*life);
    }
    if state.members.is_empty() && !lives.is_empty() {
        state.members = lives.to_vec();
        // The log is gone, and with it how long a lease an earlier life may have granted.
        state.lease_bound_us = state.lease_bound_us.max(paxos.lease_us);
    }
    state.voting |= lives.get(usize::from(paxos.node.0)) == Some(&incarnation);
}

/// The store is at an index from which the log can be replayed.
fn fitting(opened: &Opened, found: &transaction_log::Recovered) -> bool {
    opened.rebuild_reason.is_none()
        && opened.applied >= found.base.index.0
        && opened.applied <= found.last.0
}

fn rebuild(
    store: &Store,
    opened: &Opened,
    heads: &HeadDirectory,
    found: &transaction_log::Recovered,
    directory: &Path,
    early_stop: &EarlyStop,
) -> Result<u64, StartError> {
    let reason = match &opened.rebuild_reason {
        Some(reason) => reason.to_string(),
        None => format!("it is at entry {}, the log holds others", opened.applied),
    };
    // The older head serves as well, if the newest is damaged.
    for head in heads.list().iter().rev().filter(|head| head.position.index >= found.base.index) {
        match heads.verify(head.name) {
            Ok(()) => {
                tracing::warn!(reason, head = %head.position.index, "rebuilds the store");
                let stops = || early_stop.is_asked();
                let load = || heads.load_unless_stopped(head.name, store, &stops);
                return match early_stop.lay_down_at_stop(load) {
                    Err(HeadFileError::Stopped) => Err(StartError::Stopped),
                    Ok(()) if early_stop.is_asked() => Err(StartError::Stopped),
                    loaded => Ok(loaded.map(|()| head.position.index.0)?),
                };
            }
            Err(error) => tracing::error!(%error, "a head is damaged"),
        }
    }
    if found.base.index > Index(0) {
        return Err(StartError::NoHead {
            directory: directory.to_path_buf(),
            base: found.base.index,
        });
    }
    if opened.applied > 0 || (opened.rebuild_reason.is_some() && found.last > Index(0)) {
        tracing::warn!(reason, "rebuilds the store from the whole log");
    }
    store.reset_to_rows(0, std::iter::empty())?;
    Ok(0)
}

/// Admissions that the log does not know to be chosen; those before are in the state's members.
fn admissions(
    log: &TransactionLog,
    chosen: Index,
    last: Index,
) -> Result<Vec<(Index, crate::paxos::NodeId, Incarnation)>, StartError> {
    let (reader, mut from, mut found) = (log.reader(), chosen.next(), Vec::new());
    while from <= last {
        let entries = reader.read(from, last, 1 << 20)?;
        for entry in &entries {
            if let Value::Admit { node, incarnation } = entry.value {
                found.push((entry.index, node, incarnation));
            }
        }
        from = entries.last().map_or(last, |entry| entry.index).next();
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The simulator found it: with a wall clock that had gone back, a machine that lost its disk
    /// twice took the number above the one known both times, and was taken for the node it had been.
    #[test]
    fn a_life_is_not_had_twice() {
        let known = Incarnation(1 << 60);
        let lives = [1, 2].map(|start| life_above(known, Incarnation(5), start << 40));
        assert!(lives[0] > known && lives[1] > known && lives[0] != lives[1]);
        assert_eq!(life_above(known, Incarnation(1 << 61), 7), Incarnation(1 << 61));
    }
}
