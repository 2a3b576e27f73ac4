//! Reads: one view, then the lease, then the reply.
//!
//! The view is taken under the store's lock, which holds up the next entry. A read that looks at
//! much is begun again on a view of its own, which holds up nobody, and on a thread that other
//! connections do not need.
//!
//! A read that meets a key past its deadline by the present time, but not by the log's clock, has
//! the clock advanced first and reads again. When that is not possible (READONLY, a full disk, a long
//! script, a handover), the read goes by the log's clock: the key is still there, as for every other
//! client.

use std::collections::VecDeque;
use std::sync::atomic::Ordering;

use bytes::{Bytes, BytesMut};
use resp::{Reply, Request};

use super::ahead::{Answer, Run};
use super::{Gathered, Retry, Session, Taken, for_a_read, scripts};
use crate::command::batch;
use crate::command::outcome::Read;
use crate::command::parse::integer;
use crate::command::scripting::trace;
use crate::command::spec::{Behaviour, Group, Spec};
use crate::keyspace::{Allowance, Exceeded, ReadError, View};
use crate::node::panics::contain;
use crate::planted::{Bug, panic_if_planted, plants};
use crate::server::{Backend, Refusal};
use crate::store::{Rows, StoreError};

/// How often a read has the log's clock advanced before it goes by that clock. Once is enough
/// unless a new master's stamps are behind the old one's.
const ATTEMPTS_MAX: u32 = 3;
/// Only the clock matters to a read, but DBSIZE had better not count its key any more. Many clients
/// may read at the moment when many keys expire, and their entries are not one after the other: the
/// master's own ones delete the rest.
const EXPIRED_PER_READ_MAX: u16 = 16;

/// Reads rows at a time, in ms since the epoch, for no more than is allowed.
type ReadAt<'a, T> = dyn FnMut(&dyn Rows, u64, Allowance) -> Result<(T, Met), StoreError> + 'a;

/// What reading met beside its result.
#[derive(Default)]
pub(super) struct Met {
    /// A key that is due by the reader's clock.
    pub due: bool,
    /// The end of its allowance: the result is not to be used, unless it is an error about that.
    pub exceeded: Option<Exceeded>,
    /// A write command was judged to change nothing. That holds only on the master's current state.
    pub write: bool,
}

impl Met {
    /// Takes in what one read of a view met.
    pub fn take(&mut self, view: &View) {
        self.due |= view.met_due();
        self.write |= view.met_write();
        if let Some(what) = view.take_exceeded() {
            self.exceeded = Some(what.and(self.exceeded));
        }
    }

    pub fn of(view: &View) -> Met {
        Met { due: view.met_due(), exceeded: view.exceeded(), write: view.met_write() }
    }
}

/// No reply is longer, in bytes; nor are those of a transaction together.
const REPLY_BYTES_MAX: u64 = 512 << 20;
/// What a read may look at while it holds the next entry up: a few milliseconds' work,
pub(super) const BRIEF: Allowance = Allowance { steps: 5000, reply_bytes: REPLY_BYTES_MAX };
/// and when it holds nobody up: minutes'.
pub(super) const LONG: Allowance = Allowance { steps: 200_000_000, reply_bytes: REPLY_BYTES_MAX };

/// The reply to a command that panicked before it reached the log.
pub(super) const PANICKED: Reply = Reply::Error(std::borrow::Cow::Borrowed(
    "ERR a fault of this server: the command panicked and changed nothing; see the server's log",
));

/// Why a read has no result yet, or never.
pub(super) enum NoResult {
    Refused(Refusal),
    /// A clock item was gathered: submit it and read again.
    Again,
    /// It looks at much: read again on a thread that nobody else needs.
    Long,
    Failed(StoreError),
    /// CLIENT KILL ended it; nobody is to hear anything.
    Killed,
    Panicked,
}

/// Whether a node that refuses an update for this reason may still answer reads.
fn only_stops_updates(refusal: &Refusal) -> bool {
    matches!(
        refusal,
        Refusal::Misconf(_) | Refusal::NoReplicas(_) | Refusal::TryAgain(_) | Refusal::Busy { .. }
    )
}

