//! What a node does beside its updates, each on a thread of its own: writing heads, preparing log
//! segments and watching the disk. Draining is in `drain/`.

use std::sync::atomic::Ordering;
use std::thread;
use std::time::{Duration, Instant};

use super::disk_watch::{DiskPlace, Room};
use super::shared::{Common, REST};
use crate::node::environment::Input;
use crate::transaction_log::{LogError, SegmentPreparer};

/// Segments are prepared ahead once nothing was appended for so long.
const CALM: Duration = Duration::from_millis(300);

pub(super) fn run(preparer: &SegmentPreparer, place: &DiskPlace, common: &Common) {
    let (mut appended, mut since, mut is_scarce) = (0, Instant::now(), true);
    let mut was_log_full = false;
    while !common.stopping.load(Ordering::SeqCst) {
        if std::mem::replace(&mut appended, preparer.appended()) != appended {
            since = Instant::now();
        }
        let calm = !is_scarce && since.elapsed() >= CALM;
        let mut worked = false;
        let mut lacks_segment = false;
        match preparer.prepare_step(calm) {
            Ok(more) => worked = more,
            // Appending goes on in the segment in use.
            Err(LogError::Full { .. }) => lacks_segment = true,
            Err(error) => return (common.fatal)(&format!("the transaction log failed: {error}")),
        }
        let free_bytes = match place.free_bytes() {
            Ok(free_bytes) => free_bytes,
            Err(error) => return (common.fatal)(&error),
        };
        let reserve_bytes = place.reserve_bytes;
        let undrained_bytes = common.store.undrained().changes_bytes as u64;
        let room = Room { free_bytes, reserve_bytes, undrained_bytes, lacks_segment };
        is_scarce = room.is_scarce();
        if is_scarce && let Err(error) = preparer.remove_spares() {
            return (common.fatal)(&format!("the transaction log failed: {error}"));
        }
        if let Some(full) = common.disk_watch.look(room) {
            let text = match full {
                true => "the disk is nearly full: refuses updates as master",
                false => "the disk has room again: updates are taken",
            };
            tracing::warn!(free_bytes, reserve_bytes, undrained_bytes, lacks_segment, "{text}");
            common.inbox.push(Input::DiskNearlyFull(full));
        }
        let is_log_full = lacks_segment && preparer.is_nearly_used();
        if std::mem::replace(&mut was_log_full, is_log_full) != is_log_full {
            common.inbox.push(Input::LogFull(is_log_full));
        }
        if worked {
            continue;
        }
        thread::sleep(REST);
    }
}
