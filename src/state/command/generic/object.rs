//! OBJECT and MEMORY USAGE, which describe how a value is stored.
//!
//! Arakoon has none of Redis' encodings, reference counts or access times. OBJECT returns what
//! Redis would return for a value that was just set.

use bytes::Bytes;
use resp::Reply;

use crate::command::legacy::v1_texts;
use crate::command::outcome::{Outcome, help_reply};
use crate::command::parse::{SYNTAX, integer, integer_argument, is};
use crate::command::spec::access::INSPECT;
use crate::command::spec::{Cost, Group, KeySpec, More, Spec, Tip, read_kind};
use crate::keyspace::{EvictionOrder, HEADER_BYTES, ReadError, Stored, Type, View};

/// The specs of the commands in this module.
pub static COMMANDS: &[Spec] = &[Spec {
    name: "object",
    arity: -2,
    kind: read_kind!(help),
    cost: Cost::ARGUMENTS,
    keys: &[],
    flags: &[],
    group: Group::Generic,
    since: "2.2.3",
    syntax: "",
    summary: "Groups the subcommands that describe how Redis would store a value.",
    complexity: "O(1)",
    more: More { subcommands: SUBCOMMANDS, ..More::NONE },
}];

const UNSTABLE: More = More { tips: &[Tip::NondeterministicOutput], ..More::NONE };

static SUBCOMMANDS: &[Spec] = &[
    Spec {
        name: "object|encoding",
        arity: 3,
        kind: read_kind!(encoding_of),
        cost: Cost::ARGUMENTS,
        keys: &[KeySpec::at(2, INSPECT)],
        flags: &[],
        group: Group::Generic,
        since: "2.2.3",
        syntax: "key",
        summary: "Returns the encoding that Redis would use for a value.",
        complexity: "O(1)",
        more: UNSTABLE,
    },
    Spec {
        name: "object|freq",
        arity: 3,
        kind: read_kind!(frequency),
        cost: Cost::ARGUMENTS,
        keys: &[KeySpec::at(2, INSPECT)],
        flags: &[],
        group: Group::Generic,
        since: "4.0.0",
        syntax: "key",
        summary: "Returns an error, because access frequency is not reported.",
        complexity: "O(1)",
        more: UNSTABLE,
    },
    Spec {
        name: "object|help",
        arity: 2,
        kind: read_kind!(help),
        cost: Cost::ARGUMENTS,
        keys: &[],
        flags: &[],
        group: Group::Generic,
        since: "2.2.3",
        syntax: "",
        summary: "Lists the subcommands.",
        complexity: "O(1)",
        more: More::NONE,
    },
    Spec {
        name: "object|idletime",
        arity: 3,
        kind: read_kind!(idle_time),
        cost: Cost::ARGUMENTS,
        keys: &[KeySpec::at(2, INSPECT)],
        flags: &[],
        group: Group::Generic,
        since: "2.2.3",
        syntax: "key",
        summary: "Returns 0 for an existing key, because access times are not tracked.",
        complexity: "O(1)",
        more: UNSTABLE,
    },
    Spec {
        name: "object|refcount",
        arity: 3,
        kind: read_kind!(reference_count),
        cost: Cost::ARGUMENTS,
        keys: &[KeySpec::at(2, INSPECT)],
        flags: &[],
        group: Group::Generic,
        since: "2.2.3",
        syntax: "key",
        summary: "Returns 1 for an existing key, because values are not shared.",
        complexity: "O(1)",
        more: UNSTABLE,
    },
];

const HELP: &[&str] = &[
    "OBJECT <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
    "ENCODING <key>",
    "    Return the encoding that Redis would use for the value at <key>.",
    "FREQ <key>",
    "    Return an error: access frequency is not tracked.",
    "IDLETIME <key>",
    "    Return 0: access times are not tracked.",
    "REFCOUNT <key>",
    "    Return 1: values are not shared.",
    "HELP",
    "    Print this help.",
];

/// The longest string that Redis stores as `embstr`.
const EMBEDDED_BYTES_MAX: usize = 44;
/// The maximum number of fields in a `listpack` hash, or of members in an `intset`. Sets and sorted
/// sets use `listpack` for up to a quarter of this number.
const LISTPACK_ELEMENTS_MAX: u64 = 512;
/// The longest element of a `listpack` hash, set or sorted set, in bytes.
const LISTPACK_ELEMENT_BYTES_MAX: usize = 64;
/// The largest list that Redis stores as one `listpack`, in bytes.
const LIST_BYTES_MAX: u64 = 8 << 10;

