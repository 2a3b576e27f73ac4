//! The commands of a script.

use bytes::Bytes;
use resp::Reply;

use crate::command::apply::NOT_COUNTED;
use crate::command::connection::Connection;
use crate::command::outcome::{Failure, Read, run_read};
use crate::command::parse::{command_bytes, parse_db};
use crate::command::spec::{Behaviour, Flag, Kind, Spec};
use crate::command::table;
use crate::keyspace::{Keyspace, LogClock, View};
use crate::lua::{Host, Stopped};
use crate::planted::{Bug, noise};
use crate::store::StoreError;

/// The row of a command that a script may call.
fn find(args: &[Bytes]) -> Result<&'static Spec, Reply> {
    let spec = table::find_call(args);
    let spec = spec.ok_or_else(|| Reply::error("ERR Unknown Redis command called from script"))?;
    if spec.check_arity(args).is_err() {
        return Err(Reply::error("ERR Wrong number of args calling Redis command from script"));
    }
    if spec.has(Flag::NoScript) || spec.does(Behaviour::AnswersLater) {
        return Err(Reply::error("ERR This Redis command is not allowed from script"));
    }
    Ok(spec)
}

const READ_ONLY: &str = "ERR Write commands are not allowed from read-only scripts.";

/// What a session would answer, where that is the same on every node.
fn of_session(command: Connection, args: &[Bytes], clock: LogClock) -> Reply {
    match (command, &args[1..]) {
        (Connection::Ping, []) => Reply::Simple("PONG".into()),
        (Connection::Ping | Connection::Echo, [text]) => Reply::Bulk(text.clone()),
        // It stands still while the script runs.
        (Connection::Time, _) => {
            let now_ms = clock.real_ms(clock.now_ms) + noise(Bug::ScriptTimeOfNode);
            let parts = [now_ms / 1000, now_ms % 1000 * 1000];
            Reply::Array(parts.map(|part| Reply::bulk(part.to_string())).to_vec())
        }
        (Connection::Info, _) => {
            Reply::bulk("# Server\r\nredis_version:7.2.6\r\nredis_mode:standalone\r\n")
        }
        _ => Reply::error("ERR This Redis command is not allowed from script"),
    }
}

/// What the commands of a script may still write.
struct Writable {
    bytes: u64,
}

impl Writable {
    fn take(&mut self, args: &[Bytes]) -> Result<(), Stopped> {
        // What a command takes beside its arguments.
        const COMMAND_BYTES: u64 = 64;
        let left = self.bytes.checked_sub(command_bytes(args) as u64 + COMMAND_BYTES);
        self.bytes = left.ok_or(Stopped)?;
        Ok(())
    }
}

/// A read's reply. Sessions keep SCAN's cursors, and differ from node to node; so a script gets all keys at once.
fn read_for_script(
    spec: &Spec,
    read: Read,
    view: &View,
    args: &[Bytes],
) -> Result<Reply, StoreError> {
    if !spec.does(Behaviour::HasCursor) {
        return run_read(read, view, args);
    }
    if &*args[1] != b"0" {
        return Ok(Reply::error("ERR invalid cursor"));
    }
    let all = [Bytes::from_static(b"COUNT"), Bytes::from(i64::MAX.to_string())];
    let args = [&args[..1], &[Bytes::new()], &args[2..], &all].concat();
    Ok(match run_read(read, view, &args)? {
        Reply::Array(mut parts) => {
            parts[0] = Reply::bulk("0");
            Reply::Array(parts)
        }
        error => error,
    })
}

/// Commands of a script that is applied from the log.
pub(super) struct FromLog<'k, 'a> {
    keyspace: &'k mut Keyspace<'a>,
    read_only: bool,
    writable: Writable,
    failure: Option<StoreError>,
}

impl<'k, 'a> FromLog<'k, 'a> {
    pub(super) fn new(
        keyspace: &'k mut Keyspace<'a>,
        read_only: bool,
        written_bytes: u64,
    ) -> FromLog<'k, 'a> {
        FromLog { keyspace, read_only, writable: Writable { bytes: written_bytes }, failure: None }
    }

    /// The store could not answer: the node stops.
    pub(super) fn take_failure(&mut self) -> Option<StoreError> {
        self.failure.take()
    }

