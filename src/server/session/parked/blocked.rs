//! Commands that wait for elements, see `server/blocked.rs`: writes are proposed when there is something, reads look
//! again.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use resp::Reply;

use super::super::read::{Met, NoResult};
use super::super::write::unless_deleting;
use super::super::{Session, Taken, for_a_read};
use super::Parked;
use crate::command::connection::Connection;
use crate::command::delete_only::adds_nothing;
use crate::command::outcome::{Failure, Read};
use crate::command::parse::parse_db;
use crate::command::spec::{Kind, Spec};
use crate::command::stream::reading::with_last_ids;
use crate::keyspace::View;
use crate::planted::{Bug, plants};
use crate::server::blocking::phases::Access;
use crate::server::blocking::queues::Found;
use crate::server::shared::{TIMED_OUT, UNBLOCKED, WAITS};
use crate::server::{Backend, Refusal};
use crate::store::StoreError;

/// A command in line.
#[derive(Clone)]
pub(in super::super) struct Line {
    /// In `server/blocked.rs`.
    pub(super) number: u64,
    /// By the sessions' clock; `None`: for ever.
    until_us: Option<u64>,
    /// It was looked whether there is something.
    looked: bool,
    /// How often it has asked for the log.
    rounds: u32,
    /// A read as it is repeated: with the ids that were the last ones when it came.
    args: Option<Arc<Vec<Bytes>>>,
}

impl Session {
    /// Whether the client waits for elements and none is on its way to it. Such a client is gone once it has closed
    /// its half of the connection.
    pub fn is_idle_in_line(&self) -> bool {
        let is_idle = |line: &Line| self.shared.blocked.look(line.number) == Found::Nothing;
        matches!(&self.parked, Some(Parked::Blocked(line)) if is_idle(line))
    }

    /// Whether the client's blocking command is in the log and has no outcome yet.
    pub fn has_pop_in_flight(&self) -> bool {
        let is_proposed = |line: &Line| self.shared.blocked.look(line.number) == Found::Proposed;
        matches!(&self.parked, Some(Parked::Blocked(line)) if is_proposed(line))
    }

    /// Whether the client waits for elements.
    pub fn is_blocked(&self) -> bool {
        matches!(self.parked, Some(Parked::Blocked(_)))
    }

    /// Returns what the submission that is out may do to keys that other clients wait for. If there is anything, the
    /// submission must go through [`crate::server::blocking::phases`].
    pub fn access(&self) -> Option<Access> {
        self.access
    }

    /// Notes the access of a request. Returns false if the writes gathered before it belong to another phase, and
    /// must be submitted first.
    pub(in super::super) fn join_phase(&mut self, spec: &Spec, args: &[Bytes]) -> bool {
        if self.count == 0 {
            self.access = None;
        }
        let blocked = &self.shared.blocked;
        let access = match spec.kind {
            _ if blocked.count() == 0 || plants(Bug::WaiterOvertaken) => None,
            Kind::Write { .. } => blocked.access([(self.db, spec, args)].into_iter()),
            Kind::Connection(Connection::Exec) => {
                let mut db = self.db;
                blocked.access(self.queued_calls().map(|(spec, args)| {
                    if matches!(spec.kind, Kind::Connection(Connection::Select)) {
                        db = parse_db(&args[1]).unwrap_or(db);
                    }
                    (db, spec, args)
                }))
            }
            _ => None,
        };
        access.is_none_or(|access| *self.access.get_or_insert(access) == access)
    }

    /// The connection ends while its client waits. What it is to hear.
    pub(in super::super) fn end_blocked(&mut self, out: &mut BytesMut) {
        let Some(Parked::Blocked(line)) =
            self.parked.take_if(|parked| matches!(parked, Parked::Blocked(_)))
        else {
            return;
        };
        let found = self.shared.blocked.leave(line.number);
        self.unpark();
        let reply = match found {
            Some(Found::Answer(reply)) => reply,
            Some(Found::Refused(refusal)) => self.refuse(&refusal, None),
            Some(Found::Proposed) => Refusal::Uncertain.reply(None),
            Some(Found::Nothing) | None => Reply::error(
                "UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)",
            ),
        };
        self.send(&reply, out);
    }

