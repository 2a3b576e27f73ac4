//! How a test client gets access to a node: with or without TLS, a certificate and a password.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::{ClientConfig, RootCertStore};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};

/// The credentials of a test client. The default is plain TCP without a login.
#[derive(Clone, Debug, Default)]
pub struct Access {
    /// The authorities to trust. `None` connects without TLS. The file is read for each connection.
    pub ca: Option<PathBuf>,
    /// The files of the client's certificate and of its key.
    pub certificate: Option<(PathBuf, PathBuf)>,
    /// The user and the password that are sent with AUTH.
    pub login: Option<(String, String)>,
}

impl Access {
    /// Returns access by TLS to servers whose certificates `ca` has issued.
    pub fn tls(ca: &Path) -> Access {
        Access { ca: Some(ca.to_owned()), ..Access::default() }
    }

    /// Returns this access with a client certificate.
    pub fn with_certificate(&self, cert: &Path, key: &Path) -> Access {
        Access { certificate: Some((cert.to_owned(), key.to_owned())), ..self.clone() }
    }

    /// Returns this access with a login.
    pub fn with_login(&self, user: &str, password: &str) -> Access {
        Access { login: Some((user.to_owned(), password.to_owned())), ..self.clone() }
    }

    /// Returns the options that give redis-cli this access.
    pub fn redis_cli_options(&self) -> Vec<String> {
        let text = |path: &Path| path.display().to_string();
        let mut options = Vec::new();
        if let Some(ca) = &self.ca {
            options.extend(["--tls".into(), "--cacert".into(), text(ca)]);
        }
        if let Some((cert, key)) = &self.certificate {
            options.extend(["--cert".into(), text(cert), "--key".into(), text(key)]);
        }
        if let Some((user, password)) = &self.login {
            let words = ["--no-auth-warning", "--user", user, "--pass", password];
            options.extend(words.map(str::to_owned));
        }
        options
    }

    /// Reads the files, and returns the settings for rustls, or `None` without TLS.
    #[expect(deprecated, reason = "the tests use the same provider as the program")]
    pub fn tls_config(&self) -> Option<Arc<ClientConfig>> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(certificates(self.ca.as_ref()?));
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let builder = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .expect("ring supports the default versions")
            .with_root_certificates(roots);
        Some(Arc::new(match &self.certificate {
            None => builder.with_no_client_auth(),
            Some((cert, key)) => {
                let key = PrivateKeyDer::from_pem_file(key).expect("read the key");
                builder.with_client_auth_cert(certificates(cert), key).expect("a matching key")
            }
        }))
    }
}

fn certificates(file: &Path) -> Vec<CertificateDer<'static>> {
    let read: Result<_, _> = CertificateDer::pem_file_iter(file).and_then(Iterator::collect);
    read.unwrap_or_else(|error| panic!("cannot read {}: {error}", file.display()))
}
