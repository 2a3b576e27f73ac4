//! Connections from Redis clients: accepted by [`connection::listener`], driven by [`connection`], listed in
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
pub mod events;
pub mod parameters;
pub mod pubsub;
mod scripts;
pub mod session;
pub mod shared;
pub mod startup;
pub mod statistics;
pub mod status;
pub mod threads;

pub use backend::handover::{FailoverRefused, FailoverRequest, Target};
pub use backend::node;
pub use backend::refusal::ClientRefusal;
pub use backend::{Backend, ClientSubmission, Synced};
pub use clients::{limits, registry};
pub use session::{Session, Step};
pub use shared::Shared;
pub use startup::Server;
use status::hello as info;
pub use status::{NodeInfo, NodeRole, PeerInfo};
pub use threads::{io_threads, relay};
