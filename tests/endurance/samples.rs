//! Measures a running cluster. Everything but the backlogs and the engine's cache is measured from the
//! outside, so that the run can judge an earlier release too.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use test_support::Cluster;

use crate::growth::{Limits, Series};
use crate::writers::Writers;

const MIB: f64 = (1 << 20) as f64;
/// The highest limit of the engine's cache, from `docs/reference/resources.md`.
const ENGINE_CACHE_MIB_MAX: f64 = 512.0;
/// How often the progress is printed.
const PROGRESS_EVERY: Duration = Duration::from_secs(30);

pub struct Sampler {
    /// The name and the id of each process besides the nodes.
    others: Vec<(&'static str, u32)>,
    series: BTreeMap<String, Series>,
    printed_at: Duration,
    /// The rounds of sessions since the progress was last printed.
    session_rounds: usize,
}

/// Returns the size of the files at and below `path`, in MiB.
fn size_mib(path: &Path) -> f64 {
    match std::fs::read_dir(path) {
        Ok(entries) => {
            entries.flatten().map(|entry| size_mib(&entry.path())).fold(0.0, |a, b| a + b)
        }
        Err(_) => path.metadata().map_or(0.0, |it| it.len() as f64 / MIB),
    }
}

fn memory_mib(pid: u32) -> Option<f64> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("RssAnon:"))?;
    Some(line.split_whitespace().next()?.parse::<f64>().ok()? / 1024.0)
}

/// Returns 0 if the node does not report that cache, which then counts as other memory.
fn engine_cache_mib(cluster: &Cluster, node: usize) -> Option<f64> {
    let report = Some(cluster.report(node)?).filter(|it| it.has("engine_cache_bytes"));
    Some(report.and_then(|it| it.number("engine_cache_bytes")).unwrap_or(0) as f64 / MIB)
}

fn descriptors(pid: u32) -> Option<f64> {
    Some(std::fs::read_dir(format!("/proc/{pid}/fd")).ok()?.count() as f64)
}

/// Returns the limits for a backlog in INFO.
fn limits_of_backlog(name: &str) -> Limits {
    match name {
        "tombstones" => Limits::slack(2e6),
        _ if name.ends_with("_ms") => Limits { slack: 1000.0, ceiling: 5000.0 },
        _ => Limits { slack: 50.0, ceiling: 1000.0 },
    }
}

impl Sampler {
    pub fn new(others: &[(&'static str, u32)]) -> Sampler {
        let (series, printed_at, session_rounds) = Default::default();
        Sampler { others: others.into(), series, printed_at, session_rounds }
    }

    pub fn series(&self) -> &BTreeMap<String, Series> {
        &self.series
    }

    pub fn sample(&mut self, cluster: &Cluster, writers: &Writers, at: Duration) {
        let mut add = |name: &str, limits: Limits, value: Option<f64>| {
            let series = self.series.entry(name.to_owned()).or_insert_with(|| Series::new(limits));
            series.samples.extend(value.map(|value| (at, value)));
        };
        let highest =
            |measure: &dyn Fn(usize) -> Option<f64>| (0..3).filter_map(measure).reduce(f64::max);
        let report = cluster.master_now().and_then(|master| cluster.report(master));
        let stored = report.as_ref().and_then(|report| report.number("keys"));
        let live = writers.live_keys();
        let excess = stored.map(|stored| (stored as f64 - 2.0 * live as f64).max(0.0));
        add(
            "stored keys beyond twice the live ones",
            Limits { slack: 20e3, ceiling: 20e3 },
            excess,
        );
        let promises_backlogs =
            report.as_ref().filter(|it| it.number("cluster_version") >= Some(5));
        assert!(promises_backlogs.is_none_or(|it| it.has("backlogs")), "INFO has no backlogs");
        for pair in report
            .iter()
            .filter(|it| it.has("backlogs"))
            .flat_map(|it| it.text("backlogs").split(','))
        {
            let (name, value) = pair.split_once('=').expect("a backlog has a name");
            add(&format!("backlog {name}"), limits_of_backlog(name), value.parse().ok());
        }
        // The slack covers what fills and empties by design: memtables, caches, and the log between two
        // snapshots. Snapshots hold nothing but the rows.
        let size = |part: &str| highest(&|node| Some(size_mib(&cluster.dir(node).join(part))));
        add("MiB of snapshots", Limits::slack(64.0), size("heads"));
        add("MiB of the store", Limits::slack(256.0), size("store"));
        add("MiB of the log", Limits::slack(768.0), size("log"));
        add(
            "MiB of the backup",
            Limits::slack(768.0),
            Some(size_mib(&cluster.file().with_file_name("backup"))),
        );
        // The engine's cache fills up to its limit with any amount of data, which can take longer than
        // the run. So that limit is checked for the cache, and the growth for all other memory.
        let caches = [0, 1, 2].map(|node| engine_cache_mib(cluster, node));
        let cache_mib = highest(&|node| caches[node]);
        let other_mib = highest(&|node| Some(memory_mib(cluster.pid(node))? - caches[node]?));
        let limits = Limits { slack: ENGINE_CACHE_MIB_MAX, ceiling: ENGINE_CACHE_MIB_MAX };
        add("MiB of the engine's cache", limits, cache_mib);
        add("MiB of other memory of a node", Limits::slack(192.0), other_mib);
        add(
            "descriptors of a node",
            Limits::slack(100.0),
            highest(&|node| descriptors(cluster.pid(node))),
        );
        for (name, pid) in &self.others {
            add(&format!("MiB of memory of the {name}"), Limits::slack(64.0), memory_mib(*pid));
            add(&format!("descriptors of the {name}"), Limits::slack(100.0), descriptors(*pid));
        }
        let mut by_load: BTreeMap<&str, Vec<Duration>> = BTreeMap::new();
        writers
            .take_rounds()
            .into_iter()
            .for_each(|(name, took)| by_load.entry(name).or_default().push(took));
        for (name, mut rounds) in by_load {
            rounds.sort_unstable();
            self.session_rounds += if name == "sessions" { rounds.len() } else { 0 };
            let median_ms = rounds[rounds.len() / 2].as_secs_f64() * 1e3;
            add(&format!("ms for a round of {name}"), Limits::slack(100.0), Some(median_ms));
        }
        if at >= self.printed_at + PROGRESS_EVERY {
            let seconds = (at - std::mem::replace(&mut self.printed_at, at)).as_secs_f64();
            let rate = std::mem::take(&mut self.session_rounds) as f64 / seconds;
            let (at, stored) = (at.as_secs(), stored.unwrap_or(0));
            let [cache_mib, other_mib] = [cache_mib, other_mib].map(Option::unwrap_or_default);
            println!(
                "{at} s: {stored} keys stored, about {live} alive, {rate:.0} rounds of sessions a second, \
                 {cache_mib:.0} MiB in the engine's cache and {other_mib:.0} MiB of other memory"
            );
        }
    }
}
