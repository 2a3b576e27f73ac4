//! Connections from Redis clients: accepted by [`listener`], driven by [`connection`], listed in
//! [`registry`].
//!
//! A [`Session`] is one client's side of the conversation as a state machine: requests in, encoded
//! replies and submissions out. It knows its node through [`Backend`] only and has no socket, thread
//! or clock, so the simulator runs the very code that serves real clients.

pub mod backend;
pub mod blocking;
pub mod clients;
pub mod connection;
pub mod discovery;
pub mod handover;
pub mod info;
pub mod io_threads;
mod long_reads;
pub mod node;
pub mod outcomes;
pub mod parameters;
pub mod pubsub;
pub mod refusal;
pub mod relay;
mod scripts;
pub mod session;
pub mod session_handler;
pub mod shared;
pub mod statistics;
pub mod ticker;
pub mod trouble;
mod versions;

pub use backend::{Backend, NodeInfo, NodeRole, PeerInfo, Submission, Synced};
pub use clients::{limits, registry};
pub use connection::{listener, loading};
pub use handover::{HandOver, HandOverRefused, Target};
pub use refusal::Refusal;
pub use session::{Session, Step};
pub use shared::Shared;
