//! Commands whose result depends on the source's version or encodings.

use resp::Reply;
use test_support::{Cluster, eventually};

use super::{Importer, Redis, ask, assert_same_data, import_file, start_named, write_log};

#[test]
fn a_claim_of_a_trimmed_entry_means_what_it_meant_on_the_source() {
    let cluster = Cluster::single_node();
    let claim =
        |name| format!("XCLAIM s g {name} 0 1-0 TIME 5 RETRYCOUNT 1 FORCE JUSTID LASTID 1-0");
    let lines =
        ["XADD s 1-0 f v", "XGROUP CREATE s g 0", &claim("one"), "XTRIM s MAXLEN 0", &claim("two")];
    for (name, is_kept) in [("appendonly.aof", true), ("appendonly.aof.1.incr.aof", false)] {
        write_log(&cluster, name, &lines);
        import_file(&cluster, name, "--replace").succeeds_with(&[]);
        let pending = ask(&cluster, "XPENDING s g - + 10 two");
        assert_eq!(pending != Reply::Array(Vec::new()), is_kept, "{name}: {pending:?}");
    }

    let source = Redis::start("");
    source.run("XADD s 1-0 f v\nXGROUP CREATE s g 0\nXREADGROUP GROUP g one STREAMS s >");
    let importer = Importer::follow(&cluster, &source.address(), "--replace");
    source.run("XTRIM s MAXLEN 0\nXCLAIM s g two 0 1-0 JUSTID");
    importer.cut_over(&[]);
    assert_eq!(ask(&cluster, "XPENDING s g"), source.run("XPENDING s g"));
}

#[test]
fn the_lag_of_a_group_is_right_after_deliveries_during_the_import() {
    let cluster = Cluster::single_node();
    let source = Redis::start("");
    source.run(&"XADD s * f v\n".repeat(10));
    source.run("XGROUP CREATE s g 0\nXREADGROUP GROUP g c COUNT 2 STREAMS s >");
    let importer = Importer::follow(&cluster, &source.address(), "");
    source.run("XREADGROUP GROUP g c COUNT 5 STREAMS s >");
    importer.cut_over(&[]);
    for line in ["XREADGROUP GROUP g c STREAMS s >", "XADD s * f v"] {
        source.run(line);
        ask(&cluster, line);
    }
    assert_eq!(ask(&cluster, "XINFO GROUPS s"), source.run("XINFO GROUPS s"));
}

#[test]
fn a_deadline_of_a_field_beyond_the_limit_is_lowered() {
    let Some(source) = start_named("ARAKOON_VALKEY") else { return };
    let cluster = Cluster::single_node();
    let importer = Importer::follow(&cluster, &source.address(), "");
    source.run("HSETEX h PXAT 99999999999999 FIELDS 1 a 1\nHPEXPIREAT h 99999999999998 FIELDS 1 a");
    importer.cut_over(&["0 skipped"]);
    let latest = Reply::Array(vec![Reply::Integer((1 << 46) - 1)]);
    assert_eq!(ask(&cluster, "HPEXPIRETIME h FIELDS 1 a"), latest);
}

const UNDEFINED: [&str; 8] = [
    "RPUSH l j i h g f e d c b a k l m n o p",
    "SORT l BY weight:* ALPHA LIMIT 2 5 STORE sorted",
    "LMOVE sorted derived LEFT LEFT",
    "ZADD mixed 1 b 2 z 3 a 4 c 5 d 6 b2 7 y",
    "ZRANGESTORE range mixed [b [d BYLEX",
    "ZREMRANGEBYLEX mixed [b [d",
    "ZADD equal 0 a 0 b 0 c",
    "ZREMRANGEBYLEX equal [b [c",
];

#[test]
fn a_result_that_redis_does_not_define_is_fetched_from_the_source() {
    let cluster = Cluster::single_node();
    let source = Redis::start("");
    let importer = Importer::follow(&cluster, &source.address(), "");
    source.run(&format!("{}\nEXPIRE sorted 1000\nSET mark 1", UNDEFINED.join("\n")));
    eventually("the import can be resumed again", || {
        let has_all = ask(&cluster, "EXISTS mark") == Reply::Integer(1);
        let status = format!("{:?}", ask(&cluster, "AK.IMPORT STATUS"));
        (has_all && status.contains(&source.info("master_replid"))).then_some(())
    });
    drop(importer);
    source.run("MULTI\nSORT l BY weight:* ALPHA LIMIT 1 9 STORE other\nZADD equal 0 d\nZREMRANGEBYLEX equal - [a\nEXEC");
    let text = Importer::start(&cluster, &source.address(), "").succeeds_with(&["Resuming"]);
    assert!(!text.contains("WARNING"), "{text}");
    assert_same_data(&cluster, &source);
}

