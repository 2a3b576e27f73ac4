//! A client writes between the transactions of a group that needs several.

use test_support::Cluster;

use super::copies::kept_name;
use super::incidents::undo_after;
use super::{DELETE_MATCHING, arakoon, fill, finish, held_undo, next_command, run, shown};

/// Starts a node whose names exceed what one transaction takes. The key `last` comes after the first.
fn node_with_long_names() -> Cluster {
    let cluster = Cluster::single_node();
    fill(&cluster, 280, |number, name| format!("SET {name} {number}"));
    run(&cluster, "SET last 10");
    cluster
}

#[test]
fn a_deletion_that_has_begun_to_return_leaves_only_the_written_key() {
    let cluster = node_with_long_names();
    let undo = undo_after(&cluster, &format!("EVAL {DELETE_MATCHING} 0 *"));
    let (running, resume) = held_undo(&cluster, &undo);
    run(&cluster, "INCR last");
    resume.send(false).expect("the relay waits");
    finish(running).fails_with(&["Restored 280 keys", "is INCOMPLETE for 1 key"]);
    assert_eq!(shown(&cluster, "DBSIZE; GET last"), r#":281 "1""#);
}

#[test]
fn a_swap_returns_completely_or_not_at_all() {
    let cluster = node_with_long_names();
    run(&cluster, "SET 0 20");
    let refused = arakoon(&cluster, &undo_after(&cluster, "SWAPDB 0 1"));
    refused.fails_with(&["will be INCOMPLETE", "Nothing was changed"]);
    assert_eq!(shown(&cluster, "DBSIZE"), ":0");
    let next = next_command(&refused, "--replace");
    let (running, resume) = held_undo(&cluster, &next);
    // The first of these keys is in the held transaction.
    run(&cluster, "INCR 0; INCR last");
    resume.send(false).expect("the relay waits");
    finish(running).succeeds_with(&["Restored 564 keys"]);
    let prefix = next.split(' ').find(|it| it.starts_with("new:")).expect("a prefix");
    let read = format!("DBSIZE; MGET 0 last {prefix}0 {prefix}last");
    assert_eq!(shown(&cluster, &read), r#":284 ["20", "10", "1", "1"]"#);
    assert!(shown(&cluster, "SELECT 1; DBSIZE").ends_with(":0"));
}

#[test]
fn without_strict_a_swap_that_has_begun_to_return_is_completed() {
    let cluster = node_with_long_names();
    let undo = undo_after(&cluster, "SWAPDB 0 1").replace(" --strict", "");
    let (running, resume) = held_undo(&cluster, &undo);
    run(&cluster, "INCR last");
    resume.send(false).expect("the relay waits");
    let outcome = finish(running);
    let kept = kept_name(&cluster);
    outcome.succeeds_with(&["Restored 562 keys", "was written meanwhile", &kept]);
    assert_eq!(shown(&cluster, &format!("DBSIZE; MGET last {kept}")), r#":282 ["10", "1"]"#);
    assert!(shown(&cluster, "SELECT 1; DBSIZE").ends_with(":0"));
}

#[test]
fn the_values_that_are_kept_for_a_source_lost_meanwhile_are_reported() {
    let cluster = node_with_long_names();
    run(&cluster, "SELECT 2; SET source 1");
    let undo = undo_after(&cluster, "MULTI; SWAPDB 0 1; SELECT 2; COPY source target; EXEC");
    let (running, resume) = held_undo(&cluster, &undo.replace(" --strict", ""));
    run(&cluster, "SELECT 2; DEL source");
    resume.send(false).expect("the relay waits");
    finish(running).succeeds_with(&["has kept"]);
    assert!(shown(&cluster, "SELECT 2; KEYS arakoon:restoring:kept:*").contains("target"));
}
