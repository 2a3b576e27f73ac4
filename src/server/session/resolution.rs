//! Decides what a session does about the outcomes of its submission.

use crate::command::apply::{Ending, ItemOutcome, NotRun};
use crate::command::scripting::questions::Question;

/// What follows from the outcomes of a submission.
pub enum Resolution {
    /// Its only item is proposed again, with the answers to these questions.
    ProposeAgain(Vec<Question>),
    /// The first `settled` items get their replies. The requests of the others are handled again.
    Reply { settled: usize, round: RoundState },
}

/// Whether a proxy's round can go on, from best to worst.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RoundState {
    /// The log has recorded every reply.
    Recorded,
    /// An item has a reply that is in no record, so the round must end.
    Unrecorded,
    /// Only closing the round can tell the proxy which items have run.
    Unknown,
}

pub fn resolve(outcomes: &[ItemOutcome]) -> Resolution {
    let mut round = RoundState::Recorded;
    for (position, outcome) in outcomes.iter().enumerate() {
        round = round.max(match &outcome.ending {
            Ending::Applied(_) | Ending::RolledBack(_) => continue,
            Ending::NotRun(NotRun::LacksAnswers(questions)) => {
                return Resolution::ProposeAgain(questions.clone());
            }
            Ending::NotRun(NotRun::Returned | NotRun::EntryFull) => {
                return Resolution::Reply { settled: position, round };
            }
            Ending::NotRun(NotRun::OverLimit(_)) => RoundState::Unrecorded,
            Ending::NotRun(NotRun::RoundClosed) | Ending::Interrupted(_) => RoundState::Unknown,
        });
    }
    Resolution::Reply { settled: outcomes.len(), round }
}
