//! Checks keys with a TTL. A key must disappear exactly when the replicated clock reaches its
//! expiry time, and must never reappear.

use std::collections::BTreeMap;

use resp::Reply;

use super::operation::number;
use super::{Checked, violation};

#[derive(Clone, Copy, Default)]
struct Key {
    /// The expiry time on the replicated clock. It is known once the SET has been acknowledged.
    deadline_ms: Option<u64>,
    /// The earliest completion time of an operation that showed the key to exist.
    present_us: Option<u64>,
    /// The earliest completion time of a read that showed the key to have expired.
    expired_us: Option<u64>,
}

/// All keys with a TTL, by the operation that set them.
#[derive(Default)]
pub struct Expiring {
    keys: BTreeMap<usize, Key>,
    clock_seen_ms: u64,
}

/// A read of a key with a TTL.
pub struct Get {
    pub op: usize,
    pub set: usize,
    /// The invocation and completion times.
    pub times: (u64, u64),
    /// A lower bound on the replicated clock when the read was invoked.
    pub clock_min_ms: u64,
    /// An upper bound on the replicated clock when the read completed.
    pub clock_ms: u64,
}

impl Expiring {
    /// Returns the latest time on the replicated clock that any client has seen.
    pub fn clock_seen_ms(&self) -> u64 {
        self.clock_seen_ms
    }

    /// Records the reply to the transaction of SET PX and AK.CLOCK.
    pub fn complete_set(
        &mut self,
        op: usize,
        ttl_ms: u64,
        reply: &Reply,
        completed_us: u64,
    ) -> Checked<()> {
        let clock_ms = match reply {
            Reply::Array(parts) if parts.len() == 2 && parts[0] == Reply::OK => number(&parts[1]),
            _ => None,
        };
        let Some(clock_ms) = clock_ms.filter(|clock_ms| *clock_ms > 0) else {
            return violation("replies", format!("operation {op} got {reply:?}"));
        };
        self.clock_seen_ms = self.clock_seen_ms.max(clock_ms);
        let key = self.keys.entry(op).or_default();
        key.deadline_ms = Some(clock_ms + ttl_ms);
        key.present_us = Some(key.present_us.map_or(completed_us, |us| us.min(completed_us)));
        Ok(())
    }

    pub fn complete_get(&mut self, get: Get, reply: &Reply) -> Checked<()> {
        let Get { op, set, times: (invoked_us, completed_us), clock_min_ms, clock_ms } = get;
        let key = self.keys.entry(set).or_default();
        match reply {
            Reply::Bulk(_) => {
                if key.expired_us.is_some_and(|expired_us| expired_us < invoked_us) {
                    let what = format!("{op} read the key of {set} after it was seen to expire");
                    return violation("expiry", what);
                }
                if key.deadline_ms.is_some_and(|deadline_ms| deadline_ms <= clock_min_ms) {
                    let what = format!(
                        "{op} read the key of {set}, expiring at {:?}, at replicated clock {clock_min_ms}",
                        key.deadline_ms
                    );
                    return violation("expiry", what);
                }
                key.present_us =
                    Some(key.present_us.map_or(completed_us, |us| us.min(completed_us)));
            }
            Reply::Null if key.present_us.is_some_and(|present_us| present_us < invoked_us) => {
                if key.deadline_ms.is_some_and(|deadline_ms| clock_ms < deadline_ms) {
                    let what = format!(
                        "{op} missed the key of {set}, expiring at {:?}, at replicated clock {clock_ms}",
                        key.deadline_ms
                    );
                    return violation("expiry", what);
                }
                key.expired_us =
                    Some(key.expired_us.map_or(completed_us, |us| us.min(completed_us)));
            }
            Reply::Null => {}
            other => return violation("replies", format!("operation {op} got {other:?}")),
        }
        Ok(())
    }
}

#[test]
fn a_key_exists_until_it_expires_and_never_reappears() {
    let see = |reads: &[(u64, u64, bool)]| {
        let mut keys = Expiring::default();
        let set = Reply::Array(vec![Reply::OK, Reply::Integer(1_000)]);
        keys.complete_set(0, 100, &set, 1)?;
        for (op, (clock_min_ms, clock_ms, present)) in reads.iter().enumerate() {
            let invoked_us = 10 * (op as u64 + 1);
            let (clock_min_ms, clock_ms) = (*clock_min_ms, *clock_ms);
            let times = (invoked_us, invoked_us + 1);
            let get = Get { op, set: 0, times, clock_min_ms, clock_ms };
            keys.complete_get(get, &if *present { Reply::bulk("1") } else { Reply::Null })?;
        }
        Ok::<(), super::Violation>(())
    };
    assert!(see(&[(1_000, 1_050, true), (1_000, 1_200, false)]).is_ok());
    assert!(see(&[(1_000, 1_050, false)]).is_err(), "expired too early");
    assert!(see(&[(1_150, 1_200, true)]).is_err(), "expired too late");
    assert!(see(&[(1_000, 1_200, false), (1_000, 1_200, true)]).is_err(), "reappeared");
}
