//! Detects a call into the engine that never returns.

use std::time::{Duration, Instant};

use super::rows::StoreError;
use super::shared::Store;

/// A call into the storage engine that makes no progress for this long is considered stuck.
const STUCK_TIMEOUT: Duration = Duration::from_secs(300);

impl Store {
    /// Checks that the engine's calls return. A dedicated thread should call this every second.
    /// An error stops the node, and is recorded for the next start.
    pub fn check_engine(&self) -> Result<(), StoreError> {
        let stuck_for = self.shared.engine_calls.stuck_for(Instant::now());
        if stuck_for < STUCK_TIMEOUT {
            return Ok(());
        }
        let what = format!("a call into the engine made no progress for {} s", stuck_for.as_secs());
        self.shared.record_corruption(Err(StoreError::Damaged(what)))
    }
}
