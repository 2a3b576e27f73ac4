//! Walking over the keys, in the order of their bytes.
//!
//! A key that is there during the whole scan comes exactly once, and every scan ends, whatever its reader
//! writes meanwhile. Both rest on one rule: **a scan is of the keys that were there when it began.** The row
//! of a key says since when the key has been there, also once it was overwritten ([`Header::born`]); one that
//! came into being after the scan began, as by RENAME, is stepped over. So a reader that gives each key a name
//! further on meets none twice. A page looks at a bounded number of rows and may be empty. Rows from before
//! the cluster was upgraded do not say that; a scan that began then still ends behind the last key that was
//! there.
//!
//! Scans of the elements of a collection have to keep the same rule. Where elements are in the order of a
//! hash of their names, the rule may rest on that order instead: of the names that a reader makes up, ever
//! fewer lie ahead, and a scan whose reader renames everything ends after fewer than two rounds.
//!
//! SCAN's place in the keyspace is a key and what was there at the beginning, its cursor a number: the session
//! keeps which is which (`server::cursors`). The function here takes and answers `Place`s, so that it
//! depends on the arguments and the keyspace alone and may stand in a transaction.
//!
//! [`Header::born`]: crate::keyspace::Header::born

use bytes::{Buf, BufMut, Bytes, BytesMut};
use resp::Reply;

use crate::command::glob;
use crate::command::outcome::{Failure, Outcome};
use crate::command::parse::{SYNTAX, integer_argument, is};
use crate::command::spec::{Behaviour, Category, Cost, Group, More, Spec, Tip, read_kind};
use crate::keyspace::{KeyRange, Version, View, after_prefix, next_key};
use crate::planted::{Bug, plants};

/// The rows of this file.
pub static COMMANDS: &[Spec] = &[
    Spec {
        name: "scan",
        arity: -2,
        kind: read_kind!(scan),
        cost: Cost::MANY,
        keys: &[],
        flags: &[],
        group: Group::Generic,
        since: "2.8.0",
        syntax: "cursor:integer [MATCH pattern] [COUNT count] [TYPE type]",
        summary: "Answers some keys, in order, and a cursor to go on from.",
        complexity: "O(N), N: the keys looked at, at most COUNT",
        more: More {
            behaviours: &[Behaviour::Scans, Behaviour::HasCursor],
            tips: &[Tip::NondeterministicOutput, Tip::RequestSpecial, Tip::ResponseSpecial],
            ..More::NONE
        },
    },
    Spec {
        name: "keys",
        arity: 2,
        kind: read_kind!(keys),
        cost: Cost::MANY,
        keys: &[],
        flags: &[],
        group: Group::Generic,
        since: "1.0.0",
        syntax: "pattern",
        summary: "Answers all keys that match a pattern, in order.",
        complexity: "O(N), N: the keys that begin as the pattern does",
        more: More {
            behaviours: &[Behaviour::Scans],
            categories: &[Category::Keyspace, Category::Dangerous],
            tips: &[Tip::RequestAllShards, Tip::NondeterministicOutputOrder],
            ..More::NONE
        },
    },
];

/// Rows that a SCAN looks at although it is asked for fewer keys: where many were deleted or are
/// expired and their rows are still there, a page may be empty, but the pages do not get many.
const ROWS_MIN: usize = 1000;

/// How far a SCAN has come. Encoded, it takes the cursor's place among the arguments; the beginning of a
/// scan is empty there.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Place {
    /// Goes on behind this key; `None`: at the first one.
    after: Option<Bytes>,
    /// Ends before this one: no key was behind it when the scan began. Empty: with the last key.
    end: Bytes,
    /// Keys that came into being later are no part of the scan; `None`: that is not known.
    since: Option<Version>,
}

/// Longer keys are rounded up to a shorter end, since each cursor keeps it.
const END_BYTES_MAX: usize = 256;

impl Place {
    /// The beginning of a scan; `None`: there is no key.
    fn first(view: &View) -> Result<Option<Place>, Failure> {
        let Some(last) = view.last_key(&KeyRange::all())? else { return Ok(None) };
        let end = match last.split_at_checked(END_BYTES_MAX) {
            Some((beginning, _)) => after_prefix(beginning).unwrap_or_default(),
            None => next_key(&last),
        };
        Ok(Some(Place { after: None, end: end.into(), since: view.latest()? }))
    }

    /// The part of a range that is still to be looked at.
    fn rest_of(&self, range: KeyRange) -> KeyRange {
        let mut rest = match &self.after {
            Some(key) => range.after(key),
            None => range,
        };
        if !self.end.is_empty() && rest.end.as_ref().is_none_or(|end| **end > *self.end) {
            rest.end = Some(self.end.to_vec());
        }
        rest
    }

