//! Checks keys with a TTL. A key must disappear exactly when the log clock reaches its expiry time,
//! and must never reappear.

use std::collections::BTreeMap;

use resp::Reply;

use super::operation::number;
use super::{Checked, violation};

#[derive(Clone, Copy, Default)]
struct Key {
    /// The expiry time on the log clock. It is known once the SET has been acknowledged.
    deadline_ms: Option<u64>,
    /// The earliest completion time of an operation that showed the key to exist.
    there_us: Option<u64>,
    /// The earliest completion time of a read that showed the key to have expired.
    gone_us: Option<u64>,
}

/// All keys with a TTL, by the operation that set them.
#[derive(Default)]
pub struct Expiring {
    keys: BTreeMap<usize, Key>,
    clock_heard_ms: u64,
}

/// A read of a key with a TTL.
pub struct Get {
    pub op: usize,
    pub set: usize,
    /// The invocation and completion times.
    pub times: (u64, u64),
    /// A lower bound on the log clock when the read was invoked.
    pub clock_asked_ms: u64,
    /// An upper bound on the log clock when the read completed.
    pub clock_ms: u64,
}

impl Expiring {
    /// Returns the highest log clock value that any client has seen.
    pub fn clock_heard_ms(&self) -> u64 {
        self.clock_heard_ms
    }

    /// Records the reply to the transaction of SET PX and AK.CLOCK.
    pub fn take_set(
        &mut self,
        op: usize,
        ttl_ms: u64,
        reply: &Reply,
        heard_us: u64,
    ) -> Checked<()> {
        let clock_ms = match reply {
            Reply::Array(parts) if parts.len() == 2 && parts[0] == Reply::OK => number(&parts[1]),
            _ => None,
        };
        let Some(clock_ms) = clock_ms.filter(|clock_ms| *clock_ms > 0) else {
            return violation("replies", format!("operation {op} got {reply:?}"));
        };
        self.clock_heard_ms = self.clock_heard_ms.max(clock_ms);
        let key = self.keys.entry(op).or_default();
        key.deadline_ms = Some(clock_ms + ttl_ms);
        key.there_us = Some(key.there_us.map_or(heard_us, |us| us.min(heard_us)));
        Ok(())
    }

    pub fn take_get(&mut self, get: Get, reply: &Reply) -> Checked<()> {
        let Get { op, set, times: (asked_us, heard_us), clock_asked_ms, clock_ms } = get;
        let key = self.keys.entry(set).or_default();
        match reply {
            Reply::Bulk(_) => {
                if key.gone_us.is_some_and(|gone_us| gone_us < asked_us) {
                    let what = format!("{op} sees what {set} set after it was seen to be gone");
                    return violation("expiry", what);
                }
                if key.deadline_ms.is_some_and(|deadline_ms| deadline_ms <= clock_asked_ms) {
                    let what = format!(
                        "{op} sees what {set} set until {:?}; the log's clock was {clock_asked_ms}",
                        key.deadline_ms
                    );
                    return violation("expiry", what);
                }
                key.there_us = Some(key.there_us.map_or(heard_us, |us| us.min(heard_us)));
            }
            Reply::Null if key.there_us.is_some_and(|there_us| there_us < asked_us) => {
                if key.deadline_ms.is_some_and(|deadline_ms| clock_ms < deadline_ms) {
                    let what = format!(
                        "{op} does not see what {set} set until {:?}; the log's clock is {clock_ms}",
                        key.deadline_ms
                    );
                    return violation("expiry", what);
                }
                key.gone_us = Some(key.gone_us.map_or(heard_us, |us| us.min(heard_us)));
            }
            Reply::Null => {}
            other => return violation("replies", format!("operation {op} got {other:?}")),
        }
        Ok(())
    }
}

#[test]
fn a_key_is_there_until_its_deadline_and_never_back() {
    let see = |reads: &[(u64, u64, bool)]| {
        let mut keys = Expiring::default();
        let set = Reply::Array(vec![Reply::OK, Reply::Integer(1_000)]);
        keys.take_set(0, 100, &set, 1)?;
        for (op, (clock_asked_ms, clock_ms, there)) in reads.iter().enumerate() {
            let asked_us = 10 * (op as u64 + 1);
            let (clock_asked_ms, clock_ms) = (*clock_asked_ms, *clock_ms);
            let times = (asked_us, asked_us + 1);
            let get = Get { op, set: 0, times, clock_asked_ms, clock_ms };
            keys.take_get(get, &if *there { Reply::bulk("1") } else { Reply::Null })?;
        }
        Ok::<(), super::Violation>(())
    };
    assert!(see(&[(1_000, 1_050, true), (1_000, 1_200, false)]).is_ok());
    assert!(see(&[(1_000, 1_050, false)]).is_err(), "gone too early");
    assert!(see(&[(1_150, 1_200, true)]).is_err(), "there too long");
    assert!(see(&[(1_000, 1_200, false), (1_000, 1_200, true)]).is_err(), "back again");
}
