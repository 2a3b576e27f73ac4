//! SORT: the elements of a list, set or sorted set in another order, or what other keys hold for them.

use std::cmp::Ordering;
use std::ops::Range;

use bytes::Bytes;
use resp::Reply;

use crate::command::collection::source_view;
use crate::command::double;
use crate::command::outcome::{Failure, Outcome};
use crate::command::parse::{SYNTAX, WRONG_TYPE, integer_argument, is};
use crate::command::spec::access::{OVERWRITE, READ};
use crate::command::spec::{
    Begin, Behaviour, Category, Cost, Flag, Group, KeySpec, More, Spec, read_kind, write_kind,
};
use crate::keyspace::{Elements, Keyspace, ReadError, Type, View};

const DERIVED: KeySpec = KeySpec { begin: Begin::Derived, ..KeySpec::at(0, READ) };
const DESTINATION: KeySpec = KeySpec {
    begin: Begin::Option {
        word: "STORE",
        start: 2,
        others: &[("BY", 1), ("GET", 1), ("LIMIT", 2)],
    },
    ..KeySpec::at(0, OVERWRITE)
};

/// The rows of this file.
pub static COMMANDS: &[Spec] = &[
    Spec {
        name: "sort",
        kind: write_kind!(with_store, sort_and_store),
        cost: Cost::ARGUMENTS,
        keys: &[KeySpec::at(1, READ), DERIVED, DESTINATION],
        flags: &[Flag::DenyOom],
        since: "1.0.0",
        syntax: "key [BY by-pattern:pattern] [LIMIT offset count] [GET get-pattern:pattern ...] [ASC | DESC] [ALPHA] [STORE destination:key]",
        summary: "Answers the elements of a list, set or sorted set in order, or puts them into a list.",
        more: More {
            other_row: Some(reading),
            behaviours: &[Behaviour::IsNewInGroup],
            ..SORT_RO.more
        },
        ..SORT_RO
    },
    SORT_RO,
];

const SORT_RO: Spec = Spec {
    name: "sort_ro",
    arity: -2,
    kind: read_kind!(sort_ro),
    cost: Cost::MANY,
    keys: &[KeySpec::at(1, READ), DERIVED],
    flags: &[],
    group: Group::Generic,
    since: "7.0.0",
    syntax: "key [BY by-pattern:pattern] [LIMIT offset count] [GET get-pattern:pattern ...] [ASC | DESC] [ALPHA]",
    summary: "Answers the elements of a list, set or sorted set in order.",
    complexity: "O(N + M log M), N: the elements, M: those answered",
    more: More {
        categories: &[Category::Set, Category::SortedSet, Category::List, Category::Dangerous],
        behaviours: &[Behaviour::IsNewInGroup],
        ..More::NONE
    },
};

/// SORT without STORE.
static SORT_READING: Spec = Spec { name: "sort", kind: read_kind!(sort), ..SORT_RO };

fn reading(args: &[Bytes]) -> Option<&'static Spec> {
    let stores = Call::parse(args, true).is_ok_and(|call| call.destination.is_some());
    (!stores).then_some(&SORT_READING)
}

struct Call<'a> {
    key: &'a Bytes,
    /// What elements are ordered by; `None`: by themselves.
    by: Option<Pattern<'a>>,
    /// BY a pattern that is the same for all: they keep the order that they have.
    keeps_order: bool,
    /// What is answered of each; nothing: the element.
    gets: Vec<Pattern<'a>>,
    /// LIMIT
    offset: i64,
    /// Negative: all.
    count: i64,
    descending: bool,
    /// ALPHA: by bytes instead of by number.
    by_bytes: bool,
    /// STORE
    destination: Option<&'a Bytes>,
}

