//! The server around a node: it assembles the node and serves its Redis clients.
//!
//! [`Server`] starts all parts. A [`connection`] reads a client's requests on one of the I/O
//! [`threads`], and passes them to its [`Session`]. The session is a state machine that turns
//! requests into replies and into writes to propose. It has no socket, thread or clock, and reaches
//! the node only through [`Backend`], so the simulator runs the same code that serves real clients.
//! [`Shared`] holds the state that all sessions have in common.
//!
//! The modules form layers, and `tests/tidy.rs` lists their order. From the bottom:
//!
//! 1. [`backend`] has the trait.
//! 2. The parts of [`Shared`], such as [`users`], [`clients`] and [`pubsub`], do not know it.
//! 3. `info`, `isolation`, `logins`, `protected_mode` and [`events`] work on several of those parts.
//! 4. [`node_backend`] implements the trait, `diagnosis` watches it, and [`session`] and [`http`] serve requests.
//! 5. [`startup`] assembles everything.

mod audit;
pub mod backend;
pub mod blocking;
pub mod clients;
pub mod connection;
mod diagnosis;
pub(crate) mod discovery;
pub mod dumps;
pub mod events;
mod exports;
mod health_log;
pub mod http;
mod info;
mod info_scans;
mod isolation;
pub mod log_level;
mod logins;
mod long_reads;
pub mod node_backend;
pub mod parameters;
mod polls;
mod protected_mode;
pub(crate) mod pubsub;
mod query_cursors;
mod replicas;
mod restrictions;
mod scripts;
mod secrets;
pub(crate) mod session;
pub mod shared;
pub mod startup;
pub(crate) mod statistics;
pub(crate) mod threads;
mod ticker;
pub mod tls;
pub mod users;
mod witness;

pub use backend::handover::{FailoverRefused, FailoverRequest, Target};
pub use backend::refusal::ClientRefusal;
pub use backend::{Backend, ClientSubmission, NodeSettings, Synced};
pub use clients::{limits, registry};
pub use session::{Log, QueuedSubmission};
pub use session::{Session, Step};
pub use shared::Shared;
pub use startup::Server;
