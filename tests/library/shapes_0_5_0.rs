//! The fields, variants, signatures and traits of release 0.5.0. `.ci/library-paths --shapes` has generated
//! the code. Never edit it: an error here means that a released program would no longer compile.

#[rustfmt::skip]
const _: () = {
    use arakoon::*;
    const fn any<T>() -> T { unreachable!() }
    use arakoon::admin::failover::Handover;
    use arakoon::admin::join::Join;
    use arakoon::admin::members::instructions::Newcomer;
    use arakoon::admin::members::listing::Listed;
    use arakoon::admin::members::setup::Setup;
    use arakoon::admin::status::ClusterStatus;
    use arakoon::admin::status::QueriedNode;
    use arakoon::admin::status::Reference;
    use arakoon::admin::top::Overview;
    use arakoon::admin::top::Watcher;
    use arakoon::backup::Archiver;
    use arakoon::backup::ArchiverOptions;
    use arakoon::backup::Backup;
    use arakoon::backup::BackupError;
    use arakoon::backup::BackupState;
    use arakoon::backup::Coverage;
    use arakoon::backup::Findings;
    use arakoon::backup::LoggedWrite;
    use arakoon::backup::Moment;
    use arakoon::backup::PrivateKeys;
    use arakoon::backup::Recipients;
    use arakoon::backup::Replay;
    use arakoon::backup::ReplayProgress;
    use arakoon::backup::Replayed;
    use arakoon::backup::Until;
    use arakoon::backup::restore::Destination;
    use arakoon::backup::restore::Restored;
    use arakoon::backup::restore_keys::Counts;
    use arakoon::backup::restore_keys::Fate;
    use arakoon::backup::restore_keys::KeyRestore;
    use arakoon::backup::restore_keys::Survey;
    use arakoon::backup::restore_keys::Undo;
    use arakoon::backup::restore_keys::undo::IndexRange;
    use arakoon::backup::restore_keys::undo::WriteUndo;
    use arakoon::backup::restore_keys::undo::Writes;
    use arakoon::backup::storage::Directory;
    use arakoon::backup::storage::Medium;
    use arakoon::backup::storage::NewFile;
    use arakoon::backup::storage::Revision;
    use arakoon::backup::storage::Storage;
    use arakoon::backup::storage::StoredFile;
    use arakoon::backup::storage::WriteLock;
    use arakoon::backup::write::Doubt;
    use arakoon::backup::write::Watchdog;
    use arakoon::backup::write::Written;
    use arakoon::bench::Mix;
    use arakoon::bench::Totals;
    use arakoon::bench::Workload;
    use arakoon::cli::ServeArgs;
    use arakoon::client::ClientError;
    use arakoon::client::ClientOptions;
    use arakoon::client::Cluster;
    use arakoon::client::Connector;
    use arakoon::client::Contact;
    use arakoon::client::Master;
    use arakoon::client::Password;
    use arakoon::client::ServerUrl;
    use arakoon::command::ApplyError;
    use arakoon::command::Effects;
    use arakoon::command::Replies;
    use arakoon::command::Spec;
    use arakoon::command::acl::Denial;
    use arakoon::command::acl::DenialReason;
    use arakoon::command::acl::FileError;
    use arakoon::command::acl::Metered;
    use arakoon::command::acl::PasswordHash;
    use arakoon::command::acl::Permission;
    use arakoon::command::acl::User;
    use arakoon::command::admission::Admitted;
    use arakoon::command::admission::ClientMode;
    use arakoon::command::admission::NodePolicy;
    use arakoon::command::admission::OwnedCall;
    use arakoon::command::admission::Rejection;
    use arakoon::command::admission::Resolved;
    use arakoon::command::admission::ScriptMode;
    use arakoon::command::admission::out_of_memory::WhenOutOfMemory;
    use arakoon::command::admission::sealed::Sealed;
    use arakoon::command::apply::Ending;
    use arakoon::command::apply::Execution;
    use arakoon::command::apply::ItemOutcome;
    use arakoon::command::apply::Mode;
    use arakoon::command::apply::NotRun;
    use arakoon::command::apply::PendingCount;
    use arakoon::command::apply::RecordedItem;
    use arakoon::command::apply::Retry;
    use arakoon::command::apply::TentativeOutcome;
    use arakoon::command::arakoon::import::Groups;
    use arakoon::command::arakoon::once::needs::CallList;
    use arakoon::command::arakoon::once::needs::Needs;
    use arakoon::command::audit::AuditedCall;
    use arakoon::command::audit::ScriptCall;
    use arakoon::command::audit::SubjectsOf;
    use arakoon::command::batch::Batch;
    use arakoon::command::batch::BatchError;
    use arakoon::command::batch::Items;
    use arakoon::command::batch::OnceMark;
    use arakoon::command::batch::RoundMark;
    use arakoon::command::batch::ScriptReference;
    use arakoon::command::batch::Watch;
    use arakoon::command::collection::excluded::Excluded;
    use arakoon::command::connection::Export;
    use arakoon::command::context::ReadContext;
    use arakoon::command::context::WriteContext;
    use arakoon::command::describe::syntax::Argument;
    use arakoon::command::describe::syntax::Form;
    use arakoon::command::geo::geohash::Area;
    use arakoon::command::geo::geohash::Measure;
    use arakoon::command::geo::geohash::Shape;
    use arakoon::command::json::metering::Account;
    use arakoon::command::limits::Rollback;
    use arakoon::command::logged_writes::WritePosition;
    use arakoon::command::outcome::Apply;
    use arakoon::command::outcome::Check;
    use arakoon::command::outcome::DryRun;
    use arakoon::command::outcome::Read;
    use arakoon::command::parse::DeadlineOptions;
    use arakoon::command::parse::Time;
    use arakoon::command::parse::TimeFormat;
    use arakoon::command::reply_builder::ReplyBuilder;
    use arakoon::command::script_slots::ScriptSlots;
    use arakoon::command::script_slots::ScriptText;
    use arakoon::command::script_slots::ScriptUse;
    use arakoon::command::scripting::HashedKeys;
    use arakoon::command::scripting::LuaCall;
    use arakoon::command::scripting::questions::Answers;
    use arakoon::command::scripting::state::ScriptState;
    use arakoon::command::scripting::trace::Calls;
    use arakoon::command::search::cursors::CursorAction;
    use arakoon::command::search::cursors::CursorRequest;
    use arakoon::command::search::cursors::CursorSource;
    use arakoon::command::search::cursors::Pager;
    use arakoon::command::spec::AnyOf;
    use arakoon::command::spec::Begin;
    use arakoon::command::spec::Behaviour;
    use arakoon::command::spec::Category;
    use arakoon::command::spec::CheckAssertion;
    use arakoon::command::spec::Cost;
    use arakoon::command::spec::Counterparts;
    use arakoon::command::spec::Deprecated;
    use arakoon::command::spec::Find;
    use arakoon::command::spec::Flag;
    use arakoon::command::spec::KeyFlag;
    use arakoon::command::spec::KeyFlags;
    use arakoon::command::spec::KeySpec;
    use arakoon::command::spec::More;
    use arakoon::command::spec::ParsedKeysOf;
    use arakoon::command::spec::Reach;
    use arakoon::command::spec::ReachOf;
    use arakoon::command::spec::SelectVariant;
    use arakoon::command::spec::Sharing;
    use arakoon::command::spec::Tip;
    use arakoon::command::spec::Waits;
    use arakoon::command::spec::WaitsOf;
    use arakoon::command::string::long_double::LongDouble;
    use arakoon::command::users::Caller;
    use arakoon::command::users::Denied;
    use arakoon::command::users::DeniedIn;
    use arakoon::command::users::Seed;
    use arakoon::command::users::UserTable;
    use arakoon::config::Allowed;
    use arakoon::config::AuthConfig;
    use arakoon::config::Choice;
    use arakoon::config::ClientCertificates;
    use arakoon::config::ClientTlsMode;
    use arakoon::config::ClusterConfig;
    use arakoon::config::Config;
    use arakoon::config::ConfigError;
    use arakoon::config::EngineKind;
    use arakoon::config::KeyPairFiles;
    use arakoon::config::NodeConfig;
    use arakoon::config::NodeTlsConfig;
    use arakoon::config::OnZoneLoss;
    use arakoon::config::OutputLimit;
    use arakoon::config::OutputLimits;
    use arakoon::config::PasswordSource;
    use arakoon::config::PeerTlsMode;
    use arakoon::config::ReplicaReads;
    use arakoon::config::Secret;
    use arakoon::config::TlsConfig;
    use arakoon::config::TlsDirectory;
    use arakoon::directory::cluster_identity::ClusterFile;
    use arakoon::directory::memory_plan::MemoryPlan;
    use arakoon::directory::users_marker::UsersMarker;
    use arakoon::disk::Disk;
    use arakoon::disk::DiskFile;
    use arakoon::disk::Open;
    use arakoon::disk::RealDisk;
    use arakoon::disk::SimulatedDisk;
    use arakoon::export::ExportError;
    use arakoon::export::FoundKey;
    use arakoon::export::output::Output;
    use arakoon::import::Existing;
    use arakoon::import::Sender;
    use arakoon::import::queue::Queue;
    use arakoon::json::Children;
    use arakoon::json::EditError;
    use arakoon::json::Editor;
    use arakoon::json::Exceeded;
    use arakoon::json::Last;
    use arakoon::json::Number;
    use arakoon::json::Numbers;
    use arakoon::json::ParseError;
    use arakoon::json::Path;
    use arakoon::json::PathCredit;
    use arakoon::json::PathError;
    use arakoon::json::Precision;
    use arakoon::keyspace::Backlog;
    use arakoon::keyspace::Candidate;
    use arakoon::keyspace::Changed;
    use arakoon::keyspace::ChangedKey;
    use arakoon::keyspace::ChannelMessage;
    use arakoon::keyspace::ClusterOrigin;
    use arakoon::keyspace::ClusterRecord;
    use arakoon::keyspace::Collection;
    use arakoon::keyspace::DataLimits;
    use arakoon::keyspace::Database;
    use arakoon::keyspace::Databases;
    use arakoon::keyspace::Difference;
    use arakoon::keyspace::Elements;
    use arakoon::keyspace::EntryEffects;
    use arakoon::keyspace::Evaluation;
    use arakoon::keyspace::EventClass;
    use arakoon::keyspace::EventClasses;
    use arakoon::keyspace::EvictionOrder;
    use arakoon::keyspace::EvictionPolicy;
    use arakoon::keyspace::Feed;
    use arakoon::keyspace::FeedPosition;
    use arakoon::keyspace::FeedWriter;
    use arakoon::keyspace::FieldDeadlines;
    use arakoon::keyspace::Function;
    use arakoon::keyspace::HashField;
    use arakoon::keyspace::ImportPosition;
    use arakoon::keyspace::ImportRecord;
    use arakoon::keyspace::ImportState;
    use arakoon::keyspace::IndexError;
    use arakoon::keyspace::IndexState;
    use arakoon::keyspace::IndexStatistics;
    use arakoon::keyspace::Indexer;
    use arakoon::keyspace::JobOrder;
    use arakoon::keyspace::JobReport;
    use arakoon::keyspace::JobStatus;
    use arakoon::keyspace::KeyAccess;
    use arakoon::keyspace::KeyEvent;
    use arakoon::keyspace::KeyMove;
    use arakoon::keyspace::KeyRange;
    use arakoon::keyspace::KeySize;
    use arakoon::keyspace::Keyspace;
    use arakoon::keyspace::Limit;
    use arakoon::keyspace::Match;
    use arakoon::keyspace::Matches;
    use arakoon::keyspace::Maxmemory;
    use arakoon::keyspace::Meta;
    use arakoon::keyspace::Metering;
    use arakoon::keyspace::NewerVersion;
    use arakoon::keyspace::OldCharges;
    use arakoon::keyspace::OldLag;
    use arakoon::keyspace::OnceId;
    use arakoon::keyspace::OnceIds;
    use arakoon::keyspace::OnceQueue;
    use arakoon::keyspace::OriginKind;
    use arakoon::keyspace::Published;
    use arakoon::keyspace::Quota;
    use arakoon::keyspace::Random;
    use arakoon::keyspace::RangeDeletion;
    use arakoon::keyspace::ReadBytes;
    use arakoon::keyspace::ReadError;
    use arakoon::keyspace::ReadStream;
    use arakoon::keyspace::Readers;
    use arakoon::keyspace::ReadyKey;
    use arakoon::keyspace::Removed;
    use arakoon::keyspace::ReplicatedClock;
    use arakoon::keyspace::Round;
    use arakoon::keyspace::ScriptLimits;
    use arakoon::keyspace::ScriptRows;
    use arakoon::keyspace::Seeded;
    use arakoon::keyspace::SessionQueue;
    use arakoon::keyspace::Sessions;
    use arakoon::keyspace::Sizes;
    use arakoon::keyspace::Skipped;
    use arakoon::keyspace::Stored;
    use arakoon::keyspace::StreamGroup;
    use arakoon::keyspace::StreamId;
    use arakoon::keyspace::StreamState;
    use arakoon::keyspace::StringEditor;
    use arakoon::keyspace::Type;
    use arakoon::keyspace::UserRow;
    use arakoon::keyspace::UserSummary;
    use arakoon::keyspace::Version;
    use arakoon::keyspace::Victims;
    use arakoon::keyspace::View;
    use arakoon::keyspace::tree::Allocation;
    use arakoon::keyspace::tree::Builder;
    use arakoon::keyspace::tree::Cache;
    use arakoon::keyspace::tree::CachedNodes;
    use arakoon::keyspace::tree::Content;
    use arakoon::keyspace::tree::Data;
    use arakoon::keyspace::tree::Keep;
    use arakoon::keyspace::tree::NodeList;
    use arakoon::keyspace::tree::Order;
    use arakoon::keyspace::tree::Root;
    use arakoon::keyspace::tree::Seek;
    use arakoon::keyspace::tree::StaleMembers;
    use arakoon::lua::KillCheck;
    use arakoon::lua::Limits;
    use arakoon::lua::Name;
    use arakoon::lua::Program;
    use arakoon::lua::Registered;
    use arakoon::lua::Stop;
    use arakoon::lua::Stopped;
    use arakoon::net::AnyStream;
    use arakoon::net::BlockingStream;
    use arakoon::net::ClientTls;
    use arakoon::net::ClientTlsOptions;
    use arakoon::net::Detached;
    use arakoon::net::GrowingTimeout;
    use arakoon::net::LogLimit;
    use arakoon::net::Pipe;
    use arakoon::net::ReadHalf;
    use arakoon::net::WriteHalf;
    use arakoon::net::http::HasRequest;
    use arakoon::net::http::Probes;
    use arakoon::net::tls::ClientAuthority;
    use arakoon::net::tls::Counted;
    use arakoon::net::tls::CredentialError;
    use arakoon::net::tls::CredentialFiles;
    use arakoon::net::tls::Endpoint;
    use arakoon::net::tls::EndpointStatus;
    use arakoon::net::tls::PemFile;
    use arakoon::net::tls::Purpose;
    use arakoon::net::tls::RemoteCertificate;
    use arakoon::node::AppliedUsers;
    use arakoon::node::Applier;
    use arakoon::node::Callback;
    use arakoon::node::CatchUp;
    use arakoon::node::ChangeError;
    use arakoon::node::Condition;
    use arakoon::node::Demand;
    use arakoon::node::DiskSpace;
    use arakoon::node::Driver;
    use arakoon::node::DriverSetup;
    use arakoon::node::EarlyStop;
    use arakoon::node::Ended;
    use arakoon::node::Environment;
    use arakoon::node::EventListener;
    use arakoon::node::FrozenState;
    use arakoon::node::HandOverRequest;
    use arakoon::node::HandOverState;
    use arakoon::node::Handle;
    use arakoon::node::Inbox;
    use arakoon::node::Input;
    use arakoon::node::MemberRequest;
    use arakoon::node::MemberVersions;
    use arakoon::node::NodeDependencies;
    use arakoon::node::NodeEvent;
    use arakoon::node::NodeMessage;
    use arakoon::node::Outbox;
    use arakoon::node::PeerOutbox;
    use arakoon::node::Publication;
    use arakoon::node::ReadBarrier;
    use arakoon::node::ReadIndex;
    use arakoon::node::ReadIndexUser;
    use arakoon::node::ReadWaiter;
    use arakoon::node::Refusal;
    use arakoon::node::Remainder;
    use arakoon::node::ReplySlot;
    use arakoon::node::Role;
    use arakoon::node::ServingSettings;
    use arakoon::node::SnapshotChunk;
    use arakoon::node::SnapshotId;
    use arakoon::node::SnapshotSize;
    use arakoon::node::StampClock;
    use arakoon::node::StampFloor;
    use arakoon::node::Status;
    use arakoon::node::Submission;
    use arakoon::node::SubmissionReplies;
    use arakoon::node::TrackingClient;
    use arakoon::node::TrackingClients;
    use arakoon::node::UsedKeys;
    use arakoon::node::UsersNeeded;
    use arakoon::node::VersionSettings;
    use arakoon::node::apply::AppliedCounts;
    use arakoon::node::apply::ClusterListener;
    use arakoon::node::backup::BackupReport;
    use arakoon::node::backup::Confirmations;
    use arakoon::node::backup::SourceStatus;
    use arakoon::node::backup::records::Records;
    use arakoon::node::clock::PauseDetector;
    use arakoon::node::disaster_recovery::NewCluster;
    use arakoon::node::disaster_recovery::OldState;
    use arakoon::node::disaster_recovery::Reached;
    use arakoon::node::disaster_recovery::RecoverError;
    use arakoon::node::disaster_recovery::Salvaged;
    use arakoon::node::disaster_recovery::Survivor;
    use arakoon::node::environment::Applied;
    use arakoon::node::environment::ApplyJob;
    use arakoon::node::environment::ReadPurpose;
    use arakoon::node::environment::SnapshotJob;
    use arakoon::node::runtime::Fatal;
    use arakoon::node::runtime::MembersListener;
    use arakoon::node::runtime::SyncListener;
    use arakoon::node::snapshot::DamagedSnapshot;
    use arakoon::node::snapshot::FileSource;
    use arakoon::node::snapshot::SnapshotDirectory;
    use arakoon::node::snapshot::SnapshotFileError;
    use arakoon::node::snapshot::SnapshotInfo;
    use arakoon::node::snapshot::SnapshotState;
    use arakoon::node::startup::OpenedNode;
    use arakoon::node::startup::StartError;
    use arakoon::node::timings::PeerTimings;
    use arakoon::node::timings::Recent;
    use arakoon::node::timings::Timing;
    use arakoon::node::timings::Timings;
    use arakoon::node::timings::histogram::Histogram;
    use arakoon::paxos::Ability;
    use arakoon::paxos::Ballot;
    use arakoon::paxos::ChangeRefused;
    use arakoon::paxos::DurableState;
    use arakoon::paxos::FollowerStatus;
    use arakoon::paxos::Incarnation;
    use arakoon::paxos::MemberChange;
    use arakoon::paxos::MemberList;
    use arakoon::paxos::MemberRole;
    use arakoon::paxos::MemberState;
    use arakoon::paxos::Membership;
    use arakoon::paxos::NodeId;
    use arakoon::paxos::NodeSet;
    use arakoon::paxos::NotLeader;
    use arakoon::paxos::Quorums;
    use arakoon::paxos::Rank;
    use arakoon::paxos::ReadRequest;
    use arakoon::paxos::Ready;
    use arakoon::paxos::Replica;
    use arakoon::paxos::Save;
    use arakoon::paxos::SaveId;
    use arakoon::paxos::Settings;
    use arakoon::peers::AddressProblem;
    use arakoon::peers::Channel;
    use arakoon::peers::ClusterDescription;
    use arakoon::peers::CountedVersion;
    use arakoon::peers::OnFrame;
    use arakoon::peers::OnOtherMembers;
    use arakoon::peers::PeerStatus;
    use arakoon::peers::PeerTls;
    use arakoon::peers::PeerVersions;
    use arakoon::peers::Peers;
    use arakoon::peers::PeersConfig;
    use arakoon::peers::Profile;
    use arakoon::peers::ProxyLinks;
    use arakoon::peers::Standing;
    use arakoon::planted::Bug;
    use arakoon::proxy::ClientSideTls;
    use arakoon::proxy::Dialed;
    use arakoon::proxy::Dialing;
    use arakoon::proxy::Listener;
    use arakoon::proxy::OwnNode;
    use arakoon::proxy::Proxy;
    use arakoon::proxy::control::Answer;
    use arakoon::proxy::metrics::Figure;
    use arakoon::proxy::metrics::Metrics;
    use arakoon::proxy::protocol::Flags;
    use arakoon::proxy::protocol::Note;
    use arakoon::proxy::protocol::Part;
    use arakoon::proxy::relay::Login;
    use arakoon::proxy::relay::Route;
    use arakoon::proxy::resumption::Place;
    use arakoon::proxy::router::Logins;
    use arakoon::proxy::router::Router;
    use arakoon::rdb::Bloom;
    use arakoon::rdb::Checksum;
    use arakoon::rdb::Dump;
    use arakoon::rdb::load::Cause;
    use arakoon::rdb::load::Command;
    use arakoon::rdb::load::Error;
    use arakoon::rdb::load::Loader;
    use arakoon::rdb::load::Requests;
    use arakoon::rdb::save::FileWriter;
    use arakoon::rdb::save::Key;
    use arakoon::rdb::save::NodeCount;
    use arakoon::rdb::save::StreamTotals;
    use arakoon::search::Algorithm;
    use arakoon::search::Buffers;
    use arakoon::search::Evaluator;
    use arakoon::search::Evidence;
    use arakoon::search::Family;
    use arakoon::search::FieldKind;
    use arakoon::search::Language;
    use arakoon::search::Leaf;
    use arakoon::search::Matcher;
    use arakoon::search::Metric;
    use arakoon::search::Norms;
    use arakoon::search::Posting;
    use arakoon::search::Postings;
    use arakoon::search::Range;
    use arakoon::search::Schema;
    use arakoon::search::SchemaError;
    use arakoon::search::TermRange;
    use arakoon::search::Terms;
    use arakoon::search::Tree;
    use arakoon::search::Vector;
    use arakoon::search::VectorField;
    use arakoon::search::Vectors;
    use arakoon::search::Wanted;
    use arakoon::search::aggregate::Edition;
    use arakoon::search::aggregate::Expression;
    use arakoon::search::aggregate::Pipeline;
    use arakoon::search::aggregate::Reducer;
    use arakoon::search::query::Circle;
    use arakoon::search::query::Dialect;
    use arakoon::search::query::Distance;
    use arakoon::search::query::Proximity;
    use arakoon::search::query::Query;
    use arakoon::search::query::QueryError;
    use arakoon::search::query::ScoredTerm;
    use arakoon::search::scoring::Formula;
    use arakoon::search::scoring::Scorer;
    use arakoon::server::Backend;
    use arakoon::server::ClientRefusal;
    use arakoon::server::ClientSubmission;
    use arakoon::server::FailoverRefused;
    use arakoon::server::FailoverRequest;
    use arakoon::server::NodeRole;
    use arakoon::server::Session;
    use arakoon::server::Shared;
    use arakoon::server::Synced;
    use arakoon::server::blocking::phases::Access;
    use arakoon::server::blocking::phases::Permit;
    use arakoon::server::blocking::phases::Phases;
    use arakoon::server::blocking::queues::Blocked;
    use arakoon::server::blocking::queues::Propose;
    use arakoon::server::clients::Clients;
    use arakoon::server::clients::cursors::Cursors;
    use arakoon::server::connection::ConnectionHandler;
    use arakoon::server::connection::ImmediateHandler;
    use arakoon::server::connection::ImmediateReplies;
    use arakoon::server::connection::listener::ClientListener;
    use arakoon::server::connection::node_links::NodeLinks;
    use arakoon::server::connection::opening::ClientPortTls;
    use arakoon::server::discovery::last_master::LastMaster;
    use arakoon::server::discovery::topology::Topology;
    use arakoon::server::http::HttpServer;
    use arakoon::server::limits::ConnectionLimits;
    use arakoon::server::limits::SharedOutputLimits;
    use arakoon::server::node_backend::NodeBackend;
    use arakoon::server::node_backend::NodeServices;
    use arakoon::server::node_backend::outcomes::Outcomes;
    use arakoon::server::pubsub::broker::Broker;
    use arakoon::server::pubsub::broker::SendFrame;
    use arakoon::server::pubsub::sequence::Sequence;
    use arakoon::server::registry::ClientRegistry;
    use arakoon::server::registry::Registration;
    use arakoon::server::session::handler::SessionHandler;
    use arakoon::server::session::handler::Ticket;
    use arakoon::server::shared::UnwrittenLog;
    use arakoon::server::startup::LoadOutcome;
    use arakoon::server::startup::LoadedNode;
    use arakoon::server::statistics::Statistics;
    use arakoon::server::statistics::counters::CommandCount;
    use arakoon::server::statistics::latency::LatencyMonitor;
    use arakoon::server::statistics::slowlog::Slowlog;
    use arakoon::server::threads::io_threads::IoThreads;
    use arakoon::server::tls::NodeTls;
    use arakoon::server::users::CurrentUsers;
    use arakoon::server::users::Knowledge;
    use arakoon::server::users::NotLogged;
    use arakoon::server::users::Users;
    use arakoon::snapshot::IncomingSnapshot;
    use arakoon::snapshot::ReadAt;
    use arakoon::snapshot::SnapshotBallot;
    use arakoon::snapshot::SnapshotError;
    use arakoon::snapshot::SnapshotFooter;
    use arakoon::snapshot::SnapshotLookup;
    use arakoon::snapshot::SnapshotMeta;
    use arakoon::snapshot::SnapshotReader;
    use arakoon::snapshot::SnapshotRows;
    use arakoon::snapshot::SnapshotSummary;
    use arakoon::snapshot::SnapshotWriter;
    use arakoon::status::FollowerInfo;
    use arakoon::status::Health;
    use arakoon::status::MemberInfo;
    use arakoon::status::NodeState;
    use arakoon::status::SnapshotTransfer;
    use arakoon::status::Versions;
    use arakoon::status::disagreements::Disagreements;
    use arakoon::status::exposure::UnauthenticatedPorts;
    use arakoon::status::hello::SentinelPort;
    use arakoon::status::info_fields::RawFields;
    use arakoon::status::probes::Observation;
    use arakoon::status::probes::Verdict;
    use arakoon::status::tls::PortTlsInfo;
    use arakoon::status::tls::TlsInfo;
    use arakoon::status::user_warnings::UserWarnings;
    use arakoon::store::CacheShortage;
    use arakoon::store::EngineChoice;
    use arakoon::store::EngineRows;
    use arakoon::store::EntryRows;
    use arakoon::store::FjallEngine;
    use arakoon::store::FlushLimits;
    use arakoon::store::FlushProgress;
    use arakoon::store::FrozenView;
    use arakoon::store::IdIndex;
    use arakoon::store::Ingest;
    use arakoon::store::Loads;
    use arakoon::store::MemoryEngine;
    use arakoon::store::MemoryFile;
    use arakoon::store::MemtableUsage;
    use arakoon::store::Missed;
    use arakoon::store::Opened;
    use arakoon::store::Outgrown;
    use arakoon::store::Overlay;
    use arakoon::store::Pace;
    use arakoon::store::PacedRows;
    use arakoon::store::ReadView;
    use arakoon::store::RealFile;
    use arakoon::store::Rebuild;
    use arakoon::store::RebuildReason;
    use arakoon::store::RowList;
    use arakoon::store::Rows;
    use arakoon::store::RowsMut;
    use arakoon::store::SharedIdIndex;
    use arakoon::store::SledEngine;
    use arakoon::store::SmallFile;
    use arakoon::store::Store;
    use arakoon::store::StoreError;
    use arakoon::store::StoreLocation;
    use arakoon::store::StoreOptions;
    use arakoon::terminal::background_writer::BackgroundWriter;
    use arakoon::terminal::background_writer::Unwritten;
    use arakoon::terminal::progress::Unit;
    use arakoon::terminal::stop_signals::Signals;
    use arakoon::transaction_log::LogError;
    use arakoon::transaction_log::PartialLog;
    use arakoon::transaction_log::SegmentPreparer;
    use arakoon::transaction_log::TornTail;
    use arakoon::transaction_log::TransactionLog;
    use resp::Protocol;
    use resp::RawRequest;
    use resp::Reply;
    use resp::ReplyDecodeError;
    use resp::ReplyDecoder;
    use resp::RequestDecoder;
    use resp::RequestLimits;
    use resp::UnbalancedQuotes;
    { fn f() { let _: u16 = admin::certificates::DAYS_DEFAULT; } }
    { fn f(it: admin::certificates::Selection) { admin::certificates::Selection { config: any::<std::path::PathBuf>(), node: any::<Vec<String>>(), new_node: any::<Option<String>>(), user: any::<Vec<String>>(), host: any::<Vec<String>>(), renew: any::<bool>(), days: any::<u16>() }; } }
    { fn f<'it>(it: &'it admin::certificates::Selection) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&Config) -> anyhow::Result<Vec<Vec<String>>> = admin::certificates::create_first_certificates; } }
    { fn f() { let _: fn(&Config) -> anyhow::Result<()> = admin::certificates::ensure_certificates; } }
    { fn f() { let _: fn(&admin::certificates::Selection, &TlsDirectory) -> anyhow::Result<Vec<Vec<String>>> = admin::certificates::issue_for_new_node; } }
    { fn f() { let _: fn(&admin::certificates::Selection, &Config, &TlsDirectory) -> anyhow::Result<Vec<Vec<String>>> = admin::certificates::issue_selected; } }
    { fn f(it: Handover) { Handover { from: any::<MemberInfo>(), to: any::<MemberInfo>() }; } }
    { fn f<'it>(it: &'it Handover) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f() { let _: fn(&Cluster, Option<&str>, std::time::Duration) -> anyhow::Result<Handover> = admin::failover::run; } }
    { fn f() { let _: fn(&directory::ServerOptions) -> anyhow::Result<Option<String>> = admin::first_start::objection; } }
    { fn f(it: admin::init::Plan) { admin::init::Plan { hosts: any::<Vec<String>>(), config: any::<std::path::PathBuf>(), id: any::<String>(), zones: any::<Vec<String>>(), port: any::<u16>(), peer_port: any::<u16>(), http_port: any::<u16>(), no_http: any::<bool>(), listen_all: any::<bool>(), data_dir: any::<std::path::PathBuf>(), tls: any::<bool>(), password_file: any::<Option<std::path::PathBuf>>(), expected_keys: any::<Option<u64>>() }; } }
    { fn f<'it>(it: &'it admin::init::Plan) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&admin::init::Plan) -> anyhow::Result<(Config, Vec<Vec<String>>)> = admin::init::run; } }
    { fn f<'a>(it: Join<'a>) { let _: Join<'a> = Join { server: any::<&'a str>(), client: any::<ClientOptions>(), name: any::<&'a str>(), config: any::<Option<&'a std::path::Path>>(), dir: any::<&'a std::path::Path>(), tls_dir: any::<Option<&'a std::path::Path>>() }; } }
    { fn f<'it, 'a>(it: &'it Join<'a>) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f() { let _: fn(Option<&std::path::Path>, &std::path::Path) -> std::path::PathBuf = admin::join::config_file; } }
    { fn f() { let _: fn(&Join<'_>) -> anyhow::Result<()> = admin::join::prepare; } }
    { fn f() { let _: fn(&mut Master, &[&str]) -> anyhow::Result<()> = admin::members::change; } }
    { fn f() { let _: fn(&Cluster, bool) -> anyhow::Result<Master> = admin::members::connect; } }
    { fn f<'a>(it: Newcomer<'a>) { let _: Newcomer<'a> = Newcomer { member: any::<&'a Listed>(), setup: any::<Setup>(), old: any::<Option<&'a str>>(), contact: any::<&'a str>(), needs_certificates: any::<bool>(), cluster: any::<&'a Cluster>(), client: any::<&'a ClientOptions>() }; } }
    { fn f<'own>(a0: &Newcomer<'own>) -> String { Newcomer::<'own>::steps(a0) } }
    { fn f<'it, 'a>(it: &'it Newcomer<'a>) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f(it: Listed) { Listed { name: any::<String>(), role: any::<String>(), state: any::<String>(), zone: any::<Option<String>>(), client: any::<String>(), peer: any::<String>(), replaces: any::<Option<String>>(), is_master: any::<bool>(), lag: any::<Option<i64>>(), silent_ms: any::<Option<i64>>(), has_vote: any::<Option<bool>>(), problem: any::<Option<String>>(), setup: any::<Setup>() }; } }
    { fn f() { let _: fn(&Listed) -> bool = Listed::votes; } }
    { fn f() { let _: fn(&Listed) -> bool = Listed::counts; } }
    { fn f() { let _: fn(&Listed, &[Listed]) -> String = Listed::note; } }
    { fn f<'it>(it: &'it Listed) -> &'it (impl ?Sized + Clone + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&Master, &mut [Listed]) = admin::members::listing::add_problems_of_replicas; } }
    { fn f<'a>(a0: &'a [Listed], a1: Option<&str>) -> Option<&'a Listed> { admin::members::listing::contact(a0, a1) } }
    { fn f() { let _: fn(&mut Master) -> anyhow::Result<Vec<Listed>> = admin::members::listing::fetch; } }
    { fn f() { let _: fn(&mut Master) -> anyhow::Result<Vec<Listed>> = admin::members::listing::fetch_from_master; } }
    { fn f() { let _: fn(&mut Master, &str) -> anyhow::Result<()> = admin::members::remove; } }
    { fn f(it: Setup) { Setup { client_listen: any::<Option<String>>(), peer_listen: any::<Option<String>>(), http: any::<Option<String>>(), proxy: any::<Option<String>>(), sentinel: any::<Option<String>>(), dir: any::<Option<String>>(), engine: any::<Option<String>>() }; } }
    { fn f() { let _: fn(Setup, &Listed, &[Listed], Option<&Config>) -> Setup = Setup::completed; } }
    { fn f<'it>(it: &'it Setup) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: admin::members::sync::Plan) { let _: Vec<String> = it.removed; } }
    { fn f() { let _: fn(&[paxos::Member], &[Listed]) -> anyhow::Result<admin::members::sync::Plan> = admin::members::sync::Plan::new; } }
    { fn f() { let _: fn(&admin::members::sync::Plan, &mut Master) -> anyhow::Result<()> = admin::members::sync::Plan::apply; } }
    { fn f<'it>(it: &'it admin::members::sync::Plan) -> &'it (impl ?Sized + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&mut Master, &[paxos::Member]) -> anyhow::Result<()> = admin::members::sync::await_spare_votes; } }
    { fn f() { let _: fn(&Cluster, &[paxos::Member], bool) -> anyhow::Result<()> = admin::members::sync::check_without_master; } }
    { fn f() { let _: fn(&[&Listed]) -> String = admin::members::tolerance::describe; } }
    { fn f() { let _: fn(&mut Master, &str, fn(Option<&Listed>) -> bool) -> anyhow::Result<()> = admin::members::wait_until; } }
    { fn f() { let _: fn(&std::path::Path, &str, &[String], &str) -> String = admin::new_cluster::next_steps; } }
    { fn f() { let _: fn(&ClusterOrigin, bool) -> String = admin::new_cluster::warnings; } }
    { fn f() { let _: &str = admin::recover::OPEN_IMPORT_WARNING; } }
    { fn f(it: admin::recover::Request) { admin::recover::Request { config: any::<std::path::PathBuf>(), node: any::<String>(), without: any::<Vec<String>>(), skip_failed_commands: any::<bool>(), reset_users: any::<bool>(), yes: any::<bool>(), client: any::<ClientOptions>() }; } }
    { fn f<'it>(it: &'it admin::recover::Request) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&admin::recover::Request) -> anyhow::Result<bool> = admin::recover::run; } }
    { fn f() { let _: fn(directory::ServerOptions, bool) -> anyhow::Result<directory::ServerOptions> = admin::rejoin::prepare; } }
    { fn f() { let _: fn(&ClusterStatus, &Connector) -> (serde_json::Value, Vec<String>) = admin::report::collect; } }
    { fn f(it: ClusterStatus) { ClusterStatus { nodes: any::<Vec<QueriedNode>>(), cluster: any::<Reference>() }; } }
    { fn f() { let _: fn(&Cluster) -> anyhow::Result<ClusterStatus> = ClusterStatus::of; } }
    { fn f() { let _: fn(&Connector, Contact) -> ClusterStatus = ClusterStatus::of_contact; } }
    { fn f() { let _: fn(ClusterStatus, &Connector) -> ClusterStatus = ClusterStatus::again; } }
    { fn f<'it>(a0: &'it ClusterStatus) -> impl std::iter::Iterator<Item = (&'it MemberInfo, &'it status::NodeInfo)> { ClusterStatus::reachable(a0) } }
    { fn f() { let _: fn(&ClusterStatus, &QueriedNode) -> Option<String> = ClusterStatus::objection; } }
    { fn f() { let _: for<'it> fn(&'it ClusterStatus) -> Vec<&'it str> = ClusterStatus::misplaced; } }
    { fn f() { let _: for<'it> fn(&'it ClusterStatus) -> Vec<(&'it str, &'it status::NodeInfo)> = ClusterStatus::named; } }
    { fn f() { let _: for<'it> fn(&'it ClusterStatus) -> Option<(&'it MemberInfo, &'it status::NodeInfo)> = ClusterStatus::master; } }
    { fn f() { let _: fn(&ClusterStatus) -> bool = ClusterStatus::has_quorum; } }
    { fn f() { let _: for<'it> fn(&'it ClusterStatus) -> Vec<&'it str> = ClusterStatus::inconsistent; } }
    { fn f() { let _: for<'it> fn(&'it ClusterStatus) -> Option<&'it str> = ClusterStatus::open_import; } }
    { fn f() { let _: fn(&ClusterStatus) -> bool = ClusterStatus::is_empty; } }
    { fn f() { let _: fn(&ClusterStatus) -> bool = ClusterStatus::is_healthy; } }
    { fn f() { let _: fn(&ClusterStatus, &status::NodeInfo) -> Option<u64> = ClusterStatus::lag; } }
    { fn f<'it>(it: &'it ClusterStatus) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f(it: QueriedNode) { QueriedNode { member: any::<MemberInfo>(), report: any::<Result<client::Report, ClientError>>() }; } }
    { fn f() { let _: for<'it> fn(&'it QueriedNode) -> Option<&'it status::NodeInfo> = QueriedNode::status; } }
    { fn f<'it>(it: &'it QueriedNode) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f() { let _: fn(&[&status::NodeInfo], &str) -> Reference = Reference::most_common; } }
    { fn f<'it>(it: &'it Reference) -> &'it (impl ?Sized + Clone + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&ClusterStatus) -> Option<String> = admin::status::other_clusters::advice; } }
    { fn f() { let _: fn(&status::NodeInfo) -> bool = admin::status::other_clusters::is_waiting; } }
    { fn f(it: Overview) { Overview { nodes: any::<Vec<String>>(), errors: any::<Vec<String>>(), findings: any::<Vec<status::diagnosis::Finding>>(), commands: any::<Vec<admin::top::Row>>(), scripts: any::<Vec<admin::top::Row>>(), clients: any::<Vec<admin::top::Row>>(), keys: any::<Vec<admin::top::Row>>() }; } }
    { fn f<'it>(it: &'it Overview) -> &'it (impl ?Sized + Clone + Default + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f(it: admin::top::Row) { admin::top::Row { name: any::<String>(), time_percent: any::<f64>(), calls_per_second: any::<f64>(), bytes_per_second: any::<f64>(), longest_us: any::<u64>() }; } }
    { fn f<'it>(it: &'it admin::top::Row) -> &'it (impl ?Sized + Clone + Default + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&ClusterStatus, &Connector, Option<&str>) -> anyhow::Result<Watcher> = Watcher::new; } }
    { fn f() { let _: fn(&mut Watcher, u64) -> Overview = Watcher::look; } }
    { fn f<'it>(it: &'it Watcher) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f() { let _: fn(&ClusterStatus, &Connector) -> Vec<status::diagnosis::Finding> = admin::top::findings; } }
    { fn f() { let _: fn(&dyn Storage) -> Result<(), BackupError> = Archiver::check_storage; } }
    { fn f() { let _: fn(std::sync::Arc<dyn Storage>, ArchiverOptions) -> Archiver = Archiver::closed; } }
    { fn f() { let _: fn(Archiver, Recipients) -> Archiver = Archiver::encrypting_to; } }
    { fn f() { let _: fn(std::sync::Arc<dyn Storage>, ArchiverOptions) -> Result<Archiver, BackupError> = Archiver::open; } }
    { fn f() { let _: fn(&mut Archiver) -> Result<Findings, BackupError> = Archiver::reopen; } }
    { fn f(a0: &mut Archiver, a1: impl std::iter::Iterator<Item = String>) { Archiver::distrust(a0, a1) } }
    { fn f() { let _: fn(&mut Archiver) -> Result<(), BackupError> = Archiver::check_some; } }
    { fn f() { let _: fn(&mut Archiver) -> Result<(), BackupError> = Archiver::check_all; } }
    { fn f() { let _: fn(&Archiver) -> bool = Archiver::is_refetching; } }
    { fn f() { let _: fn(&mut Archiver) -> Vec<String> = Archiver::take_warnings; } }
    { fn f() { let _: fn(&mut Archiver, u64) -> Result<(), BackupError> = Archiver::make_room; } }
    { fn f() { let _: fn(&mut Archiver, u64) -> Result<(), BackupError> = Archiver::finish_removal; } }
    { fn f() { let _: fn(&Archiver) -> Vec<Coverage> = Archiver::coverage; } }
    { fn f() { let _: fn(&Archiver) -> bool = Archiver::is_damaged; } }
    { fn f() { let _: fn(&Archiver) -> bool = Archiver::has_news; } }
    { fn f() { let _: fn(&Archiver) -> bool = Archiver::knows_cluster; } }
    { fn f() { let _: fn(&mut Archiver) -> Option<BackupError> = Archiver::take_refusal; } }
    { fn f() { let _: fn(&Archiver) -> Option<paxos::Index> = Archiver::restorable; } }
    { fn f() { let _: fn(&Archiver) -> bool = Archiver::is_taking_snapshot; } }
    { fn f() { let _: fn(&Archiver) -> Option<(u64, u64)> = Archiver::transfer; } }
    { fn f() { let _: fn(&mut Archiver, bool) = Archiver::pause_snapshots; } }
    { fn f() { let _: fn(&mut Archiver) = Archiver::accept_gap; } }
    { fn f() { let _: fn(&mut Archiver, backup::Call<'_>) -> Result<backup::Step, BackupError> = Archiver::step; } }
    { fn f() { let _: fn(&mut Archiver, &SourceStatus) = Archiver::note_complete; } }
    { fn f() { let _: fn(&mut Archiver, u64) -> Result<(), BackupError> = Archiver::commit; } }
    { fn f<'it>(it: &'it Archiver) -> &'it (impl ?Sized + Send + Unpin) { it } }
    { fn f(it: ArchiverOptions) { ArchiverOptions { snapshot_every_ms: any::<u64>(), snapshot_every_bytes: any::<u64>(), segment_bytes: any::<u64>(), keep_ms: any::<Option<u64>>(), items_max: any::<usize>() }; } }
    { fn f<'it>(it: &'it ArchiverOptions) -> &'it (impl ?Sized + Clone + Copy + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&Backup, &backup::Filter, &mut dyn FnMut(Moment, &[LoggedWrite]) -> std::ops::ControlFlow<()>) -> Result<(), BackupError> = Backup::history; } }
    { fn f() { let _: fn(std::sync::Arc<dyn Storage>) -> Result<Backup, BackupError> = Backup::open; } }
    { fn f() { let _: fn(std::sync::Arc<dyn Storage>) -> Result<Backup, BackupError> = Backup::open_or_salvage; } }
    { fn f() { let _: for<'it> fn(&'it Backup) -> &'it Recipients = Backup::recipients; } }
    { fn f() { let _: fn(&mut Backup, &PrivateKeys) -> Result<(), BackupError> = Backup::decrypt_with; } }
    { fn f() { let _: for<'it> fn(&'it Backup) -> Option<&'it str> = Backup::rebuilt_because; } }
    { fn f() { let _: fn(&Backup) -> usize = Backup::lost_files; } }
    { fn f() { let _: fn(&Backup) -> Result<(), BackupError> = Backup::check_end; } }
    { fn f() { let _: for<'it> fn(&'it Backup) -> &'it std::path::Path = Backup::location; } }
    { fn f() { let _: for<'it> fn(&'it Backup) -> &'it str = Backup::cluster_id; } }
    { fn f() { let _: for<'it> fn(&'it Backup) -> Option<&'it str> = Backup::cluster_identity; } }
    { fn f() { let _: fn(&Backup) -> Vec<Coverage> = Backup::coverage; } }
    { fn f() { let _: fn(&Backup) -> String = Backup::describe_coverage; } }
    { fn f() { let _: fn(&Backup) -> paxos::Index = Backup::last_index; } }
    { fn f() { let _: fn(&Backup) -> Result<(), BackupError> = Backup::check_sizes; } }
    { fn f() { let _: fn(&Backup, &mut dyn FnMut(u64)) -> Vec<BackupError> = Backup::verify; } }
    { fn f() { let _: fn(&Backup, Option<Until>) -> Result<(), BackupError> = Backup::check_covers; } }
    { fn f() { let _: fn(&mut Backup, Option<Until>) -> Result<(), BackupError> = Backup::prepare_replay; } }
    { fn f() { let _: fn(&Backup, Option<Until>, Store, bool, &mut dyn FnMut(ReplayProgress<'_>)) -> Result<Replayed, BackupError> = Backup::replay; } }
    { fn f() { let _: fn(&Backup, &backup::Filter, &std::path::Path, u64, &mut dyn FnMut(Moment, &[LoggedWrite]) -> std::ops::ControlFlow<()>) -> Result<Option<anyhow::Error>, BackupError> = Backup::history_with_replay; } }
    { fn f<'it>(it: &'it Backup) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f(it: BackupError) { BackupError::Io { path: any::<std::path::PathBuf>(), error: any::<std::io::Error>() }; BackupError::Storage(any::<String>()); BackupError::Damaged { path: any::<std::path::PathBuf>(), reason: any::<String>() }; BackupError::Expired(any::<std::path::PathBuf>()); BackupError::Changed(any::<std::path::PathBuf>()); BackupError::Refused(any::<String>()); BackupError::Node(any::<String>()); BackupError::NoSnapshot(any::<String>()); BackupError::Compacted(any::<paxos::Index>()); BackupError::Skipped(any::<paxos::Index>()); BackupError::Newer(any::<NewerVersion>()); BackupError::Store(any::<StoreError>()); BackupError::Recover(any::<RecoverError>()); match it { BackupError::Io { .. } | BackupError::Storage { .. } | BackupError::Damaged { .. } | BackupError::Expired { .. } | BackupError::Changed { .. } | BackupError::Refused { .. } | BackupError::Node { .. } | BackupError::NoSnapshot { .. } | BackupError::Compacted { .. } | BackupError::Skipped { .. } | BackupError::Newer { .. } | BackupError::Store { .. } | BackupError::Recover { .. } => {} } } }
    { fn f<'it>(it: &'it BackupError) -> &'it (impl ?Sized + From<NewerVersion> + From<RecoverError> + From<StoreError> + Send + Sync + Unpin + std::error::Error + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f(it: BackupState) { let _: Replayed = it.replayed; } }
    { fn f() { let _: fn(&backup::Location, &PrivateKeys, Option<Until>) -> anyhow::Result<Backup> = BackupState::open_backup; } }
    { fn f() { let _: fn(&mut Backup, Replay, &std::path::Path) -> anyhow::Result<BackupState> = BackupState::replay; } }
    { fn f<'it>(it: &'it BackupState) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f<'a>(it: *mut backup::Call<'a>) { let _: *mut (&'a mut dyn FnMut(&[String]) -> Result<Reply, String>) = it; } }
    { fn f(it: Coverage) { Coverage { from: any::<Moment>(), to: any::<Moment>(), snapshots: any::<usize>(), bytes: any::<u64>() }; } }
    { fn f<'it>(it: &'it Coverage) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: backup::Filter) { backup::Filter { since: any::<Option<Until>>(), until: any::<Option<Until>>(), commands: any::<Vec<&'static str>>(), key: any::<Option<bytes::Bytes>>(), user: any::<Option<bytes::Bytes>>() }; } }
    { fn f() { let _: fn(&str) -> Result<&'static str, &'static str> = backup::Filter::command_name; } }
    { fn f() { let _: fn(&backup::Filter, &[u8]) -> bool = backup::Filter::matches_key; } }
    { fn f<'it>(it: &'it backup::Filter) -> &'it (impl ?Sized + Clone + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Findings) { Findings { rebuilt_because: any::<Option<String>>(), lost: any::<Vec<String>>() }; } }
    { fn f<'it>(it: &'it Findings) -> &'it (impl ?Sized + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: backup::Location) { backup::Location::Directory(any::<std::path::PathBuf>()); backup::Location::Bucket(any::<_>()); match it { backup::Location::Directory { .. } | backup::Location::Bucket { .. } => {} } } }
    { fn f() { let _: fn(&str) -> Option<Result<backup::Location, String>> = backup::Location::parse_url; } }
    { fn f() { let _: fn(&backup::Location) -> anyhow::Result<std::sync::Arc<dyn Storage>> = backup::Location::read; } }
    { fn f() { let _: fn(&backup::Location, bool) -> anyhow::Result<(std::sync::Arc<dyn Storage>, WriteLock)> = backup::Location::write; } }
    { fn f<'it>(it: &'it backup::Location) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: LoggedWrite) { LoggedWrite { user: any::<bytes::Bytes>(), db: any::<u8>(), command: any::<&'static str>(), script: any::<Option<bytes::Bytes>>(), settings: any::<Vec<bytes::Bytes>>(), keys: any::<Vec<bytes::Bytes>>(), prefix: any::<Option<bytes::Bytes>>(), is_in_transaction: any::<bool>(), runs_once: any::<bool>(), is_from_proxy: any::<bool>() }; } }
    { fn f<'it>(it: &'it LoggedWrite) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Moment) { Moment { index: any::<paxos::Index>(), time_ms: any::<u64>() }; } }
    { fn f<'it>(it: &'it Moment) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f() { let _: fn(Option<&std::path::Path>) -> anyhow::Result<PrivateKeys> = PrivateKeys::read; } }
    { fn f() { let _: fn(&PrivateKeys) -> bool = PrivateKeys::is_empty; } }
    { fn f<'it>(it: &'it PrivateKeys) -> &'it (impl ?Sized + Clone + Default + Send + Sync + Unpin) { it } }
    { fn f() { let _: fn(&[String]) -> anyhow::Result<Recipients> = Recipients::parse; } }
    { fn f() { let _: fn(&Recipients) -> bool = Recipients::is_empty; } }
    { fn f<'it>(it: &'it Recipients) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f<'it, 'de>(it: &'it Recipients) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f(it: Replay) { Replay { until: any::<Option<Until>>(), skips_failed_commands: any::<bool>(), memory_bytes: any::<u64>() }; } }
    { fn f<'it>(it: &'it Replay) -> &'it (impl ?Sized + Clone + Copy + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'a>(it: ReplayProgress<'a>) { let _: ReplayProgress<'a> = ReplayProgress::SnapshotSkipped(any::<&'a BackupError>()); let _: ReplayProgress<'a> = ReplayProgress::Loaded { rows: any::<u64>(), of: any::<u64>() }; let _: ReplayProgress<'a> = ReplayProgress::Applied { entries: any::<u64>(), of: any::<u64>() }; match it { ReplayProgress::SnapshotSkipped { .. } | ReplayProgress::Loaded { .. } | ReplayProgress::Applied { .. } => {} } } }
    { fn f<'it, 'a>(it: &'it ReplayProgress<'a>) -> &'it (impl ?Sized + Clone + Copy + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Replayed) { Replayed { store: any::<Store>(), applied: any::<Applied>(), position: any::<paxos::Position>() }; } }
    { fn f() { let _: fn(&Replayed) -> Moment = Replayed::moment; } }
    { fn f<'it>(it: &'it Replayed) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f(it: backup::Step) { backup::Step { status: any::<SourceStatus>(), fetched_bytes: any::<u64>(), snapshot: any::<Option<paxos::Index>>(), snapshot_failure: any::<Option<String>>() }; } }
    { fn f<'it>(it: &'it backup::Step) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Until) { Until::Index(any::<paxos::Index>()); Until::Time { time_ms: any::<u64>(), assumes_utc: any::<bool>() }; match it { Until::Index { .. } | Until::Time { .. } => {} } } }
    { fn f<'it>(it: &'it Until) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug + std::fmt::Display + std::str::FromStr<Err = &'static str>) { it } }
    { fn f() { let _: fn(&str, Option<Until>) = backup::explain_time; } }
    { fn f() { let _: fn(&backup::Location, &PrivateKeys, Replay, export::Options, &mut Output) -> anyhow::Result<export::Summary> = backup::export::export; } }
    { fn f() { let _: fn(u64) -> String = backup::format_time; } }
    { fn f() { let _: fn(&mut String) = backup::listing::push_headings; } }
    { fn f() { let _: fn(&mut String, Moment, &LoggedWrite, &backup::Filter, usize) = backup::listing::push_write; } }
    { fn f() { let _: fn(&[u8]) -> String = backup::listing::word; } }
    { fn f() { let _: fn(&std::sync::Arc<dyn Storage>) -> anyhow::Result<Backup> = backup::open; } }
    { fn f() { let _: fn(&std::sync::Arc<dyn Storage>, &PrivateKeys) -> anyhow::Result<Backup> = backup::open_with; } }
    { fn f(it: Destination) { Destination { cluster_id: any::<String>(), reached: any::<Reached>(), cluster: any::<NewCluster>() }; } }
    { fn f<'it>(it: &'it Destination) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Restored) { Restored { keys: any::<u64>(), moment: any::<Moment>(), cluster_id: any::<String>(), origin: any::<ClusterOrigin>(), has_users: any::<bool>(), is_importing: any::<bool>() }; } }
    { fn f<'it>(it: &'it Restored) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f() { let _: fn(&dyn Disk, &std::path::Path) -> Result<(), BackupError> = backup::restore::begin; } }
    { fn f() { let _: fn(&dyn Disk, &std::path::Path) -> Result<(), BackupError> = backup::restore::finish; } }
    { fn f() { let _: fn(paxos::Index, u64) -> paxos::Index = backup::restore::first_index; } }
    { fn f() { let _: fn(&Backup, &Replayed) -> Reached = backup::restore::reached; } }
    { fn f() { let _: fn(&backup::Location, &PrivateKeys, &directory::ServerOptions, Option<Until>, bool, bool) -> anyhow::Result<Restored> = backup::restore::run; } }
    { fn f() { let _: fn(&std::sync::Arc<dyn Disk>, &std::path::Path, &Replayed, &Destination, &mut dyn FnMut(node::disaster_recovery::Progress)) -> Result<ClusterOrigin, BackupError> = backup::restore::write; } }
    { fn f(it: backup::restore_keys::Change) { backup::restore_keys::Change { db: any::<u8>(), name: any::<bytes::Bytes>(), kind: any::<&'static str>(), deadline_ms: any::<u64>(), fate: any::<Fate>() }; } }
    { fn f<'it>(it: &'it backup::restore_keys::Change) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f() { let _: fn(&Counts, Fate) -> u64 = Counts::of; } }
    { fn f<'it>(it: &'it Counts) -> &'it (impl ?Sized + Clone + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Fate) { Fate::Restored; Fate::Replaced; Fate::Kept; Fate::FoundOnRetry; Fate::Expired; Fate::Failed; match it { Fate::Restored { .. } | Fate::Replaced { .. } | Fate::Kept { .. } | Fate::FoundOnRetry { .. } | Fate::Expired { .. } | Fate::Failed { .. } => {} } } }
    { fn f<'it>(it: &'it Fate) -> &'it (impl ?Sized + Clone + Copy + Eq + Ord + PartialEq + PartialOrd + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&mut Backup, Replay, &std::path::Path, backup::restore_keys::Options) -> anyhow::Result<KeyRestore> = KeyRestore::replay; } }
    { fn f() { let _: fn(&KeyRestore) -> Moment = KeyRestore::moment; } }
    { fn f() { let _: fn(&KeyRestore, &mut Master, &mut dyn FnMut(&[backup::restore_keys::Change]) -> anyhow::Result<()>) -> anyhow::Result<Survey> = KeyRestore::survey; } }
    { fn f() { let _: fn(&KeyRestore, &mut Master, &Survey) -> anyhow::Result<Counts> = KeyRestore::copy; } }
    { fn f<'it>(it: &'it KeyRestore) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f(it: backup::restore_keys::Options) { backup::restore_keys::Options { selection: any::<backup::restore_keys::Selection>(), replaces: any::<bool>(), renews_ttls: any::<bool>() }; } }
    { fn f<'it>(it: &'it backup::restore_keys::Options) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: backup::restore_keys::Pattern) { backup::restore_keys::Pattern(any::<bytes::Bytes>()); } }
    { fn f() { let _: fn(&[u8]) -> backup::restore_keys::Pattern = backup::restore_keys::Pattern::parse; } }
    { fn f<'it>(it: &'it backup::restore_keys::Pattern) -> &'it (impl ?Sized + Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + Unpin + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f(it: backup::restore_keys::Selection) { backup::restore_keys::Selection { databases: any::<Vec<u8>>(), patterns: any::<Vec<backup::restore_keys::Pattern>>() }; } }
    { fn f<'it>(it: &'it backup::restore_keys::Selection) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Survey) { let _: std::collections::BTreeMap<u8, Counts> = it.databases; let _: Vec<String> = it.warnings; } }
    { fn f() { let _: fn(&Survey) -> u64 = Survey::changes; } }
    { fn f<'it>(it: &'it Survey) -> &'it (impl ?Sized + Default + Send + Sync + Unpin) { it } }
    { fn f<'a>(a0: &'a backup::Filter) -> Undo<'a> { Undo::<'a>::new(a0) } }
    { fn f<'a>(a0: &mut Undo<'a>, a1: &LoggedWrite) { Undo::<'a>::add(a0, a1) } }
    { fn f<'a>(a0: &Undo<'a>) -> bool { Undo::<'a>::selects_other_keys(a0) } }
    { fn f<'a>(a0: Undo<'a>) -> Vec<backup::restore_keys::Selection> { Undo::<'a>::selections(a0) } }
    { fn f<'it, 'a>(it: &'it Undo<'a>) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f(it: backup::restore_keys::undo::Action) { backup::restore_keys::undo::Action::Create; backup::restore_keys::undo::Action::Replace; backup::restore_keys::undo::Action::Delete; backup::restore_keys::undo::Action::Leave; backup::restore_keys::undo::Action::Expired; match it { backup::restore_keys::undo::Action::Create { .. } | backup::restore_keys::undo::Action::Replace { .. } | backup::restore_keys::undo::Action::Delete { .. } | backup::restore_keys::undo::Action::Leave { .. } | backup::restore_keys::undo::Action::Expired { .. } => {} } } }
    { fn f<'it>(it: &'it backup::restore_keys::undo::Action) -> &'it (impl ?Sized + Clone + Copy + Eq + Ord + PartialEq + PartialOrd + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: backup::restore_keys::undo::Finding) { backup::restore_keys::undo::Finding { db: any::<u8>(), name: any::<bytes::Bytes>(), action: any::<backup::restore_keys::undo::Action>(), old_value: any::<Option<(&'static str, u64)>>() }; } }
    { fn f<'it>(it: &'it backup::restore_keys::undo::Finding) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f<'it>(it: &'it IndexRange) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug + std::fmt::Display + std::str::FromStr<Err = &'static str>) { it } }
    { fn f(it: backup::restore_keys::undo::Plan) { let _: std::collections::BTreeMap<u8, std::collections::BTreeMap<backup::restore_keys::undo::Action, u64>> = it.databases; let _: Vec<String> = it.warnings; } }
    { fn f() { let _: fn(&backup::restore_keys::undo::Plan) -> u64 = backup::restore_keys::undo::Plan::changes; } }
    { fn f<'it>(it: &'it backup::restore_keys::undo::Plan) -> &'it (impl ?Sized + Default + Send + Sync + Unpin) { it } }
    { fn f() { let _: fn(&WriteUndo, &mut Master, &backup::restore_keys::undo::Plan) -> anyhow::Result<Counts> = WriteUndo::apply; } }
    { fn f() { let _: fn(&mut Backup, &mut Master, &Writes, Replay, &std::path::Path, backup::restore_keys::Options) -> anyhow::Result<WriteUndo> = WriteUndo::trace; } }
    { fn f() { let _: fn(&WriteUndo) -> (u64, u64) = WriteUndo::size; } }
    { fn f() { let _: fn(&WriteUndo, &mut Master, &mut dyn FnMut(&[backup::restore_keys::undo::Finding]) -> anyhow::Result<()>) -> anyhow::Result<backup::restore_keys::undo::Plan> = WriteUndo::survey; } }
    { fn f<'it>(it: &'it WriteUndo) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f() { let _: fn(Vec<IndexRange>, backup::Filter) -> Writes = Writes::new; } }
    { fn f() { let _: fn(&mut Writes, Moment, &[LoggedWrite]) = Writes::add; } }
    { fn f() { let _: for<'it> fn(&'it Writes) -> &'it [IndexRange] = Writes::ranges; } }
    { fn f<'it>(it: &'it Writes) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(std::sync::Arc<dyn Disk>, &std::path::Path) -> std::sync::Arc<dyn Storage> = Directory::at; } }
    { fn f<'it>(it: &'it Directory) -> &'it (impl ?Sized + Send + Storage + Sync + Unpin) { it } }
    { fn f(it: Medium) { Medium::Files; Medium::Objects { writer: any::<String>() }; match it { Medium::Files { .. } | Medium::Objects { .. } => {} } } }
    { fn f<'it>(it: &'it Medium) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { struct It<Marker>(Marker); impl<Marker> NewFile for It<Marker> where Self: Send {
        fn append(self: &mut Self, _: &[u8]) -> std::io::Result<()> { any() }
        fn save(self: &mut Self) -> std::io::Result<()> { any() }
    } }
    { fn f(it: &dyn NewFile) {  } }
    { fn f(it: Revision) { Revision(any::<String>()); } }
    { fn f<'it>(it: &'it Revision) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { struct It<Marker>(Marker); impl<Marker> Storage for It<Marker> where Self: Send + Sync {
        fn location(self: &Self) -> &std::path::Path { any() }
        fn medium(self: &Self) -> &Medium { any() }
        fn list(self: &Self) -> std::io::Result<Vec<(String, Option<u64>)>> { any() }
        fn open(self: &Self, _: &str) -> std::io::Result<StoredFile> { any() }
        fn create(self: &Self, _: &str, _: u64) -> std::io::Result<Box<dyn NewFile>> { any() }
        fn remove(self: &Self, _: &str) -> std::io::Result<()> { any() }
        fn read_manifest(self: &Self) -> std::io::Result<Option<(Vec<u8>, Revision)>> { any() }
        fn replace_manifest(self: &Self, _: &str, _: Option<&Revision>) -> std::io::Result<Revision> { any() }
    } }
    { struct It<Marker>(Marker); impl<Marker> Storage for It<Marker> where Self: Send + Sync {
        fn location(self: &Self) -> &std::path::Path { any() }
        fn medium(self: &Self) -> &Medium { any() }
        fn list(self: &Self) -> std::io::Result<Vec<(String, Option<u64>)>> { any() }
        fn open(self: &Self, _: &str) -> std::io::Result<StoredFile> { any() }
        fn create(self: &Self, _: &str, _: u64) -> std::io::Result<Box<dyn NewFile>> { any() }
        fn remove(self: &Self, _: &str) -> std::io::Result<()> { any() }
        fn read_manifest(self: &Self) -> std::io::Result<Option<(Vec<u8>, Revision)>> { any() }
        fn replace_manifest(self: &Self, _: &str, _: Option<&Revision>) -> std::io::Result<Revision> { any() }
        fn sync(self: &Self, _: &str) -> std::io::Result<()> { any() }
        fn sync_again(self: &Self, _: &str) -> std::io::Result<()> { any() }
        fn prepare(self: &Self, _: bool) -> std::io::Result<()> { any() }
    } }
    { fn f(it: &dyn Storage) {  } }
    { fn f(it: StoredFile) { StoredFile(any::<std::sync::Arc<dyn ReadAt + Send + Sync>>()); } }
    { fn f<'it>(it: &'it StoredFile) -> &'it (impl ?Sized + Clone + ReadAt + Send + Sync + Unpin) { it } }
    { fn f(it: WriteLock) { WriteLock::File(any::<std::path::PathBuf>(), any::<std::fs::File>()); WriteLock::Object(any::<_>()); match it { WriteLock::File { .. } | WriteLock::Object { .. } => {} } } }
    { fn f() { let _: fn(&mut WriteLock) -> Result<(), BackupError> = WriteLock::renew; } }
    { fn f<'it>(it: &'it WriteLock) -> &'it (impl ?Sized + Send + Unpin) { it } }
    { fn f() { let _: fn(&std::sync::Arc<dyn Storage>, &PrivateKeys) -> anyhow::Result<Backup> = backup::verify; } }
    { fn f(it: Doubt) { Doubt::MasterUnreachable; Doubt::NotCaughtUp; match it { Doubt::MasterUnreachable { .. } | Doubt::NotCaughtUp { .. } => {} } } }
    { fn f<'it>(it: &'it Doubt) -> &'it (impl ?Sized + Clone + Copy + Send + Sync + Unpin + std::fmt::Display) { it } }
    { fn f(it: backup::write::Options) { backup::write::Options { follows: any::<bool>(), keep: any::<Option<std::time::Duration>>(), snapshot_every: any::<std::time::Duration>(), commit_every: any::<std::time::Duration>(), on_started: any::<fn()>() }; } }
    { fn f<'it>(it: &'it backup::write::Options) -> &'it (impl ?Sized + Clone + Copy + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: std::time::Duration = backup::write::STALL_AFTER; } }
    { fn f() { let _: fn(std::time::Duration) -> std::sync::Arc<Watchdog> = Watchdog::new; } }
    { fn f() { let _: fn(std::sync::Arc<Watchdog>, &str) -> anyhow::Result<()> = Watchdog::serve; } }
    { fn f<'it>(it: &'it Watchdog) -> &'it (impl ?Sized + Probes + Send + Sync + Unpin) { it } }
    { fn f(it: Written) { Written { backup: any::<Backup>(), fetched_bytes: any::<u64>(), doubt: any::<Option<Doubt>>() }; } }
    { fn f<'it>(it: &'it Written) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f() { let _: fn(Connector, Vec<String>, &backup::Location, Recipients, backup::write::Options) -> anyhow::Result<Written> = backup::write::run; } }
    { fn f() { let _: fn(Connector, Vec<String>, &backup::Location, Recipients, backup::write::Options, std::sync::Arc<Watchdog>) -> anyhow::Result<Written> = backup::write::run_watched; } }
    { fn f(it: bench::Kind) { bench::Kind::Set; bench::Kind::Get; bench::Kind::Incr; bench::Kind::Mset10; match it { bench::Kind::Set { .. } | bench::Kind::Get { .. } | bench::Kind::Incr { .. } | bench::Kind::Mset10 { .. } => {} } } }
    { fn f(it: bench::Kind) { let _: [bench::Kind; 4] = bench::Kind::ALL; } }
    { fn f() { let _: fn(bench::Kind) -> &'static str = bench::Kind::name; } }
    { fn f() { let _: fn(bench::Kind) -> usize = bench::Kind::position; } }
    { fn f() { let _: fn(bench::Kind) -> bool = bench::Kind::writes; } }
    { fn f<'it>(it: &'it bench::Kind) -> &'it (impl ?Sized + Clone + Copy + Eq + Ord + PartialEq + PartialOrd + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&Mix, &mut fastrand::Rng) -> bench::Kind = Mix::choose; } }
    { fn f() { let _: fn(&Mix) -> bool = Mix::writes; } }
    { fn f() { let _: fn(&Mix) -> bool = Mix::reads; } }
    { fn f<'it>(it: &'it Mix) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug + std::str::FromStr<Err = String>) { it } }
    { fn f(it: bench::Outcome) { bench::Outcome { elapsed: any::<std::time::Duration>(), totals: any::<Totals>(), write_gap_max: any::<Option<std::time::Duration>>(), errors: any::<std::collections::BTreeMap<String, u64>>() }; } }
    { fn f<'it>(it: &'it bench::Outcome) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f() { let _: fn(&mut Totals, &Totals) = Totals::add; } }
    { fn f() { let _: fn(&Totals) -> u64 = Totals::count; } }
    { fn f() { let _: for<'it> fn(&'it Totals, bench::Kind) -> &'it hdrhistogram::Histogram<u64> = Totals::of; } }
    { fn f() { let _: fn(&Totals) -> hdrhistogram::Histogram<u64> = Totals::all; } }
    { fn f<'it>(it: &'it Totals) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f(it: Workload) { Workload { clients: any::<u32>(), pipeline: any::<u32>(), rate: any::<Option<u32>>(), value_size: any::<usize>(), keys: any::<u64>(), mix: any::<Mix>(), seconds: any::<u64>(), warmup: any::<u64>(), no_fill: any::<bool>(), seed: any::<u64>(), threads: any::<u16>() }; } }
    { fn f<'it>(it: &'it Workload) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(Connector, &ServerUrl, &Workload) -> anyhow::Result<bench::Outcome> = bench::run; } }
    { fn f(it: check::Finding) { check::Finding::Ok(any::<String>()); check::Finding::Warning(any::<String>()); check::Finding::Error(any::<String>()); match it { check::Finding::Ok { .. } | check::Finding::Warning { .. } | check::Finding::Error { .. } => {} } } }
    { fn f<'it>(it: &'it check::Finding) -> &'it (impl ?Sized + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: check::Report) { check::Report { findings: any::<Vec<(String, check::Finding)>>(), has_local_nodes: any::<bool>() }; } }
    { fn f<'it>(it: &'it check::Report) -> &'it (impl ?Sized + Default + Send + Sync + Unpin) { it } }
    { fn f(a0: &std::path::Path, a1: Option<&String>, a2: impl Fn(&mut directory::ServerOptions)) -> anyhow::Result<check::Report> { check::run(a0, a1, a2) } }
    { fn f(it: ServeArgs) { ServeArgs { config: any::<Option<std::path::PathBuf>>(), node: any::<Option<String>>(), join: any::<Option<String>>(), rejoin: any::<bool>(), tls_dir: any::<Option<std::path::PathBuf>>(), bind: any::<std::net::IpAddr>(), port: any::<u16>(), advertise: any::<Option<String>>(), dir: any::<std::path::PathBuf>(), memory: any::<Option<u64>>(), engine: any::<Option<EngineKind>>(), listen: any::<_>(), no_redis_cluster: any::<bool>(), skip_failed_commands: any::<bool>(), exit_with_parent: any::<Option<i32>>(), client: any::<_>() }; } }
    { fn f<'it>(it: &'it ServeArgs) -> &'it (impl ?Sized + Send + Sync + Unpin + clap::Args + clap::FromArgMatches + std::fmt::Debug) { it } }
    { fn f() { let _: fn() -> std::process::ExitCode = cli::main; } }
    { fn f() { let _: fn(&mut client::Client, std::time::Duration) = client::Client::set_timeout; } }
    { fn f<A: AsRef<[u8]>>(a0: &mut client::Client, a1: &[A]) -> Result<Reply, ClientError> { client::Client::call::<A>(a0, a1) } }
    { fn f() { let _: fn(&mut client::Client, &[u8]) -> Result<(), ClientError> = client::Client::send_encoded; } }
    { fn f() { let _: fn(&mut client::Client) -> Result<Reply, ClientError> = client::Client::receive; } }
    { fn f() { let _: fn(client::Client) -> BlockingStream = client::Client::into_stream; } }
    { fn f<'it>(it: &'it client::Client) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f(it: ClientError) { ClientError::Unreachable(any::<std::io::Error>()); ClientError::Closed; ClientError::Silent(any::<std::time::Duration>()); ClientError::Loading(any::<String>()); ClientError::Refused(any::<String>()); ClientError::TooLarge(any::<&'static str>()); ClientError::Other(any::<String>()); match it { ClientError::Unreachable { .. } | ClientError::Closed { .. } | ClientError::Silent { .. } | ClientError::Loading { .. } | ClientError::Refused { .. } | ClientError::TooLarge { .. } | ClientError::Other { .. } => {} } } }
    { fn f() { let _: fn(&str) -> ClientError = ClientError::from_reply; } }
    { fn f<'it>(it: &'it ClientError) -> &'it (impl ?Sized + Send + Sync + Unpin + std::error::Error + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f(it: ClientOptions) { ClientOptions { user: any::<Option<String>>(), password: any::<Option<Password>>(), password_file: any::<Option<std::path::PathBuf>>(), uses_tls: any::<bool>(), tls: any::<ClientTlsOptions>() }; } }
    { fn f() { let _: fn(&ClientOptions, &ServerUrl) -> anyhow::Result<Connector> = ClientOptions::for_url; } }
    { fn f() { let _: fn(&ClientOptions, &ServerUrl, &str) -> anyhow::Result<Connector> = ClientOptions::for_url_with_variable; } }
    { fn f() { let _: fn(&ClientOptions, &Config) -> anyhow::Result<Connector> = ClientOptions::for_config; } }
    { fn f() { let _: fn(&ClientOptions) -> bool = ClientOptions::asks_for_tls; } }
    { fn f<'it>(it: &'it ClientOptions) -> &'it (impl ?Sized + Clone + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Cluster) { Cluster { connector: any::<Connector>(), servers: any::<Vec<ServerUrl>>(), config: any::<Option<Config>>(), origin: any::<client::Origin>() }; } }
    { fn f() { let _: fn(&[String], Option<&std::path::Path>, &ClientOptions) -> anyhow::Result<Cluster> = Cluster::find; } }
    { fn f(a0: &[impl AsRef<str>], a1: &ClientOptions, a2: client::Origin) -> anyhow::Result<Cluster> { Cluster::of_servers(a0, a1, a2) } }
    { fn f() { let _: fn(&Cluster) -> Vec<String> = Cluster::addresses; } }
    { fn f() { let _: fn(&Cluster) = Cluster::announce; } }
    { fn f() { let _: fn(&Cluster, std::time::Duration) -> anyhow::Result<Contact> = Cluster::contact; } }
    { fn f() { let _: fn(&Cluster, std::time::Duration) -> anyhow::Result<Contact> = Cluster::contact_to_change; } }
    { fn f<'it>(it: &'it Cluster) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(Connector, u32) -> Connector = Connector::in_database; } }
    { fn f() { let _: for<'it> fn(&'it Connector) -> Option<&'it ClientTls> = Connector::tls; } }
    { fn f() { let _: fn(&Connector) -> Option<bytes::Bytes> = Connector::login_request; } }
    { fn f() { let _: fn(&Connector, &str, std::time::Duration) -> Result<client::Client, ClientError> = Connector::open; } }
    { fn f() { let _: fn(&Connector, &mut client::Client) -> Result<(), ClientError> = Connector::log_in; } }
    { async fn f(a0: &Connector, a1: &str, a2: std::time::Duration, a3: std::time::Duration) -> Result<net::Stream, ClientError> { Connector::connect_async(a0, a1, a2, a3).await } }
    { fn f() { let _: fn(&Connector, &str) -> ClientError = Connector::explain; } }
    { fn f<'it>(it: &'it Connector) -> &'it (impl ?Sized + Clone + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Contact) { Contact { address: any::<String>(), status: any::<status::NodeInfo>() }; } }
    { fn f<'it>(it: &'it Contact) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: &str = client::DEV_ID; } }
    { fn f() { let _: fn(&Cluster) -> anyhow::Result<Master> = Master::connect; } }
    { fn f() { let _: fn(&Cluster) -> anyhow::Result<Master> = Master::connect_to_change; } }
    { fn f() { let _: for<'it> fn(&'it Master) -> &'it status::NodeInfo = Master::first_status; } }
    { fn f() { let _: fn(Master, std::time::Duration) -> Master = Master::with_patience; } }
    { fn f(a0: &mut Master, a1: impl std::iter::Iterator<Item = String>) { Master::add_addresses(a0, a1) } }
    { fn f() { let _: fn(&Master, &str, &[&str]) -> Option<Reply> = Master::ask; } }
    { fn f() { let _: fn(&mut Master, String) = Master::redirect; } }
    { fn f<A: AsRef<[u8]>>(a0: &mut Master, a1: &[A]) -> anyhow::Result<Reply> { Master::call::<A>(a0, a1) } }
    { fn f() { let _: fn(&mut Master, u32, &[&[u8]]) -> anyhow::Result<Reply> = Master::call_in; } }
    { fn f() { let _: fn(&mut Master, u32, &[Vec<bytes::Bytes>]) -> anyhow::Result<Vec<Option<Reply>>> = Master::attempt_all; } }
    { fn f<A: AsRef<[u8]>>(a0: &mut Master, a1: &[A]) -> anyhow::Result<Reply> { Master::repeat::<A>(a0, a1) } }
    { fn f(a0: &mut Master, a1: impl FnOnce(&mut client::Client) -> Result<Reply, ClientError>) -> anyhow::Result<Option<Reply>> { Master::attempt(a0, a1) } }
    { fn f() { let _: fn(&mut Master) = Master::note_progress; } }
    { fn f() { let _: fn(&mut Master) = Master::disconnect; } }
    { fn f() { let _: fn(&Master, &str) -> anyhow::Error = Master::explain; } }
    { fn f<'it>(it: &'it Master) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f() { let _: fn(Connector, Vec<String>) -> client::Nodes = client::Nodes::new; } }
    { fn f() { let _: for<'it> fn(&'it client::Nodes) -> &'it str = client::Nodes::address; } }
    { fn f() { let _: for<'it> fn(&'it client::Nodes) -> &'it [String] = client::Nodes::other_addresses; } }
    { fn f() { let _: for<'it> fn(&'it client::Nodes) -> &'it Connector = client::Nodes::connector; } }
    { fn f(a0: &mut client::Nodes, a1: impl std::iter::IntoIterator<Item = String>, a2: usize) { client::Nodes::learn(a0, a1, a2) } }
    { fn f(a0: &mut client::Nodes, a1: std::time::Duration, a2: impl FnOnce(&mut client::Client) -> Result<Reply, ClientError>) -> Result<Reply, ClientError> { client::Nodes::exchange(a0, a1, a2) } }
    { fn f() { let _: fn(&client::Nodes, &str) -> Result<client::Client, ClientError> = client::Nodes::connect; } }
    { fn f() { let _: fn(&client::Nodes, &str) -> ClientError = client::Nodes::explain; } }
    { fn f() { let _: fn(&client::Nodes) -> bool = client::Nodes::is_connected; } }
    { fn f() { let _: fn(&mut client::Nodes) = client::Nodes::disconnect; } }
    { fn f() { let _: fn(&mut client::Nodes) = client::Nodes::switch; } }
    { fn f() { let _: fn(&mut client::Nodes, String) = client::Nodes::switch_to; } }
    { fn f() { let _: fn(&mut client::Nodes, String) -> bool = client::Nodes::leave; } }
    { fn f() { let _: for<'it> fn(&'it client::Nodes) -> &'it std::collections::BTreeMap<String, String> = client::Nodes::failures; } }
    { fn f() { let _: fn(&client::Nodes) -> bool = client::Nodes::have_all_failed; } }
    { fn f() { let _: fn(&mut client::Nodes) = client::Nodes::clear_failures; } }
    { fn f<'it>(it: &'it client::Nodes) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f(it: client::Origin) { client::Origin::Option(any::<&'static str>()); client::Origin::Variable(any::<&'static str>()); client::Origin::Default; match it { client::Origin::Option { .. } | client::Origin::Variable { .. } | client::Origin::Default { .. } => {} } } }
    { fn f<'it>(it: &'it client::Origin) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: &str = client::PASSWORD_VARIABLE; } }
    { fn f(a0: impl Into<Vec<u8>>) -> Password { Password::new(a0) } }
    { fn f<'it>(it: &'it Password) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug + std::str::FromStr<Err = std::convert::Infallible>) { it } }
    { fn f(it: client::Report) { client::Report { status: any::<status::NodeInfo>(), fields: any::<RawFields>() }; } }
    { fn f() { let _: fn(&Connector, &str, std::time::Duration) -> Result<client::Report, ClientError> = client::Report::fetch; } }
    { fn f() { let _: fn(&str) -> client::Report = client::Report::parse; } }
    { fn f<'it>(it: &'it client::Report) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: ServerUrl) { ServerUrl { address: any::<String>(), tls: any::<bool>(), user: any::<Option<String>>(), password: any::<Option<Password>>(), database: any::<u32>() }; } }
    { fn f() { let _: fn(&str) -> anyhow::Result<ServerUrl> = ServerUrl::parse; } }
    { fn f<'it>(it: &'it ServerUrl) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&Cluster, export::Options, &mut Output) -> anyhow::Result<export::Summary> = client::export::export; } }
    { fn f() { let _: fn(&str, &[&str]) -> bool = client::has_code; } }
    { fn f(a0: &str, a1: impl std::iter::Iterator<Item = String>) -> String { client::mask_credentials(a0, a1) } }
    { fn f() { let _: std::time::Duration = client::query::REPLY_TIMEOUT; } }
    { fn f() { let _: fn(&Config) -> Vec<MemberInfo> = client::query::config_members; } }
    { fn f() { let _: fn(&Connector, &[MemberInfo], std::time::Duration) -> Vec<Result<client::Report, ClientError>> = client::query::fetch_all; } }
    { fn f(it: ApplyError) { ApplyError::Store(any::<StoreError>()); ApplyError::Batch(any::<BatchError>()); ApplyError::UnknownCommand(any::<String>()); ApplyError::FailedAfterChange(any::<&'static str>()); ApplyError::Panicked(any::<u64>()); match it { ApplyError::Store { .. } | ApplyError::Batch { .. } | ApplyError::UnknownCommand { .. } | ApplyError::FailedAfterChange { .. } | ApplyError::Panicked { .. } => {} } } }
    { fn f<'it>(it: &'it ApplyError) -> &'it (impl ?Sized + From<BatchError> + From<StoreError> + Send + Sync + Unpin + std::error::Error + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f(it: Effects) { Effects { outcomes: any::<Vec<ItemOutcome>>(), range_deletion_ended: any::<bool>(), snapshot_requested: any::<bool>(), stamp_ms: any::<u64>(), earliest_deadline_ms: any::<Option<u64>>(), jobs: any::<Option<JobStatus>>(), expired_keys: any::<usize>(), expired_fields: any::<usize>(), has_maxmemory: any::<bool>(), evicted_keys: any::<usize>(), lacked_victims: any::<bool>(), sizes: any::<Vec<KeySize>>(), moves: any::<Vec<KeyMove>>(), undeclared_keys: any::<Vec<(Option<u8>, bytes::Bytes)>>(), hashed_keys: any::<HashedKeys>(), changes: any::<u64>(), ahead_ms: any::<i64>(), sets_cluster_record: any::<bool>(), changes_skips: any::<bool>(), filled: any::<Vec<ReadyKey>>(), swapped: any::<bool>(), published: any::<Vec<Published>>(), repeated_scripts: any::<Vec<bytes::Bytes>>(), events: any::<EventClasses>(), changed: any::<Changed>(), users: any::<Option<std::sync::Arc<UserTable>>>() }; } }
    { fn f<'it>(it: &'it Effects) -> &'it (impl ?Sized + Default + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: command::Kind) { command::Kind::Read(any::<Sealed<Read>>()); command::Kind::Write { check: any::<Check>(), apply: any::<Sealed<Apply>>() }; command::Kind::Connection(any::<command::connection::Connection>()); match it { command::Kind::Read { .. } | command::Kind::Write { .. } | command::Kind::Connection { .. } => {} } } }
    { fn f<'it>(it: &'it command::Kind) -> &'it (impl ?Sized + Clone + Copy + Send + Sync + Unpin) { it } }
    { fn f(it: Replies) { Replies::Wanted; Replies::Unwanted; match it { Replies::Wanted { .. } | Replies::Unwanted { .. } => {} } } }
    { fn f<'it>(it: &'it Replies) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Spec) { Spec { name: any::<&'static str>(), arity: any::<i32>(), kind: any::<command::Kind>(), cost: any::<Cost>(), keys: any::<&'static [KeySpec]>(), flags: any::<&'static [Flag]>(), group: any::<command::spec::Group>(), since: any::<&'static str>(), syntax: any::<&'static str>(), summary: any::<&'static str>(), complexity: any::<&'static str>(), more: any::<More>() }; } }
    { fn f() { let _: fn(&Spec, Category) -> bool = Spec::is_in; } }
    { const fn f(a0: &'static str, a1: i32, a2: command::connection::Connection, a3: &'static [Flag], a4: (command::spec::Group, &'static str), a5: &'static str, a6: &'static str) -> Spec { Spec::of_session(a0, a1, a2, a3, a4, a5, a6) } }
    { const fn f(a0: Spec, a1: &'static [Flag]) -> Spec { Spec::flags(a0, a1) } }
    { const fn f(a0: Spec, a1: &'static str) -> Spec { Spec::complexity(a0, a1) } }
    { const fn f(a0: Spec, a1: &'static [Spec]) -> Spec { Spec::with_subcommands(a0, a1) } }
    { const fn f(a0: Spec, a1: &'static [Category]) -> Spec { Spec::in_categories(a0, a1) } }
    { const fn f(a0: Spec, a1: &'static [Tip]) -> Spec { Spec::tips(a0, a1) } }
    { const fn f(a0: Spec, a1: SubjectsOf) -> Spec { Spec::audited(a0, a1) } }
    { fn f() { let _: fn(&Spec) -> bool = Spec::is_write; } }
    { fn f() { let _: fn(&Spec) -> bool = Spec::publishes; } }
    { fn f() { let _: fn(&Spec) -> bool = Spec::changes_subscriptions; } }
    { fn f() { let _: fn(&Spec, Flag) -> bool = Spec::has; } }
    { fn f() { let _: fn(&Spec, Behaviour) -> bool = Spec::does; } }
    { fn f() { let _: fn(&Spec) -> bool = Spec::runs_lua; } }
    { fn f() { let _: fn(&Spec) -> bool = Spec::uses_keys; } }
    { fn f() { let _: fn(&Spec) -> bool = Spec::is_assertion; } }
    { fn f<'a>(a0: &Spec, a1: &'a [bytes::Bytes]) -> Option<Waits<'a>> { Spec::waits(a0, a1) } }
    { fn f() { let _: fn(&Spec, &[bytes::Bytes]) -> u16 = Spec::min_version; } }
    { fn f() { let _: fn(&Spec, &[bytes::Bytes]) -> Result<(), Reply> = Spec::check_assertion; } }
    { fn f() { let _: fn(&Spec, &[bytes::Bytes]) -> bool = Spec::is_bounded; } }
    { fn f() { let _: fn(&Spec, &[bytes::Bytes]) -> u8 = Spec::level; } }
    { fn f() { let _: fn(&Spec, &[bytes::Bytes]) -> Result<(), Reply> = Spec::check_arity; } }
    { fn f() { let _: fn(&Spec, &[u8]) -> Option<&'static Spec> = Spec::subcommand; } }
    { fn f<'a>(a0: &'a Spec, a1: &[bytes::Bytes]) -> &'a Spec { Spec::of_call(a0, a1) } }
    { fn f() { let _: fn(&Spec) -> &'static str = Spec::short_name; } }
    { fn f<'a>(a0: &Spec, a1: &'a [bytes::Bytes]) -> impl std::iter::Iterator<Item = &'a bytes::Bytes> + use<'a> { Spec::keys_of(a0, a1) } }
    { fn f<'it>(it: &'it Spec) -> &'it (impl ?Sized + Clone + Copy + Send + Sync + Unpin) { it } }
    { fn f<'it>(it: &'it command::acl::Budget) -> &'it (impl ?Sized + Default + Send + Sync + Unpin) { it } }
    { fn f() { let _: &[u8] = command::acl::DEFAULT_USER; } }
    { fn f(it: Denial) { let _: DenialReason = it.reason; let _: bytes::Bytes = it.object; let _: bytes::Bytes = it.user; } }
    { fn f() { let _: fn(&Denial) -> bool = Denial::is_over_budget; } }
    { fn f() { let _: fn(&Denial) -> Reply = Denial::reply; } }
    { fn f() { let _: fn(&Denial) -> Reply = Denial::script_reply; } }
    { fn f() { let _: fn(&Denial) -> Reply = Denial::exec_reply; } }
    { fn f() { let _: fn(&Denial) -> Reply = Denial::dry_run_reply; } }
    { fn f<'it>(it: &'it Denial) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: DenialReason) { DenialReason::Command; DenialReason::Key; DenialReason::Channel; match it { DenialReason::Command { .. } | DenialReason::Key { .. } | DenialReason::Channel { .. } => {} } } }
    { fn f() { let _: fn(DenialReason) -> &'static str = DenialReason::name; } }
    { fn f<'it>(it: &'it DenialReason) -> &'it (impl ?Sized + Clone + Copy + Eq + Ord + PartialEq + PartialOrd + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: FileError) { FileError { line: any::<usize>(), cause: any::<String>() }; } }
    { fn f<'it>(it: &'it FileError) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::error::Error + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f<'a>(it: Metered<'a>) { let _: Metered<'a> = Metered { user: any::<&'a User>(), steps: any::<&'a std::cell::Cell<u64>>() }; } }
    { fn f<'own>(a0: Metered<'own>, a1: &Resolved<'_>, a2: command::acl::Reading) -> Result<(), Denial> { Metered::<'own>::check(a0, a1, a2) } }
    { fn f<'own, 'a>(a0: Metered<'own>, a1: impl std::iter::IntoIterator<Item = Resolved<'a>>, a2: command::acl::Reading) -> Result<(), Denial> { Metered::<'own>::check_all(a0, a1, a2) } }
    { fn f<'own>(a0: Metered<'own>, a1: &[bytes::Bytes], a2: &[bytes::Bytes], a3: KeyFlags) -> Result<(), Denial> { Metered::<'own>::check_prefixes(a0, a1, a2, a3) } }
    { fn f<'it, 'a>(it: &'it Metered<'a>) -> &'it (impl ?Sized + Clone + Copy + Unpin) { it } }
    { fn f() { let _: fn(&[u8]) -> PasswordHash = PasswordHash::of; } }
    { fn f() { let _: fn(&[u8]) -> Option<PasswordHash> = PasswordHash::from_hex; } }
    { fn f<'it>(it: &'it PasswordHash) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f<'it, 'de>(it: &'it PasswordHash) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f(it: Permission) { Permission { read: any::<bool>(), write: any::<bool>() }; } }
    { fn f() { let _: fn(&[KeyFlag]) -> Permission = Permission::needed_for; } }
    { fn f<'it>(it: &'it Permission) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: command::acl::Reading) { command::acl::Reading::Version2; command::acl::Reading::Current; command::acl::Reading::Session; match it { command::acl::Reading::Version2 { .. } | command::acl::Reading::Current { .. } | command::acl::Reading::Session { .. } => {} } } }
    { fn f() { let _: fn(&keyspace::Rules) -> command::acl::Reading = command::acl::Reading::of; } }
    { fn f<'it>(it: &'it command::acl::Reading) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&User) -> Vec<u8> = User::to_stored; } }
    { fn f() { let _: fn(&[u8]) -> u16 = User::module_rules_version; } }
    { fn f() { let _: fn(&[u8], &[u8]) -> Option<User> = User::from_stored; } }
    { fn f() { let _: fn(&[u8]) -> User = User::new; } }
    { fn f() { let _: fn() -> User = User::open_default; } }
    { fn f() { let _: fn(&User, &[bytes::Bytes]) -> Result<User, Reply> = User::with_rules; } }
    { fn f() { let _: for<'it> fn(&'it User) -> &'it bytes::Bytes = User::name; } }
    { fn f() { let _: fn(&User) -> bool = User::is_enabled; } }
    { fn f() { let _: fn(&User) -> bool = User::is_nopass; } }
    { fn f() { let _: fn(&User) -> bool = User::has_passwords; } }
    { fn f() { let _: fn(&User) -> bool = User::is_unrestricted; } }
    { fn f() { let _: fn(&User, &PasswordHash) -> bool = User::accepts; } }
    { fn f() { let _: fn(&User, &Resolved<'_>) -> Result<(), Denial> = User::check; } }
    { fn f() { let _: fn(&User, &Resolved<'_>, &mut command::acl::Budget) -> Result<(), Denial> = User::check_within; } }
    { fn f() { let _: fn(&User, &[bytes::Bytes]) -> Reply = User::dry_run; } }
    { fn f() { let _: fn(&User, &[u8], bool) -> bool = User::may_use_channel; } }
    { fn f() { let _: fn(&User, &[u8]) -> bool = User::may_read_key; } }
    { fn f() { let _: fn(&User, &[u8], &[u8]) -> bool = User::may_copy_prefix; } }
    { fn f() { let _: fn(&User) -> bool = User::may_read_all_keys; } }
    { fn f() { let _: fn(&User) -> [u8; 32] = User::hash_of_rights; } }
    { fn f() { let _: fn(&User) -> bytes::Bytes = User::describe; } }
    { fn f() { let _: fn(&User) -> bytes::Bytes = User::list_line; } }
    { fn f() { let _: fn(&User) -> Reply = User::getuser_reply; } }
    { fn f<'it>(it: &'it User) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&[u8]) -> Result<(), Reply> = command::acl::check_name; } }
    { fn f() { let _: Counterparts = command::acl::counterparts::CREATE_FEED; } }
    { fn f() { let _: Counterparts = command::acl::counterparts::DELETE_RANGE; } }
    { fn f() { let _: Counterparts = command::acl::counterparts::IMPORT; } }
    { fn f() { let _: Counterparts = command::acl::counterparts::INSPECT_KEY; } }
    { fn f() { let _: Counterparts = command::acl::counterparts::LIST_KEYS; } }
    { fn f() { let _: fn(&[bytes::Bytes]) -> Vec<bytes::Bytes> = command::acl::hash_passwords; } }
    { fn f() { let _: usize = command::acl::limits::COMMAND_RULES_MAX; } }
    { fn f() { let _: usize = command::acl::limits::DENIED_BYTES_MAX; } }
    { fn f() { let _: u64 = command::acl::limits::MATCH_STEPS_MAX; } }
    { fn f() { let _: u64 = command::acl::limits::MATCH_STEPS_PER_WORK_STEP; } }
    { fn f() { let _: usize = command::acl::limits::NAME_BYTES_MAX; } }
    { fn f() { let _: usize = command::acl::limits::PASSWORDS_MAX; } }
    { fn f() { let _: usize = command::acl::limits::RULES_MAX; } }
    { fn f() { let _: usize = command::acl::limits::SELECTORS_MAX; } }
    { fn f() { let _: usize = command::acl::limits::USER_BYTES_MAX; } }
    { fn f() { let _: fn(&[bytes::Bytes], &keyspace::Rules) -> Option<Reply> = command::acl::module_rule_error; } }
    { fn f() { let _: fn(&[bytes::Bytes]) -> u16 = command::acl::module_rules_version; } }
    { fn f() { let _: fn(&[u8]) -> Result<Vec<User>, FileError> = command::acl::parse_file; } }
    { fn f(it: command::admission::Action) { command::admission::Action::Read(any::<Read>()); command::admission::Action::Write { check: any::<Check>(), apply: any::<Apply>() }; command::admission::Action::Connection(any::<command::connection::Connection>()); match it { command::admission::Action::Read { .. } | command::admission::Action::Write { .. } | command::admission::Action::Connection { .. } => {} } } }
    { fn f<'it>(it: &'it command::admission::Action) -> &'it (impl ?Sized + Clone + Copy + Send + Sync + Unpin) { it } }
    { fn f<'a>(a0: &Admitted<'a>) -> command::admission::Action { Admitted::<'a>::action(a0) } }
    { fn f<'a>(a0: &Admitted<'a>) -> Option<DryRun> { Admitted::<'a>::dry_run(a0) } }
    { fn f<'a>(a0: &Admitted<'a>) -> Option<ChannelMessage> { Admitted::<'a>::message(a0) } }
    { fn f<'a>(a0: &Admitted<'a>) -> impl std::iter::Iterator<Item = &'a bytes::Bytes> + use<'a> { Admitted::<'a>::keys(a0) } }
    { fn f<'a>(a0: &Admitted<'a>) -> Option<&'a [u8]> { Admitted::<'a>::first_key(a0) } }
    { fn f<'a>(a0: Admitted<'a>, a1: Admitted<'_>) -> Admitted<'a> { Admitted::<'a>::counted_as(a0, a1) } }
    { fn f<'own>(a0: &Admitted<'own>) -> Option<u8> { Admitted::<'own>::target_database(a0) } }
    { fn f<'it, 'a>(it: &'it Admitted<'a>) -> &'it (impl ?Sized + Clone + Copy + Send + Sync + Unpin + std::ops::Deref<Target = Resolved<'a>>) { it } }
    { fn f(it: ClientMode) { ClientMode { is_resp2_subscriber: any::<bool>(), is_monitor: any::<bool>(), in_transaction: any::<bool>() }; } }
    { fn f<'it>(it: &'it ClientMode) -> &'it (impl ?Sized + Clone + Copy + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { struct It<Marker>(Marker); impl<Marker> NodePolicy for It<Marker> {
        fn allows_debug(self: &Self) -> bool { any() }
        fn has_cluster_version(self: &Self, _: u16) -> bool { any() }
    } }
    { struct It<Marker>(Marker); impl<Marker> NodePolicy for It<Marker> {
        fn allows_debug(self: &Self) -> bool { any() }
        fn has_cluster_version(self: &Self, _: u16) -> bool { any() }
        fn version_for_writes(self: &Self) -> u16 { any() }
        fn is_upgrading_to(self: &Self, _: u16) -> bool { any() }
    } }
    { fn f(it: &dyn NodePolicy) {  } }
    { fn f<'a>(it: command::admission::Origin<'a>) { let _: command::admission::Origin<'a> = command::admission::Origin::Client(any::<ClientMode>(), any::<&'a dyn NodePolicy>(), any::<Option<&'a User>>()); let _: command::admission::Origin<'a> = command::admission::Origin::Script(any::<ScriptMode<'a>>()); let _: command::admission::Origin<'a> = command::admission::Origin::Log; let _: command::admission::Origin<'a> = command::admission::Origin::LogOf(any::<Metered<'a>>(), any::<command::acl::Reading>()); match it { command::admission::Origin::Client { .. } | command::admission::Origin::Script { .. } | command::admission::Origin::Log { .. } | command::admission::Origin::LogOf { .. } => {} } } }
    { fn f<'it, 'a>(it: &'it command::admission::Origin<'a>) -> &'it (impl ?Sized + Clone + Copy + Unpin) { it } }
    { fn f() { let _: fn(Admitted<'_>) -> OwnedCall = OwnedCall::new; } }
    { fn f() { let _: for<'it> fn(&'it OwnedCall) -> Admitted<'it> = OwnedCall::get; } }
    { fn f<'it>(it: &'it OwnedCall) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f(it: command::admission::Reason) { command::admission::Reason::Unknown; command::admission::Reason::Malformed; command::admission::Reason::Subscribed; command::admission::Reason::Forbidden; command::admission::Reason::NotLoggedIn; command::admission::Reason::Denied; command::admission::Reason::NeedsVersion(any::<u16>()); match it { command::admission::Reason::Unknown { .. } | command::admission::Reason::Malformed { .. } | command::admission::Reason::Subscribed { .. } | command::admission::Reason::Forbidden { .. } | command::admission::Reason::NotLoggedIn { .. } | command::admission::Reason::Denied { .. } | command::admission::Reason::NeedsVersion { .. } => {} } } }
    { fn f<'it>(it: &'it command::admission::Reason) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'a>(it: Rejection<'a>) { let _: Rejection<'a> = Rejection { call: any::<Option<Resolved<'a>>>(), reason: any::<command::admission::Reason>(), reply: any::<Reply>(), denial: any::<Option<Box<Denial>>>() }; } }
    { fn f<'it, 'a>(it: &'it Rejection<'a>) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f<'a>(a0: &Resolved<'a>) -> &'static Spec { Resolved::<'a>::spec(a0) } }
    { fn f<'a>(a0: &Resolved<'a>) -> &'a [bytes::Bytes] { Resolved::<'a>::args(a0) } }
    { fn f<'a>(a0: &Resolved<'a>) -> usize { Resolved::<'a>::table_index(a0) } }
    { fn f<'a>(a0: &Resolved<'a>) -> usize { Resolved::<'a>::stats_index(a0) } }
    { fn f<'it, 'a>(it: &'it Resolved<'a>) -> &'it (impl ?Sized + Clone + Copy + Send + Sync + Unpin) { it } }
    { fn f<'a>(it: ScriptMode<'a>) { let _: ScriptMode<'a> = ScriptMode { rules: any::<&'static keyspace::Rules>(), is_from_log: any::<bool>(), user: any::<Option<Metered<'a>>>() }; } }
    { fn f<'it, 'a>(it: &'it ScriptMode<'a>) -> &'it (impl ?Sized + Clone + Copy + Unpin) { it } }
    { fn f<'a>(a0: &'a [bytes::Bytes], a1: command::admission::Origin<'_>) -> Result<Admitted<'a>, Rejection<'a>> { command::admission::admit(a0, a1) } }
    { fn f<'a>(a0: &'a [bytes::Bytes], a1: &dyn NodePolicy) -> Result<Admitted<'a>, Rejection<'a>> { command::admission::admit_logged_form(a0, a1) } }
    { fn f<'a>(a0: Admitted<'a>, a1: command::admission::Origin<'_>) -> Result<Admitted<'a>, Rejection<'a>> { command::admission::admit_wrapped(a0, a1) } }
    { fn f() { let _: Reply = command::admission::out_of_memory::EXEC_OUT_OF_MEMORY; } }
    { fn f() { let _: Reply = command::admission::out_of_memory::OUT_OF_MEMORY; } }
    { fn f(it: WhenOutOfMemory) { WhenOutOfMemory::Runs; WhenOutOfMemory::IsRefused; WhenOutOfMemory::MayNotAddFirst; match it { WhenOutOfMemory::Runs { .. } | WhenOutOfMemory::IsRefused { .. } | WhenOutOfMemory::MayNotAddFirst { .. } => {} } } }
    { fn f<'it>(it: &'it WhenOutOfMemory) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&Spec, &keyspace::Rules) -> bool = command::admission::out_of_memory::needs_memory; } }
    { const fn f<F>(a0: F) -> Sealed<F> { Sealed::<F>::new(a0) } }
    { fn f<'it, F>(it: &'it Sealed<F>) -> &'it (impl ?Sized + Send) where F: Send { it } }
    { fn f<'it, F>(it: &'it Sealed<F>) -> &'it (impl ?Sized + Sync) where F: Sync { it } }
    { fn f<'it, F>(it: &'it Sealed<F>) -> &'it (impl ?Sized + Unpin) where F: Unpin { it } }
    { fn f<'it, F: Clone>(it: &'it Sealed<F>) -> &'it (impl ?Sized + Clone) { it } }
    { fn f<'it, F: Copy>(it: &'it Sealed<F>) -> &'it (impl ?Sized + Copy) { it } }
    { fn f() { let _: fn(&[bytes::Bytes]) -> Reply = command::admission::unknown_command; } }
    { fn f(it: command::apply::Details) { command::apply::Details { pending_counts: any::<Vec<PendingCount>>(), denials: any::<Vec<Denied>>(), audited: any::<Vec<ScriptCall>>(), rollback: any::<Option<Rollback>>() }; } }
    { fn f<'it>(it: &'it command::apply::Details) -> &'it (impl ?Sized + Clone + Default + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Ending) { Ending::Applied(any::<Reply>()); Ending::RolledBack(any::<Reply>()); Ending::NotRun(any::<NotRun>()); Ending::Interrupted(any::<Reply>()); match it { Ending::Applied { .. } | Ending::RolledBack { .. } | Ending::NotRun { .. } | Ending::Interrupted { .. } => {} } } }
    { fn f() { let _: for<'it> fn(&'it Ending) -> Option<Retry<'it>> = Ending::retry; } }
    { fn f() { let _: for<'it> fn(&'it Ending) -> Option<&'it Reply> = Ending::reply; } }
    { fn f() { let _: fn(Ending) -> Option<Reply> = Ending::into_reply; } }
    { fn f<'it>(it: &'it Ending) -> &'it (impl ?Sized + Clone + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'it>(it: &'it ItemOutcome) -> &'it (impl ?Sized + From<Ending>) { it } }
    { fn f(it: Execution) { Execution { ns: any::<u64>(), work: any::<u32>(), costliest_part: any::<u32>() }; } }
    { fn f<'it>(it: &'it Execution) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: ItemOutcome) { ItemOutcome { ending: any::<Ending>(), lookups: any::<(u64, u64)>(), execution: any::<Execution>(), details: any::<Option<Box<command::apply::Details>>>() }; } }
    { fn f() { let _: fn(&[ItemOutcome]) -> Vec<Reply> = ItemOutcome::replies; } }
    { fn f<'it>(it: &'it ItemOutcome) -> &'it (impl ?Sized + Clone + From<NotRun> + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Mode) { Mode { replies: any::<Replies>(), cluster_version: any::<u16>(), events: any::<EventClasses>(), notes_reads: any::<bool>(), undo_each_command: any::<bool>() }; } }
    { fn f() { let _: fn(&dyn Rows, Replies) -> Result<Mode, StoreError> = Mode::read; } }
    { fn f<'it>(it: &'it Mode) -> &'it (impl ?Sized + Clone + Copy + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: Reply = command::apply::NOT_IN_ROUND; } }
    { fn f(it: NotRun) { NotRun::EntryFull; NotRun::Returned; NotRun::LacksAnswers(any::<Vec<command::scripting::questions::Question>>()); NotRun::RoundClosed; NotRun::OverLimit(any::<Reply>()); match it { NotRun::EntryFull { .. } | NotRun::Returned { .. } | NotRun::LacksAnswers { .. } | NotRun::RoundClosed { .. } | NotRun::OverLimit { .. } => {} } } }
    { fn f<'it>(it: &'it NotRun) -> &'it (impl ?Sized + Clone + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'a>(it: command::apply::Observer<'a>) { let _: command::apply::Observer<'a> = command::apply::Observer { on_script: any::<&'a dyn Fn(Option<LuaCall>)>(), progress: any::<&'a command::apply::Progress>() }; } }
    { fn f<'it, 'a>(it: &'it command::apply::Observer<'a>) -> &'it (impl ?Sized + Clone + Copy + Unpin) { it } }
    { fn f(it: PendingCount) { PendingCount { part: any::<usize>(), deletion: any::<Version>() }; } }
    { fn f<'it>(it: &'it PendingCount) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: command::apply::Progress) { command::apply::Progress { running: any::<std::cell::Cell<Option<usize>>>(), skipped: any::<Vec<usize>>(), is_timed: any::<bool>() }; } }
    { fn f<'it>(it: &'it command::apply::Progress) -> &'it (impl ?Sized + Default + Send + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: usize = command::apply::REMOVED_PER_CLOCK_MAX; } }
    { fn f(it: RecordedItem) { RecordedItem { context: any::<bytes::Bytes>(), time_ms: any::<u64>(), reply: any::<Option<Reply>>() }; } }
    { fn f() { let _: fn(&Reply) -> Option<Vec<RecordedItem>> = RecordedItem::all_in; } }
    { fn f<'it>(it: &'it RecordedItem) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f<'a>(it: Retry<'a>) { let _: Retry<'a> = Retry::SameItem; let _: Retry<'a> = Retry::WithAnswers(any::<&'a [command::scripting::questions::Question]>()); let _: Retry<'a> = Retry::FromRequest; match it { Retry::SameItem { .. } | Retry::WithAnswers { .. } | Retry::FromRequest { .. } => {} } } }
    { fn f<'it, 'a>(it: &'it Retry<'a>) -> &'it (impl ?Sized + Clone + Copy + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: TentativeOutcome) { let _: usize = it.end; let _: Option<usize> = it.returned_from; let _: (u64, u64) = it.lookups; } }
    { fn f<'it>(it: &'it TentativeOutcome) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(u64, &bytes::Bytes, &mut dyn RowsMut, Mode) -> Result<Effects, ApplyError> = command::apply::apply_batch_as; } }
    { fn f() { let _: fn(u64, &bytes::Bytes, &mut dyn RowsMut, Mode, &std::sync::Arc<UserTable>, command::apply::Observer<'_>) -> Result<Effects, ApplyError> = command::apply::apply_batch_observed; } }
    { fn f() { let _: fn(&mut dyn RowsMut, u64) -> Result<(), StoreError> = command::apply::reset_users; } }
    { fn f<E: From<ApplyError>>(a0: &bytes::Bytes, a1: &Store, a2: &mut std::sync::Arc<UserTable>, a3: bool, a4: &mut dyn FnMut(WritePosition, &Difference<'_>) -> Result<(), E>) -> Result<(), E> { command::apply::trace_batch::<E>(a0, a1, a2, a3, a4) } }
    { fn f() { let _: fn(u64, &bytes::Bytes, &mut dyn RowsMut, Replies) -> Result<Effects, ApplyError> = command::apply_batch; } }
    { fn f() { let _: &[Spec] = command::arakoon::assertions::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::arakoon::feeds::COMMANDS; } }
    { fn f() { let _: fn(&Keyspace<'_>, &Spec, &[bytes::Bytes]) -> bool = command::arakoon::feeds::may_reach_stream; } }
    { fn f() { let _: fn(&mut Keyspace<'_>, &Spec, &[bytes::Bytes]) -> Result<(), StoreError> = command::arakoon::feeds::update_streams_for; } }
    { fn f() { let _: &[Spec] = command::arakoon::import::COMMANDS; } }
    { fn f<'a>(a0: &'a [bytes::Bytes], a1: usize) -> Result<Groups<'a>, command::outcome::Failure> { Groups::<'a>::parse(a0, a1) } }
    { fn f<'a>(a0: &Groups<'a>) -> impl std::iter::Iterator<Item = (u8, &'a [bytes::Bytes])> + use<'a> { Groups::<'a>::commands(a0) } }
    { fn f<'it, 'a>(it: &'it Groups<'a>) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f() { let _: usize = command::arakoon::import::HEADER_ARGUMENTS; } }
    { fn f() { let _: &str = command::arakoon::import::IMPORTING; } }
    { fn f() { let _: usize = command::arakoon::import::LABEL_BYTES_MAX; } }
    { fn f() { let _: &str = command::arakoon::import::NOT_EMPTY; } }
    { fn f() { let _: fn(&[bytes::Bytes], &keyspace::Rules) -> Result<&'static Spec, &'static str> = command::arakoon::import::importable; } }
    { fn f() { let _: fn(&Reply) -> u32 = command::arakoon::import::parse_databases; } }
    { fn f() { let _: fn(&Reply) -> Option<ImportRecord> = command::arakoon::import::parse_status; } }
    { fn f() { let _: fn(&ImportRecord) -> Reply = command::arakoon::import::writes_refused; } }
    { fn f() { let _: &[Spec] = command::arakoon::once::COMMANDS; } }
    { fn f() { let _: fn(Option<&Spec>, &Spec, &[bytes::Bytes]) -> Result<(), Reply> = command::arakoon::once::check_queued; } }
    { fn f() { let _: fn(&Spec, &[bytes::Bytes]) -> Result<(), Reply> = command::arakoon::once::check_wrapped; } }
    { fn f() { let _: fn(&[bytes::Bytes]) -> Result<(), Reply> = command::arakoon::once::check_wrapper; } }
    { fn f<'a>(a0: &[u8], a1: &[u8], a2: u8, a3: impl std::iter::Iterator<Item = (&'a Spec, &'a [bytes::Bytes])>) -> OnceMark { command::arakoon::once::mark(a0, a1, a2, a3) } }
    { fn f() { let _: fn(&mut CallList, &Resolved<'_>) = CallList::add; } }
    { fn f() { let _: fn(&mut CallList) = CallList::mark_incomplete; } }
    { fn f() { let _: fn(CallList, &User) -> Needs = CallList::into_needs; } }
    { fn f<'it>(it: &'it CallList) -> &'it (impl ?Sized + Default + Send + Sync + Unpin) { it } }
    { fn f(it: Needs) { Needs::Calls(any::<Vec<Vec<bytes::Bytes>>>()); Needs::SameRules(any::<[u8; 32]>()); match it { Needs::Calls { .. } | Needs::SameRules { .. } => {} } } }
    { fn f(it: Needs) { let _: Needs = Needs::NOTHING; } }
    { fn f<'it>(it: &'it Needs) -> &'it (impl ?Sized + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&OnceMark, Option<&Reply>, &Needs) -> Vec<u8> = command::arakoon::once::record::encode; } }
    { fn f() { let _: fn(&OnceMark, &bytes::Bytes) -> Result<(Reply, Needs), StoreError> = command::arakoon::once::record::reply_to_repeat; } }
    { fn f<'a>(a0: &Spec, a1: &'a [bytes::Bytes]) -> &'a [bytes::Bytes] { command::arakoon::once::wrapped(a0, a1) } }
    { fn f() { let _: &[Spec] = command::arakoon::ranges::COMMANDS; } }
    { fn f(it: AuditedCall) { AuditedCall { command: any::<&'static str>(), db: any::<u8>(), subjects: any::<Vec<bytes::Bytes>>() }; } }
    { fn f() { let _: fn(&Spec, u8, &[bytes::Bytes]) -> Option<AuditedCall> = AuditedCall::of; } }
    { fn f<'it>(it: &'it AuditedCall) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: *mut ScriptCall) { let _: *mut ((AuditedCall, Option<Reply>)) = it; } }
    { fn f(it: *mut SubjectsOf) { let _: *mut (fn(&[bytes::Bytes]) -> Option<Vec<bytes::Bytes>>) = it; } }
    { fn f() { let _: fn(&[u8]) -> bytes::Bytes = command::audit::without_password; } }
    { fn f(it: Batch) { let _: u64 = it.stamp_ms; let _: u64 = it.seed; let _: u32 = it.count; let _: Option<bytes::Bytes> = it.victims; let _: Vec<(u8, bytes::Bytes)> = it.scripts; } }
    { fn f() { let _: fn(&bytes::Bytes) -> Result<Batch, BatchError> = Batch::open; } }
    { fn f() { let _: fn(&mut Batch) -> Result<Option<command::batch::Item>, BatchError> = Batch::next_item; } }
    { fn f() { let _: fn(&Batch) -> u8 = Batch::level; } }
    { fn f() { let _: fn(&Batch) -> Option<u64> = Batch::script_seed; } }
    { fn f() { let _: fn(&Batch) -> Option<u16> = Batch::following; } }
    { fn f<'a>(a0: &Batch, a1: &'a [u8]) -> Option<&'a [u8]> { Batch::user(a0, a1) } }
    { fn f() { let _: fn(&Batch) -> Option<OnceMark> = Batch::once; } }
    { fn f() { let _: for<'it> fn(&'it Batch) -> &'it [ScriptReference] = Batch::references; } }
    { fn f() { let _: fn(&mut Batch) -> Option<RoundMark> = Batch::take_round; } }
    { fn f() { let _: fn(&mut Batch) -> Option<Answers> = Batch::take_answers; } }
    { fn f<'it>(it: &'it Batch) -> &'it (impl ?Sized + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: BatchError) { BatchError::UnknownVersion(any::<u8>()); BatchError::UnknownKind(any::<u8>()); BatchError::UnknownLevel(any::<u8>()); BatchError::UnknownClusterVersion(any::<u16>()); BatchError::Damaged(any::<&'static str>()); match it { BatchError::UnknownVersion { .. } | BatchError::UnknownKind { .. } | BatchError::UnknownLevel { .. } | BatchError::UnknownClusterVersion { .. } | BatchError::Damaged { .. } => {} } } }
    { fn f<'it>(it: &'it BatchError) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::error::Error + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f(it: command::batch::Call) { command::batch::Call { db: any::<u8>(), args: any::<Vec<bytes::Bytes>>() }; } }
    { fn f<'it>(it: &'it command::batch::Call) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: u16 = command::batch::EXPIRED_PER_CLOCK_MAX; } }
    { fn f(it: command::batch::Item) { command::batch::Item::Command(any::<command::batch::Call>()); command::batch::Item::Transaction { watches: any::<Vec<Watch>>(), calls: any::<Vec<command::batch::Call>>() }; command::batch::Item::Clock { expired_keys_max: any::<u16>() }; command::batch::Item::Snapshot; command::batch::Item::Cluster(any::<ClusterRecord>()); command::batch::Item::RealTime { ahead_ms: any::<i64>() }; command::batch::Item::ConfirmSkips { digest: any::<u64>() }; command::batch::Item::SeedUsers(any::<Vec<UserRow>>()); command::batch::Item::CloseRound(any::<Round>()); command::batch::Item::Jobs(any::<JobOrder>()); match it { command::batch::Item::Command { .. } | command::batch::Item::Transaction { .. } | command::batch::Item::Clock { .. } | command::batch::Item::Snapshot { .. } | command::batch::Item::Cluster { .. } | command::batch::Item::RealTime { .. } | command::batch::Item::ConfirmSkips { .. } | command::batch::Item::SeedUsers { .. } | command::batch::Item::CloseRound { .. } | command::batch::Item::Jobs { .. } => {} } } }
    { fn f() { let _: for<'it> fn(&'it mut command::batch::Item) -> &'it mut [command::batch::Call] = command::batch::Item::calls_mut; } }
    { fn f<'it>(it: &'it command::batch::Item) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(bytes::Bytes, u32) -> Items = Items::new; } }
    { fn f() { let _: fn(&mut Items) -> Result<Option<command::batch::Item>, BatchError> = Items::next_item; } }
    { fn f() { let _: fn(Items, u32) -> Result<bytes::Bytes, BatchError> = Items::skip; } }
    { fn f() { let _: fn(Items, u32) -> Result<(u32, bytes::Bytes), BatchError> = Items::before_tentative; } }
    { fn f<'it>(it: &'it Items) -> &'it (impl ?Sized + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: u8 = command::batch::LEVEL_BOUNDED; } }
    { fn f() { let _: u8 = command::batch::LEVEL_MAX; } }
    { fn f(it: OnceMark) { OnceMark { id: any::<OnceId>(), request: any::<[u8; 16]>() }; } }
    { fn f<'it>(it: &'it OnceMark) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: RoundMark) { RoundMark { round: any::<Round>(), position: any::<u32>(), waits: any::<bool>(), context: any::<bytes::Bytes>() }; } }
    { fn f<'it>(it: &'it RoundMark) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: ScriptReference) { ScriptReference { call: any::<usize>(), slot: any::<u8>() }; } }
    { fn f<'it>(it: &'it ScriptReference) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Watch) { Watch { db: any::<u8>(), key: any::<bytes::Bytes>(), version: any::<Version>() }; } }
    { fn f<'it>(it: &'it Watch) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&[u8], &[u8]) -> bytes::Bytes = command::batch::add_victims; } }
    { fn f() { let _: fn(&mut bytes::BytesMut, &Answers) = command::batch::encode_answers; } }
    { fn f() { let _: fn(&mut bytes::BytesMut, u16) = command::batch::encode_clock; } }
    { fn f() { let _: fn(&mut bytes::BytesMut, &Round) = command::batch::encode_close_round; } }
    { fn f() { let _: fn(&mut bytes::BytesMut, &ClusterRecord) = command::batch::encode_cluster; } }
    { fn f() { let _: fn(&mut bytes::BytesMut, u8, &[bytes::Bytes]) = command::batch::encode_command; } }
    { fn f() { let _: fn(&mut bytes::BytesMut, u64) = command::batch::encode_confirm_skips; } }
    { fn f() { let _: fn(&mut bytes::BytesMut, JobOrder) = command::batch::encode_jobs; } }
    { fn f() { let _: fn(&mut bytes::BytesMut, u8) = command::batch::encode_level; } }
    { fn f() { let _: fn(&mut bytes::BytesMut, &OnceMark) = command::batch::encode_once; } }
    { fn f() { let _: fn(&mut bytes::BytesMut, i64) = command::batch::encode_real_time; } }
    { fn f() { let _: fn(&mut bytes::BytesMut, u8, &[u8]) = command::batch::encode_reference; } }
    { fn f() { let _: fn(&mut bytes::BytesMut) = command::batch::encode_returnable; } }
    { fn f() { let _: fn(&mut bytes::BytesMut, &RoundMark) = command::batch::encode_round; } }
    { fn f() { let _: fn(&mut bytes::BytesMut, &[(u8, bytes::Bytes)]) = command::batch::encode_scripts; } }
    { fn f() { let _: fn(&mut bytes::BytesMut, u64) = command::batch::encode_seed; } }
    { fn f() { let _: fn(&mut bytes::BytesMut, &[UserRow]) = command::batch::encode_seed_users; } }
    { fn f() { let _: fn(&mut bytes::BytesMut) = command::batch::encode_snapshot; } }
    { fn f() { let _: fn(&mut bytes::BytesMut) = command::batch::encode_tentative; } }
    { fn f<'a>(a0: &mut bytes::BytesMut, a1: &[Watch], a2: impl std::iter::ExactSizeIterator<Item = (u8, &'a [bytes::Bytes])>) { command::batch::encode_transaction(a0, a1, a2) } }
    { fn f() { let _: fn(&mut bytes::BytesMut, &[u8]) = command::batch::encode_user; } }
    { fn f() { let _: fn(&[u8], &[u8]) -> std::ops::Range<usize> = command::batch::range_of_argument; } }
    { fn f<B: AsRef<[u8]>>(a0: u64, a1: u64, a2: u32, a3: &[B]) -> bytes::Bytes { command::batch::seal::<B>(a0, a1, a2, a3) } }
    { fn f<B: AsRef<[u8]>>(a0: u64, a1: u64, a2: u32, a3: &[B]) -> bytes::Bytes { command::batch::seal_in_us::<B>(a0, a1, a2, a3) } }
    { fn f() { let _: fn(&mut [u8], u16) = command::batch::set_following; } }
    { fn f() { let _: fn(Batch, usize) -> Vec<(u8, bytes::Bytes)> = command::batch_keys::first_keys; } }
    { fn f<'k>(a0: &View<'_>, a1: impl std::iter::IntoIterator<Item = &'k bytes::Bytes>) -> Result<bool, command::outcome::Failure> { command::collection::all_absent(a0, a1) } }
    { fn f<'a>(a0: impl std::iter::IntoIterator<Item = &'a bytes::Bytes>) -> Result<(), command::outcome::Failure> { command::collection::check_elements(a0) } }
    { fn f<'k, 'a>(a0: &'k mut Keyspace<'a>, a1: &'k [u8], a2: Type) -> Result<Collection<'k, 'a>, command::outcome::Failure> { command::collection::collection(a0, a1, a2) } }
    { fn f<'v, 'a>(a0: &'v View<'a>, a1: &[u8], a2: Type) -> Result<Option<Elements<'v, 'a>>, command::outcome::Failure> { command::collection::elements(a0, a1, a2) } }
    { fn f<'v, 'a>(a0: impl std::iter::IntoIterator<Item = Elements<'v, 'a>>, a1: u64) -> Result<Excluded<'v, 'a>, ReadError> { Excluded::<'v, 'a>::new(a0, a1) } }
    { fn f<'v, 'a>(a0: &Excluded<'v, 'a>, a1: &[u8]) -> Result<bool, ReadError> { Excluded::<'v, 'a>::contains(a0, a1) } }
    { fn f<'it, 'v, 'a>(it: &'it Excluded<'v, 'a>) -> &'it (impl ?Sized + Unpin) { it } }
    { fn f() { let _: KeySpec = command::collection::popping::BMPOP_KEYS; } }
    { fn f() { let _: KeySpec = command::collection::popping::BPOP_KEYS; } }
    { fn f() { let _: KeySpec = command::collection::popping::MPOP_KEYS; } }
    { fn f() { let _: fn(&bytes::Bytes) -> Result<(), Reply> = command::collection::popping::check_timeout; } }
    { fn f() { let _: fn(&[bytes::Bytes]) -> Result<u64, Reply> = command::collection::popping::count_option; } }
    { fn f() { let _: fn(&[bytes::Bytes]) -> Result<(&[bytes::Bytes], &[bytes::Bytes]), Reply> = command::collection::popping::counted_keys; } }
    { fn f() { let _: fn(&[bytes::Bytes]) -> Option<Waits<'_>> = command::collection::popping::keys_and_timeout; } }
    { fn f() { let _: fn(&View<'_>, &[bytes::Bytes], KeySpec, Type) -> Result<Option<Reply>, command::outcome::Failure> = command::collection::popping::nothing_to_pop; } }
    { fn f() { let _: fn(&[bytes::Bytes]) -> Option<Waits<'_>> = command::collection::popping::source_and_timeout; } }
    { fn f() { let _: fn(&[bytes::Bytes]) -> Option<Waits<'_>> = command::collection::popping::timeout_and_keys; } }
    { fn f(it: command::collection::random::Sample) { command::collection::random::Sample::Distinct(any::<u64>()); command::collection::random::Sample::WithRepeats(any::<u64>()); match it { command::collection::random::Sample::Distinct { .. } | command::collection::random::Sample::WithRepeats { .. } => {} } } }
    { fn f() { let _: fn(&bytes::Bytes, bool) -> Result<command::collection::random::Sample, Reply> = command::collection::random::Sample::parse; } }
    { fn f() { let _: fn(i64) -> command::collection::random::Sample = command::collection::random::Sample::of; } }
    { fn f() { let _: fn(command::collection::random::Sample, u64, &mut Random) -> Box<dyn std::iter::Iterator<Item = u64> + '_> = command::collection::random::Sample::ranks; } }
    { fn f<'it>(it: &'it command::collection::random::Sample) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(i64, u64) -> Option<u64> = command::collection::rank_of; } }
    { fn f() { let _: fn(i64, i64, u64) -> Option<(u64, u64)> = command::collection::ranks; } }
    { fn f() { let _: fn(&View<'_>, &[bytes::Bytes], Type, &dyn Fn(keyspace::tree::Found, bool, &mut Vec<Reply>)) -> command::outcome::Outcome = command::collection::scan::page; } }
    { fn f<'k>(a0: &'k Keyspace<'_>) -> View<'k> { command::collection::source_view(a0) } }
    { fn f(it: command::connection::Connection) { command::connection::Connection::Ping; command::connection::Connection::Echo; command::connection::Connection::Hello; command::connection::Connection::Auth; command::connection::Connection::Select; command::connection::Connection::Quit; command::connection::Connection::Reset; command::connection::Connection::Client; command::connection::Connection::ReadOnly; command::connection::Connection::ReadWrite; command::connection::Connection::ScriptKill; command::connection::Connection::FunctionKill; command::connection::Connection::Multi; command::connection::Connection::Exec; command::connection::Connection::Discard; command::connection::Connection::Watch; command::connection::Connection::Unwatch; command::connection::Connection::Command; command::connection::Connection::Config; command::connection::Connection::Info; command::connection::Connection::Role; command::connection::Connection::Time; command::connection::Connection::Wait; command::connection::Connection::WaitAof; command::connection::Connection::TxId; command::connection::Connection::AtLeast; command::connection::Connection::Master; command::connection::Connection::Progress; command::connection::Connection::Upgrade; command::connection::Connection::Stats; command::connection::Connection::Backup; command::connection::Connection::Member; command::connection::Connection::Export(any::<Export>()); command::connection::Connection::Server(any::<command::connection::Server>()); command::connection::Connection::Cluster; command::connection::Connection::Asking; command::connection::Connection::Sentinel; command::connection::Connection::Failover; command::connection::Connection::Subscribe; command::connection::Connection::PSubscribe; command::connection::Connection::Unsubscribe; command::connection::Connection::PUnsubscribe; command::connection::Connection::SSubscribe; command::connection::Connection::SUnsubscribe; command::connection::Connection::Publish; command::connection::Connection::SPublish; command::connection::Connection::PubSub; match it { command::connection::Connection::Ping { .. } | command::connection::Connection::Echo { .. } | command::connection::Connection::Hello { .. } | command::connection::Connection::Auth { .. } | command::connection::Connection::Select { .. } | command::connection::Connection::Quit { .. } | command::connection::Connection::Reset { .. } | command::connection::Connection::Client { .. } | command::connection::Connection::ReadOnly { .. } | command::connection::Connection::ReadWrite { .. } | command::connection::Connection::ScriptKill { .. } | command::connection::Connection::FunctionKill { .. } | command::connection::Connection::Multi { .. } | command::connection::Connection::Exec { .. } | command::connection::Connection::Discard { .. } | command::connection::Connection::Watch { .. } | command::connection::Connection::Unwatch { .. } | command::connection::Connection::Command { .. } | command::connection::Connection::Config { .. } | command::connection::Connection::Info { .. } | command::connection::Connection::Role { .. } | command::connection::Connection::Time { .. } | command::connection::Connection::Wait { .. } | command::connection::Connection::WaitAof { .. } | command::connection::Connection::TxId { .. } | command::connection::Connection::AtLeast { .. } | command::connection::Connection::Master { .. } | command::connection::Connection::Progress { .. } | command::connection::Connection::Upgrade { .. } | command::connection::Connection::Stats { .. } | command::connection::Connection::Backup { .. } | command::connection::Connection::Member { .. } | command::connection::Connection::Export { .. } | command::connection::Connection::Server { .. } | command::connection::Connection::Cluster { .. } | command::connection::Connection::Asking { .. } | command::connection::Connection::Sentinel { .. } | command::connection::Connection::Failover { .. } | command::connection::Connection::Subscribe { .. } | command::connection::Connection::PSubscribe { .. } | command::connection::Connection::Unsubscribe { .. } | command::connection::Connection::PUnsubscribe { .. } | command::connection::Connection::SSubscribe { .. } | command::connection::Connection::SUnsubscribe { .. } | command::connection::Connection::Publish { .. } | command::connection::Connection::SPublish { .. } | command::connection::Connection::PubSub { .. } => {} } } }
    { fn f<'it>(it: &'it command::connection::Connection) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Export) { Export::InParts; Export::ReplConf; Export::Sync; match it { Export::InParts { .. } | Export::ReplConf { .. } | Export::Sync { .. } => {} } } }
    { fn f<'it>(it: &'it Export) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: command::connection::Server) { command::connection::Server::Acl; command::connection::Server::BgRewriteAof; command::connection::Server::BgSave; command::connection::Server::Debug; command::connection::Server::HotKeys; command::connection::Server::LastSave; command::connection::Server::Latency; command::connection::Server::Lolwut; command::connection::Server::Memory; command::connection::Server::Module; command::connection::Server::Monitor; command::connection::Server::Save; command::connection::Server::Shutdown; command::connection::Server::Slowlog; command::connection::Server::Top; match it { command::connection::Server::Acl { .. } | command::connection::Server::BgRewriteAof { .. } | command::connection::Server::BgSave { .. } | command::connection::Server::Debug { .. } | command::connection::Server::HotKeys { .. } | command::connection::Server::LastSave { .. } | command::connection::Server::Latency { .. } | command::connection::Server::Lolwut { .. } | command::connection::Server::Memory { .. } | command::connection::Server::Module { .. } | command::connection::Server::Monitor { .. } | command::connection::Server::Save { .. } | command::connection::Server::Shutdown { .. } | command::connection::Server::Slowlog { .. } | command::connection::Server::Top { .. } => {} } } }
    { fn f<'it>(it: &'it command::connection::Server) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'c, D>(a0: D, a1: Option<&'c Caller>, a2: &'c ScriptState) -> command::context::Context<'c, D> { command::context::Context::<'c, D>::new(a0, a1, a2) } }
    { fn f<'c, D>(a0: command::context::Context<'c, D>, a1: Option<&'c dyn Pager>) -> command::context::Context<'c, D> { command::context::Context::<'c, D>::with_pager(a0, a1) } }
    { fn f<'c, D>(a0: &command::context::Context<'c, D>) -> Option<&'c dyn Pager> { command::context::Context::<'c, D>::pager(a0) } }
    { fn f<'c, D>(a0: &command::context::Context<'c, D>) -> Option<&'c Caller> { command::context::Context::<'c, D>::caller(a0) } }
    { fn f<'c, D>(a0: &command::context::Context<'c, D>) -> &'c ScriptState { command::context::Context::<'c, D>::scripts(a0) } }
    { fn f<'own>(a0: &command::context::Context<'own, &'own View<'own>>, a1: Read, a2: &[bytes::Bytes]) -> command::outcome::Outcome { command::context::Context::<'own, &'own View<'own>>::run_sharing_quota(a0, a1, a2) } }
    { fn f<'own>(a0: &command::context::Context<'own, &'own View<'own>>, a1: command::outcome::Outcome, a2: u64) -> command::outcome::Outcome { command::context::Context::<'own, &'own View<'own>>::charge_reply(a0, a1, a2) } }
    { fn f<'own>(a0: &mut command::context::Context<'own, &'own mut Keyspace<'own>>, a1: Apply, a2: &[bytes::Bytes]) -> command::outcome::Outcome { command::context::Context::<'own, &'own mut Keyspace<'own>>::run(a0, a1, a2) } }
    { fn f<'it, 'c, D>(it: &'it command::context::Context<'c, D>) -> &'it (impl ?Sized + Unpin) where D: Unpin { it } }
    { fn f<'it, D: std::ops::Deref>(it: &'it command::context::Context<'it, D>) -> &'it (impl ?Sized + std::ops::Deref<Target = <D as std::ops::Deref>::Target>) { it } }
    { fn f<'it, D: std::ops::DerefMut>(it: &'it command::context::Context<'it, D>) -> &'it (impl ?Sized + std::ops::DerefMut) { it } }
    { fn f<'c, 'a>(it: *mut ReadContext<'c, 'a>) { let _: *mut (command::context::Context<'c, &'c View<'a>>) = it; } }
    { fn f<'c, 'a>(it: *mut WriteContext<'c, 'a>) { let _: *mut (command::context::Context<'c, &'c mut Keyspace<'a>>) = it; } }
    { fn f() { let _: fn(&Spec) -> bool = command::delete_only::adds_nothing; } }
    { fn f() { let _: fn(bytes::Bytes, u32) -> bool = command::delete_only::only_deletes; } }
    { fn f() { let _: fn(&[bytes::Bytes], fn(&Spec) -> bool) -> Reply = command::describe::command_among; } }
    { fn f() { let _: fn(&Spec, &[bytes::Bytes]) -> bool = command::describe::is_administration; } }
    { fn f() { let _: fn(&str, fn(&Spec) -> bool) -> Reply = command::describe::list_category; } }
    { fn f() { let _: fn(&str) -> String = command::describe::markdown::page; } }
    { fn f(it: Argument) { Argument { name: any::<String>(), form: any::<Form>(), token: any::<Option<String>>(), optional: any::<bool>(), multiple: any::<bool>(), multiple_token: any::<bool>(), key_spec: any::<Option<usize>>() }; } }
    { fn f<'it>(it: &'it Argument) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Form) { Form::Value(any::<String>()); Form::Token; Form::OneOf(any::<Vec<Argument>>()); Form::Block(any::<Vec<Argument>>()); match it { Form::Value { .. } | Form::Token { .. } | Form::OneOf { .. } | Form::Block { .. } => {} } } }
    { fn f<'it>(it: &'it Form) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&Spec) -> Vec<Argument> = command::describe::syntax::arguments; } }
    { fn f() { let _: fn(&str) -> Vec<Argument> = command::describe::syntax::parse; } }
    { fn f() { let _: fn(&Spec) -> String = command::describe::syntax::usage; } }
    { fn f() { let _: fn(&[u8]) -> Option<f64> = command::double::parse; } }
    { fn f() { let _: fn(f64) -> String = command::double::print; } }
    { fn f() { let _: fn(f64) -> String = command::double::print_coordinate; } }
    { fn f() { let _: fn(f64) -> String = command::double::print_distance; } }
    { fn f() { let _: fn(&[u8]) -> Option<&'static Spec> = command::find; } }
    { fn f() { let _: &[Spec] = command::generic::dump::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::generic::expiry::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::generic::keys::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::generic::object::COMMANDS; } }
    { fn f() { let _: fn(&View<'_>, &Stored) -> Result<&'static str, ReadError> = command::generic::object::encoding; } }
    { fn f() { let _: fn(&View<'_>, &[bytes::Bytes]) -> command::outcome::Outcome = command::generic::object::memory_usage; } }
    { fn f() { let _: &[Spec] = command::generic::rename_copy::COMMANDS; } }
    { fn f() { let _: fn(&[bytes::Bytes], usize) -> Result<(), Reply> = command::generic::rename_copy::check_databases; } }
    { fn f() { let _: &[Spec] = command::generic::scan::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::generic::sort::COMMANDS; } }
    { fn f(it: Area) { Area { centre: any::<command::geo::geohash::Point>(), shape: any::<Shape>() }; } }
    { fn f() { let _: fn(&Area, command::geo::geohash::Point, Measure) -> Option<f64> = Area::distance; } }
    { fn f() { let _: fn(&Area) -> Vec<std::ops::Range<f64>> = Area::scores; } }
    { fn f<'it>(it: &'it Area) -> &'it (impl ?Sized + Clone + Copy + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: *mut Measure) { let _: *mut (fn(command::geo::geohash::Point, command::geo::geohash::Point) -> f64) = it; } }
    { fn f(it: command::geo::geohash::Point) { command::geo::geohash::Point { longitude: any::<f64>(), latitude: any::<f64>() }; } }
    { fn f() { let _: fn(f64, f64) -> Option<command::geo::geohash::Point> = command::geo::geohash::Point::new; } }
    { fn f() { let _: fn(command::geo::geohash::Point) -> f64 = command::geo::geohash::Point::score; } }
    { fn f() { let _: fn(f64) -> command::geo::geohash::Point = command::geo::geohash::Point::of_score; } }
    { fn f() { let _: fn(command::geo::geohash::Point) -> String = command::geo::geohash::Point::geohash; } }
    { fn f() { let _: fn(command::geo::geohash::Point, command::geo::geohash::Point) -> f64 = command::geo::geohash::Point::distance; } }
    { fn f() { let _: fn(command::geo::geohash::Point, command::geo::geohash::Point) -> f64 = command::geo::geohash::Point::distance_or_nan; } }
    { fn f<'it>(it: &'it command::geo::geohash::Point) -> &'it (impl ?Sized + Clone + Copy + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Shape) { Shape::Circle { radius: any::<f64>() }; Shape::Rectangle { width: any::<f64>(), height: any::<f64>() }; match it { Shape::Circle { .. } | Shape::Rectangle { .. } => {} } } }
    { fn f<'it>(it: &'it Shape) -> &'it (impl ?Sized + Clone + Copy + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(f64) -> f64 = command::geo::geohash::defined; } }
    { fn f() { let _: &[Spec] = command::geo::members::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::geo::search::COMMANDS; } }
    { fn f() { let _: fn(&[u8]) -> Vec<u8> = command::glob::literal_prefix; } }
    { fn f() { let _: fn(&[u8], &[u8]) -> bool = command::glob::matches; } }
    { fn f() { let _: fn(&[u8], &[u8]) -> bool = command::glob::matches_channel; } }
    { fn f() { let _: fn(&[u8], &str) -> bool = command::glob::matches_name; } }
    { fn f() { let _: fn(&[u8], &[u8], &mut u64) -> bool = command::glob::matches_within; } }
    { fn f() { let _: fn(&[u8], &[u8]) -> u64 = command::glob::steps; } }
    { fn f() { let _: &[Spec] = command::hash::expiry::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::hash::fields::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::hash::get_set_ex::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::json::arrays::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::json::delete::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::json::get::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::json::inspect::COMMANDS; } }
    { struct It<Marker>(Marker); impl<Marker> Account for It<Marker> {
        fn charge_steps(self: &Self, _: u64) -> Result<(), command::outcome::Failure> { any() }
        fn check_room(self: &Self, _: u64) -> Result<(), command::outcome::Failure> { any() }
    } }
    { fn f(it: &dyn Account) {  } }
    { fn f<'it>(it: &'it View<'it>) -> &'it (impl ?Sized + Account) { it } }
    { fn f<'it>(it: &'it Keyspace<'it>) -> &'it (impl ?Sized + Account) { it } }
    { fn f<T>(a0: &impl Account, a1: impl FnOnce(&mut json::Budget<'_>) -> Result<T, command::outcome::Failure>) -> Result<T, command::outcome::Failure> { command::json::metering::metered::<T>(a0, a1) } }
    { fn f() { let _: &[Spec] = command::json::scalars::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::json::set::COMMANDS; } }
    { fn f() { let _: u64 = command::limits::ENTRY_BYTES_MAX; } }
    { fn f() { let _: u64 = command::limits::ENTRY_QUERY_STEPS_MAX; } }
    { fn f() { let _: u64 = command::limits::ENTRY_STEPS_MAX; } }
    { fn f() { let _: u64 = command::limits::QUERY_STEPS_MAX; } }
    { fn f(it: Rollback) { Rollback { position: any::<usize>(), name: any::<&'static str>(), error: any::<Reply>() }; } }
    { fn f<'it>(it: &'it Rollback) -> &'it (impl ?Sized + Clone + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn() -> Reply = command::limits::held_replies_too_large; } }
    { fn f(a0: impl std::fmt::Display) -> command::outcome::Failure { command::limits::limit_error(a0) } }
    { fn f(a0: impl std::fmt::Display) -> Reply { command::limits::limit_reply(a0) } }
    { fn f() { let _: fn(Limit, Quota) -> Reply = command::limits::over_budget; } }
    { fn f() { let _: fn(Limit) -> Reply = command::limits::read_exceeded; } }
    { fn f() { let _: fn(usize, &str, &Reply) -> Reply = command::limits::rolled_back; } }
    { fn f() { let _: fn(&str) -> command::outcome::Failure = command::limits::too_large_to_restore; } }
    { fn f() { let _: &[Spec] = command::list::elements::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::list::multi_key::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::list::push_pop::COMMANDS; } }
    { fn f(it: WritePosition) { WritePosition { item: any::<usize>(), call: any::<usize>() }; } }
    { fn f<'it>(it: &'it WritePosition) -> &'it (impl ?Sized + Clone + Copy + Eq + Ord + PartialEq + PartialOrd + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&bytes::Bytes) -> Result<Vec<(WritePosition, LoggedWrite)>, BatchError> = command::logged_writes::positioned_writes_of; } }
    { fn f() { let _: fn(&bytes::Bytes) -> Result<Vec<LoggedWrite>, BatchError> = command::logged_writes::writes_of; } }
    { fn f(it: *mut Apply) { let _: *mut (fn(&mut WriteContext<'_, '_>, &[bytes::Bytes]) -> command::outcome::Outcome) = it; } }
    { fn f(it: *mut Check) { let _: *mut (fn(&[bytes::Bytes]) -> Result<(), command::outcome::Failure>) = it; } }
    { fn f(it: *mut DryRun) { let _: *mut (fn(&ReadContext<'_, '_>, &[bytes::Bytes]) -> Result<Option<Reply>, command::outcome::Failure>) = it; } }
    { fn f(it: command::outcome::Failure) { command::outcome::Failure::Refused(any::<Reply>()); command::outcome::Failure::AssertionFailed(any::<Reply>()); command::outcome::Failure::Limit(any::<Reply>()); command::outcome::Failure::Exceeded(any::<Limit>()); command::outcome::Failure::AfterChange; command::outcome::Failure::Store(any::<StoreError>()); match it { command::outcome::Failure::Refused { .. } | command::outcome::Failure::AssertionFailed { .. } | command::outcome::Failure::Limit { .. } | command::outcome::Failure::Exceeded { .. } | command::outcome::Failure::AfterChange { .. } | command::outcome::Failure::Store { .. } => {} } } }
    { fn f() { let _: fn(&command::outcome::Failure) -> bool = command::outcome::Failure::rolls_back; } }
    { fn f() { let _: fn(&command::outcome::Failure) -> Reply = command::outcome::Failure::to_reply; } }
    { fn f() { let _: fn(command::outcome::Failure, &keyspace::Rules) -> Result<Reply, StoreError> = command::outcome::Failure::into_reply; } }
    { fn f<'it>(it: &'it command::outcome::Failure) -> &'it (impl ?Sized + From<EditError> + From<Exceeded> + From<ParseError> + From<PathError> + From<QueryError> + From<ReadError> + From<Reply> + From<StoreError> + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: *mut command::outcome::Outcome) { let _: *mut (Result<Reply, command::outcome::Failure>) = it; } }
    { fn f(it: *mut Read) { let _: *mut (fn(&ReadContext<'_, '_>, &[bytes::Bytes]) -> command::outcome::Outcome) = it; } }
    { fn f() { let _: fn(&[&'static str]) -> Reply = command::outcome::help_reply; } }
    { fn f() { let _: fn(command::outcome::Outcome) -> Result<Reply, StoreError> = command::outcome::settle; } }
    { fn f() { let _: fn(Check, &[bytes::Bytes]) -> Result<(), Reply> = command::outcome::validate; } }
    { fn f() { let _: usize = command::parse::COMMAND_BYTES_LIMIT; } }
    { fn f() { let _: Reply = command::parse::DB_OUT_OF_RANGE; } }
    { fn f<'a>(it: DeadlineOptions<'a>) { let _: bool = it.keep; } }
    { fn f<'a>(a0: &mut DeadlineOptions<'a>, a1: &bytes::Bytes, a2: &mut std::slice::Iter<'a, bytes::Bytes>) -> Result<bool, Reply> { DeadlineOptions::<'a>::take(a0, a1, a2) } }
    { fn f<'a>(a0: &DeadlineOptions<'a>, a1: &str) -> Result<Option<Time>, Reply> { DeadlineOptions::<'a>::time(a0, a1) } }
    { fn f<'it, 'a>(it: &'it DeadlineOptions<'a>) -> &'it (impl ?Sized + Default + Send + Sync + Unpin) { it } }
    { fn f() { let _: Reply = command::parse::NOT_AN_INTEGER; } }
    { fn f() { let _: usize = command::parse::PAIR_BYTES_LIMIT; } }
    { fn f() { let _: Reply = command::parse::SYNTAX; } }
    { fn f() { let _: fn(&[u8], TimeFormat, bool, &str) -> Result<Time, Reply> = Time::parse; } }
    { fn f() { let _: fn(Time, ReplicatedClock, &str) -> Result<u64, Reply> = Time::deadline_ms; } }
    { fn f<'it>(it: &'it Time) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: TimeFormat) { TimeFormat { unit_ms: any::<i64>(), relative: any::<bool>() }; } }
    { fn f(it: TimeFormat) { let _: TimeFormat = TimeFormat::EX; } }
    { fn f(it: TimeFormat) { let _: TimeFormat = TimeFormat::PX; } }
    { fn f(it: TimeFormat) { let _: TimeFormat = TimeFormat::EXAT; } }
    { fn f(it: TimeFormat) { let _: TimeFormat = TimeFormat::PXAT; } }
    { fn f() { let _: fn(&[u8]) -> Option<TimeFormat> = TimeFormat::of_option; } }
    { fn f<'it>(it: &'it TimeFormat) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: Reply = command::parse::WRONG_TYPE; } }
    { fn f() { let _: fn(&[bytes::Bytes]) -> Result<&[bytes::Bytes], Reply> = command::parse::all_arguments; } }
    { fn f() { let _: fn(usize) -> Result<(), Reply> = command::parse::check_command; } }
    { fn f() { let _: fn(&[u8], usize) -> Result<(), command::outcome::Failure> = command::parse::check_pair; } }
    { fn f() { let _: fn(i64, i64, u64) -> Option<(u64, u64)> = command::parse::clamped_offset_range; } }
    { fn f() { let _: fn(&[bytes::Bytes]) -> usize = command::parse::command_bytes; } }
    { fn f() { let _: fn(&[u8]) -> Option<i64> = command::parse::integer; } }
    { fn f() { let _: fn(&[u8]) -> Result<i64, Reply> = command::parse::integer_argument; } }
    { fn f() { let _: fn(&str) -> Reply = command::parse::invalid_expire_time; } }
    { fn f() { let _: fn(&[u8], &str) -> bool = command::parse::is; } }
    { fn f() { let _: fn(&[u8]) -> Option<u64> = command::parse::memory_bytes; } }
    { fn f<'a>(a0: &mut std::slice::Iter<'a, bytes::Bytes>, a1: TimeFormat, a2: Option<(&bytes::Bytes, TimeFormat)>) -> Result<&'a bytes::Bytes, Reply> { command::parse::next_time(a0, a1, a2) } }
    { fn f() { let _: fn(i64, i64, u64) -> Option<(u64, u64)> = command::parse::offset_range; } }
    { fn f() { let _: fn(&[u8]) -> Result<u8, Reply> = command::parse::parse_db; } }
    { fn f() { let _: fn(&[u8], usize) -> Result<u8, Reply> = command::parse::parse_db_below; } }
    { fn f() { let _: fn(&[u8]) -> String = command::parse::shown; } }
    { fn f() { let _: fn(&str, &[bytes::Bytes]) -> Reply = command::parse::unknown_subcommand; } }
    { fn f() { let _: fn(&str) -> Reply = command::parse::wrong_arity; } }
    { fn f(a0: &impl Metering) -> ReplyBuilder { ReplyBuilder::new(a0) } }
    { fn f(a0: &impl Metering, a1: usize) -> ReplyBuilder { ReplyBuilder::with_capacity(a0, a1) } }
    { fn f<M: Metering>(a0: &mut ReplyBuilder, a1: &M, a2: Reply) -> Result<(), <M as Metering>::Error> { ReplyBuilder::push::<M>(a0, a1, a2) } }
    { fn f<M: Metering>(a0: &mut ReplyBuilder, a1: &M, a2: usize) -> Result<(), <M as Metering>::Error> { ReplyBuilder::charge_old_estimate::<M>(a0, a1, a2) } }
    { fn f() { let _: fn(&ReplyBuilder) -> usize = ReplyBuilder::count; } }
    { fn f() { let _: fn(ReplyBuilder) -> Vec<Reply> = ReplyBuilder::into_vec; } }
    { fn f() { let _: fn(ReplyBuilder) -> Reply = ReplyBuilder::into_array; } }
    { fn f<'it>(it: &'it ReplyBuilder) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f() { let _: fn(&mut ScriptSlots, &bytes::Bytes, &[ScriptUse], &mut Vec<bytes::Bytes>) = ScriptSlots::shorten; } }
    { fn f() { let _: fn(&mut ScriptSlots, &mut Vec<bytes::Bytes>) = ScriptSlots::finish_entry; } }
    { fn f<'it>(it: &'it ScriptSlots) -> &'it (impl ?Sized + Default + Send + Sync + Unpin) { it } }
    { fn f<'it>(it: &'it ScriptText) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: ScriptUse) { ScriptUse::Run(any::<ScriptText>()); ScriptUse::Flush; match it { ScriptUse::Run { .. } | ScriptUse::Flush { .. } => {} } } }
    { fn f<'it>(it: &'it ScriptUse) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&bytes::Bytes, u32) -> Vec<ScriptUse> = command::script_slots::find_scripts; } }
    { fn f() { let _: &[Spec] = command::scripting::COMMANDS; } }
    { fn f(it: HashedKeys) { HashedKeys { keys: any::<Vec<(u8, u64)>>(), has_gap: any::<bool>() }; } }
    { fn f<'it>(it: &'it HashedKeys) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: LuaCall) { LuaCall { is_function: any::<bool>(), args: any::<Vec<bytes::Bytes>>() }; } }
    { fn f() { let _: fn(&Spec, &[bytes::Bytes]) -> Option<LuaCall> = LuaCall::of; } }
    { fn f<'it>(it: &'it LuaCall) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: std::ops::Range<u64> = command::scripting::NODE_CURSORS; } }
    { fn f() { let _: fn(&bytes::Bytes) -> Result<(), Reply> = command::scripting::check; } }
    { fn f() { let _: fn(&View<'_>, &Spec, &[bytes::Bytes]) -> Result<Option<bytes::Bytes>, ReadError> = command::scripting::code_of; } }
    { fn f() { let _: fn(&View<'_>, Resolved<'_>, Option<&[u8]>) -> bool = command::scripting::declares_no_writes; } }
    { fn f() { let _: &[Spec] = command::scripting::functions::COMMANDS; } }
    { fn f() { let _: fn(&[u8]) -> bool = command::scripting::functions::loads_in_redis; } }
    { fn f() { let _: fn(&View<'_>, &Spec, &[bytes::Bytes]) -> Result<bool, ReadError> = command::scripting::is_missing; } }
    { fn f() { let _: fn(&mut Answers, command::scripting::questions::Question, Reply) = Answers::insert; } }
    { fn f() { let _: fn(&Answers, Vec<command::scripting::questions::Question>) -> Vec<command::scripting::questions::Question> = Answers::widen; } }
    { fn f() { let _: fn(&Answers) -> Vec<u8> = Answers::encode; } }
    { fn f() { let _: fn(bytes::Bytes) -> Option<Answers> = Answers::decode; } }
    { fn f() { let _: fn(&Answers) -> command::scripting::questions::Offer = Answers::offer; } }
    { fn f<'it>(it: &'it Answers) -> &'it (impl ?Sized + Clone + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(command::scripting::questions::Offer) -> Vec<command::scripting::questions::Question> = command::scripting::questions::Offer::finish; } }
    { fn f<'it>(it: &'it command::scripting::questions::Offer) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f(it: *mut command::scripting::questions::Question) { let _: *mut (Vec<bytes::Bytes>) = it; } }
    { fn f() { let _: &str = command::scripting::questions::RECEIVERS; } }
    { fn f() { let _: fn(&[u8]) -> bool = command::scripting::questions::appear_in; } }
    { fn f() { let _: fn(bool, bytes::Bytes) -> command::scripting::questions::Question = command::scripting::questions::of_count; } }
    { fn f() { let _: fn(&Reply) -> Option<Vec<command::scripting::questions::Question>> = command::scripting::questions::requested_by; } }
    { fn f() { let _: fn(&'static keyspace::Rules, u64) -> ScriptState = ScriptState::on_view; } }
    { fn f() { let _: fn(&ScriptState, ReplicatedClock) -> Reply = ScriptState::time; } }
    { fn f() { let _: fn(&ScriptState) -> Vec<(u64, bytes::Bytes)> = ScriptState::take_open_cursors; } }
    { fn f() { let _: fn(&ScriptState, std::sync::Arc<std::sync::atomic::AtomicBool>) = ScriptState::set_kill_flag; } }
    { fn f() { let _: fn(&ScriptState) = ScriptState::note_write; } }
    { fn f() { let _: fn(&ScriptState) -> bool = ScriptState::tried_write; } }
    { fn f() { let _: fn(&ScriptState) -> Vec<ChannelMessage> = ScriptState::take_published; } }
    { fn f() { let _: fn(&ScriptState, u8) -> Option<HashedKeys> = ScriptState::take_hashed_keys; } }
    { fn f() { let _: fn(&ScriptState) -> Vec<(Option<u8>, bytes::Bytes)> = ScriptState::take_undeclared_keys; } }
    { fn f() { let _: fn(&ScriptState) -> Option<Vec<bytes::Bytes>> = ScriptState::take_read_keys; } }
    { fn f<'it>(it: &'it ScriptState) -> &'it (impl ?Sized + Default + Send + Unpin) { it } }
    { fn f(it: *mut Calls) { let _: *mut (Vec<(u8, Vec<bytes::Bytes>)>) = it; } }
    { fn f() { let _: fn() = command::scripting::trace::begin; } }
    { fn f() { let _: fn() -> Calls = command::scripting::trace::end; } }
    { fn f() { let _: fn(u8) = command::scripting::trace::select; } }
    { fn f() { let _: &[Spec] = command::search::COMMANDS; } }
    { fn f(it: CursorAction) { CursorAction::Open { total: any::<usize>(), count: any::<usize>(), idle_ms: any::<u64>() }; CursorAction::Read { id: any::<u64>(), count: any::<Option<usize>>() }; CursorAction::Delete { id: any::<u64>() }; match it { CursorAction::Open { .. } | CursorAction::Read { .. } | CursorAction::Delete { .. } => {} } } }
    { fn f<'it>(it: &'it CursorAction) -> &'it (impl ?Sized + Clone + Copy + Send + Sync + Unpin) { it } }
    { fn f(it: CursorRequest) { CursorRequest { source: any::<CursorSource>(), action: any::<CursorAction>() }; } }
    { fn f<'it>(it: &'it CursorRequest) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f<'it>(it: &'it CursorSource) -> &'it (impl ?Sized + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { struct It<Marker>(Marker); impl<Marker> Pager for It<Marker> {
        fn keep(self: &Self, _: &[u8]) -> Result<(), command::outcome::Failure> { any() }
        fn ask(self: &Self, _: CursorRequest) { any() }
    } }
    { struct It<Marker>(Marker); impl<Marker> Pager for It<Marker> {
        fn keep(self: &Self, _: &[u8]) -> Result<(), command::outcome::Failure> { any() }
        fn ask(self: &Self, _: CursorRequest) { any() }
        fn note_orphans(self: &Self, _: Box<dyn Fn(&CursorSource) -> bool>) { any() }
    } }
    { fn f(it: &dyn Pager) {  } }
    { fn f() { let _: fn(&[bytes::Bytes], Option<usize>, u64) -> Option<Reply> = command::search::cursors::page_reply; } }
    { fn f() { let _: &[Spec] = command::session::administration::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::session::arakoon::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::session::connection::COMMANDS; } }
    { fn f() { let _: fn(&[bytes::Bytes]) -> Option<Vec<bytes::Bytes>> = command::session::data_settings::logged_reset; } }
    { fn f() { let _: &[Spec] = command::session::discovery::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::session::export::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::session::pubsub::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::session::server::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::session::transactions::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::set::algebra::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::set::members::COMMANDS; } }
    { fn f() { let _: usize = command::size_estimate::ENTRY_ESTIMATE_MAX; } }
    { fn f() { let _: fn(&Spec, &[bytes::Bytes]) -> bool = command::size_estimate::depends_on_values; } }
    { fn f() { let _: fn(&Spec, &[bytes::Bytes]) -> bool = command::size_estimate::duplicates_value; } }
    { fn f() { let _: fn(&Spec, &[bytes::Bytes]) -> usize = command::size_estimate::of_arguments; } }
    { fn f() { let _: fn(&Spec, &[bytes::Bytes]) -> usize = command::size_estimate::of_multi_key_read; } }
    { fn f() { let _: fn(&Spec, &[bytes::Bytes], &View<'_>) -> Result<usize, ReadError> = command::size_estimate::of_values; } }
    { fn f() { let _: fn(&Spec, &[bytes::Bytes]) -> usize = command::size_estimate::worst; } }
    { fn f() { let _: &[Spec] = command::sorted_set::algebra::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::sorted_set::members::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::sorted_set::pops::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::sorted_set::ranges::COMMANDS; } }
    { fn f(it: *mut AnyOf) { let _: *mut (&'static [&'static str]) = it; } }
    { fn f(it: Begin) { Begin::Index(any::<usize>()); Begin::Keyword { word: any::<&'static str>(), start: any::<usize>() }; Begin::Derived; Begin::Option { word: any::<&'static str>(), start: any::<usize>(), others: any::<&'static [(&'static str, usize)]>() }; match it { Begin::Index { .. } | Begin::Keyword { .. } | Begin::Derived { .. } | Begin::Option { .. } => {} } } }
    { fn f<'it>(it: &'it Begin) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Behaviour) { Behaviour::Scans; Behaviour::HasCursor; Behaviour::RepliesLater; Behaviour::RunsScript; Behaviour::RunsNamedScript; Behaviour::RunsFunction; Behaviour::ChecksScriptsExist; Behaviour::ShowsRunningFunction; Behaviour::LoadsFunctions; Behaviour::LoadsScript; Behaviour::Deletes; Behaviour::FlushesScripts; Behaviour::NeedsV1; Behaviour::ChangesDatabase; Behaviour::AppliesGroups; Behaviour::RunsOnce; Behaviour::NeedsCaller; Behaviour::Touches; Behaviour::ReadsValue; Behaviour::HadOppositeOomFlag; Behaviour::ReportsUse; match it { Behaviour::Scans { .. } | Behaviour::HasCursor { .. } | Behaviour::RepliesLater { .. } | Behaviour::RunsScript { .. } | Behaviour::RunsNamedScript { .. } | Behaviour::RunsFunction { .. } | Behaviour::ChecksScriptsExist { .. } | Behaviour::ShowsRunningFunction { .. } | Behaviour::LoadsFunctions { .. } | Behaviour::LoadsScript { .. } | Behaviour::Deletes { .. } | Behaviour::FlushesScripts { .. } | Behaviour::NeedsV1 { .. } | Behaviour::ChangesDatabase { .. } | Behaviour::AppliesGroups { .. } | Behaviour::RunsOnce { .. } | Behaviour::NeedsCaller { .. } | Behaviour::Touches { .. } | Behaviour::ReadsValue { .. } | Behaviour::HadOppositeOomFlag { .. } | Behaviour::ReportsUse { .. } => {} } } }
    { fn f<'it>(it: &'it Behaviour) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Category) { Category::Keyspace; Category::Read; Category::Write; Category::Set; Category::SortedSet; Category::List; Category::Hash; Category::String; Category::Bitmap; Category::HyperLogLog; Category::Geo; Category::Stream; Category::PubSub; Category::Admin; Category::Fast; Category::Slow; Category::Blocking; Category::Dangerous; Category::Connection; Category::Transaction; Category::Scripting; Category::Json; Category::Search; Category::Bloom; match it { Category::Keyspace { .. } | Category::Read { .. } | Category::Write { .. } | Category::Set { .. } | Category::SortedSet { .. } | Category::List { .. } | Category::Hash { .. } | Category::String { .. } | Category::Bitmap { .. } | Category::HyperLogLog { .. } | Category::Geo { .. } | Category::Stream { .. } | Category::PubSub { .. } | Category::Admin { .. } | Category::Fast { .. } | Category::Slow { .. } | Category::Blocking { .. } | Category::Dangerous { .. } | Category::Connection { .. } | Category::Transaction { .. } | Category::Scripting { .. } | Category::Json { .. } | Category::Search { .. } | Category::Bloom { .. } => {} } } }
    { fn f(it: Category) { let _: &[Category] = Category::ALL; } }
    { const fn f(a0: Category) -> &'static str { Category::name(a0) } }
    { fn f(it: Category) { let _: [Category; 2] = Category::OF_MODULES; } }
    { fn f() { let _: fn(Category) -> u16 = Category::module_version; } }
    { fn f<'it>(it: &'it Category) -> &'it (impl ?Sized + Clone + Copy + Eq + Ord + PartialEq + PartialOrd + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: *mut CheckAssertion) { let _: *mut (fn(&[bytes::Bytes]) -> Result<(), Reply>) = it; } }
    { fn f(it: Cost) { Cost { asked: any::<fn(&[bytes::Bytes]) -> usize>(), values: any::<fn(&[bytes::Bytes]) -> command::spec::Values>(), is_small_with_pages: any::<bool>() }; } }
    { fn f(it: Cost) { let _: Cost = Cost::ARGUMENTS; } }
    { fn f(it: Cost) { let _: Cost = Cost::VALUE; } }
    { fn f(it: Cost) { let _: Cost = Cost::PAGES; } }
    { fn f(it: Cost) { let _: Cost = Cost::COPY; } }
    { fn f(it: Cost) { let _: Cost = Cost::MANY; } }
    { fn f() { let _: fn(&Cost, &[bytes::Bytes]) -> bool = Cost::depends_on_values; } }
    { fn f<'it>(it: &'it Cost) -> &'it (impl ?Sized + Clone + Copy + Send + Sync + Unpin) { it } }
    { fn f(it: *mut Counterparts) { let _: *mut (fn(&[bytes::Bytes]) -> &'static [AnyOf]) = it; } }
    { fn f(it: Deprecated) { Deprecated { since: any::<&'static str>(), instead: any::<&'static str>() }; } }
    { fn f<'it>(it: &'it Deprecated) -> &'it (impl ?Sized + Clone + Copy + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Find) { Find::Range { last: any::<i32>(), step: any::<usize>(), limit: any::<usize>() }; Find::Counted { step: any::<usize>() }; match it { Find::Range { .. } | Find::Counted { .. } => {} } } }
    { fn f<'it>(it: &'it Find) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Flag) { Flag::Write; Flag::ReadOnly; Flag::DenyOom; Flag::Admin; Flag::PubSub; Flag::NoScript; Flag::Blocking; Flag::Loading; Flag::Stale; Flag::SkipSlowlog; Flag::Fast; Flag::NoAuth; Flag::NoAsyncLoading; Flag::Protected; Flag::NoMulti; Flag::AllowBusy; Flag::MovableKeys; match it { Flag::Write { .. } | Flag::ReadOnly { .. } | Flag::DenyOom { .. } | Flag::Admin { .. } | Flag::PubSub { .. } | Flag::NoScript { .. } | Flag::Blocking { .. } | Flag::Loading { .. } | Flag::Stale { .. } | Flag::SkipSlowlog { .. } | Flag::Fast { .. } | Flag::NoAuth { .. } | Flag::NoAsyncLoading { .. } | Flag::Protected { .. } | Flag::NoMulti { .. } | Flag::AllowBusy { .. } | Flag::MovableKeys { .. } => {} } } }
    { fn f(it: Flag) { let _: &[Flag] = Flag::ALL; } }
    { const fn f(a0: Flag) -> &'static str { Flag::name(a0) } }
    { fn f<'it>(it: &'it Flag) -> &'it (impl ?Sized + Clone + Copy + Eq + Ord + PartialEq + PartialOrd + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: command::spec::Group) { command::spec::Group::Arakoon; command::spec::Group::Bitmap; command::spec::Group::Bloom; command::spec::Group::Cluster; command::spec::Group::Connection; command::spec::Group::Generic; command::spec::Group::Geo; command::spec::Group::Hash; command::spec::Group::HyperLogLog; command::spec::Group::Json; command::spec::Group::List; command::spec::Group::PubSub; command::spec::Group::Scripting; command::spec::Group::Search; command::spec::Group::Sentinel; command::spec::Group::Server; command::spec::Group::Set; command::spec::Group::SortedSet; command::spec::Group::Stream; command::spec::Group::String; command::spec::Group::Transactions; match it { command::spec::Group::Arakoon { .. } | command::spec::Group::Bitmap { .. } | command::spec::Group::Bloom { .. } | command::spec::Group::Cluster { .. } | command::spec::Group::Connection { .. } | command::spec::Group::Generic { .. } | command::spec::Group::Geo { .. } | command::spec::Group::Hash { .. } | command::spec::Group::HyperLogLog { .. } | command::spec::Group::Json { .. } | command::spec::Group::List { .. } | command::spec::Group::PubSub { .. } | command::spec::Group::Scripting { .. } | command::spec::Group::Search { .. } | command::spec::Group::Sentinel { .. } | command::spec::Group::Server { .. } | command::spec::Group::Set { .. } | command::spec::Group::SortedSet { .. } | command::spec::Group::Stream { .. } | command::spec::Group::String { .. } | command::spec::Group::Transactions { .. } => {} } } }
    { fn f(it: command::spec::Group) { let _: &[command::spec::Group] = command::spec::Group::ALL; } }
    { const fn f(a0: command::spec::Group) -> &'static str { command::spec::Group::name(a0) } }
    { fn f() { let _: fn(command::spec::Group) -> Option<&'static str> = command::spec::Group::module; } }
    { fn f() { let _: fn(command::spec::Group) -> u16 = command::spec::Group::module_version; } }
    { fn f<'it>(it: &'it command::spec::Group) -> &'it (impl ?Sized + Clone + Copy + Eq + Ord + PartialEq + PartialOrd + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: KeyFlag) { KeyFlag::ReadOnly; KeyFlag::ReadWrite; KeyFlag::Overwrite; KeyFlag::Remove; KeyFlag::Access; KeyFlag::Update; KeyFlag::Insert; KeyFlag::Delete; KeyFlag::NotKey; match it { KeyFlag::ReadOnly { .. } | KeyFlag::ReadWrite { .. } | KeyFlag::Overwrite { .. } | KeyFlag::Remove { .. } | KeyFlag::Access { .. } | KeyFlag::Update { .. } | KeyFlag::Insert { .. } | KeyFlag::Delete { .. } | KeyFlag::NotKey { .. } => {} } } }
    { fn f(it: KeyFlag) { let _: &[KeyFlag] = KeyFlag::ALL; } }
    { const fn f(a0: KeyFlag) -> &'static str { KeyFlag::name(a0) } }
    { fn f<'it>(it: &'it KeyFlag) -> &'it (impl ?Sized + Clone + Copy + Eq + Ord + PartialEq + PartialOrd + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: *mut KeyFlags) { let _: *mut (&'static [KeyFlag]) = it; } }
    { fn f(it: KeySpec) { KeySpec { flags: any::<KeyFlags>(), flags_of_call: any::<Option<fn(&[bytes::Bytes]) -> KeyFlags>>(), begin: any::<Begin>(), find: any::<Find>() }; } }
    { const fn f(a0: usize, a1: KeyFlags) -> KeySpec { KeySpec::at(a0, a1) } }
    { const fn f(a0: usize, a1: i32, a2: KeyFlags) -> KeySpec { KeySpec::range(a0, a1, a2) } }
    { const fn f(a0: usize, a1: KeyFlags) -> KeySpec { KeySpec::counted(a0, a1) } }
    { const fn f(a0: KeySpec) -> KeySpec { KeySpec::with_values(a0) } }
    { fn f() { let _: fn(&KeySpec, &[bytes::Bytes]) -> KeyFlags = KeySpec::flags_for; } }
    { fn f(a0: &KeySpec, a1: &[bytes::Bytes]) -> impl std::iter::Iterator<Item = usize> + Clone + use<> { KeySpec::positions(a0, a1) } }
    { fn f<'it>(it: &'it KeySpec) -> &'it (impl ?Sized + Clone + Copy + Send + Sync + Unpin) { it } }
    { fn f(it: More) { let _: &'static [Spec] = it.subcommands; let _: &'static [Behaviour] = it.behaviours; let _: &'static [Category] = it.categories; let _: Counterparts = it.counterparts; let _: Option<SelectVariant> = it.variant; let _: Option<ReachOf> = it.reach; let _: Option<ParsedKeysOf> = it.parsed_keys; let _: &'static [Tip] = it.tips; let _: Option<Deprecated> = it.deprecated; let _: fn(&[bytes::Bytes]) -> u8 = it.level; let _: fn(&[bytes::Bytes]) -> u16 = it.min_version; let _: Option<CheckAssertion> = it.assertion; let _: Option<WaitsOf> = it.waits; let _: Option<SubjectsOf> = it.audit; } }
    { fn f(it: More) { let _: More = More::NONE; } }
    { fn f<'it>(it: &'it More) -> &'it (impl ?Sized + Clone + Copy + Send + Sync + Unpin) { it } }
    { fn f(it: *mut ParsedKeysOf) { let _: *mut (fn(&[bytes::Bytes]) -> Option<(&[bytes::Bytes], KeyFlags)>) = it; } }
    { fn f<'a>(it: Reach<'a>) { let _: Reach<'a> = Reach { prefix: any::<&'a [u8]>(), flags: any::<KeyFlags>(), option: any::<Option<&'static str>>() }; } }
    { fn f<'it, 'a>(it: &'it Reach<'a>) -> &'it (impl ?Sized + Clone + Copy + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: *mut ReachOf) { let _: *mut (fn(&[bytes::Bytes]) -> Option<Reach<'_>>) = it; } }
    { fn f(it: *mut SelectVariant) { let _: *mut (fn(&[bytes::Bytes]) -> Option<&'static Spec>) = it; } }
    { fn f(it: Sharing) { Sharing::Queue; Sharing::Group(any::<bytes::Bytes>()); Sharing::Readers; match it { Sharing::Queue { .. } | Sharing::Group { .. } | Sharing::Readers { .. } => {} } } }
    { fn f<'it>(it: &'it Sharing) -> &'it (impl ?Sized + Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Tip) { Tip::NondeterministicOutput; Tip::NondeterministicOutputOrder; Tip::RequestAllNodes; Tip::RequestAllShards; Tip::RequestMultiShard; Tip::RequestSpecial; Tip::ResponseAggMin; Tip::ResponseAggSum; Tip::ResponseAllSucceeded; Tip::ResponseSpecial; match it { Tip::NondeterministicOutput { .. } | Tip::NondeterministicOutputOrder { .. } | Tip::RequestAllNodes { .. } | Tip::RequestAllShards { .. } | Tip::RequestMultiShard { .. } | Tip::RequestSpecial { .. } | Tip::ResponseAggMin { .. } | Tip::ResponseAggSum { .. } | Tip::ResponseAllSucceeded { .. } | Tip::ResponseSpecial { .. } => {} } } }
    { fn f(it: Tip) { let _: &[Tip] = Tip::ALL; } }
    { const fn f(a0: Tip) -> &'static str { Tip::name(a0) } }
    { fn f<'it>(it: &'it Tip) -> &'it (impl ?Sized + Clone + Copy + Eq + Ord + PartialEq + PartialOrd + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: command::spec::Values) { command::spec::Values::Nothing; command::spec::Values::First; command::spec::Values::Copied; command::spec::Values::FirstTwice; command::spec::Values::LongestFrom(any::<usize>()); command::spec::Values::Many; match it { command::spec::Values::Nothing { .. } | command::spec::Values::First { .. } | command::spec::Values::Copied { .. } | command::spec::Values::FirstTwice { .. } | command::spec::Values::LongestFrom { .. } | command::spec::Values::Many { .. } => {} } } }
    { fn f<'it>(it: &'it command::spec::Values) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'a>(it: Waits<'a>) { let _: Waits<'a> = Waits { keys: any::<&'a [bytes::Bytes]>(), timeout: any::<&'a bytes::Bytes>(), timeout_ms: any::<fn(&bytes::Bytes) -> Result<u64, Reply>>(), sharing: any::<Sharing>() }; } }
    { fn f<'it, 'a>(it: &'it Waits<'a>) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: *mut WaitsOf) { let _: *mut (fn(&[bytes::Bytes]) -> Option<Waits<'_>>) = it; } }
    { fn f() { let _: KeyFlags = command::spec::access::ADD; } }
    { fn f() { let _: KeyFlags = command::spec::access::CHANGE; } }
    { fn f() { let _: KeyFlags = command::spec::access::DROP; } }
    { fn f() { let _: KeyFlags = command::spec::access::EDIT; } }
    { fn f() { let _: KeyFlags = command::spec::access::INSERT; } }
    { fn f() { let _: KeyFlags = command::spec::access::INSPECT; } }
    { fn f() { let _: KeyFlags = command::spec::access::OVERWRITE; } }
    { fn f() { let _: KeyFlags = command::spec::access::READ; } }
    { fn f() { let _: KeyFlags = command::spec::access::REMOVE; } }
    { fn f() { let _: KeyFlags = command::spec::access::SHARD_CHANNEL; } }
    { fn f() { let _: KeyFlags = command::spec::access::TAKE; } }
    { fn f() { let _: KeyFlags = command::spec::access::UPDATE; } }
    { fn f<'a>(a0: impl std::iter::IntoIterator<Item = &'a Vec<bytes::Bytes>>) -> Vec<Reply> { command::stored_reply::of_calls(a0) } }
    { fn f() { let _: fn(&mut Vec<u8>, &Reply) = command::stored_reply::put_reply; } }
    { fn f() { let _: fn(&mut bytes::Bytes) -> Option<Reply> = command::stored_reply::take_reply; } }
    { fn f() { let _: fn(&[Reply]) -> Option<Vec<Vec<bytes::Bytes>>> = command::stored_reply::to_calls; } }
    { fn f() { let _: &[Spec] = command::stream::claims::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::stream::deletion::COMMANDS; } }
    { fn f() { let _: fn(&mut Keyspace<'_>, &[u8], &rdb::Stream) -> Result<(), command::outcome::Failure> = command::stream::dump::put; } }
    { fn f() { let _: &[Spec] = command::stream::entries::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::stream::groups::COMMANDS; } }
    { fn f() { let _: fn(&[bytes::Bytes]) -> bytes::Bytes = command::stream::id_of_content; } }
    { fn f() { let _: &[Spec] = command::stream::info::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::stream::reading::COMMANDS; } }
    { fn f() { let _: fn(&Spec, &[bytes::Bytes]) -> bool = command::stream::reading::blocks_in_v1; } }
    { fn f() { let _: fn(&[bytes::Bytes]) -> bool = command::stream::reading::has_claim; } }
    { fn f() { let _: fn(&View<'_>, &[bytes::Bytes]) -> Result<Vec<bytes::Bytes>, command::outcome::Failure> = command::stream::reading::with_last_ids; } }
    { fn f() { let _: &[Spec] = command::stream::trimming::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::string::bitfield::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::string::bits::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::string::compare::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::string::counters::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::string::hyperloglog::COMMANDS; } }
    { fn f() { let _: fn(&[u8]) -> Option<Vec<u8>> = command::string::hyperloglog::registers_of; } }
    { fn f() { let _: &[Spec] = command::string::lcs::COMMANDS; } }
    { fn f(it: LongDouble) { let _: LongDouble = LongDouble::ZERO; } }
    { fn f() { let _: fn(&LongDouble) -> bool = LongDouble::is_infinite; } }
    { fn f() { let _: fn(&[u8]) -> Option<LongDouble> = LongDouble::parse; } }
    { fn f() { let _: fn(&LongDouble, &LongDouble) -> Option<LongDouble> = LongDouble::add; } }
    { fn f() { let _: fn(&LongDouble) -> String = LongDouble::print; } }
    { fn f<'it>(it: &'it LongDouble) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: &[Spec] = command::string::mset::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::string::set::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::string::values::COMMANDS; } }
    { fn f() -> impl std::iter::Iterator<Item = &'static Spec> { command::table::all() } }
    { fn f() -> impl std::iter::Iterator<Item = &'static Spec> { command::table::all_with_subcommands() } }
    { fn f() { let _: fn(usize) -> Option<&'static Spec> = command::table::at; } }
    { fn f() { let _: fn(&[bytes::Bytes]) -> Option<&'static Spec> = command::table::find_call; } }
    { fn f() { let _: fn(&[u8]) -> Option<&'static Spec> = command::table::find_full; } }
    { fn f() { let _: fn(&[u8]) -> Option<(usize, &'static Spec)> = command::table::find_with_index; } }
    { fn f() { let _: fn() -> usize = command::table::index_count; } }
    { fn f() { let _: fn(&Spec) -> Option<usize> = command::table::index_of; } }
    { fn f() { let _: fn(usize, &Spec, &[bytes::Bytes]) -> usize = command::table::index_of_call; } }
    { fn f() { let _: fn(&std::sync::Arc<User>) -> Option<Caller> = Caller::of; } }
    { fn f() { let _: fn(&std::sync::Arc<User>) -> Caller = Caller::new; } }
    { fn f() { let _: fn(&Caller) -> Vec<Denial> = Caller::take_denials; } }
    { fn f<'it>(it: &'it Caller) -> &'it (impl ?Sized + Unpin) { it } }
    { fn f(it: command::users::Change) { command::users::Change::SetUser; command::users::Change::DeleteUsers; command::users::Change::Load; command::users::Change::RequirePass; match it { command::users::Change::SetUser { .. } | command::users::Change::DeleteUsers { .. } | command::users::Change::Load { .. } | command::users::Change::RequirePass { .. } => {} } } }
    { fn f() { let _: fn(&Resolved<'_>) -> Option<command::users::Change> = command::users::Change::of; } }
    { fn f() { let _: fn(command::users::Change, Admitted<'_>, &UserTable) -> bool = command::users::Change::is_idle; } }
    { fn f<E: From<Reply>>(a0: command::users::Change, a1: Admitted<'_>, a2: impl FnOnce() -> Result<Vec<bytes::Bytes>, E>) -> Result<Vec<bytes::Bytes>, E> { command::users::Change::logged_form::<E>(a0, a1, a2) } }
    { fn f<'it>(it: &'it command::users::Change) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Denied) { Denied { context: any::<DeniedIn>(), denial: any::<Denial>() }; } }
    { fn f<'it>(it: &'it Denied) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: DeniedIn) { DeniedIn::TopLevel; DeniedIn::Transaction; DeniedIn::Script; match it { DeniedIn::TopLevel { .. } | DeniedIn::Transaction { .. } | DeniedIn::Script { .. } => {} } } }
    { fn f() { let _: fn(DeniedIn) -> &'static str = DeniedIn::name; } }
    { fn f<'it>(it: &'it DeniedIn) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: &str = command::users::HIDDEN_PASSWORD; } }
    { fn f() { let _: fn(Vec<User>, Option<PasswordHash>) -> Result<Seed, String> = Seed::new; } }
    { fn f() { let _: for<'it> fn(&'it Seed) -> &'it [std::sync::Arc<User>] = Seed::users; } }
    { fn f() { let _: fn(&Seed) -> Vec<UserRow> = Seed::rows; } }
    { fn f() { let _: fn(&Seed) -> u16 = Seed::min_version; } }
    { fn f() { let _: fn(&Seed) -> Seeded = Seed::parts; } }
    { fn f() { let _: for<'it> fn(&'it Seed) -> Option<&'it std::sync::Arc<User>> = Seed::default_user; } }
    { fn f() { let _: fn(&Seed) -> bool = Seed::is_open; } }
    { fn f() { let _: fn(&Seed, &std::sync::Arc<UserTable>) -> std::sync::Arc<UserTable> = Seed::joined_with; } }
    { fn f<'a>(a0: &'a Seed, a1: &'a UserTable) -> impl std::iter::Iterator<Item = &'a bytes::Bytes> { Seed::ignored_in(a0, a1) } }
    { fn f<'it>(it: &'it Seed) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: u64 = command::users::USERS_BYTES_MAX; } }
    { fn f() { let _: u32 = command::users::USERS_MAX; } }
    { fn f() { let _: fn(&dyn Rows) -> Result<UserTable, StoreError> = UserTable::read; } }
    { fn f() { let _: for<'it> fn(&'it UserTable, &[u8]) -> Option<&'it std::sync::Arc<User>> = UserTable::get; } }
    { fn f() { let _: fn(&UserTable, &[u8]) -> Option<u64> = UserTable::creation; } }
    { fn f() { let _: for<'it> fn(&'it UserTable) -> &'it std::sync::Arc<User> = UserTable::default_user; } }
    { fn f<'it>(a0: &'it UserTable) -> impl std::iter::Iterator<Item = &'it std::sync::Arc<User>> { UserTable::iter(a0) } }
    { fn f() { let _: fn(&UserTable) -> bool = UserTable::is_open; } }
    { fn f() { let _: fn(&UserTable) -> bool = UserTable::has_certificate_users; } }
    { fn f() { let _: fn(&UserTable) -> bool = UserTable::has_users; } }
    { fn f() { let _: fn(&UserTable) -> Seeded = UserTable::seeded; } }
    { fn f<'it>(it: &'it UserTable) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'a>(a0: impl std::iter::Iterator<Item = &'a User>, a1: bool) -> bool { command::users::has_manager(a0, a1) } }
    { fn f() { let _: fn(&[std::sync::Arc<User>]) -> Vec<bytes::Bytes> = command::users::load_form; } }
    { fn f() { let _: fn(&[std::sync::Arc<User>]) -> Vec<bytes::Bytes> = command::users::load_form_for_certificates; } }
    { fn f() { let _: fn(&User) -> bool = command::users::needs_no_password; } }
    { fn f(it: Allowed) { Allowed::No; Allowed::Yes; Allowed::Local; match it { Allowed::No { .. } | Allowed::Yes { .. } | Allowed::Local { .. } => {} } } }
    { fn f() { let _: fn(Allowed) -> &'static str = Allowed::name; } }
    { fn f<'it>(it: &'it Allowed) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: AuthConfig) { AuthConfig { password: any::<Option<PasswordSource>>(), users_file: any::<Option<std::path::PathBuf>>() }; } }
    { fn f() { let _: fn(&AuthConfig) -> bool = AuthConfig::is_set; } }
    { fn f() { let _: fn(&AuthConfig) -> Result<Option<Secret>, String> = AuthConfig::read_password; } }
    { fn f<'it>(it: &'it AuthConfig) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { struct It<Marker>(Marker); impl<Marker> Choice for It<Marker> where Self: Copy + PartialEq + 'static {
        const WORDS: &[(Self, &str)] = any();
    } }
    { struct It<Marker>(Marker); impl<Marker> Choice for It<Marker> where Self: Copy + PartialEq + 'static {
        const WORDS: &[(Self, &str)] = any();
        fn name(self: Self) -> &'static str { any() }
        fn parse(_: &str) -> Option<Self> { any() }
    } }
    { fn f<'it>(it: &'it ClientTlsMode) -> &'it (impl ?Sized + Choice) { it } }
    { fn f<'it>(it: &'it PeerTlsMode) -> &'it (impl ?Sized + Choice) { it } }
    { fn f<'it>(it: &'it ClientCertificates) -> &'it (impl ?Sized + Choice) { it } }
    { fn f<'it>(it: &'it ReplicaReads) -> &'it (impl ?Sized + Choice) { it } }
    { fn f<'it>(it: &'it OnZoneLoss) -> &'it (impl ?Sized + Choice) { it } }
    { fn f(it: ClientCertificates) { ClientCertificates::Off; ClientCertificates::Optional; ClientCertificates::Required; match it { ClientCertificates::Off { .. } | ClientCertificates::Optional { .. } | ClientCertificates::Required { .. } => {} } } }
    { fn f<'it>(it: &'it ClientCertificates) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: ClientTlsMode) { ClientTlsMode::Off; ClientTlsMode::Accept; ClientTlsMode::Require; match it { ClientTlsMode::Off { .. } | ClientTlsMode::Accept { .. } | ClientTlsMode::Require { .. } => {} } } }
    { fn f<'it>(it: &'it ClientTlsMode) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: ClusterConfig) { ClusterConfig { id: any::<String>(), lease: any::<std::time::Duration>(), snapshot_every_bytes: any::<u64>(), log_segment_bytes: any::<u64>(), log_keep_bytes: any::<u64>(), disk_reserve_bytes: any::<u64>(), upgrade_after: any::<Option<std::time::Duration>>(), debug_command: any::<Allowed>(), redis_cluster: any::<bool>(), events: any::<EventClasses>(), output_limits: any::<OutputLimits>(), replica_reads: any::<ReplicaReads>(), on_zone_loss: any::<OnZoneLoss>(), preferred_zone: any::<Option<String>>(), expected_backups: any::<u8>() }; } }
    { fn f<'it>(it: &'it ClusterConfig) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Config) { Config { cluster: any::<ClusterConfig>(), nodes: any::<Vec<NodeConfig>>(), auth: any::<AuthConfig>(), tls: any::<TlsConfig>() }; } }
    { fn f() { let _: fn(&Config) -> Vec<(String, String)> = Config::shared_settings; } }
    { fn f() { let _: fn(&std::path::Path) -> Result<Config, ConfigError> = Config::load; } }
    { fn f() { let _: fn(&std::path::Path, &str) -> Result<Config, ConfigError> = Config::parse; } }
    { fn f() { let _: fn(std::net::IpAddr, u16, &std::path::Path) -> Config = Config::single; } }
    { fn f() { let _: for<'it> fn(&'it Config, &str) -> Option<&'it NodeConfig> = Config::node; } }
    { fn f() { let _: fn(&Config, &NodeConfig) -> usize = Config::nodes_on_machine; } }
    { fn f() { let _: fn(&Config, &str) -> Option<Membership> = Config::membership; } }
    { fn f() { let _: fn(&Config) -> Vec<paxos::Member> = Config::members; } }
    { fn f() { let _: fn(&Config) -> Vec<String> = Config::warnings; } }
    { fn f<'it>(it: &'it Config) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: ConfigError) { ConfigError { file: any::<std::path::PathBuf>(), line: any::<Option<usize>>(), message: any::<String>() }; } }
    { fn f<'it>(it: &'it ConfigError) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::error::Error + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f() { let _: u64 = config::DISK_RESERVE_BYTES_DEFAULT; } }
    { fn f(it: EngineKind) { EngineKind::Sled; EngineKind::Fjall; match it { EngineKind::Sled { .. } | EngineKind::Fjall { .. } => {} } } }
    { fn f() { let _: fn(EngineKind) -> &'static str = EngineKind::name; } }
    { fn f() { let _: fn(&str) -> Result<EngineKind, String> = EngineKind::parse; } }
    { fn f<'it>(it: &'it EngineKind) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: KeyPairFiles) { KeyPairFiles { cert: any::<std::path::PathBuf>(), key: any::<std::path::PathBuf>() }; } }
    { fn f<'it>(it: &'it KeyPairFiles) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: std::time::Duration = config::LEASE_DEFAULT; } }
    { fn f() { let _: std::time::Duration = config::LEASE_MAX; } }
    { fn f() { let _: std::time::Duration = config::LEASE_MIN; } }
    { fn f() { let _: u64 = config::LOG_KEEP_BYTES_DEFAULT; } }
    { fn f() { let _: u64 = config::LOG_SEGMENT_BYTES_DEFAULT; } }
    { fn f() { let _: u64 = config::MEMORY_BYTES_MIN; } }
    { fn f() { let _: usize = config::NODES_MAX; } }
    { fn f(it: NodeConfig) { NodeConfig { name: any::<String>(), client: any::<String>(), advertise: any::<Option<String>>(), peer: any::<String>(), peer_listen: any::<Option<String>>(), http: any::<Option<String>>(), sentinel: any::<Option<String>>(), proxy: any::<Option<String>>(), dir: any::<std::path::PathBuf>(), zone: any::<Option<String>>(), role: any::<MemberRole>(), memory_bytes: any::<Option<u64>>(), cache_bytes: any::<Option<u64>>(), engine: any::<EngineKind>(), io_threads: any::<Option<u8>>(), proxy_timeout: any::<Option<std::time::Duration>>(), has_keep_awake: any::<bool>(), tls: any::<NodeTlsConfig>() }; } }
    { fn f() { let _: for<'it> fn(&'it NodeConfig) -> &'it str = NodeConfig::advertised; } }
    { fn f() { let _: for<'it> fn(&'it NodeConfig) -> &'it str = NodeConfig::peer_listening; } }
    { fn f<'it>(a0: &'it NodeConfig) -> impl std::iter::Iterator<Item = (&'static str, &'it str)> { NodeConfig::further_client_ports(a0) } }
    { fn f<'it>(it: &'it NodeConfig) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: NodeTlsConfig) { NodeTlsConfig { name: any::<String>(), for_clients: any::<KeyPairFiles>(), for_peers: any::<KeyPairFiles>() }; } }
    { fn f() { let _: fn(&TlsDirectory, &str) -> NodeTlsConfig = NodeTlsConfig::in_directory; } }
    { fn f<'it>(it: &'it NodeTlsConfig) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: OnZoneLoss) { OnZoneLoss::Stop; OnZoneLoss::Continue; match it { OnZoneLoss::Stop { .. } | OnZoneLoss::Continue { .. } => {} } } }
    { fn f<'it>(it: &'it OnZoneLoss) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: OutputLimit) { OutputLimit { hard_bytes: any::<u64>(), soft_bytes: any::<u64>(), soft_seconds: any::<u64>() }; } }
    { fn f<'it>(it: &'it OutputLimit) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f(it: OutputLimits) { OutputLimits { normal: any::<OutputLimit>(), replica: any::<OutputLimit>(), pubsub: any::<OutputLimit>() }; } }
    { fn f() { let _: fn(OutputLimits, &str) -> Result<OutputLimits, &'static str> = OutputLimits::with; } }
    { fn f<'it>(it: &'it OutputLimits) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f() { let _: std::time::Duration = config::PROXY_TIMEOUT_DEFAULT; } }
    { fn f(it: PasswordSource) { PasswordSource::Inline(any::<Secret>()); PasswordSource::File(any::<std::path::PathBuf>()); PasswordSource::Environment(any::<String>()); match it { PasswordSource::Inline { .. } | PasswordSource::File { .. } | PasswordSource::Environment { .. } => {} } } }
    { fn f<'it>(it: &'it PasswordSource) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: PeerTlsMode) { PeerTlsMode::Off; PeerTlsMode::Accept; PeerTlsMode::Dial; PeerTlsMode::Require; match it { PeerTlsMode::Off { .. } | PeerTlsMode::Accept { .. } | PeerTlsMode::Dial { .. } | PeerTlsMode::Require { .. } => {} } } }
    { fn f<'it>(it: &'it PeerTlsMode) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + Ord + PartialEq + PartialOrd + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: ReplicaReads) { ReplicaReads::Redirect; ReplicaReads::Consistent; match it { ReplicaReads::Redirect { .. } | ReplicaReads::Consistent { .. } => {} } } }
    { fn f<'it>(it: &'it ReplicaReads) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: u64 = config::SNAPSHOT_EVERY_BYTES_DEFAULT; } }
    { fn f() { let _: for<'it> fn(&'it Secret) -> &'it str = Secret::expose; } }
    { fn f<'it>(it: &'it Secret) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: &str = config::TLS_DIR_DEFAULT; } }
    { fn f(it: TlsConfig) { TlsConfig { clients: any::<ClientTlsMode>(), peers: any::<PeerTlsMode>(), client_certificates: any::<ClientCertificates>(), certificate_users: any::<bool>(), dir: any::<TlsDirectory>(), ca: any::<Option<std::path::PathBuf>>(), client_ca: any::<std::path::PathBuf>(), peer_ca: any::<std::path::PathBuf>() }; } }
    { fn f() { let _: fn(&std::path::Path) -> TlsConfig = TlsConfig::off; } }
    { fn f() { let _: fn(&TlsConfig) -> bool = TlsConfig::has_certificate_logins; } }
    { fn f<'it>(it: &'it TlsConfig) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: TlsDirectory) { TlsDirectory(any::<std::path::PathBuf>()); } }
    { fn f() { let _: fn(&TlsDirectory) -> KeyPairFiles = TlsDirectory::authority; } }
    { fn f() { let _: fn(&TlsDirectory) -> KeyPairFiles = TlsDirectory::peer_authority; } }
    { fn f() { let _: fn(&TlsDirectory, &str) -> KeyPairFiles = TlsDirectory::node; } }
    { fn f() { let _: fn(&TlsDirectory, &str) -> KeyPairFiles = TlsDirectory::peer; } }
    { fn f() { let _: fn(&TlsDirectory, &str) -> KeyPairFiles = TlsDirectory::user; } }
    { fn f<'it>(it: &'it TlsDirectory) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: std::time::Duration = config::UPGRADE_AFTER_DEFAULT; } }
    { fn f() { let _: fn(&str) -> Result<(), &'static str> = config::check_address; } }
    { fn f() { let _: fn(&str) -> Result<(), String> = config::check_name; } }
    { fn f() { let _: fn(&str) -> bool = config::is_unspecified; } }
    { fn f() { let _: fn(&Config, &paxos::Member) -> String = config::joined_config; } }
    { fn f() { let _: fn(&str) -> Result<String, String> = config::parse_address; } }
    { fn f() { let _: fn(&str) -> Result<String, String> = config::parse_listening_address; } }
    { fn f() { let _: fn(&str) -> Result<u64, String> = config::parse_memory; } }
    { fn f() { let _: fn(&str) -> Result<std::time::Duration, String> = config::parse_proxy_timeout; } }
    { fn f() { let _: fn(&std::path::Path, usize) -> Result<Vec<u8>, String> = config::read_bounded; } }
    { fn f() { let _: fn(&str) -> Result<(), String> = config::refuse_shell_expansion; } }
    { fn f() { let _: fn(&str) -> Result<(), String> = config::refuse_url; } }
    { fn f() { let _: fn(&[u8]) -> Result<String, String> = config::secrets::decode; } }
    { fn f() { let _: fn(&std::path::Path, usize) -> Result<String, String> = config::secrets::from_file; } }
    { fn f() { let _: fn(&str) -> Option<Vec<u8>> = config::secrets::from_variable; } }
    { fn f(it: dev::Options) { dev::Options { nodes: any::<u16>(), port: any::<u16>(), dir: any::<std::path::PathBuf>(), no_redis_cluster: any::<bool>(), tls: any::<bool>(), no_restart: any::<bool>() }; } }
    { fn f<'it>(it: &'it dev::Options) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&dev::Options, Option<&str>) -> anyhow::Result<std::process::ExitCode> = dev::run; } }
    { fn f(it: directory::ClusterIdentity) { directory::ClusterIdentity { identity: any::<keyspace::Identity>(), members: any::<Vec<String>>(), list: any::<Option<(MemberList, NodeId)>>() }; } }
    { fn f() { let _: fn(keyspace::Identity, Vec<String>) -> directory::ClusterIdentity = directory::ClusterIdentity::new; } }
    { fn f() { let _: fn(MemberList, NodeId) -> directory::ClusterIdentity = directory::ClusterIdentity::of_list; } }
    { fn f() { let _: fn(&Membership) -> Option<directory::ClusterIdentity> = directory::ClusterIdentity::of_members; } }
    { fn f() { let _: fn(&directory::ClusterIdentity, &str) -> Option<NodeId> = directory::ClusterIdentity::id_of; } }
    { fn f() { let _: fn(&std::path::Path) -> anyhow::Result<Option<directory::ClusterIdentity>> = directory::ClusterIdentity::read; } }
    { fn f() { let _: fn(&directory::ClusterIdentity, &std::path::Path) -> std::io::Result<()> = directory::ClusterIdentity::write; } }
    { fn f() { let _: fn(&directory::ClusterIdentity) -> Vec<u8> = directory::ClusterIdentity::encode; } }
    { fn f() { let _: fn(&directory::ClusterIdentity, directory::ServerOptions) -> anyhow::Result<directory::ServerOptions> = directory::ClusterIdentity::arrange; } }
    { fn f<'it>(it: &'it directory::ClusterIdentity) -> &'it (impl ?Sized + Clone + Eq + From<&'it ClusterRecord> + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: directory::ServerOptions) { directory::ServerOptions { config: any::<Config>(), membership: any::<std::sync::Arc<Membership>>(), standalone: any::<bool>(), skip_failed_commands: any::<bool>() }; } }
    { fn f() { let _: fn(Config, &str, &std::path::Path) -> anyhow::Result<directory::ServerOptions> = directory::ServerOptions::for_node; } }
    { fn f() { let _: fn(Config) -> directory::ServerOptions = directory::ServerOptions::standalone; } }
    { fn f() { let _: for<'it> fn(&'it directory::ServerOptions) -> &'it NodeConfig = directory::ServerOptions::node; } }
    { fn f<'it>(it: &'it directory::ServerOptions) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&std::path::Path, Option<directory::ClusterIdentity>) -> ClusterFile = ClusterFile::new; } }
    { fn f() { let _: fn(&ClusterFile, directory::ClusterIdentity) -> std::io::Result<()> = ClusterFile::update; } }
    { fn f<'it>(it: &'it ClusterFile) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f() { let _: fn(&std::path::Path) -> anyhow::Result<()> = directory::data_directory::check_new; } }
    { fn f() { let _: fn(&dyn Disk, &std::path::Path) -> anyhow::Result<()> = directory::data_directory::create; } }
    { fn f() { let _: fn(&dyn Disk, &std::path::Path) -> anyhow::Result<()> = directory::data_directory::delete_data; } }
    { fn f() { let _: fn(&std::path::Path) -> anyhow::Result<std::fs::File> = directory::data_directory::lock; } }
    { fn f() { let _: fn(&std::path::Path) = directory::data_directory::make_private; } }
    { fn f() { let _: fn(&std::path::Path) -> Vec<(std::path::PathBuf, u32)> = directory::data_directory::open_to_others; } }
    { fn f() { let _: fn(&std::path::Path, paxos::Index) -> std::io::Result<()> = directory::expect_users; } }
    { fn f(it: MemoryPlan) { MemoryPlan { store: any::<StoreOptions>(), engine_cache_bytes: any::<u64>(), write_buffers_bytes: any::<Option<u64>>() }; } }
    { fn f() { let _: fn(&Config, &NodeConfig) -> MemoryPlan = MemoryPlan::of; } }
    { fn f() { let _: fn(u64, Option<u64>, EngineKind) -> MemoryPlan = MemoryPlan::divide; } }
    { fn f() { let _: fn(&MemoryPlan) -> u64 = MemoryPlan::vector_cache_bytes; } }
    { fn f() { let _: fn(&MemoryPlan) -> Option<String> = MemoryPlan::warning; } }
    { fn f<'it>(it: &'it MemoryPlan) -> &'it (impl ?Sized + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn() -> u64 = directory::memory_plan::usable_bytes; } }
    { fn f() { let _: fn(&directory::ServerOptions, Option<&directory::ClusterIdentity>) -> anyhow::Result<directory::ServerOptions> = directory::open::in_member_order; } }
    { fn f() { let _: fn(&directory::ServerOptions) -> u64 = directory::open::memory_bytes; } }
    { fn f() { let _: fn(&directory::ServerOptions) -> NewCluster = directory::open::new_cluster; } }
    { fn f() { let _: fn() -> Incarnation = directory::open::new_incarnation; } }
    { fn f() { let _: fn(&directory::ServerOptions, Incarnation, &EarlyStop) -> anyhow::Result<OpenedNode> = directory::open::open; } }
    { fn f() { let _: fn(&directory::ServerOptions, &std::sync::Arc<dyn Disk>) -> anyhow::Result<OpenedNode> = directory::open::open_offline; } }
    { fn f() { let _: fn(&directory::ServerOptions, Incarnation) -> anyhow::Result<()> = directory::open::prepare_restart; } }
    { fn f() { let _: fn(&std::path::Path, u64) -> anyhow::Result<Store> = directory::open::temporary_store; } }
    { fn f(it: UsersMarker) { let _: Option<paxos::Index> = it.at_start; } }
    { fn f() { let _: fn(&std::path::Path) -> std::io::Result<UsersMarker> = UsersMarker::read; } }
    { fn f() { let _: fn(&UsersMarker, &AppliedUsers) = UsersMarker::update; } }
    { fn f<'it>(it: &'it UsersMarker) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f() { let _: u64 = disk::BLOCK_BYTES; } }
    { struct It<Marker>(Marker); impl<Marker> Disk for It<Marker> where Self: Send + Sync {
        fn open(self: &Self, _: &std::path::Path, _: Open) -> std::io::Result<std::sync::Arc<dyn DiskFile>> { any() }
        fn rename(self: &Self, _: &std::path::Path, _: &std::path::Path) -> std::io::Result<()> { any() }
        fn remove(self: &Self, _: &std::path::Path) -> std::io::Result<()> { any() }
        fn list(self: &Self, _: &std::path::Path) -> std::io::Result<Vec<String>> { any() }
        fn create_directory(self: &Self, _: &std::path::Path) -> std::io::Result<()> { any() }
        fn sync_directory(self: &Self, _: &std::path::Path) -> std::io::Result<()> { any() }
        fn bytes_free(self: &Self, _: &std::path::Path) -> std::io::Result<u64> { any() }
    } }
    { struct It<Marker>(Marker); impl<Marker> Disk for It<Marker> where Self: Send + Sync {
        fn open(self: &Self, _: &std::path::Path, _: Open) -> std::io::Result<std::sync::Arc<dyn DiskFile>> { any() }
        fn rename(self: &Self, _: &std::path::Path, _: &std::path::Path) -> std::io::Result<()> { any() }
        fn remove(self: &Self, _: &std::path::Path) -> std::io::Result<()> { any() }
        fn list(self: &Self, _: &std::path::Path) -> std::io::Result<Vec<String>> { any() }
        fn create_directory(self: &Self, _: &std::path::Path) -> std::io::Result<()> { any() }
        fn sync_directory(self: &Self, _: &std::path::Path) -> std::io::Result<()> { any() }
        fn bytes_free(self: &Self, _: &std::path::Path) -> std::io::Result<u64> { any() }
        fn link(self: &Self, _: &std::path::Path, _: &std::path::Path) -> std::io::Result<()> { any() }
    } }
    { fn f(it: &dyn Disk) {  } }
    { fn f<'it>(it: &'it RealDisk) -> &'it (impl ?Sized + Disk) { it } }
    { fn f<'it>(it: &'it SimulatedDisk) -> &'it (impl ?Sized + Disk) { it } }
    { fn f<'it>(it: &'it PartialLog) -> &'it (impl ?Sized + Disk) { it } }
    { struct It<Marker>(Marker); impl<Marker> DiskFile for It<Marker> where Self: Send + Sync {
        fn read_at(self: &Self, _: &mut [u8], _: u64) -> std::io::Result<usize> { any() }
        fn write_at(self: &Self, _: &[u8], _: u64) -> std::io::Result<()> { any() }
        fn length(self: &Self) -> std::io::Result<u64> { any() }
        fn sync(self: &Self) -> std::io::Result<()> { any() }
    } }
    { struct It<Marker>(Marker); impl<Marker> DiskFile for It<Marker> where Self: Send + Sync {
        fn read_at(self: &Self, _: &mut [u8], _: u64) -> std::io::Result<usize> { any() }
        fn write_at(self: &Self, _: &[u8], _: u64) -> std::io::Result<()> { any() }
        fn length(self: &Self) -> std::io::Result<u64> { any() }
        fn sync(self: &Self) -> std::io::Result<()> { any() }
        fn write_blocks(self: &Self, _: &[u8], _: u64) -> std::io::Result<()> { any() }
        fn fill_with_zeros(self: &Self, _: u64, _: u64) -> std::io::Result<()> { any() }
    } }
    { fn f(it: &dyn DiskFile) {  } }
    { fn f(it: Open) { Open::Read; Open::Write; Open::CreateNew; match it { Open::Read { .. } | Open::Write { .. } | Open::CreateNew { .. } => {} } } }
    { fn f<'it>(it: &'it Open) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: RealDisk) { RealDisk; } }
    { fn f<'it>(it: &'it RealDisk) -> &'it (impl ?Sized + Clone + Copy + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(u64) -> SimulatedDisk = SimulatedDisk::new; } }
    { fn f() { let _: fn(&SimulatedDisk, bool) = SimulatedDisk::crash; } }
    { fn f() { let _: fn(&SimulatedDisk) = SimulatedDisk::fail_next_write; } }
    { fn f() { let _: fn(&SimulatedDisk) = SimulatedDisk::fail_next_sync; } }
    { fn f() { let _: fn(&SimulatedDisk) -> u64 = SimulatedDisk::changes; } }
    { fn f() { let _: fn(&SimulatedDisk, u64) = SimulatedDisk::fail_from_change; } }
    { fn f() { let _: fn(&SimulatedDisk, Option<u64>) = SimulatedDisk::set_capacity; } }
    { fn f() { let _: fn(&SimulatedDisk, &std::path::Path, u64, u8) -> bool = SimulatedDisk::flip_bit; } }
    { fn f() { let _: fn(&SimulatedDisk, &std::path::Path, u64) -> bool = SimulatedDisk::truncate; } }
    { fn f() { let _: fn(&SimulatedDisk, &std::path::Path) -> Option<Vec<u8>> = SimulatedDisk::contents; } }
    { fn f() { let _: fn(&SimulatedDisk, &std::path::Path, Vec<u8>) = SimulatedDisk::put; } }
    { fn f() { let _: fn(&SimulatedDisk, &std::path::Path) = SimulatedDisk::delete_directory; } }
    { fn f<'it>(it: &'it SimulatedDisk) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin) { it } }
    { fn f() { let _: fn(&dyn Fn(&[u8], u64) -> std::io::Result<()>, u64, u64) -> std::io::Result<()> = disk::write_zeros; } }
    { fn f() { let _: fn(&export::Control) -> (u64, u64) = export::Control::keys; } }
    { fn f() { let _: fn(&export::Control) = export::Control::cancel; } }
    { fn f<'it>(it: &'it export::Control) -> &'it (impl ?Sized + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: ExportError) { ExportError::Unsupported(any::<String>()); ExportError::Read(any::<StoreError>()); ExportError::Write(any::<std::io::Error>()); ExportError::Cancelled; match it { ExportError::Unsupported { .. } | ExportError::Read { .. } | ExportError::Write { .. } | ExportError::Cancelled { .. } => {} } } }
    { fn f<'it>(it: &'it ExportError) -> &'it (impl ?Sized + From<ReadError> + From<StoreError> + From<std::io::Error> + Send + Sync + Unpin + std::error::Error + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f<'v, 'a>(it: FoundKey<'v, 'a>) { let _: FoundKey<'v, 'a> = FoundKey { view: any::<&'v View<'a>>(), name: any::<&'v [u8]>(), header: any::<&'v keyspace::Header>(), content: any::<&'v bytes::Bytes>(), delay_ms: any::<u64>() }; } }
    { fn f<'own>(a0: &FoundKey<'own, 'own>) -> u64 { FoundKey::<'own, 'own>::deadline_ms(a0) } }
    { fn f<'own>(a0: &FoundKey<'own, 'own>, a1: u64) -> Result<bool, ExportError> { FoundKey::<'own, 'own>::has_expired(a0, a1) } }
    { fn f<'own>(a0: &FoundKey<'own, 'own>, a1: usize) -> Result<Option<bytes::Bytes>, ExportError> { FoundKey::<'own, 'own>::dump(a0, a1) } }
    { fn f<'own>(a0: &FoundKey<'own, 'own>, a1: &[u8], a2: &mut dyn std::io::Write) -> Result<(), ExportError> { FoundKey::<'own, 'own>::write_as(a0, a1, a2) } }
    { fn f<'it, 'v, 'a>(it: &'it FoundKey<'v, 'a>) -> &'it (impl ?Sized + Clone + Copy + Unpin) { it } }
    { fn f(it: export::Options) { export::Options { target: any::<export::Target>(), drops_unsupported: any::<bool>(), only_functions: any::<bool>() }; } }
    { fn f<'it>(it: &'it export::Options) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: export::Summary) { export::Summary { index: any::<u64>(), time_ms: any::<u64>(), keys: any::<u64>(), libraries: any::<u64>(), bytes: any::<u64>(), dropped: any::<Vec<String>>() }; } }
    { fn f<'it>(it: &'it export::Summary) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: export::Target) { export::Target::Redis6; export::Target::Redis7_0; export::Target::Redis7_2; export::Target::Valkey7; export::Target::Redis7_4; export::Target::Redis8; export::Target::Valkey9; export::Target::Redis8_6; match it { export::Target::Redis6 { .. } | export::Target::Redis7_0 { .. } | export::Target::Redis7_2 { .. } | export::Target::Valkey7 { .. } | export::Target::Redis7_4 { .. } | export::Target::Redis8 { .. } | export::Target::Valkey9 { .. } | export::Target::Redis8_6 { .. } => {} } } }
    { fn f(it: export::Target) { let _: [(&str, export::Target); 10] = export::Target::NAMES; } }
    { fn f() { let _: fn(&[u8]) -> Option<export::Target> = export::Target::named; } }
    { fn f() { let _: fn(export::Target) -> &'static str = export::Target::name; } }
    { fn f() { let _: fn(export::Target) -> bool = export::Target::has_functions; } }
    { fn f() { let _: fn(export::Target) -> bool = export::Target::is_valkey; } }
    { fn f() { let _: fn(export::Target) -> bool = export::Target::has_field_deadlines; } }
    { fn f() { let _: fn(export::Target) -> bool = export::Target::has_json; } }
    { fn f<'it>(it: &'it export::Target) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&std::path::Path) -> anyhow::Result<Output> = Output::create; } }
    { fn f() { let _: for<'it> fn(&'it Output) -> &'it str = Output::name; } }
    { fn f() { let _: for<'it> fn(&'it Output) -> &'it std::path::Path = Output::scratch; } }
    { fn f() { let _: fn(&Output) -> u64 = Output::written_bytes; } }
    { fn f() { let _: fn(&mut Output, &[u8]) -> std::io::Result<()> = Output::append; } }
    { fn f() { let _: fn(&mut Output) -> anyhow::Result<()> = Output::start_over; } }
    { fn f() { let _: fn(&mut Output) -> anyhow::Result<()> = Output::complete; } }
    { fn f<'it>(it: &'it Output) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f() { let _: fn(&terminal::progress::Progress, (u64, u64), &Output) = export::output::show_progress; } }
    { fn f() { let _: fn() -> terminal::progress::Progress = export::output::start_progress; } }
    { fn f() { let _: fn(&dyn Rows, export::Options, &mut dyn std::io::Write, &export::Control) -> Result<export::Summary, ExportError> = export::write; } }
    { fn f(it: Existing) { Existing::Refuse; Existing::Merge; Existing::Replace; match it { Existing::Refuse { .. } | Existing::Merge { .. } | Existing::Replace { .. } => {} } } }
    { fn f<'it>(it: &'it Existing) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: import::Options) { import::Options { cluster: any::<Option<Cluster>>(), dry_run: any::<bool>(), skip_unsupported: any::<bool>(), existing: any::<Existing>(), spool_dir: any::<std::path::PathBuf>() }; } }
    { fn f<'it>(it: &'it import::Options) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin) { it } }
    { fn f() { let _: fn(Master, &str, Existing) -> anyhow::Result<Sender> = Sender::open; } }
    { fn f() { let _: for<'it> fn(&'it Sender) -> &'it ImportRecord = Sender::confirmed; } }
    { fn f() { let _: for<'it> fn(&'it Sender, &str) -> Option<&'it ImportPosition> = Sender::position; } }
    { fn f<'a>(a0: &mut Sender, a1: &str, a2: impl std::iter::IntoIterator<Item = (u32, &'a [bytes::Bytes])> + Clone, a3: ImportPosition) -> anyhow::Result<()> { Sender::send(a0, a1, a2, a3) } }
    { fn f() { let _: fn(&mut Sender) -> anyhow::Result<()> = Sender::flush; } }
    { fn f() { let _: fn(&mut Sender) -> anyhow::Result<()> = Sender::reset; } }
    { fn f() { let _: fn(Sender) -> anyhow::Result<()> = Sender::finish; } }
    { fn f() { let _: for<'it> fn(&'it mut Sender) -> anyhow::Result<&'it mut Master> = Sender::target; } }
    { fn f<'it>(it: &'it Sender) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f(it: import::Source) { import::Source { server: any::<String>(), client: any::<ClientOptions>(), follow: any::<bool>(), verify_keys: any::<u64>(), psync_command: any::<Option<String>>(), scan: any::<bool>() }; } }
    { fn f<'it>(it: &'it import::Source) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: import::Summary) { import::Summary { text: any::<String>(), would_stop: any::<bool>() }; } }
    { fn f<'it>(it: &'it import::Summary) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f() { let _: fn(&import::Options, &std::path::Path) -> anyhow::Result<import::Summary> = import::file::run; } }
    { fn f() { let _: fn(&import::Options, &import::Source) -> anyhow::Result<import::Summary> = import::live::run; } }
    { fn f() { let _: fn(ImportRecord) -> Queue = Queue::new; } }
    { fn f() { let _: for<'it> fn(&'it Queue) -> &'it ImportRecord = Queue::confirmed; } }
    { fn f<'a>(a0: &mut Queue, a1: &str, a2: impl std::iter::IntoIterator<Item = (u32, &'a [bytes::Bytes])> + Clone, a3: ImportPosition) -> anyhow::Result<()> { Queue::push(a0, a1, a2, a3) } }
    { fn f() { let _: fn(&mut Queue) = Queue::seal; } }
    { fn f() { let _: fn(&Queue) -> (usize, usize) = Queue::backlog; } }
    { fn f() { let _: for<'it> fn(&'it mut Queue) -> Option<(bytes::BytesMut, &'it [u8])> = Queue::next_unsent; } }
    { fn f() { let _: fn(&mut Queue) = Queue::confirm; } }
    { fn f() { let _: fn(&mut Queue) = Queue::rewind; } }
    { fn f() { let _: fn(&mut Queue) -> bool = Queue::split_oldest; } }
    { fn f<'it>(it: &'it Queue) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f<'m>(it: json::Budget<'m>) { let _: PathCredit = it.paths; } }
    { fn f<'m>(a0: &'m dyn json::Meter) -> json::Budget<'m> { json::Budget::<'m>::new(a0) } }
    { fn f<'m>() -> json::Budget<'static> { json::Budget::<'m>::unlimited() } }
    { fn f<'m>(a0: &mut json::Budget<'m>, a1: usize) -> Result<(), Exceeded> { json::Budget::<'m>::scan(a0, a1) } }
    { fn f<'m>(a0: &mut json::Budget<'m>, a1: usize) -> Result<(), Exceeded> { json::Budget::<'m>::hold(a0, a1) } }
    { fn f<'m>(a0: &mut json::Budget<'m>, a1: usize) { json::Budget::<'m>::release(a0, a1) } }
    { fn f<'m>(a0: &mut json::Budget<'m>, a1: &mut Vec<u8>, a2: &[u8]) -> Result<(), Exceeded> { json::Budget::<'m>::append(a0, a1, a2) } }
    { fn f<'m, T>(a0: &mut json::Budget<'m>, a1: impl FnOnce(&mut json::Budget<'m>) -> T) -> T { json::Budget::<'m>::briefly::<T>(a0, a1) } }
    { fn f<'it, 'm>(it: &'it json::Budget<'m>) -> &'it (impl ?Sized + Unpin) { it } }
    { fn f<'a>(a0: &mut Children<'a>, a1: &mut json::Budget<'_>) -> Result<Option<json::Value<'a>>, Exceeded> { Children::<'a>::next_within(a0, a1) } }
    { fn f<'it, 'a>(it: &'it Children<'a>) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::fmt::Debug + std::iter::Iterator<Item = json::Value<'a>>) { it } }
    { fn f() { let _: usize = json::DEPTH_MAX; } }
    { fn f(it: json::Document) { json::Document { text: any::<Vec<u8>>(), depth: any::<usize>() }; } }
    { fn f() { let _: for<'it> fn(&'it json::Document) -> json::Value<'it> = json::Document::root; } }
    { fn f<'it>(it: &'it json::Document) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: EditError) { EditError::TooLarge(any::<usize>()); EditError::Exceeded(any::<Exceeded>()); match it { EditError::TooLarge { .. } | EditError::Exceeded { .. } => {} } } }
    { fn f<'it>(it: &'it EditError) -> &'it (impl ?Sized + Clone + Copy + Eq + From<Exceeded> + PartialEq + Send + Sync + Unpin + std::error::Error + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f<'a>(a0: &'a [u8], a1: usize) -> Editor<'a> { Editor::<'a>::new(a0, a1) } }
    { fn f<'a>(a0: &[json::Value<'_>], a1: &mut json::Budget<'_>) -> Result<Vec<usize>, Exceeded> { Editor::<'a>::order(a0, a1) } }
    { fn f<'a, T, E: From<EditError>>(a0: &mut Editor<'a>, a1: json::Value<'_>, a2: &mut json::Budget<'_>, a3: impl FnOnce(json::Value<'_>, &mut Vec<u8>, &mut json::Budget<'_>) -> Result<T, E>) -> Result<T, E> { Editor::<'a>::change::<T, E>(a0, a1, a2, a3) } }
    { fn f<'a>(a0: &mut Editor<'a>, a1: json::Value<'_>, a2: Vec<u8>, a3: &mut json::Budget<'_>) -> Result<(), EditError> { Editor::<'a>::replace(a0, a1, a2, a3) } }
    { fn f<'a>(a0: &mut Editor<'a>, a1: json::Value<'_>, a2: &mut json::Budget<'_>) -> Result<(), EditError> { Editor::<'a>::remove(a0, a1, a2) } }
    { fn f<'a>(a0: Editor<'a>, a1: &mut json::Budget<'_>) -> Result<Option<Vec<u8>>, EditError> { Editor::<'a>::finish(a0, a1) } }
    { fn f<'it, 'a>(it: &'it Editor<'a>) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f(it: Exceeded) { Exceeded::Meter; Exceeded::Pattern; Exceeded::Paths; match it { Exceeded::Meter { .. } | Exceeded::Pattern { .. } | Exceeded::Paths { .. } => {} } } }
    { fn f<'it>(it: &'it Exceeded) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::error::Error + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f<'it>(it: &'it ParseError) -> &'it (impl ?Sized + From<Exceeded>) { it } }
    { fn f<'it>(it: &'it search::Failure) -> &'it (impl ?Sized + From<Exceeded>) { it } }
    { fn f<'it>(it: &'it QueryError) -> &'it (impl ?Sized + From<Exceeded>) { it } }
    { fn f(it: json::Kind) { json::Kind::Null; json::Kind::Boolean; json::Kind::Number; json::Kind::String; json::Kind::Array; json::Kind::Object; match it { json::Kind::Null { .. } | json::Kind::Boolean { .. } | json::Kind::Number { .. } | json::Kind::String { .. } | json::Kind::Array { .. } | json::Kind::Object { .. } => {} } } }
    { fn f<'it>(it: &'it json::Kind) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'p>(it: Last<'p>) { let _: Last<'p> = Last::Key(any::<&'p [u8]>()); let _: Last<'p> = Last::Index; match it { Last::Key { .. } | Last::Index { .. } => {} } } }
    { fn f<'it, 'p>(it: &'it Last<'p>) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'a>(it: json::Layout<'a>) { let _: json::Layout<'a> = json::Layout { indent: any::<&'a [u8]>(), newline: any::<&'a [u8]>(), space: any::<&'a [u8]>() }; } }
    { fn f<'own>(a0: &json::Layout<'own>) -> bool { json::Layout::<'own>::is_compact(a0) } }
    { fn f<'own>(a0: &json::Layout<'own>, a1: &[u8], a2: &mut json::Budget<'_>) -> Result<Vec<u8>, Exceeded> { json::Layout::<'own>::apply(a0, a1, a2) } }
    { fn f<'it, 'a>(it: &'it json::Layout<'a>) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { struct It<Marker>(Marker); impl<Marker> json::Meter for It<Marker> {
        fn spend(self: &Self, _: u64) -> bool { any() }
        fn has_room(self: &Self, _: u64) -> bool { any() }
    } }
    { fn f(it: &dyn json::Meter) {  } }
    { fn f(it: Number) { Number::Integer(any::<i128>()); Number::Float(any::<f64>()); match it { Number::Integer { .. } | Number::Float { .. } => {} } } }
    { fn f() { let _: fn(Number) -> f64 = Number::to_f64; } }
    { fn f() { let _: fn(Number) -> Option<i64> = Number::to_i64; } }
    { fn f() { let _: fn(Number, &mut Vec<u8>) = Number::push_to; } }
    { fn f<'it>(it: &'it Number) -> &'it (impl ?Sized + Clone + Copy + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Numbers) { Numbers::ByValue; Numbers::ByTypeAndValue; match it { Numbers::ByValue { .. } | Numbers::ByTypeAndValue { .. } => {} } } }
    { fn f<'it>(it: &'it Numbers) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: ParseError) { ParseError::Encoding; ParseError::Syntax(any::<serde_json::Error>()); ParseError::Exceeded(any::<Exceeded>()); match it { ParseError::Encoding { .. } | ParseError::Syntax { .. } | ParseError::Exceeded { .. } => {} } } }
    { fn f<'it>(it: &'it ParseError) -> &'it (impl ?Sized + From<serde_json::Error> + Send + Sync + Unpin + std::error::Error + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f(it: Path) { let _: usize = Path::BYTE_WORK; } }
    { fn f() { let _: fn(&[u8]) -> Result<Path, PathError> = Path::parse; } }
    { fn f() { let _: fn(&[u8]) -> bool = Path::is_legacy; } }
    { fn f() { let _: fn(&[u8]) -> bool = Path::is_root; } }
    { fn f<'a>(a0: &Path, a1: json::Value<'a>, a2: &mut json::Budget<'_>) -> Result<Vec<json::Value<'a>>, Exceeded> { Path::select(a0, a1, a2) } }
    { fn f() { let _: fn(&Path) -> bool = Path::is_static; } }
    { fn f() { let _: fn(&Path) -> bool = Path::descends; } }
    { fn f() { let _: fn(&Path) -> Option<Vec<Vec<u8>>> = Path::place; } }
    { fn f() { let _: for<'it> fn(&'it Path) -> Option<Last<'it>> = Path::last; } }
    { fn f<'a>(a0: &Path, a1: json::Value<'a>, a2: &mut json::Budget<'_>) -> Result<Vec<json::Value<'a>>, Exceeded> { Path::select_parents(a0, a1, a2) } }
    { fn f<'it>(it: &'it Path) -> &'it (impl ?Sized + Clone + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&mut PathCredit) = PathCredit::next_document; } }
    { fn f<'it>(it: &'it PathCredit) -> &'it (impl ?Sized + Clone + Copy + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: PathError) { PathError::Encoding; PathError::Syntax { position: any::<usize>(), expected: any::<&'static str>() }; PathError::TooLarge; match it { PathError::Encoding { .. } | PathError::Syntax { .. } | PathError::TooLarge { .. } => {} } } }
    { fn f<'it>(it: &'it PathError) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::error::Error + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f(it: Precision) { Precision::BF16; Precision::F16; Precision::F32; Precision::F64; match it { Precision::BF16 { .. } | Precision::F16 { .. } | Precision::F32 { .. } | Precision::F64 { .. } => {} } } }
    { fn f() { let _: fn(Precision, f64) -> Option<f64> = Precision::shorten; } }
    { fn f() { let _: fn(Precision, f64) -> Option<f64> = Precision::round; } }
    { fn f<'it>(it: &'it Precision) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'a>(a0: &'a [u8]) -> json::Value<'a> { json::Value::<'a>::new(a0) } }
    { fn f<'a>(a0: json::Value<'a>) -> &'a [u8] { json::Value::<'a>::text(a0) } }
    { fn f<'a>(a0: json::Value<'a>) -> json::Kind { json::Value::<'a>::kind(a0) } }
    { fn f<'a>(a0: json::Value<'a>) -> bool { json::Value::<'a>::is_container(a0) } }
    { fn f<'a>(a0: json::Value<'a>) -> Option<bool> { json::Value::<'a>::as_bool(a0) } }
    { fn f<'a>(a0: json::Value<'a>) -> Option<Number> { json::Value::<'a>::as_number(a0) } }
    { fn f<'a>(a0: json::Value<'a>) -> Option<f64> { json::Value::<'a>::as_f64(a0) } }
    { fn f<'a>(a0: json::Value<'a>) -> Option<std::borrow::Cow<'a, str>> { json::Value::<'a>::as_str(a0) } }
    { fn f<'a>(a0: json::Value<'a>) -> Option<std::borrow::Cow<'a, str>> { json::Value::<'a>::key(a0) } }
    { fn f<'a>(a0: json::Value<'a>) -> usize { json::Value::<'a>::depth(a0) } }
    { fn f<'a>(a0: json::Value<'a>) -> bool { json::Value::<'a>::is_element(a0) } }
    { fn f<'a>(a0: json::Value<'a>) -> std::ops::Range<usize> { json::Value::<'a>::span(a0) } }
    { fn f<'a>(a0: json::Value<'a>) -> Children<'a> { json::Value::<'a>::children(a0) } }
    { fn f<'a>(a0: json::Value<'a>, a1: &mut json::Budget<'_>) -> Result<usize, Exceeded> { json::Value::<'a>::count(a0, a1) } }
    { fn f<'it, 'a>(it: &'it json::Value<'a>) -> &'it (impl ?Sized + Clone + Copy + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(json::Value<'_>, json::Value<'_>, Numbers, &mut json::Budget<'_>) -> Result<bool, Exceeded> = json::are_equal; } }
    { fn f() { let _: fn(&[u8]) -> Result<Vec<u8>, ParseError> = json::canonicalize; } }
    { fn f() { let _: fn(json::Value<'_>, json::Value<'_>, &mut Vec<u8>, &mut json::Budget<'_>) -> Result<(), Exceeded> = json::merge; } }
    { fn f<'a>(a0: Vec<json::Value<'a>>, a1: &mut json::Budget<'_>) -> Result<Vec<json::Value<'a>>, Exceeded> { json::outermost(a0, a1) } }
    { fn f() { let _: fn(&[u8], Option<Precision>, &mut json::Budget<'_>) -> Result<json::Document, ParseError> = json::parse; } }
    { fn f() { let _: fn(&mut Vec<u8>, &str) = json::push_string; } }
    { fn f() { let _: usize = keyspace::BOUND_BYTES_MAX; } }
    { fn f(it: Backlog) { Backlog::LateMs(any::<u64>()); Backlog::Tasks(any::<u64>()); Backlog::Bytes(any::<u64>()); match it { Backlog::LateMs { .. } | Backlog::Tasks { .. } | Backlog::Bytes { .. } => {} } } }
    { fn f<'it>(it: &'it Backlog) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: u16 = keyspace::CLUSTER_VERSION; } }
    { fn f() { let _: u64 = keyspace::COUNTER_MAX; } }
    { fn f() { let _: fn(Candidate<keyspace::tree::Found>) -> Candidate<bytes::Bytes> = Candidate::<keyspace::tree::Found>::into_name; } }
    { fn f<'it, T>(it: &'it Candidate<T>) -> &'it (impl ?Sized + Send) where T: Send { it } }
    { fn f<'it, T>(it: &'it Candidate<T>) -> &'it (impl ?Sized + Sync) where T: Sync { it } }
    { fn f<'it, T>(it: &'it Candidate<T>) -> &'it (impl ?Sized + Unpin) where T: Unpin { it } }
    { fn f<'it, T: Clone>(it: &'it Candidate<T>) -> &'it (impl ?Sized + Clone) { it } }
    { fn f<'it, T: std::fmt::Debug>(it: &'it Candidate<T>) -> &'it (impl ?Sized + std::fmt::Debug) { it } }
    { fn f<'it, T: PartialEq>(it: &'it Candidate<T>) -> &'it (impl ?Sized + PartialEq) { it } }
    { fn f<'it, T: Eq>(it: &'it Candidate<T>) -> &'it (impl ?Sized + Eq) { it } }
    { fn f<'it, T>(it: &'it Candidate<T>) -> &'it (impl ?Sized + std::ops::Deref<Target = T>) { it } }
    { fn f<'it>(it: &'it Candidate<keyspace::tree::Found>) -> &'it (impl ?Sized + From<keyspace::tree::Found>) { it } }
    { fn f<'it>(it: &'it Candidate<bytes::Bytes>) -> &'it (impl ?Sized + From<bytes::Bytes>) { it } }
    { fn f(it: Changed) { Changed { keys: any::<Vec<KeyAccess>>(), all: any::<bool>() }; } }
    { fn f(it: Changed) { let _: Changed = Changed::ALL; } }
    { fn f() { let _: fn(&Changed) -> bool = Changed::is_empty; } }
    { fn f<'it>(it: &'it Changed) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'v, 'a>(it: ChangedKey<'v, 'a>) { let _: ChangedKey<'v, 'a> = ChangedKey { db: any::<u8>(), name: any::<&'v [u8]>(), before: any::<&'v View<'a>>(), after: any::<Option<keyspace::Header>>(), is_feed: any::<bool>() }; } }
    { fn f<'it, 'v, 'a>(it: &'it ChangedKey<'v, 'a>) -> &'it (impl ?Sized + Unpin) { it } }
    { fn f(it: ChannelMessage) { ChannelMessage { sharded: any::<bool>(), channel: any::<bytes::Bytes>(), payload: any::<bytes::Bytes>() }; } }
    { fn f() { let _: fn(bool, &[u8], &[u8]) -> ChannelMessage = ChannelMessage::new; } }
    { fn f() { let _: fn(&[u8]) -> bool = ChannelMessage::is_reserved; } }
    { fn f() { let _: fn(&ChannelMessage) -> bool = ChannelMessage::imitates_sentinel; } }
    { fn f<'it>(it: &'it ChannelMessage) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: ClusterOrigin) { ClusterOrigin { kind: any::<OriginKind>(), made_ms: any::<u64>(), data_ms: any::<u64>(), index: any::<u64>(), ids_ms: any::<u64>() }; } }
    { fn f(it: ClusterOrigin) { let _: u64 = ClusterOrigin::INDEX_MIN; } }
    { fn f(a0: &(impl Rows + ?Sized), a1: u64) -> Result<Option<ClusterOrigin>, StoreError> { ClusterOrigin::read(a0, a1) } }
    { fn f<'it>(it: &'it ClusterOrigin) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it ClusterOrigin) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f(it: ClusterRecord) { ClusterRecord { version: any::<u16>(), identity: any::<keyspace::Identity>(), members: any::<Vec<String>>() }; } }
    { fn f(it: ClusterRecord) { let _: &[u8] = ClusterRecord::ROW; } }
    { fn f() { let _: fn(&[u8]) -> u16 = ClusterRecord::version_in; } }
    { fn f(a0: &(impl Rows + ?Sized)) -> Result<Option<ClusterRecord>, StoreError> { ClusterRecord::read(a0) } }
    { fn f(a0: &(impl Rows + ?Sized)) -> Result<u16, StoreError> { ClusterRecord::read_version(a0) } }
    { fn f(a0: &ClusterRecord, a1: &mut (impl RowsMut + ?Sized)) { ClusterRecord::write(a0, a1) } }
    { fn f(a0: &ClusterRecord, a1: &mut (impl RowsMut + ?Sized)) -> Result<(), StoreError> { ClusterRecord::adopt(a0, a1) } }
    { fn f() { let _: fn(&ClusterRecord) -> bytes::Bytes = ClusterRecord::encode; } }
    { fn f() { let _: fn(&[u8]) -> Option<ClusterRecord> = ClusterRecord::decode; } }
    { fn f<'it>(it: &'it ClusterRecord) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'own>(a0: &mut Collection<'own, 'own>, a1: &[bytes::Bytes]) -> Result<(), StoreError> { Collection::<'own, 'own>::load_list(a0, a1) } }
    { fn f<'own>(a0: &mut Collection<'own, 'own>, a1: &[bytes::Bytes]) -> Result<(), StoreError> { Collection::<'own, 'own>::load_set(a0, a1) } }
    { fn f<'own, 'f>(a0: &mut Collection<'own, 'own>, a1: usize, a2: impl Fn(usize) -> HashField<'f>) -> Result<(), StoreError> { Collection::<'own, 'own>::load_hash(a0, a1, a2) } }
    { fn f<'own>(a0: &mut Collection<'own, 'own>, a1: &[(bytes::Bytes, f64)]) -> Result<(), StoreError> { Collection::<'own, 'own>::load_sorted_set(a0, a1) } }
    { fn f<'own>(a0: &Collection<'own, 'own>, a1: u64) -> bool { Collection::<'own, 'own>::removes_in_bulk(a0, a1) } }
    { fn f<'own>(a0: &mut Collection<'own, 'own>, a1: std::ops::Range<u64>) -> Result<(), StoreError> { Collection::<'own, 'own>::cut_list(a0, a1) } }
    { fn f<'own>(a0: &mut Collection<'own, 'own>, a1: std::ops::Range<u64>, a2: &[u8]) -> Result<u64, StoreError> { Collection::<'own, 'own>::remove_equal(a0, a1, a2) } }
    { fn f<'own>(a0: &mut Collection<'own, 'own>, a1: std::ops::Range<u64>) -> Result<(), StoreError> { Collection::<'own, 'own>::cut_sorted_set(a0, a1) } }
    { fn f<'own>(a0: &mut Collection<'own, 'own>, a1: std::ops::Range<u64>) -> Result<(), StoreError> { Collection::<'own, 'own>::remove_members_at(a0, a1) } }
    { fn f<'k, 'a>(a0: &Collection<'k, 'a>) -> u64 { Collection::<'k, 'a>::count(a0) } }
    { fn f<'k, 'a>(a0: &Collection<'k, 'a>) -> &'static keyspace::Rules { Collection::<'k, 'a>::rules(a0) } }
    { fn f<'k, 'a>(a0: &mut Collection<'k, 'a>) { Collection::<'k, 'a>::touch(a0) } }
    { fn f<'k, 'a>(a0: &Collection<'k, 'a>, a1: &[u8]) -> Result<Option<bytes::Bytes>, StoreError> { Collection::<'k, 'a>::get(a0, a1) } }
    { fn f<'k, 'a>(a0: &Collection<'k, 'a>, a1: &[u8]) -> Result<bool, StoreError> { Collection::<'k, 'a>::contains(a0, a1) } }
    { fn f<'k, 'a>(a0: &Collection<'k, 'a>, a1: u64, a2: bool, a3: &mut (dyn FnMut(keyspace::tree::Found) -> Result<bool, StoreError> + '_)) -> Result<(), StoreError> { Collection::<'k, 'a>::scan(a0, a1, a2, a3) } }
    { fn f<'k, 'a>(a0: &Collection<'k, 'a>, a1: u64, a2: bool, a3: &mut (dyn FnMut(Candidate<keyspace::tree::Found>) -> Result<bool, StoreError> + '_)) -> Result<(), StoreError> { Collection::<'k, 'a>::search(a0, a1, a2, a3) } }
    { fn f<'k, 'a>(a0: &mut Collection<'k, 'a>, a1: &[u8], a2: &[u8]) -> Result<bool, StoreError> { Collection::<'k, 'a>::set(a0, a1, a2) } }
    { fn f<'k, 'a>(a0: &mut Collection<'k, 'a>, a1: &[u8]) -> Result<Option<Candidate<bytes::Bytes>>, StoreError> { Collection::<'k, 'a>::remove(a0, a1) } }
    { fn f<'k, 'a>(a0: &mut Collection<'k, 'a>, a1: u64, a2: &[u8]) -> Result<(), StoreError> { Collection::<'k, 'a>::insert(a0, a1, a2) } }
    { fn f<'k, 'a>(a0: &mut Collection<'k, 'a>, a1: u64, a2: &[u8]) -> Result<(), StoreError> { Collection::<'k, 'a>::replace(a0, a1, a2) } }
    { fn f<'k, 'a>(a0: &mut Collection<'k, 'a>, a1: u64) -> Result<Candidate<keyspace::tree::Found>, StoreError> { Collection::<'k, 'a>::remove_at(a0, a1) } }
    { fn f<'k, 'a>(a0: &Collection<'k, 'a>, a1: &[u8]) -> Result<Option<f64>, StoreError> { Collection::<'k, 'a>::score(a0, a1) } }
    { fn f<'k, 'a>(a0: &mut Collection<'k, 'a>, a1: &[u8], a2: f64) -> Result<Option<f64>, StoreError> { Collection::<'k, 'a>::set_score(a0, a1, a2) } }
    { fn f<'k, 'a>(a0: &Collection<'k, 'a>) -> bool { Collection::<'k, 'a>::sets_scores_in_one_search(a0) } }
    { fn f<'k, 'a>(a0: &mut Collection<'k, 'a>, a1: &[u8], a2: Option<f64>, a3: f64) -> Result<(), StoreError> { Collection::<'k, 'a>::update_score(a0, a1, a2, a3) } }
    { fn f<'k, 'a>(a0: &mut Collection<'k, 'a>, a1: &[u8]) -> Result<Option<f64>, StoreError> { Collection::<'k, 'a>::remove_member(a0, a1) } }
    { fn f<'k, 'a>(a0: &Collection<'k, 'a>, a1: u64, a2: bool, a3: &mut (dyn FnMut(bytes::Bytes, f64) -> Result<bool, StoreError> + '_)) -> Result<(), StoreError> { Collection::<'k, 'a>::scan_scored(a0, a1, a2, a3) } }
    { fn f<'k, 'a>(a0: &mut Collection<'k, 'a>, a1: &'static str) { Collection::<'k, 'a>::note(a0, a1) } }
    { fn f<'k, 'a>(a0: Collection<'k, 'a>, a1: &'static str) -> Result<(), StoreError> { Collection::<'k, 'a>::finish_as(a0, a1) } }
    { fn f<'k, 'a>(a0: Collection<'k, 'a>) -> Result<(), StoreError> { Collection::<'k, 'a>::finish(a0) } }
    { fn f<'own>(a0: &Collection<'own, 'own>, a1: &[u8]) -> Result<u64, StoreError> { Collection::<'own, 'own>::deadline_ms(a0, a1) } }
    { fn f<'own>(a0: &mut Collection<'own, 'own>, a1: &[u8], a2: u64) -> Result<(), StoreError> { Collection::<'own, 'own>::set_deadline(a0, a1, a2) } }
    { fn f<'own>(a0: &mut Collection<'own, 'own>, a1: &[u8], a2: &[u8]) -> Result<(), StoreError> { Collection::<'own, 'own>::update(a0, a1, a2) } }
    { fn f<'own>(a0: &Collection<'own, 'own>, a1: StreamId, a2: u64) -> Result<StreamId, StoreError> { Collection::<'own, 'own>::unused_id(a0, a1, a2) } }
    { fn f<'own>(a0: &mut Collection<'own, 'own>, a1: StreamState) -> Result<(), StoreError> { Collection::<'own, 'own>::put_state(a0, a1) } }
    { fn f<'own>(a0: &mut Collection<'own, 'own>, a1: StreamId, a2: &[bytes::Bytes]) -> Result<(), StoreError> { Collection::<'own, 'own>::append(a0, a1, a2) } }
    { fn f<'own>(a0: &mut Collection<'own, 'own>, a1: &[(u128, Vec<bytes::Bytes>)]) -> Result<(), StoreError> { Collection::<'own, 'own>::load_entries(a0, a1) } }
    { fn f<'own>(a0: &mut Collection<'own, 'own>, a1: StreamId) -> Result<bool, StoreError> { Collection::<'own, 'own>::delete_entry(a0, a1) } }
    { fn f<'own>(a0: &mut Collection<'own, 'own>, a1: u64) -> Result<(), StoreError> { Collection::<'own, 'own>::trim(a0, a1) } }
    { fn f<'own>(a0: &mut Collection<'own, 'own>, a1: &[u8], a2: StreamGroup) -> Result<(), StoreError> { Collection::<'own, 'own>::put_group(a0, a1, a2) } }
    { fn f<'own>(a0: &mut Collection<'own, 'own>, a1: &[u8], a2: StreamGroup) -> Result<(), StoreError> { Collection::<'own, 'own>::delete_group(a0, a1, a2) } }
    { fn f<'own>(a0: &mut Collection<'own, 'own>) { Collection::<'own, 'own>::wake_all_readers(a0) } }
    { fn f<'own>(a0: &mut Collection<'own, 'own>, a1: StreamGroup, a2: &[u8], a3: keyspace::Consumer) -> Result<(), StoreError> { Collection::<'own, 'own>::put_consumer(a0, a1, a2, a3) } }
    { fn f<'own>(a0: &mut Collection<'own, 'own>, a1: StreamGroup, a2: &[u8]) -> Result<(), StoreError> { Collection::<'own, 'own>::delete_consumer(a0, a1, a2) } }
    { fn f<'own>(a0: &mut Collection<'own, 'own>, a1: StreamGroup, a2: &[u8]) -> Result<u64, StoreError> { Collection::<'own, 'own>::delete_all_pending(a0, a1, a2) } }
    { fn f<'own>(a0: &mut Collection<'own, 'own>, a1: StreamGroup, a2: &keyspace::Pending, a3: Option<&keyspace::Pending>) -> Result<(), StoreError> { Collection::<'own, 'own>::put_pending(a0, a1, a2, a3) } }
    { fn f<'own>(a0: &Collection<'own, 'own>, a1: usize) -> bool { Collection::<'own, 'own>::adds_pending_in_bulk(a0, a1) } }
    { fn f<'own>(a0: &mut Collection<'own, 'own>, a1: StreamGroup, a2: impl std::iter::IntoIterator<Item = keyspace::Pending>) -> Result<(), StoreError> { Collection::<'own, 'own>::add_all_pending(a0, a1, a2) } }
    { fn f<'own>(a0: &mut Collection<'own, 'own>, a1: StreamGroup, a2: &keyspace::Pending) -> Result<(), StoreError> { Collection::<'own, 'own>::delete_pending(a0, a1, a2) } }
    { fn f<'own>(a0: &Collection<'own, 'own>, a1: u64, a2: u64) -> Result<u64, StoreError> { Collection::<'own, 'own>::whole_nodes(a0, a1, a2) } }
    { fn f<'own>(a0: &Collection<'own, 'own>) -> Result<Readers, StoreError> { Collection::<'own, 'own>::readers(a0) } }
    { fn f<'own>(a0: &Collection<'own, 'own>, a1: &Readers, a2: StreamId) -> Result<bool, StoreError> { Collection::<'own, 'own>::is_needed(a0, a1, a2) } }
    { fn f<'own>(a0: &mut Collection<'own, 'own>, a1: &Readers, a2: StreamId) -> Result<(), StoreError> { Collection::<'own, 'own>::release(a0, a1, a2) } }
    { fn f<'own>(a0: &mut Collection<'own, 'own>, a1: u64) -> Result<(), StoreError> { Collection::<'own, 'own>::release_first(a0, a1) } }
    { fn f<'own>(a0: &mut Collection<'own, 'own>, a1: StreamId, a2: u64, a3: usize) -> Result<u64, StoreError> { Collection::<'own, 'own>::trim_unneeded(a0, a1, a2, a3) } }
    { fn f<'it, 'k, 'a>(it: &'it Collection<'k, 'a>) -> &'it (impl ?Sized + Unpin) { it } }
    { fn f<'it>(it: &'it Collection<'it, 'it>) -> &'it (impl ?Sized + Metering<Error = StoreError> + ReadStream) { it } }
    { fn f(it: keyspace::Consumer) { keyspace::Consumer { seen_ms: any::<u64>(), active_ms: any::<Option<u64>>() }; } }
    { fn f<'it>(it: &'it keyspace::Consumer) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&keyspace::Counters, StreamGroup, StreamId) -> Option<u64> = keyspace::Counters::read_with; } }
    { fn f<'it>(it: &'it keyspace::Counters) -> &'it (impl ?Sized + Clone + Copy + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: usize = keyspace::DATABASES_MAX; } }
    { fn f() { let _: usize = keyspace::DATABASES_MIN; } }
    { fn f(it: DataLimits) { DataLimits { databases: any::<usize>(), maxmemory_bytes: any::<u64>(), policy: any::<EvictionPolicy>(), used_bytes: any::<u64>() }; } }
    { fn f<'it>(it: &'it DataLimits) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Database) { Database { space: any::<u32>(), keys: any::<u64>(), keys_with_deadline: any::<u64>(), earliest_ms: any::<u64>(), expiring_hashes: any::<u64>(), bytes: any::<u64>() }; } }
    { fn f<'it>(it: &'it Database) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(a0: &(impl Rows + ?Sized)) -> Result<usize, StoreError> { Databases::read_count(a0) } }
    { fn f() { let _: fn(&Databases) -> usize = Databases::count; } }
    { fn f<'it>(a0: &'it Databases) -> impl std::iter::Iterator<Item = &'it Database> { Databases::iter(a0) } }
    { fn f<'it>(it: &'it Databases) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug + std::ops::Index<usize, Output = Database>) { it } }
    { fn f<'own, E: From<StoreError>>(a0: &Difference<'own>, a1: &mut dyn FnMut(ChangedKey<'_, '_>) -> Result<(), E>) -> Result<(), E> { Difference::<'own>::each_key::<E>(a0, a1) } }
    { fn f<'own>(a0: &Difference<'own>) -> Result<Vec<(u8, bytes::Bytes)>, StoreError> { Difference::<'own>::lost_indexes(a0) } }
    { fn f<'it, 'a>(it: &'it Difference<'a>) -> &'it (impl ?Sized + Unpin) { it } }
    { fn f<'own>(a0: &Elements<'own, 'own>, a1: &[u8]) -> Result<u64, ReadError> { Elements::<'own, 'own>::deadline_ms(a0, a1) } }
    { fn f<'own>(a0: &Elements<'own, 'own>) -> Result<Option<u64>, ReadError> { Elements::<'own, 'own>::next_deadline_ms(a0) } }
    { fn f<'own>(a0: &Elements<'own, 'own>) -> bool { Elements::<'own, 'own>::has_deadlines(a0) } }
    { fn f<'own>(a0: &Elements<'own, 'own>) -> u64 { Elements::<'own, 'own>::places(a0) } }
    { fn f<'own>(a0: &Elements<'own, 'own>, a1: u64) -> Result<Option<Candidate<keyspace::tree::Found>>, ReadError> { Elements::<'own, 'own>::stored_at(a0, a1) } }
    { fn f<'v, 'a>(a0: &Elements<'v, 'a>) -> u64 { Elements::<'v, 'a>::count(a0) } }
    { fn f<'v, 'a>(a0: &Elements<'v, 'a>) -> Type { Elements::<'v, 'a>::kind(a0) } }
    { fn f<'v, 'a>(a0: &Elements<'v, 'a>) -> u64 { Elements::<'v, 'a>::bytes(a0) } }
    { fn f<'v, 'a>(a0: &Elements<'v, 'a>) -> bool { Elements::<'v, 'a>::has_stale_entries(a0) } }
    { fn f<'v, 'a>(a0: &Elements<'v, 'a>) -> &'v View<'a> { Elements::<'v, 'a>::view(a0) } }
    { fn f<'v, 'a>(a0: &Elements<'v, 'a>, a1: &[u8]) -> Result<Option<bytes::Bytes>, ReadError> { Elements::<'v, 'a>::get(a0, a1) } }
    { fn f<'v, 'a>(a0: &Elements<'v, 'a>, a1: &[u8]) -> Result<bool, ReadError> { Elements::<'v, 'a>::contains(a0, a1) } }
    { fn f<'v, 'a>(a0: &Elements<'v, 'a>, a1: &[u8]) -> Result<Option<f64>, ReadError> { Elements::<'v, 'a>::score(a0, a1) } }
    { fn f<'v, 'a>(a0: &Elements<'v, 'a>, a1: f64, a2: &[u8]) -> Result<u64, ReadError> { Elements::<'v, 'a>::rank(a0, a1, a2) } }
    { fn f<'v, 'a>(a0: &Elements<'v, 'a>, a1: f64, a2: bool) -> Result<u64, ReadError> { Elements::<'v, 'a>::below(a0, a1, a2) } }
    { fn f<'v, 'a>(a0: &Elements<'v, 'a>, a1: u64, a2: bool, a3: &mut (dyn FnMut(keyspace::tree::Found) -> Result<bool, ReadError> + '_)) -> Result<(), ReadError> { Elements::<'v, 'a>::scan(a0, a1, a2, a3) } }
    { fn f<'v, 'a>(a0: &Elements<'v, 'a>, a1: u64, a2: bool, a3: &mut (dyn FnMut(Candidate<keyspace::tree::Found>) -> Result<bool, ReadError> + '_)) -> Result<(), ReadError> { Elements::<'v, 'a>::search(a0, a1, a2, a3) } }
    { fn f<'v, 'a>(a0: &Elements<'v, 'a>, a1: u64, a2: bool, a3: &mut (dyn FnMut(bytes::Bytes, f64) -> Result<bool, ReadError> + '_)) -> Result<(), ReadError> { Elements::<'v, 'a>::scan_scored(a0, a1, a2, a3) } }
    { fn f<'v, 'a>(a0: &Elements<'v, 'a>, a1: u64, a2: bool, a3: &mut (dyn FnMut(Candidate<bytes::Bytes>, f64) -> Result<bool, ReadError> + '_)) -> Result<(), ReadError> { Elements::<'v, 'a>::search_scored(a0, a1, a2, a3) } }
    { fn f<'v, 'a>(a0: &Elements<'v, 'a>) -> Result<Vec<Candidate<keyspace::tree::Found>>, ReadError> { Elements::<'v, 'a>::candidates(a0) } }
    { fn f<'v, 'a>(a0: &Elements<'v, 'a>, a1: u64) -> Result<Option<Candidate<keyspace::tree::Found>>, ReadError> { Elements::<'v, 'a>::at(a0, a1) } }
    { fn f<'v, 'a>(a0: &Elements<'v, 'a>, a1: u64, a2: u64, a3: &mut (dyn FnMut(Candidate<keyspace::tree::Found>) -> Result<bool, ReadError> + '_)) -> Result<u64, ReadError> { Elements::<'v, 'a>::page(a0, a1, a2, a3) } }
    { fn f<'it, 'v, 'a>(it: &'it Elements<'v, 'a>) -> &'it (impl ?Sized + Unpin) { it } }
    { fn f<'it>(it: &'it Elements<'it, 'it>) -> &'it (impl ?Sized + Metering<Error = ReadError> + ReadStream) { it } }
    { fn f(it: *mut keyspace::Entry) { let _: *mut ((StreamId, Vec<bytes::Bytes>)) = it; } }
    { fn f(it: EntryEffects) { EntryEffects { event_classes: any::<EventClasses>(), notes_reads: any::<bool>(), item: any::<Option<u32>>(), changed: any::<Changed>(), read_bytes: any::<ReadBytes>(), published: any::<Vec<Published>>(), ready_keys: any::<Vec<ReadyKey>>(), swapped: any::<bool>(), expired_fields: any::<usize>(), expired_keys: any::<usize>(), evicted_keys: any::<usize>(), lacked_victims: any::<bool>(), sizes: any::<Vec<KeySize>>(), moves: any::<Vec<KeyMove>>(), written_users: any::<Option<Vec<bytes::Bytes>>>(), awaited_deletion: any::<Option<Version>>(), has_opened_import: any::<bool>() }; } }
    { fn f<'k>(a0: &mut EntryEffects, a1: impl std::iter::Iterator<Item = &'k bytes::Bytes>) { EntryEffects::note_read(a0, a1) } }
    { fn f<'it>(it: &'it EntryEffects) -> &'it (impl ?Sized + Default + Send + Sync + Unpin) { it } }
    { fn f<'e>(a0: &'e View<'e>, a1: &'e keyspace::Index, a2: &'e search::Filter, a3: Option<Scorer>) -> Result<Evaluation<'e>, ReadError> { Evaluation::<'e>::new(a0, a1, a2, a3) } }
    { fn f<'it, 'e>(a0: &'it Evaluation<'e>, a1: bool) -> Result<Matches<'it>, ReadError> { Evaluation::<'e>::matches(a0, a1) } }
    { fn f<'it, 'e>(a0: &'it Evaluation<'e>, a1: Vec<bytes::Bytes>) -> Result<Matches<'it>, ReadError> { Evaluation::<'e>::matches_among(a0, a1) } }
    { fn f<'e>(a0: &Evaluation<'e>, a1: &Match) -> Result<f64, ReadError> { Evaluation::<'e>::score(a0, a1) } }
    { fn f<'it, 'own>(a0: &'it Evaluation<'own>, a1: (usize, bool), a2: usize) -> Result<(Matches<'it>, Option<usize>), ReadError> { Evaluation::<'own>::matches_for_order(a0, a1, a2) } }
    { fn f<'it, 'e>(it: &'it Evaluation<'e>) -> &'it (impl ?Sized + Unpin) { it } }
    { fn f(it: EventClass) { EventClass::Generic; EventClass::String; EventClass::List; EventClass::Set; EventClass::Hash; EventClass::SortedSet; EventClass::Expired; EventClass::Evicted; EventClass::Stream; EventClass::Module; EventClass::New; EventClass::ByKey; EventClass::ByEvent; EventClass::Missed; match it { EventClass::Generic { .. } | EventClass::String { .. } | EventClass::List { .. } | EventClass::Set { .. } | EventClass::Hash { .. } | EventClass::SortedSet { .. } | EventClass::Expired { .. } | EventClass::Evicted { .. } | EventClass::Stream { .. } | EventClass::Module { .. } | EventClass::New { .. } | EventClass::ByKey { .. } | EventClass::ByEvent { .. } | EventClass::Missed { .. } => {} } } }
    { fn f<'it>(it: &'it EventClass) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: EventClasses) { let _: EventClasses = EventClasses::NONE; } }
    { fn f(it: EventClasses) { let _: &str = EventClasses::LETTERS; } }
    { fn f() { let _: fn(&[u8]) -> Option<EventClasses> = EventClasses::parse; } }
    { fn f() { let _: fn(EventClasses) -> u16 = EventClasses::bits; } }
    { fn f(a0: &(impl Rows + ?Sized)) -> Result<Option<EventClasses>, StoreError> { EventClasses::read(a0) } }
    { fn f<'it>(it: &'it EventClasses) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f<'own>(a0: &mut keyspace::Eviction<'own, 'own>, a1: Victims) { keyspace::Eviction::<'own, 'own>::set_victims(a0, a1) } }
    { fn f<'own>(a0: &mut keyspace::Eviction<'own, 'own>, a1: u64) -> Result<(), StoreError> { keyspace::Eviction::<'own, 'own>::evict_after_item(a0, a1) } }
    { fn f<'own>(a0: &mut keyspace::Eviction<'own, 'own>, a1: usize) -> Result<(), StoreError> { keyspace::Eviction::<'own, 'own>::evict_excess(a0, a1) } }
    { fn f<'own>(a0: &mut keyspace::Eviction<'own, 'own>) -> Result<(), StoreError> { keyspace::Eviction::<'own, 'own>::evict_remaining_victims(a0) } }
    { fn f<'own>(a0: &keyspace::Eviction<'own, 'own>, a1: u64) -> bool { keyspace::Eviction::<'own, 'own>::has_outgrown_victims(a0, a1) } }
    { fn f<'own>(a0: &mut keyspace::Eviction<'own, 'own>, a1: u8, a2: &[u8], a3: &[u8]) { keyspace::Eviction::<'own, 'own>::note_moved(a0, a1, a2, a3) } }
    { fn f<'it, 'k, 'a>(it: &'it keyspace::Eviction<'k, 'a>) -> &'it (impl ?Sized + Unpin) { it } }
    { fn f(it: EvictionOrder) { EvictionOrder::Lru; EvictionOrder::Lfu; EvictionOrder::Random; EvictionOrder::Ttl; match it { EvictionOrder::Lru { .. } | EvictionOrder::Lfu { .. } | EvictionOrder::Random { .. } | EvictionOrder::Ttl { .. } => {} } } }
    { fn f<'it>(it: &'it EvictionOrder) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() -> impl std::iter::Iterator<Item = EvictionPolicy> { EvictionPolicy::all() } }
    { fn f() { let _: fn(EvictionPolicy) -> &'static str = EvictionPolicy::name; } }
    { fn f() { let _: fn(EvictionPolicy) -> Option<EvictionOrder> = EvictionPolicy::order; } }
    { fn f() { let _: fn(EvictionPolicy) -> bool = EvictionPolicy::ranks_by_use; } }
    { fn f() { let _: fn(EvictionPolicy) -> bool = EvictionPolicy::is_volatile; } }
    { fn f<'it>(it: &'it EvictionPolicy) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Feed) { Feed { db: any::<u8>(), stream: any::<bytes::Bytes>(), prefix: any::<bytes::Bytes>(), with_values: any::<bool>(), length_max: any::<Option<u64>>(), owner: any::<bytes::Bytes>() }; } }
    { fn f<'it>(it: &'it Feed) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it Feed) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f(it: FeedPosition) { FeedPosition { seq: any::<u64>(), last: any::<StreamId>() }; } }
    { fn f<'it>(it: &'it FeedPosition) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'own>(a0: &mut FeedWriter<'own, 'own>) -> Result<(), StoreError> { FeedWriter::<'own, 'own>::append_events(a0) } }
    { fn f<'own>(a0: &mut FeedWriter<'own, 'own>, a1: Feed) -> Result<(), StoreError> { FeedWriter::<'own, 'own>::put_feed(a0, a1) } }
    { fn f<'own>(a0: &mut FeedWriter<'own, 'own>, a1: impl Fn(&Feed) -> bool) -> Result<usize, StoreError> { FeedWriter::<'own, 'own>::drop_feeds(a0, a1) } }
    { fn f<'it, 'k, 'a>(it: &'it FeedWriter<'k, 'a>) -> &'it (impl ?Sized + Unpin) { it } }
    { fn f(it: FieldDeadlines) { FieldDeadlines { first_ms: any::<u64>(), last_ms: any::<u64>(), counted_ms: any::<u64>() }; } }
    { fn f<'it>(it: &'it FieldDeadlines) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Function) { Function { name: any::<bytes::Bytes>(), description: any::<Option<bytes::Bytes>>(), flags: any::<u8>() }; } }
    { fn f() { let _: fn(&Function) -> bool = Function::is_atomic; } }
    { fn f<'it>(it: &'it Function) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: usize = keyspace::HEADER_BYTES; } }
    { fn f<'a>(it: HashField<'a>) { let _: HashField<'a> = HashField { name: any::<&'a [u8]>(), value: any::<&'a [u8]>(), deadline_ms: any::<u64>() }; } }
    { fn f<'it, 'a>(it: &'it HashField<'a>) -> &'it (impl ?Sized + Clone + Copy + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: keyspace::Header) { keyspace::Header { kind: any::<Type>(), is_paged: any::<bool>(), version: any::<Version>(), created: any::<Version>(), deadline_ms: any::<u64>(), size: any::<u64>(), fields: any::<FieldDeadlines>() }; } }
    { fn f() { let _: fn(&keyspace::Header, &[u8], &mut bytes::BytesMut) -> bytes::Bytes = keyspace::Header::encode; } }
    { fn f() { let _: fn(&keyspace::Header) -> usize = keyspace::Header::bytes; } }
    { fn f() { let _: fn(&keyspace::Header) -> bool = keyspace::Header::has_rows; } }
    { fn f() { let _: fn(&[u8]) -> Result<keyspace::Header, StoreError> = keyspace::Header::decode; } }
    { fn f() { let _: fn(&keyspace::Header) -> u64 = keyspace::Header::gone_ms; } }
    { fn f() { let _: fn(&keyspace::Header, u64) -> bool = keyspace::Header::gone_at; } }
    { fn f<'it>(it: &'it keyspace::Header) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: keyspace::Identity) { keyspace::Identity(any::<u128>()); } }
    { fn f<'it>(it: &'it keyspace::Identity) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f(it: ImportPosition) { ImportPosition { replication_id: any::<bytes::Bytes>(), offset: any::<u64>(), database: any::<u32>() }; } }
    { fn f<'it>(it: &'it ImportPosition) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it ImportPosition) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f(it: ImportRecord) { ImportRecord { state: any::<ImportState>(), name: any::<bytes::Bytes>(), run: any::<u64>(), groups: any::<u64>(), merges: any::<bool>(), sources: any::<Vec<(bytes::Bytes, ImportPosition)>>() }; } }
    { fn f(a0: &(impl Rows + ?Sized)) -> Result<ImportRecord, StoreError> { ImportRecord::read(a0) } }
    { fn f() { let _: for<'it> fn(&'it ImportRecord, &[u8]) -> Option<&'it ImportPosition> = ImportRecord::position; } }
    { fn f() { let _: fn(&mut ImportRecord, &bytes::Bytes, ImportPosition) = ImportRecord::set_position; } }
    { fn f<'it>(it: &'it ImportRecord) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it ImportRecord) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f(it: ImportState) { ImportState::None; ImportState::Open; ImportState::Finished; ImportState::Aborted; match it { ImportState::None { .. } | ImportState::Open { .. } | ImportState::Finished { .. } | ImportState::Aborted { .. } => {} } } }
    { fn f() { let _: fn(ImportState) -> &'static str = ImportState::name; } }
    { fn f<'it>(it: &'it ImportState) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it ImportState) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f(it: keyspace::Index) { let _: bytes::Bytes = it.name; let _: Vec<bytes::Bytes> = it.aliases; let _: Schema = it.schema; } }
    { fn f<'it>(it: &'it keyspace::Index) -> &'it (impl ?Sized + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: IndexError) { IndexError::Exists; IndexError::Unknown; IndexError::AliasExists; IndexError::UnknownAlias; IndexError::Schema(any::<SchemaError>()); IndexError::Limit(any::<&'static str>()); match it { IndexError::Exists { .. } | IndexError::Unknown { .. } | IndexError::AliasExists { .. } | IndexError::UnknownAlias { .. } | IndexError::Schema { .. } | IndexError::Limit { .. } => {} } } }
    { fn f<'it>(it: &'it IndexError) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::error::Error + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f(it: IndexState) { IndexState::None; IndexState::Complete; IndexState::Filling; match it { IndexState::None { .. } | IndexState::Complete { .. } | IndexState::Filling { .. } => {} } } }
    { fn f<'it>(it: &'it IndexState) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: IndexStatistics) { IndexStatistics { documents: any::<u64>(), failures: any::<u64>(), words: any::<u64>(), rows: any::<u64>(), is_filling: any::<bool>(), filled_share: any::<f64>(), last_failure: any::<Option<(bytes::Bytes, String)>>() }; } }
    { fn f<'it>(it: &'it IndexStatistics) -> &'it (impl ?Sized + Clone + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'own>(a0: &mut Indexer<'own, 'own>, a1: &[u8], a2: Schema) -> Result<Result<(), IndexError>, StoreError> { Indexer::<'own, 'own>::create_index(a0, a1, a2) } }
    { fn f<'own>(a0: &mut Indexer<'own, 'own>, a1: &[u8], a2: Vec<search::Field>) -> Result<Result<(), IndexError>, StoreError> { Indexer::<'own, 'own>::alter_index(a0, a1, a2) } }
    { fn f<'own>(a0: &mut Indexer<'own, 'own>, a1: &[u8], a2: &[u8], a3: bool) -> Result<Result<(), IndexError>, StoreError> { Indexer::<'own, 'own>::set_alias(a0, a1, a2, a3) } }
    { fn f<'own>(a0: &mut Indexer<'own, 'own>, a1: &[u8]) -> Result<Result<(), IndexError>, StoreError> { Indexer::<'own, 'own>::delete_alias(a0, a1) } }
    { fn f<'own>(a0: &mut Indexer<'own, 'own>) -> Result<(), StoreError> { Indexer::<'own, 'own>::continue_filling(a0) } }
    { fn f<'it, 'k, 'a>(it: &'it Indexer<'k, 'a>) -> &'it (impl ?Sized + Unpin) { it } }
    { fn f(it: JobOrder) { JobOrder { keys_max: any::<u16>(), hurries: any::<bool>(), only_deletes: any::<bool>() }; } }
    { fn f<'it>(it: &'it JobOrder) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: JobReport) { JobReport { expired_keys: any::<usize>(), range_deletion_ended: any::<bool>() }; } }
    { fn f<'it>(it: &'it JobReport) -> &'it (impl ?Sized + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: JobStatus) { let _: Option<u64> = it.deletion_due_ms; let _: bool = it.adds_data; } }
    { fn f() { let _: fn(JobStatus, JobStatus) -> JobStatus = JobStatus::followed_by; } }
    { fn f() { let _: fn(&JobStatus) -> u64 = JobStatus::entries_owed; } }
    { fn f<'it>(it: &'it JobStatus) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: KeyAccess) { KeyAccess { key: any::<bytes::Bytes>(), item: any::<Option<u32>>(), read: any::<bool>() }; } }
    { fn f<'it>(it: &'it KeyAccess) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: for<'it> fn(&'it KeyEvent) -> &'it [u8] = KeyEvent::key; } }
    { fn f(a0: &KeyEvent) -> impl std::iter::Iterator<Item = ChannelMessage> { KeyEvent::messages(a0) } }
    { fn f<'it>(it: &'it KeyEvent) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: KeyMove) { KeyMove { from: any::<(u32, bytes::Bytes)>(), to: any::<(u32, bytes::Bytes)>() }; } }
    { fn f<'it>(it: &'it KeyMove) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: KeyRange) { KeyRange { first: any::<Vec<u8>>(), end: any::<Option<Vec<u8>>>() }; } }
    { fn f() { let _: fn() -> KeyRange = KeyRange::all; } }
    { fn f() { let _: fn(&[u8]) -> KeyRange = KeyRange::of_prefix; } }
    { fn f() { let _: fn(KeyRange, &[u8]) -> KeyRange = KeyRange::after; } }
    { fn f() { let _: fn(&KeyRange, &[u8]) -> bool = KeyRange::contains; } }
    { fn f<'it>(it: &'it KeyRange) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: KeySize) { KeySize { db: any::<u8>(), space: any::<u32>(), key: any::<bytes::Bytes>(), bytes: any::<Option<u64>>(), is_use: any::<bool>() }; } }
    { fn f<'it>(it: &'it KeySize) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'a, 'k>(a0: &'k mut Keyspace<'a>, a1: &'k [u8], a2: Type, a3: Option<&Stored>) -> Result<Collection<'k, 'a>, StoreError> { Keyspace::<'a>::collection(a0, a1, a2, a3) } }
    { fn f<'a, 'k>(a0: &'k mut Keyspace<'a>, a1: &'k [u8], a2: Type) -> Result<Collection<'k, 'a>, StoreError> { Keyspace::<'a>::replacement(a0, a1, a2) } }
    { fn f<'own>(a0: &mut Keyspace<'own>) -> Result<(), StoreError> { Keyspace::<'own>::collect_garbage(a0) } }
    { fn f<'own>(a0: &mut Keyspace<'own>, a1: ChannelMessage) { Keyspace::<'own>::publish(a0, a1) } }
    { fn f<'own>(a0: &mut Keyspace<'own>, a1: EventClasses) { Keyspace::<'own>::store_event_classes(a0, a1) } }
    { fn f<'own>(a0: &mut Keyspace<'own>, a1: EventClass, a2: &'static str, a3: &[u8]) { Keyspace::<'own>::notify(a0, a1, a2, a3) } }
    { fn f<'own>(a0: &mut Keyspace<'own>, a1: &'static str, a2: &[u8], a3: bool) { Keyspace::<'own>::notify_copied(a0, a1, a2, a3) } }
    { fn f<'own>(a0: &mut Keyspace<'own>, a1: &[u8], a2: Option<u64>) { Keyspace::<'own>::notify_set(a0, a1, a2) } }
    { fn f<'own>(a0: &mut Keyspace<'own>, a1: &[u8], a2: u64) { Keyspace::<'own>::notify_deadline(a0, a1, a2) } }
    { fn f<'it, 'a>(a0: &'it Keyspace<'a>) -> &'it [Feed] { Keyspace::<'a>::feeds(a0) } }
    { fn f<'a>(a0: &Keyspace<'a>) -> bool { Keyspace::<'a>::has_feed_events(a0) } }
    { fn f<'it, 'a>(a0: &'it mut Keyspace<'a>) -> FeedWriter<'it, 'a> { Keyspace::<'a>::feed_writer(a0) } }
    { fn f<'own>(a0: &Keyspace<'own>) -> bool { Keyspace::<'own>::is_importing(a0) } }
    { fn f<'own>(a0: &Keyspace<'own>) -> u64 { Keyspace::<'own>::expired_until_ms(a0) } }
    { fn f<'own>(a0: &mut Keyspace<'own>, a1: &ImportRecord) { Keyspace::<'own>::put_import(a0, a1) } }
    { fn f<'own>(a0: &mut Keyspace<'own>) -> Result<bool, StoreError> { Keyspace::<'own>::delete_expired_before_import(a0) } }
    { fn f<'own>(a0: &Keyspace<'own>) -> bool { Keyspace::<'own>::has_keys(a0) } }
    { fn f<'own>(a0: &Keyspace<'own>) -> Vec<u32> { Keyspace::<'own>::database_layout(a0) } }
    { fn f<'own>(a0: &mut Keyspace<'own>, a1: &[u8], a2: bool) -> Result<Result<(), IndexError>, StoreError> { Keyspace::<'own>::drop_index(a0, a1, a2) } }
    { fn f<'it, 'a>(a0: &'it mut Keyspace<'a>) -> Indexer<'it, 'a> { Keyspace::<'a>::indexer(a0) } }
    { fn f<'own>(a0: &mut Keyspace<'own>, a1: u16) -> Result<JobReport, StoreError> { Keyspace::<'own>::run_jobs(a0, a1) } }
    { fn f<'own>(a0: &Keyspace<'own>) -> usize { Keyspace::<'own>::databases(a0) } }
    { fn f<'own>(a0: &Keyspace<'own>) -> Option<usize> { Keyspace::<'own>::last_used_database(a0) } }
    { fn f<'own>(a0: &mut Keyspace<'own>, a1: usize) { Keyspace::<'own>::set_databases(a0, a1) } }
    { fn f<'own>(a0: &mut Keyspace<'own>, a1: usize) -> Result<usize, StoreError> { Keyspace::<'own>::delete_expired(a0, a1) } }
    { fn f<'own>(a0: &mut Keyspace<'own>, a1: KeyRange, a2: usize) -> Result<Removed, StoreError> { Keyspace::<'own>::remove_range(a0, a1, a2) } }
    { fn f<'own>(a0: &mut Keyspace<'own>, a1: usize) -> Result<bool, StoreError> { Keyspace::<'own>::continue_range_deletions(a0, a1) } }
    { fn f<'it, 'a>(a0: &'it Keyspace<'a>) -> &'it Maxmemory { Keyspace::<'a>::maxmemory(a0) } }
    { fn f<'a>(a0: &Keyspace<'a>) -> u64 { Keyspace::<'a>::used_bytes(a0) } }
    { fn f<'it, 'a>(a0: &'it mut Keyspace<'a>) -> Sizes<'it, 'a> { Keyspace::<'a>::sizes(a0) } }
    { fn f<'it, 'a>(a0: &'it mut Keyspace<'a>) -> keyspace::Eviction<'it, 'a> { Keyspace::<'a>::eviction(a0) } }
    { fn f<'it, 'a>(a0: &'it mut Keyspace<'a>) -> OnceIds<'it, 'a> { Keyspace::<'a>::once_ids(a0) } }
    { fn f<'own>(a0: &mut Keyspace<'own>, a1: &ClusterOrigin, a2: Option<u64>) -> Result<(), StoreError> { Keyspace::<'own>::set_origin(a0, a1, a2) } }
    { fn f<'own>(a0: &mut Keyspace<'own>) { Keyspace::<'own>::begin_savepoint(a0) } }
    { fn f<'own>(a0: &mut Keyspace<'own>) { Keyspace::<'own>::release_savepoint(a0) } }
    { fn f<'own>(a0: &mut Keyspace<'own>) { Keyspace::<'own>::rollback_savepoint(a0) } }
    { fn f<'own>(a0: &Keyspace<'own>) -> bool { Keyspace::<'own>::began_without_deletions(a0) } }
    { fn f<'own>(a0: &mut Keyspace<'own>, a1: &[u8], a2: &bytes::Bytes, a3: &[Function]) { Keyspace::<'own>::put_library(a0, a1, a2, a3) } }
    { fn f<'own>(a0: &mut Keyspace<'own>, a1: &[u8]) -> Result<(), StoreError> { Keyspace::<'own>::delete_library(a0, a1) } }
    { fn f<'own>(a0: &mut Keyspace<'own>) -> Result<(), StoreError> { Keyspace::<'own>::delete_libraries(a0) } }
    { fn f<'own>(a0: &Keyspace<'own>) -> Result<ScriptLimits, StoreError> { Keyspace::<'own>::script_limits(a0) } }
    { fn f<'own>(a0: &mut Keyspace<'own>, a1: ScriptLimits) { Keyspace::<'own>::set_script_limits(a0, a1) } }
    { fn f<'own, T, E>(a0: &mut Keyspace<'own>, a1: impl FnOnce(&mut Keyspace<'own>) -> Result<T, E>) -> Result<T, E> { Keyspace::<'own>::attempt::<T, E>(a0, a1) } }
    { fn f<'it, 'own>(a0: &'it Keyspace<'own>) -> Option<&'it ScriptRows> { Keyspace::<'own>::script_rows(a0) } }
    { fn f<'own>(a0: &mut Keyspace<'own>, a1: &[u8], a2: &bytes::Bytes) -> Result<(), StoreError> { Keyspace::<'own>::store_script(a0, a1, a2) } }
    { fn f<'own>(a0: &mut Keyspace<'own>, a1: u8, a2: &[u8], a3: &[u8]) { Keyspace::<'own>::put_script_slot(a0, a1, a2, a3) } }
    { fn f<'own>(a0: &Keyspace<'own>, a1: u8, a2: &[u8]) -> Result<bytes::Bytes, StoreError> { Keyspace::<'own>::script_in_slot(a0, a1, a2) } }
    { fn f<'own>(a0: &mut Keyspace<'own>) -> Result<(), StoreError> { Keyspace::<'own>::delete_scripts(a0) } }
    { fn f<'it, 'own>(a0: &'it mut Keyspace<'own>) -> Sessions<'it> { Keyspace::<'own>::sessions(a0) } }
    { fn f<'own>(a0: &mut Keyspace<'own>, a1: usize) -> Result<(), StoreError> { Keyspace::<'own>::skip_item(a0, a1) } }
    { fn f<'own>(a0: &mut Keyspace<'own>, a1: u64) -> Result<(), StoreError> { Keyspace::<'own>::confirm_skips(a0, a1) } }
    { fn f<'a, 'k>(a0: &'k mut Keyspace<'a>, a1: &'k [u8], a2: Option<&Stored>, a3: usize) -> Result<StringEditor<'k, 'a>, StoreError> { Keyspace::<'a>::edit_string(a0, a1, a2, a3) } }
    { fn f<'own>(a0: &Keyspace<'own>, a1: &Stored) -> Result<bytes::Bytes, StoreError> { Keyspace::<'own>::string(a0, a1) } }
    { fn f<'own>(a0: &Keyspace<'own>, a1: &Stored) -> Result<Vec<bytes::Bytes>, StoreError> { Keyspace::<'own>::string_in_pieces(a0, a1) } }
    { fn f<'own>(a0: &Keyspace<'own>, a1: &[u8]) -> Result<Option<bytes::Bytes>, StoreError> { Keyspace::<'own>::user(a0, a1) } }
    { fn f<'own>(a0: &Keyspace<'own>, a1: &[u8]) -> Result<Option<u64>, StoreError> { Keyspace::<'own>::user_creation(a0, a1) } }
    { fn f<'own>(a0: &Keyspace<'own>) -> Result<Vec<UserRow>, StoreError> { Keyspace::<'own>::users(a0) } }
    { fn f<'own>(a0: &Keyspace<'own>) -> Result<UserSummary, StoreError> { Keyspace::<'own>::user_summary(a0) } }
    { fn f<'own>(a0: &mut Keyspace<'own>, a1: &[u8], a2: Option<bytes::Bytes>) -> Result<bool, StoreError> { Keyspace::<'own>::put_user(a0, a1, a2) } }
    { fn f<'own>(a0: &mut Keyspace<'own>) -> Result<(), StoreError> { Keyspace::<'own>::forget_users(a0) } }
    { fn f<'own>(a0: &mut Keyspace<'own>, a1: Seeded) -> Result<(), StoreError> { Keyspace::<'own>::mark_seeded(a0, a1) } }
    { fn f<'a>(a0: &'a mut dyn RowsMut, a1: &'a mut EntryEffects, a2: u64, a3: u64, a4: u64) -> Result<Keyspace<'a>, StoreError> { Keyspace::<'a>::begin(a0, a1, a2, a3, a4) } }
    { fn f<'a>(a0: Keyspace<'a>) -> Meta { Keyspace::<'a>::finish(a0) } }
    { fn f<'it, 'a>(a0: &'it mut Keyspace<'a>) -> &'it mut EntryEffects { Keyspace::<'a>::effects(a0) } }
    { fn f<'a>(a0: &mut Keyspace<'a>, a1: &ClusterRecord) -> Result<(), StoreError> { Keyspace::<'a>::adopt_cluster(a0, a1) } }
    { fn f<'a>(a0: &mut Keyspace<'a>, a1: i64) { Keyspace::<'a>::correct_clock(a0, a1) } }
    { fn f<'a>(a0: &Keyspace<'a>) -> ReplicatedClock { Keyspace::<'a>::clock(a0) } }
    { fn f<'a>(a0: &mut Keyspace<'a>, a1: bool) { Keyspace::<'a>::bound(a0, a1) } }
    { fn f<'a>(a0: &mut Keyspace<'a>, a1: u16) { Keyspace::<'a>::set_cluster_version(a0, a1) } }
    { fn f<'a>(a0: &Keyspace<'a>) -> &'static keyspace::Rules { Keyspace::<'a>::rules(a0) } }
    { fn f<'a>(a0: &mut Keyspace<'a>) { Keyspace::<'a>::next_item(a0) } }
    { fn f<'a>(a0: &mut Keyspace<'a>, a1: u8) { Keyspace::<'a>::select(a0, a1) } }
    { fn f<'a>(a0: &Keyspace<'a>) -> u8 { Keyspace::<'a>::selected(a0) } }
    { fn f<'a>(a0: &Keyspace<'a>) -> u64 { Keyspace::<'a>::clock_ms(a0) } }
    { fn f<'a>(a0: &Keyspace<'a>) -> u64 { Keyspace::<'a>::changes(a0) } }
    { fn f<'a>(a0: &mut Keyspace<'a>) { Keyspace::<'a>::count_two_changes_as_one(a0) } }
    { fn f<'a>(a0: &Keyspace<'a>, a1: &mut RowList, a2: u8, a3: &[u8]) { Keyspace::<'a>::add_to_prefetch(a0, a1, a2, a3) } }
    { fn f<'a, T>(a0: &mut Keyspace<'a>, a1: impl std::iter::IntoIterator<Item = T>, a2: impl Fn(&T) -> &[u8], a3: impl FnMut(&mut Keyspace<'a>, T) -> Result<(), StoreError>) -> Result<(), StoreError> { Keyspace::<'a>::change_many::<T>(a0, a1, a2, a3) } }
    { fn f<'a>(a0: &mut Keyspace<'a>, a1: &RowList) { Keyspace::<'a>::expect(a0, a1) } }
    { fn f<'it, 'a>(a0: &'it Keyspace<'a>) -> View<'it> { Keyspace::<'a>::view(a0) } }
    { fn f<'it, 'a>(a0: &'it Keyspace<'a>) -> &'it keyspace::Meter<'static> { Keyspace::<'a>::meter(a0) } }
    { fn f<'a>(a0: &mut Keyspace<'a>, a1: Option<Quota>) { Keyspace::<'a>::begin_item(a0, a1) } }
    { fn f<'a>(a0: &mut Keyspace<'a>, a1: bool) { Keyspace::<'a>::begin_command(a0, a1) } }
    { fn f<'a>(a0: &Keyspace<'a>) -> bool { Keyspace::<'a>::is_in_compound_item(a0) } }
    { fn f<'a>(a0: &mut Keyspace<'a>, a1: bool) { Keyspace::<'a>::begin_transaction(a0, a1) } }
    { fn f<'a>(a0: &mut Keyspace<'a>, a1: bool) -> u64 { Keyspace::<'a>::end_item(a0, a1) } }
    { fn f<'a>(a0: &mut Keyspace<'a>, a1: &[u8]) -> Result<Option<Stored>, StoreError> { Keyspace::<'a>::find(a0, a1) } }
    { fn f<'a>(a0: &mut Keyspace<'a>, a1: &[u8]) -> Result<Option<Stored>, StoreError> { Keyspace::<'a>::find_briefly(a0, a1) } }
    { fn f<'a>(a0: &mut Keyspace<'a>, a1: &[u8]) -> Result<Option<keyspace::Header>, StoreError> { Keyspace::<'a>::find_header(a0, a1) } }
    { fn f<'a>(a0: &mut Keyspace<'a>, a1: &[u8], a2: &[u8], a3: u64, a4: Option<&keyspace::Header>) -> Result<(), StoreError> { Keyspace::<'a>::put_string(a0, a1, a2, a3, a4) } }
    { fn f<'a>(a0: &mut Keyspace<'a>, a1: &[u8], a2: &[u8], a3: u64, a4: Option<&keyspace::Header>) -> Result<(), StoreError> { Keyspace::<'a>::put_json(a0, a1, a2, a3, a4) } }
    { fn f<'a>(a0: &mut Keyspace<'a>, a1: &[u8], a2: &Stored, a3: u64) -> Result<(), StoreError> { Keyspace::<'a>::set_deadline(a0, a1, a2, a3) } }
    { fn f<'a>(a0: &mut Keyspace<'a>, a1: &[u8], a2: &Stored, a3: &[u8], a4: Option<&keyspace::Header>) -> Result<(), StoreError> { Keyspace::<'a>::rename(a0, a1, a2, a3, a4) } }
    { fn f<'a>(a0: &mut Keyspace<'a>, a1: &[u8], a2: u8, a3: &Stored, a4: Option<&keyspace::Header>) -> Result<(), StoreError> { Keyspace::<'a>::put_copy(a0, a1, a2, a3, a4) } }
    { fn f<'a>(a0: &mut Keyspace<'a>, a1: u8, a2: u8) -> Result<(), StoreError> { Keyspace::<'a>::swap_databases(a0, a1, a2) } }
    { fn f<'a>(a0: &mut Keyspace<'a>, a1: &[u8], a2: &keyspace::Header) -> Result<(), StoreError> { Keyspace::<'a>::delete(a0, a1, a2) } }
    { fn f<'a>(a0: &mut Keyspace<'a>, a1: &[u8], a2: &keyspace::Header) -> Result<(), StoreError> { Keyspace::<'a>::delete_without_event(a0, a1, a2) } }
    { fn f<'a>(a0: &mut Keyspace<'a>) -> Result<(), StoreError> { Keyspace::<'a>::flush_database(a0) } }
    { fn f<'a>(a0: &mut Keyspace<'a>) -> Result<(), StoreError> { Keyspace::<'a>::flush_all(a0) } }
    { fn f<'it, 'a>(it: &'it Keyspace<'a>) -> &'it (impl ?Sized + Unpin) { it } }
    { fn f<'it>(it: &'it Keyspace<'it>) -> &'it (impl ?Sized + Metering<Error = StoreError>) { it } }
    { fn f(it: Limit) { Limit::Steps; Limit::Bytes; Limit::RowSize(any::<usize>()); match it { Limit::Steps { .. } | Limit::Bytes { .. } | Limit::RowSize { .. } => {} } } }
    { fn f() { let _: fn(Limit, Option<Limit>) -> Limit = Limit::and; } }
    { fn f<'it>(it: &'it Limit) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Match) { Match { key: any::<bytes::Bytes>(), document: any::<search::Document>() }; } }
    { fn f<'it>(it: &'it Match) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'own>(a0: &mut Matches<'own>) -> Result<bool, ReadError> { Matches::<'own>::advance(a0) } }
    { fn f<'own>(a0: &Matches<'own>) -> Result<(), ReadError> { Matches::<'own>::expect_all(a0) } }
    { fn f<'own>(a0: Matches<'own>, a1: usize) -> Result<usize, ReadError> { Matches::<'own>::count(a0, a1) } }
    { fn f<'it, 'own>(a0: &'it Matches<'own>) -> &'it [u8] { Matches::<'own>::key(a0) } }
    { fn f<'own>(a0: &Matches<'own>) -> f64 { Matches::<'own>::score(a0) } }
    { fn f<'it, 'own>(a0: &'it mut Matches<'own>) -> Result<&'it Match, ReadError> { Matches::<'own>::load(a0) } }
    { fn f<'it, 'e>(it: &'it Matches<'e>) -> &'it (impl ?Sized + Unpin) { it } }
    { fn f(it: Maxmemory) { let _: u64 = it.limit_bytes; let _: EvictionPolicy = it.policy; let _: bool = it.is_out_of_memory; let _: bool = it.is_measuring; } }
    { fn f() { let _: fn(&Maxmemory) -> bool = Maxmemory::is_on; } }
    { fn f() { let _: fn(&Maxmemory) -> bool = Maxmemory::is_counting; } }
    { fn f() { let _: fn(&Maxmemory) -> u64 = Maxmemory::tolerance_bytes; } }
    { fn f() { let _: fn(&Maxmemory) -> bool = Maxmemory::needs_victims; } }
    { fn f<'it>(it: &'it Maxmemory) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Meta) { Meta { clock_ms: any::<u64>(), next_space: any::<u32>(), databases: any::<Databases>(), deletions: any::<u32>(), deletions_due_ms: any::<u64>(), ahead_ms: any::<i64>(), garbage: any::<_>(), is_importing: any::<bool>(), has_feeds: any::<bool>(), indexes: any::<IndexState>(), once: any::<OnceQueue>(), sessions: any::<SessionQueue>(), maxmemory: any::<Maxmemory>(), item_time_us: any::<u64>() }; } }
    { fn f() { let _: fn(&dyn Rows) -> Result<Vec<u32>, StoreError> = Meta::index_spaces; } }
    { fn f() { let _: fn(&Meta) -> Option<u64> = Meta::earliest_deadline_ms; } }
    { fn f(a0: &Meta, a1: u64) -> impl std::iter::Iterator<Item = (&'static str, Backlog)> { Meta::backlogs(a0, a1) } }
    { fn f() { let _: fn(&Meta) -> JobStatus = Meta::job_status; } }
    { fn f(it: Meta) { let _: &[u8] = Meta::ROW; } }
    { fn f() { let _: fn(&[u8]) -> Result<i64, StoreError> = Meta::ahead_ms_in; } }
    { fn f(a0: &(impl Rows + ?Sized)) -> Result<Meta, StoreError> { Meta::read(a0) } }
    { fn f() { let _: fn(&Meta) -> DataLimits = Meta::limits; } }
    { fn f() { let _: fn(&Meta) -> u64 = Meta::used_bytes; } }
    { fn f() { let _: fn(&Meta) -> u64 = Meta::evictable_keys; } }
    { fn f() { let _: fn(&Meta) -> bool = Meta::awaits_evictions; } }
    { fn f() { let _: fn(&Meta) -> u64 = Meta::session_ttl_ms; } }
    { fn f<'it>(it: &'it Meta) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { const fn f<'own>(a0: Quota) -> keyspace::Meter<'own> { keyspace::Meter::<'own>::new(a0) } }
    { fn f<'own>(a0: &keyspace::Meter<'own>, a1: Quota) { keyspace::Meter::<'own>::allow(a0, a1) } }
    { fn f<'own>(a0: &keyspace::Meter<'own>, a1: u64) { keyspace::Meter::<'own>::allow_bytes(a0, a1) } }
    { fn f<'own>(a0: &keyspace::Meter<'own>, a1: Quota) { keyspace::Meter::<'own>::raise(a0, a1) } }
    { fn f<'own>(a0: &keyspace::Meter<'own>) -> Quota { keyspace::Meter::<'own>::quota(a0) } }
    { fn f<'own>(a0: &keyspace::Meter<'own>) -> Quota { keyspace::Meter::<'own>::left(a0) } }
    { fn f<'own>(a0: &keyspace::Meter<'own>) -> bool { keyspace::Meter::<'own>::is_tentative(a0) } }
    { fn f<'own>(a0: &keyspace::Meter<'own>) -> bool { keyspace::Meter::<'own>::is_enforced(a0) } }
    { fn f<'own>(a0: &keyspace::Meter<'own>) -> u64 { keyspace::Meter::<'own>::steps(a0) } }
    { fn f<'it, 'own>(a0: &'it keyspace::Meter<'own>) -> Option<&'it std::rc::Rc<dyn Pace>> { keyspace::Meter::<'own>::pace(a0) } }
    { fn f<'own>(a0: &keyspace::Meter<'own>) -> u64 { keyspace::Meter::<'own>::query_steps(a0) } }
    { fn f<'own, T>(a0: &keyspace::Meter<'own>, a1: u64, a2: impl FnOnce() -> T) -> Option<T> { keyspace::Meter::<'own>::run_query::<T>(a0, a1, a2) } }
    { fn f<'own>(a0: &keyspace::Meter<'own>) -> u64 { keyspace::Meter::<'own>::bytes(a0) } }
    { fn f<'own>(a0: &keyspace::Meter<'own>) -> Option<Limit> { keyspace::Meter::<'own>::exceeded(a0) } }
    { fn f<'own>(a0: &keyspace::Meter<'own>) -> Option<Limit> { keyspace::Meter::<'own>::take_exceeded(a0) } }
    { fn f<'own>(a0: &keyspace::Meter<'own>, a1: u64) -> Result<(), ReadError> { keyspace::Meter::<'own>::try_spend(a0, a1) } }
    { fn f<'own>(a0: &keyspace::Meter<'own>, a1: u64) -> Result<(), ReadError> { keyspace::Meter::<'own>::try_expect(a0, a1) } }
    { fn f<'own>(a0: &keyspace::Meter<'own>, a1: u64) -> Result<(), ReadError> { keyspace::Meter::<'own>::try_hold(a0, a1) } }
    { fn f<'own>(a0: &keyspace::Meter<'own>, a1: u64) -> Result<(), ReadError> { keyspace::Meter::<'own>::try_reserve(a0, a1) } }
    { fn f<'own>(a0: &keyspace::Meter<'own>, a1: Limit) -> ReadError { keyspace::Meter::<'own>::refuse(a0, a1) } }
    { fn f<'own>(a0: &keyspace::Meter<'own>, a1: u64) { keyspace::Meter::<'own>::spend(a0, a1) } }
    { fn f<'own>(a0: &keyspace::Meter<'own>, a1: u64) { keyspace::Meter::<'own>::hold(a0, a1) } }
    { fn f<'own>(a0: &keyspace::Meter<'own>) -> Result<(), StoreError> { keyspace::Meter::<'own>::check(a0) } }
    { fn f<'own>(a0: &keyspace::Meter<'own>) { let _: _ = keyspace::Meter::<'own>::checkpoint(a0); } }
    { fn f<'own>(a0: &keyspace::Meter<'own>) { keyspace::Meter::<'own>::restore(a0, any::<&_>()) } }
    { fn f<'it, 'a>(it: &'it keyspace::Meter<'a>) -> &'it (impl ?Sized + Unpin + std::fmt::Debug) { it } }
    { struct It<Marker, AnyError>(Marker, AnyError); impl<Marker, AnyError> Metering for It<Marker, AnyError> where AnyError: From<StoreError> {
        type Error = AnyError;
        fn rules(self: &Self) -> &'static keyspace::Rules { any() }
        fn loaded_bytes(self: &Self) -> u64 { any() }
        fn charge(self: &Self, _: u64) -> Result<(), <Self as Metering>::Error> { any() }
        fn refund(self: &Self, _: u64) { any() }
    } }
    { struct It<Marker, AnyError>(Marker, AnyError); impl<Marker, AnyError> Metering for It<Marker, AnyError> where AnyError: From<StoreError> {
        type Error = AnyError;
        fn rules(self: &Self) -> &'static keyspace::Rules { any() }
        fn loaded_bytes(self: &Self) -> u64 { any() }
        fn charge(self: &Self, _: u64) -> Result<(), <Self as Metering>::Error> { any() }
        fn refund(self: &Self, _: u64) { any() }
        fn charge_element(self: &Self, _: usize) -> Result<(), <Self as Metering>::Error> { any() }
        fn charge_load(self: &Self, _: usize) -> Result<(), <Self as Metering>::Error> { any() }
        fn keep<T>(self: &Self, _: Candidate<T>) -> Result<T, <Self as Metering>::Error> { any() }
        fn keep_free_under_old_rules<T>(self: &Self, _: Candidate<T>) -> Result<T, <Self as Metering>::Error> { any() }
        fn briefly<T>(self: &Self, _: impl FnOnce() -> T) -> T { any() }
    } }
    { fn f<'it>(it: &'it View<'it>) -> &'it (impl ?Sized + Metering<Error = ReadError>) { it } }
    { fn f() { let _: fn(u16, u16) -> Result<(), NewerVersion> = NewerVersion::check; } }
    { fn f<'it>(it: &'it NewerVersion) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::error::Error + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f<It: OldCharges>(a0: &It, a1: usize) -> Result<(), <It as Metering>::Error> { It::charge_old_estimate(a0, a1) } }
    { fn f<It: OldCharges>(a0: &It, a1: usize) -> Result<(), <It as Metering>::Error> { It::charge_in_version_1(a0, a1) } }
    { fn f<'it, M: Metering>(it: &'it M) -> &'it (impl ?Sized + OldCharges) { it } }
    { fn f<It: OldLag>(a0: &It, a1: &StreamState, a2: StreamGroup) -> Result<Option<u64>, <It as Metering>::Error> { It::lag_in_v1(a0, a1, a2) } }
    { fn f<It: OldLag>(a0: &It, a1: &StreamState, a2: StreamGroup, a3: StreamId) -> Result<Option<u64>, <It as Metering>::Error> { It::read_with_in_v1(a0, a1, a2, a3) } }
    { fn f<It: OldLag>(a0: &It, a1: &StreamState, a2: StreamId) -> Result<bool, <It as Metering>::Error> { It::has_gap(a0, a1, a2) } }
    { fn f<It: OldLag>(a0: &It, a1: &StreamState, a2: StreamId) -> Result<Option<u64>, <It as Metering>::Error> { It::read_up_to(a0, a1, a2) } }
    { fn f<'it, S: ReadStream + ?Sized>(it: &'it S) -> &'it (impl ?Sized + OldLag) { it } }
    { fn f(it: *mut OnceId) { let _: *mut ([u8; 16]) = it; } }
    { fn f<'own>(a0: &OnceIds<'own, 'own>, a1: &OnceId) -> Result<Option<bytes::Bytes>, StoreError> { OnceIds::<'own, 'own>::record(a0, a1) } }
    { fn f<'own>(a0: &mut OnceIds<'own, 'own>, a1: OnceId, a2: Vec<u8>) { OnceIds::<'own, 'own>::put_record(a0, a1, a2) } }
    { fn f<'own>(a0: &mut OnceIds<'own, 'own>, a1: u64) { OnceIds::<'own, 'own>::set_ttl(a0, a1) } }
    { fn f<'own>(a0: &mut OnceIds<'own, 'own>, a1: u16) -> Result<(), StoreError> { OnceIds::<'own, 'own>::delete_expired(a0, a1) } }
    { fn f<'it, 'k, 'a>(it: &'it OnceIds<'k, 'a>) -> &'it (impl ?Sized + Unpin) { it } }
    { fn f(it: OnceQueue) { let _: u64 = it.ttl_seconds; } }
    { fn f<'it>(it: &'it OnceQueue) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: OriginKind) { OriginKind::Recover; OriginKind::Restore; match it { OriginKind::Recover { .. } | OriginKind::Restore { .. } => {} } } }
    { fn f<'it>(it: &'it OriginKind) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it OriginKind) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f(it: keyspace::Pending) { keyspace::Pending { id: any::<StreamId>(), consumer: any::<bytes::Bytes>(), delivered_ms: any::<u64>(), deliveries: any::<u64>() }; } }
    { fn f<'it>(it: &'it keyspace::Pending) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Published) { Published::Message(any::<ChannelMessage>()); Published::Event(any::<KeyEvent>()); Published::ScriptsFlushed; match it { Published::Message { .. } | Published::Event { .. } | Published::ScriptsFlushed { .. } => {} } } }
    { fn f<'it>(it: &'it Published) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Quota) { Quota { steps: any::<u64>(), bytes: any::<u64>() }; } }
    { fn f(it: Quota) { let _: Quota = Quota::UNLIMITED; } }
    { fn f(it: Quota) { let _: Quota = Quota::ITEM; } }
    { fn f(it: Quota) { let _: Quota = Quota::VERSION_1_WRITE; } }
    { const fn f(a0: u64) -> Quota { Quota::of_bytes(a0) } }
    { fn f<'it>(it: &'it Quota) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: usize = keyspace::RANGE_DELETIONS_MAX; } }
    { fn f() { let _: usize = keyspace::ROW_BYTES_MAX; } }
    { fn f() { let _: fn(u64) -> Random = Random::new; } }
    { fn f() { let _: fn(&mut Random) -> u64 = Random::bits; } }
    { fn f() { let _: fn(&mut Random, u64) -> u64 = Random::below; } }
    { fn f() { let _: fn(&mut Random, u8, u8) -> u8 = Random::byte; } }
    { fn f<'it>(it: &'it Random) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f(it: RangeDeletion) { RangeDeletion { version: any::<Version>(), space: any::<u32>(), range: any::<KeyRange>(), clock_ms: any::<u64>(), stepped_ms: any::<u64>(), removed: any::<u64>(), finished_ms: any::<u64>(), bounded: any::<bool>() }; } }
    { fn f() { let _: fn(&RangeDeletion, &[u8], &keyspace::Header) -> bool = RangeDeletion::hides; } }
    { fn f() { let _: fn(&RangeDeletion) -> u64 = RangeDeletion::due_ms; } }
    { fn f() { let _: fn(&dyn Rows) -> Result<(usize, u64), StoreError> = RangeDeletion::in_progress; } }
    { fn f() { let _: fn(&dyn Rows, Version) -> Result<Option<Option<u64>>, StoreError> = RangeDeletion::finished; } }
    { fn f<'it>(it: &'it RangeDeletion) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&mut ReadBytes, &[u8]) -> bool = ReadBytes::admit; } }
    { fn f() { let _: fn(&ReadBytes) -> bool = ReadBytes::is_exceeded; } }
    { fn f<'it>(it: &'it ReadBytes) -> &'it (impl ?Sized + Default + Send + Sync + Unpin) { it } }
    { fn f(it: ReadError) { ReadError::Store(any::<StoreError>()); ReadError::Exceeded(any::<Limit>()); match it { ReadError::Store { .. } | ReadError::Exceeded { .. } => {} } } }
    { fn f() { let _: fn(ReadError) -> StoreError = ReadError::into_store_error; } }
    { fn f<'it>(it: &'it ReadError) -> &'it (impl ?Sized + From<StoreError> + Send + Sync + Unpin + std::error::Error + std::fmt::Debug + std::fmt::Display) { it } }
    { struct It<Marker>(Marker); impl<Marker> ReadStream for It<Marker> where Self: Metering {
        fn element(self: &Self, _: usize, _: &[u8]) -> Result<Option<bytes::Bytes>, <Self as Metering>::Error> { any() }
        fn rank(self: &Self, _: usize, _: &[u8]) -> Result<u64, <Self as Metering>::Error> { any() }
        fn walk(self: &Self, _: usize, _: u64, _: bool, _: &mut dyn FnMut(keyspace::tree::Found) -> Result<bool, <Self as Metering>::Error>) -> Result<(), <Self as Metering>::Error> { any() }
        fn entries(self: &Self) -> u64 { any() }
        fn check_memory(self: &Self, _: u64) -> Result<(), <Self as Metering>::Error> { any() }
    } }
    { struct It<Marker>(Marker); impl<Marker> ReadStream for It<Marker> where Self: Metering {
        fn element(self: &Self, _: usize, _: &[u8]) -> Result<Option<bytes::Bytes>, <Self as Metering>::Error> { any() }
        fn rank(self: &Self, _: usize, _: &[u8]) -> Result<u64, <Self as Metering>::Error> { any() }
        fn walk(self: &Self, _: usize, _: u64, _: bool, _: &mut dyn FnMut(keyspace::tree::Found) -> Result<bool, <Self as Metering>::Error>) -> Result<(), <Self as Metering>::Error> { any() }
        fn entries(self: &Self) -> u64 { any() }
        fn check_memory(self: &Self, _: u64) -> Result<(), <Self as Metering>::Error> { any() }
        fn charge_name(self: &Self, _: &[u8], _: &mut u64) -> Result<(), <Self as Metering>::Error> { any() }
        fn state(self: &Self) -> Result<StreamState, <Self as Metering>::Error> { any() }
        fn entry(self: &Self, _: StreamId) -> Result<Option<Candidate<keyspace::Entry>>, <Self as Metering>::Error> { any() }
        fn entries_before(self: &Self, _: StreamId) -> Result<u64, <Self as Metering>::Error> { any() }
        fn range(self: &Self, _: std::ops::RangeInclusive<StreamId>, _: bool, _: &mut dyn FnMut(keyspace::Entry) -> Result<bool, <Self as Metering>::Error>) -> Result<(), <Self as Metering>::Error> { any() }
        fn search_range(self: &Self, _: std::ops::RangeInclusive<StreamId>, _: bool, _: &mut dyn FnMut(Candidate<keyspace::Entry>) -> Result<bool, <Self as Metering>::Error>) -> Result<(), <Self as Metering>::Error> { any() }
        fn edge(self: &Self, _: bool) -> Result<Option<keyspace::Entry>, <Self as Metering>::Error> { any() }
        fn walk_from(self: &Self, _: &[u8], _: &[u8], _: &mut (dyn FnMut(&[u8], bytes::Bytes) -> Result<bool, <Self as Metering>::Error> + '_)) -> Result<(), <Self as Metering>::Error> { any() }
        fn count_of(self: &Self, _: &[u8]) -> Result<u64, <Self as Metering>::Error> { any() }
        fn group(self: &Self, _: &[u8]) -> Result<Option<StreamGroup>, <Self as Metering>::Error> { any() }
        fn each_group(self: &Self, _: &mut (dyn FnMut(&[u8], StreamGroup) -> Result<bool, <Self as Metering>::Error> + '_)) -> Result<(), <Self as Metering>::Error> { any() }
        fn groups(self: &Self) -> Result<Vec<(bytes::Bytes, StreamGroup)>, <Self as Metering>::Error> { any() }
        fn group_count(self: &Self) -> Result<u64, <Self as Metering>::Error> { any() }
        fn consumer(self: &Self, _: StreamGroup, _: &[u8]) -> Result<Option<keyspace::Consumer>, <Self as Metering>::Error> { any() }
        fn each_consumer(self: &Self, _: StreamGroup, _: &mut (dyn FnMut(&[u8], keyspace::Consumer) -> Result<bool, <Self as Metering>::Error> + '_)) -> Result<(), <Self as Metering>::Error> { any() }
        fn consumers(self: &Self, _: StreamGroup) -> Result<Vec<(bytes::Bytes, keyspace::Consumer)>, <Self as Metering>::Error> { any() }
        fn consumer_count(self: &Self, _: StreamGroup) -> Result<u64, <Self as Metering>::Error> { any() }
        fn has_placeholder(self: &Self, _: StreamGroup) -> Result<bool, <Self as Metering>::Error> { any() }
        fn oldest_delivery_ms(self: &Self, _: StreamGroup) -> Result<u64, <Self as Metering>::Error> { any() }
        fn pending(self: &Self, _: StreamGroup, _: StreamId) -> Result<Option<keyspace::Pending>, <Self as Metering>::Error> { any() }
        fn pending_count(self: &Self, _: StreamGroup, _: Option<&[u8]>) -> Result<u64, <Self as Metering>::Error> { any() }
        fn all_pending(self: &Self, _: StreamGroup, _: Option<&[u8]>, _: StreamId, _: &mut dyn FnMut(keyspace::Pending) -> Result<bool, <Self as Metering>::Error>) -> Result<(), <Self as Metering>::Error> { any() }
        fn search_pending(self: &Self, _: StreamGroup, _: Option<&[u8]>, _: StreamId, _: &mut dyn FnMut(Candidate<keyspace::Pending>) -> Result<bool, <Self as Metering>::Error>) -> Result<(), <Self as Metering>::Error> { any() }
        fn pending_ends(self: &Self, _: StreamGroup) -> Result<(StreamId, StreamId), <Self as Metering>::Error> { any() }
        fn counters(self: &Self, _: StreamState) -> Result<keyspace::Counters, <Self as Metering>::Error> { any() }
        fn lag(self: &Self, _: &StreamState, _: StreamGroup) -> Result<Option<u64>, <Self as Metering>::Error> { any() }
    } }
    { fn f() { let _: fn(&Readers) -> usize = Readers::busy; } }
    { fn f<'it>(it: &'it Readers) -> &'it (impl ?Sized + Clone + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: ReadyKey) { ReadyKey { db: any::<u8>(), key: any::<bytes::Bytes>(), kind: any::<Option<Type>>(), elements: any::<u64>() }; } }
    { fn f<'it>(it: &'it ReadyKey) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Removed) { Removed::BoundTooLong; Removed::Now(any::<u64>()); Removed::Later(any::<Version>()); Removed::Refused; match it { Removed::BoundTooLong { .. } | Removed::Now { .. } | Removed::Later { .. } | Removed::Refused { .. } => {} } } }
    { fn f<'it>(it: &'it Removed) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: ReplicatedClock) { ReplicatedClock { now_ms: any::<u64>(), ahead_ms: any::<i64>() }; } }
    { fn f() { let _: fn(ReplicatedClock, u64) -> u64 = ReplicatedClock::at_real_ms; } }
    { fn f() { let _: fn(ReplicatedClock, u64) -> u64 = ReplicatedClock::real_ms; } }
    { fn f<'it>(it: &'it ReplicatedClock) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Round) { Round { session: any::<[u8; 16]>(), number: any::<u64>(), since: any::<u64>() }; } }
    { fn f<'it>(it: &'it Round) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it Round) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f(it: keyspace::Rules) { let _: bool = it.records_creation; let _: bool = it.bounds_key_versions; let _: bool = it.keeps_range_deletion_progress; let _: bool = it.limits_range_deletions_per_item; let _: bool = it.bounds_expired_names; let _: bool = it.has_more_databases; let _: bool = it.continues_from_origin; let _: bool = it.tags_metadata; let _: bool = it.pages_long_strings; let _: bool = it.keeps_creation_within_items; let _: bool = it.has_options_of_redis_8_8; let _: bool = it.returns_empty_pops; let _: bool = it.reaches_all_random_keys; let _: bool = it.journals_creations; let _: bool = it.has_budgets; let _: bool = it.charges_element_work; let _: bool = it.charges_held_memory; let _: bool = it.charges_feeds; let _: bool = it.charges_all_loads; let _: bool = it.has_current_texts; let _: bool = it.restores_collections; let _: bool = it.restores_with_limits; let _: bool = it.has_documents; let _: bool = it.has_bloom_filters; let _: bool = it.bounds_queries; let _: bool = it.relaxes_query_bounds; let _: bool = it.shapes_results_like_redis; let _: bool = it.implies_dot_in_paths; let _: bool = it.computes_unsigned_elements; let _: bool = it.negates_unequal; let _: bool = it.stops_scripts_at_limits; let _: bool = it.charges_script_instructions; let _: bool = it.has_atomic_scripts; let _: bool = it.allows_block_in_scripts; let _: bool = it.knows_exports; let _: bool = it.knows_upgrade; let _: bool = it.reserves_sentinel_channels; let _: bool = it.scripts_see_redis_7_4; let _: bool = it.times_items; let _: bool = it.steps_scans_in_scripts; let _: bool = it.has_more_questions; let _: bool = it.truncates_separators; let _: bool = it.edits_in_bulk; let _: bool = it.loads_small_excluded_inputs; let _: bool = it.removes_list_elements_in_one_pass; let _: bool = it.removes_ranges_without_popping; let _: bool = it.reuses_old_score; let _: bool = it.searches_members_once; let _: bool = it.seeks_lexicographic_bounds; let _: bool = it.aggregates_scores_like_redis; let _: bool = it.measures_antipodes; let _: bool = it.measures_removed_elements; let _: bool = it.orders_small_collections; let _: bool = it.shortens_element_cursors; let _: bool = it.has_posting_lists; let _: bool = it.exempts_first_deleted_document; let _: bool = it.numbers_documents; let _: bool = it.reads_last_stream_entry; let _: bool = it.trims_by_node_size; let _: bool = it.trims_exhaustively; let _: bool = it.computes_lag_like_redis; let _: bool = it.saturates_stream_counters; let _: bool = it.reads_history_in_batches; let _: bool = it.subtracts_cut_records; let _: bool = it.releases_entries; let _: bool = it.records_open_default; let _: bool = it.loads_certificate_logins; let _: bool = it.checks_counterparts; let _: bool = it.checks_rights_of_repeats; let _: bool = it.forgets_unanswered_items; let _: bool = it.evicts_only_by_policy; let _: bool = it.expires_before_evicting; let _: bool = it.evicts_before_filling; let _: bool = it.refuses_like_redis_8; } }
    { fn f() { let _: fn(u16) -> &'static keyspace::Rules = keyspace::Rules::of; } }
    { fn f() { let _: fn() -> &'static keyspace::Rules = keyspace::Rules::newest; } }
    { fn f() { let _: fn(&keyspace::Rules, u16) -> bool = keyspace::Rules::supports; } }
    { fn f() { let _: fn(&keyspace::Rules, u16) -> bool = keyspace::Rules::supports_in_scripts; } }
    { fn f() { let _: fn(&keyspace::Rules) -> bool = keyspace::Rules::supports_everything; } }
    { fn f<'it>(it: &'it keyspace::Rules) -> &'it (impl ?Sized + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: keyspace::Sample) { keyspace::Sample { db: any::<u8>(), key: any::<bytes::Bytes>(), bytes: any::<u64>(), version: any::<Version>() }; } }
    { fn f<'it>(it: &'it keyspace::Sample) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: ScriptLimits) { ScriptLimits { instructions: any::<u64>(), memory_bytes: any::<u64>(), written_bytes: any::<u64>() }; } }
    { fn f(it: ScriptLimits) { let _: std::ops::RangeInclusive<u64> = ScriptLimits::INSTRUCTIONS; } }
    { fn f(it: ScriptLimits) { let _: std::ops::RangeInclusive<u64> = ScriptLimits::MEMORY_BYTES; } }
    { fn f(it: ScriptLimits) { let _: std::ops::RangeInclusive<u64> = ScriptLimits::WRITTEN_BYTES; } }
    { fn f(a0: &(impl Rows + ?Sized)) -> Result<ScriptLimits, StoreError> { ScriptLimits::read(a0) } }
    { fn f<'it>(it: &'it ScriptLimits) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: ScriptRows) { let _: u64 = it.bytes; let _: u64 = it.deletions; } }
    { fn f<'it>(it: &'it ScriptRows) -> &'it (impl ?Sized + Default + Send + Sync + Unpin) { it } }
    { fn f(it: Seeded) { Seeded { default: any::<bool>(), others: any::<bool>(), open_default: any::<bool>(), closed_default: any::<bool>() }; } }
    { fn f() { let _: fn(Seeded, Seeded) -> bool = Seeded::covers; } }
    { fn f() { let _: fn(Seeded, Seeded) -> Seeded = Seeded::with; } }
    { fn f() { let _: fn(Seeded) -> Seeded = Seeded::before_v3; } }
    { fn f<'it>(it: &'it Seeded) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'it>(it: &'it SessionQueue) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'own>(a0: &mut Sessions<'own>, a1: &Round, a2: u32) -> Result<bool, StoreError> { Sessions::<'own>::enter_round(a0, a1, a2) } }
    { fn f<'own>(a0: &mut Sessions<'own>, a1: impl FnOnce(&mut Vec<u8>)) { Sessions::<'own>::record_in_round(a0, a1) } }
    { fn f<'own>(a0: &mut Sessions<'own>) -> Result<(), StoreError> { Sessions::<'own>::leave_round(a0) } }
    { fn f<'own>(a0: &mut Sessions<'own>, a1: &Round) -> Result<Option<bytes::Bytes>, StoreError> { Sessions::<'own>::close_round(a0, a1) } }
    { fn f<'own>(a0: &mut Sessions<'own>, a1: u16) -> Result<(), StoreError> { Sessions::<'own>::expire(a0, a1) } }
    { fn f<'it, 'k>(it: &'it Sessions<'k>) -> &'it (impl ?Sized + Unpin) { it } }
    { fn f<'own>(a0: &mut Sizes<'own, 'own>) -> Result<(), StoreError> { Sizes::<'own, 'own>::continue_remeasuring(a0) } }
    { fn f<'own>(a0: &mut Sizes<'own, 'own>, a1: u64, a2: EvictionPolicy) -> Result<(), StoreError> { Sizes::<'own, 'own>::set_maxmemory(a0, a1, a2) } }
    { fn f<'own>(a0: &mut Sizes<'own, 'own>) -> Result<(), StoreError> { Sizes::<'own, 'own>::continue_counting(a0) } }
    { fn f<'it, 'k, 'a>(it: &'it Sizes<'k, 'a>) -> &'it (impl ?Sized + Unpin) { it } }
    { fn f(it: Skipped) { Skipped { first_index: any::<u64>(), digest: any::<u64>() }; } }
    { fn f(a0: &(impl Rows + ?Sized)) -> Result<Option<Skipped>, StoreError> { Skipped::read(a0) } }
    { fn f(a0: &mut (impl RowsMut + ?Sized)) { Skipped::forget(a0) } }
    { fn f<'it>(it: &'it Skipped) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Stored) { let _: keyspace::Header = it.header; } }
    { fn f() { let _: fn(&Stored) -> Result<u64, StoreError> = Stored::bytes; } }
    { fn f() { let _: fn(&Stored) -> usize = Stored::value_bytes; } }
    { fn f() { let _: fn(&Stored) -> bytes::Bytes = Stored::content; } }
    { fn f() { let _: fn(Stored) -> bytes::Bytes = Stored::into_content; } }
    { fn f<'it>(it: &'it Stored) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: StreamGroup) { StreamGroup { number: any::<u32>(), last: any::<StreamId>(), read: any::<Option<u64>>() }; } }
    { fn f<'it>(it: &'it StreamGroup) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: StreamId) { StreamId { ms: any::<u64>(), sequence: any::<u64>() }; } }
    { fn f(it: StreamId) { let _: StreamId = StreamId::MIN; } }
    { fn f(it: StreamId) { let _: StreamId = StreamId::MAX; } }
    { fn f() { let _: fn(StreamId) -> u128 = StreamId::number; } }
    { fn f() { let _: fn(u128) -> StreamId = StreamId::of_number; } }
    { fn f() { let _: fn(StreamId) -> Option<StreamId> = StreamId::next; } }
    { fn f() { let _: fn(StreamId) -> Option<StreamId> = StreamId::previous; } }
    { fn f<'it>(it: &'it StreamId) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + Ord + PartialEq + PartialOrd + Send + Sync + Unpin + std::fmt::Debug + std::fmt::Display + std::hash::Hash) { it } }
    { fn f(it: StreamState) { StreamState { last: any::<StreamId>(), deleted: any::<StreamId>(), added: any::<u64>(), next_group: any::<u32>() }; } }
    { fn f<'it>(it: &'it StreamState) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'own>(a0: &StringEditor<'own, 'own>) -> usize { StringEditor::<'own, 'own>::length(a0) } }
    { fn f<'own>(a0: &mut StringEditor<'own, 'own>, a1: usize, a2: &mut [u8]) -> Result<(), StoreError> { StringEditor::<'own, 'own>::read(a0, a1, a2) } }
    { fn f<'own>(a0: &mut StringEditor<'own, 'own>, a1: usize, a2: &[u8]) -> Result<(), StoreError> { StringEditor::<'own, 'own>::write(a0, a1, a2) } }
    { fn f<'own>(a0: &StringEditor<'own, 'own>) -> bool { StringEditor::<'own, 'own>::has_changed(a0) } }
    { fn f<'own>(a0: StringEditor<'own, 'own>) -> Result<(), StoreError> { StringEditor::<'own, 'own>::finish(a0) } }
    { fn f<'it, 'k, 'a>(it: &'it StringEditor<'k, 'a>) -> &'it (impl ?Sized + Unpin) { it } }
    { fn f(it: Type) { Type::String; Type::List; Type::Hash; Type::Set; Type::SortedSet; Type::Stream; Type::Json; Type::Bloom; match it { Type::String { .. } | Type::List { .. } | Type::Hash { .. } | Type::Set { .. } | Type::SortedSet { .. } | Type::Stream { .. } | Type::Json { .. } | Type::Bloom { .. } => {} } } }
    { fn f() { let _: fn(Type) -> &'static str = Type::name; } }
    { fn f() { let _: fn(Type) -> bool = Type::is_collection; } }
    { fn f<'it>(it: &'it Type) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: *mut UserRow) { let _: *mut ((bytes::Bytes, bytes::Bytes)) = it; } }
    { fn f(it: UserSummary) { UserSummary { seeded: any::<Seeded>(), count: any::<u32>(), bytes: any::<u64>() }; } }
    { fn f(a0: &(impl Rows + ?Sized)) -> Result<UserSummary, StoreError> { UserSummary::read(a0) } }
    { fn f<'it>(it: &'it UserSummary) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: u16 = keyspace::V1; } }
    { fn f() { let _: u16 = keyspace::V2; } }
    { fn f() { let _: u16 = keyspace::V3; } }
    { fn f() { let _: u16 = keyspace::V4; } }
    { fn f() { let _: u16 = keyspace::V5; } }
    { fn f(it: Version) { Version { index: any::<u64>(), position: any::<u32>() }; } }
    { fn f(it: Version) { let _: Version = Version::ABSENT; } }
    { fn f<'it>(it: &'it Version) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + Ord + PartialEq + PartialOrd + Send + Sync + Unpin + std::fmt::Debug + std::hash::Hash) { it } }
    { fn f(it: Victims) { let _: u64 = it.chosen_at; let _: std::collections::VecDeque<(u8, bytes::Bytes)> = it.keys; } }
    { fn f() { let _: fn(u64, &Meta, std::collections::VecDeque<(u8, bytes::Bytes)>) -> Victims = Victims::new; } }
    { fn f() { let _: fn(&Victims) -> Vec<u8> = Victims::encode; } }
    { fn f() { let _: fn(&[u8]) -> Option<Victims> = Victims::decode; } }
    { fn f<'it>(it: &'it Victims) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it Victims) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f<'own>(a0: &View<'own>, a1: &Stored) -> Result<Version, ReadError> { View::<'own>::version_of(a0, a1) } }
    { fn f<'a, 'v>(a0: &'v View<'a>, a1: &Stored) -> Result<Elements<'v, 'a>, ReadError> { View::<'a>::elements(a0, a1) } }
    { fn f<'a, 'v>(a0: &'v View<'a>, a1: &Stored) -> Result<Elements<'v, 'a>, ReadError> { View::<'a>::input(a0, a1) } }
    { fn f<'own>(a0: &View<'own>) -> Result<Vec<(Feed, FeedPosition)>, ReadError> { View::<'own>::feeds(a0) } }
    { fn f<'own>(a0: &View<'own>) -> Result<ImportRecord, StoreError> { View::<'own>::import(a0) } }
    { fn f<'own>(a0: &View<'own>) -> Result<Vec<std::rc::Rc<keyspace::Index>>, ReadError> { View::<'own>::indexes(a0) } }
    { fn f<'own>(a0: &View<'own>, a1: &[u8]) -> Result<Option<std::rc::Rc<keyspace::Index>>, ReadError> { View::<'own>::index(a0, a1) } }
    { fn f<'own>(a0: &View<'own>) -> Result<bool, ReadError> { View::<'own>::has_old_indexes(a0) } }
    { fn f<'own>(a0: &View<'own>, a1: &keyspace::Index, a2: &Match, a3: usize, a4: &Vector) -> Result<Option<f64>, ReadError> { View::<'own>::distance(a0, a1, a2, a3, a4) } }
    { fn f<'own>(a0: &View<'own>, a1: &keyspace::Index, a2: &[usize], a3: &[u8], a4: u64) -> Result<u64, ReadError> { View::<'own>::count_word(a0, a1, a2, a3, a4) } }
    { fn f<'own>(a0: &View<'own>, a1: &keyspace::Index, a2: &search::Filter, a3: &mut dyn FnMut(&Match) -> Result<bool, ReadError>) -> Result<(), ReadError> { View::<'own>::matches(a0, a1, a2, a3) } }
    { fn f<'own>(a0: &View<'own>, a1: &keyspace::Index, a2: usize, a3: &Vector, a4: usize, a5: &search::Filter) -> Result<Vec<(Match, f64)>, ReadError> { View::<'own>::nearest(a0, a1, a2, a3, a4, a5) } }
    { fn f<'own>(a0: &View<'own>, a1: &keyspace::Index) -> Result<IndexStatistics, ReadError> { View::<'own>::index_statistics(a0, a1) } }
    { fn f<'a>(a0: &View<'a>, a1: &[u8], a2: u32, a3: &mut dyn FnMut(&[u8], bytes::Bytes)) -> Result<bool, StoreError> { View::<'a>::copy_key(a0, a1, a2, a3) } }
    { fn f<'a>(a0: &'a dyn Rows, a1: u32, a2: ReplicatedClock) -> View<'a> { View::<'a>::of_copy(a0, a1, a2) } }
    { fn f<'a>(a0: &View<'a>, a1: &[u8]) -> Result<Option<(keyspace::Header, bytes::Bytes)>, StoreError> { View::<'a>::row_of(a0, a1) } }
    { fn f<'own>(a0: &View<'own>, a1: u8, a2: &[u8]) -> Result<Version, ReadError> { View::<'own>::watch(a0, a1, a2) } }
    { fn f<'own>(a0: &View<'own>, a1: u8, a2: &[u8], a3: Version) -> Result<bool, ReadError> { View::<'own>::is_as_watched(a0, a1, a2, a3) } }
    { fn f<'own, 'k>(a0: &View<'own>, a1: impl std::iter::Iterator<Item = (u8, &'k bytes::Bytes, Version)>) -> Result<bool, ReadError> { View::<'own>::has_any_appeared(a0, a1) } }
    { fn f<'own>(a0: &View<'own>) -> Result<bool, StoreError> { View::<'own>::is_out_of_memory(a0) } }
    { fn f<'own>(a0: &View<'own>) -> Result<Maxmemory, StoreError> { View::<'own>::maxmemory(a0) } }
    { fn f<'own>(a0: &View<'own>, a1: u64) -> Result<Option<bytes::Bytes>, ReadError> { View::<'own>::scan_cursor(a0, a1) } }
    { fn f<'own>(a0: &View<'own>, a1: &[u8]) -> Result<Option<bytes::Bytes>, ReadError> { View::<'own>::library(a0, a1) } }
    { fn f<'own>(a0: &View<'own>, a1: &[u8]) -> Result<Option<(bytes::Bytes, Function)>, ReadError> { View::<'own>::function(a0, a1) } }
    { fn f<'own>(a0: &View<'own>) -> Result<Vec<(bytes::Bytes, bytes::Bytes)>, ReadError> { View::<'own>::libraries(a0) } }
    { fn f<'own>(a0: &View<'own>) -> Result<Vec<(bytes::Bytes, bytes::Bytes)>, ReadError> { View::<'own>::libraries_without_code(a0) } }
    { fn f<'own>(a0: &View<'own>) -> Result<Vec<(bytes::Bytes, Function)>, ReadError> { View::<'own>::functions(a0) } }
    { fn f<'own>(a0: &View<'own>) -> Result<ScriptLimits, StoreError> { View::<'own>::script_limits(a0) } }
    { fn f<'own, T>(a0: &View<'own>, a1: u64, a2: impl FnOnce() -> T) -> T { View::<'own>::for_script::<T>(a0, a1, a2) } }
    { fn f<'own>(a0: &View<'own>) -> bool { View::<'own>::is_for_script(a0) } }
    { fn f<'own>(a0: &View<'own>, a1: &[u8]) -> Result<Option<bytes::Bytes>, ReadError> { View::<'own>::script(a0, a1) } }
    { fn f<'own>(a0: &View<'own>, a1: Stored) -> Result<bytes::Bytes, ReadError> { View::<'own>::string(a0, a1) } }
    { fn f<'own>(a0: &View<'own>, a1: &keyspace::Header, a2: bytes::Bytes) -> Result<bytes::Bytes, ReadError> { View::<'own>::value_in(a0, a1, a2) } }
    { fn f<'own>(a0: &View<'own>, a1: &Stored) -> Result<Vec<bytes::Bytes>, ReadError> { View::<'own>::string_in_pieces(a0, a1) } }
    { fn f<'own>(a0: &View<'own>, a1: &Stored, a2: std::ops::Range<usize>) -> Result<bytes::Bytes, ReadError> { View::<'own>::string_part(a0, a1, a2) } }
    { fn f<'own>(a0: &View<'own>, a1: &Stored, a2: usize, a3: &mut [u8]) -> Result<(), ReadError> { View::<'own>::read_string(a0, a1, a2, a3) } }
    { fn f<'own>(a0: &View<'own>, a1: &Stored, a2: std::ops::Range<usize>, a3: &mut (dyn FnMut(usize, &[u8]) -> bool + '_)) -> Result<(), ReadError> { View::<'own>::visit_string(a0, a1, a2, a3) } }
    { fn f<'a>(a0: &'a dyn Rows, a1: u8, a2: u64, a3: u64) -> Result<View<'a>, StoreError> { View::<'a>::open(a0, a1, a2, a3) } }
    { fn f<'a, T>(a0: &View<'a>, a1: u8, a2: impl FnOnce(&View<'_>) -> T) -> Result<T, StoreError> { View::<'a>::in_database::<T>(a0, a1, a2) } }
    { fn f<'a>(a0: &View<'a>) -> Result<usize, StoreError> { View::<'a>::databases(a0) } }
    { fn f<'a>(a0: &View<'a>) -> ReplicatedClock { View::<'a>::clock(a0) } }
    { fn f<'a>(a0: View<'a>, a1: Quota) -> View<'a> { View::<'a>::with_quota(a0, a1) } }
    { fn f<'a>(a0: View<'a>, a1: &'a std::sync::atomic::AtomicBool) -> View<'a> { View::<'a>::until(a0, a1) } }
    { fn f<'it, 'a>(a0: &'it View<'a>) -> &'it keyspace::Meter<'a> { View::<'a>::meter(a0) } }
    { fn f<'a>(a0: &View<'a>, a1: u64) -> Result<(), ReadError> { View::<'a>::spend(a0, a1) } }
    { fn f<'a>(a0: &View<'a>, a1: u64) -> Result<(), ReadError> { View::<'a>::spend_on_elements(a0, a1) } }
    { fn f<'a>(a0: &View<'a>) -> Option<&'a keyspace::Meter<'a>> { View::<'a>::item_meter(a0) } }
    { fn f<'a>(a0: &View<'a>) -> &'static keyspace::Rules { View::<'a>::rules(a0) } }
    { fn f<'a>(a0: &View<'a>, a1: u64) { View::<'a>::reseed(a0, a1) } }
    { fn f<'a>(a0: &View<'a>) -> Result<Option<Version>, StoreError> { View::<'a>::latest(a0) } }
    { fn f<'a>(a0: &View<'a>) -> u64 { View::<'a>::seed(a0) } }
    { fn f<'a>(a0: &View<'a>) -> u64 { View::<'a>::now_ms(a0) } }
    { fn f<'a>(a0: &View<'a>) -> u64 { View::<'a>::keys(a0) } }
    { fn f<'a>(a0: &View<'a>) -> bool { View::<'a>::saw_due_key(a0) } }
    { fn f<'a>(a0: &View<'a>, a1: &[u8]) -> Result<Option<Stored>, ReadError> { View::<'a>::find(a0, a1) } }
    { fn f<'a>(a0: &View<'a>, a1: &[u8]) -> Result<bool, ReadError> { View::<'a>::exists(a0, a1) } }
    { fn f<'a>(a0: &View<'a>) -> (u64, u64) { View::<'a>::hits_and_misses(a0) } }
    { fn f<'a, 'k>(a0: &View<'a>, a1: impl std::iter::Iterator<Item = &'k [u8]>) { View::<'a>::touch(a0, a1) } }
    { fn f<'a>(a0: &View<'a>, a1: &[u8]) -> Result<Version, ReadError> { View::<'a>::version(a0, a1) } }
    { fn f<'a>(a0: &View<'a>, a1: &KeyRange, a2: bool, a3: &mut (dyn FnMut(bytes::Bytes, &keyspace::Header, Candidate<bytes::Bytes>) -> Result<bool, ReadError> + '_)) -> Result<(), ReadError> { View::<'a>::scan(a0, a1, a2, a3) } }
    { fn f<'a>(a0: &View<'a>, a1: &KeyRange, a2: bool, a3: &mut dyn FnMut(&[u8], &keyspace::Header, &bytes::Bytes) -> bool) -> Result<(), ReadError> { View::<'a>::search(a0, a1, a2, a3) } }
    { fn f<'a>(a0: &View<'a>, a1: &KeyRange, a2: usize, a3: &mut dyn FnMut(&[u8], &keyspace::Header, &bytes::Bytes) -> bool) -> Result<Option<bytes::Bytes>, ReadError> { View::<'a>::search_some(a0, a1, a2, a3) } }
    { fn f<'a>(a0: &View<'a>, a1: &KeyRange) -> Result<Option<bytes::Bytes>, ReadError> { View::<'a>::last_key(a0, a1) } }
    { fn f<'it, 'a>(it: &'it View<'a>) -> &'it (impl ?Sized + Unpin) { it } }
    { fn f() { let _: fn(&[u8]) -> Option<Vec<u8>> = keyspace::after_prefix; } }
    { fn f() { let _: fn(&keyspace::Entry) -> usize = keyspace::entry_reply_bytes; } }
    { fn f() { let _: fn(&dyn RowsMut) -> Result<(), StoreError> = keyspace::index_once_ids; } }
    { fn f() { let _: fn(&dyn Rows, &Meta, &Round) -> Result<bool, StoreError> = keyspace::is_round_new; } }
    { fn f() { let _: fn(u64) = keyspace::limit_vector_cache; } }
    { fn f(a0: &(impl Rows + ?Sized), a1: &Database, a2: u64) -> Result<u64, StoreError> { keyspace::mean_ttl_ms(a0, a1, a2) } }
    { fn f() { let _: fn(&[u8]) -> Vec<u8> = keyspace::next_key; } }
    { fn f() { let _: fn(&bytes::Bytes, std::ops::Range<usize>) -> bytes::Bytes = keyspace::part_of; } }
    { fn f(a0: &(impl Rows + ?Sized), a1: &[u8]) -> Result<Option<u64>, StoreError> { keyspace::read_creation(a0, a1) } }
    { fn f(a0: &(impl Rows + ?Sized)) -> Result<Vec<UserRow>, StoreError> { keyspace::read_users(a0) } }
    { fn f() { let _: fn(&dyn Rows, &Meta, &mut bytes::Bytes, usize) -> Result<Vec<keyspace::Sample>, StoreError> = keyspace::sample_keys; } }
    { fn f() { let _: fn(&[u8]) -> Option<f64> = keyspace::score_of; } }
    { fn f() { let _: fn(&dyn Rows) -> Result<u64, StoreError> = keyspace::script_count; } }
    { fn f<'a>(it: keyspace::tree::Action<'a>) { let _: keyspace::tree::Action<'a> = keyspace::tree::Action::Set(any::<&'a [u8]>()); let _: keyspace::tree::Action<'a> = keyspace::tree::Action::Insert(any::<&'a [u8]>()); let _: keyspace::tree::Action<'a> = keyspace::tree::Action::Replace(any::<&'a [u8]>()); let _: keyspace::tree::Action<'a> = keyspace::tree::Action::Remove; match it { keyspace::tree::Action::Set { .. } | keyspace::tree::Action::Insert { .. } | keyspace::tree::Action::Replace { .. } | keyspace::tree::Action::Remove { .. } => {} } } }
    { fn f<'it, 'a>(it: &'it keyspace::tree::Action<'a>) -> &'it (impl ?Sized + Clone + Copy + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Allocation) { Allocation { id: any::<keyspace::tree::Id>(), next_node: any::<u64>() }; } }
    { fn f<'it>(it: &'it Allocation) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'c>(a0: keyspace::tree::Layout, a1: &'c mut Cache) -> Builder<'c> { Builder::<'c>::new(a0, a1) } }
    { fn f<'c>(a0: &mut Builder<'c>, a1: &[u8], a2: &[u8]) { Builder::<'c>::push(a0, a1, a2) } }
    { fn f<'c>(a0: Builder<'c>) -> (Root, u64, u64) { Builder::<'c>::finish(a0) } }
    { fn f<'it, 'c>(it: &'it Builder<'c>) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f() { let _: fn(keyspace::tree::Location, u64, bool) -> Cache = Cache::new; } }
    { fn f() { let _: fn(&mut Cache, &mut dyn RowsMut) = Cache::flush; } }
    { fn f() { let _: fn(&Cache) -> usize = Cache::bytes; } }
    { fn f() { let _: fn(&Cache) -> keyspace::tree::Location = Cache::location; } }
    { fn f() { let _: fn(&Cache) -> u64 = Cache::next_node; } }
    { fn f() { let _: fn(Cache, &mut dyn RowsMut) = Cache::write; } }
    { fn f<'it>(it: &'it Cache) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f<'a>(it: CachedNodes<'a>) { let _: CachedNodes<'a> = CachedNodes { rows: any::<&'a dyn Rows>(), cache: any::<&'a Cache>() }; } }
    { fn f<'it, 'a>(it: &'it CachedNodes<'a>) -> &'it (impl ?Sized + Unpin) { it } }
    { fn f<'it>(it: &'it CachedNodes<'it>) -> &'it (impl ?Sized + keyspace::tree::Nodes<Error = StoreError>) { it } }
    { fn f(it: Content) { Content { allocation: any::<Option<Allocation>>(), bytes: any::<u64>(), stale: any::<Option<StaleMembers>>(), trees: any::<Vec<Root>>() }; } }
    { fn f() { let _: fn(&bytes::Bytes) -> Result<Content, StoreError> = Content::decode; } }
    { fn f() { let _: fn(&[u8]) -> u64 = Content::bytes_in; } }
    { fn f() { let _: fn(&Content) -> Vec<u8> = Content::encode; } }
    { fn f() { let _: fn(&Content) -> Result<NodeList, StoreError> = Content::root_children; } }
    { fn f() { let _: fn(&Content, &dyn Rows, keyspace::tree::Location, &mut dyn FnMut(u64, bytes::Bytes)) -> Result<(), StoreError> = Content::all_nodes; } }
    { fn f<'it>(it: &'it Content) -> &'it (impl ?Sized + Clone + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Data) { Data::Shared(any::<bytes::Bytes>()); Data::Owned(any::<Vec<u8>>()); match it { Data::Shared { .. } | Data::Owned { .. } => {} } } }
    { fn f() { let _: fn(&mut Data, std::ops::Range<usize>, &[u8]) = Data::splice; } }
    { fn f() { let _: fn(&Data, std::ops::Range<usize>) -> bytes::Bytes = Data::slice; } }
    { fn f() { let _: for<'it> fn(&'it Data) -> keyspace::tree::Node<'it> = Data::as_node; } }
    { fn f<'it>(it: &'it Data) -> &'it (impl ?Sized + Clone + Default + Send + Sync + Unpin + std::fmt::Debug + std::ops::Deref<Target = [u8]>) { it } }
    { fn f(it: *mut keyspace::tree::Element) { let _: *mut ((Vec<u8>, Vec<u8>)) = it; } }
    { fn f(it: keyspace::tree::Found) { keyspace::tree::Found { name: any::<bytes::Bytes>(), value: any::<bytes::Bytes>() }; } }
    { fn f<'it>(it: &'it keyspace::tree::Found) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: keyspace::tree::Id) { keyspace::tree::Id { index: any::<u64>(), number: any::<u32>() }; } }
    { fn f<'it>(it: &'it keyspace::tree::Id) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + Ord + PartialEq + PartialOrd + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'f>(it: *mut Keep<'f>) { let _: *mut (dyn FnMut(&[u8], &[u8]) -> bool + 'f) = it; } }
    { fn f(it: keyspace::tree::Layout) { keyspace::tree::Layout { order: any::<Order>(), pairs: any::<bool>() }; } }
    { fn f<'it>(it: &'it keyspace::tree::Layout) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: keyspace::tree::Location) { keyspace::tree::Location { space: any::<u32>(), id: any::<keyspace::tree::Id>() }; } }
    { fn f() { let _: fn(&keyspace::tree::Location, u64) -> [u8; 23] = keyspace::tree::Location::row; } }
    { fn f<'it>(it: &'it keyspace::tree::Location) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: usize = keyspace::tree::NODE_BYTES_MAX; } }
    { fn f() { let _: u8 = keyspace::tree::NODE_TAG; } }
    { fn f<'a>(it: keyspace::tree::Node<'a>) { let _: keyspace::tree::Node<'a> = keyspace::tree::Node::Shared(any::<bytes::Bytes>()); let _: keyspace::tree::Node<'a> = keyspace::tree::Node::Owned(any::<&'a [u8]>()); match it { keyspace::tree::Node::Shared { .. } | keyspace::tree::Node::Owned { .. } => {} } } }
    { fn f<'own>(a0: &keyspace::tree::Node<'own>, a1: std::ops::Range<usize>) -> bytes::Bytes { keyspace::tree::Node::<'own>::slice(a0, a1) } }
    { fn f<'it, 'a>(it: &'it keyspace::tree::Node<'a>) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'it>(it: &'it keyspace::tree::Node<'it>) -> &'it (impl ?Sized + std::ops::Deref<Target = [u8]>) { it } }
    { fn f(it: NodeList) { NodeList(any::<Vec<(u8, u64)>>()); } }
    { fn f() { let _: fn(&mut NodeList, u8, &[u8]) -> Result<(), StoreError> = NodeList::add_children; } }
    { fn f(a0: NodeList, a1: &impl keyspace::tree::Nodes<Error = StoreError>, a2: &mut (dyn FnMut(&[u8]) -> Result<(), StoreError> + '_)) -> Result<(), StoreError> { NodeList::visit_leaves(a0, a1, a2) } }
    { fn f(a0: &NodeList, a1: &mut impl bytes::BufMut) { NodeList::encode(a0, a1) } }
    { fn f() { let _: fn(&[u8]) -> Result<NodeList, StoreError> = NodeList::decode; } }
    { fn f<'it>(it: &'it NodeList) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { struct It<Marker, AnyError>(Marker, AnyError); impl<Marker, AnyError> keyspace::tree::Nodes for It<Marker, AnyError> where AnyError: From<StoreError> {
        type Error = AnyError;
        fn node(self: &Self, _: u64) -> Result<keyspace::tree::Node<'_>, <Self as keyspace::tree::Nodes>::Error> { any() }
    } }
    { fn f(it: Order) { Order::Position; Order::Hash; Order::Bytes; match it { Order::Position { .. } | Order::Hash { .. } | Order::Bytes { .. } => {} } } }
    { fn f<'it>(it: &'it Order) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'a, N>(it: keyspace::tree::Reader<'a, N>) { let _: keyspace::tree::Reader<'a, N> = keyspace::tree::Reader { nodes: any::<&'a N>(), layout: any::<keyspace::tree::Layout>(), level: any::<u8>(), root: any::<keyspace::tree::Node<'a>>() }; } }
    { fn f<'a, N: keyspace::tree::Nodes>(a0: &keyspace::tree::Reader<'a, N>, a1: &[u8]) -> Result<Option<keyspace::tree::Found>, <N as keyspace::tree::Nodes>::Error> { keyspace::tree::Reader::<'a, N>::find(a0, a1) } }
    { fn f<'a, N: keyspace::tree::Nodes>(a0: &keyspace::tree::Reader<'a, N>, a1: &[u8]) -> Result<u64, <N as keyspace::tree::Nodes>::Error> { keyspace::tree::Reader::<'a, N>::rank(a0, a1) } }
    { fn f<'a, N: keyspace::tree::Nodes>(a0: &keyspace::tree::Reader<'a, N>, a1: u64, a2: bool, a3: &mut dyn FnMut(keyspace::tree::Found) -> Result<bool, <N as keyspace::tree::Nodes>::Error>) -> Result<(), <N as keyspace::tree::Nodes>::Error> { keyspace::tree::Reader::<'a, N>::scan(a0, a1, a2, a3) } }
    { fn f<'a, N: keyspace::tree::Nodes>(a0: &keyspace::tree::Reader<'a, N>, a1: u64, a2: u64, a3: &mut dyn FnMut(keyspace::tree::Found) -> Result<bool, <N as keyspace::tree::Nodes>::Error>) -> Result<u64, <N as keyspace::tree::Nodes>::Error> { keyspace::tree::Reader::<'a, N>::page(a0, a1, a2, a3) } }
    { fn f<'it, 'a, N>(it: &'it keyspace::tree::Reader<'a, N>) -> &'it (impl ?Sized + Send + Sync) where N: Sync { it } }
    { fn f<'it, 'a, N>(it: &'it keyspace::tree::Reader<'a, N>) -> &'it (impl ?Sized + Unpin) { it } }
    { fn f(it: Root) { Root { level: any::<u8>(), node: any::<Data>() }; } }
    { fn f() { let _: fn(&Root) -> Result<NodeList, StoreError> = Root::children; } }
    { fn f() { let _: fn(&mut Root, keyspace::tree::Layout, std::ops::Range<u64>, &dyn Rows, &mut Cache, &mut NodeList, &mut (dyn FnMut(&[u8]) -> Result<(), StoreError> + '_)) -> Result<(), StoreError> = Root::remove_range; } }
    { fn f(a0: &mut Root, a1: keyspace::tree::Layout, a2: Seek<'_>, a3: keyspace::tree::Action<'_>, a4: &dyn Rows, a5: &mut Cache) { let _: Result<_, StoreError> = Root::change(a0, a1, a2, a3, a4, a5); } }
    { fn f(a0: &mut Root, a1: &[keyspace::tree::Element], a2: &dyn Rows, a3: &mut Cache) { let _: Result<_, StoreError> = Root::merge(a0, a1, a2, a3); } }
    { fn f(a0: &mut Root, a1: keyspace::tree::Layout, a2: std::ops::Range<u64>, a3: &mut Keep<'_>, a4: &dyn Rows, a5: &mut Cache, a6: u64) { let _: Result<_, StoreError> = Root::retain(a0, a1, a2, a3, a4, a5, a6); } }
    { fn f<'it>(it: &'it Root) -> &'it (impl ?Sized + Clone + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: usize = keyspace::tree::SEPARATOR_BYTES_MAX; } }
    { fn f<'a>(it: Seek<'a>) { let _: Seek<'a> = Seek::Rank(any::<u64>()); let _: Seek<'a> = Seek::Name(any::<&'a [u8]>()); match it { Seek::Rank { .. } | Seek::Name { .. } => {} } } }
    { fn f<'it, 'a>(it: &'it Seek<'a>) -> &'it (impl ?Sized + Clone + Copy + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: StaleMembers) { StaleMembers { count: any::<u64>(), next_rank: any::<u64>(), queue_number: any::<u64>(), low: any::<[u8; 32]>(), high: any::<[u8; 32]>() }; } }
    { fn f() { let _: fn(&[u8], &[u8]) -> [u8; 32] = StaleMembers::bound; } }
    { fn f() { let _: fn(&StaleMembers, &[u8], &[u8]) -> bool = StaleMembers::covers; } }
    { fn f<'it>(it: &'it StaleMembers) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&[u8], &[u8], keyspace::tree::Layout) -> usize = keyspace::tree::entry_bytes; } }
    { fn f<'n>(a0: usize, a1: impl Fn(usize) -> &'n [u8]) -> Vec<usize> { keyspace::tree::hash_order(a0, a1) } }
    { fn f() { let _: fn(&mut Vec<u8>, &[u8]) = keyspace::tree::put_string; } }
    { fn f() { let _: fn(&dyn Rows, keyspace::tree::Location, u64) -> Result<bytes::Bytes, StoreError> = keyspace::tree::read_node; } }
    { fn f() { let _: fn(&[u8], usize) -> Option<std::ops::Range<usize>> = keyspace::tree::string_at; } }
    { fn f() { let _: fn(u8, &[u8], keyspace::tree::Layout, &dyn Fn(u64) -> Result<bytes::Bytes, StoreError>) -> Result<u64, StoreError> = keyspace::tree::sum_of_elements; } }
    { fn f() { let _: fn(&dyn Rows) -> Result<(), StoreError> = keyspace::verify; } }
    { fn f() { let _: fn() -> lua::Engine = lua::Engine::new; } }
    { fn f() { let _: fn() -> lua::Engine = lua::Engine::for_redis_libraries; } }
    { fn f() { let _: fn(&mut lua::Engine, &[u8]) -> Result<(), Reply> = lua::Engine::check; } }
    { fn f() { let _: fn(&lua::Engine) -> u64 = lua::Engine::instructions_used; } }
    { fn f() { let _: fn(&mut lua::Engine, &[u8], Limits) -> Result<Result<Vec<Registered>, Reply>, Stop> = lua::Engine::load_library; } }
    { fn f() { let _: fn(&mut lua::Engine, Program<'_>, &[bytes::Bytes], &[bytes::Bytes], Limits, &mut dyn lua::Host) -> Result<Reply, Stop> = lua::Engine::run; } }
    { fn f<'it>(it: &'it lua::Engine) -> &'it (impl ?Sized + Default + Unpin) { it } }
    { fn f() { let _: [&str; 6] = lua::FLAGS; } }
    { struct It<Marker>(Marker); impl<Marker> lua::Host for It<Marker> {
        fn command(self: &mut Self, _: Vec<bytes::Bytes>) -> Result<Reply, Stopped> { any() }
        fn permits(self: &mut Self, _: &[bytes::Bytes]) -> Result<Result<bool, Reply>, Stopped> { any() }
        fn seed(self: &Self) -> u64 { any() }
    } }
    { struct It<Marker>(Marker); impl<Marker> lua::Host for It<Marker> {
        fn command(self: &mut Self, _: Vec<bytes::Bytes>) -> Result<Reply, Stopped> { any() }
        fn permits(self: &mut Self, _: &[bytes::Bytes]) -> Result<Result<bool, Reply>, Stopped> { any() }
        fn seed(self: &Self) -> u64 { any() }
        fn statement(self: &mut Self, _: Vec<bytes::Bytes>) -> Result<Reply, Stopped> { any() }
        fn take_instructions(self: &mut Self) -> usize { any() }
        fn kill_check(self: &Self) -> Option<KillCheck> { any() }
    } }
    { fn f(it: &dyn lua::Host) {  } }
    { fn f(it: *mut KillCheck) { let _: *mut (std::rc::Rc<dyn Fn() -> bool>) = it; } }
    { const fn f(a0: u64, a1: usize) -> Limits { Limits::new(a0, a1) } }
    { const fn f(a0: Limits) -> Limits { Limits::conservative(a0) } }
    { const fn f(a0: Limits) -> Limits { Limits::trial(a0) } }
    { fn f<'it>(it: &'it Limits) -> &'it (impl ?Sized + Clone + Copy + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: *mut Name) { let _: *mut ([u8; 40]) = it; } }
    { fn f<'a>(it: Program<'a>) { let _: Program<'a> = Program::Script { script: any::<&'a [u8]>(), text: any::<&'a [u8]>() }; let _: Program<'a> = Program::Function { name: any::<&'a str>(), library: any::<&'a [u8]>() }; match it { Program::Script { .. } | Program::Function { .. } => {} } } }
    { fn f<'it, 'a>(it: &'it Program<'a>) -> &'it (impl ?Sized + Clone + Copy + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Registered) { Registered { name: any::<String>(), description: any::<Option<Vec<u8>>>(), flags: any::<u8>() }; } }
    { fn f<'it>(it: &'it Registered) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Stop) { Stop::Host; Stop::Instructions; Stop::Memory; match it { Stop::Host { .. } | Stop::Instructions { .. } | Stop::Memory { .. } => {} } } }
    { fn f<'it>(it: &'it Stop) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Stopped) { Stopped; } }
    { fn f<'it>(it: &'it Stopped) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&[u8]) -> Name = lua::name_of; } }
    { fn f(it: AnyStream) { AnyStream::Socket(any::<net::Stream>()); AnyStream::Memory(any::<Pipe>()); match it { AnyStream::Socket { .. } | AnyStream::Memory { .. } => {} } } }
    { fn f() { let _: fn(&AnyStream) -> bool = AnyStream::is_tls; } }
    { async fn f(a0: &mut AnyStream, a1: &[u8]) -> std::io::Result<()> { AnyStream::send(a0, a1).await } }
    { async fn f(a0: &AnyStream) { AnyStream::closed(a0).await } }
    { async fn f(a0: AnyStream, a1: std::time::Duration) { AnyStream::linger(a0, a1).await } }
    { fn f() { let _: fn(AnyStream) = AnyStream::close; } }
    { fn f<'it>(it: &'it AnyStream) -> &'it (impl ?Sized + Send + Sync + Unpin + std::fmt::Debug + tokio::io::AsyncRead + tokio::io::AsyncWrite) { it } }
    { fn f() { let _: fn(&str, std::time::Instant) -> std::io::Result<BlockingStream> = BlockingStream::connect; } }
    { fn f() { let _: fn(&str, std::time::Duration) -> std::io::Result<(BlockingStream, std::time::Instant)> = BlockingStream::connect_within; } }
    { fn f() { let _: fn(BlockingStream, &ClientTls, &str, std::time::Instant) -> std::io::Result<BlockingStream> = BlockingStream::start_tls; } }
    { fn f() { let _: fn(&mut BlockingStream, &[u8], std::time::Instant) -> std::io::Result<()> = BlockingStream::send; } }
    { fn f() { let _: fn(&mut BlockingStream, &mut [u8], std::time::Instant) -> std::io::Result<usize> = BlockingStream::read; } }
    { fn f<'it>(it: &'it BlockingStream) -> &'it (impl ?Sized + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&ClientTlsOptions) -> Result<ClientTls, CredentialError> = ClientTls::load; } }
    { fn f() { let _: fn(&ClientTls) -> Result<Option<ClientTls>, CredentialError> = ClientTls::reload; } }
    { fn f<'it>(it: &'it ClientTls) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: ClientTlsOptions) { ClientTlsOptions { ca: any::<Option<std::path::PathBuf>>(), cert: any::<Option<std::path::PathBuf>>(), key: any::<Option<std::path::PathBuf>>(), server_name: any::<Option<String>>(), insecure: any::<bool>() }; } }
    { fn f<'it>(it: &'it ClientTlsOptions) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(Detached) -> std::io::Result<net::Stream> = Detached::attach; } }
    { fn f<'it>(it: &'it Detached) -> &'it (impl ?Sized + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&GrowingTimeout, std::time::Duration) -> std::time::Duration = GrowingTimeout::limit; } }
    { fn f() { let _: fn(&GrowingTimeout, bool) = GrowingTimeout::record; } }
    { fn f<'it>(it: &'it GrowingTimeout) -> &'it (impl ?Sized + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&LogLimit) -> bool = LogLimit::permits; } }
    { fn f<'it>(it: &'it LogLimit) -> &'it (impl ?Sized + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn() -> (Pipe, Pipe) = Pipe::pair; } }
    { async fn f(a0: &Pipe) { Pipe::closed(a0).await } }
    { fn f<'it>(it: &'it Pipe) -> &'it (impl ?Sized + Send + Sync + Unpin + std::fmt::Debug + tokio::io::AsyncRead + tokio::io::AsyncWrite) { it } }
    { fn f<'it>(it: &'it ReadHalf) -> &'it (impl ?Sized + Send + Sync + Unpin + std::fmt::Debug + tokio::io::AsyncRead) { it } }
    { async fn f(a0: &str) -> std::io::Result<net::Stream> { net::Stream::connect(a0).await } }
    { async fn f(a0: &str) -> std::io::Result<net::Stream> { net::Stream::connect_or_retry(a0).await } }
    { fn f() { let _: fn(tokio::net::TcpStream) -> std::io::Result<net::Stream> = net::Stream::accept; } }
    { async fn f(a0: net::Stream, a1: &ClientTls, a2: &str) -> std::io::Result<net::Stream> { net::Stream::start_tls(a0, a1, a2).await } }
    { async fn f(a0: &net::Stream) -> std::io::Result<bool> { net::Stream::begins_with_tls(a0).await } }
    { fn f() { let _: fn(&net::Stream, std::time::Duration) -> std::io::Result<()> = net::Stream::detect_silence; } }
    { async fn f(a0: &net::Stream) { net::Stream::closed(a0).await } }
    { fn f() { let _: fn(&net::Stream, std::time::Duration) -> std::io::Result<()> = net::Stream::enable_keepalive; } }
    { fn f() { let _: fn(&net::Stream) -> std::io::Result<()> = net::Stream::reset_on_close; } }
    { async fn f(a0: &net::Stream) -> bool { net::Stream::has_input(a0).await } }
    { fn f() { let _: fn(net::Stream) -> std::io::Result<Detached> = net::Stream::detach; } }
    { fn f() { let _: fn(&net::Stream) -> std::io::Result<std::net::IpAddr> = net::Stream::remote_ip; } }
    { fn f() { let _: fn(&net::Stream) -> bool = net::Stream::is_tls; } }
    { fn f() { let _: for<'it> fn(&'it net::Stream) -> Option<RemoteCertificate<'it>> = net::Stream::remote_certificate; } }
    { async fn f(a0: &mut net::Stream, a1: &[u8]) -> std::io::Result<()> { net::Stream::send(a0, a1).await } }
    { fn f() { let _: fn(&mut net::Stream, u8) = net::Stream::try_send_keepalive; } }
    { async fn f(a0: net::Stream, a1: std::time::Duration) { net::Stream::linger(a0, a1).await } }
    { fn f() { let _: fn(net::Stream) = net::Stream::close; } }
    { fn f() { let _: fn(net::Stream) -> (ReadHalf, WriteHalf) = net::Stream::into_split; } }
    { fn f<'it>(it: &'it net::Stream) -> &'it (impl ?Sized + Send + Sync + Unpin + std::fmt::Debug + std::os::fd::AsFd + tokio::io::AsyncRead + tokio::io::AsyncWrite) { it } }
    { async fn f(a0: &WriteHalf, a1: &[u8]) -> std::io::Result<()> { WriteHalf::send(a0, a1).await } }
    { fn f() { let _: fn(&WriteHalf, &[u8]) -> usize = WriteHalf::try_send; } }
    { fn f() { let _: fn(&WriteHalf) -> bool = WriteHalf::needs_flush; } }
    { fn f<'it>(it: &'it WriteHalf) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&tokio::net::TcpStream, std::time::Duration) -> std::io::Result<()> = net::enable_keepalive; } }
    { fn f() { let _: fn(&str) -> &str = net::host_of; } }
    { fn f<'it>(it: &'it HasRequest) -> &'it (impl ?Sized + Clone + Default + Send + Sync + Unpin) { it } }
    { struct It<Marker>(Marker); impl<Marker> Probes for It<Marker> where Self: Send + Sync + 'static {
        const NAME: &'static str = any();
        fn readiness(self: &Self) -> Result<String, String> { any() }
        fn metrics(self: &Self) -> String { any() }
    } }
    { async fn f<F>(a0: tokio::net::TcpListener, a1: impl Fn(tokio::net::TcpStream, std::net::SocketAddr, HasRequest) -> F) where F: std::future::Future<Output = std::io::Result<()>> + Send + 'static { net::http::accept::<F>(a0, a1).await } }
    { async fn f<S>(a0: net::Stream, a1: HasRequest, a2: S) -> std::io::Result<()> where S: hyper::service::Service<hyper::Request<hyper::body::Incoming>, Response = hyper::Response<String>, Error = std::convert::Infallible> { net::http::serve_one::<S>(a0, a1, a2).await } }
    { async fn f(a0: tokio::net::TcpListener, a1: std::sync::Arc<impl Probes>) { net::http::serve_probes(a0, a1).await } }
    { fn f() { let _: fn(&std::io::Error) -> bool = net::is_closed; } }
    { async fn f(a0: &str) -> std::io::Result<Vec<std::net::SocketAddr>> { net::resolve(a0).await } }
    { fn f(a0: impl std::future::Future<Output = ()> + Send + 'static) -> tokio::task::JoinHandle<()> { net::tasks::spawn(a0) } }
    { fn f(a0: &tokio::runtime::Handle, a1: impl std::future::Future<Output = ()> + Send + 'static) -> tokio::task::JoinHandle<()> { net::tasks::spawn_on(a0, a1) } }
    { fn f(it: ClientAuthority) { ClientAuthority { ca: any::<std::path::PathBuf>(), is_required: any::<bool>() }; } }
    { fn f<'it>(it: &'it ClientAuthority) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'it>(it: &'it Counted) -> &'it (impl ?Sized + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'it>(it: &'it CredentialError) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::error::Error + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f(it: CredentialFiles) { CredentialFiles { cert: any::<std::path::PathBuf>(), key: any::<std::path::PathBuf>(), name: any::<String>(), purpose: any::<Purpose>() }; } }
    { fn f<'it>(it: &'it CredentialFiles) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(CredentialFiles, usize) -> Result<Endpoint, CredentialError> = Endpoint::start; } }
    { async fn f(a0: &Endpoint, a1: net::Stream, a2: impl std::future::Future<Output = ()> + Send + 'static) -> std::io::Result<net::Stream> { Endpoint::accept(a0, a1, a2).await } }
    { async fn f(a0: &Endpoint, a1: net::Stream, a2: impl std::future::Future<Output = ()> + Send + 'static) -> std::io::Result<net::Stream> { Endpoint::accept_node(a0, a1, a2).await } }
    { async fn f(a0: &Endpoint, a1: net::Stream, a2: &str) -> std::io::Result<net::Stream> { Endpoint::dial(a0, a1, a2).await } }
    { fn f() { let _: fn(&Endpoint, &net::Stream) -> Counted = Endpoint::count; } }
    { fn f() { let _: fn(&Endpoint) -> EndpointStatus = Endpoint::status; } }
    { fn f<'it>(it: &'it Endpoint) -> &'it (impl ?Sized + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: EndpointStatus) { EndpointStatus { expires_s: any::<u64>(), warning: any::<Option<String>>(), tls_connections: any::<u64>(), plain_connections: any::<u64>() }; } }
    { fn f<'it>(it: &'it EndpointStatus) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: u8 = net::tls::HANDSHAKE_BYTE; } }
    { fn f() { let _: &str = net::tls::PEER_AUTHORITY_NAME; } }
    { fn f() { let _: fn(&std::path::Path) -> Result<PemFile, CredentialError> = PemFile::read; } }
    { fn f() { let _: fn(&PemFile) -> Result<Vec<rustls_pki_types::CertificateDer<'static>>, CredentialError> = PemFile::certificates; } }
    { fn f() { let _: fn(&PemFile) -> Result<rustls_pki_types::PrivateKeyDer<'static>, CredentialError> = PemFile::private_key; } }
    { fn f() { let _: fn(&PemFile, &[String]) -> Result<(), CredentialError> = PemFile::check; } }
    { fn f<'it>(it: &'it PemFile) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin) { it } }
    { fn f(it: Purpose) { Purpose::Clients { ca: any::<Option<std::path::PathBuf>>(), clients: any::<Option<ClientAuthority>>() }; Purpose::Peers { ca: any::<std::path::PathBuf>() }; match it { Purpose::Clients { .. } | Purpose::Peers { .. } => {} } } }
    { fn f<'it>(it: &'it Purpose) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'own>(a0: RemoteCertificate<'own>) -> Option<String> { RemoteCertificate::<'own>::common_name(a0) } }
    { fn f<'own>(a0: RemoteCertificate<'own>) -> bool { RemoteCertificate::<'own>::is_from_peer_authority(a0) } }
    { fn f<'own>(a0: RemoteCertificate<'own>, a1: &str) -> Result<(), String> { RemoteCertificate::<'own>::check_name(a0, a1) } }
    { fn f<'it, 'a>(it: &'it RemoteCertificate<'a>) -> &'it (impl ?Sized + Clone + Copy + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn() -> std::sync::Arc<rustls::crypto::CryptoProvider> = net::tls::provider; } }
    { fn f(it: AppliedUsers) { AppliedUsers { table: any::<std::sync::Arc<UserTable>>(), is_complete: any::<bool>(), index: any::<u64>() }; } }
    { fn f<'it>(it: &'it AppliedUsers) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(Store, Applied, std::sync::Arc<UserTable>) -> Applier = Applier::new; } }
    { fn f() { let _: fn(&mut Applier, EventClasses, paxos::Position) -> Result<(), StoreError> = Applier::enable_notifications; } }
    { fn f() { let _: fn(&mut Applier, ClusterListener) = Applier::set_cluster_listener; } }
    { fn f() { let _: fn(&mut Applier, EventListener) = Applier::set_event_listener; } }
    { fn f() { let _: fn(&mut Applier, UsersNeeded) -> Result<(), StoreError> = Applier::report_users; } }
    { fn f() { let _: fn(&Applier) -> std::sync::Arc<AppliedCounts> = Applier::counts; } }
    { fn f() { let _: fn(&Applier) -> Applied = Applier::applied; } }
    { fn f() { let _: fn(&mut Applier) -> Vec<Submission> = Applier::take_deferred; } }
    { fn f() { let _: fn(&mut Applier, u64) = Applier::note_expiry; } }
    { fn f() { let _: fn(&Applier, paxos::Position) -> Option<FrozenState> = Applier::freeze; } }
    { fn f() { let _: fn(&mut Applier, &SnapshotDirectory, SnapshotId) -> Result<Option<SnapshotInfo>, SnapshotFileError> = Applier::install; } }
    { fn f() { let _: fn(&mut Applier, &SnapshotDirectory, SnapshotId) -> Result<(), SnapshotFileError> = Applier::reload; } }
    { fn f() { let _: fn(&mut Applier, ApplyJob) -> Result<Vec<FrozenState>, ApplyError> = Applier::apply; } }
    { fn f<'it>(it: &'it Applier) -> &'it (impl ?Sized + Send + Unpin) { it } }
    { fn f(it: *mut Callback) { let _: *mut (Box<dyn FnOnce() + Send>) = it; } }
    { fn f(it: CatchUp) { CatchUp { kept_bytes: any::<u64>(), size_bytes: any::<u64>() }; } }
    { fn f<'it>(it: &'it CatchUp) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: ChangeError) { ChangeError::Invalid(any::<String>()); ChangeError::NeedsVersion(any::<String>()); ChangeError::Refused(any::<Refusal>()); match it { ChangeError::Invalid { .. } | ChangeError::NeedsVersion { .. } | ChangeError::Refused { .. } => {} } } }
    { fn f<'it>(it: &'it ChangeError) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Condition) { Condition { disk: any::<DiskSpace>(), replaces_store: any::<bool>() }; } }
    { fn f<'it>(it: &'it Condition) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it Condition) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f(it: Demand) { Demand::Writes(any::<u64>()); Demand::Excess(any::<usize>()); match it { Demand::Writes { .. } | Demand::Excess { .. } => {} } } }
    { fn f<'it>(it: &'it Demand) -> &'it (impl ?Sized + Clone + Copy + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: DiskSpace) { DiskSpace::Enough; DiskSpace::NearlyFull; DiskSpace::Exhausted; match it { DiskSpace::Enough { .. } | DiskSpace::NearlyFull { .. } | DiskSpace::Exhausted { .. } => {} } } }
    { fn f() { let _: fn(DiskSpace) -> bool = DiskSpace::is_short; } }
    { fn f<'it>(it: &'it DiskSpace) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it DiskSpace) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f() { let _: fn(&Driver) -> bool = Driver::keeps_time; } }
    { fn f() { let _: fn(&Driver) -> u64 = Driver::electors_time_ms; } }
    { fn f() { let _: fn(DriverSetup) -> Driver = Driver::new; } }
    { fn f(a0: &mut Driver, a1: u64, a2: impl std::iter::IntoIterator<Item = Input>, a3: &mut dyn Environment) { Driver::step(a0, a1, a2, a3) } }
    { fn f() { let _: fn(&Driver) -> u64 = Driver::tick_every_us; } }
    { fn f() { let _: fn(&Driver) -> u64 = Driver::tick_soon_us; } }
    { fn f() { let _: fn(&Driver) -> bool = Driver::is_waiting; } }
    { fn f() { let _: fn(&Driver) -> bool = Driver::awaits_applied; } }
    { fn f() { let _: fn(&Driver) -> usize = Driver::idle_votes; } }
    { fn f() { let _: fn(&Driver) -> bool = Driver::is_removed; } }
    { fn f() { let _: fn(&Driver) -> bool = Driver::stopped; } }
    { fn f() { let _: fn(&Driver) -> Option<Incarnation> = Driver::outlived; } }
    { fn f() { let _: for<'it> fn(&'it Driver) -> &'it std::sync::Arc<Status> = Driver::status; } }
    { fn f() { let _: for<'it> fn(&'it Driver) -> &'it Replica = Driver::replica; } }
    { fn f() { let _: fn(&Driver) -> NodeId = Driver::node; } }
    { fn f<'it>(it: &'it Driver) -> &'it (impl ?Sized + Send + Unpin) { it } }
    { fn f(it: DriverSetup) { DriverSetup { settings: any::<Settings>(), membership: any::<std::sync::Arc<Membership>>(), serving: any::<ServingSettings>(), recovered: any::<paxos::Recovered>(), applied: any::<Applied>(), snapshots: any::<Vec<(SnapshotId, SnapshotSize)>>(), has_diverged: any::<bool>(), disputed_by: any::<Option<NodeId>>(), peak_bytes: any::<u64>(), copied_at: any::<Option<paxos::Index>>(), snapshot_every_bytes: any::<u64>(), log_bytes_since_snapshot: any::<u64>(), versions: any::<VersionSettings>(), user_seed: any::<std::sync::Arc<Seed>>(), eviction: any::<std::sync::Arc<node::Eviction>>(), seed: any::<u64>(), now_us: any::<u64>() }; } }
    { fn f<'it>(it: &'it DriverSetup) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f() { let _: fn(&EarlyStop) -> bool = EarlyStop::request; } }
    { fn f<'it>(it: &'it EarlyStop) -> &'it (impl ?Sized + Clone + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Ended) { Ended::Stopped; Ended::Superseded(any::<Incarnation>()); Ended::Removed; match it { Ended::Stopped { .. } | Ended::Superseded { .. } | Ended::Removed { .. } => {} } } }
    { fn f<'it>(it: &'it Ended) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { struct It<Marker>(Marker); impl<Marker> Environment for It<Marker> {
        fn save(self: &mut Self, _: Vec<Save>) { any() }
        fn send(self: &mut Self, _: NodeId, _: NodeMessage) { any() }
        fn read(self: &mut Self, _: ReadPurpose) { any() }
        fn apply(self: &mut Self, _: ApplyJob) { any() }
        fn snapshot(self: &mut Self, _: SnapshotJob) { any() }
        fn compact_log(self: &mut Self, _: paxos::Index) { any() }
        fn publish(self: &mut Self, _: &std::sync::Arc<Status>) { any() }
        fn close_clients(self: &mut Self) { any() }
        fn report_no_users(self: &mut Self) { any() }
        fn is_memory_full(self: &Self) -> bool { any() }
        fn admits_writes(self: &Self) -> bool { any() }
        fn note_writes_proposed(self: &Self) { any() }
        fn peer_version(self: &Self, _: NodeId) -> Option<u16> { any() }
        fn peer_has_ended(self: &Self, _: NodeId) -> bool { any() }
        fn peer_profile(self: &Self, _: NodeId) -> Option<std::sync::Arc<Profile>> { any() }
        fn mark_log(self: &mut Self, _: u16) { any() }
        fn wall_ms(self: &Self) -> u64 { any() }
        fn was_paused(self: &mut Self) -> bool { any() }
    } }
    { struct It<Marker>(Marker); impl<Marker> Environment for It<Marker> {
        fn save(self: &mut Self, _: Vec<Save>) { any() }
        fn send(self: &mut Self, _: NodeId, _: NodeMessage) { any() }
        fn read(self: &mut Self, _: ReadPurpose) { any() }
        fn apply(self: &mut Self, _: ApplyJob) { any() }
        fn snapshot(self: &mut Self, _: SnapshotJob) { any() }
        fn compact_log(self: &mut Self, _: paxos::Index) { any() }
        fn publish(self: &mut Self, _: &std::sync::Arc<Status>) { any() }
        fn close_clients(self: &mut Self) { any() }
        fn report_no_users(self: &mut Self) { any() }
        fn is_memory_full(self: &Self) -> bool { any() }
        fn admits_writes(self: &Self) -> bool { any() }
        fn note_writes_proposed(self: &Self) { any() }
        fn peer_version(self: &Self, _: NodeId) -> Option<u16> { any() }
        fn peer_has_ended(self: &Self, _: NodeId) -> bool { any() }
        fn peer_profile(self: &Self, _: NodeId) -> Option<std::sync::Arc<Profile>> { any() }
        fn mark_log(self: &mut Self, _: u16) { any() }
        fn wall_ms(self: &Self) -> u64 { any() }
        fn was_paused(self: &mut Self) -> bool { any() }
        fn stalls_writes(self: &Self) -> bool { any() }
        fn is_disk_tight(self: &Self) -> bool { any() }
        fn disk_needed_bytes(self: &Self) -> u64 { any() }
        fn note_peer_connected(self: &mut Self) { any() }
        fn store_makes_progress(self: &mut Self) -> bool { any() }
        fn apply_thread_has_computed(self: &mut Self) -> bool { any() }
        fn time_proposal(self: &Self, _: paxos::Index, _: u64) { any() }
    } }
    { fn f(it: &dyn Environment) {  } }
    { fn f(it: *mut EventListener) { let _: *mut (std::sync::Arc<dyn Fn(NodeEvent) + Send + Sync>) = it; } }
    { fn f() { let _: fn(&node::Eviction) -> bool = node::Eviction::is_on; } }
    { fn f() { let _: fn(&node::Eviction) -> bool = node::Eviction::is_out_of_memory; } }
    { fn f() { let _: fn(&node::Eviction) -> bool = node::Eviction::holds_writes; } }
    { fn f<'k>(a0: &node::Eviction, a1: u8, a2: impl std::iter::Iterator<Item = &'k bytes::Bytes>, a3: u64) { node::Eviction::note_use(a0, a1, a2, a3) } }
    { fn f() { let _: fn(&node::Eviction, &mut UsedKeys, u64) = node::Eviction::record; } }
    { fn f() { let _: fn(&node::Eviction, &[(u8, u64)], bool, u64) = node::Eviction::record_hashes; } }
    { fn f() { let _: fn(&node::Eviction, NodeId) -> Option<NodeMessage> = node::Eviction::take_report; } }
    { fn f() { let _: fn(&node::Eviction, NodeId, u64, &[((u8, u64), u8)], u64) = node::Eviction::add_report; } }
    { fn f() { let _: fn(&node::Eviction, u32, &[u8], u64) -> u64 = node::Eviction::idle_ms; } }
    { fn f() { let _: fn(&node::Eviction, u32, &[u8], u64) -> u64 = node::Eviction::frequency; } }
    { fn f() { let _: fn(&node::Eviction, bool) = node::Eviction::set_leading; } }
    { fn f() { let _: fn(&node::Eviction, u64, Meta, &keyspace::Rules, &Effects) = node::Eviction::applied; } }
    { fn f() { let _: fn(&node::Eviction, &dyn Rows) -> Result<(), StoreError> = node::Eviction::refill; } }
    { fn f() { let _: fn(&node::Eviction, u64, Demand) -> Option<Victims> = node::Eviction::choose; } }
    { fn f<'it>(it: &'it node::Eviction) -> &'it (impl ?Sized + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: FrozenState) { FrozenState { position: any::<paxos::Position>(), stamp_ms: any::<u64>(), changes: any::<u64>(), view: any::<FrozenView>() }; } }
    { fn f<'it>(it: &'it FrozenState) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f(it: HandOverRequest) { HandOverRequest { target: any::<Option<NodeId>>(), force: any::<bool>(), timeout_us: any::<Option<u64>>() }; } }
    { fn f<'it>(it: &'it HandOverRequest) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: HandOverState) { HandOverState::None; HandOverState::Waiting; HandOverState::Holding; match it { HandOverState::None { .. } | HandOverState::Waiting { .. } | HandOverState::Holding { .. } => {} } } }
    { fn f() { let _: fn(HandOverState) -> &'static str = HandOverState::name; } }
    { fn f<'it>(it: &'it HandOverState) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(std::sync::Arc<Inbox>, Store, std::sync::Arc<dyn Fn() -> u64 + Send + Sync>) -> Handle = Handle::new; } }
    { fn f() { let _: for<'it> fn(&'it Handle) -> &'it std::sync::Arc<Timings> = Handle::timings; } }
    { fn f() { let _: fn(&Handle, paxos::Index) -> u64 = Handle::log_bytes_since; } }
    { fn f() { let _: fn(Handle, std::sync::Arc<AppliedCounts>) -> Handle = Handle::with_counts; } }
    { fn f() { let _: for<'it> fn(&'it Handle) -> &'it AppliedCounts = Handle::counts; } }
    { fn f() { let _: fn(&Handle, &std::sync::Arc<Status>) = Handle::publish; } }
    { fn f() { let _: fn(&Handle) -> u64 = Handle::silent_us; } }
    { fn f() { let _: fn(&Handle) -> u64 = Handle::boot_us; } }
    { fn f() { let _: for<'it> fn(&'it Handle) -> &'it Store = Handle::store; } }
    { fn f() { let _: fn(&Handle, u64) -> Result<(), Refusal> = Handle::serves; } }
    { fn f() { let _: fn(&Handle) -> bool = Handle::has_read_lease; } }
    { fn f() { let _: fn(&Handle, u64) -> Result<bool, Refusal> = Handle::confirms_read; } }
    { fn f() { let _: fn(&Handle, ReplySlot<()>) = Handle::await_read_lease; } }
    { fn f() { let _: fn(&Handle) -> Result<(), Refusal> = Handle::may_write; } }
    { fn f() { let _: fn(&Handle) -> u64 = Handle::stamp_ms; } }
    { fn f() { let _: fn(&Handle) -> u64 = Handle::stamp_us; } }
    { fn f() { let _: fn(&Handle) -> Option<std::sync::Arc<Status>> = Handle::status; } }
    { fn f() { let _: fn(&Handle, Submission) = Handle::submit; } }
    { fn f() { let _: fn(&Handle, Submission) = Handle::submit_quietly; } }
    { fn f() { let _: fn(&Handle) = Handle::wake_driver; } }
    { fn f() { let _: fn(&Handle) = Handle::want_votes; } }
    { fn f() { let _: fn(&Handle) = Handle::write_snapshot; } }
    { fn f() { let _: fn(&Handle, paxos::Index) = Handle::write_own_snapshot; } }
    { fn f() { let _: fn(&Handle, u16) = Handle::raise_version; } }
    { fn f() { let _: fn(&Handle, MemberRequest) = Handle::change_members; } }
    { fn f() { let _: fn(&Handle, ReadWaiter) = Handle::await_read_index; } }
    { fn f() { let _: fn(&Handle) -> ReadBarrier = Handle::read_barrier; } }
    { fn f() { let _: fn(&Handle) = Handle::skip_failed_commands; } }
    { fn f() { let _: fn(&Handle, HandOverRequest) = Handle::hand_over; } }
    { fn f() { let _: fn(&Handle) = Handle::abort_hand_over; } }
    { fn f() { let _: fn(&Handle, bool) = Handle::ask_for_mastership; } }
    { fn f<'it>(it: &'it Handle) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin) { it } }
    { fn f() { let _: fn(&Inbox, Input) = Inbox::push; } }
    { fn f() { let _: fn(&Inbox, Input) = Inbox::push_quietly; } }
    { fn f() { let _: fn(&Inbox) = Inbox::wake; } }
    { async fn f(a0: &Inbox, a1: usize) { Inbox::wait(a0, a1).await } }
    { fn f() { let _: fn(&Inbox, &mut Vec<Input>) = Inbox::take; } }
    { fn f() { let _: fn(&Inbox) = Inbox::close; } }
    { fn f<'it>(it: &'it Inbox) -> &'it (impl ?Sized + Default + Send + Sync + Unpin) { it } }
    { fn f(it: Input) { Input::Message { from: any::<NodeId>(), incarnation: any::<Incarnation>(), message: any::<NodeMessage>() }; Input::Submission(any::<Submission>()); Input::Deferred(any::<Submission>()); Input::Saved(any::<SaveId>()); Input::Read(any::<ReadPurpose>(), any::<Vec<paxos::Entry>>()); Input::Applied(any::<Applied>()); Input::SnapshotWritten { name: any::<SnapshotId>(), size: any::<SnapshotSize>() }; Input::SnapshotFailed(any::<paxos::Index>()); Input::SnapshotDamaged(any::<SnapshotId>()); Input::SnapshotChunkStored { name: any::<SnapshotId>(), kept_bytes: any::<u64>(), size_bytes: any::<u64>() }; Input::NoRoomForSnapshot; Input::SnapshotInstalled(any::<Option<SnapshotInfo>>()); Input::Compacted(any::<paxos::Index>()); Input::DiskSpace { space: any::<DiskSpace>(), store_bytes: any::<u64>() }; Input::NewestSnapshotKept; Input::StoreReloaded; Input::LogFull(any::<bool>()); Input::SkipFailedCommands; Input::Stop; Input::HandOver(any::<HandOverRequest>()); Input::AbortHandOver; Input::AskForMastership { force: any::<bool>() }; Input::WriteSnapshot; Input::WriteOwnSnapshot(any::<paxos::Index>()); Input::RaiseVersion(any::<u16>()); Input::ChangeMembers(any::<Box<MemberRequest>>()); Input::MembersHeard(any::<Box<MemberList>>()); Input::AwaitReadIndex(any::<ReadIndexUser>()); Input::WantReadLease; Input::WantVotes; match it { Input::Message { .. } | Input::Submission { .. } | Input::Deferred { .. } | Input::Saved { .. } | Input::Read { .. } | Input::Applied { .. } | Input::SnapshotWritten { .. } | Input::SnapshotFailed { .. } | Input::SnapshotDamaged { .. } | Input::SnapshotChunkStored { .. } | Input::NoRoomForSnapshot { .. } | Input::SnapshotInstalled { .. } | Input::Compacted { .. } | Input::DiskSpace { .. } | Input::NewestSnapshotKept { .. } | Input::StoreReloaded { .. } | Input::LogFull { .. } | Input::SkipFailedCommands { .. } | Input::Stop { .. } | Input::HandOver { .. } | Input::AbortHandOver { .. } | Input::AskForMastership { .. } | Input::WriteSnapshot { .. } | Input::WriteOwnSnapshot { .. } | Input::RaiseVersion { .. } | Input::ChangeMembers { .. } | Input::MembersHeard { .. } | Input::AwaitReadIndex { .. } | Input::WantReadLease { .. } | Input::WantVotes { .. } => {} } } }
    { fn f() { let _: fn(&Input) -> bool = Input::is_vote; } }
    { fn f<'it>(it: &'it Input) -> &'it (impl ?Sized + Send + Unpin + std::fmt::Debug) { it } }
    { fn f(it: MemberRequest) { MemberRequest { change: any::<MemberChange>(), own_peer_address: any::<Option<String>>(), reply: any::<ReplySlot<Result<(), ChangeError>>>() }; } }
    { fn f<'it>(it: &'it MemberRequest) -> &'it (impl ?Sized + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: MemberVersions) { MemberVersions { highest: any::<Vec<Option<u16>>>(), raise_in_us: any::<Option<u64>>(), due: any::<Option<u16>>() }; } }
    { fn f() { let _: fn(&MemberVersions) -> u16 = MemberVersions::agreed; } }
    { fn f<'a>(a0: &MemberVersions, a1: u16, a2: impl std::iter::Iterator<Item = &'a str>) -> Option<String> { MemberVersions::obstacles(a0, a1, a2) } }
    { fn f<'it>(it: &'it MemberVersions) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(OpenedNode, NodeDependencies, &tokio::runtime::Handle) -> std::io::Result<node::Node> = node::Node::start; } }
    { fn f() { let _: for<'it> fn(&'it node::Node) -> &'it Handle = node::Node::handle; } }
    { fn f() { let _: fn(&node::Node) -> std::sync::Arc<Inbox> = node::Node::inbox; } }
    { fn f() { let _: fn(&node::Node) = node::Node::stop; } }
    { async fn f(a0: &mut node::Node) -> Ended { node::Node::ended(a0).await } }
    { fn f() { let _: fn(node::Node) = node::Node::close; } }
    { fn f<'it>(it: &'it node::Node) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f(it: NodeDependencies) { NodeDependencies { directory: any::<std::path::PathBuf>(), disk: any::<std::sync::Arc<dyn Disk>>(), outbox: any::<Box<dyn Outbox>>(), close_clients: any::<std::sync::Arc<dyn Fn() + Send + Sync>>(), cluster_known: any::<ClusterListener>(), master_changed: any::<std::sync::Arc<dyn Fn(Option<NodeId>) + Send + Sync>>(), members_changed: any::<MembersListener>(), on_log_sync: any::<SyncListener>(), log_keep_bytes: any::<u64>(), disk_reserve_bytes: any::<u64>(), on_node_event: any::<EventListener>(), default_event_classes: any::<EventClasses>(), user_seed: any::<std::sync::Arc<Seed>>(), last_users_change: any::<paxos::Index>(), fatal: any::<Fatal>() }; } }
    { fn f<'it>(it: &'it NodeDependencies) -> &'it (impl ?Sized + Send + Unpin) { it } }
    { fn f(it: NodeEvent) { NodeEvent::Synced; NodeEvent::SnapshotFinished; NodeEvent::RangeDeletionEnded; NodeEvent::ReadyKey(any::<Vec<ReadyKey>>(), any::<Callback>()); NodeEvent::Swapped; NodeEvent::Published(any::<Publication>()); NodeEvent::ProposedUnder(any::<Ballot>()); NodeEvent::RepeatedScripts(any::<Vec<bytes::Bytes>>()); NodeEvent::Changed(any::<Changed>(), any::<TrackingClients>()); NodeEvent::Script(any::<Option<LuaCall>>()); NodeEvent::Users(any::<AppliedUsers>()); NodeEvent::UsersChanging(any::<u64>()); NodeEvent::NoUsers; NodeEvent::PeerConnected; match it { NodeEvent::Synced { .. } | NodeEvent::SnapshotFinished { .. } | NodeEvent::RangeDeletionEnded { .. } | NodeEvent::ReadyKey { .. } | NodeEvent::Swapped { .. } | NodeEvent::Published { .. } | NodeEvent::ProposedUnder { .. } | NodeEvent::RepeatedScripts { .. } | NodeEvent::Changed { .. } | NodeEvent::Script { .. } | NodeEvent::Users { .. } | NodeEvent::UsersChanging { .. } | NodeEvent::NoUsers { .. } | NodeEvent::PeerConnected { .. } => {} } } }
    { fn f<'it>(it: &'it NodeEvent) -> &'it (impl ?Sized + Send + Unpin) { it } }
    { fn f(it: NodeMessage) { NodeMessage::Paxos(any::<paxos::Message>()); NodeMessage::Stamp { ballot: any::<Ballot>(), stamp_ms: any::<u64>(), missing_voters: any::<Option<Vec<NodeId>>>(), responsive_voters: any::<Option<Vec<NodeId>>>(), stalled: any::<Option<Vec<NodeId>>>(), cluster_version: any::<Option<u16>>() }; NodeMessage::SnapshotDigest(any::<SnapshotId>()); NodeMessage::SnapshotRequest { partial: any::<Option<SnapshotId>>(), offset_bytes: any::<u64>() }; NodeMessage::SnapshotChunk(any::<SnapshotChunk>()); NodeMessage::AskForMastership { ballot: any::<Ballot>() }; NodeMessage::WallClock { ahead_ms: any::<i64>() }; NodeMessage::Publish { number: any::<Option<u64>>(), sharded: any::<bool>(), channel: any::<bytes::Bytes>(), payload: any::<bytes::Bytes>() }; NodeMessage::Received { number: any::<u64>(), receivers: any::<u64>() }; NodeMessage::Skipped { digest: any::<u64>(), index: any::<paxos::Index>() }; NodeMessage::SkipsRejected { snapshot: any::<Option<SnapshotId>>() }; NodeMessage::HasUsers; NodeMessage::HasNoUsers { incarnation: any::<Incarnation>() }; NodeMessage::ReadIndexRequest { id: any::<u64>() }; NodeMessage::ReadIndexReply { id: any::<u64>(), granted: any::<Option<(Ballot, ReadIndex)>>() }; NodeMessage::ReportRequest; NodeMessage::Report { json: any::<bytes::Bytes>() }; NodeMessage::Condition(any::<Condition>()); NodeMessage::CopyDigest(any::<SnapshotId>()); NodeMessage::WallTime { wall_ms: any::<u64>() }; NodeMessage::Subscribers { number: any::<u64>(), counts: any::<Vec<(u8, bytes::Bytes, u64)>>() }; NodeMessage::SubscribersMissed; NodeMessage::PublishBatch { number: any::<Option<u64>>(), messages: any::<Vec<(bool, bytes::Bytes, bytes::Bytes)>>() }; NodeMessage::ReceivedBatch { number: any::<u64>(), receivers: any::<Vec<u64>>() }; NodeMessage::WantsMessages { number: any::<u64>(), is_wanted: any::<bool>() }; NodeMessage::SendsMessages { number: any::<u64>() }; NodeMessage::KeysUsed { number: any::<u64>(), keys: any::<Vec<((u8, u64), u8)>>() }; NodeMessage::PublishLogged { ballot: any::<Ballot>(), index: any::<paxos::Index>() }; NodeMessage::LoggedRequest { index: any::<paxos::Index>() }; NodeMessage::LoggedReply { index: any::<paxos::Index>(), messages: any::<Vec<(bool, bytes::Bytes, bytes::Bytes)>>() }; match it { NodeMessage::Paxos { .. } | NodeMessage::Stamp { .. } | NodeMessage::SnapshotDigest { .. } | NodeMessage::SnapshotRequest { .. } | NodeMessage::SnapshotChunk { .. } | NodeMessage::AskForMastership { .. } | NodeMessage::WallClock { .. } | NodeMessage::Publish { .. } | NodeMessage::Received { .. } | NodeMessage::Skipped { .. } | NodeMessage::SkipsRejected { .. } | NodeMessage::HasUsers { .. } | NodeMessage::HasNoUsers { .. } | NodeMessage::ReadIndexRequest { .. } | NodeMessage::ReadIndexReply { .. } | NodeMessage::ReportRequest { .. } | NodeMessage::Report { .. } | NodeMessage::Condition { .. } | NodeMessage::CopyDigest { .. } | NodeMessage::WallTime { .. } | NodeMessage::Subscribers { .. } | NodeMessage::SubscribersMissed { .. } | NodeMessage::PublishBatch { .. } | NodeMessage::ReceivedBatch { .. } | NodeMessage::WantsMessages { .. } | NodeMessage::SendsMessages { .. } | NodeMessage::KeysUsed { .. } | NodeMessage::PublishLogged { .. } | NodeMessage::LoggedRequest { .. } | NodeMessage::LoggedReply { .. } => {} } } }
    { fn f() { let _: fn(&NodeMessage) -> bytes::Bytes = NodeMessage::encode; } }
    { fn f() { let _: fn(&NodeMessage) -> bool = NodeMessage::is_for_subscribers; } }
    { fn f() { let _: fn(&[u8]) -> Option<NodeMessage> = NodeMessage::decode; } }
    { fn f<'it>(it: &'it NodeMessage) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it NodeMessage) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { struct It<Marker>(Marker); impl<Marker> Outbox for It<Marker> where Self: Send {
        fn send(self: &Self, _: NodeId, _: &NodeMessage) { any() }
        fn peer_version(self: &Self, _: NodeId) -> Option<u16> { any() }
        fn peer_has_ended(self: &Self, _: NodeId) -> bool { any() }
        fn peer_profile(self: &Self, _: NodeId) -> Option<std::sync::Arc<Profile>> { any() }
    } }
    { fn f(it: &dyn Outbox) {  } }
    { fn f<'it>(it: &'it std::sync::Arc<PeerOutbox>) -> &'it (impl ?Sized + Outbox) { it } }
    { fn f(it: *mut node::Outcome) { let _: *mut (Result<SubmissionReplies, Refusal>) = it; } }
    { fn f() { let _: fn(&PeerOutbox, Peers) = PeerOutbox::set; } }
    { fn f() { let _: for<'it> fn(&'it PeerOutbox) -> Option<&'it Peers> = PeerOutbox::get; } }
    { fn f() { let _: fn(&PeerOutbox) -> bool = PeerOutbox::is_set; } }
    { fn f() { let _: fn(&PeerOutbox, &std::sync::Arc<Membership>) = PeerOutbox::set_membership; } }
    { fn f() { let _: fn(&PeerOutbox, NodeId, bytes::Bytes) -> bool = PeerOutbox::send_to_subscribers; } }
    { async fn f(a0: &PeerOutbox) { PeerOutbox::shutdown(a0).await } }
    { fn f() { let _: fn(&PeerOutbox, keyspace::Identity, u16) = PeerOutbox::set_cluster; } }
    { fn f() { let _: fn(&PeerOutbox, NodeId) -> Option<String> = PeerOutbox::refusal; } }
    { fn f() { let _: fn(&PeerOutbox, NodeId) -> bool = PeerOutbox::is_connected; } }
    { fn f<'it>(it: &'it PeerOutbox) -> &'it (impl ?Sized + Default + Send + Sync + Unpin) { it } }
    { fn f(it: Publication) { Publication { index: any::<u64>(), items: any::<Vec<Published>>(), is_proposer: any::<bool>(), is_replayed: any::<bool>() }; } }
    { fn f<'it>(it: &'it Publication) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f() { let _: fn(&ReadBarrier) -> bool = ReadBarrier::is_passed; } }
    { fn f<'it>(it: &'it ReadBarrier) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: ReadIndex) { ReadIndex { index: any::<paxos::Index>(), stamp_ms: any::<u64>(), expires_keys: any::<bool>() }; } }
    { fn f<'it>(it: &'it ReadIndex) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it ReadIndex) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f(it: ReadIndexUser) { ReadIndexUser::Read(any::<ReadWaiter>()); ReadIndexUser::Barrier(any::<ReadBarrier>()); match it { ReadIndexUser::Read { .. } | ReadIndexUser::Barrier { .. } => {} } } }
    { fn f<'it>(it: &'it ReadIndexUser) -> &'it (impl ?Sized + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: *mut ReadWaiter) { let _: *mut (ReplySlot<Result<ReadIndex, Refusal>>) = it; } }
    { fn f(it: Refusal) { Refusal::Moved { address: any::<String>() }; Refusal::ClusterDown(any::<&'static str>()); Refusal::TryAgain(any::<&'static str>()); Refusal::Loading(any::<&'static str>()); Refusal::Misconf(any::<&'static str>()); Refusal::NoReplicas(any::<String>()); Refusal::Uncertain; match it { Refusal::Moved { .. } | Refusal::ClusterDown { .. } | Refusal::TryAgain { .. } | Refusal::Loading { .. } | Refusal::Misconf { .. } | Refusal::NoReplicas { .. } | Refusal::Uncertain { .. } => {} } } }
    { fn f(it: Refusal) { let _: Refusal = Refusal::UNCONFIRMED; } }
    { fn f<'it>(it: &'it Refusal) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug + std::hash::Hash) { it } }
    { fn f<'it>(it: &'it Remainder) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f<T>(a0: impl Fn() + Send + Sync + 'static) -> ReplySlot<T> { ReplySlot::<T>::new(a0) } }
    { fn f<T>(a0: &ReplySlot<T>, a1: T) { ReplySlot::<T>::set(a0, a1) } }
    { fn f<'it, T>(a0: &'it ReplySlot<T>) -> Option<&'it T> { ReplySlot::<T>::get(a0) } }
    { fn f<'it, T>(it: &'it ReplySlot<T>) -> &'it (impl ?Sized + Send + Sync) where T: Sync + Send { it } }
    { fn f<'it, T>(it: &'it ReplySlot<T>) -> &'it (impl ?Sized + Clone + Unpin) { it } }
    { fn f<'it, T: std::fmt::Debug>(it: &'it ReplySlot<T>) -> &'it (impl ?Sized + std::fmt::Debug) { it } }
    { fn f(it: *mut node::Respond) { let _: *mut (Box<dyn FnOnce(node::Outcome) + Send>) = it; } }
    { fn f(it: Role) { Role::Master; Role::Leader; Role::Replica; Role::Learner; Role::Witness; Role::Joining; match it { Role::Master { .. } | Role::Leader { .. } | Role::Replica { .. } | Role::Learner { .. } | Role::Witness { .. } | Role::Joining { .. } => {} } } }
    { fn f() { let _: fn(Role) -> &'static str = Role::name; } }
    { fn f<'it>(it: &'it Role) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: ServingSettings) { ServingSettings { has_replica_reads: any::<bool>(), preferred_zone: any::<Option<String>>() }; } }
    { fn f<'it>(it: &'it ServingSettings) -> &'it (impl ?Sized + Clone + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: SnapshotChunk) { SnapshotChunk { name: any::<SnapshotId>(), size_bytes: any::<u64>(), offset_bytes: any::<u64>(), bytes: any::<bytes::Bytes>() }; } }
    { fn f<'it>(it: &'it SnapshotChunk) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it SnapshotChunk) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f(it: SnapshotId) { SnapshotId { index: any::<paxos::Index>(), hash: any::<[u8; 32]>() }; } }
    { fn f() { let _: fn(&SnapshotId) -> String = SnapshotId::short_hash; } }
    { fn f<'it>(it: &'it SnapshotId) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it SnapshotId) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f(it: SnapshotSize) { SnapshotSize { file_bytes: any::<u64>(), state_bytes: any::<u64>() }; } }
    { fn f<'it>(it: &'it SnapshotSize) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(u64, u64) -> StampClock = StampClock::new; } }
    { fn f() { let _: fn(&StampClock, u64) -> u64 = StampClock::stamp_ms; } }
    { fn f() { let _: fn(&StampClock, u64) -> StampFloor = StampClock::floor; } }
    { fn f() { let _: fn(&mut StampClock, u64, u64) = StampClock::observe; } }
    { fn f() { let _: fn(&mut StampClock, u64, u64) = StampClock::at_least; } }
    { fn f() { let _: fn(&StampClock, u64) -> Option<u64> = StampClock::kept_ms; } }
    { fn f() { let _: fn(&mut StampClock, u64, u64, u64) = StampClock::lead; } }
    { fn f() { let _: fn(&mut StampClock, u64, u64) = StampClock::slew; } }
    { fn f<'it>(it: &'it StampClock) -> &'it (impl ?Sized + Clone + Copy + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(StampFloor, u64) -> u64 = StampFloor::stamp_ms; } }
    { fn f<'it>(it: &'it StampFloor) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Status) { Status { role: any::<Role>(), membership: any::<std::sync::Arc<Membership>>(), suspended_zones: any::<Vec<String>>(), serving_until_us: any::<u64>(), reading_until_us: any::<u64>(), serving_from: any::<paxos::Index>(), refusal: any::<Refusal>(), write_refusal: any::<Option<Refusal>>(), stamp_floor: any::<StampFloor>(), master: any::<Option<NodeId>>(), leader_silent_us: any::<u64>(), has_caught_up: any::<bool>(), counts_as_follower: any::<bool>(), is_stopping: any::<bool>(), handover: any::<HandOverState>(), ballot: any::<Ballot>(), incarnation: any::<Incarnation>(), rank: any::<Rank>(), last: any::<paxos::Index>(), durable: any::<paxos::Index>(), chosen: any::<paxos::Index>(), chosen_in_cluster: any::<paxos::Index>(), applied: any::<paxos::Index>(), base: any::<paxos::Index>(), log_needed_from: any::<Option<paxos::Index>>(), oldest_log_pin: any::<Option<(paxos::Index, NodeId)>>(), lease_until_us: any::<u64>(), followers: any::<Vec<FollowerStatus>>(), queued: any::<usize>(), snapshot: any::<Option<SnapshotId>>(), snapshot_mismatch: any::<Option<(paxos::Index, NodeId)>>(), has_diverged: any::<bool>(), divergences: any::<u64>(), disputed_by: any::<Option<NodeId>>(), refuted_snapshots: any::<Vec<SnapshotId>>(), disk: any::<DiskSpace>(), disk_needed_bytes: any::<u64>(), jobs_lack_room_on: any::<NodeSet>(), unfit: any::<NodeSet>(), conflict: any::<Option<paxos::Index>>(), is_replaced: any::<bool>(), has_users: any::<bool>(), catch_up: any::<Option<CatchUp>>(), cluster: any::<Option<(keyspace::Identity, u16)>>(), versions: any::<MemberVersions>(), bootstrap_missing: any::<Vec<NodeId>>(), missing_voters: any::<Vec<NodeId>>(), responsive_voters: any::<NodeSet>(), stalled: any::<NodeSet>(), disk_has_stalled: any::<bool>(), followed_until_us: any::<u64>(), ahead_ms: any::<i64>(), clock_off_ms: any::<i64>() }; } }
    { fn f() { let _: fn(&Status) -> bool = Status::is_stalled; } }
    { fn f() { let _: fn(&Status) -> u64 = Status::lag_entries; } }
    { fn f() { let _: fn(&Status, u64) -> bool = Status::holds_writes; } }
    { fn f<'it>(it: &'it Status) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Submission) { Submission { items: any::<bytes::Bytes>(), count: any::<u32>(), charge: any::<usize>(), read_at_us: any::<u64>(), remainder: any::<Option<Box<Remainder>>>(), tracking_clients: any::<TrackingClients>(), scripts: any::<Vec<ScriptUse>>(), respond: any::<node::Respond>() }; } }
    { fn f<'it>(it: &'it Submission) -> &'it (impl ?Sized + Send + Unpin + std::fmt::Debug) { it } }
    { fn f(it: SubmissionReplies) { SubmissionReplies { outcomes: any::<Vec<ItemOutcome>>(), time_ms: any::<u64>() }; } }
    { fn f<'it>(it: &'it SubmissionReplies) -> &'it (impl ?Sized + Clone + Default + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'it, T: Into<ItemOutcome>>(it: &'it SubmissionReplies) -> &'it (impl ?Sized + std::iter::FromIterator<T>) { it } }
    { fn f(it: TrackingClient) { TrackingClient { client: any::<u64>(), reads: any::<bool>(), no_loop: any::<bool>() }; } }
    { fn f<'it>(it: &'it TrackingClient) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&mut TrackingClients, u32, u32, TrackingClient) = TrackingClients::push; } }
    { fn f() { let _: fn(&mut TrackingClients, u32, &TrackingClients) = TrackingClients::append; } }
    { fn f() { let _: fn(&TrackingClients, std::ops::Range<u32>) -> TrackingClients = TrackingClients::slice; } }
    { fn f() { let _: fn(&TrackingClients, u32) -> Option<TrackingClient> = TrackingClients::of; } }
    { fn f(a0: &TrackingClients) -> impl std::iter::Iterator<Item = (u32, u64)> { TrackingClients::items(a0) } }
    { fn f() { let _: fn(&TrackingClients) -> bool = TrackingClients::tracks_any_reads; } }
    { fn f<'it>(it: &'it TrackingClients) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&mut UsedKeys, u8, &[u8]) = UsedKeys::add; } }
    { fn f() { let _: fn(&UsedKeys) -> usize = UsedKeys::count; } }
    { fn f<'it>(it: &'it UsedKeys) -> &'it (impl ?Sized + Default + Send + Sync + Unpin) { it } }
    { fn f(it: UsersNeeded) { UsersNeeded { node: any::<NodeId>(), incarnation: any::<Incarnation>(), index: any::<paxos::Index>(), own_state: any::<Option<paxos::Index>>() }; } }
    { fn f<'it>(it: &'it UsersNeeded) -> &'it (impl ?Sized + Clone + Copy + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: VersionSettings) { VersionSettings { highest: any::<u16>(), raise_after_us: any::<Option<u64>>() }; } }
    { fn f<'it>(it: &'it VersionSettings) -> &'it (impl ?Sized + Clone + Copy + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&AppliedCounts) -> u64 = AppliedCounts::expired_keys; } }
    { fn f() { let _: fn(&AppliedCounts) -> u64 = AppliedCounts::expired_fields; } }
    { fn f() { let _: fn(&AppliedCounts) -> u64 = AppliedCounts::evicted_keys; } }
    { fn f() { let _: for<'it> fn(&'it AppliedCounts) -> &'it std::sync::Arc<node::Eviction> = AppliedCounts::eviction; } }
    { fn f() { let _: fn(&AppliedCounts) -> u64 = AppliedCounts::changes; } }
    { fn f() { let _: fn(&AppliedCounts) -> bool = AppliedCounts::is_unconfirmed; } }
    { fn f() { let _: fn(&AppliedCounts) -> EventClasses = AppliedCounts::events; } }
    { fn f<'it>(it: &'it AppliedCounts) -> &'it (impl ?Sized + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: *mut ClusterListener) { let _: *mut (std::sync::Arc<dyn Fn(&ClusterRecord) + Send + Sync>) = it; } }
    { fn f(it: BackupReport) { BackupReport { saved_ms: any::<u64>(), is_damaged: any::<bool>() }; } }
    { fn f<'it>(it: &'it BackupReport) -> &'it (impl ?Sized + Clone + Copy + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'it>(it: &'it Confirmations) -> &'it (impl ?Sized + Default + Send + Sync + Unpin) { it } }
    { fn f() { let _: &str = node::backup::NO_SNAPSHOT; } }
    { fn f(it: node::backup::Request) { node::backup::Request::Status; node::backup::Request::Snapshot(any::<paxos::Index>()); node::backup::Request::Read { hash: any::<String>(), index: any::<paxos::Index>(), offset_bytes: any::<u64>() }; node::backup::Request::Log(any::<paxos::Index>()); node::backup::Request::Saved(any::<u64>()); node::backup::Request::Damaged(any::<u64>()); node::backup::Request::Intact(any::<u64>()); node::backup::Request::Following { id: any::<u64>(), patience_ms: any::<u64>(), saved_ms: any::<u64>() }; match it { node::backup::Request::Status { .. } | node::backup::Request::Snapshot { .. } | node::backup::Request::Read { .. } | node::backup::Request::Log { .. } | node::backup::Request::Saved { .. } | node::backup::Request::Damaged { .. } | node::backup::Request::Intact { .. } | node::backup::Request::Following { .. } => {} } } }
    { fn f() { let _: fn(&[bytes::Bytes]) -> Option<node::backup::Request> = node::backup::Request::parse; } }
    { fn f() { let _: fn(&node::backup::Request) -> Vec<String> = node::backup::Request::command; } }
    { fn f<'it>(it: &'it node::backup::Request) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(Handle, transaction_log::Reader, SnapshotDirectory) -> node::backup::Source = node::backup::Source::new; } }
    { fn f() { let _: fn(node::backup::Source, std::sync::Arc<Confirmations>) -> node::backup::Source = node::backup::Source::with_confirmations; } }
    { fn f() { let _: fn(&node::backup::Source) -> BackupReport = node::backup::Source::report; } }
    { fn f() { let _: fn(&node::backup::Source, u8) -> Option<bool> = node::backup::Source::is_stalled; } }
    { fn f() { let _: fn(&node::backup::Source, &node::backup::Request) -> Reply = node::backup::Source::serve; } }
    { fn f() { let _: fn(&node::backup::Source) = node::backup::Source::close_idle_files; } }
    { fn f<'it>(it: &'it node::backup::Source) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f(it: SourceStatus) { SourceStatus { cluster_id: any::<String>(), identity: any::<Option<String>>(), obstacle: any::<Option<String>>(), available: any::<paxos::Index>(), chosen: any::<paxos::Index>(), complete_ms: any::<u64>(), master: any::<Option<String>>(), others: any::<Vec<String>>(), refuted: any::<Vec<(paxos::Index, String)>>() }; } }
    { fn f() { let _: fn(SourceStatus) -> Reply = SourceStatus::encode; } }
    { fn f() { let _: fn(&Reply) -> Option<SourceStatus> = SourceStatus::decode; } }
    { fn f<'it>(it: &'it SourceStatus) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: usize = node::backup::protocol::CHUNK_BYTES; } }
    { fn f() { let _: u64 = node::backup::protocol::CLOCK_TOLERANCE_MS; } }
    { fn f() { let _: &str = node::backup::protocol::DISPUTED; } }
    { fn f(it: node::backup::protocol::Offer) { node::backup::protocol::Offer { index: any::<paxos::Index>(), ballot: any::<String>(), stamp_ms: any::<u64>(), file_bytes: any::<u64>(), hash: any::<String>() }; } }
    { fn f() { let _: fn(node::backup::protocol::Offer, Vec<node::backup::protocol::Offer>) -> Reply = node::backup::protocol::Offer::encode; } }
    { fn f() { let _: fn(&Reply) -> Option<node::backup::protocol::Offer> = node::backup::protocol::Offer::decode; } }
    { fn f() { let _: fn(&Reply) -> Option<node::backup::protocol::Offer> = node::backup::protocol::Offer::decode_oldest; } }
    { fn f<'it>(it: &'it node::backup::protocol::Offer) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(Ballot) -> String = node::backup::protocol::ballot_text; } }
    { fn f() { let _: fn(&Reply) -> Option<(String, Vec<u8>)> = node::backup::protocol::decode_log; } }
    { fn f() { let _: fn(Ballot, Vec<u8>) -> Reply = node::backup::protocol::encode_log; } }
    { fn f() { let _: fn(&[u8; 32]) -> String = node::backup::protocol::hash_text; } }
    { fn f() { let _: fn(u64, i64) -> u64 = node::backup::protocol::real_ms; } }
    { fn f<R>(it: Records<R>) { let _: u64 = it.offset; let _: u32 = it.checksum; } }
    { fn f<R: std::io::Read>(a0: R, a1: u64, a2: paxos::Index) -> Records<R> { Records::<R>::new(a0, a1, a2) } }
    { fn f<R: std::io::Read>(a0: &mut Records<R>) -> std::io::Result<Option<paxos::Entry>> { Records::<R>::next_entry(a0) } }
    { fn f<'it, R>(it: &'it Records<R>) -> &'it (impl ?Sized + Send) where R: Send { it } }
    { fn f<'it, R>(it: &'it Records<R>) -> &'it (impl ?Sized + Sync) where R: Sync { it } }
    { fn f<'it, R>(it: &'it Records<R>) -> &'it (impl ?Sized + Unpin) where R: Unpin { it } }
    { fn f() { let _: fn(&mut Vec<u8>, &paxos::Entry) = node::backup::records::encode; } }
    { fn f() { let _: fn(u64) -> PauseDetector = PauseDetector::new; } }
    { fn f() { let _: fn(&mut PauseDetector, u64, u64) -> bool = PauseDetector::check; } }
    { fn f<'it>(it: &'it PauseDetector) -> &'it (impl ?Sized + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: &str = node::clock::TEST_DRIFT_VARIABLE; } }
    { fn f() { let _: &str = node::clock::VMCLOCK; } }
    { fn f() { let _: fn() -> (u64, u64) = node::clock::boot_and_wall_us; } }
    { fn f() { let _: fn() -> u64 = node::clock::boot_us; } }
    { fn f() { let _: fn() -> Option<i64> = node::clock::test_drift_ppm; } }
    { fn f() { let _: fn() -> u64 = node::clock::uptime_us; } }
    { fn f() { let _: fn() -> u64 = node::clock::wall_ms; } }
    { fn f(it: NewCluster) { NewCluster { identity: any::<keyspace::Identity>(), members: any::<Vec<String>>(), member_id: any::<NodeId>(), incarnation: any::<Incarnation>(), now_ms: any::<u64>(), skips_failed_commands: any::<bool>(), resets_users: any::<bool>(), log: any::<transaction_log::Options>(), cluster_file: any::<Vec<u8>>() }; } }
    { fn f<'it>(it: &'it NewCluster) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'a>(it: OldState<'a>) { let _: OldState<'a> = OldState { kind: any::<OriginKind>(), store: any::<&'a Store>(), applied: any::<Applied>(), reached: any::<Reached>(), incarnation: any::<Incarnation>(), unconfirmed: any::<Option<paxos::Index>>() }; } }
    { fn f<'it, 'a>(it: &'it OldState<'a>) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f(it: node::disaster_recovery::Progress) { node::disaster_recovery::Progress::Replayed(any::<paxos::Index>()); node::disaster_recovery::Progress::Written(any::<u64>()); match it { node::disaster_recovery::Progress::Replayed { .. } | node::disaster_recovery::Progress::Written { .. } => {} } } }
    { fn f<'it>(it: &'it node::disaster_recovery::Progress) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Reached) { Reached { index: any::<paxos::Index>(), round: any::<u64>(), time_ms: any::<u64>() }; } }
    { fn f<'it>(it: &'it Reached) -> &'it (impl ?Sized + Clone + Copy + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: RecoverError) { RecoverError::Files(any::<StartError>()); RecoverError::Apply(any::<ApplyError>()); RecoverError::DiskFull; RecoverError::Skipped; RecoverError::Diverged; RecoverError::Disputed; match it { RecoverError::Files { .. } | RecoverError::Apply { .. } | RecoverError::DiskFull { .. } | RecoverError::Skipped { .. } | RecoverError::Diverged { .. } | RecoverError::Disputed { .. } => {} } } }
    { fn f<'it>(it: &'it RecoverError) -> &'it (impl ?Sized + From<ApplyError> + Send + Sync + Unpin + std::error::Error + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f<'it, E>(it: &'it RecoverError) -> &'it (impl ?Sized + From<E>) where StartError: From<E> { it } }
    { fn f(it: node::disaster_recovery::Recovered) { node::disaster_recovery::Recovered { kept: any::<std::path::PathBuf>(), origin: any::<ClusterOrigin>(), is_importing: any::<bool>() }; } }
    { fn f<'it>(it: &'it node::disaster_recovery::Recovered) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Salvaged) { Salvaged { disk: any::<std::sync::Arc<dyn Disk>>(), ends_at: any::<Option<(std::path::PathBuf, u64)>>(), is_damaged: any::<bool>() }; } }
    { fn f<'it>(it: &'it Salvaged) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f(it: Survivor) { Survivor { rank: any::<Rank>(), chosen: any::<paxos::Index>(), updated_ms: any::<Option<u64>>(), member_count: any::<usize>(), base: any::<paxos::Index>(), is_admitted: any::<bool>() }; } }
    { fn f<'it>(it: &'it Survivor) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&mut Applier, &Store, paxos::Entry, paxos::Index) -> Result<(), RecoverError> = node::disaster_recovery::apply_offline; } }
    { fn f() { let _: fn(&ClusterOrigin) -> bool = node::disaster_recovery::is_ahead_of_clock; } }
    { fn f() { let _: fn(Rank, Rank) -> bool = node::disaster_recovery::outranks; } }
    { fn f() { let _: fn(&std::sync::Arc<dyn Disk>, &std::path::Path, OpenedNode, &NewCluster, &mut dyn FnMut(node::disaster_recovery::Progress)) -> Result<node::disaster_recovery::Recovered, RecoverError> = node::disaster_recovery::recover; } }
    { fn f() { let _: fn(&std::sync::Arc<dyn Disk>, &std::path::Path, &str, &str) -> Result<Salvaged, StartError> = node::disaster_recovery::salvage; } }
    { fn f() { let _: fn(&std::sync::Arc<dyn Disk>, &std::path::Path, &OldState<'_>, String, &NewCluster, &mut dyn FnMut(node::disaster_recovery::Progress)) -> Result<ClusterOrigin, RecoverError> = node::disaster_recovery::stage; } }
    { fn f() { let _: fn(&std::sync::Arc<dyn Disk>, &std::path::Path, &str, &str) -> Result<Option<Survivor>, StartError> = node::disaster_recovery::survey; } }
    { fn f(it: Applied) { Applied { index: any::<paxos::Index>(), stamp_ms: any::<u64>(), earliest_deadline_ms: any::<Option<u64>>(), jobs: any::<JobStatus>(), expired_keys: any::<u64>(), expired_fields: any::<u64>(), expiry_us: any::<u64>(), changes: any::<u64>(), ahead_ms: any::<i64>(), cluster: any::<Option<(keyspace::Identity, u16)>>(), skipped: any::<Option<Skipped>>(), has_users: any::<bool>(), seeded: any::<Seeded>() }; } }
    { fn f() { let _: fn(&dyn Rows, paxos::Index, &UserTable) -> Result<Applied, StoreError> = Applied::read; } }
    { fn f<'it>(it: &'it Applied) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: ApplyJob) { ApplyJob { entries: any::<Vec<(paxos::Entry, Vec<_>)>>() }; } }
    { fn f<'it>(it: &'it ApplyJob) -> &'it (impl ?Sized + Send + Unpin) { it } }
    { fn f(it: ReadPurpose) { ReadPurpose::Replica(any::<ReadRequest>()); ReadPurpose::Apply { from: any::<paxos::Index>(), to: any::<paxos::Index>() }; match it { ReadPurpose::Replica { .. } | ReadPurpose::Apply { .. } => {} } } }
    { fn f() { let _: fn(ReadPurpose) -> (paxos::Index, paxos::Index) = ReadPurpose::range; } }
    { fn f<'it>(it: &'it ReadPurpose) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: SnapshotJob) { SnapshotJob::Serve { to: any::<NodeId>(), partial: any::<Option<SnapshotId>>(), offset_bytes: any::<u64>() }; SnapshotJob::Release(any::<NodeId>()); SnapshotJob::Write(any::<paxos::Position>()); SnapshotJob::Keep(any::<SnapshotChunk>()); SnapshotJob::Install(any::<SnapshotId>()); SnapshotJob::Reload(any::<SnapshotId>()); SnapshotJob::KeepNewest; SnapshotJob::MarkPeak(any::<u64>()); SnapshotJob::MarkDiverged { name: any::<SnapshotId>(), report: any::<String>() }; SnapshotJob::ConfirmCopy; SnapshotJob::MarkDisputed(any::<Option<NodeId>>()); match it { SnapshotJob::Serve { .. } | SnapshotJob::Release { .. } | SnapshotJob::Write { .. } | SnapshotJob::Keep { .. } | SnapshotJob::Install { .. } | SnapshotJob::Reload { .. } | SnapshotJob::KeepNewest { .. } | SnapshotJob::MarkPeak { .. } | SnapshotJob::MarkDiverged { .. } | SnapshotJob::ConfirmCopy { .. } | SnapshotJob::MarkDisputed { .. } => {} } } }
    { fn f<'it>(it: &'it SnapshotJob) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(a0: &mut dyn RowsMut, a1: impl FnOnce(&mut Vec<u64>)) -> Result<(), StoreError> { node::members_row::change_members(a0, a1) } }
    { fn f() { let _: fn(&mut dyn RowsMut) = node::members_row::forget_members; } }
    { fn f() { let _: fn(&dyn Rows) -> Result<Option<MemberList>, StoreError> = node::members_row::member_list; } }
    { fn f() { let _: fn(&dyn Rows) -> Result<Vec<u64>, StoreError> = node::members_row::members; } }
    { fn f() { let _: fn(&mut dyn RowsMut, &MemberList) -> Result<(), StoreError> = node::members_row::set_member_list; } }
    { fn f<T>(a0: impl FnOnce() -> T) -> std::thread::Result<T> { node::panics::contain::<T>(a0) } }
    { fn f() { let _: fn() -> bool = node::panics::panic_is_contained; } }
    { fn f(it: *mut Fatal) { let _: *mut (std::sync::Arc<dyn Fn(&str) + Send + Sync>) = it; } }
    { fn f(it: *mut MembersListener) { let _: *mut (std::sync::Arc<dyn Fn(&std::sync::Arc<Membership>) + Send + Sync>) = it; } }
    { fn f(it: *mut SyncListener) { let _: *mut (std::sync::Arc<dyn Fn(std::time::Duration) + Send + Sync>) = it; } }
    { fn f(it: DamagedSnapshot) { DamagedSnapshot(any::<SnapshotId>()); } }
    { fn f<'it>(it: &'it DamagedSnapshot) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: FileSource) { FileSource(any::<std::sync::Arc<dyn DiskFile>>()); } }
    { fn f<'it>(it: &'it FileSource) -> &'it (impl ?Sized + ReadAt + Send + Sync + Unpin) { it } }
    { fn f() { let _: fn(std::sync::Arc<dyn Disk>, &std::path::Path, &str) -> Result<SnapshotDirectory, SnapshotFileError> = SnapshotDirectory::open; } }
    { fn f() { let _: fn(&SnapshotDirectory) -> Vec<SnapshotInfo> = SnapshotDirectory::list; } }
    { fn f() { let _: fn(SnapshotDirectory, u16) -> SnapshotDirectory = SnapshotDirectory::supporting; } }
    { fn f() { let _: fn(&SnapshotDirectory) -> Option<SnapshotInfo> = SnapshotDirectory::newest; } }
    { fn f() { let _: fn(&SnapshotDirectory) -> bool = SnapshotDirectory::is_writing; } }
    { fn f() { let _: fn(&SnapshotDirectory) -> bool = SnapshotDirectory::last_failed; } }
    { fn f() { let _: fn(&SnapshotDirectory) -> Option<String> = SnapshotDirectory::last_failure; } }
    { fn f() { let _: fn(&SnapshotDirectory) -> u64 = SnapshotDirectory::failures; } }
    { fn f() { let _: fn(&SnapshotDirectory) -> u64 = SnapshotDirectory::successes; } }
    { fn f() { let _: fn(&SnapshotDirectory) -> u64 = SnapshotDirectory::saved_changes; } }
    { fn f() { let _: fn(&SnapshotDirectory) -> u64 = SnapshotDirectory::bytes_on_disk; } }
    { fn f() { let _: fn(&SnapshotDirectory) -> u64 = SnapshotDirectory::bytes_for_second; } }
    { fn f() { let _: fn(&SnapshotDirectory, SnapshotId) -> Result<(), SnapshotFileError> = SnapshotDirectory::keep_only; } }
    { fn f() { let _: fn(&SnapshotDirectory) -> Result<bool, SnapshotFileError> = SnapshotDirectory::keep_newest; } }
    { fn f(a0: &SnapshotDirectory, a1: &FrozenState, a2: impl FnMut(u64) -> Result<(), SnapshotFileError>) -> Result<SnapshotInfo, SnapshotFileError> { SnapshotDirectory::write(a0, a1, a2) } }
    { fn f() { let _: fn(&SnapshotDirectory, &SnapshotChunk) -> Result<u64, SnapshotFileError> = SnapshotDirectory::keep; } }
    { fn f() { let _: fn(&SnapshotDirectory, SnapshotId) -> Result<Option<SnapshotInfo>, SnapshotFileError> = SnapshotDirectory::adopt; } }
    { fn f() { let _: fn(&SnapshotDirectory, SnapshotId) -> Result<(), SnapshotFileError> = SnapshotDirectory::discard; } }
    { fn f() { let _: fn(&SnapshotDirectory, SnapshotId) -> Result<(), SnapshotFileError> = SnapshotDirectory::verify; } }
    { fn f() { let _: fn(&SnapshotDirectory, SnapshotId, &Store) -> Result<(), SnapshotFileError> = SnapshotDirectory::load; } }
    { fn f() { let _: fn(&SnapshotDirectory, SnapshotId, &Store, &dyn Fn() -> bool) -> Result<(), SnapshotFileError> = SnapshotDirectory::load_unless_stopped; } }
    { fn f() { let _: fn(&SnapshotDirectory) -> Result<Option<NodeId>, SnapshotFileError> = SnapshotDirectory::disputant; } }
    { fn f() { let _: fn(&SnapshotDirectory, Option<NodeId>) -> Result<(), SnapshotFileError> = SnapshotDirectory::mark_disputed; } }
    { fn f() { let _: fn(&SnapshotDirectory) -> Result<bool, SnapshotFileError> = SnapshotDirectory::is_unconfirmed_copy; } }
    { fn f() { let _: fn(&SnapshotDirectory) -> Result<(), SnapshotFileError> = SnapshotDirectory::confirm_copy; } }
    { fn f() { let _: fn(&SnapshotDirectory) -> Result<bool, SnapshotFileError> = SnapshotDirectory::has_diverged; } }
    { fn f() { let _: fn(&SnapshotDirectory, SnapshotId, &str) -> Result<(), SnapshotFileError> = SnapshotDirectory::mark_diverged; } }
    { fn f() { let _: fn(&SnapshotDirectory, u64) = SnapshotDirectory::mark_peak; } }
    { fn f() { let _: fn(&SnapshotDirectory, NodeId, Option<SnapshotId>, u64) -> Result<Option<SnapshotChunk>, DamagedSnapshot> = SnapshotDirectory::serve; } }
    { fn f() { let _: fn(&SnapshotDirectory, NodeId, Option<SnapshotId>, u64, usize) -> Result<Option<SnapshotChunk>, DamagedSnapshot> = SnapshotDirectory::serve_at_most; } }
    { fn f() { let _: fn(&SnapshotDirectory, NodeId) = SnapshotDirectory::release; } }
    { fn f() { let _: fn(&SnapshotDirectory, u64) -> Result<Option<SnapshotState>, SnapshotFileError> = SnapshotDirectory::open_state; } }
    { fn f<'it>(it: &'it SnapshotDirectory) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin) { it } }
    { fn f(it: SnapshotFileError) { SnapshotFileError::Snapshot { path: any::<std::path::PathBuf>(), error: any::<SnapshotError>() }; SnapshotFileError::Io { path: any::<std::path::PathBuf>(), error: any::<std::io::Error>() }; SnapshotFileError::Store(any::<StoreError>()); SnapshotFileError::Newer { path: any::<std::path::PathBuf>(), error: any::<NewerVersion>() }; SnapshotFileError::Stopped; SnapshotFileError::DiskFull; SnapshotFileError::Foreign { path: any::<std::path::PathBuf>(), cluster_id: any::<String>() }; match it { SnapshotFileError::Snapshot { .. } | SnapshotFileError::Io { .. } | SnapshotFileError::Store { .. } | SnapshotFileError::Newer { .. } | SnapshotFileError::Stopped { .. } | SnapshotFileError::DiskFull { .. } | SnapshotFileError::Foreign { .. } => {} } } }
    { fn f() { let _: fn(&SnapshotFileError) -> bool = SnapshotFileError::is_full_disk; } }
    { fn f<'it>(it: &'it SnapshotFileError) -> &'it (impl ?Sized + From<StoreError> + Send + Sync + Unpin + std::error::Error + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f<'it>(it: &'it StartError) -> &'it (impl ?Sized + From<SnapshotFileError>) { it } }
    { fn f(it: SnapshotInfo) { SnapshotInfo { name: any::<SnapshotId>(), position: any::<paxos::Position>(), members: any::<Vec<Incarnation>>(), member_list: any::<Option<MemberList>>(), stamp_ms: any::<u64>(), size: any::<SnapshotSize>() }; } }
    { fn f<'it>(it: &'it SnapshotInfo) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&SnapshotState) -> std::collections::BTreeMap<u32, u64> = SnapshotState::bytes_by_space; } }
    { fn f<'it>(it: &'it SnapshotState) -> &'it (impl ?Sized + Rows + Send + Unpin) { it } }
    { fn f() { let _: fn(&SnapshotMeta) -> paxos::Position = node::snapshot::position_of; } }
    { fn f() { let _: &str = node::startup::CLUSTER_FILE; } }
    { fn f() { let _: &str = node::startup::KEPT; } }
    { fn f(it: node::startup::NodeSettings) { node::startup::NodeSettings { membership: any::<std::sync::Arc<Membership>>(), paxos: any::<Settings>(), serving: any::<ServingSettings>(), store: any::<StoreOptions>(), log: any::<transaction_log::Options>(), snapshot_every_bytes: any::<u64>(), versions: any::<VersionSettings>(), early_stop: any::<EarlyStop>() }; } }
    { fn f<'it>(it: &'it node::startup::NodeSettings) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: OpenedNode) { OpenedNode { log: any::<TransactionLog>(), snapshots: any::<SnapshotDirectory>(), store: any::<Store>(), applier: any::<Applier>(), cluster: any::<Option<ClusterRecord>>(), start: any::<DriverSetup>() }; } }
    { fn f() { let _: fn(&OpenedNode, paxos::Index) -> UsersNeeded = OpenedNode::users_needed; } }
    { fn f<'it>(it: &'it OpenedNode) -> &'it (impl ?Sized + Send + Unpin) { it } }
    { fn f() { let _: &str = node::startup::RESTORE_MARKER; } }
    { fn f() { let _: &str = node::startup::STAGING; } }
    { fn f(it: StartError) { StartError::Log(any::<LogError>()); StartError::Store(any::<StoreError>()); StartError::Snapshot(any::<SnapshotFileError>()); StartError::UnfinishedRestore(any::<std::path::PathBuf>()); StartError::WitnessWithData(any::<std::path::PathBuf>()); StartError::Io { path: any::<std::path::PathBuf>(), error: any::<std::io::Error>() }; StartError::OtherMembers { directory: any::<std::path::PathBuf>(), known: any::<usize>(), listed: any::<usize>() }; StartError::Newer { directory: any::<std::path::PathBuf>(), error: any::<NewerVersion>() }; StartError::Stopped; StartError::NoSnapshot { directory: any::<std::path::PathBuf>(), base: any::<paxos::Index>() }; StartError::NoSnapshotForEngine { directory: any::<std::path::PathBuf>(), before: any::<String>() }; match it { StartError::Log { .. } | StartError::Store { .. } | StartError::Snapshot { .. } | StartError::UnfinishedRestore { .. } | StartError::WitnessWithData { .. } | StartError::Io { .. } | StartError::OtherMembers { .. } | StartError::Newer { .. } | StartError::Stopped { .. } | StartError::NoSnapshot { .. } | StartError::NoSnapshotForEngine { .. } => {} } } }
    { fn f<'it>(it: &'it StartError) -> &'it (impl ?Sized + From<LogError> + From<StoreError> + Send + Sync + Unpin + std::error::Error + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f() { let _: fn(&dyn Disk, &std::path::Path) -> Result<(), StartError> = node::startup::finish_switch; } }
    { fn f() { let _: fn(&std::sync::Arc<dyn Disk>, &std::path::Path, StoreLocation, node::startup::NodeSettings, Incarnation, Incarnation, u64, u64) -> Result<OpenedNode, StartError> = node::startup::open; } }
    { fn f() { let _: [&str; 2] = node::startup::switch::PARTS; } }
    { fn f() { let _: fn(&dyn Disk, &std::path::Path) -> Result<std::path::PathBuf, StartError> = node::startup::switch::begin; } }
    { fn f() { let _: fn(&dyn Disk, &std::path::Path, &[u8]) -> Result<std::path::PathBuf, StartError> = node::startup::switch::commit; } }
    { fn f(it: PeerTimings) { PeerTimings { entry: any::<Timing>(), heartbeat: any::<Timing>() }; } }
    { fn f<'it>(it: &'it PeerTimings) -> &'it (impl ?Sized + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Recent) { Recent { count: any::<u64>(), mean_us: any::<u64>(), median_us: any::<u64>(), low_us: any::<u64>(), high_us: any::<u64>() }; } }
    { fn f<'it>(it: &'it Recent) -> &'it (impl ?Sized + Clone + Copy + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: for<'it> fn(&'it Timing) -> (&'it Histogram, u64) = Timing::total; } }
    { fn f() { let _: fn(&Timing) -> Recent = Timing::recent; } }
    { fn f<'it>(it: &'it Timing) -> &'it (impl ?Sized + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Timings) { let _: Timing = it.sync; } }
    { fn f() { let _: for<'it> fn(&'it Timings) -> [(&'static str, &'it Timing); 4] = Timings::stages; } }
    { fn f() { let _: fn(&Timings, NodeId) -> Option<std::sync::Arc<PeerTimings>> = Timings::peer; } }
    { fn f() { let _: fn(&Timings) = Timings::tick; } }
    { fn f() { let _: fn(&Timings, NodeId, &NodeMessage) = Timings::note_message; } }
    { fn f<'it>(it: &'it Timings) -> &'it (impl ?Sized + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: usize = node::timings::histogram::COARSE_BUCKETS; } }
    { fn f() { let _: fn(&Histogram, u64, u64) = Histogram::add; } }
    { fn f() { let _: fn(&Histogram) -> u64 = Histogram::count; } }
    { fn f() { let _: fn(&Histogram, f64) -> u64 = Histogram::percentile; } }
    { fn f() { let _: fn(&Histogram) -> Vec<(u64, u64)> = Histogram::powers; } }
    { fn f() { let _: fn(&Histogram) -> [u64; 21] = Histogram::coarse; } }
    { fn f() { let _: fn(&Histogram) = Histogram::reset; } }
    { fn f<'it>(it: &'it Histogram) -> &'it (impl ?Sized + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(usize) -> Option<u64> = node::timings::histogram::coarse_bound_us; } }
    { fn f() { let _: fn(u64) -> u64 = node::write_timeout_us; } }
    { fn f() { let _: usize = paxos::ADDRESS_BYTES_MAX; } }
    { fn f(it: Ability) { Ability::AfterSuspension; Ability::AtOnce; match it { Ability::AfterSuspension { .. } | Ability::AtOnce { .. } => {} } } }
    { fn f<'it>(it: &'it Ability) -> &'it (impl ?Sized + Clone + Copy + Eq + Ord + PartialEq + PartialOrd + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it Ability) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f(it: Ballot) { Ballot { round: any::<u64>(), node: any::<NodeId>(), incarnation: any::<Incarnation>() }; } }
    { fn f(it: Ballot) { let _: Ballot = Ballot::ZERO; } }
    { fn f<'it>(it: &'it Ballot) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + Ord + PartialEq + PartialOrd + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug + std::fmt::Display + std::hash::Hash) { it } }
    { fn f<'it, 'de>(it: &'it Ballot) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f() { let _: u64 = paxos::CLOCK_RATE_BOUND_PPM; } }
    { fn f(it: ChangeRefused) { ChangeRefused::NotLeader; ChangeRefused::Busy; ChangeRefused::NoQuorum(any::<Vec<NodeId>>()); match it { ChangeRefused::NotLeader { .. } | ChangeRefused::Busy { .. } | ChangeRefused::NoQuorum { .. } => {} } } }
    { fn f<'it>(it: &'it ChangeRefused) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: DurableState) { DurableState { promised: any::<Ballot>(), accepted: any::<Ballot>(), lease_bound_us: any::<u64>(), members: any::<Vec<Incarnation>>(), voting: any::<bool>(), member_list: any::<Option<MemberList>>() }; } }
    { fn f<'it>(it: &'it DurableState) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it DurableState) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f(it: paxos::Entry) { paxos::Entry { index: any::<paxos::Index>(), ballot: any::<Ballot>(), value: any::<paxos::Value>() }; } }
    { fn f() { let _: fn(&paxos::Entry) -> paxos::Position = paxos::Entry::position; } }
    { fn f<'it>(it: &'it paxos::Entry) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it paxos::Entry) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f(it: paxos::Event) { paxos::Event::Elected { ballot: any::<Ballot>(), establish: any::<paxos::Index>(), time_ms: any::<u64>() }; paxos::Event::Deposed { ballot: any::<Ballot>(), reason: any::<&'static str>() }; paxos::Event::SnapshotNeeded { from: any::<NodeId>() }; paxos::Event::Superseded { above: any::<Incarnation>() }; paxos::Event::Joined { voting: any::<bool>() }; paxos::Event::Admitted; match it { paxos::Event::Elected { .. } | paxos::Event::Deposed { .. } | paxos::Event::SnapshotNeeded { .. } | paxos::Event::Superseded { .. } | paxos::Event::Joined { .. } | paxos::Event::Admitted { .. } => {} } } }
    { fn f<'it>(it: &'it paxos::Event) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: FollowerStatus) { FollowerStatus { node: any::<NodeId>(), matched: any::<paxos::Index>(), is_admitted: any::<bool>(), votes: any::<bool>(), may_lead: any::<bool>(), silent_us: any::<u64>(), is_stalled: any::<bool>(), behind: any::<bool>(), in_flight_bytes: any::<usize>() }; } }
    { fn f<'it>(it: &'it FollowerStatus) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: usize = paxos::IDS_MAX; } }
    { fn f(it: Incarnation) { Incarnation(any::<u64>()); } }
    { fn f<'it>(it: &'it Incarnation) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + Ord + PartialEq + PartialOrd + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug + std::fmt::Display + std::hash::Hash) { it } }
    { fn f<'it, 'de>(it: &'it Incarnation) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f(it: paxos::Index) { paxos::Index(any::<u64>()); } }
    { fn f() { let _: fn(paxos::Index) -> paxos::Index = paxos::Index::next; } }
    { fn f() { let _: fn(paxos::Index) -> paxos::Index = paxos::Index::previous; } }
    { fn f<'it>(it: &'it paxos::Index) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + Ord + PartialEq + PartialOrd + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug + std::fmt::Display + std::hash::Hash) { it } }
    { fn f<'it, 'de>(it: &'it paxos::Index) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f() { let _: u64 = paxos::LEASE_US_MAX; } }
    { fn f() { let _: usize = paxos::MEMBERS_MAX; } }
    { fn f(it: paxos::Member) { paxos::Member { name: any::<String>(), zone: any::<Option<String>>(), client_address: any::<String>(), peer_address: any::<String>(), role: any::<MemberRole>(), state: any::<MemberState>(), has_fixed_addresses: any::<bool>() }; } }
    { fn f() { let _: fn(&paxos::Member) -> bool = paxos::Member::votes; } }
    { fn f() { let _: fn(&paxos::Member) -> bool = paxos::Member::is_data_voter; } }
    { fn f() { let _: fn(&paxos::Member) -> bool = paxos::Member::is_witness; } }
    { fn f() { let _: fn(&paxos::Member) -> bool = paxos::Member::is_joining; } }
    { fn f() { let _: fn(&paxos::Member) -> bool = paxos::Member::is_removed; } }
    { fn f<'it>(it: &'it paxos::Member) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it paxos::Member) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f(it: MemberChange) { MemberChange::Record; MemberChange::Add(any::<paxos::Member>()); MemberChange::Replace { old: any::<String>(), new: any::<paxos::Member>() }; MemberChange::Remove(any::<String>()); MemberChange::Promote(any::<String>()); MemberChange::Update { name: any::<String>(), client_address: any::<Option<String>>(), peer_address: any::<Option<String>>(), zone: any::<Option<String>>() }; match it { MemberChange::Record { .. } | MemberChange::Add { .. } | MemberChange::Replace { .. } | MemberChange::Remove { .. } | MemberChange::Promote { .. } | MemberChange::Update { .. } => {} } } }
    { fn f<'it>(it: &'it MemberChange) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: MemberList) { MemberList { identity: any::<u128>(), epoch: any::<u64>(), members: any::<Vec<paxos::Member>>(), suspended_zones: any::<Vec<String>>() }; } }
    { fn f() { let _: fn(&MemberList, &MemberChange, NodeId) -> Result<MemberList, String> = MemberList::changed; } }
    { fn f() { let _: for<'it> fn(&'it MemberList, NodeId) -> Option<&'it paxos::Member> = MemberList::get; } }
    { fn f<'it>(a0: &'it MemberList) -> impl std::iter::Iterator<Item = (NodeId, &'it paxos::Member)> { MemberList::iter(a0) } }
    { fn f() { let _: fn(&MemberList, &str) -> Option<NodeId> = MemberList::find; } }
    { fn f(a0: &MemberList, a1: impl Fn(&paxos::Member) -> bool) -> NodeSet { MemberList::select(a0, a1) } }
    { fn f() { let _: fn(&MemberList) -> NodeSet = MemberList::voters; } }
    { fn f() { let _: for<'it> fn(&'it MemberList) -> Vec<&'it str> = MemberList::data_zones; } }
    { fn f() { let _: fn(&MemberList, &str) -> bool = MemberList::is_suspended; } }
    { fn f() { let _: fn(&MemberList, &str) -> NodeSet = MemberList::holders_in; } }
    { fn f() { let _: fn(&MemberList) -> bool = MemberList::is_valid; } }
    { fn f() { let _: fn(&MemberList) -> Vec<u8> = MemberList::encode; } }
    { fn f() { let _: fn(&[u8]) -> Option<MemberList> = MemberList::decode; } }
    { fn f<'it>(it: &'it MemberList) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it MemberList) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f(it: MemberRole) { MemberRole::Voter; MemberRole::Witness; MemberRole::Learner; match it { MemberRole::Voter { .. } | MemberRole::Witness { .. } | MemberRole::Learner { .. } => {} } } }
    { fn f(it: MemberRole) { let _: [MemberRole; 3] = MemberRole::ALL; } }
    { fn f() { let _: fn(MemberRole) -> &'static str = MemberRole::name; } }
    { fn f() { let _: fn(&str) -> Option<MemberRole> = MemberRole::parse; } }
    { fn f<'it>(it: &'it MemberRole) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it MemberRole) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f(it: MemberState) { MemberState::Active; MemberState::Joining { replaces: any::<Option<NodeId>>() }; MemberState::Leaving; MemberState::Removed; match it { MemberState::Active { .. } | MemberState::Joining { .. } | MemberState::Leaving { .. } | MemberState::Removed { .. } => {} } } }
    { fn f() { let _: fn(MemberState) -> &'static str = MemberState::name; } }
    { fn f<'it>(it: &'it MemberState) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it MemberState) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f() { let _: fn(String, Vec<paxos::Member>, NodeId) -> Membership = Membership::new; } }
    { fn f() { let _: fn(&Membership, &MemberList, NodeId) -> Option<Membership> = Membership::with_list; } }
    { fn f() { let _: fn(Membership, &MemberList) -> Membership = Membership::with_voters_of; } }
    { fn f() { let _: fn(&Membership, &MemberList, bool) -> Option<NodeId> = Membership::own_id_in; } }
    { fn f() { let _: for<'it> fn(&'it Membership) -> Option<&'it MemberList> = Membership::list; } }
    { fn f() { let _: fn(&Membership, u128) -> MemberList = Membership::first_list; } }
    { fn f() { let _: for<'it> fn(&'it Membership, &str) -> Option<&'it paxos::Member> = Membership::configured; } }
    { fn f() { let _: fn(&Membership) -> bool = Membership::differs_from_config; } }
    { fn f() { let _: fn(&Membership, &[String]) -> Option<Membership> = Membership::reordered; } }
    { fn f() { let _: for<'it> fn(&'it Membership) -> &'it str = Membership::cluster_name; } }
    { fn f() { let _: fn(&Membership) -> NodeId = Membership::own_id; } }
    { fn f() { let _: for<'it> fn(&'it Membership) -> &'it paxos::Member = Membership::own; } }
    { fn f() { let _: fn(&Membership) -> usize = Membership::count; } }
    { fn f() { let _: for<'it> fn(&'it Membership, NodeId) -> Option<&'it paxos::Member> = Membership::get; } }
    { fn f() { let _: for<'it> fn(&'it Membership) -> &'it [paxos::Member] = Membership::all; } }
    { fn f() { let _: for<'it> fn(&'it Membership, NodeId) -> &'it str = Membership::name; } }
    { fn f() { let _: fn(&Membership) -> Vec<String> = Membership::names; } }
    { fn f<'it>(a0: &'it Membership) -> impl std::iter::Iterator<Item = (NodeId, &'it paxos::Member)> { Membership::iter(a0) } }
    { fn f(a0: &Membership) -> impl std::iter::Iterator<Item = NodeId> + use<> { Membership::ids(a0) } }
    { fn f(a0: &Membership) -> impl std::iter::Iterator<Item = NodeId> + use<> { Membership::other_ids(a0) } }
    { fn f() { let _: fn(&Membership) -> u64 = Membership::fingerprint; } }
    { fn f<'it>(it: &'it Membership) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: paxos::Message) { paxos::Message::Discover; paxos::Message::DiscoverReply { to: any::<Incarnation>(), members: any::<Vec<Incarnation>>(), newest: any::<Incarnation>(), base: any::<Option<paxos::Position>>() }; paxos::Message::Bootstrap { members: any::<Vec<Incarnation>>() }; paxos::Message::PreVote { attempt: any::<u64>() }; paxos::Message::PreVoteReply { attempt: any::<u64>(), willing: any::<bool>(), round: any::<u64>() }; paxos::Message::Prepare { ballot: any::<Ballot>() }; paxos::Message::Promise { ballot: any::<Ballot>(), accepted: any::<Ballot>(), last: any::<paxos::Position>(), base: any::<paxos::Index>(), chosen: any::<paxos::Index>(), time_ms: any::<u64>(), chosen_ballot: any::<Option<Ballot>>(), base_ballot: any::<Option<Ballot>>() }; paxos::Message::Reject { ballot: any::<Ballot>(), promised: any::<Ballot>() }; paxos::Message::Fetch { ballot: any::<Ballot>(), from: any::<paxos::Index>() }; paxos::Message::Suffix { ballot: any::<Ballot>(), previous: any::<paxos::Position>(), entries: any::<Vec<paxos::Entry>>() }; paxos::Message::Accept { ballot: any::<Ballot>(), previous: any::<paxos::Position>(), entries: any::<Vec<paxos::Entry>>(), chosen: any::<paxos::Index>(), adopted: any::<paxos::Index>() }; paxos::Message::Accepted { ballot: any::<Ballot>(), index: any::<paxos::Index>(), vote: any::<bool>() }; paxos::Message::Gap { ballot: any::<Ballot>(), chosen: any::<paxos::Index>() }; paxos::Message::Heartbeat { ballot: any::<Ballot>(), sent_at_us: any::<u64>(), lease_us: any::<u64>(), last: any::<paxos::Index>(), chosen: any::<paxos::Index>(), witness_needs_after: any::<Option<paxos::Index>>(), read_lease_us: any::<Option<u64>>() }; paxos::Message::HeartbeatReply { ballot: any::<Ballot>(), sent_at_us: any::<u64>(), granted: any::<bool>(), index: any::<paxos::Index>(), vote: any::<bool>(), disk_is_healthy: any::<Option<bool>>(), is_catching_up: any::<Option<bool>>(), store_has_stalled: any::<Option<bool>>(), read_lease_us: any::<Option<u64>>() }; paxos::Message::Behind { ballot: any::<Ballot>(), adopted: any::<paxos::Index>() }; paxos::Message::Release { ballot: any::<Ballot>() }; paxos::Message::Nominate { ballot: any::<Ballot>() }; paxos::Message::Skip { ballot: any::<Ballot>(), adopted: any::<paxos::Index>(), position: any::<paxos::Position>(), members: any::<Vec<Incarnation>>(), list: any::<Option<Box<MemberList>>>() }; paxos::Message::MembersHint { accepted: any::<Ballot>(), last: any::<paxos::Position>(), list: any::<Box<MemberList>>() }; paxos::Message::Survey { ballot: any::<Ballot>(), round_us: any::<u64>() }; paxos::Message::Probe { ballot: any::<Ballot>(), round_us: any::<u64>(), padding: any::<bytes::Bytes>() }; paxos::Message::ProbeReply { ballot: any::<Ballot>(), round_us: any::<u64>(), votes: any::<bool>() }; paxos::Message::CanCommit { ballot: any::<Ballot>(), round_us: any::<u64>(), node: any::<NodeId>(), ability: any::<Ability>() }; match it { paxos::Message::Discover { .. } | paxos::Message::DiscoverReply { .. } | paxos::Message::Bootstrap { .. } | paxos::Message::PreVote { .. } | paxos::Message::PreVoteReply { .. } | paxos::Message::Prepare { .. } | paxos::Message::Promise { .. } | paxos::Message::Reject { .. } | paxos::Message::Fetch { .. } | paxos::Message::Suffix { .. } | paxos::Message::Accept { .. } | paxos::Message::Accepted { .. } | paxos::Message::Gap { .. } | paxos::Message::Heartbeat { .. } | paxos::Message::HeartbeatReply { .. } | paxos::Message::Behind { .. } | paxos::Message::Release { .. } | paxos::Message::Nominate { .. } | paxos::Message::Skip { .. } | paxos::Message::MembersHint { .. } | paxos::Message::Survey { .. } | paxos::Message::Probe { .. } | paxos::Message::ProbeReply { .. } | paxos::Message::CanCommit { .. } => {} } } }
    { fn f() { let _: fn(&paxos::Message) -> bool = paxos::Message::is_urgent; } }
    { fn f() { let _: fn(&paxos::Message) -> &'static str = paxos::Message::name; } }
    { fn f<'it>(it: &'it paxos::Message) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it paxos::Message) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f() { let _: usize = paxos::NAME_BYTES_MAX; } }
    { fn f(it: NodeId) { NodeId(any::<u8>()); } }
    { fn f<'it>(it: &'it NodeId) -> &'it (impl ?Sized + Clone + Copy + Eq + Ord + PartialEq + PartialOrd + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug + std::fmt::Display + std::hash::Hash) { it } }
    { fn f<'it>(it: &'it NodeSet) -> &'it (impl ?Sized + std::iter::FromIterator<NodeId>) { it } }
    { fn f<'it, 'de>(it: &'it NodeId) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f(it: NodeSet) { let _: NodeSet = NodeSet::EMPTY; } }
    { fn f() { let _: fn(&mut NodeSet, NodeId) = NodeSet::insert; } }
    { fn f() { let _: fn(NodeSet, NodeId) -> bool = NodeSet::contains; } }
    { fn f() { let _: fn(NodeSet) -> usize = NodeSet::len; } }
    { fn f() { let _: fn(NodeSet) -> bool = NodeSet::is_empty; } }
    { fn f(a0: NodeSet) -> impl std::iter::Iterator<Item = NodeId> + use<> { NodeSet::iter(a0) } }
    { fn f() { let _: fn(NodeSet, NodeSet) -> NodeSet = NodeSet::without; } }
    { fn f() { let _: fn(NodeSet, NodeSet) -> bool = NodeSet::intersects; } }
    { fn f<'it>(it: &'it NodeSet) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: NotLeader) { NotLeader; } }
    { fn f<'it>(it: &'it NotLeader) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::error::Error + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f(it: paxos::Position) { paxos::Position { index: any::<paxos::Index>(), ballot: any::<Ballot>() }; } }
    { fn f<'it>(it: &'it paxos::Position) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it paxos::Position) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f() { let _: fn(&MemberList) -> Quorums = Quorums::new; } }
    { fn f() { let _: fn(&Quorums, NodeSet) -> bool = Quorums::prepare; } }
    { fn f() { let _: fn(&Quorums, NodeSet, NodeSet) -> bool = Quorums::accept; } }
    { fn f() { let _: fn(&Quorums, NodeSet) -> bool = Quorums::lease; } }
    { fn f<'it>(it: &'it Quorums) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Rank) { Rank { ballot: any::<Ballot>(), index: any::<paxos::Index>() }; } }
    { fn f() { let _: fn(Ballot, paxos::Position) -> Rank = Rank::new; } }
    { fn f() { let _: fn(&str) -> Option<Rank> = Rank::decode; } }
    { fn f() { let _: fn(&Rank) -> String = Rank::encode; } }
    { fn f<'it>(it: &'it Rank) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + Ord + PartialEq + PartialOrd + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: ReadRequest) { ReadRequest { reader: any::<paxos::Reader>(), from: any::<paxos::Index>(), to: any::<paxos::Index>() }; } }
    { fn f<'it>(it: &'it ReadRequest) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: paxos::Reader) { paxos::Reader::Follower(any::<NodeId>()); paxos::Reader::Candidate(any::<NodeId>(), any::<Ballot>()); match it { paxos::Reader::Follower { .. } | paxos::Reader::Candidate { .. } => {} } } }
    { fn f<'it>(it: &'it paxos::Reader) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: paxos::Reading) { paxos::Reading { raw_us: any::<i64>(), monotonic_us: any::<i64>(), boot_us: any::<i64>() }; } }
    { fn f() { let _: fn(paxos::Reading) -> u64 = paxos::Reading::elapsed_us; } }
    { fn f<'it>(it: &'it paxos::Reading) -> &'it (impl ?Sized + Clone + Copy + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Ready) { Ready { saves: any::<Vec<Save>>(), messages: any::<Vec<(NodeId, paxos::Message)>>(), reads: any::<Vec<ReadRequest>>(), events: any::<Vec<paxos::Event>>() }; } }
    { fn f<'it>(it: &'it Ready) -> &'it (impl ?Sized + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: paxos::Recovered) { paxos::Recovered { state: any::<DurableState>(), base: any::<paxos::Position>(), last: any::<paxos::Index>(), chosen: any::<paxos::Index>(), runs: any::<Vec<(paxos::Index, Ballot)>>(), admissions: any::<Vec<(paxos::Index, NodeId, Incarnation)>>(), member_lists: any::<Vec<(paxos::Index, MemberList)>>() }; } }
    { fn f() { let _: fn(&mut paxos::Recovered, &paxos::Entry) = paxos::Recovered::note; } }
    { fn f<'it>(it: &'it paxos::Recovered) -> &'it (impl ?Sized + Clone + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&Replica) -> Vec<NodeId> = Replica::bootstrap_missing; } }
    { fn f() { let _: fn(&Replica) -> bool = Replica::is_replaced; } }
    { fn f() { let _: fn(&mut Replica, &'static str) = Replica::step_down; } }
    { fn f() { let _: fn(&mut Replica, Ballot, paxos::Index) = Replica::note_chosen; } }
    { fn f() { let _: fn(&Replica) -> bool = Replica::counts_as_follower; } }
    { fn f() { let _: fn(&Replica) -> paxos::Index = Replica::chosen_in_cluster; } }
    { fn f() { let _: fn(&mut Replica, u64, paxos::Position, &[Incarnation], Option<&MemberList>) -> bool = Replica::snapshot_installed; } }
    { fn f() { let _: fn(&mut Replica, &'static str) = Replica::hand_over; } }
    { fn f() { let _: fn(&mut Replica, &'static str) = Replica::resign; } }
    { fn f() { let _: fn(&mut Replica, NodeId, &'static str) = Replica::hand_over_to; } }
    { fn f() { let _: fn(&mut Replica) = Replica::campaign; } }
    { fn f() { let _: fn(&mut Replica, NodeSet) = Replica::set_probed_peers; } }
    { fn f() { let _: fn(&mut Replica, NodeSet) = Replica::set_unfit; } }
    { fn f() { let _: fn(&Replica, NodeSet) -> bool = Replica::could_commit_without; } }
    { fn f() { let _: fn(&mut Replica, u64) = Replica::set_store_wait; } }
    { fn f() { let _: fn(&Replica) -> bool = Replica::disk_has_stalled; } }
    { fn f() { let _: fn(&Replica) -> u32 = Replica::failed_leaderships; } }
    { fn f() { let _: fn(&Replica, u64) -> Vec<NodeId> = Replica::updates_lack; } }
    { fn f() { let _: fn(&Replica) -> usize = Replica::idle_votes; } }
    { fn f() { let _: fn(&mut Replica, u64, ReadRequest, Vec<paxos::Entry>) = Replica::entries_read; } }
    { fn f() { let _: fn(&Replica) -> Vec<FollowerStatus> = Replica::followers; } }
    { fn f() { let _: fn(&Replica) -> u64 = Replica::lease_until_us; } }
    { fn f() { let _: fn(&Replica) -> u64 = Replica::read_lease_until_us; } }
    { fn f() { let _: fn(&mut Replica, u64) = Replica::want_read_lease; } }
    { fn f() { let _: fn(&mut Replica, u64) = Replica::distrust_lease; } }
    { fn f() { let _: fn(&mut Replica, u64, NodeSet) = Replica::note_ended; } }
    { fn f() { let _: fn(&Replica) -> bool = Replica::awaits_end_of_grant; } }
    { fn f() { let _: for<'it> fn(&'it Replica) -> &'it MemberList = Replica::members; } }
    { fn f() { let _: fn(&Replica) -> u64 = Replica::members_generation; } }
    { fn f() { let _: fn(&Replica) -> bool = Replica::is_removed; } }
    { fn f() { let _: fn(&Replica) -> bool = Replica::must_hand_over; } }
    { fn f() { let _: fn(&mut Replica, &MemberList) = Replica::learn_members; } }
    { fn f() { let _: fn(&mut Replica, MemberList) -> Result<paxos::Position, ChangeRefused> = Replica::propose_members; } }
    { fn f() { let _: fn(Settings, paxos::Recovered, u64, u64) -> Replica = Replica::new; } }
    { fn f() { let _: fn(&mut Replica, u64) = Replica::tick; } }
    { fn f() { let _: fn(&mut Replica, u64, NodeId, Incarnation, paxos::Message) = Replica::receive; } }
    { fn f() { let _: fn(&mut Replica, u64, SaveId) = Replica::saved; } }
    { fn f() { let _: fn(&mut Replica, u64) = Replica::set_time; } }
    { fn f() { let _: fn(&mut Replica, bool) = Replica::set_catching_up; } }
    { fn f() { let _: fn(&mut Replica, paxos::Index) = Replica::announce_at_most; } }
    { fn f() { let _: fn(&mut Replica, paxos::Value) -> Result<paxos::Position, NotLeader> = Replica::propose; } }
    { fn f() { let _: fn(&mut Replica) -> Ready = Replica::take_ready; } }
    { fn f() { let _: fn(&Replica) -> paxos::Index = Replica::chosen; } }
    { fn f() { let _: fn(&Replica) -> paxos::Position = Replica::last; } }
    { fn f() { let _: fn(&Replica) -> paxos::Position = Replica::base; } }
    { fn f() { let _: fn(&Replica) -> paxos::Index = Replica::durable; } }
    { fn f() { let _: fn(&Replica, paxos::Index) -> Option<paxos::Position> = Replica::position_at; } }
    { fn f() { let _: for<'it> fn(&'it Replica) -> &'it DurableState = Replica::state; } }
    { fn f() { let _: fn(&Replica) -> bool = Replica::is_leader; } }
    { fn f() { let _: fn(&Replica) -> Option<NodeId> = Replica::leader; } }
    { fn f() { let _: fn(&Replica) -> Option<paxos::Index> = Replica::chosen_at_contact; } }
    { fn f() { let _: fn(&Replica) -> u64 = Replica::leader_silent_us; } }
    { fn f() { let _: fn(&Replica) -> Option<paxos::Index> = Replica::conflict; } }
    { fn f() { let _: fn(&Replica, paxos::Index, usize) -> Option<Vec<paxos::Entry>> = Replica::cached_entries; } }
    { fn f() { let _: fn(&mut Replica, paxos::Index) = Replica::compact; } }
    { fn f() { let _: fn(&mut Replica, u64) = Replica::survey; } }
    { fn f() { let _: fn(&Replica, u64) -> bool = Replica::has_probed_followers; } }
    { fn f() { let _: fn(&Replica, NodeId, u64) -> bool = Replica::could_take_over; } }
    { fn f() { let _: fn(&Replica) -> bool = Replica::is_witness; } }
    { fn f() { let _: fn(&Replica) -> paxos::Index = Replica::witness_may_compact_to; } }
    { fn f<'it>(it: &'it Replica) -> &'it (impl ?Sized + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Save) { Save { id: any::<SaveId>(), reset_to: any::<Option<paxos::Position>>(), truncate_from: any::<Option<paxos::Index>>(), entries: any::<Vec<paxos::Entry>>(), state: any::<Option<DurableState>>(), chosen: any::<paxos::Index>() }; } }
    { fn f() { let _: fn(&Save) -> bool = Save::is_probe; } }
    { fn f<'it>(it: &'it Save) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: SaveId) { SaveId(any::<u64>()); } }
    { fn f<'it>(it: &'it SaveId) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + Ord + PartialEq + PartialOrd + Send + Sync + Unpin + std::fmt::Debug + std::hash::Hash) { it } }
    { fn f(it: Settings) { Settings { node: any::<NodeId>(), incarnation: any::<Incarnation>(), member_count: any::<usize>(), zones: any::<Vec<String>>(), witnesses: any::<NodeSet>(), continues_after_zone_loss: any::<bool>(), lease_us: any::<u64>(), chunk_bytes_max: any::<usize>(), window_bytes_max: any::<usize>(), window_messages_max: any::<usize>(), cache_bytes_max: any::<usize>() }; } }
    { fn f() { let _: fn(NodeId, Incarnation, usize, u64) -> Settings = Settings::new; } }
    { fn f() { let _: fn(&Membership, u64) -> Settings = Settings::for_membership; } }
    { fn f() { let _: fn(&Settings) -> u64 = Settings::zone_silence_us; } }
    { fn f() { let _: fn(&Settings) -> u64 = Settings::stall_us; } }
    { fn f() { let _: fn(&Settings) -> u64 = Settings::probe_us; } }
    { fn f() { let _: fn(&Settings) -> u64 = Settings::survey_round_us; } }
    { fn f() { let _: fn(&Settings) -> u64 = Settings::heartbeat_us; } }
    { fn f() { let _: fn(&Settings) -> u64 = Settings::resend_us; } }
    { fn f() { let _: fn(&Settings, usize) -> u64 = Settings::resend_entries_us; } }
    { fn f() { let _: fn(&Settings) -> usize = Settings::catch_up_window_bytes_max; } }
    { fn f() { let _: fn(&Settings, u64) -> u64 = Settings::lengthened; } }
    { fn f() { let _: fn(&Settings, u64) -> u64 = Settings::shortened; } }
    { fn f<'it>(it: &'it Settings) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: usize = paxos::VOTERS_MAX; } }
    { fn f(it: paxos::Value) { paxos::Value::Establish { members: any::<Vec<Incarnation>>() }; paxos::Value::Batch(any::<bytes::Bytes>()); paxos::Value::Admit { node: any::<NodeId>(), incarnation: any::<Incarnation>() }; paxos::Value::Members(any::<Box<MemberList>>()); match it { paxos::Value::Establish { .. } | paxos::Value::Batch { .. } | paxos::Value::Admit { .. } | paxos::Value::Members { .. } => {} } } }
    { fn f() { let _: fn(&paxos::Value) -> usize = paxos::Value::size_bytes; } }
    { fn f<'it>(it: &'it paxos::Value) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it paxos::Value) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f() { let _: fn(usize) -> u64 = paxos::large_write_us; } }
    { fn f(it: AddressProblem) { AddressProblem::Unreachable(any::<String>()); AddressProblem::NoAnswer(any::<String>()); AddressProblem::Refused(any::<String>()); AddressProblem::SecondProcess; match it { AddressProblem::Unreachable { .. } | AddressProblem::NoAnswer { .. } | AddressProblem::Refused { .. } | AddressProblem::SecondProcess { .. } => {} } } }
    { fn f<'it>(it: &'it AddressProblem) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Channel) { Channel::Protocol; Channel::Bulk; Channel::Heartbeat; Channel::Proxy; match it { Channel::Protocol { .. } | Channel::Bulk { .. } | Channel::Heartbeat { .. } | Channel::Proxy { .. } => {} } } }
    { fn f(it: Channel) { let _: [Channel; 3] = Channel::ALL; } }
    { fn f(it: Channel) { let _: usize = Channel::COUNT; } }
    { fn f<'it>(it: &'it Channel) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug + std::hash::Hash) { it } }
    { fn f<'it, 'de>(it: &'it Channel) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f(it: ClusterDescription) { ClusterDescription { version: any::<u16>(), identity: any::<Option<u128>>(), members: any::<Vec<String>>(), list: any::<Option<MemberList>>() }; } }
    { fn f<'it>(it: &'it ClusterDescription) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it ClusterDescription) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f<'it>(it: &'it CountedVersion) -> &'it (impl ?Sized + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: usize = peers::FRAME_BYTES_MAX; } }
    { fn f(it: *mut OnFrame) { let _: *mut (std::sync::Arc<dyn Fn(NodeId, Incarnation, Channel, bytes::Bytes) + Send + Sync>) = it; } }
    { fn f(it: *mut OnOtherMembers) { let _: *mut (std::sync::Arc<dyn Fn(ClusterDescription) + Send + Sync>) = it; } }
    { fn f(it: PeerStatus) { PeerStatus { sending: any::<bool>(), receiving: any::<bool>(), dropped_frames: any::<u64>(), queue_bytes: any::<usize>() }; } }
    { fn f<'it>(it: &'it PeerStatus) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: PeerTls) { PeerTls { endpoint: any::<Endpoint>(), dials: any::<bool>(), is_required: any::<bool>(), names: any::<Vec<(String, String)>>() }; } }
    { fn f<'it>(it: &'it PeerTls) -> &'it (impl ?Sized + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(usize) -> PeerVersions = PeerVersions::new; } }
    { fn f() { let _: fn(&PeerVersions, u16) = PeerVersions::set_cluster_version; } }
    { fn f() { let _: fn(&PeerVersions, &str, u16) -> Option<String> = PeerVersions::reason_to_refuse; } }
    { fn f() { let _: fn(&PeerVersions, NodeId, u16) -> CountedVersion = PeerVersions::count; } }
    { fn f() { let _: fn(&PeerVersions, NodeId) -> Option<u16> = PeerVersions::of; } }
    { fn f<'it>(it: &'it PeerVersions) -> &'it (impl ?Sized + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(PeersConfig, tokio::net::TcpListener, Incarnation, OnFrame, OnOtherMembers) -> Peers = Peers::start; } }
    { fn f() { let _: fn(&Peers, std::sync::Arc<Membership>) = Peers::set_membership; } }
    { fn f() { let _: fn(&Peers, NodeId, Channel, bytes::Bytes) -> bool = Peers::send; } }
    { async fn f(a0: &Peers, a1: NodeId) -> std::io::Result<net::Stream> { Peers::dial_for_proxy(a0, a1).await } }
    { fn f() { let _: fn(&Peers, Incarnation) = Peers::set_incarnation; } }
    { fn f() { let _: fn(&Peers, u128) = Peers::set_identity; } }
    { fn f() { let _: for<'it> fn(&'it Peers) -> &'it PeerVersions = Peers::versions; } }
    { fn f() { let _: fn(&Peers, NodeId) -> bool = Peers::has_ended; } }
    { fn f() { let _: fn(&Peers, NodeId) -> Option<String> = Peers::refusal; } }
    { fn f() { let _: fn(&Peers, NodeId) -> Option<std::sync::Arc<Profile>> = Peers::profile; } }
    { fn f() { let _: fn(&Peers, NodeId) -> Option<AddressProblem> = Peers::address_problem; } }
    { fn f() { let _: fn(&Peers) -> Option<String> = Peers::claimed_by; } }
    { fn f() { let _: fn(&Peers, NodeId) -> PeerStatus = Peers::status; } }
    { async fn f(a0: &Peers) { Peers::shutdown(a0).await } }
    { fn f<'it>(it: &'it Peers) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f(it: PeersConfig) { PeersConfig { membership: any::<std::sync::Arc<Membership>>(), version: any::<u16>(), identity: any::<Option<u128>>(), queue_bytes_max: any::<usize>(), tls: any::<Option<std::sync::Arc<PeerTls>>>(), proxy_links: any::<ProxyLinks>(), profile: any::<std::sync::Arc<Profile>>(), standing: any::<std::sync::Arc<dyn Fn() -> Standing + Send + Sync>>() }; } }
    { fn f<'it>(it: &'it PeersConfig) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin) { it } }
    { fn f(it: Profile) { Profile { settings: any::<Vec<(String, String)>>(), raise_after_us: any::<Option<u64>>(), has_auth: any::<bool>(), members: any::<Vec<paxos::Member>>(), sentinel: any::<Option<String>>() }; } }
    { fn f() { let _: for<'it> fn(&'it Profile, &str) -> Option<&'it paxos::Member> = Profile::member; } }
    { fn f() { let _: fn(&Profile, &paxos::Member) -> bool = Profile::contradicts; } }
    { fn f<'it>(it: &'it Profile) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it Profile) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f(it: *mut ProxyLinks) { let _: *mut (tokio::sync::mpsc::Sender<(Detached, std::net::SocketAddr)>) = it; } }
    { fn f(it: Standing) { Standing { has_entries: any::<bool>(), lacks_members: any::<bool>() }; } }
    { fn f<'it>(it: &'it Standing) -> &'it (impl ?Sized + Clone + Copy + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<T: serde::de::DeserializeOwned>(a0: &[u8]) -> Option<T> { peers::decode::<T>(a0) } }
    { fn f(it: Bug) { Bug::QuestionsRecordedAsReply; Bug::ResentWriteRunsAgain; Bug::ResentReadRunsLate; Bug::ExpiredSessionTakenForNew; Bug::BlockedPopUnmarked; Bug::DatabaseNotRestored; Bug::RoundBeginsBeforeLogin; Bug::ResumedSubscriberMissesMessage; Bug::ResumedSubscriberGetsMessageTwice; Bug::MessageOvertakesLoggedOne; Bug::MasterKnownByAddress; Bug::DivergedNodeServes; Bug::DisputedSnapshotSent; Bug::FullMasterStays; Bug::HalfSyncedOutranks; Bug::WipedNodeVotes; Bug::VoteBeforeSync; Bug::NoWaitAfterRestart; Bug::LeaseFromReply; Bug::EndedLeaderLosesReadLease; Bug::ReadLeaseLastsWholeLease; Bug::ReadsWithoutReadLease; Bug::ReadIndexWithoutReadLease; Bug::ServesBeforeEstablished; Bug::LateSyncTruncates; Bug::CorruptionTreatedAsTornTail; Bug::PromiseBeforeDisk; Bug::AcceptedBeforeDisk; Bug::BallotReused; Bug::AcceptsLowerBallot; Bug::AdoptsOwnLog; Bug::PromisesDuringLease; Bug::ServesAfterRelease; Bug::NominatesWhileServing; Bug::RefusedWritesProposedLater; Bug::MinorityElects; Bug::ZoneIgnored; Bug::IncarnationReused; Bug::AppliesBeforeChosen; Bug::ProposedWriteReportedRefused; Bug::LeaseEndIgnored; Bug::ServedTwice; Bug::DisconnectedWaiterServed; Bug::IdleWaiterProposed; Bug::WaiterTimeoutLost; Bug::WaiterOvertaken; Bug::DeliveredEntryNotPending; Bug::ClaimedEntryKeepsOldOwner; Bug::GroupSkipsEntries; Bug::OnlyFirstKeyInvalidated; Bug::TransactionReadsUntracked; Bug::RemovedStillCounted; Bug::MergedTreeNodeLost; Bug::ScoreInOneTree; Bug::DeletedCollectionLeaks; Bug::OverwrittenPageLeaks; Bug::GrownBlockCleared; Bug::ScriptSlotsOutliveLeadership; Bug::ViewOfEarlierMastership; Bug::NewMasterJumpsToWallClock; Bug::JumpTrustsOneClock; Bug::ClockSlewsAtOnce; Bug::ExpiryUsesLocalClock; Bug::WatchComparedEarly; Bug::ReplyOfClockItemSent; Bug::RepliesSwapped; Bug::ReadOvertakesWrite; Bug::TentativeReadRunsLast; Bug::ReturnedWritesApplied; Bug::EmptyPopNotReturned; Bug::WaitIgnoresOutcome; Bug::InvalidationsOvertakeReads; Bug::IndexBeforeRows; Bug::IndexBehindRows; Bug::SnapshotAheadOfItsRows; Bug::SnapshotBehindItsRows; Bug::UnansweredNotResent; Bug::WindowIgnored; Bug::ReleaseFromAnyNode; Bug::SnapshotRenameNotSynced; Bug::FailedSyncRetried; Bug::CursorOfAnotherNode; Bug::ScanReturnsNewKeys; Bug::OverwrittenKeyIsNew; Bug::RemovalHidesNewerKeys; Bug::RemovalSkipsRows; Bug::ChosenIndexAdoptedUnchecked; Bug::ReleaseEndsInheritedWait; Bug::StuckLeaderStays; Bug::EndedIncarnationReturns; Bug::UnchosenAdmitSilencesMember; Bug::LeasesUseSlewedClock; Bug::RecoveredNodeJoinsOldCluster; Bug::RecoveryPrefersLongestLog; Bug::RecoveryDropsTail; Bug::RecoveryContinuesIndexes; Bug::RecoveryKeepsUnconfirmedVersions; Bug::ScriptUsesLocalTime; Bug::ScriptUsesLocalOrder; Bug::ScriptUsesLocalSeed; Bug::LimitKeepsWrites; Bug::DeferredAndRefused; Bug::SkipNotConfirmed; Bug::ScriptUsesLocalRounding; Bug::GateIgnoresLearner; Bug::GateTrustsClosedLink; Bug::ScriptBypassesVersionGate; Bug::OldNodeLoadsNewSnapshot; Bug::RightsOnlyInSession; Bug::UsersCachedPastSnapshot; Bug::ScriptRunsAsDefault; Bug::RevokedWaiterServed; Bug::EmptyNodeIsOpen; Bug::PasswordInLog; Bug::BackupTakesUnchosen; Bug::BackupTrustsReplica; Bug::BackupIgnoresLease; Bug::BackupReusesNames; Bug::BackupOverlooksLostLog; Bug::RestoreKeepsIdentity; Bug::OffsetApartFromData; Bug::ImportExpires; Bug::MembersBeforeEstablish; Bug::MembersBesideAdmit; Bug::TwoVotesChange; Bug::PromisesNotRecounted; Bug::TruncatedMembersStay; Bug::SnapshotLacksMembers; Bug::LeaseOutlivesMembers; Bug::LearnerCounts; Bug::MemberIdReused; Bug::JoinerBootstraps; Bug::WitnessCompactsEarly; Bug::WitnessReliesOnTooFewVoters; Bug::WitnessReliesOnUnchosenSuspension; Bug::WitnessOutrunsReturningZone; Bug::VoterChangesZoneDuringSuspension; Bug::WitnessHintIgnored; Bug::HeartbeatsCountAsProgress; Bug::BlockedLeaderStays; Bug::HandoverUnproved; Bug::ZoneSuspensionWaitsForEstablish; Bug::ReadIndexReused; Bug::ReadIndexWithoutLease; Bug::LoginConfirmedByHeartbeat; Bug::ReplicaAppliesBeforeMaster; Bug::TransactionSplit; Bug::OnceIdExpiresEarly; Bug::OnceIndexNotRebuilt; Bug::FeedMissesExpiry; Bug::IndexMissesNewValue; Bug::ConvertedIndexMissesWrites; Bug::QueryIgnoresBuffers; Bug::AtomicScriptKeepsWrites; Bug::VictimNotChecked; Bug::OldCollectionStaysCounted; Bug::UnnamedKeyEvicted; Bug::RemovedSizeEstimated; Bug::LearnerIsReadyBeforeAdmit; Bug::LiveNeedsQuorum; Bug::RollbackKeepsMessages; Bug::OnceStoresOutOfMemory; match it { Bug::QuestionsRecordedAsReply { .. } | Bug::ResentWriteRunsAgain { .. } | Bug::ResentReadRunsLate { .. } | Bug::ExpiredSessionTakenForNew { .. } | Bug::BlockedPopUnmarked { .. } | Bug::DatabaseNotRestored { .. } | Bug::RoundBeginsBeforeLogin { .. } | Bug::ResumedSubscriberMissesMessage { .. } | Bug::ResumedSubscriberGetsMessageTwice { .. } | Bug::MessageOvertakesLoggedOne { .. } | Bug::MasterKnownByAddress { .. } | Bug::DivergedNodeServes { .. } | Bug::DisputedSnapshotSent { .. } | Bug::FullMasterStays { .. } | Bug::HalfSyncedOutranks { .. } | Bug::WipedNodeVotes { .. } | Bug::VoteBeforeSync { .. } | Bug::NoWaitAfterRestart { .. } | Bug::LeaseFromReply { .. } | Bug::EndedLeaderLosesReadLease { .. } | Bug::ReadLeaseLastsWholeLease { .. } | Bug::ReadsWithoutReadLease { .. } | Bug::ReadIndexWithoutReadLease { .. } | Bug::ServesBeforeEstablished { .. } | Bug::LateSyncTruncates { .. } | Bug::CorruptionTreatedAsTornTail { .. } | Bug::PromiseBeforeDisk { .. } | Bug::AcceptedBeforeDisk { .. } | Bug::BallotReused { .. } | Bug::AcceptsLowerBallot { .. } | Bug::AdoptsOwnLog { .. } | Bug::PromisesDuringLease { .. } | Bug::ServesAfterRelease { .. } | Bug::NominatesWhileServing { .. } | Bug::RefusedWritesProposedLater { .. } | Bug::MinorityElects { .. } | Bug::ZoneIgnored { .. } | Bug::IncarnationReused { .. } | Bug::AppliesBeforeChosen { .. } | Bug::ProposedWriteReportedRefused { .. } | Bug::LeaseEndIgnored { .. } | Bug::ServedTwice { .. } | Bug::DisconnectedWaiterServed { .. } | Bug::IdleWaiterProposed { .. } | Bug::WaiterTimeoutLost { .. } | Bug::WaiterOvertaken { .. } | Bug::DeliveredEntryNotPending { .. } | Bug::ClaimedEntryKeepsOldOwner { .. } | Bug::GroupSkipsEntries { .. } | Bug::OnlyFirstKeyInvalidated { .. } | Bug::TransactionReadsUntracked { .. } | Bug::RemovedStillCounted { .. } | Bug::MergedTreeNodeLost { .. } | Bug::ScoreInOneTree { .. } | Bug::DeletedCollectionLeaks { .. } | Bug::OverwrittenPageLeaks { .. } | Bug::GrownBlockCleared { .. } | Bug::ScriptSlotsOutliveLeadership { .. } | Bug::ViewOfEarlierMastership { .. } | Bug::NewMasterJumpsToWallClock { .. } | Bug::JumpTrustsOneClock { .. } | Bug::ClockSlewsAtOnce { .. } | Bug::ExpiryUsesLocalClock { .. } | Bug::WatchComparedEarly { .. } | Bug::ReplyOfClockItemSent { .. } | Bug::RepliesSwapped { .. } | Bug::ReadOvertakesWrite { .. } | Bug::TentativeReadRunsLast { .. } | Bug::ReturnedWritesApplied { .. } | Bug::EmptyPopNotReturned { .. } | Bug::WaitIgnoresOutcome { .. } | Bug::InvalidationsOvertakeReads { .. } | Bug::IndexBeforeRows { .. } | Bug::IndexBehindRows { .. } | Bug::SnapshotAheadOfItsRows { .. } | Bug::SnapshotBehindItsRows { .. } | Bug::UnansweredNotResent { .. } | Bug::WindowIgnored { .. } | Bug::ReleaseFromAnyNode { .. } | Bug::SnapshotRenameNotSynced { .. } | Bug::FailedSyncRetried { .. } | Bug::CursorOfAnotherNode { .. } | Bug::ScanReturnsNewKeys { .. } | Bug::OverwrittenKeyIsNew { .. } | Bug::RemovalHidesNewerKeys { .. } | Bug::RemovalSkipsRows { .. } | Bug::ChosenIndexAdoptedUnchecked { .. } | Bug::ReleaseEndsInheritedWait { .. } | Bug::StuckLeaderStays { .. } | Bug::EndedIncarnationReturns { .. } | Bug::UnchosenAdmitSilencesMember { .. } | Bug::LeasesUseSlewedClock { .. } | Bug::RecoveredNodeJoinsOldCluster { .. } | Bug::RecoveryPrefersLongestLog { .. } | Bug::RecoveryDropsTail { .. } | Bug::RecoveryContinuesIndexes { .. } | Bug::RecoveryKeepsUnconfirmedVersions { .. } | Bug::ScriptUsesLocalTime { .. } | Bug::ScriptUsesLocalOrder { .. } | Bug::ScriptUsesLocalSeed { .. } | Bug::LimitKeepsWrites { .. } | Bug::DeferredAndRefused { .. } | Bug::SkipNotConfirmed { .. } | Bug::ScriptUsesLocalRounding { .. } | Bug::GateIgnoresLearner { .. } | Bug::GateTrustsClosedLink { .. } | Bug::ScriptBypassesVersionGate { .. } | Bug::OldNodeLoadsNewSnapshot { .. } | Bug::RightsOnlyInSession { .. } | Bug::UsersCachedPastSnapshot { .. } | Bug::ScriptRunsAsDefault { .. } | Bug::RevokedWaiterServed { .. } | Bug::EmptyNodeIsOpen { .. } | Bug::PasswordInLog { .. } | Bug::BackupTakesUnchosen { .. } | Bug::BackupTrustsReplica { .. } | Bug::BackupIgnoresLease { .. } | Bug::BackupReusesNames { .. } | Bug::BackupOverlooksLostLog { .. } | Bug::RestoreKeepsIdentity { .. } | Bug::OffsetApartFromData { .. } | Bug::ImportExpires { .. } | Bug::MembersBeforeEstablish { .. } | Bug::MembersBesideAdmit { .. } | Bug::TwoVotesChange { .. } | Bug::PromisesNotRecounted { .. } | Bug::TruncatedMembersStay { .. } | Bug::SnapshotLacksMembers { .. } | Bug::LeaseOutlivesMembers { .. } | Bug::LearnerCounts { .. } | Bug::MemberIdReused { .. } | Bug::JoinerBootstraps { .. } | Bug::WitnessCompactsEarly { .. } | Bug::WitnessReliesOnTooFewVoters { .. } | Bug::WitnessReliesOnUnchosenSuspension { .. } | Bug::WitnessOutrunsReturningZone { .. } | Bug::VoterChangesZoneDuringSuspension { .. } | Bug::WitnessHintIgnored { .. } | Bug::HeartbeatsCountAsProgress { .. } | Bug::BlockedLeaderStays { .. } | Bug::HandoverUnproved { .. } | Bug::ZoneSuspensionWaitsForEstablish { .. } | Bug::ReadIndexReused { .. } | Bug::ReadIndexWithoutLease { .. } | Bug::LoginConfirmedByHeartbeat { .. } | Bug::ReplicaAppliesBeforeMaster { .. } | Bug::TransactionSplit { .. } | Bug::OnceIdExpiresEarly { .. } | Bug::OnceIndexNotRebuilt { .. } | Bug::FeedMissesExpiry { .. } | Bug::IndexMissesNewValue { .. } | Bug::ConvertedIndexMissesWrites { .. } | Bug::QueryIgnoresBuffers { .. } | Bug::AtomicScriptKeepsWrites { .. } | Bug::VictimNotChecked { .. } | Bug::OldCollectionStaysCounted { .. } | Bug::UnnamedKeyEvicted { .. } | Bug::RemovedSizeEstimated { .. } | Bug::LearnerIsReadyBeforeAdmit { .. } | Bug::LiveNeedsQuorum { .. } | Bug::RollbackKeepsMessages { .. } | Bug::OnceStoresOutOfMemory { .. } => {} } } }
    { fn f<'it>(it: &'it Bug) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&[u8]) = planted::delay_read_if_planted; } }
    { fn f() { let _: fn() = planted::hang_disk_if_planted; } }
    { fn f() { let _: fn(Bug) -> u64 = planted::noise; } }
    { fn f<A: AsRef<[u8]>>(a0: &[A]) { planted::panic_if_planted::<A>(a0) } }
    { fn f() { let _: fn(Bug) -> bool = planted::plants; } }
    { fn f(it: ClientSideTls) { ClientSideTls { endpoint: any::<Endpoint>(), is_required: any::<bool>() }; } }
    { fn f<'it>(it: &'it ClientSideTls) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f(it: Dialed) { Dialed::Link(any::<AnyStream>()); Dialed::ClientPort(any::<String>()); match it { Dialed::Link { .. } | Dialed::ClientPort { .. } => {} } } }
    { fn f<'it>(it: &'it Dialed) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f<'a>(it: *mut Dialing<'a>) { let _: *mut (std::pin::Pin<Box<dyn std::future::Future<Output = std::io::Result<Dialed>> + Send + 'a>>) = it; } }
    { fn f(it: Listener) { Listener::Tcp(any::<std::net::TcpListener>()); Listener::Unix(any::<std::os::unix::net::UnixListener>()); match it { Listener::Tcp { .. } | Listener::Unix { .. } => {} } } }
    { fn f<'it>(it: &'it Listener) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f() { let _: usize = proxy::MEMORY_DEFAULT; } }
    { fn f(it: proxy::Options) { proxy::Options { nodes: any::<Vec<String>>(), own_node: any::<Option<std::sync::Arc<dyn OwnNode>>>(), node_tls: any::<Option<ClientTls>>(), login: any::<Option<bytes::Bytes>>(), client_tls: any::<Option<ClientSideTls>>(), timeout: any::<std::time::Duration>(), clients_max: any::<usize>(), memory_bytes: any::<usize>(), threads: any::<usize>() }; } }
    { fn f<'it>(it: &'it proxy::Options) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { struct It<Marker>(Marker); impl<Marker> OwnNode for It<Marker> where Self: Send + Sync {
        fn threads(self: &Self) -> Vec<tokio::runtime::Handle> { any() }
        fn dial<'a>(self: &'a Self, _: &'a str, _: Option<usize>) -> Dialing<'a> { any() }
    } }
    { fn f(it: &dyn OwnNode) {  } }
    { fn f() { let _: fn(proxy::Options, Vec<Listener>, Option<std::net::TcpListener>) -> std::io::Result<Proxy> = Proxy::start; } }
    { fn f(a0: &Proxy) -> impl Fn(Vec<String>) + Send + use<> { Proxy::node_setter(a0) } }
    { fn f() { let _: fn(&Proxy) -> std::sync::Arc<proxy::metrics::Counters> = Proxy::counters; } }
    { async fn f(a0: &Proxy, a1: std::time::Duration) { Proxy::shutdown(a0, a1).await } }
    { fn f<'it>(it: &'it Proxy) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f() { let _: std::time::Duration = proxy::TIMEOUT_DEFAULT; } }
    { fn f(it: Answer) { Answer { probe: any::<proxy::protocol::Probe>(), details: any::<Option<proxy::control::Details>>() }; } }
    { fn f() { let _: fn(&Answer) -> Option<u64> = Answer::node; } }
    { fn f() { let _: fn(&Answer) -> Reply = Answer::reply; } }
    { fn f() { let _: fn(&Reply) -> Result<Answer, String> = Answer::decode; } }
    { fn f<'it>(it: &'it Answer) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: proxy::control::Control) { proxy::control::Control::AwaitMaster { longest_ms: any::<u32>() }; proxy::control::Control::Origin { origin: any::<proxy::control::Origin>(), login: any::<Option<(bytes::Bytes, bytes::Bytes)>>() }; proxy::control::Control::Release; match it { proxy::control::Control::AwaitMaster { .. } | proxy::control::Control::Origin { .. } | proxy::control::Control::Release { .. } => {} } } }
    { fn f() { let _: fn(proxy::control::Control, &mut bytes::BytesMut) = proxy::control::Control::encode; } }
    { fn f<'it>(it: &'it proxy::control::Control) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it proxy::control::Control) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f(it: proxy::control::Details) { proxy::control::Details { node: any::<u64>(), knows_master: any::<bool>(), lease_ms: any::<u64>() }; } }
    { fn f<'it>(it: &'it proxy::control::Details) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it proxy::control::Details) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f() { let _: usize = proxy::control::ORIGIN_TEXT_BYTES_MAX; } }
    { fn f(it: proxy::control::Origin) { proxy::control::Origin { address: any::<String>(), local_address: any::<String>(), is_tls: any::<Option<bool>>(), certified: any::<Option<String>>() }; } }
    { fn f<'it>(it: &'it proxy::control::Origin) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it proxy::control::Origin) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f() { let _: &[u8] = proxy::control::RELEASED; } }
    { fn f(it: proxy::metrics::Counters) { proxy::metrics::Counters { has_master: any::<Figure>(), is_stopping: any::<Figure>(), clients: any::<Figure>(), buffer_bytes: any::<Figure>(), connections: any::<Figure>(), refused_connections: any::<Figure>(), evicted_connections: any::<Figure>(), requests: any::<Figure>(), master_changes: any::<Figure>(), reconnects: any::<Figure>(), unrestored_connections: any::<Figure>(), recovered_replies: any::<Figure>(), failed_requests: any::<Figure>(), uncertain_requests: any::<Figure>() }; } }
    { fn f<'it>(it: &'it proxy::metrics::Counters) -> &'it (impl ?Sized + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&Figure) -> u64 = Figure::get; } }
    { fn f<'it>(it: &'it Figure) -> &'it (impl ?Sized + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Metrics) { Metrics(any::<std::sync::Arc<proxy::metrics::Counters>>()); } }
    { fn f<'it>(it: &'it Metrics) -> &'it (impl ?Sized + Probes + Send + Sync + Unpin + prometheus_client::collector::Collector + std::fmt::Debug) { it } }
    { fn f() { let _: u8 = proxy::protocol::FRAME_TAG; } }
    { fn f(it: Flags) { Flags { is_logged_in: any::<bool>(), is_blocked: any::<bool>(), is_listener: any::<bool>(), is_caching: any::<bool>(), is_aborted: any::<bool>(), is_silent: any::<bool>(), is_irreplaceable: any::<bool>() }; } }
    { fn f<'it>(it: &'it Flags) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: usize = proxy::protocol::HEADER_BYTES; } }
    { fn f(it: proxy::protocol::Header) { proxy::protocol::Header { flags: any::<Flags>(), answered: any::<u32>(), queued: any::<u32>(), output_bytes: any::<u64>(), notes_bytes: any::<u32>() }; } }
    { fn f() { let _: fn(&proxy::protocol::Header, &mut [u8]) = proxy::protocol::Header::write; } }
    { fn f() { let _: fn(&[u8]) -> Option<proxy::protocol::Header> = proxy::protocol::Header::read; } }
    { fn f<'it>(it: &'it proxy::protocol::Header) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: proxy::protocol::Message) { proxy::protocol::Message::Probe; proxy::protocol::Message::Attach { token: any::<[u8; 16]>() }; proxy::protocol::Message::CacheScript(any::<bytes::Bytes>()); proxy::protocol::Message::WatchedVersion { key: any::<bytes::Bytes>(), index: any::<u64>(), position: any::<u32>() }; proxy::protocol::Message::WatchFailed; proxy::protocol::Message::Restored { is_aborted: any::<bool>(), close: any::<Option<(Round, u32)>>() }; proxy::protocol::Message::Begin { round: any::<Option<(Round, u32)>>(), waited_ms: any::<u64>() }; proxy::protocol::Message::Control(any::<proxy::control::Control>()); match it { proxy::protocol::Message::Probe { .. } | proxy::protocol::Message::Attach { .. } | proxy::protocol::Message::CacheScript { .. } | proxy::protocol::Message::WatchedVersion { .. } | proxy::protocol::Message::WatchFailed { .. } | proxy::protocol::Message::Restored { .. } | proxy::protocol::Message::Begin { .. } | proxy::protocol::Message::Control { .. } => {} } } }
    { fn f() { let _: fn(&proxy::protocol::Message, &mut bytes::BytesMut) = proxy::protocol::Message::encode; } }
    { fn f() { let _: fn(&[bytes::Bytes]) -> Option<proxy::protocol::Message> = proxy::protocol::Message::decode; } }
    { fn f(a0: &proxy::protocol::Message, a1: &impl serde::ser::Serialize, a2: &mut bytes::BytesMut) { proxy::protocol::Message::encode_with(a0, a1, a2) } }
    { fn f<T: serde::de::DeserializeOwned>(a0: &[bytes::Bytes]) -> Option<T> { proxy::protocol::Message::trailer::<T>(a0) } }
    { fn f<'it>(it: &'it proxy::protocol::Message) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it proxy::protocol::Message) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f() { let _: &[u8] = proxy::protocol::NAME; } }
    { fn f(it: Note) { Note::Keep { key: any::<bytes::Bytes>(), requests: any::<bytes::Bytes>() }; Note::ForgetSubscriptions; Note::Rewrite(any::<bytes::Bytes>()); Note::Since(any::<u64>()); Note::Ready; Note::Unknown; Note::Stopped; Note::Refused { error: any::<String>(), is_uncertain: any::<bool>() }; Note::Goodbye; Note::Progress(any::<proxy::resumption::Progress>()); match it { Note::Keep { .. } | Note::ForgetSubscriptions { .. } | Note::Rewrite { .. } | Note::Since { .. } | Note::Ready { .. } | Note::Unknown { .. } | Note::Stopped { .. } | Note::Refused { .. } | Note::Goodbye { .. } | Note::Progress { .. } => {} } } }
    { fn f<'it>(it: &'it Note) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it Note) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f(it: Part) { Part::Login; Part::Settings; Part::Watches; Part::Database; Part::Subscription; Part::Last; match it { Part::Login { .. } | Part::Settings { .. } | Part::Watches { .. } | Part::Database { .. } | Part::Subscription { .. } | Part::Last { .. } => {} } } }
    { fn f() { let _: fn(Part) -> bytes::Bytes = Part::key; } }
    { fn f<'it>(it: &'it Part) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: proxy::protocol::Probe) { proxy::protocol::Probe { is_master: any::<bool>(), applied_index: any::<u64>(), name: any::<u64>(), identity: any::<Option<u64>>(), members: any::<u64>(), addresses: any::<Vec<String>>() }; } }
    { fn f<'it>(it: &'it proxy::protocol::Probe) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it proxy::protocol::Probe) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f() { let _: u32 = proxy::protocol::ROUND_REQUESTS_MAX; } }
    { fn f(a0: &impl serde::ser::Serialize) -> Vec<u8> { proxy::protocol::encode(a0) } }
    { fn f(it: proxy::relay::Action) { proxy::relay::Action::Connect; proxy::relay::Action::Disconnect; proxy::relay::Action::Wait(any::<Option<u64>>()); proxy::relay::Action::Close; match it { proxy::relay::Action::Connect { .. } | proxy::relay::Action::Disconnect { .. } | proxy::relay::Action::Wait { .. } | proxy::relay::Action::Close { .. } => {} } } }
    { fn f<'it>(it: &'it proxy::relay::Action) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: proxy::relay::Context) { let _: std::sync::Arc<proxy::metrics::Counters> = it.counters; } }
    { fn f() { let _: fn([u8; 32], std::time::Duration) -> proxy::relay::Context = proxy::relay::Context::new; } }
    { fn f() { let _: fn(proxy::relay::Context, usize) -> proxy::relay::Context = proxy::relay::Context::with_memory; } }
    { fn f<'it>(it: &'it proxy::relay::Context) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f(it: Login) { Login::Accepted(any::<bytes::Bytes>()); Login::Untried(any::<bytes::Bytes>()); match it { Login::Accepted { .. } | Login::Untried { .. } => {} } } }
    { fn f() { let _: for<'it> fn(&'it Login) -> &'it bytes::Bytes = Login::request; } }
    { fn f<'it>(it: &'it Login) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: usize = proxy::relay::OUTPUT_BYTES_MAX; } }
    { fn f() { let _: fn(&proxy::relay::Relay) -> bool = proxy::relay::Relay::is_node_idle; } }
    { fn f() { let _: fn(&proxy::relay::Relay) -> bool = proxy::relay::Relay::has_waiting_input; } }
    { fn f() { let _: fn(std::sync::Arc<proxy::relay::Context>) -> proxy::relay::Relay = proxy::relay::Relay::new; } }
    { fn f() { let _: fn(&mut proxy::relay::Relay, &[u8]) = proxy::relay::Relay::receive_from_client; } }
    { fn f() { let _: fn(&mut proxy::relay::Relay, u64) = proxy::relay::Relay::end_input; } }
    { fn f() { let _: fn(&mut proxy::relay::Relay) = proxy::relay::Relay::finish; } }
    { fn f() { let _: fn(&mut proxy::relay::Relay, &[u8]) = proxy::relay::Relay::receive_from_node; } }
    { fn f() { let _: fn(&mut proxy::relay::Relay, u64, &str) = proxy::relay::Relay::lose_node; } }
    { fn f() { let _: for<'it> fn(&'it mut proxy::relay::Relay) -> &'it mut bytes::BytesMut = proxy::relay::Relay::to_client; } }
    { fn f() { let _: for<'it> fn(&'it mut proxy::relay::Relay) -> &'it mut bytes::BytesMut = proxy::relay::Relay::to_node; } }
    { fn f() { let _: fn(&proxy::relay::Relay) -> bool = proxy::relay::Relay::wants_from_client; } }
    { fn f() { let _: fn(&proxy::relay::Relay) -> bool = proxy::relay::Relay::wants_from_node; } }
    { fn f() { let _: fn(&proxy::relay::Relay) -> usize = proxy::relay::Relay::memory_bytes; } }
    { fn f() { let _: fn(&proxy::relay::Relay) -> bool = proxy::relay::Relay::is_subscriber; } }
    { fn f() { let _: fn(&mut proxy::relay::Relay) -> Option<Login> = proxy::relay::Relay::take_login; } }
    { fn f() { let _: fn(&mut proxy::relay::Relay, u64, Route) -> proxy::relay::Action = proxy::relay::Relay::advance; } }
    { fn f<'it>(it: &'it proxy::relay::Relay) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f(it: Route) { Route { master: any::<Option<u64>>(), since: any::<u64>(), changed_at_us: any::<u64>() }; } }
    { fn f<'it>(it: &'it Route) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Place) { Place { index: any::<u64>(), number: any::<u64>() }; } }
    { fn f() { let _: fn(u64) -> Place = Place::of_entry; } }
    { fn f<'it>(it: &'it Place) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + Ord + PartialEq + PartialOrd + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it Place) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f(it: proxy::resumption::Position) { proxy::resumption::Position { entry: any::<u64>(), direct: any::<Place>(), event_classes: any::<u16>() }; } }
    { fn f() { let _: fn(proxy::resumption::Position, proxy::resumption::Position) -> proxy::resumption::Position = proxy::resumption::Position::merge; } }
    { fn f<'it>(it: &'it proxy::resumption::Position) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it proxy::resumption::Position) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f(it: proxy::resumption::Progress) { proxy::resumption::Progress::Welcome { process: any::<u64>() }; proxy::resumption::Progress::Served(any::<proxy::resumption::Position>()); proxy::resumption::Progress::Blocked(any::<Place>()); proxy::resumption::Progress::ScriptsFlushed(any::<u64>()); match it { proxy::resumption::Progress::Welcome { .. } | proxy::resumption::Progress::Served { .. } | proxy::resumption::Progress::Blocked { .. } | proxy::resumption::Progress::ScriptsFlushed { .. } => {} } } }
    { fn f<'it>(it: &'it proxy::resumption::Progress) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it proxy::resumption::Progress) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f() { let _: fn(&mut Logins, &Login) = Logins::add; } }
    { fn f() { let _: fn(&mut Logins, &Login) = Logins::remove; } }
    { fn f<'it>(it: &'it Logins) -> &'it (impl ?Sized + Default + Send + Sync + Unpin) { it } }
    { fn f(it: proxy::router::Outcome) { proxy::router::Outcome::Answered(any::<Answer>()); proxy::router::Outcome::Full(any::<Option<Answer>>()); proxy::router::Outcome::Silent; proxy::router::Outcome::Failed(any::<String>()); match it { proxy::router::Outcome::Answered { .. } | proxy::router::Outcome::Full { .. } | proxy::router::Outcome::Silent { .. } | proxy::router::Outcome::Failed { .. } => {} } } }
    { fn f() { let _: for<'it> fn(&'it proxy::router::Outcome) -> Option<&'it Answer> = proxy::router::Outcome::answer; } }
    { fn f<'it>(it: &'it proxy::router::Outcome) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: proxy::router::Question) { proxy::router::Question { login: any::<Option<bytes::Bytes>>(), wait_ms: any::<u32>(), timeout_us: any::<u64>() }; } }
    { fn f() { let _: fn(&proxy::router::Question, &mut bytes::BytesMut) = proxy::router::Question::encode; } }
    { fn f<'it>(it: &'it proxy::router::Question) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Router) { let _: Logins = it.logins; } }
    { fn f() { let _: fn(std::time::Duration, Option<bytes::Bytes>) -> Router = Router::new; } }
    { fn f() { let _: fn(&mut Router, Vec<String>, bool) = Router::set_seeds; } }
    { fn f() { let _: for<'it> fn(&'it Router) -> std::collections::BTreeSet<&'it str> = Router::addresses; } }
    { fn f() { let _: fn(&mut Router, &str) = Router::forget; } }
    { fn f() { let _: fn(&Router) -> Route = Router::route; } }
    { fn f() { let _: for<'it> fn(&'it Router) -> &'it proxy::router::Target = Router::target; } }
    { fn f() { let _: fn(&Router) -> u64 = Router::master_changes; } }
    { fn f() { let _: fn(&Router) -> u64 = Router::replacements; } }
    { fn f() { let _: fn(&mut Router) -> bool = Router::suspect_master; } }
    { fn f() { let _: fn(&mut Router, &str) = Router::note_closed; } }
    { fn f() { let _: fn(&mut Router, &proxy::router::Target) = Router::note_misdirected; } }
    { fn f() { let _: fn(&mut Router, &str, u64) -> proxy::router::Step = Router::step; } }
    { fn f() { let _: fn(&mut Router, &str, &proxy::router::Question, &proxy::router::Outcome, u64) = Router::report; } }
    { fn f<'it>(it: &'it Router) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f(it: proxy::router::Step) { proxy::router::Step::Ask(any::<proxy::router::Question>()); proxy::router::Step::WaitUntil(any::<u64>()); match it { proxy::router::Step::Ask { .. } | proxy::router::Step::WaitUntil { .. } => {} } } }
    { fn f<'it>(it: &'it proxy::router::Step) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: proxy::router::Target) { let _: u64 = it.number; let _: String = it.address; } }
    { fn f() { let _: fn(&proxy::router::Target, &Answer) -> bool = proxy::router::Target::has_sent; } }
    { fn f<'it>(it: &'it proxy::router::Target) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'it>(it: &'it Bloom) -> &'it (impl ?Sized + Clone + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Checksum) { Checksum::Right; Checksum::Zero; Checksum::Wrong; match it { Checksum::Right { .. } | Checksum::Zero { .. } | Checksum::Wrong { .. } => {} } } }
    { fn f<'it>(it: &'it Checksum) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: rdb::Consumer) { rdb::Consumer { name: any::<bytes::Bytes>(), seen_ms: any::<u64>(), active_ms: any::<Option<u64>>(), pending: any::<Vec<rdb::Pending>>() }; } }
    { fn f<'it>(it: &'it rdb::Consumer) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: rdb::DecodeError) { rdb::DecodeError::Checksum; rdb::DecodeError::Format; rdb::DecodeError::Invalid(any::<&'static str>()); rdb::DecodeError::TooMany(any::<u64>()); rdb::DecodeError::TooLong; rdb::DecodeError::UnknownType(any::<u8>()); rdb::DecodeError::TooLarge; rdb::DecodeError::Unsupported(any::<&'static str>()); match it { rdb::DecodeError::Checksum { .. } | rdb::DecodeError::Format { .. } | rdb::DecodeError::Invalid { .. } | rdb::DecodeError::TooMany { .. } | rdb::DecodeError::TooLong { .. } | rdb::DecodeError::UnknownType { .. } | rdb::DecodeError::TooLarge { .. } | rdb::DecodeError::Unsupported { .. } => {} } } }
    { fn f<'it>(it: &'it rdb::DecodeError) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::error::Error + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f<'it>(it: &'it Cause) -> &'it (impl ?Sized + From<rdb::DecodeError>) { it } }
    { fn f(it: Dump) { let _: u16 = it.version; let _: Checksum = it.checksum; } }
    { fn f() { let _: fn(&bytes::Bytes) -> Option<Dump> = Dump::open; } }
    { fn f() { let _: fn(&Dump, rdb::Rules) -> Result<rdb::Value, rdb::DecodeError> = Dump::value; } }
    { fn f<'it>(it: &'it Dump) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: rdb::Field) { rdb::Field { name: any::<bytes::Bytes>(), value: any::<bytes::Bytes>(), deadline_ms: any::<u64>() }; } }
    { fn f<'it>(it: &'it rdb::Field) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: rdb::Group) { rdb::Group { name: any::<bytes::Bytes>(), last: any::<rdb::Id>(), read: any::<Option<u64>>(), consumers: any::<Vec<rdb::Consumer>>() }; } }
    { fn f<'it>(it: &'it rdb::Group) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: *mut rdb::Id) { let _: *mut (u128) = it; } }
    { fn f(it: rdb::Pending) { rdb::Pending { id: any::<rdb::Id>(), delivered_ms: any::<u64>(), deliveries: any::<u64>() }; } }
    { fn f<'it>(it: &'it rdb::Pending) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: rdb::Rules) { rdb::Rules { elements_max: any::<u64>(), reads_new_streams: any::<bool>(), reads_json: any::<bool>(), reads_bloom: any::<bool>() }; } }
    { fn f(it: rdb::Rules) { let _: rdb::Rules = rdb::Rules::NEWEST; } }
    { fn f<'it>(it: &'it rdb::Rules) -> &'it (impl ?Sized + Clone + Copy + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: rdb::Stream) { rdb::Stream { entries: any::<Vec<(rdb::Id, Vec<bytes::Bytes>)>>(), last: any::<rdb::Id>(), deleted: any::<rdb::Id>(), added: any::<u64>(), groups: any::<Vec<rdb::Group>>() }; } }
    { fn f<'it>(it: &'it rdb::Stream) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: rdb::Value) { rdb::Value::String(any::<bytes::Bytes>()); rdb::Value::List(any::<Vec<bytes::Bytes>>()); rdb::Value::Set(any::<Vec<bytes::Bytes>>()); rdb::Value::Hash(any::<Vec<rdb::Field>>()); rdb::Value::SortedSet(any::<Vec<(bytes::Bytes, f64)>>()); rdb::Value::Stream(any::<rdb::Stream>()); rdb::Value::Json(any::<bytes::Bytes>()); rdb::Value::Bloom(any::<Bloom>()); match it { rdb::Value::String { .. } | rdb::Value::List { .. } | rdb::Value::Set { .. } | rdb::Value::Hash { .. } | rdb::Value::SortedSet { .. } | rdb::Value::Stream { .. } | rdb::Value::Json { .. } | rdb::Value::Bloom { .. } => {} } } }
    { fn f<'it>(it: &'it rdb::Value) -> &'it (impl ?Sized + Clone + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&bytes::Bytes) -> Result<rdb::Value, rdb::DecodeError> = rdb::decode; } }
    { fn f() { let _: fn(&bytes::Bytes) -> Result<Vec<bytes::Bytes>, rdb::DecodeError> = rdb::decode_libraries; } }
    { fn f() { let _: fn(&rdb::Value) -> bytes::Bytes = rdb::encode; } }
    { fn f<'a>(a0: impl std::iter::IntoIterator<Item = &'a bytes::Bytes>) -> bytes::Bytes { rdb::encode_libraries(a0) } }
    { fn f() { let _: usize = rdb::load::ARGUMENTS_MAX; } }
    { fn f(it: Cause) { Cause::Truncated; Cause::TruncatedCommand; Cause::Damaged(any::<String>()); Cause::Refused(any::<String>()); Cause::Io(any::<std::io::Error>()); match it { Cause::Truncated { .. } | Cause::TruncatedCommand { .. } | Cause::Damaged { .. } | Cause::Refused { .. } | Cause::Io { .. } => {} } } }
    { fn f<'it>(it: &'it Cause) -> &'it (impl ?Sized + From<std::io::Error> + Send + Sync + Unpin + std::error::Error + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f(it: Command) { Command { database: any::<u32>(), arguments: any::<Vec<bytes::Bytes>>(), oversized_at: any::<Option<usize>>(), key: any::<Option<bytes::Bytes>>(), is_first: any::<bool>(), is_last: any::<bool>(), offset: any::<u64>() }; } }
    { fn f<'it>(it: &'it Command) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: u32 = rdb::load::DATABASES; } }
    { fn f(it: Error) { Error { file: any::<Option<std::path::PathBuf>>(), offset: any::<u64>(), cause: any::<Cause>() }; } }
    { fn f<'it>(it: &'it Error) -> &'it (impl ?Sized + Send + Sync + Unpin + std::error::Error + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f() { let _: u64 = rdb::load::FIELD_DEADLINE_MS_MAX; } }
    { fn f(it: rdb::load::Finding) { rdb::load::Finding { database: any::<u32>(), key: any::<Option<bytes::Bytes>>(), reason: any::<rdb::load::Reason>(), offset: any::<u64>() }; } }
    { fn f<'it>(it: &'it rdb::load::Finding) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f(it: rdb::load::Item) { rdb::load::Item::Command(any::<Command>()); rdb::load::Item::Finding(any::<rdb::load::Finding>()); rdb::load::Item::Indexes(any::<Vec<bytes::Bytes>>()); rdb::load::Item::Aux { name: any::<bytes::Bytes>(), value: any::<bytes::Bytes>() }; match it { rdb::load::Item::Command { .. } | rdb::load::Item::Finding { .. } | rdb::load::Item::Indexes { .. } | rdb::load::Item::Aux { .. } => {} } } }
    { fn f<'it>(it: &'it rdb::load::Item) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'a>(a0: &std::path::Path) -> Result<Loader<'static>, Error> { Loader::<'a>::open(a0) } }
    { fn f<'a>(a0: impl std::io::Read + Send + 'a) -> Result<Loader<'a>, Error> { Loader::<'a>::from_stream(a0) } }
    { fn f<'a>(a0: impl std::io::BufRead + Send + 'a) -> Loader<'a> { Loader::<'a>::from_rdb(a0) } }
    { fn f<'a>(a0: u32, a1: bytes::Bytes, a2: Option<u64>, a3: &bytes::Bytes) -> Result<Loader<'static>, Error> { Loader::<'a>::from_dump(a0, a1, a2, a3) } }
    { fn f<'a>(a0: Loader<'a>, a1: u32) -> Loader<'a> { Loader::<'a>::with_databases(a0, a1) } }
    { fn f<'a>(a0: &Loader<'a>) -> rdb::load::Progress { Loader::<'a>::progress(a0) } }
    { fn f<'it, 'a>(a0: &'it Loader<'a>) -> &'it [std::path::PathBuf] { Loader::<'a>::files(a0) } }
    { fn f<'it, 'a>(it: &'it Loader<'a>) -> &'it (impl ?Sized + Send + Unpin) { it } }
    { fn f<'it>(it: &'it Loader<'it>) -> &'it (impl ?Sized + std::iter::Iterator<Item = Result<rdb::load::Item, Error>>) { it } }
    { fn f() { let _: fn(&rdb::load::Progress) -> u64 = rdb::load::Progress::read; } }
    { fn f() { let _: fn(&rdb::load::Progress) -> Option<u64> = rdb::load::Progress::total; } }
    { fn f<'it>(it: &'it rdb::load::Progress) -> &'it (impl ?Sized + Clone + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: rdb::load::Reason) { rdb::load::Reason::Module(any::<String>()); rdb::load::Reason::ModuleData(any::<String>()); rdb::load::Reason::Unsupported(any::<&'static str>()); rdb::load::Reason::SlotImport; rdb::load::Reason::Database { last: any::<u32>() }; rdb::load::Reason::TooLarge { what: any::<&'static str>(), size: any::<u64>(), limit: any::<u64>(), unit: any::<&'static str>() }; match it { rdb::load::Reason::Module { .. } | rdb::load::Reason::ModuleData { .. } | rdb::load::Reason::Unsupported { .. } | rdb::load::Reason::SlotImport { .. } | rdb::load::Reason::Database { .. } | rdb::load::Reason::TooLarge { .. } => {} } } }
    { fn f<'it>(it: &'it rdb::load::Reason) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::error::Error + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f(it: rdb::load::Request) { rdb::load::Request { arguments: any::<Vec<bytes::Bytes>>(), oversized_at: any::<Option<usize>>() }; } }
    { fn f<'it>(it: &'it rdb::load::Request) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f() { let _: fn(&Requests) -> bool = Requests::is_within_command; } }
    { fn f(a0: &mut Requests, a1: &mut impl std::io::BufRead) -> Result<rdb::load::Request, Cause> { Requests::read(a0, a1) } }
    { fn f<'it>(it: &'it Requests) -> &'it (impl ?Sized + Default + Send + Sync + Unpin) { it } }
    { fn f() { let _: fn(u32, &[u8]) -> String = rdb::load::describe_key; } }
    { fn f<'a>(a0: &'a mut dyn std::io::Write, a1: export::Target, a2: u64) -> FileWriter<'a> { FileWriter::<'a>::new(a0, a1, a2) } }
    { fn f<'a>(a0: &'a mut dyn std::io::Write) -> FileWriter<'a> { FileWriter::<'a>::of_dump(a0) } }
    { fn f<'a>(a0: &mut FileWriter<'a>, a1: &[u8]) -> std::io::Result<()> { FileWriter::<'a>::library(a0, a1) } }
    { fn f<'a>(a0: &mut FileWriter<'a>, a1: u8, a2: u64, a3: u64) { FileWriter::<'a>::database(a0, a1, a2, a3) } }
    { fn f<'a>(a0: &mut FileWriter<'a>, a1: Key<'_>, a2: &[u8]) -> std::io::Result<()> { FileWriter::<'a>::string(a0, a1, a2) } }
    { fn f<'a>(a0: &mut FileWriter<'a>, a1: Key<'_>, a2: &[u8]) -> std::io::Result<()> { FileWriter::<'a>::json(a0, a1, a2) } }
    { fn f<'a>(a0: &mut FileWriter<'a>, a1: Key<'_>, a2: u64) { FileWriter::<'a>::list(a0, a1, a2) } }
    { fn f<'a>(a0: &mut FileWriter<'a>, a1: Key<'_>, a2: u64) { FileWriter::<'a>::set(a0, a1, a2) } }
    { fn f<'a>(a0: &mut FileWriter<'a>, a1: &[u8]) -> std::io::Result<()> { FileWriter::<'a>::element(a0, a1) } }
    { fn f<'a>(a0: &mut FileWriter<'a>, a1: Key<'_>, a2: u64) { FileWriter::<'a>::sorted_set(a0, a1, a2) } }
    { fn f<'a>(a0: &mut FileWriter<'a>, a1: &[u8], a2: f64) -> std::io::Result<()> { FileWriter::<'a>::scored(a0, a1, a2) } }
    { fn f<'a>(a0: &mut FileWriter<'a>, a1: Key<'_>, a2: u64, a3: Option<u64>) { FileWriter::<'a>::hash(a0, a1, a2, a3) } }
    { fn f<'a>(a0: &mut FileWriter<'a>, a1: &[u8], a2: &[u8], a3: u64) -> std::io::Result<()> { FileWriter::<'a>::field(a0, a1, a2, a3) } }
    { fn f<'a>(a0: &mut FileWriter<'a>, a1: Key<'_>, a2: &NodeCount) { FileWriter::<'a>::stream(a0, a1, a2) } }
    { fn f<'a>(a0: &mut FileWriter<'a>, a1: rdb::Id, a2: Vec<bytes::Bytes>) -> std::io::Result<()> { FileWriter::<'a>::stream_entry(a0, a1, a2) } }
    { fn f<'a>(a0: &mut FileWriter<'a>, a1: StreamTotals) -> std::io::Result<()> { FileWriter::<'a>::stream_totals(a0, a1) } }
    { fn f<'a>(a0: &mut FileWriter<'a>, a1: &[u8], a2: rdb::Id, a3: Option<u64>) -> std::io::Result<()> { FileWriter::<'a>::group(a0, a1, a2, a3) } }
    { fn f<'a>(a0: &mut FileWriter<'a>, a1: u64) { FileWriter::<'a>::count(a0, a1) } }
    { fn f<'a>(a0: &mut FileWriter<'a>, a1: &rdb::Pending) -> std::io::Result<()> { FileWriter::<'a>::pending(a0, a1) } }
    { fn f<'a>(a0: &mut FileWriter<'a>, a1: &[u8], a2: u64, a3: Option<u64>) -> std::io::Result<()> { FileWriter::<'a>::consumer(a0, a1, a2, a3) } }
    { fn f<'a>(a0: &mut FileWriter<'a>, a1: rdb::Id) -> std::io::Result<()> { FileWriter::<'a>::owned(a0, a1) } }
    { fn f<'a>(a0: FileWriter<'a>) -> std::io::Result<u64> { FileWriter::<'a>::finish(a0) } }
    { fn f<'it, 'a>(it: &'it FileWriter<'a>) -> &'it (impl ?Sized + Unpin) { it } }
    { fn f<'a>(it: Key<'a>) { let _: Key<'a> = Key { name: any::<&'a [u8]>(), deadline_ms: any::<u64>() }; } }
    { fn f<'it, 'a>(it: &'it Key<'a>) -> &'it (impl ?Sized + Clone + Copy + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&mut NodeCount, &[bytes::Bytes]) = NodeCount::add; } }
    { fn f<'it>(it: &'it NodeCount) -> &'it (impl ?Sized + Default + Send + Sync + Unpin) { it } }
    { fn f(it: StreamTotals) { StreamTotals { entries: any::<u64>(), first: any::<rdb::Id>(), last: any::<rdb::Id>(), deleted: any::<rdb::Id>(), added: any::<u64>(), groups: any::<u64>() }; } }
    { fn f<'it>(it: &'it StreamTotals) -> &'it (impl ?Sized + Clone + Copy + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&[u8]) -> usize = rdb::string_bytes_max; } }
    { fn f(it: Algorithm) { Algorithm::Flat; Algorithm::Hnsw; Algorithm::SvsVamana; match it { Algorithm::Flat { .. } | Algorithm::Hnsw { .. } | Algorithm::SvsVamana { .. } => {} } } }
    { fn f<'it>(it: &'it Algorithm) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it Algorithm) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f<'it>(it: &'it Buffers) -> &'it (impl ?Sized + Default + Send + Sync + Unpin) { it } }
    { fn f() { let _: u32 = search::DIMENSIONS_MAX; } }
    { fn f(it: search::Document) { search::Document { fields: any::<Vec<search::Values>>() }; } }
    { fn f() { let _: for<'it> fn(&'it search::Document, usize) -> &'it search::Values = search::Document::values; } }
    { fn f() { let _: fn(&search::Document) -> usize = search::Document::bytes; } }
    { fn f<E>(a0: &Schema, a1: &mut json::Budget<'_>, a2: impl FnMut(&[u8]) -> Result<Option<bytes::Bytes>, E>) -> Result<Result<search::Document, search::Failure>, E> { search::Document::of_hash::<E>(a0, a1, a2) } }
    { fn f() { let _: fn(&Schema, &[Path], &[u8], &mut json::Budget<'_>) -> Result<search::Document, search::Failure> = search::Document::of_json; } }
    { fn f<'it>(it: &'it search::Document) -> &'it (impl ?Sized + Clone + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: search::Element) { search::Element::Float32; search::Element::Float64; search::Element::Float16; search::Element::BFloat16; search::Element::Int8; search::Element::Uint8; match it { search::Element::Float32 { .. } | search::Element::Float64 { .. } | search::Element::Float16 { .. } | search::Element::BFloat16 { .. } | search::Element::Int8 { .. } | search::Element::Uint8 { .. } => {} } } }
    { fn f<'it>(it: &'it search::Element) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug + std::hash::Hash) { it } }
    { fn f<'it, 'de>(it: &'it search::Element) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f<'x, E: Evidence>(a0: (&'x Schema, &'x Tree<'x>), a1: Option<&'x Formula>, a2: E, a3: &'x mut Buffers) -> Result<Option<f64>, <E as Evidence>::Error> { Evaluator::<'x, E>::run(a0, a1, a2, a3) } }
    { fn f<'it, 'x, E>(it: &'it Evaluator<'x, E>) -> &'it (impl ?Sized + Send) where E: Send { it } }
    { fn f<'it, 'x, E>(it: &'it Evaluator<'x, E>) -> &'it (impl ?Sized + Sync) where E: Sync { it } }
    { fn f<'it, 'x, E>(it: &'it Evaluator<'x, E>) -> &'it (impl ?Sized + Unpin) where E: Unpin { it } }
    { struct It<Marker, AnyError>(Marker, AnyError); impl<Marker, AnyError> Evidence for It<Marker, AnyError> where AnyError:  {
        type Error = AnyError;
        fn spend(self: &Self, _: usize) -> Result<(), <Self as Evidence>::Error> { any() }
        fn postings(self: &mut Self, _: usize, _: bool, _: impl FnMut(f64, &[u8])) -> Result<(), <Self as Evidence>::Error> { any() }
        fn holds(self: &mut Self, _: usize, _: &search::Filter) -> Result<bool, <Self as Evidence>::Error> { any() }
        fn norms(self: &mut Self) -> Result<Norms, <Self as Evidence>::Error> { any() }
    } }
    { struct It<Marker, AnyError>(Marker, AnyError); impl<Marker, AnyError> Evidence for It<Marker, AnyError> where AnyError:  {
        type Error = AnyError;
        fn spend(self: &Self, _: usize) -> Result<(), <Self as Evidence>::Error> { any() }
        fn postings(self: &mut Self, _: usize, _: bool, _: impl FnMut(f64, &[u8])) -> Result<(), <Self as Evidence>::Error> { any() }
        fn holds(self: &mut Self, _: usize, _: &search::Filter) -> Result<bool, <Self as Evidence>::Error> { any() }
        fn norms(self: &mut Self) -> Result<Norms, <Self as Evidence>::Error> { any() }
        fn frequencies(self: &mut Self, _: usize, _: bool, _: impl FnMut(f64, u32, u32)) -> Result<bool, <Self as Evidence>::Error> { any() }
        fn positions(self: &mut Self, _: usize, _: impl FnMut(u16, u32)) -> Result<bool, <Self as Evidence>::Error> { any() }
    } }
    { fn f() { let _: usize = search::FIELDS_MAX; } }
    { fn f(it: search::Failure) { search::Failure::Invalid(any::<String>()); search::Failure::Exceeded; match it { search::Failure::Invalid { .. } | search::Failure::Exceeded { .. } => {} } } }
    { fn f<'it>(it: &'it search::Failure) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Family) { Family::Word; Family::Stem; Family::Tag(any::<usize>()); match it { Family::Word { .. } | Family::Stem { .. } | Family::Tag { .. } => {} } } }
    { fn f() { let _: fn(Family, &[u8]) -> Vec<u8> = Family::prefix; } }
    { fn f() { let _: fn(Family, &[u8]) -> Vec<u8> = Family::term; } }
    { fn f() { let _: fn(Family, &[u8]) -> Option<&[u8]> = Family::text_of; } }
    { fn f<'it>(it: &'it Family) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: search::Field) { search::Field { path: any::<bytes::Bytes>(), name: any::<bytes::Bytes>(), kind: any::<FieldKind>(), is_sortable: any::<bool>(), is_unnormalized: any::<bool>(), is_indexed: any::<bool>(), indexes_empty: any::<bool>(), indexes_missing: any::<bool>(), has_suffix_trie: any::<bool>() }; } }
    { fn f() { let _: fn(bytes::Bytes, FieldKind) -> search::Field = search::Field::new; } }
    { fn f() { let _: for<'it> fn(&'it search::Field) -> Option<&'it VectorField> = search::Field::vector; } }
    { fn f<'it>(it: &'it search::Field) -> &'it (impl ?Sized + Clone + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it search::Field) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f(it: FieldKind) { FieldKind::Tag { separator: any::<Option<u8>>(), is_case_sensitive: any::<bool>() }; FieldKind::Numeric; FieldKind::Text { weight: any::<f64>(), is_stemmed: any::<bool>() }; FieldKind::Vector(any::<VectorField>()); FieldKind::Geo; match it { FieldKind::Tag { .. } | FieldKind::Numeric { .. } | FieldKind::Text { .. } | FieldKind::Vector { .. } | FieldKind::Geo { .. } => {} } } }
    { fn f() { let _: fn(&FieldKind) -> &'static str = FieldKind::name; } }
    { fn f<'it>(it: &'it FieldKind) -> &'it (impl ?Sized + Clone + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it FieldKind) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f(it: search::Filter) { search::Filter::All; search::Filter::None; search::Filter::And(any::<Vec<search::Filter>>()); search::Filter::Or(any::<Vec<search::Filter>>()); search::Filter::Not(any::<Box<search::Filter>>()); search::Filter::Optional(any::<Box<search::Filter>>()); search::Filter::Weighted(any::<Box<search::Filter>>(), any::<f64>()); search::Filter::Tag { field: any::<usize>(), pattern: any::<search::Pattern>() }; search::Filter::Numeric { field: any::<usize>(), range: any::<Range>() }; search::Filter::Word { fields: any::<Vec<usize>>(), pattern: any::<search::Pattern>() }; search::Filter::Phrase { fields: any::<Vec<usize>>(), words: any::<Vec<search::Pattern>>(), weights: any::<Vec<f64>>(), slop: any::<u32>(), in_order: any::<bool>() }; search::Filter::Missing { field: any::<usize>() }; search::Filter::VectorRange { field: any::<usize>(), vector: any::<Vector>(), radius: any::<f64>() }; search::Filter::GeoRadius { field: any::<usize>(), centre: any::<search::Point>(), radius_m: any::<f64>() }; match it { search::Filter::All { .. } | search::Filter::None { .. } | search::Filter::And { .. } | search::Filter::Or { .. } | search::Filter::Not { .. } | search::Filter::Optional { .. } | search::Filter::Weighted { .. } | search::Filter::Tag { .. } | search::Filter::Numeric { .. } | search::Filter::Word { .. } | search::Filter::Phrase { .. } | search::Filter::Missing { .. } | search::Filter::VectorRange { .. } | search::Filter::GeoRadius { .. } => {} } } }
    { fn f() { let _: fn(&search::Filter, fn(&search::Filter) -> bool) -> bool = search::Filter::contains; } }
    { fn f() { let _: fn(&search::Filter) -> bool = search::Filter::asks_for_ranking; } }
    { fn f<'it>(it: &'it search::Filter) -> &'it (impl ?Sized + Clone + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Language) { Language::English; Language::Danish; Language::Dutch; Language::Finnish; Language::French; Language::German; Language::Hungarian; Language::Italian; Language::Norwegian; Language::Portuguese; Language::Romanian; Language::Russian; Language::Spanish; Language::Swedish; Language::Turkish; match it { Language::English { .. } | Language::Danish { .. } | Language::Dutch { .. } | Language::Finnish { .. } | Language::French { .. } | Language::German { .. } | Language::Hungarian { .. } | Language::Italian { .. } | Language::Norwegian { .. } | Language::Portuguese { .. } | Language::Romanian { .. } | Language::Russian { .. } | Language::Spanish { .. } | Language::Swedish { .. } | Language::Turkish { .. } => {} } } }
    { fn f() { let _: fn(&[u8]) -> Option<Language> = Language::named; } }
    { fn f() { let _: fn(Language) -> &'static str = Language::name; } }
    { fn f<'it>(it: &'it Language) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it Language) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f<'f>(it: Leaf<'f>) { let _: Wanted<'f> = it.wanted; let _: usize = it.last_field; } }
    { fn f<'own>(a0: &Leaf<'own>) -> bool { Leaf::<'own>::is_restricted(a0) } }
    { fn f<'own>(a0: &Leaf<'own>, a1: &Schema, a2: &[u8]) -> bool { Leaf::<'own>::accepts(a0, a1, a2) } }
    { fn f<'it, 'f>(it: &'it Leaf<'f>) -> &'it (impl ?Sized + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'m, P>(it: Matcher<'m, P>) { let _: Matcher<'m, P> = Matcher { schema: any::<&'m Schema>(), document: any::<&'m search::Document>(), probe: any::<P>() }; } }
    { fn f<'own, P: search::Probe>(a0: &Matcher<'own, P>, a1: &search::Filter) -> Result<bool, <P as search::Probe>::Error> { Matcher::<'own, P>::matches(a0, a1) } }
    { fn f<'it, 'm, P>(it: &'it Matcher<'m, P>) -> &'it (impl ?Sized + Send) where P: Send { it } }
    { fn f<'it, 'm, P>(it: &'it Matcher<'m, P>) -> &'it (impl ?Sized + Sync) where P: Sync { it } }
    { fn f<'it, 'm, P>(it: &'it Matcher<'m, P>) -> &'it (impl ?Sized + Unpin) where P: Unpin { it } }
    { fn f(it: Metric) { Metric::L2; Metric::InnerProduct; Metric::Cosine; match it { Metric::L2 { .. } | Metric::InnerProduct { .. } | Metric::Cosine { .. } => {} } } }
    { fn f<'it>(it: &'it Metric) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug + std::hash::Hash) { it } }
    { fn f<'it, 'de>(it: &'it Metric) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f(it: search::Node) { search::Node::All; search::Node::None; search::Node::And(any::<Vec<search::Node>>()); search::Node::Or(any::<Vec<search::Node>>()); search::Node::Not(any::<Box<search::Node>>()); search::Node::Optional(any::<Box<search::Node>>()); search::Node::Weighted(any::<Box<search::Node>>(), any::<f64>()); search::Node::Terms(any::<std::ops::Range<usize>>()); search::Node::Phrase { words: any::<Vec<(std::ops::Range<usize>, f64)>>(), slop: any::<u32>(), in_order: any::<bool>() }; search::Node::Value { leaf: any::<usize>(), is_boosted: any::<bool>() }; match it { search::Node::All { .. } | search::Node::None { .. } | search::Node::And { .. } | search::Node::Or { .. } | search::Node::Not { .. } | search::Node::Optional { .. } | search::Node::Weighted { .. } | search::Node::Terms { .. } | search::Node::Phrase { .. } | search::Node::Value { .. } => {} } } }
    { fn f<'it>(it: &'it search::Node) -> &'it (impl ?Sized + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Norms) { Norms { length: any::<u32>(), highest: any::<u32>() }; } }
    { fn f<'it>(it: &'it Norms) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: search::Pattern) { search::Pattern::Exact(any::<Vec<u8>>()); search::Pattern::Stemmed { word: any::<Vec<u8>>(), stem: any::<Vec<u8>>() }; search::Pattern::Prefix(any::<Vec<u8>>()); search::Pattern::Suffix(any::<Vec<u8>>()); search::Pattern::Infix(any::<Vec<u8>>()); search::Pattern::Wildcard(any::<Vec<u8>>()); search::Pattern::Fuzzy(any::<Vec<u8>>(), any::<u8>()); match it { search::Pattern::Exact { .. } | search::Pattern::Stemmed { .. } | search::Pattern::Prefix { .. } | search::Pattern::Suffix { .. } | search::Pattern::Infix { .. } | search::Pattern::Wildcard { .. } | search::Pattern::Fuzzy { .. } => {} } } }
    { fn f() { let _: fn(Vec<u8>, Language) -> search::Pattern = search::Pattern::stemmed; } }
    { fn f() { let _: for<'it> fn(&'it search::Pattern) -> &'it [u8] = search::Pattern::fixed_start; } }
    { fn f() { let _: fn(&search::Pattern, &[u8], Option<Language>) -> bool = search::Pattern::matches; } }
    { fn f() { let _: fn(&search::Pattern, &[u8]) -> bool = search::Pattern::finds; } }
    { fn f() { let _: for<'it> fn(&'it search::Pattern) -> &'it [u8] = search::Pattern::text; } }
    { fn f() { let _: fn(&search::Pattern, &[u8]) -> usize = search::Pattern::work; } }
    { fn f<'it>(it: &'it search::Pattern) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(f64, f64) -> Option<search::Point> = search::Point::new; } }
    { fn f() { let _: fn(&[u8]) -> Option<search::Point> = search::Point::parse; } }
    { fn f() { let _: fn(search::Point, search::Point) -> f64 = search::Point::distance_m; } }
    { fn f() { let _: fn(search::Point, f64) -> Range = search::Point::latitudes_within; } }
    { fn f<'it>(it: &'it search::Point) -> &'it (impl ?Sized + Clone + Copy + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'p>(it: Posting<'p>) { let _: Posting<'p> = Posting { term: any::<&'p [u8]>(), text: any::<&'p [u8]>(), payload: any::<&'p [u8]>() }; } }
    { fn f<'it, 'p>(it: &'it Posting<'p>) -> &'it (impl ?Sized + Clone + Copy + Send + Sync + Unpin) { it } }
    { fn f(it: Postings) { let _: Norms = it.norms; } }
    { fn f(a0: &Schema, a1: &search::Document, a2: impl Fn(usize) -> bool) -> Postings { Postings::of(a0, a1, a2) } }
    { fn f<'it>(a0: &'it Postings) -> impl std::iter::ExactSizeIterator<Item = Posting<'it>> { Postings::iter(a0) } }
    { fn f<'p>(a0: &'p Postings, a1: &'p [u8]) -> impl std::iter::Iterator<Item = Posting<'p>> { Postings::starting_with(a0, a1) } }
    { fn f<'p>(a0: &'p Postings, a1: &'p Postings) -> impl std::iter::Iterator<Item = (&'p [u8], Option<&'p [u8]>)> { Postings::changes_to(a0, a1) } }
    { fn f<'it>(it: &'it Postings) -> &'it (impl ?Sized + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { struct It<Marker, AnyError>(Marker, AnyError); impl<Marker, AnyError> search::Probe for It<Marker, AnyError> where AnyError:  {
        type Error = AnyError;
        fn spend(self: &Self, _: usize) -> Result<(), <Self as search::Probe>::Error> { any() }
        fn distance(self: &Self, _: usize, _: &Vector) -> Result<Option<f64>, <Self as search::Probe>::Error> { any() }
    } }
    { fn f(it: *mut Range) { let _: *mut ((std::ops::Bound<f64>, std::ops::Bound<f64>)) = it; } }
    { fn f(it: Schema) { Schema { source: any::<search::Source>(), prefixes: any::<Vec<bytes::Bytes>>(), fields: any::<Vec<search::Field>>(), language: any::<Language>(), stop_words: any::<Option<std::collections::BTreeSet<bytes::Bytes>>>(), score: any::<f64>(), options: any::<Vec<String>>() }; } }
    { fn f() { let _: fn(search::Source) -> Schema = Schema::new; } }
    { fn f<'w>(a0: &mut Schema, a1: impl std::iter::IntoIterator<Item = &'w [u8]>) { Schema::set_stop_words(a0, a1) } }
    { fn f() { let _: fn(&Schema, &[u8]) -> bool = Schema::is_stop_word; } }
    { fn f() { let _: for<'it> fn(&'it Schema, &[u8]) -> Option<(usize, &'it search::Field)> = Schema::field; } }
    { fn f() { let _: fn(&Schema) -> Vec<usize> = Schema::text_fields; } }
    { fn f() { let _: fn(&Schema) -> Result<(), SchemaError> = Schema::validate; } }
    { fn f() { let _: fn(&Schema) -> Result<Vec<Path>, SchemaError> = Schema::paths; } }
    { fn f<'it>(it: &'it Schema) -> &'it (impl ?Sized + Clone + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it Schema) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f(it: SchemaError) { SchemaError::DuplicateField(any::<bytes::Bytes>()); SchemaError::InvalidPath(any::<bytes::Bytes>()); SchemaError::Dimensions; SchemaError::TooMany(any::<usize>(), any::<&'static str>()); match it { SchemaError::DuplicateField { .. } | SchemaError::InvalidPath { .. } | SchemaError::Dimensions { .. } | SchemaError::TooMany { .. } => {} } } }
    { fn f<'it>(it: &'it SchemaError) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::error::Error + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f(it: search::Source) { search::Source::Hash; search::Source::Json; match it { search::Source::Hash { .. } | search::Source::Json { .. } => {} } } }
    { fn f<'it>(it: &'it search::Source) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it search::Source) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f(it: TermRange) { TermRange { first: any::<Vec<u8>>(), last: any::<Vec<u8>>() }; } }
    { fn f() { let _: fn(usize, &[u8]) -> TermRange = TermRange::of_text; } }
    { fn f() { let _: fn(usize, &[u8]) -> TermRange = TermRange::of_stem; } }
    { fn f() { let _: fn(usize, &search::Pattern) -> Option<Vec<TermRange>> = TermRange::of_pattern; } }
    { fn f() { let _: fn(usize) -> TermRange = TermRange::of_missing; } }
    { fn f() { let _: fn(usize, Range) -> TermRange = TermRange::of_numbers; } }
    { fn f() { let _: fn(usize, &search::Field, bool) -> Option<TermRange> = TermRange::of_order; } }
    { fn f<'it>(it: &'it TermRange) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(a0: &Schema, a1: &search::Document, a2: impl Fn(usize) -> bool) -> (Terms, u64) { Terms::of_version_3(a0, a1, a2) } }
    { fn f(a0: &Schema, a1: &search::Document, a2: impl Fn(usize) -> bool) -> Terms { Terms::of(a0, a1, a2) } }
    { fn f() { let _: fn(usize, &search::Field, &search::Values) -> Terms = Terms::of_order; } }
    { fn f() { let _: fn(&[u8]) -> bool = Terms::is_cut; } }
    { fn f<'it>(a0: &'it Terms) -> impl std::iter::ExactSizeIterator<Item = &'it [u8]> { Terms::iter(a0) } }
    { fn f<'t>(a0: &'t Terms, a1: &'t Terms) -> impl std::iter::Iterator<Item = &'t [u8]> { Terms::without(a0, a1) } }
    { fn f() { let _: fn(&[u8]) -> Option<&[u8]> = Terms::skip_one; } }
    { fn f<'it>(it: &'it Terms) -> &'it (impl ?Sized + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'f>(it: Tree<'f>) { let _: Tree<'f> = Tree { root: any::<search::Node>(), leaves: any::<Vec<Leaf<'f>>>() }; } }
    { fn f<'f>(a0: &Schema, a1: &'f search::Filter) -> Tree<'f> { Tree::<'f>::new(a0, a1) } }
    { fn f<'it, 'f>(it: &'it Tree<'f>) -> &'it (impl ?Sized + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: search::Values) { search::Values::Missing; search::Values::Strings(any::<Vec<bytes::Bytes>>()); search::Values::Numbers(any::<Vec<f64>>()); search::Values::Vectors(any::<Option<bytes::Bytes>>()); match it { search::Values::Missing { .. } | search::Values::Strings { .. } | search::Values::Numbers { .. } | search::Values::Vectors { .. } => {} } } }
    { fn f<'it>(it: &'it search::Values) -> &'it (impl ?Sized + Clone + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&VectorField, &[u8]) -> Option<Vector> = Vector::parse; } }
    { fn f<'it>(it: &'it Vector) -> &'it (impl ?Sized + Clone + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: VectorField) { VectorField { element: any::<search::Element>(), dimensions: any::<u32>(), metric: any::<Metric>(), algorithm: any::<Algorithm>(), options: any::<Vec<(String, String)>>() }; } }
    { fn f() { let _: fn(&VectorField) -> usize = VectorField::bytes; } }
    { fn f() { let _: fn(&VectorField) -> usize = VectorField::stored_bytes; } }
    { fn f<'it>(it: &'it VectorField) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it VectorField) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f() { let _: fn(&VectorField, usize) -> Vectors = Vectors::with_capacity; } }
    { fn f() { let _: fn(&VectorField, &[u8]) -> Vectors = Vectors::decode; } }
    { fn f() { let _: fn(&mut Vectors, &[u8]) -> usize = Vectors::extend; } }
    { fn f() { let _: fn(&Vectors) -> usize = Vectors::capacity; } }
    { fn f() { let _: fn(&mut Vectors, usize) = Vectors::reserve; } }
    { fn f() { let _: fn(&mut Vectors, usize, &[u8]) = Vectors::overwrite; } }
    { fn f(a0: &Vectors, a1: impl std::iter::Iterator<Item = std::ops::Range<usize>> + Clone) -> Vectors { Vectors::select(a0, a1) } }
    { fn f() { let _: fn(&Vectors) -> std::ops::Range<usize> = Vectors::positions; } }
    { fn f() { let _: fn(&Vectors, std::ops::Range<usize>, &Vector) -> f64 = Vectors::distance; } }
    { fn f<'it>(it: &'it Vectors) -> &'it (impl ?Sized + Clone + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'f>(it: Wanted<'f>) { let _: Wanted<'f> = Wanted::Terms(any::<Family>(), any::<Vec<Vec<u8>>>()); let _: Wanted<'f> = Wanted::Expansion(any::<Family>(), any::<&'f search::Pattern>()); let _: Wanted<'f> = Wanted::Value(any::<&'f search::Filter>()); match it { Wanted::Terms { .. } | Wanted::Expansion { .. } | Wanted::Value { .. } => {} } } }
    { fn f<'it, 'f>(it: &'it Wanted<'f>) -> &'it (impl ?Sized + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Edition) { Edition::Version3; Edition::Current; match it { Edition::Version3 { .. } | Edition::Current { .. } => {} } } }
    { fn f<'it>(it: &'it Edition) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&[u8], &search::query::Parameters, Edition, &mut (dyn FnMut(&[u8]) -> Result<usize, QueryError> + '_)) -> Result<Expression, QueryError> = Expression::parse; } }
    { fn f() { let _: fn(&Expression, &[search::aggregate::Value], &mut json::Budget<'_>) -> Result<search::aggregate::Value, QueryError> = Expression::evaluate; } }
    { fn f<'it>(it: &'it Expression) -> &'it (impl ?Sized + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'s>(a0: &'s [search::aggregate::Step], a1: Edition) -> Pipeline<'s> { Pipeline::<'s>::new(a0, a1) } }
    { fn f<'s>(a0: &mut Pipeline<'s>, a1: &mut json::Budget<'_>) -> Vec<search::aggregate::Row> { Pipeline::<'s>::take_results(a0, a1) } }
    { fn f<'s>(a0: &mut Pipeline<'s>, a1: search::aggregate::Row, a2: &mut json::Budget<'_>) -> Result<(), QueryError> { Pipeline::<'s>::push(a0, a1, a2) } }
    { fn f<'s>(a0: Pipeline<'s>, a1: &mut json::Budget<'_>) -> Result<(usize, Vec<search::aggregate::Row>), QueryError> { Pipeline::<'s>::finish(a0, a1) } }
    { fn f<'it, 's>(it: &'it Pipeline<'s>) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f(it: Reducer) { Reducer::Count; Reducer::CountDistinct; Reducer::Sum; Reducer::Min; Reducer::Max; Reducer::Avg; Reducer::StdDev; Reducer::Quantile(any::<f64>()); Reducer::ToList; Reducer::FirstValue { by: any::<Option<(usize, bool)>>() }; Reducer::RandomSample(any::<usize>()); match it { Reducer::Count { .. } | Reducer::CountDistinct { .. } | Reducer::Sum { .. } | Reducer::Min { .. } | Reducer::Max { .. } | Reducer::Avg { .. } | Reducer::StdDev { .. } | Reducer::Quantile { .. } | Reducer::ToList { .. } | Reducer::FirstValue { .. } | Reducer::RandomSample { .. } => {} } } }
    { fn f<'it>(it: &'it Reducer) -> &'it (impl ?Sized + Clone + Copy + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: *mut search::aggregate::Row) { let _: *mut (Vec<search::aggregate::Value>) = it; } }
    { fn f(it: search::aggregate::Step) { search::aggregate::Step::Apply(any::<Expression>(), any::<usize>()); search::aggregate::Step::Filter(any::<Expression>()); search::aggregate::Step::Group(any::<Vec<usize>>(), any::<Vec<(Reducer, usize)>>()); search::aggregate::Step::Arrange { keys: any::<Vec<(usize, bool)>>(), offset: any::<usize>(), count: any::<usize>() }; match it { search::aggregate::Step::Apply { .. } | search::aggregate::Step::Filter { .. } | search::aggregate::Step::Group { .. } | search::aggregate::Step::Arrange { .. } => {} } } }
    { fn f<'it>(it: &'it search::aggregate::Step) -> &'it (impl ?Sized + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: search::aggregate::Value) { search::aggregate::Value::Number(any::<f64>()); search::aggregate::Value::Text(any::<bytes::Bytes>()); search::aggregate::Value::List(any::<Vec<search::aggregate::Value>>()); search::aggregate::Value::Null; search::aggregate::Value::Undefined; search::aggregate::Value::Missing; match it { search::aggregate::Value::Number { .. } | search::aggregate::Value::Text { .. } | search::aggregate::Value::List { .. } | search::aggregate::Value::Null { .. } | search::aggregate::Value::Undefined { .. } | search::aggregate::Value::Missing { .. } => {} } } }
    { fn f() { let _: fn(f64) -> search::aggregate::Value = search::aggregate::Value::number; } }
    { fn f() { let _: fn(&search::aggregate::Value) -> bool = search::aggregate::Value::exists; } }
    { fn f() { let _: fn(&search::aggregate::Value) -> Option<f64> = search::aggregate::Value::to_number; } }
    { fn f() { let _: fn(&search::aggregate::Value) -> Option<bytes::Bytes> = search::aggregate::Value::to_text; } }
    { fn f() { let _: fn(&search::aggregate::Value) -> usize = search::aggregate::Value::bytes; } }
    { fn f() { let _: fn(&search::aggregate::Value, &search::aggregate::Value, bool) -> std::cmp::Ordering = search::aggregate::Value::sort_order; } }
    { fn f<'it>(it: &'it search::aggregate::Value) -> &'it (impl ?Sized + Clone + Eq + Ord + PartialEq + PartialOrd + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it search::aggregate::Value) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f() { let _: fn(f64) -> String = search::aggregate::format_number; } }
    { fn f() { let _: fn(&[u8]) -> Option<f64> = search::aggregate::parse_number; } }
    { fn f() { let _: fn(u8) -> bool = search::is_separator; } }
    { fn f<'q>(it: search::legacy::Scoring<'q>) { let _: search::legacy::Scoring<'q> = search::legacy::Scoring { scorer: any::<Scorer>(), schema: any::<&'q Schema>(), terms: any::<Vec<(&'q ScoredTerm, u64)>>(), documents: any::<u64>(), words: any::<u64>() }; } }
    { fn f<'own>(a0: &search::legacy::Scoring<'own>, a1: &search::Document, a2: &mut json::Budget<'_>) -> Result<f64, Exceeded> { search::legacy::Scoring::<'own>::score(a0, a1, a2) } }
    { fn f<'it, 'q>(it: &'it search::legacy::Scoring<'q>) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f() { let _: fn(&[u8]) -> std::borrow::Cow<'_, [u8]> = search::lower_case; } }
    { fn f() { let _: fn((f64, f64), f64, &[u8]) -> Result<Circle, QueryError> = Circle::new; } }
    { fn f<'it>(it: &'it Circle) -> &'it (impl ?Sized + Clone + Copy + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: usize = search::query::DEPTH_MAX; } }
    { fn f(it: Dialect) { Dialect::One; Dialect::Two; Dialect::Three; match it { Dialect::One { .. } | Dialect::Two { .. } | Dialect::Three { .. } => {} } } }
    { fn f<'it>(it: &'it Dialect) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + Ord + PartialEq + PartialOrd + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Distance) { Distance { name: any::<bytes::Bytes>(), field: any::<usize>(), vector: any::<Vector>(), radius: any::<f64>() }; } }
    { fn f<'it>(it: &'it Distance) -> &'it (impl ?Sized + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: search::query::Options) { search::query::Options { dialect: any::<Dialect>(), parameters: any::<search::query::Parameters>(), is_verbatim: any::<bool>(), keeps_stop_words: any::<bool>(), language: any::<Option<Language>>(), text_fields: any::<Vec<bytes::Bytes>>(), proximity: any::<Proximity>(), ranges: any::<Vec<(bytes::Bytes, Range)>>(), circles: any::<Vec<(bytes::Bytes, Circle)>>(), unequal_needs_field: any::<bool>() }; } }
    { fn f<'it>(it: &'it search::query::Options) -> &'it (impl ?Sized + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: search::query::Parameters) { search::query::Parameters(any::<std::collections::BTreeMap<bytes::Bytes, bytes::Bytes>>()); } }
    { fn f() { let _: for<'it> fn(&'it search::query::Parameters, &[u8]) -> Result<&'it bytes::Bytes, QueryError> = search::query::Parameters::get; } }
    { fn f<'it>(it: &'it search::query::Parameters) -> &'it (impl ?Sized + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Proximity) { Proximity { slop: any::<Option<u32>>(), in_order: any::<bool>() }; } }
    { fn f<'it>(it: &'it Proximity) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Query) { Query { filter: any::<search::Filter>(), nearest: any::<Option<(usize, usize)>>(), distances: any::<Vec<Distance>>(), terms: any::<Vec<ScoredTerm>>() }; } }
    { fn f<'it>(it: &'it Query) -> &'it (impl ?Sized + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: QueryError) { QueryError::Invalid(any::<String>()); QueryError::Unsupported(any::<String>()); QueryError::Limit(any::<String>()); QueryError::Exceeded(any::<Exceeded>()); match it { QueryError::Invalid { .. } | QueryError::Unsupported { .. } | QueryError::Limit { .. } | QueryError::Exceeded { .. } => {} } } }
    { fn f<'it>(it: &'it QueryError) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::error::Error + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f(it: ScoredTerm) { ScoredTerm { fields: any::<Vec<usize>>(), pattern: any::<search::Pattern>(), weight: any::<f64>() }; } }
    { fn f<'it>(it: &'it ScoredTerm) -> &'it (impl ?Sized + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: usize = search::query::TOKENS_MAX; } }
    { fn f() { let _: fn(&[u8], &Schema, &search::query::Options, &mut json::Budget<'_>) -> Result<Query, QueryError> = search::query::parse; } }
    { fn f() { let _: fn(&[u8], &Schema, &search::query::Options, &mut json::Budget<'_>) -> Result<Query, QueryError> = search::query::parse_version_3; } }
    { fn f() { let _: fn(&[u8]) -> String = search::query::shown; } }
    { fn f() { let _: fn(Scorer, u64, u64, f64) -> Formula = Formula::new; } }
    { fn f() { let _: fn(&Formula, u64) -> f64 = Formula::rarity; } }
    { fn f<'it>(it: &'it Formula) -> &'it (impl ?Sized + Clone + Copy + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Scorer) { Scorer::Bm25; Scorer::Bm25Normalized; Scorer::EarlierBm25; Scorer::TfIdf; Scorer::TfIdfByLength; Scorer::DisMax; Scorer::Document; match it { Scorer::Bm25 { .. } | Scorer::Bm25Normalized { .. } | Scorer::EarlierBm25 { .. } | Scorer::TfIdf { .. } | Scorer::TfIdfByLength { .. } | Scorer::DisMax { .. } | Scorer::Document { .. } => {} } } }
    { fn f<'it>(it: &'it Scorer) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'q>(it: *mut search::scoring::Scoring<'q>) { let _: *mut (search::legacy::Scoring<'q>) = it; } }
    { fn f<'t>(a0: &search::Field, a1: &'t [u8]) -> impl std::iter::Iterator<Item = std::borrow::Cow<'t, [u8]>> + use<'t> { search::tags(a0, a1) } }
    { fn f<T>(a0: usize) -> search::top::Top<T> { search::top::Top::<T>::new(a0) } }
    { fn f<'it, T>(a0: &'it search::top::Top<T>) -> Option<&'it T> { search::top::Top::<T>::cutoff(a0) } }
    { fn f<T>(a0: &mut search::top::Top<T>, a1: T, a2: usize, a3: impl Fn(&T, &T) -> std::cmp::Ordering, a4: &mut json::Budget<'_>) -> Result<(), Exceeded> { search::top::Top::<T>::push(a0, a1, a2, a3, a4) } }
    { fn f<T, F: Fn(&T, &T) -> std::cmp::Ordering>(a0: search::top::Top<T>, a1: F, a2: &mut json::Budget<'_>) -> Result<impl std::iter::Iterator<Item = T> + use<T, F>, Exceeded> { search::top::Top::<T>::into_sorted::<F>(a0, a1, a2) } }
    { fn f<'it, T>(it: &'it search::top::Top<T>) -> &'it (impl ?Sized + Send) where T: Send { it } }
    { fn f<'it, T>(it: &'it search::top::Top<T>) -> &'it (impl ?Sized + Sync) where T: Sync { it } }
    { fn f<'it, T>(it: &'it search::top::Top<T>) -> &'it (impl ?Sized + Unpin) where T: Unpin { it } }
    { fn f() { let _: fn(&mut Vec<u8>, u64) = search::varint::put; } }
    { fn f() { let _: fn(&mut &[u8]) -> Option<u64> = search::varint::take; } }
    { fn f() { let _: fn(&mut &[u8]) -> Option<u64> = search::varint::take_irregular; } }
    { fn f(a0: &[u8]) -> impl std::iter::Iterator<Item = std::borrow::Cow<'_, [u8]>> { search::words(a0) } }
    { struct It<Marker>(Marker); impl<Marker> Backend for It<Marker> where Self: Send + Sync {
        fn with_rows(self: &Self, _: &mut dyn FnMut(&dyn Rows)) -> Result<u64, ClientRefusal> { any() }
        fn with_rows_for_long(self: &Self, _: &mut dyn FnMut(&dyn Rows)) -> Result<u64, ClientRefusal> { any() }
        fn are_memtables_sorted(self: &Self) -> bool { any() }
        fn sort_memtables(self: &Self) { any() }
        fn lease(self: &Self, _: u64) -> Result<(), ClientRefusal> { any() }
        fn follows(self: &Self) -> Result<(), ClientRefusal> { any() }
        fn may_write(self: &Self) -> Result<(), ClientRefusal> { any() }
        fn stamp_ms(self: &Self) -> u64 { any() }
        fn synced(self: &Self) -> Synced { any() }
        fn info(self: &Self) -> status::NodeInfo { any() }
        fn settings(self: &Self) -> server::NodeSettings { any() }
        fn write_snapshot(self: &Self) -> Result<(), ClientRefusal> { any() }
        fn raise_cluster_version(self: &Self, _: u16) -> Result<(), ClientRefusal> { any() }
        fn shut_down(self: &Self) { any() }
        fn hand_over(self: &Self, _: FailoverRequest) -> Result<(), FailoverRefused> { any() }
        fn abort_hand_over(self: &Self) -> bool { any() }
        fn store_failed(self: &Self, _: StoreError) { any() }
    } }
    { struct It<Marker>(Marker); impl<Marker> Backend for It<Marker> where Self: Send + Sync {
        fn with_rows(self: &Self, _: &mut dyn FnMut(&dyn Rows)) -> Result<u64, ClientRefusal> { any() }
        fn with_rows_for_long(self: &Self, _: &mut dyn FnMut(&dyn Rows)) -> Result<u64, ClientRefusal> { any() }
        fn are_memtables_sorted(self: &Self) -> bool { any() }
        fn sort_memtables(self: &Self) { any() }
        fn lease(self: &Self, _: u64) -> Result<(), ClientRefusal> { any() }
        fn follows(self: &Self) -> Result<(), ClientRefusal> { any() }
        fn may_write(self: &Self) -> Result<(), ClientRefusal> { any() }
        fn stamp_ms(self: &Self) -> u64 { any() }
        fn synced(self: &Self) -> Synced { any() }
        fn info(self: &Self) -> status::NodeInfo { any() }
        fn settings(self: &Self) -> server::NodeSettings { any() }
        fn write_snapshot(self: &Self) -> Result<(), ClientRefusal> { any() }
        fn raise_cluster_version(self: &Self, _: u16) -> Result<(), ClientRefusal> { any() }
        fn shut_down(self: &Self) { any() }
        fn hand_over(self: &Self, _: FailoverRequest) -> Result<(), FailoverRefused> { any() }
        fn abort_hand_over(self: &Self) -> bool { any() }
        fn store_failed(self: &Self, _: StoreError) { any() }
        fn scratch_space(self: &Self) -> (std::path::PathBuf, u64) { any() }
        fn confirms_read(self: &Self, _: u64) -> Result<bool, ClientRefusal> { any() }
        fn await_read_lease(self: &Self, _: ReplySlot<()>) { any() }
        fn read_barrier(self: &Self) -> Option<ReadBarrier> { any() }
        fn offers_replica_reads(self: &Self) -> bool { any() }
        fn own_config(self: &Self) -> Option<&NodeConfig> { any() }
        fn sentinel_port(self: &Self) -> SentinelPort { any() }
        fn await_read_index(self: &Self, _: ReadWaiter) { any() }
        fn change_members(self: &Self, _: MemberChange, _: ReplySlot<Result<(), ChangeError>>) { any() }
        fn join_offer(self: &Self, _: &str) -> Option<(String, MemberList)> { any() }
        fn real_time_ms(self: &Self) -> u64 { any() }
        fn stamp_us(self: &Self) -> u64 { any() }
        fn real_time_us(self: &Self) -> u64 { any() }
        fn topology(self: &Self) -> status::NodeInfo { any() }
        fn info_with_process(self: &Self) -> status::NodeInfo { any() }
        fn write_own_snapshot(self: &Self, _: u64) { any() }
        fn backup_source(self: &Self) -> Option<&node::backup::Source> { any() }
        fn snapshots(self: &Self) -> Option<SnapshotDirectory> { any() }
        fn is_raising_to(self: &Self, _: u16) -> bool { any() }
    } }
    { fn f(it: &dyn Backend) {  } }
    { fn f<'it>(it: &'it NodeBackend) -> &'it (impl ?Sized + Backend) { it } }
    { fn f(it: ClientRefusal) { ClientRefusal::Moved { address: any::<String>() }; ClientRefusal::ClusterDown(any::<std::borrow::Cow<'static, str>>()); ClientRefusal::TryAgain(any::<std::borrow::Cow<'static, str>>()); ClientRefusal::Loading; ClientRefusal::Misconf(any::<std::borrow::Cow<'static, str>>()); ClientRefusal::NoReplicas(any::<std::borrow::Cow<'static, str>>()); ClientRefusal::Busy { is_function: any::<bool>() }; ClientRefusal::Uncertain; match it { ClientRefusal::Moved { .. } | ClientRefusal::ClusterDown { .. } | ClientRefusal::TryAgain { .. } | ClientRefusal::Loading { .. } | ClientRefusal::Misconf { .. } | ClientRefusal::NoReplicas { .. } | ClientRefusal::Busy { .. } | ClientRefusal::Uncertain { .. } => {} } } }
    { fn f() { let _: fn(&ClientRefusal, Option<&[u8]>) -> Reply = ClientRefusal::reply; } }
    { fn f<'it>(it: &'it ClientRefusal) -> &'it (impl ?Sized + Clone + Eq + From<Refusal> + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: ClientSubmission) { ClientSubmission { items: any::<bytes::Bytes>(), count: any::<u32>(), charge: any::<usize>(), tracking_clients: any::<TrackingClients>(), has_scripts: any::<bool>() }; } }
    { fn f() { let _: fn(ClientSubmission, u64, Box<dyn FnOnce(node::Outcome) + Send>) -> Submission = ClientSubmission::for_driver; } }
    { fn f<'it>(it: &'it ClientSubmission) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: FailoverRefused) { FailoverRefused::UnderWay; FailoverRefused::NotMaster; FailoverRefused::NoMaster; FailoverRefused::NoReplica; FailoverRefused::NotReplica; FailoverRefused::Unfit; match it { FailoverRefused::UnderWay { .. } | FailoverRefused::NotMaster { .. } | FailoverRefused::NoMaster { .. } | FailoverRefused::NoReplica { .. } | FailoverRefused::NotReplica { .. } | FailoverRefused::Unfit { .. } => {} } } }
    { fn f<'it>(it: &'it FailoverRefused) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::error::Error + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f(it: FailoverRequest) { FailoverRequest { target: any::<server::Target>(), force: any::<bool>(), timeout_ms: any::<Option<u64>>() }; } }
    { fn f<'it>(it: &'it FailoverRequest) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: *mut server::NodeInfo) { let _: *mut (status::NodeInfo) = it; } }
    { fn f(it: NodeRole) { NodeRole::Master; NodeRole::Replica; NodeRole::Learner; match it { NodeRole::Master { .. } | NodeRole::Replica { .. } | NodeRole::Learner { .. } => {} } } }
    { fn f() { let _: fn(NodeRole) -> &'static str = NodeRole::name; } }
    { fn f<'it>(it: &'it NodeRole) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f(it: server::NodeSettings) { server::NodeSettings { debug_command: any::<Allowed>(), script_limits: any::<ScriptLimits>(), once_ttl_seconds: any::<u64>() }; } }
    { fn f<'it>(it: &'it server::NodeSettings) -> &'it (impl ?Sized + Clone + Copy + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: *mut server::PeerInfo) { let _: *mut (status::PeerInfo) = it; } }
    { fn f<'a>(a0: &'a directory::ServerOptions, a1: &'a server::startup::Host) -> std::pin::Pin<Box<dyn std::future::Future<Output = anyhow::Result<LoadOutcome>> + Send + 'a>> { server::Server::load(a0, a1) } }
    { fn f() { let _: fn(LoadedNode, &server::startup::Host) -> std::pin::Pin<Box<dyn std::future::Future<Output = anyhow::Result<server::Server>> + Send + '_>> = server::Server::start; } }
    { fn f(a0: &server::Server) -> impl Fn() -> status::NodeInfo + Send + use<> { server::Server::info_source(a0) } }
    { async fn f(a0: server::Server, a1: impl std::ops::AsyncFnMut()) -> Ended { server::Server::run(a0, a1).await } }
    { fn f<'it>(it: &'it server::Server) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f(it: *mut server::ServerOptions) { let _: *mut (directory::ServerOptions) = it; } }
    { fn f() { let _: fn(std::sync::Arc<Shared>, u64, String, String) -> Session = Session::new; } }
    { fn f() { let _: fn(Session, std::sync::Arc<server::registry::Client>) -> Session = Session::connected; } }
    { fn f() { let _: fn(&mut Session, Option<&[u8]>, &dyn Backend) = Session::open; } }
    { fn f() { let _: fn(&Session) -> bool = Session::is_authenticated; } }
    { fn f() { let _: fn(&Session) -> bool = Session::knows_users; } }
    { fn f() { let _: fn(&Session) -> Protocol = Session::protocol; } }
    { fn f() { let _: fn(&Session) -> bool = Session::is_read_only; } }
    { fn f() { let _: fn(&Session) -> bool = Session::is_replaced; } }
    { fn f() { let _: fn(&Session) -> bool = Session::is_listener; } }
    { fn f() { let _: fn(&Session) -> bool = Session::is_blocked; } }
    { fn f() { let _: fn(&Session) -> bool = Session::is_blocked_and_unserved; } }
    { fn f() { let _: fn(&Session) -> bool = Session::has_pop_in_flight; } }
    { fn f() { let _: fn(&Session) -> Option<Access> = Session::access; } }
    { fn f() { let _: fn(&mut Session, &mut std::collections::VecDeque<resp::Request>, &mut bytes::BytesMut, &dyn Backend) -> server::Step = Session::handle; } }
    { fn f() { let _: fn(&mut Session, &mut std::collections::VecDeque<resp::Request>, &mut bytes::BytesMut, &dyn Backend) -> server::Step = Session::handle_blocking; } }
    { fn f() { let _: fn(&mut Session, Result<SubmissionReplies, ClientRefusal>, &mut bytes::BytesMut) = Session::complete; } }
    { fn f() { let _: fn(&mut Session, &mut bytes::BytesMut) = Session::deliver; } }
    { fn f() { let _: fn(&Session) -> bool = Session::needs_outcome; } }
    { fn f() { let _: fn(&mut Session, &dyn Backend) = Session::close; } }
    { fn f<'it>(it: &'it Session) -> &'it (impl ?Sized + Send + Unpin) { it } }
    { fn f(it: Shared) { let _: Clients = it.clients; let _: Users = it.users; let _: Statistics = it.stats; let _: Broker = it.pubsub; let _: std::sync::Arc<Blocked> = it.blocked; let _: std::sync::OnceLock<std::sync::Arc<node::Eviction>> = it.eviction; let _: server::parameters::Parameters = it.parameters; let _: server::threads::relay::Relay = it.relay; let _: NodeTls = it.tls; } }
    { fn f() { let _: fn(u64) -> Shared = Shared::new; } }
    { fn f(a0: Shared, a1: impl Fn() -> u64 + Send + Sync + 'static, a2: impl Fn() -> u64 + Send + Sync + 'static) -> Shared { Shared::with_clocks(a0, a1, a2) } }
    { fn f() { let _: fn(Shared, Users) -> Shared = Shared::with_users; } }
    { fn f() { let _: fn(Shared, fn() -> UnwrittenLog) -> Shared = Shared::with_log; } }
    { fn f() { let _: fn(Shared, NodeTls) -> Shared = Shared::with_tls; } }
    { fn f() { let _: fn(Shared, UnauthenticatedPorts) -> Shared = Shared::with_exposed; } }
    { fn f() { let _: fn(&Shared, std::sync::Arc<ClientRegistry>) = Shared::set_registry; } }
    { fn f<'it>(it: &'it Shared) -> &'it (impl ?Sized + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: server::Step) { server::Step::Idle; server::Step::Submit(any::<ClientSubmission>()); server::Step::Park(any::<Option<std::time::Duration>>()); server::Step::Long; server::Step::Close; match it { server::Step::Idle { .. } | server::Step::Submit { .. } | server::Step::Park { .. } | server::Step::Long { .. } | server::Step::Close { .. } => {} } } }
    { fn f<'it>(it: &'it server::Step) -> &'it (impl ?Sized + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Synced) { Synced { here: any::<u64>(), others: any::<Vec<u64>>() }; } }
    { fn f<'it>(it: &'it Synced) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: server::Target) { server::Target::Any; server::Target::Node(any::<String>()); server::Target::Own; match it { server::Target::Any { .. } | server::Target::Node { .. } | server::Target::Own { .. } => {} } } }
    { fn f<'it>(it: &'it server::Target) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Access) { Access::Adds; Access::Removes; Access::Mixed(any::<u64>()); match it { Access::Adds { .. } | Access::Removes { .. } | Access::Mixed { .. } => {} } } }
    { fn f<'it>(it: &'it Access) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'it>(it: &'it Permit) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f(a0: &std::sync::Arc<Phases>, a1: Access, a2: impl FnOnce(Permit) + Send + 'static) { Phases::enter(a0, a1, a2) } }
    { fn f() { let _: fn(&Phases) -> bool = Phases::is_running; } }
    { fn f<'it>(it: &'it Phases) -> &'it (impl ?Sized + Default + Send + Sync + Unpin) { it } }
    { fn f(it: Blocked) { let _: std::sync::Arc<Phases> = it.phases; } }
    { fn f() { let _: fn(&Blocked, std::sync::Arc<Propose>) = Blocked::propose_with; } }
    { fn f() { let _: fn(&Blocked) -> usize = Blocked::count; } }
    { fn f() { let _: fn(&Blocked) -> (usize, usize) = Blocked::keys; } }
    { fn f() { let _: fn(&Blocked) = Blocked::call_readers; } }
    { fn f() { let _: fn(&std::sync::Arc<Blocked>) = Blocked::swapped; } }
    { fn f() { let _: fn(&std::sync::Arc<Blocked>, &[ReadyKey], Callback) = Blocked::filled; } }
    { fn f<'it>(it: &'it Blocked) -> &'it (impl ?Sized + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: server::blocking::queues::Found) { server::blocking::queues::Found::Nothing; server::blocking::queues::Found::Proposed; server::blocking::queues::Found::Answer(any::<Reply>()); server::blocking::queues::Found::Refused(any::<ClientRefusal>()); match it { server::blocking::queues::Found::Nothing { .. } | server::blocking::queues::Found::Proposed { .. } | server::blocking::queues::Found::Answer { .. } | server::blocking::queues::Found::Refused { .. } => {} } } }
    { fn f<'it>(it: &'it server::blocking::queues::Found) -> &'it (impl ?Sized + Clone + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: *mut Propose) { let _: *mut (dyn Fn(ClientSubmission, server::blocking::queues::Respond) + Send + Sync) = it; } }
    { fn f(it: *mut server::blocking::queues::Respond) { let _: *mut (Box<dyn FnOnce(Result<SubmissionReplies, ClientRefusal>) + Send>) = it; } }
    { fn f() { let _: fn(&Clients) -> usize = Clients::connected; } }
    { fn f() { let _: fn(&Clients) = Clients::close_master_clients; } }
    { fn f<'it>(it: &'it Clients) -> &'it (impl ?Sized + Default + Send + Sync + Unpin) { it } }
    { fn f() { let _: fn(u64) -> Cursors = Cursors::new; } }
    { fn f() { let _: fn(&mut Cursors, bytes::Bytes) -> u64 = Cursors::insert; } }
    { fn f() { let _: fn(&Cursors, u64) -> bool = Cursors::is_foreign; } }
    { fn f() { let _: fn(&Cursors, u64) -> Option<bytes::Bytes> = Cursors::find; } }
    { fn f<'it>(it: &'it Cursors) -> &'it (impl ?Sized + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<H: ConnectionHandler>(a0: AnyStream, a1: H, a2: Registration, a3: ConnectionLimits) -> server::connection::Connection<H> { server::connection::Connection::<H>::new(a0, a1, a2, a3) } }
    { async fn f<H: ConnectionHandler>(a0: server::connection::Connection<H>) -> Option<AnyStream> { server::connection::Connection::<H>::run(a0).await } }
    { fn f<'it, H: ConnectionHandler>(it: &'it server::connection::Connection<H>) -> &'it (impl ?Sized + Send + Unpin) { it } }
    { fn f<'it, H: ConnectionHandler>(it: &'it server::connection::Connection<H>) -> &'it (impl ?Sized + Sync) where H: Sync, <H as ConnectionHandler>::Ticket: Sync { it } }
    { struct It<Marker, AnyTicket>(Marker, AnyTicket); impl<Marker, AnyTicket> ConnectionHandler for It<Marker, AnyTicket> where Self: Send + 'static, AnyTicket: std::future::Future<Output: Send> + Send + Unpin + 'static {
        type Ticket = AnyTicket;
        fn handle(self: &mut Self, _: &mut std::collections::VecDeque<resp::Request>, _: &mut bytes::BytesMut) -> server::connection::Step<<Self as ConnectionHandler>::Ticket> { any() }
        fn resume(self: &mut Self, _: <<Self as ConnectionHandler>::Ticket as std::future::Future>::Output, _: &mut bytes::BytesMut) { any() }
    } }
    { struct It<Marker, AnyTicket>(Marker, AnyTicket); impl<Marker, AnyTicket> ConnectionHandler for It<Marker, AnyTicket> where Self: Send + 'static, AnyTicket: std::future::Future<Output: Send> + Send + Unpin + 'static {
        type Ticket = AnyTicket;
        fn handle(self: &mut Self, _: &mut std::collections::VecDeque<resp::Request>, _: &mut bytes::BytesMut) -> server::connection::Step<<Self as ConnectionHandler>::Ticket> { any() }
        fn resume(self: &mut Self, _: <<Self as ConnectionHandler>::Ticket as std::future::Future>::Output, _: &mut bytes::BytesMut) { any() }
        fn handle_blocking(self: &mut Self, _: &mut std::collections::VecDeque<resp::Request>, _: &mut bytes::BytesMut) -> server::connection::Step<<Self as ConnectionHandler>::Ticket> { any() }
        fn ends_when_closed(self: &Self) -> bool { any() }
        fn awaits_outcome(self: &Self) -> bool { any() }
        fn needs_outcome(self: &Self) -> bool { any() }
        fn is_released(self: &Self) -> bool { any() }
        fn on_close(self: &mut Self) { any() }
        fn keepalive(self: &Self) -> Option<std::time::Duration> { any() }
        fn is_authenticated(self: &Self) -> bool { any() }
        fn on_certificate(self: &mut Self, _: &[u8]) { any() }
        fn output_limit(self: &Self) -> OutputLimit { any() }
        fn on_read(self: &Self, _: usize) { any() }
        fn on_written(self: &Self, _: usize) { any() }
        fn deliver(self: &mut Self, _: &mut bytes::BytesMut) { any() }
        fn on_decode_error(self: &mut Self, _: resp::DecodeError, _: &mut bytes::BytesMut) { any() }
    } }
    { fn f<'it>(it: &'it ImmediateHandler) -> &'it (impl ?Sized + ConnectionHandler<Ticket = std::future::Ready<()>>) { it } }
    { fn f<'it>(it: &'it SessionHandler) -> &'it (impl ?Sized + ConnectionHandler<Ticket = Ticket>) { it } }
    { fn f(it: ImmediateHandler) { ImmediateHandler(any::<std::sync::Arc<dyn ImmediateReplies>>()); } }
    { fn f<'it>(it: &'it ImmediateHandler) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { struct It<Marker>(Marker); impl<Marker> ImmediateReplies for It<Marker> where Self: Send + Sync {
        fn reply(self: &Self, _: &[bytes::Bytes]) -> Reply { any() }
        fn admits_all(self: &Self) -> bool { any() }
    } }
    { struct It<Marker>(Marker); impl<Marker> ImmediateReplies for It<Marker> where Self: Send + Sync {
        fn reply(self: &Self, _: &[bytes::Bytes]) -> Reply { any() }
        fn admits_all(self: &Self) -> bool { any() }
        fn reply_to_error(self: &Self, _: resp::DecodeError) -> Reply { any() }
    } }
    { fn f(it: &dyn ImmediateReplies) {  } }
    { fn f<Ticket>(it: server::connection::Step<Ticket>) { let _: server::connection::Step<Ticket> = server::connection::Step::Idle; let _: server::connection::Step<Ticket> = server::connection::Step::Wait(any::<Ticket>()); let _: server::connection::Step<Ticket> = server::connection::Step::Long; let _: server::connection::Step<Ticket> = server::connection::Step::Close; match it { server::connection::Step::Idle { .. } | server::connection::Step::Wait { .. } | server::connection::Step::Long { .. } | server::connection::Step::Close { .. } => {} } } }
    { fn f<'it, Ticket>(it: &'it server::connection::Step<Ticket>) -> &'it (impl ?Sized + Send) where Ticket: Send { it } }
    { fn f<'it, Ticket>(it: &'it server::connection::Step<Ticket>) -> &'it (impl ?Sized + Sync) where Ticket: Sync { it } }
    { fn f<'it, Ticket>(it: &'it server::connection::Step<Ticket>) -> &'it (impl ?Sized + Unpin) where Ticket: Unpin { it } }
    { fn f<'it, Ticket: std::fmt::Debug>(it: &'it server::connection::Step<Ticket>) -> &'it (impl ?Sized + std::fmt::Debug) { it } }
    { fn f<H: ConnectionHandler>(a0: std::net::TcpListener, a1: ConnectionLimits, a2: Option<std::sync::Arc<ClientPortTls>>, a3: std::sync::Arc<IoThreads>, a4: impl Fn(std::sync::Arc<server::registry::Client>, usize) -> H + Send + Sync + 'static) -> std::io::Result<ClientListener> { ClientListener::start::<H>(a0, a1, a2, a3, a4) } }
    { fn f<H: ConnectionHandler>(a0: &mut ClientListener, a1: std::net::TcpListener, a2: impl Fn(std::sync::Arc<server::registry::Client>, usize) -> H + Send + Sync + 'static) -> std::io::Result<()> { ClientListener::add_port::<H>(a0, a1, a2) } }
    { fn f() { let _: for<'it> fn(&'it ClientListener) -> &'it std::sync::Arc<ClientRegistry> = ClientListener::registry; } }
    { fn f() { let _: for<'it> fn(&'it ClientListener) -> &'it NodeLinks = ClientListener::node_links; } }
    { fn f(a0: &ClientListener, a1: impl Fn() -> Reply + Send + Sync + 'static) { ClientListener::answer_probes_when_full(a0, a1) } }
    { async fn f(a0: &ClientListener, a1: std::time::Duration) { ClientListener::shutdown(a0, a1).await } }
    { fn f<'it>(it: &'it ClientListener) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f() { let _: for<'it> fn(&'it NodeLinks) -> &'it [tokio::runtime::Handle] = NodeLinks::threads; } }
    { fn f() { let _: fn(&NodeLinks, usize) -> std::io::Result<Pipe> = NodeLinks::connect; } }
    { async fn f(a0: &NodeLinks, a1: net::Stream, a2: &str) -> std::io::Result<net::Stream> { NodeLinks::secure(a0, a1, a2).await } }
    { async fn f(a0: NodeLinks, a1: tokio::sync::mpsc::Receiver<(Detached, std::net::SocketAddr)>) { NodeLinks::accept(a0, a1).await } }
    { fn f<'it>(it: &'it NodeLinks) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin) { it } }
    { fn f(it: ClientPortTls) { let _: Endpoint = it.endpoint; } }
    { fn f() { let _: fn(Endpoint, bool, bool) -> ClientPortTls = ClientPortTls::new; } }
    { fn f() { let _: fn(&ClientPortTls) -> bool = ClientPortTls::is_required; } }
    { fn f() { let _: fn(&ClientPortTls, &net::Stream) -> Option<String> = ClientPortTls::certified_user; } }
    { fn f<'it>(it: &'it ClientPortTls) -> &'it (impl ?Sized + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: u16 = server::discovery::cluster::SLOTS; } }
    { fn f() { let _: fn(&LastMaster, Option<NodeId>, u64) = LastMaster::record; } }
    { fn f() { let _: fn(&LastMaster) -> Option<NodeId> = LastMaster::get; } }
    { fn f() { let _: fn(&LastMaster, u64) -> u64 = LastMaster::lost_us; } }
    { fn f<'it>(it: &'it LastMaster) -> &'it (impl ?Sized + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&dyn Backend, bool) -> Reply = server::discovery::probe::reply; } }
    { fn f(a0: &str) -> impl std::iter::Iterator<Item = &str> { server::discovery::sentinel::names(a0) } }
    { fn f(it: server::discovery::sentinel_events::Event) { server::discovery::sentinel_events::Event { channel: any::<&'static str>(), message: any::<String>() }; } }
    { fn f<'it>(it: &'it server::discovery::sentinel_events::Event) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&mut server::discovery::sentinel_events::Observer, &status::NodeInfo, bool) -> Vec<server::discovery::sentinel_events::Event> = server::discovery::sentinel_events::Observer::poll; } }
    { fn f<'it>(it: &'it server::discovery::sentinel_events::Observer) -> &'it (impl ?Sized + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'a>(a0: &Topology<'a>, a1: Option<&SentinelPort>) -> Vec<server::discovery::topology::Member<'a>> { server::discovery::sentinel_port::listed_replicas(a0, a1) } }
    { fn f<'a>(a0: &Topology<'a>, a1: Option<&'a SentinelPort>) -> Vec<server::discovery::topology::Member<'a>> { server::discovery::sentinel_port::listed_sentinels(a0, a1) } }
    { fn f<'a>(it: server::discovery::topology::Member<'a>) { let _: server::discovery::topology::Member<'a> = server::discovery::topology::Member { id: any::<String>(), host: any::<&'a str>(), port: any::<u16>(), own: any::<bool>(), reachable: any::<bool>(), offset: any::<u64>(), silent_ms: any::<u64>() }; } }
    { fn f<'own>(a0: &server::discovery::topology::Member<'own>) -> String { server::discovery::topology::Member::<'own>::address(a0) } }
    { fn f<'it, 'a>(it: &'it server::discovery::topology::Member<'a>) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'a>(it: Topology<'a>) { let _: Topology<'a> = Topology { members: any::<Vec<server::discovery::topology::Member<'a>>>(), master: any::<Option<usize>>(), last_master: any::<Option<usize>>() }; } }
    { fn f<'a>(a0: &'a status::NodeInfo) -> Topology<'a> { Topology::<'a>::of(a0) } }
    { fn f<'it, 'a>(a0: &'it Topology<'a>) -> Option<&'it server::discovery::topology::Member<'a>> { Topology::<'a>::shown_master(a0) } }
    { fn f<'it, 'a>(a0: &'it Topology<'a>) -> Option<&'it server::discovery::topology::Member<'a>> { Topology::<'a>::master(a0) } }
    { fn f<'it, 'a>(a0: &'it Topology<'a>) -> impl std::iter::Iterator<Item = &'it server::discovery::topology::Member<'a>> { Topology::<'a>::replicas(a0) } }
    { fn f<'a>(a0: &Topology<'a>, a1: &server::discovery::topology::Member<'_>) -> bool { Topology::<'a>::is_up(a0, a1) } }
    { fn f<'it, 'a>(it: &'it Topology<'a>) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&str, &str) -> String = server::discovery::topology::node_id; } }
    { fn f() { let _: fn(&str) -> String = server::discovery::topology::replication_id; } }
    { fn f() { let _: fn(&str) -> String = server::discovery::topology::shard_id; } }
    { fn f() { let _: fn(&std::sync::Arc<Shared>) = server::events::expect_users; } }
    { fn f() { let _: fn(&std::sync::Arc<Shared>) = server::events::invalidate_caches; } }
    { fn f() { let _: fn(&std::sync::Arc<Shared>) = server::events::master_changed; } }
    { fn f() { let _: fn(&std::sync::Arc<Shared>, Vec<server::discovery::sentinel_events::Event>) = server::events::publish_sentinel_events; } }
    { fn f() { let _: fn(&std::sync::Arc<Shared>) = server::events::report_positions; } }
    { fn f() { let _: fn(&std::sync::Arc<Shared>, NodeEvent) = server::events::route; } }
    { fn f() { let _: fn(std::net::TcpListener, Option<std::sync::Arc<ClientPortTls>>) -> std::io::Result<HttpServer> = HttpServer::start; } }
    { fn f(a0: &HttpServer) { HttpServer::attach(a0, any::<std::sync::Arc<_>>()) } }
    { fn f<'it>(it: &'it HttpServer) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f() { let _: fn(&NodeConfig, ClientTlsMode) -> Option<String> = server::http::page_url; } }
    { fn f(it: ConnectionLimits) { ConnectionLimits { clients_max: any::<usize>(), requests: any::<RequestLimits>(), input_bytes_max: any::<usize>(), flush_timeout: any::<std::time::Duration>(), half_closed_timeout: any::<std::time::Duration>(), login_timeout: any::<std::time::Duration>() }; } }
    { fn f<'it>(it: &'it ConnectionLimits) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: usize = server::limits::LARGE_REPLY_BYTES; } }
    { fn f() { let _: usize = server::limits::OUTPUT_TURN_BYTES; } }
    { fn f() { let _: fn(&SharedOutputLimits) -> OutputLimits = SharedOutputLimits::get; } }
    { fn f() { let _: fn(&SharedOutputLimits, OutputLimits) = SharedOutputLimits::set; } }
    { fn f<'it>(it: &'it SharedOutputLimits) -> &'it (impl ?Sized + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: usize = server::limits::UNSENT_BYTES_CLOSE; } }
    { fn f() { let _: usize = server::limits::UNSENT_BYTES_MAX; } }
    { fn f(a0: Option<&str>, a1: impl Fn(&str) + Send + 'static) { server::log_level::control_with(a0, a1) } }
    { fn f() { let _: fn(&NodeBackend) -> std::sync::Arc<node::Eviction> = NodeBackend::eviction; } }
    { fn f() { let _: fn(&NodeBackend) -> Option<String> = NodeBackend::trouble; } }
    { fn f() { let _: fn(&NodeBackend) -> Option<Observation> = NodeBackend::observe; } }
    { fn f() { let _: fn(&NodeBackend) -> bool = NodeBackend::waits_for_first_leader; } }
    { fn f() { let _: fn(&NodeBackend, Option<NodeId>) = NodeBackend::master_changed; } }
    { fn f() { let _: fn(&NodeBackend) -> Vec<server::discovery::sentinel_events::Event> = NodeBackend::events; } }
    { fn f() { let _: fn(Handle, &directory::ServerOptions, usize, Fatal, NodeServices) -> NodeBackend = NodeBackend::new; } }
    { async fn f(a0: &NodeBackend) { NodeBackend::shutdown_requested(a0).await } }
    { fn f() { let _: fn(&NodeBackend, ClientSubmission, server::blocking::queues::Respond) = NodeBackend::propose; } }
    { fn f<'it>(it: &'it NodeBackend) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f(it: NodeServices) { NodeServices { snapshots: any::<Option<SnapshotDirectory>>(), backups: any::<Option<node::backup::Source>>(), peers: any::<std::sync::Arc<PeerOutbox>>(), outcomes: any::<std::sync::Arc<Outcomes>>() }; } }
    { fn f<'it>(it: &'it NodeServices) -> &'it (impl ?Sized + Default + Send + Sync + Unpin) { it } }
    { fn f() { let _: fn(usize) -> Outcomes = Outcomes::new; } }
    { fn f() { let _: fn(&Outcomes, usize, tokio::sync::oneshot::Sender<node::Outcome>, node::Outcome) = Outcomes::send; } }
    { fn f() { let _: fn(&Outcomes, usize) = Outcomes::note_submitted; } }
    { async fn f(a0: &Outcomes, a1: usize, a2: impl Fn()) { Outcomes::wake_driver(a0, a1, a2).await } }
    { async fn f(a0: &Outcomes, a1: usize) { Outcomes::deliver(a0, a1).await } }
    { fn f<'it>(it: &'it Outcomes) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f(it: server::parameters::Parameters) { let _: std::sync::Arc<SharedOutputLimits> = it.output_limits; } }
    { fn f() { let _: fn(&server::parameters::Parameters) -> i64 = server::parameters::Parameters::slowlog_slower_than_us; } }
    { fn f() { let _: fn(&server::parameters::Parameters) -> usize = server::parameters::Parameters::slowlog_entries_max; } }
    { fn f() { let _: fn(&server::parameters::Parameters) -> i64 = server::parameters::Parameters::latency_threshold_ms; } }
    { fn f() { let _: fn(&server::parameters::Parameters) -> bool = server::parameters::Parameters::latency_tracking; } }
    { fn f() { let _: fn(&server::parameters::Parameters) -> Vec<f64> = server::parameters::Parameters::percentiles; } }
    { fn f() { let _: fn(&server::parameters::Parameters) -> u64 = server::parameters::Parameters::timeout_s; } }
    { fn f() { let _: fn(&server::parameters::Parameters) -> Option<std::time::Duration> = server::parameters::Parameters::keepalive; } }
    { fn f() { let _: fn(&server::parameters::Parameters) -> u64 = server::parameters::Parameters::busy_threshold_ms; } }
    { fn f() { let _: fn(&server::parameters::Parameters) -> usize = server::parameters::Parameters::acl_log_entries_max; } }
    { fn f() { let _: fn(&server::parameters::Parameters) -> bool = server::parameters::Parameters::cluster_enabled; } }
    { fn f() { let _: fn(&server::parameters::Parameters, bool) = server::parameters::Parameters::set_cluster_enabled; } }
    { fn f() { let _: fn(&server::parameters::Parameters) -> u64 = server::parameters::Parameters::hz; } }
    { fn f<'it>(it: &'it server::parameters::Parameters) -> &'it (impl ?Sized + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(u64) -> Broker = Broker::new; } }
    { fn f() { let _: for<'it> fn(&'it Broker) -> &'it Sequence = Broker::sequence; } }
    { fn f() { let _: fn(&Broker, &str, &str) -> u64 = Broker::publish_locally; } }
    { async fn f(a0: &Broker) { Broker::wake_subscribers(a0).await } }
    { fn f() { let _: fn(&Broker, Vec<NodeId>, SendFrame) = Broker::connect; } }
    { fn f() { let _: fn(&Broker, Vec<NodeId>, usize) = Broker::set_members; } }
    { fn f() { let _: fn(&Broker, &Status, u64) = Broker::tick; } }
    { fn f() { let _: fn(&Broker, NodeId, NodeMessage) = Broker::receive; } }
    { fn f<'it>(it: &'it Broker) -> &'it (impl ?Sized + Default + Send + Sync + Unpin) { it } }
    { fn f(it: *mut SendFrame) { let _: *mut (Box<dyn Fn(NodeId, bytes::Bytes) -> bool + Send + Sync>) = it; } }
    { fn f() { let _: fn(&Sequence, EventClasses) = Sequence::set_default_events; } }
    { fn f() { let _: fn(&Sequence, u64) = Sequence::tick; } }
    { fn f<'it>(it: &'it Sequence) -> &'it (impl ?Sized + Default + Send + Sync + Unpin) { it } }
    { fn f() { let _: fn(&server::registry::Client) -> u64 = server::registry::Client::id; } }
    { fn f() { let _: fn(&server::registry::Client) -> std::net::SocketAddr = server::registry::Client::address; } }
    { fn f() { let _: fn(&server::registry::Client) -> Option<bool> = server::registry::Client::is_tls; } }
    { fn f() { let _: fn(&server::registry::Client) -> bool = server::registry::Client::is_from_node; } }
    { fn f() { let _: fn(&server::registry::Client) -> std::time::Instant = server::registry::Client::created; } }
    { fn f() { let _: fn(&server::registry::Client) -> std::time::Duration = server::registry::Client::age; } }
    { fn f() { let _: fn(&server::registry::Client) -> std::time::Duration = server::registry::Client::idle; } }
    { fn f() { let _: fn(&server::registry::Client) = server::registry::Client::finish; } }
    { fn f() { let _: fn(&server::registry::Client) = server::registry::Client::kill; } }
    { fn f() { let _: fn(&server::registry::Client) = server::registry::Client::notify; } }
    { fn f() { let _: fn(&server::registry::Client) -> bool = server::registry::Client::take_call; } }
    { fn f() { let _: fn(&server::registry::Client) -> (usize, usize) = server::registry::Client::input_bytes; } }
    { fn f() { let _: fn(&server::registry::Client) -> usize = server::registry::Client::output_bytes; } }
    { fn f<'it>(it: &'it server::registry::Client) -> &'it (impl ?Sized + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(usize) -> ClientRegistry = ClientRegistry::new; } }
    { fn f() { let _: fn(&ClientRegistry) -> bool = ClientRegistry::has_room_for_replies; } }
    { fn f() { let _: fn(&std::sync::Arc<ClientRegistry>, std::net::SocketAddr) -> Option<Registration> = ClientRegistry::register; } }
    { fn f() { let _: fn(&ClientRegistry) -> usize = ClientRegistry::clients_max; } }
    { fn f() { let _: fn(&ClientRegistry, usize) = ClientRegistry::set_clients_max; } }
    { fn f() { let _: fn(&ClientRegistry) -> u64 = ClientRegistry::refused; } }
    { fn f() { let _: fn(&ClientRegistry) -> usize = ClientRegistry::count; } }
    { fn f() { let _: fn(&ClientRegistry) -> Vec<std::sync::Arc<server::registry::Client>> = ClientRegistry::list; } }
    { fn f() { let _: fn(&ClientRegistry, u64) -> Option<std::sync::Arc<server::registry::Client>> = ClientRegistry::get; } }
    { fn f(a0: &ClientRegistry, a1: impl Fn(&server::registry::Client) -> bool) -> usize { ClientRegistry::close_clients(a0, a1) } }
    { async fn f(a0: &ClientRegistry) { ClientRegistry::wait_until_empty(a0).await } }
    { fn f<'it>(it: &'it ClientRegistry) -> &'it (impl ?Sized + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: for<'it> fn(&'it Registration) -> &'it std::sync::Arc<server::registry::Client> = Registration::client; } }
    { fn f<'it>(a0: &'it Registration) { let _: &std::sync::Arc<_> = Registration::announced_bytes(a0); } }
    { fn f() { let _: fn(&mut Registration, usize) -> bool = Registration::count_unsent; } }
    { fn f<'it>(it: &'it Registration) -> &'it (impl ?Sized + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(std::sync::Arc<Shared>, std::sync::Arc<server::registry::Client>, std::sync::Arc<NodeBackend>, usize) -> SessionHandler = SessionHandler::new; } }
    { fn f() { let _: fn(SessionHandler) -> SessionHandler = SessionHandler::on_sentinel_port; } }
    { fn f<'it>(it: &'it SessionHandler) -> &'it (impl ?Sized + Send + Unpin) { it } }
    { fn f(it: Ticket) { Ticket::Outcome(any::<tokio::sync::oneshot::Receiver<node::Outcome>>()); Ticket::Call(any::<std::sync::Arc<server::registry::Client>>(), any::<Option<std::pin::Pin<Box<tokio::time::Sleep>>>>()); Ticket::Pop(any::<std::sync::Arc<server::registry::Client>>()); match it { Ticket::Outcome { .. } | Ticket::Call { .. } | Ticket::Pop { .. } => {} } } }
    { fn f<'it>(it: &'it Ticket) -> &'it (impl ?Sized + Send + Sync + Unpin + std::future::Future<Output = Option<Result<SubmissionReplies, Refusal>>>) { it } }
    { fn f(it: UnwrittenLog) { UnwrittenLog { waiting: any::<u64>(), dropped: any::<u64>() }; } }
    { fn f<'it>(it: &'it UnwrittenLog) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: *mut server::startup::ClusterIdentity) { let _: *mut (directory::ClusterIdentity) = it; } }
    { fn f(it: server::startup::Host) { server::startup::Host { limits: any::<ConnectionLimits>(), fatal: any::<Fatal>(), early_stop: any::<EarlyStop>(), unwritten_log: any::<fn() -> UnwrittenLog>() }; } }
    { fn f<'it>(it: &'it server::startup::Host) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f(it: LoadOutcome) { LoadOutcome::Ready(any::<Box<LoadedNode>>()); LoadOutcome::Stopped; LoadOutcome::MemberOrderChanged; match it { LoadOutcome::Ready { .. } | LoadOutcome::Stopped { .. } | LoadOutcome::MemberOrderChanged { .. } => {} } } }
    { fn f<'it>(it: &'it LoadOutcome) -> &'it (impl ?Sized + Send + Unpin) { it } }
    { fn f<'it>(it: &'it LoadedNode) -> &'it (impl ?Sized + Send + Unpin) { it } }
    { async fn f(a0: &str, a1: &str) -> anyhow::Result<tokio::net::TcpListener> { server::startup::addresses::listen(a0, a1).await } }
    { async fn f(a0: &str, a1: usize) -> anyhow::Result<std::net::TcpListener> { server::startup::addresses::listen_for_clients(a0, a1).await } }
    { fn f() { let _: fn(&std::path::Path, paxos::Index) -> std::io::Result<()> = server::startup::expect_users; } }
    { fn f() { let _: fn(usize) -> usize = server::startup::open_files::clients_allowed; } }
    { fn f() { let _: fn(u64) -> usize = server::startup::open_files::clients_under_limit; } }
    { fn f() { let _: fn(usize) -> u64 = server::startup::open_files::needed; } }
    { fn f() { let _: fn(usize) -> usize = server::startup::open_files::proxy_clients_allowed; } }
    { fn f() { let _: fn(usize) = server::startup::open_files::reserve_descriptors; } }
    { fn f() { let _: fn(&Config) -> Profile = server::startup::profile_of; } }
    { fn f() { let _: for<'it> fn(&'it Statistics) -> &'it server::statistics::counters::Counters = Statistics::counters; } }
    { fn f() { let _: fn(&Statistics) -> u64 = Statistics::connections; } }
    { fn f() { let _: fn(&Statistics) -> u64 = Statistics::commands; } }
    { fn f<'it>(it: &'it Statistics) -> &'it (impl ?Sized + Default + Send + Sync + Unpin) { it } }
    { fn f(it: CommandCount) { CommandCount { calls: any::<u64>(), us: any::<u64>(), rejected: any::<u64>(), failed: any::<u64>() }; } }
    { fn f<'it>(it: &'it CommandCount) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&server::statistics::counters::Counters, usize) = server::statistics::counters::Counters::read; } }
    { fn f() { let _: fn(&server::statistics::counters::Counters, usize) = server::statistics::counters::Counters::wrote; } }
    { fn f() { let _: fn(&server::statistics::counters::Counters) -> u64 = server::statistics::counters::Counters::errors_total; } }
    { fn f() { let _: fn(&server::statistics::counters::Counters) -> (u64, u64) = server::statistics::counters::Counters::hits_and_misses; } }
    { fn f() { let _: fn(&server::statistics::counters::Counters) -> (u64, u64) = server::statistics::counters::Counters::bytes; } }
    { fn f() { let _: fn(&server::statistics::counters::Counters) -> (u64, u64) = server::statistics::counters::Counters::reads_and_writes; } }
    { fn f<'it>(it: &'it server::statistics::counters::Counters) -> &'it (impl ?Sized + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'it>(it: &'it LatencyMonitor) -> &'it (impl ?Sized + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&Slowlog) -> usize = Slowlog::len; } }
    { fn f() { let _: fn(&Slowlog) -> bool = Slowlog::is_empty; } }
    { fn f<'it>(it: &'it Slowlog) -> &'it (impl ?Sized + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(usize) -> std::io::Result<IoThreads> = IoThreads::start; } }
    { fn f() { let _: fn() -> IoThreads = IoThreads::here; } }
    { fn f() { let _: for<'it> fn(&'it IoThreads) -> &'it tokio::runtime::Handle = IoThreads::driver; } }
    { fn f() { let _: for<'it> fn(&'it IoThreads) -> &'it [tokio::runtime::Handle] = IoThreads::clients; } }
    { fn f() { let _: fn(&IoThreads) -> usize = IoThreads::next_for_client; } }
    { fn f<'it>(it: &'it IoThreads) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f() { let _: fn() -> usize = server::threads::io_threads::default_count; } }
    { fn f() { let _: fn(&server::threads::relay::Relay) -> std::io::Result<()> = server::threads::relay::Relay::start; } }
    { fn f(a0: &server::threads::relay::Relay, a1: impl FnOnce() + Send + 'static) { server::threads::relay::Relay::run(a0, a1) } }
    { fn f(a0: &server::threads::relay::Relay, a1: usize, a2: impl FnOnce() + Send + 'static) { server::threads::relay::Relay::run_for_message(a0, a1, a2) } }
    { fn f<'it>(it: &'it server::threads::relay::Relay) -> &'it (impl ?Sized + Default + Send + Sync + Unpin) { it } }
    { fn f(it: NodeTls) { let _: Option<std::sync::Arc<ClientPortTls>> = it.clients; let _: Option<std::sync::Arc<PeerTls>> = it.peers; let _: bool = it.has_certificate_logins; } }
    { fn f() { let _: fn(&Config, &NodeConfig) -> anyhow::Result<NodeTls> = NodeTls::start; } }
    { fn f() { let _: fn(&NodeTls) -> TlsInfo = NodeTls::info; } }
    { fn f<'it>(it: &'it NodeTls) -> &'it (impl ?Sized + Clone + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: CurrentUsers) { CurrentUsers { generation: any::<u64>(), table: any::<std::sync::Arc<UserTable>>(), knowledge: any::<Knowledge>() }; } }
    { fn f() { let _: fn(&CurrentUsers, &Resolved<'_>, bool) -> bool = CurrentUsers::must_wait; } }
    { fn f<'it>(it: &'it CurrentUsers) -> &'it (impl ?Sized + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Knowledge) { Knowledge::Known; Knowledge::Presumed; Knowledge::Missing; match it { Knowledge::Known { .. } | Knowledge::Presumed { .. } | Knowledge::Missing { .. } => {} } } }
    { fn f<'it>(it: &'it Knowledge) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: NotLogged) { NotLogged::Invalid(any::<Reply>()); NotLogged::Refused(any::<ClientRefusal>()); match it { NotLogged::Invalid { .. } | NotLogged::Refused { .. } => {} } } }
    { fn f<'it>(it: &'it NotLogged) -> &'it (impl ?Sized + From<Reply> + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(AuthConfig, std::sync::Arc<Seed>) -> Users = Users::new; } }
    { fn f() { let _: fn(&Users) -> u64 = Users::generation; } }
    { fn f() { let _: fn(&Users) -> std::sync::Arc<CurrentUsers> = Users::current; } }
    { fn f() { let _: fn(&Users, u64) = Users::begin_change; } }
    { fn f() { let _: fn(&Users, u64) -> bool = Users::is_behind; } }
    { fn f() { let _: fn(&Users, AppliedUsers) = Users::set_applied; } }
    { fn f() { let _: fn(&Users) -> bool = Users::expect_users; } }
    { fn f() { let _: fn(&Users) = Users::expect_none; } }
    { fn f() { let _: fn(&Users, Admitted<'_>, bool, bool, &dyn Backend) -> Result<Option<Vec<bytes::Bytes>>, NotLogged> = Users::logged_form; } }
    { fn f() { let _: fn(&Users) -> Reply = Users::save_reply; } }
    { fn f() { let _: for<'it> fn(&'it Users) -> &'it Seed = Users::seed; } }
    { fn f() { let _: for<'it> fn(&'it Users) -> &'it AuthConfig = Users::config; } }
    { fn f<'it>(it: &'it Users) -> &'it (impl ?Sized + Default + Send + Sync + Unpin) { it } }
    { fn f<'a>(a0: &'a User, a1: &dyn NodePolicy) -> Option<&'a bytes::Bytes> { server::users::logged_name(a0, a1) } }
    { fn f() { let _: fn(&AuthConfig) -> Result<Seed, String> = server::users::read_seed; } }
    { fn f() { let _: fn(u64) -> IncomingSnapshot = IncomingSnapshot::new; } }
    { fn f() { let _: fn(&mut IncomingSnapshot, &[u8], &mut dyn FnMut(&[u8], &[u8])) -> Result<(), SnapshotError> = IncomingSnapshot::push; } }
    { fn f() { let _: fn(IncomingSnapshot) -> Result<SnapshotFooter, SnapshotError> = IncomingSnapshot::finish; } }
    { fn f<'it>(it: &'it IncomingSnapshot) -> &'it (impl ?Sized + Default + Send + Sync + Unpin) { it } }
    { fn f() { let _: usize = snapshot::ROW_BYTES_MAX; } }
    { struct It<Marker>(Marker); impl<Marker> ReadAt for It<Marker> {
        fn read_at(self: &Self, _: &mut [u8], _: u64) -> std::io::Result<usize> { any() }
        fn length(self: &Self) -> std::io::Result<u64> { any() }
    } }
    { fn f(it: &dyn ReadAt) {  } }
    { fn f<'it>(it: &'it std::fs::File) -> &'it (impl ?Sized + ReadAt) { it } }
    { fn f<'it>(it: &'it Vec<u8>) -> &'it (impl ?Sized + ReadAt) { it } }
    { fn f(it: SnapshotBallot) { SnapshotBallot { round: any::<u64>(), node: any::<u8>(), incarnation: any::<u64>() }; } }
    { fn f<'it>(it: &'it SnapshotBallot) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: SnapshotError) { SnapshotError::Io(any::<std::io::Error>()); SnapshotError::Damaged(any::<String>()); SnapshotError::Version(any::<u32>()); match it { SnapshotError::Io { .. } | SnapshotError::Damaged { .. } | SnapshotError::Version { .. } => {} } } }
    { fn f<'it>(it: &'it SnapshotError) -> &'it (impl ?Sized + From<std::io::Error> + Send + Sync + Unpin + std::error::Error + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f(it: SnapshotFooter) { let _: SnapshotMeta = it.meta; let _: u64 = it.rows; let _: u64 = it.bytes; let _: [u8; 32] = it.hash; } }
    { fn f<'it>(it: &'it SnapshotFooter) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<F: ReadAt>(a0: SnapshotReader<F>) -> Result<SnapshotLookup<F>, SnapshotError> { SnapshotLookup::<F>::new(a0) } }
    { fn f<'it, F: ReadAt>(a0: &'it SnapshotLookup<F>) -> &'it SnapshotFooter { SnapshotLookup::<F>::footer(a0) } }
    { fn f<F: ReadAt>(a0: &SnapshotLookup<F>, a1: &[u8]) -> Result<Option<bytes::Bytes>, SnapshotError> { SnapshotLookup::<F>::get(a0, a1) } }
    { fn f<F: ReadAt>(a0: &SnapshotLookup<F>, a1: &[u8], a2: Option<&[u8]>, a3: bool, a4: &mut dyn FnMut(&[u8], &bytes::Bytes) -> bool) -> Result<(), SnapshotError> { SnapshotLookup::<F>::scan(a0, a1, a2, a3, a4) } }
    { fn f<'it, F>(it: &'it SnapshotLookup<F>) -> &'it (impl ?Sized + Send) where F: Send { it } }
    { fn f<'it, F>(it: &'it SnapshotLookup<F>) -> &'it (impl ?Sized + Unpin) where F: Unpin { it } }
    { fn f(it: SnapshotMeta) { SnapshotMeta { cluster_id: any::<String>(), index: any::<u64>(), ballot: any::<SnapshotBallot>(), members: any::<Vec<u64>>(), keys: any::<u64>(), stamp_ms: any::<u64>(), member_list: any::<Vec<u8>>() }; } }
    { fn f<'it>(it: &'it SnapshotMeta) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<F: ReadAt>(a0: F) -> Result<SnapshotReader<F>, SnapshotError> { SnapshotReader::<F>::open(a0) } }
    { fn f<'it, F: ReadAt>(a0: &'it SnapshotReader<F>) -> &'it SnapshotFooter { SnapshotReader::<F>::footer(a0) } }
    { fn f<'it, F: ReadAt>(a0: &'it SnapshotReader<F>) -> SnapshotRows<'it, F> { SnapshotReader::<F>::rows(a0) } }
    { fn f<'it, F: ReadAt>(a0: &'it SnapshotReader<F>, a1: &[u8]) -> Result<SnapshotRows<'it, F>, SnapshotError> { SnapshotReader::<F>::rows_from(a0, a1) } }
    { fn f<F: ReadAt>(a0: &SnapshotReader<F>) -> Result<(), SnapshotError> { SnapshotReader::<F>::verify(a0) } }
    { fn f<'it, F>(it: &'it SnapshotReader<F>) -> &'it (impl ?Sized + Send) where F: Send { it } }
    { fn f<'it, F>(it: &'it SnapshotReader<F>) -> &'it (impl ?Sized + Sync) where F: Sync { it } }
    { fn f<'it, F>(it: &'it SnapshotReader<F>) -> &'it (impl ?Sized + Unpin) where F: Unpin { it } }
    { fn f<'it, F: std::fmt::Debug>(it: &'it SnapshotReader<F>) -> &'it (impl ?Sized + std::fmt::Debug) { it } }
    { fn f<'it, 'a, F>(it: &'it SnapshotRows<'a, F>) -> &'it (impl ?Sized + Send + Sync) where F: Sync { it } }
    { fn f<'it, 'a, F>(it: &'it SnapshotRows<'a, F>) -> &'it (impl ?Sized + Unpin) { it } }
    { fn f<'it, F: ReadAt>(it: &'it SnapshotRows<'it, F>) -> &'it (impl ?Sized + std::iter::Iterator<Item = Result<(bytes::Bytes, bytes::Bytes), SnapshotError>>) { it } }
    { fn f(it: SnapshotSummary) { SnapshotSummary { hash: any::<[u8; 32]>(), bytes: any::<u64>(), rows: any::<u64>(), file_bytes: any::<u64>() }; } }
    { fn f<'it>(it: &'it SnapshotSummary) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<W: std::io::Write>(a0: W, a1: SnapshotMeta) -> Result<SnapshotWriter<W>, SnapshotError> { SnapshotWriter::<W>::new(a0, a1) } }
    { fn f<W: std::io::Write>(a0: &mut SnapshotWriter<W>, a1: &[u8], a2: &[u8]) -> Result<(), SnapshotError> { SnapshotWriter::<W>::push(a0, a1, a2) } }
    { fn f<W: std::io::Write>(a0: SnapshotWriter<W>) -> Result<SnapshotSummary, SnapshotError> { SnapshotWriter::<W>::finish(a0) } }
    { fn f<'it, W: std::io::Write>(it: &'it SnapshotWriter<W>) -> &'it (impl ?Sized + Send) where W: Send { it } }
    { fn f<'it, W: std::io::Write>(it: &'it SnapshotWriter<W>) -> &'it (impl ?Sized + Sync) where W: Sync { it } }
    { fn f<'it, W: std::io::Write>(it: &'it SnapshotWriter<W>) -> &'it (impl ?Sized + Unpin) where W: Unpin { it } }
    { fn f() { let _: u32 = snapshot::VERSION; } }
    { fn f(it: FollowerInfo) { FollowerInfo { name: any::<String>(), matched_index: any::<u64>(), votes: any::<bool>(), silent_ms: any::<u64>(), needs_snapshot: any::<bool>(), is_stalled: any::<bool>() }; } }
    { fn f<'it>(it: &'it FollowerInfo) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f(it: Health) { Health { trouble: any::<Option<String>>(), writes_refused: any::<Option<String>>(), snapshot_mismatch: any::<Option<String>>(), history_conflict: any::<Option<u64>>(), clock_off_ms: any::<i64>(), cache_warning: any::<Option<String>>(), engine_warning: any::<Option<String>>(), job_warning: any::<Option<String>>(), backup_stalled: any::<Option<bool>>(), disagreements: any::<Disagreements>() }; } }
    { fn f() { let _: fn(&Health) -> bool = Health::data_differs; } }
    { fn f() { let _: fn(&Health) -> bool = Health::has_outdated_directory; } }
    { fn f<'it>(it: &'it Health) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f(it: MemberInfo) { MemberInfo { name: any::<String>(), client: any::<String>(), peer: any::<String>(), zone: any::<Option<String>>(), role: any::<Option<String>>(), state: any::<Option<String>>(), replaces: any::<Option<String>>() }; } }
    { fn f() { let _: for<'it> fn(&'it MemberInfo) -> &'it str = MemberInfo::role; } }
    { fn f() { let _: fn(&MemberInfo) -> bool = MemberInfo::is_witness; } }
    { fn f<'it>(it: &'it MemberInfo) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f(it: status::NodeInfo) { status::NodeInfo { cluster_id: any::<String>(), cluster_identity: any::<Option<String>>(), origin: any::<Option<ClusterOrigin>>(), name: any::<String>(), address: any::<String>(), incarnation: any::<String>(), role: any::<NodeRole>(), state: any::<Option<NodeState>>(), loading: any::<bool>(), votes: any::<bool>(), has_quorum: any::<bool>(), health: any::<Health>(), master_address: any::<Option<String>>(), last_master_address: any::<Option<String>>(), master_lost_ms: any::<u64>(), master_disconnected: any::<bool>(), ballot: any::<String>(), epoch: any::<u64>(), lease_ms: any::<u64>(), lease_left_ms: any::<u64>(), handover: any::<&'static str>(), lacks_nodes_for_writes: any::<bool>(), members: any::<Vec<MemberInfo>>(), list_epoch: any::<u64>(), is_witness: any::<bool>(), config_differs: any::<bool>(), suspended_zones: any::<String>(), peers: any::<Vec<status::PeerInfo>>(), followers: any::<Vec<FollowerInfo>>(), versions: any::<Versions>(), log_base_index: any::<u64>(), last_index: any::<u64>(), chosen_index: any::<u64>(), applied_index: any::<u64>(), flushed_index: any::<u64>(), log_rank: any::<Option<Rank>>(), queued_submissions: any::<u64>(), catch_up: any::<Option<SnapshotTransfer>>(), snapshot_index: any::<u64>(), snapshot_hash: any::<Option<String>>(), snapshot_stamp_ms: any::<u64>(), snapshot_in_progress: any::<bool>(), changes_since_snapshot: any::<u64>(), snapshot_failed: any::<bool>(), snapshot_failures: any::<u64>(), snapshots_written: any::<u64>(), keys: any::<u64>(), expired_keys: any::<u64>(), expired_fields: any::<u64>(), evicted_keys: any::<u64>(), data: any::<DataLimits>(), memtables_bytes: any::<u64>(), directory: any::<String>(), disk_used_bytes: any::<u64>(), disk_parts: any::<Vec<(String, u64)>>(), log_held_by: any::<String>(), log_held_bytes: any::<Option<u64>>(), write_stages_us: any::<Vec<(String, u64)>>(), findings: any::<Vec<status::diagnosis::Finding>>(), disk_free_bytes: any::<u64>(), started_ms: any::<u64>(), uptime_ms: any::<u64>(), memory_bytes: any::<u64>(), memory_limit_bytes: any::<u64>(), backlogs: any::<Vec<(String, u64)>>(), cache_limit_bytes: any::<u64>(), engine_cache_bytes: any::<Option<u64>>(), memory_peak_bytes: any::<u64>(), memory_total_bytes: any::<u64>(), cpu_user_us: any::<u64>(), cpu_system_us: any::<u64>(), log_lines_waiting: any::<u64>(), log_lines_dropped: any::<u64>(), tls: any::<TlsInfo>(), unauthenticated: any::<UnauthenticatedPorts>(), user_warnings: any::<UserWarnings>(), clients_max: any::<u64>(), events: any::<EventClasses>() }; } }
    { fn f() { let _: fn(&status::NodeInfo) -> Vec<String> = status::NodeInfo::data_addresses; } }
    { fn f() { let _: fn(&Membership) -> status::NodeInfo = status::NodeInfo::before_start; } }
    { fn f() { let _: fn(&status::NodeInfo) -> bool = status::NodeInfo::is_master; } }
    { fn f() { let _: fn(&status::NodeInfo) -> bool = status::NodeInfo::has_opened_log; } }
    { fn f() { let _: fn(&status::NodeInfo) -> u64 = status::NodeInfo::last_save_s; } }
    { fn f<'it>(it: &'it status::NodeInfo) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f(it: NodeState) { NodeState::Loading; NodeState::Joining; NodeState::Learner; NodeState::Leaderless; NodeState::Replica; NodeState::Witness; NodeState::Leader; NodeState::Master; NodeState::Other(any::<String>()); match it { NodeState::Loading { .. } | NodeState::Joining { .. } | NodeState::Learner { .. } | NodeState::Leaderless { .. } | NodeState::Replica { .. } | NodeState::Witness { .. } | NodeState::Leader { .. } | NodeState::Master { .. } | NodeState::Other { .. } => {} } } }
    { fn f() { let _: for<'it> fn(&'it NodeState) -> &'it str = NodeState::name; } }
    { fn f<'it>(it: &'it NodeState) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: status::PeerInfo) { status::PeerInfo { name: any::<String>(), address: any::<String>(), reachable: any::<bool>(), applied_index: any::<u64>(), silent_ms: any::<u64>(), lag_entries: any::<u64>() }; } }
    { fn f<'it>(it: &'it status::PeerInfo) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f(it: SnapshotTransfer) { SnapshotTransfer { received_bytes: any::<u64>(), total_bytes: any::<u64>() }; } }
    { fn f<'it>(it: &'it SnapshotTransfer) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f(it: Versions) { Versions { current: any::<Option<u16>>(), supported: any::<u16>(), members: any::<Vec<(String, Option<u16>)>>(), upgrade: any::<Option<String>>() }; } }
    { fn f<'it>(it: &'it Versions) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f(it: status::diagnosis::Finding) { status::diagnosis::Finding { cause: any::<String>(), node: any::<String>(), evidence: any::<String>(), next_step: any::<String>(), client: any::<Option<String>>(), key: any::<Option<String>>() }; } }
    { fn f() { let _: fn(&status::diagnosis::Finding) -> String = status::diagnosis::Finding::title; } }
    { fn f<'it>(it: &'it status::diagnosis::Finding) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f<'it, 'de>(it: &'it status::diagnosis::Finding) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) where status::diagnosis::Finding: Default { it } }
    { fn f() { let _: fn(u64) -> String = status::diagnosis::duration_text; } }
    { fn f() { let _: fn(&[(&str, &[status::diagnosis::Finding])]) -> Vec<status::diagnosis::Finding> = status::diagnosis::merge; } }
    { fn f() { let _: fn(&[u8]) -> String = status::diagnosis::printable; } }
    { fn f(it: Disagreements) { Disagreements { settings: any::<Vec<String>>(), addresses: any::<Vec<String>>(), claimed_by: any::<Option<String>>() }; } }
    { fn f() { let _: fn(&Status, &Peers) -> Disagreements = Disagreements::find; } }
    { fn f() { let _: fn(&Disagreements, &str) -> Vec<String> = Disagreements::sentences; } }
    { fn f<'it>(a0: &'it Disagreements, a1: &str) -> impl std::iter::Iterator<Item = &'it String> { Disagreements::about(a0, a1) } }
    { fn f() { let _: fn(Disagreements, &str) -> Disagreements = Disagreements::concealed; } }
    { fn f<'it>(it: &'it Disagreements) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&str, &str) -> String = status::disagreements::describe_claim; } }
    { fn f() { let _: fn(&Config) -> Profile = status::disagreements::profile_of; } }
    { fn f() { let _: &str = status::exposure::CLIENT_PORT_WARNING; } }
    { fn f() { let _: &str = status::exposure::PEER_PORT_WARNING; } }
    { fn f(it: UnauthenticatedPorts) { UnauthenticatedPorts { clients: any::<bool>(), peers: any::<bool>() }; } }
    { fn f() { let _: fn(&TlsConfig, &[std::net::SocketAddr], Option<std::net::SocketAddr>) -> UnauthenticatedPorts = UnauthenticatedPorts::by_config; } }
    { fn f() { let _: fn(UnauthenticatedPorts) -> bool = UnauthenticatedPorts::any; } }
    { fn f<'it>(it: &'it UnauthenticatedPorts) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f() { let _: &str = status::hello::REDIS_VERSION; } }
    { fn f(it: SentinelPort) { SentinelPort { own: any::<String>(), others: any::<Vec<(String, String)>>(), lists_replicas: any::<bool>() }; } }
    { fn f<'it>(it: &'it SentinelPort) -> &'it (impl ?Sized + Clone + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&status::NodeInfo, u64, Protocol) -> Reply = status::hello::hello; } }
    { fn f() { let _: fn(&str) -> (&str, &str) = status::hello::host_and_port; } }
    { fn f(it: *mut RawFields) { let _: *mut (std::collections::BTreeMap<String, String>) = it; } }
    { fn f() { let _: fn(&RawFields) -> status::NodeInfo = status::info_fields::decode; } }
    { fn f() { let _: fn(&status::NodeInfo) -> Vec<(String, String)> = status::info_fields::encode; } }
    { fn f() { let _: fn(&str) -> RawFields = status::info_fields::split; } }
    { fn f() { let _: fn(&status::NodeInfo) -> bool = status::modules::are_available; } }
    { fn f(a0: &status::NodeInfo) -> impl std::iter::Iterator<Item = String> { status::modules::info_values(a0) } }
    { fn f() { let _: fn(&status::NodeInfo) -> Reply = status::modules::list; } }
    { fn f() { let _: fn(&status::NodeInfo) -> u16 = status::modules::usable_version; } }
    { fn f() { let _: u64 = status::probes::LAG_ENTRIES_MAX; } }
    { fn f(it: Observation) { Observation { status: any::<std::sync::Arc<Status>>(), now_us: any::<u64>(), lease_us: any::<u64>(), driver_silent_us: any::<u64>(), reaches_master: any::<bool>(), reaches_voters: any::<bool>(), is_unconfirmed: any::<bool>() }; } }
    { fn f<'it>(it: &'it Observation) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f(it: *mut Verdict) { let _: *mut (Result<&'static str, &'static str>) = it; } }
    { fn f() { let _: fn(Option<&Observation>) -> Verdict = status::probes::liveness; } }
    { fn f() { let _: fn(Option<&Observation>) -> Verdict = status::probes::mastership; } }
    { fn f() { let _: fn(Option<&Observation>) -> Verdict = status::probes::readiness; } }
    { fn f() { let _: fn(Option<&Observation>) -> Verdict = status::probes::readiness_without_disk; } }
    { fn f() { let _: fn(status::NodeInfo) -> status::NodeInfo = status::process::with_process; } }
    { fn f(it: PortTlsInfo) { PortTlsInfo { expires_s: any::<u64>(), warning: any::<Option<String>>(), tls_connections: any::<u64>(), plain_connections: any::<u64>() }; } }
    { fn f<'it>(it: &'it PortTlsInfo) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f(it: TlsInfo) { TlsInfo { clients: any::<ClientTlsMode>(), peers: any::<PeerTlsMode>(), client_certificates: any::<ClientCertificates>(), client_port: any::<PortTlsInfo>(), peer_port: any::<PortTlsInfo>() }; } }
    { fn f() { let _: fn(&TlsInfo) -> bool = TlsInfo::is_on; } }
    { fn f<'it>(it: &'it TlsInfo) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f(it: status::top::Consumer) { status::top::Consumer { name: any::<String>(), calls: any::<u64>(), time_us: any::<u64>(), longest_us: any::<u64>(), bytes: any::<u64>() }; } }
    { fn f<'it>(it: &'it status::top::Consumer) -> &'it (impl ?Sized + Clone + Default + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it status::top::Consumer) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) where status::top::Consumer: Default { it } }
    { fn f() { let _: u64 = status::top::SECONDS_MAX; } }
    { fn f(it: status::top::Top) { status::top::Top { window_ms: any::<u64>(), commands: any::<Vec<status::top::Consumer>>(), scripts: any::<Vec<status::top::Consumer>>(), clients: any::<Vec<status::top::Consumer>>(), keys: any::<Vec<status::top::Consumer>>(), findings: any::<Vec<status::diagnosis::Finding>>() }; } }
    { fn f<'it>(it: &'it status::top::Top) -> &'it (impl ?Sized + Clone + Default + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it status::top::Top) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) where status::top::Top: Default { it } }
    { fn f() { let _: fn(&Status, u64, u64) -> bool = status::trouble::is_leaderless; } }
    { fn f(a0: &Status, a1: u64, a2: u64, a3: &Membership, a4: impl Fn(NodeId) -> bool, a5: impl Fn(NodeId) -> Option<String>) -> Option<String> { status::trouble::trouble(a0, a1, a2, a3, a4, a5) } }
    { fn f() { let _: &str = status::user_warnings::OPEN_TO_CERTIFICATES_WARNING; } }
    { fn f(it: UserWarnings) { UserWarnings { open_to_certificates: any::<bool>(), open_despite_config: any::<bool>(), no_administrator: any::<bool>() }; } }
    { fn f() { let _: fn(UserWarnings) -> [(&'static str, bool); 3] = UserWarnings::all; } }
    { fn f<'it>(it: &'it UserWarnings) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f() { let _: u8 = store::BULK_TAG; } }
    { fn f() { let _: usize = store::COPIED_BYTES_MAX; } }
    { fn f<'it>(it: &'it CacheShortage) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f(it: *mut store::Change) { let _: *mut ((bytes::Bytes, Option<bytes::Bytes>)) = it; } }
    { struct It<Marker>(Marker); impl<Marker> store::Engine for It<Marker> where Self: EngineRows {
        fn apply(self: &Self, _: &[store::Change]) -> Result<(), StoreError> { any() }
        fn flush(self: &Self) -> Result<(), StoreError> { any() }
        fn sync(self: &Self) -> Result<(), StoreError> { any() }
        fn wipe(self: &Self) -> Result<(), StoreError> { any() }
        fn close(self: &Self) -> Result<(), StoreError> { any() }
    } }
    { struct It<Marker>(Marker); impl<Marker> store::Engine for It<Marker> where Self: EngineRows {
        fn apply(self: &Self, _: &[store::Change]) -> Result<(), StoreError> { any() }
        fn flush(self: &Self) -> Result<(), StoreError> { any() }
        fn sync(self: &Self) -> Result<(), StoreError> { any() }
        fn wipe(self: &Self) -> Result<(), StoreError> { any() }
        fn close(self: &Self) -> Result<(), StoreError> { any() }
        fn snapshot(self: &Self) -> Option<Box<dyn EngineRows>> { any() }
        fn cached_bytes(self: &Self) -> Option<u64> { any() }
        fn deleted_rows(self: &Self) -> u64 { any() }
        fn delete_range(self: &Self, _: &[u8], _: Option<&[u8]>, _: usize) -> Result<usize, StoreError> { any() }
        fn reclaim_space(self: &Self) -> Result<bool, StoreError> { any() }
        fn collect_garbage(self: &Self) -> Result<bool, StoreError> { any() }
        fn compact_tombstones(self: &Self, _: u64) -> Result<(), StoreError> { any() }
        fn check(self: &Self) -> Result<(), StoreError> { any() }
        fn ingest(self: &Self) -> Option<&dyn Ingest> { any() }
    } }
    { fn f(it: &dyn store::Engine) {  } }
    { fn f<'it>(it: &'it FjallEngine) -> &'it (impl ?Sized + store::Engine) { it } }
    { fn f<'it>(it: &'it MemoryEngine) -> &'it (impl ?Sized + store::Engine) { it } }
    { fn f<'it>(it: &'it SledEngine) -> &'it (impl ?Sized + store::Engine) { it } }
    { fn f(it: EngineChoice) { EngineChoice::Sled { directory: any::<std::path::PathBuf>(), cache_capacity_bytes: any::<u64>(), flush_every_ms: any::<u64>() }; EngineChoice::Fjall { directory: any::<std::path::PathBuf>(), cache_capacity_bytes: any::<u64>(), write_buffers_bytes: any::<Option<u64>>() }; EngineChoice::Memory(any::<MemoryEngine>()); match it { EngineChoice::Sled { .. } | EngineChoice::Fjall { .. } | EngineChoice::Memory { .. } => {} } } }
    { fn f(a0: impl Into<std::path::PathBuf>) -> EngineChoice { EngineChoice::sled(a0) } }
    { fn f(a0: impl Into<std::path::PathBuf>, a1: u64) -> EngineChoice { EngineChoice::fjall(a0, a1) } }
    { fn f() { let _: fn(&EngineChoice) -> &'static str = EngineChoice::name; } }
    { fn f<'it>(it: &'it EngineChoice) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { struct It<Marker>(Marker); impl<Marker> EngineRows for It<Marker> where Self: Send + Sync {
        fn get(self: &Self, _: &[u8]) -> Result<Option<bytes::Bytes>, StoreError> { any() }
        fn scan(self: &Self, _: &[u8], _: Option<&[u8]>, _: bool, _: &mut dyn FnMut(&[u8], bytes::Bytes) -> bool) -> Result<(), StoreError> { any() }
    } }
    { fn f(it: &dyn EngineRows) {  } }
    { fn f<'it>(it: &'it FjallEngine) -> &'it (impl ?Sized + EngineRows) { it } }
    { fn f<'it>(it: &'it MemoryEngine) -> &'it (impl ?Sized + EngineRows) { it } }
    { fn f<'it>(it: &'it SledEngine) -> &'it (impl ?Sized + EngineRows) { it } }
    { fn f() { let _: fn(EntryRows, u64) = EntryRows::commit; } }
    { fn f<'it>(it: &'it EntryRows) -> &'it (impl ?Sized + Rows + RowsMut + Send + Unpin) { it } }
    { fn f(it: FjallEngine) { let _: usize = FjallEngine::OPEN_FILES_MAX; } }
    { fn f() { let _: fn(std::path::PathBuf, u64) -> Result<FjallEngine, StoreError> = FjallEngine::open; } }
    { fn f<'it>(it: &'it FjallEngine) -> &'it (impl ?Sized + Ingest + Send + Sync + Unpin) { it } }
    { fn f<'a>(it: FlushLimits<'a>) { let _: FlushLimits<'a> = FlushLimits { log_durable: any::<&'a dyn Fn() -> u64>(), bytes_max: any::<usize>(), pause: any::<&'a dyn Fn(std::time::Duration)>() }; } }
    { fn f<'it, 'a>(it: &'it FlushLimits<'a>) -> &'it (impl ?Sized + Unpin) { it } }
    { fn f(it: FlushProgress) { FlushProgress::Idle; FlushProgress::Worked; FlushProgress::Maintenance; FlushProgress::Flushed(any::<u64>()); FlushProgress::DiskFull; match it { FlushProgress::Idle { .. } | FlushProgress::Worked { .. } | FlushProgress::Maintenance { .. } | FlushProgress::Flushed { .. } | FlushProgress::DiskFull { .. } => {} } } }
    { fn f() { let _: fn(FlushProgress) -> bool = FlushProgress::worked; } }
    { fn f<'it>(it: &'it FlushProgress) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&FrozenView) -> u64 = FrozenView::applied; } }
    { fn f() { let _: fn(&FrozenView) -> Vec<(usize, usize)> = FrozenView::held_memtables; } }
    { fn f() { let _: fn(&FrozenView) -> usize = FrozenView::memtables_bytes_max; } }
    { fn f() { let _: fn(&FrozenView, &[u8], &mut dyn FnMut(&[u8], &bytes::Bytes) -> bool) -> Result<(), StoreError> = FrozenView::export_rows; } }
    { fn f<'it>(it: &'it FrozenView) -> &'it (impl ?Sized + Rows + Send + Sync + Unpin) { it } }
    { fn f() { let _: fn(&mut IdIndex, &std::ops::Range<u64>) -> std::ops::Range<u64> = IdIndex::advance; } }
    { fn f() { let _: fn(&mut IdIndex, u64) = IdIndex::complete_below; } }
    { fn f() { let _: fn(&IdIndex, &[u8; 16], &std::ops::Range<u64>) -> Vec<u64> = IdIndex::rows_of; } }
    { fn f() { let _: fn(&mut IdIndex, &[u8; 16], u64) = IdIndex::insert; } }
    { fn f<'it>(it: &'it IdIndex) -> &'it (impl ?Sized + Default + Send + Sync + Unpin) { it } }
    { struct It<Marker>(Marker); impl<Marker> Ingest for It<Marker> {
        fn row_bytes_max(self: &Self) -> usize { any() }
        fn ingest(self: &Self, _: &mut dyn std::iter::Iterator<Item = store::Change>) -> Result<(), StoreError> { any() }
    } }
    { fn f(it: &dyn Ingest) {  } }
    { fn f<'it>(it: &'it MemoryEngine) -> &'it (impl ?Sized + Ingest) { it } }
    { fn f() { let _: u32 = store::LOCAL_SPACE; } }
    { fn f() { let _: fn(&Loads) -> bool = Loads::is_pending; } }
    { fn f(a0: &Loads, a1: impl FnOnce() + Send + 'static) { Loads::when_finished(a0, a1) } }
    { fn f<'it>(it: &'it Loads) -> &'it (impl ?Sized + Clone + Default + Send + Sync + Unpin) { it } }
    { fn f() { let _: fn() -> MemoryEngine = MemoryEngine::new; } }
    { fn f() { let _: fn(&MemoryEngine, Option<usize>) = MemoryEngine::set_ingests; } }
    { fn f() { let _: fn(&MemoryEngine) -> usize = MemoryEngine::unflushed; } }
    { fn f() { let _: fn(&MemoryEngine) -> usize = MemoryEngine::unsynced; } }
    { fn f() { let _: fn(&MemoryEngine) -> bool = MemoryEngine::is_like_fjall; } }
    { fn f() { let _: fn(&MemoryEngine, usize) = MemoryEngine::lose_unflushed; } }
    { fn f() { let _: fn(&MemoryEngine, usize) = MemoryEngine::lose_unsynced; } }
    { fn f() { let _: fn(&MemoryEngine, usize, usize) = MemoryEngine::damage; } }
    { fn f() { let _: fn(&MemoryEngine) -> MemoryEngine = MemoryEngine::fork; } }
    { fn f<'it>(it: &'it MemoryEngine) -> &'it (impl ?Sized + Clone + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn() -> MemoryFile = MemoryFile::new; } }
    { fn f() { let _: fn(&MemoryFile) -> Option<Vec<u8>> = MemoryFile::bytes; } }
    { fn f() { let _: fn(&MemoryFile, Option<Vec<u8>>) = MemoryFile::set; } }
    { fn f<'it>(it: &'it MemoryFile) -> &'it (impl ?Sized + Clone + Default + Send + SmallFile + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: MemtableUsage) { MemtableUsage { memory_bytes: any::<usize>(), memory_bytes_max: any::<usize>(), changes_bytes: any::<usize>(), releasing_bytes: any::<usize>() }; } }
    { fn f() { let _: fn(&MemtableUsage) -> bool = MemtableUsage::is_full; } }
    { fn f() { let _: fn(&MemtableUsage) -> bool = MemtableUsage::is_overfull; } }
    { fn f<'it>(it: &'it MemtableUsage) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Missed) { Missed::Nothing; Missed::Loading; Missed::TooMany; match it { Missed::Nothing { .. } | Missed::Loading { .. } | Missed::TooMany { .. } => {} } } }
    { fn f<'it>(it: &'it Missed) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Opened) { Opened { applied: any::<u64>(), rebuild_reason: any::<Option<RebuildReason>>() }; } }
    { fn f<'it>(it: &'it Opened) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'it>(it: &'it Outgrown) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f<'a>(a0: &'a dyn Rows) -> Overlay<'a> { Overlay::<'a>::new(a0) } }
    { fn f<'it, 'a>(it: &'it Overlay<'a>) -> &'it (impl ?Sized + Unpin) { it } }
    { fn f<'it>(it: &'it Overlay<'it>) -> &'it (impl ?Sized + Rows + RowsMut) { it } }
    { struct It<Marker>(Marker); impl<Marker> Pace for It<Marker> where Self: std::fmt::Debug {
        fn may_spend(self: &Self, _: u64) -> bool { any() }
        fn may_hold(self: &Self, _: u64) -> bool { any() }
        fn begin_timeout(self: &Self, _: std::time::Duration) { any() }
        fn end_timeout(self: &Self) -> bool { any() }
    } }
    { fn f(it: &dyn Pace) {  } }
    { fn f<'a>(it: PacedRows<'a>) { let _: PacedRows<'a> = PacedRows(any::<&'a dyn Rows>(), any::<std::rc::Rc<dyn Pace>>()); } }
    { fn f<'it, 'a>(it: &'it PacedRows<'a>) -> &'it (impl ?Sized + Unpin) { it } }
    { fn f<'it>(it: &'it PacedRows<'it>) -> &'it (impl ?Sized + Rows) { it } }
    { fn f<'own>(a0: &ReadView<'own>) -> u64 { ReadView::<'own>::applied(a0) } }
    { fn f<'it, 'a>(it: &'it ReadView<'a>) -> &'it (impl ?Sized + Unpin) { it } }
    { fn f<'it>(it: &'it ReadView<'it>) -> &'it (impl ?Sized + Rows) { it } }
    { fn f(a0: impl Into<std::path::PathBuf>) -> RealFile { RealFile::new(a0) } }
    { fn f<'it>(it: &'it RealFile) -> &'it (impl ?Sized + Clone + Send + SmallFile + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&mut Rebuild, bytes::Bytes, &[u8]) -> Result<(), StoreError> = Rebuild::push; } }
    { fn f() { let _: for<'it> fn(&'it Rebuild) -> Option<&'it bytes::Bytes> = Rebuild::last; } }
    { fn f() { let _: fn(Rebuild) -> Result<(), StoreError> = Rebuild::stop; } }
    { fn f() { let _: fn(&Rebuild) -> u64 = Rebuild::rows; } }
    { fn f() { let _: fn(Rebuild, u64) -> Result<(), StoreError> = Rebuild::finish; } }
    { fn f<'it>(it: &'it Rebuild) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f(it: RebuildReason) { RebuildReason::LostSyncedData { applied: any::<u64>(), synced_index: any::<u64>() }; RebuildReason::Emptied { synced_index: any::<u64>() }; RebuildReason::OpenFailed(any::<String>()); RebuildReason::OpenInterrupted; RebuildReason::BootChanged; RebuildReason::OtherEngine { before: any::<String>() }; RebuildReason::BadControlFile(any::<&'static str>()); RebuildReason::Marked(any::<String>()); RebuildReason::FlushInterrupted(any::<String>()); match it { RebuildReason::LostSyncedData { .. } | RebuildReason::Emptied { .. } | RebuildReason::OpenFailed { .. } | RebuildReason::OpenInterrupted { .. } | RebuildReason::BootChanged { .. } | RebuildReason::OtherEngine { .. } | RebuildReason::BadControlFile { .. } | RebuildReason::Marked { .. } | RebuildReason::FlushInterrupted { .. } => {} } } }
    { fn f<'it>(it: &'it RebuildReason) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::error::Error + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f() { let _: fn(usize) -> RowList = RowList::with_capacity; } }
    { fn f() { let _: fn(&mut RowList, &[&[u8]]) = RowList::add; } }
    { fn f<'it>(a0: &'it RowList) -> impl std::iter::Iterator<Item = &'it [u8]> { RowList::iter(a0) } }
    { fn f() { let _: fn(&RowList) -> usize = RowList::len; } }
    { fn f() { let _: fn(&RowList) -> bool = RowList::is_empty; } }
    { fn f() { let _: fn(&mut RowList) = RowList::clear; } }
    { fn f<'it>(it: &'it RowList) -> &'it (impl ?Sized + Default + Send + Sync + Unpin) { it } }
    { struct It<Marker>(Marker); impl<Marker> Rows for It<Marker> {
        fn get(self: &Self, _: &[u8]) -> Result<Option<bytes::Bytes>, StoreError> { any() }
        fn scan(self: &Self, _: &[u8], _: Option<&[u8]>, _: bool, _: &mut dyn FnMut(&[u8], &bytes::Bytes) -> bool) -> Result<(), StoreError> { any() }
    } }
    { struct It<Marker>(Marker); impl<Marker> Rows for It<Marker> {
        fn get(self: &Self, _: &[u8]) -> Result<Option<bytes::Bytes>, StoreError> { any() }
        fn scan(self: &Self, _: &[u8], _: Option<&[u8]>, _: bool, _: &mut dyn FnMut(&[u8], &bytes::Bytes) -> bool) -> Result<(), StoreError> { any() }
        fn peek(self: &Self, _: &[u8], _: &mut dyn FnMut(&[u8])) -> Result<(), StoreError> { any() }
        fn index(self: &Self) -> Option<u64> { any() }
        fn pace(self: &Self) -> Option<&std::rc::Rc<dyn Pace>> { any() }
        fn disallow_engine_reads(self: &Self) { any() }
        fn defer_slow_reads(self: &Self, _: &Loads) { any() }
        fn load_missed(self: &Self, _: &mut Loads) -> Missed { any() }
        fn disallow_sorting(self: &Self) { any() }
        fn touch(self: &Self, _: &RowList) { any() }
        fn scan_with_removed(self: &Self, _: &[u8], _: Option<&[u8]>, _: bool, _: &mut dyn FnMut(&[u8], Option<&bytes::Bytes>) -> bool) -> Result<(), StoreError> { any() }
    } }
    { fn f(it: &dyn Rows) {  } }
    { struct It<Marker>(Marker); impl<Marker> RowsMut for It<Marker> where Self: Rows {
        fn put(self: &mut Self, _: &[u8], _: bytes::Bytes) { any() }
        fn delete(self: &mut Self, _: &[u8]) { any() }
        fn retire_space(self: &mut Self, _: u32) { any() }
        fn begin_savepoint(self: &mut Self) { any() }
        fn release_savepoint(self: &mut Self) { any() }
        fn rollback_savepoint(self: &mut Self) { any() }
    } }
    { struct It<Marker>(Marker); impl<Marker> RowsMut for It<Marker> where Self: Rows {
        fn put(self: &mut Self, _: &[u8], _: bytes::Bytes) { any() }
        fn delete(self: &mut Self, _: &[u8]) { any() }
        fn retire_space(self: &mut Self, _: u32) { any() }
        fn begin_savepoint(self: &mut Self) { any() }
        fn release_savepoint(self: &mut Self) { any() }
        fn rollback_savepoint(self: &mut Self) { any() }
        fn expect(self: &mut Self, _: &RowList) { any() }
        fn declare_empty(self: &mut Self, _: bytes::Bytes, _: bytes::Bytes) { any() }
        fn id_index(self: &Self) -> SharedIdIndex { any() }
    } }
    { fn f(it: &dyn RowsMut) {  } }
    { fn f() { let _: u64 = store::SLED_KEYS_PER_GIB; } }
    { fn f(it: *mut SharedIdIndex) { let _: *mut (std::sync::Arc<parking_lot::Mutex<IdIndex>>) = it; } }
    { fn f() { let _: fn(std::path::PathBuf, u64, u64) -> Result<SledEngine, StoreError> = SledEngine::open; } }
    { fn f<'it>(it: &'it SledEngine) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { struct It<Marker>(Marker); impl<Marker> SmallFile for It<Marker> where Self: Send + Sync {
        fn read(self: &Self) -> std::io::Result<Option<Vec<u8>>> { any() }
        fn write(self: &Self, _: &[u8]) -> std::io::Result<()> { any() }
        fn replace(self: &Self, _: &[u8]) -> std::io::Result<()> { any() }
        fn remove(self: &Self) -> std::io::Result<()> { any() }
    } }
    { fn f(it: &dyn SmallFile) {  } }
    { fn f() { let _: fn(&Store, std::time::Instant) = Store::watch_cache; } }
    { fn f() { let _: fn(&Store) -> Option<CacheShortage> = Store::cache_shortage; } }
    { fn f() { let _: fn(&Store, u64) = Store::note_keys; } }
    { fn f() { let _: fn(&Store) -> Option<Outgrown> = Store::outgrown; } }
    { fn f() { let _: fn(&Store) -> EntryRows = Store::entry; } }
    { fn f() { let _: fn(&Store) -> usize = Store::flush_step_bytes; } }
    { fn f() { let _: fn(&Store) -> [(&'static str, u64); 2] = Store::backlogs; } }
    { fn f() { let _: fn(&Store, u64) -> Result<(), StoreError> = Store::compact_tombstones; } }
    { fn f() { let _: fn(&Store) -> bool = Store::flush_is_awaited; } }
    { fn f() { let _: fn(&Store) -> Result<bool, StoreError> = Store::reclaim_space; } }
    { fn f() { let _: fn(&Store, &dyn Fn() -> u64) -> Result<FlushProgress, StoreError> = Store::flush_step; } }
    { fn f() { let _: fn(&Store, &FlushLimits<'_>) -> Result<FlushProgress, StoreError> = Store::flush_step_within; } }
    { fn f() { let _: fn(&Store) -> Result<(), StoreError> = Store::check_engine; } }
    { fn f() { let _: fn(&Store) -> bool = Store::loads_in_background; } }
    { fn f() { let _: fn(&Store) = Store::serve_loads; } }
    { fn f() { let _: fn(&Store) = Store::stop_loading; } }
    { fn f() { let _: for<'it> fn(&'it Store) -> &'it StoreOptions = Store::options; } }
    { fn f() { let _: fn(&Store) -> Option<u64> = Store::engine_cache_bytes; } }
    { fn f() { let _: fn(&Store) -> Result<Rebuild, StoreError> = Store::rebuild; } }
    { fn f() { let _: fn(&Store, &[u8]) -> Result<Rebuild, StoreError> = Store::rebuild_from; } }
    { fn f(a0: &Store, a1: u64, a2: impl std::iter::IntoIterator<Item = Result<(bytes::Bytes, bytes::Bytes), StoreError>>) -> Result<(), StoreError> { Store::reset_to_rows(a0, a1, a2) } }
    { fn f() { let _: fn(StoreOptions, StoreLocation) -> Result<(Store, Opened), StoreError> = Store::open; } }
    { fn f() { let _: fn(&Store) -> u64 = Store::applied; } }
    { fn f() { let _: fn(&Store) -> u64 = Store::flushed; } }
    { fn f() { let _: fn(&Store) -> u64 = Store::synced; } }
    { fn f() { let _: fn(&Store) -> MemtableUsage = Store::unflushed; } }
    { fn f() { let _: fn(&Store) -> u64 = Store::disk_bytes; } }
    { fn f() { let _: fn(&Store) -> usize = Store::frozen_memtables; } }
    { fn f() { let _: fn(&Store) -> bool = Store::request_sort; } }
    { fn f() { let _: fn(&Store) = Store::sort_memtables; } }
    { fn f() { let _: fn(&Store) = Store::sort_frozen_memtables; } }
    { fn f() { let _: fn(&Store) = Store::freeze_for_flush; } }
    { fn f() { let _: fn(&Store) -> Result<u64, StoreError> = Store::sync; } }
    { fn f() { let _: fn(&Store, u64) -> Result<(), StoreError> = Store::close; } }
    { fn f() { let _: for<'it> fn(&'it Store) -> ReadView<'it> = Store::read; } }
    { fn f() { let _: fn(&Store) -> FrozenView = Store::freeze; } }
    { fn f() { let _: fn(&Store) -> Option<FrozenView> = Store::freeze_if_ready; } }
    { fn f<'it>(it: &'it Store) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin) { it } }
    { fn f(it: StoreError) { StoreError::Io(any::<std::io::Error>()); StoreError::Engine(any::<String>()); StoreError::Damaged(any::<String>()); StoreError::NotInMemory; StoreError::WouldWait; StoreError::Replaced; StoreError::OverBudget; match it { StoreError::Io { .. } | StoreError::Engine { .. } | StoreError::Damaged { .. } | StoreError::NotInMemory { .. } | StoreError::WouldWait { .. } | StoreError::Replaced { .. } | StoreError::OverBudget { .. } => {} } } }
    { fn f<'it>(it: &'it StoreError) -> &'it (impl ?Sized + From<std::io::Error> + Send + Sync + Unpin + std::error::Error + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f(it: StoreLocation) { StoreLocation { engine: any::<EngineChoice>(), journal: any::<Box<dyn SmallFile>>(), control_file: any::<Box<dyn SmallFile>>(), boot_id: any::<String>(), boot_clock_ms: any::<fn() -> u64>() }; } }
    { fn f() { let _: fn() -> StoreLocation = StoreLocation::in_memory; } }
    { fn f() { let _: fn(&StoreLocation) -> Result<Option<String>, StoreError> = StoreLocation::replaced_engine; } }
    { fn f<'it>(it: &'it StoreLocation) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f(it: StoreOptions) { StoreOptions { memory_bytes: any::<u64>(), keys_max: any::<Option<u64>>(), memtable_bytes: any::<usize>(), memtables_bytes_max: any::<usize>(), combined_bytes_max: any::<usize>(), spill_directory: any::<Option<std::path::PathBuf>>(), cache_bytes: any::<u64>(), loaded_bytes_max: any::<usize>(), flush_batch_rows: any::<usize>(), ingest_rows_min: any::<usize>() }; } }
    { fn f() { let _: fn(u64) -> StoreOptions = StoreOptions::with_cache; } }
    { fn f() { let _: fn(StoreOptions, usize) -> StoreOptions = StoreOptions::with_memtables_at_most; } }
    { fn f<'it>(it: &'it StoreOptions) -> &'it (impl ?Sized + Clone + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: u8 = store::UNSCANNED_TAG; } }
    { fn f() { let _: fn() -> u64 = store::boot_clock_ms; } }
    { fn f() { let _: fn() -> std::io::Result<String> = store::boot_id; } }
    { fn f() { let _: fn() -> bool = store::engine_panic_is_caught; } }
    { fn f() { let _: fn() = store::record_engine_thread_panic; } }
    { fn f() { let _: fn(std::fs::File, fn(u64) -> String) -> std::io::Result<BackgroundWriter> = BackgroundWriter::start; } }
    { fn f() { let _: fn(&BackgroundWriter, Vec<u8>) = BackgroundWriter::push; } }
    { fn f() { let _: fn(&BackgroundWriter, std::time::Duration) = BackgroundWriter::finish; } }
    { fn f() { let _: fn(&BackgroundWriter) -> Unwritten = BackgroundWriter::unwritten; } }
    { fn f<'it>(it: &'it BackgroundWriter) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::io::Write) { it } }
    { fn f(it: Unwritten) { Unwritten { waiting: any::<u64>(), dropped: any::<u64>() }; } }
    { fn f<'it>(it: &'it Unwritten) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn() -> std::io::Result<()> = terminal::clean_up_at_signal; } }
    { fn f() { let _: fn(&str, &str) -> anyhow::Result<bool> = terminal::confirm; } }
    { fn f() { let _: fn(&anyhow::Error) -> String = terminal::one_line; } }
    { fn f() { let _: fn(&str) -> anyhow::Result<()> = terminal::print; } }
    { fn f() { let _: fn(&str, Unit, Option<u64>) -> terminal::progress::Progress = terminal::progress::Progress::start; } }
    { fn f() { let _: fn(&terminal::progress::Progress, u64) = terminal::progress::Progress::add; } }
    { fn f() { let _: fn(&terminal::progress::Progress, u64) = terminal::progress::Progress::set; } }
    { fn f() { let _: fn(&terminal::progress::Progress, u64) = terminal::progress::Progress::set_total; } }
    { fn f(a0: &terminal::progress::Progress, a1: impl Into<String>) { terminal::progress::Progress::set_detail(a0, a1) } }
    { fn f() { let _: fn(&terminal::progress::Progress, &str) = terminal::progress::Progress::note; } }
    { fn f<T>(a0: &terminal::progress::Progress, a1: impl FnOnce() -> T) -> T { terminal::progress::Progress::suspend::<T>(a0, a1) } }
    { fn f<'it>(it: &'it terminal::progress::Progress) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f(it: Unit) { Unit::Bytes; Unit::Items(any::<&'static str>()); match it { Unit::Bytes { .. } | Unit::Items { .. } => {} } } }
    { fn f() { let _: fn(Unit, u64) -> String = Unit::amount; } }
    { fn f<'it>(it: &'it Unit) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&str) = terminal::progress::print_line; } }
    { fn f() { let _: fn(&str) -> String = terminal::shell_word; } }
    { fn f() { let _: fn() -> anyhow::Result<Signals> = Signals::stopping; } }
    { fn f() { let _: fn() -> anyhow::Result<Signals> = Signals::ignored; } }
    { async fn f(a0: &mut Signals) -> &'static str { Signals::receive(a0).await } }
    { fn f<'it>(it: &'it Signals) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f(a0: impl FnMut() -> bool + Send + 'static) -> anyhow::Result<()> { terminal::stop_signals::on_ending(a0) } }
    { fn f() { let _: fn() -> anyhow::Result<()> = terminal::stop_signals::run_as_service; } }
    { fn f() { let _: fn() -> anyhow::Result<std::sync::mpsc::Receiver<()>> = terminal::stop_signals::watch; } }
    { fn f() { let _: fn(&[&str], &[Vec<String>]) -> String = terminal::table::render; } }
    { fn f() { let _: u16 = transaction_log::CLUSTER_VERSION_MAX; } }
    { fn f(it: transaction_log::Identity) { transaction_log::Identity { cluster_id: any::<String>(), node_name: any::<String>(), incarnation: any::<Incarnation>() }; } }
    { fn f<'it>(it: &'it transaction_log::Identity) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: LogError) { LogError::Io { action: any::<&'static str>(), path: any::<std::path::PathBuf>(), source: any::<std::io::Error>() }; LogError::Full { action: any::<&'static str>(), path: any::<std::path::PathBuf>() }; LogError::Damaged { file: any::<std::path::PathBuf>(), offset: any::<u64>(), reason: any::<String>() }; LogError::Foreign { directory: any::<std::path::PathBuf>(), found_cluster: any::<String>(), found_node: any::<String>(), wanted_cluster: any::<String>(), wanted_node: any::<String>() }; LogError::Version { file: any::<std::path::PathBuf>(), found: any::<u32>(), known: any::<u32>() }; LogError::Empty(any::<std::path::PathBuf>()); LogError::NotEmpty(any::<std::path::PathBuf>()); LogError::IdentityTooLong; LogError::Gone { base: any::<paxos::Position>() }; LogError::Poisoned; match it { LogError::Io { .. } | LogError::Full { .. } | LogError::Damaged { .. } | LogError::Foreign { .. } | LogError::Version { .. } | LogError::Empty { .. } | LogError::NotEmpty { .. } | LogError::IdentityTooLong { .. } | LogError::Gone { .. } | LogError::Poisoned { .. } => {} } } }
    { fn f<'it>(it: &'it LogError) -> &'it (impl ?Sized + Send + Sync + Unpin + std::error::Error + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f(it: transaction_log::Options) { transaction_log::Options { segment_bytes: any::<u64>(), first_segment_bytes: any::<u64>() }; } }
    { fn f() { let _: fn(u64) -> transaction_log::Options = transaction_log::Options::with_segment_bytes; } }
    { fn f<'it>(it: &'it transaction_log::Options) -> &'it (impl ?Sized + Clone + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&std::sync::Arc<dyn Disk>, &std::path::Path, u64) -> Option<PartialLog> = PartialLog::before; } }
    { fn f() { let _: fn(&std::sync::Arc<dyn Disk>, &std::path::Path) -> Vec<PartialLog> = PartialLog::suffixes; } }
    { fn f<'it>(it: &'it PartialLog) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f() { let _: fn(&transaction_log::Reader) -> paxos::Position = transaction_log::Reader::base; } }
    { fn f() { let _: fn(&transaction_log::Reader) -> paxos::Position = transaction_log::Reader::last; } }
    { fn f() { let _: fn(&transaction_log::Reader, paxos::Index) -> Option<paxos::Position> = transaction_log::Reader::position_at; } }
    { fn f() { let _: fn(&transaction_log::Reader, paxos::Index) -> u64 = transaction_log::Reader::bytes_since; } }
    { fn f() { let _: fn(&transaction_log::Reader, paxos::Index, paxos::Index, usize) -> Result<Vec<paxos::Entry>, LogError> = transaction_log::Reader::read; } }
    { fn f<'it>(it: &'it transaction_log::Reader) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin) { it } }
    { fn f(it: transaction_log::Recovered) { transaction_log::Recovered { identity: any::<transaction_log::Identity>(), state: any::<DurableState>(), base: any::<paxos::Position>(), last: any::<paxos::Index>(), chosen: any::<paxos::Index>(), ballots: any::<Vec<(paxos::Index, Ballot)>>(), torn_tail: any::<Option<TornTail>>() }; } }
    { fn f<'it>(it: &'it transaction_log::Recovered) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&SegmentPreparer, bool) -> Result<bool, LogError> = SegmentPreparer::prepare_step; } }
    { fn f() { let _: fn(&SegmentPreparer) -> bool = SegmentPreparer::is_active_nearly_full; } }
    { fn f() { let _: fn(&SegmentPreparer) -> u64 = SegmentPreparer::appended; } }
    { fn f() { let _: fn(&SegmentPreparer) -> Result<(), LogError> = SegmentPreparer::remove_spares; } }
    { fn f<'it>(it: &'it SegmentPreparer) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin) { it } }
    { fn f(it: TornTail) { TornTail { file: any::<std::path::PathBuf>(), offset: any::<u64>(), bytes: any::<u64>() }; } }
    { fn f<'it>(it: &'it TornTail) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&dyn Disk, &std::path::Path) -> Result<Option<transaction_log::Identity>, LogError> = TransactionLog::read_identity; } }
    { fn f() { let _: fn(std::sync::Arc<dyn Disk>, &std::path::Path, &transaction_log::Options, transaction_log::Identity) -> Result<TransactionLog, LogError> = TransactionLog::create; } }
    { fn f() { let _: fn(std::sync::Arc<dyn Disk>, &std::path::Path, &transaction_log::Options, &str, &str) -> Result<(TransactionLog, transaction_log::Recovered), LogError> = TransactionLog::open; } }
    { fn f() { let _: fn(&TransactionLog) -> transaction_log::Recovered = TransactionLog::recovered; } }
    { fn f() { let _: fn(&dyn Disk, &std::path::Path) -> Result<(), LogError> = TransactionLog::wipe; } }
    { fn f() { let _: for<'it> fn(&'it TransactionLog) -> &'it transaction_log::Identity = TransactionLog::identity; } }
    { fn f() { let _: fn(&TransactionLog) -> transaction_log::Reader = TransactionLog::reader; } }
    { fn f() { let _: fn(&TransactionLog) -> SegmentPreparer = TransactionLog::preparer; } }
    { fn f() { let _: fn(&mut TransactionLog, &Save) -> Result<(), LogError> = TransactionLog::append; } }
    { fn f() { let _: fn(&mut TransactionLog, &[Save]) -> Result<(), LogError> = TransactionLog::append_all; } }
    { fn f() { let _: fn(&mut TransactionLog) -> Result<(), LogError> = TransactionLog::sync; } }
    { fn f() { let _: fn(&mut TransactionLog) -> Result<(), LogError> = TransactionLog::probe; } }
    { fn f() { let _: fn(&mut TransactionLog, paxos::Index) -> Result<(), LogError> = TransactionLog::compact; } }
    { fn f() { let _: fn(&mut TransactionLog, u16) -> Result<(), LogError> = TransactionLog::require_cluster_version; } }
    { fn f() { let _: fn(&TransactionLog) -> paxos::Position = TransactionLog::base; } }
    { fn f() { let _: fn(&TransactionLog) -> paxos::Position = TransactionLog::last; } }
    { fn f() { let _: for<'it> fn(&'it TransactionLog) -> &'it DurableState = TransactionLog::state; } }
    { fn f() { let _: fn(&TransactionLog) -> u64 = TransactionLog::bytes_on_disk; } }
    { fn f() { let _: fn(&TransactionLog, paxos::Index) -> u64 = TransactionLog::bytes_since; } }
    { fn f<'it>(it: &'it TransactionLog) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f(it: resp::DecodeError) { resp::DecodeError::InlineTooBig; resp::DecodeError::UnbalancedQuotes; resp::DecodeError::CountLineTooBig; resp::DecodeError::InvalidCount; resp::DecodeError::LengthLineTooBig; resp::DecodeError::ExpectedDollar(any::<u8>()); resp::DecodeError::InvalidLength; resp::DecodeError::MissingLineBreak; resp::DecodeError::ArgumentTooBig { length: any::<u64>(), max: any::<usize>() }; resp::DecodeError::UnauthenticatedCount; resp::DecodeError::UnauthenticatedLength; resp::DecodeError::RequestTooBig { max: any::<usize>() }; match it { resp::DecodeError::InlineTooBig { .. } | resp::DecodeError::UnbalancedQuotes { .. } | resp::DecodeError::CountLineTooBig { .. } | resp::DecodeError::InvalidCount { .. } | resp::DecodeError::LengthLineTooBig { .. } | resp::DecodeError::ExpectedDollar { .. } | resp::DecodeError::InvalidLength { .. } | resp::DecodeError::MissingLineBreak { .. } | resp::DecodeError::ArgumentTooBig { .. } | resp::DecodeError::UnauthenticatedCount { .. } | resp::DecodeError::UnauthenticatedLength { .. } | resp::DecodeError::RequestTooBig { .. } => {} } } }
    { fn f() { let _: fn(&resp::DecodeError) -> Reply = resp::DecodeError::reply; } }
    { fn f<'it>(it: &'it resp::DecodeError) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::error::Error + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f(it: Protocol) { Protocol::Resp2; Protocol::Resp3; match it { Protocol::Resp2 { .. } | Protocol::Resp3 { .. } => {} } } }
    { fn f<'it>(it: &'it Protocol) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: RawRequest) { let _: bytes::Bytes = it.bytes; } }
    { fn f() { let _: for<'it> fn(&'it RawRequest) -> &'it [u8] = RawRequest::name; } }
    { fn f() { let _: for<'it> fn(&'it RawRequest) -> &'it [u8] = RawRequest::first_argument; } }
    { fn f<'it>(it: &'it RawRequest) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Reply) { Reply::Simple(any::<std::borrow::Cow<'static, str>>()); Reply::Error(any::<std::borrow::Cow<'static, str>>()); Reply::Integer(any::<i64>()); Reply::Bulk(any::<bytes::Bytes>()); Reply::Pieces(any::<Vec<bytes::Bytes>>()); Reply::Null; Reply::NullArray; Reply::Array(any::<Vec<Reply>>()); Reply::Map(any::<Vec<(Reply, Reply)>>()); Reply::Pairs(any::<Vec<(Reply, Reply)>>()); Reply::Keyed(any::<Vec<(Reply, Reply)>>()); Reply::Set(any::<Vec<Reply>>()); Reply::Double(any::<f64>()); Reply::Decimal(any::<String>()); Reply::Boolean(any::<bool>()); Reply::Verbatim(any::<[u8; 3]>(), any::<bytes::Bytes>()); Reply::BigNumber(any::<String>()); Reply::Push(any::<Vec<Reply>>()); Reply::ByProtocol(any::<Box<[Reply; 2]>>()); match it { Reply::Simple { .. } | Reply::Error { .. } | Reply::Integer { .. } | Reply::Bulk { .. } | Reply::Pieces { .. } | Reply::Null { .. } | Reply::NullArray { .. } | Reply::Array { .. } | Reply::Map { .. } | Reply::Pairs { .. } | Reply::Keyed { .. } | Reply::Set { .. } | Reply::Double { .. } | Reply::Decimal { .. } | Reply::Boolean { .. } | Reply::Verbatim { .. } | Reply::BigNumber { .. } | Reply::Push { .. } | Reply::ByProtocol { .. } => {} } } }
    { fn f() { let _: fn(&Reply, Protocol, &mut bytes::BytesMut) = Reply::encode; } }
    { fn f(it: Reply) { let _: Reply = Reply::OK; } }
    { fn f(it: Reply) { let _: Reply = Reply::QUEUED; } }
    { fn f(a0: impl Into<std::borrow::Cow<'static, str>>) -> Reply { Reply::error(a0) } }
    { fn f(a0: impl Into<bytes::Bytes>) -> Reply { Reply::bulk(a0) } }
    { fn f() { let _: fn(Reply, Reply) -> Reply = Reply::by_protocol; } }
    { fn f() { let _: for<'it> fn(&'it Reply, Protocol) -> &'it Reply = Reply::in_protocol; } }
    { fn f() { let _: fn(&Reply) -> usize = Reply::memory_bytes; } }
    { fn f<'it>(it: &'it Reply) -> &'it (impl ?Sized + Clone + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: ReplyDecodeError) { ReplyDecodeError::Malformed(any::<&'static str>()); ReplyDecodeError::TooBig(any::<&'static str>()); match it { ReplyDecodeError::Malformed { .. } | ReplyDecodeError::TooBig { .. } => {} } } }
    { fn f<'it>(it: &'it ReplyDecodeError) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::error::Error + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f() { let _: fn(usize, usize) -> ReplyDecoder = ReplyDecoder::new; } }
    { fn f() { let _: fn(&mut ReplyDecoder, &mut bytes::BytesMut) -> Result<Option<Reply>, ReplyDecodeError> = ReplyDecoder::decode; } }
    { fn f<'it>(it: &'it ReplyDecoder) -> &'it (impl ?Sized + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: resp::Request) { resp::Request { arguments: any::<Vec<bytes::Bytes>>() }; } }
    { fn f() { let _: for<'it> fn(&'it resp::Request) -> &'it [u8] = resp::Request::name; } }
    { fn f() { let _: fn(&resp::Request) -> usize = resp::Request::byte_count; } }
    { fn f<'it>(it: &'it resp::Request) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(RequestLimits) -> RequestDecoder = RequestDecoder::new; } }
    { fn f() { let _: fn(&mut RequestDecoder, bool) = RequestDecoder::set_authenticated; } }
    { fn f() { let _: fn(&mut RequestDecoder, &mut bytes::BytesMut) -> Result<Option<resp::Request>, resp::DecodeError> = RequestDecoder::decode; } }
    { fn f() { let _: fn(&mut RequestDecoder, &mut bytes::BytesMut) -> Result<Option<RawRequest>, resp::DecodeError> = RequestDecoder::decode_raw; } }
    { fn f() { let _: fn(&RequestDecoder, &bytes::BytesMut) -> usize = RequestDecoder::missing_bytes; } }
    { fn f<'it>(it: &'it RequestDecoder) -> &'it (impl ?Sized + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: RequestLimits) { RequestLimits { argument_bytes_max: any::<usize>(), request_bytes_max: any::<usize>(), arguments_max: any::<usize>() }; } }
    { fn f<'it>(it: &'it RequestLimits) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: UnbalancedQuotes) { UnbalancedQuotes; } }
    { fn f<'it>(it: &'it UnbalancedQuotes) -> &'it (impl ?Sized + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<A: AsRef<[u8]>>(a0: &[A], a1: &mut bytes::BytesMut) { resp::encode_request::<A>(a0, a1) } }
    { fn f() { let _: fn(f64) -> String = resp::format_double; } }
    { fn f() { let _: fn(&[u8]) -> Result<Vec<bytes::Bytes>, UnbalancedQuotes> = resp::split_words; } }
};
