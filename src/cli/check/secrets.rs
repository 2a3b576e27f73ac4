//! Checks a node's passwords, users and certificates with the code that reads them at its start.

use super::Finding;
use crate::cli::one_line;
use crate::config::{AuthConfig, Config, NodeConfig, PasswordSource};
use crate::net::host_of;
use crate::net::tls::PemFile;
use crate::node::backup::format_time;
use crate::server::tls::NodeTls;
use crate::server::users::read_seed;

/// Reads the sources that `[auth]` names.
pub fn users(auth: &AuthConfig) -> Option<Finding> {
    let looks_like_variable =
        matches!(&auth.password, Some(PasswordSource::Inline(it)) if it.expose().starts_with("${"));
    auth.is_set().then(|| match read_seed(auth) {
        Err(why) => Finding::Error(format!("{why}; a node does not start until it can read [auth]")),
        Ok(_) if looks_like_variable => Finding::Warning(
            "the password begins with ${, but is taken literally; name a variable with password_env"
                .to_owned(),
        ),
        Ok(_) => Finding::Ok("the sources of [auth] are readable and valid".to_owned()),
    })
}

/// Loads the certificates, keys and authorities of `node`.
pub fn certificates(config: &Config, node: &NodeConfig) -> Vec<Finding> {
    let tls = match NodeTls::start(config, node) {
        Ok(tls) => tls,
        Err(error) => return vec![Finding::Error(one_line(&error))],
    };
    let info = tls.info();
    let mut findings = Vec::new();
    for (whom, is_on, port) in [
        ("clients", tls.clients.is_some(), info.client_port),
        ("peers", tls.peers.is_some(), info.peer_port),
    ] {
        let until = format_time(port.expires_s.saturating_mul(1000));
        let day = until.split('T').next().unwrap_or_default();
        let valid = || Finding::Ok(format!("the certificate for {whom} is valid until {day}"));
        findings.extend(is_on.then(|| port.warning.map_or_else(valid, Finding::Warning)));
    }
    if tls.clients.is_some() {
        let host = host_of(node.advertised()).to_owned();
        let checked =
            PemFile::read(&node.tls.for_clients.cert).and_then(|file| file.check(&[host]));
        findings.extend(checked.err().map(|error| {
            Finding::Warning(format!("{error}; issue another, as `arakoon tls init --renew` does"))
        }));
    }
    findings
}
