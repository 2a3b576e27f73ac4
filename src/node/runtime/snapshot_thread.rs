//! The snapshot thread: writes snapshots at a pace that leaves the disk to client writes.

use std::sync::atomic::Ordering;
use std::thread;
use std::time::{Duration, Instant};

use super::flush::memory_urgency;
use super::shared::{Common, REST_MAX, ReadJob};
use crate::node::environment::Input;
use crate::node::snapshot::HeadFileError;
use crate::store::StoreError;

/// A head is written in pieces of this size, with a rest after each: at least so long,
const HEAD_PIECE_BYTES: u64 = 1 << 20;

const HEAD_REST: Duration = Duration::from_millis(1);

/// and so many times as long as the piece took while updates come. Less as layers fill memory, since
/// none is drained before the head is written.
const HEAD_RESTS_AMID_UPDATES: f64 = 4.0;

pub(super) fn run(common: &Common) {
    let mut waiting = Vec::new();
    while common.frozen.take(&mut waiting) {
        // Only the newest matters; the older ones would keep layers from draining.
        let Some(frozen) = waiting.drain(..).next_back() else { continue };
        let mut next_rest_bytes = HEAD_PIECE_BYTES;
        let (mut began, mut applied) = (Instant::now(), common.store.applied());
        let written = common.heads.write(&frozen, |done_bytes| {
            if done_bytes >= next_rest_bytes {
                next_rest_bytes = done_bytes + HEAD_PIECE_BYTES;
                let before = std::mem::replace(&mut applied, common.store.applied());
                let rests = if applied > before { HEAD_RESTS_AMID_UPDATES } else { 0.0 };
                let urgency = memory_urgency(&common.store.undrained());
                let rest = began.elapsed().mul_f64(rests * (1.0 - urgency));
                thread::sleep(rest.clamp(HEAD_REST, REST_MAX));
                began = Instant::now();
            }
            if common.stopping.load(Ordering::SeqCst) {
                return Err(HeadFileError::Stopped);
            }
            match common.disk_watch.is_too_full_for_heads() {
                true => Err(HeadFileError::NoRoom),
                false => Ok(()),
            }
        });
        let index = frozen.position.index;
        drop(frozen);
        match written {
            Ok(head) => {
                tracing::info!(
                    index = %head.name.index, bytes = head.size.file_bytes,
                    hash = head.name.short_hash(), "wrote a head"
                );
                common.read_jobs.push(ReadJob::HeadWritten(head.name, head.size));
            }
            // A head from another node took the place of the state that this one was of.
            Err(HeadFileError::Store(StoreError::Replaced)) => {
                common.inbox.push(Input::HeadFailed(index));
            }
            Err(HeadFileError::Stopped) => {}
            // Nothing relies on it yet. A leader asks for another one after a while.
            Err(error) if error.is_full_disk() => {
                tracing::warn!(%error, "no room for a head; the log stays as long as it is");
                common.inbox.push(Input::HeadFailed(index));
            }
            Err(error) => return (common.fatal)(&format!("a head cannot be written: {error}")),
        }
    }
}
