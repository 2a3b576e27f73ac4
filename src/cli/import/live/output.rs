//! Collects the source's commands into groups for the cluster, and reports what does not fit.

use std::fmt::Display;

use anyhow::{Context, bail};
use bytes::Bytes;

use super::shards::Shard;
use super::skipped::Skipped;
use super::stream::{ARGUMENTS_MAX, COMMAND_BYTES_MAX};
use crate::cli::client::Master;
use crate::cli::import::Sender;
use crate::cli::progress::print_line;
use crate::keyspace::ImportPosition;
use crate::rdb::load::{Finding, Item};

/// What has been read from the source by this process.
#[derive(Clone, Copy, Default)]
pub(super) struct Tally {
    /// The keys of snapshots or of a scan.
    pub keys: u64,
    /// The replicated commands that may be expirations, because they only delete.
    pub deletions: u64,
    /// The other replicated commands that change data.
    pub writes: u64,
    /// The keys and other things that were left out.
    pub skipped: u64,
}

/// The destination of everything that is read from the source.
pub(super) struct Output {
    /// It is `None` in a dry run.
    sender: Option<Sender>,
    may_skip: bool,
    pub skipped: Skipped,
    pub tally: Tally,
    /// The commands of the open group, with their databases.
    group: Vec<(u32, Vec<Bytes>)>,
    group_bytes: u64,
    group_arguments: usize,
}

impl Output {
    pub fn new(sender: Option<Sender>, may_skip: bool) -> Output {
        Output {
            may_skip: may_skip || sender.is_none(),
            sender,
            skipped: Skipped::default(),
            tally: Tally::default(),
            group: Vec::new(),
            group_bytes: 0,
            group_arguments: 0,
        }
    }

    /// Returns the cluster once it has applied all closed groups.
    pub fn target(&mut self) -> anyhow::Result<&mut Master> {
        self.sender.as_mut().context("a dry run has no cluster")?.target()
    }

    /// Returns whether the cluster has keys that are not from the source.
    pub fn merges(&self) -> bool {
        self.sender.as_ref().is_some_and(|sender| sender.confirmed().merges)
    }

    /// Adds a command to the open group. A transaction that is too large for one group is applied
    /// in several, and an importer that is killed between them must start again.
    pub fn add(&mut self, shard: &Shard, database: u32, args: Vec<Bytes>) -> anyhow::Result<()> {
        // The database and the number of arguments travel as two further arguments.
        let bytes = args.iter().map(|arg| arg.len() as u64).sum::<u64>() + 8;
        let arguments = args.len() + 2;
        if self.group_bytes + bytes > COMMAND_BYTES_MAX
            || self.group_arguments + arguments > ARGUMENTS_MAX
        {
            self.close_group(shard, None)?;
        }
        self.group_bytes += bytes;
        self.group_arguments += arguments;
        self.group.push((database, args));
        Ok(())
    }

    /// Sends the open group, which may be empty. A later importer can resume at `position`.
    ///
    /// A position without a replication id is stored instead if there is none, or while keys are
    /// skipped, because a later importer would not know those keys.
    pub fn close_group(
        &mut self,
        shard: &Shard,
        position: Option<ImportPosition>,
    ) -> anyhow::Result<()> {
        let mut position = position.unwrap_or_default();
        if !self.skipped.is_empty() {
            position.replication_id = Bytes::new();
        }
        if let Some(sender) = &mut self.sender {
            let commands = self.group.iter().map(|(database, args)| (*database, &args[..]));
            sender.send(&shard.name, commands, position)?;
        }
        self.discard_group();
        Ok(())
    }

    pub fn discard_group(&mut self) {
        self.group.clear();
        (self.group_bytes, self.group_arguments) = (0, 0);
    }

    /// Sends an item of a snapshot or of a dumped key.
    pub fn put_item(&mut self, shard: &Shard, item: Item) -> anyhow::Result<()> {
        match item {
            Item::Command(command) => {
                if let Some(key) = command.key.as_ref().filter(|_| command.is_first) {
                    shard.check_key(key)?;
                    self.tally.keys += 1;
                }
                self.add(shard, command.database, command.arguments)?;
                self.close_group(shard, None)
            }
            Item::Finding(Finding { database, key: Some(key), reason, .. }) => {
                self.skip_key(database, &key, &reason).map(drop)
            }
            Item::Finding(finding) => self.skip(&finding),
            Item::Aux { .. } => Ok(()),
        }
    }

    /// Leaves a key out from now on, or fails if that is not allowed. Returns whether it had been
    /// included so far.
    pub fn skip_key(
        &mut self,
        database: u32,
        key: &[u8],
        reason: &dyn Display,
    ) -> anyhow::Result<bool> {
        let is_new = self.skipped.insert(database, key)?;
        if is_new {
            self.skip(&format_args!("{}: {reason}", describe_key(database, key)))?;
        }
        Ok(is_new)
    }

    /// Lists something that is left out, or fails if that is not allowed.
    pub fn skip(&mut self, what: &dyn Display) -> anyhow::Result<()> {
        if !self.may_skip {
            bail!("cannot import {what}; pass --skip-unsupported to leave it out");
        }
        self.tally.skipped += 1;
        let verb = if self.sender.is_some() { "Skipped" } else { "Would not fit" };
        print_line(&format!("{verb}: {what}"));
        Ok(())
    }

    /// Waits until the cluster has applied all closed groups.
    pub fn flush(&mut self) -> anyhow::Result<()> {
        self.sender.as_mut().map_or(Ok(()), Sender::flush)
    }

    /// Deletes everything that has been imported. Returns whether there was anything.
    pub fn clear(&mut self) -> anyhow::Result<bool> {
        self.discard_group();
        self.flush()?;
        (self.skipped, self.tally.keys, self.tally.skipped) = (Skipped::default(), 0, 0);
        match &mut self.sender {
            Some(sender) if !sender.confirmed().sources.is_empty() => sender.reset().map(|()| true),
            _ => Ok(false),
        }
    }

    /// Opens the data to clients.
    pub fn finish(&mut self) -> anyhow::Result<()> {
        self.sender.take().map_or(Ok(()), Sender::finish)
    }
}

/// Names a key in a message.
pub(super) fn describe_key(database: u32, key: &[u8]) -> String {
    format!("key {:?} in database {database}", crate::command::parse::shown(key))
}
