//! Who still needs an entry that is to be deleted: groups that were not given it yet, and those that have not
//! acknowledged it.

use std::ops::Range;

use super::records::damaged;
use super::{GROUPS, ReadStream, StreamGroup, StreamId};
use crate::keyspace::V2;
use crate::keyspace::collection::Collection;
use crate::keyspace::elements::ENTRIES;
use crate::store::StoreError;

/// The most pending ids of each group that trimming holds at a time.
const BATCH_MAX: usize = 16_384;
/// A pass over the leaves is faster than cuts between the needed entries if at least one entry in this many is needed.
const PASS_RATIO: u64 = 256;
/// Neighbours that are deleted one by one, at most: it is quicker than to cut the tree.
const SINGLY_MAX: u64 = 8;

/// The groups of a stream, for one command that deletes entries. It may acknowledge some meanwhile.
#[derive(Clone, Debug, Default)]
pub struct Readers {
    /// Every group was given all up to here; `None`: there are no groups.
    delivered: Option<StreamId>,
    /// Those that have something to acknowledge.
    busy: Vec<StreamGroup>,
}

impl Readers {
    /// How many groups are looked at for an entry.
    pub fn busy(&self) -> usize {
        self.busy.len()
    }
}

impl Collection<'_, '_> {
    /// Its groups as they are now.
    pub fn readers(&self) -> Result<Readers, StoreError> {
        let groups = self.groups()?.into_iter().map(|(_, group)| group);
        let mut readers = Readers { delivered: None, busy: Vec::new() };
        for group in groups {
            let before = readers.delivered.unwrap_or(group.last);
            readers.delivered = Some(before.min(group.last));
            if self.pending_count(group, None)? > 0 {
                readers.busy.push(group);
            }
        }
        Ok(readers)
    }

