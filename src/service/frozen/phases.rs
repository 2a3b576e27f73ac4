//! The released types for running writes in phases, which the server itself does not use.
//!
//! Writes with the same [`Access`] to keys with blocked clients share a phase, and the next phase starts when
//! all of them have their result. A phase admits every waiting write of its kind.

use std::collections::VecDeque;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
use xxhash_rust::xxh3::xxh3_64;

use crate::command::batch::{Call, Items};
use crate::command::spec::{Behaviour, KeyFlag, Spec};
use crate::command::table;
use crate::server::{ClientSubmission, Session};

/// What a write may do to keys that clients are blocked on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// The write may add elements.
    Adds,
    /// The write may remove elements.
    Removes,
    /// The write may both add and remove elements. The number is a hash of its commands or scripts,
    /// and writes with the same hash may be in flight together. Otherwise an application that runs
    /// a job queue with a script would need one log entry per call.
    Mixed(u64),
}

impl Access {
    /// Works like [`Access::of`] for all commands of a submission.
    fn of_submission(
        submission: &ClientSubmission,
        is_awaited: impl Fn(u8, &Bytes) -> bool,
    ) -> Option<Access> {
        let mut items = Items::new(submission.items.clone(), submission.count);
        let items = std::iter::from_fn(|| items.next_item().ok()?);
        let calls: Vec<Call> = items.flat_map(|mut item| item.calls_mut().to_vec()).collect();
        let valid = calls.iter().filter_map(|Call { db, args }| {
            let spec = table::find_call(args).filter(|spec| spec.check_arity(args).is_ok())?;
            Some((*db, spec, &args[..]))
        });
        Access::of(valid, is_awaited)
    }

    /// Classifies a command or transaction by whether it adds or removes elements of keys that
    /// clients are blocked on (`is_awaited`). Returns `None` if it does neither. Each call comes
    /// with its database.
    fn of<'a>(
        calls: impl Iterator<Item = (u8, &'a Spec, &'a [Bytes])>,
        is_awaited: impl Fn(u8, &Bytes) -> bool,
    ) -> Option<Access> {
        use KeyFlag::{Access as Reads, Insert, Overwrite, Remove, Update};
        let (mut adds, mut removes, mut hasher) = (false, false, DefaultHasher::new());
        let changes_keys = |spec: &Spec| spec.is_write() && !spec.does(Behaviour::RunsOnce);
        for (db, spec, args) in calls.filter(|(_, spec, _)| changes_keys(spec)) {
            // FLUSHALL, SWAPDB, MOVE and scripts without KEYS reach keys that their arguments do
            // not name.
            let mut touches =
                spec.keys_of(args).next().is_none() || spec.does(Behaviour::ChangesDatabase);
            (adds, removes) = (adds || touches, removes || touches);
            for keys in spec.keys {
                if keys.positions(args).any(|position| is_awaited(db, &args[position])) {
                    let has = |flags: &[KeyFlag]| flags.iter().any(|it| keys.flags.contains(it));
                    adds |= has(&[Insert, Update]);
                    // Trimming returns no element to a client, so it does not count as removing
                    // elements. This lets a pipeline that alternates pushes and trims fit in one
                    // log entry.
                    removes |= has(&[Reads, Remove, Overwrite]);
                    touches = true;
                }
            }
            if touches {
                (spec.name, spec.runs_lua().then(|| xxh3_64(&args[1]))).hash(&mut hasher);
            }
        }
        match (adds, removes) {
            (false, false) => None,
            (true, false) => Some(Access::Adds),
            (false, true) => Some(Access::Removes),
            (true, true) => Some(Access::Mixed(hasher.finish())),
        }
    }
}

impl Session {
    /// Returns how the submitted writes may affect keys that other clients are blocked on, as in
    /// BLPOP: by adding or by removing elements.
    pub fn access(&self) -> Option<Access> {
        let (submission, blocked) = self.in_flight()?;
        Access::of_submission(submission, |db, key| blocked.is_awaited(db, key))
    }
}

/// Submits a write to the log. It must not block.
type Start = Box<dyn FnOnce(Permit) + Send>;

/// Schedules the writes to keys that have blocked clients. They run in phases, so that only writes
/// with the same `Access` (such as adding or removing elements) are in flight together.
#[derive(Default)]
pub struct PhaseScheduler(Mutex<State>);

#[derive(Default)]
struct State {
    /// The kind of write that is in flight, or that was in flight last.
    access: Option<Access>,
    /// The number of submitted batches in flight, each of which holds a `Permit`.
    running: usize,
    held: VecDeque<(Access, Start)>,
    /// Whether a thread is submitting writes that were held back. That thread also submits the next
    /// group of writes, so that dropping a permit meanwhile does not cause recursion.
    is_starting: bool,
}

