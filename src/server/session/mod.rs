//! One client's conversation.
//!
//! Requests are taken in order. Writes are encoded into a submission, and consecutive ones share
//! it; whatever cannot be answered before they are waits in the caller's queue until the outcome is
//! there. So replies leave strictly in order, and a client reads its own writes.
//!
//! Invariants: while a submission is out, nothing is taken up; a reply is encoded at once only when
//! nothing is gathered, otherwise it joins the line behind the writes before it.
//!
//! Left out: sockets and time limits; they are the connection's.

mod accounting;
mod administration;
mod ahead;
mod arakoon;
mod client;
mod debug;
mod discovery;
mod help;
mod idle;
mod local;
mod monitor;
mod outcomes;
mod own_replies;
mod parked;
mod publishing;
mod read;
mod replies;
mod scripts;
mod subscribing;
mod tracking;
mod transaction;
mod users;
mod versions;
mod watches;
mod write;

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::BytesMut;
use resp::{Protocol, Reply, Request};

use self::accounting::{Account, Fate};
use self::ahead::Ahead;
use self::outcomes::{for_a_read, unknown_command};
use self::parked::Parked;
use self::publishing::Published;
use self::replies::Replies;
use self::transaction::Transaction;
use self::watches::Watches;
use super::blocking::phases::Access;
use super::blocking::waiters::Awaited;
use super::clients::limits::OUTPUT_TURN_BYTES;
use super::clients::registry::Client;
use super::shared::{ClientInfo, Signals};
use super::{Backend, Refusal, Shared, Submission};
use crate::command::connection::{Connection, Server};
use crate::command::scripting::trace;
use crate::command::size_estimate::ENTRY_CHARGE_MAX;
use crate::command::spec::{Kind, Spec};
use crate::command::table;
use crate::planted::{Bug, plants};
use crate::server::statistics::monitors::Monitor;

/// A submission is handed out when it has this many bytes; one command may make it larger.
const SUBMISSION_BYTES_MAX: usize = 1 << 20;
/// Replies that wait for one submission at most.
const GATHERED_MAX: usize = 16_384;
/// How long a pipeline runs before the other connections of its thread get their turn.
const TIME_SLICE_US: u64 = 2_000;
/// While writes are gathered the slice is this long: a turn that ends early costs an entry of the log.
const GATHERING_TIME_SLICE_US: u64 = 20_000;

/// What the connection does next.
#[derive(Debug, PartialEq, Eq)]
pub enum Step {
    /// Send what was encoded and read more. Requests are left over when the replies so far are many
    /// bytes or the time slice has ended: handle them after other connections have had their turn.
    Idle,
    /// Propose this, then call [`Session::complete`] with the outcome, then [`Session::handle`].
    Submit(Submission),
    /// Send what was encoded, and call [`Session::handle`] again when the connection is called, or after
    /// this much time. Sooner does no harm.
    Park(Option<Duration>),
    /// Send what was encoded, then call [`Session::handle_for_long`]: the first request takes long.
    Long,
    /// Send what was encoded, then close.
    Close,
}

/// What became of one request.
enum Taken {
    /// It was answered, queued or encoded.
    Done,
    /// It must wait for what is gathered; it stays the first of the queue.
    Later,
    /// It was encoded, and what is gathered must be submitted before anything else.
    Submit,
    /// It must wait for this, and is to look again after that time; it stays the first of the queue.
    Park(Option<Awaited>, Option<Duration>),
    /// It may hold others of this thread up; it stays the first of the queue.
    Long,
    /// The conversation is over.
    Close,
}

/// A reply in line, behind a submission.
enum Gathered {
    /// Known already.
    Known(Reply),
    /// The reply of the submission's next item, a command with this place in the table.
    Item(usize),
    /// The next item is a transaction, begun by a command with this place.
    Transaction(transaction::Layout, usize),
    /// The next item is a clock item that a waiting read needs; nobody sees its reply.
    Clock,
}

