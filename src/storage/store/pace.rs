//! Lets the server pause and stop a long read. A read inside a log entry has no pace, because its
//! result must not depend on time.

use std::fmt::Debug;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;

use super::portion::{Part, VisitPortion};
use super::rows::{Rows, StoreError};

/// Decides when a long read goes on. Its methods may block, so the caller must hold no lock.
pub trait Pace: Debug {
    /// Called before the read takes `steps` more. Returns false if it must stop.
    fn may_spend(&self, steps: u64) -> bool;

    /// Called before the read takes so much memory that `bytes_left` of its quota remain. Returns
    /// false if it must stop.
    fn may_hold(&self, bytes_left: u64) -> bool;

    /// Makes the read stop once `timeout` has passed from now on.
    fn begin_timeout(&self, timeout: Duration);

    /// Lets the read go on without a timeout. Returns whether the timeout has stopped it.
    fn end_timeout(&self) -> bool;
}

/// Rows whose readers follow a pace.
pub struct PacedRows<'a>(pub &'a dyn Rows, pub Rc<dyn Pace>);

impl Rows for PacedRows<'_> {
    fn get(&self, row: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.0.get(row)
    }

    fn peek_prefix(
        &self,
        row: &[u8],
        look: &mut dyn FnMut(&[u8], usize),
    ) -> Result<(), StoreError> {
        self.0.peek_prefix(row, look)
    }

    fn scan_part(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        part: Part,
        visit: &mut VisitPortion,
    ) -> Result<(), StoreError> {
        self.0.scan_part(first, end, reverse, part, visit)
    }

    fn index(&self) -> Option<u64> {
        self.0.index()
    }

    fn pace(&self) -> Option<&Rc<dyn Pace>> {
        Some(&self.1)
    }

    fn scan(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], &Bytes) -> bool,
    ) -> Result<(), StoreError> {
        self.0.scan(first, end, reverse, visit)
    }
}
