//! The errors for the options that cluster version 5 adds to older commands.
//!
//! Such a call is never proposed below that version. But an earlier release has logged it as a part of a
//! transaction, where it failed, and a script can make it at any time.

use bytes::Bytes;
use resp::Reply;

use crate::command::parse::SYNTAX;
use crate::command::spec::Spec;
use crate::command::stream::INVALID_ID;
use crate::keyspace::{Rules, V5};

/// Returns the error of an earlier release if the call has an option that `rules` lack. Its arity must
/// be valid.
#[inline]
pub(in crate::command) fn refusal(spec: &Spec, args: &[Bytes], rules: &Rules) -> Option<Reply> {
    let is_too_new = !rules.supports(V5) && !spec.keys.is_empty() && spec.min_version(args) >= V5;
    is_too_new.then(|| if spec.name == "xadd" { INVALID_ID } else { SYNTAX })
}
