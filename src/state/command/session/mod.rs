//! The specs of the commands that the client's connection handles itself, without the keyspace.
//! Their handlers are in `server::session`.

pub(crate) mod administration;
pub mod arakoon;
pub mod cluster_settings;
pub mod connection;
pub mod data_settings;
pub mod discovery;
pub mod export;
pub mod pubsub;
pub mod server;
pub(crate) mod transactions;

use crate::command::connection::Connection;
use crate::command::spec::{Category, Flag, Group, Spec};

const ADMIN: &[Flag] = &[Flag::Admin, Flag::NoScript, Flag::Loading, Flag::Stale];
const ALWAYS: &[Flag] = &[Flag::Loading, Flag::Stale];
const PLAIN: &[Flag] = &[Flag::NoScript, Flag::Loading, Flag::Stale];

const CONNECTION: &[Category] = &[Category::Connection];

/// The time complexity that COMMAND DOCS reports for a command that returns a list.
const LISTING: &str = "O(N) for N listed items";

/// The properties that all subcommands of a command share: the handler, the command group and the
/// default flags.
#[derive(Clone, Copy)]
struct Container(Connection, Group, &'static [Flag]);

impl Container {
    const fn subcommand(
        self,
        name: &'static str,
        arity: i32,
        since: &'static str,
        syntax: &'static str,
        summary: &'static str,
    ) -> Spec {
        let Container(command, group, flags) = self;
        Spec::of_session(name, arity, command, flags, (group, since), syntax, summary)
    }

    const fn help(self, name: &'static str, since: &'static str) -> Spec {
        self.subcommand(name, 2, since, "", "Lists the subcommands.").flags(ALWAYS)
    }
}
