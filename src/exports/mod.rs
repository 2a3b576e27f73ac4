//! The library's paths. Each is promised for ever, so the lists name every item: a `pub` item of an inner
//! crate is not exported until it is added here. `docs/internals/architecture.md` has the rules.

#[doc(hidden)]
pub mod deprecated;
mod frozen;
pub mod replication;
pub mod service;
pub mod state;
pub mod subcommands;
pub mod tools;
