//! Decides how long a backup keeps its moments. A service may get its `--keep` from a default, so the
//! backup records the value, and a shorter one needs a confirmation.

use super::Archiver;
use crate::backup::manifest::{Chain, Manifest};

/// The recorded retention of a backup that removes nothing.
const FOR_EVER: u64 = u64::MAX;

impl Archiver {
    /// Compares the retention of the options with the backup's, right after the backup was opened. Unless
    /// `may_shorten` is set, a longer one stays in force, and is returned as part of a sentence.
    pub(crate) fn settle_retention(&mut self, follows: bool, may_shorten: bool) -> Option<String> {
        let recorded = self.manifest.keep_ms;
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
