//! Applying an entry of the log to the keyspace.
//!
//! The same on every node: nothing but the entry and the rows is looked at. Replies are for the
//! clients of the master; where nobody waits for them, reads are not run at all. Commands were checked
//! before they entered the log, so an error here comes from the state (a wrong type, an overflow);
//! it is an ordinary reply and has changed nothing, unless it is a script's result. Should a command break that rule,
//! all nodes would meet its entry again at each start: so none stops there, see [`ApplyError::HalfDone`].

use bytes::Bytes;
use resp::Reply;

use super::batch::{Batch, BatchError, Call, Item, LEVEL_BOUNDED, Watch};
use super::charge::{
    ASSERTION_STEPS_MAX, ENTRY_CHARGE_MAX, ENTRY_REPLY_BYTES_MAX, ENTRY_STEPS_MAX, RESULTS_MAX,
    TRANSACTION_REPLY_BYTES_MAX, TRANSACTION_STEPS_MAX, of_values,
};
use super::outcome::{ASSERT_FAILED, run_read};
use super::scripting::LuaCall;
use super::spec::{Kind, Spec};
use super::table;
use crate::keyspace::{
    Allowance, Changed, ClusterRecord, EventClasses, Filled, Keyspace, Published, ReadError,
    Version,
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
    /// One for each item. A transaction's is an array, or `NullArray` when a watched key had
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
    /// A command answered an error after it had changed something. The same on every node. To undo it costs
    /// something in all commands, so it is done by another run on the rows as they were before the entry, see
    /// [`Mode::in_parts`].
    #[error("'{0}' answered an error after a change")]
    HalfDone(&'static str),
}

/// Whether anybody waits for the replies. State never depends on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Replies {
    /// The master, for its clients.
    Wanted,
    /// Other nodes, and every node that replays its log. Reads are left out; their replies are null.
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
    apply_batch_observed(index, batch, rows, mode, &|_| ())
}

