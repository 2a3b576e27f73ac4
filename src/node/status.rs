//! What a node knows of itself and shows: to sessions, `INFO`, `ROLE` and `arakoon status`.

use super::clock::StampFloor;
use super::message::HeadName;
use super::refusal::Refusal;
use super::version_gate::MemberVersions;
use crate::keyspace::Identity;
use crate::paxos::{Ballot, FollowerStatus, Incarnation, Index, NodeId, Rank};

/// The part a node plays, in the words of `docs/paxos.md`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// Answers clients while its lease holds.
    Master,
    /// Won its ballot, and is not master yet or not any more.
    Leader,
    /// Votes for a leader's entries.
    Replica,
    /// Takes entries without a vote: a new life that has not been admitted yet.
    Learner,
    /// Does not know its cluster yet.
    Joining,
}

impl Role {
    /// As `status` prints it.
    pub fn name(self) -> &'static str {
        match self {
            Role::Master => "master",
            Role::Leader => "leader",
            Role::Replica => "replica",
            Role::Learner => "learner",
            Role::Joining => "joining",
        }
    }
}

/// How far a handover is, in Redis' words.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum HandOverState {
    /// None was asked for.
    #[default]
    None,
    /// The successor catches up while clients are served.
    Waiting,
    /// Updates are held back.
    Holding,
}

impl HandOverState {
    /// As INFO prints it.
    pub fn name(self) -> &'static str {
        match self {
            HandOverState::None => "no-failover",
            HandOverState::Waiting => "waiting-for-sync",
            HandOverState::Holding => "failover-in-progress",
        }
    }
}

/// A head that is fetched from another node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CatchUp {
    /// Bytes here.
    pub kept_bytes: u64,
    /// Bytes in all; 0: not known yet.
    pub size_bytes: u64,
}

/// Where a node stands. Replaced as a whole, never changed.
#[derive(Clone, Debug)]
pub struct Status {
    /// Its part.
    pub role: Role,
    /// Reads and updates are answered while the boot clock is below this; 0: not at all.
    pub serving_until_us: u64,
    /// The entry that made this node master. A read may be answered only from a view that includes
    /// it: one taken before may lack what earlier masters acknowledged, though the lease holds now.
    pub serving_from: Index,
    /// Why not, if not.
    pub refusal: Refusal,
    /// Why updates are refused although reads are answered.
    pub updates_refused: Option<Refusal>,
    /// The log's clock until the next step.
    pub stamp_floor: StampFloor,
    /// The master, if one is known: a node that says of itself that it serves, by now or within the
    /// last lease.
    pub master: Option<NodeId>,
    /// Microseconds since the leader that this node follows was heard; 0: it leads, or hears none.
    pub leader_silent_us: u64,
    /// How far a planned handover is.
    pub handover: HandOverState,
    /// What was promised.
    pub ballot: Ballot,
    /// This life.
    pub incarnation: Incarnation,
    /// How this log compares with those of other nodes.
    pub rank: Rank,
    /// The log's end.
    pub last: Index,
    /// The log is on this node's disk up to here. The store's engine may have entries up to here: what a
    /// restart finds in the store it takes for chosen, so the log has to have the same.
    pub durable: Index,
    /// Chosen up to here.
    pub chosen: Index,
    /// Applied up to here.
    pub applied: Index,
    /// The log's start.
    pub base: Index,
    /// The end of the lease by the boot clock; 0: none.
    pub lease_until_us: u64,
    /// The others, as a leader sees them.
    pub followers: Vec<FollowerStatus>,
    /// Submissions that wait to be proposed.
    pub queued: usize,
    /// The newest head here.
    pub head: Option<HeadName>,
    /// Heads of one index differ between nodes: index and the other node.
    pub head_mismatch: Option<(Index, NodeId)>,
    /// The leader's log contradicts what this node knows to be chosen at this index.
    pub conflict: Option<Index>,
    /// A head is on its way here.
    pub catch_up: Option<CatchUp>,
    /// Which cluster this is, and what all of its nodes understand.
    pub cluster: Option<(Identity, u16)>,
    /// The cluster versions that the members support.
    pub versions: MemberVersions,
    /// For a node that waits for its cluster to be founded: who has not been heard.
    pub founding_lacks: Vec<NodeId>,
    /// Nodes whose silence keeps updates from being acknowledged, as the master knows or has told.
    pub updates_lack: Vec<NodeId>,
    /// When this node last led or heard a leader, by the boot clock; 0: not since it began.
    pub followed_until_us: u64,
    /// By how much the log's clock is ahead of real time, as far as it is known.
    pub ahead_ms: i64,
    /// This node's wall clock differs from the log's clock by this much.
    pub clock_off_ms: i64,
}
