//! The operations of the workload: the requests that each one sends, and how its replies are
//! interpreted.

use bytes::Bytes;
use resp::Reply;

use super::consumers::{self, StreamOp};
use super::scripts;

/// The number of keys in each group of keys that are set only once, with SET NX.
pub const ONCE_MEMBERS: u32 = 8;

/// The kind and arguments of a test operation. For most kinds, the workload switches to new keys
/// over time, so that values do not keep growing.
#[derive(Clone, Debug)]
pub enum Kind {
    /// APPEND of the operation's number.
    Append {
        key: u32,
    },
    /// APPEND to two lists in one transaction or script.
    AppendBoth {
        keys: (u32, u32),
    },
    /// A transaction that reads one key with GET and extends another with APPEND.
    ReadAppend {
        keys: (u32, u32),
    },
    Get {
        key: u32,
    },
    /// A read of a list from the client-side cache.
    GetCached {
        key: u32,
    },
    /// MGET of two lists.
    GetBoth {
        keys: (u32, u32),
    },
    /// GET of two lists in one transaction that writes nothing.
    GetBothInTransaction {
        keys: (u32, u32),
    },
    /// MGET of two keys in READONLY mode. The result may be stale, but both values must be from the
    /// same moment.
    Stale {
        keys: (u32, u32),
    },
    /// An increment of a string, a hash field or a score.
    Increment {
        key: u32,
    },
    Count {
        key: u32,
    },
    /// RPUSH or ZADD of the operation's number.
    Push {
        queue: u32,
    },
    /// An operation on the stream or its consumer group.
    StreamOp(StreamOp),
    /// A pop of the first element of a queue. With `waits_ms`, it is a blocking pop with that
    /// timeout.
    Pop {
        queue: u32,
        waits_ms: Option<u32>,
    },
    /// WATCH of a key, followed by GET of the same key.
    Watch {
        key: u32,
    },
    /// A compare-and-swap: MULTI, SET and EXEC, after a `Watch` operation has read the value
    /// `seen`.
    Swap {
        key: u32,
        seen: u64,
    },
    /// SET NX.
    SetAbsent {
        key: u32,
    },
    GetOnce {
        key: u32,
    },
    /// KEYS over a group of keys that are set only once.
    Keys {
        group: u32,
    },
    /// AK.RANGE, a query for a range of keys, over a group of keys that are each set only once.
    Range {
        group: u32,
    },
    /// SET of a register (a key that is repeatedly overwritten) to the operation's number.
    Put {
        key: u32,
    },
    /// A read of a register (a value that is repeatedly overwritten).
    Read {
        key: u32,
    },
    /// GETSET of a register (a value that is repeatedly overwritten).
    Exchange {
        key: u32,
    },
    /// A deletion of a register (a value that is repeatedly overwritten).
    Delete {
        key: u32,
    },
    /// MSET of all keys in a range to the operation's number. The checker treats the whole range as
    /// a single value.
    FillRange {
        key: u32,
    },
    /// A read of a range of keys: MGET of a sample of them or, if `whole` is set, a prefix query
    /// (AK.PREFIX) for all of them.
    ReadRange {
        key: u32,
        whole: bool,
    },
    /// MGET of a sample of a range's keys in READONLY mode. The result may be stale, but never
    /// torn.
    StaleRange {
        key: u32,
    },
    /// A deletion of a range of keys, with AK.DELPREFIX if `by_prefix` is set and with AK.DELRANGE
    /// otherwise.
    ClearRange {
        key: u32,
        by_prefix: bool,
    },
    /// A transaction of SET PX and AK.CLOCK. AK.CLOCK returns the replicated clock, from which the
    /// key's expiry time can be computed.
    SetExpiring {
        ttl_ms: u64,
    },
    GetExpiring {
        set: usize,
    },
    /// SET of a new key in a group of keys that clients iterate over with SCAN.
    SetScanned {
        group: u32,
        member: u32,
    },
    /// SET of an existing key in a group of keys that clients iterate over with SCAN. The key is
    /// never deleted afterwards.
    OverwriteScanned {
        group: u32,
        member: u32,
    },
    /// RENAME of a key that the same client has just received from SCAN. No other operation deletes
    /// the key.
    RenameScanned {
        group: u32,
        member: u32,
        to: u32,
    },
    /// DEL of a key in a group of keys that clients iterate over with SCAN. No other operation
    /// deletes the key.
    DeleteScanned {
        group: u32,
        member: u32,
    },
    /// One SCAN call of an iteration over a group of keys.
    Scan {
        scan: usize,
        group: u32,
        cursor: String,
        count: u32,
    },
}