impl<'a> Call<'a> {
    fn parse(args: &'a [Bytes], may_store: bool) -> Result<Call<'a>, Reply> {
        let mut call = Call {
            key: &args[1],
            by: None,
            keeps_order: false,
            gets: Vec::new(),
            offset: 0,
            count: -1,
            descending: false,
            by_bytes: false,
            destination: None,
        };
        let mut options = args[2..].iter();
        while let Some(option) = options.next() {
            match () {
                () if is(option, "ASC") => call.descending = false,
                () if is(option, "DESC") => call.descending = true,
                () if is(option, "ALPHA") => call.by_bytes = true,
                () if is(option, "LIMIT") => {
                    let (Some(offset), Some(count)) = (options.next(), options.next()) else {
                        return Err(SYNTAX);
                    };
                    (call.offset, call.count) =
                        (integer_argument(offset)?, integer_argument(count)?);
                }
                () if is(option, "STORE") && may_store => {
                    call.destination = Some(options.next().ok_or(SYNTAX)?);
                }
                () if is(option, "BY") => {
                    let pattern = Pattern::parse(options.next().ok_or(SYNTAX)?);
                    call.keeps_order |= !matches!(pattern, Pattern::Key { .. });
                    call.by = Some(pattern);
                }
                () if is(option, "GET") => {
                    call.gets.push(Pattern::parse(options.next().ok_or(SYNTAX)?));
                }
                () => return Err(SYNTAX),
            }
        }
        Ok(call)
    }

    /// Places among so many elements.
    fn range(&self, count: usize) -> Range<usize> {
        let start = usize::try_from(self.offset).unwrap_or(0).min(count);
        let wanted = usize::try_from(self.count).unwrap_or(count);
        start..start.saturating_add(wanted).min(count)
    }
}

/// Where to look something up for an element.
enum Pattern<'a> {
    /// `#`: the element itself.
    Element,
    /// Without an asterisk: nowhere.
    Constant,
    /// A key's name is the element between these two.
    Key {
        before: &'a [u8],
        behind: &'a [u8],
        /// Of a hash; `None`: the key holds a string.
        field: Option<&'a [u8]>,
    },
}

