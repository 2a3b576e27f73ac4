//! The rules for slow disks and slow links.

use std::collections::BTreeMap;

use super::Cause;
use crate::node::timings::Timing;
use crate::paxos::NodeId;
use crate::server::node_backend::NodeBackend;
use crate::status::diagnosis::{Finding, duration_text};

pub const SLOW_DISK: Cause = Cause(
    "slow_disk",
    "Check the disk of that node's directory (iostat -x 1). If it is the master and its replicas have fast disks, run `arakoon failover`.",
);
pub const SLOW_LINK: Cause = Cause(
    "slow_link",
    "Check that network path (ping, mtr). If all links of the master are slow, run `arakoon failover`.",
);

const SAMPLES_MIN: u64 = 8;
/// A sync or a round trip is slow from this time on.
const SLOW_US: u64 = 15_000;
/// Zones may be far apart. Below this time, a link between two is slow only if it has been twice as fast.
const FAR_US: u64 = 150_000;

/// A peer's disk is blamed after this many seconds. A link that has just become slow shows by then.
const SUSPECTED_SECONDS: u32 = 3;

/// For each peer, its best round trip over ten seconds, and for how many seconds its disk has seemed slow.
#[derive(Default)]
pub struct Links(BTreeMap<NodeId, (u64, u32)>);

impl Links {
    /// Examines this node's disk and, on the master, the link and the disk of each peer.
    pub fn examine(&mut self, backend: &NodeBackend) -> Vec<Finding> {
        let recent = |timing: &Timing| Some(timing.recent()).filter(|it| it.count >= SAMPLES_MIN);
        let (members, mut found) = (backend.membership(), Vec::new());
        let own = members.own();
        if let Some(syncs) = recent(&backend.timings().sync).filter(|it| it.median_us >= SLOW_US) {
            let (time, count) = (duration_text(syncs.median_us), syncs.count);
            found.push(SLOW_DISK.on(
                &own.name,
                format!("A sync of its log takes {time}, the median of the last {count}."),
            ));
        }
        for (id, member) in members.iter() {
            let Some(peer) = backend.timings().peer(id) else { continue };
            let Some(link) = recent(&peer.heartbeat) else { continue };
            let (best_us, suspected_s) = self.0.entry(id).or_insert((link.low_us, 0));
            let explained_us = link.high_us.max(2 * link.median_us) + SLOW_US;
            let slow_entries = recent(&peer.entry).filter(|it| it.low_us >= explained_us);
            *suspected_s = if slow_entries.is_some() { *suspected_s + 1 } else { 0 };
            *best_us = link.low_us.min(*best_us);
            let is_distance = member.zone != own.zone && link.low_us < FAR_US.min(2 * *best_us);
            let (master, round_trip) = (&own.name, duration_text(link.median_us));
            if link.low_us >= SLOW_US && !is_distance {
                let evidence = format!(
                    "A heartbeat from {master}, which needs no disk, takes {round_trip} there and back."
                );
                found.push(SLOW_LINK.on(&member.name, evidence));
            } else if let Some(entries) = slow_entries.filter(|_| *suspected_s >= SUSPECTED_SECONDS)
            {
                let time = duration_text(entries.median_us);
                let evidence = format!(
                    "It takes {time} to store an entry from {master}, but {round_trip} to answer a heartbeat. \
                     If its own syncs are fast, the link lacks bandwidth."
                );
                found.push(SLOW_DISK.on(&member.name, evidence));
            }
        }
        found
    }
}