/// The response that a client got for an operation.
#[derive(Clone, Debug)]
pub enum Response {
    /// The reply was UNCERTAIN, or the connection ended after the request was sent.
    Unknown,
    /// The operation definitely had no effect. `master` is the address in a MOVED reply.
    Refused {
        master: Option<String>,
    },
    Reply(Reply),
}

/// The error codes which guarantee that nothing was applied.
const REFUSALS: [&str; 10] = [
    "MOVED",
    "CLUSTERDOWN",
    "TRYAGAIN",
    "LOADING",
    "MISCONF",
    "NOREPLICAS",
    "UNBLOCKED",
    "BUSY",
    "OOM",
    "IMPORTING",
];
/// The errors that a proxy must hide.
pub const HIDDEN_BY_PROXY: [&str; 8] = [
    "MOVED",
    "READONLY",
    "CLUSTERDOWN",
    "UNCERTAIN",
    "TRYAGAIN",
    "LOADING",
    "NOREPLICAS",
    "APPLIED",
];

fn text(value: impl ToString) -> Bytes {
    Bytes::from(value.to_string())
}

/// Returns the list element that identifies operation number `op`: the number, padded to eight
/// digits.
fn element(op: usize) -> Bytes {
    Bytes::from(format!("{op:08}"))
}

pub fn elements(value: &[u8]) -> Option<Vec<usize>> {
    if !value.len().is_multiple_of(8) {
        return None;
    }
    value.chunks(8).map(|chunk| std::str::from_utf8(chunk).ok()?.parse().ok()).collect()
}

/// Parses a GET reply whose string value is a list of appended operation numbers. A missing key is
/// an empty list.
pub fn list_of(reply: &Reply) -> Option<Vec<usize>> {
    match reply {
        Reply::Null => Some(Vec::new()),
        Reply::Bulk(value) => elements(value),
        _ => None,
    }
}

/// Parses the number in a reply. A missing key counts as 0.
pub fn number(reply: &Reply) -> Option<u64> {
    match reply {
        Reply::Null => Some(0),
        Reply::Integer(number) => u64::try_from(*number).ok(),
        Reply::Bulk(bytes) => std::str::from_utf8(bytes).ok()?.trim_end().parse().ok(),
        Reply::Double(number) => Some(*number as u64),
        _ => None,
    }
}

/// The data type that stores a queue.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum QueueShape {
    List,
    SortedSet,
}

pub fn queue_shape(queue: u32) -> QueueShape {
    if queue % 2 == 1 { QueueShape::SortedSet } else { QueueShape::List }
}

/// Returns the key of a queue.
pub fn queue_key(queue: u32) -> Bytes {
    text(format!("queue{queue}"))
}

/// Returns the queue element for an operation: its number in eight digits. In some queues the
/// element is padded, so that the queue spans several rows of the store.
fn queued(op: usize, queue: u32) -> Bytes {
    let filler = if queue >= 2 { 200 + op % 3 * 300 } else { 0 };
    text(format!("{op:08}{}", ".".repeat(filler)))
}

/// Returns the collection that holds a counter, if any, and the counter's name. Hash fields and
/// sorted set members have long names, so that their collections span several rows.
fn counter(key: u32) -> (Option<&'static str>, Bytes) {
    match key % 3 {
        0 => (None, text(format!("count{key}"))),
        1 => (Some("fields"), text(format!("{key:0400}"))),
        _ => (Some("scores"), text(format!("{key:0400}"))),
    }
}

fn register(key: u32) -> Bytes {
    text(format!("register{key}"))
}

/// The Redis data type that stores a register (a value that is repeatedly overwritten).
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Shape {
    String,
    /// A list so large that deleting its key leaves the elements to be removed in the background.
    List,
    /// A field of a hash that several test keys share. Its values vary in length.
    Field,
}

pub fn shape(register: u32) -> Shape {
    [Shape::String, Shape::List, Shape::Field][register as usize % 3]
}

fn increment(key: u32) -> Vec<Bytes> {
    match counter(key) {
        (None, name) => call("INCR", [name]),
        (Some(hash @ "fields"), name) => call("HINCRBY", [text(hash), name, text(1)]),
        (Some(set), name) => call("ZINCRBY", [text(set), text(1), name]),
    }
}

fn count(key: u32) -> Vec<Bytes> {
    match counter(key) {
        (None, name) => call("GET", [name]),
        (Some(hash @ "fields"), name) => call("HGET", [text(hash), name]),
        (Some(set), name) => call("ZSCORE", [text(set), name]),
    }
}

