//! The operator's actions, and the situations in which each is taken.

use std::fmt;

use clap::ValueEnum;

use crate::arguments::Arguments;
use crate::faults::Kind;

/// The faults that can last while the operator works. The kinds of a group differ only in their victim.
pub const LASTING_FAULTS: [&[Kind]; 5] = [
    &[Kind::Kill, Kind::KillMaster],
    &[Kind::Pause, Kind::PauseMaster],
    &[Kind::Isolate, Kind::IsolateMaster],
    &[Kind::FullDisk, Kind::FullDiskMaster],
    &[Kind::LoseZone],
];

/// Something that the operator does. Actions that share a situation are taken in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub enum Action {
    /// Reads `status` and `member list`.
    Status,
    /// Moves the master.
    Failover,
    /// Exports the cluster.
    Export,
    /// Extends a backup, and exports that.
    Backup,
    /// Creates a user, and revokes the previous one's login.
    Users,
    /// Gives the tools a wrong address or name.
    Typos,
    /// Imports a file.
    Import,
    /// Tries to remove a member that the quorum needs.
    RiskyRemoval,
    /// Tries `recover`, `restore` and `failover` on a dead node of a cluster that serves.
    WrongRepair,
    /// Replaces a member.
    Replace,
    /// Adds a voter or a learner, and removes a member.
    AddRemove,
    /// Restarts one node after another.
    Restart,
    /// Undoes a FLUSHALL, while the old nodes keep running.
    Restore,
    /// Recovers from the loss of all nodes but one.
    Recover,
}

/// When an action is taken.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Setting {
    /// During random faults.
    AnyFault,
    /// During every lasting fault that it fits.
    Short,
    /// During a lasting fault, as the last action. It may end that fault.
    Long,
    /// After the clients have stopped.
    End,
}

impl Action {
    pub fn setting(self) -> Setting {
        match self {
            Action::Failover | Action::Export | Action::Backup | Action::Users | Action::Typos => {
                Setting::AnyFault
            }
            Action::Status | Action::Import | Action::RiskyRemoval | Action::WrongRepair => {
                Setting::Short
            }
            Action::Replace | Action::AddRemove | Action::Restart => Setting::Long,
            Action::Restore | Action::Recover => Setting::End,
        }
    }

    pub fn is_possible(self, arguments: &Arguments) -> bool {
        // Five nodes keep their quorum without a dead member and a removed one.
        self != Action::RiskyRemoval || arguments.nodes == 3
    }

    /// Returns whether the action can be taken during this lasting fault.
    pub fn fits(self, fault: Option<Kind>) -> bool {
        let is_dead = matches!(fault, Some(Kind::Kill | Kind::KillMaster));
        match self {
            Action::RiskyRemoval | Action::WrongRepair => is_dead,
            // The clients must pause for an import, and would first wait long for a silent node.
            Action::Import => {
                is_dead || matches!(fault, None | Some(Kind::FullDisk | Kind::FullDiskMaster))
            }
            // A new member may get no vote while a voter is down that it does not replace.
            Action::Replace | Action::AddRemove => fault != Some(Kind::LoseZone),
            _ => true,
        }
    }
}

impl fmt::Display for Action {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.to_possible_value().expect("no action is hidden").get_name())
    }
}
