//! Runs long reads one at a time, because each may need a lot of memory.
//!
//! A few of them wait here, each on a thread. The others wait in their connections, without a
//! thread.

use std::time::Duration;

use parking_lot::FairMutex;

use super::refusal::Refusal;

/// How often a waiting read checks whether it was killed, the node has lost its lease, or a script is busy.
const CHECK_EVERY: Duration = Duration::from_millis(500);

/// The queue of a node's long reads.
#[derive(Default)]
pub(super) struct LongReads {
    turn: FairMutex<()>,
}

impl LongReads {
    /// Runs `read` if its turn comes within [`CHECK_EVERY`]. Otherwise returns [`Refusal::TryAgain`], which is for
    /// the session and never reaches a client.
    pub fn read<T>(&self, read: impl FnOnce() -> Result<T, Refusal>) -> Result<T, Refusal> {
        match self.turn.try_lock_for(CHECK_EVERY) {
            Some(_turn) => read(),
            None => Err(Refusal::TryAgain("another long read is running".into())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_read_does_not_run_beside_another() {
        let reads = LongReads::default();
        let inner: Result<(), _> = reads.read(|| reads.read(|| panic!("it is not its turn")));
        assert!(matches!(inner, Err(Refusal::TryAgain(_))));
        assert_eq!(reads.read(|| Ok(1)), Ok(1));
    }
}