/// One client's side of the conversation.
pub struct Session {
    shared: Arc<Shared>,
    id: u64,
    signals: Arc<Signals>,
    /// The last command's place in the table, and one more.
    last: usize,
    replies: Replies,
    protocol: Protocol,
    db: u8,
    /// READONLY: reads this node's own state.
    read_only: bool,
    /// CLIENT CAPA redirect: it follows REDIRECT.
    redirects: bool,
    /// AK.ATLEAST: no state of an earlier index is read.
    at_least: u64,
    transaction: Option<Transaction>,
    watches: Watches,
    items: BytesMut,
    count: u32,
    /// What the results of the items may come to.
    charge: usize,
    /// The largest of the results, and of the items.
    largest: usize,
    gathered: Vec<Gathered>,
    /// What the items may do to keys that other clients wait for.
    access: Option<Access>,
    /// The time of day of the entry that applied the last submission, in ms since the epoch.
    entry_time_ms: u64,
    /// The submission that is out.
    submitted: Option<Submission>,
    /// The request at the head of the queue met a due key and is being read again.
    retry: Option<Retry>,
    /// What reads further behind in the queue answer.
    ahead: Ahead,
    /// What else it waits for,
    parked: Option<Parked>,
    /// and who will call its connection when it is there.
    awaited: Option<Awaited>,
    /// The slots for the range deletions of the current request.
    deletion_ticket: Option<super::blocking::deletion_queue::Ticket>,
    /// Its socket, if there is one.
    connection: Option<Arc<Client>>,
    /// Nobody else needs this thread.
    takes_long: bool,
    published: Published,
    account: Account,
    /// MONITOR
    monitor: Option<Monitor>,
    /// What the scripts of the request at hand have called on a view, while there are monitors.
    script_calls: trace::Calls,
    tracking: Option<tracking::TrackingMode>,
    /// For reads that answer something random.
    random: fastrand::Rng,
    /// See [`Session::seed`].
    seed: Option<u64>,
}

/// A read that waits for the log's clock.
struct Retry {
    /// The time it reads at.
    now_ms: u64,
    attempts: u32,
    refusal: Option<Refusal>,
}

impl Session {
    /// A session for a client that has just connected from `address` to `local_address`. No other
    /// client of the node ever has the same `id`.
    pub fn new(shared: Arc<Shared>, id: u64, address: String, local_address: String) -> Session {
        let client = ClientInfo { address, local_address, protocol: 2, ..ClientInfo::default() };
        let signals = client.signals.clone();
        shared.enter(id, client);
        let random = fastrand::Rng::with_seed(shared.seed.wrapping_add(id));
        Session {
            shared,
            id,
            signals,
            last: 0,
            replies: Replies::Sent,
            protocol: Protocol::Resp2,
            db: 0,
            read_only: false,
            redirects: false,
            at_least: 0,
            transaction: None,
            watches: Watches::default(),
            items: BytesMut::new(),
            count: 0,
            charge: 0,
            largest: 0,
            gathered: Vec::new(),
            access: None,
            entry_time_ms: 0,
            submitted: None,
            retry: None,
            ahead: Ahead::default(),
            parked: None,
            awaited: None,
            deletion_ticket: None,
            connection: None,
            takes_long: false,
            published: Published::default(),
            account: Account::new(),
            monitor: None,
            script_calls: Vec::new(),
            tracking: None,
            random,
            seed: None,
        }
    }

    /// The socket behind it, for CLIENT LIST and CLIENT KILL.
    pub fn connected(mut self, connection: Arc<Client>) -> Session {
        self.shared.update(self.id, |client| client.connection = Some(connection.clone()));
        self.signals
            .mailbox
            .connect(connection.clone(), self.shared.parameters.output_limits.clone());
        self.connection = Some(connection);
        self
    }

    /// The protocol that replies are encoded in from now on.
    pub fn protocol(&self) -> Protocol {
        self.protocol
    }

    /// The client's number, as CLIENT ID answers it.
    pub fn id(&self) -> u64 {
        self.id
    }

    /// READONLY is on: the connection may stay when the node is no longer master.
    pub fn is_read_only(&self) -> bool {
        self.read_only
    }

    /// Takes requests from the front of the queue and encodes replies, until the queue is empty, a
    /// submission is to be made, or the conversation ends. A request that must wait stays queued.
    pub fn handle(
        &mut self,
        requests: &mut VecDeque<Request>,
        out: &mut BytesMut,
        backend: &dyn Backend,
    ) -> Step {
        assert!(self.submitted.is_none(), "client {} has a submission out", self.id);
        let before = requests.len();
        self.begin_account();
        let step = self.take(requests, out, backend);
        self.ahead.clear();
        self.end_account();
        self.shared.count_commands((before - requests.len()) as u64);
        self.signals.last.store(self.last, Ordering::Relaxed);
        let queued = self.transaction.as_ref().map_or(0, |transaction| transaction.len() + 1);
        self.signals.queued.store(queued, Ordering::Relaxed);
        step
    }

