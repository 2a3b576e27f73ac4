//! Connects a node to the others of its config file.

use std::sync::Arc;

use bytes::Bytes;

use super::addresses;
use crate::config::Config;
use crate::keyspace::{CLUSTER_VERSION, Identity};
use crate::node::{Inbox, Input, NodeMessage};
use crate::paxos::{Incarnation, NodeId};
use crate::peers::{OnOtherOrder, Peers, PeersConfig};
use crate::server::Shared;

/// Bytes that may wait for one other node.
const PEER_QUEUE_BYTES: usize = 64 << 20;

pub(super) async fn listen_to_peers(
    config: Config,
    seat: NodeId,
    incarnation: Incarnation,
    identity: Option<Identity>,
    inbox: Arc<Inbox>,
    shared: Arc<Shared>,
    on_other_order: OnOtherOrder,
) -> anyhow::Result<Peers> {
    let address = &config.node(seat).peer;
    let listener = addresses::listen(address, "the other nodes").await?;
    let peers = PeersConfig {
        membership: Arc::new(config.membership(seat)),
        version: CLUSTER_VERSION,
        identity: identity.map(|identity| identity.0),
        queue_bytes_max: PEER_QUEUE_BYTES,
    };
    let on_frame =
        move |from, incarnation, _channel, frame: Bytes| match NodeMessage::decode(&frame) {
            Some(message) if message.is_for_subscribers() => {
                let hearer = shared.clone();
                let hear = move || hearer.publishing.hear(from, message);
                shared.relay.run_for_message(frame.len(), hear);
            }
            Some(message) => inbox.push(Input::Message { from, incarnation, message }),
            None => tracing::warn!(%from, bytes = frame.len(), "dropped what is no message"),
        };
    Ok(Peers::start(peers, listener, incarnation, Arc::new(on_frame), on_other_order))
}
