//! `arakoon import --file`: imports a file, or resumes its import.

use std::path::Path;
use std::process::ExitCode;
use std::time::Instant;

use anyhow::{anyhow, bail};

use super::file_groups::{FileGroups, Misfits, Totals, is_stdin};
use super::group::Group;
use super::sender::status;
use super::{Existing, ImportArgs, Sender};
use crate::cli::print;
use crate::cli::progress::Unit;
use crate::keyspace::{ImportPosition, ImportState};

/// The name of the import and of its only source. It leaves out the path, because the content
/// identifies a file.
const NAME: &str = "file";

pub(super) fn run(args: &ImportArgs, path: &Path) -> anyhow::Result<ExitCode> {
    if args.dry_run {
        return dry_run(args, path);
    }
    let started = Instant::now();
    let mut target = args.target()?;
    let before = status(&mut target)?;
    let resumes = before.state == ImportState::Open && before.name == NAME;
    let skipping = |misfits| if args.skip_unsupported { misfits } else { Misfits::Stop };
    // The whole file is checked before existing data is deleted or overwritten. That is impossible
    // for a pipe, which can be read only once.
    let can_reread = !is_stdin(path) && (path.is_file() || path.is_dir());
    if args.existing() != Existing::Refuse && before.state != ImportState::Open && can_reread {
        read_all(path, skipping(Misfits::Ignore))
            .map_err(|error| anyhow!("{error:#}. Nothing was changed"))?;
    }
    // The file is compared before the import is taken over, so that a wrong file does not stop an
    // importer that is still running.
    let mut file = FileGroups::open(path, "importing", skipping(Misfits::List))?;
    skip_to(&mut file, before.position(NAME.as_bytes()).filter(|_| resumes))?;
    // The first group is read before the import begins, so that an input in the wrong format
    // changes nothing.
    let mut first = None;
    if !resumes {
        first = file.next_group()?;
    }
    // If another importer has completed the import in the meantime, its data must not be replaced.
    let existing = if resumes { Existing::Refuse } else { args.existing() };
    let mut sender = Sender::open(target, NAME, existing)?;
    if resumes || sender.position(NAME).is_some() {
        // Another importer may have advanced or ended the import in the meantime.
        skip_to(&mut file, Some(&sender.position(NAME).cloned().unwrap_or_default()))?;
        file.note(&format!("resuming after {}", file.totals.content()));
        first = file.next_group().map_err(left_open)?;
    }
    send_all(&mut file, first, &mut sender).and_then(|()| sender.finish()).map_err(left_open)?;
    let (totals, size) = (file.totals, Unit::Bytes.amount(file.bytes_read()));
    drop(file);
    let seconds = started.elapsed().as_secs_f64();
    print(&format!("Imported {} ({size}) in {seconds:.1} s.\n", totals.content()))?;
    if totals.misfits > 0 {
        print(&format!("Skipped {} that did not fit; see above.\n", items(totals.misfits)))?;
    }
    Ok(ExitCode::SUCCESS)
}

fn dry_run(args: &ImportArgs, path: &Path) -> anyhow::Result<ExitCode> {
    let totals = read_all(path, Misfits::List)?;
    let verdict = match totals.misfits {
        0 => "Everything fits.".to_owned(),
        count => format!("{} would not fit; --skip-unsupported leaves that out.", items(count)),
    };
    print(&format!("Would import {}. {verdict} Nothing was written.\n", totals.content()))?;
    let would_succeed = totals.misfits == 0 || args.skip_unsupported;
    Ok(if would_succeed { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn items(count: u64) -> String {
    Unit::Items(if count == 1 { "item" } else { "items" }).amount(count)
}

fn read_all(path: &Path, misfits: Misfits) -> anyhow::Result<Totals> {
    let mut file = FileGroups::open(path, "checking", misfits)?;
    while file.next_group()?.is_some() {}
    Ok(file.totals)
}

/// Reads up to the stored position, and fails unless the groups up to there are the imported ones.
fn skip_to(file: &mut FileGroups, stored: Option<&ImportPosition>) -> anyhow::Result<()> {
    let Some(stored) = stored else { return Ok(()) };
    while file.totals.groups < stored.offset && file.next_group()?.is_some() {}
    let is_at_start = stored.offset == 0 && file.totals.groups == 0;
    if !is_at_start && file.position() != *stored {
        bail!(
            "the open import was begun with another file; pass that file to resume it, or end it \
             with AK.IMPORT ABORT"
        );
    }
    Ok(())
}

fn send_all(
    file: &mut FileGroups,
    mut next: Option<Group>,
    sender: &mut Sender,
) -> anyhow::Result<()> {
    while let Some(group) = next {
        sender.send(NAME, group.commands(), file.position())?;
        // A group may be large, so it is freed before the next one is read.
        drop(group);
        next = file.next_group()?;
    }
    Ok(())
}

fn left_open(error: anyhow::Error) -> anyhow::Error {
    anyhow!(
        "{error:#}. This run is incomplete. While the import is open, clients cannot write; if the \
         cause has passed, run the command again to resume it, or else end it with AK.IMPORT ABORT"
    )
}
