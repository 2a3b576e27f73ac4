//! Events that the node reports to the server, apart from the outcomes of submissions.

use std::sync::Arc;

use super::tracking::Keepers;
use crate::command::scripting::LuaCall;
use crate::keyspace::{Changed, Filled, Published};

/// What sessions wait for, beside the outcomes of their submissions.
pub enum News {
    /// A log has more on its disk: this node's, or a follower's.
    Synced,
    /// A head was written here, or could not be.
    HeadEnded,
    /// A removal has ended, and its count is known.
    RemovalEnded,
    /// Lists and sorted sets have more elements than before. The clients of that entry are answered by the call, once
    /// those who waited have theirs.
    Filled(Vec<Filled>, Then),
    /// Databases have changed places, or a head has replaced them.
    Swapped,
    /// An entry has these for subscribers, in order; messages only if it was proposed here.
    Published(Vec<Published>),
    /// These keys have changed. Whoever changed them is answered after the call. Whose the entry's items are.
    Changed(Changed, Keepers),
    /// This script of the log begins, or the one that ran has ended.
    Script(Option<LuaCall>),
}

/// To be called once.
pub type Then = Box<dyn FnOnce() + Send>;

/// Told at once to who waits. Must not wait.
pub type OnNews = Arc<dyn Fn(News) + Send + Sync>;
