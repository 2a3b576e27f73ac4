//! Delivers published messages to the subscribers of all nodes.
//!
//! The master delivers a message to its own clients and sends it to the other nodes. They deliver
//! it to theirs and acknowledge it with the number of receivers. A node that is unreachable or too
//! slow counts as having none. Until it responds again, publishers wait for it only if it is needed
//! for a majority. With neither a majority nor the read lease, this node may no longer be the
//! master, and the publisher gets UNCERTAIN.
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

use crate::keyspace::{ChannelMessage, Published};
use crate::node::{NodeMessage, Publication};
use crate::paxos::NodeId;
use crate::server::clients::mailbox::Kind;
use crate::server::clients::registry::Client;
use crate::server::pubsub::census::{Census, Reporter};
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
}

/// The state of the messages sent to other nodes, including the subscriber counts that their
/// publishers are waiting for.
#[derive(Default)]
struct Sent {
    next: u64,
    receipts: BTreeMap<u64, Receipt>,
    /// The nodes whose last acknowledgement did not arrive in time.
    silent: HashSet<NodeId>,
    /// The sent messages, starting with the oldest that is unacknowledged.
    window: VecDeque<InFlight>,
    window_bytes: usize,
    /// The publishers that wait until fewer bytes are unacknowledged, in order of arrival.
    held: Vec<Arc<Client>>,
}

/// A message that was sent to the other nodes.
#[derive(Clone, Copy, Debug)]
pub(in crate::server) struct InFlight {
    pub number: u64,
    /// The deadline for other nodes to acknowledge the message, in microseconds on the monotonic
    /// clock that client sessions use.
    pub until_us: u64,
    bytes: usize,
}

impl Sent {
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
    /// The number of deliveries reported so far.
    receivers: u64,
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

/// The delivery status of a published message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::server) enum Received {
    /// Delivery is complete. The value is the number of subscribers that received the message.
    By(u64),
    /// More acknowledgements may arrive.
    Pending,
    /// The message did not reach a majority of the nodes in time. The value is the number of
    /// subscribers that are known to have received it.
    Unconfirmed(u64),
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
        self.subscriptions().deliver(&message, Audience::All)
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

    /// Does the periodic work of `census.rs`. `master` is the other node that wants this one's counts.
    pub(in crate::server) fn tick(&self, master: Option<NodeId>, now_us: u64) {
        self.census.write().tick(now_us);
        let is_due = self.reporter.lock().tick(self.subscriptions(), master, now_us);
        self.report_subscribers(is_due);
    }

    /// Tells the master which counts of subscribers have changed. With `is_due`, it also hears of none.
    pub(in crate::server) fn report_subscribers(&self, is_due: bool) {
        self.reporter.lock().report(self.subscriptions(), is_due, |to, frame| self.send(to, frame));
    }

    /// Sends a frame whose loss the receiver can handle.
    fn send(&self, to: NodeId, frame: Bytes) {
        self.others.get().map(|others| (others.send)(to, frame));
    }

    /// Returns the number of deliveries that a message of the master would get on all nodes.
    pub(in crate::server) fn count_receivers(&self, message: &ChannelMessage) -> u64 {
        self.subscriptions().count_receivers(message) + self.census.read().count_receivers(message)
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
        let _in_order = self.sent.lock();
        let publish = |message| {
            self.send_to_others(None, message);
            self.sequence.add_direct(message) + self.census.read().count_receivers(message)
        };
        messages.iter().map(publish).sum()
    }

    /// Publishes the messages and keyspace notifications of an applied entry, in order.
    pub(in crate::server) fn publish_applied(&self, publication: Publication) {
        if self.sequence.pass(&publication) {
            return;
        }
        let _in_order = self.sent.lock();
        for item in publication.items.iter().filter(|_| publication.is_proposer) {
            if let Published::Message(message) = item {
                self.send_to_others(None, message);
            }
        }
        self.sequence.add_entry(publication);
    }

    /// Publishes a message and counts its receivers until [`Broker::forget`]. `publisher` is woken
    /// when the count is complete.
    ///
    /// # Errors
    /// Too many bytes are unacknowledged, and nothing was published. `publisher` is woken when
    /// there is space, and should retry at the returned time at the latest.
    pub(in crate::server) fn publish(
        &self,
        message: &ChannelMessage,
        publisher: Option<Arc<Client>>,
        now_us: u64,
    ) -> Result<InFlight, u64> {
        let sent = &mut *self.sent.lock();
        sent.advance_window(now_us);
        if let Some(oldest) = sent.window.front().filter(|_| sent.window_bytes >= WINDOW_BYTES) {
            sent.held.extend(publisher);
            return Err(oldest.until_us);
        }
        let (number, bytes) = (sent.next, message.channel.len() + message.payload.len());
        sent.next = number.wrapping_add(1);
        let receivers = self.sequence.add_direct(message);
        let unanswered = self.send_to_others(Some(number), message);
        sent.receipts.insert(number, Receipt { receivers, nodes: 1, unanswered, publisher });
        sent.window_bytes += bytes;
        let until_us = now_us + REPLY_TIMEOUT_US + sent.window_bytes as u64 / BYTES_PER_US;
        let in_flight = InFlight { number, until_us, bytes };
        sent.window.push_back(in_flight);
        Ok(in_flight)
    }

    /// Sends a client's message to the other nodes, and returns those that were reachable.
    fn send_to_others(&self, number: Option<u64>, message: &ChannelMessage) -> Vec<NodeId> {
        let others = self.others.get().filter(|_| !message.imitates_sentinel());
        let Some(others) = others else { return Vec::new() };
        let ChannelMessage { sharded, channel, payload } = message.clone();
        let frame = NodeMessage::Publish { number, sharded, channel, payload }.encode();
        let members = others.members.read();
        let reached = members.0.iter().filter(|node| (others.send)(**node, frame.clone()));
        reached.copied().collect()
    }

