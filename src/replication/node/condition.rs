//! What a node tells the others about its own ability to store writes and to serve.

use serde::{Deserialize, Serialize};

/// How much space a node's disk has left. The order of the variants is the wire format.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum DiskSpace {
    /// The reserve is free.
    #[default]
    Enough,
    /// Less than the reserve is free, so the node accepts no writes as the master.
    NearlyFull,
    /// So little of the reserve is left that further writes would soon stop the node.
    Exhausted,
}

impl DiskSpace {
    /// Returns whether less than the reserve is free.
    pub fn is_short(self) -> bool {
        self != DiskSpace::Enough
    }
}

/// A node's problems that consensus does not see. The default is a healthy node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Condition {
    /// The space on its disk.
    pub disk: DiskSpace,
    /// Whether its store is about to be replaced, so that it could not serve as the master.
    pub replaces_store: bool,
}
