//! The paths of release 0.3.0 whose items have since moved or lost their use. They are deprecated, and
//! `tests/library` keeps them compiling. The compiler warns of a deprecated module only where a program
//! imports the module itself, and not for the items that it re-exports.
//!
//! Each module here exports the current module of its name, and adds the old paths below it. Nothing else
//! belongs in this file.

/// The administration of a cluster: its config, certificates, members, status and recovery.
pub mod admin {
    pub use arakoon_tools::admin::*;

    /// Examines a machine and its config before a start.
    #[deprecated(since = "0.4.0", note = "use arakoon::check")]
    pub mod check {
        pub use crate::check::*;
    }

    /// `arakoon recover`: starts a new cluster from a node that has survived the loss of a majority.
    pub mod recover {
        pub use arakoon_tools::admin::recover::*;

        /// The warning about a new cluster in which an import is open.
        #[deprecated(since = "0.4.0", note = "use arakoon::admin::new_cluster::warnings")]
        pub const OPEN_IMPORT_WARNING: &str = "WARNING: an import was open at that moment, so the data may be \
            incomplete, and clients cannot write. Resume the import, or end it with AK.IMPORT FINISH or ABORT.\n";
    }
}

/// Writes, verifies and restores backups, and copies their keys into a cluster.
pub mod backup {
    pub use arakoon_tools::backup::*;

    /// Restores a backup into the data directory of a node.
    pub mod restore {
        pub use arakoon_tools::backup::restore::*;

        use crate::paxos::Index;

        /// Returns the index at which release 0.3.0 let a restored cluster begin, after a backup that ends
        /// at `last`.
        #[deprecated(since = "0.4.0", note = "a restore chooses its first index itself")]
        pub fn first_index(last: Index, now_ms: u64) -> Index {
            Index(last.0.saturating_add(1 << 32).max(now_ms.saturating_mul(1000)))
        }
    }
}

/// One spec and one function for each command, and the encoding and applying of log entries.
pub mod command {
    pub use arakoon_state::command::*;

    /// Applies a log entry to the rows.
    pub mod apply {
        pub use arakoon_state::command::apply::*;
        use resp::Reply;

        /// The reply that release 0.3.0 gave to an item whose round was closed or unknown.
        #[deprecated(since = "0.4.0", note = "read the item's arakoon::command::apply::Ending")]
        pub const NOT_IN_ROUND: Reply = Reply::Push(Vec::new());

        /// The most rows that background range deletions examine for each clock entry.
        #[deprecated(since = "0.4.0", note = "the jobs of a clock entry choose their own steps")]
        pub const REMOVED_PER_CLOCK_MAX: usize = 250;

        /// What became of the tentative items of one pipeline.
        #[deprecated(
            since = "0.4.0",
            note = "read each item's arakoon::command::apply::ItemOutcome"
        )]
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        #[non_exhaustive]
        pub struct TentativeOutcome {
            /// The position in the entry that follows the pipeline's last item.
            pub end: usize,
            /// The position of the item that was returned, if any.
            pub returned_from: Option<usize>,
            /// The keyspace hits and misses of the reads that were kept.
            pub lookups: (u64, u64),
        }
    }

    /// The commands that run scripts and functions.
    pub mod scripting {
        pub use arakoon_state::command::scripting::*;

        /// The calls of a script whose answers the session fixes beforehand.
        pub mod questions {
            pub use arakoon_state::command::scripting::questions::*;
            use resp::Reply;

            /// Returns the questions if `reply` is how release 0.3.0 said that an item lacked answers.
            #[deprecated(since = "0.4.0", note = "read the item's arakoon::command::apply::Ending")]
            pub fn requested_by(reply: &Reply) -> Option<Vec<Question>> {
                match reply {
                    Reply::Push(questions) => crate::command::stored_reply::to_calls(questions),
                    _ => None,
                }
            }
        }
    }
}

/// The proxy, which gives clients one address and hides failovers from them.
pub mod proxy {
    pub use arakoon_service::proxy::*;

    /// How long a request waits for a master by default.
    #[deprecated(since = "0.4.0", note = "use arakoon::config::PROXY_TIMEOUT_DEFAULT")]
    pub const TIMEOUT_DEFAULT: std::time::Duration = crate::config::PROXY_TIMEOUT_DEFAULT;
}

/// The definitions of indexes, the terms of documents, and the query language.
pub mod search {
    pub use arakoon_state::search::*;

    /// The formulas that rank the results of a query.
    pub mod scoring {
        pub use arakoon_state::search::scoring::*;

        /// Computes the scores for one query, as cluster version 3 does.
        #[deprecated(since = "0.4.0", note = "use arakoon::search::legacy::Scoring")]
        pub type Scoring<'q> = crate::search::legacy::Scoring<'q>;
    }
}

/// A node's server: its start, connections, sessions, messages and HTTP port.
pub mod server {
    pub use arakoon_service::server::*;

    /// Deprecated: use [`crate::status::NodeRole`]. A type alias could warn, but its variants could not be
    /// imported.
    pub use crate::status::NodeRole;

    /// What a node reports about itself.
    #[deprecated(since = "0.4.0", note = "use arakoon::status::NodeInfo")]
    pub type NodeInfo = crate::status::NodeInfo;

    /// What a node reports about another node.
    #[deprecated(since = "0.4.0", note = "use arakoon::status::PeerInfo")]
    pub type PeerInfo = crate::status::PeerInfo;

    /// The options that select which node to run, and how.
    #[deprecated(since = "0.4.0", note = "use arakoon::directory::ServerOptions")]
    pub type ServerOptions = crate::directory::ServerOptions;

    /// What a node reports about itself.
    #[deprecated(since = "0.4.0", note = "use arakoon::status")]
    pub mod status {
        pub use crate::status::*;
    }

    /// Assembles a node from its parts, runs it and shuts it down.
    pub mod startup {
        use std::path::Path;

        pub use arakoon_service::server::startup::*;

        use crate::config::Config;
        use crate::paxos::Index;
        use crate::peers::Profile;

        /// The cluster that a data directory belongs to.
        #[deprecated(since = "0.4.0", note = "use arakoon::directory::ClusterIdentity")]
        pub type ClusterIdentity = crate::directory::ClusterIdentity;

        /// Records that a node which has not run yet has users in its state at `index`.
        #[deprecated(since = "0.4.0", note = "use arakoon::directory::expect_users")]
        pub fn expect_users(directory: &Path, index: Index) -> std::io::Result<()> {
            crate::directory::expect_users(directory, index)
        }

        /// Returns what every node with this config tells its peers about it.
        #[deprecated(since = "0.4.0", note = "use arakoon::status::disagreements::profile_of")]
        pub fn profile_of(config: &Config) -> Profile {
            crate::status::disagreements::profile_of(config)
        }

        /// Creates and locks a data directory.
        #[deprecated(since = "0.4.0", note = "use arakoon::directory::data_directory")]
        pub mod data_directory {
            pub use crate::directory::data_directory::*;
        }

        /// Opens a node's data.
        #[deprecated(since = "0.4.0", note = "use arakoon::directory::open")]
        pub mod open {
            pub use crate::directory::open::*;
        }
    }
}
