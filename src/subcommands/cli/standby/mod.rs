//! `arakoon standby`, which moves a cluster between its two regions.

mod switch;

use std::process::ExitCode;

use clap::Subcommand;

/// The subcommands of `arakoon standby`.
#[derive(Subcommand, Debug)]
pub enum Action {
    /// Make the standby the voters, and the voters the standby, while both regions work. It loses no write.
    Switch(switch::SwitchArgs),
}

/// Runs a subcommand of `arakoon standby`.
pub fn run(action: &Action) -> anyhow::Result<ExitCode> {
    match action {
        Action::Switch(args) => switch::run(args),
    }
}
