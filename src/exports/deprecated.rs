//! The paths of earlier releases whose items have since moved, got another name or lost their use. They are
//! deprecated, and `tests/library` keeps them compiling. The compiler warns of a deprecated module only where
//! a program imports the module itself, and never of a re-exported item.
//!
//! Each module in `exports` adds the content of the module with its path here. Nothing else belongs in this
//! file.

pub(crate) mod admin {
    #[deprecated(since = "0.4.0", note = "use arakoon::check")]
    pub mod check {
        pub use crate::check::*;
    }
    pub(crate) mod recover {
        /// The warning about a new cluster in which an import is open.
        #[deprecated(since = "0.4.0", note = "use arakoon::admin::new_cluster::warnings")]
        pub const OPEN_IMPORT_WARNING: &str = "WARNING: an import was open at that moment, so the data may be \
            incomplete, and clients cannot write. Resume the import, or end it with AK.IMPORT FINISH or ABORT.\n";
    }
}

pub(crate) mod backup {
    pub(crate) mod restore {
        use crate::paxos::Index;

        /// Returns the index at which release 0.3.0 let a restored cluster begin, after a backup that ends
        /// at `last`.
        #[deprecated(since = "0.4.0", note = "a restore chooses its first index itself")]
        pub fn first_index(last: Index, now_ms: u64) -> Index {
            Index(last.0.saturating_add(1 << 32).max(now_ms.saturating_mul(1000)))
        }
    }
}

