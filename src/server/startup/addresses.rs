//! Addresses to listen on that may not be there yet: while a machine boots or a container joins its
//! network, its own name does not resolve, or its address is not set.

use std::io::{self, ErrorKind};
use std::time::{Duration, Instant};

use anyhow::Context;
use tokio::net::{TcpListener, lookup_host};

/// How long a node waits for an address of its own.
const THERE_WITHIN: Duration = Duration::from_secs(30);
const TRY_EVERY: Duration = Duration::from_millis(250);

/// Listens on `host:port` for `whom`, once this machine has that address.
pub async fn listen(address: &str, whom: &str) -> anyhow::Result<TcpListener> {
    listen_within(address, whom, THERE_WITHIN).await
}

/// Listens for clients, with an accept backlog that holds all of them.
///
/// After a failover all clients connect to the new master at once. The default backlog of 128 would drop most of them,
/// and they would retry only after a second. The kernel caps the backlog at `somaxconn`.
pub async fn listen_for_clients(
    address: &str,
    clients_max: usize,
) -> anyhow::Result<std::net::TcpListener> {
    let context = || format!("cannot listen for clients on {address}");
    let listener = listen(address, "clients").await?.into_std().with_context(context)?;
    let backlog = i32::try_from(clients_max).unwrap_or(i32::MAX);
    rustix::net::listen(&listener, backlog).with_context(context)?;
    Ok(listener)
}

async fn listen_within(address: &str, whom: &str, within: Duration) -> anyhow::Result<TcpListener> {
    let deadline = Instant::now() + within;
    let mut told = false;
    loop {
        let error = match try_to_listen(address).await {
            Ok(listener) => return Ok(listener),
            Err(Failure::NotThere(error)) if Instant::now() < deadline => error,
            Err(Failure::NotThere(error)) => {
                let within = humantime::format_duration(within);
                return Err(error).with_context(|| {
                    format!(
                        "cannot listen for {whom} on {address}, which is not there after {within}"
                    )
                });
            }
            Err(Failure::Other(error)) => {
                return Err(error)
                    .with_context(|| format!("cannot listen for {whom} on {address}"));
            }
        };
        if !told {
            tracing::warn!(%error, "waits until it can listen for {whom} on {address}");
            told = true;
        }
        tokio::time::sleep(TRY_EVERY).await;
    }
}

enum Failure {
    /// The name has no address, or this machine does not have it: that may change.
    NotThere(io::Error),
    Other(io::Error),
}

async fn try_to_listen(address: &str) -> Result<TcpListener, Failure> {
    let mut failure = Failure::NotThere(io::Error::other("the name has no address"));
    for resolved in lookup_host(address).await.map_err(Failure::NotThere)? {
        match TcpListener::bind(resolved).await {
            Ok(listener) => return Ok(listener),
            // Of several addresses one may never be there; what is wrong with the others says more.
            Err(error) if error.kind() == ErrorKind::AddrNotAvailable => {
                if let Failure::NotThere(_) = failure {
                    failure = Failure::NotThere(error);
                }
            }
            Err(error) => failure = Failure::Other(error),
        }
    }
    Err(failure)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHORT: Duration = Duration::from_millis(1);

    #[tokio::test]
    async fn an_address_that_never_comes_is_told_with_its_cause() {
        // No machine has the first one (RFC 5737), and the second resolves nowhere (RFC 6761).
        for address in ["192.0.2.1:4000", "n1.invalid:4000"] {
            let error = listen_within(address, "clients", SHORT).await.expect_err("nobody has it");
            let start =
                format!("cannot listen for clients on {address}, which is not there after 1ms: ");
            assert!(format!("{error:#}").starts_with(&start), "{error:#}");
        }
    }

    #[tokio::test]
    async fn nobody_waits_for_a_port_that_is_taken() {
        let taken = listen("127.0.0.1:0", "clients").await.expect("a free port");
        let address = taken.local_addr().expect("it has one").to_string();
        let error = listen(&address, "clients").await.expect_err("it is taken");
        assert!(
            format!("{error:#}").starts_with(&format!("cannot listen for clients on {address}: "))
        );
    }
}
