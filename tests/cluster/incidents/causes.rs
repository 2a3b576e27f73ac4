//! The incidents, and a healthy busy cluster.

use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use resp::Reply;
use test_support::{Cluster, Proxy, eventually, isolated_command, program, run, run_alone, text};

use super::{
    Load, OF_LOADED_MACHINE, expect_cause, expect_end, json, page, printed, single, start,
};
use crate::link::Link;
use crate::wire::Wire;

/// Sets `count` keys to 64 KiB that do not compress.
fn write_large(wire: &mut Wire, count: usize) {
    let mut random = fastrand::Rng::with_seed(1);
    let value: String = (0..64 << 10).map(|_| random.alphanumeric()).collect();
    for key in 0..count {
        wire.send_words(&["SET", &format!("order:{key}"), &value]);
        assert_eq!(wire.reply(), Reply::OK);
    }
}

/// Sends writes that every node must store, until `ends`. Returns the total time of the slow ones.
fn slow_time(wire: &mut Wire, ends: impl Fn() -> bool) -> Duration {
    let mut total = Duration::ZERO;
    while !ends() {
        let began = Instant::now();
        assert_eq!(wire.ask("SET probe x; WAIT 2 0"), Reply::Integer(2));
        if began.elapsed() >= Duration::from_millis(15) {
            total += began.elapsed();
        }
        std::thread::sleep(Duration::from_millis(5));
    }
    total
}

fn with_links(settings: &str) -> (Cluster, Wire, Vec<Arc<Link>>) {
    let mut links = Vec::new();
    let (cluster, wire) =
        start(3, settings, |it| links.extend((0..3).map(|node| Link::to(it, node))));
    (cluster, wire, links)
}

#[test]
fn a_costly_write() {
    run_alone();
    let (cluster, mut wire) = single();
    // Small writes build the set, because large ones would be costly too.
    let add = |first: usize| {
        let members: String = (first..first + 50).map(|it| format!(" {it} player:{it}")).collect();
        format!("ZADD scores{members}")
    };
    wire.ask(&Vec::from_iter((0..50_000).step_by(50).map(add)).join("; "));
    let _sessions = Load::sessions(&cluster);
    wire.ask("SLOWLOG RESET");
    let union = "ZUNIONSTORE ranking 6 scores scores scores scores scores scores";
    let _ranker = Load::repeat(
        wire.another(&cluster),
        format!("CLIENT SETNAME ranker; SET a 1; {union}; MULTI; SET b 1; {union}; SET c 1; EXEC"),
    );
    expect_cause(
        &cluster,
        "costly_write",
        0,
        &["ZUNIONSTORE held up", "name=ranker user=default", "Key:    ranking"],
    );

    // The sessions have waited for each of these writes, which only their latency may show.
    let slowlog = text::of(&wire.ask("SLOWLOG GET 128"));
    let [unions, sets] = ["ZUNIONSTORE", "session:"].map(|it| slowlog.matches(it).count());
    assert!(unions >= 2 && sets < 3 * unions, "{slowlog}");
    let metrics = page(&cluster, "/metrics");
    let [running, waiting] = ["execution_seconds_total", "duration_seconds_sum"].map(|name| {
        let name = format!("arakoon_command_{name}{{command=\"set\"}} ");
        metrics.lines().find_map(|it| it.strip_prefix(&name)?.parse::<f64>().ok()).expect(&name)
    });
    assert!(running > 0.0 && 5.0 * running < waiting, "{running} and {waiting}");

    cluster.wait_for_log(0, "a write held up all other writes command=\"zunionstore\"");
    assert!(cluster.log(0).contains("name=ranker user=default"));
    eventually("the public reports have the finding", || {
        let all = [
            page(&cluster, "/metrics"),
            page(&cluster, "/status.json"),
            cluster.redis_cli(0, &["INFO", "arakoon"]),
            printed(&cluster, "report --file -"),
        ];
        assert!(!all.iter().any(|it| it.contains("ranking") || it.contains("ranker")), "{all:?}");
        all.iter().all(|it| it.contains("costly_write")).then_some(())
    });
}

