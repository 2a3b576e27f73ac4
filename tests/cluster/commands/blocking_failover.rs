//! Clients that wait for elements, while masters come and go.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use resp::Reply;
use test_support::{Client, Cluster, REPLY_TIMEOUT, eventually};

const WORKERS: usize = 8;
const JOBS: usize = 300;

#[derive(Default)]
struct Taken {
    jobs: Mutex<Vec<String>>,
    /// Waits that ended without a reply: each may have taken a job that nobody will see.
    unanswered: AtomicUsize,
    no_more: AtomicBool,
}

/// Takes jobs at whichever node is the master.
fn work(addresses: &[String], taken: &Taken) {
    let mut seats = (0..addresses.len()).cycle();
    let mut client = None;
    while !taken.no_more.load(Ordering::Relaxed) {
        let Some(open) = &mut client else {
            let seat = seats.next().expect("they go round");
            client = Client::connect(&addresses[seat], REPLY_TIMEOUT).ok();
            continue;
        };
        match open.call(&["BLPOP", "jobs", "0.5"]) {
            Ok(Reply::Array(reply)) => {
                let [_, Reply::Bulk(job)] = &reply[..] else { panic!("{reply:?}") };
                let job = String::from_utf8(job.to_vec()).expect("a number");
                taken.jobs.lock().expect("no worker panics with it").push(job);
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

/// Pushes one; whether that was acknowledged.
fn push(cluster: &Cluster, job: &str) -> bool {
    eventually("a master takes the job, or nobody knows", || {
        match cluster.call(cluster.master(), &["RPUSH", "jobs", job]) {
            Ok(Reply::Integer(_)) => Some(true),
            Ok(Reply::Error(text)) if !text.starts_with("UNCERTAIN") => None,
            _ => Some(false),
        }
    })
}

#[test]
fn each_job_is_given_to_one_worker_whatever_becomes_of_the_master() {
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
        taken.no_more.store(true, Ordering::Relaxed);
    });
    let jobs = taken.jobs.into_inner().expect("no worker panicked");
    let once: BTreeSet<String> = jobs.iter().cloned().collect();
    assert_eq!(once.len(), jobs.len(), "a job was given twice: {jobs:?}");
    let (missing, unanswered) =
        (acknowledged.difference(&once).count(), taken.unanswered.into_inner());
    assert!(missing <= unanswered, "{missing} jobs are missing, {unanswered} waits had no answer");
    // Each worker loses its connection to each of the two masters.
    assert!(unanswered <= 2 * WORKERS, "{unanswered} waits had no answer");
    assert!(acknowledged.len() > JOBS * 9 / 10, "only {} of {JOBS} pushes", acknowledged.len());
}

#[test]
fn a_reader_on_a_replica_gets_entries_times_out_and_hears_when_the_master_is_lost() {
    let mut cluster = Cluster::start();
    let (master, replica) = (cluster.master(), cluster.replica());
    let mut reader = Client::connect(cluster.address(replica), REPLY_TIMEOUT).expect("connects");
    assert_eq!(reader.call(&["READONLY"]).expect("a reply"), Reply::OK);
    let mut read = |timeout_ms| {
        reader.call(&["XREAD", "BLOCK", timeout_ms, "STREAMS", "events", "$"]).expect("a reply")
    };
    eventually("nil when the time is over", || (read("10") == Reply::NullArray).then_some(()));
    let mut read_during = |event: &dyn Fn(&mut Cluster)| {
        std::thread::scope(|scope| {
            let reply = scope.spawn(|| read("0"));
            eventually("the reader waits", || {
                let info = cluster.redis_cli(replica, &["info", "clients"]);
                info.contains("blocked_clients:1").then_some(())
            });
            event(&mut cluster);
            reply.join().expect("the reader is answered")
        })
    };
    let entries = read_during(&|cluster| {
        assert_eq!(cluster.redis_cli(master, &["xadd", "events", "7-1", "a", "b"]), "7-1");
    });
    assert!(format!("{entries:?}").contains("7-1"), "{entries:?}");
    let alone = read_during(&|cluster| {
        (0..3).filter(|seat| *seat != replica).for_each(|seat| cluster.kill(seat));
    });
    assert!(matches!(&alone, Reply::Error(text) if text.starts_with("LOADING")), "{alone:?}");
}
