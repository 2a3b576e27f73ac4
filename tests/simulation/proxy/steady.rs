//! A client that never retries or reconnects, and knows the exact reply to each of its requests.
//!
//! An even client counts, and pushes numbered jobs to a list and a stream. The next client takes those jobs
//! with blocking commands. They use databases 4 and 5, which the other clients leave alone.

use fastrand::Rng;
use resp::Reply;

use crate::features::Feature;
use crate::plan::Plan;
use crate::users::default_login;

const INCREMENT: &str = "\"return redis.call('incr', KEYS[1])\"";

/// Returns the texts and numbers of a reply, separated by spaces.
fn flatten(reply: &Reply) -> String {
    match reply {
        Reply::Array(parts) => parts.iter().map(flatten).collect::<Vec<_>>().join(" "),
        Reply::Bulk(text) => String::from_utf8_lossy(text).into_owned(),
        Reply::Simple(text) | Reply::Error(text) => text.to_string(),
        Reply::Integer(number) => number.to_string(),
        _ => "nil".to_owned(),
    }
}

#[derive(Debug, Default)]
pub struct SteadyClient {
    number: usize,
    /// Whether the proxy may be stopped for longer than the nodes keep its sessions.
    may_fail: bool,
    /// Whether writes may get OOM.
    may_lack_memory: bool,
    logs_in: bool,
    /// The number of pipelines that have failed. Each failure starts a new counter.
    pub failures: u64,
    count: u64,
    /// The number of jobs that were pushed to the list and to the stream, or taken from them.
    pub jobs: [u64; 2],
    /// The requests in flight, each with its expected reply.
    expected: Vec<(String, String)>,
    /// The requests that must follow those.
    sequel: Vec<(String, String)>,
    has_begun: bool,
}

impl SteadyClient {
    pub fn new(number: usize, plan: &Plan) -> SteadyClient {
        SteadyClient {
            number,
            may_fail: plan.expires_sessions,
            may_lack_memory: plan.has(Feature::Eviction),
            logs_in: plan.has(Feature::Users),
            ..SteadyClient::default()
        }
    }

    /// Returns whether pushing a job may fail.
    pub fn may_skip_jobs(&self) -> bool {
        self.may_fail || self.may_lack_memory
    }

    pub fn in_flight(&self) -> usize {
        self.expected.len()
    }

    pub fn is_between_tasks(&self) -> bool {
        self.expected.is_empty() && self.sequel.is_empty()
    }

    /// Returns the next pipeline as inline commands.
    pub fn next_pipeline(&mut self, rng: &mut Rng) -> String {
        self.expected = match std::mem::take(&mut self.sequel) {
            sequel if !sequel.is_empty() => sequel,
            _ if !std::mem::replace(&mut self.has_begun, true) => self.set_up(),
            _ if self.number.is_multiple_of(2) => self.produce(rng),
            _ => self.consume(rng),
        };
        self.expected.iter().map(|(request, _)| format!("{request}\r\n")).collect()
    }

    /// Returns the requests that a new or reset connection needs.
    fn handshake(&self) -> Vec<String> {
        let login = self.logs_in.then(|| default_login().join(" "));
        login.into_iter().chain(["SELECT 4".to_owned()]).collect()
    }

    fn set_up(&mut self) -> Vec<(String, String)> {
        let mut requests = self.handshake();
        let handshake_length = requests.len();
        if self.may_fail {
            requests.push("CONFIG SET once-ttl-seconds 1".to_owned());
        }
        if !self.number.is_multiple_of(2) {
            requests.push(format!("XGROUP CREATE stream{} g 0 MKSTREAM", self.number / 2));
        }
        let mut requests = Vec::from_iter(requests.into_iter().map(|it| (it, "OK".to_owned())));
        // The proxy closes a client whose SELECT is in a round with an unknown outcome.
        if self.may_fail {
            self.sequel = requests.split_off(handshake_length);
        }
        requests
    }

