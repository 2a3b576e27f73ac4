//! The log thread: appends and syncs what the driver has to save, in the order in which it was given,
//! and drops what nobody needs any more.
//!
//! All that has gathered while the last sync ran is written and synced together.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;

use super::job_queue::Mailbox;
use super::report::{Fatal, timed};
use crate::node::environment::Input;
use crate::node::inbox::Inbox;
use crate::paxos::{Index, Save};
use crate::store::Store;
use crate::transaction_log::{LogError, TransactionLog};

enum Job {
    Save(Vec<Save>),
    Collapse(Index),
    Mark(u16),
}

/// The transaction log of a running node.
pub(super) struct Saving {
    /// Used by the log thread alone while that runs.
    log: Mutex<TransactionLog>,
    jobs: Mailbox<Job>,
    inbox: Arc<Inbox>,
    fatal: Fatal,
    keep_bytes: u64,
    /// Below here heads do not need the log.
    below: AtomicU64,
}

impl Saving {
    /// `keep_bytes` of the log below what could be dropped are kept for nodes that lag.
    pub fn new(log: TransactionLog, inbox: Arc<Inbox>, fatal: Fatal, keep_bytes: u64) -> Saving {
        let (log, jobs, below) = (Mutex::new(log), Mailbox::default(), AtomicU64::new(0));
        Saving { log, jobs, inbox, fatal, keep_bytes, below }
    }

    /// The end of the log. Of use once [`Saving::run`] has returned.
    pub fn last(&self) -> Index {
        self.log.lock().last().index
    }

    /// Has this saved; answered by [`Input::Saved`].
    pub fn save(&self, saves: Vec<Save>) {
        self.jobs.push(Job::Save(saves));
    }

    /// Has what is below dropped, but for what is kept.
    pub fn collapse(&self, below: Index) {
        self.below.fetch_max(below.0, Ordering::SeqCst);
        self.jobs.push(Job::Collapse(below));
    }

    /// Queues [`TransactionLog::require_cluster_version`].
    pub fn mark(&self, cluster_version: u16) {
        self.jobs.push(Job::Mark(cluster_version));
    }

    /// The store has synced more: what it alone still needed may go.
    pub fn collapse_again(&self) {
        let below = self.below.load(Ordering::SeqCst);
        if below > 0 {
            self.jobs.push(Job::Collapse(Index(below)));
        }
    }

    /// What waits is still done, then [`Saving::run`] returns.
    pub fn close(&self) {
        self.jobs.close();
    }

    /// The log thread.
    pub fn run(&self, store: &Store) {
        let mut jobs = Vec::new();
        while self.jobs.take(&mut jobs) {
            if let Err(error) = self.work(jobs.drain(..), store) {
                return (self.fatal)(&format!("the transaction log failed: {error}"));
            }
        }
    }

    fn work(&self, jobs: impl Iterator<Item = Job>, store: &Store) -> Result<(), LogError> {
        let mut saves = Vec::new();
        let mut collapse = None;
        let mut cluster_version = 0;
        for job in jobs {
            match job {
                Job::Save(more) => saves.extend(more),
                Job::Collapse(below) => collapse = collapse.max(Some(below)),
                Job::Mark(version) => cluster_version = version,
            }
        }
        let mut log = self.log.lock();
        log.require_cluster_version(cluster_version)?;
        self.append(&mut log, &saves)?;
        collapse.map_or(Ok(()), |below| self.drop_below(&mut log, below, store))
    }

    fn append(&self, log: &mut TransactionLog, saves: &[Save]) -> Result<(), LogError> {
        let Some(last) = saves.last() else { return Ok(()) };
        timed("the log's write", || log.append_all(saves))?;
        timed("the log's sync", || log.sync())?;
        self.inbox.push(Input::Saved(last.id));
        Ok(())
    }

    /// Drops what two heads cover and the store has synced, but keeps some for nodes that lag.
    fn drop_below(
        &self,
        log: &mut TransactionLog,
        below: Index,
        store: &Store,
    ) -> Result<(), LogError> {
        let before = log.base().index;
        let (mut low, mut high) = (before.0, below.0.min(store.synced() + 1));
        // The highest index from which on the log still holds what is to be kept.
        while low < high {
            let middle = low.midpoint(high) + 1;
            match log.bytes_since(Index(middle)) >= self.keep_bytes {
                true => low = middle,
                false => high = middle - 1,
            }
        }
        if low > before.0 {
            log.collapse(Index(low))?;
            if log.base().index > before {
                self.inbox.push(Input::Collapsed(log.base().index));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use bytes::Bytes;

    use super::*;
    use crate::disk::SimulatedDisk;
    use crate::paxos::{Ballot, Entry, Incarnation, SaveId, Value};
    use crate::store::{StoreOptions, StorePlace};
    use crate::transaction_log::{Identity, Options};

    const ENTRIES: u64 = 100;

    /// Of 1 KiB each.
    fn log() -> TransactionLog {
        let disk = Arc::new(SimulatedDisk::new(1));
        let incarnation = Incarnation(1);
        let (cluster_id, node_name) = ("demo".to_owned(), "n1".to_owned());
        let identity = Identity { cluster_id, node_name, incarnation };
        let options = Options::with_segment_bytes(16 << 10);
        let mut log = TransactionLog::create(disk, Path::new("log"), &options, identity).unwrap();
        for index in 1..=ENTRIES {
            let value = Value::Batch(Bytes::from(vec![1; 1 << 10]));
            let entries = vec![Entry { index: Index(index), ballot: Ballot::ZERO, value }];
            log.append_all(&[Save { id: SaveId(index), entries, ..Save::default() }]).unwrap();
        }
        log.sync().unwrap();
        log
    }

    #[test]
    fn the_log_that_only_the_store_needed_goes_once_the_store_has_synced() {
        let (store, _) = Store::open(StoreOptions::default(), StorePlace::in_memory()).unwrap();
        (1..=ENTRIES).for_each(|index| store.entry().commit(index));
        let fatal: Fatal = Arc::new(|error: &str| panic!("{error}"));
        let saving = Saving::new(log(), Arc::default(), fatal, 10 << 10);
        // Where the log begins after all that was asked for.
        let base = || {
            saving.save(Vec::new());
            let mut jobs = Vec::new();
            saving.jobs.take(&mut jobs);
            saving.work(jobs.into_iter(), &store).unwrap();
            saving.log.lock().base().index.0
        };
        saving.collapse_again();
        saving.collapse(Index(80));
        assert_eq!(base(), 0, "the store has nothing of it");
        store.freeze_for_drain();
        while store.drain_step(&|| ENTRIES).is_ok_and(|progress| progress.worked()) {}
        store.sync().unwrap();
        assert_eq!(base(), 0, "nobody asked");
        saving.collapse_again();
        let base = base();
        assert!((40..80).contains(&base), "the log begins after {base}");
    }
}
