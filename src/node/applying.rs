//! The apply thread: the only writer of the store of a running node. A slow store holds up neither
//! heartbeats nor the log.

use std::sync::atomic::Ordering;
use std::time::Instant;

use super::applier::Applier;
use super::environment::{Applied, ApplyJob, Input};
use super::message::HeadName;
use super::runtime::{Common, timed};
use crate::paxos::Position;

pub(super) enum StoreJob {
    Apply(ApplyJob),
    Install(HeadName),
    Freeze(Position),
}

/// Does what is there in order, until the mailbox is closed.
pub(super) fn run(mut applier: Applier, common: &Common) {
    let mut jobs = Vec::new();
    while common.store_jobs.take(&mut jobs) {
        for job in jobs.drain(..) {
            let done = match job {
                StoreJob::Apply(job) => apply(&mut applier, job, common),
                StoreJob::Install(name) => install(&mut applier, name, common),
                StoreJob::Freeze(position) => {
                    common.frozen.replace(applier.freeze(position));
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
    }
    let applied = Input::Applied(applier.applied());
    match common.applied_is_awaited.load(Ordering::SeqCst) {
        true => common.inbox.push(applied),
        // The driver takes it when it steps anyway: to wake it for each entry costs a system call.
        false => common.inbox.push_quietly(applied),
    }
    Ok(())
}

fn install(applier: &mut Applier, name: HeadName, common: &Common) -> Result<(), String> {
    let installed = applier.install(&common.heads, name).map_err(|error| error.to_string())?;
    common.inbox.push(Input::HeadInstalled(installed));
    Ok(())
}
