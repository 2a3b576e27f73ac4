//! `arakoon restore-keys`.

use std::fs::File;
use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::process::{Command, Stdio};
use std::sync::mpsc;

use resp::Reply;
use test_support::{Client, Cluster, WAIT_TIMEOUT, eventually, free_ports, program, text};

use super::super::{secured, set_user};
use super::procedure::documented;
use super::undo::advice;
use super::{BACK_UP, Follower, Outcome, arakoon, ask, command, last_index};

const RESTORE_KEYS: &str = "restore-keys --from backup --config cluster.toml";
/// A collection of this many elements from [`element`] is sent in several pieces.
const LARGE: usize = 600;

fn element(number: usize) -> String {
    format!("{number:04}").repeat(1000)
}

/// Sends commands to the master as one pipeline, and returns the replies, of which none is an error.
fn send<A: AsRef<[u8]>>(cluster: &Cluster, commands: &[Vec<A>]) -> Vec<Reply> {
    let client =
        Client::connect_with(cluster.address(cluster.master()), WAIT_TIMEOUT, cluster.access());
    let replies = client.and_then(|mut it| it.pipeline(commands)).expect("the replies");
    assert_eq!(replies.iter().find(|it| matches!(it, Reply::Error(_))), None);
    replies
}

/// Like [`send`], for commands that semicolons separate.
pub fn run(cluster: &Cluster, lines: &str) -> Vec<Reply> {
    send(cluster, &lines.split("; ").map(|line| line.split(' ').collect()).collect::<Vec<_>>())
}

pub fn shown(cluster: &Cluster, lines: &str) -> String {
    run(cluster, lines).iter().map(text::of).collect::<Vec<_>>().join(" ")
}

/// Runs the command that `line` returns for each of `count` elements.
pub fn fill(cluster: &Cluster, count: usize, line: impl Fn(usize, String) -> String) {
    let lines: Vec<String> = (1..=count).map(|number| line(number, element(number))).collect();
    run(cluster, &lines.join("; "));
}

/// Waits until a command exits.
pub(super) fn finish(mut running: Follower) -> Outcome {
    let status = eventually("the command exits", || running.process.try_wait().expect("poll"));
    Outcome { succeeded: status.success(), text: running.text() }
}

