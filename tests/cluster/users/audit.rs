//! The audit trail.

use std::io::Write;
use std::net::TcpStream;

use resp::Reply;
use test_support::{
    Client, Cluster, WAIT_TIMEOUT, eventually, free_ports, isolated_command, program, run, text,
};

use super::{expect, log_in};
use crate::http;
use crate::wire::Wire;

/// Starts a node with an HTTP port and the users `admin` and `app`. Returns the address of its proxy too.
fn start() -> (Cluster, Wire, String) {
    let proxy = format!("127.0.0.1:{}", free_ports(1));
    let mut cluster = http::stopped("", &[&format!("proxy = \"{proxy}\"")]);
    cluster.start_all();
    let mut admin = Wire::to_master(&cluster);
    expect(
        &mut admin,
        "ACL SETUSER admin on >admin-secret ~* +@all; AUTH admin admin-secret",
        "+OK; +OK",
    );
    expect(&mut admin, "ACL SETUSER app on >app-secret ~app:* +@all -flushall", "+OK");
    (cluster, admin, proxy)
}

/// Returns the audit lines without their times, levels and target.
fn lines(cluster: &Cluster) -> Vec<String> {
    let log = cluster.log(0);
    log.lines()
        .filter_map(|line| Some(line.split_once(" arakoon::audit: ")?.1.to_owned()))
        .collect()
}

fn await_line(cluster: &Cluster, start: &str, end: &str) {
    let fits = |line: &String| line.starts_with(start) && line.ends_with(end);
    eventually(&format!("{start}...{end}"), || lines(cluster).iter().any(fits).then_some(()));
}

fn address_of(wire: &mut Wire) -> String {
    wire.client().socket().local_addr().expect("an address").to_string()
}

