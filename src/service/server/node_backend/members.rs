//! The checks of a change of members that need this node's addresses.

use std::net::{IpAddr, TcpListener};

use super::NodeBackend;
use crate::config::is_unspecified;
use crate::net::host_of;
use crate::node::{ChangeError, MemberRequest, ReplySlot};
use crate::paxos::{MemberChange, Membership};

/// A standalone node listens for peers on its client port plus this offset, as in `arakoon dev`.
const PEER_PORT_OFFSET: u16 = 500;

impl NodeBackend {
    /// Passes a change to the consensus loop, unless a new member could not reach the others.
    pub(super) fn request_change(
        &self,
        change: MemberChange,
        reply: ReplySlot<Result<(), ChangeError>>,
    ) {
        match self.own_peer_address(&self.membership(), &change) {
            Ok(own_peer_address) => {
                self.handle.change_members(MemberRequest { change, own_peer_address, reply })
            }
            Err(reason) => reply.set(Err(ChangeError::Invalid(reason))),
        }
    }

    /// Returns the peer address that this node gets with `change`, if it is standalone so far.
    fn own_peer_address(
        &self,
        membership: &Membership,
        change: &MemberChange,
    ) -> Result<Option<String>, String> {
        let (MemberChange::Add(new) | MemberChange::Replace { new, .. }) = change else {
            return Ok(None);
        };
        let own = membership.own();
        let advice = format!(
            "start it with a --bind that other machines can reach, and if that is 0.0.0.0, run `arakoon member update {} --client HOST:PORT --peer HOST:PORT`",
            own.name
        );
        if self.services.peers.is_set() || self.handle.serves(u64::MAX).is_err() {
            return Ok(None);
        }
        let default = || {
            let (host, port) = own.client_address.rsplit_once(':')?;
            Some(format!("{host}:{}", port.parse::<u16>().ok()?.checked_add(PEER_PORT_OFFSET)?))
        };
        let address = Some(own.peer_address.clone()).filter(|it| !it.is_empty()).or_else(default);
        let address =
            address.filter(|it| !is_unspecified(it) && !is_unspecified(&own.client_address));
        let address = address
            .ok_or_else(|| format!("{} has no address for other nodes; {advice}", own.name))?;
        if is_loopback(&address) && !is_loopback(&new.peer_address) {
            return Err(format!("{} cannot reach {} at {address}; {advice}", new.name, own.name));
        }
        // A host name is not checked, because resolving it could block this thread.
        let bound = address.parse::<std::net::SocketAddr>().ok().map(TcpListener::bind).transpose();
        bound.map_err(|error| {
            format!(
                "{0} cannot listen for other nodes on {address}: {error}; choose another address with `arakoon member update {0} --peer HOST:PORT`",
                own.name
            )
        })?;
        Ok(Some(address))
    }
}

fn is_loopback(address: &str) -> bool {
    let host = host_of(address);
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|ip| ip.to_canonical().is_loopback())
}
