//! Builds the transaction that carries out the steps of some parts.

use bytes::Bytes;
use resp::Reply;

use super::WriteUndo;
use super::decision::{Observed, Step};
use super::marker::Marker;
use super::survey::Decided;
use crate::backup::restore_keys::restore_command;
use crate::backup::restore_keys::staging::{self, Stage};
use crate::backup::restore_keys::transaction::{self, Stop, assertion};
use crate::client::Master;
use crate::export::FoundKey;
use crate::keyspace::Version;
use crate::terminal::progress::Progress;

/// Further values of a transaction are built under temporary names, like large collections.
const VALUE_BYTES_MAX: usize = 8 << 20;
const RESTORE_DESPITE_OOM: &str =
    "#!lua flags=allow-oom\nreturn redis.call('RESTORE', KEYS[1], unpack(ARGV))";

/// Commands that run atomically, each with its database.
#[derive(Default)]
pub(super) struct Commands {
    list: Vec<(u8, Vec<Bytes>)>,
    /// The size of the values in those commands.
    pub value_bytes: usize,
    /// Whether a value is in a temporary key.
    pub is_staged: bool,
}

impl Commands {
    /// Adds the steps of a part, behind assertions of all that their decision relies on.
    pub fn add(
        &mut self,
        undo: &WriteUndo,
        decided: &Decided,
        master: &mut Master,
        stage: &mut Stage,
        progress: &Progress,
    ) -> Result<(), Stop> {
        let sets_back = decided.steps.iter().any(|(_, step)| matches!(step, Step::SetBack { .. }));
        let is_guarded = sets_back && !undo.policy().discards();
        for (key, step) in &decided.steps {
            let (db, name, other_name) = (key.key.db, &key.key.name, undo.other_name(key, *step));
            self.list.extend(other_name.iter().map(|it| (db, assertion(it, Version::ABSENT))));
            let mut target = name;
            match (step, &other_name) {
                (Step::Copy, Some(other_name)) => target = other_name,
                // The rename keeps whatever the key has by then, so a busy key cannot starve it.
                (_, Some(other_name)) => {
                    self.assert_present(db, name);
                    self.list.push((db, vec!["RENAME".into(), name.clone(), other_name.clone()]));
                }
                _ if !is_guarded => {}
                (Step::SetBack { .. } | Step::StayAbsent, _) => {
                    self.list.push((db, assertion(name, key.version)));
                }
                _ if key.record.is_source && key.exists() => self.assert_present(db, name),
                _ => {}
            }
            if step.writes() {
                let (old, renews) = (key.record.old, undo.options.renews_ttls);
                let restored =
                    undo.parts.with_old_value(name, old, decided.now_ms, renews, |it| {
                        self.restore(db, target, it, || stage.get(master, db, it, progress))
                    })?;
                match restored.transpose()? {
                    // If the value has just expired, the data that came from it must stay where it is.
                    Some(()) if decided.group.mixes_ttls => self.assert_present(db, target),
                    Some(()) => {}
                    None => self.list.push((db, vec!["DEL".into(), target.clone()])),
                }
            }
            let is_settled = step.writes() || sets_back && *step == Step::StayAbsent;
            if undo.may_mark && is_settled {
                self.mark(key, *step);
            }
        }
        Ok(())
    }

    fn restore(
        &mut self,
        db: u8,
        target: &Bytes,
        value: FoundKey,
        stage: impl FnOnce() -> Result<Bytes, Stop>,
    ) -> Result<(), Stop> {
        let fits =
            |bytes: usize| self.value_bytes == 0 || self.value_bytes + bytes <= VALUE_BYTES_MAX;
        if let Some(mut command) = restore_command(value, true)?.filter(|it| fits(it[3].len())) {
            command[1] = target.clone();
            self.value_bytes += command[3].len();
            self.list.push((db, command));
            return Ok(());
        }
        let temporary = stage()?;
        self.list.push((db, staging::expiry_command(&temporary, value)));
        self.assert_present(db, &temporary);
        self.list.push((db, vec!["RENAME".into(), temporary, target.clone()]));
        self.is_staged = true;
        Ok(())
    }

    fn assert_present(&mut self, db: u8, name: &Bytes) {
        self.list.push((db, vec!["AK.ASSERT".into(), name.clone(), "PRESENT".into()]));
    }

    fn mark(&mut self, Observed { key, record, .. }: &Observed, step: Step) {
        let marker = Marker { name: &key.name, undone: record.first, is_copy: step == Step::Copy };
        self.list.extend(marker.command().map(|command| (key.db, command)));
    }

    /// Lets the transaction run above `maxmemory`, where one with a RESTORE is refused even if it frees
    /// more than it adds.
    pub fn ignore_maxmemory(&mut self) {
        for (_, command) in self.list.iter_mut().filter(|(_, it)| it[0] == "RESTORE") {
            command.splice(..1, ["EVAL", RESTORE_DESPITE_OOM, "1"].map(Bytes::from));
        }
    }

    /// Sends one attempt, and returns the replies.
    pub fn run(&self, master: &mut Master) -> Result<Vec<Reply>, Stop> {
        let Some(&(first, _)) = self.list.first() else { return Ok(Vec::new()) };
        let select = |db: u8| vec![Bytes::from("SELECT"), db.to_string().into()];
        let (mut selected, mut commands) = (first, Vec::new());
        for (db, command) in &self.list {
            commands.extend((*db != selected).then(|| select(*db)));
            commands.push(command.clone());
            selected = *db;
        }
        // `master` remembers the database of its connection.
        commands.extend((first != selected).then(|| select(first)));
        transaction::run(master, first, commands)
    }
}
