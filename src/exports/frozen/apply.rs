//! The released ways to apply a log entry.

use std::sync::Arc;

use arakoon_state::command::apply::{self, ApplyError, Effects, Mode, Observer, Options, Replies};
use arakoon_state::command::users::UserTable;
use arakoon_state::store::RowsMut;
use bytes::Bytes;

/// Applies `batch`, the payload of the log entry at `index`. The caller commits the rows on
/// success, and must discard them on an error.
pub fn apply_batch(
    index: u64,
    batch: &Bytes,
    rows: &mut dyn RowsMut,
    replies: Replies,
) -> Result<Effects, ApplyError> {
    let mode = Mode::read(&*rows, replies)?;
    apply_batch_as(index, batch, rows, mode)
}

/// Works like [`apply_batch`], with a [`Mode`] that the caller provides.
pub fn apply_batch_as(
    index: u64,
    batch: &Bytes,
    rows: &mut dyn RowsMut,
    mode: Mode,
) -> Result<Effects, ApplyError> {
    apply::apply_batch(index, batch, rows, mode, Options::default())
}

/// Works like [`apply_batch_as`], and reports to `observer`. `users` must be the users in `rows`.
pub fn apply_batch_observed(
    index: u64,
    batch: &Bytes,
    rows: &mut dyn RowsMut,
    mode: Mode,
    users: &Arc<UserTable>,
    observer: Observer,
) -> Result<Effects, ApplyError> {
    let options = Options { users: Some(users), observer: Some(observer), ..Options::default() };
    apply::apply_batch(index, batch, rows, mode, options)
}
