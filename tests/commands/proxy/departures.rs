//! Clients that leave while they wait, and requests that wait for a master in vain.

use super::cluster::Cluster;

const JOB: &str = "[\"jobs\", \"job\"]";

#[test]
fn a_half_closed_worker_gets_the_element_of_a_pop_whose_reply_is_late() {
    for (first, is_cut) in [("PING", false), ("PING", true), ("MONITOR; RESET", false)] {
        let mut cluster = Cluster::new();
        let worker = cluster.connect(first);
        assert_eq!(cluster.ask(worker, "BLPOP jobs 0; BLPOP jobs 0"), "");
        cluster.deaf = Some(worker);
        cluster.direct("RPUSH jobs job next");
        assert_eq!(cluster.take(worker), "");
        cluster.deaf = None;
        if is_cut {
            cluster.fail_over();
        }
        cluster.end_input(worker);
        assert_eq!(cluster.take(worker), format!("{JOB} closed"), "{first}");
        assert_eq!(cluster.direct("LLEN jobs"), ":1");
    }
}

#[test]
fn a_pop_that_was_never_reported_as_blocked_is_recovered_for_a_half_closed_worker() {
    let mut cluster = Cluster::new();
    let worker = cluster.connect("RPUSH jobs job");
    cluster.deaf = Some(worker);
    assert_eq!(cluster.ask(worker, "BLPOP jobs 0"), "");
    cluster.end_input(worker);
    cluster.fail_over();
    assert_eq!(cluster.take(worker), format!("{JOB} closed"));
}

#[test]
fn only_certain_writes_wait_for_the_pop_of_a_worker_that_has_left() {
    let mut cluster = Cluster::new();
    let [worker, reader, pusher] = ["SET k v", "PING", "PING"].map(|it| cluster.connect(it));
    let in_transaction = cluster.connect("MULTI; RPUSH jobs other");
    assert_eq!(cluster.ask(worker, "BLPOP jobs 0"), "");
    cluster.mute = Some(worker);
    cluster.end_input(worker);
    assert_eq!(cluster.take(worker), "");
    assert_eq!(cluster.ask(pusher, "RPUSH jobs job"), "");
    assert_eq!(cluster.ask(in_transaction, "EXEC"), "");
    for (lines, replies) in [
        ("MULTI; GET k; EXEC", "+OK +QUEUED [\"v\"]"),
        ("EVAL return(redis.call('get','k')) 0", "\"v\""),
        ("SORT none", "[]"),
    ] {
        assert_eq!(cluster.ask(reader, lines), replies);
    }
    cluster.cut();
    assert_eq!(cluster.take(worker), "closed");
    assert_eq!(cluster.direct("LLEN jobs"), ":2");
}

#[test]
fn a_master_that_returns_briefly_does_not_start_the_timeout_again() {
    let mut cluster = Cluster::new();
    let client = cluster.connect("PING");
    cluster.lose_master(0);
    cluster.cut();
    assert_eq!(cluster.ask(client, "INCR n"), "");
    cluster.pass_time(50_000_000);
    cluster.mute = Some(client);
    cluster.find_master();
    assert_eq!(cluster.take(client), "");
    cluster.lose_master(10_000_000);
    assert!(cluster.take(client).starts_with("-CLUSTERDOWN"));
}

#[test]
fn the_wait_for_a_master_that_hangs_takes_up_to_a_third_of_the_timeout() {
    let mut cluster = Cluster::new();
    let client = cluster.connect("PING");
    cluster.mute = Some(client);
    assert_eq!(cluster.ask(client, "INCR n"), "");
    cluster.pass_time(30_000_000);
    cluster.lose_master(0);
    cluster.cut();
    cluster.pass_time(37_000_000);
    assert_eq!(cluster.take(client), "");
    cluster.pass_time(2_000_000);
    assert!(cluster.take(client).starts_with("-UNCERTAIN"));
}
