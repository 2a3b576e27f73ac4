//! A row's bytes where they are compared: short ones in place, long ones elsewhere in memory.
//!
//! Each place in memory that is in no near cache costs as much as all else that is done with a row.

use std::sync::Arc;

/// Rows up to this length are in place.
const SHORT_BYTES: usize = 30;

/// A row.
#[derive(Clone)]
pub(in crate::store) enum Row {
    Short {
        length: u8,
        bytes: [u8; SHORT_BYTES],
    },
    /// Shared with who keeps the row in order.
    Long(Arc<[u8]>),
}

impl Row {
    /// Copies it.
    pub fn new(row: &[u8]) -> Row {
        match row.len() {
            ..=SHORT_BYTES => {
                let mut bytes = [0; SHORT_BYTES];
                bytes[..row.len()].copy_from_slice(row);
                Row::Short { length: row.len() as u8, bytes }
            }
            _ => Row::Long(row.into()),
        }
    }
}

impl std::ops::Deref for Row {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        match self {
            Row::Short { length, bytes } => &bytes[..usize::from(*length)],
            Row::Long(row) => row,
        }
    }
}
