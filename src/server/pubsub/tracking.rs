//! Client-side caching: which client has read which key, and who hears when it changes (CLIENT TRACKING).
//!
//! A client is noted for its keys before it reads them, and an update is told to all who are noted before whoever made
//! it is answered. So a value that a client has is the present one, unless a message is in its connection already,
//! behind all replies that are older. Who was told is no longer noted, until the client reads the key again.
//!
//! What the log reads for a client is noted when the entry is applied, before its changes are told. Messages wait until
//! the client has the reply, so one about a change behind such a read comes after what was read.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Weak};

use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
use resp::Reply;

use crate::keyspace::{Changed, Touched};
use crate::node::Keepers;
use crate::planted::{Bug, plants};
use crate::server::clients::mailbox::Kind;
use crate::server::clients::state::{ClientFlag, ClientState};

/// Keys that are noted. Beyond that the client of another one is told that it has changed.
pub(in crate::server) const KEYS_MAX: usize = 1_000_000;
/// The same for pairs of a key and a client.
const ITEMS_MAX: usize = 5_000_000;
/// Keys that are evicted at once. Finding the first key of the table takes a scan.
const EVICTED_AT_ONCE: usize = 100;
/// Keys of a client that has left which are forgotten under one hold of the lock, so that updates get in between.
const FORGOTTEN_AT_ONCE: usize = 1000;
/// Clients that speak RESP2 subscribe to this, on another connection.
const CHANNEL: &[u8] = b"__redis__:invalidate";

/// Who is told, and about which keys.
struct Tracker {
    /// Of the connection that gets the messages.
    target: Weak<ClientState>,
    /// If that is another one: the client's own connection, and the other one's number.
    redirected: Option<(Weak<ClientState>, u64)>,
    /// `Some`: of all keys that begin so, read or not.
    prefixes: Option<Vec<Bytes>>,
}

#[derive(Default)]
struct Table {
    by_client: BTreeMap<u64, Tracker>,
    by_key: HashMap<Bytes, BTreeSet<u64>>,
    /// The same pairs by client. It has an entry for each client that tracks.
    keys_of: HashMap<u64, HashSet<Bytes>>,
    /// Clients in all sets of `by_key`.
    items: usize,
}

/// What is tracked, for INFO.
pub(in crate::server) struct Totals {
    pub keys: usize,
    /// Pairs of a key and a client.
    pub items: usize,
    pub prefixes: usize,
}

/// All of a node's clients that track.
#[derive(Default)]
pub(in crate::server) struct Tracking {
    clients: AtomicUsize,
    table: Mutex<Table>,
}

impl std::fmt::Debug for Tracking {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Tracking({})", self.count())
    }
}

impl Tracking {
    /// How many clients track.
    pub fn count(&self) -> usize {
        self.clients.load(Ordering::SeqCst)
    }

    pub fn totals(&self) -> Totals {
        let table = self.table.lock();
        let prefixes = table.by_client.values().filter_map(|tracker| tracker.prefixes.as_ref());
        let prefixes = prefixes.flatten().collect::<HashSet<_>>().len();
        Totals { keys: table.by_key.len(), items: table.items, prefixes }
    }

    /// From now on the client hears of changes.
    pub fn begin(
        &self,
        own: &Arc<ClientState>,
        redirect: Option<&Arc<ClientState>>,
        prefixes: Option<Vec<Bytes>>,
    ) {
        let mut table = self.table.lock();
        let (client, target) = (own.id(), Arc::downgrade(redirect.unwrap_or(own)));
        let redirected = redirect.map(|target| (Arc::downgrade(own), target.id()));
        table.keys_of.entry(client).or_default();
        table.by_client.insert(client, Tracker { target, redirected, prefixes });
        self.clients.store(table.by_client.len(), Ordering::SeqCst);
    }

    /// It hears nothing more.
    pub fn end(&self, client: u64) {
        let mut table = self.table.lock();
        if table.by_client.remove(&client).is_none() {
            return;
        }
        self.clients.store(table.by_client.len(), Ordering::SeqCst);
        if table.by_client.is_empty() {
            let unused = std::mem::take(&mut *table);
            drop(table);
            return drop(unused);
        }
        for (count, key) in (1..).zip(table.keys_of.remove(&client).unwrap_or_default()) {
            table.forget(client, &key);
            if count % FORGOTTEN_AT_ONCE == 0 {
                MutexGuard::bump(&mut table);
            }
        }
    }

