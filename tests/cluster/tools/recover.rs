//! `arakoon recover` never takes a node that accepts connections for a lost one.

use std::io::Read;
use std::net::TcpListener;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use test_support::{Cluster, TLS_REQUIRED};

use super::{arakoon, secured, write};

const RECOVER_N1: &str = "recover --config cluster.toml --node n1";
const REFUSAL: &str = "may still be running";

#[test]
fn a_cluster_that_refuses_the_query_is_not_recovered() {
    let mut cluster = secured();
    cluster.stop(0);
    cluster.master();
    let recover = format!("{RECOVER_N1} --yes --without n2,n3");
    arakoon(&cluster, &recover).fails_with(&["is the master of a running cluster"]);
    arakoon(&cluster, &format!("{recover} -a wrong-sesame")).fails_with(&[REFUSAL, "WRONGPASS"]);
    arakoon(&cluster, &format!("{recover} --cacert tls/ca-peer.crt"))
        .fails_with(&[REFUSAL, "trusted authority"]);
    cluster.set_settings(TLS_REQUIRED);
    arakoon(&cluster, &recover).fails_with(&[REFUSAL, "NOAUTH"]);
    cluster.set_settings("");
    arakoon(&cluster, &recover).fails_with(&[REFUSAL, "requires TLS"]);
    assert!(!cluster.dir(0).join("before-recovery").exists());

    // Once the other nodes are gone, recovery needs neither the password nor the authority.
    (1..3).for_each(|member| cluster.kill(member));
    cluster.set_settings(&super::secured_settings("missing.txt"));
    std::fs::remove_file(cluster.tls_file("ca.crt")).expect("remove the file");
    arakoon(&cluster, &recover).succeeds_with(&["is now the first node"]);
}

/// Returns a stopped cluster of which only n1 has data, and a listener at the address of n2.
fn survivor_and_listener() -> (Cluster, TcpListener) {
    let mut cluster = Cluster::start();
    cluster.kill_all();
    (1..3).for_each(|member| std::fs::remove_dir_all(cluster.dir(member)).expect("remove it"));
    let listener = TcpListener::bind(cluster.address(1)).expect("the port is free again");
    (cluster, listener)
}

#[test]
fn a_silent_node_stops_the_recovery_even_if_it_is_excluded() {
    // The kernel completes connections to a listener that never accepts them.
    let (cluster, _listener) = survivor_and_listener();
    let started = Instant::now();
    std::thread::scope(|scope| {
        for options in ["--yes", "--yes --without n2", "--yes --without n2 --insecure"] {
            let mut command = super::command(&cluster, &format!("{RECOVER_N1} {options}"));
            scope.spawn(move || {
                super::Outcome::of(&mut command).fails_with(&[REFUSAL, "no answer within 10s"]);
            });
        }
    });
    assert!(started.elapsed() >= Duration::from_secs(10));
    assert!(!cluster.dir(0).join("before-recovery").exists());
}

#[test]
fn an_excluded_node_may_be_behind_a_proxy_that_closes_connections() {
    let (cluster, listener) = survivor_and_listener();
    write(&cluster, "password.txt", "a-sesame");
    let stop = AtomicBool::new(false);
    // Closing with unread input resets a connection, and closing after a read ends it normally.
    let proxy = |reads_first: bool| {
        for mut stream in listener.incoming().flatten() {
            if stop.swap(false, Ordering::SeqCst) {
                break;
            }
            if reads_first {
                let _ = stream.read(&mut [0; 4096]);
            }
        }
    };
    for reads_first in [false, true] {
        let outcomes = std::thread::scope(|scope| {
            scope.spawn(|| proxy(reads_first));
            let outcomes = ["", " --pass-file password.txt", " --insecure"].map(|options| {
                ["", " --without n2"]
                    .map(|without| arakoon(&cluster, &format!("{RECOVER_N1}{options}{without}")))
            });
            stop.store(true, Ordering::SeqCst);
            std::net::TcpStream::connect(cluster.address(1)).expect("wake the proxy");
            outcomes
        });
        for [included, excluded] in outcomes {
            included.fails_with(&[REFUSAL, "add --without n2"]);
            excluded.fails_with(&["n2: excluded by --without", "Add --yes"]);
        }
    }
}
