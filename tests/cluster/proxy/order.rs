//! The order of arrival, where it depends on real sockets. The simulator has the races.

use resp::Reply;
use test_support::{Cluster, Proxy, eventually};

use super::{ask, connect};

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
fn a_write_that_needs_two_reads_is_not_overtaken() {
    let mut cluster = Cluster::stopped(1, "lease = '5s'");
    cluster.set_node_settings("io_threads = 1");
    cluster.start_all();
    cluster.wait_until_healthy();
    let options = ["--connect", cluster.address(0), "--timeout", "1m", "--threads", "1"];
    let proxy = Proxy::start_with(&options);
    let [mut first, mut second] = [(); 2].map(|()| connect(&proxy.address));
    for client in [&mut first, &mut second] {
        assert_eq!(ask(client, "SET key 0"), "+OK");
    }
    cluster.stall(0);
    for (client, value) in [(&mut first, "x".repeat(20_000)), (&mut second, "new".to_owned())] {
        client.send(&["SET", "key", &value]).expect("send the request");
        // No reply can show that the proxy has passed the request on.
        std::thread::sleep(std::time::Duration::from_millis(100));
    }
    cluster.resume(0);
    assert_eq!(
        [&mut first, &mut second].map(|it| it.receive().expect("a reply")),
        [Reply::OK, Reply::OK]
    );
    assert!(ask(&mut first, "GET key") == "\"new\"", "the earlier write has won");
}