    /// The same on a thread that nobody else needs, after [`Step::Long`].
    pub fn handle_for_long(
        &mut self,
        requests: &mut VecDeque<Request>,
        out: &mut BytesMut,
        backend: &dyn Backend,
    ) -> Step {
        self.takes_long = true;
        let step = self.handle(requests, out, backend);
        self.takes_long = false;
        step
    }

    fn take(
        &mut self,
        requests: &mut VecDeque<Request>,
        out: &mut BytesMut,
        backend: &dyn Backend,
    ) -> Step {
        if self.signals.killed.load(Ordering::Relaxed) {
            requests.clear();
            return Step::Close;
        }
        if requests.is_empty() {
            // Whoever waits leaves its request there, unless the connection ends.
            self.end_blocked(out);
        }
        while let Some(taken) = self.go_on_counting(out, backend) {
            let Taken::Park(awaited, longest) = taken else { return Step::Close };
            if let Some(step) = self.park(awaited, longest) {
                return step;
            }
        }
        let began_us = if requests.len() > 1 { self.shared.now_us() } else { u64::MAX };
        while let Some(request) = requests.front() {
            self.begin_replies();
            self.account.fate = Fate::Unknown;
            self.ahead.next();
            let watched = self.shared.monitors.any();
            let shown = watched.then(|| self.to_show(&request.arguments));
            let taken = self.one(requests, out, backend);
            if matches!(taken, Taken::Done | Taken::Submit | Taken::Close) {
                if let Some(shown) = shown {
                    self.show(shown);
                }
                self.end_command(&request.arguments, requests.len() == 1);
                (self.retry, self.seed) = (None, None);
            }
            match taken {
                Taken::Done => {
                    let waited = matches!(self.parked, Some(Parked::Blocked(_)));
                    self.unpark();
                    self.deletion_ticket = None;
                    if waited {
                        self.deliver(out);
                    }
                    requests.pop_front();
                    if self.end_replies() {
                        return self.submit();
                    }
                }
                Taken::Later => return self.submit(),
                Taken::Submit => {
                    requests.pop_front();
                    self.end_replies();
                    return self.submit();
                }
                Taken::Park(awaited, longest) => match self.park(awaited, longest) {
                    Some(step) => return step,
                    None => continue,
                },
                Taken::Long if self.count > 0 => return self.submit(),
                Taken::Long => return Step::Long,
                Taken::Close => {
                    requests.clear();
                    return Step::Close;
                }
            }
            if self.count == 0 && out.len() >= OUTPUT_TURN_BYTES {
                return Step::Idle;
            }
            let large = self.items.len() >= SUBMISSION_BYTES_MAX || self.charge >= ENTRY_CHARGE_MAX;
            if large || self.gathered.len() >= GATHERED_MAX {
                return self.submit();
            }
            if out.len() >= OUTPUT_TURN_BYTES || !requests.is_empty() && self.slice_ended(began_us)
            {
                break;
            }
        }
        if self.count > 0 { self.submit() } else { Step::Idle }
    }

    /// Whether the turn that began at this time is over. Replies that were read ahead cost no look at the clock.
    fn slice_ended(&self, began_us: u64) -> bool {
        let slice_us = if self.count == 0 { TIME_SLICE_US } else { GATHERING_TIME_SLICE_US };
        self.ahead.is_empty() && self.shared.now_us().saturating_sub(began_us) >= slice_us
    }

    fn submit(&mut self) -> Step {
        assert!(self.count > 0, "client {} waits for nothing", self.id);
        let charge = std::mem::take(&mut self.charge);
        self.largest = 0;
        let items = std::mem::take(&mut self.items).freeze();
        let keepers = self.take_keepers(self.count);
        let submission = Submission { items, count: self.count, charge, keepers };
        self.count = 0;
        self.submitted = Some(submission.clone());
        Step::Submit(submission)
    }