#[test]
fn a_long_script() {
    for (call, effect) in [("incr", "held up all writes"), ("get", "ran")] {
        let (cluster, wire) = single();
        let _sessions = Load::sessions(&cluster);
        let script = format!("redis.call('{call}', KEYS[1]) for i = 1, 2e7 do end");
        let hash = cluster.redis_cli(0, &["SCRIPT", "LOAD", &script]);
        let _cron = Load::repeat(wire, format!("CLIENT SETNAME cron; EVALSHA {hash} 1 runs"));
        expect_cause(&cluster, "long_script", 0, &[&format!("{hash} {effect}"), "name=cron"]);
        assert!(
            cluster
                .redis_cli(0, &["AK.TOP", "60"])
                .contains(&format!("\"scripts\":[{{\"name\":\"{hash}\""))
        );
    }
}

#[test]
fn leaked_patterns() {
    run_alone();
    let (cluster, mut wire) = single();
    // With a third of these, a fast processor matches them before any write has waited for long.
    for batch in 0..120 {
        let patterns: String =
            (0..500).map(|number| format!(" *:object:{batch}:{number}:*")).collect();
        wire.send(&format!("PSUBSCRIBE{patterns}"));
        (0..500).for_each(|_| drop(wire.reply()));
    }
    let _sessions = Load::sessions(&cluster);
    let commands = &["MULTI", "SET seen x", "PUBLISH events:object:with:a:long:name x", "EXEC"];
    let _load = Load::start(cluster.address(0), "publisher", 8, commands, 1);
    expect_cause(&cluster, "costly_write", 0, &["PUBLISH", "name=publisher", "PUBSUB NUMPAT"]);
}

#[test]
fn a_hot_key() {
    run_alone();
    let (cluster, _) = single();
    let _load = Load::saturate(cluster.address(0), "web", 4, "MGET banner session:#");
    expect_cause(&cluster, "hot_key", 0, &["Key:    banner"]);
    eventually("top shows the key", || {
        (json(&cluster, "top --json --seconds 1 --sort calls")["keys"][0]["name"] == "banner")
            .then_some(())
    });
}

#[test]
fn a_flooding_client_behind_a_proxy() {
    run_alone();
    let (cluster, mut wire) = single();
    let proxy = Proxy::start_with(&["--connect", cluster.address(0)]);
    proxy.connect();
    let _sessions = Load::sessions(&cluster);
    let flood = Load::saturate(&proxy.address, "crawler", 4, "GET page:#");
    let list = text::of(&wire.ask("CLIENT LIST"));
    let client = " name=crawler user=default via=";
    expect_cause(&cluster, "flooding_client", 0, &["4 connections send", client]);
    eventually("top shows the client", || {
        let top = json(&cluster, "top --json --seconds 1 --sort calls");
        let (address, _) = top["clients"][0]["name"].as_str()?.split_once(client)?;
        list.find(&format!(" {address} "))
    });
    cluster.wait_for_log(0, "finding: FLOODING CLIENT on n1");
    drop(flood);
    expect_end(&cluster, "flooding_client");
}

#[test]
fn a_slow_disk() {
    run_alone();
    let (mut cluster, _) = start(3, "", |_| ());
    let (slow, dir) = (cluster.replica(), tempfile::tempdir().expect("create a directory"));
    let (source, library) = (
        concat!(env!("CARGO_MANIFEST_DIR"), "/tests/endurance/slow_sync.c"),
        dir.path().join("slow.so"),
    );
    let built = run(Command::new("cc")
        .args(["-shared", "-fPIC", "-DDELAY_MS=80", source, "-o"])
        .arg(&library));
    assert!(built.status.success(), "{built:?}");
    cluster.stop(slow);
    cluster.spawn(slow, cluster.serve(slow).env("LD_PRELOAD", library));
    let _sessions = Load::sessions(&cluster);
    expect_cause(&cluster, "slow_disk", slow, &[]);
    eventually("the node's own evidence", || {
        printed(&cluster, "status").find("A sync of its log takes")
    });
}

#[test]
fn a_slow_link() {
    run_alone();
    let (cluster, _, links) = with_links("");
    let (far, _sessions) = (cluster.replica(), Load::sessions(&cluster));
    links[far].delay_ms.store(60, Relaxed);
    expect_cause(&cluster, "slow_link", far, &["A heartbeat"]);
}

