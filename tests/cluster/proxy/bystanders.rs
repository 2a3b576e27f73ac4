//! A client of the proxy that stalls or moves many bytes slows only itself.

use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::os::unix::net::UnixStream;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use resp::Reply;
use rustix::process::{Pid, Resource, Rlimit, Signal, getrlimit, kill_process, setrlimit};
use test_support::{Client, Cluster, Proxy, eventually, text};

use super::clients::field;
use super::network::Network;
use super::{ask, connect};

/// Makes a client leave its common connection, unless it has done so.
pub(super) fn move_away(client: &mut Client) {
    let (before, large) = (field(client, "via"), "x".repeat(10_000));
    assert!(client.call(&["ECHO", &large]).expect("a reply") == Reply::bulk(large));
    let until = Instant::now() + Duration::from_secs(2);
    eventually("the client has moved", || {
        (field(client, "via") != before || Instant::now() > until).then_some(())
    });
}

/// Returns a client from `open` that has moved while it wrote and read a large value at `key`.
pub(super) fn moved_client(open: impl Fn() -> Client, key: &str) -> Client {
    let value = String::from_iter((0..50_000).map(|it| it.to_string()));
    // On a busy machine, a proxy can take its master for far. A client then begins on a separate connection.
    eventually("a client moves", || {
        let mut client = open();
        let before = field(&mut client, "via");
        assert_eq!(client.call(&["SET", key, &value]).expect("a reply"), Reply::OK);
        assert!(client.call(&["GET", key]).expect("a reply") == Reply::bulk(value.clone()));
        (field(&mut client, "via") != before).then_some(client)
    })
}

#[test]
fn a_heavy_client_moves_to_its_own_connection_and_keeps_its_session() {
    let cluster = Cluster::single_node();
    let proxy = Proxy::start_with(&["--connect", cluster.address(0), "--timeout", "1m"]);
    let [mut light, mut heavy, mut monitor] = [(); 3].map(|()| connect(&proxy.address));
    assert_eq!(ask(&mut light, "ACL SETUSER app on >old ~* +@all"), "+OK");
    assert_eq!(ask(&mut heavy, "AUTH app old"), "+OK");
    // Neither this login nor MONITOR could be restored on a new connection.
    assert_eq!(ask(&mut light, "ACL SETUSER app resetpass >new"), "+OK");
    assert_eq!(ask(&mut monitor, "MONITOR"), "+OK");
    for size in [10_000, 50_000, 100] {
        let value = "x".repeat(size);
        assert_eq!(heavy.call(&["SET", "k", &value]).expect("a reply"), Reply::OK);
        assert!(heavy.call(&["GET", "k"]).expect("a reply") == Reply::bulk(value));
    }
    eventually("it has moved", || {
        (field(&mut heavy, "via") != field(&mut light, "via")).then_some(())
    });
    assert_eq!(ask(&mut heavy, "ACL WHOAMI; GET last"), "\"app\" null");
    while !text::of(&monitor.receive().expect("a command")).contains("last") {}
}

#[test]
fn a_broadcast_on_a_slow_network_does_not_hold_up_small_replies() {
    let (cluster, network) = Network::with_node("lease = '5s'");
    let (proxy, mut direct) =
        (network.start_proxy(&["--timeout", "1m"]), connect(cluster.address(0)));
    let (mut reader, mut subscribers) =
        (connect(&proxy.address), [(); 10].map(|()| connect(&proxy.address)));
    for subscriber in &mut subscribers {
        assert!(ask(subscriber, "SUBSCRIBE news").contains("subscribe"));
    }
    network.us_per_byte.store(2, Relaxed);
    assert_eq!(ask(&mut direct, &format!("PUBLISH news {}", "x".repeat(2_000_000))), ":10");
    let (began, mut waits) = (Instant::now(), Vec::new());
    std::thread::scope(|scope| {
        let receiving = scope.spawn(|| subscribers.iter_mut().all(|it| it.receive().is_ok()));
        while !receiving.is_finished() {
            let sent = Instant::now();
            assert_eq!(ask(&mut reader, "GET k"), "null");
            waits.push(sent.elapsed());
            std::thread::sleep(Duration::from_millis(20));
        }
        assert!(receiving.join().expect("it does not panic"));
    });
    waits.sort();
    assert!(waits[waits.len() / 2] < began.elapsed() / 40, "{waits:?} in {:?}", began.elapsed());
}

#[test]
fn a_proxy_that_takes_no_replies_holds_up_no_direct_client() {
    let (cluster, network) = Network::with_node("lease = '10s'");
    let proxy = network.start_proxy(&["--timeout", "1m"]);
    let (mut direct, page) = (connect(cluster.address(0)), "x".repeat(300_000));
    assert_eq!(ask(&mut direct, "CONFIG SET maxmemory-clients 16mb"), "+OK");
    assert_eq!(direct.call(&["SET", "page", &page]).expect("a reply"), Reply::OK);
    // Their replies would take several times the limit.
    let mut stalled = Vec::from_iter((0..100).map(|_| connect(&proxy.address)));
    for client in &mut stalled {
        assert_eq!(ask(client, "CLIENT SETNAME stalled"), "+OK");
        let pipeline = format!("BLPOP go 0\r\n{}", "GET page\r\n".repeat(4));
        client.send_bytes(pipeline.as_bytes()).expect("send");
    }
    eventually("they wait", || {
        (ask(&mut direct, "CLIENT LIST").matches("cmd=blpop").count() == 100).then_some(())
    });
    network.is_cut.store(true, Relaxed);
    assert_eq!(ask(&mut direct, &format!("RPUSH go{}", " 1".repeat(100))), ":100");
    eventually("their replies wait for memory", || {
        (!ask(&mut direct, "INFO").contains("client_memory_waits:0")).then_some(())
    });
    assert_eq!(ask(&mut direct, "INCR n; GET n"), ":1 \"1\"");
    // The node has served the direct client without closing any other for it.
    assert_eq!(ask(&mut direct, "CLIENT LIST").matches("name=stalled").count(), 100);
    assert!(direct.call(&["GET", "page"]).expect("a reply") == Reply::bulk(page));
}

