//! The clients of a proxy share its connections to the master, and remain single clients.

use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};

use resp::Reply;
use rustix::net::{AddressFamily, SocketType};
use rustix::process::{Pid, Signal, kill_process};
use test_support::{Client, Cluster, Proxy, eventually, peak_memory_mib, program, text};

use super::bystanders::move_away;
use super::clients::{field, node_with_users};
use super::subscribers::{next_message, released_with_proxy, start_proxy};
use super::{ask, connect};

fn start(cluster: &Cluster, options: &[&str]) -> Proxy {
    Proxy::start_with(&[&["--connect", cluster.address(0), "--timeout", "1m"], options].concat())
}

#[test]
fn many_clients_use_one_connection_for_each_thread() {
    for (io_threads, proxy_threads, expected) in [(2, "1", 1), (4, "1", 3), (2, "2", 2)] {
        let mut cluster = Cluster::stopped(1, "lease = '5s'");
        cluster.set_node_settings(&format!("io_threads = {io_threads}"));
        cluster.start_all();
        cluster.wait_until_healthy();
        // On a busy machine, a proxy can take its master for far.
        eventually("the clients share the expected connections", || {
            let proxy = start(&cluster, &["--threads", proxy_threads]);
            let open = |count| {
                let mut client = connect(&proxy.address);
                let request = format!("INCR {}", proxy.address);
                assert_eq!(ask(&mut client, &request), format!(":{count}"));
                client
            };
            let mut clients = Vec::from_iter((1..=30).map(open));
            let connections = BTreeSet::from_iter(clients.iter_mut().map(|it| field(it, "via")));
            assert!(connections.len() >= expected, "{connections:?}");
            (connections.len() == expected).then_some(())
        });
    }
}

#[test]
fn a_client_whose_address_is_not_believed_is_killed_alone() {
    let (cluster, mut admin) = node_with_users();
    let proxy = start(&cluster, &[]);
    let [mut killed, mut spared, mut stranger] = [(); 3].map(|()| connect(&proxy.address));
    [&mut killed, &mut spared].into_iter().for_each(|it| assert_eq!(ask(it, "AUTH app pw"), "+OK"));
    assert!(ask(&mut stranger, "GET k").starts_with("-NOAUTH"));
    let kill = format!("CLIENT KILL ADDR {}", field(&mut killed, "addr"));
    assert_eq!(ask(&mut admin, &kill), ":1");
    assert!(killed.call(&["PING"]).is_err(), "the killed client is still served");
    assert_eq!(ask(&mut spared, "ACL WHOAMI"), "\"app\"");
}

/// Connects from `source`, unless that is in use, and waits until the node has the client.
fn connect_from(source: SocketAddr, node: &str) -> Option<TcpStream> {
    let socket = rustix::net::socket(AddressFamily::INET, SocketType::STREAM, None).ok()?;
    rustix::net::bind(&socket, &source).ok()?;
    rustix::net::connect(&socket, &node.parse::<SocketAddr>().ok()?).ok()?;
    let mut socket = TcpStream::from(socket);
    is_answered(&mut socket).then_some(socket)
}

fn is_answered(socket: &mut TcpStream) -> bool {
    socket.write_all(b"PING\r\n").is_ok() && socket.read(&mut [0; 256]).is_ok_and(|it| it > 0)
}

#[test]
fn an_alias_never_makes_client_kill_close_another_client() {
    let (cluster, mut admin) = node_with_users();
    let proxy = start(&cluster, &[]);
    let open = || {
        let mut client = connect(&proxy.address);
        assert_eq!(ask(&mut client, "AUTH app pw"), "+OK");
        let alias: SocketAddr = field(&mut client, "addr").parse().expect("an address");
        (client, alias)
    };
    // Aliases are given in turn, and only the administrator can bind the first 1,023 ports.
    let (mut aliased, alias, mut direct, next, _next_direct) = std::iter::repeat_with(open)
        .take(2_000)
        .find_map(|(client, alias)| {
            let next = SocketAddr::new(alias.ip(), alias.port() + 1);
            let direct = connect_from(alias, cluster.address(0))?;
            Some((client, alias, direct, next, connect_from(next, cluster.address(0))?))
        })
        .expect("two ports are free");
    assert_ne!(open().1, next);
    for kill in [format!("CLIENT KILL {alias}"), format!("CLIENT KILL ADDR {alias}")] {
        assert!(ask(&mut admin, &kill).starts_with("-ERR several clients have this address"));
    }
    assert_eq!(ask(&mut admin, &format!("CLIENT KILL ADDR {alias} USER app")), ":1");
    assert!(aliased.call(&["PING"]).is_err() && is_answered(&mut direct));
    assert_eq!(ask(&mut admin, &format!("CLIENT KILL ADDR {alias}")), ":1");
}

