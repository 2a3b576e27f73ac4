//! Finds the documents that match a filter.
//!
//! Most documents are tested by their records. A record cannot be used for an oversized document,
//! or for a hash with an expired field. Those *exceptions* are read from their keys, as all documents
//! are while the index is being filled.

use std::cell::Cell;

use bytes::Bytes;

use super::candidates::Keys;
use super::layout::Counts;
use super::record::Record;
use super::{Index, damaged};
use crate::json::{self, Budget, PathCredit};
use crate::keyspace::limits::meter::steps_of;
use crate::keyspace::row_keys::{PREFIX_BYTES, TAG_FIELD_DEADLINE, index_row};
use crate::keyspace::{KeyRange, Limit, Metering, ReadError, Type, View, after_prefix, next_key};
use crate::search::{Document, Failure, Filter, Matcher, Probe, Values, Vector, Vectors};

/// The work of one step, in the unit of [`Probe::spend`].
const STEP_WORK: usize = 2048;
/// A scan loads this many rows, or this many bytes of them, before it tests them. No scan is open
/// while a visitor runs, because the store does not allow every scan inside another one.
const PAGE_ROWS: usize = 256;
const PAGE_BYTES: usize = 1 << 20;
/// So many candidates are always looked up one by one. Above a quarter of a large index, a scan of
/// all records is faster.
const CANDIDATES_MIN: usize = 1024;

/// A document that matches a filter.
#[derive(Clone, Debug)]
pub struct Match {
    /// The key.
    pub key: Bytes,
    /// The values of the index's fields.
    pub document: Document,
}

/// A callback that receives a match, and returns whether to continue.
pub(super) type Visit<'f> = dyn FnMut(Match) -> Result<bool, ReadError> + 'f;

/// One evaluation of a filter.
pub(super) struct Evaluation<'v, 'a> {
    view: &'v View<'a>,
    index: &'v Index,
    filter: &'v Filter,
    pub counts: Counts,
    /// The exceptions in byte order, or `None` if all documents must be read from their keys.
    pub exceptions: Option<Vec<Bytes>>,
    /// The work that has not been charged yet.
    work: Cell<usize>,
    path_credit: Cell<PathCredit>,
}

/// Gives a [`Matcher`] access to the meter and to the vectors of one document.
struct Access<'e, 'v, 'a>(&'e Evaluation<'v, 'a>, &'e Match);

impl Probe for Access<'_, '_, '_> {
    type Error = ReadError;

    #[inline]
    fn spend(&self, work: usize) -> Result<(), ReadError> {
        let work = self.0.work.get().saturating_add(work);
        self.0.work.set(work % STEP_WORK);
        if work < STEP_WORK { Ok(()) } else { self.0.view.spend((work / STEP_WORK) as u64) }
    }

    fn distance(&self, field: usize, vector: &Vector) -> Result<Option<f64>, ReadError> {
        self.0.view.distance(self.0.index, self.1, field, vector)
    }
}

/// Charges a view for the work on a JSON document, and keeps the reason of a refusal.
struct Account<'v, 'a>(&'v View<'a>, Cell<Option<ReadError>>);

impl json::Meter for Account<'_, '_> {
    fn spend(&self, steps: u64) -> bool {
        self.0.spend(steps).map_err(|error| self.1.set(Some(error))).is_ok()
    }

    fn has_room(&self, bytes: u64) -> bool {
        self.0.meter().try_reserve(bytes).map_err(|error| self.1.set(Some(error))).is_ok()
    }
}

impl<'v, 'a> Evaluation<'v, 'a> {
    pub fn new(
        view: &'v View<'a>,
        index: &'v Index,
        filter: &'v Filter,
    ) -> Result<Self, ReadError> {
        view.spend(1)?;
        let counts = Counts::read(view.rows, index.space)?;
        let is_usable = !index.is_filling && counts.long_keys == 0;
        let exceptions = if is_usable { exceptions(view, index, counts)? } else { None };
        let (work, path_credit) = Default::default();
        Ok(Evaluation { view, index, filter, counts, exceptions, work, path_credit })
    }

