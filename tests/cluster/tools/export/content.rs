//! The exported data equals what a real server holds after the same commands.

use std::path::{Path, PathBuf};
use std::process::Command;

use resp::Reply;
use test_support::{Client, Cluster, eventually, report_skipped, run};

use super::{Outcome, Server, ask, check_rdb, command, export, file, master, redis_cli};

const LIBRARY: &str = "#!lua name=lib\nredis.register_function('seven', function() return 7 end)";
const DEADLINE_MS: u64 = 4_000_000_000_123;

/// Reads of what DEBUG DIGEST does not cover.
const BEYOND_DIGEST: [&str; 9] = [
    "PEXPIRETIME string",
    "PEXPIRETIME list:3000",
    "XINFO STREAM emptied",
    "XINFO GROUPS stream:1",
    "XINFO GROUPS stream:3000",
    "XPENDING stream:3000 readers",
    "XPENDING stream:3000 readers - + 1 idle",
    "XRANGE stream:3000 - + COUNT 150",
    "FCALL seven 0",
];

/// Returns commands that create every type, from one element to many tree nodes, in two databases.
fn commands() -> Vec<Vec<Vec<u8>>> {
    let mut lines: Vec<String> = Vec::new();
    for size in [1, 40, 3000] {
        let all =
            |item: &dyn Fn(usize) -> String| (0..size).map(item).collect::<Vec<_>>().join(" ");
        let name = |at: usize| if at % 3 == 1 { at.to_string() } else { format!("m{at:0>30}") };
        lines.push(format!("RPUSH list:{size} {}", all(&name)));
        lines.push(format!("SADD set:{size} {}", all(&name)));
        lines.push(format!("HSET hash:{size} {}", all(&|at| format!("{} -{at}", name(at)))));
        lines
            .push(format!("ZADD zset:{size} {}", all(&|at| format!("{}.25 {}", at / 2, name(at)))));
        lines.extend((1..=size).map(|at| {
            format!("XADD stream:{size} {}-{} f{} {}", 1 + at / 4, at % 4, at % 7 / 6, name(at))
        }));
        lines.push(format!("XGROUP CREATE stream:{size} readers 0 ENTRIESREAD 0"));
    }
    lines.extend((0..2000).map(|at| format!("SET key:{at} {at:0>100}")));
    lines.extend([
        format!("SET string text PXAT {DEADLINE_MS}"),
        format!("PEXPIREAT list:3000 {DEADLINE_MS}"),
        format!("XADD wide 1-1 small 1 large {}", "x".repeat(70_000)),
        format!("RPUSH list:40 {}", "y".repeat(70_000)),
    ]);
    lines.extend(
        [
            "MSET zero 0 padded 007 small -128 medium 32768 large 9223372036854775807",
            "SETRANGE huge 3000000 end",
            "ZADD zset:40 -inf low +inf high 1e-300 tiny",
            "ZREMRANGEBYRANK zset:3000 100 700",
            "GEOADD places 13.361389 38.115556 palermo",
            "XREADGROUP GROUP readers ann COUNT 300 STREAMS stream:3000 >",
            "XREADGROUP GROUP readers bob COUNT 200 STREAMS stream:3000 >",
            "XGROUP CREATECONSUMER stream:3000 readers idle",
            "XGROUP CREATE stream:3000 late $ ENTRIESREAD 3000",
            "XCLAIM stream:3000 readers bob 0 2-0 TIME 1000 RETRYCOUNT 5",
            "XACK stream:3000 readers 3-0",
            "XDEL stream:3000 4-0",
            "XADD emptied 5-5 f v",
            "XDEL emptied 5-5",
            "SELECT 3",
            "SET flushed v",
            "FLUSHDB",
            "SELECT 15",
            "SADD string other database",
            "SELECT 0",
        ]
        .map(str::to_owned),
    );
    let words = |line: &String| line.split(' ').map(Vec::from).collect();
    let mut commands: Vec<Vec<Vec<u8>>> = lines.iter().map(words).collect();
    commands.push(vec!["MSET".into(), vec![], vec![], (0..=255).collect(), vec![0xff; 100]]);
    commands.push(["FUNCTION", "LOAD", LIBRARY].map(Vec::from).into());
    commands
}

