//! Documents and an index through the proxy and on a replica, while the master fails.

use test_support::{Cluster, eventually};

use super::{Proxy, ask, connect};

#[test]
fn an_index_shows_every_acknowledged_write_across_a_failover_and_on_a_replica() {
    let mut cluster = Cluster::start_with("replica_reads = \"consistent\"");
    let proxy = Proxy::start(&cluster, "1m");
    let mut client = connect(&proxy.address);
    let create = "FT.CREATE i ON JSON PREFIX 1 d: SCHEMA $.n AS n NUMERIC";
    assert_eq!(ask(&mut client, &format!("{create}; JSON.SET d:1 $ {{\"n\":0}}")), "+OK +OK");
    assert!(ask(&mut client, "MODULE LIST").contains("ReJSON"));
    let search = |n: u32| format!("FT.SEARCH i @n:[{n},{n}] NOCONTENT");
    let once = "AK.ONCE id JSON.NUMINCRBY d:1 .n 1";
    assert_eq!(ask(&mut client, once), "\"1\"");

    let master = cluster.master();
    cluster.kill(master);
    // The proxy sends the read and the write without keys to the next master, like the others.
    let lines = format!("{once}; {}; FT.ALIASADD a i; JSON.NUMINCRBY d:1 .n 1", search(1));
    assert_eq!(ask(&mut client, &lines), "\"1\" [:1, \"d:1\"] +OK \"2\"");

    let mut replica = connect(cluster.address(3 - master - cluster.master()));
    eventually("the replica reads", || (ask(&mut replica, "EXISTS d:1") == ":1").then_some(()));
    for n in 3..30 {
        assert_eq!(ask(&mut client, "JSON.NUMINCRBY d:1 .n 1"), format!("\"{n}\""));
        let lines = format!("{}; {}; JSON.GET d:1 .n", search(n), search(n - 1));
        assert_eq!(ask(&mut replica, &lines), format!("[:1, \"d:1\"] [:0] \"{n}\""));
    }
    assert!(ask(&mut replica, "FT.DROPINDEX i").starts_with("-MOVED 0 "));
    assert!(ask(&mut replica, "INFO").contains("module:name=search,ver=8"));
}

#[test]
fn a_cursor_works_on_any_connection_and_ends_clearly_when_it_is_idle_or_its_master_fails() {
    let mut cluster = Cluster::start();
    let proxy = Proxy::start(&cluster, "1m");
    let (mut client, mut other) = (connect(&proxy.address), connect(&proxy.address));
    ask(
        &mut client,
        "FT.CREATE i SCHEMA n NUMERIC; HSET a n 1; HSET b n 2; HSET c n 3; HSET d n 4",
    );
    let mut open = |option: &str| {
        let page =
            ask(&mut client, &format!("FT.AGGREGATE i * LOAD 1 @n WITHCURSOR COUNT 1{option}"));
        let id = page.strip_prefix("[[:4, [\"n\", \"1\"]], :").and_then(|it| it.strip_suffix(']'));
        format!("FT.CURSOR READ i {}", id.unwrap_or_else(|| panic!("{page}")))
    };
    let (read, read_idle) = (open(""), open(" MAXIDLE 1"));
    assert!(ask(&mut other, &read).starts_with("[[:1, [\"n\", \"2\"]], :"));
    assert!(ask(&mut client, &read).starts_with("[[:1, [\"n\", \"3\"]], :"));
    std::thread::sleep(std::time::Duration::from_millis(2));
    assert!(ask(&mut other, &read_idle).starts_with("-Cursor not found"));

    cluster.kill(cluster.master());
    let reply = ask(&mut client, &read);
    assert!(reply.starts_with("-Cursor not found") && reply.contains("the master has changed"));
}
