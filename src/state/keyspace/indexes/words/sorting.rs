//! Returns the matches of a query with words in the order of their keys.
//!
//! A *pass* evaluates the whole query, and keeps the lowest keys that have not been returned yet, as far
//! as they fit into its memory. Nearly every query needs only one pass.

use super::walk::NumberWalk;
use crate::keyspace::ReadError;
use crate::keyspace::indexes::Evaluation;
use crate::keyspace::indexes::candidate::Candidate;
use crate::keyspace::indexes::documents::KEY_OVERHEAD_BYTES;

/// The memory of the first pass if the caller wants only the first matches, and the most of any other.
const PASS_BYTES_MIN: u64 = 256 << 10;
const PASS_BYTES_MAX: u64 = 256 << 20;
/// The work of comparing two keys. Its unit takes a nanosecond or two.
const COMPARISON_WORK: usize = 16;

pub(in crate::keyspace::indexes) struct SortedWalk {
    /// The walk of the first pass, until that begins.
    pub first_pass: Option<NumberWalk>,
    wants_all: bool,
    /// The keys and scores of the latest pass that have not been returned, in descending order.
    waiting: Vec<(Vec<u8>, f64)>,
    /// The lowest key that the latest pass has left out.
    cutoff: Option<Vec<u8>>,
    /// The number of all matches, once a pass has counted them.
    pub total: usize,
}

impl SortedWalk {
    pub fn new(walk: NumberWalk, wants_all: bool) -> SortedWalk {
        SortedWalk {
            first_pass: Some(walk),
            wants_all,
            waiting: Vec::new(),
            cutoff: None,
            total: 0,
        }
    }

    /// Moves `candidate` to the next match, and returns its score.
    pub fn advance(
        &mut self,
        evaluation: &Evaluation,
        candidate: &mut Candidate,
    ) -> Result<Option<f64>, ReadError> {
        if let Some(walk) = self.first_pass.take() {
            self.pass(evaluation, walk, &[])?;
        } else if let Some(first) = self.cutoff.take_if(|_| self.waiting.is_empty()) {
            self.pass(evaluation, NumberWalk::new(evaluation, u64::MAX)?, &first)?;
        }
        let Some((key, score)) = self.waiting.pop() else { return Ok(None) };
        candidate.move_to(&key);
        if !evaluation.has_records || evaluation.is_exception(&key) {
            // No record has the document's current values.
            candidate.found = evaluation.documents.of_key(key.into())?;
        }
        Ok(Some(score))
    }

    /// Collects the matches from the key `first` on.
    fn pass(
        &mut self,
        evaluation: &Evaluation,
        mut walk: NumberWalk,
        first: &[u8],
    ) -> Result<(), ReadError> {
        let (documents, meter) = (&evaluation.documents, evaluation.documents.view.meter());
        meter.try_expect(walk.steps())?;
        let share =
            if std::mem::replace(&mut self.wants_all, true) { meter.left().bytes / 4 } else { 0 };
        let bytes_max = share.clamp(PASS_BYTES_MIN, PASS_BYTES_MAX) as usize;
        let SortedWalk { waiting, cutoff, .. } = self;
        let (candidate, mut bytes, mut total) = (&mut Candidate::default(), 0, 0);
        while let Some(score) = walk.advance(evaluation, candidate)? {
            walk.load_key(evaluation, candidate)?;
            total += 1;
            let (key, old_bytes) = (&candidate.key, bytes);
            if **key < *first || cutoff.as_ref().is_some_and(|cutoff| key > cutoff) {
                continue;
            }
            waiting.push((key.clone(), score));
            bytes += KEY_OVERHEAD_BYTES + key.len();
            if let (true, middle @ 1..) = (bytes > bytes_max, waiting.len() / 2) {
                waiting.select_nth_unstable_by(middle, |one, other| one.0.cmp(&other.0));
                *cutoff = waiting.drain(middle..).next().map(|(key, _)| key);
                bytes = waiting.iter().map(|(key, _)| KEY_OVERHEAD_BYTES + key.len()).sum();
            }
            documents
                .spend((COMPARISON_WORK + key.len() / 32) * (waiting.len() + 1).ilog2() as usize)?;
            documents.hold(old_bytes, bytes)?;
        }
        waiting.sort_unstable_by(|one, other| other.0.cmp(&one.0));
        self.total = total;
        Ok(())
    }
}
