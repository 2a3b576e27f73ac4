//! What monitors and load balancers need of a new cluster, beside the fields of INFO.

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
    let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_secs();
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

/// What the kernel's table says of the timer of a node's side of a connection: its kind, and when it
/// expires, in s. A timer of kind 2 is the one of keepalive, while nothing else is on its way.
fn timer(node: u16, client: u16) -> Option<(u8, u64)> {
    let table = std::fs::read_to_string("/proc/net/tcp").expect("the kernel's table");
    let (local, remote) = (format!(":{node:04X}"), format!(":{client:04X}"));
    let fields = |line: &str| line.split_whitespace().map(str::to_owned).collect::<Vec<_>>();
    let mut lines = table.lines().map(fields);
    let line = lines.find(|it| it[1].ends_with(&local) && it[2].ends_with(&remote))?;
    let (kind, ticks) = line[5].split_once(':')?;
    Some((kind.parse().ok()?, u64::from_str_radix(ticks, 16).ok()? / 100))
}

#[test]
fn silent_connections_are_kept_alive_as_by_redis() {
    let cluster = Cluster::single_node();
    let port = cluster.port(0).parse().expect("a port");
    let expect = |seconds: std::ops::RangeInclusive<u64>| {
        let client = TcpStream::connect(cluster.address(0)).expect("it listens");
        let own = client.local_addr().expect("it is open").port();
        eventually("the timer", || match timer(port, own) {
            Some((2, left)) => seconds.contains(&left).then_some(()),
            _ => None,
        });
    };
    expect(290..=300);
    assert_eq!(cluster.redis_cli(0, &["config", "set", "tcp-keepalive", "60"]), "OK");
    expect(50..=60);
    // More than the kernel takes, and none: both serve.
    for seconds in ["100000", "0"] {
        assert_eq!(cluster.redis_cli(0, &["config", "set", "tcp-keepalive", seconds]), "OK");
        assert_eq!(cluster.redis_cli(0, &["ping"]), "PONG");
    }
}
