//! The released methods that take the types of [`arakoon_replication::frozen`]. They only convert
//! and forward.

use arakoon_replication::frozen::NodeMessage;

use crate::paxos::NodeId;
use crate::server::pubsub::broker::Broker;

impl Broker {
    /// Handles a message or an acknowledgement from another node.
    pub fn receive(&self, from: NodeId, message: NodeMessage) {
        self.handle_message(from, message.into());
    }
}
