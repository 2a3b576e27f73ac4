//! The commands that sources replicate, and the keys that do not fit.

use resp::Reply;
use test_support::{Access, Cluster, report_reduced};

use super::{Importer, Redis, ask, assert_same_data, start_named, wait_for_copy};

/// Every source has these commands, and replicates most of them in another form.
const COMMON: &str = "SET gone 1
    FLUSHALL ASYNC
    SETEX a 1000 1
    SET a 2 GET KEEPTTL
    GETEX a PERSIST
    EXPIRE a 1000 NX
    INCRBYFLOAT f 1.5
    GETDEL f
    RPUSH l 3 1 2 4
    BLMPOP 0 1 l LEFT COUNT 1
    BLMOVE l l2 RIGHT LEFT 0
    SORT l STORE sorted
    ZADD z 1 a 2 b 0.1 c
    BZPOPMAX z 0
    ZRANGESTORE z2 z 0 -1
    GEOADD geo 13.4 52.5 a
    GEOSEARCHSTORE near geo FROMMEMBER a BYRADIUS 1 km
    PFADD p a b
    PFMERGE p2 p
    BITFIELD bits INCRBY u8 0 7
    XADD s MAXLEN ~ 100 LIMIT 10 * a 1
    XADD s * a 2
    XADD s * a 3
    XGROUP CREATE s g 0
    XREADGROUP GROUP g one COUNT 2 STREAMS s >
    XREADGROUP GROUP g two NOACK STREAMS s >
    XAUTOCLAIM s g three 0 0 COUNT 1
    XGROUP DELCONSUMER s g two
    XADD t 1-1 a 1
    XTRIM t MINID ~ 5 LIMIT 1000
    XSETID t 9-9
    SPUBLISH channel message
    MOVE l2 2
    SWAPDB 2 6
    SELECT 8
    SET gone 1
    FLUSHDB";

/// Only Redis 7.4 to 8.8 or Valkey 8 to 9.1 have these commands.
const NEWER: [&str; 20] = [
    "HEXPIRE h 1000 NX FIELDS 1 a",
    "HPEXPIRE h 1 FIELDS 1 b",
    "HSETEX h FNX EX 1000 FIELDS 1 e 5",
    "HGETEX h EX 2000 FIELDS 1 c",
    "HGETDEL h FIELDS 1 d",
    "HINCRBYFLOAT h a 1.5",
    "SET a 3 IFEQ 2 EX 1000",
    "MSETEX 2 x 1 y 2 EX 1000",
    "DELEX x IFEQ 1",
    "DELIFEQ y 2",
    "INCREX n BYINT 2 EX 1000",
    "XADD once IDMP producer message * f v",
    "XADD once IDMP producer message * f v",
    "XADD u IDMP producer 1 * a 1",
    "XADD u KEEPREF IDMPAUTO producer MAXLEN 5 * a 2",
    "XCFGSET u IDMP-DURATION 100",
    "XREADGROUP GROUP g four CLAIM 0 COUNT 1 STREAMS u >",
    "XNACK u g FAIL IDS 1 1-1",
    "XNACK u g SILENT IDS 1 1-2 RETRYCOUNT 7",
    "XACKDEL u g IDS 1 1-1",
];

#[test]
fn replicated_commands_have_the_same_effect() {
    let cluster = Cluster::single_node();
    let source = Redis::start("");
    let importer = Importer::follow(&cluster, &source.address(), "");
    source.run(COMMON);
    let Reply::Bulk(dump) = source.run("DUMP s") else { panic!("the stream exists") };
    assert_eq!(source.call(&[b"RESTORE", &b"restored"[..], b"1000000", &dump]), Reply::OK);
    for name in ["kept", "deleted"] {
        let code = format!("#!lua name={name}\nredis.register_function('{name}', function() end)");
        assert_eq!(source.call(&["FUNCTION", "LOAD", &code]), Reply::bulk(name));
    }
    source.run("FUNCTION DELETE deleted");
    importer.cut_over(&["had no writes"]);
    assert_same_data(&cluster, &source);
    assert_eq!(ask(&cluster, "XPENDING s g"), source.run("XPENDING s g"));
}

#[test]
fn the_commands_of_newer_sources_have_the_same_effect() {
    let cluster = Cluster::single_node();
    let mut named =
        ["ARAKOON_SOURCE_SERVER", "ARAKOON_REDIS_8"].into_iter().filter_map(std::env::var_os);
    let program = named.find(|it| !it.is_empty()).unwrap_or("redis-server".into());
    let source = Redis::start_program(program, "", Access::default());
    let call = |line: &str| source.call(&line.split(' ').collect::<Vec<_>>());
    source.run("HSET h a 1 b 2 c 3 d 4 old 5\nSET a 2\nXADD u 1-1 a 1\nXADD u 1-2 a 1");
    source.run("XGROUP CREATE u g 0\nXREADGROUP GROUP g one STREAMS u >");
    let has_field_deadlines = !matches!(call("HEXPIRE h 1000 FIELDS 1 old"), Reply::Error(_));
    let importer = Importer::follow(&cluster, &source.address(), "");
    let unknown = NEWER.iter().filter(|line| matches!(call(line), Reply::Error(_))).count();
    if !has_field_deadlines {
        report_reduced(&format!("the source lacks {unknown} commands; set ARAKOON_REDIS_8"));
    }
    importer.cut_over(&["0 skipped"]);
    let deadlines = has_field_deadlines.then_some("HPEXPIRETIME h FIELDS 6 a b c d e old");
    let reads = ["MGET a x y n", "PEXPIRETIME a", "XRANGE u - +", "XLEN once"];
    for line in reads.into_iter().chain(deadlines) {
        assert_eq!(ask(&cluster, line), call(line), "{line}");
    }
}

