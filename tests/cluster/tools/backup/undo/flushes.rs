//! A flush resets the counter of a queue, so new jobs take the names of old ones.

use test_support::Cluster;

use super::{arakoon, finish, held_undo, next_command, run, shown, undo_of};

const READ_OLD: &str = "MGET id job:1 job:2 job:3; LRANGE delayed 0 -1; EXISTS ready job:4";
const OLD: &str = r#"["3", "a", "b", "c"] ["1", "2", "3"] :0"#;

/// Returns a node with a finished and a waiting new job, and the undo that leaves those in place.
fn flushed_queue() -> (Cluster, String) {
    let cluster = Cluster::single_node();
    run(&cluster, "MSET id 3 job:1 a job:2 b job:3 c; RPUSH delayed 1 2 3; FLUSHDB");
    run(&cluster, "INCR id; SET job:1 x; DEL job:1; INCR id; SET job:2 y; RPUSH ready 2");
    let undo = undo_of(&cluster, "--command flushdb");
    (cluster, undo)
}

#[test]
fn history_leads_with_a_rewind_that_separates_old_and_new_keys() {
    let (cluster, _) = flushed_queue();
    run(&cluster, "SET job:4 z; DEL job:3; SELECT 1; SET other 1");
    let listed = arakoon(&cluster, "history --from backup --command flushdb");
    listed.succeeds_with(&["Stop the writers"]);
    let line = listed.text.lines().find_map(|line| line.strip_prefix("    arakoon "));
    let line = line.expect("a command").replace('\'', "");
    let (_, prefix) = line.split_once("--rewind ").expect(&line);
    for result in ["Restored 7 keys", "Nothing was changed"] {
        let outcome = arakoon(&cluster, &format!("{line} --config cluster.toml --yes"));
        outcome.succeeds_with(&[result]);
        assert!(!outcome.has(&["WARNING"]), "{}", outcome.text);
        assert_eq!(shown(&cluster, READ_OLD), OLD);
        let read = "MGET #id #job:2 #job:4; LRANGE #ready 0 -1; DBSIZE".replace('#', prefix);
        assert_eq!(shown(&cluster, &read), r#"["2", "y", "z"] ["2"] :9"#);
    }
    assert!(shown(&cluster, "SELECT 1; EXISTS other").ends_with(":1"));
}

#[test]
fn missing_old_values_are_listed_and_each_printed_command_brings_them_back() {
    let (cluster, undo) = flushed_queue();
    arakoon(&cluster, &undo)
        .fails_with(&["for 3 keys:\n  db 0  id\n  db 0  job:1\n  db 0  job:2\n"]);
    run(&cluster, "INCR id; SET job:3 z; DEL job:3");
    let outcome = arakoon(&cluster, &format!("{undo} --replace --keep-both new:"));
    outcome.fails_with(&["for 2 keys:\n  db 0  job:1\n  db 0  job:3\n"]);
    let copy = next_command(&outcome, "--keep-both");
    arakoon(&cluster, &copy).succeeds_with(&["Restored 2 keys"]);
    let prefix = copy.split(' ').find(|word| word.starts_with("old:")).expect("a prefix");
    assert_eq!(shown(&cluster, &format!("MGET {prefix}job:1 {prefix}job:3")), r#"["a", "c"]"#);
    arakoon(&cluster, &next_command(&outcome, "--rewind")).succeeds_with(&[]);
    assert_eq!(shown(&cluster, READ_OLD), OLD);
}

#[test]
fn a_rewind_fails_if_a_writer_has_not_stopped() {
    let (cluster, undo) = flushed_queue();
    let (running, resume) = held_undo(&cluster, &format!("{undo} --rewind first:"));
    run(&cluster, "SET job:4 z");
    resume.send(false).expect("the relay waits");
    finish(running).fails_with(&["INCOMPLETE", "Stop those clients"]);
    arakoon(&cluster, &format!("{undo} --rewind second:")).succeeds_with(&["Restored 1 key."]);
    assert_eq!(shown(&cluster, READ_OLD), OLD);
    assert_eq!(shown(&cluster, "MGET first:job:2 second:job:4"), r#"["y", "z"]"#);
}
