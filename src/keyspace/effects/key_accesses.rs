//! Which keys an entry has changed and read, for clients who keep values of their own.

use bytes::Bytes;

use super::{Keyspace, View};
use crate::planted::{Bug, plants};

/// Keys that are noted as read by one entry or view. Beyond that, clients are told to forget everything.
const READ_BYTES_MAX: usize = 16 << 20;

/// What the keys take that have been noted as read.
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

/// A key of any logical database that an entry has to do with.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Touched {
    /// Its name.
    pub key: Bytes,
    /// The entry's item that did it; `None`: nobody asked for it, as when a key expires.
    pub item: Option<u32>,
    /// Its value was read, and is as it was.
    pub read: bool,
}

/// More than really changed, where a part was undone.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Changed {
    /// In order. One may be there several times.
    pub keys: Vec<Touched>,
    /// Others have changed as well: databases were emptied, or a range of keys.
    pub all: bool,
}

impl Changed {
    /// Any key may have changed.
    pub const ALL: Changed = Changed { keys: Vec::new(), all: true };

    /// Whether there is anything to tell.
    pub fn is_empty(&self) -> bool {
        self.keys.is_empty() && !self.all
    }
}

/// What a keyspace needs for that.
#[derive(Default)]
pub(super) struct Touching {
    pub changed: Changed,
    /// See [`Touched::item`].
    item: Option<u32>,
    /// Somebody wants to know what is read.
    notes_reads: bool,
    read_bytes: ReadBytes,
}

impl Keyspace<'_> {
    /// From now on what is read is noted as well, if somebody wants to know.
    pub fn note_reads(&mut self, wanted: bool) {
        self.touching.notes_reads = wanted;
    }

    /// From now on it is this item that changes and reads keys.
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

    /// A command has read these keys.
    pub fn note_read<'k>(&mut self, keys: impl Iterator<Item = &'k Bytes>) {
        if self.touching.notes_reads && !plants(Bug::ReadsOfLogUntracked) {
            let item = self.touching.item;
            let touched = |key: &Bytes| Touched { key: key.clone(), item, read: true };
            let Touching { changed, read_bytes, .. } = &mut self.touching;
            changed.keys.extend(keys.take_while(|key| read_bytes.admit(key)).map(touched));
            changed.all |= read_bytes.is_exceeded();
        }
    }

    /// What the entry has changed. To be asked at the end.
    pub fn take_changed(&mut self) -> Changed {
        std::mem::take(&mut self.touching.changed)
    }
}

impl View<'_> {
    /// A script has read these keys.
    pub fn note_read<'k>(&self, keys: impl Iterator<Item = &'k Bytes>) {
        let (read, bytes) = &mut *self.read_by_script.borrow_mut();
        read.extend(keys.take_while(|key| bytes.admit(key)).cloned());
    }

    /// What scripts have read, in order; `None`: too much to tell.
    pub fn take_read_by_script(&self) -> Option<Vec<Bytes>> {
        let (read, bytes) = self.read_by_script.take();
        (!bytes.is_exceeded()).then_some(read)
    }
}
