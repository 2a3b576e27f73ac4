//! The effects of selected writes that an undo does not revert.

use test_support::Cluster;

use super::{arakoon, ask, last_index, run, shown, undo_of};

const LIBRARY: &str = "#!lua name=shop\nredis.register_function('one', function() return 1 end)";

#[test]
fn a_flush_of_functions_is_named_until_they_are_loaded_again() {
    let cluster = Cluster::single_node();
    ask(&cluster, &["FUNCTION", "LOAD", LIBRARY]);
    run(&cluster, "SET a 1; ACL SETUSER intern on nopass ~* +@all");
    run(&cluster, "AUTH intern x; DEL a; FUNCTION FLUSH");
    let undo = undo_of(&cluster, "--user intern");
    let named = "deleted the function library shop";
    arakoon(&cluster, &format!("{undo} --dry-run")).succeeds_with(&[named]);
    arakoon(&cluster, &undo).fails_with(&[named, "Restored 1 key.", "the undo is incomplete"]);
    assert_eq!(shown(&cluster, "GET a"), r#""1""#);
    ask(&cluster, &["FUNCTION", "LOAD", LIBRARY]);
    arakoon(&cluster, &undo).succeeds_with(&["Nothing was changed"]);
}

#[test]
fn each_kind_of_definition_is_named_while_its_change_stands() {
    let cluster = Cluster::single_node();
    run(
        &cluster,
        "FT.CREATE old SCHEMA t TEXT; AK.FEED CREATE news PREFIX n:; ACL SETUSER app on nopass",
    );
    run(&cluster, "SCRIPT LOAD return(1)");
    let undo_since = |first: i64| {
        let range = format!("{first}-{}", last_index(&cluster));
        arakoon(&cluster, super::BACK_UP).succeeds_with(&[]);
        format!("restore-keys --from backup --undo {range} --config cluster.toml --yes")
    };
    for (mistake, named, repair) in [
        ("FT.CREATE new SCHEMA t TAG", "created the index new of database 0", "FT.DROPINDEX new"),
        ("FT.ALIASADD other old", "changed the index old", "FT.ALIASDEL other"),
        (
            "FT.ALTER old SCHEMA ADD n NUMERIC",
            "changed the index old",
            "FT.DROPINDEX old; FT.CREATE old SCHEMA t TEXT",
        ),
        ("AK.FEED DROP news", "deleted the feed news", "AK.FEED CREATE news PREFIX n:"),
        ("ACL SETUSER app +@all", "changed the user app", "ACL SETUSER app -@all"),
        ("ACL SETUSER guest on", "created the user guest", "ACL DELUSER guest"),
        ("CONFIG SET maxmemory 1gb", "changed the setting maxmemory,", "CONFIG SET maxmemory 0"),
        (
            "CONFIG SET once-ttl-seconds 7",
            "the setting once-ttl-seconds",
            "CONFIG SET once-ttl-seconds 9",
        ),
        (
            "CONFIG SET script-max-instructions 70000000",
            "setting script-max-instructions",
            "CONFIG SET script-max-instructions 80000000",
        ),
        (
            "CONFIG SET notify-keyspace-events KEA",
            "setting notify-keyspace-events",
            "CONFIG SET notify-keyspace-events K",
        ),
        ("SCRIPT FLUSH", "deleted all cached scripts", "SCRIPT LOAD return(1)"),
    ] {
        let first = last_index(&cluster) + 1;
        run(&cluster, mistake);
        let undo = undo_since(first);
        arakoon(&cluster, &undo).fails_with(&[named, "the undo is incomplete"]);
        run(&cluster, repair);
        arakoon(&cluster, &undo).succeeds_with(&[]);
    }

    // The entries that report a write are no effect of it, and neither is a change that the writes took back.
    run(&cluster, "SET n:1 a");
    let first = last_index(&cluster) + 1;
    run(
        &cluster,
        "FT.CREATE brief SCHEMA t TAG; FT.DROPINDEX brief; EVAL redis.call('del','n:1') 0",
    );
    arakoon(&cluster, &undo_since(first)).succeeds_with(&["Restored 1 key."]);
    let first = last_index(&cluster) + 1;
    run(&cluster, "XTRIM news MAXLEN 0");
    arakoon(&cluster, &undo_since(first)).fails_with(&["news, the stream of a feed"]);
}
