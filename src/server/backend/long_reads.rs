//! Runs long reads one at a time, because each may need a lot of memory.
//!
//! A few long reads wait here for their turn, each blocking a thread. Any further ones wait in
//! their connections and occupy no thread.

use std::time::Duration;

use parking_lot::FairMutex;

use super::refusal::ClientRefusal;

/// How often a waiting read checks whether it was killed, the node has lost its lease, or a script
/// is busy.
const CHECK_EVERY: Duration = Duration::from_millis(500);

/// The queue of a node's long reads.
#[derive(Default)]
pub(super) struct LongReads {
    turn: FairMutex<()>,
}

impl LongReads {
    /// Runs `read` if its turn comes within [`CHECK_EVERY`]. Otherwise returns
    /// [`ClientRefusal::TryAgain`], so that the session can decide whether to keep waiting. That
    /// refusal never reaches a client.
    pub fn read<T>(
        &self,
        read: impl FnOnce() -> Result<T, ClientRefusal>,
    ) -> Result<T, ClientRefusal> {
        match self.turn.try_lock_for(CHECK_EVERY) {
            Some(_turn) => read(),
            None => Err(ClientRefusal::TryAgain("another long read is running".into())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_reads_do_not_overlap() {
        let reads = LongReads::default();
        let inner: Result<(), _> =
            reads.read(|| reads.read(|| panic!("two long reads ran at once")));
        assert!(matches!(inner, Err(ClientRefusal::TryAgain(_))));
        assert_eq!(reads.read(|| Ok(1)), Ok(1));
    }
}
