//! What a standalone node does in the container image, whose arguments replace the whole default command.
//!
//! The default command names a data directory, and `--dir` has another default. A volume may hold either, so both
//! stand for the one that has a node.

use std::path::{Path, PathBuf};

use anyhow::ensure;

use crate::cli::{DIR_DEFAULT, ServeArgs};
use crate::client::{ClientOptions, Password};

/// The image sets this to the directory of its default command.
const DIR_VARIABLE: &str = "ARAKOON_IMAGE_DIR";
const PASSWORD_VARIABLE: &str = "ARAKOON_PASSWORD";
const PASSWORD_FILE_VARIABLE: &str = "ARAKOON_PASSWORD_FILE";

/// Returns the directory of the default command, if `args` run a standalone node in the image.
fn image_dir(args: &ServeArgs) -> Option<PathBuf> {
    let is_standalone = args.config.is_none() && args.join.is_none();
    std::env::var_os(DIR_VARIABLE).filter(|it| is_standalone && !it.is_empty()).map(PathBuf::from)
}

/// Returns the volume's other directory if that has a node, and `args` name one of the two.
fn other_node(args: &ServeArgs) -> Option<PathBuf> {
    let both = [image_dir(args)?, DIR_DEFAULT.into()];
    let absolute = |path: &Path| std::path::absolute(path).ok();
    let named = both.iter().position(|it| absolute(it) == absolute(&args.dir))?;
    Some(both[1 - named].clone()).filter(|it| has_node(it))
}

fn has_node(dir: &Path) -> bool {
    ["log", "heads", "store"].iter().any(|name| dir.join(name).exists())
}

/// Returns the data directory of a standalone node.
pub fn directory(args: &ServeArgs) -> PathBuf {
    other_node(args).filter(|_| !has_node(&args.dir)).unwrap_or_else(|| args.dir.clone())
}

/// Logs what the operator may not expect of the arguments.
pub fn warn(args: &ServeArgs) {
    if let Some(other) = other_node(args).filter(|_| has_node(&args.dir)) {
        tracing::warn!(
            "the volume has two databases: this node serves {}, and ignores {}; choose with --dir, and move \
             the other one away",
            args.dir.display(),
            other.display()
        );
    }
    if image_dir(args).is_some() && args.bind.is_loopback() {
        tracing::warn!(
            "a published port does not reach {}; pass --bind 0.0.0.0 unless the clients share the container's network",
            args.bind
        );
    }
}

/// Adds the password of the environment to `given`, unless an option names one.
pub fn with_password(args: &ServeArgs, mut given: ClientOptions) -> anyhow::Result<ClientOptions> {
    if image_dir(args).is_none() || given.password.is_some() || given.password_file.is_some() {
        return Ok(given);
    }
    let [text, file] = [PASSWORD_VARIABLE, PASSWORD_FILE_VARIABLE].map(std::env::var_os);
    ensure!(
        text.is_none() || file.is_none(),
        "set only one of {PASSWORD_VARIABLE} and {PASSWORD_FILE_VARIABLE}"
    );
    given.password = text.map(|it| Password::new(it.as_encoded_bytes()));
    given.password_file = file.map(PathBuf::from);
    Ok(given)
}
