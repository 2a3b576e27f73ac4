//! What a session waits for that is no outcome of a submission. There is one such thing at a time.
//!
//! The session looks whether it is there. If not, whoever brings it calls the connection
//! (`server/waiters.rs`), or its time comes, and the session looks again.

mod blocked;
mod counted;
mod head;
mod synced;

use std::sync::atomic::Ordering;
use std::time::Duration;

use self::blocked::Line;
use self::counted::Counting;
use self::head::Saving;
use self::synced::Waiting;
pub(super) use self::synced::timeout;
use super::{Session, Step, Taken};
use crate::server::blocking::queues::Found;
use crate::server::blocking::waiters::Awaited;

pub(super) enum Parked {
    /// Elements of a list or a sorted set: BLPOP and its like.
    Blocked(Line),
    /// Other nodes' disks: WAIT and WAITAOF.
    Synced(Waiting),
    /// A head: SAVE.
    Head(Saving),
    /// Counts that the last reply of the submission before lacks. It is the next to be encoded.
    Counted(Counting),
    /// Time alone: DEBUG SLEEP, since then and until then by the sessions' clock.
    Sleep { since_us: u64, until_us: u64 },
}

impl Session {
    /// The session has looked in vain. `awaited`: who brings it; `longest`: when to look again at the
    /// latest. `None`: it has to look once more, since nobody would have called it before.
    pub(super) fn park(
        &mut self,
        awaited: Option<Awaited>,
        longest: Option<Duration>,
    ) -> Option<Step> {
        if let (Some(awaited), Some(connection)) = (awaited, &self.connection)
            && self.awaited != Some(awaited)
        {
            self.shared.waiters.enter(awaited, connection);
            // After CLIENT PAUSE the same request may wait for something else.
            if let Some(before) = self.awaited.replace(awaited) {
                self.shared.waiters.leave(before, connection);
            }
            return None;
        }
        Some(Step::Park(longest))
    }

    /// Whether the log has done something for the client that it was not told yet. Messages wait until then: they may be
    /// about changes behind what it has read.
    pub(super) fn owes_reply(&self) -> bool {
        match &self.parked {
            Some(Parked::Counted(_)) => true,
            Some(Parked::Blocked(line)) => self.shared.blocked.look(line.number) != Found::Nothing,
            _ => false,
        }
    }

    /// It waits no longer.
    pub(super) fn unpark(&mut self) {
        if let Some(parked) = self.parked.take() {
            if let Parked::Blocked(line) = parked {
                self.shared.blocked.leave(line.number);
            }
            self.signals.blocked.store(0, Ordering::SeqCst);
        }
        if let (Some(awaited), Some(connection)) = (self.awaited.take(), &self.connection) {
            self.shared.waiters.leave(awaited, connection);
        }
    }

    /// DEBUG SLEEP: `None` when it is over.
    pub(super) fn sleep(&mut self, for_us: u64) -> Option<Taken> {
        let now_us = self.shared.now_us();
        let new = || Parked::Sleep { since_us: now_us, until_us: now_us.saturating_add(for_us) };
        let Parked::Sleep { since_us, until_us } = *self.parked.get_or_insert_with(new) else {
            unreachable!("the request at hand sleeps")
        };
        if now_us < until_us {
            return Some(Taken::Park(None, Some(Duration::from_micros(until_us - now_us))));
        }
        self.began_at(since_us);
        None
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::server::Shared;
    use crate::server::clients::registry::ClientRegistry;

    #[test]
    fn who_waits_for_one_thing_after_another_is_left_nowhere() {
        let shared = Arc::new(Shared::new(0));
        let registry = Arc::new(ClientRegistry::new(1));
        let address = "127.0.0.1:1".parse().expect("an address");
        let registration = registry.register(address).expect("there is room");
        let session = Session::new(shared.clone(), 1, String::new(), String::new());
        let mut session = session.connected(registration.client().clone());
        for awaited in [Awaited::Unpaused, Awaited::Synced] {
            assert!(session.park(Some(awaited), None).is_none(), "it looks once more");
            assert!(session.park(Some(awaited), None).is_some());
            assert_eq!(shared.waiters.count(), 1);
        }
        session.unpark();
        assert_eq!(shared.waiters.count(), 0);
    }
}
