//! Polls the status of every node. Each node has its own thread, so that a stalled node does not
//! delay the others.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use test_support::Report;

const POLL_EVERY: Duration = Duration::from_millis(200);
const REPLY_WITHIN: Duration = Duration::from_millis(800);
/// The age at which a status report is ignored.
pub const REPORT_AGE_MAX: Duration = Duration::from_secs(2);

type LatestReport = Mutex<Option<(Instant, Report)>>;

/// The latest status report of each node.
pub struct Monitor {
    latest: Arc<Vec<LatestReport>>,
    mismatch: Arc<Mutex<Option<String>>>,
    stop: Arc<AtomicBool>,
}

impl Monitor {
    pub fn start(addresses: Vec<String>) -> Monitor {
        let latest: Arc<Vec<LatestReport>> =
            Arc::new(addresses.iter().map(|_| LatestReport::default()).collect());
        let stop = Arc::new(AtomicBool::new(false));
        let mismatch = Arc::new(Mutex::new(None));
        for (member_id, address) in addresses.into_iter().enumerate() {
            let (latest, stop, mismatch) = (latest.clone(), stop.clone(), mismatch.clone());
            std::thread::spawn(move || {
                while !stop.load(Ordering::Relaxed) {
                    let report = Report::fetch(&address, REPLY_WITHIN).ok();
                    let differs = report.as_ref().map(|report| report.text("head_mismatch"));
                    if let Some(at) = differs.filter(|text| !matches!(*text, "" | "0")) {
                        let what =
                            format!("n{} reports a snapshot mismatch at {at}", member_id + 1);
                        lock(&mismatch).get_or_insert(what);
                    }
                    *lock(&latest[member_id]) = report.map(|report| (Instant::now(), report));
                    std::thread::sleep(POLL_EVERY);
                }
            });
        }
        Monitor { latest, mismatch, stop }
    }

    /// Returns an error message if a node has reported a snapshot mismatch, meaning that two nodes
    /// have different data at one index.
    pub fn mismatch(&self) -> Option<String> {
        lock(&self.mismatch).clone()
    }

    /// Returns a node's latest status report, unless it is too old.
    pub fn report(&self, member_id: usize) -> Option<Report> {
        let latest = lock(&self.latest[member_id]).clone();
        latest.filter(|(at, _)| at.elapsed() < REPORT_AGE_MAX).map(|(_, report)| report)
    }

    /// Returns the master's chosen index, if a master with a quorum has reported recently.
    pub fn chosen(&self) -> Option<u64> {
        (0..self.latest.len()).find_map(|member_id| {
            let report = self.report(member_id).filter(Report::is_master)?;
            report.has_quorum().then(|| report.number("chosen_index"))?
        })
    }

    /// Returns whether a master has reported recently, and requires a copy in every zone.
    pub fn requires_all_zones(&self) -> bool {
        let mut reports = (0..self.latest.len()).filter_map(|member_id| self.report(member_id));
        let master = reports.find(|report| report.is_master() && report.has_quorum());
        master.is_some_and(|report| report.text("suspended_zones").is_empty())
    }

    /// Returns whether a node is voting and has applied the log up to `index`. A witness applies
    /// nothing, and only needs the entries.
    pub fn is_current(&self, member_id: usize, index: u64) -> bool {
        self.report(member_id).is_some_and(|report| {
            let field = match report.text("part") {
                "master" | "replica" => "applied_index",
                "witness" => "last_index",
                _ => return false,
            };
            report.number(field).is_some_and(|reached| reached >= index)
        })
    }
}

impl Drop for Monitor {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
    }
}

fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
