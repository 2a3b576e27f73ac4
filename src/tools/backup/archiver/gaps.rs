//! Tells the gaps that a run has made or found from those that an earlier run has reported.

use std::ops::Range;

use super::Archiver;
use crate::backup::manifest::Manifest;

/// Returns the parts of the manifest's history that cannot be restored, each from the index before it to the
/// index at which the backup continues or ends.
pub(super) fn gaps(manifest: &Manifest) -> Vec<Range<u64>> {
    let first = manifest.chains.first().and_then(|chain| chain.snapshots.first());
    let (mut reached, mut gaps) = (first.map_or(0, |it| it.index), Vec::new());
    for range in manifest.coverage() {
        gaps.push(reached..range.from.index.0);
        reached = range.to.index.0;
    }
    gaps.push(reached..manifest.chains.last().map_or(0, |chain| chain.last_index));
    gaps.retain(|gap| !gap.is_empty());
    gaps
}

impl Archiver {
    /// Returns whether the committed backup has a gap that its manifest did not show before this archiver
    /// opened it.
    pub fn has_new_gap(&self) -> bool {
        let mut gaps = gaps(&self.committed.manifest);
        for known in self.known_gaps.iter().flatten() {
            gaps.retain(|gap| gap.start < known.start || gap.end > known.end);
        }
        !gaps.is_empty()
    }
}
