//! Gives a log a new incarnation, and keeps its records.
//!
//! Every segment's header names the incarnation, so all are rewritten. An empty file whose name holds
//! the new number stays until that is done, so that the next start completes it after a crash.

use std::path::Path;

use super::segment::{SegmentHeader, segment_ids, segment_path};
use super::{LogError, TransactionLog};
use crate::disk::{Disk, Open};
use crate::paxos::Incarnation;

const SUFFIX: &str = ".incarnation";

impl TransactionLog {
    /// Durably changes the incarnation of the log in `directory`, which must not be open.
    pub(crate) fn renumber(
        disk: &dyn Disk,
        directory: &Path,
        incarnation: Incarnation,
    ) -> Result<(), LogError> {
        let path = directory.join(format!("{}{SUFFIX}", incarnation.0));
        let created = disk.open(&path, Open::CreateNew).and_then(|file| file.sync());
        let created = created.and_then(|()| disk.sync_directory(directory));
        created.map_err(|e| LogError::io("create", &path, e))?;
        finish(disk, directory)
    }
}

/// Completes a change of the incarnation, if one has begun.
pub(super) fn finish(disk: &dyn Disk, directory: &Path) -> Result<(), LogError> {
    for name in disk.list(directory).map_err(|e| LogError::io("list", directory, e))? {
        let Some(Ok(number)) = name.strip_suffix(SUFFIX).map(str::parse) else { continue };
        for id in segment_ids(disk, directory)? {
            let path = segment_path(directory, id);
            let file = disk.open(&path, Open::Write).map_err(|e| LogError::io("open", &path, e))?;
            match SegmentHeader::renumber(&*file, &path, Incarnation(number)) {
                // Recovery decides whether the log needs that segment.
                Err(LogError::Damaged { .. }) => {}
                result => result?,
            }
        }
        let path = directory.join(name);
        let removed = disk.remove(&path).and_then(|()| disk.sync_directory(directory));
        removed.map_err(|e| LogError::io("remove", &path, e))?;
    }
    Ok(())
}
