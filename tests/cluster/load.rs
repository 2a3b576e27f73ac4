//! A background write load that records the outcome of every write, and a check of those outcomes
//! against the cluster's data.

use std::io::ErrorKind;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use resp::Reply;
use test_support::{Access, Client, Cluster, REPLY_TIMEOUT, eventually};

const WRITERS: usize = 4;
/// How long a writer waits after a failure.
const PAUSE: Duration = Duration::from_millis(5);
/// The number of keys in each MGET of the final check.
const KEYS_AT_ONCE: usize = 200;

/// A write load that runs until it is stopped.
pub struct Load {
    stop: Arc<AtomicBool>,
    acknowledged: Arc<AtomicU64>,
    writers: Vec<JoinHandle<Written>>,
}

/// The outcomes of all writes. Each write has its own key, so that it can be checked separately.
#[derive(Default)]
pub struct Written {
    /// Keys of acknowledged writes. They must exist afterwards.
    acknowledged: Vec<String>,
    /// Keys of writes that failed with an error meaning "not applied". They must not exist
    /// afterwards.
    refused: Vec<(Instant, String)>,
    /// The times of writes that got no reply, or UNCERTAIN.
    unknown: Vec<Instant>,
    /// The times of the acknowledgements. They are sorted when the load stops.
    times: Vec<Instant>,
    /// Replies and timeouts that the documented guarantees do not allow.
    unexpected: Vec<String>,
}

impl Load {
    /// Starts the default number of writers.
    pub fn start(cluster: &Cluster) -> Load {
        Load::start_with(cluster, WRITERS, REPLY_TIMEOUT, cluster.access())
    }

    /// Starts writers that connect with other credentials than the cluster's own methods.
    pub fn start_as(cluster: &Cluster, access: &Access) -> Load {
        Load::start_with(cluster, WRITERS, REPLY_TIMEOUT, access)
    }

    /// Starts the given number of writers.
    pub fn start_many(cluster: &Cluster, writers: usize) -> Load {
        Load::start_with(cluster, writers, REPLY_TIMEOUT, cluster.access())
    }

    /// Starts writers that move to the next node after `timeout` without a reply. A timeout counts
    /// as a test failure only if `timeout` is at least [`REPLY_TIMEOUT`].
    pub fn start_with_timeout(cluster: &Cluster, timeout: Duration) -> Load {
        Load::start_with(cluster, WRITERS, timeout, cluster.access())
    }

    fn start_with(cluster: &Cluster, writers: usize, timeout: Duration, access: &Access) -> Load {
        let stop = Arc::new(AtomicBool::new(false));
        let acknowledged = Arc::new(AtomicU64::new(0));
        // A random prefix keeps several loads in one test from sharing keys.
        let load = fastrand::u32(..);
        let writers = (0..writers)
            .map(|writer| {
                let writer = Writer {
                    prefix: format!("load:{load:08x}:{writer}"),
                    addresses: cluster.addresses(),
                    access: access.clone(),
                    current: 0,
                    timeout,
                    stop: stop.clone(),
                    acknowledged: acknowledged.clone(),
                };
                std::thread::spawn(move || writer.run())
            })
            .collect();
        Load { stop, acknowledged, writers }
    }

    /// Waits until `count` more writes are acknowledged.
    pub fn wait_for(&self, count: u64) {
        let target = self.acknowledged.load(Ordering::Relaxed) + count;
        eventually("acknowledged writes", || {
            (self.acknowledged.load(Ordering::Relaxed) >= target).then_some(())
        });
    }

    /// Stops the writers, and returns the outcomes.
    pub fn stop(mut self) -> Written {
        self.stop.store(true, Ordering::Relaxed);
        let mut all = Written::default();
        for writer in self.writers.drain(..) {
            let written = writer.join().expect("a writer does not panic");
            all.acknowledged.extend(written.acknowledged);
            all.refused.extend(written.refused);
            all.unknown.extend(written.unknown);
            all.times.extend(written.times);
            all.unexpected.extend(written.unexpected);
        }
        all.times.sort();
        all
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
    }
}

impl Written {
    /// Returns the longest gap between two consecutive acknowledgements. Only gaps that end between
    /// `from` and `until` count.
    pub fn longest_gap(&self, from: Instant, until: Instant) -> Duration {
        self.times
            .windows(2)
            .filter(|pair| pair[1] > from && pair[1] <= until)
            .map(|pair| pair[1] - pair[0])
            .max()
            .expect("writes were acknowledged between these moments")
    }

    /// For each time in `moments`, finds the longest gap between acknowledged writes that follows
    /// it. Returns the median and the maximum of those gaps. Writes must have resumed after each
    /// moment and before the next one.
    pub fn gaps_after(&self, moments: &[Instant]) -> (Duration, Duration) {
        let ends = moments[1..].iter().copied().chain([Instant::now()]);
        let mut gaps: Vec<Duration> =
            moments.iter().zip(ends).map(|(from, until)| self.longest_gap(*from, until)).collect();
        gaps.sort();
        (gaps[gaps.len() / 2], gaps[gaps.len() - 1])
    }

