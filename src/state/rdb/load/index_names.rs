//! Finds the names of the indexes in the auxiliary data of Redis' search module.
//!
//! The definitions follow each other without lengths, and their options change between versions. So
//! this reader looks only for the items with which every definition begins:
//!
//! ```text
//! string: the index's name    number: flags    number: the count of fields, at least 1
//! string: the first field's name    number
//! ```
//!
//! Only the rule of an index can have that sequence too. A rule begins with the type of the documents,
//! and its strings end before a floating-point number.

use bytes::Bytes;

/// The most names that are kept.
const NAMES_MAX: usize = 10_000;

/// An item of a module's data, as far as it matters here.
pub(super) enum Seen {
    Number(u64),
    Float,
    /// A string that ends with a NUL, which is left out.
    Name(Bytes),
    Other,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum DefinitionPart {
    #[default]
    BeforeName,
    Fields,
    Rule,
}

/// Collects the names from the items behind the count of indexes.
#[derive(Default)]
pub(super) struct IndexNames {
    pub names: Vec<Bytes>,
    part: DefinitionPart,
    /// The last five items.
    recent: Vec<Seen>,
}

impl IndexNames {
    pub fn see(&mut self, item: Seen) {
        use Seen::{Float, Name, Number};
        self.recent.push(item);
        self.recent.drain(..self.recent.len().saturating_sub(5));
        match (self.part, &self.recent[..]) {
            (
                DefinitionPart::BeforeName,
                [Name(name), Number(_), Number(1..), Name(_), Number(_)],
            ) => {
                self.names.extend((self.names.len() < NAMES_MAX).then(|| name.clone()));
                self.part = DefinitionPart::Fields;
            }
            (DefinitionPart::Fields, [.., Name(kind)]) if kind == "HASH" || kind == "JSON" => {
                self.part = DefinitionPart::Rule;
            }
            (DefinitionPart::Rule, [.., Float]) => self.part = DefinitionPart::BeforeName,
            _ => {}
        }
    }
}
