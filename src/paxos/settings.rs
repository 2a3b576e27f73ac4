//! What a replica is told when it starts.

use super::membership::Membership;
use super::types::{Incarnation, NodeId};

/// How far a node's clock rate may be off, in parts per million. Two clocks may differ by twice
/// that; leases are shortened, and waits stretched, by the difference.
pub const CLOCK_RATE_BOUND_PPM: u64 = 500;

/// The longest lease that is asked for or granted, in microseconds.
pub const LEASE_US_MAX: u64 = 60_000_000;

/// Settings of one replica; the same on all nodes but for `node` and `incarnation`.
#[derive(Clone, Debug)]
pub struct Settings {
    /// This node's seat.
    pub node: NodeId,
    /// This node's life.
    pub incarnation: Incarnation,
    /// How many seats the cluster has.
    pub seats: usize,
    /// The zone of each seat, or nothing.
    pub zones: Vec<String>,
    /// How long a lease is, in microseconds.
    pub lease_us: u64,
    /// Bytes of entries in one message, roughly.
    pub chunk_bytes_max: usize,
    /// Bytes of entries in flight to one follower.
    pub window_bytes_max: usize,
    /// Messages with entries in flight to one follower: past it entries gather, and leave together.
    pub window_messages_max: usize,
    /// Bytes of durable entries kept in memory.
    pub cache_bytes_max: usize,
}

impl Settings {
    /// Settings with the usual sizes.
    pub fn new(node: NodeId, incarnation: Incarnation, seats: usize, lease_us: u64) -> Settings {
        Settings {
            node,
            incarnation,
            seats,
            zones: Vec::new(),
            lease_us,
            chunk_bytes_max: 1 << 20,
            window_bytes_max: 8 << 20,
            window_messages_max: 256,
            cache_bytes_max: 16 << 20,
        }
    }

    /// Returns the default settings for the node that `membership` belongs to. The incarnation is 0; the caller
    /// replaces it with the one in the transaction log.
    pub fn for_membership(membership: &Membership, lease_us: u64) -> Settings {
        Settings {
            zones: membership.iter().filter_map(|(_, member)| member.zone.clone()).collect(),
            ..Settings::new(membership.own_id(), Incarnation(0), membership.count(), lease_us)
        }
    }

    /// How often the leader shows that it lives.
    pub fn heartbeat_us(&self) -> u64 {
        (self.lease_us / 5).min(100_000)
    }

    /// After this long without an answer, what was sent is sent again.
    pub fn resend_us(&self) -> u64 {
        (self.lease_us / 4).clamp(20_000, 200_000)
    }

    /// The same for so many bytes of entries, which take time on the way and to be synced: sent
    /// again too early, they would only delay their own answer. Counted at 32 MB per second.
    pub fn resend_entries_us(&self, bytes: usize) -> u64 {
        self.resend_us() + bytes as u64 / 32
    }

    /// Bytes of entries in flight to a lagging follower. It exceeds the ordinary window, because that follower
    /// must receive entries faster than the leader proposes them.
    pub fn catch_up_window_bytes_max(&self) -> usize {
        4 * self.window_bytes_max
    }

    /// A span that has certainly passed on every other clock when it has passed on ours.
    pub fn stretched(&self, span_us: u64) -> u64 {
        span_us + span_us.saturating_mul(2 * CLOCK_RATE_BOUND_PPM).div_ceil(1_000_000)
    }

    /// A span that has certainly not passed on any other clock when it has not passed on ours.
    pub fn shortened(&self, span_us: u64) -> u64 {
        span_us - span_us.saturating_mul(2 * CLOCK_RATE_BOUND_PPM).div_ceil(1_000_000)
    }
}

/// Returns the time that timeouts add while this many bytes are being written and synced: a quarter
/// of a second for each whole MiB. A busy or throttled disk is then not mistaken for a failed one.
pub fn large_write_us(bytes: usize) -> u64 {
    (bytes >> 20) as u64 * 250_000
}
