//! Sources that forbid or rename PSYNC.

use resp::Reply;
use test_support::Cluster;

use super::data::{Writer, fill};
use super::{Importer, Redis, ask, assert_same_data};

const KEYS: usize = 500;

#[test]
fn a_renamed_psync_is_used_by_its_name() {
    let cluster = Cluster::single_node();
    let source = Redis::start("rename-command PSYNC open-sesame");
    fill(&source, KEYS);
    let from = source.address();
    Importer::start(&cluster, &from, "--psync-command wrong-sesame").fails_with(&["refuses PSYNC"]);
    Importer::follow(&cluster, &from, "--psync-command open-sesame").cut_over(&[]);
    assert_same_data(&cluster, &source);
}

#[test]
fn a_source_that_forbids_psync_is_scanned() {
    let cluster = Cluster::single_node();
    for settings in ["rename-command PSYNC \"\"", "user default on nopass ~* &* +@all -replconf"] {
        let source = Redis::start(settings);
        fill(&source, KEYS);
        let from = source.address();
        assert_eq!(ask(&cluster, "SET own 1"), Reply::OK);
        Importer::start(&cluster, &from, "--follow --replace").fails_with(&["without --follow"]);
        assert_eq!(ask(&cluster, "INCR own"), Reply::Integer(2));
        Importer::start(&cluster, &from, "--dry-run").succeeds_with(&["Read 501 keys"]);
        Importer::start(&cluster, &from, "--replace").succeeds_with(&["must stand still"]);
        assert_same_data(&cluster, &source);
        assert_eq!(ask(&cluster, "PEXPIRETIME lease:1"), source.run("PEXPIRETIME lease:1"));
    }
}

#[test]
fn a_scan_fails_if_the_source_is_written_to() {
    let cluster = Cluster::single_node();
    let source = Redis::start("");
    fill(&source, 5 * KEYS);
    let writer = Writer::start(&source, 5 * KEYS);
    Importer::start(&cluster, &source.address(), "--scan").fails_with(&["stop its writers"]);
    writer.stop(&source);
    Importer::start(&cluster, &source.address(), "--scan --verify-keys 50")
        .succeeds_with(&["again"]);
    assert_same_data(&cluster, &source);
}
