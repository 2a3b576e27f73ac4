//! Decides which commands of an input do not fit, and keeps track of the keys that were skipped.
//!
//! A later command on a skipped key is skipped too, because it would fail or build a wrong value.
//! The keys that such a command writes count as skipped from then on.

use std::collections::HashSet;

use anyhow::ensure;
use bytes::Bytes;
use resp::Reply;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::queue::check_group;
use crate::command::admission::{Action, Origin, admit};
use crate::command::arakoon::import::importable;
use crate::command::parse::shown;
use crate::command::spec::KeyFlag;
use crate::keyspace::CLUSTER_VERSION;

/// The most skipped keys that are remembered. They take about 40 MiB.
const KEYS_MAX: usize = 3_500_000;

/// What to do with a command.
#[derive(Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The command fits.
    Send,
    /// The command changes only keys that have been reported as skipped.
    Drop,
    /// The command must be skipped, and reported with this text.
    Report(String),
}

/// The keys that have been skipped so far, as hashes of their database and name.
#[derive(Default)]
pub struct SkippedKeys(HashSet<u64>);

fn hash(database: u32, key: &[u8]) -> u64 {
    xxh3_64_with_seed(key, database.into())
}

impl SkippedKeys {
    /// Records a skipped key, and returns whether it is new.
    pub fn add(&mut self, database: u32, key: &[u8]) -> anyhow::Result<bool> {
        ensure!(
            self.0.len() < KEYS_MAX,
            "more than {KEYS_MAX} keys do not fit; delete them in a copy of the source first"
        );
        Ok(self.0.insert(hash(database, key)))
    }

    /// Judges the next command of the input. `args` must not be empty.
    pub fn judge(&mut self, database: u32, args: &[Bytes]) -> anyhow::Result<Verdict> {
        let describe = |why: &str| {
            let words: Vec<String> = args.iter().take(2).map(|word| shown(word)).collect();
            let why = why.trim_start_matches("ERR ").replace(char::is_control, " ");
            Verdict::Report(format!("command {:?} in database {database}: {why}", words.join(" ")))
        };
        let spec = match importable(args, &|version| version <= CLUSTER_VERSION) {
            Ok(spec) => spec,
            Err(why) => {
                // The commands of modules have their key in the first argument.
                let is_new = args.get(1).map_or(Ok(true), |key| self.add(database, key))?;
                return Ok(if is_new { describe(why) } else { Verdict::Drop });
            }
        };
        let refusal = refusal(database, args);
        if refusal.is_none() && self.0.is_empty() {
            return Ok(Verdict::Send);
        }
        let (mut needed, mut written) = (None, Vec::new());
        for keys in spec.keys {
            let has = |flag| keys.flags_for(args).contains(&flag);
            let discards = has(KeyFlag::Overwrite) || has(KeyFlag::Remove) && !has(KeyFlag::Access);
            for key in keys.positions(args).map(|position| &args[position]) {
                if !discards && self.0.contains(&hash(database, key)) {
                    needed = Some(key);
                }
                written.extend((!has(KeyFlag::ReadOnly)).then_some(key));
            }
        }
        let needs = needed.map(|key| format!("it needs the skipped key {:?}", shown(key)));
        let is_refused = refusal.is_some();
        let Some(why) = refusal.or(needs) else {
            // The command replaces or deletes these keys, so they are right again.
            written.iter().for_each(|key| _ = self.0.remove(&hash(database, key)));
            return Ok(Verdict::Send);
        };
        let mut is_new = is_refused;
        for key in written {
            is_new |= self.add(database, key)?;
        }
        Ok(if is_new { describe(&why) } else { Verdict::Drop })
    }
}

/// Returns why a node would refuse a known command whatever data it has.
fn refusal(database: u32, args: &[Bytes]) -> Option<String> {
    if let Err(error) = check_group([(database, args)]) {
        return Some(error.to_string());
    }
    let Action::Write { check, .. } = admit(args, Origin::Log).ok()?.action() else { return None };
    if let Err(Reply::Error(text)) = check(args) { Some(text.into_owned()) } else { None }
}
