//! The bound on what one XREADGROUP, XCLAIM or XAUTOCLAIM delivers.

use resp::Reply;

use crate::command::collection::WorkLimit;
use crate::command::limits::over_budget;
use crate::keyspace::{ITEM_BYTES_MAX, Keyspace, Limit, V2};

/// A command stops delivering after the entry that brings its total to this size. All nodes must
/// use the same value.
const DELIVERY_BYTES: usize = 64 << 20;
/// Up to this size each further stream of an XREADGROUP still delivers one entry, so that a backlog
/// in the first stream does not starve the others.
const FIRST_ENTRIES_BYTES: usize = 2 * DELIVERY_BYTES;
/// The estimated overhead of each part of a reply, in bytes.
const PART_BYTES: usize = 64;

/// The size of a command's delivery so far.
pub(super) enum Delivery {
    /// Cluster version 1 rejects a command that exceeds the bound.
    Refusing(WorkLimit),
    /// Later versions end the command early. The next command can read the remaining entries.
    Stopping { bytes: usize },
    /// In a transaction or script, a later command may delete what this one was asked to return. It
    /// therefore delivers everything, or fails at the item's budget and rolls the item back.
    Complete { bytes_left: u64 },
}

impl Delivery {
    pub fn new(keyspace: &Keyspace) -> Delivery {
        match keyspace.is_at_least(V2) {
            true if keyspace.budget().is_in_compound_item() => {
                Delivery::Complete { bytes_left: keyspace.budget().bytes_left() }
            }
            true => Delivery::Stopping { bytes: 0 },
            false => Delivery::Refusing(WorkLimit::new()),
        }
    }

    /// Counts a part of the reply, or a pending entry, of this size.
    pub fn add(&mut self, size: usize) -> Result<(), Reply> {
        match self {
            Delivery::Refusing(work) => return work.count(size),
            Delivery::Stopping { bytes } => *bytes += size + PART_BYTES,
            Delivery::Complete { bytes_left } => {
                let left = bytes_left.checked_sub((size + PART_BYTES) as u64);
                *bytes_left = left.ok_or_else(|| over_budget(Limit::Bytes(ITEM_BYTES_MAX)))?;
            }
        }
        Ok(())
    }

    /// Returns whether the command must stop delivering entries of the current stream.
    pub fn is_full(&self) -> bool {
        matches!(self, Delivery::Stopping { bytes: DELIVERY_BYTES.. })
    }

    /// Returns whether the command must skip all remaining streams.
    pub fn is_exhausted(&self) -> bool {
        matches!(self, Delivery::Stopping { bytes: FIRST_ENTRIES_BYTES.. })
    }
}
