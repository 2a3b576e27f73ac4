//! ACL LOG: the most recent failed authentication attempts.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use parking_lot::Mutex;
use resp::Reply;

/// Identical failures within this time are grouped into one entry.
const GROUPED_WITHIN_MS: u64 = 60_000;
/// The number of recent entries that are searched for an identical failure.
const SEARCHED_ENTRIES_MAX: usize = 10;
/// A longer user name is truncated to this many bytes.
const USER_BYTES_MAX: usize = 1024;

/// One failed authentication attempt.
#[derive(Debug)]
pub(in crate::server) struct Denied {
    /// Where the attempt was made, as ACL LOG shows it: `toplevel` or `multi`.
    pub context: &'static str,
    /// The command's name, as the client sent it.
    pub command: String,
    pub user: Vec<u8>,
    /// The client's line in CLIENT LIST.
    pub client: String,
}

#[derive(Debug)]
struct Entry {
    id: i64,
    count: i64,
    denied: Denied,
    /// When the entry was created, in ms since the epoch. `updated_ms` has the same unit.
    created_ms: u64,
    updated_ms: u64,
}

/// The ACL LOG of a node. The most recently updated entry comes first.
#[derive(Debug, Default)]
pub(in crate::server) struct AclLog {
    entries: Mutex<VecDeque<Entry>>,
    next_id: AtomicU64,
    denied: AtomicU64,
}

impl AclLog {
    /// Records a failure, and keeps at most `entries_max` entries.
    pub fn add(&self, mut denied: Denied, now_ms: u64, entries_max: usize) {
        self.denied.fetch_add(1, Ordering::Relaxed);
        denied.user.truncate(USER_BYTES_MAX);
        let mut entries = self.entries.lock();
        let is_equal = |entry: &Entry| {
            (entry.denied.context, &entry.denied.command, &entry.denied.user)
                == (denied.context, &denied.command, &denied.user)
                && now_ms.abs_diff(entry.updated_ms) <= GROUPED_WITHIN_MS
        };
        let equal = entries.iter().take(SEARCHED_ENTRIES_MAX).position(is_equal);
        let entry = match equal.and_then(|at| entries.remove(at)) {
            Some(entry) => Entry { count: entry.count + 1, denied, updated_ms: now_ms, ..entry },
            None => {
                let id = self.next_id.fetch_add(1, Ordering::Relaxed) as i64;
                Entry { id, count: 1, denied, created_ms: now_ms, updated_ms: now_ms }
            }
        };
        entries.push_front(entry);
        entries.truncate(entries_max);
    }

    /// Removes all entries. Entry ids keep increasing.
    pub fn clear(&self) {
        self.entries.lock().clear();
    }

    /// Returns the number of failed authentication attempts.
    pub fn denied(&self) -> u64 {
        self.denied.load(Ordering::Relaxed)
    }

    /// Resets the number of failed authentication attempts.
    pub fn reset_count(&self) {
        self.denied.store(0, Ordering::Relaxed);
    }

    /// Returns the reply to ACL LOG with the first `count` entries.
    pub fn reply(&self, count: usize, now_ms: u64) -> Reply {
        let text = |text: &str| Reply::Bulk(Bytes::copy_from_slice(text.as_bytes()));
        let describe = |entry: &Entry| {
            let Entry { denied, .. } = entry;
            let age_s = now_ms.saturating_sub(entry.updated_ms) as f64 / 1000.0;
            let pairs = [
                ("count", Reply::Integer(entry.count)),
                ("reason", Reply::bulk("auth")),
                ("context", Reply::bulk(denied.context)),
                ("object", text(&denied.command)),
                ("username", Reply::Bulk(Bytes::copy_from_slice(&denied.user))),
                ("age-seconds", Reply::Double(age_s)),
                ("client-info", text(denied.client.trim_end())),
                ("entry-id", Reply::Integer(entry.id)),
                ("timestamp-created", Reply::Integer(entry.created_ms as i64)),
                ("timestamp-last-updated", Reply::Integer(entry.updated_ms as i64)),
            ];
            Reply::Map(pairs.map(|(name, value)| (Reply::bulk(name), value)).to_vec())
        };
        Reply::Array(self.entries.lock().iter().take(count).map(describe).collect())
    }
}