#[test]
fn maxclients_counts_each_client_and_not_the_connection() {
    let cluster = Cluster::single_node();
    let proxy = Proxy::start_with(&["--connect", cluster.address(0), "--timeout", "1s"]);
    let is_served = |client: &mut Client| ask(client, "PING") == "+PONG";
    let mut first = connect(&proxy.address);
    eventually("the proxy serves", || is_served(&mut first).then_some(()));
    // The proxy's connection for probes takes one place.
    eventually("the limit is set", || {
        (ask(&mut first, "CONFIG SET maxclients 3") == "+OK").then_some(())
    });
    let mut second = connect(&proxy.address);
    eventually("the second client fits", || is_served(&mut second).then_some(()));
    let mut third = connect(&proxy.address);
    eventually("the third is refused", || ask(&mut third, "PING").find("max number of clients"));
    drop(second);
    eventually("it takes the free place", || is_served(&mut third).then_some(()));
}

#[test]
fn the_separate_connections_of_clients_that_have_left_make_room_for_new_clients() {
    let cluster = Cluster::single_node();
    let (proxy, mut admin) = (start(&cluster, &[]), connect(cluster.address(0)));
    let mut heavy = [(); 10].map(|()| connect(&proxy.address));
    heavy.iter_mut().for_each(|it| assert_eq!(ask(it, "CLIENT SETNAME heavy"), "+OK"));
    heavy.iter_mut().for_each(move_away);
    // The administrator and the probes take a place each.
    assert_eq!(ask(&mut admin, "CONFIG SET maxclients 12"), "+OK");
    drop(heavy);
    eventually("the clients have left", || {
        (!ask(&mut admin, "CLIENT LIST").contains("name=heavy")).then_some(())
    });
    let mut direct = [(); 8].map(|()| connect(cluster.address(0)));
    direct.iter_mut().for_each(|it| assert_eq!(ask(it, "PING"), "+PONG"));
}

#[test]
fn stalled_clients_hold_up_no_other_and_stay_within_the_memory() {
    let cluster = Cluster::single_node();
    let (proxy, value) = (start(&cluster, &["--memory", "256MiB"]), "x".repeat(15 << 20));
    let mut client = connect(&proxy.address);
    assert_eq!(ask(&mut client, "CONFIG SET maxmemory-clients 128mb"), "+OK");
    assert_eq!(client.call(&["SET", "k", &value[..1 << 20]]).expect("a reply"), Reply::OK);
    let peaks_mib =
        || [cluster.pid(0), proxy.process.id()].map(|it| peak_memory_mib(it).expect("it runs"));
    let before_mib = peaks_mib();
    let send = |bytes: String| {
        let mut socket = TcpStream::connect(&proxy.address).expect("connect to the proxy");
        socket.write_all(bytes.as_bytes()).expect("send");
        socket
    };
    // These replies would take 4 GiB.
    let mut stalled = Vec::from_iter((0..20).map(|_| send("GET k\r\n".repeat(200))));
    stalled.push(send(format!("*2\r\n$4\r\nECHO\r\n${}\r\n{}", value.len(), &value[1 << 20..])));
    for count in 1..=200 {
        assert_eq!(ask(&mut client, "INCR n"), format!(":{count}"));
    }
    drop(stalled.split_off(10));
    assert!(client.call(&["ECHO", &value]).expect("a reply") == Reply::bulk(value.clone()));
    let after_mib = peaks_mib();
    assert!((0..2).all(|it| after_mib[it] < before_mib[it] + 300), "{before_mib:?}, {after_mib:?}");
}

