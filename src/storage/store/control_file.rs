//! The control file, `store.trust`, which decides whether the storage engine can be reused after a
//! restart.
//!
//! The file is kept outside of the engine, in the directory of the transaction log. It records the
//! log index that the engine had synced, and how the last run started and ended. On any mismatch,
//! the engine is wiped and rebuilt from the snapshot and the log.
//!
//! Layout, with little-endian integers:
//! - magic `ARKTRUST`, version u8, synced index u64, clean stop u8;
//! - engine name, boot id and rebuild reason, each as a u16 length and bytes;
//! - time since boot in milliseconds u64;
//! - the snapshot id and the last row key of a stopped rebuild, each as a u32 length and bytes;
//! - a CRC32C of all preceding bytes.
//!
//! The rebuild reason is empty unless the engine must be rebuilt. In older files, the checksum
//! directly follows the rebuild reason.

use std::path::Path;
use std::{fs, io};

use rustix::time::{ClockId, clock_gettime};

use super::engine::choice::{EngineChoice, SLED_ROWS, TABLES, holds_sled_rows};
use super::engine::runs::has_manifest;
use super::rows::StoreError;
use super::small_file::{SmallFile, at};

const MAGIC: &[u8; 8] = b"ARKTRUST";
const VERSION: u8 = 1;

/// The reason why the engine cannot be reused and must be rebuilt.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RebuildReason {
    /// The engine lost data that it had synced.
    #[error("the engine is at index {applied}, but had synced index {synced_index}")]
    LostSyncedData {
        /// The applied index that is stored in the engine.
        applied: u64,
        /// The index that the engine had synced.
        synced_index: u64,
    },
    /// The engine's directory is missing or empty.
    #[error("the engine is empty, but had synced index {synced_index}")]
    Emptied {
        /// The index that the engine had synced.
        synced_index: u64,
    },
    /// Opening the engine failed or panicked.
    #[error("the engine cannot be opened: {0}")]
    OpenFailed(String),
    /// The process was killed while it was opening the engine.
    #[error("the previous run was interrupted while opening the engine")]
    OpenInterrupted,
    /// The machine rebooted without a graceful stop of the node, which the engine may not survive.
    #[error("the machine rebooted without a graceful stop of the node")]
    BootChanged,
    /// The previous run used a different engine than the configured one.
    #[error("the previous run used the engine {before}")]
    OtherEngine {
        /// The name of the previous engine.
        before: String,
    },
    /// The file `store.trust`, which records whether the engine can be reused, is corrupt, or is
    /// missing although the engine is not empty.
    #[error("the control file store.trust is {0}")]
    BadControlFile(&'static str),
    /// The engine is flagged for a rebuild, because an earlier run of the node found corruption or
    /// was interrupted during a rebuild.
    #[error("{0}")]
    Marked(String),
    /// The engine holds a part of a flush.
    #[error("an interrupted flush cannot be completed: {0}")]
    FlushInterrupted(String),
}

const BOOT_ID: &str = "/proc/sys/kernel/random/boot_id";

/// Returns the machine's boot id. It changes with every boot, except on machines that boot without
/// a clock or a source of randomness.
pub fn boot_id() -> io::Result<String> {
    Ok(fs::read_to_string(BOOT_ID).map_err(at(Path::new(BOOT_ID)))?.trim().to_owned())
}

/// Returns the time since the machine booted, in milliseconds.
pub fn boot_clock_ms() -> u64 {
    let now = clock_gettime(ClockId::Boottime);
    now.tv_sec as u64 * 1000 + now.tv_nsec as u64 / 1_000_000
}

/// The rebuild reason that is stored in `store.trust` while the storage engine is being rebuilt.
/// The text is compared at startup, so it must not change.
pub(super) const REBUILD_MARK: &str = "a rebuild was interrupted";

/// The contents of `store.trust`, the file that records whether the storage engine can be reused
/// after a restart.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ControlState {
    /// The log index up to which the storage engine's data was synced to disk.
    pub synced_index: u64,
    /// Whether the last run closed the store gracefully.
    pub clean_stop: bool,
    pub engine: String,
    pub boot_id: String,
    /// The reason why the engine must be rebuilt, or empty if there is none.
    pub mark: String,
    /// The time since boot when the file was written.
    pub boot_clock_ms: u64,
    /// The progress of a rebuild that was stopped gracefully.
    pub rebuild_progress: Option<RebuildProgress>,
}

/// How far a rebuild of the storage engine from a snapshot had got when it was stopped. The engine
/// holds exactly the snapshot's rows up to the key `last`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct RebuildProgress {
    /// Identifies the snapshot that the rows come from. Never empty.
    pub source: Vec<u8>,
    /// The last row key that was written to the engine.
    pub last: Vec<u8>,
}

/// The result of reading `store.trust`, the file that records whether the storage engine can be
/// reused after a restart.
pub(super) enum ControlRead {
    Missing,
    Damaged,
    Found(ControlState),
}

