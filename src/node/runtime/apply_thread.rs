//! The apply thread: the only writer of the store of a running node. A slow store holds up neither
//! heartbeats nor the log.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use super::report::timed;
use super::shared::{Common, StoreJob};
use crate::node::apply::Applier;
use crate::node::environment::{Applied, ApplyJob, Input};
use crate::node::message::HeadName;

/// Does what is there in order, until the mailbox is closed.
pub(super) fn run(mut applier: Applier, common: &Common) {
    let mut jobs = Vec::new();
    while common.store_jobs.take(&mut jobs) {
        for job in jobs.drain(..) {
            let done = match job {
                StoreJob::Apply(job) => apply(&mut applier, job, common),
                StoreJob::Install(name) => install(&mut applier, name, common),
                StoreJob::Freeze(position) => {
                    match applier.freeze(position) {
                        Some(frozen) => common.frozen.replace(frozen),
                        None => common.inbox.push(Input::HeadFailed(position.index)),
                    }
                    Ok(())
                }
            };
            if let Err(error) = done {
                return (common.fatal)(&format!("the store failed: {error}"));
            }
        }
    }
}

fn apply(applier: &mut Applier, job: ApplyJob, common: &Common) -> Result<(), String> {
    for (entry, waiters) in job.entries {
        let (began, before) = (Instant::now(), applier.applied());
        let one = ApplyJob { entries: vec![(entry, waiters)] };
        let applied = timed("applying", || applier.apply(one));
        let after = applier.applied();
        let expired = |applied: &Applied| applied.expired_keys + applied.expired_fields;
        if expired(&after) > expired(&before) {
            applier.note_expiry(began.elapsed().as_micros() as u64);
        }
        for frozen in applied.map_err(|error| error.to_string())? {
            // One that waits would keep its layers in memory, and be thrown away unread.
            common.frozen.replace(frozen);
        }
        for submission in applier.take_deferred() {
            common.inbox.push(Input::Deferred(submission));
        }
        wait_for_memory(common);
    }
    let applied = Input::Applied(applier.applied());
    match common.applied_is_awaited.load(Ordering::SeqCst) || applier.applied().skipped.is_some() {
        true => common.inbox.push(applied),
        // The driver takes it when it steps anyway: to wake it for each entry costs a system call.
        false => common.inbox.push_quietly(applied),
    }
    Ok(())
}

/// Waits until the store has flushed enough for the next entry. The driver checks the same before it hands entries
/// over, but a few bytes of log can write hundreds of megabytes, and it hands over many entries at once.
fn wait_for_memory(common: &Common) {
    while common.store.undrained().is_overfull() && !common.stopping.load(Ordering::SeqCst) {
        std::thread::sleep(Duration::from_millis(2));
    }
}

fn install(applier: &mut Applier, name: HeadName, common: &Common) -> Result<(), String> {
    let installed = applier.install(&common.heads, name).map_err(|error| error.to_string())?;
    common.inbox.push(Input::HeadInstalled(installed));
    common.inbox.push(Input::Applied(applier.applied()));
    Ok(())
}
