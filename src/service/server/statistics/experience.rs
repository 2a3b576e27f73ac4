//! What clients have experienced since the diagnosis last looked: failures, waits, and the reports of proxies.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use parking_lot::Mutex;

use crate::proxy::symptoms::Symptoms;
use crate::server::clients::tally::{Event, Harm};

/// A proxy asks each node at least every two seconds.
const PROXY_REPORT_US: u64 = 3_000_000;
const PROXIES_MAX: usize = 256;

/// The error codes that can mean harm. The others, such as BUSYGROUP and those of scripts, are
/// answers that programs expect.
const FAILURES: [Event; 21] = [
    ("OOM", Harm::Always),
    ("MISCONF", Harm::Always),
    ("BUSY", Harm::Always),
    ("IMPORTING", Harm::Always),
    ("CLUSTERDOWN", Harm::IfLasting),
    ("NOREPLICAS", Harm::IfLasting),
    ("TRYAGAIN", Harm::IfLasting),
    ("UNCERTAIN", Harm::IfLasting),
    ("LOADING", Harm::IfLasting),
    ("WRONGPASS", Harm::IfLasting),
    ("NOAUTH", Harm::IfFrequent),
    ("NOPERM", Harm::IfFrequent),
    ("READONLY", Harm::IfFrequent),
    ("MOVED", Harm::IfFrequent),
    ("REDIRECT", Harm::IfFrequent),
    ("ERR", Harm::IfCommon),
    ("WRONGTYPE", Harm::IfCommon),
    ("EXECABORT", Harm::IfCommon),
    ("NOSCRIPT", Harm::IfCommon),
    ("NOGROUP", Harm::IfCommon),
    ("CROSSSLOT", Harm::IfCommon),
];
/// Libraries provoke these errors to find out whether a feature or an object exists.
const EXPECTED: [&str; 4] =
    ["Unknown index name", "ERR unknown subcommand", "ERR no such key", "ERR item exists"];

/// Returns the kind of failure that an error reply is, if it can be one. Errors without a code, as those of
/// searches, count only if no script can have invented them.
pub fn failure(text: &str, may_be_invented: bool) -> Option<Event> {
    let code = text.split(' ').next()?;
    let is_expected =
        EXPECTED.iter().any(|it| text.starts_with(it)) || text.ends_with("already exists");
    let lacks_code = !may_be_invented && code.contains(char::is_lowercase);
    let known = FAILURES.into_iter().find(|it| it.0 == code);
    known.or(lacks_code.then_some(("an error", Harm::IfCommon))).filter(|_| !is_expected)
}

/// What has waited. A wait that a client asks for, as with BLPOP or WAIT, is not recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wait {
    /// A submission, beyond the time that its own size explains.
    Write,
    /// A read on a thread of its own.
    LongRead,
    /// A request that is held back, as by CLIENT PAUSE, or for memory or rows from the disk.
    Held,
    /// A timer on an I/O thread. A request that arrives there waits just as long.
    IoThread,
    /// A timer on the consensus thread, which does no work for clients.
    Processor,
}

/// The waits of one kind.
#[derive(Clone, Copy, Debug, Default)]
pub struct Waited {
    pub count: u64,
    pub us: u64,
    pub longest_us: u64,
}

impl Waited {
    pub fn mean_us(self) -> u64 {
        self.us / self.count.max(1)
    }

    pub fn plus(self, other: Waited) -> Waited {
        let longest_us = self.longest_us.max(other.longest_us);
        Waited { count: self.count + other.count, us: self.us + other.us, longest_us }
    }
}

/// The fields of [`Waited`] for each [`Wait`].
#[derive(Default)]
pub struct Waits([[AtomicU64; 3]; 5]);

impl Waits {
    #[inline]
    pub fn add(&self, kind: Wait, us: u64) {
        let [count, sum, longest] = &self.0[kind as usize];
        count.fetch_add(1, Relaxed);
        sum.fetch_add(us, Relaxed);
        if us > longest.load(Relaxed) {
            longest.fetch_max(us, Relaxed);
        }
    }

    pub fn take(&self) -> [Waited; 5] {
        self.0.each_ref().map(|fields| {
            let [count, us, longest_us] = fields.each_ref().map(|it| it.swap(0, Relaxed));
            Waited { count, us, longest_us }
        })
    }
}

/// The latest report of each proxy that has symptoms, by its id, with its time and the proxy's host.
#[derive(Default)]
pub struct ProxyReports(Mutex<BTreeMap<u64, (u64, String, Symptoms)>>);

impl ProxyReports {
    pub fn add(&self, host: &str, symptoms: Symptoms, now_us: u64) {
        let mut all = self.0.lock();
        all.insert(symptoms.proxy, (now_us, host.to_owned(), symptoms));
        if all.len() > PROXIES_MAX {
            all.pop_last();
        }
    }

    pub fn recent(&self, now_us: u64) -> Vec<(String, Symptoms)> {
        let mut all = self.0.lock();
        all.retain(|_, it| now_us < it.0 + PROXY_REPORT_US);
        all.values().map(|it| (it.1.clone(), it.2)).collect()
    }
}
