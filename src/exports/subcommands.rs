//! The items of `arakoon-subcommands` that the library promises.

#[doc(hidden)]
pub mod check {
    pub use crate::exports::frozen::tools::check as run;
    pub use arakoon_subcommands::check::{Finding, Report};
}

#[doc(hidden)]
pub mod cli {
    pub use arakoon_subcommands::cli::main;
    /// Arguments of `arakoon serve`.
    pub type ServeArgs = arakoon_subcommands::cli::ServeArgs<crate::config::EngineKind>;

    pub use crate::exports::deprecated::cli::*;
}

#[doc(hidden)]
pub mod dev {
    pub use arakoon_subcommands::dev::{Options, run};
}
