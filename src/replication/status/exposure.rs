//! Tells other machines from this one, and finds the ports that they could use without authentication.

use std::net::{IpAddr, SocketAddr};

use crate::config::{ClientCertificates, ClientTlsMode, PeerTlsMode, TlsConfig};

/// The warning about a client port, for the log and for `arakoon status`.
pub const CLIENT_PORT_WARNING: &str = "other machines are served without a password; set one with \
    CONFIG SET requirepass, or disable the user default (docs/operate/security.md)";
/// The warning about a peer port, for the log and for `arakoon status`.
pub const PEER_PORT_WARNING: &str = "the peer port admits other machines without a certificate; \
    move to peers = \"require\" in [tls] (docs/operate/security.md)";

/// Returns whether a client at `address`, which has `reached` an address of this machine, runs on another one.
/// The system gives a connection to one of its own addresses that address as its source.
pub fn is_other_machine(address: IpAddr, reached: Option<IpAddr>) -> bool {
    let address = address.to_canonical();
    !address.is_loopback() && Some(address) != reached.map(|it| it.to_canonical())
}

/// Which of a node's ports listen beyond loopback and admit anyone.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct UnauthenticatedPorts {
    /// A client needs neither a password nor a certificate.
    pub clients: bool,
    /// A peer needs no certificate.
    pub peers: bool,
}

impl UnauthenticatedPorts {
    /// Judges the addresses that a node is bound to by its TLS settings alone, as if the cluster had
    /// no users. `clients` includes the Sentinel, HTTP and proxy ports. A standalone node has no peer
    /// address.
    pub fn by_config(tls: &TlsConfig, clients: &[SocketAddr], peer: Option<SocketAddr>) -> Self {
        let is_exposed = |address: SocketAddr| !address.ip().to_canonical().is_loopback();
        let needs_certificate = tls.clients == ClientTlsMode::Require
            && tls.client_certificates == ClientCertificates::Required;
        UnauthenticatedPorts {
            clients: clients.iter().copied().any(is_exposed) && !needs_certificate,
            peers: peer.is_some_and(is_exposed) && tls.peers != PeerTlsMode::Require,
        }
    }

    /// Returns whether either port admits anyone.
    pub fn any(self) -> bool {
        self.clients || self.peers
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loopback_and_required_certificates_protect_a_port() {
        let judge = |tls: &TlsConfig, address: &str| {
            let address = address.parse().expect("an address");
            let ports = UnauthenticatedPorts::by_config(tls, &[address], Some(address));
            (ports.clients, ports.peers)
        };
        let mut tls = TlsConfig::off("tls".as_ref());
        for loopback in ["127.0.0.2:1", "[::1]:1", "[::ffff:127.0.0.1]:1"] {
            assert_eq!(judge(&tls, loopback), (false, false), "{loopback}");
        }
        (tls.clients, tls.peers) = (ClientTlsMode::Accept, PeerTlsMode::Dial);
        tls.client_certificates = ClientCertificates::Required;
        assert_eq!(judge(&tls, "[::]:1"), (true, true));
        (tls.clients, tls.peers) = (ClientTlsMode::Require, PeerTlsMode::Require);
        assert_eq!(judge(&tls, "0.0.0.0:1"), (false, false));
        tls.client_certificates = ClientCertificates::Optional;
        assert_eq!(judge(&tls, "0.0.0.0:1"), (true, false));
    }
}
