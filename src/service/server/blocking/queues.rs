//! The queues of clients that are blocked on lists, sorted sets and streams, in BLPOP or XREAD for
//! example.
//!
//! The queues exist only in the master's memory. When an entry adds elements to an awaited key, the
//! commands of the longest-waiting clients are proposed before the pusher gets its reply. Such a
//! command takes an element like any other. If none is left, its client keeps its position in the
//! queue. The pusher gets its reply once these commands are applied, so it never sees an element
//! that was due to a blocked client. A blocked reader is only woken, and reads for itself.
//!
//! Invariants: a blocked command has at most one proposal in flight, so it takes elements at most
//! once. If a key has elements and waiters, the command of one of them is in flight. A disconnected
//! client is in no queue; if its command was already in flight, the elements that it takes are
//! lost, as in Redis.
//!
//! [`super::phases`] keeps other writes from getting between a push and the clients that wait for
//! it.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use bytes::{Bytes, BytesMut};
use parking_lot::Mutex;
use resp::Reply;

use super::phases::{Access, PhaseScheduler};
use crate::command::acl::DEFAULT_USER;
use crate::command::admission::{Admitted, OwnedCall};
use crate::command::apply::{Ending, NotRun};
use crate::command::batch::{self, RoundMark};
use crate::command::parse::WRONG_TYPE;
use crate::command::spec::{Group, Sharing, Spec};
use crate::keyspace::{ReadyKey, Type};
use crate::node::{Callback, SubmissionReplies, TrackingClient, TrackingClients};
use crate::planted::{Bug, clear_if_planted, plants, skip_if_planted};
use crate::proxy::resumption::Place;
use crate::server::clients::registry::Client;
use crate::server::{ClientRefusal, ClientSubmission};

/// Called exactly once with the result of a batch of commands that was submitted to the log.
pub type Respond = Box<dyn FnOnce(Result<SubmissionReplies, ClientRefusal>) + Send>;
/// Passes a batch of commands to the consensus driver, which proposes batches in call order. It
/// must not block.
pub type Propose = dyn Fn(ClientSubmission, Respond) + Send + Sync;

/// A database number and a key in that database.
type Key = (u8, Bytes);
/// A blocked client whose command is being proposed: the client's id, and the key (if any) from
/// which it is expected to pop a new element.
type Served = (WaiterId, Option<Key>);

/// Identifies a blocked command. The lowest id has waited longest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::server) struct WaiterId {
    /// When it began to wait. A proxy's client keeps that on its next connection.
    pub place: Place,
    /// No two commands of a process have the same.
    serial: u64,
}

/// The status of a blocked command.
#[derive(Clone, Debug, PartialEq)]
pub enum Found {
    /// The command has found no element so far.
    Nothing,
    /// The command has been proposed to the log and has no result yet.
    Proposed,
    /// The command has been applied, with this reply.
    Answer(Reply),
    /// The command could not be proposed, or its outcome is unknown.
    Refused(ClientRefusal),
}

struct Waiter {
    /// The connection to wake; `None` if the session polls for the command's result instead.
    client: Option<Arc<Client>>,
    tracking_client: Option<TrackingClient>,
    /// The name of the client's user.
    user: Bytes,
    /// The round of the command, if it came through a proxy.
    round: Option<RoundMark>,
    db: u8,
    call: OwnedCall,
    keys: Vec<Bytes>,
    sharing: Sharing,
    /// The type of key that the command waits for.
    kind: Type,
    found: Found,
    /// Whether the command has been applied and found no element.
    found_nothing: bool,
    /// Whether the timeout passed while the command was in flight. The command is then not proposed
    /// again.
    is_expired: bool,
    /// Whether one of the awaited keys received elements while the blocked command was in flight.
    /// The push may come after the command in the log, so the command is proposed again if it finds
    /// nothing.
    passed_over: bool,
}

impl Waiter {
    fn wake(&self) {
        if let Some(client) = &self.client {
            client.notify();
        }
    }

    /// Returns the key that follows those that the command waits for, if it has one.
    fn destination(&self) -> Option<Key> {
        self.call.get().keys().nth(self.keys.len()).map(|key| (self.db, key.clone()))
    }

