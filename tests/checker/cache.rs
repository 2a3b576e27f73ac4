//! A client-side cache of lists, kept valid by CLIENT TRACKING.
//!
//! A cache hit counts as a read that took place when the node replied to another read on the same
//! connection. By then, the connection must have received the invalidations for all earlier
//! acknowledged writes.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;
use fastrand::Rng;
use resp::Reply;

use super::history::Outcome;
use super::operation::{Kind, Response, list_number};

/// The cached value of each list that was read on the current connection.
#[derive(Clone, Debug, Default)]
pub struct Cache(BTreeMap<u32, Reply>);

impl Cache {
    /// Returns the commands that enable tracking on a new connection, with or without NOLOOP.
    pub fn handshake(notifies_own_writes: bool) -> [Vec<Bytes>; 2] {
        let words = |words: &[&'static str]| words.iter().copied().map(Bytes::from).collect();
        let tracking = ["CLIENT", "TRACKING", "ON", "NOLOOP"];
        [words(&["HELLO", "3"]), words(&tracking[..if notifies_own_writes { 3 } else { 4 }])]
    }

    /// Chooses the next operation of a caching client. `lists` is the range of lists currently in
    /// use.
    pub fn choose(&self, lists: Range<u32>, rng: &mut Rng) -> Kind {
        let key = rng.u32(lists.clone());
        let other = if key + 1 < lists.end { key + 1 } else { lists.start };
        let cached: Vec<u32> = self.0.range(lists).map(|(key, _)| *key).collect();
        match rng.u8(..10) {
            0..6 if !cached.is_empty() => {
                Kind::GetCached { key: cached[rng.usize(..cached.len())] }
            }
            0..7 => Kind::Get { key },
            7 => Kind::GetBothInTransaction { keys: (key.min(other), key.max(other)) },
            8 => Kind::ReadAppend { keys: (key, other) },
            _ => Kind::Append { key },
        }
    }

    /// Applies an invalidation message, which names some keys or invalidates all of them.
    pub fn invalidate(&mut self, push: &[Reply]) {
        match push {
            [_, Reply::Array(keys)] => {
                for key in keys {
                    if let Reply::Bulk(key) = key
                        && let Some(key) = list_number(key)
                    {
                        self.0.remove(&key);
                    }
                }
            }
            _ => self.0.clear(),
        }
    }

    /// Replaces the reply of a cache read with the cached value, or with a null array if the value
    /// was invalidated. Other responses are returned unchanged.
    pub fn resolve(&self, kind: &Kind, response: Response) -> Response {
        match (kind, response) {
            (Kind::GetCached { key }, Response::Reply(_)) => {
                Response::Reply(self.0.get(key).cloned().unwrap_or(Reply::NullArray))
            }
            (_, response) => response,
        }
    }

    /// Caches the values that an operation read. It also evicts the keys that the operation wrote,
    /// because with NOLOOP they get no invalidation.
    pub fn observe(&mut self, kind: &Kind, outcome: &Outcome) {
        let reply = match outcome {
            Outcome::Reply(reply) => reply,
            Outcome::Unknown | Outcome::Refused => &Reply::Null,
        };
        match (kind, reply) {
            (Kind::Get { key }, Reply::Bulk(_)) => {
                self.0.insert(*key, reply.clone());
            }
            (Kind::GetBothInTransaction { keys }, Reply::Array(both)) if both.len() == 2 => {
                self.0.insert(keys.0, both[0].clone());
                self.0.insert(keys.1, both[1].clone());
            }
            (Kind::ReadAppend { keys }, reply) => {
                if let Reply::Array(both) = reply {
                    self.0.insert(keys.0, both[0].clone());
                }
                self.0.remove(&keys.1);
            }
            (Kind::Append { key }, _) => {
                self.0.remove(key);
            }
            _ => {}
        }
    }
}
