//! Deliberate faults that the simulator must detect; see `docs/testing.md`.
//!
//! Without the feature `planted-bugs`, and so in every release, [`plants`] returns false and costs
//! nothing. With the feature, a fault is enabled per thread, because the simulator runs each
//! cluster in one thread and several clusters in parallel. Any module may check for a fault, but
//! its correct behaviour must not depend on this module.

/// The faults. Each variant describes what the node then does wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    /// A partly synchronized follower adopts the leader's ballot, and so outranks a longer log.
    HalfSyncedOutranks,
    /// A node that lost its disk votes immediately.
    WipedNodeVotes,
    /// The leader counts its own vote before its log is synced.
    VoteBeforeSync,
    /// A restarted node promises immediately, although it may have granted a lease.
    NoWaitAfterRestart,
    /// The leader measures its lease from the heartbeat's reply instead of from the heartbeat.
    LeaseFromReply,
    /// The master serves clients before its own first entry is applied.
    ServesBeforeEstablished,
    /// A delayed log synchronization truncates entries that were acknowledged after it.
    LateSyncTruncates,
    /// The transaction log treats corruption in its middle as a torn tail.
    CorruptionTreatedAsTornTail,
    /// A promise is sent before it is durable.
    PromiseBeforeDisk,
    /// A follower's vote is sent before the entries are durable.
    AcceptedBeforeDisk,
    /// A candidate asks for promises before its own is durable, and so reuses the ballot after a
    /// power failure.
    BallotReused,
    /// A follower accepts entries of a ballot below its promise.
    AcceptsLowerBallot,
    /// A candidate leads with its own log, regardless of the promises.
    AdoptsOwnLog,
    /// A follower promises another ballot during a lease that it granted.
    PromisesDuringLease,
    /// A leader releases its lease and continues to serve.
    ServesAfterRelease,
    /// A leader nominates its successor, which counts as releasing the lease, and continues to
    /// serve.
    NominatesWhileServing,
    /// Writes that a handover paused are refused, but still proposed when this node leads again.
    RefusedWritesProposedLater,
    /// A leader is elected with one promise less than a majority.
    MinorityElects,
    /// An entry is chosen although a zone does not have it.
    ZoneIgnored,
    /// A node that lost its disk reuses its previous incarnation.
    IncarnationReused,
    /// Entries are applied before they are chosen.
    AppliesBeforeChosen,
    /// A deposed master reports proposed writes as refused instead of UNCERTAIN.
    ProposedWriteReportedRefused,
    /// A master serves reads after its lease has expired, until it learns that it was deposed.
    LeaseEndIgnored,
    /// A blocked command is proposed again while it is already in flight.
    ServedTwice,
    /// A disconnected client stays in the queue of blocked clients, and is served.
    DisconnectedWaiterServed,
    /// When a blocked stream consumer needs a log entry only to be added to its group, the command
    /// of an older, idle consumer is proposed repeatedly.
    IdleWaiterProposed,
    /// A blocked client loses its timeout once its command has been proposed and applied.
    WaiterTimeoutLost,
    /// A pop that follows a push takes the element that a blocked client was waiting for.
    WaiterOvertaken,
    /// The last of several stream entries delivered to a consumer is not added to its pending list.
    DeliveredEntryNotPending,
    /// A stream entry that another consumer claims also stays pending for its previous owner.
    ClaimedEntryKeepsOldOwner,
    /// A consumer group that reads some entries of a stream counts as having read all.
    GroupSkipsEntries,
    /// Tracking clients get an invalidation only for the first key that an entry changes.
    OnlyFirstKeyInvalidated,
    /// The reads of a transaction that also writes are not tracked.
    TransactionReadsUntracked,
    /// A deleted field still counts towards the length of its collection.
    RemovedStillCounted,
    /// When two tree nodes of a collection are merged, one is lost.
    MergedTreeNodeLost,
    /// A sorted set member's new score is written to only one of the set's two trees.
    ScoreInOneTree,
    /// The tree nodes of a large collection remain after it is deleted.
    DeletedCollectionLeaks,
    /// A read is served from a view that was taken before the current leadership.
    ViewOfEarlierMastership,
    /// A new master sets the log clock to its wall clock, although its voters are synchronized.
    NewMasterJumpsToWallClock,
    /// The log clock jumps to the master's wall clock instead of slewing by 10%.
    ClockSlewsAtOnce,
    /// A read decides expiry by the local clock instead of the log clock.
    ExpiryUsesLocalClock,
    /// EXEC compares watched versions before it is proposed, not when it is applied.
    WatchComparedEarly,
    /// A client is sent an extra reply that belongs to none of its requests.
    ReplyOfClockItemSent,
    /// The replies of one entry go to the wrong clients.
    RepliesSwapped,
    /// A read does not wait for the writes before it on its connection.
    ReadOvertakesWrite,
    /// The store's applied index is flushed with the first rows of a memtable instead of the last.
    IndexBeforeRows,
    /// The store's applied index is one behind its rows, so that an entry is applied twice.
    IndexBehindRows,
    /// A snapshot's index is one entry ahead of its rows.
    SnapshotAheadOfItsRows,
    /// A snapshot's index is two entries behind its rows, so a node that installs it applies them
    /// twice.
    SnapshotBehindItsRows,
    /// Unacknowledged messages are not retransmitted.
    UnansweredNotResent,
    /// The leader sends a follower everything at once, ignoring the flow control window.
    WindowIgnored,
    /// A lease release is accepted from any node.
    ReleaseFromAnyNode,
    /// A snapshot found at startup counts as durable, although its rename may not be.
    SnapshotRenameNotSynced,
    /// A failed sync is retried, and the retry's success is trusted.
    FailedSyncRetried,
    /// SCAN continues from another node's cursor.
    CursorOfAnotherNode,
    /// SCAN returns keys that were created after it started.
    ScanReturnsNewKeys,
    /// An overwritten key gets a new creation index, so SCAN misses it.
    OverwrittenKeyIsNew,
    /// The deletion of a large range also hides keys that were set in it afterwards.
    RemovalHidesNewerKeys,
    /// Each round of a large range deletion misses one row, which reappears when the deletion ends.
    RemovalSkipsRows,
    /// A candidate adopts the chosen index of a promise, although its own log has different entries
    /// there.
    ChosenIndexAdoptedUnchecked,
    /// A node that lost its disk stops waiting for old leases to end as soon as one leader releases
    /// its lease, although the node's earlier incarnation may have granted a lease to another
    /// leader.
    ReleaseEndsInheritedWait,
    /// A leader that cannot get entries chosen stays the leader as long as its heartbeats are
    /// acknowledged.
    StuckLeaderStays,
    /// Leases are measured by a clock whose rate a time daemon adjusts.
    LeasesUseSlewedClock,
    /// A recovered node adopts the members of the old cluster from a node that still knows them.
    RecoveredNodeJoinsOldCluster,
    /// `recover` ranks survivors by the length of their logs.
    RecoveryPrefersLongestLog,
    /// `recover` leaves out the entries that the survivor does not know to be chosen.
    RecoveryDropsTail,
    /// TIME in a script returns the node's time instead of the entry's.
    ScriptUsesLocalTime,
    /// The order of `pairs` in a script depends on the node.
    ScriptUsesLocalOrder,
    /// `math.random` is seeded by the node, not by the entry.
    ScriptUsesLocalSeed,
    /// A transaction that hits a limit is refused, but its earlier writes stay.
    LimitKeepsWrites,
    /// A command that did not fit in its entry's budget is reported as refused, but is still
    /// proposed again.
    DeferredAndRefused,
    /// A node that skipped a command after a panic continues without asking the others.
    SkipNotConfirmed,
    /// The lowest bit of the result of an exponentiation in a script depends on the node.
    ScriptUsesLocalRounding,
    /// The cluster version is upgraded although a learner does not support the new version.
    GateIgnoresLearner,
    /// The version that a node reported still counts towards an upgrade after its connections have
    /// closed.
    GateTrustsClosedLink,
    /// A script can call a command that is newer than the cluster version.
    ScriptBypassesVersionGate,
    /// A node is admitted, and loads a snapshot, although it does not support the cluster version.
    OldNodeLoadsNewSnapshot,
}

