//! Changing the keyspace, as one log entry does.

use bytes::{Bytes, BytesMut};

use super::budget::Budget;
use super::changed::Touching;
use super::counted::Counted;
use super::dead::Dead;
use super::meta::{DATABASES, Database, LogClock, Meta};
use super::removals::{Removal, hider};
use super::{
    ClusterRecord, EventClass, EventClasses, FieldDeadlines, Header, Published, Stored, TAG_KEY,
    Type, V1, Version, View, deadline_row, prefix, with_key_row,
};
use crate::keyspace::tree::{Content, Id, Place};
use crate::planted::{Bug, plants};
use crate::store::{RowList, Rows, RowsMut, StoreError};

/// With what belongs to them they take a small part of the processor's caches, and more do not come any
/// quicker.
const EXPECTED_AT_ONCE: usize = 64;

/// The keyspace while one log entry is applied. [`Keyspace::finish`] must be called at the end:
/// counts and clock are kept aside until then.
pub struct Keyspace<'a> {
    pub(super) rows: Counted<'a>,
    pub(super) meta: Meta,
    pub(super) database: usize,
    pub(super) version: Version,
    pub(super) changes: u64,
    /// All that have a row, the oldest first.
    pub(super) removals: Vec<Removal>,
    /// See [`Keyspace::reply_later`].
    pub(super) replies_later: Option<Version>,
    /// What running parts began with.
    parts: Vec<Before>,
    /// Whether removals that begin now are bounded.
    pub(super) bounded: bool,
    /// The cluster version before this entry.
    cluster_version: u16,
    /// What anything random in the entry is derived from.
    seed: u64,
    /// See [`Keyspace::seed_scripts`].
    pub(super) script_seed: Option<u64>,
    /// See [`Keyspace::add_script_bytes`].
    pub(super) script_bytes: u64,
    /// For new values.
    pub(super) room: BytesMut,
    /// Collections that may have got an id.
    pub(super) collections: u32,
    /// What was to be done about dead collections before the entry.
    dead_before: Dead,
    /// See [`Keyspace::take_filled`].
    filled: Vec<Filled>,
    swapped: bool,
    /// See [`Keyspace::publish`].
    pub(super) published: Vec<Published>,
    /// Which events are wanted.
    pub(super) events: EventClasses,
    /// See [`Keyspace::take_changed`].
    pub(super) touching: Touching,
    /// See [`Keyspace::expired_fields`].
    pub(super) expired_fields: usize,
}

/// What undoing a part brings back.
struct Before {
    meta: Meta,
    removals: Vec<Removal>,
    changes: u64,
    filled: usize,
    published: usize,
    events: EventClasses,
}

/// A list, sorted set or stream that has more elements than before, or a stream whose groups have changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Filled {
    /// Logical database.
    pub db: u8,
    /// Its key.
    pub key: Bytes,
    /// The type of the waiters that this concerns; `None`: all types.
    pub kind: Option<Type>,
    /// How many may be taken; of a stream, how many have come.
    pub elements: u64,
}

