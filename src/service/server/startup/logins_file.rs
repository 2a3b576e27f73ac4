//! The file `has-users.logins`, with which a node checks passwords while it loads the store that holds its users.
//!
//! The first line has the log index of the users marker. Each further line has a user with its password hashes
//! and its right to INFO, as in an ACL file. The file counts only while both indexes are equal, so it is ignored
//! after a failed write, a restore, or a change of users under a release that does not know it.

use std::path::Path;

use bytes::Bytes;
use resp::Reply;

use crate::command::acl::{DEFAULT_USER, User, parse_file};
use crate::node::AppliedUsers;
use crate::paxos::Index;
use crate::store::{RealFile, SmallFile};

const NAME: &str = "has-users.logins";
/// The most users besides `default`, because each change of users writes the whole file.
const USERS_MAX: usize = 1000;

/// Writes or removes the file, if the applied users are complete.
pub(super) fn update(directory: &Path, applied: &AppliedUsers) {
    let (file, table) = (RealFile::new(directory.join(NAME)), &applied.table);
    if !applied.is_complete {
        return;
    }
    if !table.has_users() {
        // Without the users marker, the file does not count anyway.
        let _ = std::fs::remove_file(directory.join(NAME));
        return;
    }
    let others = table.iter().filter(|user| user.name() != DEFAULT_USER).take(USERS_MAX);
    let mut text = format!("{}\n", applied.index).into_bytes();
    for user in others.chain([table.default_user()]).filter(|user| user.is_enabled()) {
        let rules = user.describe();
        let hashes = rules.split(|byte| *byte == b' ').filter(|word| word.starts_with(b"#"));
        let mut words: Vec<&[u8]> = vec![b"user", user.name(), b"on"];
        words.extend(hashes);
        if user.dry_run(&[Bytes::from_static(b"info")]) == Reply::OK {
            words.push(b"+info");
        }
        text.extend(words.join(&b' '));
        text.push(b'\n');
    }
    if let Err(error) = file.replace(&text) {
        tracing::warn!(%error, "cannot record the logins for the next load; check the disk");
    }
}

/// Returns the users of the file, or none unless it belongs to the users marker with `index`.
pub(super) fn read(directory: &Path, index: Index) -> Vec<User> {
    let bytes = RealFile::new(directory.join(NAME)).read().ok().flatten().unwrap_or_default();
    let lines = bytes.strip_prefix(format!("{}\n", index.0).as_bytes());
    lines.and_then(|lines| parse_file(lines).ok()).unwrap_or_default()
}
