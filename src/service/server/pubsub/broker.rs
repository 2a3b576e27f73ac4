//! Delivers published messages to the subscribers of all nodes.
//!
//! The master delivers a message to its own clients and sends it to the other nodes. They deliver
//! it to theirs and acknowledge it with the number of receivers. A node that is unreachable or too
//! slow counts as having none. Until it responds again, publishers wait for it only if it is needed
//! for a majority. With neither a majority nor the read lease, this node may no longer be the
//! master, and the publisher gets UNCERTAIN.
//!
//! The messages of one pipeline travel in batches, each with one frame and at most one acknowledgement.
//! Those of a log entry travel in the log, and the master only announces their place in its order
//! (`forwarded.rs`). A node without subscribers gets only the batches that it must acknowledge
//! (`interest.rs`).
//!
//! Publishers wait while the window of unacknowledged messages is full, which limits them to the
//! speed of the links between nodes.
//!
//! Keyspace notifications are not sent between nodes. Each node gets them from the log and delivers
//! them to its own clients.
//!
//! A client's message on one of Sentinel's channels reaches nobody. Admission refuses it where it
//! can, but an import, a script below cluster version 3 or an older master may still bring one.
//!
//! Delivery between nodes is at most once. Messages are sent under one lock, so every node receives
//! them in the master's order. The subscribers of proxies do not depend on it; see `sequence.rs`.

use std::collections::{BTreeMap, HashSet, VecDeque};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use parking_lot::{Mutex, RwLock};

use crate::keyspace::{ChannelMessage, Published, V5};
use crate::node::{NodeMessage, Publication, Role, Status};
use crate::paxos::{Ballot, Index, NodeId};
use crate::server::clients::mailbox::Kind;
use crate::server::clients::registry::Client;
use crate::server::pubsub::census::{Census, Reporter};
use crate::server::pubsub::forwarded::{Batch, Forwarded};
use crate::server::pubsub::history::{History, messages_in};
use crate::server::pubsub::interest::Interest;
use crate::server::pubsub::receivers::{AwaitedCount, AwaitedCounts};
use crate::server::pubsub::sequence::Sequence;
use crate::server::pubsub::subscriptions::{Audience, Subscriptions};

/// How long a publisher waits for acknowledgements, in microseconds.
const REPLY_TIMEOUT_US: u64 = 1_000_000;
/// The assumed minimum speed of the links between nodes (4 MB/s). The acknowledgement timeout is
/// extended by the time needed to send the unacknowledged bytes at this speed.
const BYTES_PER_US: u64 = 4;
/// No pub/sub message is sent to other nodes while this many bytes are unacknowledged. A peer's
/// send queue can hold this many bytes plus one message of the maximum size.
const WINDOW_BYTES: usize = 8 << 20;
/// The size of a batch, unless it has only one message.
const BATCH_BYTES_MAX: usize = 64 << 10;
/// What a message adds to the size of a batch besides its channel and its content.
const MESSAGE_OVERHEAD_BYTES: usize = 8;

/// Sends a frame to another node, and returns false if that node is unreachable. It must not block.
pub type SendFrame = Box<dyn Fn(NodeId, Bytes) -> bool + Send + Sync>;

struct OtherNodes {
    /// The other members, and the number of members with a vote.
    members: RwLock<(Vec<NodeId>, usize)>,
    send: SendFrame,
}

/// Routes messages between publishers, local subscribers and other nodes.
#[derive(Default)]
pub struct Broker {
    sequence: Sequence,
    /// The other nodes; unset before [`Broker::connect`].
    others: OnceLock<OtherNodes>,
    sent: Mutex<Sent>,
    /// It is locked before the subscriptions.
    reporter: Mutex<Reporter>,
    census: RwLock<Census>,
    interest: Mutex<Interest>,
    /// It is locked before the sequence, and never together with `sent`.
    forwarded: Mutex<Forwarded>,
    /// It is locked before the subscriptions and the census.
    awaited: AwaitedCounts,
}

