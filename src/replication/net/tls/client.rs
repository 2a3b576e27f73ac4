//! The client side of TLS for the command line tools and the proxy.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use rustls::client::Resumption;
use rustls::client::danger::ServerCertVerifier;
use rustls::sign::SingleCertAndKey;
use rustls::{ClientConfig, ClientConnection};
use rustls_pki_types::ServerName;

use super::errors::explain;
use super::trust::Trust;
use super::verifiers::{AnyServer, ServerVerifier};
use super::{CredentialError, PemFile, provider};
use crate::net::host_of;

/// How a client verifies servers and identifies itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClientTlsOptions {
    /// The authorities to trust. `None` trusts those of the operating system.
    pub ca: Option<PathBuf>,
    /// The client's certificate, followed by its intermediate certificates.
    pub cert: Option<PathBuf>,
    /// The key of the client's certificate. `None` looks for it in the file `cert`.
    pub key: Option<PathBuf>,
    /// The name that a server's certificate must carry. `None` uses the host that is dialed.
    pub server_name: Option<String>,
    /// Accepts any server certificate, so that the connection is encrypted but not authenticated.
    pub insecure: bool,
}

/// The loaded TLS settings for outgoing connections. Clones are cheap.
#[derive(Clone)]
pub struct ClientTls {
    config: Arc<ClientConfig>,
    options: ClientTlsOptions,
    /// The files as they were just before they were loaded.
    files: Arc<[PemFile]>,
}

impl ClientTlsOptions {
    fn read_files(&self) -> Result<Arc<[PemFile]>, CredentialError> {
        let ca = self.ca.as_ref().filter(|_| !self.insecure);
        ca.into_iter().chain(&self.cert).chain(&self.key).map(|path| PemFile::read(path)).collect()
    }
}

impl std::fmt::Debug for ClientTls {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.options.fmt(f)
    }
}

impl ClientTls {
    /// Reads and checks the files that `options` names.
    pub fn load(options: &ClientTlsOptions) -> Result<ClientTls, CredentialError> {
        let files = options.read_files()?;
        let verifier: Arc<dyn ServerCertVerifier> = match &options.ca {
            _ if options.insecure => Arc::new(AnyServer),
            Some(path) => Arc::new(ServerVerifier(Trust::in_file(&PemFile::read(path)?)?)),
            None => Arc::new(ServerVerifier(Trust::of_system())),
        };
        let builder = ClientConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .expect("ring supports the default TLS versions")
            .dangerous()
            .with_custom_certificate_verifier(verifier);
        let mut config = match (&options.cert, &options.key) {
            (None, None) => builder.with_no_client_auth(),
            (None, Some(key)) => {
                let key = key.display();
                return Err(CredentialError(format!("{key}: the key needs its certificate too")));
            }
            (Some(cert), key) => {
                let file = PemFile::read(cert)?;
                let certified = file.with_key(&PemFile::read(key.as_ref().unwrap_or(cert))?)?;
                file.check(&[])?;
                builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(certified)))
            }
        };
        config.resumption = Resumption::disabled();
        Ok(ClientTls { config: Arc::new(config), options: options.clone(), files })
    }

    /// Loads the files again, and returns `None` if they have not changed.
    pub fn reload(&self) -> Result<Option<ClientTls>, CredentialError> {
        let has_changed = self.options.read_files()? != self.files;
        has_changed.then(|| ClientTls::load(&self.options)).transpose()
    }

    /// Returns the state of a new connection to `host:port`.
    pub(in crate::net) fn connection_to(&self, address: &str) -> io::Result<ClientConnection> {
        connection(
            self.config.clone(),
            self.options.server_name.as_deref().unwrap_or(host_of(address)),
        )
    }
}

/// Returns the state of a new connection to a server whose certificate must carry `name`.
pub(super) fn connection(config: Arc<ClientConfig>, name: &str) -> io::Result<ClientConnection> {
    let name = ServerName::try_from(name.to_owned()).map_err(|_| {
        let text = format!("TLS cannot verify {name:?}, which is not a host name or IP address");
        io::Error::new(io::ErrorKind::InvalidInput, text)
    })?;
    ClientConnection::new(config, name).map_err(|error| explain(&error))
}