    fn produce(&mut self, rng: &mut Rng) -> Vec<(String, String)> {
        let (key, n) = (format!("count{}:{}", self.number, self.failures), self.count);
        let (incr, get) = (format!("INCR {key}"), format!("GET {key}"));
        let pair = |request: &str, reply: &dyn ToString| (request.to_owned(), reply.to_string());
        let queued = |request: &str| pair(request, &"QUEUED");
        let before = if n == 0 { "nil".to_owned() } else { n.to_string() };
        let (increments, requests) = match rng.u8(..8) {
            0 => (1, vec![pair(&incr, &(n + 1))]),
            1 | 2 => {
                let scan = pair(&format!("KEYS {key}"), &key);
                let first = [pair(&get, &before), pair(&incr, &(n + 1)), pair(&get, &(n + 1))];
                (3, [&first[..], &[pair(&incr, &(n + 2)), scan, pair(&incr, &(n + 3))]].concat())
            }
            3 => {
                self.sequel = vec![
                    queued("PING"),
                    queued(&get),
                    pair("EXEC", &format!("{0} PONG {0}", n + 1)),
                ];
                (1, vec![pair(&format!("WATCH {key}"), &"OK"), pair("MULTI", &"OK"), queued(&incr)])
            }
            4 => {
                self.sequel = vec![pair("MULTI", &"OK"), queued(&incr), pair("EXEC", &"nil")];
                (1, vec![pair(&format!("WATCH {key}"), &"OK"), pair(&incr, &(n + 1))])
            }
            5 => {
                let other = [pair("SELECT 5", &"OK"), pair(&get, &"nil"), pair("SELECT 4", &"OK")];
                (1, [&[pair(&format!("EVAL {INCREMENT} 1 {key}"), &(n + 1))], &other[..]].concat())
            }
            6 => {
                self.jobs[0] += 1;
                (0, vec![pair(&format!("RPUSH list{} {}", self.number / 2, self.jobs[0]), &"")])
            }
            _ => {
                self.jobs[1] += 1;
                let (stream, job) = (self.number / 2, self.jobs[1]);
                (
                    0,
                    vec![pair(
                        &format!("XADD stream{stream} {job}-0 job {job}"),
                        &format!("{job}-0"),
                    )],
                )
            }
        };
        self.count += increments;
        requests
    }

    fn consume(&self, rng: &mut Rng) -> Vec<(String, String)> {
        let request = match rng.bool() {
            true => format!("BLPOP list{} 0.4", self.number / 2),
            false => format!(
                "XREADGROUP GROUP g c COUNT 1 BLOCK 400 STREAMS stream{} >",
                self.number / 2
            ),
        };
        vec![(request, String::new())]
    }

    /// Checks the replies to the pipeline.
    pub fn check(&mut self, replies: &[Reply]) -> Result<(), String> {
        let expected = std::mem::take(&mut self.expected);
        let has_failed = |reply: &Reply| matches!(reply, Reply::Error(_));
        // The group is missing if its creation got OOM.
        let lacks_memory =
            |reply: &Reply| ["OOM ", "NOGROUP "].iter().any(|it| flatten(reply).contains(it));
        if self.may_fail && replies.iter().any(has_failed)
            || self.may_lack_memory && replies.iter().any(lacks_memory)
        {
            (self.failures, self.count) = (self.failures + 1, 0);
            self.sequel = vec![("RESET".to_owned(), "RESET".to_owned())];
            let handshake = self.handshake();
            self.sequel.extend(handshake.into_iter().map(|request| (request, "OK".to_owned())));
            return Ok(());
        }
        for ((request, expected), reply) in expected.iter().zip(replies) {
            let text = flatten(reply);
            let is_right = match request.split(' ').next() {
                _ if has_failed(reply) => false,
                Some("RPUSH") => true,
                Some("BLPOP") => self.take_job(0, &text),
                Some("XREADGROUP") => self.take_job(1, &text),
                _ => text == *expected,
            };
            if !is_right {
                let (number, jobs) = (self.number, self.jobs);
                return Err(format!(
                    "client {number} got {text:?} for {request}, not {expected:?}; jobs {jobs:?}"
                ));
            }
        }
        Ok(())
    }

    /// Returns whether the reply of a blocking command holds no job, or the next one.
    fn take_job(&mut self, queue: usize, text: &str) -> bool {
        let Some(job) = text.rsplit(' ').next().and_then(|it| it.parse().ok()) else {
            return text == "nil";
        };
        let before = std::mem::replace(&mut self.jobs[queue], job);
        job == before + 1 || self.may_skip_jobs() && job > before
    }
}