    /// Returns the acknowledged writes per second between `from` and `until`.
    pub fn per_second(&self, from: Instant, until: Instant) -> f64 {
        let count = self.times.iter().filter(|&at| (from..until).contains(at)).count();
        count as f64 / (until - from).as_secs_f64()
    }

    /// Counts the writes between `from` and `until` that were refused or whose outcome is unknown.
    pub fn not_acknowledged(&self, from: Instant, until: Instant) -> usize {
        let refused = self.refused.iter().map(|(at, _)| at);
        refused.chain(&self.unknown).filter(|&at| (from..until).contains(at)).count()
    }

    /// Checks that every acknowledged write has its value, that no refused write was applied, and
    /// that there were no unexpected errors.
    pub fn check(&self, cluster: &Cluster) {
        assert!(!self.acknowledged.is_empty(), "the load wrote nothing");
        assert_eq!(self.unexpected, Vec::<String>::new(), "unexpected errors");
        let master = cluster.master();
        let values = |keys: &[String]| -> Vec<Reply> {
            let mut client = cluster.connect(master).expect("connect to the node");
            let mut values = Vec::new();
            for keys in keys.chunks(KEYS_AT_ONCE) {
                client.set_timeout(REPLY_TIMEOUT);
                let mut arguments = vec!["MGET"];
                arguments.extend(keys.iter().map(String::as_str));
                let answer = client.call(&arguments).expect("a reply");
                let Reply::Array(answers) = answer else { panic!("MGET returned {answer:?}") };
                assert_eq!(answers.len(), keys.len());
                values.extend(answers);
            }
            values
        };
        for (key, value) in self.acknowledged.iter().zip(values(&self.acknowledged)) {
            assert_eq!(value, Reply::bulk(key.clone()), "acknowledged write of {key}");
        }
        let refused: Vec<String> = self.refused.iter().map(|(_, key)| key.clone()).collect();
        for (key, value) in refused.iter().zip(values(&refused)) {
            assert_eq!(value, Reply::Null, "{key} was refused but exists");
        }
        eprintln!(
            "{} acknowledged writes exist, and {} refused writes do not",
            self.acknowledged.len(),
            self.refused.len()
        );
    }
}

struct Writer {
    prefix: String,
    addresses: Vec<String>,
    access: Access,
    current: usize,
    timeout: Duration,
    stop: Arc<AtomicBool>,
    acknowledged: Arc<AtomicU64>,
}

impl Writer {
    /// Writes one new key after another, with the key as its value. No write is retried, so each
    /// key has exactly one outcome.
    fn run(mut self) -> Written {
        let mut written = Written::default();
        let mut connection: Option<Client> = None;
        let mut number = 0;
        while !self.stop.load(Ordering::Relaxed) {
            let Some(client) = &mut connection else {
                let address = &self.addresses[self.current];
                match Client::connect_with(address, Duration::from_secs(1), &self.access) {
                    Ok(client) => connection = Some(client),
                    Err(error) => {
                        // These kinds mean that the node refused the login or the TLS handshake.
                        if matches!(
                            error.kind(),
                            ErrorKind::PermissionDenied | ErrorKind::InvalidData
                        ) {
                            written.unexpected.push(error.to_string());
                        }
                        self.try_next_node();
                    }
                }
                continue;
            };
            number += 1;
            let key = format!("{}:{number}", self.prefix);
            client.set_timeout(self.timeout);
            match client.call(&["SET", &key, &key]) {
                Ok(Reply::Simple(_)) => {
                    written.times.push(Instant::now());
                    written.acknowledged.push(key);
                    self.acknowledged.fetch_add(1, Ordering::Relaxed);
                }
                Ok(Reply::Error(text)) => {
                    connection = None;
                    self.refused(&text, key, &mut written);
                }
                Ok(other) => written.unexpected.push(format!("{other:?}")),
                Err(error)
                    if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) =>
                {
                    if self.timeout >= REPLY_TIMEOUT {
                        written.unexpected.push(format!("no reply within {:?}", self.timeout));
                    }
                    written.unknown.push(Instant::now());
                    connection = None;
                    self.try_next_node();
                }
                Err(_) => {
                    written.unknown.push(Instant::now());
                    connection = None;
                    self.try_next_node();
                }
            }
        }
        written
    }

    fn refused(&mut self, text: &str, key: String, written: &mut Written) {
        let mut words = text.split(' ');
        match words.next().unwrap_or_default() {
            "MOVED" => {
                written.refused.push((Instant::now(), key));
                let address = words.nth(1).unwrap_or_default();
                match self.addresses.iter().position(|known| known == address) {
                    Some(position) => self.current = position,
                    None => written.unexpected.push(text.to_string()),
                }
                // The master named in the redirect may be down already. Without a pause, the writer
                // would spin.
                std::thread::sleep(PAUSE);
            }
            "CLUSTERDOWN" | "TRYAGAIN" | "LOADING" => {
                written.refused.push((Instant::now(), key));
                self.try_next_node();
            }
            "UNCERTAIN" => {
                written.unknown.push(Instant::now());
                self.try_next_node();
            }
            _ => written.unexpected.push(text.to_string()),
        }
    }

    fn try_next_node(&mut self) {
        self.current = (self.current + 1) % self.addresses.len();
        std::thread::sleep(PAUSE);
    }
}
