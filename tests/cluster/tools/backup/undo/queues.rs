//! Pops that an entry has run for blocked clients.

use resp::Reply;
use test_support::Cluster;

use super::{arakoon, last_index, run, shown, undo_of};
use crate::wire::Wire;

#[test]
fn the_pop_of_a_blocked_client_can_be_undone_apart_from_its_push() {
    let cluster = Cluster::single_node();
    let mut wire = Wire::to_master(&cluster);
    let mut worker = wire.another(&cluster);
    worker.send("BLMOVE jobs taken LEFT LEFT 0");
    wire.await_info("blocked_clients", 1);
    let index = last_index(&cluster) + 1;
    run(&cluster, "RPUSH jobs a b; INCR pushes");
    assert_eq!((worker.reply(), last_index(&cluster)), (Reply::bulk("a"), index));
    let undo = undo_of(&cluster, "--command blmove");
    arakoon(&cluster, &undo).succeeds_with(&["Restored"]);
    let after = shown(&cluster, "LRANGE jobs 0 -1; EXISTS taken; GET pushes");
    assert_eq!(after, r#"["a", "b"] :0 "1""#);
}

#[test]
fn the_writes_of_one_entry_can_be_undone_from_the_last_to_the_first() {
    let cluster = Cluster::single_node();
    let mut wire = Wire::to_master(&cluster);
    let mut worker = wire.another(&cluster);
    worker.send("BLPOP jobs 0");
    wire.await_info("blocked_clients", 1);
    let index = last_index(&cluster) + 1;
    // The pop runs second, although it has the last position in the entry.
    run(&cluster, "RPUSH jobs a b; LPUSH jobs c");
    assert_eq!(worker.reply(), Reply::Array(vec![Reply::bulk("jobs"), Reply::bulk("a")]));
    assert_eq!(last_index(&cluster), index);
    for (command, after) in [("lpush", r#"["b"]"#), ("blpop", r#"["a", "b"]"#), ("rpush", "[]")] {
        let undo = undo_of(&cluster, &format!("--since {index} --command {command}"));
        arakoon(&cluster, &undo).succeeds_with(&["Restored 1 key."]);
        assert_eq!(shown(&cluster, "LRANGE jobs 0 -1"), after, "{command}");
        arakoon(&cluster, &undo).succeeds_with(&["Nothing was changed"]);
    }
}