    fn run(&mut self, spec: &Spec, args: &[Bytes]) -> Result<Reply, StoreError> {
        match spec.kind {
            Kind::Write { .. } if self.read_only => Ok(Reply::error(READ_ONLY)),
            Kind::Write { check, apply } => {
                if let Err(reply) = check(args) {
                    return Ok(reply);
                }
                // A key must not have one version twice.
                self.keyspace.next_item();
                apply(self.keyspace, args)
            }
            Kind::Read(read) => {
                self.keyspace.note_read(spec.keys_of(args));
                read_for_script(spec, read, &self.keyspace.view(), args)
            }
            Kind::Connection(Connection::Select) => Ok(match parse_db(&args[1]) {
                Ok(db) => {
                    self.keyspace.select(db);
                    Reply::OK
                }
                Err(error) => error,
            }),
            Kind::Connection(command) => Ok(match command.message(args) {
                Some(_) if self.read_only => Reply::error(READ_ONLY),
                Some(message) => {
                    self.keyspace.publish(message);
                    NOT_COUNTED
                }
                None => of_session(command, args, self.keyspace.clock()),
            }),
        }
    }
}

impl Host for FromLog<'_, '_> {
    fn seed(&self) -> u64 {
        self.keyspace.view().seed()
    }

    fn command(&mut self, args: Vec<Bytes>) -> Result<Reply, Stopped> {
        let spec = match find(&args) {
            Ok(spec) => spec,
            Err(reply) => return Ok(reply),
        };
        let reply = self.run(spec, &args).map_err(|error| {
            self.failure = Some(error);
            Stopped
        })?;
        if spec.is_write() || spec.publishes() {
            self.writable.take(&args)?;
        }
        Ok(reply)
    }
}

/// Why a script does not run on a view to its end.
pub(super) enum Why {
    /// It is to change something.
    Writes,
    /// A read has no result.
    Failed(Failure),
}

/// Commands of a script that is tried on a view.
pub(super) struct OnView<'v, 'a> {
    view: &'v View<'a>,
    read_only: bool,
    writable: Writable,
    why: Option<Why>,
}

impl<'v, 'a> OnView<'v, 'a> {
    pub(super) fn new(view: &'v View<'a>, read_only: bool, written_bytes: u64) -> OnView<'v, 'a> {
        OnView { view, read_only, writable: Writable { bytes: written_bytes }, why: None }
    }

    pub(super) fn why(self) -> Option<Why> {
        self.why
    }

    fn stop(&mut self, why: Why) -> Stopped {
        self.why = Some(why);
        Stopped
    }
}

impl Host for OnView<'_, '_> {
    fn seed(&self) -> u64 {
        self.view.seed()
    }

    fn command(&mut self, args: Vec<Bytes>) -> Result<Reply, Stopped> {
        let spec = match find(&args) {
            Ok(spec) => spec,
            Err(reply) => return Ok(reply),
        };
        match spec.kind {
            Kind::Write { .. } if self.read_only => Ok(Reply::error(READ_ONLY)),
            Kind::Write { check, .. } => {
                if let Err(reply) = check(&args) {
                    return Ok(reply);
                }
                match spec.more.idle.map(|idle| idle(self.view, &args)) {
                    Some(Ok(Some(reply)) | Err(Failure::Refused(reply))) => Ok(reply),
                    Some(Err(failure)) => Err(self.stop(Why::Failed(failure))),
                    Some(Ok(None)) | None => Err(self.stop(Why::Writes)),
                }
            }
            Kind::Read(read) => {
                self.view.note_read(spec.keys_of(&args));
                let reply = read_for_script(spec, read, self.view, &args);
                if let Some(what) = self.view.exceeded() {
                    return Err(self.stop(Why::Failed(Failure::Exceeded(what))));
                }
                reply.map_err(|error| self.stop(Why::Failed(Failure::Store(error))))
            }
            Kind::Connection(Connection::Select) => Err(self.stop(Why::Writes)),
            Kind::Connection(command) => {
                let Some(message) = command.message(&args) else {
                    return Ok(of_session(command, &args, self.view.clock()));
                };
                if self.read_only {
                    return Ok(Reply::error(READ_ONLY));
                }
                // The log has the error for a script that publishes too much.
                if self.writable.take(&args).is_err() {
                    return Err(self.stop(Why::Writes));
                }
                self.view.publish(message);
                Ok(NOT_COUNTED)
            }
        }
    }
}
