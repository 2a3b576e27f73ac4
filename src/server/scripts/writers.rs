//! The scripts that have written recently. They will probably write again, so they go straight to
//! the log without a read-only dry run.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hasher};

use parking_lot::Mutex;

const WRITES_AGAIN_WITHIN_US: u64 = 100_000;
/// The table of scripts that have written recently is cleared when it holds this many.
const REMEMBERED_MAX: usize = 10_000;

/// When each script last wrote, by the hash of its text or name. A hash collision only sends a
/// read-only script through the log unnecessarily.
#[derive(Default)]
pub struct Writers(Mutex<HashMap<u64, u64>>);

fn hash(script: &[u8]) -> u64 {
    let mut hasher = DefaultHasher::new();
    hasher.write(script);
    hasher.finish()
}

impl Writers {
    pub fn add(&self, script: &[u8], now_us: u64) {
        let (hash, mut writers) = (hash(script), self.0.lock());
        if writers.len() >= REMEMBERED_MAX {
            writers.clear();
        }
        writers.insert(hash, now_us);
    }

    pub fn forget(&self) {
        self.0.lock().clear();
    }

    pub fn contains(&self, script: &[u8], now_us: u64) -> bool {
        let hash = hash(script);
        self.0.lock().get(&hash).is_some_and(|at_us| now_us < at_us + WRITES_AGAIN_WITHIN_US)
    }
}