    /// Returns the delivery status of the published message `number`. `is_over` is true if the
    /// deadline for other nodes to acknowledge it has passed.
    pub(in crate::server) fn received(&self, number: u64, is_over: bool) -> Received {
        let sent = &mut *self.sent.lock();
        let Some(receipt) = sent.receipts.get(&number) else { return Received::Unconfirmed(0) };
        if is_over {
            sent.silent.extend(&receipt.unanswered);
        }
        match receipt.is_complete(self.majority(), &sent.silent) {
            true => Received::By(receipt.receivers),
            false if is_over => Received::Unconfirmed(receipt.receivers),
            false => Received::Pending,
        }
    }

    /// Stops counting the receivers of a message.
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
                let message = ChannelMessage { sharded, channel, payload };
                let receivers = match message.imitates_sentinel() {
                    true => 0,
                    false => self.subscriptions().deliver(&message, Audience::NotResumable),
                };
                if let (Some(number), Some(others)) = (number, self.others.get()) {
                    // Ignore a failure to send the acknowledgement. The publisher then waits until
                    // its timeout.
                    (others.send)(from, NodeMessage::Received { number, receivers }.encode());
                }
            }
            NodeMessage::Received { number, receivers } => self.count(from, number, receivers),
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

    fn count(&self, from: NodeId, number: u64, receivers: u64) {
        let sent = &mut *self.sent.lock();
        sent.silent.remove(&from);
        let Some(receipt) = sent.receipts.get_mut(&number) else { return };
        let Some(position) = receipt.unanswered.iter().position(|node| *node == from) else {
            return;
        };
        receipt.unanswered.swap_remove(position);
        receipt.receivers += receivers;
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
mod tests {
    use super::*;

    /// Returns a broker in a three-node cluster that can reach only the nodes in `reached`, and a
    /// record of the messages that it sends.
    fn broker(reached: &'static [u8]) -> (Broker, Arc<Mutex<Vec<NodeMessage>>>) {
        let (broker, frames) = (Broker::new(7), Arc::<Mutex<Vec<_>>>::default());
        let log = frames.clone();
        let send = move |node: NodeId, frame: Bytes| {
            log.lock().push(NodeMessage::decode(&frame).expect("a message"));
            reached.contains(&node.0)
        };
        broker.connect(vec![NodeId(1), NodeId(2)], Box::new(send));
        (broker, frames)
    }

    fn message() -> ChannelMessage {
        ChannelMessage::new(false, b"news", b"hello")
    }

    fn publish(broker: &Broker) -> u64 {
        broker.publish(&message(), None, 0).expect("the window has space").number
    }

    #[test]
    fn publishers_wait_until_the_window_is_answered_or_overdue() {
        let (broker, _) = broker(&[1, 2]);
        let large = ChannelMessage::new(false, b"news", &vec![0; WINDOW_BYTES]);
        let first = broker.publish(&large, None, 0).expect("the window has space");
        answer(&broker, 1, first.number, 0);
        assert_eq!(broker.publish(&message(), None, 0).err(), Some(first.until_us));
        answer(&broker, 2, first.number, 0);
        let second = broker.publish(&large, None, 0).expect("the first is answered");
        assert!(broker.publish(&message(), None, second.until_us - 1).is_err());
        assert!(broker.publish(&message(), None, second.until_us).is_ok());
    }

    fn answer(broker: &Broker, node: u8, number: u64, receivers: u64) {
        broker.receive(NodeId(node), NodeMessage::Received { number, receivers });
    }

    #[test]
    fn subscribers_of_all_nodes_count_once() {
        let (broker, _) = broker(&[1, 2]);
        let number = publish(&broker);
        answer(&broker, 1, number, 3);
        answer(&broker, 1, number, 3);
        answer(&broker, 2, number + 1, 50);
        assert_eq!(broker.received(number, false), Received::Pending);
        answer(&broker, 2, number, 4);
        assert_eq!(broker.received(number, false), Received::By(7));
        broker.forget(number);
        assert!(broker.sent.lock().receipts.is_empty());
    }

    #[test]
    fn a_silent_node_is_waited_for_once() {
        let (broker, _) = broker(&[1, 2]);
        let number = publish(&broker);
        answer(&broker, 1, number, 3);
        assert_eq!(broker.received(number, false), Received::Pending);
        assert_eq!(broker.received(number, true), Received::By(3));
        let next = publish(&broker);
        assert_eq!(broker.received(next, false), Received::Pending, "for a majority");
        answer(&broker, 1, next, 3);
        assert_eq!(broker.received(next, false), Received::By(3));
        // Even a late acknowledgement shows that the node is back.
        answer(&broker, 2, number, 4);
        let last = publish(&broker);
        answer(&broker, 1, last, 3);
        assert_eq!(broker.received(last, false), Received::Pending);
    }

    #[test]
    fn without_a_majority_delivery_is_unconfirmed() {
        let (broker, _) = broker(&[]);
        let number = publish(&broker);
        assert_eq!(broker.received(number, false), Received::Pending);
        assert_eq!(broker.received(number, true), Received::Unconfirmed(0));
    }

    #[test]
    fn a_message_of_another_node_is_answered_if_it_asks() {
        let (broker, frames) = broker(&[1, 2]);
        for number in [Some(5), None] {
            let (channel, payload) = (Bytes::from("news"), Bytes::from("hello"));
            let message = NodeMessage::Publish { number, sharded: false, channel, payload };
            broker.receive(NodeId(2), message);
        }
        assert_eq!(*frames.lock(), [NodeMessage::Received { number: 5, receivers: 0 }]);
    }
}
