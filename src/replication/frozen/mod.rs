//! Released types whose shapes differ from the internal ones, and the released methods that take
//! them. They only convert and forward. They are here instead of in `src/exports/frozen/` because
//! only the crate of a type can give it a method.

#![allow(missing_docs, reason = "the internal items describe each member")]

mod config;
mod directory;
mod messages;
mod node;

pub use config::{ClusterConfig, Config, ConfigFile, Settings, with_settings};
pub use directory::ServerOptions;
pub use messages::{Input, NodeMessage};
pub use node::{Environment, NodeDependencies, Outbox};
