//! Applies an entry of the log to the keyspace.
//!
//! The result depends only on the entry and the rows, so it is the same on every node. An error from a command is an
//! ordinary reply. `item.rs` runs one command or transaction, and `version_1.rs` does so for older cluster versions.
//!
//! An entry keeps all its changes and replies in memory until it ends. Once its items have used the entry's budget,
//! the remaining items are deferred: they are not run, and the master proposes them again (`node/deferred.rs`). So
//! memory is bounded, and no item fails because of another.

mod item;
mod version_1;

use std::cell::Cell;

use bytes::Bytes;
use resp::Reply;

use self::version_1::SharedBudget;
use super::admission::{Admitted, Origin, Reason, Resolved, admit};
use super::batch::{Batch, BatchError, Call, Item, LEVEL_BOUNDED, Watch};
use super::limits::{ENTRY_BYTES_MAX, ENTRY_STEPS_MAX};
use super::outcome::{HALF_DONE, NOT_COUNTED};
use super::scripting::LuaCall;
use super::spec::Spec;

use crate::keyspace::{
    Changed, ClusterRecord, EventClasses, Filled, Keyspace, Published, ReadError, V2, Version,
};
use crate::store::{RowList, Rows, RowsMut, StoreError};

/// Rows of removals that one clock item looks at at most: about a millisecond's work. All nodes must
/// have the same number.
pub const REMOVED_PER_CLOCK_MAX: usize = 250;

/// So many rows are fetched into the processor's caches together, about: with what belongs to them
/// they take a small part of the caches, and more do not come any quicker.
const EXPECTED_AT_ONCE: usize = 64;

/// What an entry says to the outside.
#[derive(Debug, PartialEq)]
pub struct Effects {
    /// One for each item that was not deferred. A transaction's is an array, or `NullArray` when a watched key had
    /// changed, or the error of an assertion; those of clock and head items are OK.
    pub replies: Vec<Reply>,
    /// Counts that replies lack, in the items' order.
    pub counted_later: Vec<CountedLater>,
    /// A removal has ended, and its count is known.
    pub removal_ended: bool,
    /// The state after this entry is to be frozen and exported as a head.
    pub head_requested: bool,
    /// The log's clock after the entry, in ms since the epoch.
    pub stamp_ms: u64,
    /// No key's deadline is earlier, and no removal is due before; when it is due, a clock item is.
    /// `None`: there is nothing to do.
    pub earliest_deadline_ms: Option<u64>,
    /// Keys deleted because their deadline had passed.
    pub expired_keys: usize,
    /// The same for fields of hashes.
    pub expired_fields: usize,
    /// Changes made to keys otherwise.
    pub changes: u64,
    /// By how much the log's clock is ahead of real time, as far as it is known.
    pub ahead_ms: i64,
    /// The entry says which cluster this is.
    pub names_cluster: bool,
    /// The entry has changed the record of skipped commands.
    pub changes_skips: bool,
    /// Lists and sorted sets that have more elements than before, in the order in which they got them.
    pub filled: Vec<Filled>,
    /// Databases have changed places.
    pub swapped: bool,
    /// For subscribers, in order.
    pub published: Vec<Published>,
    /// Which events subscribers are told of after the entry.
    pub events: EventClasses,
    /// Keys whose values may be others now, and those that were read, if [`Mode::notes_reads`].
    pub changed: Changed,
}

/// A reply is null until a removal has ended, see `keyspace::Removal`; then it is the removal's count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CountedLater {
    /// Whose reply: the item's place in the entry.
    pub item: usize,
    /// Of a transaction: which of its replies.
    pub part: usize,
    /// Who counts.
    pub removal: Version,
}

