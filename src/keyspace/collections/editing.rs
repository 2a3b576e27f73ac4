//! Changing a collection.

use bytes::Bytes;

use super::allowance::STEP_BYTES;
use super::elements::{
    FIELDS, SCORE_BYTES, SCORES, form_of, score_bytes, score_of, scored, split_scored,
};
use super::header::is_past;
use super::stale_members::is_valid;
use super::{EventClass, Header, Keyspace, Stored, Type, V2};
use crate::keyspace::tree::{
    Action, Cache, Changing, Content, Form, Found, Id, Place, Reader, Root, Rooted, Seek,
    StaleMembers, entry_bytes,
};
use crate::planted::{Bug, plants};
use crate::store::StoreError;

/// A collection while one item of an entry changes it. [`Collection::finish`] writes it; dropped without that, it
/// has changed nothing.
pub struct Collection<'k, 'a> {
    pub(super) keyspace: &'k mut Keyspace<'a>,
    pub(super) key: &'k [u8],
    pub(super) old: Option<Header>,
    pub(super) kind: Type,
    pub(super) count: u64,
    pub(super) bytes: u64,
    pub(super) trees: Vec<Root>,
    pub(super) stale: Option<StaleMembers>,
    pub(super) cache: Cache,
    changed: bool,
    /// What was there has nothing to do with it.
    replaces: bool,
    /// Entries that were added to a stream, for those who wait.
    pub(super) news: u64,
    /// What is told of it, if it is changed.
    events: Vec<&'static str>,
}

impl<'a> Keyspace<'a> {
    /// The collection at a key, to change it. `stored`: what [`Keyspace::find`] just answered; it is of this type,
    /// or there is none.
    pub fn collection<'k>(
        &'k mut self,
        key: &'k [u8],
        kind: Type,
        stored: Option<&Stored>,
    ) -> Result<Collection<'k, 'a>, StoreError> {
        let content = match stored {
            Some(stored) => Content::decode(&stored.content())?,
            None => Content { trees: vec![Root::default()], ..Content::default() },
        };
        let space = self.meta.databases[self.database].space;
        let Rooted { id, next_node } = content.rooted.unwrap_or_else(|| {
            self.collections += 1;
            Rooted { id: Id { index: self.version.index, number: self.collections }, next_node: 0 }
        });
        let old = stored.map(|stored| stored.header);
        let cache = Cache::new(Place { space, id }, next_node, self.is_at_least(V2));
        Ok(Collection {
            keyspace: self,
            key,
            old,
            kind,
            count: old.map_or(0, |old| old.size),
            bytes: content.bytes,
            trees: content.trees,
            stale: content.stale,
            cache,
            changed: false,
            replaces: false,
            news: 0,
            events: Vec::new(),
        })
    }
}

impl<'a> Keyspace<'a> {
    /// A collection that will take the place of whatever is at a key; nothing will be there if it has no elements.
    pub fn replacement<'k>(
        &'k mut self,
        key: &'k [u8],
        kind: Type,
    ) -> Result<Collection<'k, 'a>, StoreError> {
        let old = self.find_header(key)?;
        let collection = self.collection(key, kind, None)?;
        Ok(Collection { old, replaces: true, changed: true, ..collection })
    }
}

impl<'k, 'a> Collection<'k, 'a> {
    /// How many elements there are now, expired fields that are still stored included.
    pub fn count(&self) -> u64 {
        self.count
    }

    /// Whether the entry is applied by the rules of this cluster version or a later one.
    pub fn is_at_least(&self, version: u16) -> bool {
        self.keyspace.is_at_least(version)
    }

    /// Fails unless the command's budget can hold this many more bytes, in addition to the changed nodes. Those stay in
    /// the cache until `finish`, where the budget cannot see them.
    pub fn reserve(&self, bytes: u64) -> Result<(), StoreError> {
        let budget = &self.keyspace.rows.budget;
        budget.reserve(self.cache.bytes() as u64 + bytes);
        budget.check()
    }

    /// The key counts as changed, whatever becomes of its elements.
    pub fn touch(&mut self) {
        self.changed = true;
    }

    pub(super) fn change(
        &mut self,
        tree: usize,
        form: Form,
        seek: Seek,
        action: Action,
    ) -> Result<Option<Found>, StoreError> {
        let rows = &self.keyspace.rows;
        let changed = self.trees[tree].change(form, seek, action, rows, &mut self.cache)?;
        if self.keyspace.is_at_least(super::V2) {
            rows.budget.spend(1 + changed.bytes.unsigned_abs() / STEP_BYTES as u64);
            self.reserve(0)?;
        }
        self.changed |= changed.any();
        self.bytes = self.bytes.saturating_add_signed(changed.bytes);
        let still_counted = changed.elements < 0 && plants(Bug::RemovedStillCounted);
        if tree == 0 && !(still_counted && self.kind == Type::Hash) {
            self.count = self.count.wrapping_add_signed(changed.elements);
        }
        Ok(changed.old)
    }