    /// The client is about to read these keys.
    pub fn note<'k>(&self, client: u64, keys: impl Iterator<Item = &'k Bytes>) {
        let mut table = self.table.lock();
        keys.for_each(|key| table.note(client, key));
    }

    /// The client has read these keys in a state that is no longer the last one, and may have missed changes: it is to
    /// forget them. Before it is answered.
    /// `None`: all keys.
    pub fn invalidate_for(&self, client: u64, keys: Option<&[Bytes]>) {
        let table = self.table.lock();
        if let Some(tracker) = table.by_client.get(&client) {
            match keys {
                Some(keys) => keys.iter().for_each(|key| tracker.post(Some(&[key]))),
                None => tracker.post(None),
            }
        }
    }

    /// Tells everybody whom it concerns, but not those of their own changes who do not want that. Before the client that
    /// made the change is answered.
    pub fn changed(&self, changed: &Changed, keepers: &Keepers) {
        if self.count() == 0 {
            return;
        }
        let mut table = self.table.lock();
        if changed.all {
            table.by_key.clear();
            table.keys_of.values_mut().for_each(|keys| *keys = HashSet::new());
            table.items = 0;
            table.by_client.values().for_each(|tracker| tracker.post(None));
            return;
        }
        // Each with the client that is not to hear of it.
        let mut changes = Vec::with_capacity(changed.keys.len());
        let told = if plants(Bug::FirstChangeTold) { 1 } else { usize::MAX };
        for Touched { key, item, read } in changed.keys.iter().take(told) {
            let keeper = item.and_then(|item| keepers.of(item));
            if !read {
                let by = keeper.filter(|keeper| keeper.no_loop).map(|keeper| keeper.client);
                table.invalidate(key, by);
                changes.push((key, by));
            } else if let Some(keeper) = keeper.filter(|keeper| keeper.reads) {
                table.note(keeper.client, key);
            }
        }
        let mut seen = HashSet::new();
        for (client, tracker) in &table.by_client {
            let Some(prefixes) = &tracker.prefixes else { continue };
            let others = || changes.iter().filter(|(_, by)| *by != Some(*client));
            for prefix in prefixes {
                let keys = others().map(|(key, _)| *key).filter(|key| key.starts_with(prefix));
                let mut keys: Vec<&Bytes> = keys.collect();
                keys.retain(|key| seen.insert(*key));
                seen.clear();
                if !keys.is_empty() {
                    tracker.post(Some(&keys));
                }
            }
        }
    }
}

impl Table {
    fn note(&mut self, client: u64, key: &Bytes) {
        // The client may have left before the log read the key for it.
        if self.keys_of.get(&client).is_none_or(|keys| keys.contains(key)) {
            return;
        }
        if self.items >= ITEMS_MAX
            || self.by_key.len() >= KEYS_MAX && !self.by_key.contains_key(key)
        {
            let others: Vec<Bytes> = self.by_key.keys().take(EVICTED_AT_ONCE).cloned().collect();
            others.iter().for_each(|other| self.invalidate(other, None));
        }
        // A copy, so that the request's whole buffer is not kept. Both maps share it.
        let known = self.by_key.get_key_value(key).map(|(key, _)| key.clone());
        let key = known.unwrap_or_else(|| Bytes::copy_from_slice(key));
        self.keys_of.entry(client).or_default().insert(key.clone());
        self.items += usize::from(self.by_key.entry(key).or_default().insert(client));
    }

    /// Removes a client that has left from one key.
    fn forget(&mut self, client: u64, key: &Bytes) {
        let Some(clients) = self.by_key.get_mut(key) else { return };
        self.items -= usize::from(clients.remove(&client));
        if clients.is_empty() {
            self.by_key.remove(key);
        }
    }

    /// All but the client that changed it itself. That one has to hear of the next change.
    fn invalidate(&mut self, key: &Bytes, by: Option<u64>) {
        let Some((kept, mut clients)) = self.by_key.remove_entry(key) else { return };
        if let Some(by) = by.filter(|by| clients.remove(by)) {
            self.by_key.insert(kept, BTreeSet::from([by]));
        }
        self.items -= clients.len();
        for client in clients {
            if let Some(keys) = self.keys_of.get_mut(&client) {
                keys.remove(key);
            }
            // One that begins to broadcast was noted before.
            let tracker = self.by_client.get(&client);
            if let Some(tracker) = tracker.filter(|tracker| tracker.prefixes.is_none()) {
                tracker.post(Some(&[key]));
            }
        }
    }
}

impl Tracker {
    /// `None`: all keys.
    fn post(&self, keys: Option<&[&Bytes]>) {
        let Some(target) = self.target.upgrade() else { return self.miss_target() };
        let bytes = keys.iter().copied().flatten().map(|key| key.len()).sum();
        let keys = keys.map_or(Reply::NullArray, |keys| {
            Reply::Array(keys.iter().map(|key| Reply::Bulk(Bytes::clone(key))).collect())
        });
        let parts = match target.has(ClientFlag::Resp3) {
            true => vec![Reply::bulk("invalidate"), keys],
            false if target.mailbox().names(Kind::Channel).iter().any(|name| name == CHANNEL) => {
                vec![Reply::bulk("message"), Reply::bulk(CHANNEL), keys]
            }
            false => return,
        };
        target.mailbox().post(&Arc::new(Reply::Push(parts)), bytes);
    }

    /// The client itself hears that nobody gets its messages.
    fn miss_target(&self) {
        let Some((own, target)) = &self.redirected else { return };
        if let Some(own) = own.upgrade().filter(|own| own.has(ClientFlag::Resp3)) {
            let parts = vec![Reply::bulk("tracking-redir-broken"), Reply::Integer(*target as i64)];
            own.mailbox().post(&Arc::new(Reply::Push(parts)), 0);
        }
    }
}