impl Session {
    pub(super) fn read(
        &mut self,
        spec: &Spec,
        read: Read,
        args: &[Bytes],
        requests: &VecDeque<Request>,
        out: &mut BytesMut,
        backend: &dyn Backend,
    ) -> Taken {
        if !self.gathered.is_empty() && !plants(Bug::ReadOvertakesWrite) {
            return Taken::Later;
        }
        if let Some(Answer { reply, looked_up }) = self.ahead.take() {
            self.count_looked_up(looked_up);
            return self.emit(reply, out);
        }
        let is_scan = spec.does(Behaviour::HasCursor);
        let prepared;
        let mut call = args;
        if is_scan {
            match self.with_place(args) {
                Ok(args) => prepared = args,
                Err(reply) => return self.emit(reply, out),
            }
            call = &prepared;
        }
        let script_reads = match spec.group {
            Group::Scripting => self.script_reads(),
            _ => {
                self.track([(spec, args)].into_iter());
                None
            }
        };
        let (db, seed, signals) = (self.db, self.seed(), self.signals.clone());
        let shared = spec.runs_lua().then(|| self.shared.clone());
        let mut looked_up = (0, 0);
        let mut ahead = std::mem::take(&mut self.ahead);
        let alone = requests.len() == 1
            || !ahead.may_begin()
            || self.account.is_exact()
            || self.tracking.is_some()
            || self.retry.is_some();
        let run = (!alone).then(|| Run::of(requests)).filter(|run| !run.is_empty());
        let result = self.view(backend, &mut |rows, now_ms, allowance| {
            let view = View::open(rows, db, now_ms, seed)?.until(&signals.killed);
            let view = view.allowing(allowance);
            if let Some(run) = &run {
                run.touch(&view);
            }
            let _listed = scripts::list(shared.as_deref(), spec, args, &view, allowance);
            let reply = read(&view, call)?;
            panic_if_planted(call);
            script_reads.iter().for_each(|reads| reads.track(&view, allowance));
            looked_up = view.hits_and_misses();
            let met = Met::of(&view);
            if let Some(run) = run.as_ref().filter(|_| !met.due && met.exceeded.is_none()) {
                ahead.read(run, &view, rows)?;
            }
            Ok((reply, met))
        });
        self.ahead = ahead;
        match &result {
            Ok(_) => {
                self.count_looked_up(looked_up);
                self.forget_caching();
            }
            Err(_) => self.ahead.clear(),
        }
        match result {
            Ok(reply) if is_scan => {
                let reply = self.with_cursor(reply);
                self.emit(reply, out)
            }
            Ok(reply) => self.emit(self.with_local_scripts(spec, args, reply), out),
            Err(no_result) => {
                let key = spec.keys_of(args).next();
                self.without_result(no_result, key.map(|key| &key[..]), out, backend)
            }
        }
    }

    /// What anything random in the request at hand is derived from, however often it is taken up.
    pub(super) fn seed(&mut self) -> u64 {
        *self.seed.get_or_insert_with(|| self.random.u64(..))
    }

    fn count_looked_up(&mut self, (hits, misses): (u64, u64)) {
        self.account.hits += hits;
        self.account.misses += misses;
    }

    /// Reads under one view and asks for the lease afterwards. `read` gets the rows and the time to
    /// read at, and says what it met. It is called again, and for long, if it looks at much.
    pub(super) fn view<T>(
        &mut self,
        backend: &dyn Backend,
        read: &mut ReadAt<T>,
    ) -> Result<T, NoResult> {
        // A read changes nothing, so a bug in one costs only its reply.
        contain(|| self.view_traced(backend, read)).unwrap_or(Err(NoResult::Panicked))
    }

