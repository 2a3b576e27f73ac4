//! An import opens the cluster only with a whole copy, and shows no part of one.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::RecvTimeoutError;
use std::time::{Duration, Instant};

use resp::Reply;
use rustix::process::Signal;
use test_support::{Cluster, eventually};

use super::{Importer, Redis, ask, import_file, is_refused, wait_for_copy, write_log};

#[test]
fn a_client_that_only_deletes_holds_up_the_cutover() {
    let cluster = Cluster::single_node();
    let source = Redis::start("");
    source.run("DEBUG POPULATE 5000");
    let mut importer = Importer::follow(&cluster, &source.address(), "--verify-keys 0");
    let is_done = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            for number in (0..4000).take_while(|_| !is_done.load(Ordering::Relaxed)) {
                source.run(&format!("DEL key:{number}"));
                std::thread::sleep(Duration::from_millis(20));
            }
        });
        importer.signal(Signal::TERM);
        importer.wait_for("still being written to");
        assert!(is_refused(&cluster, "SET k v", "IMPORTING"));
        is_done.store(true, Ordering::Relaxed);
    });
    importer.succeeds_with(&["had no writes"]);
    assert_eq!(ask(&cluster, "DBSIZE"), source.run("DBSIZE"));
}

#[test]
fn a_writer_that_pauses_for_longer_than_the_import_holds_up_the_cutover() {
    assert_slow_writer_is_noticed("", "still being written to");
}

#[test]
fn a_slow_writer_holds_up_a_cutover_right_after_the_copy() {
    assert_slow_writer_is_noticed("--follow", "still being written to");
}

#[test]
fn a_slow_writer_fails_a_short_scan() {
    assert_slow_writer_is_noticed("--scan", "stop its writers");
}

/// The writer connects for each write, so the source's CLIENT LIST does not show it.
fn assert_slow_writer_is_noticed(options: &str, phrase: &str) {
    let cluster = Cluster::single_node();
    let source = Redis::start("repl-diskless-sync-delay 0");
    let write = || source.run("INCR beats");
    write();
    let mut importer = Importer::start(&cluster, &source.address(), options);
    let (stop, stopped) = std::sync::mpsc::channel::<()>();
    std::thread::scope(|scope| {
        scope.spawn(move || {
            while stopped.recv_timeout(Duration::from_secs(5)) == Err(RecvTimeoutError::Timeout) {
                write();
            }
        });
        let _stop = stop;
        if options == "--follow" {
            importer.wait_for("Caught up");
            importer.signal(Signal::TERM);
        }
        importer.wait_for(phrase);
        assert!(is_refused(&cluster, "SET k v", "IMPORTING"));
    });
}

#[test]
fn a_long_comparison_does_not_shorten_the_watch() {
    let cluster = Cluster::single_node();
    let source = Redis::start("repl-diskless-sync-delay 0");
    source.run("DEBUG POPULATE 10000");
    let began = Instant::now();
    Importer::start(&cluster, &source.address(), "--verify-keys 10000").succeeds_with(&[]);
    assert!(began.elapsed() >= Duration::from_secs(10), "{:?}", began.elapsed());
}

#[test]
fn a_scan_waits_for_sentinel_to_demote_its_source() {
    let cluster = Cluster::single_node();
    let source = Redis::start("");
    source.run("SET k v");
    let mut sentinel = source.connect();
    sentinel.call(&["SUBSCRIBE", "__sentinel__:hello"]).expect("the source replies");
    let mut importer = Importer::start(&cluster, &source.address(), "--scan");
    importer.wait_for("Watching the source");
    let text = importer.text();
    let seconds =
        text.split("writers for ").nth(1).and_then(|it| it.split(' ').next()?.parse().ok());
    assert!(seconds > Some(10_u32), "{text}");
    source.run("REPLICAOF 127.0.0.1 1");
    importer.fails_with(&["failed over", "still open"]);
}

