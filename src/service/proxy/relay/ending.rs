//! What the owner of a relay needs to know when the client leaves or the proxy stops.

use super::{Relay, Upstream};
use crate::command::connection::Connection;

impl Relay {
    /// Returns whether the connection to the node could serve another client, because nothing is on its way in
    /// either direction.
    pub fn is_node_idle(&self) -> bool {
        matches!(self.upstream, Upstream::Ready(_))
            && self.sent == 0
            && self.streaming.is_none()
            && self.from_node.is_empty()
            && self.to_node.is_empty()
            && self.flags.is_some_and(|flags| !flags.is_listener && !flags.is_irreplaceable)
    }

    /// Returns whether [`Relay::finish`] would drop input that has arrived.
    pub fn has_waiting_input(&self) -> bool {
        self.requests.has_input()
    }

    /// Answers a QUIT that is next, because a node would close a connection that another client can use.
    pub(super) fn answer_quit(&mut self) {
        let is_next = self.requests.first().is_some_and(|it| it.command == Some(Connection::Quit));
        if is_next && self.is_node_idle() {
            self.answer_first(false, "");
        }
    }
}
