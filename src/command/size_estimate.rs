//! Estimates of the size of commands' results, and the limits of cluster versions 0 and 1.
//!
//! A few bytes can ask for a value of 16 MiB. The master estimates each command's result from its
//! [`super::spec::Cost`] and closes an entry when the estimates are large. An estimate may be wrong: from cluster
//! version 2 on, the budgets in `apply.rs` decide. Older versions enforce the limits below (`apply/version_1.rs`).

use bytes::Bytes;

use super::parse::PAIR_BYTES_LIMIT;
use super::spec::{Spec, Values};
use crate::keyspace::{ReadError, View};

/// No more is gathered into a submission or an entry when the charges reach this many bytes.
pub const ENTRY_CHARGE_MAX: usize = 64 << 20;

/// Whether the result can be long because of what is there already.
pub fn depends_on_values(spec: &Spec, args: &[Bytes]) -> bool {
    spec.cost.depends_on_values(args)
}

/// What the arguments alone ask for. Arity is right.
pub fn of_arguments(spec: &Spec, args: &[Bytes]) -> usize {
    (spec.cost.asked)(args).min(PAIR_BYTES_LIMIT)
}

/// What a command's row and reply come to when it is run on this view, in bytes, but for what is
/// about as long as its arguments. Arity is right.
pub fn of_values(spec: &Spec, args: &[Bytes], view: &View) -> Result<usize, ReadError> {
    // Of a collection only its beginning is written anew, unless it is copied.
    let copies = (spec.cost.values)(args) == Values::Copied;
    let size = |key: &Bytes| -> Result<usize, ReadError> {
        let Some(stored) = view.find(key)? else { return Ok(0) };
        Ok(if copies { stored.bytes()? as usize } else { stored.content().len() })
    };
    let first = || spec.keys_of(args).next().map_or(Ok(0), size);
    let stored = match (spec.cost.values)(args) {
        Values::Nothing | Values::Many => 0,
        Values::First | Values::Copied => first()?,
        Values::FirstTwice => 2 * first()?,
        Values::LongestFrom(argument) => {
            let mut longest = 0;
            for key in &args[argument..] {
                longest = longest.max(size(key)?);
            }
            longest
        }
    };
    Ok(stored.max(of_arguments(spec, args)))
}

/// The same when no view can be had: the worst case.
pub fn worst(spec: &Spec, args: &[Bytes]) -> usize {
    if depends_on_values(spec, args) { PAIR_BYTES_LIMIT } else { of_arguments(spec, args) }
}

/// What a read may answer that names many keys or a range, when it is in the log.
pub fn of_many(spec: &Spec, args: &[Bytes]) -> usize {
    if (spec.cost.values)(args) == Values::Many { ENTRY_CHARGE_MAX } else { 0 }
}

/// Whether it makes more of a value that a command before it in the same transaction has made.
pub fn multiplies(spec: &Spec, args: &[Bytes]) -> bool {
    use Values::{Copied, FirstTwice, LongestFrom};
    matches!((spec.cost.values)(args), Copied | FirstTwice | LongestFrom(_))
}
