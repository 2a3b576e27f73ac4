//! The commands of Redis' search module that change indexes instead of keys.
//!
//! Indexes are not imported, because a snapshot holds their definitions in a private format of that
//! module. These commands are left out as well, so that the result does not depend on the kind of input.

use anyhow::ensure;
use bytes::Bytes;

use super::NEEDS_SNAPSHOT;
use crate::command::parse::is;

/// What an import says if its input has indexes.
pub(in crate::import) const INDEXES_NOTE: &str = "Note: the source's search indexes are not imported. \
    Create them again with FT.CREATE, which indexes the imported keys.";

/// The starts of the commands' names. Redis logs FT.CREATE as `_FT._CREATEIFNX`, for example.
const STEMS: [&str; 7] = ["CREATE", "ALTER", "DROP", "ALIAS", "RESTORE", "SYN", "DICT"];

/// Returns whether a command changes only indexes, or fails if it deletes their documents too. `name`
/// is its name in upper case.
pub(super) fn changes_only_indexes(name: &str, args: &[Bytes]) -> anyhow::Result<bool> {
    let Some(name) = name.trim_start_matches('_').strip_prefix("FT.") else { return Ok(false) };
    let name = name.trim_start_matches('_');
    // Redis logs the deleted documents separately, and the command with an option that keeps them.
    let has = |option| args.iter().skip(2).any(|it| is(it, option));
    let deletes_documents = match name {
        "DROPINDEX" | "DROPINDEXIFX" => has("DD"),
        "DROP" | "DROPIFX" => !has("KEEPDOCS") && !has("_FORCEKEEPDOCS"),
        _ => false,
    };
    ensure!(!deletes_documents, "it deletes an index's keys without naming them; {NEEDS_SNAPSHOT}");
    Ok(STEMS.iter().any(|stem| name.starts_with(stem)))
}
