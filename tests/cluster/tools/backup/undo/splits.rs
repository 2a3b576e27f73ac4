//! Filters that select a part of a write.

use test_support::Cluster;

use super::copies::kept_name;
use super::incidents::undo_after;
use super::{arakoon, run, shown};

#[test]
fn a_filter_restores_what_it_selects_unless_the_undo_is_strict() {
    let cluster = Cluster::single_node();
    let script = "EVAL redis.call('del','a','b');redis.call('incr','n') 0";
    for (mistake, filter) in [
        ("MULTI; DEL a b; INCR n; EXEC", "--by-command del"),
        ("MULTI; DEL a; INCR n; GET n; DEL b; EXEC", "--by-command del"),
        ("MULTI; DEL a b; INCR n; EXEC", "--match [ab]"),
        (script, "--match [ab]"),
        (script, "--by-command eval"),
    ] {
        run(&cluster, "MSET a 1 b 2 n 100");
        let strict = format!("{} {filter}", undo_after(&cluster, mistake));
        run(&cluster, "INCR n");
        arakoon(&cluster, &strict).fails_with(&["Without --strict", "Nothing was changed"]);
        let undo = strict.replace(" --strict", "");
        // The whole script is selected, and its key `n` is in use.
        let is_whole = filter != "--by-command eval";
        for parts in [&["WARNING: this splits", "Restored 2 keys"][..], &["Nothing was changed"]] {
            let outcome = arakoon(&cluster, &undo);
            assert!(outcome.has(parts) && outcome.succeeded == is_whole, "{}", outcome.text);
        }
        assert_eq!(shown(&cluster, "MGET a b n; DBSIZE"), r#"["1", "2", "102"] :3"#, "{undo}");
    }
}

#[test]
fn the_other_commands_of_a_split_transaction_stay() {
    let cluster = Cluster::single_node();
    run(&cluster, "MSET a 1 b 2");
    let mistake =
        "MULTI; INCR a; DEL a; INCR n; EXEC; MULTI; DEL b; INCR n; AK.ASSERT c PRESENT; EXEC";
    let since = super::last_index(&cluster) + 1;
    let commands = Vec::from_iter(mistake.split("; ").map(|line| Vec::from_iter(line.split(' '))));
    cluster.connect(0).expect("connect").pipeline(&commands).expect("the replies");
    let undo = super::undo_of(&cluster, &format!("--since {since} --command del"));
    arakoon(&cluster, &undo.replace(" --strict", "")).succeeds_with(&["Restored 1 key."]);
    assert_eq!(shown(&cluster, "MGET a b n"), r#"["2", "2", "1"]"#);
}

#[test]
fn a_split_keeps_the_values_that_it_removes() {
    let cluster = Cluster::single_node();
    for (mistake, later, filter) in [
        ("RENAME a b", "PING", " --match b"),
        ("RENAME a b", "PING", " --match b --replace"),
        ("RENAME a b", "SET a other", " --by-command rename"),
        ("MULTI; SET b only; DEL a; EXEC", "PING", " --by-command set"),
    ] {
        run(&cluster, "FLUSHALL; SET a only");
        let undo = undo_after(&cluster, mistake).replace(" --strict", filter);
        run(&cluster, later);
        let outcome = arakoon(&cluster, &undo);
        assert!(outcome.has(&["this splits", "has kept 1 value"]), "{}", outcome.text);
        assert_eq!(outcome.succeeded, later == "PING", "{}", outcome.text);
        assert_eq!(
            shown(&cluster, &format!("MGET b {}", kept_name(&cluster))),
            r#"[null, "only"]"#
        );
    }
}
