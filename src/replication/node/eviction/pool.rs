//! The keys that are most worth evicting, out of those that the master has seen.

use std::collections::BTreeSet;

use bytes::Bytes;

use super::KeyId;
use super::usage::Usage;

/// The most keys in the pool, and the most bytes of their names. A smaller keyspace is in the pool
/// as a whole, so that its victims are the best ones and not only the best of a sample.
pub(super) const KEYS_MAX: usize = 1 << 16;
const NAME_BYTES_MAX: usize = 16 << 20;

#[derive(Clone)]
pub(super) struct Candidate {
    pub space: u32,
    pub key: Bytes,
    /// The size that evicting the key frees.
    pub bytes: u64,
    /// The time of the last change, which counts as a use.
    pub written_ms: u64,
}

/// A set of keys by rank, where the lowest is evicted first. Without a record of use, which the
/// random policies do not keep, ranks are random and so is the choice.
pub(super) struct Pool {
    /// Each key with its rank, which is too low if the key has been used since it was computed.
    members: foldhash::HashMap<KeyId, (u64, Candidate)>,
    /// The members that no entry in flight names.
    available: BTreeSet<(u64, KeyId)>,
    name_bytes: usize,
    random: fastrand::Rng,
}

impl Pool {
    pub fn new(seed: u64) -> Pool {
        let (members, random) = (Default::default(), fastrand::Rng::with_seed(seed));
        Pool { members, available: BTreeSet::new(), name_bytes: 0, random }
    }

    pub fn count(&self) -> usize {
        self.members.len()
    }

    pub fn contains(&self, id: KeyId) -> bool {
        self.members.contains_key(&id)
    }

    /// Returns the time of a member's last change.
    pub fn written_ms(&self, id: KeyId) -> Option<u64> {
        self.members.get(&id).map(|(_, candidate)| candidate.written_ms)
    }

    pub fn members(&self) -> impl Iterator<Item = (KeyId, &Candidate)> {
        self.members.iter().map(|(id, (_, candidate))| (*id, candidate))
    }

    /// Removes the keys of all other spaces, and returns their number.
    pub fn keep_spaces(&mut self, spaces: &[u32]) -> usize {
        let gone = self.members().filter(|(_, candidate)| !spaces.contains(&candidate.space));
        let gone: Vec<KeyId> = gone.map(|(id, _)| id).collect();
        for id in &gone {
            self.remove(*id);
        }
        gone.len()
    }

    /// Adds or replaces a key. A full pool then drops its worst key.
    pub fn put(&mut self, id: KeyId, candidate: Candidate, usage: Option<&Usage>) {
        self.remove(id);
        let rank =
            usage.map_or_else(|| self.random.u64(..), |it| it.rank(id, candidate.written_ms));
        self.name_bytes += candidate.key.len();
        self.members.insert(id, (rank, candidate));
        self.available.insert((rank, id));
        while self.members.len() > KEYS_MAX
            || self.name_bytes > NAME_BYTES_MAX && self.members.len() > 1
        {
            let worst = if usage.is_some() { self.available.last().copied() } else { self.any() };
            let Some((_, worst)) = worst else { break };
            self.remove(worst);
        }
    }

    /// Removes a key, and returns whether it was a member.
    pub fn remove(&mut self, id: KeyId) -> bool {
        let Some((rank, candidate)) = self.members.remove(&id) else { return false };
        self.available.remove(&(rank, id));
        self.name_bytes -= candidate.key.len();
        true
    }

    /// Returns the best available key with its rank. It is not available again until
    /// [`Pool::give_back`].
    pub fn take_best(&mut self, usage: Option<&Usage>) -> Option<(KeyId, u64, Candidate)> {
        // Concurrent reads could raise ranks without end.
        let mut updates_left = self.available.len();
        loop {
            let best = if usage.is_some() { self.available.first().copied() } else { self.any() };
            let (old, id) = best?;
            self.available.remove(&(old, id));
            let (rank, candidate) =
                self.members.get_mut(&id).expect("an available key is a member");
            *rank = usage.map_or(old, |usage| usage.rank(id, candidate.written_ms).max(old));
            if *rank == old || updates_left == 0 {
                return Some((id, *rank, candidate.clone()));
            }
            updates_left -= 1;
            self.available.insert((*rank, id));
        }
    }

    /// Makes the victims of an applied entry available again, unless they were removed.
    pub fn give_back(&mut self, victims: &[KeyId]) {
        let kept = victims.iter().filter_map(|id| Some((self.members.get(id)?.0, *id)));
        self.available.extend(kept);
    }

    fn any(&mut self) -> Option<(u64, KeyId)> {
        let from = (self.random.u64(..), 0);
        self.available.range(from..).next().or(self.available.first()).copied()
    }
}
