//! The thread that drains layers to the engine, as the [`Governor`] says.

mod governor;

use std::cell::RefCell;
use std::sync::atomic::Ordering;
use std::thread;
use std::time::{Duration, Instant};

use self::governor::{Backlog, Governor, Order};
use super::disk_watch::DiskPlace;
use super::report::timed;
use super::shared::{Common, REST, REST_MAX};
use crate::paxos::Index;
use crate::store::{DrainLimits, DrainProgress, StoreError};
use crate::transaction_log::Reader;

pub(super) use governor::{memory_urgency, update_delay};

/// Within a step draining goes on only while the disk has this much room, in bytes.
const ROOM_MIN_BYTES: u64 = 1 << 20;
/// How long to wait before what found no room on the disk is tried again.
const RETRY: Duration = Duration::from_secs(1);

/// Goes on until the node stops.
pub(super) fn run(log: &Reader, head_every_bytes: u64, place: &DiskPlace, common: &Common) {
    let now = Instant::now();
    let governor = RefCell::new(Governor::new(common.store.applied(), head_every_bytes, now));
    let mut drain = Drain { log, place, common, governor, sync_at: now, lacks_room: false };
    while !common.stopping.load(Ordering::SeqCst) {
        if let Err(error) = drain.step() {
            return (common.fatal)(&error);
        }
    }
}

struct Drain<'a> {
    log: &'a Reader,
    place: &'a DiskPlace,
    common: &'a Common,
    governor: RefCell<Governor>,
    /// The engine is not synced before then.
    sync_at: Instant,
    lacks_room: bool,
}

fn failed(error: StoreError) -> String {
    format!("the store failed: {error}")
}

impl Drain<'_> {
    fn backlog(&self) -> Result<Backlog, String> {
        let store = &self.common.store;
        let drained = store.drained();
        Ok(Backlog {
            applied: store.applied(),
            drained,
            log_bytes: self.log.bytes_since(Index(drained + 1)),
            room_bytes: self.place.room_to_drain()?,
            frozen_layers: store.frozen_layers(),
            layers: store.undrained(),
        })
    }

    fn step(&mut self) -> Result<(), String> {
        let store = &self.common.store;
        let backlog = self.backlog()?;
        let order = self.governor.get_mut().look(&backlog, Instant::now());
        if order == Order::Freeze {
            store.freeze_for_drain();
        }
        self.sync()?;
        let began = Instant::now();
        let has_room = backlog.room_bytes >= store.drain_step_bytes() as u64;
        let progress = match has_room {
            true => self.drain(order != Order::Wait, backlog.room_bytes)?,
            false => DrainProgress::NoRoom,
        };
        let lacked_room =
            std::mem::replace(&mut self.lacks_room, progress == DrainProgress::NoRoom);
        if self.lacks_room && !lacked_room && backlog.frozen_layers > 0 {
            tracing::warn!(backlog.room_bytes, "no room to drain: rows stay in memory");
        }
        match progress {
            // While the engine takes a batch it answers no read: the applier's scans need the time between.
            DrainProgress::Worked | DrainProgress::Tidied => {
                let worked = began.elapsed();
                let is_urgent = self.rest(worked).is_zero();
                store.note_step(if is_urgent { 0 } else { worked.as_micros() as u64 });
            }
            // It was short, or has rested within.
            DrainProgress::Drained(_) => {}
            DrainProgress::NoRoom if has_room => thread::sleep(RETRY),
            DrainProgress::NoRoom => thread::sleep(REST),
            DrainProgress::Idle => {
                let is_scarce = self.common.disk_watch.is_scarce();
                if self.governor.get_mut().tidies(is_scarce, Instant::now()) {
                    store.reclaim_space().map_err(failed)?;
                }
                if order != Order::Wait {
                    // Layers wait for a view, perhaps long; who scans should not have to wait for their order.
                    store.put_frozen_in_order();
                }
                thread::sleep(REST);
            }
        }
        Ok(())
    }

    /// Does one piece of the store's work, which is more than draining: see [`crate::store::Store::drain_step`].
    fn drain(&self, drains: bool, room_bytes: u64) -> Result<DrainProgress, String> {
        // No layer ends at 0; what is begun goes on.
        let log_durable =
            || if drains { self.common.log_durable.load(Ordering::SeqCst) } else { 0 };
        let limits = DrainLimits {
            log_durable: &log_durable,
            bytes_max: usize::try_from(room_bytes).unwrap_or(usize::MAX),
            pause: &|worked| {
                self.rest(worked);
            },
        };
        self.common.store.drain_step_within(&limits).map_err(failed)
    }

    /// Syncs what the engine has got, so that the log can let go of it.
    fn sync(&mut self) -> Result<(), String> {
        let store = &self.common.store;
        if store.drained() > store.synced() && Instant::now() >= self.sync_at {
            timed("the store's sync", || store.sync()).map_err(failed)?;
            self.common.saving.collapse_again();
            self.sync_at = Instant::now() + RETRY;
        }
        Ok(())
    }

    /// Rests after work as long as the governor says, and until the disk has room for more. Returns the former.
    fn rest(&self, worked: Duration) -> Duration {
        let store = &self.common.store;
        // Of an error the next step hears.
        let rest = self.backlog().map_or(Duration::ZERO, |backlog| {
            self.governor.borrow_mut().rest(worked, &backlog, Instant::now())
        });
        let goes_on = || self.common.stopping.load(Ordering::SeqCst) || store.drain_is_awaited();
        if !rest.is_zero() && !goes_on() {
            thread::sleep(rest.min(REST_MAX));
        }
        let lacks_room = || self.place.room_to_drain().is_ok_and(|room| room < ROOM_MIN_BYTES);
        if lacks_room() && !goes_on() {
            tracing::warn!("no room to drain: the rest of a layer stays in memory");
        }
        while lacks_room() && !goes_on() {
            thread::sleep(REST);
        }
        rest
    }
}
