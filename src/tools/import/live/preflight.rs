//! Finds out what would make an import fail, before it deletes or overwrites the cluster's data.

use std::collections::{BTreeMap, BTreeSet};

use resp::Reply;

use super::Source;
use super::fingerprint::Fingerprint;
use super::output::Output;
use super::replica::Feed;
use super::scan::Scanned;
use super::server::Server;
use super::shards::{Shard, shard_of};
use super::upstream::wait_until_current;
use crate::client::Master;
use crate::import::Options;
use crate::import::rights::check_allowed;
use crate::import::rights::databases;
use crate::terminal::progress::print_line;

/// The most keys of a database on which the reads of the comparison are tried.
const SAMPLE_KEYS: u64 = 200;
/// The key that stands for the source's keys in a read of the cluster. It is unlikely to exist.
const PLACEHOLDER_KEY: &[u8] = b"arakoon import: check of rights";

/// Reads all data of the source without sending it, and checks that the source is current and the
/// rights on both sides. `feeds` is `None` for a scan.
pub(super) fn check(
    options: &Options,
    source: &Source,
    shards: &mut [Shard],
    feeds: Option<&mut [Feed]>,
    target: &mut Master,
) -> anyhow::Result<()> {
    print_line("Checking the source's data before the cluster's data is changed.");
    let mut output = Output::for_check(options.skip_unsupported, databases(target)?);
    match feeds {
        Some(feeds) => {
            let mut pairs = shards.iter_mut().zip(feeds);
            pairs.try_for_each(|(shard, feed)| feed.preview_snapshot(shard, &mut output))?;
        }
        None => drop(Scanned::copy(shards, &mut output)?),
    }
    check_current(shards)?;
    let Reads { commands, databases } = try_reads(shards, &output, source.verify_keys)?;
    if let Some(database) = databases.last() {
        for command in commands.values() {
            let command: Vec<&[u8]> = command.iter().map(Vec::as_slice).collect();
            check_allowed(&target.call_in(*database, &command)?)?;
        }
    }
    output.writes.check_rights(target)
}

/// Fails if a shard is a replica that is not known to be current, as the cutover would.
pub(super) fn check_current(shards: &mut [Shard]) -> anyhow::Result<()> {
    shards.iter_mut().try_for_each(|shard| wait_until_current(&mut shard.server).map(drop))
}

/// The reads that the comparison will send to the cluster.
#[derive(Default)]
pub(super) struct Reads {
    /// One call of each command, by its name.
    commands: BTreeMap<Vec<u8>, Vec<Vec<u8>>>,
    databases: BTreeSet<u32>,
}

impl Reads {
    /// Reads a key of the source as the comparison will.
    fn try_key(&mut self, server: &mut Server, database: u32, key: &[u8]) -> anyhow::Result<()> {
        let mut call = |command: &[&[u8]]| {
            let reply = server.call(database, command)?;
            // Only the source is asked for the size of a value.
            if !matches!(reply, Reply::Error(_)) && command[0] != b"MEMORY" {
                // The key is passed on by reference, which tells it from an equal word.
                self.add(
                    command
                        .iter()
                        .map(|it| if std::ptr::eq(*it, key) { PLACEHOLDER_KEY } else { *it }),
                );
            }
            Ok(reply)
        };
        Fingerprint::read(&mut call, key, None).map(drop)
    }

    fn add<'a>(&mut self, command: impl IntoIterator<Item = &'a [u8]>) {
        let command: Vec<Vec<u8>> = command.into_iter().map(<[u8]>::to_vec).collect();
        self.commands.insert(command[0].clone(), command);
    }
}

/// Reads some keys of each database and of each type as the comparison will, and fails if the source
/// refuses that.
pub(super) fn try_reads(
    shards: &mut [Shard],
    output: &Output,
    verify_keys: u64,
) -> anyhow::Result<Reads> {
    let (mut reads, count) = (Reads::default(), verify_keys.min(SAMPLE_KEYS));
    if count == 0 {
        return Ok(reads);
    }
    for shard in shards.iter_mut() {
        for database in shard.info()?.key_counts().into_keys().filter(|it| *it < output.databases())
        {
            reads.databases.insert(database);
            let (_, keys) = shard.server.scan(database, 0, count)?;
            for key in keys.iter().filter(|key| !output.skipped().contains(database, key)) {
                reads.try_key(&mut shard.server, database, key)?;
            }
        }
    }
    for (database, key) in output.examples.keys() {
        if !output.skipped().contains(database, key) {
            reads.try_key(&mut shard_of(shards, key).server, database, key)?;
        }
    }
    // These are sent only for a hash whose fields expire during the import.
    if reads.databases.iter().any(|database| output.expiring_hashes(*database) > 0) {
        reads.add([&b"HSCAN"[..], PLACEHOLDER_KEY, b"0"]);
        reads.add([&b"HPEXPIRETIME"[..], PLACEHOLDER_KEY, b"FIELDS", b"1", b"field"]);
    }
    Ok(reads)
}