    pub(super) fn change_first(
        &mut self,
        seek: Seek,
        action: Action,
    ) -> Result<Option<Found>, StoreError> {
        self.change(0, form_of(self.kind), seek, action)
    }

    pub(super) fn reader<R>(
        &self,
        tree: usize,
        form: Form,
        read: impl FnOnce(Reader<Changing>) -> Result<R, StoreError>,
    ) -> Result<R, StoreError> {
        let nodes = Changing { rows: &self.keyspace.rows, cache: &self.cache };
        let Root { level, node } = &self.trees[tree];
        read(Reader { nodes: &nodes, form, level: *level, root: node.look() })
    }

    /// The value of a field. A member of a set has an empty one.
    pub fn get(&self, name: &[u8]) -> Result<Option<Bytes>, StoreError> {
        if self.is_expired(name)? {
            return Ok(None);
        }
        let found = self.reader(0, form_of(self.kind), |reader| reader.find(name))?;
        Ok(found.map(|found| found.value))
    }

    /// The element that has so many before it.
    pub fn at(&self, rank: u64) -> Result<Option<Found>, StoreError> {
        let mut at = None;
        self.scan(rank, false, &mut |found| {
            at = Some(found);
            Ok(false)
        })?;
        Ok(at)
    }

    /// Visits elements as [`super::Elements::scan`] does, as they are now; expired fields too.
    pub fn scan(
        &self,
        skip: u64,
        reverse: bool,
        visit: &mut dyn FnMut(Found) -> Result<bool, StoreError>,
    ) -> Result<(), StoreError> {
        self.reader(0, form_of(self.kind), |reader| reader.scan(skip, reverse, visit))
    }

    /// Gives a field of a hash a value and no deadline, or adds a member with an empty value to a set. What the
    /// value was.
    pub fn set(&mut self, name: &[u8], value: &[u8]) -> Result<Option<Bytes>, StoreError> {
        if self.is_expired(name)? {
            // As if it were new: it comes last in a small hash.
            self.forget(name)?;
        }
        self.put_deadline(name, 0)?;
        let old = self.change_first(Seek::Name(name), Action::Set(value))?;
        Ok(old.map(|old| old.value))
    }

    /// Removes a field or a member. What its value was, if it was there.
    pub fn remove(&mut self, name: &[u8]) -> Result<Option<Bytes>, StoreError> {
        // What is expired is left to clock entries: the key does not change.
        if self.is_expired(name)? { Ok(None) } else { self.forget(name) }
    }

    /// The same, also if it is expired.
    pub(super) fn forget(&mut self, name: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.put_deadline(name, 0)?;
        let old = self.change_first(Seek::Name(name), Action::Remove)?;
        Ok(old.map(|old| old.value))
    }

    /// Puts a string into a list, with so many before it: at most as many as there are.
    pub fn insert(&mut self, rank: u64, string: &[u8]) -> Result<(), StoreError> {
        assert!(rank <= self.count, "place {rank} in a list of {}", self.count);
        self.change_first(Seek::Rank(rank), Action::Insert(string)).map(drop)
    }

    /// Puts a string into a list where another one is.
    pub fn replace(&mut self, rank: u64, string: &[u8]) -> Result<(), StoreError> {
        assert!(rank < self.count, "place {rank} in a list of {}", self.count);
        self.change_first(Seek::Rank(rank), Action::Replace(string)).map(drop)
    }

    /// Removes the element that has so many before it. Not for sorted sets.
    pub fn remove_at(&mut self, rank: u64) -> Result<Found, StoreError> {
        assert!(rank < self.count, "place {rank} in a collection of {}", self.count);
        assert_ne!(self.kind, Type::SortedSet, "its members are in two trees");
        let old = self.change_first(Seek::Rank(rank), Action::Remove)?;
        Ok(old.expect("what has a rank is there"))
    }

    /// The score of a member of a sorted set.
    pub fn score(&self, member: &[u8]) -> Result<Option<f64>, StoreError> {
        if self.trees.len() > 1 {
            let Some(entry) = self.reader(1, FIELDS, |index| index.find(member))? else {
                return Ok(None);
            };
            let valid =
                self.reader(0, SCORES, |scores| is_valid(self.stale.as_ref(), &entry, &scores))?;
            return Ok(score_of(&entry.value).filter(|_| valid));
        }
        let mut score = None;
        self.scan(0, false, &mut |found| {
            if found.name.get(SCORE_BYTES..) == Some(member) {
                score = score_of(&found.name);
            }
            Ok(score.is_none())
        })?;
        Ok(score)
    }