fn pop(queue: u32, waits_ms: Option<u32>) -> Vec<Bytes> {
    let key = queue_key(queue);
    let name = match (queue_shape(queue), waits_ms) {
        (QueueShape::List, None) => return call("LPOP", [key]),
        (QueueShape::SortedSet, None) => return call("ZPOPMIN", [key]),
        (QueueShape::List, Some(_)) => "BLPOP",
        (QueueShape::SortedSet, Some(_)) => "BZPOPMIN",
    };
    let seconds = f64::from(waits_ms.unwrap_or(0)) / 1000.0;
    call(name, [key, text(seconds)])
}

pub fn list_key(key: u32) -> Bytes {
    Bytes::from(format!("list{key}"))
}

/// Parses the number of a list from its key.
pub fn list_number(key: &[u8]) -> Option<u32> {
    std::str::from_utf8(key).ok()?.strip_prefix("list")?.parse().ok()
}

fn once_key(key: u32) -> Bytes {
    text(format!("once{}:{}", key / ONCE_MEMBERS, key % ONCE_MEMBERS))
}

/// Parses a key of the form `once<group>:<member>` into its number.
pub fn once_number(key: &[u8]) -> Option<u32> {
    let (group, member) = std::str::from_utf8(key).ok()?.strip_prefix("once")?.split_once(':')?;
    Some(group.parse::<u32>().ok()? * ONCE_MEMBERS + member.parse::<u32>().ok()?)
}

/// Returns the number of keys in a range. A small range is deleted within one log entry, whereas
/// the keys of a large range are physically removed by later log entries.
pub fn range_keys(key: u32) -> u32 {
    if key.is_multiple_of(4) { 1100 } else { 40 }
}

fn range_key(key: u32, member: u32) -> Bytes {
    text(format!("range{key}:{member:04}"))
}

/// Returns a sample of a range's keys: the first, the last, and the keys near the boundaries
/// between the batches in which a deleted range is removed.
fn range_sample(key: u32) -> impl Iterator<Item = u32> {
    let last = range_keys(key) - 1;
    [0, 1, 249, 250, 251, 499, 500, 750, 999, 1000, 1001]
        .into_iter()
        .filter(move |it| *it < last)
        .chain([last])
}

/// Decodes the reply to a read of a key range. Returns the number of the operation that filled the
/// range, or `Some(None)` if the range is empty. Returns `None` if the read is torn or the reply is
/// malformed.
pub fn range_value(key: u32, whole: bool, reply: &Reply) -> Option<Option<u64>> {
    let Reply::Array(parts) = reply else { return None };
    let values: Vec<&Reply> = match whole {
        false if parts.len() == range_sample(key).count() => parts.iter().collect(),
        false => return None,
        true if parts.is_empty() => return Some(None),
        true if parts.len() != 2 * range_keys(key) as usize => return None,
        true => {
            let in_order = parts.iter().step_by(2).zip(0..);
            for (part, member) in in_order {
                if *part != Reply::Bulk(range_key(key, member)) {
                    return None;
                }
            }
            parts.iter().skip(1).step_by(2).collect()
        }
    };
    let first = values.first()?;
    if values.iter().any(|value| value != first) {
        return None;
    }
    match first {
        Reply::Null => Some(None),
        value => Some(Some(number(value)?)),
    }
}

fn scanned_key(group: u32, member: u32) -> Bytes {
    text(format!("scan{group}:{member}"))
}

/// Parses a scanned key's number within its group. Returns `None` for a key outside the group.
pub fn scanned_member(group: u32, key: &[u8]) -> Option<u32> {
    let (of, member) = std::str::from_utf8(key).ok()?.strip_prefix("scan")?.split_once(':')?;
    if of.parse() == Ok(group) { member.parse().ok() } else { None }
}

fn call(name: &'static str, arguments: impl IntoIterator<Item = Bytes>) -> Vec<Bytes> {
    std::iter::once(Bytes::from_static(name.as_bytes())).chain(arguments).collect()
}

/// Wraps commands in a transaction. It starts with UNWATCH, so that an earlier WATCH cannot abort
/// it.
fn transaction(calls: impl IntoIterator<Item = Vec<Bytes>>) -> Vec<Vec<Bytes>> {
    let mut all = vec![call("UNWATCH", [])];
    all.extend(guarded(calls));
    all
}

