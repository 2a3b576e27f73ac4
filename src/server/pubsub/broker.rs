//! Messages on their way to the subscribers of all nodes.
//!
//! The master delivers a message to its own clients and sends it to the other nodes, which deliver it to theirs
//! and answer how many got it. A node that cannot be reached, or does not answer in time, counts nobody; until it
//! answers again, only a missing majority waits for it. Without a majority and without the lease nobody can tell
//! whether this node is still the master, and the publisher is told so.
//!
//! Publishers wait while a window of messages is unanswered, so that they go at the pace of the links between nodes.
//!
//! Events of keys are not sent between nodes: each has them from the log, and delivers them to its own clients.
//!
//! Delivery is at most once: nothing is kept or sent again.
//!
//! Messages leave under one lock, so they arrive everywhere in the order in which the master took them.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use parking_lot::Mutex;

use crate::keyspace::{ChannelMessage, Published};
use crate::node::NodeMessage;
use crate::paxos::NodeId;
use crate::server::clients::registry::Client;
use crate::server::pubsub::subscriptions::Subscriptions;

/// How long a publisher waits for the other nodes, in microseconds.
const ANSWER_WITHIN_US: u64 = 1_000_000;
/// It waits one more microsecond for every so many bytes in the window: links carry at least 4 MB/s.
const BYTES_PER_US: u64 = 4;
/// No further message is sent while so many bytes are unanswered. With one more of the largest size they fit into
/// the queue for a node.
const WINDOW_BYTES: usize = 8 << 20;

/// Sends a frame to another node; false: it cannot be reached. Must not wait.
pub type SendFrame = Box<dyn Fn(NodeId, Bytes) -> bool + Send + Sync>;

struct OtherNodes {
    nodes: Vec<NodeId>,
    send: SendFrame,
}

/// The way of messages through a node.
#[derive(Default)]
pub struct Broker {
    subscriptions: Subscriptions,
    /// `None`: there are none, or not yet.
    others: OnceLock<OtherNodes>,
    sent: Mutex<Sent>,
}

/// Messages whose publishers want to know who got them.
#[derive(Default)]
struct Sent {
    next: u64,
    receipts: BTreeMap<u64, Receipt>,
    /// Nodes that did not answer in time the last time.
    silent: BTreeSet<NodeId>,
    /// The messages from the oldest unanswered one on, and their bytes together.
    window: VecDeque<InFlight>,
    window_bytes: usize,
    /// Publishers that wait for room in the window, in the order of their arrival.
    held: Vec<Arc<Client>>,
}

/// A message that was sent to the other nodes.
#[derive(Clone, Copy, Debug)]
pub(in crate::server) struct InFlight {
    pub number: u64,
    /// Answers are awaited until then, by the sessions' clock.
    pub until_us: u64,
    bytes: usize,
}

impl Sent {
    /// Drops the oldest messages that are answered or overdue from the window, and wakes publishers if that makes room.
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
            self.held.drain(..).for_each(|publisher| publisher.call());
        }
    }
}

struct Receipt {
    /// Who got it, so far.
    receivers: u64,
    /// Nodes that have it, this one included.
    nodes: usize,
    unanswered: Vec<NodeId>,
    publisher: Option<Arc<Client>>,
}

impl Receipt {
    fn is_complete(&self, majority: usize, silent: &BTreeSet<NodeId>) -> bool {
        self.nodes >= majority && self.unanswered.iter().all(|node| silent.contains(node))
    }
}

/// What is known of a message that was published.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::server) enum Received {
    /// So many subscribers got it.
    By(u64),
    /// Others may still answer.
    Pending,
    /// It has not reached a majority of the nodes in time. So many subscribers are known to have got it.
    Unconfirmed(u64),
}

impl Broker {
    /// `seed` should differ from start to start: then answers to the node's last life count for nothing.
    pub fn new(seed: u64) -> Broker {
        let sent = Mutex::new(Sent { next: seed, ..Sent::default() });
        Broker { sent, ..Broker::default() }
    }

    pub(in crate::server) fn subscriptions(&self) -> &Subscriptions {
        &self.subscriptions
    }

    /// Publishes to this node's subscribers only. Returns the number of deliveries.
    pub fn publish_locally(&self, channel: &str, message: &str) -> u64 {
        self.subscriptions.deliver(&ChannelMessage::new(
            false,
            channel.as_bytes(),
            message.as_bytes(),
        ))
    }

    /// Wakes the subscribers of large channels in batches. It never returns, and must run on an I/O thread.
    pub async fn wake_subscribers(&self) {
        self.subscriptions.wake_queue().run().await;
    }

    /// These are the other nodes. To be called once.
    pub fn connect(&self, nodes: Vec<NodeId>, send: SendFrame) {
        let others = self.others.set(OtherNodes { nodes, send });
        assert!(others.is_ok(), "the other nodes are set once");
    }

    /// Publishes without asking the other nodes who gets it. Returns how often this node's clients do.
    pub(in crate::server) fn publish_all(&self, messages: &[ChannelMessage]) -> u64 {
        let _in_order = self.sent.lock();
        let publish = |message| {
            self.send_to_others(None, message);
            self.subscriptions.deliver(message)
        };
        messages.iter().map(publish).sum()
    }

