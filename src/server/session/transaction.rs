//! MULTI, EXEC and what lies between.
//!
//! A transaction with a write is one item of the log, its watched versions included: it is the log
//! that decides, also when the master changed since WATCH. One that only reads needs no log: one
//! view, versions compared in it, then the lease. What the session answers itself (PING, SELECT)
//! is merged into the replies; SELECT counts for the commands behind it.

mod layout;
mod reads;

use bytes::{Bytes, BytesMut};
use resp::Reply;

pub(super) use self::layout::Layout;
use super::accounting::Fate;
use super::write::unless_deleting;
use super::{Gathered, Session, Taken, discovery};
use crate::command::batch;
use crate::command::connection::Connection;
use crate::command::delete_only::adds_nothing;
use crate::command::parse::{check_command, command_bytes, parse_db};
use crate::command::size_estimate::of_many;
use crate::command::spec::{Behaviour, Kind, Spec};
use crate::keyspace::View;
use crate::planted::{Bug, plants};
use crate::server::{Backend, Refusal};

/// An open MULTI.
#[derive(Default)]
pub(super) struct Transaction {
    queue: Vec<Queued>,
    bytes: usize,
    /// What the results may come to.
    charge: usize,
    /// The largest of them, or of what was sent.
    largest: usize,
    /// A command could not be queued: EXEC will refuse.
    pub(super) aborted: bool,
}

impl Transaction {
    /// How many commands were queued.
    pub(super) fn len(&self) -> usize {
        self.queue.len()
    }

    /// Whether it may need the log.
    pub(super) fn has_write(&self) -> bool {
        self.queue.iter().any(|queued| queued.spec.is_write())
    }

    fn runs_lua(&self) -> bool {
        self.queue.iter().any(|queued| queued.spec.runs_lua())
    }

    /// Whether it has messages for subscribers.
    pub(super) fn publishes(&self) -> bool {
        self.queue.iter().any(|queued| queued.spec.publishes())
    }

    /// The database that the next command would run in; `before`: the first one's.
    fn db(&self, before: u8) -> u8 {
        let mut selects = self.queue.iter().rev().filter(|queued| queued.is_select());
        selects.find_map(|queued| parse_db(&queued.args[1]).ok()).unwrap_or(before)
    }

    /// The level that a node must know to apply it.
    fn level(&self) -> u8 {
        let bounded = |queued: &Queued| {
            // The last ones: a key may be written in two databases.
            queued.spec.is_assertion() || queued.spec.does(Behaviour::ChangesDatabase)
        };
        match self.queue.iter().any(bounded) {
            true => batch::LEVEL_BOUNDED,
            false => {
                let levels = self.queue.iter().map(|queued| queued.spec.level(&queued.args));
                levels.max().unwrap_or(1)
            }
        }
    }
}

struct Queued {
    spec: &'static Spec,
    /// Where it is counted.
    place: usize,
    args: Vec<Bytes>,
}

impl Queued {
    fn is_select(&self) -> bool {
        matches!(self.spec.kind, Kind::Connection(Connection::Select))
    }

    fn first_key(&self) -> Option<&[u8]> {
        self.spec.keys_of(&self.args).next().map(|key| &key[..])
    }
}

/// Whether a command is run at once although a transaction is open.
pub(super) fn runs_at_once(spec: &Spec) -> bool {
    use Connection::{Discard, Exec, Multi, Quit, Reset, Watch};
    matches!(spec.kind, Kind::Connection(Multi | Exec | Discard | Watch | Quit | Reset))
}

impl Session {
    /// What EXEC would run: nothing if the transaction is spoilt.
    pub(super) fn queued_calls(&self) -> impl Iterator<Item = (&'static Spec, &[Bytes])> {
        let transaction = self.transaction.as_ref().filter(|transaction| !transaction.aborted);
        transaction
            .into_iter()
            .flat_map(|it| it.queue.iter().map(|queued| (queued.spec, &queued.args[..])))
    }

    pub(super) fn queue(
        &mut self,
        spec: &'static Spec,
        args: &[Bytes],
        out: &mut BytesMut,
        backend: &dyn Backend,
    ) -> Taken {
        let permitted = match spec.kind {
            Kind::Write { .. } if spec.runs_lua() && self.is_worth_a_try(args, backend) => Ok(()),
            Kind::Write { .. } => unless_deleting(backend.may_write(), || adds_nothing(spec)),
            Kind::Read(_) if !self.read_only => backend.lease(u64::MAX),
            Kind::Connection(_) if spec.publishes() => backend.lease(u64::MAX),
            Kind::Read(_) | Kind::Connection(_) => Ok(()),
        };
        let permitted = permitted.map_err(|refusal| {
            let transaction = self.transaction.as_ref();
            let db = transaction.map_or(self.db, |transaction| transaction.db(self.db));
            self.refuse_in(db, &refusal, spec.keys_of(args).next().map(|key| &key[..]))
        });
        let largest = self.transaction.as_ref().map_or(0, |transaction| transaction.largest);
        let charge = self.charge_of(spec, args, largest, backend);
        let Some(transaction) = &mut self.transaction else {
            return Taken::Done;
        };
        transaction.bytes += command_bytes(args);
        transaction.charge += charge;
        transaction.largest = transaction.largest.max(charge).max(command_bytes(args));
        let permitted = permitted.and_then(|()| check_command(transaction.bytes));
        match permitted.and_then(|()| spec.check_assertion(args)) {
            Ok(()) => {
                // Copies, so that the requests' whole buffers are not kept.
                let args = args.iter().map(|arg| Bytes::copy_from_slice(arg)).collect();
                let place = self.account.place();
                transaction.queue.push(Queued { spec, place, args });
                self.account.fate = Fate::Queued;
                self.emit(Reply::QUEUED, out)
            }
            Err(reply) => {
                transaction.aborted = true;
                self.emit(reply, out)
            }
        }
    }

