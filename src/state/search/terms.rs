//! The terms under which an index lists a document, and those that a pattern looks for.
//!
//! ```text
//! term:   field u16, `=`, tag or word, 0
//!         field u16, `~`, stem, 0        only if the stem differs from the word
//!         field u16, `#`, number u64     a number or a latitude, in an order-preserving form
//!         field u16, `-`                 the field is missing
//! ```
//!
//! Different values can have the same term: a zero byte becomes 1, and a long value is cut and gets
//! a hash. That is harmless, because a query tests every document that it finds.

use std::ops::Bound::{Excluded, Included, Unbounded};

use xxhash_rust::xxh3::xxh3_64;

use super::text::words_of;
use super::{Document, FieldKind, Pattern, Point, Range, Schema, Values, tags};

/// The number of bytes that a term keeps of a tag or word.
const KEPT_BYTES: usize = 96;

const EXACT: u8 = b'=';
const STEM: u8 = b'~';
const NUMBER: u8 = b'#';
const MISSING: u8 = b'-';

fn start(field: usize, kind: u8) -> [u8; 3] {
    let [high, low] = (field as u16).to_be_bytes();
    [high, low, kind]
}

fn push_prefix(out: &mut Vec<u8>, text: &[u8]) {
    out.extend(text.iter().take(KEPT_BYTES).map(|byte| (*byte).max(1)));
}

fn push_text(out: &mut Vec<u8>, text: &[u8]) {
    push_prefix(out, text);
    if text.len() > KEPT_BYTES {
        push_prefix(out, &xxh3_64(text).to_be_bytes());
    }
    out.push(0);
}

/// Returns an integer that sorts like the number. 0 and -0 are equal.
fn ordered(number: f64) -> u64 {
    let bits = if number == 0.0 { 0 } else { number.to_bits() };
    if bits >> 63 == 0 { bits | 1 << 63 } else { !bits }
}

/// The distinct terms of a document. No term is a prefix of another.
#[derive(Debug, Default)]
pub struct Terms {
    bytes: Vec<u8>,
    /// The start and end of each term in `bytes`, in the order of the terms.
    spans: Vec<(usize, usize)>,
    /// The number of words in all text fields, with repetitions and without stop words.
    pub words: u64,
}

impl Terms {
    /// Returns the terms of those fields of a document whose numbers `is_wanted` accepts.
    pub fn of(schema: &Schema, document: &Document, is_wanted: impl Fn(usize) -> bool) -> Terms {
        let mut terms = Terms { bytes: Vec::with_capacity(256), ..Terms::default() };
        let fields = schema.fields.iter().enumerate();
        for (number, field) in fields.filter(|(number, it)| it.is_indexed && is_wanted(*number)) {
            match (&field.kind, document.values(number)) {
                (_, Values::Missing) if field.indexes_missing => terms.add(number, MISSING, |_| ()),
                (_, Values::Numbers(all)) => {
                    all.iter().for_each(|it| terms.add_number(number, *it))
                }
                (FieldKind::Geo, Values::Strings(texts)) => {
                    let points = texts.iter().filter_map(|text| Point::parse(text));
                    points.for_each(|point| terms.add_number(number, point.latitude));
                }
                (FieldKind::Tag { .. }, Values::Strings(texts)) => {
                    for tag in texts.iter().flat_map(|text| tags(field, text)) {
                        terms.add(number, EXACT, |out| push_text(out, &tag));
                    }
                }
                (FieldKind::Text { is_stemmed, .. }, Values::Strings(texts)) => {
                    let words = texts.iter().flat_map(|text| words_of(field, text));
                    for word in words.filter(|word| !schema.is_stop_word(word)) {
                        terms.words += 1;
                        terms.add(number, EXACT, |out| push_text(out, &word));
                        let stem = is_stemmed.then(|| schema.language.stem(&word));
                        if let Some(stem) = stem.filter(|stem| **stem != *word) {
                            terms.add(number, STEM, |out| push_text(out, &stem));
                        }
                    }
                }
                _ => {}
            }
        }
        let Terms { bytes, spans, .. } = &mut terms;
        spans.sort_unstable_by_key(|(start, end)| &bytes[*start..*end]);
        spans.dedup_by_key(|(start, end)| &bytes[*start..*end]);
        terms
    }

