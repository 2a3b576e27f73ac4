//! Exports a moment of a backup, without a cluster.

use std::io::{self, Write};

use super::{Location, PrivateKeys, Replay};
use crate::backup::BackupState;
use crate::export::output::{Output, show_progress, start_progress};
use crate::export::{self, Control, Options, Summary};
use crate::terminal::progress::Progress;

/// Exports the moment that `replay` selects from the backup at `location` to `output`.
pub fn export(
    location: &Location,
    keys: &PrivateKeys,
    replay: Replay,
    options: Options,
    output: &mut Output,
) -> anyhow::Result<Summary> {
    let mut backup = BackupState::open_backup(location, keys, replay.until)?;
    let state = BackupState::replay(&mut backup, replay, output.scratch())?;
    let (rows, control) = (state.replayed.store.freeze(), Control::default());
    let mut shown = Shown { output, control: &control, progress: start_progress() };
    Ok(export::write_whole(&rows, options, &mut shown, &control)?)
}

/// An output that updates the progress display with each write.
struct Shown<'a> {
    output: &'a mut Output,
    control: &'a Control,
    progress: Progress,
}

impl Write for Shown<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.output.append(bytes)?;
        show_progress(&self.progress, self.control.keys(), self.output);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