    /// Index u64 and place u32 of `since`, or zeros; length of `end` u32; `end`; `after`.
    fn encode(&self) -> Bytes {
        let after = self.after.as_deref().unwrap_or_default();
        let mut argument = BytesMut::with_capacity(PLACE_BYTES_MIN + self.end.len() + after.len());
        let since = self.since.unwrap_or(Version::ABSENT);
        argument.put_u64(since.index);
        argument.put_u32(since.place);
        argument.put_u32(self.end.len() as u32);
        argument.put_slice(&self.end);
        argument.put_slice(after);
        argument.freeze()
    }

    fn decode(mut argument: Bytes) -> Option<Place> {
        if argument.len() < PLACE_BYTES_MIN {
            return None;
        }
        let since = Version { index: argument.get_u64(), place: argument.get_u32() };
        let end_bytes = argument.get_u32() as usize;
        let end = (end_bytes <= argument.len()).then(|| argument.split_to(end_bytes))?;
        let since = (since != Version::ABSENT).then_some(since);
        Some(Place { after: Some(argument), end, since })
    }
}

const PLACE_BYTES_MIN: usize = 8 + 4 + 4;

/// What SCAN answers before its place becomes a cursor: `[next, keys]`, where `next` is null at the
/// end and otherwise the encoded [`Place`] it came to.
fn scan(view: &View, args: &[Bytes]) -> Outcome {
    let call = ScanCall::parse(args)?;
    let end = || Reply::Array(vec![Reply::Null, Reply::Array(Vec::new())]);
    let place = match args[1].is_empty() {
        true => Place::first(view)?,
        false => Some(Place::decode(args[1].clone()).ok_or(SYNTAX)?),
    };
    let Some(place) = place else { return Ok(end()) };
    let prefix = call.pattern.map(|pattern| glob::literal_prefix(pattern)).unwrap_or_default();
    let range = place.rest_of(KeyRange::of_prefix(&prefix));
    let mut looked_at = 0;
    let mut found = Vec::new();
    let rows_max = call.count.max(ROWS_MIN);
    let next = view.scan_some(&range, rows_max, &mut |key, header, _| {
        if looked_at == call.count {
            return false;
        }
        if place.since.is_some_and(|since| header.born > since) && !plants(Bug::ScanMeetsNewKeys) {
            return true;
        }
        looked_at += 1;
        if call.kind.is_none_or(|kind| is(kind, header.kind.name()))
            && call.pattern.is_none_or(|pattern| matches(view, pattern, key))
            && view.answer(key.len()).is_ok()
        {
            found.push(Reply::Bulk(Bytes::copy_from_slice(key)));
        }
        view.exceeded().is_none()
    })?;
    let next = next.map(|key| Place { after: Some(key), ..place }.encode());
    Ok(Reply::Array(vec![next.map_or(Reply::Null, Reply::Bulk), Reply::Array(found)]))
}

/// Whether a key matches, at a price: a long pattern can take long.
fn matches(view: &View, pattern: &[u8], key: &[u8]) -> bool {
    view.spend(glob::steps(pattern, key)).is_ok() && glob::matches(pattern, key)
}

struct ScanCall<'a> {
    pattern: Option<&'a Bytes>,
    count: usize,
    kind: Option<&'a Bytes>,
}

impl<'a> ScanCall<'a> {
    fn parse(args: &'a [Bytes]) -> Result<ScanCall<'a>, Reply> {
        let mut call = ScanCall { pattern: None, count: 10, kind: None };
        for option in args[2..].chunks(2) {
            let [name, value] = option else { return Err(SYNTAX) };
            if is(name, "COUNT") {
                let count = integer_argument(value)?;
                if count < 1 {
                    return Err(SYNTAX);
                }
                call.count = usize::try_from(count).unwrap_or(usize::MAX);
            } else if is(name, "MATCH") {
                call.pattern = Some(value);
            } else if is(name, "TYPE") {
                call.kind = Some(value);
            } else {
                return Err(SYNTAX);
            }
        }
        Ok(call)
    }
}

fn keys(view: &View, args: &[Bytes]) -> Outcome {
    let pattern = &args[1];
    let range = KeyRange::of_prefix(&glob::literal_prefix(pattern));
    let mut found = Vec::new();
    view.scan(&range, false, &mut |key, _, _| {
        if matches(view, pattern, key) && view.answer(key.len()).is_ok() {
            found.push(Reply::Bulk(Bytes::copy_from_slice(key)));
        }
        view.exceeded().is_none()
    })?;
    Ok(Reply::Array(found))
}