/// The state of the messages sent to other nodes, including the subscriber counts that their
/// publishers are waiting for.
#[derive(Default)]
struct Sent {
    next: u64,
    receipts: BTreeMap<u64, Receipt>,
    /// The nodes whose last acknowledgement did not arrive in time.
    silent: HashSet<NodeId>,
    /// The nodes that want only the messages that they must acknowledge.
    uninterested: HashSet<NodeId>,
    /// Whether all nodes know batches of several messages, and announcements of entries.
    has_batches: bool,
    /// The ballot of the entry whose messages are about to be published.
    ballot: Option<Ballot>,
    /// The sent batches, starting with the oldest that is unacknowledged.
    window: VecDeque<InFlight>,
    window_bytes: usize,
    /// The publishers that wait until fewer bytes are unacknowledged, in order of arrival.
    held: Vec<Arc<Client>>,
}

/// A batch of messages that was sent to the other nodes.
#[derive(Clone, Copy, Debug)]
pub(in crate::server) struct InFlight {
    pub number: u64,
    /// The number of its messages.
    pub count: usize,
    /// The deadline for other nodes to acknowledge the message, in microseconds on the monotonic
    /// clock that client sessions use.
    pub until_us: u64,
    bytes: usize,
}

fn size_bytes(message: &ChannelMessage) -> usize {
    MESSAGE_OVERHEAD_BYTES + message.channel.len() + message.payload.len()
}

fn parts(message: &ChannelMessage) -> (bool, Bytes, Bytes) {
    (message.sharded, message.channel.clone(), message.payload.clone())
}

fn from_parts(messages: Vec<(bool, Bytes, Bytes)>) -> Vec<ChannelMessage> {
    let join = |(sharded, channel, payload)| ChannelMessage { sharded, channel, payload };
    messages.into_iter().map(join).collect()
}

/// Encodes a batch. One message has the form that all releases know.
fn encode(number: Option<u64>, batch: &[ChannelMessage]) -> Bytes {
    if let [message] = batch {
        let (sharded, channel, payload) = parts(message);
        return NodeMessage::Publish { number, sharded, channel, payload }.encode();
    }
    NodeMessage::PublishBatch { number, messages: batch.iter().map(parts).collect() }.encode()
}

impl Sent {
    /// Returns the first batch of `messages`, which must not be empty.
    fn first_batch<'m>(&self, messages: &'m [ChannelMessage]) -> &'m [ChannelMessage] {
        let mut bytes = 0;
        let fitting = messages.iter().take_while(|message| {
            bytes += size_bytes(message);
            self.has_batches && bytes <= BATCH_BYTES_MAX
        });
        &messages[..fitting.count().max(1)]
    }

    /// Drops the oldest messages from the window of in-flight messages if they are acknowledged or
    /// overdue, and wakes publishers if that frees space.
    fn advance_window(&mut self, now_us: u64) {
        let is_awaited = |message: &InFlight| {
            let unanswered = self.receipts.get(&message.number).map(|it| &it.unanswered[..]);
            now_us < message.until_us
                && unanswered.unwrap_or_default().iter().any(|node| !self.silent.contains(node))
        };
        while let Some(message) = self.window.pop_front_if(|message| !is_awaited(message)) {
            self.window_bytes -= message.bytes;
        }
        if self.window_bytes < WINDOW_BYTES {
            self.held.drain(..).for_each(|publisher| publisher.notify());
        }
    }
}

struct Receipt {
    /// The number of deliveries reported so far, for each message.
    receivers: Vec<u64>,
    /// The number of nodes that have the message, including this one.
    nodes: usize,
    unanswered: Vec<NodeId>,
    publisher: Option<Arc<Client>>,
}

impl Receipt {
    fn is_complete(&self, majority: usize, silent: &HashSet<NodeId>) -> bool {
        self.nodes >= majority && self.unanswered.iter().all(|node| silent.contains(node))
    }
}

