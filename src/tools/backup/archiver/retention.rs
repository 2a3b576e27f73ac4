//! Decides how long a backup keeps its moments. A service may get its `--keep` from a default, so the
//! backup records the value, and a shorter one needs a confirmation.
//!
//! The value is in the manifest, and in the name of an empty file. That file outlasts a lost manifest, and a
//! release that writes the manifest without the value.

use super::Archiver;
use crate::backup::error::{BackupError, at};
use crate::backup::manifest::{Chain, Manifest};

/// The recorded retention of a backup that removes nothing.
const FOR_EVER: u64 = u64::MAX;
/// The start of the empty file's name. The retention in ms follows.
const MARK_PREFIX: &str = "keep-";

/// Returns the retention that a file's name records, if it records one.
pub(super) fn marked_keep_ms(name: &str) -> Option<u64> {
    name.strip_prefix(MARK_PREFIX)?.parse().ok()
}

impl Archiver {
    /// Compares the retention of the options with the backup's, right after the backup was opened. Unless
    /// `may_shorten` is set, a longer one stays in force, and is returned as part of a sentence.
    pub(crate) fn settle_retention(&mut self, follows: bool, may_shorten: bool) -> Option<String> {
        // An earlier release may have kept more than the file says, so the history must agree with it.
        let marked = self.marked_keeps_ms.last().copied();
        let marked = marked.filter(|ms| !has_older_moments(&self.manifest, *ms));
        let recorded = self.manifest.keep_ms.or(marked);
        // A single run without a retention removes nothing, and says nothing about later runs.
        let wanted_ms = self.options.keep_ms.or(follows.then_some(FOR_EVER))?;
        let shortens = match recorded {
            Some(recorded_ms) => recorded_ms > wanted_ms,
            None => has_older_moments(&self.manifest, wanted_ms),
        };
        if may_shorten || !shortens {
            self.chosen_keep_ms = Some(wanted_ms);
            return None;
        }
        (self.options.keep_ms, self.chosen_keep_ms) = (recorded, recorded);
        Some(match recorded.filter(|ms| *ms != FOR_EVER) {
            Some(ms) => {
                humantime::format_duration(std::time::Duration::from_millis(ms)).to_string()
            }
            None => "everything".to_owned(),
        })
    }

    /// Creates the file for the manifest's retention, unless it exists.
    pub(super) fn mark_retention(&mut self) -> Result<(), BackupError> {
        if let Some(ms) = self.manifest.keep_ms.filter(|ms| !self.marked_keeps_ms.contains(ms)) {
            let name = format!("{MARK_PREFIX}{ms}");
            let created = self.files.storage.create(&name, 0).and_then(|mut file| file.save());
            created.map_err(at(&self.files.path(&name)))?;
            self.marked_keeps_ms.insert(ms);
        }
        Ok(())
    }

    /// Removes the files of earlier retentions. One that stays cannot shorten the history, because the
    /// longest counts.
    pub(super) fn unmark_other_retentions(&mut self) {
        let Some(kept_ms) = self.committed.manifest.keep_ms else { return };
        for ms in self.marked_keeps_ms.extract_if(.., |ms| *ms != kept_ms) {
            let _ = self.files.storage.remove(&format!("{MARK_PREFIX}{ms}"));
        }
    }
}

/// Returns whether the backup has files that its last commit would have removed with this retention.
/// The time since that commit does not count, so a backup that was only stopped has none.
fn has_older_moments(manifest: &Manifest, keep_ms: u64) -> bool {
    let Some(last) = manifest.chains.iter().rev().find_map(Chain::coverage) else { return false };
    let mut kept = manifest.clone();
    kept.retain(keep_ms, last.to.time_ms);
    let snapshots = |it: &Manifest| it.chains.iter().map(|it| it.snapshots.len()).sum::<usize>();
    snapshots(&kept) < snapshots(manifest)
}
