//! Which cluster a node's data belong to, as nodes tell each other when they connect.

use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use super::config::PeersConfig;
use super::versions::PeerVersions;
use crate::paxos::{Incarnation, Membership, NodeId};

/// Connections between nodes that did not know their cluster when they met are made anew so long after
/// they have learned of it.
const GREETS_ANEW_AFTER: Duration = Duration::from_secs(10);

/// What a node says of its cluster. Nodes of cluster version 0 say nothing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Greeting {
    /// What it understands of the log, `keyspace::CLUSTER_VERSION`.
    pub version: u16,
    /// Which cluster, by the identity made at its founding; `None`: it has not heard yet.
    pub identity: Option<u128>,
    /// The nodes' names, by seat.
    pub members: Vec<String>,
}

/// Returns the highest cluster version that the sender of a greeting supports. Nodes of version 0 send none.
pub(super) fn version_of(greeting: Option<&Greeting>) -> u16 {
    greeting.map_or(0, |greeting| greeting.version)
}

/// What this node knows of the others beside their messages.
#[derive(Debug)]
pub(super) struct Acquaintance {
    identity: watch::Sender<Option<u128>>,
    seats: Vec<Seat>,
    pub(super) versions: PeerVersions,
}

#[derive(Debug, Default)]
struct Seat {
    newest_life: Mutex<Incarnation>,
    /// Why this node and that one do not talk.
    refusal: Mutex<Option<String>>,
}

impl Acquaintance {
    pub(super) fn new(config: &PeersConfig) -> Acquaintance {
        Acquaintance {
            identity: watch::Sender::new(config.identity),
            seats: config.membership.ids().map(|_| Seat::default()).collect(),
            versions: PeerVersions::new(config.membership.count()),
        }
    }

    pub(super) fn identity(&self) -> Option<u128> {
        *self.identity.borrow()
    }

    pub(super) fn set_identity(&self, identity: u128) {
        self.identity.send_if_modified(|known| known.replace(identity) != Some(identity));
    }

    /// Returns when a connection is to be made anew, because this node has learned of its cluster since it
    /// greeted with `ours` and heard `theirs`: the other node may belong to another one.
    pub(super) async fn must_greet_anew(&self, ours: Option<u128>, theirs: Option<u128>) {
        let mut identity = self.identity.subscribe();
        // The sender is in `self`.
        let known = identity.wait_for(|known| *known != ours).await.map_or(ours, |known| *known);
        match theirs {
            Some(_) if theirs == known => std::future::pending().await,
            Some(_) => {}
            // Most likely both have just founded it, and have better things to do.
            None => tokio::time::sleep(GREETS_ANEW_AFTER).await,
        }
    }

    /// What this node says.
    pub(super) fn greeting(&self, config: &PeersConfig) -> Greeting {
        Greeting {
            version: config.version,
            identity: self.identity(),
            members: config.membership.names(),
        }
    }

    /// Returns the newest life that was heard of that seat, this one included.
    pub(super) fn note_life(&self, from: NodeId, life: Incarnation) -> Incarnation {
        let Some(seat) = self.seat(from) else { return life };
        let mut newest = seat.newest_life.lock();
        *newest = newest.max(life);
        *newest
    }

    pub(super) fn refusal(&self, node: NodeId) -> Option<String> {
        self.seat(node)?.refusal.lock().clone()
    }

    pub(super) fn set_refusal(&self, node: NodeId, reason: Option<String>) {
        if let Some(seat) = self.seat(node) {
            *seat.refusal.lock() = reason;
        }
    }

    fn seat(&self, node: NodeId) -> Option<&Seat> {
        self.seats.get(usize::from(node.0))
    }
}

/// Why two nodes do not belong together, if so. `theirs` comes from the node `name`.
pub(super) fn reason_to_part(
    name: &str,
    theirs: &Greeting,
    membership: &Membership,
    identity: Option<u128>,
) -> Option<String> {
    let here = &membership.own().name;
    if let (Some(theirs), Some(ours)) = (theirs.identity, identity)
        && theirs != ours
    {
        return Some(format!(
            "the data of {name} are of another cluster than those of {here}, though both have the id \
             {:?}: one was founded as {theirs:032x}, the other as {ours:032x}; the directory of one of \
             them belongs elsewhere",
            membership.cluster_name()
        ));
    }
    let ours = membership.names();
    (theirs.members != ours).then(|| {
        let theirs = theirs.members.join(", ");
        format!("{name} counts the nodes {theirs}; {here} counts {}", ours.join(", "))
    })
}
