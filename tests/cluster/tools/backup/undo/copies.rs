//! Copies that no command names as such.

use test_support::Cluster;

use super::incidents::undo_after;
use super::{arakoon, finish, held_undo, run, shown};

/// Returns the only name under which an undo has kept a value.
#[track_caller]
pub(super) fn kept_name(cluster: &Cluster) -> String {
    let names = shown(cluster, "KEYS arakoon:restoring:kept:*");
    let [_, name, _] = names.split('"').collect::<Vec<_>>()[..] else { panic!("kept {names}") };
    name.to_owned()
}

#[test]
fn a_copy_in_any_form_is_kept_if_its_source_has_lost_data() {
    let cluster = Cluster::single_node();
    let script = "EVAL redis.call('hset','b','f',redis.call('get','a')) 0";
    let half = "x".repeat(10_000);
    let (paged, whole) =
        (format!("MSET a {half} b 1; APPEND a {half}"), format!("SET b {half}{half}"));
    for (data, mistake, removal) in [
        ("SET a ann@example.com", "SET b ann@example.com", "DEL a"),
        (paged.as_str(), whole.as_str(), "DEL a"),
        ("MSET a ann@example.com b 1", "SET b ann@example.com", "EXPIRE a 3600; DEL a"),
        ("MSET a ann@example.com b 1", "SET b ann@example.com", "DEL a"),
        ("MSET a ann b 1", "SET b name=ann", "DEL a"),
        ("SET a ann,30", "HSET b name ann; HSET b age 30", "UNLINK a"),
        ("RPUSH a 1 2 3", "SET b [1,2]", "LTRIM a 2 -1"),
        ("SET a 1", "SADD c 1; RENAME c b", "GETDEL a"),
        ("SELECT 1; SET a 1", "RPUSH b 1", "SELECT 1; FLUSHDB"),
        ("SET a 1; HSET b g 2", script, "DEL a"),
        // The source does not return, although its deletion is selected too.
        ("SET a 1", "SADD b 1; DEL a", "SET a 2"),
        ("MSET a ann@example.com b 1", "SET b ann@example.com; DEL a", "SET a 2"),
    ] {
        run(&cluster, &format!("FLUSHALL; {data}"));
        let before = run(&cluster, "DUMP b");
        let undo = undo_after(&cluster, mistake);
        let copy = run(&cluster, "DUMP b");
        run(&cluster, removal);
        for parts in [&["will keep 1 value", "has kept 1 value"][..], &["Nothing was changed"]] {
            let outcome = arakoon(&cluster, &undo);
            assert!(outcome.has(parts), "{}", outcome.text);
            assert_eq!(outcome.succeeded, !mistake.ends_with("DEL a"), "{}", outcome.text);
        }
        assert_eq!(run(&cluster, "DUMP b"), before, "{mistake}");
        assert_eq!(run(&cluster, &format!("DUMP {}", kept_name(&cluster))), copy, "{mistake}");
    }
}

#[test]
fn nothing_is_kept_that_cannot_be_a_last_copy() {
    let cluster = Cluster::single_node();
    for (mistake, later) in [
        ("SADD b 1; DEL a", "PING"),
        ("SADD b 1", "RPUSH list 3; SET a 2 EX 3600; SET newer 1; DEL newer"),
        ("SET a a-wrong-value", "RPUSH list 3"),
        ("RENAME a b", "LPOP list"),
    ] {
        run(&cluster, "FLUSHALL; SET a 1; RPUSH list 1 2");
        let undo = undo_after(&cluster, mistake);
        run(&cluster, later);
        arakoon(&cluster, &undo).succeeds_with(&["Restored"]);
        assert_eq!(shown(&cluster, "EXISTS a list; DBSIZE"), ":2 :2", "{mistake}");
    }
}

#[test]
fn only_a_plain_replace_discards_what_may_be_a_last_copy() {
    let cluster = Cluster::single_node();
    for (option, text, keys) in
        [("", "has kept 1 value", ":1"), (" --replace", "the only copy", ":0")]
    {
        run(&cluster, "FLUSHALL; SET a 1");
        let undo = undo_after(&cluster, "RPUSH b 1").replace(" --strict", option);
        run(&cluster, "DEL a");
        arakoon(&cluster, &undo).succeeds_with(&[text]);
        assert_eq!(shown(&cluster, "DBSIZE"), keys);
    }
}

#[test]
fn a_copy_that_is_written_in_the_last_moment_stays_in_place() {
    let cluster = Cluster::single_node();
    run(&cluster, "SET a 1");
    let undo = undo_after(&cluster, "RPUSH b 1");
    run(&cluster, "DEL a");
    let (running, resume) = held_undo(&cluster, &undo);
    run(&cluster, "RPUSH b 2");
    resume.send(false).expect("the relay waits");
    finish(running).fails_with(&["is INCOMPLETE for 1 key"]);
    assert_eq!(shown(&cluster, "LLEN b; DBSIZE"), ":2 :1");
}

#[test]
fn no_undo_deletes_a_copy_whose_lost_source_the_log_shows() {
    let cluster = Cluster::single_node();
    let script = "EVAL redis.call('hset','b','f',redis.call('get','a')) 0";
    for (mistake, later, option) in [
        (script, "DEL a", ""),
        (script, "SET a 2", ""),
        (script, "DEL a", " --strict"),
        (script, "DEL a", " --replace"),
        ("COPY a b", "DEL a", " --replace"),
    ] {
        run(&cluster, "FLUSHALL; SET a 1 EX 3600");
        let undo = undo_after(&cluster, mistake).replace(" --strict", option);
        let copy = run(&cluster, "DUMP b");
        run(&cluster, later);
        arakoon(&cluster, &undo).succeeds_with(&["has kept 1 value"]);
        assert_eq!(run(&cluster, &format!("DUMP {}", kept_name(&cluster))), copy, "{undo}");
    }
}
