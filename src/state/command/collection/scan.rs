//! HSCAN, SSCAN and ZSCAN, which return a page of elements and the cursor of the next page.
//!
//! Elements are ordered by the hash of their name (`keyspace::tree`), and a cursor is a position in
//! that order. It is therefore valid on every node and after any change. An element that exists
//! throughout the scan is returned exactly once, and every scan terminates. A collection that fits
//! in its key's row is returned as one page.

use bytes::Bytes;
use resp::Reply;

use super::elements;
use crate::command::glob;
use crate::command::outcome::{Failure, Outcome};
use crate::command::parse::{SYNTAX, integer_argument, is};
use crate::keyspace::tree::Found;
use crate::keyspace::{Metering, Type, View};

/// Runs HSCAN, SSCAN or ZSCAN. `put` appends an element to the reply; its second argument is false
/// if the client asked for NOVALUES.
pub fn page(
    view: &View,
    args: &[Bytes],
    kind: Type,
    put: &dyn Fn(Found, bool, &mut Vec<Reply>),
) -> Outcome {
    let cursor = std::str::from_utf8(&args[2]).ok().and_then(|text| text.parse::<u64>().ok());
    let cursor = cursor.ok_or_else(|| Reply::error("ERR invalid cursor"))?;
    // As in Redis, the options are not validated if the key does not exist.
    let Some(elements) = elements(view, &args[1], kind)? else {
        return Ok(Reply::Array(vec![Reply::bulk("0"), Reply::Array(Vec::new())]));
    };
    let options = Options::parse(&args[3..], kind)?;
    let mut found = Vec::new();
    let next = elements.page(cursor, options.count, &mut |element| {
        let name = &element.name;
        let steps = options.pattern.map_or(0, |pattern| glob::steps(pattern, name));
        view.spend_on_elements(steps)?;
        if options.pattern.is_none_or(|pattern| glob::matches(pattern, name)) {
            put(view.keep(element)?, options.values, &mut found);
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