/// The delivery status of a published batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::server) enum Received {
    /// Delivery is complete. The values are the numbers of subscribers that received each message.
    By(Vec<u64>),
    /// More acknowledgements may arrive.
    Pending,
    /// The batch did not reach a majority of the nodes in time. The values count the subscribers that
    /// are known to have received each message.
    Unconfirmed(Vec<u64>),
}

impl Broker {
    /// Creates a broker. `seed` should differ between starts, so that acknowledgements meant for an
    /// earlier process are ignored.
    pub fn new(seed: u64) -> Broker {
        let sent = Mutex::new(Sent { next: seed, ..Sent::default() });
        Broker { sent, ..Broker::default() }
    }

    pub(in crate::server) fn subscriptions(&self) -> &Subscriptions {
        &self.sequence.subscriptions
    }

    /// Returns the order of this node's messages.
    pub fn sequence(&self) -> &Sequence {
        &self.sequence
    }

    /// Publishes an event of Sentinel to this node's subscribers only. Returns the number of
    /// deliveries.
    pub fn publish_locally(&self, channel: &str, message: &str) -> u64 {
        debug_assert!(
            ChannelMessage::is_reserved(channel.as_bytes()),
            "clients can forge {channel}"
        );
        let message = ChannelMessage::new(false, channel.as_bytes(), message.as_bytes());
        self.subscriptions().deliver(&message)
    }

    /// Wakes, in batches, the subscribers of channels that have many subscribers. It never returns,
    /// and must run on an I/O thread.
    pub async fn wake_subscribers(&self) {
        self.subscriptions().wake_queue().run().await;
    }

    /// Sets the other nodes and the function that sends to them. It must be called at most once.
    pub fn connect(&self, nodes: Vec<NodeId>, send: SendFrame) {
        let voters = nodes.len() + 1;
        let others = self.others.set(OtherNodes { members: RwLock::new((nodes, voters)), send });
        assert!(others.is_ok(), "the other nodes are already set");
    }

    /// Replaces the other nodes. `voters` is the number of members with a vote.
    pub fn set_members(&self, nodes: Vec<NodeId>, voters: usize) {
        if let Some(others) = self.others.get() {
            *others.members.write() = (nodes, voters);
        }
    }

    /// Does the periodic work for a node with this status. `now_us` is the time on the monotonic clock.
    #[doc(hidden)]
    pub fn tick(&self, status: &Status, now_us: u64) {
        // A node that lags may get announcements before it has applied the change of the version.
        self.check_forwarded(now_us);
        if status.cluster.is_some_and(|(_, version)| version >= V5) {
            let leads = matches!(status.role, Role::Master | Role::Leader);
            self.tick_in_version_5(status.master.filter(|_| !leads), now_us);
        }
    }

    fn check_forwarded(&self, now_us: u64) {
        self.deliver_forwarded(|it| it.check(self.sequence.position().entry, now_us));
    }

    /// `master` is the other node that takes this one's reports.
    fn tick_in_version_5(&self, master: Option<NodeId>, now_us: u64) {
        self.sent.lock().has_batches = true;
        if master.is_some() {
            self.send_to_all_again();
        }
        let has_subscribers = self.subscriptions().awaits_clients();
        self.interest
            .lock()
            .tick(master, has_subscribers, now_us, &|to, it| self.send(to, it.encode()));
        self.census.write().tick(now_us);
        let is_due = self.reporter.lock().tick(self.subscriptions(), master, now_us);
        self.report_subscribers(is_due);
    }

    /// Forgets which nodes have declined messages, because a later report may have been lost.
    pub(in crate::server) fn send_to_all_again(&self) {
        self.sent.lock().uninterested.clear();
    }

    /// Makes sure that the master sends its messages to this node.
    ///
    /// # Errors
    /// The subscriber must try again when it is woken, or at the returned time.
    pub(in crate::server) fn ask_for_messages(
        &self,
        subscriber: Option<&Arc<Client>>,
        now_us: u64,
    ) -> Result<(), u64> {
        self.interest.lock().ask(subscriber, now_us, &|to, it| self.send(to, it.encode()))
    }

