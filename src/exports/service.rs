//! The items of `arakoon-service` that the library promises.

#[doc(hidden)]
pub mod proxy {
    pub use arakoon_service::proxy::{
        ClientSideTls, Dialed, Dialing, Listener, MEMORY_DEFAULT, Options, OwnNode, Proxy,
    };

    pub use crate::exports::deprecated::proxy::*;
    pub mod control {
        pub use arakoon_service::proxy::control::{
            Answer, Control, Details, ORIGIN_TEXT_BYTES_MAX, Origin, RELEASED,
        };
    }
    pub mod metrics {
        pub use arakoon_service::proxy::metrics::{Counters, Figure, Metrics};
    }
    pub mod protocol {
        pub use arakoon_service::proxy::protocol::{
            FRAME_TAG, Flags, HEADER_BYTES, Header, Message, NAME, Note, Part, Probe,
            ROUND_REQUESTS_MAX, encode,
        };
    }
    pub mod relay {
        pub use arakoon_service::proxy::relay::{
            Action, Context, Login, OUTPUT_BYTES_MAX, Relay, Route,
        };
    }
    pub mod resumption {
        pub use arakoon_service::proxy::resumption::{Place, Position, Progress};
    }
    pub mod router {
        pub use arakoon_service::proxy::router::{Logins, Outcome, Question, Router, Step, Target};
    }
}

/// Runs a node inside a program.
pub mod server {
    #[doc(hidden)]
    pub use arakoon_service::server::{
        Backend, ClientRefusal, ClientSubmission, FailoverRefused, FailoverRequest, NodeSettings,
        Server, Session, Shared, Step, Synced, Target,
    };

    #[doc(hidden)]
    pub use crate::exports::deprecated::server::*;
    #[doc(hidden)]
    pub mod backend {
        pub use arakoon_service::server::backend::{
            Backend, ClientSubmission, NodeSettings, Synced,
        };

        pub use crate::exports::deprecated::server::backend::*;
        pub mod handover {
            pub use arakoon_service::server::backend::handover::{
                FailoverRefused, FailoverRequest, Target,
            };
        }
        pub mod refusal {
            pub use arakoon_service::server::backend::refusal::ClientRefusal;
        }
    }
    #[doc(hidden)]
    pub mod blocking {
        pub mod phases {
            pub use arakoon_service::frozen::phases::{Access, Permit, PhaseScheduler as Phases};
        }
        pub mod queues {
            pub use arakoon_service::server::blocking::queues::{Blocked, Found, Propose, Respond};
        }
    }
    #[doc(hidden)]
    pub mod clients {
        pub use arakoon_service::server::clients::Clients;
        pub mod cursors {
            pub use arakoon_service::server::clients::cursors::Cursors;
        }
        pub mod limits {
            pub use arakoon_service::server::clients::limits::{
                ConnectionLimits, LARGE_REPLY_BYTES, OUTPUT_TURN_BYTES, SharedOutputLimits,
                UNSENT_BYTES_CLOSE, UNSENT_BYTES_MAX,
            };
        }
        pub mod registry {
            pub use arakoon_service::server::clients::registry::{
                Client, ClientRegistry, Registration,
            };
        }
    }
    #[doc(hidden)]
    pub mod connection {
        pub use arakoon_service::server::connection::{
            Connection, ConnectionHandler, ImmediateHandler, ImmediateReplies, Step,
        };
        pub mod listener {
            pub use arakoon_service::server::connection::listener::ClientListener;
        }
        pub mod node_links {
            pub use arakoon_service::server::connection::node_links::NodeLinks;
        }
        pub mod opening {
            pub use arakoon_service::server::connection::opening::ClientPortTls;
        }
    }
    #[doc(hidden)]
    pub mod discovery {

