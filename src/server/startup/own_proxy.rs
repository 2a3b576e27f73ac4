//! Starts the proxy that a node's `proxy` key asks for.

use anyhow::Context;

use super::{Host, addresses};
use crate::config::{ClientCertificates, ClientTlsMode};
use crate::directory::ServerOptions;
use crate::net::{ClientTls, ClientTlsOptions};
use crate::proxy::{self, ClientSideTls, Listener, Options, Proxy};
use crate::server::tls;
use crate::status::NodeInfo;

/// The proxy gets one thread for this many processors.
const PROCESSORS_PER_THREAD: usize = 4;

/// Starts the node's proxy, if it has one. Its clients need TLS and certificates exactly if those of the
/// client port do.
pub(super) async fn start(
    options: &ServerOptions,
    host: &Host,
    info: &NodeInfo,
) -> anyhow::Result<Option<Proxy>> {
    let (node, settings) = (options.node(), &options.config.tls);
    let Some(address) = &node.proxy else { return Ok(None) };
    let client_tls = match settings.clients {
        ClientTlsMode::Off => None,
        mode => Some(ClientSideTls {
            endpoint: tls::client_endpoint(settings, node)?,
            is_required: mode == ClientTlsMode::Require,
        }),
    };
    // In the mode `accept`, other nodes may not have been restarted with TLS yet.
    let node_tls = (settings.clients == ClientTlsMode::Require).then(|| {
        let own = (settings.client_certificates == ClientCertificates::Required)
            .then_some(&node.tls.for_clients);
        let (cert, key) = own.map(|files| (files.cert.clone(), files.key.clone())).unzip();
        ClientTls::load(&ClientTlsOptions {
            ca: settings.ca.clone(),
            cert,
            key,
            ..ClientTlsOptions::default()
        })
    });
    let processors = std::thread::available_parallelism().map_or(1, usize::from);
    let options = Options {
        nodes: info.data_addresses(),
        node_tls: node_tls.transpose().context("the proxy cannot use TLS with the nodes")?,
        login: None,
        client_tls,
        timeout: node.proxy_timeout.unwrap_or(proxy::TIMEOUT_DEFAULT),
        // A client takes two descriptors here, and a third while this node is the master.
        clients_max: super::open_files::proxy_clients_allowed(host.limits.clients_max),
        memory_bytes: proxy::MEMORY_DEFAULT
            .min(crate::directory::open::memory_bytes(options) as usize / 8),
        threads: (processors / PROCESSORS_PER_THREAD).max(1),
    };
    let socket = addresses::listen_for_clients(address, options.clients_max).await?;
    let proxy = Proxy::start(options, vec![Listener::Tcp(socket)], None)
        .context("cannot start the proxy")?;
    tracing::info!(address, "the proxy is ready for clients");
    Ok(Some(proxy))
}
