//! Verifies the other side's certificate against trusted certificates, or *anchors*.
//!
//! rustls takes only the name, the key and the name constraints of an anchor. This module checks
//! the rest, as OpenSSL does: the dates, whether it is an authority, its path length and its
//! extended key usage. An anchor that is no authority vouches only for itself.

use std::sync::Arc;

use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::{CertificateError, Error, OtherError, RootCertStore};
use rustls_pki_types::{CertificateDer, UnixTime};
use x509_parser::prelude::X509Version;

use super::certificate::{Validity, check_dates, format_time, parse};
use super::{CredentialError, PemFile, provider};

/// The trusted certificates of a file, or of the operating system.
#[derive(Debug)]
pub(super) struct Trust(Vec<Anchor>);

/// The side that presents a certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Side {
    Client,
    Server,
}

/// Why an anchor does not vouch for a certificate that it has signed. The text is the rest of a
/// sentence that begins with "the certificate".
#[derive(Debug, thiserror::Error)]
#[error("is signed by {anchor:?}, which {cause}")]
pub(super) struct AnchorProblem {
    anchor: String,
    cause: String,
    is_path_length: bool,
}

/// Returns whether all that is wrong with a certificate is the path length of its anchor.
pub(super) fn exceeds_path_length(error: &Error) -> bool {
    let Error::InvalidCertificate(CertificateError::Other(other)) = error else { return false };
    other.0.downcast_ref::<AnchorProblem>().is_some_and(|problem| problem.is_path_length)
}

#[derive(Debug)]
struct Anchor {
    certificate: CertificateDer<'static>,
    /// Holds this anchor alone, so that a successful verification is known to have used it.
    roots: Arc<RootCertStore>,
    /// The subject, in DER.
    subject: Vec<u8>,
    name: String,
    validity: Validity,
    is_authority: bool,
    /// The most intermediate certificates below it.
    intermediates_max: usize,
    is_for_clients: bool,
    is_for_servers: bool,
}

impl Anchor {
    fn new(certificate: CertificateDer<'static>) -> Option<Anchor> {
        let mut roots = RootCertStore::empty();
        roots.add(certificate.clone()).ok()?;
        let parsed = parse(&certificate)?;
        let constraints = parsed.basic_constraints().ok()?.map(|it| it.value);
        let may_sign = parsed.key_usage().ok()?.map(|it| it.value.key_cert_sign());
        let usage = parsed.extended_key_usage().ok()?.map(|it| it.value);
        // Version 1 has no extensions with which a root could say that it is one.
        let is_old_root = parsed.version() == X509Version::V1
            && parsed.subject().as_raw() == parsed.issuer().as_raw();
        let path_length = constraints.and_then(|it| it.path_len_constraint);
        Some(Anchor {
            certificate: certificate.clone(),
            roots: Arc::new(roots),
            subject: parsed.subject().as_raw().to_vec(),
            name: parsed.subject().to_string(),
            validity: Validity::of(&parsed),
            is_authority: match constraints {
                Some(constraints) => constraints.ca && may_sign != Some(false),
                None => may_sign.unwrap_or(is_old_root),
            },
            intermediates_max: path_length.map_or(usize::MAX, |it| it as usize),
            is_for_clients: usage.is_none_or(|it| it.any || it.client_auth),
            is_for_servers: usage.is_none_or(|it| it.any || it.server_auth),
        })
    }

    fn is_for(&self, side: Side) -> bool {
        if side == Side::Client { self.is_for_clients } else { self.is_for_servers }
    }

