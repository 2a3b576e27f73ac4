//! Appends to a file, and syncs it in the slices of the [`DiskBudget`].

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;

use crate::store::disk_budget::DiskBudget;
use crate::store::engine::guard;
use crate::store::rows::StoreError;

/// Classifies an error of one of the files beside sled's own.
pub(super) fn failed(error: io::Error) -> StoreError {
    guard::io_failed("sled's data files", error)
}

pub(super) struct Appender {
    pub file: File,
    budget: DiskBudget,
    unsynced_bytes: u64,
}

impl Appender {
    pub fn new(file: File, budget: &DiskBudget) -> Appender {
        Appender { file, budget: budget.clone(), unsynced_bytes: 0 }
    }

    pub fn write(&mut self, mut bytes: &[u8], mut offset: u64) -> Result<(), StoreError> {
        let slice_bytes = self.budget.slice_bytes();
        while !bytes.is_empty() {
            let room = slice_bytes.saturating_sub(self.unsynced_bytes) as usize;
            let (slice, rest) = bytes.split_at(room.min(bytes.len()));
            self.file.write_all_at(slice, offset).map_err(failed)?;
            (bytes, offset) = (rest, offset + slice.len() as u64);
            self.unsynced_bytes += slice.len() as u64;
            if self.unsynced_bytes >= slice_bytes {
                self.sync()?;
            }
        }
        Ok(())
    }

    pub fn sync(&mut self) -> Result<(), StoreError> {
        if std::mem::take(&mut self.unsynced_bytes) == 0 {
            return Ok(());
        }
        // After a failed sync, data that sled points to may be lost.
        let lost = |error| StoreError::Damaged(format!("cannot sync a data file of sled: {error}"));
        self.file.sync_data().map_err(lost)
    }
}