/// The same, and `on_script` is told of each script that begins, and `None` when it has ended.
pub fn apply_batch_observed(
    index: u64,
    batch: &Bytes,
    rows: &mut dyn RowsMut,
    mode: Mode,
    on_script: &dyn Fn(Option<LuaCall>),
) -> Result<Effects, ApplyError> {
    let Mode { replies, cluster_version, events, notes_reads, in_parts } = mode;
    let mut batch = Batch::open(batch)?;
    let mut keyspace = Keyspace::begin(rows, index, batch.stamp_ms, batch.seed)?;
    keyspace.know_cluster(cluster_version);
    keyspace.know_events(events);
    keyspace.note_reads(notes_reads);
    let room = Allowance { steps: ENTRY_STEPS_MAX, reply_bytes: ENTRY_REPLY_BYTES_MAX };
    let mut applying = Applying {
        keyspace,
        on_script,
        in_parts,
        wanted: replies,
        room,
        level: 1,
        results: 0,
        part: 0,
        counted_later: Vec::new(),
    };
    // An item takes at least a byte, but its reply more: a made-up count must not reserve much.
    let mut replies = Vec::with_capacity(batch.count.min(4096) as usize);
    let mut head_requested = false;
    let mut names_cluster = false;
    let mut removal_ended = false;
    let mut expired_keys = 0;
    let mut first = true;
    let mut next = Next::default();
    while next.read(&mut batch, &mut applying.keyspace)? {
        for NextItem { level, script_seed, item, spec } in next.items.drain(..) {
            if !std::mem::take(&mut first) {
                applying.keyspace.next_item();
            }
            applying.level = level;
            applying.keyspace.seed_scripts(script_seed);
            applying.keyspace.bound(level >= LEVEL_BOUNDED);
            let asked_for = matches!(item, Item::Command(_) | Item::Transaction { .. });
            applying.keyspace.act_for(asked_for.then_some(replies.len() as u32));
            let later = applying.counted_later.len();
            replies.push(match item {
                Item::Command(call) => applying.command(&call, spec)?,
                Item::Transaction { watches, calls } => applying.transaction(&watches, &calls)?,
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
    /// Of a command by itself, if it is known.
    spec: Option<&'static Spec>,
}

impl Next {
    /// Reads some items and tells the store of their keys; false when there is none.
    fn read(&mut self, batch: &mut Batch, keyspace: &mut Keyspace) -> Result<bool, ApplyError> {
        self.rows.clear();
        while self.rows.len() < EXPECTED_AT_ONCE && self.items.len() < EXPECTED_AT_ONCE {
            let Some(item) = batch.next_item()? else { break };
            let spec = spec_of_item(&item);
            match &item {
                Item::Command(call) => self.add(call, spec, keyspace),
                Item::Transaction { calls, .. } => {
                    calls.iter().for_each(|call| self.add(call, spec_of(call), keyspace));
                }
                Item::Clock { .. } | Item::Head | Item::Cluster(_) | Item::RealTime { .. } => {}
            }
            let (level, script_seed) = (batch.level(), batch.script_seed());
            self.items.push(NextItem { level, script_seed, item, spec });
        }
        if self.rows.len() > 1 {
            keyspace.expect(&self.rows);
        }
        Ok(!self.items.is_empty())
    }

    fn add(&mut self, call: &Call, spec: Option<&Spec>, keyspace: &Keyspace) {
        let Some(spec) = spec.filter(|spec| spec.is_write()) else { return };
        let room = EXPECTED_AT_ONCE.saturating_sub(self.rows.len());
        for key in spec.keys_of(&call.args).take(room) {
            keyspace.add_expected(&mut self.rows, call.db, key);
        }
    }
}

/// See [`NextItem`].
fn spec_of_item(item: &Item) -> Option<&'static Spec> {
    let Item::Command(call) = item else { return None };
    spec_of(call)
}

fn spec_of(call: &Call) -> Option<&'static Spec> {
    #[cfg(test)]
    if call.args[0] == tests::HALF_DONE.name {
        return Some(&tests::HALF_DONE);
    }
    table::find_call(&call.args)
}

/// An entry that is being applied.
struct Applying<'a> {
    keyspace: Keyspace<'a>,
    on_script: &'a dyn Fn(Option<LuaCall>),
    /// Each command can be undone, not only transactions that need it anyway.
    in_parts: bool,
    wanted: Replies,
    /// What the reads of all its transactions may cost yet; counted only where replies are wanted.
    room: Allowance,
    /// The item's.
    level: u8,
    /// What the results of its items of a bounded level come to; the same on every node.
    results: usize,
    /// The reply at hand, in its transaction.
    part: usize,
    counted_later: Vec<CountedLater>,
}

/// What became of a call.
enum Ran {
    Replied(Reply),
    /// It was not run: the results of the entry would be too large. So many bytes are its own.
    TooLarge(usize),
    /// It answered an error after a change, which is to be undone.
    HalfDone,
}

impl Applying<'_> {
    fn command(&mut self, call: &Call, spec: Option<&'static Spec>) -> Result<Reply, ApplyError> {
        self.part = 0;
        if self.in_parts {
            self.keyspace.begin_part();
        }
        let ran = self.run(call, spec, &mut Allowance::UNLIMITED.to_owned())?;
        match ran {
            Ran::HalfDone => self.keyspace.undo_part(),
            _ if self.in_parts => self.keyspace.keep_part(),
            _ => {}
        }
        Ok(match ran {
            Ran::Replied(reply) => reply,
            Ran::TooLarge(_) => Reply::error(TRY_LATER),
            Ran::HalfDone => Reply::error(HALF_DONE),
        })
    }

    /// All commands or, when a watched key has changed, an assertion answers an error, the results are too
    /// large or a command is half done, none. Any other command that fails does not keep the others from being run.
    fn transaction(&mut self, watches: &[Watch], calls: &[Call]) -> Result<Reply, ApplyError> {
        for watch in watches {
            self.keyspace.select(watch.db);
            let found =
                self.keyspace.view().version(&watch.key).map_err(ReadError::of_unlimited)?;
            if found != watch.version {
                return Ok(Reply::NullArray);
            }
        }
        let bounded = self.level >= LEVEL_BOUNDED;
        let undoable = bounded || self.in_parts || calls.iter().any(asserts);
        if undoable {
            self.keyspace.begin_part();
        }
        let mut room = Allowance {
            steps: self.room.steps.min(TRANSACTION_STEPS_MAX),
            reply_bytes: self.room.reply_bytes.min(TRANSACTION_REPLY_BYTES_MAX),
        };
        let (before, results) = (room, self.results);
        let later = self.counted_later.len();
        let mut replies = Vec::with_capacity(calls.len());
        let mut refusal = None;
        for call in calls {
            self.part = replies.len();
            if bounded && !replies.is_empty() {
                // Two databases may change places, and then a key of one must not have the version
                // that the other's has.
                self.keyspace.next_item();
            }
            match self.run(call, spec_of(call), &mut room)? {
                Ran::Replied(reply) if asserts(call) && self.undoes(&reply) => {
                    refusal = Some(reply);
                    break;
                }
                Ran::Replied(reply) => replies.push(reply),
                Ran::TooLarge(bytes) => {
                    let own = self.results - results + bytes;
                    let alone = own > RESULTS_MAX - ENTRY_CHARGE_MAX;
                    refusal = Some(Reply::error(if alone { TOO_LARGE } else { TRY_LATER }));
                    break;
                }
                Ran::HalfDone => {
                    refusal = Some(Reply::error(HALF_DONE));
                    break;
                }
            }
        }
        self.room.steps -= before.steps - room.steps;
        self.room.reply_bytes -= before.reply_bytes - room.reply_bytes;
        if let Some(refusal) = refusal {
            self.keyspace.undo_part();
            self.counted_later.truncate(later);
            return Ok(refusal);
        }
        if undoable {
            self.keyspace.keep_part();
        }
        Ok(Reply::Array(replies))
    }

    /// Whether an assertion that answers this undoes its transaction.
    fn undoes(&self, reply: &Reply) -> bool {
        match reply {
            Reply::Error(text) => {
                self.level >= LEVEL_BOUNDED || text.split(' ').next() == Some(ASSERT_FAILED)
            }
            _ => false,
        }
    }

    fn run(
        &mut self,
        call: &Call,
        spec: Option<&'static Spec>,
        room: &mut Allowance,
    ) -> Result<Ran, ApplyError> {
        let name = &call.args[0];
        let unknown = || ApplyError::UnknownCommand(String::from_utf8_lossy(name).into_owned());
        let spec = spec.ok_or_else(unknown)?;
        if let Err(reply) = spec.check_arity(&call.args) {
            return Ok(Ran::Replied(reply));
        }
        let keyspace = &mut self.keyspace;
        keyspace.select(call.db);
        match spec.kind {
            Kind::Write { apply, .. } => {
                if self.level >= LEVEL_BOUNDED {
                    let view = keyspace.view();
                    let bytes =
                        of_values(spec, &call.args, &view).map_err(ReadError::of_unlimited)?;
                    if self.results + bytes > RESULTS_MAX {
                        return Ok(Ran::TooLarge(bytes));
                    }
                    self.results += bytes;
                }
                if let Some(script) = LuaCall::of(spec, &call.args) {
                    (self.on_script)(Some(script));
                    let reply = apply(keyspace, &call.args);
                    (self.on_script)(None);
                    let reply = reply?;
                    // Known only now, so it is what comes next that is refused.
                    self.results += reply.memory_bytes() + keyspace.take_script_bytes() as usize;
                    // An error is a result like any other. Whether its commands are half done is checked one by one.
                    return Ok(Ran::Replied(reply));
                }
                let changes = keyspace.changes();
                let reply = apply(keyspace, &call.args)?;
                if let Some(removal) = keyspace.take_replies_later() {
                    // The item is filled in by who counts them.
                    self.counted_later.push(CountedLater { item: 0, part: self.part, removal });
                }
                match matches!(reply, Reply::Error(_)) && keyspace.changes() != changes {
                    false => Ok(Ran::Replied(reply)),
                    true if self.in_parts => Ok(Ran::HalfDone),
                    true => Err(ApplyError::HalfDone(spec.name)),
                }
            }
            // It decides what becomes of its transaction, so it must be the same everywhere.
            Kind::Read(read) if spec.is_assertion() => {
                let mut allowance = Allowance::UNLIMITED;
                if self.level >= LEVEL_BOUNDED {
                    allowance.steps = ASSERTION_STEPS_MAX;
                }
                let view = keyspace.view().allowing(allowance);
                Ok(Ran::Replied(read(&view, &call.args)?))
            }
            Kind::Read(_) if self.wanted == Replies::Unwanted => Ok(Ran::Replied(Reply::Null)),
            Kind::Read(read) => {
                keyspace.note_read(spec.keys_of(&call.args));
                let view = keyspace.view().allowing(*room);
                let reply = run_read(read, &view, &call.args)?;
                *room = view.left();
                Ok(Ran::Replied(reply))
            }
            Kind::Connection(command) => {
                keyspace.publish(command.message(&call.args).ok_or_else(unknown)?);
                Ok(Ran::Replied(NOT_COUNTED))
            }
        }
    }
}

/// What PUBLISH answers in the log: who has subscribed is no part of the state.
pub(super) const NOT_COUNTED: Reply = Reply::Integer(0);

const TRY_LATER: &str =
    "TRYAGAIN the results of all that was proposed together are too large; nothing was done";
const TOO_LARGE: &str =
    "ERR the results of the transaction come to more than 512 MiB; nothing was done";

pub(super) const HALF_DONE: &str =
    "ERR a fault of this server: the command failed half way; all of it was undone";

fn asserts(call: &Call) -> bool {
    spec_of(call).is_some_and(Spec::is_assertion)
}

#[cfg(test)]
pub(crate) mod tests;