    fn verify(
        &self,
        side: Side,
        certificate: &CertificateDer,
        intermediates: &[CertificateDer],
        now: UnixTime,
    ) -> Result<(), Error> {
        self.verify_chain(side, certificate, intermediates, now)?;
        let Validity { from_s, until_s } = self.validity;
        // Certificates are sent in the order of their chain, so any further ones are not needed.
        let allowed = &intermediates[..intermediates.len().min(self.intermediates_max)];
        let mut is_path_length = false;
        let cause = if !self.is_authority && self.certificate != *certificate {
            "is not an authority".to_owned()
        } else if now.as_secs() > until_s {
            format!("expired at {}", format_time(until_s))
        } else if now.as_secs() < from_s {
            format!("is not valid before {}; check the clock", format_time(from_s))
        } else if !self.is_for(side) {
            "has an extended key usage that does not allow this use".to_owned()
        } else if allowed.len() < intermediates.len()
            && self.verify_chain(side, certificate, allowed, now).is_err()
        {
            is_path_length = true;
            format!("allows at most {} intermediate certificates", self.intermediates_max)
        } else {
            return Ok(());
        };
        let problem = AnchorProblem { anchor: self.name.clone(), cause, is_path_length };
        Err(CertificateError::Other(OtherError(Arc::new(problem))).into())
    }

    /// Checks everything below the anchor.
    fn verify_chain(
        &self,
        side: Side,
        certificate: &CertificateDer,
        intermediates: &[CertificateDer],
        now: UnixTime,
    ) -> Result<(), Error> {
        if side == Side::Client {
            let builder =
                WebPkiClientVerifier::builder_with_provider(self.roots.clone(), provider());
            let verifier = builder.build().map_err(|error| Error::General(error.to_string()))?;
            return verifier.verify_client_cert(certificate, intermediates, now).map(drop);
        }
        let parsed = ParsedCertificate::try_from(certificate)?;
        let all = provider().signature_verification_algorithms.all;
        verify_server_cert_signed_by_trust_anchor(&parsed, &self.roots, intermediates, now, all)
    }
}

impl Trust {
    pub fn in_file(file: &PemFile) -> Result<Trust, CredentialError> {
        let anchors = (1..).zip(file.certificates()?).map(|(number, certificate)| {
            let invalid = format!("certificate {number} is not a valid X.509 certificate");
            Anchor::new(certificate).ok_or_else(|| file.error(invalid))
        });
        anchors.collect::<Result<_, _>>().map(Trust)
    }

    pub fn of_system() -> Trust {
        let certificates = rustls_native_certs::load_native_certs().certs;
        Trust(certificates.into_iter().filter_map(Anchor::new).collect())
    }

    /// Returns the validity of the anchor that lasts longest.
    pub fn last_to_expire(&self) -> Option<Validity> {
        self.0.iter().map(|anchor| anchor.validity).max_by_key(|validity| validity.until_s)
    }

    /// Checks the dates, purpose and issuers of a certificate that `side` presents, but not its name.
    pub fn verify(
        &self,
        side: Side,
        certificate: &CertificateDer,
        intermediates: &[CertificateDer],
        now: UnixTime,
    ) -> Result<(), Error> {
        // A server may present an anchor itself. The self-signed certificates that OpenSSL makes are
        // marked as authorities, which rustls would reject.
        let is_listed = |anchor: &Anchor| anchor.certificate == *certificate && anchor.is_for(side);
        if side == Side::Server && self.0.iter().any(is_listed) {
            return Ok(check_dates(certificate, now)?);
        }
        let chain = std::iter::once(certificate).chain(intermediates).filter_map(parse);
        let issuers: Vec<Vec<u8>> = chain.map(|it| it.issuer().as_raw().to_vec()).collect();
        let mut named: Vec<&Anchor> =
            self.0.iter().filter(|anchor| issuers.contains(&anchor.subject)).collect();
        if named.is_empty() {
            // Any anchor finds what is wrong with the certificate itself.
            named.extend(self.0.first());
        }
        let mut failure = CertificateError::UnknownIssuer.into();
        for anchor in named {
            match anchor.verify(side, certificate, intermediates, now) {
                Ok(()) => return Ok(()),
                Err(Error::InvalidCertificate(CertificateError::UnknownIssuer)) => {}
                Err(error) => failure = error,
            }
        }
        Err(failure)
    }
}
