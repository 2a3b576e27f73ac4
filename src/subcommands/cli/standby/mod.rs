//! `arakoon standby`, which moves a cluster between its two regions.

mod switch;
mod takeover;

use std::process::ExitCode;

use clap::Subcommand;

/// The subcommands of `arakoon standby`.
#[derive(Subcommand, Debug)]
pub enum Action {
    /// Make the standby the voters, and the voters the standby, while both regions work. It loses no write.
    Switch(switch::SwitchArgs),
    /// Let the standby replace the voters, after their region was lost. It loses the writes that the standby lacks.
    Takeover(takeover::TakeoverArgs),
    /// After a takeover, list the writes that only the old nodes have, and make those nodes the standby.
    Return(takeover::ReturnArgs),
}

/// Runs a subcommand of `arakoon standby`.
pub fn run(action: &Action) -> anyhow::Result<ExitCode> {
    match action {
        Action::Switch(args) => switch::run(args),
        Action::Takeover(args) => takeover::take_over(args),
        Action::Return(args) => takeover::bring_back(args),
    }
}