    /// Takes the first of these.
    fn one(
        &mut self,
        requests: &VecDeque<Request>,
        out: &mut BytesMut,
        backend: &dyn Backend,
    ) -> Taken {
        let args = &requests[0].arguments[..];
        let Some(name) = args.first() else {
            // The decoder skips empty requests, as Redis does.
            return Taken::Done;
        };
        let Some((place, spec)) = table::find_place(name) else {
            return self.reject(None, unknown_command(args), out);
        };
        self.last = place + 1;
        if let Err(reply) = spec.check_arity(args) {
            self.count_rejected(place, spec, args);
            return self.reject(Some(spec), reply, out);
        }
        let place = table::place_of_call(place, spec, args);
        let spec = spec.of_call(args);
        if self.only_listens() && !subscribing::may_listener_say(spec) {
            return self.emit(subscribing::listener_may_not(spec), out);
        }
        if let Some(left_ms) = self.held_ms(spec, backend) {
            if !self.gathered.is_empty() {
                return Taken::Later;
            }
            return Taken::Park(Some(Awaited::Unpaused), Some(Duration::from_millis(left_ms)));
        }
        if matches!(self.parked, Some(Parked::Blocked(_))) {
            self.begin_command(place, spec, args);
            return self.block(spec, args, out, backend);
        }
        let refused = self.monitor.as_ref().and_then(|_| monitor::monitor_may_not(spec));
        let mut refused = refused.or_else(|| self.refused(spec, args, backend));
        // Last, because a command that is refused anyway must not raise the cluster version.
        if refused.is_none() {
            match self.gate(spec, args, backend) {
                versions::Gate::Open => {}
                versions::Gate::Opening if !self.gathered.is_empty() => return Taken::Later,
                versions::Gate::Opening => {
                    return Taken::Park(None, Some(versions::RAISE_POLLED_EVERY));
                }
                versions::Gate::Closed(reply) => refused = Some(reply),
            }
        }
        if refused.is_none()
            && let Some(wait) = self.wait_for_deletion_slots(spec, backend)
        {
            return wait;
        }
        self.begin_command(place, spec, args);
        if let Some(refused) = refused {
            self.count_rejected(place, spec, args);
            return self.reject(Some(spec), refused, out);
        }
        if self.transaction.is_some()
            && let Some(refused) = subscribing::refused_in_transaction(spec, args)
        {
            return self.reject(Some(spec), refused, out);
        }
        if !self.takes_long && self.compiles_for_long(spec, args) {
            return Taken::Long;
        }
        let with_script = self.with_script(spec, args, backend);
        let (spec, args) = match &with_script {
            Some(args) => (table::find_call(args).expect("it is EVAL"), &args[..]),
            None => (spec, args),
        };
        if self.transaction.is_some() && !transaction::runs_at_once(spec) {
            return self.queue(spec, args, out, backend);
        }
        if !self.takes_long && discovery::looks_at_all_keys(spec, args) {
            return Taken::Long;
        }
        if !self.join_phase(spec, args) {
            return Taken::Later;
        }
        match spec.kind {
            Kind::Write { .. } | Kind::Read(_) if spec.waits(args).is_some() => {
                self.block(spec, args, out, backend)
            }
            Kind::Write { check, .. } if spec.runs_lua() => {
                self.script(spec, check, args, out, backend)
            }
            Kind::Write { check, .. } => self.write(spec, check, args, out, backend),
            Kind::Read(read) => self.read(spec, read, args, requests, out, backend),
            Kind::Connection(Connection::Exec) => self.exec(out, backend),
            Kind::Connection(Connection::Watch) => self.watch(args, out, backend),
            Kind::Connection(Connection::Wait) => self.wait(args, false, out, backend),
            Kind::Connection(Connection::WaitAof) => self.wait(args, true, out, backend),
            Kind::Connection(Connection::Server(Server::Debug)) => self.debug(args, out, backend),
            Kind::Connection(Connection::Server(Server::Save)) => self.save(out, backend),
            Kind::Connection(Connection::Server(Server::Monitor)) => self.begin_monitor(out),
            Kind::Connection(command) if subscribing::is_subscription(spec) => {
                self.subscription(command, args, out)
            }
            Kind::Connection(_) if spec.publishes() => self.publish(spec, requests, out, backend),
            Kind::Connection(command) => self.local(command, args, out, backend),
        }
    }

    /// For how many ms CLIENT PAUSE still holds a command back. One that was begun goes on.
    fn held_ms(&self, spec: &Spec, backend: &dyn Backend) -> Option<u64> {
        if self.parked.is_some() || self.retry.is_some() {
            return None;
        }
        let is_exec = matches!(spec.kind, Kind::Connection(Connection::Exec));
        let transaction = self.transaction.as_ref().filter(|_| is_exec);
        let is_write = spec.is_write()
            || spec.publishes()
            || transaction.is_some_and(|it| it.has_write() || it.publishes());
        self.shared.pause.left_ms(is_write, || backend.stamp_ms())
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        self.end_tracking();
        if !plants(Bug::GoneWaiterServed) {
            self.unpark();
        }
        self.forget_published();
        self.unsubscribe_all();
        self.shared.leave(self.id);
    }
}
