//! The released switch for planted faults. Programs match [`Bug`] exhaustively, so it lacks the
//! later faults.

use arakoon_state::planted;

macro_rules! released_bugs {
    ($($name:ident)*) => {
        /// The faults that can be injected.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        #[allow(missing_docs, reason = "the internal type describes each variant")]
        pub enum Bug {
            $($name,)*
        }

        fn internal(bug: Bug) -> planted::Bug {
            match bug {
                $(Bug::$name => planted::Bug::$name,)*
            }
        }
    };
}

released_bugs! {
    QuestionsRecordedAsReply ResentWriteRunsAgain ResentReadRunsLate ExpiredSessionTakenForNew
    BlockedPopUnmarked DatabaseNotRestored RoundBeginsBeforeLogin ResumedSubscriberMissesMessage
    ResumedSubscriberGetsMessageTwice MessageOvertakesLoggedOne MasterKnownByAddress
    DivergedNodeServes DisputedSnapshotSent FullMasterStays HalfSyncedOutranks WipedNodeVotes
    VoteBeforeSync NoWaitAfterRestart LeaseFromReply EndedLeaderLosesReadLease
    ReadLeaseLastsWholeLease ReadsWithoutReadLease ReadIndexWithoutReadLease ServesBeforeEstablished
    LateSyncTruncates CorruptionTreatedAsTornTail PromiseBeforeDisk AcceptedBeforeDisk BallotReused
    AcceptsLowerBallot AdoptsOwnLog PromisesDuringLease ServesAfterRelease NominatesWhileServing
    RefusedWritesProposedLater MinorityElects ZoneIgnored IncarnationReused AppliesBeforeChosen
    ProposedWriteReportedRefused LeaseEndIgnored ServedTwice DisconnectedWaiterServed
    IdleWaiterProposed WaiterTimeoutLost WaiterOvertaken DeliveredEntryNotPending
    ClaimedEntryKeepsOldOwner GroupSkipsEntries OnlyFirstKeyInvalidated TransactionReadsUntracked
    RemovedStillCounted MergedTreeNodeLost ScoreInOneTree DeletedCollectionLeaks
    OverwrittenPageLeaks GrownBlockCleared ScriptSlotsOutliveLeadership ViewOfEarlierMastership
    NewMasterJumpsToWallClock JumpTrustsOneClock ClockSlewsAtOnce ExpiryUsesLocalClock
    WatchComparedEarly ReplyOfClockItemSent RepliesSwapped ReadOvertakesWrite TentativeReadRunsLast
    ReturnedWritesApplied EmptyPopNotReturned WaitIgnoresOutcome InvalidationsOvertakeReads
    IndexBeforeRows IndexBehindRows SnapshotAheadOfItsRows SnapshotBehindItsRows UnansweredNotResent
    WindowIgnored ReleaseFromAnyNode SnapshotRenameNotSynced FailedSyncRetried CursorOfAnotherNode
    ScanReturnsNewKeys OverwrittenKeyIsNew RemovalHidesNewerKeys RemovalSkipsRows
    ChosenIndexAdoptedUnchecked ReleaseEndsInheritedWait StuckLeaderStays EndedIncarnationReturns
    UnchosenAdmitSilencesMember LeasesUseSlewedClock RecoveredNodeJoinsOldCluster
    RecoveryPrefersLongestLog RecoveryDropsTail RecoveryContinuesIndexes
    RecoveryKeepsUnconfirmedVersions ScriptUsesLocalTime ScriptUsesLocalOrder ScriptUsesLocalSeed
    LimitKeepsWrites DeferredAndRefused SkipNotConfirmed ScriptUsesLocalRounding GateIgnoresLearner
    GateTrustsClosedLink ScriptBypassesVersionGate OldNodeLoadsNewSnapshot RightsOnlyInSession
    UsersCachedPastSnapshot ScriptRunsAsDefault RevokedWaiterServed EmptyNodeIsOpen PasswordInLog
    BackupTakesUnchosen BackupTrustsReplica BackupIgnoresLease BackupReusesNames
    BackupOverlooksLostLog RestoreKeepsIdentity OffsetApartFromData ImportExpires
    MembersBeforeEstablish MembersBesideAdmit TwoVotesChange PromisesNotRecounted
    TruncatedMembersStay SnapshotLacksMembers LeaseOutlivesMembers LearnerCounts MemberIdReused
    JoinerBootstraps WitnessCompactsEarly WitnessReliesOnTooFewVoters
    WitnessReliesOnUnchosenSuspension WitnessOutrunsReturningZone VoterChangesZoneDuringSuspension
    WitnessHintIgnored HeartbeatsCountAsProgress BlockedLeaderStays HandoverUnproved
    ZoneSuspensionWaitsForEstablish ReadIndexReused ReadIndexWithoutLease LoginConfirmedByHeartbeat
    ReplicaAppliesBeforeMaster TransactionSplit OnceIdExpiresEarly OnceIndexNotRebuilt
    FeedMissesExpiry IndexMissesNewValue ConvertedIndexMissesWrites QueryIgnoresBuffers
    AtomicScriptKeepsWrites VictimNotChecked OldCollectionStaysCounted UnnamedKeyEvicted
    RemovedSizeEstimated LearnerIsReadyBeforeAdmit LiveNeedsQuorum RollbackKeepsMessages
    OnceStoresOutOfMemory
}

/// Enables a fault for this thread, and disables any other.
#[cfg(feature = "planted-bugs")]
pub fn plant(bug: Option<Bug>) {
    planted::plant(bug.map(internal));
}

/// Returns whether `bug` is enabled.
pub fn plants(bug: Bug) -> bool {
    planted::plants(internal(bug))
}

/// Returns a different number at each call if `bug` is enabled, and otherwise 0.
pub fn noise(bug: Bug) -> u64 {
    planted::noise(internal(bug))
}
