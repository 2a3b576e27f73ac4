//! Mistakes whose keys belong together, or are in use again.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rustix::process::Signal;
use test_support::{Cluster, eventually};

use super::super::procedure::SetOnDrop;
use super::{arakoon, fill, finish, held_undo, last_index, next_command, run, shown, undo_of};

/// Sends `mistake`, and returns the command that undoes it.
pub(super) fn undo_after(cluster: &Cluster, mistake: &str) -> String {
    let since = last_index(cluster) + 1;
    run(cluster, mistake);
    undo_of(cluster, &format!("--since {since}"))
}

#[test]
fn a_write_stays_whole_until_the_later_one_is_undone_too() {
    let cluster = Cluster::single_node();
    let read = "DUMP a; DUMP b; DUMP c; SELECT 1; DUMP a; DUMP b";
    for (data, mistake, later) in [
        ("RPUSH a 1 2", "RENAME a b", "RPUSH a 3"),
        ("RPUSH a 1 2", "RENAME a b", "RENAME b c"),
        ("RPUSH a 1 2", "LMOVE a b LEFT LEFT; LMOVE b c LEFT LEFT", "LPOP c"),
        ("SET a 1", "MOVE a 1", "SET a 2"),
        ("MSET a 1 b 2; SELECT 1; SET a 3", "SWAPDB 0 1", "INCR a"),
        ("SET a 1", "COPY a b", "DEL a"),
        ("MSET a 1 c 2", "COPY a b", "RENAME c a"),
        ("SADD a 1; SADD b 2", "SUNIONSTORE b a", "SET a 1"),
        ("MSET a 100 b 100", "MULTI; DECRBY a 60; INCRBY b 60; EXEC", "SET b 161"),
        ("SET a 1; RPUSH b 1", "DEL a b", "RPUSH b 2"),
    ] {
        run(&cluster, &format!("FLUSHALL; {data}"));
        let before = run(&cluster, read);
        let (first, second) = (undo_after(&cluster, mistake), undo_after(&cluster, later));
        let after = run(&cluster, read);
        arakoon(&cluster, &first).fails_with(&["INCOMPLETE", "Nothing was changed"]);
        assert_eq!(run(&cluster, read), after, "{mistake}");
        arakoon(&cluster, &second).succeeds_with(&["Restored"]);
        arakoon(&cluster, &first).succeeds_with(&["Restored"]);
        assert_eq!(run(&cluster, read), before, "{mistake}");
    }
}

