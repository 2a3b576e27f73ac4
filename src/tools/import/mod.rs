//! Copies data from Redis into a cluster.
//!
//! `file` reads a file, and `live` a running server. Both pass each command through `translate`,
//! which rewrites it or leaves it out, and hand the results to the [`Sender`] in groups. A group is
//! a list of commands that the cluster applies atomically, together with the position in the input.
//!
//! Before existing data is deleted or overwritten, the input is read once without sending it. The
//! `sandbox` then shows what nodes would refuse, and `rights` what the cluster's user may not run.

mod equal_scores;
pub mod file;
mod file_choice;
mod file_groups;
mod group;
pub mod live;
pub mod queue;
mod rights;
mod sandbox;
pub(crate) mod scratch;
mod sender;
mod translate;
mod undetermined;

use std::path::PathBuf;

use anyhow::Context;
use resp::Reply;

pub use self::live::Source;
pub use self::sender::{Existing, Sender};
use crate::client::{Cluster, Master, Report};
use crate::terminal::progress::print_line;

/// The exit code of an importer that a signal has ended, as shells use it for Ctrl-C.
const INTERRUPTED: i32 = 130;

/// The advice for a cluster that has keys which cluster clients cannot see.
pub(crate) const DATABASES_ADVICE: &str = "Note: some keys are in databases other than 0, which cluster \
    clients and some viewers cannot use. Set `redis_cluster = false` in [cluster], or start the nodes with \
    --no-redis-cluster.";

/// The options that both kinds of input share.
#[derive(Clone)]
pub struct Options {
    /// The cluster that receives the data. A dry run needs none.
    pub cluster: Option<Cluster>,
    /// Whether to only read the input, and report what would not fit.
    pub dry_run: bool,
    /// Whether to leave out what does not fit, instead of stopping there.
    pub skip_unsupported: bool,
    /// What happens to the cluster's data.
    pub existing: Existing,
    /// The directory for temporary data.
    pub spool_dir: PathBuf,
}

impl Options {
    /// Connects to the cluster that receives the data.
    fn target(&self) -> anyhow::Result<Master> {
        self.cluster.as_ref().context("a dry run has no cluster")?.master_to_change()
    }
}

/// The result of an import or a dry run.
pub struct Summary {
    /// Lines that say what was imported, or would be.
    pub text: String,
    /// Whether a dry run has found something at which the import would stop.
    pub would_stop: bool,
}

/// Returns a section of INFO. It only serves for advice, so a failure yields no fields.
fn info_section(target: &mut Master, section: &str) -> Report {
    match target.attempt(|client| client.call(&["INFO", section])) {
        Ok(Some(Reply::Bulk(text))) => Report::parse(&String::from_utf8_lossy(&text)),
        _ => Report::parse(""),
    }
}

/// Fails if the cluster would evict imported keys, because `maxmemory` takes effect when the import ends. Returns a
/// warning if it would only refuse writes.
fn check_maxmemory(target: &mut Master) -> anyhow::Result<Option<String>> {
    let fields = info_section(target, "memory").fields;
    let number = |name: &str| fields.get(name)?.parse::<u64>().ok();
    let sizes = number("maxmemory_used").zip(number("maxmemory"));
    let Some((used, limit)) = sizes.filter(|(used, limit)| used > limit) else { return Ok(None) };
    let excess = format!("the data has {used} bytes, but `maxmemory` is {limit}");
    match fields.get("maxmemory_policy").filter(|policy| *policy != "noeviction") {
        Some(policy) => anyhow::bail!(
            "{excess}, so the policy {policy} would evict imported keys; raise the limit with CONFIG SET \
             maxmemory, or accept that with AK.IMPORT FINISH"
        ),
        None => Ok(Some(format!(
            "Warning: {excess}, so the cluster replies OOM to writes. Raise the limit with CONFIG SET maxmemory."
        ))),
    }
}

/// Prints advice if the cluster has keys that cluster clients cannot see.
fn advise_on_databases(target: &mut Master) {
    let mut info = |section: &str| info_section(target, section).fields;
    let has_others = info("keyspace").keys().any(|database| database != "db0");
    if has_others && info("cluster").get("cluster_enabled").is_some_and(|it| it == "1") {
        print_line(DATABASES_ADVICE);
    }
}

/// Extends the error of a check that precedes the import.
fn nothing_changed(error: anyhow::Error) -> anyhow::Error {
    anyhow::anyhow!("{error:#}. Nothing was changed")
}
