//! The keys of a cluster at one moment, which a restore or a recovery must bring back.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{bail, ensure};
use bytes::Bytes;
use resp::Reply;
use test_support::Client;

use crate::checker::consumers::STREAM;
use crate::documents;
use crate::master::{bulk, call, last_index, no_error, time_ms};

const KEYS_PER_PIPELINE: usize = 200;

/// The value of each key without an expiry time, by database. Other keys may expire before they are
/// compared, and so the databases with a feed are left out too.
pub type Content = BTreeMap<(u32, Bytes), Reply>;

/// A moment, and what the cluster held then.
pub struct Moment {
    pub index: u64,
    pub time_ms: u64,
    /// When `time_ms` was read.
    pub at: Instant,
    pub content: Content,
}

/// Returns a moment at which the content is known, and which all later writes are after.
pub fn note_moment(master: &mut Client) -> anyhow::Result<Moment> {
    let before = content(master)?;
    let (index, moment_ms, at) = (last_index(master)?, time_ms(master)?, Instant::now());
    while time_ms(master)? == moment_ms {
        std::thread::sleep(Duration::from_millis(1));
    }
    // This write is later than the moment, and so is every entry after it. Its key has an expiry
    // time, so it is not part of the content.
    call(master, &["SET", "barrier", "", "EX", "1"])?;
    ensure!(!before.is_empty(), "the cluster holds no keys");
    // A write whose client has timed out can still arrive. The moment is then chosen again.
    ensure!(content(master)? == before, "the content changes although the clients have stopped");
    Ok(Moment { index, time_ms: moment_ms, at, content: before })
}

/// Describes the first key in which two contents differ.
pub fn difference(before: &Content, after: &Content) -> Option<String> {
    let key = before.keys().chain(after.keys()).find(|key| before.get(*key) != after.get(*key))?;
    Some(format!("{key:?} was {:?}, but is now {:?}", before.get(key), after.get(key)))
}

pub fn content(master: &mut Client) -> anyhow::Result<Content> {
    let mut content = Content::new();
    // The connection ends up in database 0.
    for database in documents::DATABASES.into_iter().chain([0]) {
        call(master, &["SELECT", &database.to_string()])?;
        content.extend(dumps(master)?.into_iter().map(|(key, dump)| ((database, key), dump)));
    }
    // A stream's DUMP has times of day, which change when the restored node corrects its clock.
    if let Some(stream) = content.get_mut(&(0, Bytes::from(STREAM))) {
        let entries = call(master, &["XRANGE", STREAM, "-", "+"])?;
        *stream = Reply::Array(vec![entries, call(master, &["XINFO", "GROUPS", STREAM])?]);
    }
    Ok(content)
}

/// Returns the keys of the selected database that have no expiry time, each with its DUMP.
fn dumps(master: &mut Client) -> anyhow::Result<Vec<(Bytes, Reply)>> {
    let Reply::Array(keys) = call(master, &["KEYS", "*"])? else { bail!("KEYS gave no list") };
    let mut found = Vec::new();
    for keys in keys.chunks(KEYS_PER_PIPELINE) {
        let keys: Vec<&Bytes> = keys.iter().map(bulk).collect::<anyhow::Result<_>>()?;
        let mut ask_each = |name: &'static str| {
            let requests: Vec<_> = keys.iter().map(|key| vec![name.as_bytes(), key]).collect();
            master
                .pipeline(&requests)?
                .into_iter()
                .map(no_error)
                .collect::<anyhow::Result<Vec<_>>>()
        };
        let (lifetimes, dumps) = (ask_each("PTTL")?, ask_each("DUMP")?);
        for ((key, lifetime), dump) in keys.into_iter().zip(lifetimes).zip(dumps) {
            if lifetime == Reply::Integer(-1) {
                found.push((key.clone(), dump));
            }
        }
    }
    Ok(found)
}