#[test]
fn a_cutover_needs_the_master_that_sentinel_announces() {
    let cluster = Cluster::single_node();
    let source = Redis::start("");
    let announce = |port: u16, epoch: u64| {
        source.run(&format!(
            "PUBLISH __sentinel__:hello 127.0.0.1,1,id,9,shop,127.0.0.1,{port},{epoch}"
        ));
    };
    for (port, ending) in
        [(1, "Sentinel has replaced the master"), (source.port, "open to clients")]
    {
        let importer = Importer::follow(&cluster, &source.address(), "");
        announce(source.port, 5);
        announce(port, 6);
        importer.signal(Signal::TERM);
        eventually("the cutover ends", || {
            announce(port, 6);
            importer.text().contains(ending).then_some(())
        });
        assert_eq!(is_refused(&cluster, "SET k v", "IMPORTING"), port != source.port);
        ask(&cluster, "AK.IMPORT ABORT");
    }
}

#[test]
fn an_incomplete_copy_is_not_read_except_in_a_merge() {
    let dir = tempfile::tempdir().expect("a directory");
    let cluster = Cluster::start_in(dir, 1, "lease = \"5s\"\nenable_debug_command = \"local\"");
    write_log(&cluster, "log", &["RPUSH list a", "INCR list"]);
    import_file(&cluster, "log", "").fails_with(&["WRONGTYPE"]);
    for line in [
        "LLEN list",
        "GET missing",
        "DBSIZE",
        "SCAN 0",
        "RANDOMKEY",
        "EVAL_RO return(redis.call('GET','k')) 0",
        "CLUSTER COUNTKEYSINSLOT 1",
        "CLUSTER GETKEYSINSLOT 1 10",
        "DEBUG OBJECT list",
        "MEMORY USAGE list",
        "OBJECT ENCODING list",
    ] {
        assert!(is_refused(&cluster, line, "LOADING"), "{line}: {:?}", ask(&cluster, line));
    }
    for line in
        ["LPOP missing", "BLPOP missing 0.01", "EVAL return(redis.call('LPOP','missing')) 0"]
    {
        assert!(is_refused(&cluster, line, "IMPORTING"), "{line}: {:?}", ask(&cluster, line));
    }
    let export = format!("export --file dump.rdb --connect {}", cluster.address(0));
    Importer::run_line(&cluster, &export).fails_with(&["open import", "--drop-unsupported"]);
    assert_eq!(ask(&cluster, "AK.IMPORT FINISH"), Reply::OK);
    assert_eq!(ask(&cluster, "SET mine 1"), Reply::OK);
    import_file(&cluster, "log", "--merge").fails_with(&["WRONGTYPE"]);
    assert_eq!(ask(&cluster, "GET mine"), Reply::bulk("1"));
}

#[test]
fn indexes_are_created_during_an_import_and_outlast_its_new_start() {
    let cluster = Cluster::single_node();
    let source = Redis::start("");
    source.run("HSET item:1 color red\nHSET item:2 color red\nHSET item:3 color blue");
    assert_eq!(ask(&cluster, "FT.CREATE before PREFIX 1 item: SCHEMA color TAG"), Reply::OK);
    let importer = Importer::follow(&cluster, &source.address(), "--replace");
    for line in ["FT.CREATE during PREFIX 1 item: SCHEMA color TAG", "FT.ALIASADD alias during"] {
        assert_eq!(ask(&cluster, line), Reply::OK);
    }
    assert!(is_refused(&cluster, "FT.DROPINDEX during DD", "IMPORTING"));
    wait_for_copy(&cluster, &source);
    drop(importer);
    source.run("DEBUG CHANGE-REPL-ID\nDEL item:2");
    Importer::start(&cluster, &source.address(), "").succeeds_with(&["cannot be resumed"]);
    for index in ["before", "alias"] {
        let found = ask(&cluster, &format!("FT.SEARCH {index} @color:{{red}} NOCONTENT"));
        assert_eq!(found, Reply::Array(vec![Reply::Integer(1), Reply::bulk("item:1")]));
    }
}

#[test]
fn an_import_whose_keys_would_be_evicted_stays_open() {
    let cluster = Cluster::single_node();
    let source = Redis::start("");
    source.run("DEBUG POPULATE 10 key 1000");
    assert_eq!(ask(&cluster, "CONFIG SET maxmemory 5kb maxmemory-policy allkeys-lru"), Reply::OK);
    Importer::start(&cluster, &source.address(), "").fails_with(&["would evict", "still open"]);
    assert_eq!(ask(&cluster, "CONFIG SET maxmemory 100mb"), Reply::OK);
    Importer::start(&cluster, &source.address(), "").succeeds_with(&["Resuming"]);
    assert_eq!(ask(&cluster, "DBSIZE"), Reply::Integer(10));
}