fn fill(client: &mut Client) {
    for part in commands().chunks(500) {
        let replies = client.pipeline(part).expect("replies");
        assert_eq!(replies.iter().find(|reply| matches!(reply, Reply::Error(_))), None);
    }
}

#[track_caller]
fn assert_same(loaded: &mut Server, reference: &mut Server, lines: &[&str]) {
    assert_eq!(loaded.ask("DEBUG DIGEST"), reference.ask("DEBUG DIGEST"));
    for line in lines {
        assert_eq!(loaded.ask(line), reference.ask(line), "{line}");
    }
}

#[test]
fn redis_7_loads_all_types() {
    let cluster = Cluster::single_node();
    export(&cluster, "--file empty").succeeds_with(&["Exported 0 keys"]);
    assert_eq!(Server::load(&cluster, "empty").ask("DBSIZE"), ":0");

    let (mut client, mut reference) =
        (master(&cluster), Server::start(Path::new("redis-server"), None));
    fill(&mut client);
    fill(&mut reference.client);
    for line in ["SET expired v PX 1", "AK.DELPREFIX key:1"] {
        ask(&mut client, line);
    }
    for at in (0..2000).filter(|at| at.to_string().starts_with('1')) {
        reference.ask(&format!("DEL key:{at}"));
    }
    eventually("the key expires", || (ask(&mut client, "EXISTS expired") == ":0").then_some(()));

    export(&cluster, "--file ours")
        .succeeds_with(&["917 keys and 1 function library", "redis-7.0"]);
    Outcome::of(&mut redis_cli(&cluster, 0, "--rdb theirs")).succeeds_with(&["success"]);
    let piped =
        run(&mut command(&cluster, &format!("export --file - --connect {}", cluster.address(0))));
    std::fs::write(file(&cluster, "piped"), piped.stdout).expect("write the file");
    for name in ["ours", "theirs", "piped"] {
        check_rdb(&cluster, name).succeeds_with(&["Checksum OK"]);
        let mut loaded = Server::load(&cluster, name);
        assert_same(&mut loaded, &mut reference, &BEYOND_DIGEST);
        let claimed = "XPENDING stream:3000 readers IDLE 1000000000000 - + 9";
        let claimed = loaded.ask(claimed);
        assert!(
            claimed.starts_with("[[\"2-0\", \"bob\", :") && claimed.ends_with(":5]]"),
            "{claimed}"
        );
        assert!(loaded.ask("XINFO CONSUMERS stream:3000 readers").contains("\"name\", \"idle\""));
    }

    Outcome::of(&mut redis_cli(&cluster, 0, "--functions-rdb functions")).succeeds_with(&[]);
    let mut functions = Server::load(&cluster, "functions");
    assert_eq!([functions.ask("DBSIZE"), functions.ask("FCALL seven 0")], [":0", ":7"]);

    let refusal = ["1 function library (\"lib\")", "--target redis-7.0", "--drop-unsupported"];
    export(&cluster, "--file old --target redis-6").fails_with(&refusal);
    export(&cluster, "--file old --target redis-6 --drop-unsupported").succeeds_with(&["WARNING"]);
    assert!(std::fs::read(file(&cluster, "old")).expect("a file").starts_with(b"REDIS0009"));
    assert_same(
        &mut Server::load(&cluster, "old"),
        &mut reference,
        &["XPENDING stream:3000 readers"],
    );
}

