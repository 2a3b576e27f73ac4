//! More than 16 databases, through the proxy, a failover and the tools.

use std::process::Command;

use test_support::{Client, Cluster, Redis, WAIT_TIMEOUT, eventually, program, run};

use super::{Proxy, ask, connect};

/// Runs a tool in the directory of the config file, and returns whether it succeeded, and its output.
fn tool(cluster: &Cluster, line: &str) -> (bool, String) {
    let dir = cluster.file().with_file_name("");
    let output = run(Command::new(program()).args(line.split(' ')).current_dir(dir));
    (
        output.status.success(),
        String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into(),
    )
}

fn master(cluster: &Cluster) -> Client {
    let mut client = cluster.connect(cluster.master()).expect("connect");
    client.set_timeout(WAIT_TIMEOUT);
    client
}

#[test]
fn database_255_survives_an_import_a_failover_an_export_and_a_restore() {
    let (mut cluster, redis) =
        (Cluster::start_with("lease = \"2s\"\n"), Redis::start("databases 256"));
    redis.run("SELECT 255\nSET k imported");
    let import =
        format!("import --connect {} --from redis://{}", cluster.address(0), redis.address());
    let (succeeded, text) = tool(&cluster, &format!("{import} --replace"));
    assert!(!succeeded && text.contains("the last one is 15"), "{text}");
    assert_eq!(ask(&mut master(&cluster), "CONFIG SET databases 256; SELECT 255"), "+OK +OK");
    let succeeds = |cluster: &Cluster, line: &str| {
        let (succeeded, text) = tool(cluster, line);
        assert!(succeeded, "{line}: {text}");
    };
    succeeds(&cluster, &import);

    let proxy = Proxy::start(&cluster, "1m");
    let mut client = connect(&proxy.address);
    assert_eq!(ask(&mut client, "SELECT 255; GET k"), "+OK \"imported\"");
    let first = cluster.master();
    cluster.kill(first);
    assert_eq!(ask(&mut client, "APPEND k !; COPY k k DB 16"), ":9 :1");
    cluster.start_node(first);
    cluster.wait_until_healthy();
    eventually("the restarted node knows the database", || {
        (cluster.call(first, &["SELECT", "255"]).ok()? == resp::Reply::OK).then_some(())
    });

    let both = "SELECT 255; GET k; SELECT 16; GET k";
    let expected = "+OK \"imported!\" +OK \"imported!\"";
    succeeds(&cluster, &format!("export --connect {} --file all.rdb", cluster.address(0)));
    succeeds(
        &cluster,
        &format!("import --connect {} --replace --file all.rdb", cluster.address(0)),
    );
    assert_eq!(ask(&mut master(&cluster), both), expected);

    succeeds(&cluster, "backup --config cluster.toml --to backup");
    cluster.kill_all();
    (0..3).for_each(|member| std::fs::remove_dir_all(cluster.dir(member)).expect("remove"));
    succeeds(&cluster, "restore --from backup --config cluster.toml --node n1");
    cluster.start_all();
    cluster.wait_until_healthy();
    assert_eq!(ask(&mut master(&cluster), both), expected);
}

#[test]
fn maxmemory_holds_after_an_import_and_a_restore_and_through_the_proxy() {
    let (mut cluster, redis) = (Cluster::start_with("lease = \"2s\"\n"), Redis::start(""));
    // Each key counts 31 bytes, so two of them fit.
    redis.run("MSET a 1 b 1 c 1 d 1 e 1");
    let setting = "CONFIG SET maxmemory 70 maxmemory-policy allkeys-lru";
    assert_eq!(ask(&mut master(&cluster), setting), "+OK");
    let import =
        format!("import --connect {} --from redis://{}", cluster.address(0), redis.address());
    let (succeeded, text) = tool(&cluster, &import);
    assert!(!succeeded && text.contains("has 155 bytes, but `maxmemory` is 70"), "{text}");
    assert_eq!(ask(&mut master(&cluster), "DBSIZE; AK.IMPORT FINISH"), ":5 +OK");
    eventually("the excess is evicted", || {
        (ask(&mut master(&cluster), "DBSIZE") == ":2").then_some(())
    });

    let (succeeded, text) = tool(&cluster, "backup --config cluster.toml --to backup");
    assert!(succeeded, "{text}");
    cluster.kill_all();
    (0..3).for_each(|member| std::fs::remove_dir_all(cluster.dir(member)).expect("remove"));
    let (succeeded, text) = tool(&cluster, "restore --from backup --config cluster.toml --node n1");
    assert!(succeeded, "{text}");
    cluster.start_all();
    cluster.wait_until_healthy();

    let proxy = Proxy::start(&cluster, "1m");
    let mut client = connect(&proxy.address);
    assert_eq!(ask(&mut client, "DBSIZE; SET f 1; SET g 1; DBSIZE"), ":2 +OK +OK :2");
    assert_eq!(ask(&mut client, "CONFIG SET maxmemory 50 maxmemory-policy noeviction"), "+OK");
    assert!(ask(&mut client, "SET h 1").starts_with("-OOM"));
    assert_eq!(ask(&mut client, "FLUSHALL; SET h 1"), "+OK +OK");
}
