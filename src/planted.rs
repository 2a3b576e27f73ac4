//! Deliberate faults, each of which the simulator must find: see `docs/testing.md`.
//!
//! Without the feature `planted-bugs`, and so in every release, [`plants`] is false and costs
//! nothing. With it, a fault is switched on for one thread: the simulator runs a whole cluster in
//! one thread, and several clusters beside each other. Every module may ask; none may depend on it.

/// The faults. Each names what the node then does wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    /// A half-synced follower takes the leader's ballot and so outranks a longer log.
    HalfSyncedOutranks,
    /// A node that lost its disk votes at once.
    WipedNodeVotes,
    /// The leader counts its own vote before its sync.
    VoteBeforeSync,
    /// A restarted node promises at once, though it may have granted a lease.
    NoWaitAfterRestart,
    /// The leader counts its lease from the answer instead of from the question.
    LeaseFromAnswer,
    /// The master answers before its own first entry is applied.
    AnswersBeforeEstablished,
    /// A late sync cuts off what was acknowledged after it.
    LateSyncTruncates,
    /// The transaction log takes damage in its middle for a torn end.
    DamageTakenForTornEnd,
    /// A promise leaves before it is on disk.
    PromiseBeforeDisk,
    /// A follower's vote leaves before the entries are on disk.
    AcceptedBeforeDisk,
    /// A candidate asks for promises before its own is on disk: after a power cut it takes the same
    /// ballot again.
    BallotReused,
    /// A follower takes entries of a ballot below its promise.
    AcceptsLowerBallot,
    /// A candidate leads with its own log, whatever the promises said.
    AdoptsOwnLog,
    /// A follower promises another ballot while the lease that it granted runs.
    PromisesDuringLease,
    /// A leader hands its lease back and goes on serving.
    ServesAfterRelease,
    /// A leader nominates its successor, whose grant then counts as handed back, and goes on serving.
    NominatesWhileServing,
    /// Updates that a handover held back are refused, and proposed all the same when this node leads
    /// again.
    HeldUpdatesProposedLater,
    /// One promise less than a majority elects a leader.
    MinorityElects,
    /// An entry is chosen although a zone does not have it.
    ZoneIgnored,
    /// A node that lost its disk takes the life it had before.
    LifeReused,
    /// Entries are applied before they are chosen.
    AppliesBeforeChosen,
    /// What was proposed by a master that lost its ballot is refused as if it had not been.
    RefusesWhatWasProposed,
    /// Whoever was master answers reads until told otherwise, whatever the clock says.
    LeaseEndIgnored,
    /// A command that waits is proposed again while it is on its way.
    ServedTwice,
    /// A client whose connection has ended stays in line, and is served.
    GoneWaiterServed,
    /// A consumer that needs the log only to be registered has an older, idle one proposed again and again.
    IdleWaiterProposed,
    /// A blocked client whose command has been through the log loses its timeout.
    WaiterTimeoutLost,
    /// A pop behind a push takes the element that a blocked client was waiting for.
    WaiterOvertaken,
    /// Of several entries that a consumer is given, the last does not wait for it.
    GivenNotPending,
    /// An entry that another consumer takes over also stays with the one that had it.
    TakenOverStays,
    /// A group that reads some entries of a stream counts as having read all.
    GroupSkipsEntries,
    /// Of the keys that an entry changes, only the first is told to clients who keep values.
    FirstChangeTold,
    /// What a transaction reads that also writes is not tracked.
    ReadsOfLogUntracked,
    /// A field that is deleted is still counted.
    RemovedStillCounted,
    /// When two nodes of a collection are joined, one is forgotten.
    JoinedNodeLost,
    /// A member's new score is in one of its two trees only.
    ScoreInOneTree,
    /// The nodes of a large collection stay when it is deleted.
    DeadCollectionStays,
    /// A read is answered from a view that was taken before the mastership.
    ViewOfEarlierMastership,
    /// A new master sets the log's clock by its wall clock, though its electors kept time.
    NewMasterTakesItsWallTime,
    /// The master's clock follows its wall clock at once instead of by a tenth.
    ClockSlewsAtOnce,
    /// A read takes a key for gone by the reader's clock, not by the log's.
    ExpiryByReadersClock,
    /// EXEC compares watched versions before it is proposed, not when it is applied.
    WatchComparedEarly,
    /// A reply that belongs to no request is sent.
    ReplyOfClockItemSent,
    /// The replies of one entry go to the wrong clients.
    RepliesSwapped,
    /// A read does not wait for the writes before it on its connection.
    ReadOvertakesWrite,
    /// The store's index is written with the first rows of a layer instead of the last.
    IndexBeforeRows,
    /// The store's index stays one behind its rows, so that an entry is applied again.
    IndexBehindRows,
    /// A head says that it is one entry further than its rows.
    HeadAheadOfItsRows,
    /// A head says that it is two entries behind its rows: who catches up by it applies them again.
    HeadBehindItsRows,
    /// What stays unanswered is not sent again.
    UnansweredNotResent,
    /// A follower is sent everything at once, however much is on its way to it.
    WindowIgnored,
    /// A lease counts as handed back whoever says so.
    ReleaseFromAnybody,
    /// A head that is found at the start counts as durable although its name may not be.
    HeadNameNotSynced,
    /// A failed sync is tried again and then believed.
    FailedSyncRetried,
    /// SCAN goes on from a cursor of another node.
    CursorOfAnotherNode,
    /// SCAN answers keys that came into being after it began.
    ScanMeetsNewKeys,
    /// The row of an overwritten key says that the key came into being then: SCAN misses it.
    OverwrittenKeyIsNew,
    /// A large range that is deleted also hides keys that were set in it afterwards.
    RemovalHidesNewerKeys,
    /// Each step of a large range's removal leaves one row behind, which comes back at its end.
    RemovalSkipsRows,
    /// A candidate takes for chosen what a promise says is, though its own log has other entries there.
    BelievesEveryChosen,
    /// A node that lost its disk stops waiting when a ballot is released that its earlier life need not
    /// have granted a lease to.
    ReleaseEndsInheritedWait,
    /// A leader that gets nothing chosen goes on while its heartbeats are answered.
    StuckLeaderStays,
    /// Leases are counted by a clock that a time daemon steers.
    LeasesBySteeredClock,
    /// A recovered node takes the members of the old cluster from a node that has heard of them.
    RecoveredNodeJoinsOldCluster,
    /// `recover` ranks survivors by the length of their logs.
    RecoveryPrefersLongestLog,
    /// `recover` leaves out the entries that the survivor does not know to be chosen.
    RecoveryDropsTail,
    /// TIME in a script is the node's, not the entry's.
    ScriptTimeOfNode,
    /// The order of `pairs` in a script depends on the node.
    ScriptOrderOfNode,
    /// `math.random` is seeded by the node, not by the entry.
    ScriptSeedOfNode,
    /// A transaction that hits a limit is refused, but its earlier writes stay.
    LimitKeepsWrites,
    /// A deferred command is reported as refused, and proposed again all the same.
    DeferredAndRefused,
    /// A node that skipped a command after a panic continues without asking the others.
    SkipNotConfirmed,
    /// The last bit of a power in a script depends on the node.
    ScriptRoundingOfNode,
    /// The cluster version is raised although a learner does not support it.
    GateIgnoresLearner,
    /// A node's version still counts after its connections have closed.
    GateTrustsClosedLink,
    /// A script can call a command that is newer than the cluster version.
    ScriptPassesGate,
    /// A node is admitted, and loads a snapshot, although it does not support the cluster version.
    OldNodeTakesNewHead,
}

