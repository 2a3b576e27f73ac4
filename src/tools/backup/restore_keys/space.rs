//! States the scratch space that a replay needs, before that work begins.

use std::path::Path;

use crate::backup::replay::snapshot_for;
use crate::backup::{Backup, BackupError, Until};
use crate::terminal::progress::{Unit, print_line};

/// Covers the files that a store has whatever its data.
const MARGIN_BYTES: u64 = 16 << 20;

/// A byte of the log is taken to unpack at most this many of the snapshot.
const UNPACKED_PER_LOG_BYTE: u64 = 16;

/// What is done with the replayed state.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    /// Its keys are copied.
    Copy,
    /// The rest of the log is applied to it, and the values that the mistake changes are saved.
    Undo,
}

/// Prints the space that a replay to `until` needs in `spool_dir`. The figure is an estimate, so a lack
/// of space only causes a warning.
pub(super) fn announce(
    backup: &Backup,
    until: Option<Until>,
    purpose: Purpose,
    spool_dir: &Path,
) -> Result<(), BackupError> {
    let volume = rustix::fs::statvfs(spool_dir).ok().filter(|volume| volume.f_blocks > 0);
    let free_bytes = volume.map(|volume| volume.f_bavail.saturating_mul(volume.f_frsize));
    let needed_bytes = estimate(backup, until, purpose)?;
    print_line(&describe(needed_bytes, free_bytes, purpose, spool_dir));
    Ok(())
}

fn estimate(backup: &Backup, until: Option<Until>, purpose: Purpose) -> Result<u64, BackupError> {
    let (chain, until) = backup.locate(until)?;
    let snapshot = &chain.snapshots[snapshot_for(chain, until)];
    let last_index = match (purpose, until) {
        (Purpose::Copy, Until::Index(index)) => index.0,
        _ => chain.last_index,
    };
    let log_bytes = (chain.segments.iter())
        .filter(|segment| segment.last_index > snapshot.index && segment.first_index <= last_index)
        .fold(0_u64, |sum, segment| sum.saturating_add(segment.bytes));
    // The snapshot is compressed, and its unpacked blocks are not.
    let unpacked_bytes =
        snapshot.bytes.saturating_mul(2).min(log_bytes.saturating_mul(UNPACKED_PER_LOG_BYTE));
    // A merge writes beside its inputs, and a short key's row is larger than its command in the log.
    let parts = [unpacked_bytes, log_bytes, log_bytes, MARGIN_BYTES];
    Ok(parts.into_iter().fold(0, u64::saturating_add))
}

fn describe(needed_bytes: u64, free_bytes: Option<u64>, purpose: Purpose, dir: &Path) -> String {
    let needed = Unit::Bytes.amount(needed_bytes);
    let mut text =
        format!("Replaying the log needs about {needed} of scratch space in {}", dir.display());
    if let Some(free_bytes) = free_bytes {
        text += &format!(", which has {} free", Unit::Bytes.amount(free_bytes));
    }
    text += match purpose {
        Purpose::Copy => ". The selected keys may need further space.",
        Purpose::Undo => ". The old values of the keys to set back need further space.",
    };
    if free_bytes.is_some_and(|free_bytes| free_bytes < needed_bytes) {
        text += "\nWARNING: that disk may fill up; press Ctrl-C, and pass another directory with \
                 --spool-dir";
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_known_lack_of_space_causes_a_warning() {
        let text = |free_bytes| describe(3 << 30, free_bytes, Purpose::Copy, Path::new("/spool"));
        let need = "Replaying the log needs about 3.00 GiB of scratch space in /spool";
        let more = " The selected keys may need further space.";
        assert_eq!(text(None), format!("{need}.{more}"));
        assert_eq!(text(Some(3 << 30)), format!("{need}, which has 3.00 GiB free.{more}"));
        let short = text(Some(1 << 30));
        assert!(short.contains("space.\nWARNING") && short.ends_with("--spool-dir"));
    }
}
