//! HSCAN, SSCAN and ZSCAN: a page of elements, and a cursor to go on from.
//!
//! A cursor is a place in the order of the names' hashes (`keyspace::tree`), so it is good on every node and
//! after every change: what is there all the time comes exactly once, and every scan ends. Collections that fit in
//! their key's row are one page.

use bytes::Bytes;
use resp::Reply;

use super::elements;
use crate::command::glob;
use crate::command::outcome::{Failure, Outcome};
use crate::command::parse::{SYNTAX, integer_argument, is};
use crate::keyspace::tree::Found;
use crate::keyspace::{Type, View};

/// Runs one of them. `put` adds what is answered of an element; `values` is false when only names are wanted.
pub fn page(
    view: &View,
    args: &[Bytes],
    kind: Type,
    put: &dyn Fn(Found, bool, &mut Vec<Reply>),
) -> Outcome {
    let cursor = std::str::from_utf8(&args[2]).ok().and_then(|text| text.parse::<u64>().ok());
    let cursor = cursor.ok_or_else(|| Reply::error("ERR invalid cursor"))?;
    // Options of a key that is not there are not looked at, as in Redis.
    let Some(elements) = elements(view, &args[1], kind)? else {
        return Ok(Reply::Array(vec![Reply::bulk("0"), Reply::Array(Vec::new())]));
    };
    let options = Options::parse(&args[3..], kind)?;
    let mut found = Vec::new();
    let next = elements.page(cursor, options.count, &mut |element| {
        let Found { name, value } = &element;
        let steps = options.pattern.map_or(0, |pattern| glob::steps(pattern, name));
        view.spend_from_v2(steps)?;
        if options.pattern.is_none_or(|pattern| glob::matches(pattern, name)) {
            view.answer(name.len() + value.len())?;
            put(element, options.values, &mut found);
        }
        Ok(true)
    })?;
    Ok(Reply::Array(vec![Reply::bulk(next.to_string()), Reply::Array(found)]))
}

struct Options<'a> {
    pattern: Option<&'a Bytes>,
    count: u64,
    values: bool,
}

impl<'a> Options<'a> {
    fn parse(args: &'a [Bytes], kind: Type) -> Result<Options<'a>, Failure> {
        let mut options = Options { pattern: None, count: 10, values: true };
        let mut rest = args.iter();
        while let Some(option) = rest.next() {
            if is(option, "COUNT") {
                let count = integer_argument(rest.next().ok_or(SYNTAX)?)?;
                options.count =
                    u64::try_from(count).ok().filter(|count| *count > 0).ok_or(SYNTAX)?;
            } else if is(option, "MATCH") {
                options.pattern = Some(rest.next().ok_or(SYNTAX)?);
            } else if is(option, "NOVALUES") && kind == Type::Hash {
                options.values = false;
            } else if is(option, "NOVALUES") {
                return Err(Reply::error("ERR NOVALUES option can only be used in HSCAN").into());
            } else {
                return Err(SYNTAX.into());
            }
        }
        Ok(options)
    }
}
