//! Finds the part of a damaged log that a recovery can still use.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::disk::Disk;
use crate::node::snapshot::SnapshotDirectory;
use crate::node::startup::{StartError, finish_switch};
use crate::transaction_log::{LogError, Options, PartialLog, TransactionLog};

/// A node's files, without the part of its log that cannot be used.
pub struct Salvaged {
    /// The disk to survey and open the node on.
    pub disk: Arc<dyn Disk>,
    /// The segment and offset of the damage, if the entries from there on are left out.
    pub ends_at: Option<(PathBuf, u64)>,
}

/// Returns the usable files of the stopped node in `directory`. Damage in a segment that the newest
/// snapshot covers loses nothing. Any other damage ends the log, because a later entry cannot be
/// applied without it.
///
/// # Errors
/// The files cannot be read, or the log is damaged before its first record.
pub fn salvage(
    disk: &Arc<dyn Disk>,
    directory: &Path,
    cluster_id: &str,
    node_name: &str,
) -> Result<Salvaged, StartError> {
    finish_switch(&**disk, directory)?;
    let snapshot =
        SnapshotDirectory::open(disk.clone(), &directory.join("heads"), cluster_id)?.newest();
    let base_of = |disk: &Arc<dyn Disk>| {
        let path = directory.join("log");
        TransactionLog::open(disk.clone(), &path, &Options::default(), cluster_id, node_name)
            .map(|(_, found)| found.base.index)
    };
    let mut salvaged = Salvaged { disk: disk.clone(), ends_at: None };
    loop {
        let (file, offset, reason) = match base_of(&salvaged.disk) {
            Err(LogError::Damaged { file, offset, reason }) => (file, offset, reason),
            Ok(_) | Err(LogError::Empty(_)) => return Ok(salvaged),
            Err(error) => return Err(error.into()),
        };
        if let (Some(later), Some(snapshot)) = (PartialLog::after(&salvaged.disk, &file), &snapshot)
        {
            let later: Arc<dyn Disk> = Arc::new(later);
            if base_of(&later).is_ok_and(|base| base <= snapshot.position.index) {
                return Ok(Salvaged { disk: later, ..salvaged });
            }
        }
        // Damage at the cut itself means that the segment's end cannot be found, so all of it goes.
        let is_at_cut =
            salvaged.ends_at.as_ref().is_some_and(|(it, end)| *it == file && *end <= offset);
        let offset = if is_at_cut { 0 } else { offset };
        let Some(earlier) = PartialLog::before(&salvaged.disk, &file, offset) else {
            return Err(LogError::Damaged { file, offset, reason }.into());
        };
        salvaged = Salvaged { disk: Arc::new(earlier), ends_at: Some((file, offset)) };
    }
}
