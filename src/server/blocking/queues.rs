//! Clients that wait for lists, sorted sets and streams: BLPOP, XREAD and the like.
//!
//! Only the master knows who waits, in its memory. When an entry has put elements where somebody waits, the commands
//! of those who have waited longest are proposed before the entry's own clients hear of it, so whatever they send
//! next comes later. Applied, such a command takes an element like any other, or there is none any more and its
//! client goes on waiting, at its old place in the line. Whoever pushed is answered once that is settled, so it does not
//! see an element that somebody else was waiting for. Who only reads is called, and looks by itself.
//!
//! Invariants: a waiting command is proposed at most once at a time, so it takes elements at most once. For a key that
//! has elements, somebody's command is on its way, or nobody waits. A client whose connection has ended is in no
//! line; if its command was on its way already, what that took is lost, as in Redis.
//!
//! [`phases`] keeps other writes from getting between a push and the clients that wait for it.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use bytes::{Bytes, BytesMut};
use parking_lot::Mutex;
use resp::Reply;

use super::phases::{Access, Phases};
use crate::command::admission::{Admitted, OwnedCall};
use crate::command::batch;
use crate::command::limits::held_replies_too_large;
use crate::command::parse::WRONG_TYPE;
use crate::command::spec::{Group, Sharing, Spec};
use crate::keyspace::{Filled, Type};
use crate::node::{Answers, Keeper, Keepers, Then};
use crate::planted::{Bug, plants};
use crate::server::clients::registry::Client;
use crate::server::{Refusal, Submission};

/// Gets the outcome of a submission, once.
pub type Respond = Box<dyn FnOnce(Result<Answers, Refusal>) + Send>;
/// Has the driver propose something, in the order of the calls. Must not wait.
pub type Propose = dyn Fn(Submission, Respond) + Send + Sync;

/// A key of a logical database.
type Key = (u8, Bytes);
/// A waiter whose command is proposed, and the key whose element is meant for it, if any.
type Served = (u64, Option<Key>);

/// What has become of a waiting command.
#[derive(Clone, Debug, PartialEq)]
pub enum Found {
    /// Nothing yet.
    Nothing,
    /// It is on its way through the log.
    Proposed,
    /// It took something.
    Answer(Reply),
    /// It could not be proposed, or nobody knows what became of it.
    Refused(Refusal),
}

struct Waiter {
    /// `None`: it looks by itself.
    client: Option<Arc<Client>>,
    keeper: Option<Keeper>,
    db: u8,
    call: OwnedCall,
    keys: Vec<Bytes>,
    sharing: Sharing,
    /// The type of key that it waits for.
    kind: Type,
    found: Found,
    /// Its command has been applied and found nothing.
    found_nothing: bool,
    /// Its timeout has passed while its command was on its way, so that command is its last.
    is_expired: bool,
    /// One of its keys was filled while its command was on its way, possibly behind that command in the log.
    passed_over: bool,
}

impl Waiter {
    fn wake(&self) {
        if let Some(client) = &self.client {
            client.call();
        }
    }

    /// Whether its command neither looks elsewhere nor moves elements to another key, and waits whatever is there.
    fn has_one_key(&self) -> bool {
        self.sharing == Sharing::Queue && self.call.get().keys().count() == 1
    }
}

#[derive(Default)]
struct Lines {
    /// Grows: who has the lowest number has waited longest.
    next: u64,
    waiters: BTreeMap<u64, Waiter>,
    by_key: HashMap<Key, BTreeMap<Sharing, BTreeSet<u64>>>,
}

/// All that wait.
#[derive(Default)]
pub struct Blocked {
    /// So that an entry costs nothing more while nobody waits.
    count: AtomicUsize,
    lines: Mutex<Lines>,
    propose: OnceLock<Arc<Propose>>,
    /// Orders the writes to keys that clients wait for.
    pub phases: Arc<Phases>,
}

