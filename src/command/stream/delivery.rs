//! The bound on what one XREADGROUP, XCLAIM or XAUTOCLAIM delivers.

use resp::Reply;

use crate::command::collection::Work;
use crate::keyspace::{Keyspace, V2};

/// A command stops delivering with the entry that takes it to this size. All nodes must have the same number.
const DELIVERY_BYTES: usize = 64 << 20;
/// Up to this size each further stream of an XREADGROUP still delivers one entry, so that a backlog in the first
/// stream does not starve the others.
const FIRST_ENTRIES_BYTES: usize = 2 * DELIVERY_BYTES;
/// What each part of a reply counts in addition to its bytes.
const PART_BYTES: usize = 64;

/// The size of a command's delivery so far.
pub(super) enum Delivery {
    /// Cluster version 1 refuses a command that exceeds the bound.
    Refusing(Work),
    /// Later versions end the command early. The entries that are left can be read with the next one.
    Stopping { bytes: usize },
}

impl Delivery {
    pub fn new(keyspace: &Keyspace) -> Delivery {
        match keyspace.is_at_least(V2) {
            true => Delivery::Stopping { bytes: 0 },
            false => Delivery::Refusing(Work::new()),
        }
    }

    /// Counts a part of the reply, or a pending entry, of this size.
    pub fn add(&mut self, size: usize) -> Result<(), Reply> {
        match self {
            Delivery::Refusing(work) => return work.change(size),
            Delivery::Stopping { bytes } => *bytes += size + PART_BYTES,
        }
        Ok(())
    }

    /// Whether the command delivers no further entry of the current stream.
    pub fn is_full(&self) -> bool {
        matches!(self, Delivery::Stopping { bytes: DELIVERY_BYTES.. })
    }

    /// Whether the command leaves out all further streams.
    pub fn is_exhausted(&self) -> bool {
        matches!(self, Delivery::Stopping { bytes: FIRST_ENTRIES_BYTES.. })
    }
}
