//! The limits for clients that have not logged in.

use std::io::{ErrorKind, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use resp::Reply;
use rustix::fs::{CWD, Mode, mkfifoat};
use test_support::{Access, Client, Cluster, WAIT_TIMEOUT, eventually, run_alone};

use super::until_closed;

const TOO_MANY: &str = "ERR Protocol error: unauthenticated multibulk length";
const TOO_LONG: &str = "ERR Protocol error: unauthenticated bulk length";

/// Starts a node with a password, which serves clients with and without TLS.
fn start() -> Cluster {
    let settings = "[auth]\npassword = \"secret\"\n[tls]\nclients = \"accept\"\n";
    let mut cluster = Cluster::stopped(1, settings);
    cluster.tls_init(&[]);
    cluster.set_access(cluster.tls_access().with_login("default", "secret"));
    cluster.start_all();
    cluster.wait_until_healthy();
    cluster
}

fn connect(cluster: &Cluster, access: &Access) -> Client {
    Client::connect_with(cluster.address(0), WAIT_TIMEOUT, access).expect("connect")
}

#[test]
fn requests_are_small_until_the_login_in_their_pipeline() {
    let cluster = start();
    let large = "v".repeat(1 << 20);
    for access in [Access::default(), cluster.tls_access()] {
        for (header, error) in [("*11\r\n", TOO_MANY), ("*1\r\n$16385\r\n", TOO_LONG)] {
            for before in ["PING\r\n", "AUTH wrong\r\n", "AUTH secret\r\nRESET\r\n"] {
                let mut client = connect(&cluster, &access);
                client.send_bytes(before.as_bytes()).expect("send");
                before.lines().for_each(|_| drop(client.receive().expect("a reply")));
                client.send_bytes(header.as_bytes()).expect("send");
                assert_eq!(client.receive().expect("a reply"), Reply::error(error), "{before}");
                assert!(client.receive().is_err(), "the connection is closed");
            }
        }
        for login in ["AUTH secret", "HELLO 3 AUTH default secret SETNAME me"] {
            let many = ["EXISTS"].into_iter().chain(["a"; 100]).collect();
            let commands = [login.split(' ').collect(), vec!["SET", "a", &large], many];
            let replies = connect(&cluster, &access).pipeline(&commands).expect("all replies");
            assert_eq!(replies[1..], [Reply::OK, Reply::Integer(100)], "{login}");
        }
    }
}

#[test]
fn a_client_that_reads_no_replies_gets_little_memory_before_login() {
    run_alone();
    let cluster = start();
    // Even an operator's generous limit does not apply before login.
    let limit = ["config", "set", "client-output-buffer-limit", "normal 2gb 0 0"];
    assert_eq!(cluster.redis_cli(0, &limit), "OK");
    let mut socket = TcpStream::connect(cluster.address(0)).expect("connect");
    socket.set_write_timeout(Some(Duration::from_millis(500))).expect("set the timeout");
    let requests = b"GET a\r\n".repeat(10_000);
    let is_stopped = (0..1000).any(|_| socket.write_all(&requests).is_err());
    assert!(is_stopped, "the node has read 70 MB");

    let address = format!("addr={} ", socket.local_addr().expect("an address"));
    let bytes = |field: &str| -> Option<usize> {
        let list = cluster.redis_cli(0, &["client", "list"]);
        let line = list.lines().find(|line| line.contains(&address)).expect("it is connected");
        line.split(' ').find_map(|pair| pair.strip_prefix(field))?.parse().ok()
    };
    eventually("replies are queued", || bytes("omem=").filter(|bytes| *bytes > 16 << 10));
    let total = bytes("tot-mem=").expect("the field exists");
    assert!(total < 128 << 10, "{total} bytes");
}

#[test]
fn a_client_has_ten_seconds_to_log_in() {
    let cluster = start();
    let started = Instant::now();
    let mut member = connect(&cluster, cluster.access());
    let mut idle = connect(&cluster, &cluster.tls_access());
    idle.call(&["PING"]).expect("a reply");
    let is_on_time = || (10..30).contains(&started.elapsed().as_secs());
    std::thread::scope(|scope| {
        // One client sends nothing, and one stops in the middle of its handshake.
        for bytes in [&b""[..], b"\x16\x03\x01"] {
            let (cluster, is_on_time) = (&cluster, &is_on_time);
            scope.spawn(move || {
                assert!(until_closed(cluster.address(0), bytes).is_empty() && is_on_time())
            });
        }
        // Sending requests gains a client no time.
        let mut busy = connect(&cluster, &Access::default());
        busy.set_timeout(WAIT_TIMEOUT);
        while busy.call(&["PING"]).is_ok() {
            std::thread::sleep(Duration::from_millis(100));
        }
        assert!(is_on_time(), "{:?}", started.elapsed());
    });
    assert_eq!(idle.receive().expect_err("it is closed").kind(), ErrorKind::UnexpectedEof);
    assert_eq!(member.call(&["ECHO", "a"]).expect("a reply"), Reply::bulk("a"));
}

#[test]
fn a_loading_node_keeps_the_limits_of_its_cluster() {
    for auth in ["[auth]\npassword = \"secret\"\n", ""] {
        let mut cluster = Cluster::stopped(1, &format!("{auth}[tls]\nclients = \"require\"\n"));
        cluster.tls_init(&[]);
        // Nothing writes to this pipe, so the node stays in loading as if its disk hung.
        let log = cluster.dir(0).join("log");
        std::fs::create_dir_all(&log).expect("create the directory");
        mkfifoat(CWD, log.join("store.trust"), Mode::RWXU).expect("create the pipe");
        cluster.start_node(0);
        let access = cluster.tls_access();
        let connect = || Client::connect_with(cluster.address(0), WAIT_TIMEOUT, &access).ok();
        let mut client = eventually("the node listens", connect);
        for reply in client.pipeline(&[vec!["GET", "a"], vec!["DEL"; 11]]).expect("two replies") {
            assert!(matches!(&reply, Reply::Error(it) if it.starts_with("LOADING")), "{reply:?}");
        }
        let is_open = client.call(&["PING"]).is_ok();
        assert_eq!(is_open, auth.is_empty(), "only users make the large request too large");
    }
}
