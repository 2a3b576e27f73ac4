//! Decides what each write of a replication stream becomes: a command for the cluster, a skipped
//! key, or the end of the import.

use anyhow::{Context, bail, ensure};
use bytes::Bytes;
use resp::Reply;

use super::output::Output;
use super::rewrite::rewrite;
use super::server::{bulk, items};
use super::shards::{MOVING_SLOT, Shard};
use super::stream::Parsed;
use crate::command::parse::{integer, is, shown};
use crate::command::spec::KeyFlag;
use crate::command::table::find_call;
use crate::rdb::load::{DATABASES, Item, Loader, Reason};

/// The commands that change nothing that is imported. Messages are not data, and the last two only
/// serve the detection of duplicates in XADD.
pub(super) const IGNORED: [&str; 7] =
    ["PING", "REPLCONF", "PUBLISH", "SPUBLISH", "PFCOUNT", "XCFGSET", "XIDMPRECORD"];

/// The commands by which a source expires keys and hash fields.
const DELETIONS: [&str; 3] = ["DEL", "UNLINK", "HDEL"];

/// A key that a command uses.
struct Use {
    database: u32,
    key: Bytes,
    is_written: bool,
}

/// The context of one replicated command.
pub(super) struct Translator<'a> {
    pub shard: &'a mut Shard,
    pub output: &'a mut Output,
    /// The database that the stream has selected.
    pub database: u32,
    /// The Unix time at which the command was received.
    pub arrival_ms: u64,
}

