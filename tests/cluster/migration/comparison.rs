//! The comparison at the end of an import concerns values, whatever their size or encoding.

use resp::Reply;
use rustix::process::Signal;
use test_support::{Cluster, eventually};

use super::{Importer, Redis, ask, start_named};

fn eval(source: &Redis, script: &str) {
    let reply = source.call(&["EVAL", script, "0"]);
    assert!(!matches!(reply, Reply::Error(_)), "{reply:?}");
}

#[test]
fn a_hyperloglog_is_compared_by_its_registers() {
    let cluster = Cluster::single_node();
    let source = Redis::start("hll-sparse-max-bytes 10000");
    let importer = Importer::follow(&cluster, &source.address(), "");
    let elements: Vec<String> = (0..2500).map(|it| it.to_string()).collect();
    source
        .run(&format!("PFADD sparse {}\nPFADD dense a\nPFDEBUG TODENSE dense", elements.join(" ")));
    importer.cut_over(&["2 of 2 keys", "0 skipped"]);
    assert_ne!(ask(&cluster, "STRLEN sparse"), source.run("STRLEN sparse"));

    let importer = Importer::follow(&cluster, &source.address(), "--replace");
    eval(&source, "redis.set_repl(redis.REPL_NONE) redis.call('PFADD', 'dense', 'b')");
    importer.signal(Signal::TERM);
    importer.fails_with(&["key \"dense\" in database 0: its content differs"]);
}

#[test]
fn a_stream_is_compared_in_pages() {
    let cluster = Cluster::single_node();
    let source = Redis::start("");
    eval(&source, "for i = 1, 450 do redis.call('XADD', 's', '1-' .. i, 'f', i) end");
    let importer = Importer::follow(&cluster, &source.address(), "");
    let change = "redis.call('XDEL', 's', '1-450') redis.call('XADD', 's', '2-0', 'f', 450)";
    eval(&source, &format!("redis.set_repl(redis.REPL_NONE) {change}"));
    importer.signal(Signal::TERM);
    importer.fails_with(&["its content differs"]);
    // Each of the five attempts has read three pages.
    let statistics = source.text("INFO commandstats");
    assert!(statistics.contains("cmdstat_xrange:calls=15,"), "{statistics}");
}

#[test]
fn a_value_whose_reply_is_too_large_is_compared_by_its_length() {
    let cluster = Cluster::single_node();
    let source = Redis::start("list-compress-depth 1");
    eval(&source, "for i = 1, 70 do redis.call('RPUSH', 'l', string.rep('x', 1000000)) end");
    Importer::start(&cluster, &source.address(), "").succeeds_with(&["without their content: 1."]);
}

#[test]
fn the_streams_of_feeds_are_not_compared() {
    let cluster = Cluster::single_node();
    let source = Redis::start("");
    source.run("MSET config:a 1 other 2\nXADD both 1-1 f v");
    for stream in ["changes", "both"] {
        assert_eq!(ask(&cluster, &format!("AK.FEED CREATE {stream} PREFIX config:")), Reply::OK);
    }
    Importer::start(&cluster, &source.address(), "--replace --scan").succeeds_with(&["feeds"]);
    let importer = Importer::follow(&cluster, &source.address(), "--replace");
    source.run("SET config:b 2");
    importer.cut_over(&["feeds, which were not compared: 2"]);

    // A feed's stream does not make up for a missing key.
    let importer = Importer::follow(&cluster, &source.address(), "--replace --verify-keys 0");
    eval(&source, "redis.set_repl(redis.REPL_NONE) redis.call('SET', 'missing', 1)");
    importer.signal(Signal::TERM);
    importer.fails_with(&["database 0 has 5 keys"]);
}

#[test]
fn the_stream_of_a_feed_does_not_end_up_in_another_key() {
    let cluster = Cluster::single_node();
    let source = Redis::start("");
    assert_eq!(ask(&cluster, "AK.FEED CREATE changes PREFIX app:"), Reply::OK);
    let own = "XADD changes 1-1 f v";
    for (before, during) in [
        ("PING", "SWAPDB 0 1\nSELECT 1\nRPUSH changes a"),
        ("PING", "SWAPDB 0 1\nSWAPDB 1 2\nSWAPDB 0 1"),
        ("PING", "SWAPDB 0 1\nFLUSHDB\nSWAPDB 0 1\nFLUSHALL\nSET app:2 x"),
        ("PING", "RENAMENX app:1 changes"),
        ("SELECT 1\nSET changes x", "SELECT 1\nMOVE changes 0"),
        (own, "SWAPDB 0 1"),
        (own, "SET app:2 x\nCOPY changes copy\nRENAME changes other"),
        (own, "SET app:2 x\nMOVE changes 1"),
    ] {
        source.run(&format!("FLUSHALL\nSET app:1 x\n{before}"));
        let importer = Importer::follow(&cluster, &source.address(), "--replace");
        source.run(during);
        importer.cut_over(&["feeds, which were not compared: 1"]);
    }
}

#[test]
fn fields_that_have_expired_on_the_source_are_no_difference() {
    for source in ["ARAKOON_REDIS_8", "ARAKOON_VALKEY"].into_iter().filter_map(start_named) {
        let cluster = Cluster::single_node();
        source.run("DEBUG SET-ACTIVE-EXPIRE 0\nHSET some a 1 b 2 c 3\nHSET all a 1");
        let importer = Importer::follow(&cluster, &source.address(), "");
        source.run(
            "HPEXPIRE some 20 FIELDS 1 a\nHEXPIRE some 1000 FIELDS 1 b\nHPEXPIRE all 20 FIELDS 1 a",
        );
        importer.cut_over(&["2 of 2 keys"]);

        source
            .run("DEBUG SET-ACTIVE-EXPIRE 1\nDEBUG POPULATE 10000\nSELECT 1\nDEBUG POPULATE 10000");
        source.run("HSET brief a 1\nHSET lasting a 1 b 2");
        source.run("HPEXPIRE brief 1500 FIELDS 1 a\nHPEXPIRE lasting 1500 FIELDS 1 a");
        assert_eq!(ask(&cluster, "FLUSHALL"), Reply::OK);
        let importer = Importer::start(&cluster, &source.address(), "--scan --verify-keys 10");
        let has = |line| ask(&cluster, line) == Reply::Integer(1);
        eventually("the hash is copied or gone", || {
            (has("EXISTS lasting") || source.run("HLEN lasting") == Reply::Integer(1)).then_some(())
        });
        importer.signal(Signal::STOP);
        eventually("the hash is gone", || {
            (source.run("EXISTS brief") == Reply::Integer(0)).then_some(())
        });
        importer.signal(Signal::CONT);
        importer.succeeds_with(&[]);
    }
}