#[test]
fn uploads_that_wait_for_the_nodes_memory_stay_within_its_limit_and_all_finish() {
    let mut cluster = Cluster::stopped(1, "lease = '10s'");
    cluster.start_all();
    cluster.wait_until_healthy();
    let (proxy, value) = (start(&cluster, &[]), "x".repeat(100 << 10));
    let mut admin = connect(cluster.address(0));
    assert_eq!(ask(&mut admin, "CONFIG SET maxmemory-clients 4mb"), "+OK");
    let info = |field: &str| -> usize {
        let Ok(Reply::Bulk(text)) = cluster.call(0, &["INFO"]) else { panic!("INFO fails") };
        let text = String::from_utf8_lossy(&text);
        let value = text.lines().find_map(|line| line.strip_prefix(field)?.strip_prefix(':'));
        value.and_then(|it| it.trim().parse().ok()).expect("INFO has the number")
    };
    eventually("the limit applies", || (info("client_memory_limit") == 4 << 20).then_some(()));
    let mut clients = Vec::from_iter((0..400).map(|_| connect(&proxy.address)));
    clients.iter_mut().for_each(|client| assert_eq!(ask(client, "PING"), "+PONG"));
    assert_eq!(info("client_memory_used"), 0);
    let mut other = connect(&proxy.address);
    // First the proxy finds all uploads at once. Then the node does, on connections that are already open.
    let node = Pid::from_raw(cluster.pid(0) as i32).expect("a process id");
    for stopped in [Pid::from_child(&proxy.process), node] {
        // The first writes keep their memory, so the others wait for it.
        assert_eq!(ask(&mut admin, "CLIENT PAUSE 600000 WRITE"), "+OK");
        let signal = |signal| kill_process(stopped, signal).expect("a signal");
        signal(Signal::STOP);
        for client in &mut clients {
            client.send(&["SET", "k", &value]).expect("send");
        }
        std::thread::sleep(std::time::Duration::from_millis(300));
        signal(Signal::CONT);
        eventually("the uploads wait", || (info("client_memory_waits") >= 350).then_some(()));
        let used_bytes = info("client_memory_used");
        assert!((2 << 20..4 << 20).contains(&used_bytes), "{used_bytes}");
        assert_eq!(
            other.call(&["ECHO", &value[..10_000]]).expect("a reply"),
            Reply::bulk("x".repeat(10_000))
        );
        assert_eq!(ask(&mut admin, "CLIENT UNPAUSE"), "+OK");
        clients
            .iter_mut()
            .for_each(|client| assert_eq!(client.receive().expect("a reply"), Reply::OK));
        eventually("the memory is free", || (info("client_memory_used") == 0).then_some(()));
    }
}

#[test]
fn clients_continue_while_the_master_changes_between_releases() {
    let Some(released) = released_with_proxy() else { return };
    let directory = tempfile::TempDir::new().expect("create a directory");
    let mut cluster = Cluster::start_with_program(directory, 3, "", &released);
    let (old, new) = (cluster.master(), cluster.replica());
    cluster.switch_program(new, &program());
    let proxies = [program(), released].map(|it| start_proxy(&it, &cluster));
    let mut clients = proxies.each_ref().map(|it| [(); 3].map(|()| connect(&it.address)));
    for (number, [client, _, subscriber]) in clients.iter_mut().enumerate() {
        assert_eq!(ask(client, &format!("SELECT {number}")), "+OK");
        assert!(ask(subscriber, &format!("SUBSCRIBE {number}")).contains("subscribe"));
    }
    for (count, master) in (1..).zip([new, old, new, old]) {
        for (number, [client, worker, _]) in clients.iter_mut().enumerate() {
            worker.send(&["BLPOP", &format!("jobs{number}"), "0"]).expect("send");
            assert_eq!(ask(client, "MULTI; INCR n"), "+OK +QUEUED");
        }
        eventually("the master changes", || {
            let current = cluster.master_now()?;
            if current != master {
                let _ =
                    cluster.call(current, &["FAILOVER", "TO", "127.0.0.1", cluster.port(master)]);
            }
            (current == master).then_some(())
        });
        for (number, [client, worker, subscriber]) in clients.iter_mut().enumerate() {
            assert_eq!(ask(client, "EXEC"), format!("[:{count}]"));
            let push = format!("SELECT 0; RPUSH jobs{number} {count}; SELECT {number}");
            assert_eq!(ask(client, &push), "+OK :1 +OK");
            assert!(
                text::of(&worker.receive().expect("a job")).ends_with(&format!("\"{count}\"]"))
            );
            ask(client, &format!("PUBLISH {number} {count}"));
            assert_eq!(next_message(subscriber), count.to_string());
        }
    }
}
