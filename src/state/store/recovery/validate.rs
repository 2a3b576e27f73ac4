//! Validates an engine at startup and completes an interrupted flush from its journal.

use crate::store::control_file::RebuildReason;
use crate::store::disk_budget::DiskBudget;
use crate::store::engine::Engine;
use crate::store::engine::checksum::verify_checksum;
use crate::store::engine::choice::EngineChoice;
use crate::store::flush::state::Flusher;
use crate::store::flush::{self, journal};
use crate::store::local_rows::{FLUSHING, MARKER, index_of};
use crate::store::rows::StoreError;
use crate::store::small_file::{SmallFile, is_full_disk};

type Validated = Result<(Box<dyn Engine>, Flusher, u64), RebuildReason>;

/// Opens the engine and completes any interrupted flush, so that it holds only whole log entries.
/// Returns the engine, the flush state and the applied index, or the reason why the engine must be
/// rebuilt.
pub(super) fn open_and_validate(
    choice: &EngineChoice,
    budget: &DiskBudget,
    journal: &dyn SmallFile,
    synced_index: u64,
    control_file_missing: bool,
) -> Result<Validated, StoreError> {
    let result = choice.open(budget).and_then(|engine| {
        let mut empty = true;
        engine.scan(&[], None, false, &mut |_, _| {
            empty = false;
            false
        })?;
        if empty && synced_index > 0 {
            return Ok(Err(RebuildReason::Emptied { synced_index }));
        }
        if !empty && control_file_missing {
            return Ok(Err(RebuildReason::BadControlFile("missing")));
        }
        match finish_flushing(&*engine, journal, empty)? {
            Ok(applied) if applied < synced_index => {
                Ok(Err(RebuildReason::LostSyncedData { applied, synced_index }))
            }
            Ok(applied) => {
                let flusher = Flusher::new(&*engine)?;
                Ok(Ok((engine, flusher, applied)))
            }
            Err(rebuild_reason) => Ok(Err(rebuild_reason)),
        }
    });
    match result {
        // A problem of the environment, such as a full disk or a lock held by another process, does
        // not mean that the engine is corrupt.
        Err(StoreError::Io(error))
            if !matches!(
                error.kind(),
                std::io::ErrorKind::UnexpectedEof | std::io::ErrorKind::InvalidData
            ) =>
        {
            Err(StoreError::Io(error))
        }
        Err(error) => Ok(Err(RebuildReason::OpenFailed(error.to_string()))),
        Ok(validated) => Ok(validated),
    }
}

/// Completes an interrupted flush from its journal. Returns the engine's applied index, or the
/// reason why the engine cannot be restored to a log entry boundary.
fn finish_flushing(
    engine: &dyn Engine,
    journal_file: &dyn SmallFile,
    empty: bool,
) -> Result<Result<u64, RebuildReason>, StoreError> {
    let index_at = |row: &[u8]| -> Result<Option<u64>, StoreError> {
        let Some(checksummed) = engine.get(row)? else { return Ok(None) };
        let index = index_of(&verify_checksum(row, &checksummed)?);
        index.map(Some).ok_or_else(|| {
            StoreError::Damaged("an internal row does not hold a valid index".into())
        })
    };
    let flushing = index_at(FLUSHING)?;
    let marker = index_at(MARKER)?;
    if marker.is_none() && flushing.is_none() && !empty {
        return Ok(Err(RebuildReason::FlushInterrupted(
            "the engine has rows but no applied index".into(),
        )));
    }
    let mut marker = marker.unwrap_or(0);
    match journal_file.read()?.and_then(journal::decode) {
        Some(journal) if journal.end > marker => {
            if journal.from != marker {
                let what = format!(
                    "the journal starts at index {}, but the engine is at {marker}",
                    journal.from
                );
                return Ok(Err(RebuildReason::FlushInterrupted(what)));
            }
            match flush::apply_journal(engine, &journal) {
                // A rebuild frees the space of the journal, and of the engine's obsolete rows.
                Err(StoreError::Io(error)) if is_full_disk(&error) => {
                    return Ok(Err(RebuildReason::FlushInterrupted("the disk is full".into())));
                }
                applied => applied?,
            }
            marker = journal.end;
        }
        _ if flushing.is_some() => {
            return Ok(Err(RebuildReason::FlushInterrupted(
                "the journal is missing or incomplete".into(),
            )));
        }
        // There is nothing to replay: the flush journal was either fully applied, or only partly
        // written before any row reached the engine.
        _ => {}
    }
    journal_file.remove()?;
    Ok(Ok(marker))
}
