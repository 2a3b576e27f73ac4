//! Reads secrets from files and variables. All programs use these functions, so that they agree on a
//! secret that they share. An error completes a sentence about the source, and never quotes it.

use std::os::unix::ffi::OsStringExt;
use std::path::Path;

use super::{read_bounded, text};

/// Returns the secret in an environment variable, without the line end that `echo` or a file adds.
pub fn from_variable(name: &str) -> Option<Vec<u8>> {
    let mut bytes = std::env::var_os(name)?.into_vec();
    while bytes.pop_if(|byte| b"\r\n".contains(byte)).is_some() {}
    Some(bytes)
}

/// Returns the secret in a file of at most `bytes_max` bytes, without the white space around it.
pub fn from_file(path: &Path, bytes_max: usize) -> Result<String, String> {
    Ok(decode(&read_bounded(path, bytes_max)?)?.trim_ascii().to_owned())
}

/// Decodes a file in UTF-8 or UTF-16, and converts its line ends to `\n`.
pub fn decode(bytes: &[u8]) -> Result<String, String> {
    text::decode(bytes).map_err(|_| "is not a text file; save it as UTF-8".to_owned())
}
