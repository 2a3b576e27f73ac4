//! What the broker does only below cluster version 6.

use bytes::Bytes;

use super::broker::Broker;
use super::history::History;
use super::outgoing::parts;
use crate::keyspace::{Published, V5, V6};
use crate::node::PeerMessage;
use crate::paxos::{Index, NodeId};
use crate::server::clients::mailbox::Kind;

/// Returns whether the master sends the content of an entry's messages, so that the other nodes must not
/// take them from their logs.
pub(super) fn sends_content(version: u16, items: &[Published]) -> bool {
    version < V5 || version < V6 && !History::can_keep(items)
}

impl Broker {
    /// Sends the messages of an entry to a lagging node of 0.5.0, which has requested them.
    pub(super) fn resend_logged(&self, to: NodeId, index: Index) {
        // An entry is announced and then added to the history under this lock.
        let _outgoing = self.outgoing.lock();
        if let Some(messages) = self.sequence().messages_of(index.0) {
            let messages = messages.iter().map(parts).collect();
            self.links.send(to, PeerMessage::LoggedReply { index, messages });
        }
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
            self.outgoing.lock().census.visit_counts(kind, prefix, &mut add);
        }
        let bytes: usize = listed.iter().map(|(_, name, _)| name.len()).sum();
        (listed.len() <= LISTED_MAX && bytes <= LISTED_BYTES_MAX).then_some(listed)
    }
}
