//! Tests in which the master is killed, stopped or stalled while clients write.

use std::time::{Duration, Instant};

use resp::Reply;
use test_support::{Client, Cluster, REPLY_TIMEOUT, env_number, eventually, run_alone};

use crate::load::Load;

#[test]
fn acknowledged_writes_survive_kills_of_the_master() {
    run_alone();
    let mut cluster = Cluster::start();
    let load = Load::start(&cluster);
    let mut killed_at = Vec::new();
    for _ in 0..env_number("ARAKOON_KILLS", 3) {
        load.wait_for(200);
        let master = cluster.master();
        killed_at.push(Instant::now());
        cluster.kill(master);
        load.wait_for(200);
        cluster.start_node(master);
        cluster.wait_until_healthy();
    }
    load.wait_for(200);
    let written = load.stop();
    written.check(&cluster);

    let (median, longest) = written.gaps_after(&killed_at);
    eprintln!("{} kills: median gap {median:?}, longest {longest:?}", killed_at.len());
    assert!(median < Duration::from_secs(1), "median gap {median:?}");
    assert!(longest < Duration::from_secs(2), "longest gap {longest:?}");
}

/// The lease is so long that a busy machine cannot blur the difference.
#[test]
fn a_killed_master_is_replaced_long_before_its_lease_ends() {
    let mut cluster = Cluster::start_with("lease = \"8s\"");
    for value in ["1", "2"] {
        let master = cluster.master();
        assert_eq!(cluster.call(master, &["SET", "x", value]).expect("a reply"), Reply::OK);
        let killed_at = Instant::now();
        cluster.kill(master);
        let read = cluster.call(cluster.master(), &["GET", "x"]).expect("a reply");
        assert_eq!(read, Reply::bulk(value));
        // The read lease, which the successor waits for, is four times the master's latest pause.
        assert!(killed_at.elapsed() < Duration::from_secs(6), "{:?}", killed_at.elapsed());
        // The next election needs this node, which must not wait a lease after its restart.
        cluster.start_node(master);
        cluster.wait_until_caught_up(master);
    }
}

/// The test starts with many clients and then stops most of them, so it covers large and small entries.
#[test]
fn acknowledged_writes_of_very_many_clients_survive_kills_of_the_master() {
    run_alone();
    let mut cluster = Cluster::start();
    let many = Load::start_many(&cluster, 300);
    let few = Load::start(&cluster);
    let kill = |cluster: &mut Cluster, load: &Load, writes: u64| {
        load.wait_for(writes);
        let master = cluster.master();
        cluster.kill(master);
        load.wait_for(writes);
        cluster.start_node(master);
        cluster.wait_until_healthy();
    };
    for _ in 0..env_number("ARAKOON_KILLS", 2) {
        kill(&mut cluster, &many, 20_000);
    }
    let written_by_many = many.stop();
    kill(&mut cluster, &few, 1_000);
    written_by_many.check(&cluster);
    few.stop().check(&cluster);
}

#[test]
fn a_graceful_stop_of_the_master_pauses_writes_only_briefly() {
    run_alone();
    let mut cluster = Cluster::start();
    let load = Load::start(&cluster);
    load.wait_for(200);
    let master = cluster.master();
    let stopped_at = Instant::now();
    let exit = cluster.stop(master);
    assert!(exit.success(), "the graceful stop failed with {exit}");
    load.wait_for(200);
    let written = load.stop();
    let gap = written.longest_gap(stopped_at, Instant::now());
    eprintln!("planned stop: longest gap {gap:?}");
    // The documented pause in writes is 200 ms; the other 200 ms are a margin for a busy machine.
    // The limit is shorter than a lease, so meeting it shows that the old master released its
    // lease.
    assert!(gap < Duration::from_millis(400), "a planned stop cost {gap:?}");
    written.check(&cluster);
}

#[test]
fn a_stalled_master_serves_no_stale_read() {
    run_alone();
    let cluster = Cluster::start();
    let load = Load::start_with_timeout(&cluster, Duration::from_millis(300));
    load.wait_for(200);
    let stalled = cluster.master();
    let mut reader =
        Client::connect(cluster.address(stalled), REPLY_TIMEOUT).expect("connect to the node");
    assert_eq!(reader.call(&["SET", "x", "old"]).expect("a reply"), Reply::OK);
    assert_eq!(reader.call(&["GET", "x"]).expect("a reply"), Reply::bulk("old"));

    let stalled_at = Instant::now();
    cluster.stall(stalled);
    let others: Vec<usize> = (0..3).filter(|member_id| *member_id != stalled).collect();
    eventually("the other nodes acknowledge a write", || {
        let write = |member_id: &usize| cluster.call(*member_id, &["SET", "x", "new"]).ok();
        others.iter().filter_map(write).find(|answer| *answer == Reply::OK)
    });
    let took = stalled_at.elapsed();
    // The read is sent after the new value was acknowledged, so the old value would be stale.
    reader.set_timeout(REPLY_TIMEOUT);
    let asked = std::thread::spawn(move || reader.call(&["GET", "x"]));
    load.wait_for(200);
    std::thread::sleep(Duration::from_secs(2).saturating_sub(stalled_at.elapsed()));
    cluster.resume(stalled);

    // The resumed node handles the read only now, long after its lease has expired.
    match asked.join().expect("the reader does not panic") {
        Ok(Reply::Error(text)) => {
            let word = text.split(' ').next().unwrap_or_default();
            assert!(matches!(word, "MOVED" | "CLUSTERDOWN" | "TRYAGAIN"), "{text}");
        }
        // The node closed the connection when it lost leadership.
        Err(_) => {}
        Ok(answer) => panic!("a stalled master replied {answer:?}"),
    }
    cluster.wait_until_caught_up(stalled);
    let answer = cluster.redis_cli(stalled, &["-c", "get", "x"]);
    assert_eq!(answer, "new", "the current master has the new value");
    load.wait_for(100);
    load.stop().check(&cluster);
    eprintln!("the others took writes {took:?} after the master stalled");
    assert!(took < Duration::from_secs(3), "{took:?} without a master");
}
