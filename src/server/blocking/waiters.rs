//! Sessions that wait for something of their node, by what it is. Whoever brings it calls their
//! connections, and each looks whether that was what it waits for.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use parking_lot::Mutex;

use crate::server::clients::registry::Client;

/// What a session may wait for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::server) enum Awaited {
    /// A log has more on its disk.
    Synced,
    /// A head was written here, or could not be.
    HeadEnded,
    /// A removal has ended.
    RemovalEnded,
    /// The end of CLIENT PAUSE before its time.
    Unpaused,
}

impl Awaited {
    const COUNT: usize = 4;

    fn number(self) -> usize {
        self as usize
    }
}

#[derive(Debug, Default)]
pub(in crate::server) struct Waiters {
    awaited: [Waiting; Awaited::COUNT],
}

#[derive(Debug, Default)]
struct Waiting {
    /// So that news cost next to nothing while nobody waits for them.
    count: AtomicUsize,
    /// A call of [`Waiters::wake`] is queued.
    is_scheduled: AtomicBool,
    clients: Mutex<BTreeMap<u64, Arc<Client>>>,
}

impl Waiting {
    fn change(&self, change: impl FnOnce(&mut BTreeMap<u64, Arc<Client>>)) {
        let mut clients = self.clients.lock();
        change(&mut clients);
        self.count.store(clients.len(), Ordering::SeqCst);
    }
}

impl Waiters {
    /// From now on this client is called. It has to look afterwards, since it was not called before.
    pub fn add(&self, awaited: Awaited, client: &Arc<Client>) {
        self.awaited[awaited.number()].change(|all| drop(all.insert(client.id(), client.clone())));
    }

    /// It is not called any more.
    pub fn remove(&self, awaited: Awaited, client: &Arc<Client>) {
        self.awaited[awaited.number()].change(|all| drop(all.remove(&client.id())));
    }

    /// How many are called for anything.
    #[cfg(test)]
    pub fn count(&self) -> usize {
        self.awaited.iter().map(|waiting| waiting.clients.lock().len()).sum()
    }

    /// Returns whether the caller has to queue a call of [`Waiters::wake`]: clients wait, and none is queued yet.
    pub fn schedule(&self, awaited: Awaited) -> bool {
        let waiting = &self.awaited[awaited.number()];
        waiting.count.load(Ordering::SeqCst) > 0
            && !waiting.is_scheduled.swap(true, Ordering::SeqCst)
    }

    /// Calls all who wait for this.
    pub fn wake(&self, awaited: Awaited) {
        let waiting = &self.awaited[awaited.number()];
        waiting.is_scheduled.store(false, Ordering::SeqCst);
        if waiting.count.load(Ordering::SeqCst) > 0 {
            waiting.clients.lock().values().for_each(|client| client.call());
        }
    }
}
