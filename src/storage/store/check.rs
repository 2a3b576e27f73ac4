//! Reads the engine's rows in steps, to find damage in rows that no client reads.

use super::engine::checksum::verify_checksum;
use super::rows::StoreError;
use super::shared::Store;

impl Store {
    /// Verifies about `bytes_max` of the engine's rows, from the row `first` on. Returns their size,
    /// and the row at which to continue unless they were the last. Damage is recorded, so that the
    /// next start rebuilds the store.
    pub fn check_rows(
        &self,
        first: &[u8],
        bytes_max: usize,
    ) -> Result<(usize, Option<Vec<u8>>), StoreError> {
        let generation = || {
            let memtables = self.shared.memtables.read();
            memtables.ready.then_some(memtables.generation).ok_or(StoreError::Replaced)
        };
        let before = generation()?;
        let checked = self.verify_rows(first, bytes_max);
        // A rebuild deletes the files under the scan, which is no damage.
        if generation()? != before {
            return Err(StoreError::Replaced);
        }
        self.shared.record_corruption(checked.map_err(|error| match error {
            StoreError::Io(error) if is_unreadable(&error) => {
                StoreError::Damaged(error.to_string())
            }
            other => other,
        }))
    }

    fn verify_rows(
        &self,
        first: &[u8],
        bytes_max: usize,
    ) -> Result<(usize, Option<Vec<u8>>), StoreError> {
        let engine = &self.shared.engine;
        let (mut bytes, mut last, mut verified) = (0, Vec::new(), Ok(()));
        engine.scan(first, None, false, &mut |row, value| {
            verified = verify_checksum(row, &value).map(drop);
            bytes += row.len() + value.len();
            row.clone_into(&mut last);
            verified.is_ok() && bytes < bytes_max
        })?;
        verified?;
        if bytes > 0 {
            // Only a lookup reads the filters. That of an absent row reads those of all runs.
            last.push(0);
            engine.get(&last)?;
        }
        Ok((bytes, (bytes >= bytes_max).then_some(last)))
    }
}

/// Returns whether a file has lost its bytes, as opposed to a shortage that may pass.
fn is_unreadable(error: &std::io::Error) -> bool {
    use std::io::ErrorKind::{InvalidData, UnexpectedEof};
    matches!(error.kind(), InvalidData | UnexpectedEof)
        || error.raw_os_error() == Some(rustix::io::Errno::IO.raw_os_error())
}
