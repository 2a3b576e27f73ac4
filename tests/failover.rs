//! The README's counter on three real nodes and a proxy: clients count while masters are killed.
//!
//! Nothing here depends on how long a step takes, or on which node is the master. The tests that measure a
//! failover are in `tests/cluster`.

use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};

use resp::Reply;
use test_support::{Cluster, Proxy, WAIT_TIMEOUT, eventually};

const CLIENTS: usize = 3;
const KILLS: usize = 3;
/// The number of increments that are acknowledged before and after each kill.
const INCREMENTS_BETWEEN: i64 = 50;

/// Stops the clients on drop, so that a failed test ends.
struct StopOnDrop<'a>(&'a AtomicBool);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::SeqCst);
    }
}

/// Increments the counter on one connection, without any retry, and returns the numbers that it got.
fn count(proxy: &Proxy, highest: &AtomicI64, stop: &AtomicBool) -> Vec<i64> {
    let (mut client, mut numbers) = (proxy.connect(), Vec::new());
    while !stop.load(Ordering::SeqCst) {
        let acknowledged = highest.load(Ordering::SeqCst);
        client.set_timeout(WAIT_TIMEOUT);
        let reply = client.call(&["INCR", "counter"]).expect("the connection stays open");
        let Reply::Integer(number) = reply else { panic!("INCR returned {reply:?}") };
        assert!(number > acknowledged, "INCR returned {number} after {acknowledged}");
        highest.fetch_max(number, Ordering::SeqCst);
        numbers.push(number);
    }
    numbers
}

#[test]
fn a_counter_skips_and_repeats_no_number_while_masters_are_killed() {
    // With the default lease, a very busy machine could spend its time on elections.
    let mut cluster = Cluster::start_with("lease = \"3s\"");
    let proxy = Proxy::start(&cluster, "1m");
    let (highest, stop) = (AtomicI64::new(0), AtomicBool::new(false));
    let wait_for_increments = || {
        let target = highest.load(Ordering::SeqCst) + INCREMENTS_BETWEEN;
        eventually("the count goes on", || {
            (highest.load(Ordering::SeqCst) >= target).then_some(())
        });
    };
    let mut numbers = std::thread::scope(|scope| {
        let stop_clients = StopOnDrop(&stop);
        let clients = [(); CLIENTS].map(|()| scope.spawn(|| count(&proxy, &highest, &stop)));
        for _ in 0..KILLS {
            wait_for_increments();
            let master = cluster.master();
            cluster.kill(master);
            wait_for_increments();
            cluster.start_node(master);
            cluster.wait_until_healthy();
        }
        drop(stop_clients);
        clients.map(|client| client.join().expect("the client has got only numbers")).concat()
    });
    numbers.sort_unstable();
    let total = numbers.len() as i64;
    assert_eq!(numbers, Vec::from_iter(1..=total));

    cluster.kill_all();
    cluster.start_all();
    let stored = proxy.connect().call(&["GET", "counter"]).expect("a reply");
    assert_eq!(stored, Reply::bulk(total.to_string()), "after a kill of all nodes");
}
