//! The quota that limits the work and the reply size of reads on one view.
//!
//! The caller of a read chooses the quota, and may repeat the read with a larger one. The
//! [`Budget`](crate::keyspace::Budget) of a logged command or transaction is different: its limits
//! are fixed, and exceeding one rolls the command or transaction back on every node.

use crate::store::StoreError;

/// The work and reply bytes that reads on a view may still use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReadQuota {
    /// The remaining work. A step is one row read and takes about a microsecond. Processing a long
    /// value or pattern, or a large table, counts as several steps.
    pub steps: u64,
    /// The approximate memory that replies may take.
    pub reply_bytes: u64,
}

impl ReadQuota {
    /// A quota without limits.
    pub const UNLIMITED: ReadQuota = ReadQuota { steps: u64::MAX, reply_bytes: u64::MAX };
}

/// The part of a [`ReadQuota`] that a read exceeded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exceeded {
    /// The read needs too much work.
    Steps,
    /// The reply is too large.
    ReplyBytes,
}

impl Exceeded {
    /// Returns which of two exceeded limits to report. `Steps` takes precedence, because a retry
    /// with a larger work quota may succeed.
    pub fn and(self, other: Option<Exceeded>) -> Exceeded {
        match (self, other) {
            (Exceeded::ReplyBytes, Some(other)) => other,
            (what, _) => what,
        }
    }
}

/// The reason why a read failed.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// The store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The read exceeded its quota.
    #[error("the read exceeded its quota: {0:?}")]
    Exceeded(Exceeded),
}

impl ReadError {
    /// Converts the error of a read that ran while a log entry was being applied. Such a read can
    /// exceed its quota only because the command has hit its resource limits.
    pub fn into_store_error(self) -> StoreError {
        match self {
            ReadError::Store(error) => error,
            ReadError::Exceeded(_) => StoreError::OverBudget,
        }
    }
}

/// This many bytes of a value count as one step, the unit of work in quotas and budgets.
pub(in crate::keyspace) const STEP_BYTES: usize = 8 << 10;

/// Returns the work charged for reading a row with this value: one step, plus one for each
/// `STEP_BYTES` of the value.
pub(in crate::keyspace) fn steps_of(value: &[u8]) -> u64 {
    1 + (value.len() / STEP_BYTES) as u64
}
