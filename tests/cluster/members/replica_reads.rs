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

#[test]
fn the_time_rises_from_node_to_node() {
    let cluster = Cluster::start_with(&format!("{CONSISTENT}\nlease = \"5s\""));
    cluster.wait_until_healthy();
    for id in 0..3 {
        eventually("the node reads", || {
            (cluster.call(id, &["GET", "k"]).ok()? == Reply::Null).then_some(())
        });
    }
    let mut clients = [0, 1, 2].map(|id| cluster.connect(id).expect("connect"));
    let forms = [
        vec![vec!["TIME"]],
        vec![vec!["EVAL_RO", "return redis.call('time')", "0"]],
        vec![vec!["MULTI"], vec!["TIME"], vec!["EXEC"]],
    ];
    let mut latest = Vec::new();
    for turn in 0..180 {
        let form = &forms[turn / 60];
        clients[turn % 3].set_timeout(test_support::WAIT_TIMEOUT);
        let replies = clients[turn % 3].pipeline(form).expect("replies");
        let text = test_support::text::of(replies.last().expect("a reply"));
        let time: Vec<u64> = text.split('"').filter_map(|it| it.parse().ok()).collect();
        assert!(time > latest, "{form:?}: {text} after {latest:?}");
        latest = time;
    }
}