#[test]
fn keys_of_every_type_and_size_return_with_their_expiry_times() {
    let cluster = Cluster::single_node();
    let mut reads = vec!["GET string; JSON.GET document; PEXPIRETIME document".to_owned()];
    ask(&cluster, &["JSON.SET", "document", "$", r#"{"a":[1,2.5,"x"]}"#]);
    run(
        &cluster,
        &format!("SET string {}; PEXPIREAT document 4102444800000", element(1).repeat(200)),
    );
    for count in [3, LARGE / 4] {
        fill(&cluster, count, |number, it| {
            format!(
                "RPUSH list{count} {it}; SADD set{count} {it}; ZADD zset{count} {number}.1 {it}; \
                 HSET hash{count} f{number} {it}; XADD stream{count} {number}-1 f {it}"
            )
        });
        let (stream, hash) = (format!("stream{count}"), format!("hash{count}"));
        run(
            &cluster,
            &format!(
                "PEXPIREAT list{count} 4102444800001; HPEXPIREAT {hash} 4102444800002 FIELDS 1 f2; \
             XGROUP CREATE {stream} g 0; XREADGROUP GROUP g c COUNT 2 STREAMS {stream} >; \
             XGROUP CREATECONSUMER {stream} g idle; XDEL {stream} 3-1"
            ),
        );
        let retry = format!("XADD {stream} IDMP producer message * f v");
        run(&cluster, &format!("XCFGSET {stream} IDMP-DURATION 5000; {retry}"));
        reads.push(retry);
        reads.push(format!(
            "LRANGE list{count} 0 -1; PEXPIRETIME list{count}; SORT set{count} ALPHA; PTTL set{count}; \
             ZRANGE zset{count} 0 -1 WITHSCORES; HLEN {hash}; HMGET {hash} f1 f{count}; \
             HPEXPIRETIME {hash} FIELDS 2 f1 f2; XRANGE {stream} - +; XINFO GROUPS {stream}; \
             XPENDING {stream} g"
        ));
    }
    reads.push("DBSIZE; SELECT 5; GET other".into());
    run(&cluster, "SELECT 5; SET other database");
    let (before, index) = (run(&cluster, &reads.join("; ")), last_index(&cluster));
    run(&cluster, "FLUSHALL");
    arakoon(&cluster, BACK_UP).succeeds_with(&[]);
    arakoon(&cluster, &format!("{RESTORE_KEYS} --db 0"))
        .fails_with(&["no selected key", "history"]);

    let line = format!("{RESTORE_KEYS} --until {index} --match *");
    let listed = ["ReJSON-RL", "2100-01-01T00:00:00.001Z  list3\n", "Nothing was changed"];
    arakoon(&cluster, &format!("{line} --dry-run --yes")).succeeds_with(&listed);
    arakoon(&cluster, &line).fails_with(&["Write 13 keys", "pass --yes"]);
    assert_eq!(shown(&cluster, "DBSIZE"), ":0");
    arakoon(&cluster, &format!("{line} --yes")).succeeds_with(&["Restored 13 keys"]);
    assert!(run(&cluster, &reads.join("; ")) == before);
    assert_eq!(
        shown(&cluster, "INFO commandstats").matches("cmdstat_renamenx:calls=5,").count(),
        1
    );

    run(&cluster, &format!("SET list3 x; LPOP list{}; SET newer 1", LARGE / 4));
    arakoon(&cluster, &format!("{line} --yes"))
        .succeeds_with(&["--replace", "Nothing was changed"]);
    arakoon(
        &cluster,
        &format!(
            "{RESTORE_KEYS} --until {index} --db 0 --match l?st* --match list3 --replace --yes"
        ),
    )
    .succeeds_with(&["Restored 2 keys"]);
    assert_eq!(shown(&cluster, "DEL newer"), ":1");
    assert!(run(&cluster, &reads.join("; ")) == before);

    run(&cluster, "FLUSHALL");
    arakoon(&cluster, &format!("{} --replace --yes", advice(&cluster, "--command flushall")))
        .succeeds_with(&["Restored 13 keys"]);
    assert!(run(&cluster, &reads.join("; ")) == before);
}

#[test]
fn keys_that_have_expired_since_are_left_out_unless_their_ttls_are_renewed() {
    let cluster = Cluster::single_node();
    ask(&cluster, &["HSET", "partly", "a", "1", "b", "2"]);
    run(
        &cluster,
        "MULTI; SET key old PX 50; HSET fields a 1; HPEXPIRE fields 50 FIELDS 1 a; \
         HPEXPIRE partly 50 FIELDS 1 a; SET lasting 1 PXAT 4102444800000; \
         HSET lasting-field a 1; HPEXPIREAT lasting-field 4102444800000 FIELDS 1 a; EXEC",
    );
    eventually("the keys expire", || (shown(&cluster, "EXISTS key fields") == ":0").then_some(()));
    run(&cluster, "SET key new; SET fields new; DEL partly");
    arakoon(&cluster, BACK_UP).succeeds_with(&[]);
    // The transaction is one entry, so its TTLs are whole at that index.
    let listed = arakoon(&cluster, "history --from backup --command hpexpire").text;
    let index =
        listed.lines().nth(1).and_then(|it| it.split_whitespace().nth(1)).expect("an index");
    let line = format!("{RESTORE_KEYS} --until {index} --db 0 --replace --yes");
    arakoon(&cluster, &line).succeeds_with(&["--renew-ttls", "Restored 3 keys"]);
    assert_eq!(shown(&cluster, "MGET key fields; HKEYS partly"), r#"["new", "new"] ["b"]"#);
    let times = "PEXPIRETIME lasting; HPEXPIRETIME lasting-field FIELDS 1 a";
    assert_eq!(shown(&cluster, times), ":4102444800000 [:4102444800000]");

    arakoon(&cluster, &format!("{line} --renew-ttls")).succeeds_with(&["Z  key\n", "  fields\n"]);
    let Reply::Integer(renewed_ms) = ask(&cluster, &["PEXPIRETIME", "lasting"]) else {
        panic!("no time")
    };
    assert!((50..3_600_000).contains(&(renewed_ms - 4102444800000)), "{renewed_ms}");
    assert_eq!(shown(&cluster, times), format!(":{renewed_ms} [:{renewed_ms}]"));
}

#[test]
fn the_command_that_history_prints_restores_exactly_the_deleted_keys() {
    let cluster = Cluster::single_node();
    let keys: [&[u8]; 7] =
        [b"a*", b"it's $(touch x) \"q\"", b"-n\n\x1b[2J", b"\0\xff", b"\\x41[b]?", b"", b"--db"];
    let set = |key: &'static [u8]| vec![&b"SET"[..], key, b"v"];
    let others = [&b"ab"[..], b"Abc"];
    send(&cluster, &keys.into_iter().chain(others).map(set).collect::<Vec<_>>());
    send(&cluster, &[[&[&b"DEL"[..]], &keys[..]].concat()]);
    run(&cluster, "UNLINK ab Abc");
    arakoon(&cluster, BACK_UP).succeeds_with(&[]);
    let found = arakoon(&cluster, documented("history --from backup --command del"));
    let printed =
        found.text.lines().find_map(|it| it.strip_prefix("    arakoon ")).expect("a command");
    let mut shell = Command::new("/bin/sh");
    shell.arg("-c").arg(format!("\"$0\" {printed} --config cluster.toml --yes")).arg(program());
    Outcome::of(shell.current_dir(cluster.file().with_file_name(".")))
        .succeeds_with(&["Restored 7 keys"]);
    let count = send(&cluster, &[[&[&b"EXISTS"[..]], &keys[..]].concat(), vec![b"DBSIZE"]]);
    assert_eq!(count, [Reply::Integer(7), Reply::Integer(7)]);
}

#[test]
fn the_scratch_space_is_stated_before_the_work() {
    let stated_mib = |text: &str| -> f64 {
        let (before, rest) = text.split_once("needs about ").expect(text);
        assert!(!before.contains("change"), "the keys are listed first: {text}");
        let (figure, _) = rest.split_once(" MiB of scratch space in spool, which has").expect(text);
        figure.parse().expect("a number")
    };
    let cluster = Cluster::single_node();
    std::fs::create_dir(cluster.file().with_file_name("spool")).expect("create the directory");
    let state = |selection: &str| {
        arakoon(&cluster, BACK_UP).succeeds_with(&[]);
        let line = format!("{RESTORE_KEYS} {selection} --spool-dir spool --dry-run");
        // One file takes both outputs, so it shows their order.
        let outcome = finish(Follower::start(&cluster, &line));
        assert!(outcome.succeeded, "{}", outcome.text);
        stated_mib(&outcome.text)
    };

    // The 24 MiB of the snapshot are not unpacked.
    for key in 0..6 {
        let script = "redis.call('SET',KEYS[1],string.rep('x',4*2^20))";
        run(&cluster, &format!("EVAL {script} 1 large{key}"));
    }
    run(&cluster, "SET small old; SAVE; DEL small");
    let undo = format!("--undo {} --by-command del", last_index(&cluster));
    let first = state(&undo);
    assert!((16.0..18.0).contains(&first), "{first} MiB");

    // An undo also applies the log after the mistake.
    fill(&cluster, LARGE, |number, it| format!("SET later{number} {it}"));
    let second = state(&undo);
    assert!(second > first + 2.0, "{first} and {second} MiB");
    assert!(state("--match later1") > first + 2.0);
}

#[test]
fn only_the_announced_keys_are_written_and_none_that_was_created_meanwhile() {
    let cluster = Cluster::single_node();
    fill(&cluster, LARGE / 4, |_, it| format!("RPUSH large {it}"));
    run(&cluster, "MSET small old missing old consumed old");
    arakoon(&cluster, BACK_UP).succeeds_with(&[]);
    run(&cluster, "DEL large small missing");
    let answer = |text: &str, meanwhile: &str| {
        let log = cluster.file().with_file_name("restore.log");
        let output = File::create(&log).expect("create the log");
        let mut command = command(&cluster, &format!("{RESTORE_KEYS} --db 0"));
        command
            .stdin(Stdio::piped())
            .stdout(output.try_clone().expect("a descriptor"))
            .stderr(output);
        let mut running = Follower { process: command.spawn().expect("start"), log };
        running.wait_for("Write 3 keys to the cluster \"test\"?");
        run(&cluster, meanwhile);
        writeln!(running.process.stdin.take().expect("a pipe"), "{text}").expect("answer");
        finish(running)
    };
    answer("n", "PING").fails_with(&["Nothing was changed"]);
    answer("y", "MSET large new small new; DEL consumed")
        .succeeds_with(&["Restored 1 key.", "Created meanwhile, and not overwritten: 2 keys"]);
    assert_eq!(shown(&cluster, "MGET large small missing; DBSIZE"), r#"["new", "new", "old"] :3"#);
}

/// Relays connections to `server`. The first to send 1.5 MB reports that, and pauses until the
/// returned sender sends. If that is dropped instead, the rest never reaches the server.
fn pausing_relay(server: &str) -> (String, mpsc::Receiver<()>, mpsc::Sender<()>) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("bind");
    let (address, server) =
        (listener.local_addr().expect("an address").to_string(), server.to_owned());
    let ((report, paused), (resume, resumed)) = (mpsc::channel(), mpsc::channel::<()>());
    std::thread::spawn(move || -> std::io::Result<()> {
        loop {
            let (mut client, mut node) = (listener.accept()?.0, TcpStream::connect(&server)?);
            let (mut to_client, mut from_node) = (client.try_clone()?, node.try_clone()?);
            std::thread::spawn(move || {
                let _ = std::io::copy(&mut from_node, &mut to_client);
                to_client.shutdown(Shutdown::Both)
            });
            if std::io::copy(&mut (&client).take(1_500_000), &mut node).ok() == Some(1_500_000) {
                if report.send(()).is_ok() && resumed.recv().is_ok() {
                    let _ = std::io::copy(&mut client, &mut node);
                }
                return node.shutdown(Shutdown::Both);
            }
        }
    });
    (address, paused, resume)
}

#[test]
fn a_large_key_appears_whole_after_an_interruption_an_eviction_and_a_failover() {
    let mut cluster = secured();
    fill(&cluster, LARGE, |_, it| format!("RPUSH large {it}"));
    run(&cluster, "SET next 1");
    let before = run(&cluster, "LRANGE large 0 -1; GET next");
    arakoon(&cluster, BACK_UP).succeeds_with(&[]);
    set_user(&cluster, "restorer on >sesame ~* +info +time +select +@read +@write +@transaction");
    set_user(&cluster, "reader on >sesame ~* +info +@read");
    let line = "restore-keys --from backup --db 0 --yes --pass sesame --cacert tls/ca.crt --user";
    for fault in ["interruption", "eviction", "failover"] {
        run(&cluster, "FLUSHALL");
        let master = cluster.master();
        let (relay, paused, resume) = pausing_relay(cluster.address(master));
        let running =
            Follower::start(&cluster, &format!("{line} restorer --connect {relay} --spool-dir ."));
        paused.recv_timeout(WAIT_TIMEOUT).expect("the copy is under way");
        let Reply::Bulk(staged) = ask(&cluster, &["RANDOMKEY"]) else { panic!("no key") };
        let staged = String::from_utf8_lossy(&staged);
        assert!(staged.starts_with("arakoon:restoring:") && shown(&cluster, "DBSIZE") == ":1");
        assert!(matches!(ask(&cluster, &["TTL", &staged]), Reply::Integer(1..=600)));
        match fault {
            "interruption" => running.signal(rustix::process::Signal::TERM),
            "eviction" => drop(ask(&cluster, &["DEL", &staged])),
            _ => cluster.kill(master),
        }
        if fault == "interruption" {
            finish(running).fails_with(&[]);
            ask(&cluster, &["DEL", &staged]);
            let address = format!("127.0.0.1:{}", free_ports(1));
            let _proxy = Follower::start(
                &cluster,
                &format!("proxy --config cluster.toml --listen {address}"),
            );
            eventually("the proxy listens", || TcpStream::connect(&address).ok());
            let line = format!(
                "restore-keys --from backup --db 0 --yes --connect {address} --pass sesame --user"
            );
            arakoon(&cluster, &format!("{line} reader")).fails_with(&[
                "NOPERM",
                "~arakoon:restoring:*",
                "again with --until",
            ]);
            arakoon(&cluster, &format!("{line} restorer")).succeeds_with(&["Restored 2 keys"]);
        } else {
            resume.send(()).expect("the relay waits");
            finish(running).succeeds_with(&["Restored"]);
        }
        assert!(run(&cluster, "LRANGE large 0 -1; GET next") == before, "{fault}");
        assert_eq!(shown(&cluster, "DBSIZE; TTL large"), ":2 :-1", "{fault}");
    }
    let names = std::fs::read_dir(cluster.file().with_file_name(".")).expect("list").flatten();
    assert!(names.map(|it| it.file_name()).all(|it| !it.to_string_lossy().starts_with("arakoon-")));
}
