//! What service managers and containers need from a node: notifications, settings from the
//! environment, and listening addresses that differ from those at which it is reached.

use std::net::TcpStream;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::process::Command;

use resp::Reply;
use test_support::{Client, Cluster, WAIT_TIMEOUT, eventually, free_ports, program, run, text};

/// The socket on which a service manager receives the notifications of one node.
pub struct Manager(UnixDatagram);

impl Manager {
    pub fn start_node(cluster: &mut Cluster, member: usize) -> Manager {
        Manager::start_with(cluster, member, &[])
    }

    fn start_with(cluster: &mut Cluster, member: usize, variables: &[(&str, &str)]) -> Manager {
        let path = cluster.file().with_file_name(format!("notify-{member}"));
        // An earlier start leaves its socket.
        let _ = std::fs::remove_file(&path);
        let socket = UnixDatagram::bind(&path).expect("create the socket");
        socket.set_read_timeout(Some(WAIT_TIMEOUT)).expect("set the timeout");
        let socket_variable = ("NOTIFY_SOCKET", path.to_str().expect("the path is UTF-8"));
        cluster.set_environment(&[&[socket_variable], variables].concat());
        cluster.start_node(member);
        cluster.set_environment(&[]);
        Manager(socket)
    }

    /// Returns the messages up to the first one that begins with `start`.
    #[track_caller]
    pub fn read_until(&self, start: &str) -> Vec<String> {
        let (mut messages, mut buffer) = (Vec::<String>::new(), [0; 4096]);
        while !messages.last().is_some_and(|last| last.starts_with(start)) {
            let Ok(length) = self.0.recv(&mut buffer) else { panic!("no {start} in {messages:?}") };
            messages.push(String::from_utf8_lossy(&buffer[..length]).trim_end().to_owned());
        }
        messages
    }
}

#[test]
fn a_node_reports_to_an_abstract_socket() {
    let mut cluster = Cluster::stopped(1, "");
    let name = format!("arakoon-test-{}", cluster.port(0));
    let address = SocketAddr::from_abstract_name(&name).expect("a short name");
    let socket = UnixDatagram::bind_addr(&address).expect("create the socket");
    socket.set_read_timeout(Some(WAIT_TIMEOUT)).expect("set the timeout");
    cluster.set_environment(&[("NOTIFY_SOCKET", &format!("@{name}"))]);
    cluster.start_node(0);
    Manager(socket).read_until("READY=1");
}

#[test]
fn a_node_is_ready_without_a_quorum_and_reports_its_state() {
    let mut cluster = Cluster::stopped(2, "lease = \"2s\"");
    let manager = Manager::start_node(&mut cluster, 0);
    assert_eq!(manager.read_until("READY=1")[0], "STATUS=loading the data");
    assert_eq!(cluster.call(0, &["PING"]).expect("the port is open"), Reply::Simple("PONG".into()));
    manager.read_until("STATUS=n1 of test: joining; ");
    cluster.start_node(1);
    cluster.wait_until_healthy();
    if cluster.master() != 0 {
        assert_eq!(cluster.call(1, &["FAILOVER"]).expect("the master replies"), Reply::OK);
    }
    manager.read_until("STATUS=n1 of test: master");
    cluster.signal(0, rustix::process::Signal::TERM);
    manager.read_until("STOPPING=1");
    assert!(cluster.wait_for_exit(0).success());
}

#[test]
fn the_watchdog_hears_from_a_node_that_serves_or_loads() {
    let (mut cluster, watchdog) = (Cluster::stopped(1, ""), [("WATCHDOG_USEC", "200000")]);
    let manager = Manager::start_with(&mut cluster, 0, &watchdog);
    manager.read_until("READY=1");
    (0..3).for_each(|_| drop(manager.read_until("WATCHDOG=1")));
    drop(manager);
    cluster.stop(0);

    // Opening a pipe without a writer blocks the load.
    let trust = cluster.dir(0).join("log/store.trust");
    std::fs::remove_file(&trust).expect("remove the file");
    assert!(run(Command::new("mkfifo").arg(trust)).status.success());
    let manager = Manager::start_with(&mut cluster, 0, &watchdog);
    let messages = Vec::from_iter((0..10).flat_map(|_| manager.read_until("WATCHDOG=1")));
    assert!(!messages.iter().any(|it| it == "READY=1"), "{messages:?}");
}

#[test]
fn a_node_that_restarts_itself_or_is_removed_does_not_look_failed() {
    let mut cluster = Cluster::start_with("lease = \"2s\"");
    cluster.stop(2);
    std::fs::remove_dir_all(cluster.dir(2)).expect("wipe the node");
    // An empty node restarts when it learns that the members have another order than in its config.
    let reordered = super::membership::with_nodes(&cluster, &[2, 1, 0]);
    std::fs::write(cluster.file(), reordered).expect("write the config");
    let manager = Manager::start_node(&mut cluster, 2);
    let mut messages = manager.read_until("STATUS=restarting");
    messages.extend(manager.read_until("READY=1"));
    cluster.wait_until_healthy();

    let remove = ["member", "remove", "n3", "--yes", "--connect", cluster.address(0)];
    let removed = run(Command::new(program()).args(remove));
    assert!(removed.status.success(), "{removed:?}");
    messages.extend(manager.read_until("STATUS=removed from its cluster"));
    assert!(!messages.iter().any(|it| it == "STOPPING=1"), "{messages:?}");
    assert!(cluster.wait_for_exit(2).success());
}