impl<'a> Pattern<'a> {
    fn parse(pattern: &'a [u8]) -> Pattern<'a> {
        const ARROW: &[u8] = b"->";
        if pattern == b"#" {
            return Pattern::Element;
        }
        let Some(asterisk) = pattern.iter().position(|byte| *byte == b'*') else {
            return Pattern::Constant;
        };
        let (before, rest) = (&pattern[..asterisk], &pattern[asterisk + 1..]);
        let arrow = rest.windows(ARROW.len()).position(|bytes| bytes == ARROW);
        // An arrow at the end belongs to the name.
        match arrow.filter(|arrow| arrow + ARROW.len() < rest.len()) {
            Some(arrow) => {
                let field = Some(&rest[arrow + ARROW.len()..]);
                Pattern::Key { before, behind: &rest[..arrow], field }
            }
            None => Pattern::Key { before, behind: rest, field: None },
        }
    }

    fn look_up(&self, view: &View, element: &Bytes) -> Result<Option<Bytes>, ReadError> {
        let Pattern::Key { before, behind, field } = self else {
            return Ok(matches!(self, Pattern::Element).then(|| element.clone()));
        };
        let Some(stored) = view.find(&[before, &element[..], behind].concat())? else {
            return Ok(None);
        };
        match (stored.header.kind, field) {
            (Type::String, None) => Ok(Some(stored.content())),
            (Type::Hash, Some(field)) => view.elements(&stored)?.get(field),
            _ => Ok(None),
        }
    }
}

/// What an element is ordered by.
enum Weight {
    Number(f64),
    /// `None`: the key to order by is not there. Such elements come first.
    Bytes(Option<Bytes>),
}

impl Weight {
    fn of(call: &Call, view: &View, element: &Bytes) -> Result<Weight, Failure> {
        let text = match &call.by {
            None => Some(element.clone()),
            Some(pattern) => pattern.look_up(view, element)?,
        };
        if call.by_bytes {
            return Ok(Weight::Bytes(text));
        }
        // An empty string and a key that is not there count as 0.
        let text = text.filter(|text| !text.is_empty());
        let number = text.map_or(Some(0.0), |text| double::parse(text.trim_ascii_start()));
        Ok(Weight::Number(number.ok_or_else(|| {
            Reply::error("ERR One or more scores can't be converted into double")
        })?))
    }
}

/// Elements with equal numbers are ordered by their bytes; those with equal bytes stay as they are.
fn compare((one, weight): &(Bytes, Weight), (other, other_weight): &(Bytes, Weight)) -> Ordering {
    match (weight, other_weight) {
        (Weight::Number(number), Weight::Number(other_number)) => {
            let order = number.partial_cmp(other_number).unwrap_or(Ordering::Equal);
            order.then_with(|| one.cmp(other))
        }
        (Weight::Bytes(bytes), Weight::Bytes(other_bytes)) => bytes.cmp(other_bytes),
        _ => Ordering::Equal,
    }
}

/// The elements that are wanted, in order.
fn sorted(view: &View, call: &mut Call) -> Result<Vec<Bytes>, Failure> {
    let Some(stored) = view.find(call.key)? else { return Ok(Vec::new()) };
    let kind = stored.header.kind;
    if !matches!(kind, Type::List | Type::Set | Type::SortedSet) {
        return Err(WRONG_TYPE.into());
    }
    let elements = view.elements(&stored)?;
    let range = call.range(elements.count() as usize);
    if call.keeps_order && kind == Type::Set && (call.destination.is_some() || view.is_for_script())
    {
        // A set has no order that could be kept.
        (call.keeps_order, call.by_bytes, call.by) = (false, true, None);
    }
    if call.keeps_order {
        return Ok(taken(view, &elements, range, call.descending && kind != Type::Set)?);
    }
    let mut weighed = Vec::new();
    for element in taken(view, &elements, 0..elements.count() as usize, false)? {
        let weight = Weight::of(call, view, &element)?;
        if let Weight::Bytes(Some(bytes)) = &weight {
            view.answer(bytes.len())?;
        }
        weighed.push((element, weight));
    }
    weighed.sort_by(|one, other| match call.descending {
        true => compare(other, one),
        false => compare(one, other),
    });
    Ok(weighed.drain(range).map(|(element, _)| element).collect())
}

/// Elements by their places, which count from the end if `reverse`.
fn taken(
    view: &View,
    elements: &Elements,
    range: Range<usize>,
    reverse: bool,
) -> Result<Vec<Bytes>, ReadError> {
    let mut taken = Vec::new();
    if range.is_empty() {
        return Ok(taken);
    }
    let mut take = |element: Bytes| {
        view.answer(element.len())?;
        taken.push(element);
        Ok(taken.len() < range.len())
    };
    match elements.kind() {
        Type::SortedSet => {
            elements.scan_scored(range.start as u64, reverse, &mut |member, _| take(member))?;
        }
        _ => elements.scan(range.start as u64, reverse, &mut |found| take(found.name))?,
    }
    Ok(taken)
}

/// What is answered or stored: for each element itself, or what GET says.
fn results(view: &View, mut call: Call) -> Result<Vec<Option<Bytes>>, Failure> {
    let elements = sorted(view, &mut call)?;
    if call.gets.is_empty() {
        return Ok(elements.into_iter().map(Some).collect());
    }
    let mut results = Vec::new();
    for element in &elements {
        for pattern in &call.gets {
            let found = pattern.look_up(view, element)?;
            view.answer(found.as_ref().map_or(0, Bytes::len))?;
            results.push(found);
        }
    }
    Ok(results)
}

fn answer(view: &View, args: &[Bytes], may_store: bool) -> Outcome {
    let results = results(view, Call::parse(args, may_store)?)?;
    Ok(Reply::Array(results.into_iter().map(|it| it.map_or(Reply::Null, Reply::Bulk)).collect()))
}

fn sort(view: &View, args: &[Bytes]) -> Outcome {
    answer(view, args, true)
}

fn sort_ro(view: &View, args: &[Bytes]) -> Outcome {
    answer(view, args, false)
}

fn with_store(args: &[Bytes]) -> Result<(Call<'_>, &Bytes), Reply> {
    let call = Call::parse(args, true)?;
    let destination = call.destination.ok_or(SYNTAX)?;
    Ok((call, destination))
}

fn sort_and_store(keyspace: &mut Keyspace, (call, destination): (Call, &Bytes)) -> Outcome {
    let results = results(&source_view(keyspace), call)?;
    let mut list = keyspace.replacement(destination, Type::List)?;
    // What is not there becomes an empty element.
    let results: Vec<Bytes> = results.into_iter().map(Option::unwrap_or_default).collect();
    list.load_list(&results)?;
    list.finish_as("sortstore")?;
    Ok(Reply::Integer(results.len() as i64))
}
