//! Reads the last rows of a span with forward reads alone.
//!
//! Bisection is about ten times slower than sled's `next_back`, so it serves only where [`super::traps`] cannot.

use bytes::Bytes;

use crate::store::change::Change;
use crate::store::engine::span::Span;
use crate::store::rows::StoreError;

/// The search ends once this few rows are left, even if the caller wants fewer.
const ROWS_MIN: usize = 16;
/// A long common prefix takes eight probes for each byte, so reading on may be quicker.
const PROBES_MAX: usize = 64;

/// Some rows of a span in its order, and whether it may have more.
pub type Found = Result<(Vec<Change>, bool), StoreError>;

/// Returns about `rows_max` of the last rows of `span`, in descending order. `forward` reads ascending spans.
pub fn read(span: &Span, rows_max: usize, forward: &dyn Fn(&Span, usize) -> Found) -> Found {
    // `span` has no row beyond `rest`.
    let mut rest = Span { reverse: false, ..span.clone() };
    while rest.ends_above(&rest.first) {
        let (mut rows, has_more) = forward(&rest, rows_max.max(ROWS_MIN))?;
        let Some((last, _)) = rows.last() else {
            // Either the span is empty, or a writer has removed the row that the search had reached.
            rest.end = Some(std::mem::replace(&mut rest.first, span.first.clone()));
            continue;
        };
        let after = Span { first: [&last[..], &[0]].concat().into(), ..rest.clone() };
        let next = match has_more && after.ends_above(&after.first) {
            true => forward(&after, 1)?.0.pop(),
            false => None,
        };
        let Some((next, _)) = next else {
            rows.reverse();
            return Ok((rows, rest.first != span.first));
        };
        rest.first = next;
        bisect(&mut rest, forward)?;
    }
    Ok((Vec::new(), false))
}

/// Cuts off the empty upper halves of `rest`, and then its lower half. It begins at a row, before and after.
fn bisect(rest: &mut Span, forward: &dyn Fn(&Span, usize) -> Found) -> Result<(), StoreError> {
    for _ in 0..PROBES_MAX {
        let upper = Span { first: middle(&rest.first, rest.end.as_deref()), ..rest.clone() };
        if upper.first <= rest.first {
            break;
        }
        match forward(&upper, 1)?.0.pop() {
            Some((row, _)) => {
                rest.first = row;
                break;
            }
            None => rest.end = Some(upper.first),
        }
    }
    Ok(())
}

/// Returns the mean of two rows, taken as fractions in base 256. No `high` stands for 1.
fn middle(low: &[u8], high: Option<&[u8]>) -> Bytes {
    let digit = |row: &[u8], at: usize| u16::from(row.get(at).copied().unwrap_or(0));
    let (mut digits, mut carry) = (vec![0; low.len().max(high.map_or(0, <[u8]>::len)) + 1], 0);
    for (at, place) in digits.iter_mut().enumerate().rev() {
        let sum = digit(low, at) + high.map_or(0, |it| digit(it, at)) + carry;
        (*place, carry) = (sum as u8, sum >> 8);
    }
    carry += u16::from(high.is_none());
    for place in &mut digits {
        let value = carry << 8 | u16::from(*place);
        (*place, carry) = ((value >> 1) as u8, value & 1);
    }
    // With trailing zeros, the result could lie above an equal `high`.
    digits.truncate(digits.iter().rposition(|it| *it != 0).map_or(0, |at| at + 1));
    digits.into()
}
