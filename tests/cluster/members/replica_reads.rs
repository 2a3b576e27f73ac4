//! Tests of `replica_reads = "consistent"`.

use resp::Reply;
use test_support::{Cluster, REPLY_TIMEOUT, eventually};

const CONSISTENT: &str = "replica_reads = \"consistent\"";

fn error_code(reply: std::io::Result<Reply>) -> String {
    match reply {
        Ok(Reply::Error(text)) => text.split(' ').next().unwrap_or_default().to_owned(),
        other => panic!("expected an error, not {other:?}"),
    }
}

#[test]
fn a_replica_shows_every_acknowledged_write() {
    let cluster = Cluster::start_with(CONSISTENT);
    let (master, replica) = (cluster.master(), cluster.replica());
    std::thread::scope(|scope| {
        for key in ["a", "b", "c", "d"] {
            let mut writer = cluster.connect(master).expect("connect");
            let mut reader = cluster.connect(replica).expect("connect");
            scope.spawn(move || {
                for number in 1..=100 {
                    writer.set_timeout(REPLY_TIMEOUT);
                    reader.set_timeout(REPLY_TIMEOUT);
                    assert_eq!(writer.call(&["INCR", key]).ok(), Some(Reply::Integer(number)));
                    let value = Reply::bulk(number.to_string());
                    let (commands, expected) = match number % 3 {
                        0 => (vec![vec!["GET", key], vec!["PING", "x"], vec!["GET", key]], value),
                        1 => (
                            vec![vec!["MULTI"], vec!["GET", key], vec!["EXEC"]],
                            Reply::Array(vec![value]),
                        ),
                        _ => (
                            vec![vec!["EVAL_RO", "return redis.call('GET', KEYS[1])", "1", key]],
                            value,
                        ),
                    };
                    let replies = reader.pipeline(&commands).expect("replies");
                    assert_eq!(replies.last(), Some(&expected), "{commands:?}");
                }
            });
        }
    });
    assert_eq!(error_code(cluster.call(replica, &["SET", "a", "1"])), "MOVED");
}

#[test]
fn a_replica_without_a_master_refuses_to_read_unless_stale_reads_are_asked_for() {
    let mut cluster = Cluster::start_with(CONSISTENT);
    let (master, replica) = (cluster.master(), cluster.replica());
    assert_eq!(cluster.call(master, &["SET", "key", "value"]).ok(), Some(Reply::OK));
    assert_eq!(cluster.call(replica, &["GET", "key"]).ok(), Some(Reply::bulk("value")));
    cluster.kill(master);
    cluster.kill(3 - master - replica);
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