#[test]
fn a_retry_is_recognized_after_an_import_and_after_an_export() {
    let Some(source) = start_named("ARAKOON_REDIS_8") else { return };
    let (cluster, mut added) = (Cluster::single_node(), Vec::new());
    let mut fill = |key: &str| {
        source.run(&format!("XADD {key} * f v\nXCFGSET {key} IDMP-DURATION 5000"));
        for options in ["IDMP p trimmed MAXLEN 0", "IDMP p m", "IDMP p m", "IDMPAUTO q"] {
            let line = format!("XADD {key} {options} * f v name 1");
            added.push((source.run(&line), line));
        }
    };
    fill("saved");
    let importer = Importer::follow(&cluster, &source.address(), "");
    fill("replicated");
    importer.cut_over(&["0 skipped"]);

    let export = format!("export --file dump.rdb --connect {} --target", cluster.address(0));
    let run = |target: &str| Importer::run_line(&cluster, &format!("{export} {target}"));
    run("redis-8").fails_with(&["IDMP in 2 streams", "\"saved\"", "--target redis-8.6"]);
    run("redis-8 --drop-unsupported").succeeds_with(&["IDMP in 2 streams"]);
    let file = cluster.file().with_file_name("dump.rdb");
    std::fs::remove_file(&file).expect("remove the file");
    run("redis-8.6").succeeds_with(&[]);
    let mut copy = source;
    std::fs::copy(file, copy.dir().join("dump.rdb")).expect("copy the file");
    copy.restart();
    for (id, line) in added {
        assert_eq!([ask(&cluster, &line), copy.run(&line)], [id.clone(), id], "{line}");
    }
    for key in ["saved", "replicated"] {
        let info = test_support::text::of(&copy.run(&format!("XINFO STREAM {key}")));
        for part in ["\"length\", :2,", "\"idmp-duration\", :5000", "\"iids-added\", :3"] {
            assert!(info.contains(part), "{info}");
        }
    }
}

#[test]
fn keys_that_do_not_fit_stop_the_import_or_are_skipped_with_their_later_commands() {
    let cluster = Cluster::single_node();
    let source = Redis::start("databases 20");
    let from = source.address();
    source.run("SETRANGE huge 17000000 x\nSET small 1\nSET derived 1\nSELECT 17\nSET far 1");
    let listed = ["key \"huge\" in database 0", "key \"far\" in database 17"];
    Importer::run_line(&cluster, &format!("import --from {from} --dry-run")).fails_with(&listed);
    Importer::start(&cluster, &from, "").fails_with(&[listed[0], "--skip-unsupported"]);

    let importer = Importer::follow(&cluster, &from, "--skip-unsupported");
    source.run("APPEND huge y\nCOPY huge derived REPLACE\nRENAME huge renamed\nSET huge new");
    source.run("SET moved 1\nMOVE moved 18\nSELECT 17\nINCR far");
    let large = "x".repeat(17 << 20);
    source.call(&["MSET", "before", "1", "small", &large, "after", "1"]);
    source.run("APPEND small y\nDEL renamed\nSET renamed new");
    wait_for_copy(&cluster, &source);
    let (one, new) = (Reply::bulk("1"), Reply::bulk("new"));
    let expected = Reply::Array([vec![Reply::Null; 3], vec![one; 2], vec![new; 2]].concat());
    assert_eq!(ask(&cluster, "MGET derived small moved before after huge renamed"), expected);
    let text = importer.text();
    assert!(["derived", "small", "moved"].iter().all(|key| text.contains(key)), "{text}");

    // A new importer does not know the skipped keys, so it must not resume.
    drop(importer);
    source.run("APPEND small z");
    Importer::start(&cluster, &from, "--skip-unsupported").succeeds_with(&["starts again"]);
    assert_eq!(ask(&cluster, "MGET derived small moved before after huge renamed"), expected);
}

#[test]
fn commands_and_transactions_of_any_size_go_in_pieces() {
    let cluster = Cluster::single_node();
    let source = Redis::start("");
    let importer = Importer::follow(&cluster, &source.address(), "");
    let element = "x".repeat(1 << 20);
    let push: Vec<&str> = ["RPUSH", "list"].into_iter().chain([&*element; 40]).collect();
    assert_eq!(source.call(&push), Reply::Integer(40));
    wait_for_copy(&cluster, &source);
    assert!(importer.peak_mib() < 256, "the importer took {} MiB", importer.peak_mib());
    importer.cut_over(&["were compared without their content: 1."]);
    assert_eq!(ask(&cluster, "LLEN list"), Reply::Integer(40));
}
