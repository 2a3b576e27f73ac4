//! Tests of `replica_reads = "consistent"`.

use resp::Reply;
use test_support::{Cluster, eventually};

const CONSISTENT: &str = "replica_reads = \"consistent\"";

fn error_code(reply: std::io::Result<Reply>) -> String {
    match reply {
        Ok(Reply::Error(text)) => text.split(' ').next().unwrap_or_default().to_owned(),
        other => panic!("expected an error, not {other:?}"),
    }
}

#[test]
fn a_replica_without_a_master_refuses_to_read_unless_stale_reads_are_asked_for() {
    let mut cluster = Cluster::start_with(CONSISTENT);
    let (master, replica) = (cluster.master(), cluster.replica());
    assert_eq!(cluster.call(master, &["SET", "key", "value"]).ok(), Some(Reply::OK));
    assert_eq!(cluster.call(replica, &["GET", "key"]).ok(), Some(Reply::bulk("value")));
    cluster.kill_all_but(replica);
    let code = error_code(cluster.call(replica, &["GET", "key"]));
    assert!(["CLUSTERDOWN", "TRYAGAIN", "MOVED"].contains(&code.as_str()), "{code}");
    let mut client = cluster.connect(replica).expect("connect");
    let replies = client.pipeline(&[vec!["READONLY"], vec!["GET", "key"]]).expect("replies");
    assert_eq!(replies, [Reply::OK, Reply::bulk("value")]);

    cluster.start_node(master);
    eventually("the replica reads again", || {
        (cluster.call(replica, &["GET", "key"]).ok()? == Reply::bulk("value")).then_some(())
    });
}