    /// Visits the matches in the order of their keys. If `candidates` are given, they must include
    /// all matches other than exceptions.
    pub fn run(&self, candidates: Option<Vec<Bytes>>, visit: &mut Visit) -> Result<(), ReadError> {
        let Some(exceptions) = &self.exceptions else { return self.scan_keys(visit) };
        let Some(mut keys) = candidates else { return self.scan_records(visit) };
        if !exceptions.is_empty() {
            keys.extend_from_slice(exceptions);
            keys.sort();
            keys.dedup();
        }
        for key in keys {
            if !self.test(key, None)?.map_or(Ok(true), &mut *visit)? {
                break;
            }
        }
        Ok(())
    }

    fn scan_records(&self, visit: &mut Visit) -> Result<(), ReadError> {
        let mut first = self.index.space.record_row(&[]);
        let end = after_prefix(&first).ok_or_else(damaged)?;
        loop {
            let (mut page, mut bytes, mut is_last) = (Vec::new(), 0, true);
            self.view.scan_plain_rows(&first, &end, &mut |row, record| {
                page.push((Bytes::copy_from_slice(&row[PREFIX_BYTES..]), record.clone()));
                bytes += row.len() + record.len();
                is_last = page.len() < PAGE_ROWS && bytes < PAGE_BYTES;
                Ok(is_last)
            })?;
            if let Some((key, _)) = page.last() {
                first = next_key(&self.index.space.record_row(key));
            }
            for (key, record) in page {
                if !self.test(key, Some(record))?.map_or(Ok(true), &mut *visit)? {
                    return Ok(());
                }
            }
            if is_last {
                return Ok(());
            }
        }
    }

    fn scan_keys(&self, visit: &mut Visit) -> Result<(), ReadError> {
        for prefix in &self.index.prefixes {
            let (mut range, mut is_last) = (KeyRange::of_prefix(prefix), false);
            while !is_last {
                let (mut page, mut bytes) = (Vec::new(), 0);
                is_last = true;
                self.view.spend(1)?;
                self.view.search(&range, false, &mut |key, header, _| {
                    if header.kind == self.index.kind() {
                        page.push(Bytes::copy_from_slice(key));
                        bytes += key.len();
                    }
                    is_last = page.len() < PAGE_ROWS && bytes < PAGE_BYTES;
                    is_last
                })?;
                if let Some(key) = page.last() {
                    range = range.after(key);
                }
                for key in page {
                    if !self.test_key(key)?.map_or(Ok(true), &mut *visit)? {
                        return Ok(());
                    }
                }
            }
        }
        Ok(())
    }

    pub fn is_exception(&self, key: &[u8]) -> bool {
        self.exceptions
            .as_ref()
            .is_none_or(|all| all.binary_search_by(|it| it[..].cmp(key)).is_ok())
    }

    /// Returns the document at `key` if it matches. Its record is read unless it is given.
    pub fn test(&self, key: Bytes, record: Option<Bytes>) -> Result<Option<Match>, ReadError> {
        if self.is_exception(&key) {
            return self.test_key(key);
        }
        let record = match record {
            Some(record) => record,
            None => self.view.rows.get(&self.index.space.record_row(&key))?.ok_or_else(damaged)?,
        };
        self.view.spend(1 + (record.len() / STEP_WORK) as u64)?;
        let Record::Indexed(document) = Record::decode(record)? else { return Ok(None) };
        let Some(found) = self.filtered(Match { key, document })? else { return Ok(None) };
        let is_visible = !self.view.may_hide_keys() || self.view.look_up(&found.key)?.is_some();
        Ok(is_visible.then_some(found))
    }

