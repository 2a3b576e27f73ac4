//! Deleting a large key range while other clients run and across a failover, and reading from a
//! replica with AK.ATLEAST.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use resp::Reply;
use test_support::{Client, Cluster, eventually, run_alone};

const KEYS: usize = 30_000;
/// A value of 100 bytes.
const VALUE: &str = "0123456789012345678901234567890123456789012345678901234567890123456789012345678901234567890123456789";
/// The number of keys outside the deleted range.
const KEPT: usize = 10_000;
/// The reply timeout. It is long because `KEYS` keys are deleted in 120 batches, with a pause after
/// each.
const TIMEOUT: Duration = Duration::from_secs(60);

fn connect(cluster: &Cluster, member_id: usize) -> Client {
    Client::connect(cluster.address(member_id), TIMEOUT).expect("connect to the node")
}

fn ask(client: &mut Client, words: &[&str]) -> Reply {
    client.set_timeout(TIMEOUT);
    client.call(words).expect("a reply")
}

/// Sets `count` keys with this prefix.
fn fill(client: &mut Client, prefix: &str, count: usize) {
    for first in (0..count).step_by(1000) {
        let keys: Vec<String> = (first..first + 1000).map(|n| format!("{prefix}{n:06}")).collect();
        let mut words = vec!["MSET"];
        keys.iter().for_each(|key| words.extend([key.as_str(), VALUE]));
        assert_eq!(ask(client, &words), Reply::OK);
    }
}

/// The latencies of one client's commands, and the start time and latency of each slow one.
struct Latencies {
    name: &'static str,
    times: Vec<Duration>,
    long: Vec<(Duration, Duration)>,
}

/// Commands that take longer than this are printed individually.
const LONG: Duration = Duration::from_millis(100);

impl Latencies {
    fn max(&self) -> Duration {
        self.times.iter().max().copied().unwrap_or_default()
    }

    fn print(&mut self, when: &str) {
        self.times.sort_unstable();
        let at = |part: f64| self.times[((self.times.len() - 1) as f64 * part) as usize];
        println!(
            "{} {when}: {} replies, p50 {:?}, p99 {:?}, max {:?}, {} above {LONG:?}: {:?}",
            self.name,
            self.times.len(),
            at(0.5),
            at(0.99),
            self.max(),
            self.long.len(),
            self.long,
        );
    }
}

/// Starts one client that repeats GET and one that repeats SET, until `done` is set.
fn start_clients(
    cluster: &Cluster,
    master: usize,
    done: &Arc<AtomicBool>,
) -> Vec<JoinHandle<Latencies>> {
    let began = Instant::now();
    let mut working = Vec::new();
    for name in ["GET", "SET"] {
        let (mut client, done) = (connect(cluster, master), done.clone());
        working.push(std::thread::spawn(move || {
            let mut took = Latencies { name, times: Vec::new(), long: Vec::new() };
            let mut random = fastrand::Rng::with_seed(7);
            client.set_timeout(TIMEOUT);
            while !done.load(Ordering::SeqCst) {
                let key = format!("kept:{:06}", random.usize(..KEPT));
                let asked = Instant::now();
                let answer = match name {
                    "GET" => client.call(&["GET", &key]),
                    _ => client.call(&["SET", &key, "value"]),
                };
                let time = asked.elapsed();
                let refused = matches!(answer, Err(_) | Ok(Reply::Error(_) | Reply::Null));
                assert!(!refused, "{name}: {answer:?}");
                took.times.push(time);
                if time > LONG {
                    took.long.push((asked - began, time));
                }
            }
            took
        }));
    }
    working
}

fn end(working: Vec<JoinHandle<Latencies>>, done: &AtomicBool) -> Vec<Latencies> {
    done.store(true, Ordering::SeqCst);
    working.into_iter().map(|client| client.join().expect("the thread does not panic")).collect()
}

/// `ARAKOON_RANGE_KEYS=1000000` sets the number of deleted keys. The clients then also run for the
/// same time without a deletion, as a baseline for the machine's own latency.
#[test]
fn other_clients_are_served_while_a_large_range_is_deleted() {
    run_alone();
    let asked_for = std::env::var("ARAKOON_RANGE_KEYS").ok();
    let keys = asked_for.as_ref().map_or(KEYS, |keys| keys.parse().expect("a number"));
    let cluster = Cluster::start();
    let master = cluster.master();
    let mut client = connect(&cluster, master);
    fill(&mut client, "large:", keys);
    fill(&mut client, "kept:", KEPT);

    let done = Arc::new(AtomicBool::new(false));
    let working = start_clients(&cluster, master, &done);
    let began = Instant::now();
    client.set_timeout(Duration::from_secs(600));
    let count = client.call(&["AK.DELPREFIX", "large:"]).expect("a reply");
    let took = began.elapsed();
    let mut meanwhile = end(working, &done);
    assert_eq!(count, Reply::Integer(keys as i64));
    assert_eq!(ask(&mut client, &["DBSIZE"]), Reply::Integer(KEPT as i64));

    println!("{keys} keys in {took:?}");
    meanwhile.iter_mut().for_each(|client| client.print("meanwhile"));
    for client in &meanwhile {
        // Latency depends on the machine, so check only that clients do not wait for the whole
        // deletion.
        let (count, max) = (client.times.len(), client.max());
        assert!(count > 20, "{count} replies to {} in {took:?}", client.name);
        assert!(max < took / 2, "a {} took {max:?} of {took:?}", client.name);
    }
    if asked_for.is_some() {
        done.store(false, Ordering::SeqCst);
        let working = start_clients(&cluster, master, &done);
        std::thread::sleep(took);
        let mut without = end(working, &done);
        without.iter_mut().for_each(|client| client.print("without it"));
    }
}

