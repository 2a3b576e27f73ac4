//! Clients that keep an exact model of one key, and compare it with a read after every write.
//!
//! A write is a command, a transaction, a script or a repeated AK.ONCE, and some are rolled back. After
//! an unknown outcome the client moves to a new key, and later accepts either state of the old one. A
//! feed covers the keys, and an index too if the run searches, so that the audit checks both.

mod collection;
mod document;
mod filter;
mod long_string;

use std::collections::VecDeque;
use std::fmt::Debug;

use fastrand::Rng;
use resp::Reply;

pub use self::collection::Collection;
pub use self::document::Document;
pub use self::filter::Filter;
pub use self::long_string::LongString;
use crate::checker::Response;
use crate::checker::audit::AUDITED_FEEDS;
use crate::features::{Feature, FeatureTest, Next};
use crate::link::{Link, Received, Request, classify, words};
use crate::sizes::Sizes;
use crate::world::World;

const POLL_US: u64 = 25_000;
const TIMEOUT_US: u64 = 2_000_000;
/// A client checks and deletes its oldest abandoned key once it has more than this many.
const ABANDONED_MAX: usize = 2;
/// The number of set-up commands that must succeed. Creating the index fails once it exists.
const REQUIRED_FOR_SET_UP: usize = 4;

const CALL: &str = "redis.call(unpack(ARGV)) return 1";
const FAIL: &str =
    "#!lua flags=atomic\nredis.call(unpack(ARGV)) return redis.call('nosuchcommand')";
/// Its key is the limit on what a script may write.
const EXCEED: &str = "redis.call(unpack(ARGV)) redis.call('setrange', 'excess', KEYS[1] + 999, 'x') \
    redis.call('bitop', 'not', 'excess', 'excess')";

/// The expected value of a key. The default is that of a missing key.
pub trait Model: Clone + Debug + Default + PartialEq + 'static {
    /// The prefix of the keys.
    const NAME: &str;
    /// How far the keys' database is below the number of databases.
    const DATABASE_FROM_END: usize;
    /// The options of the feed after its prefix, and those of the index.
    const FEED: &str;
    const INDEX: &str;

    /// Makes a random change, and returns the command that does the same.
    fn edit(&mut self, key: &str, sizes: &Sizes, rng: &mut Rng) -> Request;

    /// Works like [`Model::edit`] for the changes that set or remove a TTL, or returns `None` to leave it to that.
    fn edit_lifetime(&mut self, _key: &str, _: &mut Rng) -> Option<Request> {
        None
    }

    /// Returns the command that reads the whole value.
    fn read(key: &str) -> Request;

    /// Returns whether that command may have this reply.
    fn matches(&self, key: &str, reply: &Reply) -> bool;
}

/// What the pipeline in flight does. All but the first end with a read.
#[derive(Default)]
enum Task<M> {
    #[default]
    SetUp,
    /// The write has taken effect if one of the last `deciding` replies before the read is no error.
    Write {
        after: M,
        deciding: usize,
    },
    RollBack,
    ReadAbandoned,
}

#[derive(Default)]
struct Client<M> {
    link: Option<Link>,
    task: Task<M>,
    key: String,
    model: M,
    /// The keys whose last write has an unknown outcome, with their states before and after it.
    abandoned: VecDeque<(String, [M; 2])>,
    /// An abandoned key that has been checked, and only takes space.
    obsolete: Option<String>,
    is_done: bool,
}

#[derive(Default)]
pub struct ModelTest<M>([Client<M>; 2]);

impl<M: Model> FeatureTest for ModelTest<M> {
    fn set_up(&mut self, world: &mut World) -> Next {
        self.0.iter_mut().for_each(|client| client.key = new_key::<M>(world));
        world.poll_after(POLL_US)
    }

    fn poll(&mut self, world: &mut World) -> Next {
        self.0.iter_mut().filter(|client| !client.is_done).for_each(|client| client.poll(world));
        if self.0.iter().all(|client| client.is_done) {
            return Next::Done;
        }
        world.require_progress(4, &format!("a client of {} is not served", M::NAME));
        world.poll_after(POLL_US)
    }
}

fn new_key<M: Model>(world: &mut World) -> String {
    format!("{}:{}", M::NAME, world.rng.u64(..))
}

fn set_up_requests<M: Model>(world: &World) -> Vec<Request> {
    let (Sizes { databases, script_bytes, .. }, name) = (world.plan.sizes, M::NAME);
    let mut lines = vec![
        format!("CONFIG SET databases {databases}"),
        format!("CONFIG SET script-max-written-bytes {script_bytes}"),
        format!("SELECT {}", databases - M::DATABASE_FROM_END),
        format!("AK.FEED CREATE {AUDITED_FEEDS}:{name} PREFIX {name}: {}", M::FEED),
    ];
    if world.plan.has(Feature::Search) {
        lines.push(format!("FT.CREATE {name} {}", M::INDEX));
    }
    lines.iter().map(|line| words(line)).collect()
}

