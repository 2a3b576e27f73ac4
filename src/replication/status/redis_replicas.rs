//! The part of a node's status that describes the Redis replicas which follow it.

/// The stream of writes that a node serves to Redis replicas.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReplicaStream {
    /// The stream's id, while there is a stream.
    pub id: Option<String>,
    /// The offset behind its last write.
    pub offset: u64,
    /// What the node keeps of it.
    pub backlog_bytes: u64,
    /// The connected replicas.
    pub replicas: Vec<RedisReplica>,
    /// The addresses of the replicas that have gone, separated by commas.
    pub lost: String,
    /// Whether a replica has recently been refused.
    pub refuses: bool,
    /// How often a replica has begun with a full copy.
    pub copies: u64,
    /// How often a replica has begun from the backlog.
    pub continuations: u64,
}

/// How far behind the stream a connected replica is.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RedisReplica {
    /// Its host, with the port that it has announced.
    pub address: String,
    /// `copying`, `loading`, `online`, or `differs` once it has skipped a write.
    pub state: String,
    /// The offset that it has acknowledged.
    pub offset: u64,
    /// The size of the writes that it has not acknowledged.
    pub lag_bytes: u64,
    /// The age of the oldest of them.
    pub lag_ms: u64,
    /// The log index up to which it has all writes, or 0.
    pub index: u64,
    /// Whether it has acknowledged every write that this node has applied.
    pub is_complete: bool,
}

impl ReplicaStream {
    /// Returns the highest `lag` at each address. Replicas behind one NAT can share an address.
    pub(super) fn lags(&self, lag: fn(&RedisReplica) -> u64) -> Vec<(String, u64)> {
        let mut lags = Vec::from_iter(self.replicas.iter().map(|it| (it.address.clone(), lag(it))));
        lags.sort_by(|one, other| one.0.cmp(&other.0).then(other.1.cmp(&one.1)));
        lags.dedup_by(|later, first| later.0 == first.0);
        lags
    }
}
