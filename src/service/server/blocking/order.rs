//! Keeps a request from being overtaken by later ones that name the same key or channel.
//!
//! Most requests take effect in the turn in which they arrive, and need nothing from this module. One
//! that must wait first takes a `Place`, which has a number and leaves `Mark`s. A later request names
//! the marks that it must not pass, and waits while any of them has a lower number.
//!
//! Invariants:
//! - A request waits only for numbers below all of its own, so no waits form a cycle.
//! - Every place has a deadline, after which its marks are gone once they hold a request back.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::SeqCst};

use parking_lot::{Mutex, MutexGuard};

use super::unapplied::{Proceed, Unapplied};

/// The least time that a request gets once the earlier ones have let it go.
const OWN_TIME_US: u64 = 5_000_000;

/// What a waiting request is going to do. The numbers are hashes of keys and channels.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::server) enum Mark {
    Key(u64),
    AnyKey,
    /// A write such as FLUSHALL.
    AllKeys,
    /// A message that is not in the log's queue yet.
    Message(u64),
    Subscription(u64),
    AnySubscription,
    Pattern,
    /// A subscription that may get keyspace notifications.
    Notifications,
    /// A message that is not delivered yet. This mark and the next stay until the write is applied.
    Undelivered(u64),
    /// A script or transaction that may publish.
    AnyUndelivered,
}

impl Mark {
    pub fn stays_until_applied(self) -> bool {
        matches!(self, Mark::Undelivered(_) | Mark::AnyUndelivered)
    }
}

/// A request that waits for the marks `awaited` with numbers below `rank`.
struct Follower {
    rank: u64,
    awaited: Vec<Mark>,
    proceed: Proceed,
}

struct Entry {
    marks: Vec<Mark>,
    deadline_us: u64,
    /// How often marks have been added.
    version: u64,
    /// Whether its own request waits for an earlier one.
    is_following: bool,
    /// Each follower waits at the last place that holds it back, so a release costs little.
    followers: Vec<Follower>,
}

#[derive(Default)]
struct State {
    entries: BTreeMap<u64, Entry>,
    marks: BTreeSet<(Mark, u64)>,
    /// The places that have let later requests pass at their deadline.
    overtaken: BTreeSet<u64>,
    ready: VecDeque<Proceed>,
    /// Whether a thread is calling `ready`. It also calls those that they release, without recursion.
    is_calling: bool,
}

impl State {
    /// Returns the last number below `rank` that has one of the marks.
    fn last_with(&self, marks: &[Mark], rank: u64) -> Option<u64> {
        let last = |mark: &Mark| self.marks.range((*mark, 0)..(*mark, rank)).next_back();
        marks.iter().filter_map(last).map(|(_, number)| *number).max()
    }

    fn follow(&mut self, follower: Follower) {
        let last = self.last_with(&follower.awaited, follower.rank);
        if let Some(own) = self.entries.get_mut(&follower.rank) {
            own.is_following = last.is_some();
        }
        match last.and_then(|number| self.entries.get_mut(&number)) {
            Some(entry) => entry.followers.push(follower),
            None => self.ready.push_back(follower.proceed),
        }
    }
}

/// The waiting requests of a node, in the order of their arrival.
#[derive(Default)]
pub struct Order {
    last_number: AtomicU64,
    state: Mutex<State>,
    /// The number of all marks, and of those that can hold back a write for the log. They spare most
    /// requests the lock.
    mark_counts: [AtomicUsize; 2],
    pub(in crate::server) unapplied: Unapplied,
}

impl Order {
    pub(in crate::server) fn is_empty(&self) -> bool {
        self.mark_counts[0].load(SeqCst) == 0
    }

    /// Returns whether any request still waits to be submitted or to take effect.
    pub(in crate::server) fn has_waiting(&self) -> bool {
        self.mark_counts[1].load(SeqCst) > 0
    }

    /// Returns a number above those of all earlier requests.
    pub(in crate::server) fn next_number(&self) -> u64 {
        self.last_number.fetch_add(1, SeqCst) + 1
    }

    /// Returns a place behind all others. `deadline_us` is on the monotonic clock.
    pub(in crate::server) fn enter(self: &Arc<Self>, marks: Vec<Mark>, deadline_us: u64) -> Place {
        let mut state = self.state.lock();
        let number = self.next_number();
        self.add(&mut state, number, marks, deadline_us);
        Place { order: self.clone(), number }
    }

    /// Works like [`Order::enter`] for a request that has taken its number at its arrival.
    pub(in crate::server) fn enter_as(
        self: &Arc<Self>,
        number: u64,
        marks: Vec<Mark>,
        deadline_us: u64,
    ) -> Place {
        self.add(&mut self.state.lock(), number, marks, deadline_us);
        Place { order: self.clone(), number }
    }

