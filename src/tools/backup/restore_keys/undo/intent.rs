//! Reads from the commands of a write what its changes do not show, such as a DEL of a missing key.
//!
//! A command that is not named here counts as an edit of the keys that it changes, which is the
//! cautious reading.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash};

use bytes::Bytes;

use super::marker::Marker;
use super::record::Later;
use crate::command::arakoon::ranges::bounds;
use crate::command::table;
use crate::keyspace::{Elements, KeyRange, ReadError, ReadStream, StreamGroup, Type, View};

/// What a command, a script or a transaction has asked for. Each key comes with its database.
#[derive(Default)]
pub(super) struct Intent<'a> {
    /// What it does to the keys that it names. [`Later::Nothing`] stands for a poll of a stream.
    pub named: BTreeMap<(u8, &'a [u8]), Later>,
    /// The ranges that it deletes, in one database or in all.
    pub ranges: Vec<(Option<u8>, KeyRange)>,
    /// The keys of the commands that copy from some keys to another.
    pub copied: Vec<(u8, &'a [u8])>,
    /// The keys whose data its scripts read, each with a hash of those calls.
    pub read: BTreeMap<(u8, &'a [u8]), DefaultHasher>,
    /// The named keys that may lose data.
    pub reduced: BTreeSet<(u8, &'a [u8])>,
    /// The keys from which it removes elements by name.
    pub removals: Vec<(u8, &'a [u8])>,
    pub markers: Vec<(u8, Marker<'a>)>,
    /// Whether it only deletes keys that it does not name.
    pub is_bulk_deletion: bool,
    pub is_swap: bool,
}

impl<'a> Intent<'a> {
    pub fn of(calls: &'a [(u8, Vec<Bytes>)]) -> Intent<'a> {
        let (mut intent, mut writes, mut drops, mut swaps) = (Intent::default(), 0, 0, 0);
        let mut has_script = false;
        for (db, args) in calls {
            let spec = table::find(&args[0]);
            let Some(spec) = spec.filter(|spec| spec.check_arity(args).is_ok()) else { continue };
            let keys = || spec.keys_of(args).map(|key| (*db, &key[..]));
            has_script |= spec.runs_lua();
            if spec.name == "ak.assert" {
                intent.markers.extend(Marker::parse(&args[1]).map(|marker| (*db, marker)));
                continue;
            } else if !spec.is_write() {
                if has_script && READING.iter().any(|part| spec.name.contains(*part)) {
                    // What an MGET reads of one key does not depend on its other keys.
                    let call = if keys().count() > 1 { &args[..1] } else { &args[..] };
                    for key in keys() {
                        call.hash(intent.read.entry(key).or_default());
                    }
                }
                continue;
            }
            writes += 1;
            match spec.name {
                "flushall" => intent.ranges.push((None, KeyRange::all())),
                "flushdb" => intent.ranges.push((Some(*db), KeyRange::all())),
                "ak.delprefix" => intent.ranges.push((Some(*db), KeyRange::of_prefix(&args[1]))),
                "ak.delrange" => {
                    intent.ranges.extend(bounds(&args[1], &args[2]).ok().map(|it| (Some(*db), it)));
                }
                "hdel" | "hgetdel" | "srem" | "zrem" | "lrem" | "xdel" => {
                    intent.removals.extend(keys())
                }
                "swapdb" => swaps += 1,
                name if name.starts_with("ft.drop") => drops += 1,
                name if COPYING.contains(&name) || name.ends_with("store") => {
                    intent.copied.extend(keys());
                }
                _ => {}
            }
            // The calls of a script are in `calls` too.
            if !spec.runs_lua() {
                if !is_addition(spec.name) {
                    intent.reduced.extend(keys());
                }
                let effect = effect_of(spec.name, args);
                for key in keys() {
                    let known = intent.named.entry(key).or_insert(effect);
                    *known = effect.max(*known);
                }
            }
        }
        intent.is_bulk_deletion = writes > 0 && writes == drops + intent.ranges.len();
        intent.is_swap = writes > 0 && writes == swaps;
        intent
    }
}

/// The commands that copy, besides those whose names end with STORE.
const COPYING: [&str; 6] = ["copy", "sort", "bitop", "pfmerge", "georadius", "georadiusbymember"];

/// Parts of the names of the reads that return data, and not only facts about it.
const READING: [&str; 9] =
    ["get", "range", "scan", "dump", "members", "hkeys", "hvals", "lindex", "union"];

/// Returns whether a command only adds to a value or updates a part of it.
fn is_addition(command: &str) -> bool {
    ["add", "incr", "decr", "append"].into_iter().any(|part| command.contains(part))
        || ["lpush", "rpush", "hset", "hmset", "setbit", "expire", "pexpire"].contains(&command)
}

fn effect_of(command: &str, args: &[Bytes]) -> Later {
    let is_condition = |option: &Bytes| {
        matches!(&option.to_ascii_uppercase()[..], b"NX" | b"XX" | [b'I', b'F', ..])
    };
    let is_root = || args.get(2).is_none_or(|path| matches!(&path[..], b"$" | b"."));
    match command {
        "del" | "unlink" | "getdel" => Later::Deleted,
        "delex" if args.len() == 2 => Later::Deleted,
        "json.del" | "json.forget" if is_root() => Later::Deleted,
        "expire" | "pexpire" if args.len() == 3 && matches!(&args[2][..], b"0" | [b'-', ..]) => {
            Later::Deleted
        }
        "setex" | "psetex" | "mset" => Later::Overwritten,
        "set" if !args[3..].iter().any(is_condition) => Later::Overwritten,
        "json.set" if args.len() == 4 && is_root() => Later::Overwritten,
        "xreadgroup" | "xautoclaim" => Later::Nothing,
        _ => Later::Edited,
    }
}

/// A consumer group, with the time of the last delivery to each consumer that has had one.
type Deliveries = (StreamGroup, Vec<u64>);

/// Returns the part of a stream that a poll changes only if it gets an entry.
pub(super) fn deliveries(view: &View, name: &[u8]) -> Result<Vec<Deliveries>, ReadError> {
    let Some(stream) = open_stream(view, name)? else { return Ok(Vec::new()) };
    let mut all = Vec::new();
    for (_, group) in stream.groups()? {
        let consumers = stream.consumers(group)?;
        all.push((group, consumers.iter().filter_map(|(_, it)| it.active_ms).collect()));
    }
    Ok(all)
}

/// Returns the length of a stream, and the number of entries that it has ever had.
pub(super) fn entry_counts(view: &View, name: &[u8]) -> Result<Option<[u64; 2]>, ReadError> {
    let Some(stream) = open_stream(view, name)? else { return Ok(None) };
    Ok(Some([stream.count(), stream.state()?.added]))
}

fn open_stream<'v, 'a>(
    view: &'v View<'a>,
    name: &[u8],
) -> Result<Option<Elements<'v, 'a>>, ReadError> {
    let stored = view.find(name)?.filter(|it| it.header.kind == Type::Stream);
    stored.map(|it| view.elements(&it)).transpose()
}
