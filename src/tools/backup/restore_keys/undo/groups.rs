//! Joins the selected writes that share a key. The keys of such a group are set back together.

/// The group of the keys that only flushes and range deletions have changed. Each is decided alone.
pub(super) const ALONE: u32 = 0;

/// What the writes of a group have done.
#[derive(Clone, Copy, Default)]
pub(super) struct Group {
    /// Whether a write may have moved data between keys: it has several, and did not only delete.
    pub moves: bool,
    /// Whether such a write may have moved data into a key with another expiry time.
    pub mixes_ttls: bool,
    /// Whether the selection leaves out a key of such a write, or a command of a transaction.
    pub is_cut: bool,
    pub has_old_values: bool,
    /// A lower bound for the size of the keys that the writes have created.
    pub created_bytes: u32,
    /// Whether a write has stored data from its client or script, which may be a copy; see `losses`.
    pub has_input: bool,
    /// Whether such a script has read a key that it has not changed.
    pub has_read: bool,
}

/// A union-find structure with one element for each write.
pub(super) struct Groups(Vec<(u32, Group)>);

impl Groups {
    pub fn new() -> Groups {
        Groups(vec![(ALONE, Group { has_old_values: true, ..Group::default() })])
    }

    pub fn add(&mut self) -> anyhow::Result<u32> {
        let id = u32::try_from(self.0.len())?;
        self.0.push((id, Group::default()));
        Ok(id)
    }

    /// Returns the id that all writes of a group share.
    pub fn root(&mut self, mut id: u32) -> u32 {
        loop {
            let parent = self.0[id as usize].0;
            if parent == id {
                return id;
            }
            let grandparent = self.0[parent as usize].0;
            self.0[id as usize].0 = grandparent;
            id = grandparent;
        }
    }

    pub fn get(&mut self, id: u32) -> &mut Group {
        let root = self.root(id);
        &mut self.0[root as usize].1
    }

    /// Returns the group of a key that belongs to both.
    pub fn join(&mut self, one: u32, other: u32) -> u32 {
        let (one, other) = (self.root(one), self.root(other));
        let (first, last) = (one.min(other), one.max(other));
        if first == ALONE || first == last {
            return last;
        }
        let joined = *self.get(last);
        self.0[last as usize].0 = first;
        let group = self.get(first);
        group.moves |= joined.moves;
        group.mixes_ttls |= joined.mixes_ttls;
        group.is_cut |= joined.is_cut;
        group.has_old_values |= joined.has_old_values;
        group.created_bytes = group.created_bytes.saturating_add(joined.created_bytes);
        group.has_input |= joined.has_input;
        group.has_read |= joined.has_read;
        first
    }
}
