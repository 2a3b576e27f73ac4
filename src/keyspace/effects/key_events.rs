//! Keyspace notifications: what happens to keys, told to the subscribers of channels that Redis has for it.
//!
//! ```text
//! row:    space 0, tag `N`; not there until a client has changed the setting
//! value:  the letters of the classes, as CONFIG GET shows them
//! ```
//!
//! Events are no state: where nodes have different defaults, their subscribers hear different events, and the rows are
//! the same.

use std::fmt;

use bytes::Bytes;

use super::header::is_past;
use super::{ChannelMessage, Header, Keyspace, Published, Type};
use crate::store::{Rows, RowsMut, StoreError};

const ROW: [u8; 5] = [0, 0, 0, 0, b'N'];

/// What events are about, and which channels they go to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EventClass {
    /// Commands for keys of any type.
    Generic,
    /// Commands for strings, and so on.
    String,
    /// See `String`.
    List,
    /// See `String`.
    Set,
    /// See `String`.
    Hash,
    /// See `String`.
    SortedSet,
    /// Keys and fields whose deadlines have come.
    Expired,
    /// There are none: nothing is evicted.
    Evicted,
    /// See `String`.
    Stream,
    /// There are none: nor are there modules.
    Module,
    /// Keys that come into being.
    New,
    /// `__keyspace@<db>__:<key>` gets the events.
    ByKey,
    /// `__keyevent@<db>__:<event>` gets the keys.
    ByEvent,
    /// There are none: reads are not in the log.
    Missed,
}

use EventClass::{
    ByEvent, ByKey, Evicted, Expired, Generic, Hash, List, Missed, Module, New, Set, SortedSet,
    Stream, String as Strings,
};

/// In the order in which Redis writes them.
const LETTERS: [(u8, EventClass); 14] = [
    (b'g', Generic),
    (b'$', Strings),
    (b'l', List),
    (b's', Set),
    (b'h', Hash),
    (b'z', SortedSet),
    (b'x', Expired),
    (b'e', Evicted),
    (b't', Stream),
    (b'd', Module),
    (b'n', New),
    (b'K', ByKey),
    (b'E', ByEvent),
    (b'm', Missed),
];

/// What the letter `A` stands for: so many of them.
const ALL: usize = 10;

/// The setting `notify-keyspace-events`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct EventClasses(u16);

impl EventClasses {
    /// No events.
    pub const NONE: EventClasses = EventClasses(0);

    /// All letters there are, in the order of Redis' error.
    pub const LETTERS: &str = "Ag$lshzxeKEtmdn";

    /// As Redis reads it; `None`: there is another letter.
    pub fn parse(letters: &[u8]) -> Option<EventClasses> {
        letters.iter().try_fold(EventClasses::NONE, |classes, letter| match letter {
            b'A' => Some(EventClasses(classes.0 | EventClasses::all().0)),
            _ => {
                let (_, class) = LETTERS.iter().find(|(known, _)| known == letter)?;
                Some(classes.with(*class))
            }
        })
    }

    fn all() -> EventClasses {
        LETTERS[..ALL].iter().fold(EventClasses::NONE, |classes, (_, class)| classes.with(*class))
    }

    fn with(self, class: EventClass) -> EventClasses {
        EventClasses(self.0 | 1 << class as u16)
    }

    fn has(self, class: EventClass) -> bool {
        self.0 & 1 << class as u16 != 0
    }

    /// What the cluster was told; `None`: nothing yet, and the config file's value holds.
    pub fn read(rows: &(impl Rows + ?Sized)) -> Result<Option<EventClasses>, StoreError> {
        let Some(row) = rows.get(&ROW)? else { return Ok(None) };
        let damaged = || StoreError::Damaged(format!("the classes of events {row:?}"));
        EventClasses::parse(&row).map(Some).ok_or_else(damaged)
    }
}

impl fmt::Display for EventClasses {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let has_all = self.0 & EventClasses::all().0 == EventClasses::all().0;
        if has_all {
            f.write_str("A")?;
        }
        let rest = &LETTERS[if has_all { ALL } else { 0 }..];
        let letters = rest.iter().filter(|(_, class)| self.has(*class));
        letters.map(|(letter, _)| char::from(*letter)).try_for_each(|it| write!(f, "{it}"))
    }
}

/// Something has happened to a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyEvent {
    db: u8,
    event: &'static str,
    key: Bytes,
    classes: EventClasses,
}