#[test]
fn each_change_has_one_line_with_its_outcome_and_without_secrets() {
    let (cluster, mut admin, _) = start();
    await_line(
        &cluster,
        "event=change outcome=ok",
        "subjects=app,on,>(redacted),~app:*,+@all,-flushall",
    );
    let (before, address) = (lines(&cluster).len(), address_of(&mut admin));
    let script =
        "EVAL \"redis.call('select', 2) redis.call('flushdb') redis.pcall('swapdb', 0, 'x')\" 0";
    let undone = "EVAL \"redis.call('flushall')\" 0";
    let cases = [
        ("SET key value-secret; GET key; CONFIG GET hz; AK.MEMBER LIST; AK.DELPREFIX k", ""),
        ("SET a 1; GET a; FLUSHALL; GET a; SET a 1", "ok flushall toplevel 0"),
        ("AK.ONCE id SWAPDB 1 2", "ok swapdb toplevel 0 1,2"),
        ("SET a 1; AK.DELRANGE - +", "ok ak.delrange toplevel 0"),
        ("CONFIG SET hz 11 timeout 7777", "ok config|set toplevel 0 hz,timeout"),
        ("CONFIG SET maxmemory 77777777", "ok config|set toplevel 0 maxmemory"),
        ("CONFIG SET maxmemory 0", "ok config|set toplevel 0 maxmemory"),
        ("CONFIG SET databases 17", "ok config|set toplevel 0 databases"),
        ("CONFIG SET once-ttl-seconds 7777", "ok config|set toplevel 0 once-ttl-seconds"),
        ("SET a 1; MULTI; ACL SETUSER other >other-secret; ACL DELUSER third", ""),
        ("EXEC", "ok acl|setuser multi 0 other,>(redacted); ok acl|deluser multi 0 third"),
        ("CONFIG SET masterauth two-secret more-secret x", "ERR config|set toplevel 0"),
        ("ACL SETUSER other typo-secret", "ERR acl|setuser toplevel 0"),
        ("ACL DELUSER other", "ok acl|deluser toplevel 0 other"),
        ("ACL SETUSER >nameless-secret", "ok acl|setuser toplevel 0 >(redacted)"),
        (
            "ACL SETUSER a>one-secret ~b>two-secret",
            "ok acl|setuser toplevel 0 a>(redacted),~b>(redacted)",
        ),
        ("ACL DELUSER >nameless-secret", "ok acl|deluser toplevel 0 >(redacted)"),
        ("FT.CREATE i SCHEMA f TAG; FT.DROPINDEX i DD", "ok ft.dropindex toplevel 0 i,DD"),
        ("FUNCTION FLUSH", "ok function|flush toplevel 0"),
        ("AK.FEED DROP changes", "ok ak.feed|drop toplevel 0 changes"),
        ("AK.MEMBER REMOVE nobody", "ERR ak.member toplevel 0"),
        ("MULTI; FLUSHDB; DISCARD; MULTI; CONFIG SET hz 12; EXEC", "ok config|set multi 0 hz"),
        (
            "MULTI; SELECT 3; FLUSHDB; SELECT 0; CONFIG SET hz 13; EXEC",
            "ok flushdb multi 3; ok config|set multi 0 hz",
        ),
        ("WATCH a; SET a 2; MULTI; FLUSHALL; EXEC", "aborted flushall multi 0"),
        (script, "ok flushdb lua 2; ERR swapdb lua 2"),
        (&format!("MULTI; {undone}; AK.ASSERT a PRESENT; EXEC"), "aborted flushall lua 0"),
        (
            "CONFIG SET requirepass new-secret hz 14",
            "ok config|set toplevel 0 requirepass; ok config|set toplevel 0 hz",
        ),
    ];
    let mut expected = Vec::new();
    for (commands, events) in cases {
        admin.ask(commands);
        for event in events.split_terminator("; ") {
            let words: Vec<&str> = event.split(' ').collect();
            let [outcome, action, context, db, subjects @ ..] = &words[..] else {
                panic!("{event}")
            };
            let subjects: String = subjects.iter().map(|it| format!(" subjects={it}")).collect();
            expected.push(format!(
                "event=change outcome={outcome} address={address} user=admin action={action} context={context} db={db}{subjects}"
            ));
        }
    }
    await_line(&cluster, "event=change", "context=toplevel db=0 subjects=hz");
    assert_eq!(lines(&cluster)[before..], expected);

    // A client cannot avoid the line by leaving before the reply.
    for (commands, end) in
        [("SELECT 7; FLUSHDB", "toplevel db=7"), (&format!("SELECT 8; {undone}"), "lua db=8")]
    {
        let mut wire = log_in(&cluster, 0, "admin");
        wire.send(commands);
        drop(wire);
        await_line(&cluster, "event=change outcome=ok", end);
    }
    assert!(!cluster.log(0).contains("-secret") && !lines(&cluster).concat().contains("77777777"));
}

#[test]
fn every_copy_of_all_data_has_a_line() {
    let (cluster, mut admin, _) = start();
    let copy = |subcommand: &str, option: &str, name: &str| {
        let mut command = isolated_command(program());
        command.args([subcommand, "--connect", cluster.address(0), option]);
        let output = run(command.arg(cluster.file().with_file_name(name)));
        assert!(output.status.success(), "{output:?}");
    };
    let await_lines = |action: &str, count: usize| {
        eventually(action, || {
            (lines(&cluster).concat().matches(action).count() >= count).then_some(())
        });
    };
    copy("backup", "--to", "of-log");
    await_lines("action=ak.backup", 1);
    admin.ask("SAVE");
    copy("backup", "--to", "of-snapshot");
    await_lines("action=ak.backup", 2);
    let count = lines(&cluster).concat().matches("action=ak.backup").count();
    admin.ask("AK.BACKUP LOG 1");
    await_lines("action=ak.backup", count + 1);
    copy("export", "--file", "dump.rdb");
    await_lines("action=ak.export", 1);
    cluster.redis_cli(0, &["--rdb", &cluster.file().with_file_name("sync.rdb").to_string_lossy()]);
    await_lines("action=sync", 1);
}

