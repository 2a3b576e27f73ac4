//! TLS, Unix sockets, and many connections.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixStream;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use test_support::{
    Client, Cluster, WAIT_TIMEOUT, eventually, peak_memory_mib, report_reduced, text,
};

use super::bystanders::moved_client;
use super::{Proxy, ask, connect};
use crate::tls::certificates::{Pair, VALID};

#[test]
fn both_sides_use_tls_and_a_renewed_client_certificate_is_presented() {
    let settings = "[auth]\npassword = \"secret\"\n[tls]\nclients = \"require\"\n\
                    client_certificates = \"required\"\n";
    let mut cluster = Cluster::stopped(3, settings);
    cluster.tls_init(&["--user", "ann"]);
    let file = |name: &str| cluster.tls_file(name).display().to_string();
    let [ca, own_cert, own_key, cert, key] =
        ["ca.crt", "own.crt", "own.key", "node-n1.crt", "node-n1.key"].map(file);
    let login = cluster.tls_access().with_login("default", "secret");
    let (ann_cert, ann_key) = (cluster.tls_file("user-ann.crt"), cluster.tls_file("user-ann.key"));
    cluster.set_access(login.clone().with_certificate(&ann_cert, &ann_key));
    cluster.start_all();
    cluster.wait_until_healthy();

    Pair::new_authority("other").issue("ann", VALID).write(&cluster, "own");
    let nodes = cluster.addresses().join(",");
    let to_nodes = ["--tls", "--cacert", &ca, "--cert", &own_cert, "--key", &own_key];
    let others = ["--connect", &nodes, "--listen-cert", &cert, "--listen-key", &key];
    let proxy = Proxy::start_with(&[&to_nodes[..], &others].concat());
    if let Ok(reply) = connect(&proxy.address).call(&["PING"]) {
        assert!(text::of(&reply).contains("TLS"), "a client without TLS is served: {reply:?}");
    }
    let client = Client::connect_with(&proxy.address, WAIT_TIMEOUT, &cluster.tls_access());
    let mut client = client.expect("connect with TLS");
    assert!(ask(&mut client, "AUTH secret").starts_with("-CLUSTERDOWN"));

    Pair::read(&cluster, "user-ann").write(&cluster, "own");
    eventually("the nodes accept the proxy", || {
        ask(&mut client, "GET n").starts_with("-NOAUTH").then_some(())
    });
    assert_eq!(ask(&mut client, "AUTH secret; INCR n"), "+OK :1");
    let open = || Client::connect_with(&proxy.address, WAIT_TIMEOUT, &login).expect("connect");
    let mut moved = moved_client(open, "large");
    cluster.kill(cluster.master());
    cluster.master();
    assert_eq!(ask(&mut client, "INCR n"), ":2");
    assert_eq!(ask(&mut moved, "INCR n"), ":3");
}

#[test]
fn a_unix_socket_has_its_permissions_and_is_taken_over_after_a_kill() {
    let cluster = Cluster::single_node();
    let path = cluster.file().with_file_name("redis.sock").display().to_string();
    for expected in [":1\r\n", ":2\r\n"] {
        let arguments =
            ["--connect", cluster.address(0), "--listen", &path, "--socket-mode", "640"];
        let _proxy = Proxy::start_with(&arguments);
        let mut socket = eventually("the proxy listens", || UnixStream::connect(&path).ok());
        socket.set_read_timeout(Some(WAIT_TIMEOUT)).expect("set the timeout");
        socket.write_all(b"INCR n\r\n").expect("send the request");
        let mut reply = String::new();
        BufReader::new(socket).read_line(&mut reply).expect("a reply");
        assert_eq!(reply, expected);
        let mode = std::fs::metadata(&path).expect("the socket exists").permissions().mode();
        assert_eq!(mode & 0o777, 0o640);
    }
}

#[test]
fn ten_thousand_clients_take_little_memory_and_one_more_is_refused() {
    let maximum = getrlimit(Resource::Nofile).maximum;
    // The proxy needs two files for each client.
    let clients =
        maximum.map_or(10_000, |files| (files as usize).saturating_sub(1100) / 2).min(10_000);
    if clients < 10_000 {
        report_reduced(&format!("the limit on open files allows only {clients} clients"));
    }
    setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }).expect("raise the limit");
    let cluster = Cluster::single_node();
    let limit = format!("--max-clients={clients}");
    let proxy = Proxy::start_with(&["--connect", cluster.address(0), "--timeout", "1m", &limit]);
    let mut first = connect(&proxy.address);
    assert_eq!(ask(&mut first, "PING"), "+PONG");
    let open = |_| {
        let mut socket = TcpStream::connect(&proxy.address).expect("connect to the proxy");
        socket.set_read_timeout(Some(WAIT_TIMEOUT)).expect("set the timeout");
        socket.write_all(b"INCR n\r\n").expect("send the request");
        socket
    };
    let mut sockets = Vec::new();
    while sockets.len() < clients - 1 {
        let begun = sockets.len();
        sockets.extend((begun..(begun + 500).min(clients - 1)).map(open));
        for socket in &mut sockets[begun..] {
            let mut reply = [0; 64];
            assert!(socket.read(&mut reply).expect("a reply") > 0 && reply[0] == b':', "{reply:?}");
        }
    }
    first.set_timeout(WAIT_TIMEOUT);
    assert_eq!(ask(&mut first, "INCR n"), format!(":{clients}"));
    let refusal = connect(&proxy.address).receive().expect("a refusal");
    assert!(format!("{refusal:?}").contains("max number of clients"), "{refusal:?}");
    let peak_mib = peak_memory_mib(proxy.process.id()).expect("the proxy runs");
    assert!(peak_mib < 200, "the proxy has taken {peak_mib} MiB");
}
