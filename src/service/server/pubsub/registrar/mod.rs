//! Keeps this node's subscriptions in step with the subscription table
//! ([`crate::keyspace::subscribers`]).
//!
//! Without a table, a subscription changes at once. With one, the change goes through the log, and this
//! node starts or stops the delivery when it has applied that entry. The client's reply waits until then.
//!
//! Invariant: once the table counts, a connected subscriber gets a logged message exactly if the table had
//! its subscription at that point. A subscriber for which that may not hold is closed. Timeouts decide only
//! which subscribers are closed, and how long those that have gone are still counted.
//!
//! `clients.rs` has what sessions call, and `roster.rs` the reports of one group.

mod clients;
mod roster;

use std::collections::BTreeMap;
use std::sync::Arc;

pub(in crate::server) use self::clients::{Confirmation, Departure};
use self::roster::Roster;
use super::links::Links;
use super::sequence::{Sequence, Switch};
use super::subscriptions::Subscriptions;
use crate::keyspace::Published;
use crate::keyspace::subscribers::{Group, Summary, TransactionChange, Update};
use crate::node::{PeerMessage, Role, Status};
use crate::paxos::{Ballot, NodeId};
use crate::planted::{Fault, has_fault};
use crate::proxy::resumption::PUBLISH_DELAY_US_MAX;

/// The master counts the subscribers of a silent node, and those that a proxy has yet to bring back, for
/// this long.
const GRACE_US: u64 = 5_000_000;
/// Each subscriber that returns to a new master extends the wait for the others, up to this time.
const RETURN_US_MAX: u64 = 6 * GRACE_US;
/// A new master starts the counting only after this time, in which proxies bring their subscribers.
const SETTLE_US: u64 = 1_000_000;
/// Without the table, a new master delays PUBLISH until no subscriber has returned for this long.
const QUIET_US: u64 = 300_000;
/// The start of the counting does not wait for a node that has been silent for this long.
const SILENT_US: u64 = 3_000_000;
/// A longer time between two ticks counts as this much, because this process was then paused.
const TICK_US_MAX: u64 = 1_000_000;
/// The master repeats an update of its own after this time.
const REPEAT_US: u64 = 500_000;

/// The parts of the broker that need no lock of it.
#[derive(Clone, Copy)]
pub(in crate::server) struct Local<'a> {
    pub(super) links: &'a Links,
    pub(super) sequence: &'a Sequence,
}

impl<'a> Local<'a> {
    pub(super) fn subscriptions(self) -> &'a Subscriptions {
        &self.sequence.subscriptions
    }
}

/// What the master knows about the time of its leadership.
struct Leadership {
    ballot: Ballot,
    began_us: u64,
    /// Whether this process has known no earlier master, so that no subscriber can continue here.
    is_first: bool,
    /// When a proxy last brought a subscriber of an earlier connection.
    returned_us: u64,
    heard_us: BTreeMap<u8, u64>,
}

impl Leadership {
    fn silent_us(&self, node: u8, now_us: u64) -> u64 {
        now_us - self.heard_us.get(&node).unwrap_or(&self.began_us)
    }
}

/// Changes the subscriptions of this node's clients, and reports them to the table.
#[derive(Default)]
pub(in crate::server) struct Registrar {
    /// It differs between nodes and between their starts.
    seed: u64,
    own_id: u8,
    /// The table as of the last delivered entry.
    summary: Option<Summary>,
    rosters: BTreeMap<Group, Roster>,
    /// The node that logs the reports, and its ballot.
    master: Option<(NodeId, Ballot)>,
    has_known_master: bool,
    leadership: Option<Leadership>,
    /// The time for which this process has run, on which all other times are based.
    now_us: u64,
    /// The monotonic clock at the last tick.
    ticked_us: u64,
    /// When this node learned of the table.
    opened_us: u64,
    /// When the master may next propose an update of its own.
    propose_at_us: u64,
    /// Whether [`Registrar::count_alone`] has succeeded.
    has_counted_alone: bool,
}

fn mix(one: u64, other: u64) -> u64 {
    let hash = blake3::hash([one.to_le_bytes(), other.to_le_bytes()].as_flattened());
    u64::from_le_bytes(*hash.as_bytes().first_chunk().expect("a hash has 32 bytes"))
}

impl Registrar {
    pub(super) fn new(seed: u64) -> Registrar {
        Registrar { seed, ..Registrar::default() }
    }

