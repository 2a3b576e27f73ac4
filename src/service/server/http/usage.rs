//! Measures a node's keys, memory and disk for its report.
//!
//! The store or the disk may hang, and the report must then still say so. A thread therefore measures in
//! the background, and a report carries the previous result.

use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::server::backend::Backend;
use crate::server::node_backend::NodeBackend;

/// A result of this age is renewed.
const RENEW_AFTER: Duration = Duration::from_millis(500);
/// An older result is not reported.
const AGE_MAX: Duration = Duration::from_secs(10);

/// What a node holds and uses.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Usage {
    keys: u64,
    memory_bytes: u64,
    memory_limit_bytes: u64,
    disk_used_bytes: u64,
    disk_free_bytes: u64,
    disk_parts: Vec<(String, u64)>,
    log_held_by: String,
}

/// Keeps the last [`Usage`] of a node. It measures only while it is asked.
#[derive(Default)]
pub(super) struct UsageMeter {
    last: Arc<Mutex<Option<(Instant, Usage)>>>,
    thread: Mutex<Option<JoinHandle<()>>>,
}

impl UsageMeter {
    /// Returns the last result if it is recent, and starts the next measurement if one is due.
    pub(super) fn read(&self, backend: &Arc<NodeBackend>) -> Option<Usage> {
        let (last, mut thread) = (self.last.lock().clone(), self.thread.lock());
        let is_due = last.as_ref().is_none_or(|(at, _)| at.elapsed() >= RENEW_AFTER);
        if is_due && thread.as_ref().is_none_or(JoinHandle::is_finished) {
            let (backend, last) = (backend.clone(), self.last.clone());
            let measure = move || {
                let info = backend.info_with_process();
                let usage = Usage {
                    keys: info.keys,
                    memory_bytes: info.memory_bytes,
                    memory_limit_bytes: info.memory_limit_bytes,
                    disk_used_bytes: info.disk_used_bytes,
                    disk_free_bytes: info.disk_free_bytes,
                    disk_parts: info.disk_parts,
                    log_held_by: info.log_held_by,
                };
                *last.lock() = Some((Instant::now(), usage));
            };
            // If no thread can be started, the next report tries again.
            *thread = std::thread::Builder::new().name("usage".into()).spawn(measure).ok();
        }
        last.filter(|(at, _)| at.elapsed() < AGE_MAX).map(|(_, usage)| usage)
    }
}
