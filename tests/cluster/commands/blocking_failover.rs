//! A blocking read on a replica that loses its master.

use resp::Reply;
use test_support::{Client, Cluster, REPLY_TIMEOUT, eventually};

#[test]
fn xread_on_a_replica_returns_entries_times_out_and_fails_without_a_master() {
    let mut cluster = Cluster::start();
    let (master, replica) = (cluster.master(), cluster.replica());
    let mut reader =
        Client::connect(cluster.address(replica), REPLY_TIMEOUT).expect("connect to the node");
    assert_eq!(reader.call(&["READONLY"]).expect("a reply"), Reply::OK);
    let mut read = |timeout_ms| {
        reader.set_timeout(REPLY_TIMEOUT);
        reader.call(&["XREAD", "BLOCK", timeout_ms, "STREAMS", "events", "$"]).expect("a reply")
    };
    eventually("XREAD times out with nil", || (read("10") == Reply::NullArray).then_some(()));
    let mut read_during = |event: &dyn Fn(&mut Cluster)| {
        std::thread::scope(|scope| {
            let reply = scope.spawn(|| read("0"));
            eventually("the reader waits", || {
                let info = cluster.redis_cli(replica, &["info", "clients"]);
                info.contains("blocked_clients:1").then_some(())
            });
            event(&mut cluster);
            reply.join().expect("the reader does not panic")
        })
    };
    let entries = read_during(&|cluster| {
        assert_eq!(cluster.redis_cli(master, &["xadd", "events", "7-1", "a", "b"]), "7-1");
    });
    assert!(format!("{entries:?}").contains("7-1"), "{entries:?}");
    let alone = read_during(&|cluster| cluster.kill_all_but(replica));
    assert!(matches!(&alone, Reply::Error(text) if text.starts_with("LOADING")), "{alone:?}");
}
