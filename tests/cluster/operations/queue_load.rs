//! Producers and blocked workers of one queue, which must see no error and get every job once.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::{JoinHandle, sleep, spawn};
use std::time::Duration;

use parking_lot::Mutex;
use resp::Reply;
use test_support::{Proxy, eventually};

const WORKERS_PER_PROXY: usize = 3;
/// The pause of a producer, so that the workers block between two jobs.
const PAUSE: Duration = Duration::from_millis(5);

#[derive(Default)]
struct Jobs {
    is_stopping: AtomicBool,
    /// The number of jobs that were sent, which is also the next job.
    sent: AtomicU64,
    received: Mutex<Vec<u64>>,
}

pub struct QueueLoad {
    jobs: Arc<Jobs>,
    clients: Vec<JoinHandle<()>>,
}

impl QueueLoad {
    /// Starts a producer and some workers on each proxy. A client panics at its first error.
    pub fn start(proxies: &[Proxy]) -> QueueLoad {
        let (jobs, mut clients) = (Arc::<Jobs>::default(), Vec::new());
        for proxy in proxies {
            let (mut client, shared) = (proxy.connect(), jobs.clone());
            clients.push(spawn(move || {
                while !shared.is_stopping.load(Ordering::SeqCst) {
                    let job = shared.sent.fetch_add(1, Ordering::SeqCst).to_string();
                    let reply = client.call(&["RPUSH", "jobs", &job]).expect("a reply to RPUSH");
                    assert!(matches!(reply, Reply::Integer(_)), "RPUSH: {reply:?}");
                    sleep(PAUSE);
                }
            }));
            for _ in 0..WORKERS_PER_PROXY {
                let (mut client, shared) = (proxy.connect(), jobs.clone());
                clients.push(spawn(move || {
                    while !shared.is_done() {
                        match client.call(&["BLPOP", "jobs", "2"]).expect("a reply to BLPOP") {
                            Reply::NullArray => {}
                            Reply::Array(parts) => shared.received.lock().push(number(&parts[1])),
                            other => panic!("BLPOP: {other:?}"),
                        }
                    }
                }));
            }
        }
        QueueLoad { jobs, clients }
    }

    /// Waits until the workers have received some more jobs.
    pub fn await_jobs(&self) {
        let wanted = self.jobs.received.lock().len() + 50;
        eventually("jobs pass", || {
            assert!(!self.clients.iter().any(JoinHandle::is_finished), "a client has failed");
            (self.jobs.received.lock().len() >= wanted).then_some(())
        });
    }

    /// Stops the clients, and checks that each job was received exactly once.
    pub fn stop_and_check(self) {
        self.jobs.is_stopping.store(true, Ordering::SeqCst);
        eventually("all jobs arrive", || {
            self.clients.iter().all(JoinHandle::is_finished).then_some(())
        });
        self.clients.into_iter().for_each(|it| it.join().expect("a client has failed"));
        let mut received = self.jobs.received.lock().clone();
        received.sort_unstable();
        assert_eq!(received, Vec::from_iter(0..self.jobs.sent.load(Ordering::SeqCst)));
    }
}

impl Jobs {
    fn is_done(&self) -> bool {
        self.is_stopping.load(Ordering::SeqCst)
            && self.received.lock().len() as u64 >= self.sent.load(Ordering::SeqCst)
    }
}

fn number(job: &Reply) -> u64 {
    let Reply::Bulk(bytes) = job else { panic!("{job:?} is no job") };
    String::from_utf8_lossy(bytes).parse().expect("a job is a number")
}
