//! The items of `arakoon-subcommands` that the library promises.

#[doc(hidden)]
pub mod check {
    pub use arakoon_subcommands::check::{Finding, Report, run};
}

#[doc(hidden)]
pub mod cli {
    pub use arakoon_subcommands::cli::{ServeArgs, main};

    pub use crate::forwarding::cli::*;
}

#[doc(hidden)]
pub mod dev {
    pub use arakoon_subcommands::dev::{Options, run};
}
