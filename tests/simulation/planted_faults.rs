//! The table of planted [`Fault`]s, and the type that joins it with the table of [`Bug`]s in
//! `planted.rs`.

use std::fmt;

use arakoon_state::planted::{Bug, Fault};

use crate::plan::Plan;
use crate::planted;

/// Returns the parameters for a seed, adjusted so that the run is likely to trigger a fault.
type PlanForSeed = fn(u64) -> Plan;

/// The faults that the simulator must find.
const FAULTS: &[(Fault, PlanForSeed)] = &[
    (Fault::IdleTimeIgnoresLaterWrite, crate::counts::plan),
    (Fault::SubscriptionConfirmedEarly, crate::counts::plan),
    (Fault::UnsubscribedBeforeLog, crate::counts::plan),
    (Fault::LoggedChangeIgnored, crate::counts::plan_with_transactions),
    (Fault::ReturningSubscriberNotCounted, crate::counts::plan),
    (Fault::OlderSubscriptionNotReported, crate::counts::plan_with_scopes),
    (Fault::EndedScopeKeepsRows, crate::counts::plan_with_scopes),
    (Fault::RepliesOvertakeMessages, crate::counts::plan_with_scopes),
    (Fault::UnannouncedMessagesDropped, crate::counts::plan),
    (Fault::ChangedLibraryKept, crate::deferred_work::plan),
    (Fault::DeletedTextsCounted, crate::deferred_work::plan),
    (Fault::BackdatedEntryNotScheduled, crate::deferred_work::plan),
    (Fault::BufferOverwritesBlock, crate::mixed::plan_of_divided_values),
    (Fault::RemovedElementStaysInOrder, crate::mixed::plan_of_divided_values),
    (Fault::TimeSentBeforePublished, crate::replica_reads::plan),
    (Fault::MasterFollowsOwnClock, crate::outages::plan),
    (Fault::SlowClockNotDoubted, crate::outages::plan),
    (Fault::FastClockOutvotesSlowOne, crate::outages::plan),
    (Fault::DoubtNotPassedOn, crate::outages::plan),
    (Fault::SnapshotNotChecked, crate::repair::plan),
    (Fault::DamagedLogDroppedEarly, crate::repair::plan),
];

/// A row of either table.
#[derive(Clone, Copy)]
pub enum Planted {
    Bug(Bug),
    Fault(Fault, PlanForSeed),
}

impl Planted {
    pub fn all() -> impl Iterator<Item = Self> {
        let bugs = planted::BUGS.iter().copied().map(Self::Bug);
        bugs.chain(FAULTS.iter().map(|&(fault, plan)| Self::Fault(fault, plan)))
    }

    pub fn named(name: &str) -> Self {
        let found = Self::all().find(|it| format!("{it:?}") == name);
        found.unwrap_or_else(|| panic!("no planted bug is named {name}"))
    }

    /// Returns the parameters for `seed`, with the fault enabled.
    pub fn plan(self, seed: u64) -> Plan {
        match self {
            Self::Bug(bug) => planted::plan(seed, bug),
            Self::Fault(fault, plan) => Plan { planted_fault: Some(fault), ..plan(seed) },
        }
    }

    /// Returns whether a lack of progress is the only symptom.
    pub fn only_stalls(self) -> bool {
        matches!(self, Self::Bug(bug) if planted::only_stalls(bug))
    }
}

/// Prints the name that `planted_seeds.txt` and `ARAKOON_BUG` use.
impl fmt::Debug for Planted {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Bug(bug) => write!(formatter, "{bug:?}"),
            Self::Fault(fault, _) => write!(formatter, "{fault:?}"),
        }
    }
}