    pub(super) fn set_own_id(&mut self, NodeId(id): NodeId) {
        (self.own_id, self.seed) = (id, mix(self.seed, id.into()));
    }

    pub(super) fn is_counting(&self) -> bool {
        self.summary.as_ref().is_some_and(|it| it.counts_after.is_some())
    }

    pub(super) fn leads(&self) -> bool {
        self.leadership.is_some()
    }

    /// Returns whether the table counts, or the proxies have had time to bring their subscribers here.
    pub(super) fn knows_subscribers(&self) -> bool {
        let due_us =
            |it: &Leadership| (it.returned_us + QUIET_US).min(it.began_us + PUBLISH_DELAY_US_MAX);
        self.is_counting()
            || self.leadership.as_ref().is_some_and(|it| it.is_first || self.now_us >= due_us(it))
    }

    pub(super) fn awaits_subscribers(&mut self, local: Local) -> bool {
        self.follow_master(local);
        self.leads() && !self.knows_subscribers()
    }

    fn roster(&mut self, group: Group) -> &mut Roster {
        let state = self.summary.as_ref().map(|it| it.group(group)).unwrap_or_default();
        self.rosters.entry(group).or_insert_with(|| Roster::new(group, state))
    }

    /// Returns whether the table exists, even if it does not count yet.
    pub fn has_table(&self) -> bool {
        self.summary.is_some()
    }

    /// Returns whether this node's deliveries are an exact count, because no other node and no proxy has
    /// subscribers. One that a proxy brings back afterwards is closed.
    pub fn count_alone(&mut self, local: Local) -> bool {
        let status = local.links.node.get().and_then(|node| node.status());
        let is_alone = status.is_some_and(|it| it.membership.other_ids().next().is_none())
            && local.subscriptions().count_resumable() == 0;
        self.has_counted_alone |= is_alone;
        is_alone
    }

    /// Opens the table, unless it exists. The cluster must have version 6.
    pub fn open_table(&mut self, local: Local) {
        if self.summary.is_none() {
            self.propose(local, &Update::Open);
        }
    }

    fn propose(&mut self, local: Local, update: &Update) {
        if self.now_us >= self.propose_at_us {
            self.propose_at_us = self.now_us + REPEAT_US;
            local.links.propose(&update.encode());
        }
    }

    /// Takes the changes of an entry's transactions, before its messages are delivered. Returns those that
    /// concern this node's clients, by their positions in `items`.
    pub(super) fn observe_changes(&mut self, items: &[Published]) -> BTreeMap<usize, Switch> {
        let observe = |(position, item): (usize, &Published)| {
            let TransactionChange { group, change } = TransactionChange::at(item)?;
            let position =
                if has_fault(Fault::LoggedChangeIgnored) { usize::MAX } else { position };
            Some((position, self.rosters.get_mut(&group)?.observe_change(change, self.now_us)?))
        };
        items.iter().enumerate().filter_map(observe).collect()
    }

    /// Takes the table's summary after an entry whose messages have been delivered.
    pub(super) fn observe(&mut self, local: Local, summary: Summary) {
        let was_counting = self.is_counting();
        for (group, roster) in &mut self.rosters {
            roster.observe(local, summary.group(*group));
        }
        if self.summary.replace(summary).is_none() {
            (self.opened_us, self.propose_at_us) = (self.now_us, 0);
            self.roster(Group::Node(self.own_id));
            self.roster(Group::Proxies);
            for (client, mailbox) in local.subscriptions().subscribers_of_clients() {
                self.add_missing(client, &mailbox, mailbox.all_names());
            }
        }
        if self.is_counting() && !was_counting {
            let close = |roster: &mut Roster| roster.drop_where(local, |_, it| it.missing > 0);
            if let count @ 1.. = self.rosters.values_mut().map(close).sum::<usize>() {
                tracing::warn!(
                    "closed {count} subscribers, because the cluster began to count subscribers before this node had reported them"
                );
            }
        }
        self.advance(local);
    }

    /// Closes all subscribers of the table.
    pub(super) fn drop_all(&mut self, local: Local) {
        for roster in self.rosters.values_mut() {
            roster.drop_where(local, |_, _| true);
        }
    }

    /// Records that another node still serves its subscribers.
    pub(super) fn note_alive(&mut self, NodeId(node): NodeId) {
        if let Some(leadership) = &mut self.leadership {
            leadership.heard_us.insert(node, self.now_us);
        }
    }

