//! The `[tls]` table.
//!
//! Every file has a default name in one directory, which is where `arakoon tls init` writes it.

use std::path::{Path, PathBuf};

/// The directory of the TLS files, relative to the config file, unless `dir` is set.
pub const TLS_DIR_DEFAULT: &str = "tls";

/// The `[tls]` table. Without that table, all modes are off.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsConfig {
    /// Whether clients may or must use TLS.
    pub clients: ClientTlsMode,
    /// Whether the connections between nodes use TLS.
    pub peers: PeerTlsMode,
    /// Whether clients may or must present a certificate.
    pub client_certificates: ClientCertificates,
    /// Whether a client's certificate logs it in as the user with its common name.
    pub certificate_users: bool,
    /// The directory that holds the files whose paths are not set.
    pub dir: TlsDirectory,
    /// The authorities of the certificates that nodes present to clients. `None` stands for those
    /// of the operating system, and is the default if `cert` is set.
    pub ca: Option<PathBuf>,
    /// The authorities of the certificates that clients present.
    pub client_ca: PathBuf,
    /// The authorities of the certificates that nodes present to each other.
    pub peer_ca: PathBuf,
}

/// The TLS settings that differ between nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeTlsConfig {
    /// The name that the node's peer certificate must carry: `tls_name`, or else the node's name.
    pub name: String,
    /// The certificate that the node presents to clients.
    pub for_clients: KeyPairFiles,
    /// The certificate that the node presents to other nodes.
    pub for_peers: KeyPairFiles,
}

/// The files of a certificate and its private key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyPairFiles {
    /// The certificate, followed by its intermediate certificates.
    pub cert: PathBuf,
    /// The private key.
    pub key: PathBuf,
}

/// A directory of TLS files with their default names. Each kind of file has its own prefix, so no
/// node or user name can collide with another file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsDirectory(pub PathBuf);

impl TlsDirectory {
    /// Returns the authority that clients trust, and that issues their certificates.
    pub fn authority(&self) -> KeyPairFiles {
        self.files("ca")
    }

    /// Returns the authority that issues the certificates with which nodes identify each other.
    pub fn peer_authority(&self) -> KeyPairFiles {
        self.files("ca-peer")
    }

    /// Returns the certificate that a node presents to clients.
    pub fn node(&self, name: &str) -> KeyPairFiles {
        self.files(&format!("node-{name}"))
    }

    /// Returns the certificate that a node presents to other nodes.
    pub fn peer(&self, name: &str) -> KeyPairFiles {
        self.files(&format!("peer-{name}"))
    }

    /// Returns the client certificate of a user. `name` must be safe as part of a file name.
    pub fn user(&self, name: &str) -> KeyPairFiles {
        self.files(&format!("user-{name}"))
    }

    fn files(&self, stem: &str) -> KeyPairFiles {
        let file = |extension: &str| self.0.join(format!("{stem}.{extension}"));
        KeyPairFiles { cert: file("crt"), key: file("key") }
    }
}

impl TlsConfig {
    /// Returns the settings without TLS, and with the default files in `dir`.
    pub fn off(dir: &Path) -> TlsConfig {
        let dir = TlsDirectory(dir.to_owned());
        TlsConfig {
            clients: ClientTlsMode::Off,
            peers: PeerTlsMode::Off,
            client_certificates: ClientCertificates::Off,
            certificate_users: true,
            ca: Some(dir.authority().cert),
            client_ca: dir.authority().cert,
            peer_ca: dir.peer_authority().cert,
            dir,
        }
    }

    /// Returns whether a client's certificate logs it in as a user.
    pub fn has_certificate_logins(&self) -> bool {
        self.clients != ClientTlsMode::Off
            && self.client_certificates != ClientCertificates::Off
            && self.certificate_users
    }

    /// Returns a warning if `client_certificates` promises more than `clients` enforces.
    pub(super) fn warning(&self) -> Option<String> {
        let text = match (self.client_certificates, self.clients) {
            (ClientCertificates::Off, _) => return None,
            (_, ClientTlsMode::Off) => "client_certificates has no effect while clients = \"off\"",
            (ClientCertificates::Required, ClientTlsMode::Accept) => {
                "clients without TLS need no certificate; write clients = \"require\" once all \
                 of them use TLS"
            }
            _ => return None,
        };
        Some(format!("in [tls], {text}"))
    }
}

impl NodeTlsConfig {
    /// Returns the default settings of the node `name`.
    pub fn in_directory(dir: &TlsDirectory, name: &str) -> NodeTlsConfig {
        NodeTlsConfig {
            name: name.to_owned(),
            for_clients: dir.node(name),
            for_peers: dir.peer(name),
        }
    }
}

/// A setting whose value is one of a few words.
pub trait Choice: Copy + PartialEq + 'static {
    /// Each value with the word for it in the config file and in INFO.
    const WORDS: &[(Self, &str)];

    /// Returns the word for this value.
    fn name(self) -> &'static str {
        Self::WORDS.iter().find(|(value, _)| *value == self).map_or("", |(_, word)| word)
    }

    /// Returns the value that `word` stands for.
    fn parse(word: &str) -> Option<Self> {
        Self::WORDS.iter().find(|(_, known)| *known == word).map(|(value, _)| *value)
    }
}

/// Whether clients may or must use TLS.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ClientTlsMode {
    /// Only plain TCP is served.
    #[default]
    Off,
    /// Both TLS and plain TCP are served.
    Accept,
    /// Only TLS is served.
    Require,
}

impl Choice for ClientTlsMode {
    const WORDS: &[(Self, &str)] =
        &[(Self::Off, "off"), (Self::Accept, "accept"), (Self::Require, "require")];
}

/// Whether the connections between nodes use TLS. Nodes in neighbouring modes can connect to each
/// other, so a running cluster moves one step with each rolling restart.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum PeerTlsMode {
    /// The node dials and accepts only plain TCP.
    #[default]
    Off,
    /// The node dials plain TCP, and accepts both.
    Accept,
    /// The node dials TLS, and accepts both.
    Dial,
    /// The node dials and accepts only TLS.
    Require,
}

impl Choice for PeerTlsMode {
    const WORDS: &[(Self, &str)] = &[
        (Self::Off, "off"),
        (Self::Accept, "accept"),
        (Self::Dial, "dial"),
        (Self::Require, "require"),
    ];
}

/// Whether TLS clients may or must present a certificate.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ClientCertificates {
    /// Clients are not asked for a certificate.
    #[default]
    Off,
    /// A client needs no certificate, but one that it presents must be valid.
    Optional,
    /// Every TLS client must present a valid certificate.
    Required,
}

impl Choice for ClientCertificates {
    const WORDS: &[(Self, &str)] =
        &[(Self::Off, "off"), (Self::Optional, "optional"), (Self::Required, "required")];
}