#[test]
fn a_result_that_redis_does_not_define_stops_the_import_of_a_file() {
    let cluster = Cluster::single_node();
    write_log(&cluster, "log", &UNDEFINED);
    let listed = ["WARNING: key \"sorted\"", "\"derived\"", "\"range\"", "\"mixed\""];
    for options in ["--dry-run", "--replace", "", ""] {
        import_file(&cluster, "log", options).fails_with(&["\"sorted\"", "--skip-unsupported"]);
    }
    let text = import_file(&cluster, "log", "--skip-unsupported").succeeds_with(&listed);
    assert!(!text.contains("equal"), "{text}");
}

#[test]
fn commands_that_depend_on_a_key_in_doubt_do_not_fail_on_the_clusters_value() {
    let cluster = Cluster::single_node();
    let source = Redis::start("");
    let importer = Importer::follow(&cluster, &source.address(), "");
    // Some of these ranges empty the key on one side only.
    let mut lines = vec!["MULTI".to_owned()];
    for members in ["0 a 1 b 2 c", "0 b 1 c 2 a", "0 c 1 a 2 b", "0 c 1 b 2 a", "0 b 1 a 2 c"] {
        for range in ["- [b", "[b +", "[b [c", "[a [b", "[c +", "- [a", "[a +", "- [c"] {
            let fill = |key: &str| format!("ZADD {key} {members}\nZREMRANGEBYLEX {key} {range}");
            source.run(&format!("DEL probe\n{}", fill("probe")));
            let key = format!("key{}", lines.len());
            let next = match source.run("EXISTS probe") == Reply::Integer(1) {
                true => format!("RENAME {key} moved{key}"),
                false => format!("SET new 1\nRENAMENX new {key}\nINCR {key}"),
            };
            lines.push(format!("{}\n{next}", fill(&key)));
        }
    }
    source.run(&format!("{}\nEXEC", lines.join("\n")));
    let text = importer.cut_over(&[]);
    assert!(!text.contains("WARNING"), "{text}");
    assert_same_data(&cluster, &source);
}

#[test]
fn the_cluster_is_asked_for_the_scores_of_a_key_only_after_they_may_have_changed() {
    let cluster = Cluster::single_node();
    let mut lines = ["ZADD same 0 m", "ZREMRANGEBYLEX same [a [b"].repeat(50);
    for change in [
        [
            "ZADD added 0 m",
            "ZREMRANGEBYLEX added [a [b",
            "ZADD added 1 a",
            "ZREMRANGEBYLEX added [a [b",
        ],
        [
            "ZADD raised 0 m 0 n",
            "ZREMRANGEBYLEX raised [a [b",
            "ZINCRBY raised 1 m",
            "ZREMRANGEBYLEX raised [a [b",
        ],
    ] {
        lines.extend(change);
    }
    write_log(&cluster, "log", &lines);
    let text = import_file(&cluster, "log", "--skip-unsupported")
        .succeeds_with(&["\"added\"", "\"raised\""]);
    assert!(!text.contains("\"same\""), "{text}");
    let statistics = format!("{:?}", ask(&cluster, "INFO commandstats"));
    assert!(statistics.contains("cmdstat_ak.import|read:calls=10,"), "{statistics}");
}

#[test]
fn a_released_entry_stays_pending_after_it_was_trimmed() {
    let Some(source) = start_named("ARAKOON_REDIS_8") else { return };
    let cluster = Cluster::single_node();
    source.run("XADD s 1-0 f v\nXGROUP CREATE s g 0\nXREADGROUP GROUP g one STREAMS s >");
    let importer = Importer::follow(&cluster, &source.address(), "");
    source.run("XTRIM s MAXLEN 0");
    if source.call(&["XNACK", "s", "g", "FAIL", "IDS", "1", "1-0"]) != Reply::Integer(1) {
        return test_support::report_skipped("XNACK needs Redis 8.8");
    }
    importer.cut_over(&["1 of 1 keys"]);
    assert_ne!(ask(&cluster, "XPENDING s g - + 1"), Reply::Array(Vec::new()));
}

#[test]
fn a_silent_release_takes_its_delivery_back() {
    let cluster = Cluster::single_node();
    let claim = "XCLAIM s g one 0 1-0 TIME 5 RETRYCOUNT 3 FORCE JUSTID LASTID 1-0";
    let lines = ["XADD s 1-0 f v", "XGROUP CREATE s g 0", claim, "XNACK s g SILENT IDS 1 1-0"];
    write_log(&cluster, "log", &lines);
    import_file(&cluster, "log", "").succeeds_with(&[]);
    let pending = test_support::text::of(&ask(&cluster, "XPENDING s g - + 1"));
    assert!(pending.ends_with(", :2]]"), "{pending}");
    let consumers = ask(&cluster, "XINFO CONSUMERS s g");
    assert!(matches!(&consumers, Reply::Array(all) if all.len() == 1), "{consumers:?}");
}
