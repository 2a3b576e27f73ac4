//! The state at a moment of a backup, in a temporary store. `restore`, `restore-keys` and `export`
//! read it.

use std::path::Path;

use anyhow::Context;

use crate::backup::{Backup, BackupError, Location, PrivateKeys, ReplayProgress, Replayed, Until};
use crate::directory::open;
use crate::terminal::progress::{Progress, Unit, print_line};
use crate::terminal::temporary::Temporary;

/// How often a replay begins if retention removes its files.
const ATTEMPTS_MAX: u32 = 3;

/// How a backup is replayed.
#[derive(Clone, Copy, Debug)]
pub struct Replay {
    /// Where the replay stops. `None` is the end of the backup.
    pub until: Option<Until>,
    /// Whether to continue if the commands that panic differ from those that the cluster skipped.
    pub skips_failed_commands: bool,
    /// The store gets the caches and buffers of a node with this much memory.
    pub memory_bytes: u64,
}

/// The state at a moment of a backup. Dropping it removes its files.
pub struct BackupState {
    /// The state. `replayed.store.freeze()` returns its rows.
    pub replayed: Replayed,
    /// The store's directory. It is the last field, so that it is removed after the store is closed.
    _scratch: Temporary,
}

impl BackupState {
    /// Opens the backup at `location`, and checks that `keys` decrypt it and that it covers `until`.
    pub fn open_backup(
        location: &Location,
        keys: &PrivateKeys,
        until: Option<Until>,
    ) -> anyhow::Result<Backup> {
        super::explain_time("--until", until);
        let mut backup = super::open_with(&location.read()?, keys)?;
        backup.prepare_replay(until)?;
        Ok(backup)
    }

    /// Replays `backup`, and shows the progress. The store is kept in `scratch`, a directory that must
    /// not exist yet, and needs about as much space as a node's.
    ///
    /// If retention removes a file that the replay needs, `backup` is opened again.
    pub fn replay(
        backup: &mut Backup,
        replay: Replay,
        scratch: &Path,
    ) -> anyhow::Result<BackupState> {
        let mut attempts = 1;
        loop {
            let replayed = Self::replay_once(backup, replay, scratch);
            let cause = replayed.as_ref().err().and_then(|error| error.downcast_ref());
            if attempts == ATTEMPTS_MAX || !matches!(cause, Some(BackupError::Expired(_))) {
                return replayed;
            }
            attempts += 1;
            print_line("A running backup has removed old files, so the replay starts again.");
            let accepts = backup.accepts_wrong_snapshot;
            *backup = super::open_with(&backup.storage, &backup.keys)?;
            backup.accept_wrong_snapshot(accepts);
            backup.prepare_replay(replay.until)?;
        }
    }

    pub(super) fn replay_once(
        backup: &Backup,
        replay: Replay,
        scratch: &Path,
    ) -> anyhow::Result<BackupState> {
        let Replay { until, skips_failed_commands, memory_bytes } = replay;
        let scratch = Temporary::directory(scratch)
            .with_context(|| format!("cannot create {}", scratch.display()))?;
        let store = open::temporary_store(scratch.path(), memory_bytes)?;
        let mut shown: Option<(&str, Progress)> = None;
        let replayed = backup.replay(until, store, skips_failed_commands, &mut |step| {
            let (label, unit, done, total) = match step {
                ReplayProgress::Loaded { rows, of } => ("loading the snapshot", "rows", rows, of),
                ReplayProgress::Applied { entries, of } => {
                    ("replaying the log", "entries", entries, of)
                }
                ReplayProgress::SnapshotSkipped(error) => {
                    return print_line(&format!(
                        "WARNING: starting from an older snapshot, because {error}"
                    ));
                }
            };
            shown.take_if(|(phase, _)| *phase != label);
            let start = || (label, Progress::start(label, Unit::Items(unit), Some(total)));
            shown.get_or_insert_with(start).1.set(done);
        })?;
        Ok(BackupState { replayed, _scratch: scratch })
    }
}