/// Returns the index up to which a stopped node's store has the data, without opening it. That is 0
/// if the store in `directory` is missing, is known to need a rebuild, or must be verified first.
pub fn stored_index(control_file: &dyn SmallFile, directory: &Path) -> u64 {
    let Ok(ControlRead::Found(state)) = ControlState::read(control_file) else { return 0 };
    let is_whole = match state.engine.as_str() {
        TABLES => has_manifest(directory),
        // A kill can leave it with a part of a batch.
        SLED_ROWS => state.clean_stop && holds_sled_rows(directory),
        _ => false,
    };
    if is_whole && state.mark.is_empty() { state.synced_index } else { 0 }
}

impl EngineChoice {
    /// Returns the engine of the previous run, if opening the store would delete its files only
    /// because the engine or its format has changed. This changes nothing.
    pub fn replaces(&self, control_file: &dyn SmallFile) -> Result<Option<String>, StoreError> {
        Ok(match ControlState::read(control_file)? {
            ControlRead::Found(ControlState { engine, mark, .. }) if mark.is_empty() => {
                Some(engine).filter(|before| before != self.name())
            }
            _ => None,
        })
    }
}

impl ControlState {
    pub fn read(file: &dyn SmallFile) -> Result<ControlRead, StoreError> {
        Ok(match file.read()? {
            None => ControlRead::Missing,
            Some(bytes) => {
                ControlState::decode(&bytes).map_or(ControlRead::Damaged, ControlRead::Found)
            }
        })
    }

    pub fn write(&self, file: &dyn SmallFile) -> Result<(), StoreError> {
        Ok(file.replace(&self.encode())?)
    }

    fn encode(&self) -> Vec<u8> {
        let mut bytes = MAGIC.to_vec();
        bytes.push(VERSION);
        bytes.extend_from_slice(&self.synced_index.to_le_bytes());
        bytes.push(u8::from(self.clean_stop));
        for text in [&self.engine, &self.boot_id, &self.mark] {
            let mut length = text.len().min(usize::from(u16::MAX));
            while !text.is_char_boundary(length) {
                length -= 1;
            }
            bytes.extend_from_slice(&(length as u16).to_le_bytes());
            bytes.extend_from_slice(&text.as_bytes()[..length]);
        }
        bytes.extend_from_slice(&self.boot_clock_ms.to_le_bytes());
        let partial =
            self.rebuild_progress.as_ref().map(|partial| [&partial.source[..], &partial.last]);
        for part in partial.unwrap_or_default() {
            bytes.extend_from_slice(&(part.len() as u32).to_le_bytes());
            bytes.extend_from_slice(part);
        }
        let checksum = crc32c::crc32c(&bytes);
        bytes.extend_from_slice(&checksum.to_le_bytes());
        bytes
    }

    fn decode(bytes: &[u8]) -> Option<ControlState> {
        let (body, checksum) = bytes.split_last_chunk::<4>()?;
        if crc32c::crc32c(body) != u32::from_le_bytes(*checksum) {
            return None;
        }
        let rest = body.strip_prefix(MAGIC)?;
        let (&VERSION, rest) = rest.split_first()? else { return None };
        let (synced_index, rest) = rest.split_first_chunk::<8>()?;
        let (clean_stop, mut rest) = rest.split_first()?;
        let mut text = || {
            let (length, after) = rest.split_first_chunk::<2>()?;
            let (text, after) = after.split_at_checked(usize::from(u16::from_le_bytes(*length)))?;
            rest = after;
            String::from_utf8(text.to_vec()).ok()
        };
        let (engine, boot_id, mark) = (text()?, text()?, text()?);
        let (boot_clock_ms, mut rest) = rest.split_first_chunk::<8>().unwrap_or((&[0; 8], &[]));
        let mut part = || {
            let (length, after) = rest.split_first_chunk::<4>()?;
            let (part, after) = after.split_at_checked(u32::from_le_bytes(*length) as usize)?;
            rest = after;
            Some(part.to_vec()).filter(|part| !part.is_empty())
        };
        let rebuild_progress = part().zip(part());
        Some(ControlState {
            synced_index: u64::from_le_bytes(*synced_index),
            clean_stop: *clean_stop != 0,
            engine,
            boot_id,
            mark,
            boot_clock_ms: u64::from_le_bytes(*boot_clock_ms),
            rebuild_progress: rebuild_progress
                .map(|(source, last)| RebuildProgress { source, last }),
        })
    }

    /// Returns why the storage engine must be rebuilt, if that can be determined without opening
    /// it.
    pub fn rebuild_reason(
        &self,
        engine: &EngineChoice,
        boot_id: &str,
        boot_clock_ms: u64,
    ) -> Option<RebuildReason> {
        if !self.mark.is_empty() {
            return Some(RebuildReason::Marked(self.mark.clone()));
        }
        if engine.name() != self.engine {
            return Some(RebuildReason::OtherEngine { before: self.engine.clone() });
        }
        let has_rebooted = self.boot_id != boot_id || self.boot_clock_ms > boot_clock_ms;
        if has_rebooted && !self.clean_stop && !engine.survives_power_failure() {
            return Some(RebuildReason::BootChanged);
        }
        None
    }
}