pub(crate) mod cli {
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod backup {
        pub use crate::backup::BackupState;
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod bench {
        pub use crate::bench::{Outcome, Workload as BenchArgs, run};
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod client {
        pub use crate::client::{
            Client, ClientError, ClientOptions as ClientArgs, Connector, Master, Password, Report,
            ServerUrl, has_code, mask_credentials,
        };
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod dev {
        pub use crate::dev::run;
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod import {
        pub use crate::import::{Existing, Options as ImportArgs, Sender};

        pub mod queue {
            pub use crate::import::queue::Queue;
        }
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod info {
        pub use crate::client::Report;
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod progress {
        pub use crate::terminal::progress::{Progress, Unit, print_line};
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod serve {
        pub use crate::directory::data_directory::lock;
        pub use crate::directory::{ClusterIdentity as Belonging, ServerOptions as ServeOptions};
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod status {
        pub use crate::client::query::{config_members, fetch_all as ask_all};
    }
}

pub(crate) mod command {
    pub use crate::command::Effects as Applied;

    pub(crate) mod apply {
        pub use crate::command::Effects as Applied;
        pub use crate::command::apply::PendingCount as CountedLater;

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
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod assertions {
        pub use crate::command::arakoon::assertions::COMMANDS;
    }
    pub(crate) mod batch {
        pub use crate::command::batch::encode_snapshot as encode_head;
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod bitfield {
        pub use crate::command::string::bitfield::COMMANDS;
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod bits {
        pub use crate::command::string::bits::COMMANDS;
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod charge {
        pub use crate::command::limits::ENTRY_STEPS_MAX;
        pub use crate::command::size_estimate::{
            ENTRY_ESTIMATE_MAX as ENTRY_CHARGE_MAX, depends_on_values,
            duplicates_value as multiplies, of_arguments, of_multi_key_read as of_many, of_values,
            worst,
        };
    }
    pub(crate) mod collection {
        pub use crate::command::collection::popping::check_timeout;

        #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
        pub mod pages {
            pub use crate::command::collection::scan::page;
        }
        pub(crate) mod random {
            pub use crate::command::collection::random::Sample as Wanted;
        }
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod compare {
        pub use crate::command::string::compare::COMMANDS;
    }
    pub(crate) mod connection {
        pub use crate::command::session::connection::COMMANDS;
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod counters {
        pub use crate::command::string::counters::COMMANDS;
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod discovery {
        pub use crate::command::session::discovery::COMMANDS;
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod dump {
        pub use crate::command::generic::dump::COMMANDS;
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod expiry {
        pub use crate::command::generic::expiry::COMMANDS;
    }
    pub(crate) mod generic {
        #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
        pub mod moving {
            pub use crate::command::generic::rename_copy::COMMANDS;
        }
    }
    pub(crate) mod hash {
        #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
        pub mod combined {
            pub use crate::command::hash::get_set_ex::COMMANDS;
        }
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod keys {
        pub use crate::command::generic::keys::COMMANDS;
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod lcs {
        pub use crate::command::string::lcs::COMMANDS;
    }
    pub(crate) mod list {
        #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
        pub mod ends {
            pub use crate::command::list::push_pop::COMMANDS;
        }
        #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
        pub mod moving {
            pub use crate::command::list::multi_key::COMMANDS;
        }
        #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
        pub mod places {
            pub use crate::command::list::elements::COMMANDS;
        }
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod long_double {
        pub use crate::command::string::long_double::LongDouble;
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod moving {
        pub use crate::command::generic::rename_copy::COMMANDS;
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod multiple {
        pub use crate::command::string::mset::COMMANDS;
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod object {
        pub use crate::command::generic::object::{COMMANDS, encoding};
    }
    pub(crate) mod outcome {
        pub use crate::command::outcome::DryRun as Idle;
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod page {
        pub use crate::command::describe::markdown::page;
    }
    pub(crate) mod parse {
        pub use crate::command::parse::{
            TimeFormat as TimeForm, clamped_offset_range as clamped_places, offset_range as places,
        };
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod ranges {
        pub use crate::command::arakoon::ranges::COMMANDS;
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod scan {
        pub use crate::command::generic::scan::COMMANDS;
    }
    pub(crate) mod scripting {
        pub(crate) mod questions {
            use arakoon_state::command::scripting::questions::Question;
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
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod server {
        pub use crate::command::connection::Server;
        pub use crate::command::session::server::COMMANDS;
    }
    pub(crate) mod set {
        pub use crate::command::string::set::COMMANDS;
    }
    pub(crate) mod spec {
        pub use crate::command::spec::SelectVariant as OtherRow;

        pub(crate) mod access {
            pub use crate::command::spec::access::{INSPECT as LOOK, UPDATE as CHANGE_UNSEEN};
        }
    }
    pub(crate) mod stream {
        #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
        pub mod deleting {
            pub use crate::command::stream::deletion::COMMANDS;
        }
    }
    pub(crate) mod string {
        #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
        pub mod multiple {
            pub use crate::command::string::mset::COMMANDS;
        }
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod strings {
        pub use crate::command::string::values::COMMANDS;
    }
    pub(crate) mod table {
        pub use crate::command::outcome::{Apply, Check, Read};
        pub use crate::command::table::{
            find_with_index as find_place, index_count as places, index_of_call as place_of_call,
        };
        pub use crate::command::{Kind, Spec};
    }
}

pub(crate) mod config {
    #[doc(hidden)]
    pub use crate::config::{
        SNAPSHOT_EVERY_BYTES_DEFAULT as HEAD_EVERY_BYTES_DEFAULT,
        refuse_shell_expansion as path_without_shell,
    };
}

#[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
pub mod head {
    pub use crate::snapshot::{
        ROW_BYTES_MAX, ReadAt, SnapshotBallot as HeadBallot, SnapshotError as HeadError,
        SnapshotFooter as HeadFooter, SnapshotMeta as HeadMeta, SnapshotReader as HeadReader,
        SnapshotRows as HeadRows, SnapshotSummary as HeadSummary, SnapshotWriter as HeadWriter,
        VERSION,
    };
}

pub(crate) mod keyspace {
    pub use crate::keyspace::{
        DATABASES_MIN as DATABASES, KeyAccess as Touched, RANGE_DELETIONS_MAX as REMOVALS_MAX,
        RangeDeletion as Removal, ReadyKey as Filled, ReplicatedClock as LogClock,
        mean_ttl_ms as mean_lifetime_ms,
    };

    pub(crate) mod tree {
        pub use crate::keyspace::tree::{
            Allocation as Rooted, CachedNodes as Changing, Layout as Form, Location as Place,
        };
    }
}

pub(crate) mod node {
    #[doc(hidden)]
    pub use crate::node::{
        Callback as Then, DriverSetup as Start, FrozenState as Frozen,
        HandOverRequest as HandOverOrder, NodeDependencies as Surroundings, NodeEvent as News,
        SnapshotChunk as HeadChunk, SnapshotId as HeadName, SnapshotSize as HeadSize,
        SubmissionReplies as Answers, TrackingClient as Keeper, TrackingClients as Keepers,
        write_timeout_us as answer_within_us,
    };

    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod applier {
        pub use crate::node::apply::{AppliedCounts, ClusterListener as ClusterKnown};
        pub use crate::node::members_row::{forget_members, members};
        pub use crate::node::{Applier, FrozenState as Frozen};
    }
    pub(crate) mod apply {
        pub use crate::node::AppliedUsers;
    }
    pub(crate) mod backup {
        pub use crate::backup::{
            Archiver, ArchiverOptions, Backup, BackupError, Call, Coverage, Moment, ReplayProgress,
            Replayed, Step, Until, format_time,
        };

        #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
        pub mod restore {
            #[allow(deprecated, reason = "only its users are to be warned")]
            pub use crate::backup::restore::first_index;
            pub use crate::backup::restore::{Destination, begin, finish, write};
        }
    }
    pub(crate) mod environment {
        pub use crate::node::environment::SnapshotJob as HeadJob;
        pub use crate::node::{
            Callback as Then, EventListener as OnNews, NodeEvent as News, Outcome, Respond,
            Submission, SubmissionReplies as Answers,
        };
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod heads {
        pub use crate::node::snapshot::{
            SnapshotDirectory as HeadDirectory, SnapshotFileError as HeadFileError,
            SnapshotInfo as HeadInfo,
        };
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod recovery {
        pub use crate::node::startup::{NodeSettings, OpenedNode, StartError, open};
    }
    pub(crate) mod runtime {
        pub use crate::node::NodeDependencies as Surroundings;
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod standstill {
        pub use crate::node::clock::PauseDetector as Standstill;
    }
}

pub(crate) mod peers {
    pub use crate::peers::{ClusterDescription as Greeting, OnOtherMembers as OnOtherOrder};
}

pub(crate) mod proxy {
    /// How long a request waits for a master by default.
    #[deprecated(since = "0.4.0", note = "use arakoon::config::PROXY_TIMEOUT_DEFAULT")]
    pub const TIMEOUT_DEFAULT: std::time::Duration = crate::config::PROXY_TIMEOUT_DEFAULT;
}

pub(crate) mod search {
    pub(crate) mod scoring {
        /// Computes the scores for one query, as cluster version 3 does.
        #[deprecated(since = "0.4.0", note = "use arakoon::search::legacy::Scoring")]
        pub type Scoring<'q> = crate::search::legacy::Scoring<'q>;
    }
}

pub(crate) mod server {
    #[doc(hidden)]
    pub use crate::server::{
        ClientRefusal as Refusal, ClientSubmission as Submission,
        FailoverRefused as HandOverRefused, FailoverRequest as HandOver,
    };

    /// Deprecated: use [`crate::status::NodeRole`]. A type alias could warn, but its variants could not be
    /// imported.
    #[doc(hidden)]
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

    pub(crate) mod backend {
        pub use crate::server::ClientSubmission as Submission;
        pub use crate::status::{NodeInfo, NodeRole, PeerInfo};

        #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
        pub mod node {
            pub use crate::server::node_backend::{NodeBackend, NodeServices};
        }
        #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
        pub mod outcomes {
            pub use crate::server::node_backend::outcomes::Outcomes;
        }
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod blocked {
        pub use crate::server::blocking::queues::{Blocked, Found, Propose, Respond};
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod cluster {
        pub use crate::server::discovery::cluster::SLOTS;
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod counters {
        pub use crate::server::statistics::counters::{CommandCount, Counters};
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod cursors {
        pub use crate::server::clients::cursors::Cursors;
    }
    pub(crate) mod discovery {
        #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
        pub mod masters {
            pub use crate::server::discovery::last_master::LastMaster as Masters;
        }
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod handover {
        pub use crate::server::{
            FailoverRefused as HandOverRefused, FailoverRequest as HandOver, Target,
        };
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod histogram {
        pub use crate::node::timings::histogram::Histogram;
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod info {
        pub use crate::status::hello::{REDIS_VERSION, host_and_port};
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod io_threads {
        pub use crate::server::threads::io_threads::{IoThreads, default_count};
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod latency {
        pub use crate::server::statistics::latency::LatencyMonitor;
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod listener {
        pub use crate::server::connection::listener::ClientListener;
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod masters {
        pub use crate::server::discovery::last_master::LastMaster as Masters;
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod messages {
        pub mod publishing {
            pub use crate::server::pubsub::broker::{Broker as Publishing, SendFrame};
        }
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod node {
        pub use crate::server::node_backend::NodeBackend;
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod outcomes {
        pub use crate::server::node_backend::outcomes::Outcomes;
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod refusal {
        pub use crate::server::ClientRefusal as Refusal;
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod sentinel {
        pub use crate::server::discovery::sentinel::names;
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod session_handler {
        pub use crate::server::session::handler::{SessionHandler, Ticket};
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod slowlog {
        pub use crate::server::statistics::slowlog::Slowlog;
    }
    pub(crate) mod startup {
        #[doc(hidden)]
        pub use crate::directory::ServerOptions;

        use std::path::Path;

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

        #[deprecated(since = "0.4.0", note = "use arakoon::directory::data_directory")]
        pub mod data_directory {
            pub use crate::directory::data_directory::*;
        }
        #[deprecated(since = "0.4.0", note = "use arakoon::directory::open")]
        pub mod open {
            pub use crate::directory::open::*;
        }
    }
    #[deprecated(since = "0.4.0", note = "use arakoon::status")]
    pub mod status {
        pub use crate::status::*;
    }
    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod topology {
        pub use crate::server::discovery::topology::{
            Member, Topology, node_id, replication_id, shard_id,
        };
    }
}

pub(crate) mod store {
    pub use crate::store::{
        FlushLimits as DrainLimits, FlushProgress as DrainProgress, MemtableUsage as Undrained,
        RebuildReason as Distrust, StoreLocation as StorePlace,
        record_engine_thread_panic as distrust_engines_of_this_thread,
    };

    #[deprecated(since = "0.6.0", note = "src/exports/deprecated.rs has the current paths")]
    pub mod keyspace {
        pub use crate::keyspace::{
            BOUND_BYTES_MAX, DATABASES_MIN as DATABASES, Database, HEADER_BYTES, Header, KeyRange,
            Keyspace, Meta, RANGE_DELETIONS_MAX as REMOVALS_MAX, RangeDeletion as Removal,
            ReadError, Removed, Stored, Type, Version, View, after_prefix, next_key,
        };
    }
}

pub(crate) mod transaction_log {
    pub use crate::transaction_log::TornTail as TailCut;
}
