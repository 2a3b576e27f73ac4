//! Makes the certificates that `arakoon tls init` would not.

use std::ops::Range;
use std::path::Path;
use std::process::Command;
use std::time::SystemTime;

use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use test_support::{Cluster, run};
use time::{Duration, OffsetDateTime};

/// A period around now, in days.
pub const VALID: Range<i64> = -1..365;

/// A certificate and its key, in PEM.
#[derive(Clone)]
pub struct Pair {
    pub cert: String,
    pub key: String,
}

impl Pair {
    /// Reads the files `STEM.crt` and `STEM.key` of a cluster.
    pub fn read(cluster: &Cluster, stem: &str) -> Pair {
        let read = |extension: &str| {
            let path = cluster.tls_file(&format!("{stem}.{extension}"));
            std::fs::read_to_string(path).expect("read the file")
        };
        Pair { cert: read("crt"), key: read("key") }
    }

    pub fn write(&self, cluster: &Cluster, stem: &str) {
        write(&cluster.tls_file(&format!("{stem}.crt")), &self.cert);
        write(&cluster.tls_file(&format!("{stem}.key")), &self.key);
    }

    pub fn new_authority(name: &str) -> Pair {
        let key = KeyPair::generate().expect("a key");
        let cert = authority_params(name).self_signed(&key).expect("sign");
        Pair { cert: cert.pem(), key: key.serialize_pem() }
    }

    pub fn intermediate(&self, name: &str) -> Pair {
        self.sign(authority_params(name))
    }

    /// Issues a certificate for `host` that is valid in `days`, counted from now.
    pub fn issue(&self, host: &str, days: Range<i64>) -> Pair {
        self.sign(params(host, days))
    }

    pub fn sign(&self, params: CertificateParams) -> Pair {
        let issuer_key = KeyPair::from_pem(&self.key).expect("the authority's key");
        let issuer = Issuer::from_ca_cert_pem(&self.cert, issuer_key).expect("an authority");
        let key = KeyPair::generate().expect("a key");
        Pair {
            cert: params.signed_by(&key, &issuer).expect("sign").pem(),
            key: key.serialize_pem(),
        }
    }
}

pub fn params(host: &str, days: Range<i64>) -> CertificateParams {
    let mut params = CertificateParams::new([host.to_owned()]).expect("a host");
    params.distinguished_name.push(DnType::CommonName, host);
    let day = |offset| OffsetDateTime::from(SystemTime::now()) + Duration::days(offset);
    (params.not_before, params.not_after) = (day(days.start), day(days.end));
    params
}

fn authority_params(name: &str) -> CertificateParams {
    let mut params = params(name, VALID);
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params
}

pub fn write(path: &Path, contents: impl AsRef<[u8]>) {
    std::fs::write(path, contents).expect("write the file");
}

pub fn has_openssl() -> bool {
    Command::new("openssl").arg("version").output().is_ok()
}

/// Runs OpenSSL in the cluster's TLS directory. It must succeed.
#[track_caller]
pub fn openssl(cluster: &Cluster, arguments: &str) {
    let mut command = Command::new("openssl");
    let output = run(command.args(arguments.split(' ')).current_dir(cluster.tls_file("")));
    assert!(output.status.success(), "{arguments}: {}", String::from_utf8_lossy(&output.stderr));
}
