//! Skips the data of Redis modules, whose items carry type tags since Redis 4.0.
//!
//! ```text
//! value:     module id as a length, items, 0
//! item:      1 or 2, length       3, f32       4, f64       5, string
//! metadata:  length, classes: u32 class id, items, 0
//! ```
//!
//! A module id has nine characters of 6 bits and a version of 10 bits. A class id has four
//! characters and 8 other bits.

use super::Cause;
use super::input::Input;

const NAME_CHARACTERS: &[u8; 64] =
    b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

/// Moves past a module's value or auxiliary data, and returns the name of the module's type.
pub(super) fn skip_value(input: &mut Input) -> Result<String, Cause> {
    let name = module_name(input)?;
    skip_items(input)?;
    Ok(name)
}

/// Moves past the metadata that modules have attached to the next key, and returns the name of its
/// last class.
pub(super) fn skip_metadata(input: &mut Input) -> Result<String, Cause> {
    let mut last = String::new();
    for _ in 0..input.length()? {
        last = name(u64::from(u32::from_le_bytes(input.array()?) >> 8), 4);
        skip_items(input)?;
    }
    Ok(last)
}

/// Returns the error for a module's value in the format without type tags.
pub(super) fn unskippable(input: &mut Input) -> Result<Cause, Cause> {
    Ok(Cause::Refused(format!(
        "a value of the module type {} is in the format of a pre-release of Redis 4.0, which \
         cannot be skipped; delete such keys and save the file again",
        module_name(input)?
    )))
}

fn module_name(input: &mut Input) -> Result<String, Cause> {
    Ok(name(input.length()? >> 10, 9))
}

fn name(bits: u64, characters: u32) -> String {
    let character = |at: u32| char::from(NAME_CHARACTERS[(bits >> (6 * at)) as usize & 63]);
    (0..characters).rev().map(character).collect()
}

fn skip_items(input: &mut Input) -> Result<(), Cause> {
    loop {
        match input.length()? {
            0 => return Ok(()),
            1 | 2 => input.skip_lengths(1)?,
            3 => input.skip(4)?,
            4 => input.skip(8)?,
            5 => input.skip_string("a module's string")?,
            tag => return Err(Cause::Damaged(format!("a module's data has the type tag {tag}"))),
        }
    }
}