/// Held while a batch of writes is in flight. Writes with a different `Access` wait until all
/// permits are dropped.
pub struct Permit(Arc<PhaseScheduler>);

impl PhaseScheduler {
    /// Calls `start` once writes with this `access` may be submitted: immediately, or later on the
    /// thread that completes the last conflicting write.
    pub fn enter(self: &Arc<Self>, access: Access, start: impl FnOnce(Permit) + Send + 'static) {
        let mut state = self.0.lock();
        // A phase that is starting also admits the writes that have waited behind one of its own.
        let is_admitted = state.is_starting && state.access == Some(access);
        let must_wait = !state.held.is_empty() || state.running > 0 && state.access != Some(access);
        if must_wait && !is_admitted {
            return state.held.push_back((access, Box::new(start)));
        }
        state.access = Some(access);
        state.running += 1;
        drop(state);
        start(Permit(self.clone()));
    }

    /// Returns whether any key that clients are blocked on has a write in flight.
    pub fn is_running(&self) -> bool {
        self.0.lock().running > 0
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let mut state = self.0.0.lock();
        state.running -= 1;
        if std::mem::replace(&mut state.is_starting, true) {
            return;
        }
        while let (0, Some(&(access, _))) = (state.running, state.held.front()) {
            let held = std::mem::take(&mut state.held).into_iter();
            let (next, later): (VecDeque<_>, _) = held.partition(|(other, _)| *other == access);
            (state.access, state.running, state.held) = (Some(access), next.len(), later);
            MutexGuard::unlocked(&mut state, || {
                next.into_iter().for_each(|(_, start)| start(Permit(self.0.clone())));
            });
        }
        state.is_starting = false;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn access(lines: &[&str]) -> Option<Access> {
        let words = |line: &&str| line.split(' ').map(|it| it.to_owned().into()).collect();
        let calls: Vec<Vec<Bytes>> = lines.iter().map(words).collect();
        let calls =
            calls.iter().map(|args| (0, table::find_call(args).expect("a command"), &args[..]));
        Access::of(calls, |_, key| key == "jobs")
    }

    #[test]
    fn commands_are_classified_by_what_they_do_to_awaited_keys() {
        for line in ["rpush jobs a", "zadd jobs 1 a", "xadd jobs * a b", "lmove l jobs left left"] {
            assert_eq!(access(&[line, "lpop l"]), Some(Access::Adds), "{line}");
        }
        for line in
            ["lpop jobs", "del jobs", "xreadgroup group g c streams jobs >", "rename jobs l"]
        {
            assert_eq!(access(&[line]), Some(Access::Removes), "{line}");
        }
        assert_eq!(access(&["rpush l a", "llen jobs", "eval s 1 l"]), None);
        assert_eq!(access(&["ltrim jobs 0 9", "xtrim jobs maxlen 9", "xack jobs g 1"]), None);
        for lines in [&["rpush jobs a", "lpop jobs"][..], &["eval s 1 jobs"], &["flushall"]] {
            assert!(matches!(access(lines), Some(Access::Mixed(_))), "{lines:?}");
        }
        assert_eq!(access(&["eval s 1 jobs a"]), access(&["eval s 1 jobs b"]));
        assert_ne!(access(&["eval s 1 jobs"]), access(&["eval t 1 jobs"]));
    }

    #[test]
    fn phases_alternate_and_each_admits_all_of_its_kind() {
        let (phases, started) =
            (Arc::<PhaseScheduler>::default(), Arc::new(Mutex::new(Vec::new())));
        let kinds = [Access::Adds, Access::Adds, Access::Removes, Access::Adds, Access::Removes];
        for (number, access) in kinds.into_iter().enumerate() {
            let started = started.clone();
            phases.enter(access, move |permit| started.lock().push((number, permit)));
        }
        for expected in [&[0, 1][..], &[2, 4], &[3], &[]] {
            let phase = std::mem::take(&mut *started.lock());
            assert_eq!(phase.iter().map(|(number, _)| *number).collect::<Vec<_>>(), expected);
        }
        assert!(!phases.is_running());
    }

    #[test]
    fn many_phases_that_end_at_once_do_not_recurse() {
        let (phases, first) = (Arc::<PhaseScheduler>::default(), Arc::new(Mutex::new(None)));
        let kept = first.clone();
        phases.enter(Access::Adds, move |permit| *kept.lock() = Some(permit));
        (0..5_000).for_each(|number| phases.enter(Access::Mixed(number), drop));
        let end = std::thread::Builder::new().stack_size(128 << 10).spawn(move || drop(first));
        end.expect("a thread starts").join().expect("its stack suffices");
        assert!(phases.0.lock().held.is_empty());
    }
}
