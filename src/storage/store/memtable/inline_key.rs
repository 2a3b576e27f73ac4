//! A row key that is stored inline if it is short.
//!
//! This avoids a CPU cache miss, which costs as much as all other work on a row.

use std::sync::Arc;

/// The longest key that is stored inline.
const INLINE_BYTES: usize = 30;

/// An owned row key.
#[derive(Clone)]
pub(in crate::store) enum InlineKey {
    Short {
        length: u8,
        bytes: [u8; INLINE_BYTES],
    },
    /// A key on the heap, shared between a memtable's hash table and its sorted key set.
    Long(Arc<[u8]>),
}

impl InlineKey {
    /// Copies a row key.
    pub fn new(row: &[u8]) -> InlineKey {
        match row.len() {
            ..=INLINE_BYTES => {
                let mut bytes = [0; INLINE_BYTES];
                bytes[..row.len()].copy_from_slice(row);
                InlineKey::Short { length: row.len() as u8, bytes }
            }
            _ => InlineKey::Long(row.into()),
        }
    }
}

impl std::ops::Deref for InlineKey {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        match self {
            InlineKey::Short { length, bytes } => &bytes[..usize::from(*length)],
            InlineKey::Long(row) => row,
        }
    }
}
