//! A SELECT or WATCH that a client sent to a replica is not forgotten when that replica becomes the
//! master.

use resp::Reply;
use test_support::{Client, Cluster, WAIT_TIMEOUT, eventually};

/// A client that is connected to a replica. The tests later make that replica the master.
struct ReplicaClient {
    cluster: Cluster,
    replica: usize,
    client: Client,
}

impl ReplicaClient {
    fn connect() -> ReplicaClient {
        let cluster = Cluster::start();
        let replica = cluster.replica();
        let client =
            Client::connect(cluster.address(replica), WAIT_TIMEOUT).expect("connect to the node");
        ReplicaClient { cluster, replica, client }
    }

    fn ask(&mut self, words: &[&str]) -> Reply {
        self.client.call(words).expect("the connection stays open")
    }

    fn becomes_master(&self) {
        let ReplicaClient { cluster, replica, .. } = self;
        assert_eq!(cluster.redis_cli(*replica, &["cluster", "failover"]), "OK");
        eventually("the replica is the master", || {
            (cluster.master_now() == Some(*replica)).then_some(())
        });
    }
}

fn starts_with(reply: &Reply, word: &str) -> bool {
    matches!(reply, Reply::Error(text) if text.starts_with(word))
}

#[test]
fn a_database_selected_at_a_replica_is_selected_once_it_is_master() {
    let mut it = ReplicaClient::connect();
    let master = it.cluster.master();
    assert_eq!(it.cluster.redis_cli(master, &["set", "order", "of database 0"]), "OK");
    assert_eq!(it.ask(&["SELECT", "3"]), Reply::OK);
    for words in [&["SET", "order", "of database 3"][..], &["GET", "order"], &["FLUSHDB"]] {
        let refused = it.ask(words);
        // The error must not be MOVED. A client that followed the redirect would open a new
        // connection, and so use database 0 instead of 3.
        assert!(starts_with(&refused, "READONLY "), "{words:?}: {refused:?}");
    }
    it.becomes_master();
    assert_eq!(it.ask(&["SET", "order", "of database 3"]), Reply::OK);
    let read = |db: &str| it.cluster.redis_cli(it.replica, &["-n", db, "get", "order"]);
    assert_eq!((read("0"), read("3")), ("of database 0".to_owned(), "of database 3".to_owned()));
    assert_eq!(it.ask(&["FLUSHDB"]), Reply::OK);
    assert_eq!(it.cluster.redis_cli(it.replica, &["get", "order"]), "of database 0");
}

#[test]
fn a_transaction_does_not_run_without_the_watch_that_was_refused() {
    let mut it = ReplicaClient::connect();
    assert!(starts_with(&it.ask(&["WATCH", "a"]), "MOVED "));
    it.becomes_master();
    assert_eq!(it.ask(&["MULTI"]), Reply::OK);
    assert_eq!(it.ask(&["SET", "a", "1"]), Reply::Simple("QUEUED".into()));
    assert!(starts_with(&it.ask(&["EXEC"]), "EXECABORT "));
    assert_eq!(it.ask(&["GET", "a"]), Reply::Null);
}
