//! Keeps a request from being overtaken by later ones that name the same key or channel.
//!
//! Most requests take effect in the turn in which they arrive, and need nothing from this module. One
//! that must wait first takes a `Place`, which has a number and leaves `Mark`s. A later request names
//! the marks that it must not pass, and waits while any of them has a lower number.
//!
//! Invariants:
//! - A request waits only for numbers below all of its own, so no waits form a cycle.
//! - Every place has a deadline, after which its marks are gone.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering::SeqCst};

use parking_lot::{Mutex, MutexGuard};

/// Keys whose hashes are equal modulo this share their count of unapplied writes.
const KEY_SLOTS: usize = 1 << 16;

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
    /// It must not block.
    proceed: Box<dyn FnOnce() + Send>,
}

struct Entry {
    marks: Vec<Mark>,
    deadline_us: u64,
    /// Each follower waits at the last place that holds it back, so a release costs little.
    followers: Vec<Follower>,
}

#[derive(Default)]
struct State {
    last_number: u64,
    entries: BTreeMap<u64, Entry>,
    marks: BTreeSet<(Mark, u64)>,
    ready: VecDeque<Follower>,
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
        match last.and_then(|number| self.entries.get_mut(&number)) {
            Some(entry) => entry.followers.push(follower),
            None => self.ready.push_back(follower),
        }
    }
}

/// The waiting requests of a node, in the order of their arrival.
pub struct Order {
    state: Mutex<State>,
    /// The number of all marks, and of those that can hold back a write for the log. They spare most
    /// requests the lock.
    mark_counts: [AtomicUsize; 2],
    /// The writes that are submitted but not applied, by key.
    unapplied: Box<[AtomicU32]>,
}

impl Default for Order {
    fn default() -> Order {
        let unapplied = std::iter::repeat_with(AtomicU32::default).take(KEY_SLOTS).collect();
        Order { state: Mutex::default(), mark_counts: Default::default(), unapplied }
    }
}

impl Order {
    pub(in crate::server) fn is_empty(&self) -> bool {
        self.mark_counts[0].load(SeqCst) == 0
    }

    /// Returns whether any request still waits to be submitted or to take effect.
    pub(in crate::server) fn has_waiting(&self) -> bool {
        self.mark_counts[1].load(SeqCst) > 0
    }

    /// Returns a place behind all others. `deadline_us` is on the monotonic clock.
    pub(in crate::server) fn enter(self: &Arc<Self>, marks: Vec<Mark>, deadline_us: u64) -> Place {
        let mut state = self.state.lock();
        state.last_number += 1;
        let number = state.last_number;
        self.add(&mut state, number, marks, deadline_us);
        Place { order: self.clone(), number }
    }

    fn add(&self, state: &mut State, number: u64, mut marks: Vec<Mark>, deadline_us: u64) {
        marks.retain(|mark| state.marks.insert((*mark, number)));
        let waiting = marks.iter().filter(|mark| !mark.stays_until_applied()).count();
        self.mark_counts[0].fetch_add(marks.len(), SeqCst);
        self.mark_counts[1].fetch_add(waiting, SeqCst);
        let new = || Entry { marks: Vec::new(), deadline_us, followers: Vec::new() };
        let entry = state.entries.entry(number).or_insert_with(new);
        entry.deadline_us = entry.deadline_us.max(deadline_us);
        entry.marks.append(&mut marks);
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

    /// Removes the marks of a place, except those that it `keeps`.
    pub(in crate::server) fn release(&self, number: u64, keeps: fn(Mark) -> bool) {
        let mut state = self.state.lock();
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
        while let Some(follower) = state.ready.pop_front() {
            MutexGuard::unlocked(&mut state, follower.proceed);
        }
        state.is_calling = false;
    }

    /// Releases the places whose deadline has passed. Call it several times a second.
    pub fn expire(&self, now_us: u64) {
        let state = self.state.lock();
        let due = state.entries.iter().filter(|(_, entry)| entry.deadline_us <= now_us);
        let due: Vec<u64> = due.map(|(number, _)| *number).collect();
        drop(state);
        due.into_iter().for_each(|number| self.release(number, |_| false));
    }

    /// Returns the count of the unapplied writes to a key, which a few other keys share.
    pub(in crate::server) fn unapplied(&self, key: u64) -> &AtomicU32 {
        &self.unapplied[key as usize % KEY_SLOTS]
    }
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
}

impl Drop for Place {
    fn drop(&mut self) {
        self.order.release(self.number, |_| false);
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
        drop(first);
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
