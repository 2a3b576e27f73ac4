//! Records the pub/sub messages that a log entry or a read-only script publishes, and the keys that
//! it accesses.

use bytes::Bytes;

use super::key_accesses::{AccessRecorder, Changed, KeyAccess};
use super::key_events::Published;
use super::messages::ChannelMessage;
use crate::keyspace::{Keyspace, View};
use crate::planted::{Bug, plants};

impl Keyspace<'_> {
    /// Buffers a pub/sub message until the log entry has been applied. The message is dropped if
    /// its command is rolled back.
    pub fn publish(&mut self, message: ChannelMessage) {
        self.budget().hold(message.memory_bytes());
        self.published.push(Published::Message(message));
    }

    /// Returns the pub/sub messages and keyspace events of the current log entry, in order. Call
    /// this after the entry is applied.
    pub fn take_published(&mut self) -> Vec<Published> {
        std::mem::take(&mut self.published)
    }

    /// Sets whether the keys that commands read are recorded from now on, for CLIENT TRACKING.
    pub fn note_reads(&mut self, wanted: bool) {
        self.accesses.notes_reads = wanted;
    }

    /// Attributes subsequent key accesses to the command or transaction at position `item` in the
    /// log entry. With `None`, they are attributed to no client.
    pub fn attribute_accesses_to(&mut self, item: Option<u32>) {
        self.accesses.item = item;
    }

    pub(in crate::keyspace) fn note_changed(&mut self, key: &[u8]) {
        let (key, item) = (Bytes::copy_from_slice(key), self.accesses.item);
        self.accesses.changed.keys.push(KeyAccess { key, item, read: false });
    }

    pub(in crate::keyspace) fn note_all_changed(&mut self) {
        self.accesses.changed.all = true;
    }

    /// Records that a command read these keys.
    pub fn note_read<'k>(&mut self, keys: impl Iterator<Item = &'k Bytes>) {
        if self.accesses.notes_reads && !plants(Bug::TransactionReadsUntracked) {
            let item = self.accesses.item;
            let touched = |key: &Bytes| KeyAccess { key: key.clone(), item, read: true };
            let AccessRecorder { changed, read_bytes, .. } = &mut self.accesses;
            changed.keys.extend(keys.take_while(|key| read_bytes.admit(key)).map(touched));
            changed.all |= read_bytes.is_exceeded();
        }
    }

    /// Returns the key accesses recorded for the current log entry. Call this after the entry is
    /// applied.
    pub fn take_changed(&mut self) -> Changed {
        std::mem::take(&mut self.accesses.changed)
    }
}

impl View<'_> {
    /// Buffers a pub/sub message from a read-only script. It is published once it is certain that
    /// the script will not be run again.
    pub fn publish(&self, message: ChannelMessage) {
        self.published.borrow_mut().push(message);
    }

    /// Returns the buffered messages in order.
    pub fn take_published(&self) -> Vec<ChannelMessage> {
        self.published.take()
    }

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