    /// Tells the master which counts of subscribers have changed. With `is_due`, it also hears of none.
    pub(in crate::server) fn report_subscribers(&self, is_due: bool) {
        self.reporter.lock().report(self.subscriptions(), is_due, |to, frame| {
            self.send(to, frame);
        });
    }

    /// Sends a frame whose loss the receiver can handle. Returns false if the node is unreachable.
    fn send(&self, to: NodeId, frame: Bytes) -> bool {
        self.others.get().is_some_and(|others| (others.send)(to, frame))
    }

    /// Returns the number of deliveries that a message of the master would get on all nodes.
    pub(in crate::server) fn count_receivers(&self, message: &ChannelMessage) -> u64 {
        self.subscriptions().count_receivers(message) + self.census.read().count_receivers(message)
    }

    /// Asks for the number of deliveries of a message that is about to enter the log.
    pub(in crate::server) fn await_count(&self, message: &ChannelMessage) -> AwaitedCount {
        self.awaited.insert(message)
    }

    /// Returns all patterns and the channels that begin with `prefix`, with their subscribers on one node
    /// each. Returns `None` if they are too many for a log entry.
    pub(in crate::server) fn subscriptions_for(
        &self,
        prefix: &Bytes,
    ) -> Option<Vec<(Kind, Bytes, u64)>> {
        const LISTED_MAX: usize = 2048;
        const LISTED_BYTES_MAX: usize = 128 << 10;
        let mut listed = Vec::new();
        for kind in [Kind::Channel, Kind::Pattern, Kind::ShardChannel] {
            let prefix = if kind == Kind::Pattern { &Bytes::new() } else { prefix };
            let mut add = |name: &Bytes, count| {
                let is_wanted = name.starts_with(prefix) && listed.len() <= LISTED_MAX;
                listed.extend(is_wanted.then(|| (kind, name.clone(), count)));
                is_wanted
            };
            self.subscriptions().visit_counts(kind, prefix, &mut add);
            self.census.read().visit_counts(kind, prefix, &mut add);
        }
        let bytes: usize = listed.iter().map(|(_, name, _)| name.len()).sum();
        (listed.len() <= LISTED_MAX && bytes <= LISTED_BYTES_MAX).then_some(listed)
    }

    /// Publishes on all nodes without asking for acknowledgements. Returns the number of deliveries.
    pub(in crate::server) fn publish_all(&self, messages: &[ChannelMessage]) -> u64 {
        if messages.is_empty() {
            return 0;
        }
        let sent = self.sent.lock();
        self.send_to_interested(&sent, messages.iter());
        let elsewhere = messages.iter().map(|it| self.census.read().count_receivers(it));
        self.sequence.add_direct(messages).into_iter().chain(elsewhere).sum()
    }

    /// Records the ballot of this node's entry that [`Broker::publish_applied`] gets next.
    pub(in crate::server) fn note_ballot(&self, ballot: Ballot) {
        self.sent.lock().ballot = Some(ballot);
    }

    /// Publishes the messages and keyspace notifications of an applied entry, in order.
    pub(in crate::server) fn publish_applied(&self, publication: Publication) {
        if self.sequence.pass(&publication) {
            return;
        }
        let mut sent = self.sent.lock();
        if publication.is_proposer {
            for message in messages_in(&publication.items) {
                self.awaited.record(message, || self.count_receivers(message));
            }
            self.announce(&mut sent, &publication);
        }
        self.sequence.add_entry(publication);
        drop(sent);
        self.deliver_forwarded(|_| ());
    }

    /// Tells the nodes with subscribers that the messages of an entry are the next ones.
    fn announce(&self, sent: &mut Sent, publication: &Publication) {
        let (index, items) = (Index(publication.index), &publication.items);
        let Some(ballot) =
            sent.ballot.take().filter(|_| sent.has_batches && History::can_keep(items))
        else {
            return self.send_to_interested(sent, messages_in(items));
        };
        if messages_in(items).next().is_some() {
            for node in self.interested_nodes(sent) {
                self.send(node, NodeMessage::PublishLogged { ballot, index }.encode());
            }
        }
    }

