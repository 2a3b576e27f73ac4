//! What a search for a string pattern costs.
//!
//! Lua's matcher backtracks without counting instructions, and recurses without a bound: a short pattern can take years,
//! a long one all of the stack. So each search is first walked through here, step by step on the script's account.
//! Results and errors are then Lua's own.

use std::ops::Range;

use mlua::{Error, Lua, LuaString, Value};

use super::arguments::error;
use super::meter::{INSTRUCTIONS_AT_ONCE, Meter};
use super::numbers::to_i64;

/// Repetitions and captures that are open to backtracking at once.
const DEPTH_MAX: usize = 500;
/// Without these `string.find` takes a pattern as plain text.
const SPECIALS: &[u8] = b"^$*+?.([%-";

/// Text, pattern, first position and most matches as the script gave them; and `find`, `plain` or `gmatch` for what
/// reads a pattern in a way of its own.
type Given = (Value, Value, Value, Value, Option<LuaString>);

pub fn pay_for_search(lua: &Lua, meter: &Meter, given: Given) -> mlua::Result<()> {
    let (text, pattern, from, count, way) = given;
    // Lua will refuse what is neither string nor number.
    let (Some(text), Some(pattern)) = (lua.coerce_string(text)?, lua.coerce_string(pattern)?)
    else {
        return Ok(());
    };
    let (text, whole) = (text.as_bytes(), pattern.as_bytes());
    let is = |name: &str| way.as_ref().is_some_and(|way| *way == name);
    let from = match lua.coerce_number(from)?.map_or(1, to_i64) {
        back @ ..0 => text.len().saturating_sub(back.unsigned_abs() as usize),
        position => text.len().min((position as usize).saturating_sub(1)),
    };
    let count = lua.coerce_number(count)?.map_or(i32::MAX, |count| to_i64(count) as i32);
    // For Lua it ends at the first zero.
    let pattern = whole.split(|byte| *byte == 0).next().unwrap_or_default();
    let is_plain = is("plain") || is("find") && !pattern.iter().any(|it| SPECIALS.contains(it));
    let mut search = Search { text: &text, meter, unpaid: 0, captures: Vec::new() };
    let walked = match pattern.strip_prefix(b"^") {
        _ if is_plain => search.plain(&whole, from),
        Some(anchored) if !is("gmatch") => search.match_at(anchored, from, 0).map(drop),
        _ => search.repeat(pattern, from, count),
    };
    match walked {
        Ok(()) | Err(Halt::Malformed) => meter.spend(search.unpaid as u64),
        Err(Halt::TooDeep) => Err(error(lua, "pattern too complex")),
        Err(Halt::Stopped(error)) => Err(*error),
    }
}

/// Why a search does not come to its end.
enum Halt {
    /// Lua will raise an error at this step.
    Malformed,
    TooDeep,
    Stopped(Box<Error>),
}

/// Where a match ends, if there is one.
type Matched = Result<Option<usize>, Halt>;

enum Capture {
    Open(usize),
    Closed(Range<usize>),
    Position,
}

struct Search<'a> {
    text: &'a [u8],
    meter: &'a Meter,
    /// Steps that the meter has not heard of.
    unpaid: usize,
    captures: Vec<Capture>,
}