#[test]
fn active_clients_do_not_share_a_connection_to_a_master_that_is_far() {
    let (_cluster, network) = Network::with_node("lease = '5s'");
    let proxy = network.start_proxy(&["--timeout", "1m"]);
    let mut clients = [(); 20].map(|()| connect(&proxy.address));
    clients.iter_mut().for_each(|client| assert_eq!(ask(client, "PING"), "+PONG"));
    network.delay_ms.store(5, Relaxed);
    eventually("each client has a congestion window of its own", || {
        let via = |client: &mut Client| {
            assert_eq!(ask(client, "PING"), "+PONG");
            field(client, "via")
        };
        let connections = BTreeSet::from_iter(clients.iter_mut().map(via));
        (connections.len() == clients.len()).then_some(())
    });
}

#[test]
fn a_large_reply_takes_few_round_trips_beside_stalled_subscribers() {
    const ROUND_TRIP: Duration = Duration::from_millis(100);
    let maximum = getrlimit(Resource::Nofile).maximum;
    setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }).expect("raise the limit");
    let (cluster, network) = Network::with_node("lease = '5s'");
    let path = cluster.file().with_file_name("redis.sock").display().to_string();
    let proxy = network.start_proxy(&["--timeout", "1m", "--memory", "256MiB", "--listen", &path]);
    let (mut direct, page) = (connect(cluster.address(0)), "x".repeat(1_000_000));
    assert_eq!(direct.call(&["SET", "page", &page]).expect("a reply"), Reply::OK);
    let subscribe = |_| {
        let mut socket = eventually("the proxy listens", || UnixStream::connect(&path).ok());
        socket.write_all(b"SUBSCRIBE news\r\n").expect("send");
        assert!(socket.read(&mut [0; 64]).expect("a confirmation") > 0);
        socket
    };
    let _stalled = Vec::from_iter((0..700).map(subscribe));
    for _ in 0..16 {
        assert_eq!(ask(&mut direct, &format!("PUBLISH news {}", &page[..50_000])), ":700");
        // Single messages fill the windows, which a backlog would pass in few large frames.
        std::thread::sleep(2 * ROUND_TRIP);
    }
    let mut reader = connect(&proxy.address);
    let mut read = || {
        let began = Instant::now();
        assert!(reader.call(&["GET", "page"]).expect("a reply") == Reply::bulk(page.clone()));
        began.elapsed()
    };
    let mut carried_bytes = 0;
    eventually("the messages have stopped", || {
        std::thread::sleep(5 * ROUND_TRIP);
        let before = std::mem::replace(&mut carried_bytes, network.carried_bytes.load(Relaxed));
        (carried_bytes - before < 50_000).then_some(())
    });
    network.delay_ms.store(ROUND_TRIP.as_millis() as u64 / 2, Relaxed);
    let fastest = (0..3).map(|_| read()).min().expect("there are reads");
    assert!(fastest < 10 * ROUND_TRIP, "{fastest:?}");
}

#[test]
fn only_a_small_backlog_of_a_subscriber_stays_on_the_node() {
    assert!(backlog_left_on_node(48) > 0);
    assert_eq!(backlog_left_on_node(500), 0);
}

/// Returns the bytes that the node still has for a subscriber that has read five of so many messages.
fn backlog_left_on_node(count: usize) -> usize {
    let cluster = Cluster::single_node();
    // A TCP socket could buffer the whole backlog.
    let path = cluster.file().with_file_name("redis.sock").display().to_string();
    let proxy =
        Proxy::start_with(&["--connect", cluster.address(0), "--timeout", "1m", "--listen", &path]);
    let mut direct = connect(cluster.address(0));
    let mut subscriber = eventually("the proxy listens", || UnixStream::connect(&path).ok());
    subscriber.write_all(b"SUBSCRIBE news\r\n").expect("send");
    assert!(subscriber.read(&mut [0; 64]).expect("a confirmation") > 0);
    let signal = |signal| kill_process(Pid::from_child(&proxy.process), signal).expect("a signal");
    let message = "x".repeat(20_000);
    signal(Signal::STOP);
    for _ in 0..count {
        direct.call(&["PUBLISH", "news", &message]).expect("a reply");
    }
    signal(Signal::CONT);
    subscriber.read_exact(&mut vec![0; 5 * message.len()]).expect("five messages");
    let list = ask(&mut direct, "CLIENT LIST TYPE pubsub");
    let unsent = list.split(' ').find_map(|it| it.strip_prefix("omem=")?.parse().ok());
    unsent.expect("CLIENT LIST has the subscriber")
}