/// Returns a command that makes a transaction exceed two limits. A script that is stopped uses up the
/// log entry's work budget, which defers whatever follows to a later entry, and rolls its transaction
/// back. Below cluster version 2 the transaction is applied instead.
fn over_limits() -> Vec<Bytes> {
    // This exceeds the default limit on instructions before it allocates anything.
    call("EVAL", [text("return string.rep('x', 2 ^ 31 - 1)"), text(0)])
}

fn guarded(calls: impl IntoIterator<Item = Vec<Bytes>>) -> Vec<Vec<Bytes>> {
    let mut all = vec![call("MULTI", [])];
    all.extend(calls);
    all.push(call("EXEC", []));
    all
}

/// Returns the requests of an operation, to be pipelined on one connection. Each gets one reply.
pub fn requests(op: usize, kind: &Kind) -> Vec<Vec<Bytes>> {
    let get = |key: u32| call("GET", [list_key(key)]);
    let append = |key: u32| call("APPEND", [list_key(key), element(op)]);
    let guard = |key: u32| text(format!("guard{key}"));
    let one = |request| vec![request];
    match kind {
        Kind::Append { key } => one(append(*key)),
        Kind::AppendBoth { keys } if scripts::is_used_for(op) => {
            scripts::append_both(op, &[list_key(keys.0), list_key(keys.1), element(op)])
        }
        Kind::GetBoth { keys } | Kind::Stale { keys } if scripts::is_used_for(op) => {
            one(scripts::get_both(op, &[list_key(keys.0), list_key(keys.1)]))
        }
        Kind::AppendBoth { keys } => transaction([append(keys.0), append(keys.1)]),
        Kind::ReadAppend { keys } if op.is_multiple_of(8) => {
            transaction([get(keys.0), append(keys.1), over_limits()])
        }
        Kind::ReadAppend { keys } => transaction([get(keys.0), append(keys.1)]),
        Kind::Get { key } => one(get(*key)),
        // The value comes from the client's cache. This GET of an unrelated key only proves that
        // the node is still the master.
        Kind::GetCached { .. } => one(call("GET", [text("nothing")])),
        // The further keys make the read too long to run between the writes of a log entry.
        Kind::GetBoth { keys } if op.is_multiple_of(8) => {
            let absent = std::iter::repeat_n(text("x"), 2000);
            one(call("MGET", [list_key(keys.0), list_key(keys.1)].into_iter().chain(absent)))
        }
        Kind::GetBoth { keys } | Kind::Stale { keys } => {
            one(call("MGET", [list_key(keys.0), list_key(keys.1)]))
        }
        Kind::GetBothInTransaction { keys } => transaction([get(keys.0), get(keys.1)]),
        Kind::Increment { key } => one(increment(*key)),
        Kind::Count { key } => one(count(*key)),
        Kind::Push { queue } => {
            let (key, element) = (queue_key(*queue), queued(op, *queue));
            one(match queue_shape(*queue) {
                QueueShape::List => call("RPUSH", [key, element]),
                QueueShape::SortedSet => call("ZADD", [key, text(op), element]),
            })
        }
        Kind::StreamOp(stream_op) => consumers::requests(op, stream_op),
        Kind::Pop { queue, waits_ms } => one(pop(*queue, *waits_ms)),
        Kind::Watch { key } => vec![call("WATCH", [guard(*key)]), call("GET", [guard(*key)])],
        Kind::Swap { key, seen } => guarded([call("SET", [guard(*key), text(seen + 1)])]),
        Kind::SetAbsent { key } => one(call("SET", [once_key(*key), text(op), text("NX")])),
        Kind::GetOnce { key } => one(call("GET", [once_key(*key)])),
        Kind::Keys { group } => one(call("KEYS", [text(format!("once{group}:*"))])),
        Kind::Range { group } => {
            let bounds = [text(format!("[once{group}:")), text(format!("(once{group};"))];
            one(call("AK.RANGE", bounds))
        }
        Kind::Put { key } if shape(*key) == Shape::Field => {
            let value = text(format!("{op}{}", " ".repeat(op * 37 % 900)));
            one(call("HSET", [text("registers"), register(*key), value]))
        }
        Kind::Read { key } if shape(*key) == Shape::Field => {
            one(call("HGET", [text("registers"), register(*key)]))
        }
        Kind::Delete { key } if shape(*key) == Shape::Field => {
            one(call("HDEL", [text("registers"), register(*key)]))
        }
        Kind::Put { key } if shape(*key) == Shape::List => {
            let elements = std::iter::repeat_n(text(format!("{op}{}", " ".repeat(1100))), 36);
            let push = call("RPUSH", std::iter::once(register(*key)).chain(elements));
            transaction([call("DEL", [register(*key)]), push])
        }
        Kind::Read { key } if shape(*key) == Shape::List => {
            one(call("LINDEX", [register(*key), text(-1)]))
        }
        Kind::Put { key } => one(call("SET", [register(*key), text(op)])),
        Kind::Read { key } => one(call("GET", [register(*key)])),
        Kind::Exchange { key } => one(call("GETSET", [register(*key), text(op)])),
        Kind::Delete { key } => one(call("DEL", [register(*key)])),
        Kind::FillRange { key } => {
            let pairs = (0..range_keys(*key)).flat_map(|it| [range_key(*key, it), text(op)]);
            one(call("MSET", pairs))
        }
        Kind::ReadRange { key, whole: true } => {
            one(call("AK.PREFIX", [text(format!("range{key}:")), text("WITHVALUES")]))
        }
        Kind::ReadRange { key, whole: false } | Kind::StaleRange { key } => {
            one(call("MGET", range_sample(*key).map(|member| range_key(*key, member))))
        }
        Kind::ClearRange { key, by_prefix: true } => {
            one(call("AK.DELPREFIX", [text(format!("range{key}:"))]))
        }
        Kind::ClearRange { key, by_prefix: false } => {
            let bounds = [text(format!("[range{key}:")), text(format!("(range{key};"))];
            one(call("AK.DELRANGE", bounds))
        }
        Kind::SetExpiring { ttl_ms } => {
            let key = text(format!("brief{op}"));
            let set = call("SET", [key.clone(), text(op), text("PX"), text(ttl_ms)]);
            transaction([set, call("AK.CLOCK", [])])
        }
        Kind::GetExpiring { set } => one(call("GET", [text(format!("brief{set}"))])),
        Kind::RenameScanned { group, member, to } => {
            one(call("RENAME", [scanned_key(*group, *member), scanned_key(*group, *to)]))
        }
        Kind::SetScanned { group, member } | Kind::OverwriteScanned { group, member } => {
            one(call("SET", [scanned_key(*group, *member), text(op)]))
        }
        Kind::DeleteScanned { group, member } => one(call("DEL", [scanned_key(*group, *member)])),
        Kind::Scan { group, cursor, count, .. } => {
            let pattern = text(format!("scan{group}:*"));
            let options = [text(cursor), text("MATCH"), pattern, text("COUNT"), text(count)];
            one(call("SCAN", options))
        }
    }
}