impl Translator<'_> {
    /// Adds the effect of a command to the open group. `name` is its name in upper case.
    pub fn translate(&mut self, name: &str, command: Parsed) -> anyhow::Result<()> {
        let Parsed { arguments: mut args, is_oversized } = command;
        match DELETIONS.contains(&name) {
            true => self.output.tally.deletions += 1,
            false => self.output.tally.writes += 1,
        }
        match name {
            "RESTORE-ASKING" | "TRIMSLOTS" | "CLUSTER" | "SFLUSH" => {
                bail!("it moves or deletes the keys of a slot: {MOVING_SLOT}")
            }
            "FLUSHALL" | "FLUSHDB" | "SWAPDB" => return self.change_databases(name, args),
            "FUNCTION" | "SCRIPT" if !is_oversized => {
                if self.shard.owns_functions || args.get(1).is_some_and(|it| is(it, "LOAD")) {
                    rewrite(name, &mut args, self.arrival_ms);
                    self.output.add(self.shard, 0, args)?;
                }
                return Ok(());
            }
            // An old source sends a script's text once, and only its hash afterwards.
            "EVAL" if !is_oversized && args.len() > 1 => {
                let load = vec!["SCRIPT".into(), "LOAD".into(), args[1].clone()];
                self.output.add(self.shard, 0, load)?;
            }
            _ => rewrite(name, &mut args, self.arrival_ms),
        }
        let Some(uses) = self.uses(name, &args) else {
            return self.skip_unknown(name, &args, is_oversized);
        };
        uses.iter().try_for_each(|it| self.shard.check_key(&it.key))?;
        if matches!(name, "DEL" | "UNLINK") {
            uses.iter().for_each(|it| self.output.skipped.remove(it.database, &it.key));
            if self.database >= DATABASES {
                return Ok(());
            }
        }
        if name == "MSET" && (is_oversized || uses.iter().any(|it| self.is_skipped(it))) {
            return self.set_each(&args, is_oversized);
        }
        if is_oversized {
            // A key that is itself too long has been read as empty.
            let are_known = !uses.is_empty() && uses.iter().all(|it| !it.key.is_empty());
            ensure!(are_known, "the command is too large, and its keys cannot be determined");
            self.skip(&uses, &format!("{name} exceeds the limits for a value or a command"))?;
        } else if self.database >= DATABASES || uses.iter().any(|it| it.database >= DATABASES) {
            self.skip(&uses, &Reason::Database.to_string())?;
        } else if uses.iter().any(|it| self.is_skipped(it)) {
            self.skip(&uses, &format!("{name} computes it from a skipped key"))?;
        } else if name == "RESTORE" {
            return self.restore(&args);
        } else {
            return self.output.add(self.shard, self.database, args);
        }
        if matches!(name, "RENAME" | "RENAMENX" | "MOVE") && args[1] != args[2] {
            self.output.skipped.remove(self.database, &args[1]);
        }
        Ok(())
    }

    /// Returns the keys of a command, or `None` if a node does not know the command.
    fn uses(&self, name: &str, args: &[Bytes]) -> Option<Vec<Use>> {
        let spec = find_call(args).filter(|spec| spec.check_arity(args).is_ok())?;
        let mut uses = Vec::new();
        for keys in spec.keys {
            let is_written = !keys.flags_for(args).contains(&KeyFlag::ReadOnly);
            let used =
                |at: usize| Use { database: self.database, key: args[at].clone(), is_written };
            uses.extend(keys.positions(args).map(used));
        }
        match (name, args) {
            ("MOVE", [_, key, database, ..]) => {
                uses.push(Use { database: number(database)?, key: key.clone(), is_written: true });
            }
            ("COPY", [_, _, _, options @ ..]) => {
                if let Some(option) = options.windows(2).find(|pair| is(&pair[0], "DB")) {
                    uses.last_mut()?.database = number(&option[1])?;
                }
            }
            _ => {}
        }
        Some(uses)
    }

    fn is_skipped(&self, used: &Use) -> bool {
        self.output.skipped.contains(used.database, &used.key)
    }

    /// Leaves out the keys that a command writes, and deletes their outdated values.
    fn skip(&mut self, uses: &[Use], reason: &str) -> anyhow::Result<()> {
        for Use { database, key, .. } in uses.iter().filter(|it| it.is_written) {
            if self.output.skip_key(*database, key, &reason)? && *database < DATABASES {
                self.output.add(self.shard, *database, vec!["DEL".into(), key.clone()])?;
            }
        }
        Ok(())
    }

    /// Skips a command that only the source knows, and which therefore must name its keys.
    fn skip_unknown(
        &mut self,
        name: &str,
        args: &[Bytes],
        is_oversized: bool,
    ) -> anyhow::Result<()> {
        let question: Vec<&[u8]> = [&b"COMMAND"[..], b"GETKEYS"]
            .into_iter()
            .chain(args.iter().map(|it| &it[..]))
            .collect();
        let reply = self.shard.server.call(0, &question)?;
        let used =
            |key: &Bytes| Use { database: self.database, key: key.clone(), is_written: true };
        let uses: Vec<Use> = items(&reply).iter().filter_map(bulk).map(used).collect();
        let has_lost_key = is_oversized && uses.iter().any(|it| it.key.is_empty());
        if !uses.is_empty() && !has_lost_key {
            return self.skip(&uses, &format!("the command {name} is not supported"));
        }
        // By convention, only the commands of modules have a dot in their names.
        let has_no_keys = matches!(&reply, Reply::Error(text) if text.contains("no key"));
        ensure!(
            has_no_keys && name.contains('.'),
            "the command is not supported, and the source does not tell which keys it changes"
        );
        self.output.skip(&format_args!("the module command {name}"))
    }

    /// Applies the pairs of an MSET separately, so that one that does not fit spares the others.
    /// An oversized part of a command ends with its oversized pair.
    fn set_each(&mut self, args: &[Bytes], is_oversized: bool) -> anyhow::Result<()> {
        let pairs = args[1..].chunks_exact(2);
        let last = pairs.len() - 1;
        for (at, pair) in pairs.enumerate() {
            let arguments = vec!["SET".into(), pair[0].clone(), pair[1].clone()];
            self.translate("SET", Parsed { arguments, is_oversized: is_oversized && at == last })?;
        }
        Ok(())
    }

    /// Converts RESTORE like a key of a snapshot, which finds modules and sends the value in pieces.
    fn restore(&mut self, args: &[Bytes]) -> anyhow::Result<()> {
        let (key, options) = (&args[1], &args[4..]);
        let time_ms = integer(&args[2]).and_then(|time| u64::try_from(time).ok());
        let deadline_ms = match time_ms.context("the lifetime is not a number")? {
            0 => None,
            time_ms if options.iter().any(|it| is(it, "ABSTTL")) => Some(time_ms),
            lifetime_ms => Some(self.arrival_ms + lifetime_ms),
        };
        for item in Loader::from_dump(self.database, key.clone(), deadline_ms, &args[3])? {
            match item? {
                Item::Command(it) => self.output.add(self.shard, it.database, it.arguments)?,
                Item::Finding(finding) => {
                    let used = Use { database: self.database, key: key.clone(), is_written: true };
                    self.skip(&[used], &finding.reason.to_string())?;
                }
                Item::Aux { .. } => {}
            }
        }
        Ok(())
    }

    fn change_databases(&mut self, name: &str, args: Vec<Bytes>) -> anyhow::Result<()> {
        ensure!(
            !self.shard.is_in_cluster(),
            "it empties one shard, but all shards share one keyspace here; discard the copy with \
             AK.IMPORT ABORT, and import again"
        );
        let skipped = &mut self.output.skipped;
        match (name, &args[1..]) {
            ("SWAPDB", [one, other]) => {
                let numbers = number(one).zip(number(other));
                let (one, other) = numbers.context("a database is not a number")?;
                skipped.swap_databases(one, other);
            }
            ("FLUSHDB", _) => {
                skipped.clear_database(self.database);
                if self.database >= DATABASES {
                    return Ok(());
                }
            }
            _ => *skipped = Default::default(),
        }
        self.output.add(self.shard, if name == "FLUSHDB" { self.database } else { 0 }, args)
    }
}

/// Parses the number of a database.
pub(super) fn number(text: &Bytes) -> Option<u32> {
    integer(text)?.try_into().ok()
}

/// Returns the name of a command in upper case.
pub(super) fn name_of(args: &[Bytes]) -> String {
    shown(&args[0]).replace(char::is_control, " ").to_ascii_uppercase()
}