fn encoding_of(view: &View, args: &[Bytes]) -> Outcome {
    let stored = view.find(&args[2])?;
    Ok(match stored {
        Some(stored) => Reply::bulk(encoding(view, &stored)?),
        None => Reply::Null,
    })
}

/// Returns `reply` if the key exists, and null otherwise.
fn constant(view: &View, key: &[u8], reply: Reply) -> Outcome {
    Ok(view.find(key)?.map_or(Reply::Null, |_| reply))
}

fn reference_count(view: &View, args: &[Bytes]) -> Outcome {
    constant(view, &args[2], Reply::Integer(1))
}

fn idle_time(view: &View, args: &[Bytes]) -> Outcome {
    constant(view, &args[2], Reply::Integer(0))
}

fn frequency(view: &View, args: &[Bytes]) -> Outcome {
    // Only the master has the counters, but a script must get the same reply on every node.
    if view.maxmemory()?.policy.order() == Some(EvictionOrder::Lfu) {
        let text = "ERR An LFU maxmemory policy is selected, but this server does not report the \
                    access frequency of a key.";
        return constant(view, &args[2], Reply::error(text));
    }
    let error = Reply::error(
        "ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note \
         that when switching between policies at runtime LRU and LFU data will take some time to \
         adjust.",
    );
    constant(view, &args[2], error)
}

/// Returns the encoding that Redis would choose for a value with its default settings.
pub fn encoding(view: &View, stored: &Stored) -> Result<&'static str, ReadError> {
    let kind = stored.header.kind;
    if kind == Type::Stream {
        return Ok("stream");
    }
    if kind == Type::Json || stored.header.is_paged {
        return Ok("raw");
    }
    if kind == Type::String {
        let value = stored.content();
        return Ok(match () {
            () if integer(&value).is_some() => "int",
            () if value.len() <= EMBEDDED_BYTES_MAX => "embstr",
            () => "raw",
        });
    }
    let elements = view.elements(stored)?;
    if kind == Type::List {
        return Ok(if elements.bytes() <= LIST_BYTES_MAX { "listpack" } else { "quicklist" });
    }
    let (mut short, mut numbers) = (true, kind == Type::Set);
    if elements.count() <= LISTPACK_ELEMENTS_MAX && elements.has_stale_entries() {
        // Scan the sorted set in score order. Its index by member name still has entries for
        // deleted members, so a page of that index might contain no live member.
        elements.search_scored(0, false, &mut |member, _| {
            short = member.len() <= LISTPACK_ELEMENT_BYTES_MAX;
            Ok(short)
        })?;
    } else if elements.count() <= LISTPACK_ELEMENTS_MAX {
        elements.page(0, LISTPACK_ELEMENTS_MAX, &mut |found| {
            short &= found.name.len().max(found.value.len()) <= LISTPACK_ELEMENT_BYTES_MAX;
            numbers &= integer(&found.name).is_some();
            Ok(short || numbers)
        })?;
    }
    let listpack_max =
        if kind == Type::Hash { LISTPACK_ELEMENTS_MAX } else { LISTPACK_ELEMENTS_MAX / 4 };
    Ok(match kind {
        _ if numbers && elements.count() <= LISTPACK_ELEMENTS_MAX => "intset",
        _ if short && elements.count() <= listpack_max => match elements.has_deadlines() {
            true => "listpackex",
            false => "listpack",
        },
        Type::SortedSet => "skiplist",
        _ => "hashtable",
    })
}

/// Runs MEMORY USAGE, which returns the size of a key and its value in bytes. The result is the
/// same on every node, so scripts may call it.
pub fn memory_usage(view: &View, args: &[Bytes]) -> Outcome {
    let (key, options) = (&args[2], &args[3..]);
    match options {
        [] => (),
        [option, samples] if is(option, "SAMPLES") && integer_argument(samples)? >= 0 => (),
        _ => return Err(SYNTAX.into()),
    }
    let Some(stored) = view.find(key)? else { return Ok(Reply::Null) };
    let bytes = (key.len() + HEADER_BYTES) as u64 + stored.bytes()?;
    Ok(Reply::Integer(bytes as i64))
}

fn help(view: &View, _: &[Bytes]) -> Outcome {
    Ok(help_reply(if view.rules().has_current_texts { HELP } else { v1_texts::OBJECT_HELP }))
}
