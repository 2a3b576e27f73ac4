//! The items of `arakoon-tools` that the library promises.

#[doc(hidden)]
pub mod admin {

    pub use crate::exports::deprecated::admin::*;
    pub mod certificates {
        pub use crate::exports::frozen::tools::{
            create_first_certificates, ensure_certificates, issue_selected,
        };
        pub use arakoon_tools::admin::certificates::{DAYS_DEFAULT, Selection, issue_for_new_node};
    }
    pub mod failover {
        pub use crate::exports::frozen::tools::failover as run;
        pub use arakoon_tools::admin::failover::Handover;
    }
    pub mod first_start {
        pub use crate::exports::frozen::tools::objection;
    }
    pub mod init {
        pub use crate::exports::frozen::tools::init as run;
        pub use arakoon_tools::admin::init::Plan;
    }
    pub mod join {
        pub use arakoon_tools::admin::join::{Join, config_file, prepare};
    }
    pub mod members {
        pub use crate::exports::frozen::tools::connect;
        pub use arakoon_tools::admin::members::{change, remove, wait_until};
        pub mod instructions {
            pub use crate::exports::frozen::tools::Newcomer;
        }
        pub mod listing {
            pub use arakoon_tools::admin::members::listing::{
                Listed, add_problems_of_replicas, contact, fetch, fetch_from_master,
            };
        }
        pub mod setup {
            pub use arakoon_tools::admin::members::setup::Setup;
        }
        pub mod sync {
            pub use crate::exports::frozen::tools::check_without_master;
            pub use arakoon_tools::admin::members::sync::{Plan, await_spare_votes};
        }
        pub mod tolerance {
            pub use arakoon_tools::admin::members::tolerance::describe;
        }
    }
    pub mod new_cluster {
        pub use arakoon_tools::admin::new_cluster::{next_steps, warnings};
    }
    pub mod recover {
        pub use arakoon_tools::admin::recover::{Request, run};

        pub use crate::exports::deprecated::admin::recover::*;
    }
    pub mod rejoin {
        pub use crate::exports::frozen::tools::prepare_rejoin as prepare;
    }
    pub mod report {
        pub use arakoon_tools::admin::report::collect;
    }
    pub mod status {
        pub use arakoon_tools::admin::status::{ClusterStatus, QueriedNode, Reference};
        pub mod other_clusters {
            pub use arakoon_tools::admin::status::other_clusters::{advice, is_waiting};
        }
    }
    pub mod top {
        pub use arakoon_tools::admin::top::{Overview, Row, Watcher, findings};
    }
}

#[doc(hidden)]
pub mod backup {
    pub use arakoon_tools::backup::{
        Archiver, ArchiverOptions, Backup, BackupError, BackupState, Call, Coverage, Filter,
        Findings, Location, LoggedWrite, Moment, PrivateKeys, Recipients, Replay, ReplayProgress,
        Replayed, Step, Until, explain_time, format_time, open, open_with, verify,
    };
    pub mod export {
        pub use arakoon_tools::backup::export::export;
    }
    pub mod listing {
        pub use arakoon_tools::backup::listing::{push_headings, push_write, word};
    }
    pub mod restore {
        pub use crate::exports::frozen::tools::restore as run;
        pub use arakoon_tools::backup::restore::{
            Destination, Restored, begin, finish, reached, write,
        };

        pub use crate::exports::deprecated::backup::restore::*;
    }
    pub mod restore_keys {
        pub use arakoon_tools::backup::restore_keys::{
            Change, Counts, Fate, KeyRestore, Options, Pattern, Selection, Survey, Undo,
        };
        pub mod undo {
            pub use arakoon_tools::backup::restore_keys::undo::{
                Action, Finding, IndexRange, Plan, WriteUndo, Writes,
            };
        }
    }
    pub mod storage {
        pub use arakoon_tools::backup::storage::{
            Directory, Location, Medium, NewFile, Revision, Storage, StoredFile, WriteLock,
        };
    }
    pub mod write {
        pub use arakoon_tools::backup::write::{
            Doubt, Options, STALL_AFTER, Watchdog, Written, run, run_watched,
        };
    }
}

#[doc(hidden)]
pub mod bench {
    pub use arakoon_tools::bench::{Kind, Mix, Outcome, Totals, Workload, run};
}

/// A client with logins and TLS, which finds the master through failovers.
pub mod client {
    #[doc(inline)]
    pub use arakoon_tools::client::{
        Client, ClientError, ClientOptions, Connector, Contact, DEV_ID, Master, Nodes, Origin,
        PASSWORD_VARIABLE, Password, Report, ServerUrl, has_code, mask_credentials,
    };
    #[doc(inline)]
    pub use arakoon_tools::frozen::Cluster;
    /// Fetches an export from a cluster's master with AK.EXPORT.
    pub mod export {
        #[doc(inline)]
        pub use crate::exports::frozen::tools::export;
    }
    /// Fetches the status of all members of a cluster.
    pub mod query {
        #[doc(inline)]
        pub use crate::exports::frozen::tools::config_members;
        #[doc(inline)]
        pub use arakoon_tools::client::query::{REPLY_TIMEOUT, fetch_all};
    }
}

#[doc(hidden)]
pub mod export {
    pub use arakoon_tools::export::{
        Control, ExportError, FoundKey, Options, Summary, Target, write,
    };
    pub mod output {
        pub use arakoon_tools::export::output::{Output, show_progress, start_progress};
    }
}

#[doc(hidden)]
pub mod import {
    pub use crate::exports::frozen::tools::ImportOptions as Options;
    pub use arakoon_tools::import::{Existing, Sender, Source, Summary};
    pub mod file {
        pub use crate::exports::frozen::tools::import_file as run;
    }
    pub mod live {
        pub use crate::exports::frozen::tools::import_live as run;
        pub use arakoon_tools::import::live::Source;
    }
    pub mod queue {
        pub use arakoon_tools::import::queue::Queue;
    }
}

#[doc(hidden)]
pub mod terminal {
    pub use arakoon_tools::terminal::{clean_up_at_signal, confirm, one_line, print, shell_word};
    pub mod background_writer {
        pub use arakoon_tools::terminal::background_writer::{BackgroundWriter, Unwritten};
    }
    pub mod progress {
        pub use arakoon_tools::terminal::progress::{Progress, Unit, print_line};
    }
    pub mod stop_signals {
        pub use arakoon_tools::terminal::stop_signals::{
            Signals, on_ending, run_as_service, watch,
        };
    }
    pub mod table {
        pub use arakoon_tools::terminal::table::render;
    }
}
