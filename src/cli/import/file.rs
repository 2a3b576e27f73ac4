//! `arakoon import --file`.

use std::path::Path;
use std::process::ExitCode;

use super::ImportArgs;

pub(super) fn run(args: &ImportArgs, path: &Path) -> anyhow::Result<ExitCode> {
    let _ = (args.target()?, args.existing());
    anyhow::bail!("cannot read {}: this build has no reader for files", path.display())
}
