//! The constraints and dates of trusted certificates, on both ports and in the tools.

use std::process::Command;

use rcgen::{
    BasicConstraints, CertificateParams, ExtendedKeyUsagePurpose, IsCa, KeyPair, KeyUsagePurpose,
};
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;
use test_support::{Cluster, TLS_REQUIRED, program, run};

use super::certificates::{Pair, VALID, params, write};
use super::is_served;

const AUTHORITY: IsCa = IsCa::Ca(BasicConstraints::Unconstrained);

/// Returns a self-signed authority that `change` has spoiled.
fn anchor(name: &str, change: impl FnOnce(&mut CertificateParams)) -> Pair {
    let (mut params, key) = (params(name, VALID), KeyPair::generate().expect("a key"));
    params.is_ca = AUTHORITY;
    change(&mut params);
    Pair { cert: params.self_signed(&key).expect("sign").pem(), key: key.serialize_pem() }
}

/// Returns anchors that must not vouch for others, each with a certificate for `host` that it has
/// signed, and the cause.
fn unfit_anchors(host: &str) -> Vec<(Pair, Pair, &'static str)> {
    let dated = |name, days| {
        let dates = params(name, days);
        anchor(name, |it| (it.not_before, it.not_after) = (dates.not_before, dates.not_after))
    };
    let for_mail = vec![ExtendedKeyUsagePurpose::EmailProtection];
    let direct = [
        (anchor("leaf", |it| it.is_ca = IsCa::ExplicitNoCa), "which is not an authority"),
        (anchor("silent", |it| it.is_ca = IsCa::NoCa), "which is not an authority"),
        (anchor("lists", |it| it.key_usages = vec![KeyUsagePurpose::CrlSign]), "which is not an"),
        (anchor("mail", |it| it.extended_key_usages = for_mail), "which has an extended key usage"),
        (dated("old", -9..-2), "which expired at 2"),
        (dated("early", 2..9), "which is not valid before 2"),
    ];
    let mut all: Vec<_> =
        direct.map(|(it, cause)| (it.clone(), it.issue(host, VALID), cause)).into();
    let flat = anchor("flat", |it| it.is_ca = IsCa::Ca(BasicConstraints::Constrained(0)));
    let middle = flat.intermediate("middle");
    let mut below = middle.issue(host, VALID);
    below.cert += &middle.cert;
    all.push((flat, below, "which allows at most 0 intermediate certificates"));
    all
}

#[test]
fn only_a_valid_authority_vouches_for_other_clients() {
    let settings = "client_certificates = \"optional\"\nclient_ca = \"tls/clients.crt\"\n";
    let mut cluster = Cluster::stopped(1, &format!("{TLS_REQUIRED}{settings}"));
    cluster.tls_init(&[]);
    cluster.set_access(cluster.tls_access());
    let (unfit, good) = (unfit_anchors("default"), anchor("good", |_| ()));
    let bundle: String = unfit.iter().map(|it| it.0.cert.as_str()).collect();
    write(&cluster.tls_file("clients.crt"), bundle + &good.cert);
    cluster.start_all();
    cluster.wait_until_healthy();
    let admits = |pair: &Pair| {
        pair.write(&cluster, "client");
        let [cert, key] = ["client.crt", "client.key"].map(|name| cluster.tls_file(name));
        is_served(&cluster, &cluster.tls_access().with_certificate(&cert, &key))
    };
    assert!(admits(&good.issue("default", VALID)));
    assert!(admits(&unfit[0].0), "a listed certificate vouches for itself");
    for (_, issued, cause) in &unfit {
        assert!(!admits(issued), "{cause}");
    }
    cluster.wait_for_log(0, "is signed by \"CN=leaf\", which is not an authority");
}

#[test]
fn a_node_refuses_to_start_below_an_unfit_authority() {
    let cluster = Cluster::stopped(1, TLS_REQUIRED);
    cluster.tls_init(&[]);
    // The files for clients are read first, so they are spoiled last.
    for (stem, authority) in [("peer-n1", "ca-peer"), ("node-n1", "ca")] {
        // On the client port, the path length is left to the clients.
        let is_fatal = |cause: &str| stem == "peer-n1" || !cause.contains("at most");
        for (anchor, issued, cause) in unfit_anchors("n1").into_iter().filter(|it| is_fatal(it.2)) {
            anchor.write(&cluster, authority);
            issued.write(&cluster, stem);
            let (_, error) = cluster.refuses_to_start(0);
            assert!(error.contains(&format!("{stem}.crt")) && error.contains(cause), "{error}");
        }
    }
}

#[test]
fn a_tool_checks_the_authority_of_its_cacert() {
    let mut cluster = Cluster::stopped(1, "[tls]\nclients = \"require\"\n");
    cluster.tls_init(&[]);
    cluster.set_access(cluster.tls_access());
    cluster.start_all();
    cluster.wait_until_healthy();
    // These copies of the node's authority have its name and key, and differ only in one property.
    let authority = Pair::read(&cluster, "ca");
    let key = KeyPair::from_pem(&authority.key).expect("a key");
    let der = CertificateDer::from_pem_slice(authority.cert.as_bytes()).expect("PEM");
    let (_, parsed) = x509_parser::parse_x509_certificate(&der).expect("X.509");
    let name = parsed.subject().iter_common_name().next().and_then(|it| it.as_str().ok());
    for (days, is_ca, cause) in [
        (VALID, AUTHORITY, None),
        (-9..-2, AUTHORITY, Some("which expired at 2")),
        (VALID, IsCa::ExplicitNoCa, Some("which is not an authority")),
    ] {
        let mut copy = params("any", days);
        copy.distinguished_name.push(rcgen::DnType::CommonName, name.expect("a name"));
        copy.is_ca = is_ca;
        let path = cluster.tls_file("copy.crt");
        write(&path, copy.self_signed(&key).expect("sign").pem());
        let mut status = Command::new(program());
        let output =
            run(status.args(["status", "--connect", cluster.address(0), "--cacert"]).arg(path));
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert_eq!(output.status.success(), cause.is_none(), "{text}");
        assert!(cause.is_none_or(|cause| text.contains(cause)), "{text}");
    }
}
