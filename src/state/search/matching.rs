//! Tests one document against a filter. This defines the result of a query, and an index only
//! narrows down the documents to test.

use std::ops::RangeBounds;

use bytes::Bytes;

use super::text::words_of;
use super::{
    Document, Field, FieldKind, Filter, Language, Pattern, Point, Schema, Values, Vector, tags,
};

/// The work of visiting a node of a filter, or a short value.
const VISIT_WORK: usize = 16;
/// The work of splitting one byte of text.
const TEXT_WORK: usize = 4;
/// The work of parsing a point and measuring its distance.
const POINT_WORK: usize = 256;

/// What a [`Matcher`] needs from the store.
pub trait Probe {
    /// The error for an exceeded limit or a failed read.
    type Error;

    /// Charges work. Its unit takes a nanosecond or two.
    fn spend(&self, work: usize) -> Result<(), Self::Error>;

    /// Returns the least distance between `vector` and the document's vectors, if it has any.
    fn distance(&self, field: usize, vector: &Vector) -> Result<Option<f64>, Self::Error>;
}

/// A document that is tested against filters.
pub struct Matcher<'m, P> {
    /// The definition of the index.
    pub schema: &'m Schema,
    /// The document's values.
    pub document: &'m Document,
    /// The meter, and the document's vectors.
    pub probe: P,
}

/// Like [`Iterator::any`], for a test that can fail.
fn any<T, E>(
    items: impl IntoIterator<Item = T>,
    mut test: impl FnMut(T) -> Result<bool, E>,
) -> Result<bool, E> {
    for item in items {
        if test(item)? {
            return Ok(true);
        }
    }
    Ok(false)
}

impl<P: Probe> Matcher<'_, P> {
    /// Returns whether the filter holds for the document.
    pub fn matches(&self, filter: &Filter) -> Result<bool, P::Error> {
        self.probe.spend(VISIT_WORK)?;
        match filter {
            Filter::All => Ok(true),
            Filter::None => Ok(false),
            Filter::And(parts) => Ok(!any(parts, |part| self.matches(part).map(|holds| !holds))?),
            Filter::Or(parts) => any(parts, |part| self.matches(part)),
            Filter::Not(part) => Ok(!self.matches(part)?),
            Filter::Tag { field, pattern } => self.any_string(*field, |field, text| {
                let is_tag = matches!(field.kind, FieldKind::Tag { .. });
                Ok(is_tag && any(tags(field, text), |tag| self.test(pattern, &tag, None))?)
            }),
            Filter::Numeric { field, range } => match self.indexed(*field) {
                Some((_, Values::Numbers(numbers))) => {
                    self.probe.spend(numbers.len())?;
                    Ok(numbers.iter().any(|number| range.contains(number)))
                }
                _ => Ok(false),
            },
            Filter::Word { fields, pattern } => self.any_text(fields, |field, text, stemming| {
                any(words_of(field, text), |word| {
                    Ok(self.test(pattern, &word, stemming)? && !self.schema.is_stop_word(&word))
                })
            }),
            Filter::Phrase { fields, words, slop, in_order } => {
                self.any_text(fields, |field, text, stemming| {
                    self.has_phrase((field, text, stemming), words, *slop, *in_order)
                })
            }
            Filter::Missing { field } => Ok(
                matches!(self.indexed(*field), Some((it, Values::Missing)) if it.indexes_missing),
            ),
            Filter::VectorRange { field, vector, radius } => Ok(self.indexed(*field).is_some()
                && self.probe.distance(*field, vector)?.is_some_and(|it| it <= *radius)),
            Filter::GeoRadius { field, centre, radius_m } => {
                self.any_string(*field, |field, text| {
                    self.probe.spend(POINT_WORK)?;
                    let point = Point::parse(text).filter(|_| field.kind == FieldKind::Geo);
                    Ok(point.is_some_and(|point| centre.distance_m(point) <= *radius_m))
                })
            }
        }
    }

    fn indexed(&self, number: usize) -> Option<(&Field, &Values)> {
        let field = self.schema.fields.get(number).filter(|field| field.is_indexed)?;
        Some((field, self.document.values(number)))
    }

    fn any_string(
        &self,
        number: usize,
        test: impl Fn(&Field, &Bytes) -> Result<bool, P::Error>,
    ) -> Result<bool, P::Error> {
        self.probe.spend(VISIT_WORK)?;
        let Some((field, Values::Strings(texts))) = self.indexed(number) else { return Ok(false) };
        any(texts, |text| {
            self.probe.spend(VISIT_WORK + TEXT_WORK * text.len())?;
            test(field, text)
        })
    }

    /// `test` also receives the language of a field that is stemmed.
    fn any_text(
        &self,
        fields: &[usize],
        test: impl Fn(&Field, &Bytes, Option<Language>) -> Result<bool, P::Error>,
    ) -> Result<bool, P::Error> {
        any(fields, |number| {
            self.any_string(*number, |field, text| match field.kind {
                FieldKind::Text { is_stemmed, .. } => {
                    test(field, text, is_stemmed.then_some(self.schema.language))
                }
                _ => Ok(false),
            })
        })
    }

    fn test(
        &self,
        pattern: &Pattern,
        term: &[u8],
        stemming: Option<Language>,
    ) -> Result<bool, P::Error> {
        self.probe.spend(VISIT_WORK + pattern.work(term))?;
        Ok(pattern.matches(term, stemming))
    }

    fn has_phrase(
        &self,
        (field, text, stemming): (&Field, &Bytes, Option<Language>),
        patterns: &[Pattern],
        slop: u32,
        in_order: bool,
    ) -> Result<bool, P::Error> {
        self.probe.spend(patterns.len())?;
        // In order, this is the latest position at which the patterns up to each one begin to match.
        // Otherwise it is the latest position of each pattern.
        let mut latest: Vec<Option<usize>> = vec![None; patterns.len()];
        let words = words_of(field, text).filter(|word| !self.schema.is_stop_word(word));
        any(words.enumerate(), |(position, word)| {
            // The reverse order keeps one word from matching two successive patterns.
            for (at, pattern) in patterns.iter().enumerate().rev() {
                if self.test(pattern, &word, stemming)? {
                    latest[at] = if in_order && at > 0 { latest[at - 1] } else { Some(position) };
                }
            }
            let first = if in_order { latest.last() } else { latest.iter().min() };
            let span_max = patterns.len().saturating_add(slop as usize);
            Ok(first.copied().flatten().is_some_and(|first| position - first < span_max))
        })
    }
}
