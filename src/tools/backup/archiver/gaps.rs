//! Tells a new loss of moments from the other gaps: those that an earlier run has reported, and those
//! between two runs, which the backup never had.

use std::ops::Range;

use super::Archiver;
use crate::backup::manifest::Manifest;

/// Returns the parts of the manifest's history that cannot be restored, each from the index before it to the
/// index at which the backup continues or ends.
fn gaps(manifest: &Manifest) -> Vec<Range<u64>> {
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

/// Returns the ranges in which a gap is no new loss. A manifest that was rebuilt does not show which of its
/// gaps were known.
pub(super) fn known_gaps(manifest: &Manifest, is_intact: bool) -> Vec<Range<u64>> {
    let mut known = if is_intact { gaps(manifest) } else { Vec::new() };
    known.push(manifest.chains.last().map_or(0, |chain| chain.last_index)..u64::MAX);
    known
}

impl Archiver {
    /// Returns whether the committed backup has a gap among the moments that it had before this archiver
    /// opened it.
    pub fn has_lost_moments(&self) -> bool {
        let mut gaps = gaps(&self.committed.manifest);
        for known in self.known_gaps.iter().flatten() {
            gaps.retain(|gap| gap.start < known.start || gap.end > known.end);
        }
        !gaps.is_empty()
    }
}