    /// Runs a command that waits while it finds nothing.
    pub(in super::super) fn block(
        &mut self,
        spec: &Spec,
        args: &[Bytes],
        out: &mut BytesMut,
        backend: &dyn Backend,
    ) -> Taken {
        if !self.gathered.is_empty() {
            return Taken::Later;
        }
        if !self.is_blocked()
            && let Err(reply) = self.enter_line(spec, args, backend)
        {
            return self.emit(reply, out);
        }
        match spec.kind {
            Kind::Read(read) => self.look_for_entries(spec, read, args, out, backend),
            _ => self.look_for_elements(spec, args, out, backend),
        }
    }

    fn enter_line(
        &mut self,
        spec: &Spec,
        args: &[Bytes],
        backend: &dyn Backend,
    ) -> Result<(), Reply> {
        let waits = spec.waits(args).expect("only commands that wait come here");
        if let Kind::Write { check, .. } = spec.kind {
            unless_deleting(backend.may_write(), || adds_nothing(spec))
                .map_err(|refusal| self.refuse(&refusal, waits.keys.first().map(|it| &it[..])))?;
            check(args)?;
        }
        let timeout_ms = (waits.timeout_ms)(waits.timeout)?;
        let until_us = (timeout_ms > 0)
            .then(|| self.shared.now_us().saturating_add(timeout_ms.saturating_mul(1000)));
        let number = self.shared.blocked.enter(
            (self.connection.clone(), self.keeper()),
            self.db,
            args,
            (waits.keys, waits.sharing),
        );
        let line = Line { number, until_us, looked: false, rounds: 0, args: None };
        self.parked = Some(Parked::Blocked(line));
        Ok(())
    }

    fn look_for_elements(
        &mut self,
        spec: &Spec,
        args: &[Bytes],
        out: &mut BytesMut,
        backend: &dyn Backend,
    ) -> Taken {
        let Line { number, looked, rounds, .. } = self.line();
        let key = spec.keys_of(args).next().map(|key| &key[..]);
        if let Some(taken) = self.if_served(self.shared.blocked.look(number), key, out) {
            return taken;
        }
        if !looked && !self.shared.blocked.found_nothing(number) {
            match self.idle_reply(spec, args, backend) {
                Err(NoResult::Refused(refusal)) => {
                    return self.give_up(self.refuse(&for_a_read(refusal), key), key, out);
                }
                Err(NoResult::Failed(StoreError::Replaced)) => {
                    return self.give_up(Refusal::Loading.reply(key), key, out);
                }
                Err(no_result) => return self.without_result(no_result, key, out, backend),
                Ok(None) => {
                    let line = Line { rounds: rounds + 1, ..self.line() };
                    self.parked = Some(Parked::Blocked(line));
                    let is_over = self.time_left() == Some(Duration::ZERO);
                    self.shared.blocked.serve(number, rounds, is_over);
                    return Taken::Park(None, self.time_left());
                }
                Ok(Some(reply @ Reply::Error(_))) => return self.give_up(reply, key, out),
                Ok(Some(_)) => {
                    let line = Line { looked: true, ..self.line() };
                    self.parked = Some(Parked::Blocked(line));
                }
            }
        }
        self.wait_in_line(spec, args, out, backend)
    }

    /// Answers with what has become of its command, or waits for that. `None`: it has taken nothing.
    fn if_served(&mut self, found: Found, key: Option<&[u8]>, out: &mut BytesMut) -> Option<Taken> {
        match found {
            Found::Nothing => None,
            Found::Proposed if self.time_left() == Some(Duration::ZERO) => {
                self.shared.blocked.expire(self.line().number);
                Some(Taken::Park(None, None))
            }
            Found::Proposed => Some(Taken::Park(None, self.time_left())),
            Found::Answer(reply) => Some(self.emit(reply, out)),
            Found::Refused(refusal) => Some(self.emit(self.refuse(&refusal, key), out)),
        }
    }

