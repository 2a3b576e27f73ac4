//! The deliberate faults that the library does not export. New faults go here, because programs can
//! match [`Bug`](crate::Bug) exhaustively.

/// Further faults that can be injected. Each variant describes what the node does wrong when that
/// fault is enabled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The store's manifest lists a table whose end is not synced.
    TableNotSynced,
    /// A part of a table is used although it fails its checksum.
    TableNotVerified,
    /// A new manifest replaces the old one before it is synced.
    ManifestNotSynced,
    /// A batch counts as durable before the name of its manifest is.
    ManifestNameNotSynced,
    /// A start relies on a manifest whose name a killed process had not synced.
    FoundManifestNotSynced,
    /// A merge drops a tombstone that hides a row in an older run.
    MergeDropsTombstone,
    /// A script gets the idle time that a key had before a write that precedes the script.
    IdleTimeIgnoresLaterWrite,
    /// A change of a subscription is confirmed before the log has it.
    SubscriptionConfirmedEarly,
    /// A client stops getting messages as soon as it sends UNSUBSCRIBE, while it is still counted.
    UnsubscribedBeforeLog,
    /// A transaction's subscription is counted, but gets no messages.
    LoggedChangeIgnored,
    /// A new master deletes the subscriptions of proxies' clients, and still lets them continue.
    ReturningSubscriberNotCounted,
    /// A node does not report the subscriptions that are older than their scope.
    OlderSubscriptionNotReported,
    /// The rows of a scope stay when it ends, and count again when it is next opened.
    EndedScopeKeepsRows,
    /// The replies to pipelined changes of subscriptions precede all pending messages.
    RepliesOvertakeMessages,
    /// A replica drops the messages of an entry unless the latest announcement names it.
    UnannouncedMessagesDropped,
    /// A function library stays loaded although a call has changed its variables.
    ChangedLibraryKept,
    /// The total of a query includes the deleted texts whose words are still stored.
    DeletedTextsCounted,
    /// `XREADGROUP CLAIM` does not learn that an entry has got an earlier delivery time.
    BackdatedEntryNotScheduled,
    /// A full buffer of a Bloom filter overwrites the earlier bits of a block.
    BufferOverwritesBlock,
    /// A removed element stays in the insertion order of its hash or set.
    RemovedElementStaysInOrder,
    /// A reply that waits for a debt is not sent when that is repaid.
    RepaidReplyStaysHeld,
    /// The log is written beyond the limit that its summary states.
    LogWrittenBeyondLimit,
    /// The background check leaves out the snapshot.
    SnapshotNotChecked,
    /// A damaged log segment is removed before a snapshot covers it.
    DamagedLogDroppedEarly,
    /// A restarted node does not index the stored list of deleted keys.
    DeletedNamesNotIndexed,
    /// The master sends its time to consistent replicas before its own sessions have it.
    TimeSentBeforePublished,
    /// The replicated clock follows the master's wall clock against those of the majority.
    MasterFollowsOwnClock,
    /// After a stop of all nodes, the time of the first election is final although a slow clock set it.
    SlowClockNotDoubted,
    /// After a stop of all nodes, one fast clock sets the time if another is behind the log.
    FastClockOutvotesSlowOne,
    /// A node that starts while the time is in doubt takes that time for certain.
    DoubtNotPassedOn,
}

#[cfg(feature = "planted-bugs")]
thread_local! {
    static PLANTED: std::cell::Cell<Option<Fault>> = const { std::cell::Cell::new(None) };
}

/// Enables a fault for this thread, and disables any other [`Fault`].
#[cfg(feature = "planted-bugs")]
pub fn plant_fault(fault: Option<Fault>) {
    PLANTED.set(fault);
}

/// Returns whether `fault` is enabled. Always returns false without the feature `planted-bugs`.
#[inline]
pub fn has_fault(fault: Fault) -> bool {
    #[cfg(feature = "planted-bugs")]
    return PLANTED.get() == Some(fault);
    #[cfg(not(feature = "planted-bugs"))]
    {
        let _ = fault;
        false
    }
}
