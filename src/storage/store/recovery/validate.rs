//! Validates an engine at startup.

use crate::store::control_file::RebuildReason;
use crate::store::disk_budget::DiskBudget;
use crate::store::engine::Engine;
use crate::store::engine::checksum::verify_checksum;
use crate::store::engine::choice::EngineChoice;
use crate::store::flush::state::Flusher;
use crate::store::local_rows::{MARKER, index_of};
use crate::store::rows::StoreError;

type Validated = Result<(Box<dyn Engine>, Flusher, u64), RebuildReason>;

/// Returns the opened engine, the flush state and the applied index, or the reason why the engine
/// must be rebuilt.
pub(super) fn open_and_validate(
    choice: &EngineChoice,
    budget: &DiskBudget,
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
        match applied_index(&*engine, empty)? {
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

fn applied_index(
    engine: &dyn Engine,
    empty: bool,
) -> Result<Result<u64, RebuildReason>, StoreError> {
    let Some(checksummed) = engine.get(MARKER)? else {
        let what = "the engine has rows but no applied index";
        return Ok(if empty { Ok(0) } else { Err(RebuildReason::FlushInterrupted(what.into())) });
    };
    let invalid = || StoreError::Damaged("an internal row does not hold a valid index".into());
    index_of(&verify_checksum(MARKER, &checksummed)?).map(Ok).ok_or_else(invalid)
}
