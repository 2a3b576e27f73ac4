//! What an import finds out before it deletes the cluster's data, and the options of a resumed one.

use std::process::{Command, Stdio};

use resp::Reply;
use rustix::process::{Pid, Signal, kill_process};
use test_support::{Cluster, eventually, program, run_alone};

use super::{Importer, Redis, ask, import_file, write_log};

const UNCHANGED: &str = "Nothing was changed";

fn cluster_with_data() -> Cluster {
    let cluster = Cluster::single_node();
    assert_eq!(ask(&cluster, "SET old 1"), Reply::OK);
    cluster
}

#[track_caller]
fn assert_untouched(cluster: &Cluster) {
    assert_eq!(ask(cluster, "KEYS *"), Reply::Array(vec![Reply::bulk("old")]));
    assert_eq!(ask(cluster, "SET old 1"), Reply::OK);
}

#[test]
fn options_and_limits_that_only_apply_checks_are_listed_and_skipped() {
    let cluster = cluster_with_data();
    let entry = format!("XADD wide 1-1 a {0} b {0}", "x".repeat(11 << 20));
    let lines = [
        "ZADD z 1 a",
        "ZUNIONSTORE union 1 z AGGREGATE MEAN",
        "ZINTERSTORE inter 1 z AGGREGATE MEAN",
        "BITFIELD bits SET u8 200000000 1",
        "SETRANGE range 600000000 x",
        "SETRANGE nothing 600000000 ",
        &entry,
        "RENAME z later",
    ];
    write_log(&cluster, "log", &lines);
    let listed =
        ["\"union\"", "\"inter\"", "\"bits\"", "\"range\"", "\"wide\"", "5 items would not fit"];
    import_file(&cluster, "log", "--dry-run").fails_with(&listed);
    import_file(&cluster, "log", "--replace").fails_with(&[listed[0], UNCHANGED]);
    assert_untouched(&cluster);
    import_file(&cluster, "log", "--replace --skip-unsupported").succeeds_with(&["Skipped 5"]);
    assert_eq!(ask(&cluster, "KEYS *"), Reply::Array(vec![Reply::bulk("later")]));
}

#[test]
fn a_command_that_fails_on_its_data_is_found_in_a_file_or_a_pipe() {
    let cluster = cluster_with_data();
    write_log(&cluster, "log", &["SETRANGE big 16777200 x", "APPEND big 0123456789abcdef"]);
    let cause = "rolled back at APPEND of key 'big'";
    import_file(&cluster, "log", "--dry-run").fails_with(&[cause]);
    import_file(&cluster, "log", "--replace --skip-unsupported").fails_with(&[cause, UNCHANGED]);

    let spool = tempfile::tempdir().expect("create a directory");
    let input = std::fs::File::open(cluster.file().with_file_name("log")).expect("open the file");
    let output = Command::new(program())
        .args([
            "import",
            "--file",
            "-",
            "--replace",
            "--connect",
            cluster.address(0),
            "--spool-dir",
        ])
        .arg(spool.path())
        .stdin(Stdio::from(input))
        .output()
        .expect("run the importer");
    assert!(String::from_utf8_lossy(&output.stderr).contains(cause), "{output:?}");
    assert_eq!(spool.path().read_dir().expect("list the directory").count(), 0);
    assert_untouched(&cluster);
}

#[test]
fn a_running_source_is_checked_before_anything_is_deleted() {
    let cluster = cluster_with_data();
    let source = Redis::start("databases 20");
    let from = source.address();
    source.run("RPUSH list a\nSELECT 17\nSET far 1");
    for options in ["--replace", "--replace --scan", "--merge"] {
        Importer::start(&cluster, &from, options).fails_with(&["\"far\"", UNCHANGED]);
    }
    source.run("ACL SETUSER default -lrange");
    for options in ["--replace --skip-unsupported", "--dry-run --skip-unsupported"] {
        Importer::start(&cluster, &from, options).fails_with(&["LRANGE is refused"]);
    }
    source.run("ACL SETUSER default +lrange -dump");
    Importer::start(&cluster, &from, "--replace --scan").fails_with(&["NOPERM", UNCHANGED]);
    assert_untouched(&cluster);
    Importer::start(&cluster, &from, "--replace --skip-unsupported").succeeds_with(&["1 skipped"]);
}