    /// Like [`Evaluation::test`], but takes the values from the key.
    fn test_key(&self, key: Bytes) -> Result<Option<Match>, ReadError> {
        let Evaluation { view, index, .. } = *self;
        let stored = view.look_up(&key)?.filter(|stored| stored.header.kind == index.kind());
        let Some(stored) = stored else { return Ok(None) };
        view.spend(1 + index.schema.fields.len() as u64 / 4)?;
        let account = Account(view, Cell::new(None));
        let budget = &mut Budget::new(&account);
        budget.paths = self.path_credit.get();
        budget.paths.next_document();
        let document = if index.kind() == Type::Json {
            Document::of_json(&index.schema, &index.paths, &stored.content(), budget)
        } else {
            let hash = view.elements(&stored)?;
            Document::of_hash(&index.schema, budget, |name| view.briefly(|| hash.get(name)))?
        };
        self.path_credit.set(budget.paths);
        match document {
            Ok(document) => self.filtered(Match { key, document }),
            Err(Failure::Invalid(_)) => Ok(None),
            Err(Failure::Exceeded) => {
                Err(account.1.take().unwrap_or_else(|| view.meter().refuse(Limit::Steps)))
            }
        }
    }

    fn filtered(&self, found: Match) -> Result<Option<Match>, ReadError> {
        let (schema, probe) = (&self.index.schema, Access(self, &found));
        let matches = Matcher { schema, document: &found.document, probe }.matches(self.filter)?;
        Ok(matches.then_some(found))
    }
}

/// Returns the keys whose records cannot be used, or `None` if they take too much memory.
fn exceptions(view: &View, index: &Index, counts: Counts) -> Result<Option<Vec<Bytes>>, ReadError> {
    let (mut keys, database) = (Keys::new(usize::MAX), view.database);
    if counts.oversized > 0 {
        let first = index.space.oversized_row(&[]);
        let end = after_prefix(&first).ok_or_else(damaged)?;
        view.scan_plain_rows(&first, &end, &mut |row, _| Ok(keys.push(&row[PREFIX_BYTES..])))?;
    }
    let has_expiring_fields = index.kind() == Type::Hash && database.expiring_hashes > 0;
    if has_expiring_fields && view.may_have_expired(database.earliest_ms) {
        let row_at = |time_ms| index_row(database.space, TAG_FIELD_DEADLINE, time_ms, &[]);
        let (first, end) = (row_at(database.earliest_ms), row_at(view.now_ms().saturating_add(1)));
        view.scan_plain_rows(&first, &end, &mut |row, _| {
            let key = row.get(first.len()..).ok_or_else(damaged)?;
            Ok(!index.covers(key) || keys.push(key))
        })?;
    }
    Ok(keys.fits().then(|| keys.into_sorted()))
}

impl View<'_> {
    /// Visits the documents that match a filter in the order of their keys, until `visit` returns
    /// false. Nothing is charged for the memory of a match.
    pub fn matches(
        &self,
        index: &Index,
        filter: &Filter,
        visit: &mut dyn FnMut(&Match) -> Result<bool, ReadError>,
    ) -> Result<(), ReadError> {
        let evaluation = Evaluation::new(self, index, filter)?;
        let documents = evaluation.counts.documents;
        let limit = CANDIDATES_MIN.max((documents / 4) as usize);
        let candidates = match evaluation.exceptions {
            Some(_) => self.candidates(index, filter, documents, limit)?,
            None => None,
        };
        evaluation.run(candidates, &mut |found| visit(&found))
    }

    /// Returns the least distance between `vector` and a document's vectors in a field, if it has any.
    pub fn distance(
        &self,
        index: &Index,
        found: &Match,
        field: usize,
        vector: &Vector,
    ) -> Result<Option<f64>, ReadError> {
        let definition = index.schema.fields.get(field).and_then(|field| field.vector());
        let (Some(definition), Values::Vectors(loaded)) =
            (definition, found.document.values(field))
        else {
            return Ok(None);
        };
        let stored = match loaded {
            Some(stored) => stored.clone(),
            None => {
                self.rows.get(&index.space.vector_row(field, &found.key))?.ok_or_else(damaged)?
            }
        };
        self.spend(steps_of(&stored))?;
        let vectors = Vectors::decode(definition, &stored);
        Ok(Some(vectors.distance(vectors.positions(), vector)))
    }
}
