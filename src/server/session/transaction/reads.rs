//! EXEC without the log: of reads, and of scripts that turn out to write nothing.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::atomic::AtomicBool;

use bytes::{Bytes, BytesMut};
use resp::Reply;

use super::{Queued, Transaction};
use crate::command::connection::Connection;
use crate::command::limits::may_be_limit_error;
use crate::command::outcome::run_read;
use crate::command::parse::parse_db;
use crate::command::scripting::trace;
use crate::command::spec::{Behaviour, Kind};
use crate::keyspace::{Allowance, ChannelMessage, Exceeded, ReadError, View};
use crate::server::session::own_replies::OwnReplies;
use crate::server::session::read::{BRIEF, Met, NoResult};
use crate::server::session::tracking::ScriptReads;
use crate::server::session::watches::Watches;
use crate::server::session::{Session, Taken, idle, scripts, subscribing};
use crate::server::{Backend, Shared};
use crate::store::{Rows, StoreError};

/// Scripts that publish more are left to the log, which bounds what a transaction holds in memory.
const PUBLISHED_BYTES_MAX: usize = 16 << 20;

/// What a view has made of one command.
#[derive(Default)]
struct Part {
    /// `None`: the session answers it.
    reply: Option<Reply>,
    published: Vec<ChannelMessage>,
}

/// What a view has made of a transaction.
enum Viewed {
    Parts(Vec<Part>),
    /// None of it is run.
    Refused(Reply),
    /// The script at this position writes.
    Writes(usize),
}

/// A transaction with all that it needs of its session.
struct Reader<'a> {
    queue: &'a [Queued],
    /// For each SCAN its arguments with a place for the cursor.
    scans: Vec<Option<Result<Vec<Bytes>, Reply>>>,
    watches: &'a Watches,
    db: u8,
    /// See [`scripts::list`].
    shared: Option<&'a Shared>,
    script_reads: Option<ScriptReads>,
}

impl Session {
    /// `None`: it needs the log, and is still open.
    pub(super) fn exec_reads(
        &mut self,
        out: &mut BytesMut,
        backend: &dyn Backend,
    ) -> Option<Taken> {
        let transaction = self.transaction.take()?;
        let (queue, watches) = (&transaction.queue[..], std::mem::take(&mut self.watches));
        self.track(queue.iter().map(|queued| (queued.spec, &queued.args[..])));
        let shared = transaction.runs_lua().then(|| self.shared.clone());
        // Before the view is taken: the table of cursors has its own lock.
        let scan = |queued: &Queued| {
            queued.spec.does(Behaviour::HasCursor).then(|| self.with_place(&queued.args))
        };
        let reader = Reader {
            queue,
            scans: queue.iter().map(scan).collect(),
            watches: &watches,
            db: self.db,
            shared: shared.as_deref(),
            script_reads: self.script_reads(),
        };
        let (seed, signals) = (self.seed(), self.signals.clone());
        let viewed = self.view(backend, &mut |rows, now_ms, allowance| {
            let mut views = Views::new(rows, now_ms, seed, allowance, &signals.killed);
            Ok((reader.read(&mut views)?, views.met))
        });
        let taken = match viewed.and_then(|viewed| may_publish(viewed, backend)) {
            Ok(Viewed::Parts(parts)) => {
                return Some(self.answer_parts(&transaction, parts, out, backend));
            }
            Ok(Viewed::Refused(reply)) => return Some(self.emit(reply, out)),
            Ok(Viewed::Writes(position)) => {
                self.shared.scripts.writers.add(&queue[position].args[1], self.shared.now_us());
                None
            }
            // The same EXEC is taken up again when the clock has advanced, or on another thread.
            Err(no_result @ (NoResult::Again | NoResult::Long)) => {
                Some(self.without_result(no_result, None, out, backend))
            }
            Err(no_result) => {
                let key = queue.iter().find_map(Queued::first_key);
                return Some(self.without_result(no_result, key, out, backend));
            }
        };
        (self.transaction, self.watches) = (Some(transaction), watches);
        taken
    }

    fn answer_parts(
        &mut self,
        Transaction { queue, .. }: &Transaction,
        parts: Vec<Part>,
        out: &mut BytesMut,
        backend: &dyn Backend,
    ) -> Taken {
        self.forget_caching();
        let failed = queue.iter().zip(&parts).find_map(|(queued, part)| {
            part.reply
                .as_ref()
                .filter(|reply| queued.spec.is_assertion() && matches!(reply, Reply::Error(_)))
        });
        if let Some(failed) = failed {
            return self.emit(failed.clone(), out);
        }
        let mut own = OwnReplies::default();
        let merged = queue.iter().zip(parts).map(|(queued, Part { reply, published })| {
            if !published.is_empty() {
                self.shared.publishing.publish_all(&published);
            }
            let reply = match (reply, queued.spec.kind) {
                (Some(reply), _) if queued.spec.does(Behaviour::HasCursor) => {
                    self.with_cursor(reply)
                }
                (Some(reply), _) => self.with_local_scripts(queued.spec, &queued.args, reply),
                (None, Kind::Connection(command)) => {
                    own.bound(self.local_reply(command, &queued.args, backend))
                }
                (None, _) => Reply::Null,
            };
            self.count_in_transaction(queued.place, &reply);
            reply
        });
        let merged = Reply::Array(merged.collect());
        if queue.iter().any(|queued| subscribing::is_subscription(queued.spec)) {
            self.deliver(out);
        }
        self.emit(merged, out)
    }
}