    fn add(&self, state: &mut State, number: u64, mut marks: Vec<Mark>, deadline_us: u64) {
        marks.retain(|mark| state.marks.insert((*mark, number)));
        let waiting = marks.iter().filter(|mark| !mark.stays_until_applied()).count();
        self.mark_counts[0].fetch_add(marks.len(), SeqCst);
        self.mark_counts[1].fetch_add(waiting, SeqCst);
        let new = || Entry {
            marks: Vec::new(),
            deadline_us,
            version: 0,
            is_following: false,
            followers: Vec::new(),
        };
        let entry = state.entries.entry(number).or_insert_with(new);
        entry.deadline_us = entry.deadline_us.max(deadline_us);
        entry.marks.append(&mut marks);
        entry.version += 1;
    }

    /// Returns whether a place below `rank` has one of the marks.
    pub(in crate::server) fn has_earlier(&self, marks: &[Mark], rank: u64) -> bool {
        !self.is_empty() && self.state.lock().last_with(marks, rank).is_some()
    }

    /// Calls `proceed` once no place below `rank` has one of the marks `awaited`, on any thread.
    pub(in crate::server) fn after_earlier(
        &self,
        awaited: Vec<Mark>,
        rank: u64,
        proceed: impl FnOnce() + Send + 'static,
    ) {
        let mut state = self.state.lock();
        state.follow(Follower { rank, awaited, proceed: Box::new(proceed) });
        Order::call_ready(state);
    }

    /// Calls `proceed` once a slot has no unapplied writes from before the entry `index`, or earlier.
    pub(in crate::server) fn after_unapplied(
        &self,
        slot: u16,
        index: u64,
        proceed: impl FnOnce() + Send + 'static,
    ) {
        self.call(self.unapplied.wait(slot, index, Box::new(proceed)).into_iter().collect());
    }

    /// Takes back what [`Unapplied::add`] has added.
    pub(in crate::server) fn remove_unapplied(&self, slot: u16, weight: u64) {
        self.call(self.unapplied.remove(slot, weight));
    }

    fn call(&self, ready: Vec<Proceed>) {
        if !ready.is_empty() {
            let mut state = self.state.lock();
            state.ready.extend(ready);
            Order::call_ready(state);
        }
    }

    /// Lets later writes follow one that is in the log's queue, unless it has come back meanwhile.
    pub(in crate::server) fn release_submitted(&self, Submitted { number, version }: Submitted) {
        let state = self.state.lock();
        if state.entries.get(&number).is_some_and(|entry| entry.version == version) {
            self.release(state, number, Mark::stays_until_applied);
        }
    }

    /// Removes the marks of a place, except those that it `keeps`.
    fn release(&self, mut state: MutexGuard<State>, number: u64, keeps: fn(Mark) -> bool) {
        let Some(mut entry) = state.entries.remove(&number) else { return };
        for mark in entry.marks.extract_if(.., |mark| !keeps(*mark)) {
            state.marks.remove(&(mark, number));
            self.mark_counts[0].fetch_sub(1, SeqCst);
            self.mark_counts[1].fetch_sub((!mark.stays_until_applied()).into(), SeqCst);
        }
        let mut followers = std::mem::take(&mut entry.followers);
        if !entry.marks.is_empty() {
            state.entries.insert(number, entry);
        }
        followers.sort_by_key(|follower| follower.rank);
        followers.into_iter().for_each(|follower| state.follow(follower));
        Order::call_ready(state);
    }

    fn call_ready(mut state: MutexGuard<State>) {
        if std::mem::replace(&mut state.is_calling, true) {
            return;
        }
        while let Some(proceed) = state.ready.pop_front() {
            MutexGuard::unlocked(&mut state, proceed);
        }
        state.is_calling = false;
    }

    /// Releases the places that hold a request back beyond their deadline. Call it several times a second.
    pub fn expire(&self, now_us: u64) {
        let is_due = |entry: &Entry| entry.deadline_us <= now_us && !entry.followers.is_empty();
        for entry in self.state.lock().entries.values_mut().filter(|entry| entry.is_following) {
            entry.deadline_us = entry.deadline_us.max(now_us + OWN_TIME_US);
        }
        let mut last = 0;
        loop {
            let mut state = self.state.lock();
            let due = state.entries.range(last + 1..).find(|(_, entry)| is_due(entry));
            let Some((&number, _)) = due else { break };
            state.overtaken.insert(number);
            self.release(state, number, |_| false);
            last = number;
        }
        self.call(self.unapplied.take_waiting());
    }
}

/// The state of a place just before its write is queued for the log.
pub(in crate::server) struct Submitted {
    number: u64,
    version: u64,
}

/// A request's place in the order. Dropping it lets later requests pass.
pub(in crate::server) struct Place {
    order: Arc<Order>,
    number: u64,
}