#[test]
fn the_next_command_sets_a_large_queue_back_and_keeps_its_new_jobs() {
    let cluster = Cluster::single_node();
    fill(&cluster, 150, |_, it| format!("RPUSH jobs {it}"));
    let undo = undo_after(&cluster, "RENAME jobs other");
    run(&cluster, "RPUSH jobs new");
    arakoon(&cluster, &format!("{undo} --dry-run")).succeeds_with(&["INCOMPLETE for 2 keys"]);
    let next = next_command(&arakoon(&cluster, &undo), "--replace");
    arakoon(&cluster, &next).succeeds_with(&["Restored 2 keys"]);
    run(&cluster, "LPOP jobs");
    arakoon(&cluster, &next).fails_with(&["but written or deleted since", "Nothing was changed"]);
    let prefix = next.split(' ').find(|it| it.starts_with("new:")).expect("a prefix");
    let read = format!("LLEN jobs; LRANGE {prefix}jobs 0 -1; DBSIZE");
    assert_eq!(shown(&cluster, &read), r#":149 ["new"] :2"#);
}

#[test]
fn a_flush_returns_without_deleted_keys_and_busy_ones_get_other_names() {
    let cluster = Cluster::single_node();
    run(&cluster, "RPUSH jobs 1 2; MSET idle 1 s:del 1 s:script 1 s:range 1 s:late 1 s:kept 1");
    let undo = undo_after(&cluster, "FLUSHDB");
    run(&cluster, "RPUSH jobs 3; DEL s:del; EVAL redis.call('del','s:script') 0; AK.DELPREFIX s:r");
    run(&cluster, "WATCH taken:jobs; SET taken:jobs 1; MULTI; DEL s:kept; EXEC");
    let (running, resume) = held_undo(&cluster, &undo);
    run(&cluster, "DEL s:late");
    resume.send(false).expect("the relay waits");
    finish(running).fails_with(&[
        "is INCOMPLETE for 5 keys",
        "--keep-both old:",
        "4 keys: deleted",
    ]);
    arakoon(&cluster, &format!("{undo} --keep-both taken:")).fails_with(&["another prefix"]);
    let both = format!("{undo} --keep-both old:");
    arakoon(&cluster, &both).succeeds_with(&["Restored 5 keys."]);
    assert_eq!(shown(&cluster, "LLEN jobs; LPOP old:jobs 2"), r#":1 ["1", "2"]"#);
    for line in [&both, &undo] {
        arakoon(&cluster, line).succeeds_with(&["Nothing was changed"]);
    }
    assert_eq!(shown(&cluster, "EXISTS idle s:kept jobs taken:jobs; DBSIZE"), ":4 :8");
    assert_eq!(shown(&cluster, "EXISTS old:s:del old:s:script old:s:range old:s:late"), ":4");
}

#[test]
fn the_undo_of_a_later_deletion_spares_an_earlier_undo() {
    let cluster = Cluster::single_node();
    run(&cluster, "MSET a 1 c 2");
    arakoon(&cluster, &undo_after(&cluster, "RENAME a b")).succeeds_with(&[]);
    run(&cluster, "DEL c");
    arakoon(&cluster, &undo_of(&cluster, "--command del"))
        .succeeds_with(&["1 write changed 1 key."]);
    assert_eq!(shown(&cluster, "MGET a b c"), r#"["1", null, "2"]"#);
}

#[test]
fn a_key_in_use_fails_every_undo() {
    let cluster = Cluster::single_node();
    run(&cluster, "MSET a 1 b 2 c 3");
    let (deletion, rename) = (undo_after(&cluster, "DEL a"), undo_after(&cluster, "RENAME b c"));
    run(&cluster, "INCR a; INCR b");
    arakoon(&cluster, &deletion).fails_with(&["INCOMPLETE"]);
    arakoon(&cluster, &deletion.replace(" --strict", "")).fails_with(&["INCOMPLETE"]);
    arakoon(&cluster, &rename.replace(" --strict", "")).fails_with(&["INCOMPLETE"]);
}

#[test]
fn a_shared_setting_and_a_growing_source_hold_back_no_undo() {
    let cluster = Cluster::single_node();
    run(&cluster, "SET rate 1; RPUSH list 1");
    let eval = "EVAL redis.call('set',KEYS[1],redis.call('get','rate')) 1";
    let undo = undo_after(&cluster, &format!("{eval} a; {eval} b; COPY list c"));
    run(&cluster, "INCR b; RPUSH list 2");
    arakoon(&cluster, &undo).fails_with(&["is INCOMPLETE for 1 key"]);
    assert_eq!(shown(&cluster, "EXISTS a c; GET b"), r#":0 "2""#);
}

#[test]
fn a_deleted_key_does_not_return_with_its_group() {
    let cluster = Cluster::single_node();
    run(&cluster, "SET session 1; SADD admins ann eve");
    let undo = undo_after(&cluster, "MULTI; DEL session admins; INCR runs; EXEC");
    run(&cluster, "DEL session");
    let both = format!("{undo} --replace --keep-both kept:");
    arakoon(&cluster, &both).succeeds_with(&["Restored"]);
    for line in [&both, &undo] {
        arakoon(&cluster, line).succeeds_with(&["Nothing was changed"]);
    }
    assert_eq!(shown(&cluster, "EXISTS session runs; EXISTS kept:session admins"), ":0 :2");
}

#[test]
fn a_repeated_deletion_and_a_removal_of_no_element_count_after_the_mistake() {
    let cluster = Cluster::single_node();
    let mut poller = cluster.connect(0).expect("connect");
    let mut poll = || (0..3).for_each(|_| drop(poller.call(&["DEL", "polled"]).expect("a reply")));
    poll();
    run(&cluster, "MSET polled 1 expired 1; SADD set a b");
    let undo = undo_after(&cluster, "DEL polled expired; SREM set a");
    poll();
    run(&cluster, "EXPIRE expired 0");
    run(&cluster, "SREM set a");
    arakoon(&cluster, &undo).fails_with(&["2 keys: deleted", "1 key: written by others"]);
    assert_eq!(shown(&cluster, "EXISTS polled expired; SCARD set"), ":0 :1");
}

#[test]
fn a_retry_of_the_mistake_is_no_second_deletion() {
    let cluster = Cluster::single_node();
    run(&cluster, "SET a 1");
    let undo = undo_after(&cluster, "AK.ONCE id DEL a");
    run(&cluster, "SET b 1; AK.ONCE id DEL a");
    arakoon(&cluster, &undo).succeeds_with(&["Restored 1 key."]);
}

#[test]
fn empty_polls_do_not_block_an_undo_but_a_delivery_does() {
    let (cluster, stop) = (Cluster::single_node(), AtomicBool::new(false));
    for name in ["idle", "busy"] {
        run(&cluster, &format!("XADD {name} 1 n 1; XADD {name} 2 n 2; XGROUP CREATE {name} g 0"));
    }
    let undo = undo_after(&cluster, "XTRIM idle MAXLEN 0; XTRIM busy MAXLEN 1");
    run(&cluster, "XREADGROUP GROUP g first STREAMS idle busy > >");
    std::thread::scope(|scope| {
        scope.spawn(|| {
            // Each poll of a new consumer changes the stream.
            for number in (0..).take_while(|_| !stop.load(Ordering::SeqCst)) {
                run(&cluster, &format!("XREADGROUP GROUP g c{} STREAMS idle >", number % 20));
                std::thread::sleep(Duration::from_millis(5));
            }
        });
        let _stop = SetOnDrop(&stop);
        arakoon(&cluster, &undo).fails_with(&["Restored 1 key.", "is INCOMPLETE for 1 key"]);
    });
    assert_eq!(shown(&cluster, "XLEN idle; XLEN busy; DBSIZE"), ":2 :1 :2");
}

#[test]
fn data_from_a_key_that_has_expired_since_is_not_deleted() {
    let cluster = Cluster::single_node();
    run(&cluster, "RPUSH brief 1 2; PEXPIRE brief 1000; LMOVE brief lasting LEFT LEFT");
    let undo = undo_of(&cluster, "--command lmove");
    eventually("the key expires", || (shown(&cluster, "EXISTS brief") == ":0").then_some(()));
    let next = next_command(&arakoon(&cluster, &undo), "--renew-ttls");
    assert_eq!(shown(&cluster, "LLEN lasting"), ":1");
    arakoon(&cluster, &format!("{next} --dry-run")).succeeds_with(&["\ncreate ", "\ndelete "]);
}

#[test]
fn one_write_of_an_entry_is_selected_by_its_position() {
    let cluster = Cluster::single_node();
    run(&cluster, "MSET a 1 b 2 c 3");
    undo_after(&cluster, "DEL a; DEL b; DEL c");
    let listed = arakoon(&cluster, "history --from backup --command del --positions");
    listed.succeeds_with(&["share an index"]);
    let line = listed.text.lines().find(|it| it.ends_with(" b")).expect("a line");
    let write = line.split_whitespace().nth(1).expect("an index");
    arakoon(
        &cluster,
        &format!("restore-keys --from backup --undo {write} --config cluster.toml -y"),
    )
    .succeeds_with(&["1 write changed 1 key."]);
    assert_eq!(shown(&cluster, "MGET a b c"), r#"[null, "2", null]"#);
}

#[test]
fn a_write_in_the_last_moment_keeps_both_keys_of_a_move() {
    let cluster = Cluster::single_node();
    for elements in [2, 150] {
        run(&cluster, "FLUSHALL");
        fill(&cluster, elements, |_, it| format!("RPUSH a {it}"));
        let (running, resume) = held_undo(&cluster, &undo_after(&cluster, "MOVE a 1"));
        run(&cluster, "RPUSH a new");
        resume.send(false).expect("the relay waits");
        finish(running).fails_with(&["is INCOMPLETE for 2 keys"]);
        let lengths = shown(&cluster, "DBSIZE; LLEN a; SELECT 1; LLEN a");
        assert!(lengths.starts_with(":1 :1 ") && lengths.ends_with(&format!(":{elements}")));
    }
}

#[test]
fn an_undo_continues_after_a_failover() {
    let mut cluster = Cluster::start();
    fill(&cluster, 150, |_, it| format!("RPUSH a {it}"));
    let undo = undo_after(&cluster, "MULTI; RENAME a b; INCR n; EXEC");
    let (running, resume) = held_undo(&cluster, &undo);
    cluster.kill(cluster.master());
    resume.send(true).expect("the relay waits");
    finish(running).succeeds_with(&["Restored 3 keys"]);
    assert_eq!(shown(&cluster, "LLEN a; DBSIZE"), ":150 :1");
}

#[test]
fn a_swap_that_takes_several_transactions_loses_nothing_when_its_undo_is_killed() {
    let cluster = Cluster::single_node();
    // These names exceed what one transaction takes.
    fill(&cluster, 200, |number, name| format!("SET {name} {number}"));
    run(&cluster, "SET last 1");
    let undo = undo_after(&cluster, "SWAPDB 0 1");
    let later = undo_after(&cluster, "SELECT 1; INCR last");
    arakoon(&cluster, &undo).fails_with(&["INCOMPLETE for 402 keys", "Nothing was changed"]);
    arakoon(&cluster, &later).succeeds_with(&[]);
    let refused = arakoon(&cluster, &undo);
    refused.fails_with(&["more keys than one transaction", "Nothing was changed"]);
    let undo = next_command(&refused, "--undo");
    let (running, resume) = held_undo(&cluster, &undo);
    assert!(running.text().contains("several transactions"));
    running.signal(Signal::STOP);
    resume.send(false).expect("the relay waits");
    eventually("the first part is written", || (shown(&cluster, "DBSIZE") == ":201").then_some(()));
    drop(running);
    arakoon(&cluster, &undo).succeeds_with(&["already set back", "Restored"]);
    assert!(shown(&cluster, "SELECT 1; DBSIZE").ends_with(":0"));
    assert_eq!(shown(&cluster, "DBSIZE; GET last"), r#":201 "1""#);
}

#[test]
fn the_next_command_has_all_options_but_a_password() {
    let cluster = Cluster::single_node();
    run(&cluster, "ACL SETUSER ann on >sesame ~* +@all; RPUSH jobs old");
    let undo = undo_after(&cluster, "DEL jobs").replace(" --config cluster.toml", "");
    run(&cluster, "RPUSH jobs new");
    let address = cluster.address(0);
    // `arakoon` fails the test if the output has the password.
    arakoon(&cluster, &format!("{undo} --connect redis://ann:sesame@{address}"))
        .fails_with(&["Add your --connect"]);
    arakoon(&cluster, &format!("{undo} --connect {address} --user ann --pass sesame"))
        .fails_with(&["Add your --pass"]);
    std::fs::write(cluster.file().with_file_name("ann.txt"), "sesame").expect("write the file");
    let options =
        format!("--spool-dir . --memory 512MiB --connect {address} --pass-file ann.txt --user ann");
    let next = next_command(&arakoon(&cluster, &format!("{undo} {options}")), &options);
    arakoon(&cluster, &next).succeeds_with(&["Restored 1 key."]);
    assert_eq!(shown(&cluster, "LRANGE jobs 0 -1; DBSIZE"), r#"["new"] :2"#);
}
