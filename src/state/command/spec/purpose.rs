//! What a write asks for, whatever its keys hold. An undo needs this, because the changes of a write do not
//! show it: a DEL of a missing key changes nothing.

use bytes::Bytes;

use crate::keyspace::KeyRange;

/// What a call of a write asks for.
#[derive(Clone, Debug)]
pub enum Purpose {
    /// The result may depend on what the keys hold. This is the cautious default.
    Edit,
    /// The keys that it names are gone afterwards.
    Delete,
    /// The keys that it names get values that do not depend on their old ones.
    Overwrite,
    /// It asks a stream for entries, and often gets none.
    Poll,
    /// It deletes a range of keys in the client's database.
    DeleteRange(KeyRange),
    /// It deletes all keys of all databases.
    DeleteAll,
}

/// A function that returns the purpose of a call. The arity must be valid.
pub type PurposeOf = fn(&[Bytes]) -> Purpose;

impl Purpose {
    /// Returns this purpose if `is_certain`, and otherwise [`Purpose::Edit`].
    pub(crate) fn only_if(self, is_certain: bool) -> Purpose {
        if is_certain { self } else { Purpose::Edit }
    }
}