impl<'a> Keyspace<'a> {
    /// Begins the entry at `index`, stamped `stamp_ms`. The log's clock never goes back. Anything
    /// random is derived from `seed`.
    pub fn begin(
        rows: &'a mut dyn RowsMut,
        index: u64,
        stamp_ms: u64,
        seed: u64,
    ) -> Result<Keyspace<'a>, StoreError> {
        let mut meta = Meta::read(&*rows)?;
        meta.clock_ms = meta.clock_ms.max(stamp_ms);
        let version = Version { index, place: 0 };
        let removals = Removal::read_all(&*rows, Meta::read_removals(&*rows)?)?;
        let (database, changes, parts, bounded) = (0, 0, Vec::new(), false);
        let (cluster_version, room, collections) = (0, BytesMut::new(), 0);
        let dead_before = meta.dead;
        Ok(Keyspace {
            rows: Counted { uncounted: rows, budget: Budget::default(), held: None },
            meta,
            database,
            version,
            changes,
            removals,
            replies_later: None,
            parts,
            bounded,
            cluster_version,
            seed,
            script_seed: None,
            script_bytes: 0,
            room,
            collections,
            dead_before,
            filled: Vec::new(),
            swapped: false,
            published: Vec::new(),
            events: EventClasses::NONE,
            touching: Touching::default(),
            expired_fields: 0,
        })
    }

    /// Writes counts and clock; what the keyspace is after the entry.
    pub fn finish(mut self) -> Meta {
        assert!(self.parts.is_empty(), "an entry ends inside a part");
        self.finish_burying(self.dead_before);
        self.meta.removals = self.removals.len() as u32;
        self.meta.removals_due_ms = self.removals_due_ms().unwrap_or(0);
        let listed = self.meta.ahead_ms != 0 || self.removals.iter().any(|removal| removal.bounded);
        let versions: Vec<Version> = self.removals.iter().map(|removal| removal.version).collect();
        self.rows.put(&Meta::row(), self.meta.encode(listed.then_some(&versions)));
        self.meta
    }

    /// Lists and sorted sets that were given elements, in order, and whether databases have changed places. To be
    /// asked at the end.
    pub fn take_filled(&mut self) -> (Vec<Filled>, bool) {
        (std::mem::take(&mut self.filled), self.swapped)
    }

    /// See [`ClusterRecord::adopt`].
    pub fn adopt_cluster(&mut self, record: &ClusterRecord) -> Result<(), StoreError> {
        record.adopt(&mut self.rows)
    }

    /// From here on the log's clock counts as so far ahead of real time.
    pub fn correct_clock(&mut self, ahead_ms: i64) {
        self.meta.ahead_ms = ahead_ms;
    }

    /// The log's clock, for deadlines.
    pub fn clock(&self) -> LogClock {
        LogClock { now_ms: self.meta.clock_ms, ahead_ms: self.meta.ahead_ms }
    }

    /// Whether what follows is bounded, as `command::batch` says of its levels.
    pub fn bound(&mut self, bounded: bool) {
        self.bounded = bounded;
    }

    /// The cluster was of this version before the entry; otherwise it is taken to be of version 0.
    pub fn know_cluster(&mut self, version: u16) {
        self.cluster_version = version;
    }

    /// Whether the entry is applied by the rules of this cluster version or a later one.
    pub fn is_at_least(&self, version: u16) -> bool {
        self.cluster_version >= version
    }

    /// What follows is the entry's next item, and has another version than what was before.
    pub fn next_item(&mut self) {
        self.version.place += 1;
    }

    /// Starts a part that can be undone. A part may have others within it.
    pub fn begin_part(&mut self) {
        self.rows.begin_part();
        self.parts.push(Before {
            meta: self.meta,
            removals: self.removals.clone(),
            changes: self.changes,
            filled: self.filled.len(),
            published: self.published.len(),
            events: self.events,
        });
    }

    /// Keeps what was done since [`Keyspace::begin_part`].
    pub fn keep_part(&mut self) {
        self.rows.keep_part();
        self.parts.pop();
    }

    /// Undoes what was done since [`Keyspace::begin_part`].
    pub fn undo_part(&mut self) {
        self.rows.undo_part();
        let before = self.parts.pop().expect("the rows have checked that a part was begun");
        (self.meta, self.removals, self.changes) = (before.meta, before.removals, before.changes);
        self.filled.truncate(before.filled);
        self.published.truncate(before.published);
        self.events = before.events;
    }

    /// What follows concerns this logical database, below [`DATABASES`].
    pub fn select(&mut self, database: u8) {
        assert!(usize::from(database) < DATABASES, "database {database} of {DATABASES}");
        self.database = usize::from(database);
    }

    /// The database that [`Keyspace::select`] chose.
    pub fn selected(&self) -> u8 {
        self.database as u8
    }

    /// The log's clock, in ms since the epoch.
    pub fn clock_ms(&self) -> u64 {
        self.meta.clock_ms
    }

    /// Changes made to keys since the entry began; deleting expired ones is none.
    pub fn changes(&self) -> u64 {
        self.changes
    }

    /// For an element that has moved from one key to another, as Redis counts it.
    pub fn count_two_changes_as_one(&mut self) {
        self.changes -= 1;
    }

    /// Adds the row of a key in a database, as it is numbered now, to those that
    /// [`Keyspace::expect`] is to be told of.
    pub fn add_expected(&self, rows: &mut RowList, database: u8, key: &[u8]) {
        let space = self.meta.databases[usize::from(database)].space;
        rows.add(&[&prefix(space, TAG_KEY), key]);
    }

    /// Calls `change` with each of `items`, whose keys `key_of` names. The keys of the next ones are looked up
    /// together first: each is in several far places of the memory, which the processor then fetches beside
    /// each other.
    pub fn change_many<T>(
        &mut self,
        items: impl IntoIterator<Item = T>,
        key_of: impl Fn(&T) -> &[u8],
        mut change: impl FnMut(&mut Keyspace<'a>, T) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let mut items = items.into_iter();
        let (mut next, mut rows) = (Vec::with_capacity(EXPECTED_AT_ONCE), RowList::default());
        loop {
            next.extend(items.by_ref().take(EXPECTED_AT_ONCE));
            if next.is_empty() {
                return Ok(());
            }
            if next.len() > 1 {
                rows.clear();
                next.iter().for_each(|item| {
                    self.add_expected(&mut rows, self.database as u8, key_of(item));
                });
                self.rows.expect(&rows);
            }
            next.drain(..).try_for_each(|item| change(self, item))?;
        }
    }

    /// Says which rows the next items look at, see [`RowsMut::expect`].
    pub fn expect(&mut self, rows: &RowList) {
        self.rows.expect(rows);
    }

    /// The selected database as it is now.
    pub fn view(&self) -> View<'_> {
        let clock_ms = self.meta.clock_ms;
        let rows: &dyn Rows = &*self.rows.uncounted;
        // Another one for each item.
        let seed = self.seed.wrapping_add(u64::from(self.version.place));
        let database = self.meta.databases[self.database];
        View::of(rows, database, self.clock(), clock_ms, seed, &self.removals)
            .up_to(self.is_at_least(V1).then_some(self.version))
            .in_cluster_version(self.cluster_version)
            .among(&self.meta, &self.removals)
            .charging(&self.rows.budget)
    }

    /// Returns the budget that all reads and writes of the entry are charged to.
    pub fn budget(&self) -> &Budget {
        &self.rows.budget
    }

    /// Starts a client's command or transaction: a part that can be undone, with a budget of its own.
    pub fn begin_item(&mut self) {
        self.rows.budget.begin_item();
        self.begin_part();
    }

    /// Marks the running item as a transaction. `scans` says whether one of its commands scans keys.
    pub fn begin_transaction(&mut self, scans: bool) {
        self.rows.budget.begin_transaction(scans);
    }

    /// Keeps or undoes what was done since [`Keyspace::begin_item`]. Returns the bytes that the item held.
    pub fn end_item(&mut self, keep: bool) -> u64 {
        if keep {
            self.keep_part();
        } else {
            self.undo_part();
            self.replies_later = None;
        }
        self.rows.budget.end_item()
    }

    /// The key, if it is there. The row of one that is expired or hidden is deleted.
    pub fn find(&mut self, key: &[u8]) -> Result<Option<Stored>, StoreError> {
        let space = self.now().space;
        let Some(row) = with_key_row(space, key, |row| self.rows.get(row))? else {
            return Ok(None);
        };
        let stored = Stored::decode(row)?;
        Ok(self.keep_visible(key, &stored.header)?.then_some(stored))
    }

    /// The same, for who needs the header alone.
    pub fn find_header(&mut self, key: &[u8]) -> Result<Option<Header>, StoreError> {
        let space = self.now().space;
        let mut header = None;
        let mut decode = |row: &[u8]| header = Some(Header::decode(row));
        with_key_row(space, key, |row| self.rows.peek(row, &mut decode))?;
        let Some(header) = header.transpose()? else { return Ok(None) };
        Ok(self.keep_visible(key, &header)?.then_some(header))
    }

    /// Whether a key that has a row is there. The row of one that is not is deleted.
    fn keep_visible(&mut self, key: &[u8], header: &Header) -> Result<bool, StoreError> {
        let space = self.now().space;
        let hidden = hider(&self.removals, space, key, header).is_some();
        let gone = hidden || header.gone_at(self.meta.clock_ms);
        if gone {
            self.remove_gone(self.database, key, header)?;
        }
        Ok(!gone)
    }

    /// Sets a string. `deadline_ms` 0: it never expires; one not after the log's clock deletes the
    /// key instead. `old`: what [`Keyspace::find`] just answered.
    pub fn put_string(
        &mut self,
        key: &[u8],
        value: &[u8],
        deadline_ms: u64,
        old: Option<&Header>,
    ) -> Result<(), StoreError> {
        let size = value.len() as u64;
        let (kind, version) = (Type::String, self.version);
        let fields = FieldDeadlines::default();
        let header = Header { kind, version, born: version, deadline_ms, size, fields };
        self.put(key, header, value, old)
    }

    /// Gives a key another deadline (0: none); one not after the log's clock deletes it.
    pub fn set_deadline(
        &mut self,
        key: &[u8],
        stored: &Stored,
        deadline_ms: u64,
    ) -> Result<(), StoreError> {
        let header = Header { version: self.version, deadline_ms, ..stored.header };
        if header.gone_at(self.meta.clock_ms) {
            return self.delete(key, &stored.header);
        }
        self.put_row(key, header, &stored.content(), Some(&stored.header));
        Ok(())
    }

    /// Gives a key another name in the same database. `old`: what [`Keyspace::find`] just answered for that.
    pub fn rename(
        &mut self,
        key: &[u8],
        stored: &Stored,
        name: &[u8],
        old: Option<&Header>,
    ) -> Result<(), StoreError> {
        let header = Header { version: self.version, ..stored.header };
        let content = self.requeue_purge(name, header.kind, stored.content())?;
        self.put(name, header, &content, old)?;
        self.changes += 1;
        // A collection's nodes are the new key's now.
        self.remove_row(self.database, key, &stored.header);
        Ok(())
    }

    /// Gives a key of the selected database what a key of database `from` is, deadline included. `old`: what
    /// [`Keyspace::find`] just answered for the key.
    pub fn put_copy(
        &mut self,
        key: &[u8],
        from: u8,
        source: &Stored,
        old: Option<&Header>,
    ) -> Result<(), StoreError> {
        let header = Header { version: self.version, ..source.header };
        match source.header.kind.is_collection() {
            true => {
                let content = self.copy_nodes(from, source)?;
                let content = self.requeue_purge(key, header.kind, content)?;
                self.put(key, header, &content, old)
            }
            false => self.put(key, header, &source.content(), old),
        }
    }

    /// A collection's beginning, with copies of all nodes for it.
    fn copy_nodes(&mut self, from: u8, source: &Stored) -> Result<Bytes, StoreError> {
        let mut content = Content::decode(&source.content())?;
        let Some(rooted) = &mut content.rooted else { return Ok(source.content()) };
        let space = self.meta.databases[usize::from(from)].space;
        let place = Place { space, id: rooted.id };
        self.collections += 1;
        rooted.id = Id { index: self.version.index, number: self.collections };
        let copy = Place { space: self.now().space, id: rooted.id };
        let (mut nodes, mut total) = (Vec::new(), 0);
        content.all_nodes(&self.rows, place, &mut |node, bytes| {
            total += bytes.len() as u64;
            self.rows.budget.reserve(total);
            nodes.push((node, bytes));
        })?;
        nodes.into_iter().for_each(|(node, bytes)| self.rows.put(&copy.row(node), bytes));
        Ok(content.encode().into())
    }

    /// Lets two databases change places.
    pub fn swap_databases(&mut self, one: u8, other: u8) {
        self.changes += 1;
        self.meta.databases.swap(usize::from(one), usize::from(other));
        self.note_all_changed();
        self.swapped = true;
    }

    /// Deletes a key that is there.
    pub fn delete(&mut self, key: &[u8], header: &Header) -> Result<(), StoreError> {
        self.delete_quietly(key, header)?;
        self.notify(EventClass::Generic, "del", key);
        Ok(())
    }

    /// The same, but subscribers are not told.
    pub fn delete_quietly(&mut self, key: &[u8], header: &Header) -> Result<(), StoreError> {
        self.changes += 1;
        self.remove(self.database, key, header)
    }

    /// Empties the selected database in constant time.
    pub fn flush_database(&mut self) {
        self.changes += 1;
        self.empty(self.database);
    }

    /// Empties all databases in constant time.
    pub fn flush_all(&mut self) {
        self.changes += 1;
        (0..DATABASES).for_each(|database| self.empty(database));
    }

    pub(super) fn now(&mut self) -> &mut Database {
        &mut self.meta.databases[self.database]
    }

    /// `old`: what the key was. Without it the key comes into being now, whatever `header` says.
    pub(super) fn put(
        &mut self,
        key: &[u8],
        header: Header,
        content: &[u8],
        old: Option<&Header>,
    ) -> Result<(), StoreError> {
        if old.is_some_and(|old| old.kind.is_collection()) {
            self.bury(self.database, key)?;
        }
        if header.kind == Type::Stream {
            // Its groups may be others.
            self.tell(key, Type::Stream, u64::MAX);
        }
        self.put_row(key, header, content, old);
        Ok(())
    }

    /// The same, where a collection's nodes are still needed or have been seen to.
    pub(super) fn put_row(
        &mut self,
        key: &[u8],
        mut header: Header,
        content: &[u8],
        old: Option<&Header>,
    ) {
        self.changes += 1;
        self.note_changed(key);
        header.born = old
            .filter(|_| self.is_at_least(V1) && !plants(Bug::OverwrittenKeyIsNew))
            .map_or(header.version, |old| old.born);
        if header.gone_at(self.meta.clock_ms) {
            match old {
                Some(old) => self.remove_row(self.database, key, old),
                None => self.notify(EventClass::New, "new", key),
            }
            return;
        }
        let space = self.now().space;
        let old_deadline_ms = old.map_or(0, |old| old.deadline_ms);
        if old_deadline_ms != header.deadline_ms {
            self.unindex(self.database, old_deadline_ms, key);
            if header.deadline_ms != 0 {
                self.rows.put(&deadline_row(space, header.deadline_ms, key), Bytes::new());
                let database = self.now();
                database.keys_with_deadline += 1;
                database.earliest_ms = database.earliest_ms.min(header.deadline_ms);
            }
        }
        if header.fields.first_ms != 0 {
            header.fields.counted_ms = self.meta.clock_ms;
        }
        let old_first_ms = old.map_or(0, |old| old.fields.first_ms);
        if old_first_ms != header.fields.first_ms {
            self.unindex_fields(self.database, old_first_ms, key);
            self.index_fields(header.fields.first_ms, key);
        }
        if old.is_none() {
            self.now().keys += 1;
            self.notify(EventClass::New, "new", key);
        }
        let before = old.filter(|old| old.kind == header.kind).map_or(0, |old| old.size);
        let was_stream = old.is_some_and(|old| old.kind == Type::Stream);
        if was_stream != (header.kind == Type::Stream) {
            // Groups came or went.
            self.tell(key, Type::Stream, u64::MAX);
        }
        if matches!(header.kind, Type::List | Type::SortedSet) && header.size > before {
            self.tell(key, header.kind, header.size);
        }
        let value = header.encode(content, &mut self.room);
        with_key_row(space, key, |row| self.rows.put(row, value));
    }

    /// Whoever waits for this key is to hear that there is something.
    pub(super) fn tell(&mut self, key: &[u8], kind: Type, elements: u64) {
        let (db, key) = (self.database as u8, Bytes::copy_from_slice(key));
        self.filled.push(Filled { db, key, kind: Some(kind), elements });
    }

    /// Removes the row of a key that nobody sees any more.
    pub(super) fn remove_gone(
        &mut self,
        database: usize,
        key: &[u8],
        header: &Header,
    ) -> Result<(), StoreError> {
        let space = self.meta.databases[database].space;
        match hider(&self.removals, space, key, header) {
            Some(_) => self.count_hidden(space, key, header),
            None => self.notify_expired(database, key, header),
        }
        self.remove(database, key, header)
    }

    pub(super) fn remove(
        &mut self,
        database: usize,
        key: &[u8],
        header: &Header,
    ) -> Result<(), StoreError> {
        if header.kind.is_collection() {
            self.bury(database, key)?;
        }
        self.remove_row(database, key, header);
        Ok(())
    }

    pub(super) fn remove_row(&mut self, database: usize, key: &[u8], header: &Header) {
        self.note_changed(key);
        if header.kind == Type::Stream {
            let (db, key) = (database as u8, Bytes::copy_from_slice(key));
            self.filled.push(Filled { db, key, kind: Some(Type::Stream), elements: u64::MAX });
        }
        self.unindex(database, header.deadline_ms, key);
        self.unindex_fields(database, header.fields.first_ms, key);
        let counts = &mut self.meta.databases[database];
        assert!(counts.keys > 0, "deleting {key:?} from a database of {} keys", counts.keys);
        counts.keys -= 1;
        with_key_row(counts.space, key, |row| self.rows.delete(row));
    }

    fn unindex(&mut self, database: usize, deadline_ms: u64, key: &[u8]) {
        if deadline_ms == 0 {
            return;
        }
        let counts = &mut self.meta.databases[database];
        let expiring = counts.keys_with_deadline;
        assert!(expiring > 0, "key {key:?} with a deadline in a database of {expiring}");
        counts.keys_with_deadline -= 1;
        counts.forget_earliest();
        self.rows.delete(&deadline_row(counts.space, deadline_ms, key));
    }

    fn empty(&mut self, database: usize) {
        // Also of an empty one, as in Redis: clients may keep that a key is not there.
        self.note_all_changed();
        if self.meta.databases[database].keys == 0 {
            return;
        }
        self.swapped = true;
        let old = self.meta.databases[database].space;
        self.meta.databases[database] = Database::empty(self.meta.take_space());
        self.retire_unless_counted(old);
    }
}
