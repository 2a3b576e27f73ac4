//! What the connections need to know.

use std::sync::Arc;

use bytes::Bytes;

use crate::paxos::{Incarnation, Membership, NodeId};

use super::greeting::Greeting;
use super::hello::Channel;

/// Called for each frame, on the task that read it: whoever sent it, its life as said in the hello,
/// and the bytes. While it runs nothing more is read from that connection, so it may block shortly
/// as back-pressure, but it must not wait for another frame.
pub type OnFrame = Arc<dyn Fn(NodeId, Incarnation, Channel, Bytes) + Send + Sync>;

/// Called when a node whose data belong to a cluster says that its seats are in another order than here,
/// where none is known yet.
pub type OnOtherOrder = Arc<dyn Fn(Greeting) + Send + Sync>;

/// Who we are, and who the others are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeersConfig {
    /// The members to connect to. Handshakes from all other nodes are refused.
    pub membership: Arc<Membership>,
    /// What this node understands of the log, see [`super::Greeting`].
    pub version: u16,
    /// Which cluster its data belong to, if it is known at the start.
    pub identity: Option<u128>,
    /// The most bytes that wait or are being written, for each node and channel. A frame is
    /// dropped when it would not fit, unless nothing else waits.
    pub queue_bytes_max: usize,
}
