//! Whether the applier's parsed users can stand for the cluster's users.
//!
//! A store that is empty or is being rebuilt passes through states in which the cluster had no
//! users yet. The node must not enforce such a state as if it were current.

use crate::node::members_row::members;
use crate::paxos::{Incarnation, Index, NodeId};
use crate::store::{Rows, StoreError};

/// What a node must have applied before its users are complete.
#[derive(Clone, Copy, Debug)]
pub struct UsersNeeded {
    /// This node's member id.
    pub node: NodeId,
    /// This node's incarnation. The entry that admits it follows all that it missed while empty.
    pub incarnation: Incarnation,
    /// The last change of users that this node applied before it restarted.
    pub index: Index,
}

impl UsersNeeded {
    /// Returns whether `rows`, the state at the index `applied`, include what is needed.
    pub(super) fn are_in(&self, rows: &dyn Rows, applied: Index) -> Result<bool, StoreError> {
        let admitted = members(rows)?.get(usize::from(self.node.0)).copied();
        Ok(applied >= self.index && admitted == Some(self.incarnation.0))
    }
}