#[test]
fn the_name_and_the_addresses_can_come_from_the_environment() {
    let mut cluster = Cluster::stopped(2, "");
    let everywhere = cluster.peer_address(0).replace("127.0.0.1", "0.0.0.0");
    cluster.set_each_node_settings(&[&format!("peer_listen = \"{everywhere}\""), ""]);
    let text = std::fs::read_to_string(cluster.file()).expect("read the config");
    std::fs::write(cluster.file(), text.replace("127.0.0.1", "${HOST}")).expect("write the config");
    let file = cluster.file().to_str().expect("the path is UTF-8").to_owned();
    let (_, error) = cluster.refuses_to_start(0);
    assert!(error.contains("needs the environment variable HOST"), "{error}");

    cluster.set_arguments(0, &["--config", &file]);
    cluster.set_environment(&[
        ("HOST", "127.0.0.1"),
        ("ARAKOON_NODE", "n1"),
        ("ARAKOON_PRIVATE_NETWORK", "yes"),
    ]);
    cluster.start_node(0);
    let [client, peer] = [cluster.address(1), cluster.peer_address(1)].map(str::to_owned);
    cluster.set_environment(&[
        ("HOST", "127.0.0.1"),
        ("ARAKOON_PRIVATE_NETWORK", "yes"),
        // The node's own --node has precedence.
        ("ARAKOON_NODE", "n1"),
        ("ARAKOON_CLIENT_LISTEN", &client.replace("127.0.0.1", "0.0.0.0")),
        ("ARAKOON_PEER_LISTEN", &peer.replace("127.0.0.1", "0.0.0.0")),
    ]);
    cluster.start_node(1);
    cluster.wait_until_healthy();

    let is_wildcard = |address: &str| TcpStream::connect(address.replace(".0.1:", ".0.2:")).is_ok();
    let addresses = [cluster.address(0), cluster.peer_address(0), &client, &peer];
    assert_eq!(addresses.map(is_wildcard), [false, true, true, true]);
    let nodes = cluster.redis_cli(1, &["cluster", "nodes"]);
    assert!(nodes.contains(&client) && !nodes.contains("0.0.0.0"), "{nodes}");
}

#[test]
fn a_node_with_peer_listen_does_not_need_its_own_name_to_resolve() {
    let mut cluster = Cluster::stopped(1, "");
    let listening = format!("127.0.0.1:{}", free_ports(1));
    cluster.set_node_settings(&format!("peer_listen = \"{listening}\""));
    let text = std::fs::read_to_string(cluster.file()).expect("read the config");
    let text =
        text.replace(&format!("peer = \"{}", cluster.peer_address(0)), "peer = \"n1.invalid:1");
    std::fs::write(cluster.file(), text).expect("write the config");
    cluster.start_node(0);
    cluster.wait_until_healthy();
    eventually("the peer port is open", || TcpStream::connect(&listening).ok());
}

#[test]
fn a_standalone_node_advertises_the_address_in_its_environment() {
    let mut cluster = Cluster::stopped(1, "");
    let (port, dir) = (cluster.port(0).to_owned(), cluster.dir(0).display().to_string());
    cluster.set_arguments(0, &["--port", &port, "--dir", &dir]);
    cluster.set_environment(&[("ARAKOON_ADVERTISE", "db.invalid:7000")]);
    cluster.start_node(0);
    cluster.wait_until_healthy();
    let master = cluster.redis_cli(0, &["sentinel", "get-master-addr-by-name", "single"]);
    assert_eq!(master, "db.invalid\n7000");
}

#[test]
fn a_standalone_node_on_all_addresses_names_the_one_that_a_client_has_reached() {
    let mut cluster = Cluster::stopped(1, "");
    let (port, dir) = (cluster.port(0).to_owned(), cluster.dir(0).display().to_string());
    cluster.set_arguments(0, &["--bind", "0.0.0.0", "--port", &port, "--dir", &dir]);
    cluster.start_node(0);
    cluster.wait_until_healthy();
    let mut client = Client::connect(&format!("127.0.0.2:{port}"), WAIT_TIMEOUT).expect("connect");
    for line in [
        "CLUSTER SLOTS",
        "CLUSTER SHARDS",
        "CLUSTER NODES",
        "SENTINEL GET-MASTER-ADDR-BY-NAME single",
        "SENTINEL MASTERS",
        "AK.MASTER",
        "AK.MEMBER LIST",
        "CLIENT INFO",
        "INFO",
    ] {
        let reply = text::of(&client.call(&Vec::from_iter(line.split(' '))).expect("a reply"));
        // This field says where the node listens, and no client connects to it.
        let reply = reply.replace("\"client_listen\", \"0.0.0.0:", "");
        assert!(reply.contains("127.0.0.2") && !reply.contains("0.0.0.0"), "{line}: {reply}");
    }
}

#[test]
fn an_unknown_number_is_empty_only_in_the_request_of_the_tools() {
    let mut cluster = Cluster::stopped(1, "");
    cluster.start_node(0);
    cluster.wait_until_healthy();
    let mut client =
        Client::connect(&format!("127.0.0.1:{}", cluster.port(0)), WAIT_TIMEOUT).expect("connect");
    for (section, value) in [("all", "-1"), ("arakoon", "")] {
        let Ok(Reply::Bulk(info)) = client.call(&["INFO", section]) else { panic!("no INFO") };
        let info = String::from_utf8_lossy(&info);
        for name in ["backup_stalled", "history_conflict"] {
            assert!(info.contains(&format!("\n{name}:{value}\r\n")), "{name} in {info}");
        }
    }
}
