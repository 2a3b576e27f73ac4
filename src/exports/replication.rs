//! The items of `arakoon-replication` that the library promises.

/// The cluster's config file, and the settings of a node that runs without one.
pub mod config {
    #[doc(inline)]
    pub use arakoon_replication::config::{
        Allowed, AuthConfig, Choice, ClientCertificates, ClientTlsMode, ConfigError,
        DISK_RESERVE_BYTES_DEFAULT, EngineKind, KeyPairFiles, LEASE_DEFAULT, LEASE_MAX, LEASE_MIN,
        LOG_KEEP_BYTES_DEFAULT, LOG_SEGMENT_BYTES_DEFAULT, MEMORY_BYTES_MIN, NODES_MAX, NodeConfig,
        NodeTlsConfig, OnZoneLoss, OutputLimit, OutputLimits, PROXY_TIMEOUT_DEFAULT,
        PasswordSource, PeerTlsMode, ReplicaReads, SNAPSHOT_EVERY_BYTES_DEFAULT, Secret,
        TLS_DIR_DEFAULT, TlsConfig, TlsDirectory, UPGRADE_AFTER_DEFAULT,
    };
    #[doc(hidden)]
    pub use arakoon_replication::config::{
        check_address, check_name, is_unspecified, parse_address, parse_listening_address,
        parse_memory, parse_proxy_timeout, read_bounded, refuse_shell_expansion, refuse_url,
    };
    #[doc(inline)]
    pub use arakoon_replication::frozen::{ClusterConfig, Config, ConfigFile, Settings};

    #[doc(hidden)]
    pub use crate::exports::deprecated::config::*;
    #[doc(hidden)]
    pub use crate::exports::frozen::config::joined_config;
    #[doc(hidden)]
    pub mod secrets {
        pub use arakoon_replication::config::secrets::{decode, from_file, from_variable};
    }
}

/// Selects the node to run, and prepares its data directory for a restart.
pub mod directory {
    #[doc(hidden)]
    pub use arakoon_replication::directory::{ClusterIdentity, expect_users};
    #[doc(inline)]
    pub use arakoon_replication::frozen::ServerOptions;
    #[doc(hidden)]
    pub mod cluster_identity {
        pub use arakoon_replication::directory::cluster_identity::{ClusterFile, ClusterIdentity};
    }
    #[doc(hidden)]
    pub mod data_directory {
        pub use arakoon_replication::directory::data_directory::{
            check_new, create, delete_data, lock, make_private, open_to_others,
        };
    }
    #[doc(hidden)]
    pub mod memory_plan {
        pub use arakoon_replication::directory::memory_plan::{MemoryPlan, usable_bytes};
    }
    /// Prepares a data directory for a restart.
    pub mod open {
        #[doc(inline)]
        pub use crate::exports::frozen::config::prepare_restart;
        #[doc(hidden)]
        pub use crate::exports::frozen::config::{
            in_member_order, memory_bytes, new_cluster, open, open_offline,
        };
        #[doc(hidden)]
        pub use arakoon_replication::directory::open::{
            new_incarnation, temporary_store, usable_bytes,
        };
    }
    #[doc(hidden)]
    pub mod users_marker {
        pub use arakoon_replication::directory::users_marker::{UsersMarker, expect_users};
    }
}

#[doc(hidden)]
pub mod disk {
    pub use arakoon_replication::disk::{
        BLOCK_BYTES, Disk, DiskFile, Open, RealDisk, SimulatedDisk, write_zeros,
    };
}

#[doc(hidden)]
pub mod net {
    pub use arakoon_replication::net::{
        AnyStream, BlockingStream, ClientTls, ClientTlsOptions, Detached, GrowingTimeout, LogLimit,
        Pipe, ReadHalf, Stream, WriteHalf, enable_keepalive, host_of, is_closed, resolve,
    };
    pub mod http {
        pub use arakoon_replication::net::http::{
            HasRequest, Probes, accept, serve_one, serve_probes,
        };
    }
    pub mod tasks {
        pub use arakoon_replication::net::tasks::{spawn, spawn_on};
    }
    pub mod tls {
        pub use arakoon_replication::net::tls::{
            ClientAuthority, ClientTls, ClientTlsOptions, Counted, CredentialError,
            CredentialFiles, Endpoint, EndpointStatus, HANDSHAKE_BYTE, PEER_AUTHORITY_NAME,
            PemFile, Purpose, RemoteCertificate, provider,
        };
    }
}