/// The entry cannot be applied. Ends the node.
#[derive(Debug, thiserror::Error)]
pub enum ApplyError {
    /// The store cannot answer.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The entry is not of a version this node knows.
    #[error(transparent)]
    Batch(#[from] BatchError),
    /// A newer version put in the log what this one cannot do.
    #[error("the log holds the command '{0}', which this version does not know: upgrade this node")]
    UnknownCommand(String),
    /// Below cluster version 2, a command returned an error after it had changed something. The same on every node. To undo it costs
    /// something in all commands, so it is done by another run on the rows as they were before the entry, see
    /// [`Mode::in_parts`].
    #[error("'{0}' answered an error after a change")]
    HalfDone(&'static str),
    /// The code around the commands panicked, so there is no command to skip.
    #[error("applying entry {0} panicked outside of any command")]
    Panicked(u64),
}

/// Whether anybody waits for the replies. State never depends on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Replies {
    /// The master, for its clients.
    Wanted,
    /// Other nodes, and every node that replays its log. Replies are dropped at once and replaced by nulls.
    Unwanted,
}

/// How an entry is applied, beside what it says.
#[derive(Clone, Copy, Debug)]
pub struct Mode {
    /// Whether anybody waits for the replies.
    pub replies: Replies,
    /// That of the cluster before this entry, see [`ClusterRecord::version`].
    pub cluster_version: u16,
    /// Which events subscribers are told of before this entry.
    pub events: EventClasses,
    /// Whether anybody wants to know which keys are read.
    pub notes_reads: bool,
    /// After [`ApplyError::HalfDone`]: what such a command changed is undone, with the transaction that it is
    /// in, and the client gets an error that says so.
    pub in_parts: bool,
}

impl Mode {
    /// As the rows before the entry say.
    pub fn read(rows: &dyn Rows, replies: Replies) -> Result<Mode, StoreError> {
        let cluster_version = ClusterRecord::read_version(rows)?;
        let events = EventClasses::read(rows)?.unwrap_or_default();
        Ok(Mode { replies, cluster_version, events, notes_reads: false, in_parts: false })
    }
}

/// Applies the batch at `index` of the log. The caller commits the rows, or none of them when this
/// fails.
pub fn apply_batch(
    index: u64,
    batch: &Bytes,
    rows: &mut dyn RowsMut,
    replies: Replies,
) -> Result<Effects, ApplyError> {
    let mode = Mode::read(&*rows, replies)?;
    apply_batch_as(index, batch, rows, mode)
}

/// The same for who knows the cluster's version, or has to apply in parts.
pub fn apply_batch_as(
    index: u64,
    batch: &Bytes,
    rows: &mut dyn RowsMut,
    mode: Mode,
) -> Result<Effects, ApplyError> {
    apply_batch_observed(index, batch, rows, mode, &|_| (), &Progress::default())
}

/// Lets the caller find the item that panicked, and run the entry again without it.
#[derive(Debug, Default)]
pub struct Progress {
    /// The position of the item that is running.
    pub running: Cell<Option<usize>>,
    /// The positions of the items to leave out.
    pub skipped: Vec<usize>,
}

/// The same, and `on_script` is told of each script that begins, and `None` when it has ended.
pub fn apply_batch_observed(
    index: u64,
    batch: &Bytes,
    rows: &mut dyn RowsMut,
    mode: Mode,
    on_script: &dyn Fn(Option<LuaCall>),
    progress: &Progress,
) -> Result<Effects, ApplyError> {
    let Mode { replies, cluster_version, events, notes_reads, in_parts } = mode;
    let mut batch = Batch::open(batch)?;
    let mut keyspace = Keyspace::begin(rows, index, batch.stamp_ms, batch.seed)?;
    keyspace.know_cluster(cluster_version);
    keyspace.know_events(events);
    keyspace.note_reads(notes_reads);
    let has_budgets = keyspace.is_at_least(V2);
    let mut applying = Applying {
        keyspace,
        on_script,
        wanted: replies,
        level: 1,
        part: 0,
        counted_later: Vec::new(),
        held_bytes: 0,
        shared: SharedBudget::new(in_parts),
    };
    // An item takes at least a byte, but its reply more: a made-up count must not reserve much.
    let mut replies = Vec::with_capacity(batch.count.min(4096) as usize);
    let mut head_requested = false;
    let mut names_cluster = false;
    let mut changes_skips = false;
    let mut removal_ended = false;
    let mut expired_keys = 0;
    let mut first = true;
    let mut next = Next::default();
    'items: while next.read(&mut batch, &mut applying.keyspace)? {
        for NextItem { level, script_seed, item } in next.items.drain(..) {
            if !std::mem::take(&mut first) {
                if has_budgets && applying.is_entry_full() {
                    break 'items;
                }
                applying.keyspace.next_item();
            }
            applying.level = level;
            applying.keyspace.seed_scripts(script_seed);
            applying.keyspace.bound(has_budgets || level >= LEVEL_BOUNDED);
            let asked_for = matches!(item, Item::Command(_) | Item::Transaction { .. });
            applying.keyspace.act_for(asked_for.then_some(replies.len() as u32));
            let later = applying.counted_later.len();
            progress.running.set(Some(replies.len()));
            replies.push(match item {
                _ if progress.skipped.contains(&replies.len()) => {
                    applying.keyspace.skip_item(replies.len())?;
                    changes_skips = true;
                    Reply::error(HALF_DONE)
                }
                Item::ConfirmSkips { digest } => {
                    applying.keyspace.confirm_skips(digest)?;
                    (changes_skips, head_requested) = (true, true);
                    Reply::OK
                }
                Item::Command(call) if has_budgets => applying.command(&call)?,
                Item::Command(call) => applying.command_v1(&call)?,
                Item::Transaction { watches, calls } if has_budgets => {
                    applying.transaction(&watches, &calls)?
                }
                Item::Transaction { watches, calls } => {
                    applying.transaction_v1(&watches, &calls)?
                }
                Item::Clock { expired_keys_max } => {
                    let limit = usize::from(expired_keys_max);
                    expired_keys += applying.keyspace.delete_expired(limit)?;
                    removal_ended |= applying.keyspace.go_on_removing(REMOVED_PER_CLOCK_MAX)?;
                    applying.keyspace.go_on_burying()?;
                    Reply::OK
                }
                Item::Head => {
                    head_requested = true;
                    Reply::OK
                }
                Item::Cluster(record) => {
                    applying.keyspace.adopt_cluster(&record)?;
                    names_cluster = true;
                    Reply::OK
                }
                Item::RealTime { ahead_ms } => {
                    applying.keyspace.correct_clock(ahead_ms);
                    Reply::OK
                }
            });
            progress.running.set(None);
            let item = replies.len() - 1;
            applying.counted_later[later..].iter_mut().for_each(|later| later.item = item);
        }
    }
    let changes = applying.keyspace.changes();
    let expired_fields = applying.keyspace.expired_fields();
    let (filled, swapped) = applying.keyspace.take_filled();
    let published = applying.keyspace.take_published();
    let events = applying.keyspace.events();
    let changed = applying.keyspace.take_changed();
    let meta = applying.keyspace.finish();
    Ok(Effects {
        replies,
        counted_later: applying.counted_later,
        removal_ended,
        head_requested,
        stamp_ms: meta.clock_ms,
        ahead_ms: meta.ahead_ms,
        earliest_deadline_ms: meta.earliest_deadline_ms(),
        expired_keys,
        expired_fields,
        changes,
        names_cluster,
        changes_skips,
        filled,
        swapped,
        published,
        events,
        changed,
    })
}