#[test]
fn failures_are_logged_from_every_port_and_cannot_forge_a_line() {
    let (mut cluster, _admin, proxy) = start();
    let mut app = log_in(&cluster, 0, "app");
    let denial =
        format!("event=denial outcome=NOPERM address={} user=app action=", address_of(&mut app));
    app.ask("FLUSHALL; MULTI; SET other value-secret; EXEC; EVAL \"redis.call('set', 'app:1', 1) redis.call('flushall')\" 0");
    app.send_words(&["GET", "x\r\n arakoon::audit: event=change,\x1b\"\\"]);
    for end in [
        "command context=toplevel subjects=flushall",
        "key context=multi subjects=other",
        "command context=lua subjects=flushall",
        r"key context=toplevel subjects=x\x0d\x0a\x20arakoon::audit:\x20event\x3dchange\x2c\x1b\x22\x5c",
    ] {
        await_line(&cluster, &denial, end);
    }

    let login = "event=login outcome=WRONGPASS address=127.0.0.1:";
    app.ask("HELLO 2 AUTH swapped-secret admin");
    await_line(&cluster, login, "user=(unknown) action=hello context=toplevel");
    let mut browser = TcpStream::connect(cluster.http_address(0)).expect("connect");
    // The credentials are `app:wrong-secret`.
    let request =
        "GET /metrics HTTP/1.1\r\nHost: h\r\nAuthorization: Basic YXBwOndyb25nLXNlY3JldA==\r\n\r\n";
    browser.write_all(request.as_bytes()).expect("send");
    await_line(&cluster, login, "user=app action=http context=toplevel");

    let mut proxied = Client::connect(&proxy, WAIT_TIMEOUT).expect("connect");
    let commands = [vec!["AUTH", "app", "wrong-secret"], vec!["FLUSHDB"], vec!["CLIENT", "INFO"]];
    let Some(Reply::Bulk(info)) = proxied.pipeline(&commands).expect("replies").pop() else {
        panic!("no info")
    };
    let info = String::from_utf8_lossy(&info);
    let address = info.split(' ').find_map(|it| it.strip_prefix("addr=")).expect("an address");
    await_line(&cluster, &format!("event=login outcome=WRONGPASS address={address} user=app"), "");
    await_line(
        &cluster,
        &format!("event=change outcome=ok address={address} user=default action=flushdb"),
        "",
    );

    let through_proxy = lines(&cluster).into_iter().filter(|it| it.contains(address));
    assert_eq!(through_proxy.filter(|it| it.contains(" via=")).count(), 2);

    app.ask(&["AUTH admin wrong-secret"; 500].join("; "));
    cluster.stop(0);
    let flood: Vec<String> =
        lines(&cluster).into_iter().filter(|it| it.contains("user=admin action=auth")).collect();
    let count =
        |line: &String| line.split_once("omitted=").map_or(Ok(1), |(_, it)| it.parse::<usize>());
    assert_eq!(flood.iter().map(count).sum::<Result<usize, _>>(), Ok(500));
    assert!(flood.len() < 100 && !cluster.log(0).contains("-secret"), "{flood:?}");
}

#[test]
fn a_change_of_the_members_has_a_line_if_its_connection_ends_first() {
    // The master must not step down, which closes its clients, before the test has ended one.
    let mut cluster = Cluster::start_with("lease = \"2s\"");
    let (new, master) = (cluster.reserve_node(), cluster.master());
    let (mut changer, mut other) = (Wire::to_master(&cluster), Wire::to_master(&cluster));
    let address = address_of(&mut changer);
    (0..3).filter(|node| *node != master).for_each(|node| cluster.stall(node));
    let (client, peer) = (cluster.address(new), cluster.peer_address(new));
    changer.send(&format!("AK.MEMBER ADD n4 CLIENT {client} PEER {peer}"));
    eventually("the change has begun", || {
        text::of(&other.ask("CLIENT LIST")).contains("cmd=ak.member").then_some(())
    });
    expect(&mut other, &format!("CLIENT KILL ADDR {address}"), ":1");
    let line = format!("address={address} user=default action=ak.member");
    eventually("the change has a line", || cluster.log(master).contains(&line).then_some(()));
}