/// In READONLY mode the view may be a replica's, and only the master publishes.
fn may_publish(viewed: Viewed, backend: &dyn Backend) -> Result<Viewed, NoResult> {
    if matches!(&viewed, Viewed::Parts(parts) if parts.iter().any(|part| !part.published.is_empty()))
    {
        backend.lease(u64::MAX).map_err(NoResult::Refused)?;
    }
    Ok(viewed)
}

impl Reader<'_> {
    fn read(&self, views: &mut Views) -> Result<Viewed, StoreError> {
        let allowance = views.left;
        for (db, key, watched) in self.watches.iter() {
            match views.read(db, |view| Ok(view.version(key)))? {
                Ok(version) if version == watched => (),
                Ok(_) => return Ok(Viewed::Refused(Reply::NullArray)),
                Err(ReadError::Exceeded(_)) => return Ok(Viewed::Refused(TOO_MUCH_WATCHED)),
                Err(ReadError::Store(error)) => return Err(error),
            }
        }
        // Scripts that may write count upwards as they do in the log, all others downwards.
        let (mut db, mut scripts_before, mut published_bytes) = (self.db, 0, 0);
        let mut parts = Vec::with_capacity(self.queue.len());
        for (position, (Queued { spec, args, .. }, scan)) in
            self.queue.iter().zip(&self.scans).enumerate()
        {
            let seed = views.seed.wrapping_add(if spec.is_write() {
                scripts_before
            } else {
                !(position as u64)
            });
            scripts_before += u64::from(spec.is_write());
            let part = match (spec.kind, scan.as_ref().map_or(Ok(args), Result::as_ref)) {
                (Kind::Connection(Connection::Select), _) => {
                    db = parse_db(&args[1]).unwrap_or(db);
                    trace::select(db);
                    Part::default()
                }
                (Kind::Connection(_), _) => Part::default(),
                (_, Err(reply)) => Part { reply: Some(reply.clone()), ..Part::default() },
                (kind, Ok(args)) => views.read(db, |view| {
                    view.reseed(seed);
                    let _listed = scripts::list(self.shared, spec, args, view, allowance);
                    let reply = match kind {
                        Kind::Read(read) => Some(run_read(read, view, args)?),
                        _ => idle::reply(spec, args, view)?,
                    };
                    self.script_reads.iter().for_each(|reads| reads.track(view, allowance));
                    Ok(Part { reply, published: view.take_published() })
                })?,
            };
            for message in &part.published {
                published_bytes +=
                    size_of_val(message) + message.channel.len() + message.payload.len();
            }
            if spec.is_write() && (part.reply.is_none() || published_bytes > PUBLISHED_BYTES_MAX) {
                return Ok(Viewed::Writes(position));
            }
            parts.push(part);
            // All of it will be read again: the rest would only hold the next entry up.
            if allowance == BRIEF && views.met.exceeded == Some(Exceeded::Steps) {
                break;
            }
        }
        // Only the log can roll a transaction back, so a script in one that hits a limit has to run there.
        let hit_limit =
            parts.iter().any(|part| part.reply.as_ref().is_some_and(may_be_limit_error));
        let is_read_again = allowance == BRIEF && views.met.exceeded.is_some();
        match self.queue.iter().position(|queued| queued.spec.is_write()) {
            Some(script) if hit_limit && !is_read_again => Ok(Viewed::Writes(script)),
            _ => Ok(Viewed::Parts(parts)),
        }
    }
}

const TOO_MUCH_WATCHED: Reply =
    Reply::Error(Cow::Borrowed("ERR the watched keys are too many, or too large"));

/// The databases that an EXEC looks into, all at one moment and for one allowance.
struct Views<'a> {
    rows: &'a dyn Rows,
    now_ms: u64,
    seed: u64,
    left: Allowance,
    killed: &'a AtomicBool,
    opened: BTreeMap<u8, View<'a>>,
    met: Met,
}

impl<'a> Views<'a> {
    fn new(
        rows: &'a dyn Rows,
        now_ms: u64,
        seed: u64,
        left: Allowance,
        killed: &'a AtomicBool,
    ) -> Views<'a> {
        Views { rows, now_ms, seed, left, killed, opened: BTreeMap::new(), met: Met::default() }
    }

    fn read<T>(
        &mut self,
        db: u8,
        read: impl FnOnce(&View) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let view = match self.opened.entry(db) {
            Entry::Occupied(opened) => opened.into_mut(),
            Entry::Vacant(place) => {
                let view = View::open(self.rows, db, self.now_ms, self.seed)?;
                place.insert(view.until(self.killed))
            }
        };
        view.allow(self.left);
        let result = read(view);
        self.left = view.left();
        self.met.take(view);
        result
    }
}