    /// Publishes what an entry has, in order.
    pub(in crate::server) fn publish_applied(&self, published: &[Published]) {
        let _in_order = self.sent.lock();
        for it in published {
            match it {
                Published::Message(message) => {
                    self.send_to_others(None, message);
                    self.subscriptions.deliver(message);
                }
                // Most nodes have nobody who listens.
                Published::Event(_) if self.subscriptions.is_empty() => (),
                Published::Event(event) => event.messages().for_each(|message| {
                    self.subscriptions.deliver(&message);
                }),
            }
        }
    }

    /// Publishes, and remembers who gets it until [`Broker::forget`]. `publisher` is called when that is known.
    ///
    /// # Errors
    /// The window is full and nothing was published. `publisher` is called when there is room, and is to try again
    /// at the returned time at the latest.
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
        let receivers = self.subscriptions.deliver(message);
        let unanswered = self.send_to_others(Some(number), message);
        sent.receipts.insert(number, Receipt { receivers, nodes: 1, unanswered, publisher });
        sent.window_bytes += bytes;
        let until_us = now_us + ANSWER_WITHIN_US + sent.window_bytes as u64 / BYTES_PER_US;
        let in_flight = InFlight { number, until_us, bytes };
        sent.window.push_back(in_flight);
        Ok(in_flight)
    }

    /// The nodes that can be reached.
    fn send_to_others(&self, number: Option<u64>, message: &ChannelMessage) -> Vec<NodeId> {
        let Some(others) = self.others.get() else { return Vec::new() };
        let ChannelMessage { sharded, channel, payload } = message.clone();
        let frame = NodeMessage::Publish { number, sharded, channel, payload }.encode();
        let reached = others.nodes.iter().filter(|node| (others.send)(**node, frame.clone()));
        reached.copied().collect()
    }

    /// Who got a message; `is_over`: there is no more time to wait.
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

    /// Nobody asks about this message any more.
    pub(in crate::server) fn forget(&self, number: u64) {
        self.sent.lock().receipts.remove(&number);
    }

    fn majority(&self) -> usize {
        self.others.get().map_or(0, |others| others.nodes.len()).div_ceil(2) + 1
    }

    /// Takes what another node says about messages.
    pub fn hear(&self, from: NodeId, message: NodeMessage) {
        match message {
            NodeMessage::Publish { number, sharded, channel, payload } => {
                let message = ChannelMessage { sharded, channel, payload };
                let receivers = self.subscriptions.deliver(&message);
                if let (Some(number), Some(others)) = (number, self.others.get()) {
                    // In vain is fine: the publisher does not wait for ever.
                    (others.send)(from, NodeMessage::Received { number, receivers }.encode());
                }
            }
            NodeMessage::Received { number, receivers } => self.count(from, number, receivers),
            _ => (),
        }
    }

    fn count(&self, from: NodeId, number: u64, receivers: u64) {
        let sent = &mut *self.sent.lock();
        sent.silent.remove(&from);
        let Some(receipt) = sent.receipts.get_mut(&number) else { return };
        let Some(place) = receipt.unanswered.iter().position(|node| *node == from) else { return };
        receipt.unanswered.swap_remove(place);
        receipt.receivers += receivers;
        receipt.nodes += 1;
        if receipt.is_complete(self.majority(), &sent.silent)
            && let Some(publisher) = &receipt.publisher
        {
            publisher.call();
        }
        sent.advance_window(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The other nodes of three, of which the test decides who can be reached, and what they were sent.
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
        broker.publish(&message(), None, 0).expect("there is room").number
    }

    #[test]
    fn publishers_wait_until_the_window_is_answered_or_overdue() {
        let (broker, _) = broker(&[1, 2]);
        let large = ChannelMessage::new(false, b"news", &vec![0; WINDOW_BYTES]);
        let first = broker.publish(&large, None, 0).expect("there is room");
        answer(&broker, 1, first.number, 0);
        assert_eq!(broker.publish(&message(), None, 0).err(), Some(first.until_us));
        answer(&broker, 2, first.number, 0);
        let second = broker.publish(&large, None, 0).expect("the first is answered");
        assert!(broker.publish(&message(), None, second.until_us - 1).is_err());
        assert!(broker.publish(&message(), None, second.until_us).is_ok());
    }

    fn answer(broker: &Broker, node: u8, number: u64, receivers: u64) {
        broker.hear(NodeId(node), NodeMessage::Received { number, receivers });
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
        // It is back, however late.
        answer(&broker, 2, number, 4);
        let last = publish(&broker);
        answer(&broker, 1, last, 3);
        assert_eq!(broker.received(last, false), Received::Pending);
    }

    #[test]
    fn without_a_majority_nobody_knows() {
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
            broker.hear(NodeId(2), message);
        }
        assert_eq!(*frames.lock(), [NodeMessage::Received { number: 5, receivers: 0 }]);
    }
}