impl Place {
    pub fn number(&self) -> u64 {
        self.number
    }

    /// Adds marks, and puts the deadline off to `deadline_us` if that is later.
    pub fn extend(&self, marks: Vec<Mark>, deadline_us: u64) {
        self.order.add(&mut self.order.state.lock(), self.number, marks, deadline_us);
    }

    /// Brings the deadline forward to `deadline_us` if that is earlier.
    pub fn shorten(&self, deadline_us: u64) {
        if let Some(entry) = self.order.state.lock().entries.get_mut(&self.number) {
            entry.deadline_us = entry.deadline_us.min(deadline_us);
        }
    }

    /// Returns whether later requests have passed this place at its deadline.
    pub fn was_overtaken(&self) -> bool {
        self.order.state.lock().overtaken.contains(&self.number)
    }

    /// Returns the argument for [`Order::release_submitted`].
    pub fn submitted(&self) -> Submitted {
        let version = self.order.state.lock().entries.get(&self.number).map_or(0, |it| it.version);
        Submitted { number: self.number, version }
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut state = self.order.state.lock();
        state.overtaken.remove(&self.number);
        self.order.release(state, self.number, |_| false);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    type Calls = Arc<Mutex<Vec<u64>>>;

    /// Adds a write to `keys`, which records its turn and then leaves.
    fn write(order: &Arc<Order>, keys: &[u64], calls: &Calls) {
        let marks: Vec<Mark> = keys.iter().copied().map(Mark::Key).collect();
        let (place, calls) = (order.enter(marks.clone(), u64::MAX), calls.clone());
        order.after_earlier(marks, place.number(), move || calls.lock().push(place.number()));
    }

    #[test]
    fn only_writes_to_other_keys_pass() {
        let (order, calls) = (Arc::<Order>::default(), Calls::default());
        let first = order.enter(vec![Mark::Key(1)], u64::MAX);
        [&[1, 2][..], &[2], &[3], &[1]].into_iter().for_each(|keys| write(&order, keys, &calls));
        assert_eq!(*calls.lock(), [4]);
        drop(first);
        assert_eq!(*calls.lock(), [4, 2, 3, 5]);
        assert!(order.is_empty() && !order.has_waiting());
    }

    #[test]
    fn a_place_that_leaves_early_does_not_let_its_followers_pass_an_earlier_one() {
        let (order, calls) = (Arc::<Order>::default(), Calls::default());
        let [first, second] =
            [10, 20].map(|deadline_us| order.enter(vec![Mark::Key(1)], deadline_us));
        write(&order, &[1], &calls);
        drop(second);
        order.expire(9);
        assert_eq!(*calls.lock(), [0_u64; 0]);
        order.expire(10);
        assert_eq!(*calls.lock(), [3]);
        assert!(first.was_overtaken());
    }

    #[test]
    fn the_time_behind_an_earlier_request_does_not_use_up_a_place() {
        let (order, calls) = (Arc::<Order>::default(), Calls::default());
        let [first, second] = [u64::MAX, 10].map(|it| order.enter(vec![Mark::Key(1)], it));
        order.after_earlier(vec![Mark::Key(1)], second.number(), || ());
        write(&order, &[1], &calls);
        order.expire(20);
        drop(first);
        order.expire(21);
        assert!(!second.was_overtaken());
        order.expire(20 + OWN_TIME_US);
        assert!(second.was_overtaken() && *calls.lock() == [3]);
    }

    #[test]
    fn a_place_that_holds_nothing_back_outlasts_its_deadline() {
        let order = Arc::<Order>::default();
        let place = order.enter(vec![Mark::Key(1)], 10);
        order.expire(20);
        assert!(!place.was_overtaken() && order.has_waiting());
    }

    #[test]
    fn a_write_that_comes_back_at_once_keeps_its_marks() {
        let order = Arc::<Order>::default();
        let place = order.enter(vec![Mark::Key(1)], u64::MAX);
        let first = place.submitted();
        place.extend(vec![Mark::Key(1)], u64::MAX);
        order.release_submitted(first);
        assert!(order.has_waiting());
        order.release_submitted(place.submitted());
        assert!(!order.has_waiting());
    }

    #[test]
    fn a_long_queue_does_not_recurse() {
        let (order, calls) = (Arc::<Order>::default(), Calls::default());
        let first = order.enter(vec![Mark::Key(1)], u64::MAX);
        (0..5_000).for_each(|_| write(&order, &[1], &calls));
        let end = std::thread::Builder::new().stack_size(128 << 10).spawn(move || drop(first));
        end.expect("a thread starts").join().expect("its stack suffices");
        assert!(calls.lock().iter().copied().eq(2..5_002));
    }
}
