//! Which earlier requests a request must not pass.
//!
//! | The later request | Waits for an earlier | Until that is |
//! |---|---|---|
//! | Write or blocking command | Write or blocking command with the same key, or a flush | Submitted |
//! | Write | Subscription to notifications | In effect |
//! | Message | Message on the same channel | Submitted, or delivered if the later one is not logged |
//! | Message | Subscription to its channel or to any pattern | In effect |
//! | Script that may write | Subscription | In effect |
//! | Subscription | Message on its channel | Delivered |
//! | Transaction that subscribes | Script or message | Applied |

use crate::command::admission::Admitted;
use crate::command::spec::{Behaviour, Flag, Group, Spec};
use crate::keyspace::subscribers::{Kind, Name};
use crate::keyspace::{order_hash, order_slot};
use crate::server::blocking::order::Mark;
use crate::server::pubsub::sequence::may_match_events;

/// The hashes of the keys and channels that requests write to or block on. Equal keys in different databases count as one.
#[derive(Default)]
pub struct Names {
    pub keys: Vec<u64>,
    channels: Vec<u64>,
    has_script: bool,
    has_flush: bool,
}

/// Returns whether a write without keys replaces whole databases.
fn is_flush(spec: &Spec) -> bool {
    let is_sweeping = spec.does(Behaviour::ChangesDatabase) || spec.does(Behaviour::Deletes);
    // The others delete ranges, indexes or users.
    let is_about_keys =
        !spec.has(Flag::Admin) && !matches!(spec.group, Group::Arakoon | Group::Search);
    is_sweeping && is_about_keys
}

impl Names {
    #[inline]
    pub fn add(&mut self, call: Admitted) {
        let spec = call.spec();
        if spec.is_write() || spec.waits(call.args()).is_some() {
            self.keys.extend(call.keys().map(|key| order_hash(key)));
            self.has_script |= spec.runs_lua();
            self.has_flush |= spec.keys.is_empty() && is_flush(spec);
        } else if spec.publishes() {
            self.channels.push(order_hash(&call.args()[1]));
        }
    }

    /// Moves all names of `other` here.
    #[inline]
    pub fn append(&mut self, other: &mut Names) {
        self.keys.append(&mut other.keys);
        self.channels.append(&mut other.channels);
        self.has_script |= std::mem::take(&mut other.has_script);
        self.has_flush |= std::mem::take(&mut other.has_flush);
    }

    #[inline]
    pub fn clear(&mut self) {
        self.keys.clear();
        self.channels.clear();
        (self.has_script, self.has_flush) = (false, false);
    }

    /// Returns the slots of the keys, and then those of the channels.
    pub fn slots(&self) -> impl Iterator<Item = u16> {
        self.keys.iter().chain(&self.channels).map(|hash| order_slot(*hash))
    }

    pub fn is_empty(&self) -> bool {
        !self.writes() && !self.may_publish()
    }

    fn writes(&self) -> bool {
        self.has_flush || !self.keys.is_empty()
    }

    pub fn may_publish(&self) -> bool {
        self.has_script || !self.channels.is_empty()
    }

    /// Returns the marks of requests that wait.
    pub fn marks(&self) -> Vec<Mark> {
        let mut marks: Vec<Mark> = self.keys.iter().copied().map(Mark::Key).collect();
        marks.extend(self.writes().then_some(Mark::AnyKey));
        marks.extend(self.has_flush.then_some(Mark::AllKeys));
        marks.extend(self.channels.iter().copied().map(Mark::Message));
        marks.extend(self.may_publish().then_some(Mark::AnyUndelivered));
        marks
    }

    /// Returns the further marks of requests that are submitted to the log.
    pub fn marks_in_log(&self) -> Vec<Mark> {
        let mut marks: Vec<Mark> = self.channels.iter().copied().map(Mark::Undelivered).collect();
        marks.dedup();
        marks.extend(self.may_publish().then_some(Mark::AnyUndelivered));
        marks
    }

    /// Returns the marks that the requests must not pass on their way to the log.
    pub fn awaited(&self) -> Vec<Mark> {
        let mut marks: Vec<Mark> = self.keys.iter().copied().map(Mark::Key).collect();
        if self.writes() {
            marks.extend([Mark::AllKeys, Mark::Notifications]);
        }
        marks.extend(self.has_flush.then_some(Mark::AnyKey));
        marks.extend(self.has_script.then_some(Mark::AnySubscription));
        for channel in &self.channels {
            marks.extend([Mark::Message(*channel), Mark::Subscription(*channel)]);
        }
        marks.extend((!self.channels.is_empty()).then_some(Mark::Pattern));
        marks
    }

    /// Like [`Names::awaited`], for requests that take effect without the log.
    pub fn awaited_outside_log(&self) -> Vec<Mark> {
        let undelivered = self.channels.iter().copied().map(Mark::Undelivered);
        self.awaited().into_iter().chain(undelivered).collect()
    }
}

/// Returns the marks of a subscription that is about to begin or end.
pub fn marks_of_change((kind, name): &Name) -> impl Iterator<Item = Mark> + use<> {
    let own =
        if *kind == Kind::Pattern { Mark::Pattern } else { Mark::Subscription(order_hash(name)) };
    let events = may_match_events(*kind, name).then_some(Mark::Notifications);
    [own, Mark::AnySubscription].into_iter().chain(events)
}

/// Returns the marks that a change of the subscription to this channel must not pass.
pub fn awaited_by_change(channel: &[u8]) -> [Mark; 2] {
    [Mark::Message, Mark::Undelivered].map(|mark| mark(order_hash(channel)))
}

/// Returns the marks that a message on this channel must not pass outside of the log.
pub fn awaited_by_message(channel: &[u8]) -> Vec<Mark> {
    Names { channels: vec![order_hash(channel)], ..Names::default() }.awaited_outside_log()
}