/// How a node stops.
pub mod node {
    #[doc(hidden)]
    pub use arakoon_replication::frozen::{
        Environment, Input, NodeDependencies, NodeMessage, Outbox,
    };
    #[doc(hidden)]
    pub use arakoon_replication::node::{
        AppliedUsers, Applier, Callback, CatchUp, ChangeError, Condition, Demand, DiskSpace,
        Driver, DriverSetup, EventListener, Eviction, FrozenState, HandOverRequest, HandOverState,
        Handle, Inbox, MemberRequest, MemberVersions, Node, NodeEvent, Outcome, PeerOutbox,
        Publication, ReadBarrier, ReadIndex, ReadIndexUser, ReadWaiter, Refusal, Remainder,
        ReplySlot, Respond, Role, ServingSettings, SnapshotChunk, SnapshotId, SnapshotSize,
        StampClock, StampFloor, Status, Submission, SubmissionReplies, TrackingClient,
        TrackingClients, UsedKeys, UsersNeeded, VersionSettings, write_timeout_us,
    };
    #[doc(inline)]
    pub use arakoon_replication::node::{EarlyStop, Ended};

    #[doc(hidden)]
    pub use crate::exports::deprecated::node::*;
    #[doc(hidden)]
    pub mod apply {
        pub use arakoon_replication::node::apply::{
            AppliedCounts, Applier, ClusterListener, UsersNeeded,
        };

        pub use crate::exports::deprecated::node::apply::*;
    }
    #[doc(hidden)]
    pub mod backup {
        pub use arakoon_replication::node::backup::{
            BackupReport, Confirmations, NO_SNAPSHOT, Request, Source, SourceStatus,
        };

        pub use crate::exports::deprecated::node::backup::*;
        pub mod protocol {
            pub use arakoon_replication::node::backup::protocol::{
                CHUNK_BYTES, CLOCK_TOLERANCE_MS, DISPUTED, NO_SNAPSHOT, Offer, Request,
                SourceStatus, ballot_text, decode_log, encode_log, hash_text, real_ms,
            };
        }
        pub mod records {
            pub use arakoon_replication::node::backup::records::{Records, encode};
        }
    }
    #[doc(hidden)]
    pub mod clock {
        pub use arakoon_replication::node::clock::{
            PauseDetector, Reading, StampClock, StampFloor, TEST_DRIFT_VARIABLE, VMCLOCK,
            boot_and_wall_us, boot_us, test_drift_ppm, uptime_us, wall_ms,
        };
    }
    #[doc(hidden)]
    pub mod disaster_recovery {
        pub use arakoon_replication::node::disaster_recovery::{
            NewCluster, OldState, Progress, Reached, RecoverError, Recovered, Salvaged, Survivor,
            apply_offline, is_ahead_of_clock, outranks, recover, salvage, stage, survey,
        };
    }
    #[doc(hidden)]
    pub mod environment {
        pub use arakoon_replication::frozen::{Environment, Input};
        pub use arakoon_replication::node::environment::{
            Applied, ApplyJob, HandOverRequest, ReadPurpose, SnapshotJob,
        };

        pub use crate::exports::deprecated::node::environment::*;
    }
    #[doc(hidden)]
    pub mod members_row {
        pub use arakoon_replication::node::members_row::{
            change_members, forget_members, member_list, members, set_member_list,
        };
    }
    #[doc(hidden)]
    pub mod panics {
        pub use arakoon_replication::node::panics::{contain, panic_is_contained};
    }
    #[doc(hidden)]
    pub mod runtime {
        pub use arakoon_replication::frozen::{NodeDependencies, Outbox};
        pub use arakoon_replication::node::runtime::{
            Ended, Fatal, MembersListener, Node, PeerOutbox, SyncListener,
        };

        pub use crate::exports::deprecated::node::runtime::*;
    }
    #[doc(hidden)]
    pub mod snapshot {
        pub use arakoon_replication::node::snapshot::{
            DamagedSnapshot, FileSource, FrozenState, SnapshotDirectory, SnapshotFileError,
            SnapshotInfo, SnapshotSize, SnapshotState, position_of,
        };
    }
    #[doc(hidden)]
    pub mod startup {
        pub use arakoon_replication::node::startup::{
            CLUSTER_FILE, EarlyStop, KEPT, NodeSettings, OpenedNode, RESTORE_MARKER, STAGING,
            StartError, finish_switch, open,
        };
        pub mod switch {
            pub use arakoon_replication::node::startup::switch::{
                CLUSTER_FILE, KEPT, PARTS, RESTORE_MARKER, STAGING, begin, commit, finish_switch,
            };
        }
    }
    #[doc(hidden)]
    pub mod timings {
        pub use arakoon_replication::node::timings::{PeerTimings, Recent, Timing, Timings};
        pub mod histogram {
            pub use arakoon_replication::node::timings::histogram::{
                COARSE_BUCKETS, Histogram, coarse_bound_us,
            };
        }
    }
}

