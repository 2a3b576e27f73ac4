//! Replays the log from the first selected write on, and records what each write changes.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow};
use bytes::Bytes;
use resp::Reply;

use super::ledger::LedgerWriter;
use super::writes::Writes;
use crate::backup::Replayed;
use crate::backup::replay::undecodable;
use crate::backup::restore_keys::Selection;
use crate::backup::restore_keys::definitions::Names;
use crate::backup::script_keys::add_undeclared_keys;
use crate::client::Master;
use crate::command::apply::trace_batch;
use crate::command::logged_writes::{WritePosition, positioned_writes_of};
use crate::command::users::UserTable;
use crate::keyspace::{CLUSTER_VERSION, Difference, NewerVersion};
use crate::node::backup::records::Records;
use crate::node::backup::{Request, SourceStatus, protocol};
use crate::node::disaster_recovery::apply_offline;
use crate::node::{Applier, panics};
use crate::paxos::{Entry, Index, Value};
use crate::store::Store;
use crate::terminal::progress::{Progress, Unit};

/// How long a node may take to serve an entry that it knows to be chosen.
const ENTRY_PATIENCE: Duration = Duration::from_secs(10);

pub(super) struct Tracer<'a> {
    writes: &'a Writes,
    selection: &'a Selection,
    store: Store,
    users: Arc<UserTable>,
    pub applier: Applier,
    pub progress: Progress,
    pub ledger: LedgerWriter,
    /// The number of selected writes.
    pub selected: u64,
    /// The first key that they have changed outside of the selection, with its database.
    pub omitted: Option<(u8, Bytes)>,
    /// The streams of feeds that they have changed.
    pub feeds: Names,
    /// The indexes that they have dropped.
    pub indexes: Names,
}

impl<'a> Tracer<'a> {
    pub fn new(
        start: &Replayed,
        writes: &'a Writes,
        selection: &'a Selection,
        ledger: LedgerWriter,
    ) -> anyhow::Result<Tracer<'a>> {
        let users = Arc::new(UserTable::read(&start.store.read())?);
        Ok(Tracer {
            writes,
            selection,
            store: start.store.clone(),
            applier: Applier::new(start.store.clone(), start.applied, users.clone()),
            users,
            progress: Progress::start("tracing the writes", Unit::Items("entries"), None),
            ledger,
            selected: 0,
            omitted: None,
            feeds: Names::new(),
            indexes: Names::new(),
        })
    }

    /// Returns the index of the last applied entry.
    pub fn reached(&self) -> Index {
        self.applier.applied().index
    }

    /// Traces the next entry, and then applies it as a node does.
    pub fn apply(&mut self, entry: Entry) -> anyhow::Result<()> {
        let index = entry.index;
        if let Value::Batch(batch) = &entry.value {
            panics::contain(|| self.trace(index, batch)).map_err(|_| {
                anyhow!(
                    "a command of entry {index} panics; select the keys with --until and --match"
                )
            })??;
        }
        apply_offline(&mut self.applier, &self.store, entry, index)?;
        let version = self.applier.applied().cluster.map_or(0, |(_, version)| version);
        self.progress.add(1);
        Ok(NewerVersion::check(version, CLUSTER_VERSION)?)
    }

    fn trace(&mut self, index: Index, batch: &Bytes) -> anyhow::Result<()> {
        let mut selected = Vec::new();
        if self.writes.includes(index.0) {
            selected = positioned_writes_of(batch).map_err(|error| undecodable(index, error))?;
            add_undeclared_keys(&mut selected, &self.writes.filter, batch, &self.store)?;
            selected.retain(|(_, write)| self.writes.filter.matches(write));
            self.selected += selected.len() as u64;
        }
        let splits = selected.iter().any(|(_, write)| write.is_in_transaction);
        let mut visit = |position: WritePosition, difference: &Difference| {
            let is_selected = selected.binary_search_by_key(&position, |(it, _)| *it).is_ok();
            if is_selected {
                let lost = difference.lost_indexes()?.into_iter();
                self.indexes.extend(lost.filter(|(db, _)| self.selection.has_database(*db)));
            }
            difference.each_key(&mut |key| {
                if !self.selection.contains(key.db, key.name) {
                    if is_selected && !key.is_feed && self.omitted.is_none() {
                        self.omitted = Some((key.db, Bytes::copy_from_slice(key.name)));
                    }
                    return Ok(());
                }
                if is_selected && key.is_feed {
                    self.feeds.insert((key.db, Bytes::copy_from_slice(key.name)));
                }
                let before = self.ledger.keys;
                self.ledger.record(&key, is_selected && !key.is_feed)?;
                if self.ledger.keys != before && self.ledger.keys.is_multiple_of(1000) {
                    self.progress.set_detail(format!("({} keys)", self.ledger.keys));
                }
                anyhow::Ok(())
            })
        };
        trace_batch(batch, &self.store, &mut self.users, splits, &mut visit)
    }

    /// Continues with the cluster's log, up to its present end. Returns the reason if it cannot.
    pub fn catch_up(&mut self, master: &mut Master) -> anyhow::Result<Option<String>> {
        let malformed = "the reply to AK.BACKUP is malformed";
        let end = match master.call(&Request::Status.command())? {
            Reply::Error(text) => return Ok(Some(text.into_owned())),
            reply => SourceStatus::decode(&reply).context(malformed)?.chosen,
        };
        let mut served_at = Instant::now();
        while self.reached() < end {
            let bytes = match master.call(&Request::Log(self.reached()).command())? {
                Reply::Error(text) => return Ok(Some(text.into_owned())),
                Reply::Null => return Ok(Some("the node has compacted them".to_owned())),
                reply => protocol::decode_log(&reply).context(malformed)?.1,
            };
            let mut records = Records::new(&bytes[..], bytes.len() as u64, self.reached().next());
            while let Some(entry) = records.next_entry().context(malformed)? {
                self.apply(entry)?;
                served_at = Instant::now();
            }
            if served_at.elapsed() > ENTRY_PATIENCE {
                return Ok(Some("the node does not serve them".to_owned()));
            } else if bytes.is_empty() {
                std::thread::sleep(Duration::from_millis(20));
            }
        }
        Ok(None)
    }
}
