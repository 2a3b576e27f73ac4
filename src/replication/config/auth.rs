//! The `[auth]` table: where the password of `default` and the users file come from.
//!
//! Parsing the config reads neither these files nor that variable, so a tool that only needs the
//! nodes' addresses works without access to the secrets.

use std::fmt;
use std::io::Read;
use std::path::{Path, PathBuf};

use super::{secrets, text};

/// The longest password in the config, in bytes.
const PASSWORD_BYTES_MAX: usize = 4096;

/// A password. Its `Debug` output hides it.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(String);

impl Secret {
    /// Accepts a password that can be typed. The error completes a sentence about the password's
    /// source, and does not quote the password.
    pub(super) fn new(password: &str) -> Result<Secret, String> {
        if password.trim().is_empty() {
            Err("is empty; set a password, or remove the key to require none".to_owned())
        } else if password.len() > PASSWORD_BYTES_MAX {
            Err(format!("is longer than {PASSWORD_BYTES_MAX} bytes; set a shorter password"))
        } else if password.contains('\n') {
            Err("has more than one line; it must hold only the password".to_owned())
        } else if text::first_invisible(password).is_some() {
            Err("contains an invisible character or an unusual space; remove it".to_owned())
        } else {
            Ok(Secret(password.to_owned()))
        }
    }

    /// Returns the password itself.
    pub fn expose(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("(redacted)")
    }
}

/// Where the password of `default` comes from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PasswordSource {
    /// The key `password`.
    Inline(Secret),
    /// The file that `password_file` names.
    File(PathBuf),
    /// The environment variable that `password_env` names.
    Environment(String),
}

/// The `[auth]` table. The default stands for a config without one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AuthConfig {
    /// The password of `default`.
    pub password: Option<PasswordSource>,
    /// A file in the format of Redis' `users.acl`.
    pub users_file: Option<PathBuf>,
}

impl AuthConfig {
    /// Returns whether the config sets a password or a users file.
    pub fn is_set(&self) -> bool {
        self.password.is_some() || self.users_file.is_some()
    }

    /// Reads the password of `default` from its source. White space around a password in a file,
    /// and a line end after one in the environment, are not a part of it.
    pub fn read_password(&self) -> Result<Option<Secret>, String> {
        let read = match &self.password {
            None => return Ok(None),
            Some(PasswordSource::Inline(secret)) => Ok(secret.clone()),
            Some(PasswordSource::File(path)) => secrets::from_file(path, 4 * PASSWORD_BYTES_MAX)
                .and_then(|text| match text.trim().is_empty() {
                    true => Err("is empty; write the password into it".to_owned()),
                    false => Secret::new(&text),
                })
                .map_err(|why| format!("password_file {} {why}", path.display())),
            // The name is not quoted, because it is the password if the keys were mixed up.
            Some(PasswordSource::Environment(name)) => match secrets::from_variable(name) {
                Some(bytes) => str::from_utf8(&bytes)
                    .map_err(|_| "is not UTF-8; set it again".to_owned())
                    .and_then(Secret::new),
                None => Err("is not set; set it".to_owned()),
            }
            .map_err(|why| format!("the environment variable that password_env names {why}")),
        };
        read.map(Some)
    }
}

/// Reads a file of at most `bytes_max` bytes. The error completes a sentence about the file.
pub fn read_bounded(path: &Path, bytes_max: usize) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::new();
    std::fs::File::open(path)
        .and_then(|file| file.take(bytes_max as u64 + 1).read_to_end(&mut bytes))
        .map_err(|error| format!("cannot be read: {error}"))?;
    match bytes.len() > bytes_max {
        true => Err(format!("is larger than {bytes_max} bytes; check that it is the right file")),
        false => Ok(bytes),
    }
}