/// Combines the replies to an operation's requests into one response.
pub fn classify_replies(kind: &Kind, replies: Vec<Reply>) -> Response {
    // A pipeline is not atomic. If XGROUP CREATE was refused or its outcome is unknown, the
    // XREADGROUP after it may find no group.
    if let (Kind::StreamOp(StreamOp::ReadGroup { .. }), [made, read]) = (kind, &replies[..])
        && consumers::is_without_group(read)
        && !matches!(classify(made.clone()), Response::Reply(_))
    {
        return Response::Refused { master: None };
    }
    let read = matches!(kind, Kind::Watch { .. });
    let mut last = Reply::Null;
    for reply in replies {
        last = reply;
        // A `Watch` fails if either WATCH or GET fails. For a transaction only the reply to EXEC
        // matters, because EXEC fails if a command could not be queued.
        if read && matches!(last, Reply::Error(_)) {
            break;
        }
    }
    if let (Kind::ReadAppend { .. } | Kind::GetBoth { .. }, Reply::Array(replies)) =
        (kind, &mut last)
    {
        // Drop any further replies. They belong to commands or keys that only serve to exceed the
        // server's limits.
        replies.truncate(2);
    }
    classify(last)
}

/// Returns what the reply to a single command or to EXEC says about its effect.
pub fn classify(reply: Reply) -> Response {
    let Reply::Error(error) = &reply else { return Response::Reply(reply) };
    let mut words = error.split(' ');
    match words.next() {
        Some("UNCERTAIN") => Response::Unknown,
        Some("EXECABORT") => Response::Refused { master: None },
        Some("MOVED") => Response::Refused { master: words.nth(1).map(str::to_owned) },
        Some(word) if REFUSALS.contains(&word) => Response::Refused { master: None },
        _ if error.starts_with("ERR the transaction was rolled back") => {
            Response::Refused { master: None }
        }
        _ if scripts::was_not_loaded(error) => Response::Refused { master: None },
        _ => Response::Reply(reply),
    }
}