impl std::fmt::Debug for Blocked {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Blocked({})", self.count())
    }
}

impl Blocked {
    /// From now on commands can be proposed. To be called once.
    pub fn propose_with(&self, propose: Arc<Propose>) {
        assert!(self.propose.set(propose).is_ok(), "the way to the log is set once");
    }

    /// How many wait.
    pub fn count(&self) -> usize {
        self.count.load(Ordering::SeqCst)
    }

    /// For how many keys somebody waits, and for how many of them somebody who also hears when they are gone.
    pub fn keys(&self) -> (usize, usize) {
        let lines = self.lines.lock();
        let has_group = |of_key: &&BTreeMap<Sharing, _>| {
            of_key.keys().any(|sharing| matches!(sharing, Sharing::Group(_)))
        };
        (lines.by_key.len(), lines.by_key.values().filter(has_group).count())
    }

    /// Returns what a command or transaction may do to keys that clients wait to take elements from.
    pub(in crate::server) fn access<'a>(
        &self,
        calls: impl Iterator<Item = (u8, &'a Spec, &'a [Bytes])>,
    ) -> Option<Access> {
        let lines = self.lines.lock();
        Access::of(calls, |db, key| {
            let of_key = lines.by_key.get(&(db, key.clone()));
            of_key.is_some_and(|it| it.keys().any(|sharing| *sharing != Sharing::Readers))
        })
    }

    /// Puts a command into the lines of its keys. It has to be looked afterwards whether there is something.
    pub(in crate::server) fn enter(
        &self,
        (client, keeper): (Option<Arc<Client>>, Option<Keeper>),
        db: u8,
        call: Admitted,
        (keys, sharing): (&[Bytes], Sharing),
    ) -> u64 {
        let mut lines = self.lines.lock();
        let number = lines.next;
        lines.next += 1;
        let keys = keys.to_vec();
        for key in &keys {
            let lines = lines.by_key.entry((db, key.clone())).or_default();
            lines.entry(sharing.clone()).or_default().insert(number);
        }
        let kind = match call.spec().group {
            Group::SortedSet => Type::SortedSet,
            Group::Stream => Type::Stream,
            _ => Type::List,
        };
        let waiter = Waiter {
            client,
            keeper,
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
        lines.waiters.insert(number, waiter);
        self.count.store(lines.waiters.len(), Ordering::SeqCst);
        number
    }

    /// It waits no longer. What had become of it.
    pub(in crate::server) fn leave(&self, number: u64) -> Option<Found> {
        self.remove(&mut self.lines.lock(), number)
    }

    fn remove(&self, lines: &mut Lines, number: u64) -> Option<Found> {
        let waiter = lines.waiters.remove(&number)?;
        for key in &waiter.keys {
            let key = (waiter.db, key.clone());
            let Some(of_key) = lines.by_key.get_mut(&key) else { continue };
            if let Some(line) = of_key.get_mut(&waiter.sharing) {
                line.remove(&number);
                if line.is_empty() {
                    of_key.remove(&waiter.sharing);
                }
            }
            if of_key.is_empty() {
                lines.by_key.remove(&key);
            }
        }
        self.count.store(lines.waiters.len(), Ordering::SeqCst);
        Some(waiter.found)
    }

    /// It gives up, unless its command is on its way: then it has to wait for what becomes of that.
    pub(in crate::server) fn give_up(&self, number: u64) -> Found {
        // Under one lock: the apply thread may serve it at any moment.
        let mut lines = self.lines.lock();
        match lines.waiters.get(&number).map(|waiter| &waiter.found) {
            Some(Found::Proposed) => Found::Proposed,
            _ => self.remove(&mut lines, number).unwrap_or(Found::Nothing),
        }
    }

    /// What has become of it.
    pub(in crate::server) fn status(&self, number: u64) -> Found {
        let lines = self.lines.lock();
        lines.waiters.get(&number).map_or(Found::Nothing, |waiter| waiter.found.clone())
    }

    /// Whether its command has been applied and found nothing. From then on every new element proposes it again.
    pub(in crate::server) fn found_nothing(&self, number: u64) -> bool {
        self.lines.lock().waiters.get(&number).is_some_and(|waiter| waiter.found_nothing)
    }

    /// Its timeout has passed while its command is on its way. That command is not proposed again.
    pub(in crate::server) fn expire(&self, number: u64) {
        if let Some(waiter) = self.lines.lock().waiters.get_mut(&number) {
            waiter.is_expired = true;
        }
    }

    /// A client that has just arrived needs the log, and is woken when one command for its keys has been applied.
    /// `rounds`: how often that has happened before. `is_over`: its timeout has passed.
    ///
    /// For a list or sorted set there is an element, which goes to the client that has waited longest. A consumer of
    /// a group may need the log only to be registered, which no other client's command does for it. So it lets an older
    /// consumer go first at most once, and only while a write to an awaited key is in progress.
    pub(in crate::server) fn serve(self: &Arc<Self>, number: u64, rounds: u32, is_over: bool) {
        let is_contended = rounds == 0 && self.phases.is_running();
        let lines = self.lines.lock();
        let Some(waiter) = lines.waiters.get(&number) else { return };
        let client = waiter.client.clone();
        let oldest_first = waiter.sharing == Sharing::Queue || is_contended;
        let (own, filled) = match (oldest_first || plants(Bug::IdleWaiterProposed)) && !is_over {
            true => {
                let (db, kind) = (waiter.db, Some(waiter.kind));
                let one = |key: &Bytes| Filled { db, key: key.clone(), kind, elements: 1 };
                (Vec::new(), waiter.keys.iter().map(one).collect())
            }
            false => (vec![(number, None)], Vec::new()),
        };
        drop(lines);
        self.propose_for(own, &filled, Box::new(move || client.iter().for_each(|it| it.call())));
    }

    /// Has all look again that only read.
    pub fn call_readers(&self) {
        let lines = self.lines.lock();
        lines.waiters.values().filter(|it| it.sharing == Sharing::Readers).for_each(Waiter::wake);
    }

    /// Databases have changed places, or were emptied or replaced.
    pub fn swapped(self: &Arc<Self>) {
        let lines = self.lines.lock();
        let all =
            |(db, key): &Key| Filled { db: *db, key: key.clone(), kind: None, elements: u64::MAX };
        let filled: Vec<Filled> = lines.by_key.keys().map(all).collect();
        drop(lines);
        self.filled(&filled, Box::new(|| ()));
    }

    /// An entry has put elements there. To be called in the order of the entries. `then` is called once those who wait
    /// have what they get: whoever pushed hears of it only then, and finds nothing that was theirs.
    pub fn filled(self: &Arc<Self>, filled: &[Filled], then: Then) {
        self.propose_for(Vec::new(), filled, then);
    }

    /// Proposes the commands of `again`, and of those whom the elements are for. Only elements pass anybody over, and
    /// only who was proposed before they came: so the repetitions end.
    fn propose_for(self: &Arc<Self>, again: Vec<Served>, filled: &[Filled], then: Then) {
        if self.count() == 0 {
            return then();
        }
        let Some(propose) = self.propose.get() else { return then() };
        let mut served = again;
        let mut lines = self.lines.lock();
        let Lines { waiters, by_key, .. } = &mut *lines;
        served.retain(|(number, _)| {
            let waiter = waiters.get_mut(number).filter(|waiter| waiter.found == Found::Nothing);
            waiter.map(|waiter| waiter.found = Found::Proposed).is_some()
        });
        for Filled { db, key, kind, elements } in filled {
            let key = (*db, key.clone());
            let Some(of_key) = by_key.get(&key) else { continue };
            for (sharing, line) in of_key {
                let mut left = *elements;
                for number in line {
                    if left == 0 {
                        break;
                    }
                    let waiter = waiters.get_mut(number).expect("who is in a line waits");
                    if waiter.is_expired || kind.is_some_and(|kind| kind != waiter.kind) {
                        continue;
                    }
                    if *sharing == Sharing::Readers {
                        waiter.wake();
                        continue;
                    }
                    if waiter.found != Found::Nothing && !plants(Bug::ServedTwice) {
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
            drop(lines);
            return then();
        }
        let (mut items, mut keepers) = (BytesMut::new(), Keepers::default());
        for (place, (number, _)) in served.iter().enumerate() {
            let waiter = waiters.get_mut(number).expect("it was there under this lock");
            waiter.passed_over = false;
            let call = waiter.call.get();
            batch::encode_level(&mut items, call.spec().level(call.args()));
            batch::encode_command(&mut items, waiter.db, call.args());
            if let Some(keeper) = waiter.keeper {
                keepers.push(place as u32, 1, keeper);
            }
        }
        let submission =
            Submission { items: items.freeze(), count: served.len() as u32, charge: 0, keepers };
        let blocked = Arc::clone(self);
        let respond: Respond = Box::new(move |outcome| blocked.complete(served, outcome, then));
        drop(lines);
        propose(submission, respond);
    }

    fn complete(
        self: &Arc<Self>,
        served: Vec<Served>,
        outcome: Result<Answers, Refusal>,
        then: Then,
    ) {
        let mut replies = match &outcome {
            Ok(answers) => answers.replies.clone().into_iter(),
            Err(_) => Vec::new().into_iter(),
        };
        // Where elements may be left although nobody comes for them.
        let mut left: Vec<Filled> = Vec::new();
        let mut again = Vec::new();
        let mut lines = self.lines.lock();
        for (number, meant) in served {
            let waiter = lines.waiters.get_mut(&number);
            let has_one_key = || waiter.as_ref().is_some_and(|waiter| waiter.has_one_key());
            // Where there is another type now, there is nothing.
            let reply = replies.next().filter(|reply| *reply != WRONG_TYPE || !has_one_key());
            if let Some((db, key)) = &meant {
                let name = Reply::Bulk(key.clone());
                let leaves_element = match &reply {
                    Some(Reply::Keyed(pairs)) => pairs.iter().all(|(other, _)| *other != name),
                    Some(Reply::Array(parts)) => parts.first() != Some(&name),
                    Some(Reply::Error(_)) => true,
                    _ => outcome.is_err(),
                };
                if leaves_element {
                    let kind = waiter.as_ref().map(|waiter| waiter.kind);
                    left.push(Filled { db: *db, key: key.clone(), kind, elements: 1 });
                }
            }
            // It may have gone meanwhile.
            let Some(waiter) = waiter else { continue };
            // Other clients' replies used up the submission's memory, so this command has not run yet.
            let was_left_out =
                matches!(&reply, Some(it @ Reply::Error(_)) if *it == held_replies_too_large());
            waiter.passed_over |= was_left_out;
            let reply = reply.filter(|_| !was_left_out);
            waiter.found = match (reply, &outcome) {
                (Some(Reply::Null | Reply::NullArray) | None, Ok(_)) => Found::Nothing,
                (Some(reply), _) => Found::Answer(reply),
                (None, Err(refusal)) => Found::Refused(refusal.clone()),
            };
            waiter.found_nothing = waiter.found == Found::Nothing;
            if waiter.passed_over && waiter.found_nothing && !waiter.is_expired {
                again.push((number, meant));
            }
            // Also when there was nothing: only the session knows until when it waits.
            waiter.wake();
        }
        drop(lines);
        self.propose_for(again, &left, then);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::admission::{Origin, admit};

    type Proposed = Arc<Mutex<Vec<(u32, Respond)>>>;

    fn blocked() -> (Arc<Blocked>, Proposed) {
        let (blocked, proposed) = (Arc::new(Blocked::default()), Proposed::default());
        let log = proposed.clone();
        blocked.propose_with(Arc::new(move |submission: Submission, respond| {
            log.lock().push((submission.count, respond));
        }));
        (blocked, proposed)
    }

    fn enter(blocked: &Blocked, keys: &str) -> u64 {
        let args: Vec<Bytes> =
            format!("blpop {keys} 0").split(' ').map(|it| it.to_owned().into()).collect();
        let Ok(call) = admit(&args, Origin::Log) else { panic!("BLPOP is not admitted") };
        blocked.enter((None, None), 0, call, (&args[1..args.len() - 1], Sharing::Queue))
    }

    fn fill(blocked: &Arc<Blocked>, key: &'static str, elements: u64) {
        blocked.filled(
            &[Filled { db: 0, key: key.into(), kind: Some(Type::List), elements }],
            Box::new(|| ()),
        );
    }

    /// Answers the oldest submission: a key for each that took an element there.
    fn answer(proposed: &Proposed, taken: &[Option<&'static str>]) {
        let (count, respond) = proposed.lock().remove(0);
        assert_eq!(count as usize, taken.len());
        let reply = |key: &Option<&'static str>| match key {
            Some(key) => Reply::Array(vec![Reply::bulk(*key), Reply::bulk("element")]),
            None => Reply::NullArray,
        };
        let replies = taken.iter().map(reply).collect();
        respond(Ok(Answers { replies, ..Answers::default() }));
    }

    /// Answers the oldest submission, of one command, that a key has another type.
    fn refuse(proposed: &Proposed) {
        let (_, respond) = proposed.lock().remove(0);
        respond(Ok(Answers { replies: vec![WRONG_TYPE], ..Answers::default() }));
    }

    #[test]
    fn who_has_waited_longest_is_served_first_and_once() {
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
        assert_eq!(blocked.status(second), Found::Nothing, "it goes on waiting");
        fill(&blocked, "b", 9);
        assert!(proposed.lock().is_empty(), "nobody waits there");
        fill(&blocked, "a", 9);
        answer(&proposed, &[Some("a"), Some("a")]);
        assert!(matches!(blocked.status(third), Found::Answer(_)));
        for number in [first, second, third] {
            assert!(blocked.leave(number).is_some());
        }
        assert_eq!((blocked.count(), blocked.lines.lock().by_key.len()), (0, 0));
    }

    #[test]
    fn who_waits_for_a_key_that_gets_another_type_goes_on_waiting() {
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
        respond(Ok(Answers { replies: vec![held_replies_too_large()], ..Answers::default() }));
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
        // Meanwhile there was something at the key that it asks for first.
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
            // One entry has another client's pop, this one's, and a push. Pushes are told before replies.
            fill(&blocked, key, 1);
            answer(&proposed, &[None]);
            assert_eq!(blocked.status(one), Found::Proposed);
            answer(&proposed, &[None]);
            assert_eq!(blocked.status(one), Found::Nothing, "nothing came meanwhile");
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
    fn who_gives_up_while_being_served_either_leaves_unserved_or_gets_the_element() {
        let (blocked, proposed) = blocked();
        std::thread::scope(|scope| {
            let client = scope.spawn(|| {
                for _ in 0..20_000 {
                    let one = enter(&blocked, "a");
                    if blocked.give_up(one) == Found::Proposed {
                        assert!(blocked.leave(one).is_some(), "nobody would get its element");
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
    fn who_has_gone_is_not_served() {
        let (blocked, proposed) = blocked();
        let (gone, there) = (enter(&blocked, "a"), enter(&blocked, "a"));
        assert_eq!(blocked.leave(gone), Some(Found::Nothing));
        fill(&blocked, "a", 1);
        assert_eq!(blocked.status(there), Found::Proposed);
        answer(&proposed, &[Some("a")]);
    }
}