#[test]
fn a_large_range_stays_deleted_when_the_master_dies() {
    let mut cluster = Cluster::start();
    let master = cluster.master();
    let mut client = connect(&cluster, master);
    fill(&mut client, "large:", KEYS);
    let mut deleting = connect(&cluster, master);
    let waiting = std::thread::spawn(move || {
        deleting.set_timeout(TIMEOUT);
        deleting.call(&["AK.DELPREFIX", "large:"])
    });
    // The keys become invisible when the entry is applied, before their rows are removed.
    eventually("the range is gone", || {
        let found = ask(&mut client, &["AK.PREFIX", "large:", "LIMIT", "1"]);
        (found == Reply::Array(Vec::new())).then_some(())
    });
    cluster.kill(master);
    // Either the connection broke, or the deletion finished first.
    let answer = waiting.join().expect("the thread does not panic");
    assert!(!matches!(&answer, Ok(Reply::Integer(n)) if *n != KEYS as i64), "{answer:?}");

    let master = cluster.master();
    let mut client = connect(&cluster, master);
    let found = ask(&mut client, &["AK.PREFIX", "large:", "LIMIT", "1"]);
    assert_eq!(found, Reply::Array(Vec::new()));
    eventually("the new master removes the rows", || {
        assert_eq!(ask(&mut client, &["DBSIZE"]), Reply::Integer(0));
        let stored = test_support::text::of(&ask(&mut client, &["INFO", "keyspace"]));
        (!stored.contains("db0")).then_some(())
    });
}

#[test]
fn a_replica_serves_reads_only_after_reaching_the_requested_index() {
    let cluster = Cluster::start();
    let master = cluster.master();
    let mut client = connect(&cluster, master);
    assert_eq!(ask(&mut client, &["SET", "a", "1"]), Reply::OK);
    let Reply::Integer(index) = ask(&mut client, &["AK.TXID"]) else {
        panic!("AK.TXID did not return a number")
    };
    // All three nodes are up, so both replicas soon have the write.
    assert_eq!(ask(&mut client, &["WAIT", "2", "5000"]), Reply::Integer(2));
    assert_eq!(ask(&mut client, &["AK.PROGRESS"]), Reply::Integer(1));

    let mut reader = connect(&cluster, cluster.replica());
    assert_eq!(ask(&mut reader, &["READONLY"]), Reply::OK);
    eventually("the replica is new enough", || {
        (ask(&mut reader, &["AK.ATLEAST", &index.to_string()]) == Reply::OK).then_some(())
    });
    assert_eq!(ask(&mut reader, &["GET", "a"]), Reply::bulk("1"));
    let ahead = (index + 1_000_000).to_string();
    for words in [&["AK.ATLEAST", &ahead][..], &["GET", "a"]] {
        let answer = ask(&mut reader, words);
        assert!(
            matches!(&answer, Reply::Error(text) if text.starts_with("TRYAGAIN")),
            "{answer:?}"
        );
    }
    let name = format!("n{}", master + 1);
    let expected = [Reply::bulk(name), Reply::bulk(cluster.address(master).to_owned())];
    assert_eq!(ask(&mut reader, &["AK.MASTER"]), Reply::Array(expected.to_vec()));
}

/// At most 64 large range deletions run at once. Further deletions must wait instead of failing.
#[test]
fn more_concurrent_range_deletions_than_slots_all_succeed() {
    let cluster = Cluster::single_node();
    let master = cluster.master();
    let mut clients: Vec<Client> = (0..100).map(|_| connect(&cluster, master)).collect();
    for (number, client) in clients.iter_mut().enumerate() {
        fill(client, &format!("{number}:"), 2000);
    }
    let start = &std::sync::Barrier::new(clients.len());
    std::thread::scope(|scope| {
        for (number, client) in clients.iter_mut().enumerate() {
            scope.spawn(move || {
                let (delete, count) =
                    (["AK.DELPREFIX", &format!("{number}:")], Reply::Integer(2000));
                start.wait();
                if number % 2 == 0 {
                    assert_eq!(ask(client, &delete), count);
                } else {
                    ask(client, &["MULTI"]);
                    ask(client, &delete);
                    assert_eq!(ask(client, &["EXEC"]), Reply::Array(vec![count]));
                }
            });
        }
    });
    assert_eq!(ask(&mut clients[0], &["DBSIZE"]), Reply::Integer(0));
}