#[cfg(feature = "planted-bugs")]
thread_local! {
    static PLANTED: std::cell::Cell<Option<Bug>> = const { std::cell::Cell::new(None) };
    static PANICS: std::cell::Cell<bool> = const { std::cell::Cell::new(false) };
    static NOISE: std::cell::Cell<u64> = const { std::cell::Cell::new(0) };
}

/// Switches a fault on for this thread, and any other off.
#[cfg(feature = "planted-bugs")]
pub fn plant(bug: Option<Bug>) {
    PLANTED.set(bug);
    NOISE.set(0);
}

/// Makes every command that this thread applies panic, or none.
#[cfg(feature = "planted-bugs")]
pub fn plant_panics(panics: bool) {
    PANICS.set(panics);
}

/// Panics after a command has run, as a bug in it would: if `plant_panics` asks for it, or if an argument equals
/// the environment variable `ARAKOON_PLANTED_PANIC`. Does nothing in a release.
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

/// Stands for what differs between machines: another number at each call, in a sequence that a seed repeats. 0 unless
/// this fault is switched on.
#[inline]
pub fn noise(bug: Bug) -> u64 {
    if plants(bug) {
        #[cfg(feature = "planted-bugs")]
        return NOISE.replace(NOISE.get() + 1);
    }
    0
}

/// Whether this fault is switched on. Always false in a release.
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
