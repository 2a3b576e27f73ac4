//! Keeps the master's messages in order on another node.
//!
//! The master sends the content of unlogged messages, but only the index of an entry with logged ones.
//! This node takes those from its own history once it has applied the entry, and later messages wait
//! behind them. A node that lags, or has passed over the entry with a snapshot, requests the content from
//! the sender instead, so that its subscribers do not depend on its disk.
//!
//! Invariant: batches leave in the order of their arrival, and at most once.

use std::collections::{BTreeMap, VecDeque};

use crate::keyspace::ChannelMessage;
use crate::paxos::NodeId;
use crate::planted::{Bug, plants};

/// A node lags if it lacks an entry that was announced before its previous check. The checks are at
/// least this far apart.
const CHECK_EVERY_US: u64 = 50_000;
/// Messages are lost if neither the log nor their sender supplies any for this long.
const STALL_US_MAX: u64 = 3_000_000;
/// They are also lost if this much waits behind them.
const BYTES_MAX: usize = 256 << 20;

/// Messages that the master has sent together.
pub(super) struct Batch {
    pub from: NodeId,
    /// The number to acknowledge once the messages are delivered.
    pub number: Option<u64>,
    pub messages: Vec<ChannelMessage>,
}

enum Waiting {
    Batch(Batch),
    Entry { from: NodeId, index: u64 },
}

/// The master's messages that this node has yet to deliver.
#[derive(Default)]
pub(super) struct Forwarded {
    queue: VecDeque<Waiting>,
    /// The queued entries whose messages were requested, with those messages once they have arrived.
    requested: BTreeMap<u64, Option<Vec<ChannelMessage>>>,
    /// The number of elements at the back of the queue that [`Forwarded::request_missing`] has not seen.
    unexamined: usize,
    /// The size of the messages in `queue` and `requested`.
    bytes: usize,
    /// The index of the last announced entry.
    announced: u64,
    /// The time of the previous check, and the value of `announced` then.
    checked: (u64, u64),
    /// The same for the first check since which the queue has not moved.
    stalled: Option<(u64, u64)>,
    is_lagging: bool,
}

fn memory_bytes(messages: &[ChannelMessage]) -> usize {
    let texts = messages.iter().map(|it| it.channel.len() + it.payload.len());
    size_of_val(messages) + texts.sum::<usize>()
}

impl Forwarded {
    /// Queues messages that have come with their content.
    pub fn add_batch(&mut self, batch: Batch) {
        self.bytes += memory_bytes(&batch.messages);
        if plants(Bug::MessageOvertakesLoggedOne) {
            return self.queue.push_front(Waiting::Batch(batch));
        }
        self.queue.push_back(Waiting::Batch(batch));
        self.unexamined += 1;
    }

    /// Queues the messages of the entry at `index`.
    pub fn add_entry(&mut self, from: NodeId, index: u64) {
        self.announced = index;
        self.queue.push_back(Waiting::Entry { from, index });
        self.unexamined += 1;
    }

    /// Takes the requested messages of an entry, unless the log has supplied them meanwhile.
    pub fn supply(&mut self, index: u64, messages: Vec<ChannelMessage>) {
        if let Some(slot @ None) = self.requested.get_mut(&index) {
            self.bytes += memory_bytes(&messages);
            *slot = Some(messages);
        }
    }

    /// Finds out whether this node lags. It has applied the entries up to `applied`.
    pub fn check(&mut self, applied: u64, now_us: u64) {
        let (checked_us, due) = self.checked;
        if now_us < checked_us + CHECK_EVERY_US {
            return;
        }
        self.checked = (now_us, self.announced);
        self.is_lagging = applied < due || self.stalled.is_some();
        // The wait counts only from the request, because this process may have been paused before it.
        self.stalled = match self.queue.front() {
            Some(Waiting::Entry { index, .. }) => {
                let earlier = self.stalled.filter(|(_, last)| index <= last);
                earlier.filter(|_| self.requested.contains_key(index)).or(Some(self.checked))
            }
            _ => None,
        };
    }