    fn add(&mut self, field: usize, kind: u8, push: impl FnOnce(&mut Vec<u8>)) {
        let first = self.bytes.len();
        self.bytes.extend(start(field, kind));
        push(&mut self.bytes);
        self.spans.push((first, self.bytes.len()));
    }

    fn add_number(&mut self, field: usize, number: f64) {
        self.add(field, NUMBER, |out| out.extend(ordered(number).to_be_bytes()));
    }

    /// Returns the terms in byte order.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &[u8]> {
        self.spans.iter().map(|(start, end)| &self.bytes[*start..*end])
    }

    /// Returns the terms that `other` lacks.
    pub fn without<'t>(&'t self, other: &'t Terms) -> impl Iterator<Item = &'t [u8]> {
        let mut others = other.iter().peekable();
        self.iter().filter(move |term| {
            while others.next_if(|other| other < term).is_some() {}
            others.peek() != Some(term)
        })
    }

    /// Returns what follows the term with which `bytes` start.
    pub fn skip_one(bytes: &[u8]) -> Option<&[u8]> {
        let ([.., kind], rest) = bytes.split_first_chunk::<3>()?;
        match *kind {
            MISSING => Some(rest),
            NUMBER => rest.get(8..),
            _ => rest.get(memchr::memchr(0, rest)? + 1..),
        }
    }
}

/// A range of terms: those that start with `first` or `last`, and all between them.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the type's comment explains the fields")]
pub struct TermRange {
    pub first: Vec<u8>,
    pub last: Vec<u8>,
}

impl TermRange {
    fn starting(field: usize, kind: u8, push: impl FnOnce(&mut Vec<u8>)) -> TermRange {
        let mut first = start(field, kind).to_vec();
        push(&mut first);
        TermRange { last: first.clone(), first }
    }

    /// Returns the term of the documents that lack a field.
    pub fn of_missing(field: usize) -> TermRange {
        TermRange::starting(field, MISSING, |_| ())
    }

    /// Returns the term of a tag or word.
    pub fn of_text(field: usize, text: &[u8]) -> TermRange {
        TermRange::starting(field, EXACT, |out| push_text(out, text))
    }

    /// Returns the terms of a range of numbers or latitudes.
    pub fn of_numbers(field: usize, (low, high): Range) -> TermRange {
        let low = match low {
            Included(number) => ordered(number),
            Excluded(number) => ordered(number).saturating_add(1),
            Unbounded => 0,
        };
        let high = match high {
            Included(number) => ordered(number),
            Excluded(number) => ordered(number).saturating_sub(1),
            Unbounded => u64::MAX,
        };
        let term = |number: u64| [&start(field, NUMBER)[..], &number.to_be_bytes()].concat();
        TermRange { first: term(low), last: term(high) }
    }

    /// Returns the terms of all tags or words that match. Returns `None` if any term may match.
    pub fn of_pattern(field: usize, pattern: &Pattern) -> Option<Vec<TermRange>> {
        let starting = |text| vec![TermRange::starting(field, EXACT, |out| push_prefix(out, text))];
        match pattern {
            Pattern::Exact(text) => Some(vec![TermRange::of_text(field, text)]),
            Pattern::Stemmed { word, stem } => {
                let inflected = TermRange::starting(field, STEM, |out| push_text(out, stem));
                let mut ranges = vec![
                    TermRange::of_text(field, word),
                    TermRange::of_text(field, stem),
                    inflected,
                ];
                ranges.dedup();
                Some(ranges)
            }
            Pattern::Prefix(prefix) => Some(starting(prefix)),
            Pattern::Wildcard(text) => {
                let is_plain = |byte: &&u8| byte.is_ascii() && !b"*?\\".contains(byte);
                let plain = text.iter().take(KEPT_BYTES).take_while(is_plain).count();
                (plain > 0).then(|| starting(&text[..plain]))
            }
            Pattern::Suffix(_) | Pattern::Infix(_) | Pattern::Fuzzy(..) => None,
        }
    }
}
