//! Invalid requests and idle clients do not disturb the HTTP port or the node.

use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::net::TcpStream;

use resp::Reply;
use test_support::{Access, WAIT_TIMEOUT};

use super::{exchange, passes, stopped, wait_for};

#[test]
fn invalid_requests_are_refused_and_idle_clients_are_displaced() {
    let mut cluster = stopped("", &[""]);
    cluster.start_all();
    wait_for(&cluster, 0, "/master", 200, "");
    let address = cluster.http_address(0);
    let send = |request: &str| {
        exchange(&address, &Access::default(), request.as_bytes()).expect("a response")
    };
    let long = format!("GET /livez HTTP/1.1\r\nCookie: {}\r\n\r\n", "x".repeat(100_000));
    for (request, status) in [
        ("GET /readyz?verbose HTTP/1.0\r\n\r\n", 200),
        ("GET /../cluster.toml HTTP/1.1\r\n\r\n", 404),
        ("POST /livez HTTP/1.1\r\nContent-Length: 9999999999\r\n\r\n", 405),
        ("*1\r\n$4\r\nPING\r\n", 400),
        (&long, 431),
    ] {
        assert_eq!(send(request).status, status, "{request:.40}");
    }
    let head = send("HEAD / HTTP/1.1\r\n\r\n");
    assert_eq!((head.status, &*head.body), (200, ""));
    assert!(head.head.contains("content-security-policy: default-src 'none'"), "{head:?}");

    let connect = |_| {
        let mut socket = TcpStream::connect(&address).expect("connect");
        socket.write_all(b"GET /liv").expect("send");
        socket
    };
    let mut idle: Vec<TcpStream> = (0..100).map(connect).collect();
    assert!(passes(&cluster, 0, "/livez"));
    // The probe was accepted after the idle clients, so the oldest have been closed by now.
    let is_closed = |socket: &mut TcpStream| {
        socket.set_nonblocking(true).expect("set the mode");
        socket
            .read(&mut [0])
            .map_or_else(|it| it.kind() != std::io::ErrorKind::WouldBlock, |n| n == 0)
    };
    assert!(idle[..30].iter_mut().all(is_closed));
    assert_eq!(cluster.call(0, &["SET", "a", "1"]).expect("a reply"), Reply::OK);
}

#[test]
fn simultaneous_scrapes_beyond_the_connection_limit_are_all_answered() {
    let mut cluster = stopped("", &[""]);
    cluster.start_all();
    wait_for(&cluster, 0, "/status.json", 200, "\"disk_free_bytes\"");
    let connect = |path: &&str| {
        let mut socket = TcpStream::connect(cluster.http_address(0)).expect("connect");
        socket.set_read_timeout(Some(WAIT_TIMEOUT)).expect("set a timeout");
        socket.write_all(format!("GET {path} HTTP/1.1\r\n\r\n").as_bytes()).expect("send");
        socket
    };
    let paths = ["/metrics", "/metrics", "/status.json", "/livez"];
    for mut socket in paths.iter().cycle().take(200).map(connect).collect::<Vec<_>>() {
        let mut response = String::new();
        socket.read_to_string(&mut response).expect("a response");
        let (head, body) = response.split_once("\r\n\r\n").expect("the response has a head");
        assert!(head.starts_with("HTTP/1.1 200"), "{head}");
        assert!(head.contains(&format!("content-length: {}\r\n", body.len())), "{head}");
    }
}

#[test]
fn no_key_or_value_reaches_the_metrics_or_the_page() {
    let mut cluster = stopped("", &[""]);
    cluster.start_all();
    cluster.master();
    let script = "return redis.error_reply('SECRETCODE ' .. KEYS[1])";
    for command in [
        &["SET", "secretkey", "secretvalue"][..],
        &["EVAL", script, "1", "secretkey"],
        &["secretcommand"],
    ] {
        cluster.call(0, command).expect("a reply");
    }
    let metrics =
        wait_for(&cluster, 0, "/metrics", 200, "\narakoon_errors_total{code=\"other\"} 1");
    assert!(metrics.contains("\narakoon_commands_total{command=\"set\"} 1"), "{metrics}");
    assert!(metrics.contains("\narakoon_keys 1"), "{metrics}");
    let page = wait_for(&cluster, 0, "/status.json", 200, "n1 is the master");
    wait_for(&cluster, 0, "/status.json", 200, "\"keys\":1,");
    assert!(!(metrics + &page).to_lowercase().contains("secret"));
}

#[test]
fn the_metrics_show_evictions_and_have_each_series_once() {
    let mut cluster = stopped("", &[""]);
    cluster.start_all();
    cluster.master();
    // Each key counts 31 bytes, so two of them fit.
    for line in [
        "CONFIG SET maxmemory 70 maxmemory-policy allkeys-lru",
        "MSET a 1 b 1 c 1 d 1 e 1",
        "CONFIG SET maxmemory 50 maxmemory-policy noeviction",
        "SET f 1",
    ] {
        let mut client = cluster.connect(0).expect("connect");
        client.set_timeout(WAIT_TIMEOUT);
        client.call(&line.split(' ').collect::<Vec<_>>()).expect("a reply");
    }
    for expected in [
        "evicted_keys_total 3.0",
        "maxmemory_bytes 50.0",
        "maxmemory_used_bytes 62.0",
        "errors_total{code=\"OOM\"} 1.0",
    ] {
        wait_for(&cluster, 0, "/metrics", 200, &format!("\narakoon_{expected}\n"));
    }
    let (metrics, mut seen) = (wait_for(&cluster, 0, "/metrics", 200, ""), BTreeSet::new());
    let samples = metrics.lines().filter(|line| !line.starts_with('#'));
    for (series, _) in samples.filter_map(|line| line.rsplit_once(' ')) {
        assert!(seen.insert(series), "{series} appears twice");
    }
}