    /// Leaves the line with `reply`, which says that nothing was taken, unless it was served just now.
    fn give_up(&mut self, reply: Reply, key: Option<&[u8]>, out: &mut BytesMut) -> Taken {
        let found = self.shared.blocked.give_up(self.line().number);
        self.if_served(found, key, out).unwrap_or_else(|| self.emit(reply, out))
    }

    /// Returns the time until its timeout; `None`: it has none.
    fn time_left(&self) -> Option<Duration> {
        let until_us = self.line().until_us?;
        Some(Duration::from_micros(until_us.saturating_sub(self.shared.now_us())))
    }

    fn line(&self) -> Line {
        match &self.parked {
            Some(Parked::Blocked(line)) => line.clone(),
            _ => unreachable!("it is in line"),
        }
    }

    /// There is nothing yet: it goes on waiting, unless its time is over.
    fn wait_in_line(
        &mut self,
        spec: &Spec,
        args: &[Bytes],
        out: &mut BytesMut,
        backend: &dyn Backend,
    ) -> Taken {
        let is_forgotten = self.line().rounds > 0 && plants(Bug::WaiterTimeoutLost);
        let time_left = self.time_left().filter(|_| !is_forgotten);
        let is_over = time_left == Some(Duration::ZERO);
        let blocked = &self.signals.blocked;
        let told = blocked.compare_exchange(0, WAITS, Ordering::SeqCst, Ordering::SeqCst);
        if is_over || matches!(told, Err(TIMED_OUT | UNBLOCKED)) {
            let key = spec.keys_of(args).next().map(|key| &key[..]);
            let is_stale = self.read_only && !spec.is_write();
            let reply = match if is_stale { backend.follows() } else { backend.lease(u64::MAX) } {
                _ if told == Err(UNBLOCKED) => {
                    Reply::error("UNBLOCKED client unblocked via CLIENT UNBLOCK")
                }
                Ok(()) => Reply::NullArray,
                // Nobody knows whether there was nothing.
                Err(refusal) => self.refuse(&for_a_read(refusal), key),
            };
            return self.give_up(reply, key, out);
        }
        Taken::Park(None, time_left)
    }

    /// Reads what has come, from the ids on that were the last ones when it was asked.
    fn look_for_entries(
        &mut self,
        spec: &Spec,
        read: Read,
        args: &[Bytes],
        out: &mut BytesMut,
        backend: &dyn Backend,
    ) -> Taken {
        self.track([(spec, args)].into_iter());
        let (db, known) = (self.db, self.line().args);
        let result = self.view(backend, &mut |rows, now_ms, allowance| {
            let view = View::open(rows, db, now_ms, 0)?.allowing(allowance);
            let repeated = match &known {
                Some(args) => Ok(args.clone()),
                None => with_last_ids(&view, args).map(Arc::new),
            };
            let found = match repeated {
                Ok(args) => (read(&view, &args)?, args),
                Err(Failure::Store(error)) => return Err(error),
                Err(Failure::Refused(reply)) => (reply, Arc::default()),
                Err(Failure::Exceeded(_)) => (Reply::NullArray, Arc::default()),
            };
            Ok((found, Met::of(&view)))
        });
        match result {
            Err(no_result) => {
                let key = spec.keys_of(args).next().map(|key| &key[..]);
                return self.without_result(no_result, key, out, backend);
            }
            Ok((Reply::NullArray, repeated)) => {
                let line = Line { args: Some(repeated), ..self.line() };
                self.parked = Some(Parked::Blocked(line));
            }
            // Where there is another type meanwhile, there may be a stream again.
            Ok((Reply::Error(_), _)) if known.is_some() => {}
            Ok((reply, _)) => return self.emit(reply, out),
        }
        self.wait_in_line(spec, args, out, backend)
    }
}