    /// Returns whether the blocked command pops elements, as BLPOP does, and waits on exactly one
    /// key.
    fn has_one_key(&self) -> bool {
        self.sharing == Sharing::Queue && self.call.get().keys().count() == 1
    }
}

#[derive(Default)]
struct Queues {
    /// The place of the latest new waiter. Its number counts all waiters.
    latest: Place,
    waiters: BTreeMap<WaiterId, Waiter>,
    by_key: HashMap<Key, BTreeMap<Sharing, BTreeSet<WaiterId>>>,
    /// The keys to which waiters move their elements, as in BLMOVE, with the number of those waiters.
    destinations: HashMap<Key, usize>,
}

impl Queues {
    /// Returns whether a waiter would take elements from a key.
    fn is_awaited(&self, key: &Key) -> bool {
        self.by_key.get(key).is_some_and(|it| it.keys().any(|sharing| *sharing != Sharing::Readers))
    }
}

/// All clients of a node that are blocked on keys.
#[derive(Default)]
pub struct Blocked {
    /// The number of waiters. While it is 0, applying an entry skips the queues and their lock.
    count: AtomicUsize,
    /// Whether proposed commands name their users; see [`Blocked::name_users`].
    names_users: AtomicBool,
    queues: Mutex<Queues>,
    propose: OnceLock<Arc<Propose>>,
    /// Orders the writes to keys that clients wait for.
    pub phases: Arc<PhaseScheduler>,
}

impl std::fmt::Debug for Blocked {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Blocked({})", self.count())
    }
}

impl Blocked {
    /// Sets the function that proposes commands. It must be called at most once.
    pub fn propose_with(&self, propose: Arc<Propose>) {
        assert!(self.propose.set(propose).is_ok(), "the propose function is already set");
    }

    /// Makes proposed commands name their users from now on, also those of clients that are blocked
    /// already. Call it once the cluster has stored users. Until then a user can come only from a
    /// config file, and the log would not know its name.
    pub(in crate::server) fn name_users(&self) {
        self.names_users.store(true, Ordering::SeqCst);
    }

    /// Returns the number of blocked clients.
    pub fn count(&self) -> usize {
        self.count.load(Ordering::SeqCst)
    }

    /// Returns the number of keys that clients are blocked on, and how many of those keys have a
    /// blocked XREADGROUP, which is also woken if the key is deleted.
    pub fn keys(&self) -> (usize, usize) {
        let queues = self.queues.lock();
        let has_group = |of_key: &&BTreeMap<Sharing, _>| {
            of_key.keys().any(|sharing| matches!(sharing, Sharing::Group(_)))
        };
        (queues.by_key.len(), queues.by_key.values().filter(has_group).count())
    }

