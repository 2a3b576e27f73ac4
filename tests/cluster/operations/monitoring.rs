//! Tests the values that monitoring tools read from a new cluster, and the TCP keepalive that load
//! balancers need.

use std::net::TcpStream;
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use test_support::{Cluster, eventually};

#[test]
fn a_new_cluster_raises_no_alarm() {
    let cluster = Cluster::start();
    let master = cluster.master();
    let ask = |words: &[&str]| cluster.redis_cli(master, words);
    assert_eq!(ask(&["set", "session", "1", "ex", "100"]), "OK");
    let now =
        SystemTime::now().duration_since(UNIX_EPOCH).expect("the clock is after 1970").as_secs();
    let saved: u64 = ask(&["lastsave"]).parse().expect("a number");
    assert!(saved.abs_diff(now) < 600, "the last backup was at {saved}, it is {now}");
    let info = ask(&["info"]);
    assert!(info.contains(&format!("rdb_last_save_time:{saved}")) && info.contains("loading:0"));
    let mean = info.split("avg_ttl=").nth(1).and_then(|rest| rest.lines().next()?.parse().ok());
    assert!(matches!(mean, Some(90_000..=100_000_u64)), "{mean:?}");
    let setting = ask(&["config", "get", "dir"]);
    let dir = Path::new(setting.lines().nth(1).expect("name and value"));
    assert!(dir.is_absolute() && dir.join("log").is_dir(), "{}", dir.display());
}

/// Returns the kind and the remaining seconds of the kernel's timer on the node's side of a
/// connection. Kind 2 is the keepalive timer, which is shown while no data is in flight.
fn timer(node: u16, client: u16) -> Option<(u8, u64)> {
    let table = std::fs::read_to_string("/proc/net/tcp").expect("read /proc/net/tcp");
    let (local, remote) = (format!(":{node:04X}"), format!(":{client:04X}"));
    let fields = |line: &str| line.split_whitespace().map(str::to_owned).collect::<Vec<_>>();
    let mut lines = table.lines().map(fields);
    let line = lines.find(|it| it[1].ends_with(&local) && it[2].ends_with(&remote))?;
    let (kind, ticks) = line[5].split_once(':')?;
    Some((kind.parse().ok()?, u64::from_str_radix(ticks, 16).ok()? / 100))
}

#[test]
fn idle_connections_use_tcp_keepalive_as_in_redis() {
    let cluster = Cluster::single_node();
    let port = cluster.port(0).parse().expect("a port");
    let expect = |seconds: std::ops::RangeInclusive<u64>| {
        let client = TcpStream::connect(cluster.address(0)).expect("connect to the node");
        let own = client.local_addr().expect("the connection is open").port();
        eventually("the timer", || match timer(port, own) {
            Some((2, left)) => seconds.contains(&left).then_some(()),
            _ => None,
        });
    };
    expect(290..=300);
    assert_eq!(cluster.redis_cli(0, &["config", "set", "tcp-keepalive", "60"]), "OK");
    expect(50..=60);
    // The node keeps serving when `tcp-keepalive` is above the kernel's maximum, and when it is 0
    // (off).
    for seconds in ["100000", "0"] {
        assert_eq!(cluster.redis_cli(0, &["config", "set", "tcp-keepalive", seconds]), "OK");
        assert_eq!(cluster.redis_cli(0, &["ping"]), "PONG");
    }
}