impl Search<'_> {
    fn pay(&mut self, steps: usize) -> Result<(), Halt> {
        self.unpaid += steps;
        if self.unpaid < INSTRUCTIONS_AT_ONCE as usize {
            return Ok(());
        }
        let paid = self.meter.spend(std::mem::take(&mut self.unpaid) as u64);
        paid.map_err(|error| Halt::Stopped(Box::new(error)))
    }

    fn literal(&mut self, wanted: &[u8], at: usize) -> Matched {
        let same = self.text[at..].iter().zip(wanted).take_while(|(a, b)| a == b).count();
        self.pay(1 + same)?;
        Ok((same == wanted.len()).then_some(at + same))
    }

    fn plain(&mut self, wanted: &[u8], mut at: usize) -> Result<(), Halt> {
        while at + wanted.len() <= self.text.len() && self.literal(wanted, at)?.is_none() {
            at += 1;
        }
        Ok(())
    }

    /// Up to `count` matches, one behind the other.
    fn repeat(&mut self, pattern: &[u8], mut at: usize, mut count: i32) -> Result<(), Halt> {
        while count > 0 && at <= self.text.len() {
            let end = self.match_at(pattern, at, 0)?;
            count -= i32::from(end.is_some());
            at = end.unwrap_or(0).max(at + 1);
        }
        Ok(())
    }

    fn match_at(&mut self, mut pattern: &[u8], mut at: usize, depth: usize) -> Matched {
        if depth > DEPTH_MAX {
            return Err(Halt::TooDeep);
        }
        loop {
            self.pay(1)?;
            let (end, rest) = match pattern {
                [] => return Ok(Some(at)),
                [b'$'] => return Ok((at == self.text.len()).then_some(at)),
                [b'(', b')', rest @ ..] => return self.open(Capture::Position, rest, at, depth),
                [b'(', rest @ ..] => return self.open(Capture::Open(at), rest, at, depth),
                [b')', rest @ ..] => return self.close(rest, at, depth),
                [b'%', b'b', open, close, rest @ ..] => (self.balanced(*open, *close, at)?, rest),
                [b'%', b'f', b'[', ..] => {
                    let (set, rest) = self.split_class(&pattern[2..])?;
                    let has = |at: usize| class_has(set, self.text.get(at).copied().unwrap_or(0));
                    ((has(at) && !has(at.wrapping_sub(1))).then_some(at), rest)
                }
                [b'%', b'b' | b'f' | b'0', ..] => return Err(Halt::Malformed),
                [b'%', digit @ b'1'..=b'9', rest @ ..] => {
                    match self.captures.get(usize::from(digit - b'1')) {
                        Some(Capture::Closed(range)) => {
                            (self.literal(&self.text[range.clone()], at)?, rest)
                        }
                        Some(Capture::Position) => (None, rest),
                        _ => return Err(Halt::Malformed),
                    }
                }
                _ => match self.split_class(pattern)? {
                    (class, [how @ (b'?' | b'*' | b'+' | b'-'), rest @ ..]) => {
                        return self.repetition(class, *how, rest, at, depth);
                    }
                    (class, rest) => (self.is_at(class, at)?.then_some(at + 1), rest),
                },
            };
            let Some(end) = end else { return Ok(None) };
            (at, pattern) = (end, rest);
        }
    }

    /// The first item of a pattern, which stands for one byte, and the rest.
    fn split_class<'p>(&mut self, pattern: &'p [u8]) -> Result<(&'p [u8], &'p [u8]), Halt> {
        let width = |at: usize| {
            pattern.get(at).map(|byte| 1 + usize::from(*byte == b'%')).ok_or(Halt::Malformed)
        };
        let mut length = width(0)?;
        if pattern[0] == b'[' {
            length += usize::from(pattern.get(1) == Some(&b'^'));
            // The first member may be the closing bracket.
            length += width(length)?;
            while pattern.get(length) != Some(&b']') {
                length += width(length)?;
            }
            length += 1;
        }
        self.pay(length / 4)?;
        pattern.split_at_checked(length).ok_or(Halt::Malformed)
    }

    fn is_at(&mut self, class: &[u8], at: usize) -> Result<bool, Halt> {
        self.pay(1 + class.len() / 4)?;
        Ok(self.text.get(at).is_some_and(|byte| class_has(class, *byte)))
    }

    fn repetition(
        &mut self,
        class: &[u8],
        how: u8,
        rest: &[u8],
        at: usize,
        depth: usize,
    ) -> Matched {
        let mut end = at;
        if how == b'-' {
            loop {
                let matched = self.match_at(rest, end, depth + 1)?;
                if matched.is_some() || !self.is_at(class, end)? {
                    return Ok(matched);
                }
                end += 1;
            }
        }
        while (how != b'?' || end == at) && self.is_at(class, end)? {
            end += 1;
        }
        for end in (at + usize::from(how == b'+')..=end).rev() {
            if let Some(matched) = self.match_at(rest, end, depth + 1)? {
                return Ok(Some(matched));
            }
        }
        Ok(None)
    }

    fn open(&mut self, capture: Capture, rest: &[u8], at: usize, depth: usize) -> Matched {
        self.captures.push(capture);
        let matched = self.match_at(rest, at, depth + 1);
        self.captures.pop();
        matched
    }

    fn close(&mut self, rest: &[u8], at: usize, depth: usize) -> Matched {
        let innermost = self.captures.iter().enumerate().rev().find_map(|(index, it)| match it {
            Capture::Open(begin) => Some((index, *begin)),
            _ => None,
        });
        let (index, begin) = innermost.ok_or(Halt::Malformed)?;
        self.captures[index] = Capture::Closed(begin..at);
        let matched = self.match_at(rest, at, depth + 1);
        self.captures[index] = Capture::Open(begin);
        matched
    }

    fn balanced(&mut self, open: u8, close: u8, at: usize) -> Matched {
        let Some(inner) = self.text[at..].strip_prefix(&[open]) else { return Ok(None) };
        let mut unclosed = 1;
        let length = inner.iter().position(|byte| {
            unclosed += if *byte == close { -1 } else { i64::from(*byte == open) };
            unclosed == 0
        });
        self.pay(length.unwrap_or(inner.len()))?;
        Ok(length.map(|length| at + length + 2))
    }
}

