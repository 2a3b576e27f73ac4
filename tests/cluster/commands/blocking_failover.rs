//! Tests of blocking reads and pops during a change of master.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use resp::Reply;
use test_support::{Client, Cluster, REPLY_TIMEOUT, eventually, run_alone};

const WORKERS: usize = 8;
const JOBS: usize = 300;

#[derive(Default)]
struct Taken {
    jobs: Mutex<Vec<String>>,
    /// The number of pops with an unknown outcome. Each may have removed a job that no worker
    /// received.
    unanswered: AtomicUsize,
    stop: AtomicBool,
}

/// Pops jobs from whichever node is the master, until `stop` is set.
fn work(addresses: &[String], taken: &Taken) {
    let mut member_count = (0..addresses.len()).cycle();
    let mut client = None;
    while !taken.stop.load(Ordering::Relaxed) {
        let Some(open) = &mut client else {
            let member_id = member_count.next().expect("a cycle has no end");
            client = Client::connect(&addresses[member_id], REPLY_TIMEOUT).ok();
            continue;
        };
        match open.call(&["BLPOP", "jobs", "0.5"]) {
            Ok(Reply::Array(reply)) => {
                let [_, Reply::Bulk(job)] = &reply[..] else { panic!("{reply:?}") };
                let job = String::from_utf8(job.to_vec()).expect("a number");
                taken.jobs.lock().expect("no worker panicked").push(job);
            }
            Ok(Reply::Null | Reply::NullArray) => (),
            Ok(Reply::Error(text)) => {
                if text.starts_with("UNCERTAIN") {
                    taken.unanswered.fetch_add(1, Ordering::Relaxed);
                }
                client = None;
            }
            Ok(reply) => panic!("{reply:?}"),
            Err(_) => {
                taken.unanswered.fetch_add(1, Ordering::Relaxed);
                client = None;
            }
        }
    }
}

/// Pushes a job, and returns whether the push was acknowledged.
fn push(cluster: &Cluster, job: &str) -> bool {
    eventually("the push is acknowledged or its outcome is unknown", || {
        match cluster.call(cluster.master(), &["RPUSH", "jobs", job]) {
            Ok(Reply::Integer(_)) => Some(true),
            Ok(Reply::Error(text)) if !text.starts_with("UNCERTAIN") => None,
            _ => Some(false),
        }
    })
}

#[test]
fn each_job_goes_to_one_worker_across_failovers() {
    run_alone();
    let mut cluster = Cluster::start();
    let (addresses, taken) = (cluster.addresses(), Taken::default());
    let mut acknowledged = BTreeSet::new();
    std::thread::scope(|scope| {
        for _ in 0..WORKERS {
            scope.spawn(|| work(&addresses, &taken));
        }
        for job in 0..JOBS {
            if job == JOBS / 3 {
                let master = cluster.master();
                cluster.kill(master);
                cluster.master();
                cluster.start_node(master);
                cluster.wait_until_healthy();
            }
            if job == JOBS * 2 / 3 {
                assert_eq!(cluster.redis_cli(cluster.master(), &["failover"]), "OK");
            }
            let job = job.to_string();
            if push(&cluster, &job) {
                acknowledged.insert(job);
            }
        }
        eventually("all jobs are taken", || {
            let left = cluster.call(cluster.master(), &["LLEN", "jobs"]).ok()?;
            (left == Reply::Integer(0)).then_some(())
        });
        taken.stop.store(true, Ordering::Relaxed);
    });
    let jobs = taken.jobs.into_inner().expect("no worker panicked");
    let once: BTreeSet<String> = jobs.iter().cloned().collect();
    assert_eq!(once.len(), jobs.len(), "a job was given twice: {jobs:?}");
    let (missing, unanswered) =
        (acknowledged.difference(&once).count(), taken.unanswered.into_inner());
    assert!(
        missing <= unanswered,
        "{missing} jobs are missing, but only {unanswered} pops had an unknown outcome"
    );
    // A worker has at most two pops with an unknown outcome, one for each master whose connection
    // it loses.
    assert!(unanswered <= 2 * WORKERS, "{unanswered} pops had an unknown outcome");
    assert!(acknowledged.len() > JOBS * 9 / 10, "only {} of {JOBS} pushes", acknowledged.len());
}

#[test]
fn xread_on_a_replica_returns_entries_times_out_and_fails_without_a_master() {
    let mut cluster = Cluster::start();
    let (master, replica) = (cluster.master(), cluster.replica());
    let mut reader =
        Client::connect(cluster.address(replica), REPLY_TIMEOUT).expect("connect to the node");
    assert_eq!(reader.call(&["READONLY"]).expect("a reply"), Reply::OK);
    let mut read = |timeout_ms| {
        reader.call(&["XREAD", "BLOCK", timeout_ms, "STREAMS", "events", "$"]).expect("a reply")
    };
    eventually("XREAD times out with nil", || (read("10") == Reply::NullArray).then_some(()));
    let mut read_during = |event: &dyn Fn(&mut Cluster)| {
        std::thread::scope(|scope| {
            let reply = scope.spawn(|| read("0"));
            eventually("the reader waits", || {
                let info = cluster.redis_cli(replica, &["info", "clients"]);
                info.contains("blocked_clients:1").then_some(())
            });
            event(&mut cluster);
            reply.join().expect("the reader does not panic")
        })
    };
    let entries = read_during(&|cluster| {
        assert_eq!(cluster.redis_cli(master, &["xadd", "events", "7-1", "a", "b"]), "7-1");
    });
    assert!(format!("{entries:?}").contains("7-1"), "{entries:?}");
    let alone = read_during(&|cluster| {
        (0..3)
            .filter(|member_id| *member_id != replica)
            .for_each(|member_id| cluster.kill(member_id));
    });
    assert!(matches!(&alone, Reply::Error(text) if text.starts_with("LOADING")), "{alone:?}");
}
