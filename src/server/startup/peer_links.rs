//! Connects a node to its peers, and routes the messages that arrive from them.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use tokio::sync::Notify;

use super::{ClusterIdentity, ServerOptions, addresses};
use crate::keyspace::{CLUSTER_VERSION, Identity};
use crate::node::{Inbox, Input, NodeMessage, PeerOutbox};
use crate::paxos::{Incarnation, Membership};
use crate::peers::{
    ClusterDescription, OnFrame, OnMemberOrderMismatch, PeerTls, Peers, PeersConfig,
};
use crate::server::{Shared, events};

/// The most bytes that may be queued for one peer.
const PEER_QUEUE_BYTES: usize = 64 << 20;

/// A signal that the node must restart. It is set when a handshake shows that the cluster's order
/// of members differs from this node's.
#[derive(Default)]
pub(super) struct MemberOrderChanged {
    is_set: AtomicBool,
    notify: Notify,
}

impl MemberOrderChanged {
    fn set(&self) {
        self.is_set.store(true, Ordering::SeqCst);
        self.notify.notify_one();
    }

    pub(super) fn is_set(&self) -> bool {
        self.is_set.load(Ordering::SeqCst)
    }

    pub(super) async fn wait(&self) {
        self.notify.notified().await;
    }
}

pub(super) fn config(
    membership: Arc<Membership>,
    identity: Option<Identity>,
    tls: Option<Arc<PeerTls>>,
) -> PeersConfig {
    PeersConfig {
        membership,
        version: CLUSTER_VERSION,
        identity: identity.map(|identity| identity.0),
        queue_bytes_max: PEER_QUEUE_BYTES,
        tls,
    }
}

/// Starts listening for peers and connecting to them. Must be called on the consensus thread.
pub(super) async fn start(
    config: PeersConfig,
    incarnation: Incarnation,
    on_frame: OnFrame,
    on_order_mismatch: OnMemberOrderMismatch,
) -> anyhow::Result<Peers> {
    let address = &config.membership.own().peer_address;
    let listener = addresses::listen(address, "the other nodes").await?;
    Ok(Peers::start(config, listener, incarnation, on_frame, on_order_mismatch))
}

/// Returns the handler for a handshake in which the peer lists the members in a different order.
/// The handler stores the peer's order and requests a restart.
pub(super) fn order_handler(
    options: &ServerOptions,
    member_order: Arc<MemberOrderChanged>,
) -> OnMemberOrderMismatch {
    let directory = options.node().dir.clone();
    Arc::new(move |description: ClusterDescription| {
        let Some(identity) = description.identity.map(Identity) else { return };
        match (ClusterIdentity { identity, members: description.members }).write(&directory) {
            Ok(()) => member_order.set(),
            Err(error) => {
                tracing::error!(%error, "cannot write the file `cluster` in the data directory; check the disk")
            }
        }
    })
}

/// Returns the handler for frames from peers. Pub/sub messages go to the relay thread, which
/// delivers them to subscribers. All other messages go to the consensus loop.
pub(super) fn frame_handler(inbox: Arc<Inbox>, shared: Arc<Shared>) -> OnFrame {
    Arc::new(move |from, incarnation, _channel, frame: Bytes| match NodeMessage::decode(&frame) {
        Some(message) if message.is_for_subscribers() => {
            let receiver = shared.clone();
            let deliver = move || receiver.pubsub.hear(from, message);
            shared.relay.run_for_message(frame.len(), deliver);
        }
        Some(NodeMessage::HasUsers) => {
            let receiver = shared.clone();
            shared.relay.run_for_message(frame.len(), move || events::expect_users(&receiver));
        }
        Some(message) => inbox.push(Input::Message { from, incarnation, message }),
        None => {
            tracing::warn!(%from, bytes = frame.len(), "dropped a peer message that cannot be decoded; check which release that peer runs")
        }
    })
}

/// Lets PUBLISH reach the subscribers of the other nodes.
pub(super) fn connect_publishing(
    membership: &Membership,
    shared: &Shared,
    peers: &Arc<PeerOutbox>,
) {
    let peers = peers.clone();
    let send = move |to, frame| peers.send_to_subscribers(to, frame);
    shared.pubsub.connect(membership.other_ids().collect(), Box::new(send));
}