    /// MULTI.
    pub(super) fn begin_transaction(&mut self) -> Reply {
        if self.transaction.is_some() {
            return Reply::error("ERR MULTI calls can not be nested");
        }
        self.transaction = Some(Transaction::default());
        Reply::OK
    }

    /// DISCARD.
    pub(super) fn discard(&mut self) -> Reply {
        if self.transaction.take().is_none() {
            return Reply::error("ERR DISCARD without MULTI");
        }
        self.watches.clear();
        Reply::OK
    }

    pub(super) fn exec(&mut self, out: &mut BytesMut, backend: &dyn Backend) -> Taken {
        let Some(transaction) = &self.transaction else {
            return self.emit(Reply::error("ERR EXEC without MULTI"), out);
        };
        let queue = &transaction.queue;
        let all_writes = queue.iter().all(|queued| queued.spec.is_write());
        let mut writes = queue.iter().filter(|queued| queued.spec.is_write());
        let is_tried = writes
            .all(|queued| queued.spec.runs_lua() && self.is_worth_a_try(&queued.args, backend));
        let scans = queue.iter().any(|queued| queued.spec.does(Behaviour::Scans));
        if transaction.aborted {
            self.discard();
            let text = "EXECABORT Transaction discarded because of previous errors.";
            return self.emit(Reply::error(text), out);
        }
        if self.watches.are_refused() {
            self.discard();
            let text = "EXECABORT Transaction discarded because WATCH was refused before it.";
            return self.emit(Reply::error(text), out);
        }
        let looks = |queued: &Queued| discovery::looks_at_all_keys(queued.spec, &queued.args);
        if !self.takes_long && queue.iter().any(looks) {
            return Taken::Long;
        }
        let in_line = !is_tried && all_writes;
        if !in_line && !self.gathered.is_empty() {
            return Taken::Later;
        }
        if is_tried && let Some(taken) = self.exec_reads(out, backend) {
            return taken;
        }
        if scans && !backend.is_in_order() {
            if !self.takes_long {
                return Taken::Long;
            }
            backend.put_in_order();
        }
        let Some(transaction) = self.transaction.take() else { return Taken::Done };
        let only_deletes = || transaction.queue.iter().all(|queued| adds_nothing(queued.spec));
        if let Err(refusal) = unless_deleting(self.may_write(backend), only_deletes) {
            self.watches.clear();
            return self.refuse_transaction(&refusal, &transaction, out);
        }
        transaction.queue.iter().for_each(|queued| self.shared.scripts.before_update(queued.spec));
        let watch =
            |(db, key, version): (u8, &Bytes, _)| batch::Watch { db, key: key.clone(), version };
        let mut watches: Vec<batch::Watch> = self.watches.iter().map(watch).collect();
        self.watches.clear();
        if plants(Bug::WatchComparedEarly) {
            if !unchanged(&watches, backend) {
                return self.emit(Reply::NullArray, out);
            }
            watches.clear();
        }
        let many = transaction.queue.iter().map(|queued| of_many(queued.spec, &queued.args)).max();
        self.charge += transaction.charge + many.unwrap_or(0);
        self.track_in_log();
        let item_start = self.items.len();
        batch::encode_level(&mut self.items, transaction.level());
        if transaction.runs_lua() {
            self.encode_seed();
        }
        if all_writes {
            let calls = transaction.queue.iter().map(|queued| (self.db, &queued.args[..]));
            batch::encode_transaction(&mut self.items, &watches, calls);
            self.count += 1;
            let places = transaction.queue.iter().map(|queued| queued.place).collect();
            let layout = Layout::of_log(self.db, places);
            self.gathered.push(Gathered::Transaction(layout, self.account.place()));
            self.count_later();
            let later =
                transaction.queue.iter().any(|queued| queued.spec.does(Behaviour::AnswersLater));
            return if later { Taken::Submit } else { Taken::Done };
        }
        let (layout, calls) = self.lay_out(transaction, backend);
        if layout.is_too_long() {
            self.items.truncate(item_start);
            self.unselect(&layout);
            return self.emit(super::own_replies::TOO_LONG, out);
        }
        let calls = calls.iter().map(|(db, args)| (*db, &args[..]));
        batch::encode_transaction(&mut self.items, &watches, calls);
        self.count += 1;
        self.gathered.push(Gathered::Transaction(layout, self.account.place()));
        self.count_later();
        Taken::Submit
    }

    fn refuse_transaction(
        &mut self,
        refusal: &Refusal,
        transaction: &Transaction,
        out: &mut BytesMut,
    ) -> Taken {
        let key = transaction.queue.iter().find_map(Queued::first_key);
        let reply = self.refuse(refusal, key);
        self.emit(reply, out)
    }
}

/// What [`Bug::WatchComparedEarly`] does instead of leaving it to the log.
fn unchanged(watches: &[batch::Watch], backend: &dyn Backend) -> bool {
    let mut same = true;
    let viewed = backend.with_rows(&mut |rows| {
        same = watches.iter().all(|watch| {
            let version = View::open(rows, watch.db, 0, 0).map(|view| view.version(&watch.key));
            matches!(version, Ok(Ok(version)) if version == watch.version)
        });
    });
    viewed.is_ok() && same
}