    fn view_traced<T>(
        &mut self,
        backend: &dyn Backend,
        read: &mut ReadAt<T>,
    ) -> Result<T, NoResult> {
        if !self.shared.monitors.any() {
            return self.view_untraced(backend, read);
        }
        let (db, mut calls) = (self.db, Vec::new());
        let result = self.view_untraced(backend, &mut |rows, now_ms, allowance| {
            trace::begin();
            trace::select(db);
            let result = read(rows, now_ms, allowance);
            calls = trace::end();
            result
        });
        self.script_calls = calls;
        result
    }

    fn view_untraced<T>(
        &mut self,
        backend: &dyn Backend,
        read: &mut ReadAt<T>,
    ) -> Result<T, NoResult> {
        let mut attempts = 0;
        let mut now_ms = backend.stamp_ms();
        let retry = self.retry.take();
        if let Some(retry) = &retry {
            (now_ms, attempts) = (retry.now_ms, retry.attempts);
            match &retry.refusal {
                None => (),
                Some(refusal) if only_stops_updates(refusal) => attempts = ATTEMPTS_MAX,
                Some(refusal) => return Err(NoResult::Refused(refusal.clone())),
            }
        }
        let mut result = None;
        let mut briefly = |result: &mut Option<_>| {
            let viewed = backend.with_rows(&mut |rows| {
                rows.refuse_to_put_in_order();
                *result = Some(read(rows, now_ms, BRIEF));
            });
            viewed.map_err(NoResult::Refused)
        };
        let mut view_index = briefly(&mut result)?;
        if matches!(result, Some(Err(StoreError::WouldWait))) {
            if !backend.is_in_order() {
                if !self.takes_long {
                    self.retry = retry;
                    return Err(NoResult::Long);
                }
                backend.put_in_order();
            }
            view_index = briefly(&mut result)?;
        }
        let is_too_much = |result: &Option<Result<(T, Met), StoreError>>| {
            matches!(
                result,
                Some(
                    Ok((_, Met { exceeded: Some(Exceeded::Steps), .. }))
                        | Err(StoreError::WouldWait)
                )
            )
        };
        let killed = || self.signals.killed.load(Ordering::Relaxed);
        if is_too_much(&result) && !killed() {
            if !self.takes_long {
                self.retry = retry;
                return Err(NoResult::Long);
            }
            view_index =
                self.view_for_long(backend, &mut |rows| result = Some(read(rows, now_ms, LONG)))?;
        }
        if is_too_much(&result) && killed() {
            return Err(NoResult::Killed);
        }
        let Some(result) = result else {
            return Err(NoResult::Refused(Refusal::Loading));
        };
        let (value, met) = result.map_err(NoResult::Failed)?;
        let may_be_stale = self.read_only && !met.write;
        match may_be_stale {
            true => backend.follows().map_err(NoResult::Refused)?,
            false => backend.lease(view_index).map_err(NoResult::Refused)?,
        }
        self.check_at_least(view_index).map_err(NoResult::Refused)?;
        if !met.due || may_be_stale || attempts == ATTEMPTS_MAX {
            return Ok(value);
        }
        match self.may_write(backend) {
            Ok(()) => (),
            Err(refusal) if only_stops_updates(&refusal) => return Ok(value),
            Err(refusal) => return Err(NoResult::Refused(refusal)),
        }
        self.retry = Some(Retry { now_ms, attempts: attempts + 1, refusal: None });
        batch::encode_clock(&mut self.items, EXPIRED_PER_READ_MAX);
        self.count += 1;
        self.gathered.push(Gathered::Clock);
        Err(NoResult::Again)
    }

    /// Waits for the turn of a long read, however many are ahead of it, and runs it. Returns the index of its view.
    fn view_for_long(
        &self,
        backend: &dyn Backend,
        read: &mut dyn FnMut(&dyn Rows),
    ) -> Result<u64, NoResult> {
        loop {
            self.check_busy(&self.shared.scripts.running.on_view).map_err(NoResult::Refused)?;
            match backend.with_rows_for_long(read) {
                Err(Refusal::TryAgain(_)) => (),
                viewed => return viewed.map_err(NoResult::Refused),
            }
            if self.signals.killed.load(Ordering::Relaxed) {
                return Err(NoResult::Killed);
            }
            let serves = if self.read_only { backend.follows() } else { backend.lease(u64::MAX) };
            serves.map_err(NoResult::Refused)?;
        }
    }