    /// Returns whether a command or transaction may add or remove elements of keys that clients are
    /// blocked on. Blocked readers, such as XREAD, are ignored.
    pub(in crate::server) fn access<'a>(
        &self,
        calls: impl Iterator<Item = (u8, &'a Spec, &'a [Bytes])>,
    ) -> Option<Access> {
        let queues = self.queues.lock();
        Access::of(calls, |db, key| queues.is_awaited(&(db, key.clone())))
    }

    /// Returns whether serving a blocked client can change one of `keys`.
    pub(in crate::server) fn may_change_any<'a>(
        &self,
        db: u8,
        keys: impl Iterator<Item = &'a Bytes>,
    ) -> bool {
        let queues = self.queues.lock();
        let mut keys = keys.map(|key| (db, key.clone()));
        keys.any(|key| queues.is_awaited(&key) || queues.destinations.contains_key(&key))
    }

    /// Registers a blocked command in the wait queue of each of its keys, and returns the waiter's
    /// id. The caller must then check whether the keys already have elements. `index` is the applied
    /// log index, and `earlier` the command's place on an earlier connection.
    pub(in crate::server) fn enter(
        &self,
        (client, tracking_client): (Option<Arc<Client>>, Option<TrackingClient>),
        (user, round): (Bytes, Option<RoundMark>),
        (index, earlier): (u64, Option<Place>),
        db: u8,
        call: Admitted,
        (keys, sharing): (&[Bytes], Sharing),
    ) -> WaiterId {
        let mut queues = self.queues.lock();
        let serial = queues.latest.number + 1;
        queues.latest = Place { index: index.max(queues.latest.index), number: serial };
        let number = WaiterId { place: earlier.unwrap_or(queues.latest), serial };
        let keys = keys.to_vec();
        for key in &keys {
            let queues = queues.by_key.entry((db, key.clone())).or_default();
            queues.entry(sharing.clone()).or_default().insert(number);
        }
        let kind = match call.spec().group {
            Group::SortedSet => Type::SortedSet,
            Group::Stream => Type::Stream,
            _ => Type::List,
        };
        let waiter = Waiter {
            client,
            tracking_client,
            user,
            round,
            db,
            call: OwnedCall::new(call),
            keys,
            sharing,
            kind,
            found: Found::Nothing,
            found_nothing: false,
            is_expired: false,
            passed_over: false,
        };
        if let Some(key) = waiter.destination() {
            *queues.destinations.entry(key).or_default() += 1;
        }
        queues.waiters.insert(number, waiter);
        self.count.store(queues.waiters.len(), Ordering::SeqCst);
        number
    }

    /// Records that the round of the waiter `number` has no item up to the log index `since`.
    pub(in crate::server) fn set_since(&self, number: WaiterId, since: u64) {
        let mut queues = self.queues.lock();
        if let Some(mark) = queues.waiters.get_mut(&number).and_then(|it| it.round.as_mut()) {
            mark.round.since = since;
        }
    }

    /// Removes a waiter and returns its status.
    pub(in crate::server) fn leave(&self, number: WaiterId) -> Option<Found> {
        self.remove(&mut self.queues.lock(), number)
    }

    fn remove(&self, queues: &mut Queues, number: WaiterId) -> Option<Found> {
        let waiter = queues.waiters.remove(&number)?;
        if let Some(key) = waiter.destination()
            && let Some(count @ 2..) = queues.destinations.remove(&key)
        {
            queues.destinations.insert(key, count - 1);
        }
        for key in &waiter.keys {
            let key = (waiter.db, key.clone());
            let Some(of_key) = queues.by_key.get_mut(&key) else { continue };
            if let Some(queue) = of_key.get_mut(&waiter.sharing) {
                queue.remove(&number);
                if queue.is_empty() {
                    of_key.remove(&waiter.sharing);
                }
            }
            if of_key.is_empty() {
                queues.by_key.remove(&key);
            }
        }
        self.count.store(queues.waiters.len(), Ordering::SeqCst);
        Some(waiter.found)
    }

    /// Removes the blocked client `number` from the queues and returns its status. If its command
    /// has been proposed and has no result yet, the client stays queued and the caller must wait
    /// for the result.
    pub(in crate::server) fn give_up(&self, number: WaiterId) -> Found {
        // The check and the removal share one lock, because the apply thread may serve the waiter
        // at any moment.
        let mut queues = self.queues.lock();
        match queues.waiters.get(&number).map(|waiter| &waiter.found) {
            Some(Found::Proposed) => Found::Proposed,
            _ => self.remove(&mut queues, number).unwrap_or(Found::Nothing),
        }
    }

    /// Returns the status of a waiter.
    pub(in crate::server) fn status(&self, number: WaiterId) -> Found {
        let queues = self.queues.lock();
        queues.waiters.get(&number).map_or(Found::Nothing, |waiter| waiter.found.clone())
    }

    /// Returns whether the command of the blocked client `number` has been applied and found no
    /// element. From then on, the command is proposed again whenever an element arrives.
    pub(in crate::server) fn found_nothing(&self, number: WaiterId) -> bool {
        self.queues.lock().waiters.get(&number).is_some_and(|waiter| waiter.found_nothing)
    }

    /// Records that the blocked client `number` timed out while its command was in flight, so that
    /// the command is not proposed again.
    pub(in crate::server) fn expire(&self, number: WaiterId) {
        if let Some(waiter) = self.queues.lock().waiters.get_mut(&number) {
            waiter.is_expired = true;
        }
    }

    /// Handles the newly blocked client `number`, whose command would change data if it ran now.
    /// Proposes either its command or the command of a client that has waited longer on the same
    /// keys. Client `number` is woken once the proposal is applied. `rounds` is the number of
    /// earlier calls for this client. `is_over` means that the client's timeout has passed.
    ///
    /// For a list or sorted set, the available element goes to the client that has waited longest.
    /// A stream consumer's command may only need to register the consumer in its group, which no
    /// other client's command can do. A consumer therefore yields to a longer-waiting one at most
    /// once, and only while a write to a key with blocked clients is in flight.
    pub(in crate::server) fn serve(self: &Arc<Self>, number: WaiterId, rounds: u32, is_over: bool) {
        let is_contended = rounds == 0 && self.phases.is_running();
        let queues = self.queues.lock();
        let Some(waiter) = queues.waiters.get(&number) else { return };
        let client = waiter.client.clone();
        let oldest_first = waiter.sharing == Sharing::Queue || is_contended;
        let (own, filled) = match (oldest_first || plants(Bug::IdleWaiterProposed)) && !is_over {
            true => {
                let (db, kind) = (waiter.db, Some(waiter.kind));
                let one = |key: &Bytes| ReadyKey { db, key: key.clone(), kind, elements: 1 };
                (Vec::new(), waiter.keys.iter().map(one).collect())
            }
            false => (vec![(number, None)], Vec::new()),
        };
        drop(queues);
        self.propose_for(own, &filled, Box::new(move || client.iter().for_each(|it| it.notify())));
    }

    /// Wakes all clients that are blocked in a read-only command, such as XREAD.
    pub fn call_readers(&self) {
        let queues = self.queues.lock();
        queues.waiters.values().filter(|it| it.sharing == Sharing::Readers).for_each(Waiter::wake);
    }

    /// Rechecks all keys that clients are blocked on, after databases were swapped, flushed or
    /// replaced.
    pub fn swapped(self: &Arc<Self>) {
        let queues = self.queues.lock();
        let all = |(db, key): &Key| ReadyKey {
            db: *db,
            key: key.clone(),
            kind: None,
            elements: u64::MAX,
        };
        let filled: Vec<ReadyKey> = queues.by_key.keys().map(all).collect();
        drop(queues);
        self.filled(&filled, Box::new(|| ()));
    }

    /// Serves the clients that are blocked on the keys in `filled`, to which a log entry has added
    /// elements. Calls must be made in log order. `then` runs once those clients have been served,
    /// so that the pushing client never sees elements that were due to them.
    pub fn filled(self: &Arc<Self>, filled: &[ReadyKey], then: Callback) {
        self.propose_for(Vec::new(), filled, then);
    }

    /// Proposes the commands in `again`, and those of the blocked clients that are next in line for
    /// the new elements in `filled`. A command is retried only if elements arrived after it was
    /// proposed, so it cannot be retried forever.
    fn propose_for(self: &Arc<Self>, again: Vec<Served>, filled: &[ReadyKey], then: Callback) {
        if self.count() == 0 {
            return then();
        }
        let Some(propose) = self.propose.get() else { return then() };
        let mut served = again;
        let mut queues = self.queues.lock();
        let Queues { waiters, by_key, .. } = &mut *queues;
        served.retain(|(number, _)| {
            let waiter = waiters.get_mut(number).filter(|waiter| waiter.found == Found::Nothing);
            waiter.map(|waiter| waiter.found = Found::Proposed).is_some()
        });
        for ReadyKey { db, key, kind, elements } in filled {
            let key = (*db, key.clone());
            let Some(of_key) = by_key.get(&key) else { continue };
            for (sharing, queue) in of_key {
                let mut left = *elements;
                for number in queue {
                    if left == 0 {
                        break;
                    }
                    let waiter = waiters.get_mut(number).expect("every queued id has a waiter");
                    if waiter.is_expired || kind.is_some_and(|kind| kind != waiter.kind) {
                        continue;
                    }
                    if *sharing == Sharing::Readers {
                        waiter.wake();
                        continue;
                    }
                    let mut is_served = waiter.found != Found::Nothing;
                    clear_if_planted(Bug::ServedTwice, &mut is_served);
                    if is_served {
                        waiter.passed_over = true;
                        continue;
                    }
                    waiter.found = Found::Proposed;
                    served.push((*number, Some(key.clone())));
                    left -= 1;
                }
            }
        }
        if served.is_empty() {
            drop(queues);
            return then();
        }
        // A command that is blocked on several keys may pop from any of them, not only from the key
        // that woke it. Run the commands in arrival order, so that it cannot take an element from a
        // client that has waited longer.
        if served.iter().any(|(number, _)| !waiters[number].has_one_key()) {
            served.sort_by_key(|(number, _)| *number);
        }
        let (mut items, mut tracking_clients) = (BytesMut::new(), TrackingClients::default());
        for (position, (number, _)) in served.iter().enumerate() {
            let waiter = waiters.get_mut(number).expect("the lock has been held since the lookup");
            waiter.passed_over = false;
            let call = waiter.call.get();
            batch::encode_level(&mut items, call.spec().level(call.args()));
            let mut is_named = waiter.user != DEFAULT_USER;
            clear_if_planted(Bug::RevokedWaiterServed, &mut is_named);
            if is_named && self.names_users.load(Ordering::SeqCst) {
                batch::encode_user(&mut items, &waiter.user);
            }
            if let Some(mark) = &waiter.round {
                skip_if_planted!(Bug::BlockedPopUnmarked, batch::encode_round(&mut items, mark));
            }
            batch::encode_command(&mut items, waiter.db, call.args());
            if let Some(tracking_client) = waiter.tracking_client {
                tracking_clients.push(position as u32, 1, tracking_client);
            }
        }
        let submission = ClientSubmission {
            has_scripts: false,
            items: items.freeze(),
            count: served.len() as u32,
            charge: 0,
            tracking_clients,
        };
        let blocked = Arc::clone(self);
        let respond: Respond = Box::new(move |outcome| blocked.complete(served, outcome, then));
        drop(queues);
        propose(submission, respond);
    }

    fn complete(
        self: &Arc<Self>,
        served: Vec<Served>,
        outcome: Result<SubmissionReplies, ClientRefusal>,
        then: Callback,
    ) {
        let mut endings = outcome.iter().flat_map(|answers| &answers.outcomes).map(|it| &it.ending);
        // The keys that may still hold a newly pushed element. They are offered to the next blocked
        // client.
        let mut left: Vec<ReadyKey> = Vec::new();
        let mut again = Vec::new();
        let mut queues = self.queues.lock();
        for (number, meant) in served {
            let waiter = queues.waiters.get_mut(&number);
            let has_one_key = || waiter.as_ref().is_some_and(|waiter| waiter.has_one_key());
            // If the client blocks on one key and that key now has the wrong type, the client keeps
            // waiting as if the key were empty. A client that blocks on several keys gets the error
            // instead, because every retry would fail on the wrong-typed key before it reached the
            // later keys.
            let ending = endings.next();
            let was_left_out = matches!(ending, Some(Ending::NotRun(NotRun::OverLimit(_))));
            let is_unknown = matches!(
                ending,
                Some(Ending::Interrupted(_) | Ending::NotRun(NotRun::RoundClosed))
            );
            let reply = ending.and_then(Ending::reply).cloned();
            let reply = reply.filter(|reply| *reply != WRONG_TYPE || !has_one_key());
            if let Some((db, key)) = &meant {
                let name = Reply::Bulk(key.clone());
                let leaves_element = match &reply {
                    Some(Reply::Keyed(pairs)) => pairs.iter().all(|(other, _)| *other != name),
                    Some(Reply::Array(parts)) => parts.first() != Some(&name),
                    Some(Reply::Error(_)) => true,
                    _ => outcome.is_err() || is_unknown,
                };
                if leaves_element {
                    let kind = waiter.as_ref().map(|waiter| waiter.kind);
                    left.push(ReadyKey { db: *db, key: key.clone(), kind, elements: 1 });
                }
            }
            // The client may have disconnected.
            let Some(waiter) = waiter else { continue };
            // The replies to other clients used up the batch's memory budget, so this command was
            // not run and must be proposed again.
            waiter.passed_over |= was_left_out;
            let reply = reply.filter(|_| !was_left_out);
            waiter.found = match (reply, &outcome) {
                _ if is_unknown && waiter.round.is_some() => {
                    Found::Refused(ClientRefusal::Uncertain)
                }
                (Some(Reply::Null | Reply::NullArray) | None, Ok(_)) => Found::Nothing,
                (Some(reply), _) => Found::Answer(reply),
                (None, Err(refusal)) => Found::Refused(refusal.clone()),
            };
            waiter.found_nothing = waiter.found == Found::Nothing;
            if waiter.passed_over && waiter.found_nothing && !waiter.is_expired {
                again.push((number, meant));
            }
            // Wake the session even if the command found no element, because only the session knows
            // whether the command has timed out.
            waiter.wake();
        }
        drop(queues);
        self.propose_for(again, &left, then);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::admission::{Origin, admit};
    use crate::command::limits::held_replies_too_large;

    type Proposed = Arc<Mutex<Vec<(u32, Respond)>>>;

    fn blocked() -> (Arc<Blocked>, Proposed) {
        let (blocked, proposed) = (Arc::new(Blocked::default()), Proposed::default());
        let log = proposed.clone();
        blocked.propose_with(Arc::new(move |submission: ClientSubmission, respond| {
            log.lock().push((submission.count, respond));
        }));
        (blocked, proposed)
    }

    fn enter(blocked: &Blocked, keys: &str) -> WaiterId {
        let args: Vec<Bytes> =
            format!("blpop {keys} 0").split(' ').map(|it| it.to_owned().into()).collect();
        let Ok(call) = admit(&args, Origin::Log) else { panic!("BLPOP is not admitted") };
        blocked.enter(
            (None, None),
            (DEFAULT_USER.into(), None),
            (0, None),
            0,
            call,
            (&args[1..args.len() - 1], Sharing::Queue),
        )
    }

    fn fill(blocked: &Arc<Blocked>, key: &'static str, elements: u64) {
        blocked.filled(
            &[ReadyKey { db: 0, key: key.into(), kind: Some(Type::List), elements }],
            Box::new(|| ()),
        );
    }

    /// Completes the oldest proposed batch of blocked commands. For each command, `taken` has the
    /// key from which it popped an element, if any.
    fn answer(proposed: &Proposed, taken: &[Option<&'static str>]) {
        let (count, respond) = proposed.lock().remove(0);
        assert_eq!(count as usize, taken.len());
        let reply = |key: &Option<&'static str>| match key {
            Some(key) => Reply::Array(vec![Reply::bulk(*key), Reply::bulk("element")]),
            None => Reply::NullArray,
        };
        respond(Ok(taken.iter().map(reply).map(Ending::Applied).collect()));
    }

    /// Completes the oldest proposed batch, which has one command, with WRONGTYPE.
    fn refuse(proposed: &Proposed) {
        let (_, respond) = proposed.lock().remove(0);
        respond(Ok([Ending::Applied(WRONG_TYPE)].into_iter().collect()));
    }

    #[test]
    fn the_oldest_waiter_is_served_first_and_once() {
        let (blocked, proposed) = blocked();
        let [first, second, third] = [(); 3].map(|()| enter(&blocked, "a"));
        fill(&blocked, "a", 1);
        assert_eq!(blocked.status(first), Found::Proposed);
        assert_eq!(blocked.status(second), Found::Nothing);
        fill(&blocked, "a", 1);
        assert_eq!(blocked.status(second), Found::Proposed);
        answer(&proposed, &[Some("a")]);
        answer(&proposed, &[None]);
        assert!(matches!(blocked.status(first), Found::Answer(_)));
        assert_eq!(blocked.status(second), Found::Nothing, "the second waiter stays blocked");
        fill(&blocked, "b", 9);
        assert!(proposed.lock().is_empty(), "no client waits for that key");
        fill(&blocked, "a", 9);
        answer(&proposed, &[Some("a"), Some("a")]);
        assert!(matches!(blocked.status(third), Found::Answer(_)));
        for number in [first, second, third] {
            assert!(blocked.leave(number).is_some());
        }
        assert_eq!((blocked.count(), blocked.queues.lock().by_key.len()), (0, 0));
    }

    #[test]
    fn a_waiter_stays_blocked_when_its_key_gets_another_type() {
        let (blocked, proposed) = blocked();
        let one = enter(&blocked, "a");
        fill(&blocked, "a", 1);
        refuse(&proposed);
        assert_eq!(blocked.status(one), Found::Nothing);
        assert!(proposed.lock().is_empty());
    }

    #[test]
    fn a_waiter_left_out_for_the_size_of_other_replies_is_proposed_again() {
        let (blocked, proposed) = blocked();
        let waiter = enter(&blocked, "a");
        fill(&blocked, "a", 1);
        let (_, respond) = proposed.lock().remove(0);
        respond(Ok([NotRun::OverLimit(held_replies_too_large())].into_iter().collect()));
        assert_eq!(blocked.status(waiter), Found::Proposed);
        answer(&proposed, &[Some("a")]);
        assert!(matches!(blocked.status(waiter), Found::Answer(Reply::Array(_))));
    }

    #[test]
    fn an_element_that_one_could_not_take_goes_to_the_next() {
        let (blocked, proposed) = blocked();
        let (both, one) = (enter(&blocked, "a b"), enter(&blocked, "b"));
        fill(&blocked, "b", 1);
        refuse(&proposed);
        assert_eq!(blocked.status(both), Found::Answer(WRONG_TYPE));
        assert_eq!(blocked.status(one), Found::Proposed);
    }

    #[test]
    fn an_element_that_one_left_goes_to_the_next() {
        let (blocked, proposed) = blocked();
        let (both, one) = (enter(&blocked, "a b"), enter(&blocked, "b"));
        fill(&blocked, "b", 1);
        // Meanwhile the waiter's first key, `a`, has received an element.
        answer(&proposed, &[Some("a")]);
        assert!(matches!(blocked.status(both), Found::Answer(_)));
        assert_eq!(blocked.status(one), Found::Proposed);
        answer(&proposed, &[Some("b")]);
        assert!(matches!(blocked.status(one), Found::Answer(_)));
    }

    #[test]
    fn an_element_that_comes_behind_a_pop_that_found_nothing_is_not_missed() {
        for key in ["a", "b"] {
            let (blocked, proposed) = blocked();
            let one = enter(&blocked, "a b");
            fill(&blocked, "a", 1);
            // Simulates one log entry with another client's pop, this client's pop, and then a
            // push. The queues learn of the push before they get the replies.
            fill(&blocked, key, 1);
            answer(&proposed, &[None]);
            assert_eq!(blocked.status(one), Found::Proposed);
            answer(&proposed, &[None]);
            assert_eq!(blocked.status(one), Found::Nothing, "no element has arrived since");
        }
    }

    #[test]
    fn pops_that_find_nothing_do_not_chase_each_other() {
        let (blocked, proposed) = blocked();
        let both = [(); 2].map(|()| enter(&blocked, "a b"));
        for key in ["a", "b", "a"] {
            fill(&blocked, key, 1);
        }
        for _ in 0..4 {
            answer(&proposed, &[None]);
        }
        assert!(proposed.lock().is_empty());
        assert_eq!(both.map(|number| blocked.status(number)), [Found::Nothing, Found::Nothing]);
    }

    #[test]
    fn a_waiter_that_gives_up_while_being_served_loses_no_element() {
        let (blocked, proposed) = blocked();
        std::thread::scope(|scope| {
            let client = scope.spawn(|| {
                for _ in 0..20_000 {
                    let one = enter(&blocked, "a");
                    if blocked.give_up(one) == Found::Proposed {
                        assert!(blocked.leave(one).is_some(), "its element would be lost");
                    }
                }
            });
            while !client.is_finished() {
                fill(&blocked, "a", 1);
                proposed.lock().clear();
            }
        });
    }

    #[test]
    fn a_command_is_not_proposed_again_after_its_timeout() {
        let (blocked, proposed) = blocked();
        let one = enter(&blocked, "a");
        fill(&blocked, "a", 1);
        fill(&blocked, "a", 1);
        blocked.expire(one);
        answer(&proposed, &[None]);
        fill(&blocked, "a", 1);
        assert_eq!(blocked.give_up(one), Found::Nothing);
    }

    #[test]
    fn a_disconnected_waiter_is_not_served() {
        let (blocked, proposed) = blocked();
        let (gone, there) = (enter(&blocked, "a"), enter(&blocked, "a"));
        assert_eq!(blocked.leave(gone), Some(Found::Nothing));
        fill(&blocked, "a", 1);
        assert_eq!(blocked.status(there), Found::Proposed);
        answer(&proposed, &[Some("a")]);
    }
}