impl<M: Model> Client<M> {
    fn poll(&mut self, world: &mut World) {
        let Some(link) = &mut self.link else {
            let Some(mut link) = world.link_to_master() else { return };
            let requests = set_up_requests::<M>(world);
            link.send(world, &requests, TIMEOUT_US);
            (self.link, self.task) = (Some(link), Task::SetUp);
            return;
        };
        let is_served = match link.receive(world) {
            Received::Waiting => return,
            Received::Replies(replies) => self.handle(world, &replies),
            Received::Lost => {
                self.abandon(world);
                false
            }
        };
        let Some(mut link) = self.link.take() else { return };
        if !is_served || self.is_done {
            return world.close_by_client(link.connection);
        }
        let requests = self.next_requests(world);
        let timeout_us = if world.healed { world.plan.recovery_us() } else { TIMEOUT_US };
        link.send(world, &requests, timeout_us);
        self.link = Some(link);
    }

    /// Moves to a new key if a write may or may not take effect.
    fn abandon(&mut self, world: &mut World) {
        if let Task::Write { after, .. } = std::mem::take(&mut self.task) {
            let key = std::mem::replace(&mut self.key, new_key::<M>(world));
            self.abandoned.push_back((key, [std::mem::take(&mut self.model), after]));
        }
    }

    fn next_requests(&mut self, world: &mut World) -> Vec<Request> {
        let is_due = world.healed || self.abandoned.len() > ABANDONED_MAX;
        if let Some((key, _)) = self.abandoned.front().filter(|_| is_due) {
            self.task = Task::ReadAbandoned;
            let deletion = self.obsolete.take().map(|key| words(&format!("DEL {key}")));
            return deletion.into_iter().chain([M::read(key)]).collect();
        }
        // A key with a TTL could be evicted.
        let may_have_ttl = !world.plan.has(Feature::Eviction);
        let (sizes, rng, mut after) = (&world.plan.sizes, &mut world.rng, self.model.clone());
        let (form, id) = (rng.u8(..12), rng.u64(..));
        let mut edit = || {
            let lifetime = may_have_ttl.then(|| after.edit_lifetime(&self.key, rng)).flatten();
            lifetime.unwrap_or_else(|| after.edit(&self.key, sizes, rng))
        };
        let eval = |script: &str, keys: &str, call: Request| {
            [vec!["EVAL".to_owned(), script.to_owned()], words(keys), call].concat()
        };
        let (multi, exec) = (words("MULTI"), words("EXEC"));
        let (mut requests, deciding) = match form {
            0 => (vec![multi, edit(), words("AK.ASSERT none PRESENT"), exec], 0),
            1 => (vec![eval(FAIL, "0", edit())], 0),
            2 => (vec![eval(EXCEED, &format!("1 {}", sizes.script_bytes), edit())], 0),
            3 => (vec![eval(CALL, "0", edit())], 1),
            4 => (vec![[words(&format!("AK.ONCE {id}")), edit()].concat(); 2], 2),
            5 | 6 => (vec![multi, edit(), edit(), edit(), exec], 1),
            _ => (vec![edit()], 1),
        };
        requests.push(M::read(&self.key));
        self.task = if deciding == 0 { Task::RollBack } else { Task::Write { after, deciding } };
        requests
    }

    /// Checks the replies, and returns whether the connection is worth keeping.
    fn handle(&mut self, world: &mut World, replies: &[Reply]) -> bool {
        let (read, writes) = replies.split_last().expect("a pipeline is not empty");
        match &self.task {
            Task::SetUp => return replies[..REQUIRED_FOR_SET_UP].iter().all(|it| *it == Reply::OK),
            Task::Write { after, deciding } => {
                let after = after.clone();
                for reply in &writes[writes.len() - deciding..] {
                    match classify(reply.clone()) {
                        Response::Reply(Reply::Error(text)) => {
                            world.violate("replies", format!("a write of {} got {text}", self.key));
                        }
                        Response::Reply(_) => self.model = after.clone(),
                        Response::Refused { .. } => world.tally("write of a model refused"),
                        Response::Unknown => {
                            self.abandon(world);
                            return false;
                        }
                    }
                }
            }
            Task::RollBack | Task::ReadAbandoned => {}
        }
        let Response::Reply(read) = classify(read.clone()) else { return false };
        let is_abandoned = matches!(self.task, Task::ReadAbandoned);
        let (key, states) = match self.abandoned.pop_front_if(|_| is_abandoned) {
            Some((key, states)) => (self.obsolete.insert(key).clone(), states.to_vec()),
            None => (self.key.clone(), vec![self.model.clone()]),
        };
        if !states.iter().any(|state| state.matches(&key, &read)) {
            let (read, states) = (format!("{read:?}"), format!("{states:?}"));
            world.violate("model", format!("{key} is {read:.600}\ninstead of {states:.600}"));
        }
        world.tally(if is_abandoned { "abandoned key read" } else { M::NAME });
        self.is_done = world.healed && !is_abandoned && self.abandoned.is_empty();
        true
    }
}
