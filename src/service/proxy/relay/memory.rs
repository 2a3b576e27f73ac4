//! Keeps a relay's buffers within the proxy's budget.
//!
//! Input waits for memory. Output never does: without the memory for a whole frame, the relay passes it on
//! as fast as the client reads. The node then sees which of the proxy's clients are stalled.

use super::{OUTPUT_BYTES_MAX, Relay, Upstream};
use crate::client_memory::{Account, Buffer, Need, PIECE_BYTES};
use crate::proxy::protocol::{FRAME_TAG, Header};

impl Relay {
    /// Makes the relay buffer less output while memory is short. Returns the most to read from the node at once.
    pub(in crate::proxy) fn limit_output(&mut self, memory: &Account) -> usize {
        self.output_bytes_max = if memory.is_short() { PIECE_BYTES } else { OUTPUT_BYTES_MAX };
        self.output_bytes_max
    }

    pub(in crate::proxy) fn is_output_full(&self) -> bool {
        self.to_client.len() >= self.output_bytes_max
    }

    pub(in crate::proxy) fn is_blocked(&self) -> bool {
        self.flags.is_some_and(|flags| flags.is_blocked)
    }

    /// Returns how much may be read from the client now.
    pub(in crate::proxy) fn readable_bytes(&self, memory: &Account) -> usize {
        let need = match () {
            // The close of a blocked client must be noticed.
            () if self.is_blocked() => Need::Immediate,
            () if self.is_output_full() => Need::Ordinary,
            () if !self.requests.is_empty() => Need::Optional,
            // The transaction may hold memory on the node for which the proxy's other clients wait.
            () if self.kept.transaction_bytes() > PIECE_BYTES / 2 => Need::Continuing,
            () => Need::Urgent,
        };
        memory.readable_bytes(self.held_input_bytes(), self.requests.missing_bytes(), need)
    }

    fn held_input_bytes(&self) -> usize {
        self.requests.held_bytes() + self.kept.transaction_bytes()
    }

    /// Records what the relay waits for, before its connection sleeps.
    pub(in crate::proxy) fn record_wait(&self, memory: &Account, awaits_memory: bool) {
        let awaits_request = self.requests.is_empty() && !awaits_memory;
        memory.set_awaits_client(awaits_request || !self.to_client.is_empty() || self.is_blocked());
        let owes_input = self.requests.held_bytes() > 0 && !self.is_blocked();
        memory.set_idle(self.to_client.is_empty() && !owes_input);
    }

    /// Records the sizes of the buffers. Returns whether [`Relay::advance`] has more output now.
    pub(in crate::proxy) fn count_memory(&mut self, memory: &Account) -> bool {
        if self.requests.take_has_shrunk() {
            memory.set_input(self.held_input_bytes());
        }
        let unsent_bytes = self.to_client.len();
        if let Some(frame_bytes) = self.incomplete_frame_bytes() {
            self.must_stream =
                !memory.reserve(Buffer::Output, unsent_bytes + frame_bytes, Need::Optional);
            return self.must_stream;
        }
        let bytes = unsent_bytes + self.from_node.len();
        // A large frame is freed only when it has been sent.
        if self.is_output_full() {
            memory.reserve(Buffer::Output, bytes, Need::Immediate);
        } else {
            memory.set(Buffer::Output, bytes);
        }
        false
    }

    /// Returns the size of the output of a frame that is being collected, but could be passed on.
    fn incomplete_frame_bytes(&self) -> Option<usize> {
        let is_collecting = self.from_node.first() == Some(&FRAME_TAG)
            && self.streaming.is_none()
            && matches!(self.upstream, Upstream::Ready(_))
            && !self.is_closing;
        let header = is_collecting.then(|| Header::read(&self.from_node)).flatten()?;
        Some(header.output_bytes as usize).filter(|bytes| *bytes > PIECE_BYTES)
    }
}
