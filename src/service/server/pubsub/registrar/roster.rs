//! This node's subscribers in one group of the subscription table, and their changes on the way to the log.
//!
//! A group has one report in flight, which is repeated until the table shows a new report id. If that id
//! is another one, a second node has changed the group, and the rows of this node's subscribers may be gone.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use bytes::Bytes;

use super::{GRACE_US, Local};
use crate::keyspace::subscribers::{
    Change, Edit, Group, GroupState, Kind, Name, Update, stored_name,
};
use crate::server::clients::mailbox::Mailbox;
use crate::server::pubsub::sequence::Switch;

/// The most changes in a report, and the most rows that one step of a sweep reads.
const CHANGES_MAX: usize = 2048;
/// A report ends with the name that reaches this size.
const REPORT_BYTES: usize = 256 << 10;
/// A report is repeated after this time plus half of its age.
const REPEAT_US: u64 = 200_000;
/// The subscribers that wait for a report are closed after this time.
const REPORT_US_MAX: u64 = 2 * GRACE_US;

/// A client that has or had subscriptions in the table.
pub(super) struct Subscriber {
    pub client: u64,
    pub mailbox: Arc<Mailbox>,
    /// The names that have rows, or will have them.
    pub rows: BTreeSet<Name>,
    /// Those whose subscriptions have ended.
    pub ended: Vec<Name>,
    /// The names whose change was logged before its request, by an earlier master or for a transaction.
    /// Each has the number of its changes.
    pub unclaimed: BTreeMap<Name, usize>,
    /// Whether the table has had any of its subscriptions.
    pub is_listed: bool,
    /// How many of its queued changes the table needs to have its subscriptions from before the table.
    pub missing: usize,
    /// Whether its connection has ended, so that only its proxy can bring it back.
    pub is_absent: bool,
}

impl Subscriber {
    pub fn new(client: u64, mailbox: &Arc<Mailbox>) -> Subscriber {
        let (rows, ended, unclaimed, is_listed, missing, is_absent) = Default::default();
        let mailbox = mailbox.clone();
        Subscriber { client, mailbox, rows, ended, unclaimed, is_listed, missing, is_absent }
    }

    /// Takes one change of `name` that the log already has. Returns false if there is none.
    pub fn claim(&mut self, name: &Name) -> bool {
        let Some((name, count)) = self.unclaimed.remove_entry(name) else { return false };
        if count > 1 {
            self.unclaimed.insert(name, count - 1);
        }
        true
    }
}

struct Report {
    id: u64,
    /// The number of its changes, which are the first of the queue.
    count: usize,
    encoded: Bytes,
    began_us: u64,
    due_us: u64,
}

pub(super) struct Roster {
    group: Group,
    state: GroupState,
    pub subscribers: BTreeMap<u64, Subscriber>,
    /// When the subscribers that are absent or have unclaimed changes are removed.
    pub deadlines_us: BTreeMap<u64, u64>,
    queue: VecDeque<Change>,
    /// The number of each subscriber's changes in the queue.
    queued: BTreeMap<u64, usize>,
    in_flight: Option<Report>,
    /// The row at which the sweep continues. It deletes the rows of unknown subscribers.
    sweep: Option<(u64, Name)>,
}

const FIRST_ROW: (u64, Name) = (0, (Kind::Channel, Bytes::new()));

impl Roster {
    pub fn new(group: Group, state: GroupState) -> Roster {
        let (subscribers, deadlines_us, queue, queued, in_flight) = Default::default();
        let sweep = Some(FIRST_ROW);
        Roster { group, state, subscribers, deadlines_us, queue, queued, in_flight, sweep }
    }

    pub fn push(&mut self, subscriber: u64, name: Name, edit: Edit) {
        if let (Edit::Add, Some(known)) = (edit, self.subscribers.get_mut(&subscriber)) {
            known.rows.insert(name.clone());
        }
        *self.queued.entry(subscriber).or_default() += 1;
        self.queue.push_back(Change { subscriber, name, edit });
    }

    pub fn count_queued(&self, subscriber: u64) -> usize {
        self.queued.get(&subscriber).copied().unwrap_or(0)
    }

    pub fn has_queued(&self, subscriber: u64) -> bool {
        self.queued.contains_key(&subscriber)
    }

    /// Returns whether the table has all subscriptions that are older than it.
    pub fn is_complete(&self) -> bool {
        self.subscribers.values().all(|it| it.missing == 0)
    }

    /// Forgets a subscriber, and deletes its rows by `edit`. It is closed unless it is absent.
    pub fn remove(&mut self, local: Local, id: u64, edit: Edit) {
        self.deadlines_us.remove(&id);
        let Some(Subscriber { client, mailbox, rows, is_absent, .. }) =
            self.subscribers.remove(&id)
        else {
            return;
        };
        if !is_absent {
            local.subscriptions().cut_off(client, &mailbox, rows.iter().cloned());
        }
        rows.into_iter().for_each(|name| self.push(id, name, edit));
    }

    /// Closes and forgets some subscribers without a report, and leaves their rows to a new sweep.
    /// Returns their number.
    pub fn drop_where(&mut self, local: Local, test: impl Fn(u64, &Subscriber) -> bool) -> usize {
        let dropped = self.subscribers.iter().filter(|(id, it)| test(**id, it)).map(|it| *it.0);
        let dropped: Vec<u64> = dropped.collect();
        dropped.iter().for_each(|id| self.remove(local, *id, Edit::Abandon));
        let unsent = self.queue.split_off(self.in_flight.as_ref().map_or(0, |it| it.count));
        let kept = unsent.into_iter().filter(|it| self.subscribers.contains_key(&it.subscriber));
        self.queue.extend(kept);
        self.queued.clear();
        for change in &self.queue {
            *self.queued.entry(change.subscriber).or_default() += 1;
        }
        self.sweep = Some(FIRST_ROW);
        dropped.len()
    }