impl KeyEvent {
    /// What subscribers of this node get, in order.
    pub fn messages(&self) -> impl Iterator<Item = ChannelMessage> {
        let KeyEvent { db, event, key, classes } = self;
        let by_key = classes.has(ByKey).then(|| {
            let channel = [format!("__keyspace@{db}__:").as_bytes(), key].concat();
            ChannelMessage::new(false, &channel, event.as_bytes())
        });
        let by_event = classes.has(ByEvent).then(|| {
            ChannelMessage::new(false, format!("__keyevent@{db}__:{event}").as_bytes(), key)
        });
        by_key.into_iter().chain(by_event)
    }
}

impl Type {
    /// Of events about commands for such keys.
    pub(super) fn event_class(self) -> EventClass {
        match self {
            Type::String => Strings,
            Type::List => List,
            Type::Set => Set,
            Type::Hash => Hash,
            Type::SortedSet => SortedSet,
            Type::Stream => Stream,
        }
    }
}

impl Keyspace<'_> {
    /// These events are wanted from here on; nobody else is told of that.
    pub fn know_events(&mut self, classes: EventClasses) {
        self.events = classes;
    }

    /// Which events are wanted now.
    pub fn events(&self) -> EventClasses {
        self.events
    }

    /// From here on all nodes tell of these events.
    pub fn want_events(&mut self, classes: EventClasses) {
        self.rows.put(&ROW, classes.to_string().into());
        self.events = classes;
    }

    /// Tells of an event in the selected database once the entry is applied, unless its part is undone.
    pub fn notify(&mut self, class: EventClass, event: &'static str, key: &[u8]) {
        self.notify_in(self.database, class, event, key);
    }

    /// Tells of a key that was given a whole value. In Redis one that `was_there` is new as well: it was deleted before.
    pub fn notify_copied(&mut self, event: &'static str, key: &[u8], was_there: bool) {
        if was_there {
            self.notify(New, "new", key);
        }
        self.notify(Generic, event, key);
    }

    /// Tells of a string that was set; `deadline_ms`: with a deadline of its own.
    pub fn notify_set(&mut self, key: &[u8], deadline_ms: Option<u64>) {
        self.notify(Strings, "set", key);
        let Some(deadline_ms) = deadline_ms else { return };
        self.notify(Generic, "expire", key);
        if is_past(deadline_ms, self.meta.clock_ms) {
            self.notify(Expired, "expired", key);
        }
    }

    /// Tells of a key that was given this deadline (0: none). One that is past has deleted it, which was told.
    pub fn notify_deadline(&mut self, key: &[u8], deadline_ms: u64) {
        if !is_past(deadline_ms, self.meta.clock_ms) {
            self.notify(Generic, if deadline_ms == 0 { "persist" } else { "expire" }, key);
        }
    }

    /// Tells of events about a key of this type.
    pub(super) fn notify_all(&mut self, kind: Type, events: &[&'static str], key: &[u8]) {
        events.iter().for_each(|event| self.notify(kind.event_class(), event, key));
    }

    /// Tells of a key that is gone because deadlines have come: its own, or those of all its fields.
    pub(super) fn notify_expired(&mut self, database: usize, key: &[u8], header: &Header) {
        if is_past(header.deadline_ms, self.meta.clock_ms) {
            self.notify_in(database, Expired, "expired", key);
        } else {
            self.notify_in(database, Hash, "hexpired", key);
            self.notify_in(database, Generic, "del", key);
        }
    }

    fn notify_in(&mut self, database: usize, class: EventClass, event: &'static str, key: &[u8]) {
        let classes = self.events;
        if classes.has(class) && (classes.has(ByKey) || classes.has(ByEvent)) {
            let (db, key) = (database as u8, Bytes::copy_from_slice(key));
            self.published.push(Published::Event(KeyEvent { db, event, key, classes }));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn classes_are_shown_as_redis_shows_them() {
        for (letters, shown) in [
            ("", ""),
            ("KEA", "AKE"),
            ("EKlg", "glKE"),
            ("Kg$lshzxetdE", "AKE"),
            ("AKEnm", "AnKEm"),
            ("m", "m"),
        ] {
            let classes = EventClasses::parse(letters.as_bytes()).expect("letters of classes");
            assert_eq!(classes.to_string(), shown);
            assert_eq!(EventClasses::parse(shown.as_bytes()), Some(classes));
        }
        assert_eq!(EventClasses::parse(b"KEq"), None);
    }
}