#[test]
fn a_growing_feed() {
    let (cluster, mut wire) = single();
    assert_eq!(wire.ask("AK.FEED CREATE changes PREFIX order: VALUES"), Reply::OK);
    let value = "x".repeat(60_000);
    (0..300).for_each(|_| assert_eq!(wire.ask(&format!("SET order:1 {value}")), Reply::OK));
    let _orders = Load::start(cluster.address(0), "shop", 1, &["SET order:# x"], 1);
    expect_cause(&cluster, "growing_feed", 0, &["Key:    changes"]);
    wire.ask("XTRIM changes MAXLEN 10");
    expect_end(&cluster, "growing_feed");
}

#[test]
fn a_replica_that_holds_back_the_log() {
    run_alone();
    let (mut cluster, mut wire, links) = with_links("log_keep = \"0B\"\nsnapshot_every = \"1MiB\"");
    let (master, slow) = (cluster.master(), cluster.replica());
    cluster.kill(slow);
    write_large(&mut wire, 128);
    let mut write_until = |field: &str, is_reached: &dyn Fn(&str) -> bool| {
        eventually(field, || {
            write_large(&mut wire, 2);
            assert_eq!(wire.ask("SAVE"), Reply::OK);
            is_reached(&wire.info(field)).then_some(())
        });
    };
    write_until("log_base_index", &|it| it.parse().is_ok_and(|it: u64| it > 20));
    // A replica stays with its snapshot only once it has the first chunk.
    links[slow].us_per_byte.store(1, Relaxed);
    cluster.start_node(slow);
    eventually("the transfer has begun", || {
        let progress = cluster.report(slow)?.text("catch_up").to_owned();
        (progress.starts_with("head, ") && !progress.starts_with("head, 0 ")).then_some(())
    });
    links[slow].us_per_byte.store(30, Relaxed);
    let name = format!("n{}", slow + 1);
    write_until("log_held_by", &|it| it == format!("replica {name}"));
    expect_cause(&cluster, "log_held_back", master, &[&format!("of log for {name}")]);
    links[slow].us_per_byte.store(0, Relaxed);
    expect_end(&cluster, "log_held_back");
}

#[test]
fn a_healthy_busy_cluster_has_no_finding() {
    run_alone();
    let (cluster, mut wire) = start(3, "", |_| ());
    wire.ask("AK.FEED CREATE changes PREFIX session: MAXLEN 1000");
    let commands = &[
        "GET session:#",
        "GET page:#",
        "SET session:# x",
        "ZADD scores # player:#",
        "EVAL redis.call('incr',KEYS[1]) 1 n:#",
    ];
    let _load = Load::start(cluster.address(cluster.master()), "web", 8, commands, 5);
    // Findings cover ten seconds, all of which the probe must have recorded.
    let began = Instant::now();
    let mut slow = slow_time(&mut wire, || began.elapsed() > Duration::from_secs(12));
    let mut blames = 0;
    for arguments in ["top --json --seconds 1", "status --json"].repeat(3) {
        let mut command = isolated_command(program());
        command.args(arguments.split(' ')).arg("--config").arg(cluster.file());
        let tool = std::thread::spawn(move || run(&mut command));
        slow += slow_time(&mut wire, || tool.is_finished());
        let output = tool.join().expect("the tool runs");
        let shown: serde_json::Value = serde_json::from_slice(&output.stdout).expect("JSON");
        let findings = shown["findings"].as_array().expect("a list");
        println!("slow for {slow:?}: {findings:?}");
        // Other programs can really delay the nodes, but then the probe has seen that too. The
        // diagnosis' own tests replay recorded figures, which need no such allowance.
        assert!(findings.is_empty() || slow >= Duration::from_millis(100), "{findings:?}");
        let causes = findings.iter().map(|finding| finding["cause"].as_str().expect("a name"));
        let others = Vec::from_iter(causes.filter(|cause| !OF_LOADED_MACHINE.contains(cause)));
        assert!(
            others.iter().all(|cause| ["slow_disk", "slow_link"].contains(cause)),
            "{findings:?}"
        );
        blames += usize::from(!others.is_empty());
    }
    // Only a machine on which most writes are slow can look like a slow disk or link.
    assert!(blames == 0 || 2 * slow >= Duration::from_secs(10), "{blames} times, after {slow:?}");
    let stages = wire.info("write_stages_us");
    assert_eq!(stages.split(',').count(), 6, "{stages}");
}
