//! The connections to the other nodes, as the driver's outbox.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use parking_lot::Mutex;

use crate::keyspace::Identity;
use crate::node::message::NodeMessage;
use crate::paxos::{Message, NodeId};
use crate::peers::{Channel, Peers};

/// Sends messages to other nodes; the real one is `peers::Peers`.
pub trait Outbox: Send {
    /// Sends, perhaps in vain; never waits.
    fn send(&self, to: NodeId, message: &NodeMessage);
    /// See [`crate::node::Environment::peer_version`].
    fn peer_version(&self, node: NodeId) -> Option<u16>;
}

/// The connections to the other nodes, once they are there; a node alone has none.
#[derive(Default)]
pub struct PeerOutbox {
    peers: OnceLock<Peers>,
    /// The cluster's identity and version, which may be known before the connections are there.
    cluster: Mutex<Option<(Identity, u16)>>,
}

impl Outbox for Arc<PeerOutbox> {
    fn send(&self, to: NodeId, message: &NodeMessage) {
        if let Some(peers) = self.peers.get() {
            let channel = match message {
                NodeMessage::HeadChunk(_) => Channel::Bulk,
                NodeMessage::Paxos(Message::Heartbeat { .. } | Message::HeartbeatReply { .. })
                | NodeMessage::Stamp { .. } => Channel::Heartbeat,
                _ => Channel::Protocol,
            };
            // In vain is fine: whoever needs it sends it again.
            let _ = peers.send(to, channel, message.encode());
        }
    }

    fn peer_version(&self, node: NodeId) -> Option<u16> {
        self.peers.get()?.versions().of(node)
    }
}

impl PeerOutbox {
    /// From now on they are there. To be called once.
    pub fn set(&self, peers: Peers) {
        assert!(self.peers.set(peers).is_ok(), "the peers are set once");
        let known = *self.cluster.lock();
        if let Some((identity, version)) = known {
            self.set_cluster(identity, version);
        }
    }

    /// Sends what is about clients' subscriptions; false: that node cannot be reached, or does not keep up. Many
    /// and long messages must delay neither entries nor heartbeats, so they go beside the heads.
    pub fn send_to_subscribers(&self, to: NodeId, frame: Bytes) -> bool {
        self.peers.get().is_some_and(|peers| peers.send(to, Channel::Bulk, frame))
    }

    /// Writes what is queued, and closes the connections.
    pub async fn shutdown(&self) {
        if let Some(peers) = self.peers.get() {
            peers.shutdown().await;
        }
    }

    /// This node has learned which cluster its data belong to, and that cluster's version.
    pub fn set_cluster(&self, identity: Identity, version: u16) {
        *self.cluster.lock() = Some((identity, version));
        if let Some(peers) = self.peers.get() {
            peers.set_identity(identity.0);
            peers.versions().set_cluster_version(version);
        }
    }

    /// Why that node and this one do not talk, if one of them refuses.
    pub fn refusal(&self, node: NodeId) -> Option<String> {
        self.peers.get()?.refusal(node)
    }

    /// Whether that node and this one reach each other.
    pub fn stand(&self, node: NodeId) -> bool {
        let status = self.peers.get().map(|peers| peers.status(node)).unwrap_or_default();
        status.sending && status.receiving
    }
}