    /// Removes the next batch, unless its messages are still missing. `applied` returns those of an entry
    /// from this node's history.
    pub fn pop(&mut self, applied: impl Fn(u64) -> Option<Vec<ChannelMessage>>) -> Option<Batch> {
        let (from, index) = match self.queue.pop_front()? {
            Waiting::Entry { from, index } => (from, index),
            Waiting::Batch(batch) => {
                self.bytes -= memory_bytes(&batch.messages);
                return Some(batch);
            }
        };
        let supplied = self.requested.get_mut(&index).and_then(Option::take);
        self.bytes -= supplied.as_deref().map_or(0, memory_bytes);
        let messages = supplied.or_else(|| applied(index));
        if messages.is_some() {
            self.stalled = None;
        } else if !self.is_lost(index) {
            self.queue.push_front(Waiting::Entry { from, index });
            return None;
        }
        self.requested.remove(&index);
        Some(Batch { from, number: None, messages: messages.unwrap_or_default() })
    }

    fn is_lost(&self, index: u64) -> bool {
        let is_overdue =
            |(since_us, last)| index <= last && self.checked.0 >= since_us + STALL_US_MAX;
        self.stalled.is_some_and(is_overdue)
            || self.bytes + self.queue.len() * size_of::<Waiting>() > BYTES_MAX
    }

    /// If this node lags, calls `request` once for each queued entry, with its sender.
    pub fn request_missing(&mut self, mut request: impl FnMut(NodeId, u64)) {
        self.unexamined = self.unexamined.min(self.queue.len());
        if !self.is_lagging {
            return;
        }
        for waiting in self.queue.range(self.queue.len() - std::mem::take(&mut self.unexamined)..) {
            if let Waiting::Entry { from, index } = *waiting {
                self.requested.entry(index).or_default();
                request(from, index);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MASTER: NodeId = NodeId(0);

    fn messages(number: u64) -> Vec<ChannelMessage> {
        vec![ChannelMessage::new(false, b"news", &[number as u8])]
    }

    /// Returns a queue with the entries 1 and 2, and an unlogged message 9 between them.
    fn queue() -> Forwarded {
        let mut queue = Forwarded::default();
        queue.add_entry(MASTER, 1);
        queue.add_batch(Batch { from: MASTER, number: None, messages: messages(9) });
        queue.add_entry(MASTER, 2);
        queue
    }

    /// Makes the check with this number. Returns the delivered messages and the requested entries.
    fn step(queue: &mut Forwarded, check: u64, applied: u64) -> (Vec<u8>, Vec<u64>) {
        queue.check(applied, check * CHECK_EVERY_US);
        let (mut delivered, mut requested) = (Vec::new(), Vec::new());
        while let Some(batch) = queue.pop(|index| (index <= applied).then(|| messages(index))) {
            delivered.extend(batch.messages.iter().map(|it| it.payload[0]));
        }
        queue.request_missing(|_, index| requested.push(index));
        (delivered, requested)
    }

    #[test]
    fn a_node_requests_messages_only_while_it_lags_and_delivers_them_once() {
        let queue = &mut queue();
        assert_eq!(step(queue, 1, 0), (vec![], vec![]));
        assert_eq!(step(queue, 2, 0), (vec![], vec![1, 2]));
        queue.supply(2, messages(2));
        assert_eq!(step(queue, 3, 1), (vec![1, 9, 2], vec![]));
        queue.supply(1, messages(1));
        queue.add_entry(MASTER, 3);
        assert_eq!(step(queue, 3, 1), (vec![], vec![3]));
        assert_eq!(step(queue, 4, 3), (vec![3], vec![]));
        queue.add_entry(MASTER, 4);
        assert_eq!(step(queue, 5, 3), (vec![], vec![]));
        assert_eq!((queue.bytes, queue.requested.len()), (0, 0));
    }

    #[test]
    fn missing_entries_are_skipped_together_once_their_requests_are_overdue() {
        let (queue, overdue) = (&mut queue(), 1_000 + STALL_US_MAX / CHECK_EVERY_US);
        step(queue, 1, 0);
        assert_eq!(step(queue, 1_000, 0), (vec![], vec![1, 2]), "a pause loses nothing");
        queue.add_entry(MASTER, 3);
        assert_eq!(step(queue, overdue - 1, 0), (vec![], vec![3]));
        assert_eq!(step(queue, overdue, 0), (vec![9], vec![]));
        assert_eq!(step(queue, overdue + 1, 3), (vec![3], vec![]));
    }
}