    /// Publishes the first batch of `messages`, which must not be empty, and counts its receivers until
    /// [`Broker::forget`]. `publisher` is woken when the count is complete.
    ///
    /// # Errors
    /// Too many bytes are unacknowledged, and nothing was published. `publisher` is woken when
    /// there is space, and should retry at the returned time at the latest.
    pub(in crate::server) fn publish(
        &self,
        messages: &[ChannelMessage],
        publisher: Option<Arc<Client>>,
        now_us: u64,
    ) -> Result<InFlight, u64> {
        let sent = &mut *self.sent.lock();
        sent.advance_window(now_us);
        if let Some(oldest) = sent.window.front().filter(|_| sent.window_bytes >= WINDOW_BYTES) {
            sent.held.extend(publisher);
            return Err(oldest.until_us);
        }
        let (number, batch) = (sent.next, sent.first_batch(messages));
        let bytes = batch.iter().map(size_bytes).sum();
        sent.next = number.wrapping_add(1);
        let receivers = self.sequence.add_direct(batch);
        let (mut unanswered, frame) = (self.other_nodes(), encode(Some(number), batch));
        unanswered.retain(|node| self.send(*node, frame.clone()));
        sent.receipts.insert(number, Receipt { receivers, nodes: 1, unanswered, publisher });
        sent.window_bytes += bytes;
        let until_us = now_us + REPLY_TIMEOUT_US + sent.window_bytes as u64 / BYTES_PER_US;
        let in_flight = InFlight { number, count: batch.len(), until_us, bytes };
        sent.window.push_back(in_flight);
        Ok(in_flight)
    }

    fn other_nodes(&self) -> Vec<NodeId> {
        self.others.get().map(|others| others.members.read().0.clone()).unwrap_or_default()
    }

    fn interested_nodes(&self, sent: &Sent) -> Vec<NodeId> {
        let mut nodes = self.other_nodes();
        nodes.retain(|node| !sent.uninterested.contains(node));
        nodes
    }

