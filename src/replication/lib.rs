//! How the nodes of Arakoon agree on a log, keep it on disk and apply it. Nothing here knows of
//! clients. The crate `arakoon` exports these modules as its own.

use arakoon_state::{command, keyspace, planted, store};

pub mod disk;
pub mod net;
pub mod node;
pub mod paxos;
pub mod peers;
pub mod snapshot;
pub mod transaction_log;
