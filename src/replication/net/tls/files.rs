//! Reads certificates and keys from PEM files, and names the cause if a file is unusable.

use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::Error;
use rustls::sign::CertifiedKey;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, UnixTime};

use super::certificate::check_dates;
use super::{RemoteCertificate, errors, provider};

/// The largest file that is read. A bundle of all public authorities has about 250 KiB.
const FILE_BYTES_MAX: u64 = 4 << 20;

/// Why certificates or keys cannot be used. The text begins with the path of the file, if one is at
/// fault.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct CredentialError(pub(super) String);

/// The contents of a PEM file at one moment.
#[derive(Clone, PartialEq, Eq)]
pub struct PemFile {
    path: PathBuf,
    bytes: Vec<u8>,
}

impl PemFile {
    /// Reads a regular file. Anything else, such as a pipe, could block and cannot be read twice.
    pub fn read(path: &Path) -> Result<PemFile, CredentialError> {
        let mut file = PemFile { path: path.to_owned(), bytes: Vec::new() };
        let unreadable = |error| file.error(format!("cannot be read: {error}"));
        let metadata = std::fs::metadata(path).map_err(unreadable)?;
        if !metadata.is_file() {
            return Err(file.error("is not a regular file; name a PEM file"));
        }
        if metadata.len() > FILE_BYTES_MAX {
            return Err(file.error("is larger than 4 MiB; name a PEM file"));
        }
        file.bytes = std::fs::read(path).map_err(unreadable)?;
        Ok(file)
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    pub(super) fn error(&self, cause: impl Display) -> CredentialError {
        CredentialError(format!("{}: {cause}", self.path.display()))
    }

    /// Returns the certificates in the order of the file. There is at least one.
    pub fn certificates(&self) -> Result<Vec<CertificateDer<'static>>, CredentialError> {
        let text = self.text("openssl x509 -inform der")?;
        let certificates: Result<Vec<_>, _> =
            CertificateDer::pem_slice_iter(text.as_bytes()).collect();
        match certificates {
            Ok(certificates) if !certificates.is_empty() => Ok(certificates),
            Ok(_) if text.contains("PRIVATE KEY-----") => {
                Err(self.error("holds a private key, but a certificate is expected"))
            }
            Ok(_) if text.contains("CERTIFICATE REQUEST-----") => {
                Err(self.error("holds a signing request; use the certificate issued for it"))
            }
            Ok(_) => Err(self.error("has no line -----BEGIN CERTIFICATE-----")),
            Err(_) => Err(self.damaged()),
        }
    }

    /// Returns the first private key, which may be in the format PKCS#1, PKCS#8 or SEC1.
    pub fn private_key(&self) -> Result<PrivateKeyDer<'static>, CredentialError> {
        let text = self.text("openssl pkey -inform der")?;
        if text.contains("BEGIN ENCRYPTED PRIVATE KEY") || text.contains("Proc-Type: 4,ENCRYPTED") {
            return Err(self.error(
                "the key is encrypted; remove its passphrase with `openssl pkey -in OLD -out NEW`",
            ));
        }
        match PrivateKeyDer::pem_slice_iter(text.as_bytes()).next() {
            Some(key) => key.map_err(|_| self.damaged()),
            None if text.contains("BEGIN CERTIFICATE") => {
                Err(self.error("holds a certificate, but a private key is expected"))
            }
            None => Err(self.error("holds no private key in the format PKCS#1, PKCS#8 or SEC1")),
        }
    }

    /// Checks that the first certificate is valid now, and for each of `hosts`.
    pub fn check(&self, hosts: &[String]) -> Result<(), CredentialError> {
        let first = &self.certificates()?[0];
        check_dates(first, UnixTime::now())
            .map_err(|problem| errors::certificate_problem(&problem))
            .and_then(|()| hosts.iter().try_for_each(|it| RemoteCertificate(first).check_name(it)))
            .map_err(|problem| self.error(format!("the certificate {problem}")))
    }

    /// Returns the file's certificate chain together with `key`, which must belong to the first
    /// certificate.
    pub(super) fn with_key(&self, key: &PemFile) -> Result<Arc<CertifiedKey>, CredentialError> {
        let chain = self.certificates()?;
        let signer =
            provider().key_provider.load_private_key(key.private_key()?).map_err(|_| {
                key.error(
                "the key is damaged or of an unsupported kind; use ECDSA P-256 or P-384, Ed25519, \
                 or RSA with 2048 to 4096 bits",
            )
            })?;
        let certified = CertifiedKey::new(chain, signer);
        match certified.keys_match() {
            Ok(()) => Ok(Arc::new(certified)),
            Err(Error::InvalidCertificate(problem)) => {
                Err(self
                    .error(format!("the certificate {}", errors::certificate_problem(&problem))))
            }
            Err(_) => Err(key.error(format!(
                "the key does not belong to the first certificate in {}",
                self.path.display()
            ))),
        }
    }

    /// Returns the text without what editors and `cat` add: byte-order marks, the zero bytes of
    /// UTF-16, blanks around lines, and two sections on one line. `converter` is the command that
    /// turns a DER file of the expected kind into PEM.
    fn text(&self, converter: &str) -> Result<String, CredentialError> {
        let is_text = |byte: &&u8| byte.is_ascii() && **byte != 0;
        let ascii: String = self.bytes.iter().filter(is_text).map(|it| char::from(*it)).collect();
        if ascii.trim().is_empty() {
            return Err(self.error("is empty"));
        }
        // Every DER certificate or key begins with the tag of an ASN.1 sequence.
        if self.bytes.starts_with(&[0x30]) && !ascii.contains("-----BEGIN ") {
            return Err(self.error(format!(
                "is in a binary format such as DER; convert it to PEM with `{converter} -in OLD \
                 -out NEW`"
            )));
        }
        let ascii = ascii.replace("----------BEGIN ", "-----\n-----BEGIN ");
        let lines = ascii.split(['\r', '\n']).map(str::trim).filter(|line| !line.is_empty());
        Ok(lines.flat_map(|line| [line, "\n"]).collect())
    }

    fn damaged(&self) -> CredentialError {
        self.error("has a PEM section that is damaged or cut off; copy the file again")
    }
}