    /// Does the periodic work. `clock_us` is the time on the monotonic clock.
    pub(super) fn tick(&mut self, local: Local, clock_us: u64) {
        let before_us = std::mem::replace(&mut self.ticked_us, clock_us);
        self.now_us += clock_us.saturating_sub(before_us).min(TICK_US_MAX);
        self.follow_master(local);
        for roster in self.rosters.values_mut() {
            roster.expire(local, self.now_us);
        }
        self.advance(local);
    }

    /// Takes in a change of the master, and returns the node's status.
    fn follow_master(&mut self, local: Local) -> Option<Arc<Status>> {
        let (status, now_us) = (local.links.node.get()?.status()?, self.now_us);
        let own = (status.role == Role::Master).then_some(status.ballot);
        if own != self.leadership.as_ref().map(|it| it.ballot) {
            let heard_us = BTreeMap::new();
            self.leadership = own.map(|ballot| Leadership {
                ballot,
                began_us: now_us,
                is_first: !self.has_known_master,
                returned_us: now_us,
                heard_us,
            });
            // The absent subscribers may be on their way to the next master, whose sweep waits for them.
            if let Some(roster) = self.rosters.get_mut(&Group::Proxies) {
                roster.drop_where(local, |_, it| it.is_absent);
            }
        }
        let other = status.master.filter(|it| it.0 != self.own_id);
        let master = own.map(|_| NodeId(self.own_id)).or(other).map(|it| (it, status.ballot));
        self.has_known_master |= master.is_some();
        if std::mem::replace(&mut self.master, master) != master {
            self.rosters.values_mut().for_each(|roster| roster.repeat_now(now_us));
        }
        Some(status)
    }

    /// Sends the reports and updates that are due.
    fn advance(&mut self, local: Local) {
        let Some(summary) = &self.summary else { return };
        // The master sweeps the group of a silent node.
        for (group, state) in &summary.groups {
            self.rosters.entry(*group).or_insert_with(|| Roster::new(*group, *state));
        }
        let Some(status) = self.follow_master(local) else { return };
        let Some((master, _)) = self.master else { return };
        let (now_us, is_counting) = (self.now_us, self.is_counting());
        for (group, roster) in &mut self.rosters {
            let sweeps = match (*group, &self.leadership) {
                (Group::Node(node), _) if node == self.own_id => true,
                (Group::Node(node), Some(it)) if it.silent_us(node, now_us) >= GRACE_US => true,
                (Group::Proxies, Some(it)) => {
                    now_us >= (it.returned_us + GRACE_US).min(it.began_us + RETURN_US_MAX)
                        || has_fault(Fault::ReturningSubscriberNotCounted)
                }
                _ => continue,
            };
            if sweeps {
                roster.sweep(local);
            }
            let is_replica = self.leadership.is_none();
            match roster.due_report(self.seed, is_replica && !is_counting, now_us) {
                Some(report) if is_replica => {
                    local
                        .links
                        .send_frame(master, PeerMessage::Subscriptions(report.clone()).encode());
                }
                Some(report) => local.links.propose(report),
                None => (),
            }
        }
        if !is_counting && self.has_all_reports(&status) {
            self.propose(local, &Update::StartCounting);
        }
    }

    /// Returns whether this node is the master, and need not wait for further subscriptions.
    fn has_all_reports(&self, status: &Status) -> bool {
        let (Some(summary), Some(leadership)) = (&self.summary, &self.leadership) else {
            return false;
        };
        let members = &status.membership;
        let is_overdue = self.now_us >= self.opened_us.max(leadership.began_us) + GRACE_US;
        let is_awaited = |id: NodeId| {
            let state = summary.group(Group::Node(id.0));
            members.get(id).is_some_and(|it| !it.is_witness())
                && !state.is_complete
                && leadership.silent_us(id.0, self.now_us) < SILENT_US
                // A node that has begun to report many subscriptions gets more time.
                && (!is_overdue || state.rows > 0 && self.now_us < self.opened_us + RETURN_US_MAX)
        };
        let settled_us = leadership.returned_us.min(leadership.began_us + GRACE_US) + SETTLE_US;
        (members.count() == 1 || self.now_us >= settled_us)
            && !members.other_ids().any(is_awaited)
            && self.rosters.values().all(Roster::is_complete)
    }
}
