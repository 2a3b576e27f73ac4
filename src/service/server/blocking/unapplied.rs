//! Counts the writes that are on their way through the log, by the slots of their keys.
//!
//! The writes to a slot form a sequence for as long as its count stays above zero. A write in a sequence
//! may run only if the log has passed over none of the earlier ones (`command/apply/guards.rs`).

use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};

use parking_lot::Mutex;

/// What a write adds to a count if it would change nothing at its arrival. Any other write adds 1.
pub(in crate::server) const NO_OP: u64 = 1 << 32;

/// It must not block.
pub(super) type Proceed = Box<dyn FnOnce() + Send>;

#[derive(Default)]
struct Slot {
    count: AtomicU64,
    /// The value of [`Unapplied::settled`] when the sequence began. A reader may see an older one.
    since: AtomicU64,
}

#[derive(Default)]
pub(in crate::server) struct Unapplied {
    slots: OnceLock<Box<[Slot]>>,
    /// A log index that is applied, and not below any at which a submission has come back.
    settled: AtomicU64,
    /// Those who wait for the end of a slot's sequence.
    waiting: Mutex<BTreeMap<u16, Vec<Proceed>>>,
    has_waiting: AtomicBool,
}

impl Unapplied {
    fn slot(&self, slot: u16) -> &Slot {
        let all = || std::iter::repeat_with(Slot::default).take(1 << 16).collect();
        &self.slots.get_or_init(all)[usize::from(slot)]
    }

    /// Returns the sum that the writes to a slot have added.
    pub fn count(&self, slot: u16) -> u64 {
        self.slots.get().map_or(0, |slots| slots[usize::from(slot)].count.load(SeqCst))
    }

    /// Adds a write. If it joins a sequence, returns an index that was applied before that began.
    pub fn add(&self, slot: u16, weight: u64) -> Option<u64> {
        let (settled, slot) = (self.settled.load(SeqCst), self.slot(slot));
        if slot.count.fetch_add(weight, SeqCst) > 0 {
            return Some(slot.since.load(SeqCst));
        }
        if slot.since.load(SeqCst) < settled {
            slot.since.store(settled, SeqCst);
        }
        None
    }

    /// Removes a write, and returns those who have waited for that.
    pub(super) fn remove(&self, slot: u16, weight: u64) -> Vec<Proceed> {
        let is_last = self.slot(slot).count.fetch_sub(weight, SeqCst) == weight;
        if !is_last || !self.has_waiting.load(SeqCst) {
            return Vec::new();
        }
        let mut waiting = self.waiting.lock();
        let woken = waiting.remove(&slot).unwrap_or_default();
        self.has_waiting.store(!waiting.is_empty(), SeqCst);
        woken
    }

    /// Records that a submission has come back from an entry up to `index`, which is applied.
    pub fn note_return(&self, index: u64) {
        self.settled.fetch_max(index, SeqCst);
    }

    /// Returns whether a slot has a sequence that began before the entry `index` was applied.
    pub fn is_older(&self, slot: u16, index: u64) -> bool {
        self.count(slot) > 0 && self.slot(slot).since.load(SeqCst) < index
    }

    /// Keeps `proceed` until the slot's sequence ends, or returns it unless [`Unapplied::is_older`].
    pub(super) fn wait(&self, slot: u16, index: u64, proceed: Proceed) -> Option<Proceed> {
        let mut waiting = self.waiting.lock();
        self.has_waiting.store(true, SeqCst);
        if !self.is_older(slot, index) {
            self.has_waiting.store(!waiting.is_empty(), SeqCst);
            return Some(proceed);
        }
        waiting.entry(slot).or_default().push(proceed);
        None
    }

    /// Returns all who wait. Another key of a slot can keep its sequence from ending.
    pub(super) fn take_waiting(&self) -> Vec<Proceed> {
        let mut waiting = self.waiting.lock();
        self.has_waiting.store(false, SeqCst);
        std::mem::take(&mut *waiting).into_values().flatten().collect()
    }
}
