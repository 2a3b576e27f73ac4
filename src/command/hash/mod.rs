//! Hashes: fields with values.

pub mod expiry;
mod field_time;
pub mod fields;
pub mod get_set_ex;
mod random;

use bytes::Bytes;
use resp::Reply;

use super::parse::{integer, is};

const NO_FIELDS: &str = "ERR Mandatory argument FIELDS is missing or not at the right position";
const WRONG_COUNT: &str = "ERR The `numfields` parameter must match the number of arguments";
/// For a number of fields that is none, or not above 0.
const INVALID_COUNT: &str = "ERR Number of fields must be a positive integer";

/// The fields that stand behind FIELDS and their number. `invalid`: the error for what is no number above 0.
fn counted_fields<'a>(args: &'a [Bytes], invalid: &'static str) -> Result<&'a [Bytes], Reply> {
    let Some((_, rest)) = args.split_first().filter(|(word, _)| is(word, "FIELDS")) else {
        return Err(Reply::error(NO_FIELDS));
    };
    let (number, fields) = rest.split_first().ok_or_else(|| Reply::error(invalid))?;
    let number = integer(number).filter(|number| *number > 0);
    let number = number.ok_or_else(|| Reply::error(invalid))?;
    match usize::try_from(number) == Ok(fields.len()) {
        true => Ok(fields),
        false => Err(Reply::error(WRONG_COUNT)),
    }
}