#[cfg(feature = "planted-bugs")]
thread_local! {
    static PLANTED: std::cell::Cell<Option<Bug>> = const { std::cell::Cell::new(None) };
    static PANICS: std::cell::Cell<bool> = const { std::cell::Cell::new(false) };
    static NOISE: std::cell::Cell<u64> = const { std::cell::Cell::new(0) };
}

/// Enables a fault for this thread, and disables any other.
#[cfg(feature = "planted-bugs")]
pub fn plant(bug: Option<Bug>) {
    PLANTED.set(bug);
    NOISE.set(0);
}

/// Sets whether every command that this thread applies panics.
#[cfg(feature = "planted-bugs")]
pub fn plant_panics(panics: bool) {
    PANICS.set(panics);
}

/// Panics after a command has run, as a bug in it would: if `plant_panics` asks for it, or if an
/// argument equals the environment variable `ARAKOON_PLANTED_PANIC`. Does nothing in a release.
#[inline]
pub fn panic_if_planted(args: &[bytes::Bytes]) {
    #[cfg(feature = "planted-bugs")]
    {
        static ARGUMENT: std::sync::LazyLock<Option<String>> =
            std::sync::LazyLock::new(|| std::env::var("ARAKOON_PLANTED_PANIC").ok());
        let is_named = ARGUMENT.as_ref().is_some_and(|it| args.iter().any(|arg| arg == it));
        assert!(!is_named, "a planted panic");
        if PANICS.get() {
            // This skips the panic hook, which would print thousands of lines in a simulation.
            std::panic::resume_unwind(Box::new("a planted panic"));
        }
    }
    #[cfg(not(feature = "planted-bugs"))]
    let _ = args;
}

/// Sleeps for two seconds, as a slow disk would, if the row ends with the value of the environment
/// variable `ARAKOON_PLANTED_SLOW_READ`. Does nothing in a release.
#[inline]
pub fn delay_read_if_planted(row: &[u8]) {
    #[cfg(feature = "planted-bugs")]
    {
        static KEY: std::sync::LazyLock<Option<String>> =
            std::sync::LazyLock::new(|| std::env::var("ARAKOON_PLANTED_SLOW_READ").ok());
        if KEY.as_ref().is_some_and(|key| row.ends_with(key.as_bytes())) {
            std::thread::sleep(std::time::Duration::from_secs(2));
        }
    }
    #[cfg(not(feature = "planted-bugs"))]
    let _ = row;
}

/// Simulates a value that differs between machines. Each call returns another number, in a
/// reproducible sequence. Returns 0 unless this fault is enabled.
#[inline]
pub fn noise(bug: Bug) -> u64 {
    if plants(bug) {
        #[cfg(feature = "planted-bugs")]
        return NOISE.replace(NOISE.get() + 1);
    }
    0
}

/// Returns whether this fault is enabled. It is always false in a release.
#[inline]
pub fn plants(bug: Bug) -> bool {
    #[cfg(feature = "planted-bugs")]
    return PLANTED.get() == Some(bug);
    #[cfg(not(feature = "planted-bugs"))]
    {
        let _ = bug;
        false
    }
}