    /// Sends messages that need no acknowledgement to the nodes that want them.
    fn send_to_interested<'m>(
        &self,
        sent: &Sent,
        messages: impl Iterator<Item = &'m ChannelMessage>,
    ) {
        let nodes = self.interested_nodes(sent);
        if nodes.is_empty() {
            return;
        }
        let messages: Vec<_> = messages.filter(|it| !it.imitates_sentinel()).cloned().collect();
        let mut rest = &messages[..];
        while !rest.is_empty() {
            let batch = sent.first_batch(rest);
            let frame = encode(None, batch);
            for node in &nodes {
                self.send(*node, frame.clone());
            }
            rest = &rest[batch.len()..];
        }
    }

    /// Returns the delivery status of the published batch `number`. `is_over` is true if the
    /// deadline for other nodes to acknowledge it has passed.
    pub(in crate::server) fn received(&self, number: u64, is_over: bool) -> Received {
        let sent = &mut *self.sent.lock();
        let Some(receipt) = sent.receipts.get(&number) else {
            return Received::Unconfirmed(Vec::new());
        };
        if is_over {
            sent.silent.extend(&receipt.unanswered);
        }
        match receipt.is_complete(self.majority(), &sent.silent) {
            true => Received::By(receipt.receivers.clone()),
            false if is_over => Received::Unconfirmed(receipt.receivers.clone()),
            false => Received::Pending,
        }
    }

    /// Stops counting the receivers of a batch.
    pub(in crate::server) fn forget(&self, number: u64) {
        self.sent.lock().receipts.remove(&number);
    }

    fn majority(&self) -> usize {
        self.others.get().map_or(1, |others| others.members.read().1) / 2 + 1
    }

    /// Handles a message or an acknowledgement from another node.
    pub fn receive(&self, from: NodeId, message: NodeMessage) {
        match message {
            NodeMessage::Publish { number, sharded, channel, payload } => {
                let messages = vec![ChannelMessage { sharded, channel, payload }];
                self.deliver_forwarded(|it| it.add_batch(Batch { from, number, messages }));
            }
            NodeMessage::PublishBatch { number, messages } => {
                let messages = from_parts(messages);
                self.deliver_forwarded(|it| it.add_batch(Batch { from, number, messages }));
            }
            NodeMessage::PublishLogged { index, .. } if self.subscriptions().awaits_clients() => {
                self.deliver_forwarded(|it| it.add_entry(from, index.0));
            }
            NodeMessage::LoggedRequest { index } => {
                // An entry is announced and then added to the history under this lock.
                drop(self.sent.lock());
                if let Some(messages) = self.sequence.messages_of(index.0) {
                    let messages = messages.iter().map(parts).collect();
                    self.send(from, NodeMessage::LoggedReply { index, messages }.encode());
                }
            }
            NodeMessage::LoggedReply { index, messages } => {
                self.deliver_forwarded(|it| it.supply(index.0, from_parts(messages)));
            }
            NodeMessage::Received { number, receivers } => self.count(from, number, &[receivers]),
            NodeMessage::ReceivedBatch { number, receivers } => {
                self.count(from, number, &receivers)
            }
            NodeMessage::WantsMessages { is_wanted: false, .. } => {
                self.sent.lock().uninterested.insert(from);
            }
            NodeMessage::WantsMessages { number, is_wanted: true } => {
                self.sent.lock().uninterested.remove(&from);
                self.send(from, NodeMessage::SendsMessages { number }.encode());
            }
            NodeMessage::SendsMessages { number } => self.interest.lock().confirm(from, number),
            NodeMessage::Subscribers { number, counts } => {
                let is_complete = self.census.write().add(from, number, counts);
                if !is_complete {
                    self.send(from, NodeMessage::SubscribersMissed.encode());
                }
            }
            NodeMessage::SubscribersMissed => {
                self.reporter.lock().restart(self.subscriptions(), from);
            }
            _ => (),
        }
    }

    /// Applies `change` to the queue of the master's messages, and delivers those that are ready.
    fn deliver_forwarded(&self, change: impl FnOnce(&mut Forwarded)) {
        let mut forwarded = self.forwarded.lock();
        change(&mut forwarded);
        while let Some(batch) = forwarded.pop(|index| self.sequence.messages_of(index)) {
            self.deliver_batch(batch);
        }
        forwarded.request_missing(|to, index| {
            self.send(to, NodeMessage::LoggedRequest { index: Index(index) }.encode());
        });
    }

    fn deliver_batch(&self, Batch { from, number, messages }: Batch) {
        let mut delivery = self.subscriptions().begin_delivery();
        let post = |it| delivery.post_item(&Published::Message(it), Audience::NotResumable);
        let receivers: Vec<_> = messages.into_iter().map(post).collect();
        delivery.finish(Default::default());
        let Some(number) = number else { return };
        // One message gets the form that all releases know.
        let acknowledgement = match receivers[..] {
            [receivers] => NodeMessage::Received { number, receivers },
            _ => NodeMessage::ReceivedBatch { number, receivers },
        };
        // If it is lost, the publisher waits until its timeout.
        self.send(from, acknowledgement.encode());
    }

    fn count(&self, from: NodeId, number: u64, receivers: &[u64]) {
        let sent = &mut *self.sent.lock();
        sent.silent.remove(&from);
        let Some(receipt) = sent.receipts.get_mut(&number) else { return };
        let Some(position) = receipt.unanswered.iter().position(|node| *node == from) else {
            return;
        };
        receipt.unanswered.swap_remove(position);
        for (total, more) in receipt.receivers.iter_mut().zip(receivers) {
            *total = total.saturating_add(*more);
        }
        receipt.nodes += 1;
        if receipt.is_complete(self.majority(), &sent.silent)
            && let Some(publisher) = &receipt.publisher
        {
            publisher.notify();
        }
        sent.advance_window(0);
    }
}

#[cfg(test)]
mod tests;
