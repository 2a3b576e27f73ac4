//! Writes the keys of an undo to the cluster.
//!
//! Each attempt reads the keys' versions, drops the keys that others have written, and asserts the
//! versions of the rest. So neither a concurrent write nor a repeated request loses a write.

use std::time::{Duration, Instant};

use anyhow::ensure;
use bytes::Bytes;
use resp::Reply;

use super::ledger::Recorded;
use super::{Action, Plan, WriteUndo, versions_of};
use crate::backup::restore_keys::staging::{self, Overwrites};
use crate::backup::restore_keys::transaction::{self, ASSERT_FAILED, Stop};
use crate::backup::restore_keys::{
    ClusterClock, Counts, FATAL, Fate, Outcome, PIPELINE_BYTES, Tally, restore_command,
};
use crate::client::{Master, has_code};
use crate::export::FoundKey;
use crate::keyspace::Version;
use crate::rdb::load::describe_key;
use crate::terminal::progress::{Progress, Unit};

/// How long one transaction is repeated.
const PATIENCE: Duration = Duration::from_secs(120);

/// A key with the command that sets it back, and its fate if that succeeds.
type Write = (Recorded, Vec<Bytes>, Fate);

impl WriteUndo {
    /// Sets back the keys that `plan` has announced, and returns what has become of those. It prints
    /// each one that it cannot set back.
    pub fn apply(&self, master: &mut Master, plan: &Plan) -> anyhow::Result<Counts> {
        let progress = Progress::start("restoring", Unit::Items("keys"), Some(plan.changes()));
        let (clock, tally) =
            (ClusterClock::read(master)?, Tally { counts: Counts::default(), progress });
        let mut writer = Writer { undo: self, master, clock, tally, db: 0 };
        // The created keys go first, because the old values may need their share of `maxmemory`.
        for had_value in [false, true] {
            let mut announced = plan.announced.iter();
            self.ledger.each_batch(&mut |db, keys| {
                let keys = keys.into_iter().zip(&mut announced);
                let keys = keys.filter(|(key, _)| key.record.had_value() == had_value);
                writer.db = db;
                writer.write_all(keys.filter_map(|(key, action)| Some((key, (*action)?))))
            })?;
        }
        Ok(writer.tally.counts)
    }
}

struct Writer<'a> {
    undo: &'a WriteUndo,
    master: &'a mut Master,
    clock: ClusterClock,
    tally: Tally,
    db: u8,
}

impl Writer<'_> {
    fn write_all(&mut self, keys: impl Iterator<Item = (Recorded, Action)>) -> anyhow::Result<()> {
        let WriteUndo { ledger, options, .. } = self.undo;
        let (mut writes, mut bytes) = (Vec::new(), 0);
        for (key, action) in keys {
            let command =
                ledger.with_old_value(&key, self.clock.now_ms(), options.renews_ttls, |old| {
                    let command = restore_command(old, true)?;
                    if command.is_none() {
                        self.write_large(&key, old)?;
                    }
                    Ok(command)
                })?;
            let has_expired = command.is_none() && action != Action::Delete;
            let fate = if has_expired { Fate::Expired } else { Fate::Restored };
            let deletion = || Some(vec!["DEL".into(), key.name.clone()]);
            let Some(command) = command.unwrap_or_else(deletion) else { continue };
            bytes += command.iter().map(Bytes::len).sum::<usize>();
            writes.push((key, command, fate));
            if bytes >= PIPELINE_BYTES {
                self.write_together(std::mem::take(&mut writes))?;
                bytes = 0;
            }
        }
        self.write_together(writes)
    }

    fn write_large(&mut self, key: &Recorded, old: FoundKey) -> anyhow::Result<()> {
        let overwrites = match versions_of(self.master, self.db, [key].into_iter())?[0] {
            _ if self.undo.options.replaces => Overwrites::Anything,
            version if key.record.is_written_since(version, self.clock.now_ms()) => {
                return self.count(key, Ok(Fate::Kept));
            }
            Version::ABSENT => Overwrites::Nothing,
            version => Overwrites::Version(version),
        };
        let outcome = staging::copy(self.master, self.db, old, overwrites, &self.tally.progress)?;
        self.count(key, outcome)
    }

    /// Sends `writes` as one transaction, or in halves if the cluster refuses that.
    fn write_together(&mut self, mut writes: Vec<Write>) -> anyhow::Result<()> {
        let (began, mut if_written) = (Instant::now(), Fate::Kept);
        loop {
            let mut commands = self.guard(&mut writes, if_written)?;
            if writes.is_empty() {
                return Ok(());
            }
            let assertions = commands.len();
            commands.extend(writes.iter().map(|(_, command, _)| command.clone()));
            match transaction::run(self.master, self.db, commands) {
                Ok(replies) => {
                    let mut results = writes.iter().zip(&replies[assertions..]);
                    return results.try_for_each(|((key, _, fate), reply)| match reply {
                        Reply::Error(text) => self.count(key, Err(text.to_string())),
                        _ => self.count(key, Ok(*fate)),
                    });
                }
                Err(Stop::Failed(error)) => return Err(error),
                Err(Stop::Doubt) => if_written = Fate::FoundOnRetry,
                Err(Stop::Refused(text)) if has_code(&text, &[ASSERT_FAILED]) => {}
                Err(Stop::Refused(text)) if writes.len() == 1 || has_code(&text, &FATAL) => {
                    return self.count(&writes[0].0, Err(text));
                }
                Err(Stop::Refused(_)) => {
                    let rest = writes.split_off(writes.len() / 2);
                    return self.write_together(writes).and_then(|()| self.write_together(rest));
                }
            }
            ensure!(
                began.elapsed() < PATIENCE,
                "the cluster takes no writes; see `arakoon status`"
            );
        }
    }

    /// Drops the keys that were written meanwhile, and returns the assertions for the others.
    fn guard(
        &mut self,
        writes: &mut Vec<Write>,
        if_written: Fate,
    ) -> anyhow::Result<Vec<Vec<Bytes>>> {
        let mut assertions = Vec::new();
        if self.undo.options.replaces {
            return Ok(assertions);
        }
        let versions = versions_of(self.master, self.db, writes.iter().map(|(key, ..)| key))?;
        for ((key, command, fate), version) in std::mem::take(writes).into_iter().zip(versions) {
            if key.record.is_written_since(version, self.clock.now_ms()) {
                self.count(&key, Ok(if_written))?;
            } else {
                assertions.push(transaction::assertion(&key.name, version));
                writes.push((key, command, fate));
            }
        }
        Ok(assertions)
    }

    fn count(&mut self, key: &Recorded, outcome: Outcome) -> anyhow::Result<()> {
        if outcome == Ok(Fate::Kept) {
            let key = describe_key(self.db.into(), &key.name);
            self.tally
                .progress
                .note(&format!("The {key} was written meanwhile, and is left alone."));
        }
        self.tally.add(self.db, &key.name, outcome)
    }
}