fn class_has(class: &[u8], byte: u8) -> bool {
    match class {
        [b'.'] => true,
        [b'%', letter] => escape_has(*letter, byte),
        [b'[', b'^', members @ ..] => !set_has(members, byte),
        [b'[', members @ ..] => set_has(members, byte),
        _ => class == [byte],
    }
}

/// `members` end with the closing bracket.
fn set_has(mut members: &[u8], byte: u8) -> bool {
    loop {
        let (has, length) = match members {
            [] | [_] => return false,
            [b'%', letter, ..] => (escape_has(*letter, byte), 2),
            [low, b'-', high, _, ..] => ((*low..=*high).contains(&byte), 3),
            [member, ..] => (*member == byte, 1),
        };
        if has {
            return true;
        }
        members = &members[length..];
    }
}

fn escape_has(letter: u8, byte: u8) -> bool {
    let has = match letter.to_ascii_lowercase() {
        b'a' => byte.is_ascii_alphabetic(),
        b'c' => byte.is_ascii_control(),
        b'd' => byte.is_ascii_digit(),
        b'l' => byte.is_ascii_lowercase(),
        b'p' => byte.is_ascii_punctuation(),
        b's' => matches!(byte, b'\t'..=b'\r' | b' '),
        b'u' => byte.is_ascii_uppercase(),
        b'w' => byte.is_ascii_alphanumeric(),
        b'x' => byte.is_ascii_hexdigit(),
        b'z' => byte == 0,
        _ => return letter == byte,
    };
    has == letter.is_ascii_lowercase()
}

/// Otherwise Lua could go where nothing was paid for.
#[test]
fn the_walk_ends_where_luas_match_does() {
    let lua = Lua::new();
    let meter = Meter::new(&lua).unwrap();
    meter.begin(&lua, u64::MAX, None);
    let find = "local fine, _, last = pcall(string.find, ...) return fine, last";
    let find = lua.load(find).into_function().unwrap();
    let items: Vec<&str> =
        "a b . %a %S %d [ab] [^a] [a-c] [ ] ^ % ( ) () (.) (a*) %1 %b() %f[a] * + - ? $"
            .split(' ')
            .collect();
    let mut random = fastrand::Rng::with_seed(0);
    for _ in 0..50_000 {
        let pattern: String =
            (0..random.u8(..6)).map(|_| items[random.usize(..items.len())]).collect();
        let text: String =
            (0..random.u8(..7)).map(|_| char::from(b"aaab1 ()]-"[random.usize(..10)])).collect();
        let (fine, end): (bool, Option<usize>) =
            find.call((&*text, format!("^{pattern}"))).unwrap();
        let mut search =
            Search { text: text.as_bytes(), meter: &meter, unpaid: 0, captures: Vec::new() };
        let walked = search.match_at(pattern.as_bytes(), 0, 0).ok();
        assert!(!fine || walked == Some(end), "{pattern:?} in {text:?}: {walked:?}, not {end:?}");
    }
}