    /// Whether any group has still to be given this entry, or to acknowledge it.
    pub fn is_needed(&self, readers: &Readers, id: StreamId) -> Result<bool, StoreError> {
        if readers.delivered.is_some_and(|delivered| delivered < id) {
            return Ok(true);
        }
        for group in &readers.busy {
            if self.pending(*group, id)?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Nobody has to acknowledge this entry any more.
    pub fn release(&mut self, readers: &Readers, id: StreamId) -> Result<(), StoreError> {
        for group in &readers.busy {
            if let Some(pending) = self.pending(*group, id)? {
                self.delete_pending(*group, &pending)?;
            }
        }
        Ok(())
    }

    /// Nobody has to acknowledge any of the first entries any more, however many.
    pub fn release_first(&mut self, count: u64) -> Result<(), StoreError> {
        if count == 0 {
            return Ok(());
        }
        let id_at = |place| match self.at(place)? {
            Some(found) => StreamId::of(&found.name),
            None => Err(damaged()),
        };
        let (first, last) = (id_at(0)?, id_at(count - 1)?);
        let ids = first..last.next().unwrap_or(StreamId::MAX);
        for group in self.readers()?.busy {
            self.release_range(group, &ids)?;
        }
        Ok(())
    }

    /// In time that grows with what is pending there or with the consumers, whichever are fewer.
    fn release_range(
        &mut self,
        group: StreamGroup,
        ids: &Range<StreamId>,
    ) -> Result<(), StoreError> {
        let ends = [ids.start, ids.end].map(|id| group.pending_name(id));
        let places = self.rank(GROUPS, &ends[0])?..self.rank(GROUPS, &ends[1])?;
        let count = places.end - places.start;
        if count > self.consumer_count(group)? {
            // The places of a group's own list are before those of its consumers, and stay right.
            for (name, _) in self.consumers(group)? {
                let ends = [ids.start, ids.end].map(|id| group.pending_of_name(&name, id));
                let places = self.rank(GROUPS, &ends[0])?..self.rank(GROUPS, &ends[1])?;
                self.cut_records(places)?;
            }
            return self.cut_records(places);
        }
        let mut all = Vec::new();
        if count > 0 {
            self.all_pending(group, None, ids.start, &mut |pending| {
                all.push(pending);
                Ok((all.len() as u64) < count)
            })?;
        }
        all.iter().try_for_each(|pending| self.delete_pending(group, pending))
    }

    /// Deletes the first entries before an id that nobody needs, so many at most. How many there were.
    ///
    /// The search ends once it has passed over `passed_over_max` needed entries.
    pub fn trim_unneeded(
        &mut self,
        before: StreamId,
        most: u64,
        passed_over_max: usize,
    ) -> Result<u64, StoreError> {
        let readers = self.readers()?;
        let end = match readers.delivered.and_then(StreamId::next) {
            Some(undelivered) => before.min(undelivered),
            None => before,
        };
        // Few are looked up at first: mostly the oldest entries can go.
        let (mut begin, mut batch) = (StreamId::MIN, 16);
        let (mut place, mut left, mut passed_over) = (0, most, 0);
        while left > 0 && begin < end && passed_over < passed_over_max {
            let (needed, known) = self.needed(&readers, begin..end, batch)?;
            passed_over += needed.len();
            (begin, batch) = (known, (batch * 4).min(BATCH_MAX));
            if self.is_at_least(V2) && needed.len() as u64 > SINGLY_MAX {
                let ranks = place..self.entries_before(known)?.max(place);
                if needed.len() as u64 * PASS_RATIO >= ranks.end - ranks.start {
                    let removed = self.remove_all_but(ranks.clone(), &needed, left)?;
                    (place, left) = (ranks.end - removed, left - removed);
                    continue;
                }
            }
            let mut needed = needed.into_iter().peekable();
            while left > 0 {
                self.walk(0, place, false, &mut |found| {
                    let id = StreamId::of(&found.name)?;
                    while needed.next_if(|needed| *needed < id).is_some() {}
                    let stays = needed.next_if_eq(&id).is_some();
                    place += u64::from(stays);
                    Ok(stays)
                })?;
                let next = needed.peek().copied();
                let free = self.entries_before(next.unwrap_or(known))?.saturating_sub(place);
                let free = free.min(left);
                self.remove_places(place..place + free)?;
                left -= free;
                // Without anything free before it, what is needed next was deleted already, as was all behind it.
                if next.is_none() || free == 0 {
                    break;
                }
            }
        }
        Ok(most - left)
    }

    /// Removes the first `most` entries at these ranks whose ids are not in `needed`, which is sorted.
    fn remove_all_but(
        &mut self,
        ranks: Range<u64>,
        needed: &[StreamId],
        mut most: u64,
    ) -> Result<u64, StoreError> {
        let mut needed = needed.iter().copied().peekable();
        self.retain(0, ENTRIES, ranks, &mut |name, _| {
            let Ok(id) = StreamId::of(name) else { return true };
            while needed.next_if(|needed| *needed < id).is_some() {}
            let stays = most == 0 || needed.peek() == Some(&id);
            most -= u64::from(!stays);
            stays
        })
    }

    /// What is pending among these ids, in order, and up to where that is all; so many of each group at most.
    fn needed(
        &self,
        readers: &Readers,
        ids: Range<StreamId>,
        most: usize,
    ) -> Result<(Vec<StreamId>, StreamId), StoreError> {
        let (mut needed, mut known) = (Vec::new(), ids.end);
        for group in &readers.busy {
            let mut count = 0;
            self.all_pending(*group, None, ids.start, &mut |pending| {
                if pending.id >= known {
                    return Ok(false);
                }
                needed.push(pending.id);
                count += 1;
                if count == most {
                    known = pending.id.next().unwrap_or(StreamId::MAX);
                }
                Ok(count < most)
            })?;
        }
        needed.retain(|id| *id < known);
        needed.sort_unstable();
        needed.dedup();
        Ok((needed, known))
    }

    fn remove_places(&mut self, places: Range<u64>) -> Result<(), StoreError> {
        if places.end - places.start > SINGLY_MAX {
            return self.remove_range(0, ENTRIES, places);
        }
        for _ in places.clone() {
            self.remove_at(places.start)?;
        }
        Ok(())
    }
}