#[test]
fn field_expiry_is_refused_by_default_and_can_be_dropped() {
    let cluster = Cluster::single_node();
    let mut client = master(&cluster);
    for line in ["HSET gone a 1 b 2", "HPEXPIRE gone 1 FIELDS 1 a"] {
        ask(&mut client, line);
    }
    eventually("the field expires", || (ask(&mut client, "HLEN gone") == ":1").then_some(()));
    export(&cluster, "--file dump.rdb").succeeds_with(&["1 key "]);
    let before = std::fs::read(file(&cluster, "dump.rdb")).expect("a file");

    ask(&mut client, "SELECT 2");
    for number in 0..12 {
        ask(&mut client, &format!("HSETEX h\n{number} EX 1000 FIELDS 1 f v"));
    }
    let names = "12 keys (\"h\\n0\" in db 2, \"h\\n1\" in db 2";
    let refusal = [names, "and 2 more", "--target redis-7.4", "valkey-9", "--drop-unsupported"];
    export(&cluster, "--file dump.rdb").fails_with(&refusal);
    Outcome::of(&mut redis_cli(&cluster, 0, "--rdb newer.rdb")).succeeds_with(&["success"]);
    assert_eq!(std::fs::read(file(&cluster, "dump.rdb")).expect("a file"), before);

    export(&cluster, "--file dump.rdb --drop-unsupported").succeeds_with(&["WARNING", names]);
    let mut loaded = Server::load(&cluster, "dump.rdb");
    assert_eq!(loaded.ask("HGETALL gone"), "[\"b\", \"2\"]");
    assert_eq!([loaded.ask("SELECT 2"), loaded.ask("HGET h\n11 f")], ["+OK", "\"v\""]);
}

#[test]
fn redis_8_loads_all_types_and_field_expiry() {
    newer_server_loads("ARAKOON_REDIS_8", "redis-cli", "redis-8");
}

#[test]
fn valkey_9_loads_all_types_and_field_expiry() {
    newer_server_loads("ARAKOON_VALKEY", "valkey-cli", "valkey-9");
}

fn newer_server_loads(variable: &str, cli: &str, target: &str) {
    let Some(program) = std::env::var_os(variable).filter(|it| !it.is_empty()).map(PathBuf::from)
    else {
        return report_skipped(&format!("set {variable} to the server program of {target}"));
    };
    let cluster = Cluster::single_node();
    let (mut client, mut reference) = (master(&cluster), Server::start(&program, None));
    fill(&mut client);
    fill(&mut reference.client);
    let mut theirs = Command::new(program.with_file_name(cli));
    theirs.args(["-p", cluster.port(0), "--rdb"]).arg(file(&cluster, "theirs"));
    Outcome::of(&mut theirs).succeeds_with(&["success"]);
    export(&cluster, "--file ours --target redis-7.2").succeeds_with(&[]);
    for name in ["theirs", "ours"] {
        let mut loaded = Server::start(&program, Some(&file(&cluster, name)));
        assert_same(&mut loaded, &mut reference, &BEYOND_DIGEST);
    }

    let mut reads = BEYOND_DIGEST.to_vec();
    reads.extend([
        "HPEXPIRETIME hash:40 FIELDS 4 1 4 7 10",
        "HPEXPIRETIME hash:3000 FIELDS 4 1 4 7 10",
    ]);
    for client in [&mut client, &mut reference.client] {
        for key in ["hash:40", "hash:3000"] {
            ask(client, &format!("HPEXPIREAT {key} {DEADLINE_MS} FIELDS 2 1 4"));
            ask(client, &format!("HPEXPIREAT {key} {} FIELDS 1 7", DEADLINE_MS - 100_000));
        }
    }
    export(&cluster, &format!("--file ours --target {target}")).succeeds_with(&[]);
    let mut loaded = Server::start(&program, Some(&file(&cluster, "ours")));
    assert_same(&mut loaded, &mut reference, &reads);
    let consumers = loaded.ask("XINFO CONSUMERS stream:3000 readers");
    assert!(consumers.ends_with("\"inactive\", :-1]]"), "{consumers}");
}
