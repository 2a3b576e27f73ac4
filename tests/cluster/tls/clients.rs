//! TLS on the client port.

use resp::Reply;
use test_support::{Cluster, TLS_REQUIRED};

#[test]
fn a_cluster_serves_redis_cli_over_tls() {
    let cluster = Cluster::start_tls(3, TLS_REQUIRED);
    assert_eq!(cluster.redis_cli(cluster.replica(), &["-c", "set", "a", "1"]), "OK");
    assert_eq!(cluster.call(cluster.master(), &["GET", "a"]).expect("a reply"), Reply::bulk("1"));
}
