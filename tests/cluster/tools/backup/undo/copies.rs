//! Copies that no command names as such.

use test_support::Cluster;

use super::incidents::undo_after;
use super::{arakoon, next_command, run, shown};

#[test]
fn a_copy_stays_until_its_source_is_back() {
    let cluster = Cluster::single_node();
    let script = "EVAL redis.call('hset','b','f',redis.call('get','a')) 0";
    for (data, mistake) in [
        ("MSET a ann@example.com b 1", "SET b ann@example.com"),
        ("RPUSH a 1 2", "RPUSH b 1 2"),
        ("SET a 1; HSET b g 2", script),
        ("SET a 1 EX 3600", script),
    ] {
        run(&cluster, &format!("FLUSHALL; {data}"));
        let before = run(&cluster, "DUMP a; DUMP b");
        let (copy, deletion) = (undo_after(&cluster, mistake), undo_after(&cluster, "DEL a"));
        arakoon(&cluster, &copy).fails_with(&["only copy", "Nothing was changed"]);
        for line in [&deletion, &copy] {
            arakoon(&cluster, line).succeeds_with(&["Restored 1 key."]);
        }
        assert_eq!(run(&cluster, "DUMP a; DUMP b"), before, "{data}");
    }
}

#[test]
fn one_of_equal_values_stays_and_neither_a_flag_nor_a_lock_is_a_source() {
    let cluster = Cluster::single_node();
    run(&cluster, "MSET a ann@example.com flag 1; SET lock token EX 3600");
    let locked = "EVAL redis.call('get','lock');redis.call('set','d',1) 0";
    let mistake = format!("SET b ann@example.com; SET c ann@example.com; {locked}");
    let undo = undo_after(&cluster, &mistake);
    run(&cluster, "DEL a flag lock");
    arakoon(&cluster, &undo.replace("--strict", "--dry-run"))
        .succeeds_with(&["WARNING: without --strict, this may remove the only copy"]);
    let next = next_command(&arakoon(&cluster, &undo), "--replace");
    assert_eq!(shown(&cluster, "KEYS *"), r#"["c"]"#);
    arakoon(&cluster, &next).succeeds_with(&["Restored 1 key."]);
    assert_eq!(shown(&cluster, "EXISTS c; DBSIZE"), ":0 :1");
}
