//! Certificates and keys as people have them, and the errors for unusable ones.

use rcgen::ExtendedKeyUsagePurpose;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use test_support::{Cluster, TLS_REQUIRED, report_skipped};

use super::certificates::{Pair, VALID, has_openssl, openssl, params, write};

fn prepared() -> Cluster {
    let mut cluster = Cluster::stopped(1, TLS_REQUIRED);
    cluster.tls_init(&[]);
    cluster.set_access(cluster.tls_access());
    cluster
}

#[track_caller]
fn assert_refused(cluster: &Cluster, file: &str, cause: &str) {
    let (status, error) = cluster.refuses_to_start(0);
    assert_eq!(status.code(), Some(1), "{error}");
    let path = format!("{}: ", cluster.tls_file(file).display());
    let after_path = error.split_once(&path).map_or("", |(_, rest)| rest);
    assert!(after_path.contains(cause), "expected {file} and {cause:?}: {error}");
}

fn assert_serves(cluster: &mut Cluster) {
    cluster.start_node(0);
    cluster.wait_until_healthy();
    cluster.kill(0);
}

#[test]
fn an_unusable_file_is_named_with_its_cause() {
    let cluster = prepared();
    for (stem, authority) in [("node-n1", "ca"), ("peer-n1", "ca-peer")] {
        let good = Pair::read(&cluster, stem);
        let [cert, key] = ["crt", "key"].map(|extension| format!("{stem}.{extension}"));
        let ca = format!("{authority}.crt");
        let der = CertificateDer::from_pem_slice(good.cert.as_bytes()).expect("PEM").to_vec();
        let key_der = PrivateKeyDer::from_pem_slice(good.key.as_bytes()).expect("PEM");
        let other_key = Pair::new_authority("other").key;
        let encrypted = good.key.replace("PRIVATE KEY", "ENCRYPTED PRIVATE KEY");
        for (file, contents, cause) in [
            (&key, other_key.as_bytes(), "the key does not belong to the first certificate"),
            (&key, encrypted.as_bytes(), "the key is encrypted"),
            (&key, key_der.secret_der(), "binary format such as DER"),
            (&key, good.cert.as_bytes(), "holds a certificate, but a private key is expected"),
            (&key, b"", "is empty"),
            (&cert, &der, "binary format such as DER"),
            (&cert, good.key.as_bytes(), "holds a private key, but a certificate is expected"),
            (&cert, &good.cert.as_bytes()[..200], "damaged or cut off"),
            (&ca, b"\r\n", "is empty"),
            (&ca, b"404 not found", "has no line -----BEGIN CERTIFICATE-----"),
        ] {
            let path = cluster.tls_file(file);
            let before = std::fs::read(&path).expect("read the file");
            write(&path, contents);
            assert_refused(&cluster, file, cause);
            write(&path, before);
        }

        let authority = Pair::read(&cluster, authority);
        let mut only_for_clients = params("n1", VALID);
        only_for_clients.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        for (pair, cause) in [
            (authority.issue("n1", -2..-1), "the certificate expired at 2"),
            (authority.issue("n1", 1..2), "the certificate is not valid before 2"),
            (authority.intermediate("middle").issue("n1", VALID), "\"CN=middle\" is not an auth"),
            (authority.sign(only_for_clients), "does not allow server authentication"),
        ] {
            pair.write(&cluster, stem);
            assert_refused(&cluster, &cert, cause);
        }

        std::fs::remove_file(cluster.tls_file(&key)).expect("remove the key");
        assert_refused(&cluster, &key, "cannot be read: No such file");
        good.write(&cluster, stem);
    }
    assert!(!cluster.dir(0).exists(), "a node with unusable files changes nothing");
}

#[test]
fn a_wrong_name_is_an_error_for_peers_and_a_warning_for_clients() {
    let mut cluster = prepared();
    let good = Pair::read(&cluster, "peer-n1");
    Pair::read(&cluster, "ca-peer").issue("n2", VALID).write(&cluster, "peer-n1");
    assert_refused(&cluster, "peer-n1.crt", "is not valid for n1, but only for n2");

    good.write(&cluster, "peer-n1");
    Pair::read(&cluster, "ca").issue("db.example", VALID).write(&cluster, "node-n1");
    cluster.start_node(0);
    let warning =
        "node-n1.crt: the certificate is not valid for 127.0.0.1, but only for db.example";
    cluster.wait_for_log(0, warning);
    cluster.wait_for_log(0, "ready for clients");
}

#[test]
fn files_load_as_editors_and_shells_save_them() {
    let mut cluster = prepared();
    let middle = Pair::read(&cluster, "ca").intermediate("middle");
    let own = middle.issue("127.0.0.1", VALID);
    let crlf = |text: &str| text.replace('\n', "\r\n");
    let utf16 = |text: String| text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>();
    let chain = format!("{}{}", own.cert, middle.cert);
    let both = format!("Bag Attributes\n    friendlyName: né\n{}{chain}", own.key);
    for (cert, key) in [
        (
            crlf(&format!("\u{feff}{}\u{feff}{}", own.cert, middle.cert)).into_bytes(),
            crlf(&format!("\u{feff}{}", own.key)).into_bytes(),
        ),
        (utf16(crlf(&format!("\u{feff}{chain}"))), own.key.replace('\n', " \t\n  ").into()),
        ([own.cert.trim(), middle.cert.trim()].concat().into(), own.key.trim().into()),
        (both.clone().into(), both.into()),
    ] {
        write(&cluster.tls_file("node-n1.crt"), cert);
        write(&cluster.tls_file("node-n1.key"), key);
        assert_serves(&mut cluster);
    }
}

#[test]
fn the_key_formats_of_openssl_load() {
    if !has_openssl() {
        return report_skipped("openssl is not installed");
    }
    let mut cluster = prepared();
    for (generate, heading) in [
        ("genrsa -traditional -out node-n1.key 2048", "BEGIN RSA PRIVATE KEY"),
        ("genpkey -algorithm ed25519 -out node-n1.key", "BEGIN PRIVATE KEY"),
        ("ecparam -genkey -name prime256v1 -out node-n1.key", "BEGIN EC PRIVATE KEY"),
    ] {
        openssl(&cluster, generate);
        openssl(
            &cluster,
            "req -x509 -key node-n1.key -CA ca.crt -CAkey ca.key -subj /CN=n1 -out node-n1.crt \
             -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE",
        );
        assert!(Pair::read(&cluster, "node-n1").key.contains(heading));
        assert_serves(&mut cluster);
    }
    openssl(&cluster, "ec -in node-n1.key -aes128 -passout pass:word -out node-n1.key");
    assert_refused(&cluster, "node-n1.key", "the key is encrypted");
}
