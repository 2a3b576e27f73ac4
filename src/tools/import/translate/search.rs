//! The commands of Redis' search module that change indexes instead of keys.
//!
//! Indexes are not imported, because a snapshot holds their definitions in a private format of that
//! module. These commands are left out as well, so that the result does not depend on the kind of input.

use std::collections::BTreeSet;

use anyhow::ensure;
use bytes::Bytes;

use super::NEEDS_SNAPSHOT;
use crate::command::parse::is;

/// The most names that the note lists.
const LISTED_MAX: usize = 1000;

/// The search indexes of the input, which are left out.
#[derive(Clone, Default)]
pub(in crate::import) struct Indexes {
    names: BTreeSet<Bytes>,
    /// Whether the input has something of the search module whose name is not known.
    has_unnamed: bool,
    /// Whether a server has refused to list its indexes.
    is_refused: bool,
}

impl Indexes {
    /// Adds the indexes of a snapshot or a server. An empty list stands for unknown names.
    pub fn add(&mut self, names: Vec<Bytes>) {
        self.has_unnamed |= names.is_empty();
        self.names.extend(names);
    }

    /// Records that a server has refused to list its indexes.
    pub fn note_refusal(&mut self) {
        self.is_refused = true;
    }

    /// Follows a command for which [`changes_only_indexes`] is true.
    pub(super) fn follow(&mut self, name: &str, args: &[Bytes]) {
        match (stem(name).unwrap_or_default(), args.get(1)) {
            (name, Some(index)) if name.starts_with("CREATE") => {
                self.names.insert(Bytes::copy_from_slice(index));
            }
            (name, Some(index)) if name.starts_with("DROP") && self.names.contains(index) => {
                self.names.remove(index);
            }
            (name, _) => self.has_unnamed |= name.starts_with("RESTORE") || self.names.is_empty(),
        }
    }

    /// Returns what an import says about the indexes, if there are any.
    pub fn note(&self) -> Option<String> {
        let listed = self.names.iter().take(LISTED_MAX);
        let mut listed: Vec<_> =
            listed.map(|name| format!("\"{}\"", name.escape_ascii())).collect();
        if self.names.len() > LISTED_MAX {
            listed.push(format!("and {} more", self.names.len() - LISTED_MAX));
        }
        let which = match &listed[..] {
            [] if self.is_refused => {
                ", if it has any; this user may not run FT._LIST, which names them".to_owned()
            }
            [] if !self.has_unnamed => return None,
            [] => "; FT._LIST on the source names them".to_owned(),
            names => format!(": {}", names.join(", ")),
        };
        Some(format!(
            "Note: the source's search indexes are not imported{which}. Create them again with \
             FT.CREATE, as docs/operate/import.md shows."
        ))
    }
}

/// Returns the name of a search command without its prefix and underscores.
fn stem(name: &str) -> Option<&str> {
    let start = name.bytes().position(|byte| byte != b'_')?;
    Some(name[start..].strip_prefix("FT.")?.trim_start_matches('_'))
}

/// The starts of the commands' names. Redis logs FT.CREATE as `_FT._CREATEIFNX`, for example.
const STEMS: [&str; 7] = ["CREATE", "ALTER", "DROP", "ALIAS", "RESTORE", "SYN", "DICT"];

/// Returns whether a command changes only indexes, or fails if it deletes their documents too. `name`
/// is its name in upper case.
pub(super) fn changes_only_indexes(name: &str, args: &[Bytes]) -> anyhow::Result<bool> {
    let Some(name) = stem(name) else { return Ok(false) };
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

#[test]
fn the_note_names_the_indexes_that_exist_at_the_end_of_the_input() {
    let mut indexes = Indexes::default();
    assert_eq!(indexes.note(), None);
    indexes.note_refusal();
    assert!(indexes.note().is_some_and(|note| note.contains("may not run FT._LIST")));
    indexes.add(vec!["old".into(), "two\nlines".into()]);
    indexes.follow("_FT._CREATEIFNX", &["".into(), "new".into()]);
    indexes.follow("FT._DROPINDEXIFX", &["".into(), "old".into()]);
    assert!(indexes.note().is_some_and(|note| note.contains(r#": "new", "two\nlines". "#)));
}
