//! The order of arrival, where it depends on real sockets. The simulator has the races.

use resp::Reply;
use test_support::{Cluster, Proxy, eventually, free_ports};

use super::{ask, connect};
use crate::http;

#[test]
fn a_subscription_does_not_wait_behind_unread_messages() {
    // These are more than the sockets hold, and less than the subscriber's limit.
    const UNREAD: usize = 20;
    let cluster = Cluster::start();
    let (proxy, text) = (Proxy::start(&cluster, "1m"), "x".repeat(1_000_000));
    for (address, channel) in [(cluster.address(cluster.master()), "a"), (&proxy.address, "b")] {
        let [mut caller, mut worker] = [(); 2].map(|()| connect(address));
        ask(&mut caller, &format!("SUBSCRIBE {channel}:old"));
        for _ in 0..UNREAD {
            assert_eq!(ask(&mut worker, &format!("PUBLISH {channel}:old {text}")), ":1");
        }
        caller.send(&["SUBSCRIBE", &format!("{channel}:new")]).expect("send the request");
        eventually("the subscription is in effect", || {
            (ask(&mut worker, &format!("PUBLISH {channel}:new result")) == ":1").then_some(())
        });
        let last = (0..UNREAD + 2).map(|_| caller.receive().expect("a message")).last();
        let expected = ["message".to_owned(), format!("{channel}:new"), "result".to_owned()];
        assert_eq!(last, Some(Reply::Array(expected.map(Reply::bulk).to_vec())));
    }
}

#[test]
fn a_script_that_waits_for_the_memory_of_its_reply_is_not_overtaken() {
    let cluster = Cluster::single_node();
    let [mut admin, mut first, mut second] = [(); 3].map(|()| connect(cluster.address(0)));
    let push = format!("RPUSH list {}", "x".repeat(30_000));
    (0..200).for_each(|_| drop(ask(&mut admin, &push)));
    assert_eq!(ask(&mut admin, "CONFIG SET maxmemory-clients 16mb"), "+OK");
    let mut await_calls = |command: &str, count| {
        eventually("the requests have arrived", || {
            (ask(&mut admin, "CLIENT LIST").matches(command).count() == count).then_some(())
        });
    };
    let mut stalled = [(); 20].map(|()| connect(cluster.address(0)));
    for client in &mut stalled {
        client.send_bytes("LRANGE list 0 -1\r\n".repeat(2).as_bytes()).expect("send");
    }
    await_calls("cmd=lrange", stalled.len());
    // It changes nothing unless it runs after the later write.
    let script = "if redis.call('get', KEYS[1]) then redis.call('set', KEYS[1], 'old') end \
        return redis.call('lrange', 'list', 0, 99)";
    first.send(&["EVAL", script, "1", "key"]).expect("send the script");
    await_calls("cmd=eval", 1);
    second.send(&["SET", "key", "new"]).expect("send the write");
    await_calls("cmd=set", 1);
    drop(stalled);
    assert!(matches!(first.receive(), Ok(Reply::Array(_))));
    assert_eq!(second.receive().expect("a reply"), Reply::OK);
    assert_eq!(ask(&mut second, "GET key"), "\"new\"");
}

/// Sends `SET key` with the value `old`, and then with a newer one from another client, while the master
/// stands still. `is_new` says that the first write is the first request of its connection.
fn race_at_stalled_master(old: &str, is_new: bool) {
    let mut cluster = Cluster::stopped(1, "lease = '5s'");
    cluster.set_node_settings("io_threads = 1");
    cluster.start_all();
    cluster.wait_until_healthy();
    let http = format!("127.0.0.1:{}", free_ports(1));
    let options = ["--connect", cluster.address(0), "--timeout", "1m", "--threads", "1"];
    let proxy = Proxy::start_with(&[&options[..], &["--http", &http]].concat());
    let [mut first, mut second] = [(); 2].map(|()| connect(&proxy.address));
    for client in [&mut first, &mut second] {
        assert_eq!(ask(client, "SET key 0"), "+OK");
    }
    cluster.stall(0);
    if is_new {
        first = connect(&proxy.address);
    }
    for (client, value, count) in [(&mut first, old, 3), (&mut second, "new", 4)] {
        client.send(&["SET", "key", value]).expect("send the request");
        let line = format!("proxy_requests_total {count}\n");
        eventually("the proxy has passed the request on", || {
            http::get(&http, "/metrics").filter(|it| it.body.contains(&line))
        });
    }
    cluster.resume(0);
    assert_eq!(
        [&mut first, &mut second].map(|it| it.receive().expect("a reply")),
        [Reply::OK, Reply::OK]
    );
    assert!(ask(&mut first, "GET key") == "\"new\"", "the earlier write has won");
}

#[test]
fn a_write_that_needs_two_reads_is_not_overtaken() {
    race_at_stalled_master(&"x".repeat(20_000), false);
}

#[test]
fn the_first_write_of_a_new_client_is_not_overtaken() {
    race_at_stalled_master("old", true);
}

#[test]
fn a_new_client_logs_in_as_usual_after_the_master_has_got_a_password() {
    let cluster = Cluster::single_node();
    let proxy = Proxy::start_with(&["--connect", cluster.address(0)]);
    for (first, replies) in [("INCR n", "-NOAUTH"), ("AUTH secret", "+OK")] {
        let mut direct = connect(cluster.address(0));
        ask(&mut direct, "AUTH secret; ACL SETUSER default nopass; SET n 0");
        assert_eq!(ask(&mut proxy.connect(), "GET n"), "\"0\"");
        assert_eq!(ask(&mut direct, "ACL SETUSER default >secret"), "+OK");
        let got = ask(&mut proxy.connect(), &format!("{first}; AUTH secret; INCR n; INCR n"));
        assert!(got.starts_with(replies) && got.ends_with("+OK :1 :2"), "{got}");
    }
}
