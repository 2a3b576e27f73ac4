//! The description of a running server that is copied.

use anyhow::{Context, anyhow, ensure};

use super::server::{PASSWORD_VARIABLE, Server, for_source};
use crate::client::{ClientOptions, ServerUrl};

/// A running server as the input, and how to copy it.
#[derive(Clone, Debug)]
pub struct Source {
    /// A server or any node of a Redis Cluster, as HOST:PORT or as a URL.
    pub server: String,
    /// The credentials and TLS settings for it.
    pub client: ClientOptions,
    /// Whether to keep applying its writes until a signal asks for the cutover.
    pub follow: bool,
    /// How many keys are compared with it at the end.
    pub verify_keys: u64,
    /// Its name for the command PSYNC, if that is renamed.
    pub psync_command: Option<String>,
    /// Whether to copy with SCAN and DUMP instead of replicating.
    pub scan: bool,
}

impl Source {
    /// Returns the server, without connecting to it.
    pub(super) fn seed(&self) -> anyhow::Result<Server> {
        let url = ServerUrl::parse(&self.server).context("--from")?;
        ensure!(url.database == 0, "--from must not name a database, because all are copied");
        let connector = self
            .client
            .for_url_with_variable(&url, PASSWORD_VARIABLE)
            .map_err(|error| anyhow!(for_source(&format!("{error:#}"))))?;
        Ok(Server::new(connector, url.address))
    }
}