#[test]
fn the_rights_on_the_cluster_are_checked_before_anything_is_deleted() {
    let cluster = cluster_with_data();
    let source = Redis::start("");
    source.run("RPUSH list a");
    let import = |rules: &str| {
        let user = format!("ACL SETUSER importer reset on >sesame ~* +@all {rules}");
        assert_eq!(ask(&cluster, &user), Reply::OK);
        let (from, to) = (source.address(), cluster.address(0));
        let line = format!("import --from {from} --connect redis://importer:sesame@{to} --replace");
        Importer::run_line(&cluster, &line)
    };
    for (rules, denied) in [
        ("-rpush", "'rpush'"),
        ("-multi -rpush", "'rpush'"),
        ("-lrange", "'lrange'"),
        ("-ak.import|finish", "'ak.import|finish'"),
    ] {
        import(rules).fails_with(&[denied, UNCHANGED]);
        assert_untouched(&cluster);
    }
    import("-multi -hset").succeeds_with(&[]);
    assert_eq!(ask(&cluster, "KEYS *"), Reply::Array(vec![Reply::bulk("list")]));
}

#[test]
fn the_rights_for_the_comparison_of_a_rare_type_are_checked() {
    let cluster = cluster_with_data();
    let source = Redis::start("");
    source.run("DEBUG POPULATE 2000\nXADD rare * f v");
    assert_eq!(ask(&cluster, "ACL SETUSER default -xinfo"), Reply::OK);
    for options in ["--replace --verify-keys 1", "--replace --scan --verify-keys 1"] {
        Importer::start(&cluster, &source.address(), options).fails_with(&["xinfo", UNCHANGED]);
    }
    assert_untouched(&cluster);
}

#[test]
fn a_source_that_cannot_write_a_snapshot_is_not_asked_for_minutes() {
    let cluster = cluster_with_data();
    let source = Redis::start("repl-diskless-sync no");
    std::fs::create_dir(source.dir().join("dump.rdb")).expect("block the snapshot's name");
    Importer::start(&cluster, &source.address(), "--replace")
        .fails_with(&["cannot write a snapshot"]);
    assert_untouched(&cluster);
}

#[test]
fn a_merge_is_not_resumed_as_a_replacement() {
    let cluster = cluster_with_data();
    let source = Redis::start("");
    drop(Importer::follow(&cluster, &source.address(), "--merge"));
    Importer::start(&cluster, &source.address(), "--replace").fails_with(&["begun with --merge"]);
    Importer::start(&cluster, &source.address(), "").succeeds_with(&["keeps its keys"]);
    assert_untouched(&cluster);

    assert_eq!(ask(&cluster, "AK.IMPORT BEGIN 3 file MERGE"), Reply::OK);
    write_log(&cluster, "log", &["SET new 1"]);
    import_file(&cluster, "log", "--replace").fails_with(&["begun with --merge"]);
    import_file(&cluster, "log", "--merge").succeeds_with(&[]);
}

#[test]
fn an_import_that_has_skipped_something_resumes_only_with_that_option() {
    run_alone();
    let cluster = Cluster::single_node();
    let source = Redis::start("");
    // Loading this library takes more instructions than a node allows.
    let code =
        "#!lua name=slow\nfor i = 1, 11000000 do end redis.register_function('f', function() end)";
    assert_eq!(source.call(&["FUNCTION", "LOAD", code]), Reply::bulk("slow"));
    drop(Importer::follow(&cluster, &source.address(), "--skip-unsupported"));
    Importer::start(&cluster, &source.address(), "").fails_with(&["pass --skip-unsupported"]);
    Importer::start(&cluster, &source.address(), "--skip-unsupported")
        .succeeds_with(&["Resuming", "earlier runs"]);
}

#[test]
fn a_file_that_flushes_is_not_merged() {
    let cluster = cluster_with_data();
    write_log(&cluster, "log", &["SET new 1", "FLUSHDB"]);
    import_file(&cluster, "log", "--merge").fails_with(&["flushes or swaps database 0", UNCHANGED]);
    assert_untouched(&cluster);
    write_log(&cluster, "log", &["SELECT 1", "FLUSHDB"]);
    import_file(&cluster, "log", "--merge").succeeds_with(&[]);
}

#[test]
fn an_interrupted_check_leaves_no_files() {
    let (cluster, spool) = (cluster_with_data(), tempfile::tempdir().expect("create a directory"));
    let mut importer = Command::new(program())
        .args([
            "import",
            "--file",
            "-",
            "--replace",
            "--connect",
            cluster.address(0),
            "--spool-dir",
        ])
        .arg(spool.path())
        .stdin(Stdio::piped())
        .spawn()
        .expect("start the importer");
    let _input = importer.stdin.take();
    let files = || spool.path().read_dir().expect("list the directory").count();
    eventually("the input is being saved", || (files() == 1).then_some(()));
    kill_process(Pid::from_child(&importer), Signal::TERM).expect("signal the importer");
    assert!(!importer.wait().expect("the importer exits").success());
    assert_eq!(files(), 0);
    assert_untouched(&cluster);
}
