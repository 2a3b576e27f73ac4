//! The addresses of clients that share a connection.
//!
//! CLIENT KILL selects a client by its address, so each needs its own. An alias has the connection's host,
//! and a port below those that Linux gives to outgoing connections.

use std::collections::HashSet;
use std::net::SocketAddr;

const PORT_MAX: u16 = 32_767;

#[derive(Debug, Default)]
pub(super) struct Aliases {
    used: HashSet<SocketAddr>,
    /// The ports are used in turn, so that an address from CLIENT LIST does not soon name another client.
    last_port: u16,
}

impl Aliases {
    /// Returns an unused address on the host of `connection`, or `connection` itself if there is none.
    pub fn take(&mut self, connection: SocketAddr) -> SocketAddr {
        let mut alias = connection;
        for _ in 0..PORT_MAX {
            self.last_port = self.last_port % PORT_MAX + 1;
            alias.set_port(self.last_port);
            if self.used.insert(alias) {
                return alias;
            }
        }
        connection
    }

    pub fn give_back(&mut self, alias: SocketAddr) {
        self.used.remove(&alias);
    }
}
