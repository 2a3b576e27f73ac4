//! An undo describes its work in the log, so that a later run can tell it from the writes of clients.
//!
//! A marker is an assertion that always holds, so it commits with its transaction and stores nothing.
//! `docs/internals/formats.md` specifies it.

use bytes::Bytes;

use super::record::WriteId;
use crate::backup::restore_keys::staging::PREFIX;

/// A longer key gets no marker, so that its transaction stays within the limits.
const NAME_BYTES_MAX: usize = 64 << 10;

/// Says that the transaction restores the value which the key `name` had before the write `undone`.
pub(super) struct Marker<'a> {
    pub name: &'a [u8],
    pub undone: WriteId,
    /// Whether the value gets another name.
    pub is_copy: bool,
}

impl<'a> Marker<'a> {
    pub fn command(&self) -> Option<Vec<Bytes>> {
        let (kind, (index, item)) = (if self.is_copy { "copy" } else { "undo" }, self.undone);
        (self.name.len() <= NAME_BYTES_MAX).then(|| {
            let key = [format!("{PREFIX}{kind}:{index}.{item}:").as_bytes(), self.name].concat();
            vec!["AK.ASSERT".into(), key.into(), "ABSENT".into()]
        })
    }

    /// Parses the key of an assertion.
    pub fn parse(key: &'a [u8]) -> Option<Marker<'a>> {
        let mut parts = key.strip_prefix(PREFIX.as_bytes())?.splitn(3, |byte| *byte == b':');
        let is_copy = match parts.next()? {
            b"copy" => true,
            b"undo" => false,
            _ => return None,
        };
        let (index, item) = str::from_utf8(parts.next()?).ok()?.split_once('.')?;
        let undone = (index.parse().ok()?, item.parse().ok()?);
        Some(Marker { name: parts.next()?, undone, is_copy })
    }
}