    /// Gives a member of a sorted set a score, or adds it. What the score was.
    pub fn set_score(&mut self, member: &[u8], score: f64) -> Result<Option<f64>, StoreError> {
        assert!(!score.is_nan(), "a score that is no number");
        let old = self.score(member)?;
        if old == Some(score) {
            return Ok(old);
        }
        if let Some(old) = old {
            self.change_first(Seek::Name(&scored(old, member)), Action::Remove)?;
        }
        self.change_first(Seek::Name(&scored(score, member)), Action::Set(&[]))?;
        if self.trees.len() > 1 && !(old.is_some() && plants(Bug::ScoreInOneTree)) {
            let value = score_bytes(score);
            let replaced = self.change(1, FIELDS, Seek::Name(member), Action::Set(&value))?;
            if old.is_none() && replaced.is_some() {
                // The replaced entry was stale, so the size estimate did not include it.
                self.bytes += entry_bytes(member, &value, FIELDS) as u64;
                self.reduce_stale(1);
            } else if old.is_none() {
                self.limit_stale()?;
            }
        } else if self.trees[0].level > 0 {
            self.begin_members()?;
        }
        Ok(old)
    }

    /// Removes a member of a sorted set. What its score was, if it was there.
    pub fn remove_member(&mut self, member: &[u8]) -> Result<Option<f64>, StoreError> {
        let Some(old) = self.score(member)? else { return Ok(None) };
        self.change_first(Seek::Name(&scored(old, member)), Action::Remove)?;
        if self.trees.len() > 1 {
            self.change(1, FIELDS, Seek::Name(member), Action::Remove)?;
            if self.trees[0].level == 0 {
                self.end_members()?;
            }
        }
        Ok(Some(old))
    }

    /// Members of a sorted set as [`super::Elements::scan_scored`] visits them, as they are now.
    pub fn scan_scored(
        &self,
        skip: u64,
        reverse: bool,
        visit: &mut dyn FnMut(Bytes, f64) -> Result<bool, StoreError>,
    ) -> Result<(), StoreError> {
        self.scan(skip, reverse, &mut |found| {
            let (score, member) = split_scored(&found.name)?;
            visit(member, score)
        })
    }

    /// A sorted set that is no longer in one row gets a second tree, in which a member finds its score.
    fn begin_members(&mut self) -> Result<(), StoreError> {
        let mut members = Vec::new();
        self.scan_scored(0, false, &mut |member, score| {
            members.push((member, score));
            Ok(true)
        })?;
        self.trees.push(Root::default());
        for (member, score) in members {
            self.change(1, FIELDS, Seek::Name(&member), Action::Set(&score_bytes(score)))?;
        }
        Ok(())
    }

    fn end_members(&mut self) -> Result<(), StoreError> {
        if self.stale.is_some() {
            return self.rebuild_member_index();
        }
        let mut members = Vec::new();
        self.scan_scored(0, false, &mut |member, _| {
            members.push(member);
            Ok(true)
        })?;
        for member in members {
            self.change(1, FIELDS, Seek::Name(&member), Action::Remove)?;
        }
        self.trees.truncate(1);
        Ok(())
    }

    /// Subscribers are told of this event when the collection is written, if anything was changed.
    pub fn note(&mut self, event: &'static str) {
        self.events.push(event);
    }

    /// [`Collection::note`] and [`Collection::finish`].
    pub fn finish_as(mut self, event: &'static str) -> Result<(), StoreError> {
        self.note(event);
        self.finish()
    }

    /// Writes the changed nodes, and returns the content for the key's row.
    pub(super) fn write_nodes(self) -> (&'k mut Keyspace<'a>, Content) {
        let Collection { keyspace, bytes, stale, trees, cache, .. } = self;
        let rooted = Rooted { id: cache.place().id, next_node: cache.next_node() };
        cache.write(&mut keyspace.rows);
        let is_large = trees.len() > 1 || trees[0].level > 0;
        (keyspace, Content { rooted: is_large.then_some(rooted), bytes, stale, trees })
    }

    /// Writes what was changed. A collection without elements is no more there.
    pub fn finish(mut self) -> Result<(), StoreError> {
        if !self.changed {
            return Ok(());
        }
        let fields = self.field_deadlines()?;
        let Collection { key, old, kind, count, replaces, news, .. } = self;
        let (space, events) = (self.cache.place().space, std::mem::take(&mut self.events));
        let (keyspace, content) = self.write_nodes();
        if news > 0 {
            keyspace.tell(key, Type::Stream, news);
        }

        let is_gone = count == 0 && kind != Type::Stream;
        // The last field that was there may have gone before expired ones.
        if is_gone || is_past(fields.last_ms, keyspace.clock_ms()) {
            keyspace.bury_nodes(space, &content)?;
            match old {
                Some(old) if replaces => keyspace.delete(key, &old)?,
                Some(old) => {
                    keyspace.changes += 1;
                    keyspace.remove_row(keyspace.database, key, &old);
                    keyspace.notify_all(kind, &events, key);
                    keyspace.notify(EventClass::Generic, "del", key);
                }
                None => {}
            }
            return Ok(());
        }
        let version = keyspace.version;
        let deadline_ms = old.filter(|_| !replaces).map_or(0, |old| old.deadline_ms);
        let header = Header { kind, version, born: version, deadline_ms, size: count, fields };
        match replaces {
            true => keyspace.put(key, header, &content.encode(), old.as_ref())?,
            false => keyspace.put_row(key, header, &content.encode(), old.as_ref()),
        }
        keyspace.notify_all(kind, &events, key);
        Ok(())
    }
}
