//! `arakoon tls init`.

use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use test_support::{Cluster, TLS_REQUIRED, program, report_skipped, run};

use super::certificates::{has_openssl, openssl, write};

fn files(cluster: &Cluster) -> BTreeMap<String, Vec<u8>> {
    let entries = std::fs::read_dir(cluster.tls_file("")).expect("list the directory").flatten();
    let read = |entry: std::fs::DirEntry| {
        (entry.file_name().display().to_string(), std::fs::read(entry.path()).expect("read"))
    };
    entries.map(read).collect()
}

/// Runs `tls init`, and returns the names of the files that it has created or changed.
fn changed_by(cluster: &Cluster, arguments: &[&str]) -> String {
    let before = files(cluster);
    cluster.tls_init(arguments);
    let changed =
        files(cluster).into_iter().filter(|(name, bytes)| before.get(name) != Some(bytes));
    changed.map(|(name, _)| name).collect::<Vec<_>>().join(" ")
}

#[track_caller]
fn assert_refused(cluster: &Cluster, arguments: &[&str], cause: &str) {
    let before = files(cluster);
    let mut command = Command::new(program());
    let output = run(command.args(["tls", "init", "--config"]).arg(cluster.file()).args(arguments));
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.code() == Some(1) && error.contains(cause), "{error}");
    assert_eq!(files(cluster), before);
}

#[test]
fn the_printed_lines_turn_tls_on() {
    let mut cluster = Cluster::stopped(3, "");
    let printed = String::from_utf8(cluster.tls_init(&[]).stdout).expect("UTF-8");
    let lines: Vec<&str> = printed.lines().filter(|line| line.starts_with("    ")).collect();
    cluster.set_settings(&lines.join("\n"));
    cluster.set_access(cluster.tls_access());
    cluster.start_all();
    cluster.wait_until_healthy();
    let report = cluster.report(0).expect("a report");
    assert_eq!([report.text("tls_clients"), report.text("tls_peers")], ["require"; 2]);

    let keys: Vec<String> = files(&cluster).into_keys().filter(|it| it.ends_with(".key")).collect();
    assert_eq!(keys.len(), 8);
    for key in keys {
        let mode = std::fs::metadata(cluster.tls_file(&key)).expect("a file").permissions().mode();
        assert_eq!(mode & 0o777, 0o600, "{key}");
    }
}

/// A node that restarted with only the new authority could not reach the other nodes.
#[test]
fn a_cluster_with_tls_is_not_told_to_switch_to_a_new_directory() {
    let cluster = Cluster::stopped(1, TLS_REQUIRED);
    let new = cluster.file().with_file_name("new");
    let printed = cluster.tls_init(&["--dir", new.to_str().expect("UTF-8")]).stdout;
    let printed = String::from_utf8_lossy(&printed);
    assert!(!printed.contains("dir =") && printed.contains("must trust both"), "{printed}");
}

#[test]
fn existing_files_change_only_on_request() {
    let cluster = Cluster::stopped(2, TLS_REQUIRED);
    cluster.tls_init(&["--node", "n1"]);
    assert_eq!(changed_by(&cluster, &[]), "node-n2.crt node-n2.key peer-n2.crt peer-n2.key");
    assert_eq!(changed_by(&cluster, &[]), "");
    assert_eq!(
        changed_by(&cluster, &["--user", "a/../b"]),
        "user-a%2F..%2Fb.crt user-a%2F..%2Fb.key"
    );
    assert_eq!(
        changed_by(&cluster, &["--renew", "--node", "n1"]),
        "node-n1.crt node-n1.key peer-n1.crt peer-n1.key"
    );
    let printed = cluster.tls_init(&["--host", "db.example"]).stdout;
    assert!(String::from_utf8_lossy(&printed).contains("is not valid for db.example"));

    assert_refused(&cluster, &["--node", "n9"], "--node n9: no such node");
    assert_refused(&cluster, &["--renew", "--host", "db:4000"], "is not a host name");
    assert_refused(&cluster, &["--user", "a b"], "without spaces");
    write(&cluster.tls_file("ca-peer.key"), &files(&cluster)["ca.key"]);
    assert_refused(&cluster, &["--renew"], "ca-peer.key: the key belongs to no certificate");
    std::fs::remove_file(cluster.tls_file("ca.key")).expect("remove the key");
    assert_refused(&cluster, &["--user", "ann"], "ca.key: cannot be read");
    std::fs::remove_file(cluster.tls_file("ca.crt")).expect("remove the certificate");
    assert_refused(&cluster, &[], "but its authority");
}

#[test]
fn the_certificates_pass_the_strict_verification_of_openssl() {
    if !has_openssl() {
        return report_skipped("openssl is not installed");
    }
    let mut cluster = Cluster::stopped(1, TLS_REQUIRED);
    cluster.tls_init(&["--user", "ann", "--host", "db.example", "--host", "[fd00::7]"]);
    // A renewal keeps the further hosts.
    cluster.tls_init(&["--renew"]);
    for check in [
        "ca.crt -purpose sslserver -verify_hostname localhost node-n1.crt",
        "ca.crt -verify_hostname db.example node-n1.crt",
        "ca.crt -verify_ip 127.0.0.1 node-n1.crt",
        "ca.crt -verify_ip fd00::7 node-n1.crt",
        "ca.crt -purpose sslclient user-ann.crt",
        "ca-peer.crt -purpose sslclient -verify_hostname n1 peer-n1.crt",
    ] {
        openssl(&cluster, &format!("verify -x509_strict -auth_level 2 -CAfile {check}"));
    }
    cluster.set_access(cluster.tls_access());
    cluster.start_all();
    cluster.wait_until_healthy();
    for version in ["-tls1_2", "-tls1_3"] {
        let strict = "-CAfile ca.crt -x509_strict -verify_return_error -verify_ip 127.0.0.1";
        openssl(&cluster, &format!("s_client -connect {} {version} {strict}", cluster.address(0)));
    }
}
