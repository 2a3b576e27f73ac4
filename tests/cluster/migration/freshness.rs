//! An import claims to be complete only with proof, also if its source is a replica or is scanned.

use resp::Reply;
use rustix::process::Signal;
use test_support::{Cluster, eventually};

use super::{Importer, Redis, ask, is_refused, wait_for_keys};

fn start_replica(master: &Redis) -> Redis {
    let replica = Redis::start(&format!("replicaof 127.0.0.1 {}", master.port));
    eventually("the replica is up", || (replica.info("master_link_status") == "up").then_some(()));
    replica
}

#[test]
fn a_cutover_needs_the_writes_of_the_master_at_the_top_of_a_chain() {
    let cluster = Cluster::single_node();
    let master = Redis::start("");
    let middle = start_replica(&master);
    let source = start_replica(&middle);
    let importer = Importer::follow(&cluster, &source.address(), "");
    // The source's own link stays up.
    master.run("ACL SETUSER default -psync -sync\nCLIENT KILL TYPE replica\nSET late 1");
    importer.signal(Signal::TERM);
    importer.fails_with(&["behind its master", "still open"]);

    master.run("ACL SETUSER default +psync");
    eventually("the link is up again", || {
        (middle.info("master_link_status") == "up").then_some(())
    });
    let text = Importer::start(&cluster, &source.address(), "").succeeds_with(&["had no writes"]);
    assert!(!text.contains("WARNING"), "{text}");
    assert_eq!(ask(&cluster, "GET late"), Reply::bulk("1"));
}

#[test]
fn a_broken_chain_is_noticed_before_anything_is_deleted() {
    let cluster = Cluster::single_node();
    assert_eq!(ask(&cluster, "SET old 1"), Reply::OK);
    let master = Redis::start("");
    let middle = start_replica(&master);
    let source = start_replica(&middle);
    drop(master);
    eventually("the link is down", || (middle.info("master_link_status") == "down").then_some(()));
    for options in ["--dry-run", "--replace"] {
        Importer::start(&cluster, &source.address(), options)
            .fails_with(&["no link to its master"]);
    }
    assert_eq!(ask(&cluster, "INCR old"), Reply::Integer(2));
}

#[test]
fn a_replica_whose_master_cannot_be_asked_never_completes_an_import() {
    let cluster = Cluster::single_node();
    let master = Redis::start("");
    master.run("SET k v");
    let source = start_replica(&master);
    master.run("ACL SETUSER default -info");
    for options in ["--dry-run", "--replace", "--replace --scan"] {
        Importer::start(&cluster, &source.address(), options).fails_with(&["cannot be asked"]);
        assert_eq!(ask(&cluster, "DBSIZE"), Reply::Integer(0));
    }
    for options in ["", "--scan"] {
        Importer::start(&cluster, &source.address(), options)
            .fails_with(&["cannot be asked", "still open"]);
        assert!(is_refused(&cluster, "DEL k", "IMPORTING"));
        assert_eq!(ask(&cluster, "AK.IMPORT FINISH"), Reply::OK);
        assert_eq!(ask(&cluster, "DEL k"), Reply::Integer(1));
    }
    drop(master);
    eventually("the link is down", || (source.info("master_link_status") == "down").then_some(()));
    Importer::start(&cluster, &source.address(), "--replace --scan")
        .fails_with(&["no link to its master", "Nothing was changed"]);
}

#[test]
fn a_scan_notices_a_write_that_a_save_has_hidden() {
    let cluster = Cluster::single_node();
    let master = Redis::start("");
    master.run("DEBUG POPULATE 20000\nSAVE");
    let replica = start_replica(&master);
    for source in [&master, &replica] {
        let importer = Importer::start(&cluster, &source.address(), "--scan --verify-keys 0");
        wait_for_keys(&cluster);
        importer.signal(Signal::STOP);
        master.run("MULTI\nSET key:1 new\nEXEC\nSAVE");
        importer.signal(Signal::CONT);
        importer.fails_with(&[&format!("{} was written to during the scan", master.address())]);
        assert_eq!(ask(&cluster, "AK.IMPORT ABORT"), Reply::OK);
    }
}
