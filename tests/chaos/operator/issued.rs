//! The values that a cluster issues, none of which may recur after a restore or a recovery.

use anyhow::Context;
use resp::Reply;
use test_support::{Client, text};

use super::DATABASE;
use crate::master::{call, on_master};

const NAMES: [&str; 4] = ["a key's version", "the log index", "a stream id", "the epoch"];
/// The number of writes that are lost. It exceeds the entries with which a new cluster begins, so a
/// cluster that merely continued its old log would repeat an index.
const WRITES: usize = 20;

/// One value for each of [`NAMES`], as numbers that can be compared.
pub struct Issued([Vec<u64>; NAMES.len()]);

impl Issued {
    /// Creates the stream. The data of the new cluster must have it, because a stream that is created
    /// later takes its ids from the clock, which may have run ahead in the old cluster.
    pub fn prepare(addresses: &[String]) -> anyhow::Result<()> {
        Issued::next(addresses).map(drop)
    }

    /// Writes, and returns the first values that the cluster issues.
    pub fn next(addresses: &[String]) -> anyhow::Result<Issued> {
        on_master(addresses, issue)
    }

    /// Writes several times, and returns the highest values.
    pub fn highest(addresses: &[String]) -> anyhow::Result<Issued> {
        on_master(addresses, |master| (1..WRITES).try_fold(issue(master)?, |_, _| issue(master)))
    }

    /// Describes the values that are not above those of the `old` cluster.
    pub fn recurring(&self, old: &Issued) -> Vec<String> {
        let pairs =
            NAMES.iter().zip(self.0.iter().zip(&old.0)).filter(|(_, (new, old))| new <= old);
        pairs.map(|(name, (new, old))| format!("{name} is {new:?} after {old:?}")).collect()
    }
}

fn issue(master: &mut Client) -> anyhow::Result<Issued> {
    call(master, &["SELECT", DATABASE])?;
    call(master, &["INCR", "lock"])?;
    let version = text::of(&call(master, &["AK.VERSION", "lock"])?);
    let index = text::of(&call(master, &["AK.TXID"])?);
    let id = text::of(&call(master, &["XADD", "events", "*", "field", "value"])?);
    let (Reply::Bulk(info) | Reply::Verbatim(_, info)) = call(master, &["CLUSTER", "INFO"])? else {
        anyhow::bail!("CLUSTER INFO gave no text")
    };
    let info = String::from_utf8_lossy(&info);
    let epoch = info.lines().find_map(|line| line.strip_prefix("cluster_current_epoch:"));
    let texts = [&version, &index, &id, epoch.context("CLUSTER INFO has no epoch")?];
    Ok(Issued(texts.map(|text| {
        text.split(|it: char| !it.is_ascii_digit()).filter_map(|it| it.parse().ok()).collect()
    })))
}
