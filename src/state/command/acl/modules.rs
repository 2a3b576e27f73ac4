//! Finds the rules that name the JSON and search commands or their categories.
//!
//! A node that does not support cluster version 3 cannot parse such a rule. Below that version, it must
//! therefore be neither logged nor stored, even if a later rule replaces it.

use bytes::Bytes;
use resp::Reply;

use super::rules::{Cause, RuleError, join_selectors};
use crate::command::parse::is;
use crate::command::spec::Category;
use crate::command::table;

/// Returns the error that an older release gives for the first JSON or search rule in ACL SETUSER.
pub fn module_rule_error(arguments: &[Bytes]) -> Option<Reply> {
    let has_one = |(_, rule): &(usize, Bytes)| match &rule[..] {
        [b'(', inside @ .., b')'] => {
            resp::split_words(inside).is_ok_and(|rules| rules.iter().any(|it| is_module_rule(it)))
        }
        rule => is_module_rule(rule),
    };
    let (position, rule) = join_selectors(arguments).ok()?.into_iter().find(has_one)?;
    Some(RuleError { position, rule, cause: Cause::UnknownName }.reply())
}

/// Returns whether a single rule is such a rule.
pub(super) fn is_module_rule(rule: &[u8]) -> bool {
    match rule {
        [b'+' | b'-', b'@', name @ ..] => Category::OF_MODULES.iter().any(|it| is(name, it.name())),
        [b'+' | b'-', name @ ..] => {
            let command = name.split(|byte| *byte == b'|').next().and_then(table::find);
            command.is_some_and(|spec| spec.group.module().is_some())
        }
        _ => false,
    }
}
