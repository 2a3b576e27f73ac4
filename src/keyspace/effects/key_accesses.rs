//! The keys that a log entry changed or read, which client-side caching (CLIENT TRACKING) needs.

use bytes::Bytes;

use super::{Keyspace, View};
use crate::planted::{Bug, plants};

/// The most memory for the read keys of one entry or view. Beyond it, tracking clients must
/// invalidate their whole cache.
const READ_BYTES_MAX: usize = 16 << 20;

/// The memory used by the keys that have been recorded as read.
#[derive(Default)]
pub(super) struct ReadBytes(usize);

impl ReadBytes {
    fn admit(&mut self, key: &[u8]) -> bool {
        self.0 += size_of::<Touched>() + key.len();
        !self.is_exceeded()
    }

    fn is_exceeded(&self) -> bool {
        self.0 > READ_BYTES_MAX
    }
}

/// One access to a key, in any logical database.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Touched {
    /// The key.
    pub key: Bytes,
    /// The position of the item that accessed the key. `None` if no client caused it, as when a key
    /// expires.
    pub item: Option<u32>,
    /// Whether the key was only read.
    pub read: bool,
}

/// The key accesses of one entry. They can include changes that were rolled back.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Changed {
    /// The accesses in order. A key can occur several times.
    pub keys: Vec<Touched>,
    /// Whether unlisted keys may have changed too, for example because a database was flushed.
    pub all: bool,
}

impl Changed {
    /// The value that invalidates all keys.
    pub const ALL: Changed = Changed { keys: Vec::new(), all: true };

    /// Returns whether there is nothing to report.
    pub fn is_empty(&self) -> bool {
        self.keys.is_empty() && !self.all
    }
}

/// The state for recording key accesses while an entry is applied.
#[derive(Default)]
pub(super) struct Touching {
    pub changed: Changed,
    /// See [`Touched::item`].
    item: Option<u32>,
    /// Whether reads are recorded as well as changes.
    notes_reads: bool,
    read_bytes: ReadBytes,
}

impl Keyspace<'_> {
    /// Sets whether reads are recorded from now on.
    pub fn note_reads(&mut self, wanted: bool) {
        self.touching.notes_reads = wanted;
    }

    /// Attributes the following key accesses to this item.
    pub fn act_for(&mut self, item: Option<u32>) {
        self.touching.item = item;
    }

    pub(super) fn note_changed(&mut self, key: &[u8]) {
        let (key, item) = (Bytes::copy_from_slice(key), self.touching.item);
        self.touching.changed.keys.push(Touched { key, item, read: false });
    }

    pub(super) fn note_all_changed(&mut self) {
        self.touching.changed.all = true;
    }

    /// Records that a command read these keys.
    pub fn note_read<'k>(&mut self, keys: impl Iterator<Item = &'k Bytes>) {
        if self.touching.notes_reads && !plants(Bug::ReadsOfLogUntracked) {
            let item = self.touching.item;
            let touched = |key: &Bytes| Touched { key: key.clone(), item, read: true };
            let Touching { changed, read_bytes, .. } = &mut self.touching;
            changed.keys.extend(keys.take_while(|key| read_bytes.admit(key)).map(touched));
            changed.all |= read_bytes.is_exceeded();
        }
    }

    /// Returns the entry's key accesses. Call this at the end of the entry.
    pub fn take_changed(&mut self) -> Changed {
        std::mem::take(&mut self.touching.changed)
    }
}

impl View<'_> {
    /// Records that a script read these keys.
    pub fn note_read<'k>(&self, keys: impl Iterator<Item = &'k Bytes>) {
        let (read, bytes) = &mut *self.read_by_script.borrow_mut();
        read.extend(keys.take_while(|key| bytes.admit(key)).cloned());
    }

    /// Returns the keys that scripts read, in order, or `None` if there were too many to record.
    pub fn take_read_by_script(&self) -> Option<Vec<Bytes>> {
        let (read, bytes) = self.read_by_script.take();
        (!bytes.is_exceeded()).then_some(read)
    }
}
