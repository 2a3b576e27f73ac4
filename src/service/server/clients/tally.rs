//! Counts rare events by kind, until the diagnosis takes them.

use std::collections::BTreeMap;

use parking_lot::Mutex;

/// When events of one kind show that clients suffer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Harm {
    /// One is enough.
    Always,
    /// Every failover causes some, so they must last.
    IfLasting,
    /// Probes and typing errors cause a few, so they must last and be frequent.
    IfFrequent,
    /// Working programs cause some, so they must also be a noticeable share of all requests, or half of
    /// the calls of their commands.
    IfCommon,
}

/// The code of an error or the reason for closing a connection, and its harm.
pub type Event = (&'static str, Harm);
/// The number of each event, and the command or client of one of them.
pub type Events = BTreeMap<Event, (u64, Option<String>)>;

#[derive(Debug, Default)]
pub struct Tally(Mutex<Events>);

impl Tally {
    pub fn add(&self, event: Event, example: impl FnOnce() -> Option<String>) {
        self.0.lock().entry(event).or_insert_with(|| (0, example())).0 += 1;
    }

    pub fn take(&self) -> Events {
        std::mem::take(&mut *self.0.lock())
    }
}