#[doc(hidden)]
pub mod paxos {
    pub use arakoon_replication::paxos::{
        ADDRESS_BYTES_MAX, Ability, Ballot, CLOCK_RATE_BOUND_PPM, ChangeRefused, DurableState,
        Entry, Event, FollowerStatus, IDS_MAX, Incarnation, Index, LEASE_US_MAX, MEMBERS_MAX,
        Member, MemberChange, MemberList, MemberRole, MemberState, Membership, Message,
        NAME_BYTES_MAX, NodeId, NodeSet, NotLeader, Position, Quorums, Rank, ReadRequest, Reader,
        Reading, Ready, Recovered, Replica, Save, SaveId, Settings, VOTERS_MAX, Value,
        large_write_us,
    };
}

#[doc(hidden)]
pub mod peers {
    pub use arakoon_replication::peers::{
        AddressProblem, Channel, ClusterDescription, CountedVersion, FRAME_BYTES_MAX, OnFrame,
        OnOtherMembers, PeerStatus, PeerTls, PeerVersions, Peers, PeersConfig, Profile, ProxyLinks,
        Standing, decode,
    };

    pub use crate::exports::deprecated::peers::*;
}

#[doc(hidden)]
pub mod snapshot {
    pub use arakoon_replication::snapshot::{
        IncomingSnapshot, ROW_BYTES_MAX, ReadAt, SnapshotBallot, SnapshotError, SnapshotFooter,
        SnapshotLookup, SnapshotMeta, SnapshotReader, SnapshotRows, SnapshotSummary,
        SnapshotWriter, VERSION,
    };
}

/// What a node reports about itself. [`crate::client::Report`] also has the fields of INFO that these
/// types lack.
pub mod status {
    #[doc(inline)]
    pub use arakoon_replication::status::{
        FollowerInfo, Health, MemberInfo, NodeInfo, NodeRole, NodeState, PeerInfo,
        SnapshotTransfer, Versions,
    };
    /// The likely causes of an incident.
    pub mod diagnosis {
        #[doc(inline)]
        pub use arakoon_replication::status::diagnosis::Finding;
        #[doc(hidden)]
        pub use arakoon_replication::status::diagnosis::{duration_text, merge, printable};
    }
    /// The settings and addresses on which the nodes disagree.
    pub mod disagreements {
        #[doc(hidden)]
        pub use crate::exports::frozen::config::profile_of;
        #[doc(inline)]
        pub use arakoon_replication::status::disagreements::Disagreements;
        #[doc(hidden)]
        pub use arakoon_replication::status::disagreements::describe_claim;
    }
    /// The ports that need no authentication.
    pub mod exposure {
        #[doc(inline)]
        pub use arakoon_replication::status::exposure::UnauthenticatedPorts;
        #[doc(hidden)]
        pub use arakoon_replication::status::exposure::{CLIENT_PORT_WARNING, PEER_PORT_WARNING};
    }
    #[doc(hidden)]
    pub mod hello {
        pub use arakoon_replication::status::hello::{
            REDIS_VERSION, SentinelPort, hello, host_and_port,
        };
    }
    #[doc(hidden)]
    pub mod info_fields {
        pub use arakoon_replication::status::info_fields::{RawFields, decode, encode, split};
    }
    #[doc(hidden)]
    pub mod modules {
        pub use arakoon_replication::status::modules::{
            are_available, info_values, list, usable_version,
        };
    }
    #[doc(hidden)]
    pub mod probes {
        pub use arakoon_replication::status::probes::{
            LAG_ENTRIES_MAX, Observation, Verdict, liveness, mastership, readiness,
            readiness_without_disk,
        };
    }
    #[doc(hidden)]
    pub mod process {
        pub use arakoon_replication::status::process::with_process;
    }
    /// A node's use of TLS.
    pub mod tls {
        #[doc(inline)]
        pub use arakoon_replication::status::tls::{PortTlsInfo, TlsInfo};
    }
    #[doc(hidden)]
    pub mod top {
        pub use arakoon_replication::status::top::{Consumer, SECONDS_MAX, Top};
    }
    #[doc(hidden)]
    pub mod trouble {
        pub use arakoon_replication::status::trouble::{is_leaderless, trouble};
    }
    /// What is wrong with the users.
    pub mod user_warnings {
        #[doc(hidden)]
        pub use arakoon_replication::status::user_warnings::OPEN_TO_CERTIFICATES_WARNING;
        #[doc(inline)]
        pub use arakoon_replication::status::user_warnings::UserWarnings;
    }
}

#[doc(hidden)]
pub mod transaction_log {
    pub use arakoon_replication::transaction_log::{
        CLUSTER_VERSION_MAX, Identity, LogError, Options, PartialLog, Reader, Recovered,
        SegmentPreparer, TornTail, TransactionLog,
    };

    pub use crate::exports::deprecated::transaction_log::*;
}