    /// Answers a read that has no result; `key`: its first.
    pub(super) fn without_result(
        &mut self,
        no_result: NoResult,
        key: Option<&[u8]>,
        out: &mut BytesMut,
        backend: &dyn Backend,
    ) -> Taken {
        match no_result {
            NoResult::Again => Taken::Later,
            NoResult::Long => Taken::Long,
            NoResult::Killed => Taken::Close,
            NoResult::Panicked => self.emit(PANICKED, out),
            // A head is taking the store's place.
            NoResult::Failed(StoreError::Replaced) => self.emit(Refusal::Loading.reply(key), out),
            NoResult::Failed(error) => self.store_failed(error, backend),
            NoResult::Refused(refusal) => {
                let reply = self.refuse(&for_a_read(refusal), key);
                self.emit(reply, out)
            }
        }
    }

    pub(super) fn watch(
        &mut self,
        args: &[Bytes],
        out: &mut BytesMut,
        backend: &dyn Backend,
    ) -> Taken {
        if self.transaction.is_some() {
            return self.emit(Reply::error("ERR WATCH inside MULTI is not allowed"), out);
        }
        if !self.gathered.is_empty() {
            return Taken::Later;
        }
        let (db, signals) = (self.db, self.signals.clone());
        let fresh = match self.watches.fresh(db, &args[1..]) {
            Ok(fresh) => fresh,
            Err(reply) => {
                self.watches.refuse();
                return self.emit(reply, out);
            }
        };
        let result = self.view(backend, &mut |rows, now_ms, allowance| {
            let view = View::open(rows, db, now_ms, 0)?.until(&signals.killed);
            let view = view.allowing(allowance);
            let versions: Result<Vec<_>, ReadError> =
                fresh.iter().map(|key| view.version(key)).collect();
            match versions {
                Ok(versions) => Ok((Some(versions), Met::of(&view))),
                Err(ReadError::Exceeded(_)) => Ok((None, Met::of(&view))),
                Err(ReadError::Store(error)) => Err(error),
            }
        });
        match result {
            Ok(None) => {
                self.watches.refuse();
                self.emit(Reply::error("ERR too many keys, or too large ones"), out)
            }
            Ok(Some(versions)) => {
                for (key, version) in fresh.into_iter().zip(versions) {
                    self.watches.add(db, key, version);
                }
                self.emit(Reply::OK, out)
            }
            Err(no_result) => {
                if !matches!(no_result, NoResult::Again | NoResult::Long) {
                    self.watches.refuse();
                }
                self.without_result(no_result, Some(&args[1]), out, backend)
            }
        }
    }

    /// SCAN's arguments with the place that its cursor stands for.
    pub(super) fn with_place(&self, args: &[Bytes]) -> Result<Vec<Bytes>, Reply> {
        let cursor = integer(&args[1]).and_then(|cursor| u64::try_from(cursor).ok());
        let place = match cursor {
            None => return Err(Reply::error("ERR invalid cursor")),
            Some(0) => Bytes::new(),
            Some(cursor) => match self.shared.cursors.lock().find(cursor) {
                Some(place) => place,
                None => {
                    return Err(Reply::error(
                        "ERR unknown cursor: it is not of this node, or too old; start again at 0",
                    ));
                }
            },
        };
        let mut args = args.to_vec();
        args[1] = place;
        Ok(args)
    }

    /// SCAN's reply with a cursor for the place it came to.
    pub(super) fn with_cursor(&self, reply: Reply) -> Reply {
        let Reply::Array(mut parts) = reply else { return reply };
        let cursor = match parts.first() {
            Some(Reply::Bulk(place)) => self.shared.cursors.lock().insert(place.clone()),
            _ => 0,
        };
        if let Some(first) = parts.first_mut() {
            *first = Reply::bulk(cursor.to_string());
        }
        Reply::Array(parts)
    }
}