        pub use crate::exports::deprecated::server::discovery::*;
        pub mod cluster {
            pub use arakoon_service::server::discovery::cluster::SLOTS;
        }
        pub mod last_master {
            pub use arakoon_service::server::discovery::last_master::LastMaster;
        }
        pub mod probe {
            pub use arakoon_service::server::discovery::probe::reply;
        }
        pub mod sentinel {
            pub use arakoon_service::server::discovery::sentinel::names;
        }
        pub mod sentinel_events {
            pub use arakoon_service::server::discovery::sentinel_events::{Event, Observer};
        }
        pub mod sentinel_port {
            pub use arakoon_service::server::discovery::sentinel_port::{
                listed_replicas, listed_sentinels,
            };
        }
        pub mod topology {
            pub use arakoon_service::server::discovery::topology::{
                Member, Topology, node_id, replication_id, shard_id,
            };
        }
    }
    #[doc(hidden)]
    pub mod events {
        pub use arakoon_service::server::events::{
            expect_users, invalidate_caches, master_changed, publish_sentinel_events,
            report_positions, route,
        };
    }
    #[doc(hidden)]
    pub mod http {
        pub use arakoon_service::server::http::{HttpServer, page_url};
    }
    /// The limits on a node's clients.
    pub mod limits {
        #[doc(inline)]
        pub use arakoon_service::server::limits::ConnectionLimits;
        #[doc(hidden)]
        pub use arakoon_service::server::limits::{
            LARGE_REPLY_BYTES, OUTPUT_TURN_BYTES, SharedOutputLimits, UNSENT_BYTES_CLOSE,
            UNSENT_BYTES_MAX,
        };
    }
    #[doc(hidden)]
    pub mod log_level {
        pub use arakoon_service::server::log_level::control_with;
    }
    #[doc(hidden)]
    pub mod node_backend {
        pub use arakoon_service::server::node_backend::{NodeBackend, NodeServices};
        pub mod outcomes {
            pub use arakoon_service::server::node_backend::outcomes::Outcomes;
        }
    }
    #[doc(hidden)]
    pub mod parameters {
        pub use arakoon_service::server::parameters::Parameters;
    }
    #[doc(hidden)]
    pub mod pubsub {
        pub mod broker {
            pub use arakoon_service::server::pubsub::broker::{Broker, SendFrame};
        }
        pub mod sequence {
            pub use arakoon_service::server::pubsub::sequence::Sequence;
        }
    }
    #[doc(hidden)]
    pub mod registry {
        pub use arakoon_service::server::registry::{Client, ClientRegistry, Registration};
    }
    #[doc(hidden)]
    pub mod session {
        pub use arakoon_service::server::session::{Session, Step};
        pub mod handler {
            pub use arakoon_service::server::session::handler::{SessionHandler, Ticket};
        }
    }
    #[doc(hidden)]
    pub mod shared {
        pub use arakoon_service::server::shared::{Shared, UnwrittenLog};
    }
    /// Loads, starts and stops a node.
    pub mod startup {
        #[doc(inline)]
        pub use arakoon_service::server::startup::{Host, LoadOutcome, LoadedNode, Server};

        #[doc(hidden)]
        pub use crate::exports::deprecated::server::startup::*;
        #[doc(hidden)]
        pub mod addresses {
            pub use arakoon_service::server::startup::addresses::{listen, listen_for_clients};
        }
        #[doc(hidden)]
        pub mod open_files {
            pub use arakoon_service::server::startup::open_files::{
                clients_allowed, clients_under_limit, needed, proxy_clients_allowed,
                reserve_descriptors,
            };
        }
    }
    #[doc(hidden)]
    pub mod statistics {
        pub use arakoon_service::server::statistics::Statistics;
        pub mod counters {
            pub use arakoon_service::server::statistics::counters::{CommandCount, Counters};
        }
        pub mod histogram {
            pub use arakoon_service::server::statistics::histogram::{
                COARSE_BUCKETS, Histogram, coarse_bound_us,
            };
        }
        pub mod latency {
            pub use arakoon_service::server::statistics::latency::LatencyMonitor;
        }
        pub mod slowlog {
            pub use arakoon_service::server::statistics::slowlog::Slowlog;
        }
    }
    #[doc(hidden)]
    pub mod threads {
        pub mod io_threads {
            pub use arakoon_service::server::threads::io_threads::{IoThreads, default_count};
        }
        pub mod relay {
            pub use arakoon_service::server::threads::relay::Relay;
        }
    }
    #[doc(hidden)]
    pub mod tls {
        pub use arakoon_service::server::tls::NodeTls;
    }
    #[doc(hidden)]
    pub mod users {
        pub use arakoon_service::server::users::{
            CurrentUsers, Knowledge, NotLogged, Users, logged_name, read_seed,
        };
    }
}