/// The next items of an entry, read together so that the store can fetch their rows together.
#[derive(Default)]
struct Next {
    items: Vec<NextItem>,
    rows: RowList,
}

struct NextItem {
    level: u8,
    script_seed: Option<u64>,
    item: Item,
}

impl Next {
    /// Reads some items and tells the store of their keys; false when there is none.
    fn read(&mut self, batch: &mut Batch, keyspace: &mut Keyspace) -> Result<bool, ApplyError> {
        self.rows.clear();
        while self.rows.len() < EXPECTED_AT_ONCE && self.items.len() < EXPECTED_AT_ONCE {
            let Some(item) = batch.next_item()? else { break };

            match &item {
                Item::Command(call) => self.add(call, keyspace),
                Item::Transaction { calls, .. } => {
                    calls.iter().for_each(|call| self.add(call, keyspace));
                }
                _ => {}
            }
            let (level, script_seed) = (batch.level(), batch.script_seed());
            self.items.push(NextItem { level, script_seed, item });
        }
        if self.rows.len() > 1 {
            keyspace.expect(&self.rows);
        }
        Ok(!self.items.is_empty())
    }

    fn add(&mut self, call: &Call, keyspace: &Keyspace) {
        let Some(spec) = spec_of(call).filter(|spec| spec.is_write()) else { return };
        let room = EXPECTED_AT_ONCE.saturating_sub(self.rows.len());
        for key in spec.keys_of(&call.args).take(room) {
            keyspace.add_expected(&mut self.rows, call.db, key);
        }
    }
}

fn spec_of(call: &Call) -> Option<&'static Spec> {
    Resolved::find(&call.args).map(|call| call.spec())
}

/// Admits a call from the log. The inner error is the call's reply. An unknown command stops the
/// node, because other nodes may know it.
fn admit_from_log(call: &Call) -> Result<Result<Admitted<'_>, Reply>, ApplyError> {
    match admit(&call.args, Origin::Log) {
        Err(rejection) if rejection.reason == Reason::Unknown => Err(unknown(call)),
        admitted => Ok(admitted.map_err(|rejection| rejection.reply)),
    }
}

fn unknown(call: &Call) -> ApplyError {
    ApplyError::UnknownCommand(String::from_utf8_lossy(&call.args[0]).into_owned())
}

/// An entry that is being applied.
struct Applying<'a> {
    keyspace: Keyspace<'a>,
    on_script: &'a dyn Fn(Option<LuaCall>),
    wanted: Replies,
    /// The level of the running item.
    level: u8,
    /// The position of the running command in its transaction.
    part: usize,
    counted_later: Vec<CountedLater>,
    /// What the finished items held, including those that were rolled back.
    held_bytes: u64,
    /// Used below cluster version 2 only.
    shared: SharedBudget,
}

impl Applying<'_> {
    fn is_entry_full(&self) -> bool {
        self.held_bytes >= ENTRY_BYTES_MAX || self.keyspace.steps() >= ENTRY_STEPS_MAX
    }

    /// Whether every watched key still has the version that WATCH saw.
    fn watches_hold(&mut self, watches: &[Watch]) -> Result<bool, StoreError> {
        for watch in watches {
            self.keyspace.select(watch.db);
            let found = self.keyspace.view().version(&watch.key);
            if found.map_err(ReadError::of_unlimited)? != watch.version {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Frees a reply that no client waits for.
    fn if_wanted(&self, reply: Reply) -> Reply {
        if self.wanted == Replies::Wanted { reply } else { Reply::Null }
    }
}

#[cfg(test)]
pub(crate) mod tests;
