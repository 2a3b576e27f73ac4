//! What a proxy's clients have suffered that no node can see.
//!
//! The proxy appends it to its probes, where older nodes ignore it. A probe needs no login, so the report
//! holds only numbers, and nothing but the diagnosis uses it.

use std::collections::VecDeque;
use std::hash::{BuildHasher, RandomState};

use serde::{Deserialize, Serialize};

use super::metrics::Counters;
use super::relay::Route;

/// The interval of the timers that find stalls. It is random, because a fixed one can keep missing a periodic
/// stall, as that of a CPU limit.
pub const TIMER_INTERVAL_MS: std::ops::Range<u64> = 20..380;
/// The time that a report covers.
const WINDOW_US: u64 = 8_000_000;
const SECOND_US: u64 = 1_000_000;
/// An ordinary failover is over within this time.
const MASTERLESS_US: u64 = 3_000_000;
/// The master's answer is slow if it takes this much longer than the fastest one, which counts as at most
/// [`DISTANCE_US_MAX`].
const SLOW_US: u64 = 50_000;
const DISTANCE_US_MAX: u64 = 150_000;
/// This many slow answers in a row are reported.
const SLOW_ANSWERS: u32 = 8;
/// Timers that are [`SLOW_US`] late are reported if their delays add up to this time.
const STALLS_US: u64 = 400_000;
/// Fewer connections that cannot be opened may be those of a port scan.
const UNOPENED_MIN: u32 = 6;

/// One report. A figure that gives no reason for concern is 0.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Symptoms {
    /// A random number that tells proxies apart.
    pub proxy: u64,
    pub refused_connections: u32,
    pub closed_connections: u32,
    pub failed_requests: u32,
    pub masterless_s: u32,
    pub round_trip_ms: u32,
    /// The longest time for which the proxy itself has left requests unread.
    pub stall_ms: u32,
    /// The connections that could not be accepted, or have failed in TLS.
    pub unopened_connections: u32,
    /// The number of clients and their limit.
    pub clients: (u32, u32),
}

/// Derives the reports from a proxy's counters.
pub struct Watch {
    proxy: u64,
    clients_max: u64,
    /// The totals about once a second, oldest first.
    earlier: VecDeque<(u64, [u64; 5])>,
    fastest_us: u64,
    /// The number of slow answers in a row, and the time that the last one took.
    slow: (u32, u64),
    /// When late timers have fired, and their delays.
    stalls: Vec<(u64, u64)>,
    pub unopened_connections: u64,
}

impl Watch {
    pub fn new(clients_max: usize) -> Watch {
        Watch {
            proxy: RandomState::new().hash_one(0),
            clients_max: clients_max as u64,
            earlier: VecDeque::from([(0, [0; 5])]),
            fastest_us: DISTANCE_US_MAX,
            slow: (0, 0),
            stalls: Vec::new(),
            unopened_connections: 0,
        }
    }

    /// Records how long the master has taken to answer a probe.
    pub fn note_answer(&mut self, us: u64) {
        self.fastest_us = self.fastest_us.min(us);
        let is_slow = us >= self.fastest_us + SLOW_US;
        self.slow = (if is_slow { self.slow.0.saturating_add(1) } else { 0 }, us);
    }

    /// Records the delay of a timer. A request that arrived when it was due has waited just as long.
    pub fn note_timer(&mut self, late_us: u64, now_us: u64) {
        self.stalls.retain(|(at_us, _)| now_us < at_us + WINDOW_US);
        if late_us >= SLOW_US {
            self.stalls.push((now_us, late_us));
        }
    }

    /// Returns the report, unless there is nothing to report.
    pub fn report(&mut self, it: &Counters, route: Route, now_us: u64) -> Option<Symptoms> {
        let totals = [
            it.refused_connections.get(),
            it.evicted_connections.get() + it.unrestored_connections.get(),
            it.failed_requests.get() + it.uncertain_requests.get(),
            it.requests.get(),
            self.unopened_connections,
        ];
        self.earlier.retain(|(at_us, _)| now_us < at_us + WINDOW_US);
        if self.earlier.back().is_none_or(|(at_us, _)| now_us >= at_us + SECOND_US) {
            self.earlier.push_back((now_us, totals));
        }
        let (before, clients) = (self.earlier.front()?.1, it.clients.get());
        let [refused_connections, closed_connections, failed_requests, requests, unopened] =
            std::array::from_fn(|at| (totals[at] - before[at]) as u32);
        let lost_us = now_us.saturating_sub(route.changed_at_us);
        let is_masterless = route.master.is_none() && lost_us >= MASTERLESS_US && clients > 0;
        let is_slow = self.slow.0 >= SLOW_ANSWERS && requests > 0;
        let stalls = || self.stalls.iter().map(|it| it.1);
        let stall_us =
            stalls().max().filter(|_| requests > 0 && stalls().sum::<u64>() >= STALLS_US);
        let is_full = clients * 10 >= self.clients_max.saturating_mul(9) || refused_connections > 0;
        let symptoms = Symptoms {
            proxy: 0,
            refused_connections,
            closed_connections,
            failed_requests,
            masterless_s: if is_masterless { (lost_us / SECOND_US) as u32 } else { 0 },
            round_trip_ms: if is_slow { (self.slow.1 / 1000) as u32 } else { 0 },
            stall_ms: (stall_us.unwrap_or(0) / 1000) as u32,
            unopened_connections: if unopened >= UNOPENED_MIN { unopened } else { 0 },
            clients: if is_full { (clients as u32, self.clients_max as u32) } else { (0, 0) },
        };
        (symptoms != Symptoms::default()).then_some(Symptoms { proxy: self.proxy, ..symptoms })
    }
}