    /// Takes the group's state after an entry whose messages have been delivered.
    pub fn observe(&mut self, local: Local, state: GroupState) {
        if std::mem::replace(&mut self.state, state).report == state.report {
            return;
        }
        let Some(report) = self.in_flight.take().filter(|it| it.id == state.report) else {
            let has_moved = self.group == Group::Proxies;
            let count = self.drop_where(local, |_, it| it.is_listed || has_moved);
            if count > 0 && !has_moved {
                tracing::warn!(
                    "closed {count} subscribers, because the master has stopped counting them while this node was silent"
                );
            }
            return;
        };
        for Change { subscriber: id, name, edit } in self.queue.drain(..report.count) {
            let left = self.queued.remove(&id).map_or(0, |count| count - 1);
            self.queued.extend((left > 0).then_some((id, left)));
            let Some(it) = self.subscribers.get_mut(&id).filter(|it| !it.is_absent) else {
                continue;
            };
            local.subscriptions().set_listening(&name, it.client, &it.mailbox, edit == Edit::Add);
            (it.is_listed, it.missing) = (true, it.missing.saturating_sub(1));
            if matches!(edit, Edit::Delete | Edit::Abandon)
                && (!it.mailbox.has(name.0, &name.1) || it.unclaimed.contains_key(&name))
            {
                it.rows.remove(&name);
            }
            if left == 0 {
                it.mailbox.connection().into_iter().for_each(|connection| connection.notify());
            }
        }
    }

    /// Takes a change that a transaction has made, and returns what it means for the delivery. The
    /// subscriber is closed unless its session learns that outcome and claims the change.
    pub fn observe_change(&mut self, change: Change, now_us: u64) -> Option<Switch> {
        let Change { subscriber: id, name, edit } = change;
        let Some(it) = self.subscribers.get_mut(&id) else {
            self.sweep = Some(FIRST_ROW);
            return None;
        };
        match edit {
            Edit::Add | Edit::End => it.rows.insert(name.clone()),
            Edit::Delete | Edit::Abandon => it.rows.remove(&name),
        };
        if it.is_absent {
            return None;
        }
        it.is_listed = true;
        *it.unclaimed.entry(name.clone()).or_default() += 1;
        it.mailbox.withhold(true);
        self.deadlines_us.insert(id, now_us + GRACE_US);
        Some(Switch {
            name,
            client: it.client,
            mailbox: it.mailbox.clone(),
            listens: edit == Edit::Add,
        })
    }

    /// Gives up the subscribers that have waited, or have been awaited, for too long.
    pub fn expire(&mut self, local: Local, now_us: u64) {
        let due = self.deadlines_us.iter().filter(|it| *it.1 <= now_us).map(|it| *it.0);
        for id in due.collect::<Vec<_>>() {
            self.remove(local, id, Edit::Abandon);
        }
        if let Some(report) =
            self.in_flight.as_mut().filter(|it| now_us >= it.began_us + REPORT_US_MAX)
        {
            report.began_us = now_us;
            let waiting = self.queued.clone();
            self.drop_where(local, |id, _| waiting.contains_key(&id));
        }
    }

    /// Examines the next rows, unless a report in flight could add one behind the sweep.
    pub fn sweep(&mut self, local: Local) {
        if self.in_flight.is_some() || self.queue.len() >= CHANGES_MAX {
            return;
        }
        let Some(first) = &self.sweep else { return };
        let page = local.links.read(|table| table.page(self.group, first, CHANGES_MAX + 1));
        let Some(mut page) = page else { return };
        self.sweep = if page.len() > CHANGES_MAX { page.pop() } else { None };
        page.retain(|(id, _)| !self.subscribers.contains_key(id));
        page.into_iter().for_each(|(id, name)| self.push(id, name, Edit::Abandon));
    }

    /// Makes the report in flight due, because the master has changed.
    pub fn repeat_now(&mut self, now_us: u64) {
        if let Some(report) = &mut self.in_flight {
            (report.began_us, report.due_us) = (now_us, now_us);
        }
    }

    /// Returns the report that must be sent now. `is_awaited` says that the master waits until the group
    /// is complete.
    pub fn due_report(&mut self, seed: u64, is_awaited: bool, now_us: u64) -> Option<&Bytes> {
        if self.in_flight.is_none()
            && (!self.queue.is_empty() || is_awaited && !self.state.is_complete)
        {
            self.in_flight = Some(self.next_report(seed, now_us));
        }
        let report = self.in_flight.as_mut().filter(|it| it.due_us <= now_us)?;
        report.due_us = now_us + REPEAT_US + (now_us - report.began_us) / 2;
        Some(&report.encoded)
    }

    fn next_report(&self, seed: u64, now_us: u64) -> Report {
        let (mut changes, mut bytes) = (Vec::new(), 0);
        for change in self.queue.iter().take(CHANGES_MAX) {
            let name = stored_name(&change.name);
            bytes += name.1.len();
            changes.push(Change { name, ..*change });
            if bytes >= REPORT_BYTES {
                break;
            }
        }
        let (group, follows, count) = (self.group, self.state.report, changes.len());
        let (id, is_complete) = (super::mix(seed, follows), count == self.queue.len());
        let encoded = Update::Report { group, follows, id, is_complete, changes }.encode();
        Report { id, count, encoded, began_us: now_us, due_us: now_us }
    }
}
