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
