//! Adds *strays* to a manifest. Those are files that it does not list, because a writer was
//! interrupted, an older manifest was put back, or a lost file has returned.

use std::collections::BTreeSet;

use crate::backup::error::{BackupError, at};
use crate::backup::losses::readable_length;
use crate::backup::manifest::{FileKind, Manifest, parse_name};
use crate::backup::salvage::{extend, salvage};
use crate::backup::storage::Storage;

/// Makes `manifest` cover the moments that `strays` add to it. Its marks of lost files must be
/// current. `names` are all files in the storage.
pub(super) fn merge(
    storage: &dyn Storage,
    manifest: &mut Manifest,
    strays: &BTreeSet<&str>,
    names: &[String],
) -> Result<(), BackupError> {
    let Some((first, last)) = manifest.chains.first().zip(manifest.chains.last()) else {
        return Ok(());
    };
    let span = first.snapshots[0].index..=last.last_index;
    let (usable, has_losses) = (manifest.usable(), manifest.lost_files().next().is_some());
    let index_of = |name: &str| parse_name(name).filter(|it| it.0 != FileKind::List).map(|it| it.1);
    let may_fill_gap = strays
        .iter()
        .filter_map(|name| index_of(name))
        .any(|index| has_losses || span.contains(&index) && !usable.covers(index, index));
    let before: BTreeSet<(String, u64)> = manifest.files().collect();

    // Only the files from the last snapshot on can continue the chain. Its last one may have grown.
    let base = last.snapshots.last().map_or(0, |it| it.index);
    let mut later = strays.clone();
    later.retain(|name| index_of(name) > Some(base));
    let tail = last.segments.last().filter(|it| !it.lost).map(|it| (it.name(), it.bytes));
    if let Some((name, bytes)) = tail.as_ref().filter(|_| !later.is_empty())
        && readable_length(storage, name)? > Some(*bytes)
    {
        later.insert(name);
    }
    extend(storage, manifest, &later, has_losses, None)?;

    if may_fill_gap {
        let mut rebuilt = salvage(storage, &names.iter().map(String::as_str).collect(), None)?;
        let usable = manifest.usable();
        let adds_moments =
            rebuilt.coverage().iter().any(|it| !usable.covers(it.from.index.0, it.to.index.0));
        let identities = rebuilt.cluster_identity.as_ref().zip(manifest.cluster_identity.as_ref());
        if adds_moments && identities.is_none_or(|(found, own)| found == own) {
            let last_index = manifest.chains.last().map_or(0, |it| it.last_index);
            rebuilt.chains.last_mut().expect("covers a moment").add_hole(last_index);
            for chain in &mut rebuilt.chains {
                let same = manifest.chains.iter().find(|it| it.last_index == chain.last_index);
                chain.complete_ms = same.map_or(0, |it| it.complete_ms);
            }
            manifest.chains = rebuilt.chains;
        }
    }
    let known: BTreeSet<(String, u64)> = before.into_iter().chain(manifest.lost_files()).collect();
    for (name, _) in manifest.files().filter(|file| !known.contains(file)) {
        storage.sync_again(&name).map_err(at(&storage.location().join(&name)))?;
    }
    Ok(())
}
