//! Caches and subscribers of a node that has lost its cluster.

use resp::Reply;
use test_support::{Client, Cluster, WAIT_TIMEOUT, text};

fn client_after(cluster: &Cluster, node: usize, lines: &[&str]) -> Client {
    let mut client = cluster.connect(node).expect("connect");
    for line in lines {
        let reply = client.call(&line.split(' ').collect::<Vec<_>>()).expect("a reply");
        assert!(!matches!(reply, Reply::Error(_)), "{line}: {reply:?}");
    }
    client.set_timeout(WAIT_TIMEOUT);
    client
}

#[test]
fn a_node_without_a_cluster_invalidates_caches_and_closes_subscribers() {
    for is_master in [true, false] {
        let cluster = Cluster::start_with("replica_reads = \"consistent\"");
        let node = if is_master { cluster.master() } else { cluster.replica() };
        let caching = ["HELLO 3", "CLIENT TRACKING ON", "GET price", "SUBSCRIBE +switch-master"];
        let mut cache = client_after(&cluster, node, &caching);
        let mut subscriber = client_after(&cluster, node, &["SUBSCRIBE news"]);
        cluster.all_but(node).into_iter().for_each(|other| cluster.stall(other));
        assert!(text::of(&cache.receive().expect("a push")).contains("invalidate"));
        let error = subscriber.receive().expect_err("the node closes the connection");
        assert_eq!(error.kind(), std::io::ErrorKind::UnexpectedEof);
        // A client that waits for the next master stays.
        cache.send(&["PING"]).expect("the connection is open");
        while matches!(cache.receive().expect("the connection is open"), Reply::Push(_)) {}
    }
}
