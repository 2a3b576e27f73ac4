//! The fields, variants, signatures and traits of release 0.6.0. `.ci/library-paths --shapes` has generated
//! the code, less the checks that `shapes_0_5_0.rs` has word for word. Never edit it: an error here means
//! that a released program would no longer compile.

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
    use arakoon::cli::progress::Unit;
    use arakoon::client::ClientError;
    use arakoon::client::ClientOptions;
    use arakoon::client::Cluster;
    use arakoon::client::Connector;
    use arakoon::client::Contact;
    use arakoon::client::Master;
    use arakoon::client::Password;
    use arakoon::client::ServerUrl;
    use arakoon::command::ApplyError;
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
    use arakoon::command::apply::CountedLater;
    use arakoon::command::apply::Ending;
    use arakoon::command::apply::Execution;
    use arakoon::command::apply::ItemOutcome;
    use arakoon::command::apply::Mode;
    use arakoon::command::apply::NotRun;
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
    use arakoon::command::geo::geohash::Area;
    use arakoon::command::geo::geohash::Measure;
    use arakoon::command::geo::geohash::Shape;
    use arakoon::command::json::metering::Account;
    use arakoon::command::limits::Rollback;
    use arakoon::command::logged_writes::WritePosition;
    use arakoon::command::long_double::LongDouble;
    use arakoon::command::outcome::Apply;
    use arakoon::command::outcome::Check;
    use arakoon::command::outcome::DryRun;
    use arakoon::command::outcome::Read;
    use arakoon::command::parse::DeadlineOptions;
    use arakoon::command::parse::Time;
    use arakoon::command::parse::TimeForm;
    use arakoon::command::reply_builder::ReplyBuilder;
    use arakoon::command::script_slots::ScriptSlots;
    use arakoon::command::script_slots::ScriptText;
    use arakoon::command::script_slots::ScriptUse;
    use arakoon::command::scripting::HashedKeys;
    use arakoon::command::scripting::LuaCall;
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
    use arakoon::command::spec::OtherRow;
    use arakoon::command::spec::ParsedKeysOf;
    use arakoon::command::spec::Reach;
    use arakoon::command::spec::ReachOf;
    use arakoon::command::spec::Sharing;
    use arakoon::command::spec::Tip;
    use arakoon::command::spec::Waits;
    use arakoon::command::spec::WaitsOf;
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
    use arakoon::config::ConfigFile;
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
    use arakoon::head::HeadBallot;
    use arakoon::head::HeadError;
    use arakoon::head::HeadFooter;
    use arakoon::head::HeadMeta;
    use arakoon::head::HeadReader;
    use arakoon::head::HeadRows;
    use arakoon::head::HeadSummary;
    use arakoon::head::HeadWriter;
    use arakoon::head::ReadAt;
    use arakoon::import::Existing;
    use arakoon::import::Sender;
    use arakoon::import::queue::Queue;
    use arakoon::json::Children;
    use arakoon::json::EditError;
    use arakoon::json::Editor;
    use arakoon::json::Exceeded;
    use arakoon::json::Last;
    use arakoon::json::Layout;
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
    use arakoon::keyspace::Filled;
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
    use arakoon::keyspace::LogClock;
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
    use arakoon::keyspace::Removed;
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
    use arakoon::node::Frozen;
    use arakoon::node::HandOverOrder;
    use arakoon::node::HandOverState;
    use arakoon::node::Handle;
    use arakoon::node::HeadChunk;
    use arakoon::node::HeadName;
    use arakoon::node::HeadSize;
    use arakoon::node::Inbox;
    use arakoon::node::Input;
    use arakoon::node::Keeper;
    use arakoon::node::Keepers;
    use arakoon::node::MemberRequest;
    use arakoon::node::MemberVersions;
    use arakoon::node::News;
    use arakoon::node::NodeDependencies;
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
    use arakoon::node::StampClock;
    use arakoon::node::StampFloor;
    use arakoon::node::Status;
    use arakoon::node::Submission;
    use arakoon::node::UsedKeys;
    use arakoon::node::UsersNeeded;
    use arakoon::node::VersionSettings;
    use arakoon::node::applier::AppliedCounts;
    use arakoon::node::applier::ClusterKnown;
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
    use arakoon::node::environment::ApplyJob;
    use arakoon::node::environment::HeadJob;
    use arakoon::node::environment::ReadPurpose;
    use arakoon::node::heads::HeadDirectory;
    use arakoon::node::heads::HeadFileError;
    use arakoon::node::heads::HeadInfo;
    use arakoon::node::recovery::OpenedNode;
    use arakoon::node::recovery::StartError;
    use arakoon::node::runtime::Fatal;
    use arakoon::node::runtime::MembersListener;
    use arakoon::node::runtime::SyncListener;
    use arakoon::node::snapshot::DamagedSnapshot;
    use arakoon::node::snapshot::FileSource;
    use arakoon::node::snapshot::SnapshotState;
    use arakoon::node::timings::PeerTimings;
    use arakoon::node::timings::Recent;
    use arakoon::node::timings::Timing;
    use arakoon::node::timings::Timings;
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
    use arakoon::server::blocked::Blocked;
    use arakoon::server::blocked::Propose;
    use arakoon::server::blocking::phases::Access;
    use arakoon::server::blocking::phases::Permit;
    use arakoon::server::blocking::phases::Phases;
    use arakoon::server::clients::Clients;
    use arakoon::server::connection::ConnectionHandler;
    use arakoon::server::connection::ImmediateHandler;
    use arakoon::server::connection::ImmediateReplies;
    use arakoon::server::connection::node_links::NodeLinks;
    use arakoon::server::connection::opening::ClientPortTls;
    use arakoon::server::counters::CommandCount;
    use arakoon::server::cursors::Cursors;
    use arakoon::server::histogram::Histogram;
    use arakoon::server::http::HttpServer;
    use arakoon::server::io_threads::IoThreads;
    use arakoon::server::latency::LatencyMonitor;
    use arakoon::server::limits::ConnectionLimits;
    use arakoon::server::limits::SharedOutputLimits;
    use arakoon::server::listener::ClientListener;
    use arakoon::server::masters::Masters;
    use arakoon::server::messages::publishing::Publishing;
    use arakoon::server::messages::publishing::SendFrame;
    use arakoon::server::node::NodeBackend;
    use arakoon::server::node_backend::NodeServices;
    use arakoon::server::outcomes::Outcomes;
    use arakoon::server::pubsub::sequence::Sequence;
    use arakoon::server::registry::ClientRegistry;
    use arakoon::server::registry::Registration;
    use arakoon::server::session_handler::SessionHandler;
    use arakoon::server::session_handler::Ticket;
    use arakoon::server::shared::UnwrittenLog;
    use arakoon::server::slowlog::Slowlog;
    use arakoon::server::startup::LoadOutcome;
    use arakoon::server::startup::LoadedNode;
    use arakoon::server::statistics::Statistics;
    use arakoon::server::tls::NodeTls;
    use arakoon::server::topology::Topology;
    use arakoon::server::users::CurrentUsers;
    use arakoon::server::users::Knowledge;
    use arakoon::server::users::NotLogged;
    use arakoon::server::users::Users;
    use arakoon::snapshot::IncomingSnapshot;
    use arakoon::snapshot::SnapshotLookup;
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
    use arakoon::store::Distrust;
    use arakoon::store::DrainLimits;
    use arakoon::store::DrainProgress;
    use arakoon::store::EngineChoice;
    use arakoon::store::EngineRows;
    use arakoon::store::EntryRows;
    use arakoon::store::FjallEngine;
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
    use arakoon::terminal::stop_signals::Signals;
    use arakoon::transaction_log::LogError;
    use arakoon::transaction_log::PartialLog;
    use arakoon::transaction_log::SegmentPreparer;
    use arakoon::transaction_log::TailCut;
    use arakoon::transaction_log::TransactionLog;
    use resp::Protocol;
    use resp::RawRequest;
    use resp::Reply;
    use resp::ReplyDecodeError;
    use resp::ReplyDecoder;
    use resp::RequestDecoder;
    use resp::RequestLimits;
    use resp::UnbalancedQuotes;
    { fn f() { let _: fn(&ClusterStatus) -> Option<String> = ClusterStatus::unknown_master; } }
    { fn f() { let _: fn(&Backup, &backup::Filter, Option<(&std::path::Path, u64)>, &mut dyn FnMut(Moment, &[LoggedWrite], &[usize]) -> std::ops::ControlFlow<()>) -> Result<Option<anyhow::Error>, BackupError> = Backup::history_with_positions; } }
    { fn f(it: Replayed) { Replayed { store: any::<Store>(), applied: any::<node::environment::Applied>(), position: any::<paxos::Position>() }; } }
    { fn f<'it>(a0: &'it backup::restore_keys::undo::Plan) { let _: &std::collections::BTreeMap<_, u64> = backup::restore_keys::undo::Plan::left(a0); } }
    { fn f(a0: &WriteUndo, a1: &mut Master, a2: &backup::restore_keys::undo::Plan) { let _: anyhow::Result<(Counts, std::collections::BTreeMap<_, u64>)> = WriteUndo::apply_and_explain(a0, a1, a2); } }
    { fn f() { let _: fn(&mut WriteUndo, Option<bytes::Bytes>) = WriteUndo::keep_both; } }
    { fn f() { let _: fn(&mut WriteUndo, bool) = WriteUndo::set_strict; } }
        fn append(self: &mut Self, _: &[u8]) -> std::io::Result<()> { any() }
        fn save(self: &mut Self) -> std::io::Result<()> { any() }
    } }
        fn location(self: &Self) -> &std::path::Path { any() }
        fn medium(self: &Self) -> &Medium { any() }
        fn list(self: &Self) -> std::io::Result<Vec<(String, Option<u64>)>> { any() }
        fn open(self: &Self, _: &str) -> std::io::Result<StoredFile> { any() }
        fn create(self: &Self, _: &str, _: u64) -> std::io::Result<Box<dyn NewFile>> { any() }
        fn remove(self: &Self, _: &str) -> std::io::Result<()> { any() }
        fn read_manifest(self: &Self) -> std::io::Result<Option<(Vec<u8>, Revision)>> { any() }
        fn replace_manifest(self: &Self, _: &str, _: Option<&Revision>) -> std::io::Result<Revision> { any() }
    } }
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
    { fn f() { let _: fn(&str, Unit, Option<u64>) -> cli::progress::Progress = cli::progress::Progress::start; } }
    { fn f() { let _: fn(&cli::progress::Progress, u64) = cli::progress::Progress::add; } }
    { fn f() { let _: fn(&cli::progress::Progress, u64) = cli::progress::Progress::set; } }
    { fn f() { let _: fn(&cli::progress::Progress, u64) = cli::progress::Progress::set_total; } }
    { fn f(a0: &cli::progress::Progress, a1: impl Into<String>) { cli::progress::Progress::set_detail(a0, a1) } }
    { fn f() { let _: fn(&cli::progress::Progress, &str) = cli::progress::Progress::note; } }
    { fn f<T>(a0: &cli::progress::Progress, a1: impl FnOnce() -> T) -> T { cli::progress::Progress::suspend::<T>(a0, a1) } }
    { fn f<'it>(it: &'it cli::progress::Progress) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f() { let _: fn(&str) = cli::progress::print_line; } }
    { fn f() { let _: fn(&std::path::Path) -> anyhow::Result<std::fs::File> = cli::serve::lock; } }
    { fn f() { let _: fn(&Connector, &[MemberInfo], std::time::Duration) -> Vec<Result<client::Report, ClientError>> = cli::status::ask_all; } }
    { fn f() { let _: fn(&Config) -> Vec<MemberInfo> = cli::status::config_members; } }
    { fn f() { let _: fn(&ClientOptions) -> anyhow::Result<Option<(Password, String)>> = ClientOptions::password_option; } }
    { fn f() { let _: for<'it> fn(&'it Password) -> &'it [u8] = Password::expose; } }
    { fn f(it: command::Applied) { command::Applied { outcomes: any::<Vec<ItemOutcome>>(), range_deletion_ended: any::<bool>(), snapshot_requested: any::<bool>(), stamp_ms: any::<u64>(), earliest_deadline_ms: any::<Option<u64>>(), jobs: any::<Option<JobStatus>>(), expired_keys: any::<usize>(), expired_fields: any::<usize>(), has_maxmemory: any::<bool>(), evicted_keys: any::<usize>(), lacked_victims: any::<bool>(), sizes: any::<Vec<KeySize>>(), moves: any::<Vec<KeyMove>>(), undeclared_keys: any::<Vec<(Option<u8>, bytes::Bytes)>>(), hashed_keys: any::<HashedKeys>(), changes: any::<u64>(), ahead_ms: any::<i64>(), sets_cluster_record: any::<bool>(), changes_skips: any::<bool>(), filled: any::<Vec<Filled>>(), swapped: any::<bool>(), published: any::<Vec<Published>>(), repeated_scripts: any::<Vec<bytes::Bytes>>(), events: any::<EventClasses>(), changed: any::<Changed>(), users: any::<Option<std::sync::Arc<UserTable>>>() }; } }
    { fn f<'it>(it: &'it command::Applied) -> &'it (impl ?Sized + Default + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&Spec) -> bool = Spec::runs_commands; } }
        fn allows_debug(self: &Self) -> bool { any() }
        fn has_cluster_version(self: &Self, _: u16) -> bool { any() }
    } }
        fn allows_debug(self: &Self) -> bool { any() }
        fn has_cluster_version(self: &Self, _: u16) -> bool { any() }
        fn version_for_writes(self: &Self) -> u16 { any() }
        fn is_upgrading_to(self: &Self, _: u16) -> bool { any() }
    } }
    { fn f(it: CountedLater) { CountedLater { part: any::<usize>(), deletion: any::<Version>() }; } }
    { fn f<'it>(it: &'it CountedLater) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: command::apply::Details) { command::apply::Details { pending_counts: any::<Vec<CountedLater>>(), denials: any::<Vec<Denied>>(), audited: any::<Vec<ScriptCall>>(), rollback: any::<Option<Rollback>>() }; } }
    { fn f() { let _: fn(u64, &bytes::Bytes, &mut dyn RowsMut, Mode) -> Result<command::Applied, ApplyError> = command::apply::apply_batch_as; } }
    { fn f() { let _: fn(u64, &bytes::Bytes, &mut dyn RowsMut, Mode, &std::sync::Arc<UserTable>, command::apply::Observer<'_>) -> Result<command::Applied, ApplyError> = command::apply::apply_batch_observed; } }
    { fn f() { let _: fn(u64, &bytes::Bytes, &mut dyn RowsMut, Replies) -> Result<command::Applied, ApplyError> = command::apply_batch; } }
    { fn f() { let _: &[Spec] = command::assertions::COMMANDS; } }
    { fn f() { let _: fn(&mut Batch) -> Option<command::scripting::questions::Answers> = Batch::take_answers; } }
    { fn f() { let _: fn(&mut bytes::BytesMut, &command::scripting::questions::Answers) = command::batch::encode_answers; } }
    { fn f() { let _: fn(&mut bytes::BytesMut) = command::batch::encode_head; } }
    { fn f() { let _: &[Spec] = command::bitfield::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::bits::COMMANDS; } }
    { fn f() { let _: usize = command::charge::ENTRY_CHARGE_MAX; } }
    { fn f() { let _: u64 = command::charge::ENTRY_STEPS_MAX; } }
    { fn f() { let _: fn(&Spec, &[bytes::Bytes]) -> bool = command::charge::depends_on_values; } }
    { fn f() { let _: fn(&Spec, &[bytes::Bytes]) -> bool = command::charge::multiplies; } }
    { fn f() { let _: fn(&Spec, &[bytes::Bytes]) -> usize = command::charge::of_arguments; } }
    { fn f() { let _: fn(&Spec, &[bytes::Bytes]) -> usize = command::charge::of_many; } }
    { fn f() { let _: fn(&Spec, &[bytes::Bytes], &View<'_>) -> Result<usize, ReadError> = command::charge::of_values; } }
    { fn f() { let _: fn(&Spec, &[bytes::Bytes]) -> usize = command::charge::worst; } }
    { fn f() { let _: fn(&bytes::Bytes) -> Result<(), Reply> = command::collection::check_timeout; } }
    { fn f() { let _: fn(&View<'_>, &[bytes::Bytes], Type, &dyn Fn(keyspace::tree::Found, bool, &mut Vec<Reply>)) -> command::outcome::Outcome = command::collection::pages::page; } }
    { fn f() { let _: &[Spec] = command::compare::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::connection::COMMANDS; } }
    { fn f<'c, D>(a0: command::context::Context<'c, D>) -> command::context::Context<'c, D> { command::context::Context::<'c, D>::with_spool(a0, any::<Option<&'c dyn _>>()) } }
    { fn f() { let _: &[Spec] = command::counters::COMMANDS; } }
    { fn f(it: Argument) { Argument { name: any::<String>(), form: any::<command::describe::syntax::Form>(), token: any::<Option<String>>(), optional: any::<bool>(), multiple: any::<bool>(), multiple_token: any::<bool>(), key_spec: any::<Option<usize>>() }; } }
    { fn f(it: command::describe::syntax::Form) { command::describe::syntax::Form::Value(any::<String>()); command::describe::syntax::Form::Token; command::describe::syntax::Form::OneOf(any::<Vec<Argument>>()); command::describe::syntax::Form::Block(any::<Vec<Argument>>()); match it { command::describe::syntax::Form::Value { .. } | command::describe::syntax::Form::Token { .. } | command::describe::syntax::Form::OneOf { .. } | command::describe::syntax::Form::Block { .. } => {} } } }
    { fn f<'it>(it: &'it command::describe::syntax::Form) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: &[Spec] = command::discovery::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::dump::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::expiry::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::hash::combined::COMMANDS; } }
        fn charge_steps(self: &Self, _: u64) -> Result<(), command::outcome::Failure> { any() }
        fn check_room(self: &Self, _: u64) -> Result<(), command::outcome::Failure> { any() }
    } }
    { fn f() { let _: &[Spec] = command::keys::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::lcs::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::list::ends::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::list::moving::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::moving::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::multiple::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::object::COMMANDS; } }
    { fn f() { let _: fn(&View<'_>, &Stored) -> Result<&'static str, ReadError> = command::object::encoding; } }
    { fn f() { let _: fn(&str) -> String = command::page::page; } }
    { fn f() { let _: fn(&[u8], TimeForm, bool, &str) -> Result<Time, Reply> = Time::parse; } }
    { fn f() { let _: fn(Time, LogClock, &str) -> Result<u64, Reply> = Time::deadline_ms; } }
    { fn f(it: TimeForm) { TimeForm { unit_ms: any::<i64>(), relative: any::<bool>() }; } }
    { fn f(it: TimeForm) { let _: TimeForm = TimeForm::EX; } }
    { fn f(it: TimeForm) { let _: TimeForm = TimeForm::PX; } }
    { fn f(it: TimeForm) { let _: TimeForm = TimeForm::EXAT; } }
    { fn f(it: TimeForm) { let _: TimeForm = TimeForm::PXAT; } }
    { fn f() { let _: fn(&[u8]) -> Option<TimeForm> = TimeForm::of_option; } }
    { fn f<'it>(it: &'it TimeForm) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'a>(a0: &mut std::slice::Iter<'a, bytes::Bytes>, a1: TimeForm, a2: Option<(&bytes::Bytes, TimeForm)>) -> Result<&'a bytes::Bytes, Reply> { command::parse::next_time(a0, a1, a2) } }
    { fn f() { let _: &[Spec] = command::ranges::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::scan::COMMANDS; } }
    { fn f() { let _: fn(&command::scripting::questions::Answers, Vec<command::scripting::questions::Question>) -> Vec<command::scripting::questions::Question> = command::scripting::questions::Answers::widen; } }
    { fn f() { let _: fn(&mut command::scripting::questions::Answers, command::scripting::questions::Question, Reply) = command::scripting::questions::Answers::insert; } }
    { fn f() { let _: fn(&command::scripting::questions::Answers) -> Vec<u8> = command::scripting::questions::Answers::encode; } }
    { fn f() { let _: fn(bytes::Bytes) -> Option<command::scripting::questions::Answers> = command::scripting::questions::Answers::decode; } }
    { fn f() { let _: fn(&command::scripting::questions::Answers) -> command::scripting::questions::Offer = command::scripting::questions::Answers::offer; } }
    { fn f<'it>(it: &'it command::scripting::questions::Answers) -> &'it (impl ?Sized + Clone + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&ScriptState, LogClock) -> Reply = ScriptState::time; } }
    { fn f() { let _: fn(&ScriptState) -> bool = ScriptState::must_log_messages; } }
        fn keep(self: &Self, _: &[u8]) -> Result<(), command::outcome::Failure> { any() }
        fn ask(self: &Self, _: CursorRequest) { any() }
    } }
        fn keep(self: &Self, _: &[u8]) -> Result<(), command::outcome::Failure> { any() }
        fn ask(self: &Self, _: CursorRequest) { any() }
        fn note_orphans(self: &Self, _: Box<dyn Fn(&CursorSource) -> bool>) { any() }
    } }
    { fn f() { let _: &[Spec] = command::server::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::set::COMMANDS; } }
    { fn f(it: More) { let _: &'static [Spec] = it.subcommands; let _: &'static [Behaviour] = it.behaviours; let _: &'static [Category] = it.categories; let _: Counterparts = it.counterparts; let _: Option<OtherRow> = it.variant; let _: Option<ReachOf> = it.reach; let _: Option<ParsedKeysOf> = it.parsed_keys; let _: &'static [Tip] = it.tips; let _: Option<Deprecated> = it.deprecated; let _: fn(&[bytes::Bytes]) -> u8 = it.level; let _: fn(&[bytes::Bytes]) -> u16 = it.min_version; let _: Option<CheckAssertion> = it.assertion; let _: Option<WaitsOf> = it.waits; let _: Option<SubjectsOf> = it.audit; } }
    { fn f(it: *mut OtherRow) { let _: *mut (fn(&[bytes::Bytes]) -> Option<&'static Spec>) = it; } }
    { fn f() { let _: KeyFlags = command::spec::access::CHANGE_UNSEEN; } }
    { fn f() { let _: &[Spec] = command::stream::deleting::COMMANDS; } }
    { fn f() { let _: &[Spec] = command::strings::COMMANDS; } }
    { fn f() { let _: fn(&[u8]) -> Option<(usize, &'static Spec)> = command::table::find_place; } }
        const WORDS: &[(Self, &str)] = any();
    } }
        const WORDS: &[(Self, &str)] = any();
        fn name(self: Self) -> &'static str { any() }
        fn parse(_: &str) -> Option<Self> { any() }
    } }
    { fn f(it: ConfigFile) { let _: Config = it.config; } }
    { fn f() { let _: fn(&std::path::Path) -> Result<ConfigFile, ConfigError> = ConfigFile::load; } }
    { fn f() { let _: fn(&std::path::Path, &str) -> Result<ConfigFile, ConfigError> = ConfigFile::parse; } }
    { fn f() { let _: fn(&ConfigFile, &str) -> config::Settings = ConfigFile::settings; } }
    { fn f<'it>(it: &'it ConfigFile) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: u64 = config::HEAD_EVERY_BYTES_DEFAULT; } }
    { fn f(it: config::Settings) { let _: std::collections::BTreeMap<String, String> = it.parameters; } }
    { fn f<'it>(it: &'it config::Settings) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&str) -> Result<(), String> = config::path_without_shell; } }
        fn open(self: &Self, _: &std::path::Path, _: Open) -> std::io::Result<std::sync::Arc<dyn DiskFile>> { any() }
        fn rename(self: &Self, _: &std::path::Path, _: &std::path::Path) -> std::io::Result<()> { any() }
        fn remove(self: &Self, _: &std::path::Path) -> std::io::Result<()> { any() }
        fn list(self: &Self, _: &std::path::Path) -> std::io::Result<Vec<String>> { any() }
        fn create_directory(self: &Self, _: &std::path::Path) -> std::io::Result<()> { any() }
        fn sync_directory(self: &Self, _: &std::path::Path) -> std::io::Result<()> { any() }
        fn bytes_free(self: &Self, _: &std::path::Path) -> std::io::Result<u64> { any() }
    } }
        fn open(self: &Self, _: &std::path::Path, _: Open) -> std::io::Result<std::sync::Arc<dyn DiskFile>> { any() }
        fn rename(self: &Self, _: &std::path::Path, _: &std::path::Path) -> std::io::Result<()> { any() }
        fn remove(self: &Self, _: &std::path::Path) -> std::io::Result<()> { any() }
        fn list(self: &Self, _: &std::path::Path) -> std::io::Result<Vec<String>> { any() }
        fn create_directory(self: &Self, _: &std::path::Path) -> std::io::Result<()> { any() }
        fn sync_directory(self: &Self, _: &std::path::Path) -> std::io::Result<()> { any() }
        fn bytes_free(self: &Self, _: &std::path::Path) -> std::io::Result<u64> { any() }
        fn link(self: &Self, _: &std::path::Path, _: &std::path::Path) -> std::io::Result<()> { any() }
    } }
        fn read_at(self: &Self, _: &mut [u8], _: u64) -> std::io::Result<usize> { any() }
        fn write_at(self: &Self, _: &[u8], _: u64) -> std::io::Result<()> { any() }
        fn length(self: &Self) -> std::io::Result<u64> { any() }
        fn sync(self: &Self) -> std::io::Result<()> { any() }
    } }
        fn read_at(self: &Self, _: &mut [u8], _: u64) -> std::io::Result<usize> { any() }
        fn write_at(self: &Self, _: &[u8], _: u64) -> std::io::Result<()> { any() }
        fn length(self: &Self) -> std::io::Result<u64> { any() }
        fn sync(self: &Self) -> std::io::Result<()> { any() }
        fn write_blocks(self: &Self, _: &[u8], _: u64) -> std::io::Result<()> { any() }
        fn fill_with_zeros(self: &Self, _: u64, _: u64) -> std::io::Result<()> { any() }
    } }
    { fn f() { let _: fn(&cli::progress::Progress, (u64, u64), &Output) = export::output::show_progress; } }
    { fn f() { let _: fn() -> cli::progress::Progress = export::output::start_progress; } }
    { fn f(it: HeadBallot) { HeadBallot { round: any::<u64>(), node: any::<u8>(), incarnation: any::<u64>() }; } }
    { fn f<'it>(it: &'it HeadBallot) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: HeadError) { HeadError::Io(any::<std::io::Error>()); HeadError::Damaged(any::<String>()); HeadError::Version(any::<u32>()); match it { HeadError::Io { .. } | HeadError::Damaged { .. } | HeadError::Version { .. } => {} } } }
    { fn f<'it>(it: &'it HeadError) -> &'it (impl ?Sized + From<std::io::Error> + Send + Sync + Unpin + std::error::Error + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f(it: HeadFooter) { let _: HeadMeta = it.meta; let _: u64 = it.rows; let _: u64 = it.bytes; let _: [u8; 32] = it.hash; } }
    { fn f<'it>(it: &'it HeadFooter) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: HeadMeta) { HeadMeta { cluster_id: any::<String>(), index: any::<u64>(), ballot: any::<HeadBallot>(), members: any::<Vec<u64>>(), keys: any::<u64>(), stamp_ms: any::<u64>(), member_list: any::<Vec<u8>>() }; } }
    { fn f<'it>(it: &'it HeadMeta) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<F: ReadAt>(a0: F) -> Result<HeadReader<F>, HeadError> { HeadReader::<F>::open(a0) } }
    { fn f<'it, F: ReadAt>(a0: &'it HeadReader<F>) -> &'it HeadFooter { HeadReader::<F>::footer(a0) } }
    { fn f<'it, F: ReadAt>(a0: &'it HeadReader<F>) -> HeadRows<'it, F> { HeadReader::<F>::rows(a0) } }
    { fn f<'it, F: ReadAt>(a0: &'it HeadReader<F>, a1: &[u8]) -> Result<HeadRows<'it, F>, HeadError> { HeadReader::<F>::rows_from(a0, a1) } }
    { fn f<F: ReadAt>(a0: &HeadReader<F>) -> Result<(), HeadError> { HeadReader::<F>::verify(a0) } }
    { fn f<'it, F>(it: &'it HeadReader<F>) -> &'it (impl ?Sized + Send) where F: Send { it } }
    { fn f<'it, F>(it: &'it HeadReader<F>) -> &'it (impl ?Sized + Sync) where F: Sync { it } }
    { fn f<'it, F>(it: &'it HeadReader<F>) -> &'it (impl ?Sized + Unpin) where F: Unpin { it } }
    { fn f<'it, F: std::fmt::Debug>(it: &'it HeadReader<F>) -> &'it (impl ?Sized + std::fmt::Debug) { it } }
    { fn f<'it, 'a, F>(it: &'it HeadRows<'a, F>) -> &'it (impl ?Sized + Send + Sync) where F: Sync { it } }
    { fn f<'it, 'a, F>(it: &'it HeadRows<'a, F>) -> &'it (impl ?Sized + Unpin) { it } }
    { fn f<'it, F: ReadAt>(it: &'it HeadRows<'it, F>) -> &'it (impl ?Sized + std::iter::Iterator<Item = Result<(bytes::Bytes, bytes::Bytes), HeadError>>) { it } }
    { fn f(it: HeadSummary) { HeadSummary { hash: any::<[u8; 32]>(), bytes: any::<u64>(), rows: any::<u64>(), file_bytes: any::<u64>() }; } }
    { fn f<'it>(it: &'it HeadSummary) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<W: std::io::Write>(a0: W, a1: HeadMeta) -> Result<HeadWriter<W>, HeadError> { HeadWriter::<W>::new(a0, a1) } }
    { fn f<W: std::io::Write>(a0: &mut HeadWriter<W>, a1: &[u8], a2: &[u8]) -> Result<(), HeadError> { HeadWriter::<W>::push(a0, a1, a2) } }
    { fn f<W: std::io::Write>(a0: HeadWriter<W>) -> Result<HeadSummary, HeadError> { HeadWriter::<W>::finish(a0) } }
    { fn f<'it, W: std::io::Write>(it: &'it HeadWriter<W>) -> &'it (impl ?Sized + Send) where W: Send { it } }
    { fn f<'it, W: std::io::Write>(it: &'it HeadWriter<W>) -> &'it (impl ?Sized + Sync) where W: Sync { it } }
    { fn f<'it, W: std::io::Write>(it: &'it HeadWriter<W>) -> &'it (impl ?Sized + Unpin) where W: Unpin { it } }
    { fn f() { let _: usize = head::ROW_BYTES_MAX; } }
        fn read_at(self: &Self, _: &mut [u8], _: u64) -> std::io::Result<usize> { any() }
        fn length(self: &Self) -> std::io::Result<u64> { any() }
    } }
    { fn f() { let _: u32 = head::VERSION; } }
    { fn f<'a>(it: Layout<'a>) { let _: Layout<'a> = Layout { indent: any::<&'a [u8]>(), newline: any::<&'a [u8]>(), space: any::<&'a [u8]>() }; } }
    { fn f<'own>(a0: &Layout<'own>) -> bool { Layout::<'own>::is_compact(a0) } }
    { fn f<'own>(a0: &Layout<'own>, a1: &[u8], a2: &mut json::Budget<'_>) -> Result<Vec<u8>, Exceeded> { Layout::<'own>::apply(a0, a1, a2) } }
    { fn f<'it, 'a>(it: &'it Layout<'a>) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
        fn spend(self: &Self, _: u64) -> bool { any() }
        fn has_room(self: &Self, _: u64) -> bool { any() }
    } }
    { fn f() { let _: usize = keyspace::DATABASES; } }
    { fn f<'it, 'own>(a0: &'it Difference<'own>, a1: u8) -> (View<'it>, View<'it>) { Difference::<'own>::views(a0, a1) } }
    { fn f(it: EntryEffects) { EntryEffects { event_classes: any::<EventClasses>(), notes_reads: any::<bool>(), item: any::<Option<u32>>(), changed: any::<Changed>(), read_bytes: any::<ReadBytes>(), published: any::<Vec<Published>>(), ready_keys: any::<Vec<Filled>>(), swapped: any::<bool>(), expired_fields: any::<usize>(), expired_keys: any::<usize>(), evicted_keys: any::<usize>(), lacked_victims: any::<bool>(), sizes: any::<Vec<KeySize>>(), moves: any::<Vec<KeyMove>>(), written_users: any::<Option<Vec<bytes::Bytes>>>(), awaited_deletion: any::<Option<Version>>(), has_opened_import: any::<bool>() }; } }
    { fn f(it: Filled) { Filled { db: any::<u8>(), key: any::<bytes::Bytes>(), kind: any::<Option<Type>>(), elements: any::<u64>() }; } }
    { fn f<'it>(it: &'it Filled) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'a>(a0: &Keyspace<'a>) -> LogClock { Keyspace::<'a>::clock(a0) } }
    { fn f(it: LogClock) { LogClock { now_ms: any::<u64>(), ahead_ms: any::<i64>() }; } }
    { fn f() { let _: fn(LogClock, u64) -> u64 = LogClock::at_real_ms; } }
    { fn f() { let _: fn(LogClock, u64) -> u64 = LogClock::real_ms; } }
    { fn f<'it>(it: &'it LogClock) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
        type Error = AnyError;
        fn rules(self: &Self) -> &'static keyspace::Rules { any() }
        fn loaded_bytes(self: &Self) -> u64 { any() }
        fn charge(self: &Self, _: u64) -> Result<(), <Self as Metering>::Error> { any() }
        fn refund(self: &Self, _: u64) { any() }
    } }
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
        fn element(self: &Self, _: usize, _: &[u8]) -> Result<Option<bytes::Bytes>, <Self as Metering>::Error> { any() }
        fn rank(self: &Self, _: usize, _: &[u8]) -> Result<u64, <Self as Metering>::Error> { any() }
        fn walk(self: &Self, _: usize, _: u64, _: bool, _: &mut dyn FnMut(keyspace::tree::Found) -> Result<bool, <Self as Metering>::Error>) -> Result<(), <Self as Metering>::Error> { any() }
        fn entries(self: &Self) -> u64 { any() }
        fn check_memory(self: &Self, _: u64) -> Result<(), <Self as Metering>::Error> { any() }
    } }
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
    { fn f(it: keyspace::Rules) { let _: bool = it.records_creation; let _: bool = it.bounds_key_versions; let _: bool = it.keeps_range_deletion_progress; let _: bool = it.limits_range_deletions_per_item; let _: bool = it.bounds_expired_names; let _: bool = it.has_more_databases; let _: bool = it.continues_from_origin; let _: bool = it.tags_metadata; let _: bool = it.pages_long_strings; let _: bool = it.pages_renewed_strings; let _: bool = it.keeps_creation_within_items; let _: bool = it.has_options_of_redis_8_8; let _: bool = it.has_options_after_fields; let _: bool = it.returns_empty_pops; let _: bool = it.reaches_all_random_keys; let _: bool = it.journals_creations; let _: bool = it.lists_deleted_names; let _: bool = it.watches_only_entries; let _: bool = it.has_budgets; let _: bool = it.charges_element_work; let _: bool = it.charges_held_memory; let _: bool = it.charges_feeds; let _: bool = it.charges_all_loads; let _: bool = it.exempts_layout_costs; let _: bool = it.has_current_texts; let _: bool = it.restores_collections; let _: bool = it.restores_with_limits; let _: bool = it.has_documents; let _: bool = it.has_bloom_filters; let _: bool = it.bounds_queries; let _: bool = it.relaxes_query_bounds; let _: bool = it.shapes_results_like_redis; let _: bool = it.implies_dot_in_paths; let _: bool = it.computes_unsigned_elements; let _: bool = it.negates_unequal; let _: bool = it.stops_scripts_at_limits; let _: bool = it.charges_script_instructions; let _: bool = it.has_atomic_scripts; let _: bool = it.allows_block_in_scripts; let _: bool = it.knows_exports; let _: bool = it.knows_upgrade; let _: bool = it.reserves_sentinel_channels; let _: bool = it.scripts_see_redis_7_4; let _: bool = it.times_items; let _: bool = it.steps_scans_in_scripts; let _: bool = it.has_more_questions; let _: bool = it.has_subscription_table; let _: bool = it.checks_idle_times; let _: bool = it.truncates_separators; let _: bool = it.edits_in_bulk; let _: bool = it.loads_small_excluded_inputs; let _: bool = it.removes_list_elements_in_one_pass; let _: bool = it.removes_ranges_without_popping; let _: bool = it.reuses_old_score; let _: bool = it.searches_members_once; let _: bool = it.seeks_lexicographic_bounds; let _: bool = it.aggregates_scores_like_redis; let _: bool = it.measures_antipodes; let _: bool = it.measures_removed_elements; let _: bool = it.orders_small_collections; let _: bool = it.shortens_element_cursors; let _: bool = it.splits_ordered_leaves; let _: bool = it.buffers_bloom_bits; let _: bool = it.has_posting_lists; let _: bool = it.exempts_first_deleted_document; let _: bool = it.numbers_documents; let _: bool = it.defers_deleted_words; let _: bool = it.weighs_deleted_documents; let _: bool = it.reads_last_stream_entry; let _: bool = it.trims_by_node_size; let _: bool = it.trims_exhaustively; let _: bool = it.computes_lag_like_redis; let _: bool = it.saturates_stream_counters; let _: bool = it.reads_history_in_batches; let _: bool = it.subtracts_cut_records; let _: bool = it.releases_entries; let _: bool = it.schedules_claims; let _: bool = it.records_open_default; let _: bool = it.loads_certificate_logins; let _: bool = it.checks_counterparts; let _: bool = it.checks_rights_of_repeats; let _: bool = it.forgets_unanswered_items; let _: bool = it.evicts_only_by_policy; let _: bool = it.expires_before_evicting; let _: bool = it.evicts_before_filling; let _: bool = it.refuses_like_redis_8; } }
    { fn f<'a>(a0: &'a dyn Rows, a1: u32, a2: LogClock) -> View<'a> { View::<'a>::of_copy(a0, a1, a2) } }
    { fn f<'a>(a0: &View<'a>) -> LogClock { View::<'a>::clock(a0) } }
    { fn f(a0: &(impl Rows + ?Sized), a1: &Database, a2: u64) -> Result<u64, StoreError> { keyspace::mean_lifetime_ms(a0, a1, a2) } }
    { fn f<'c>(a0: keyspace::tree::Form, a1: &'c mut Cache) -> Builder<'c> { Builder::<'c>::new(a0, a1) } }
    { fn f(it: keyspace::tree::Form) { keyspace::tree::Form { order: any::<Order>(), pairs: any::<bool>() }; } }
    { fn f<'it>(it: &'it keyspace::tree::Form) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
        type Error = AnyError;
        fn node(self: &Self, _: u64) -> Result<keyspace::tree::Node<'_>, <Self as keyspace::tree::Nodes>::Error> { any() }
    } }
    { fn f<'a, N>(it: keyspace::tree::Reader<'a, N>) { let _: keyspace::tree::Reader<'a, N> = keyspace::tree::Reader { nodes: any::<&'a N>(), layout: any::<keyspace::tree::Form>(), level: any::<u8>(), root: any::<keyspace::tree::Node<'a>>() }; } }
    { fn f() { let _: fn(&mut Root, keyspace::tree::Form, std::ops::Range<u64>, &dyn Rows, &mut Cache, &mut NodeList, &mut (dyn FnMut(&[u8]) -> Result<(), StoreError> + '_)) -> Result<(), StoreError> = Root::remove_range; } }
    { fn f(a0: &mut Root, a1: keyspace::tree::Form, a2: Seek<'_>, a3: keyspace::tree::Action<'_>, a4: &dyn Rows, a5: &mut Cache) { let _: Result<_, StoreError> = Root::change(a0, a1, a2, a3, a4, a5); } }
    { fn f(a0: &mut Root, a1: keyspace::tree::Form, a2: std::ops::Range<u64>, a3: &mut Keep<'_>, a4: &dyn Rows, a5: &mut Cache, a6: u64) { let _: Result<_, StoreError> = Root::retain(a0, a1, a2, a3, a4, a5, a6); } }
    { fn f() { let _: fn(&[u8], &[u8], keyspace::tree::Form) -> usize = keyspace::tree::entry_bytes; } }
    { fn f() { let _: fn(u8, &[u8], keyspace::tree::Form, &dyn Fn(u64) -> Result<bytes::Bytes, StoreError>) -> Result<u64, StoreError> = keyspace::tree::sum_of_elements; } }
        fn command(self: &mut Self, _: Vec<bytes::Bytes>) -> Result<Reply, Stopped> { any() }
        fn permits(self: &mut Self, _: &[bytes::Bytes]) -> Result<Result<bool, Reply>, Stopped> { any() }
        fn seed(self: &Self) -> u64 { any() }
    } }
        fn command(self: &mut Self, _: Vec<bytes::Bytes>) -> Result<Reply, Stopped> { any() }
        fn permits(self: &mut Self, _: &[bytes::Bytes]) -> Result<Result<bool, Reply>, Stopped> { any() }
        fn seed(self: &Self) -> u64 { any() }
        fn statement(self: &mut Self, _: Vec<bytes::Bytes>) -> Result<Reply, Stopped> { any() }
        fn take_instructions(self: &mut Self) -> usize { any() }
        fn kill_check(self: &Self) -> Option<KillCheck> { any() }
    } }
    { fn f() { let _: fn(Pipe, usize) -> Pipe = Pipe::with_write_buffer; } }
    { fn f() { let _: fn(std::os::fd::OwnedFd) -> std::io::Result<net::Stream> = net::Stream::adopt; } }
        const NAME: &'static str = any();
        fn readiness(self: &Self) -> Result<String, String> { any() }
        fn metrics(self: &Self) -> String { any() }
    } }
    { fn f(it: node::Answers) { node::Answers { outcomes: any::<Vec<ItemOutcome>>(), time_ms: any::<u64>() }; } }
    { fn f<'it>(it: &'it node::Answers) -> &'it (impl ?Sized + Clone + Default + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'it, T: Into<ItemOutcome>>(it: &'it node::Answers) -> &'it (impl ?Sized + std::iter::FromIterator<T>) { it } }
    { fn f() { let _: fn(Store, node::environment::Applied, std::sync::Arc<UserTable>) -> Applier = Applier::new; } }
    { fn f() { let _: fn(&mut Applier, ClusterKnown) = Applier::set_cluster_listener; } }
    { fn f(a0: &Applier) { let _: std::sync::Arc<_> = Applier::debtors(a0); } }
    { fn f() { let _: fn(&Applier) -> node::environment::Applied = Applier::applied; } }
    { fn f() { let _: fn(&Applier, paxos::Position) -> Option<Frozen> = Applier::freeze; } }
    { fn f() { let _: fn(&mut Applier, &HeadDirectory, HeadName) -> Result<Option<HeadInfo>, HeadFileError> = Applier::install; } }
    { fn f() { let _: fn(&mut Applier, &HeadDirectory, HeadName) -> Result<(), HeadFileError> = Applier::reload; } }
    { fn f() { let _: fn(&mut Applier, ApplyJob) -> Result<Vec<Frozen>, ApplyError> = Applier::apply; } }
    { fn f(a0: Driver) -> Driver { Driver::with_debtors(a0, any::<std::sync::Arc<_>>()) } }
    { fn f() { let _: fn(&Driver) -> bool = Driver::doubts_time; } }
    { fn f(it: DriverSetup) { DriverSetup { settings: any::<paxos::Settings>(), membership: any::<std::sync::Arc<Membership>>(), serving: any::<ServingSettings>(), recovered: any::<paxos::Recovered>(), applied: any::<node::environment::Applied>(), snapshots: any::<Vec<(HeadName, HeadSize)>>(), has_diverged: any::<bool>(), disputed_by: any::<Option<NodeId>>(), peak_bytes: any::<u64>(), copied_at: any::<Option<paxos::Index>>(), snapshot_every_bytes: any::<u64>(), log_bytes_since_snapshot: any::<u64>(), versions: any::<VersionSettings>(), user_seed: any::<std::sync::Arc<Seed>>(), eviction: any::<std::sync::Arc<node::Eviction>>(), seed: any::<u64>(), now_us: any::<u64>() }; } }
        fn save(self: &mut Self, _: Vec<Save>) { any() }
        fn send(self: &mut Self, _: NodeId, _: NodeMessage) { any() }
        fn read(self: &mut Self, _: ReadPurpose) { any() }
        fn apply(self: &mut Self, _: ApplyJob) { any() }
        fn snapshot(self: &mut Self, _: HeadJob) { any() }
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
        fn save(self: &mut Self, _: Vec<Save>) { any() }
        fn send(self: &mut Self, _: NodeId, _: NodeMessage) { any() }
        fn read(self: &mut Self, _: ReadPurpose) { any() }
        fn apply(self: &mut Self, _: ApplyJob) { any() }
        fn snapshot(self: &mut Self, _: HeadJob) { any() }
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
    { fn f(it: *mut EventListener) { let _: *mut (std::sync::Arc<dyn Fn(News) + Send + Sync>) = it; } }
    { fn f() { let _: fn(&node::Eviction) -> u64 = node::Eviction::recorded_index; } }
    { fn f() { let _: fn(&node::Eviction, u64, Meta, &keyspace::Rules, &command::Applied) = node::Eviction::applied; } }
    { fn f(it: Frozen) { Frozen { position: any::<paxos::Position>(), stamp_ms: any::<u64>(), changes: any::<u64>(), view: any::<FrozenView>() }; } }
    { fn f<'it>(it: &'it Frozen) -> &'it (impl ?Sized + Send + Sync + Unpin) { it } }
    { fn f(it: HandOverOrder) { HandOverOrder { target: any::<Option<NodeId>>(), force: any::<bool>(), timeout_us: any::<Option<u64>>() }; } }
    { fn f<'it>(it: &'it HandOverOrder) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&Handle) -> bool = Handle::has_set_clock; } }
    { fn f() { let _: fn(&Handle, HandOverOrder) = Handle::hand_over; } }
    { fn f(it: HeadChunk) { HeadChunk { name: any::<HeadName>(), size_bytes: any::<u64>(), offset_bytes: any::<u64>(), bytes: any::<bytes::Bytes>() }; } }
    { fn f<'it>(it: &'it HeadChunk) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it HeadChunk) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f(it: HeadName) { HeadName { index: any::<paxos::Index>(), hash: any::<[u8; 32]>() }; } }
    { fn f() { let _: fn(&HeadName) -> String = HeadName::short_hash; } }
    { fn f<'it>(it: &'it HeadName) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + serde::ser::Serialize + std::fmt::Debug) { it } }
    { fn f<'it, 'de>(it: &'it HeadName) -> &'it (impl ?Sized + serde::de::Deserialize<'de>) { it } }
    { fn f(it: HeadSize) { HeadSize { file_bytes: any::<u64>(), state_bytes: any::<u64>() }; } }
    { fn f<'it>(it: &'it HeadSize) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: Input) { Input::Message { from: any::<NodeId>(), incarnation: any::<Incarnation>(), message: any::<NodeMessage>() }; Input::Submission(any::<Submission>()); Input::Deferred(any::<Submission>()); Input::Saved(any::<SaveId>()); Input::Read(any::<ReadPurpose>(), any::<Vec<paxos::Entry>>()); Input::Applied(any::<node::environment::Applied>()); Input::SnapshotWritten { name: any::<HeadName>(), size: any::<HeadSize>() }; Input::SnapshotFailed(any::<paxos::Index>()); Input::SnapshotDamaged(any::<HeadName>()); Input::SnapshotChunkStored { name: any::<HeadName>(), kept_bytes: any::<u64>(), size_bytes: any::<u64>() }; Input::NoRoomForSnapshot; Input::SnapshotInstalled(any::<Option<HeadInfo>>()); Input::Compacted(any::<paxos::Index>()); Input::DiskSpace { space: any::<DiskSpace>(), store_bytes: any::<u64>() }; Input::NewestSnapshotKept; Input::StoreReloaded; Input::LogFull(any::<bool>()); Input::SkipFailedCommands; Input::Stop; Input::HandOver(any::<HandOverOrder>()); Input::AbortHandOver; Input::AskForMastership { force: any::<bool>() }; Input::WriteSnapshot; Input::WriteOwnSnapshot(any::<paxos::Index>()); Input::RaiseVersion(any::<u16>()); Input::ChangeMembers(any::<Box<MemberRequest>>()); Input::MembersHeard(any::<Box<MemberList>>()); Input::AwaitReadIndex(any::<ReadIndexUser>()); Input::WantReadLease; Input::WantVotes; match it { Input::Message { .. } | Input::Submission { .. } | Input::Deferred { .. } | Input::Saved { .. } | Input::Read { .. } | Input::Applied { .. } | Input::SnapshotWritten { .. } | Input::SnapshotFailed { .. } | Input::SnapshotDamaged { .. } | Input::SnapshotChunkStored { .. } | Input::NoRoomForSnapshot { .. } | Input::SnapshotInstalled { .. } | Input::Compacted { .. } | Input::DiskSpace { .. } | Input::NewestSnapshotKept { .. } | Input::StoreReloaded { .. } | Input::LogFull { .. } | Input::SkipFailedCommands { .. } | Input::Stop { .. } | Input::HandOver { .. } | Input::AbortHandOver { .. } | Input::AskForMastership { .. } | Input::WriteSnapshot { .. } | Input::WriteOwnSnapshot { .. } | Input::RaiseVersion { .. } | Input::ChangeMembers { .. } | Input::MembersHeard { .. } | Input::AwaitReadIndex { .. } | Input::WantReadLease { .. } | Input::WantVotes { .. } => {} } } }
    { fn f(it: Keeper) { Keeper { client: any::<u64>(), reads: any::<bool>(), no_loop: any::<bool>() }; } }
    { fn f<'it>(it: &'it Keeper) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&mut Keepers, u32, u32, Keeper) = Keepers::push; } }
    { fn f() { let _: fn(&mut Keepers, u32, &Keepers) = Keepers::append; } }
    { fn f() { let _: fn(&Keepers, std::ops::Range<u32>) -> Keepers = Keepers::slice; } }
    { fn f() { let _: fn(&Keepers, u32) -> Option<Keeper> = Keepers::of; } }
    { fn f(a0: &Keepers) -> impl std::iter::Iterator<Item = (u32, u64)> { Keepers::items(a0) } }
    { fn f() { let _: fn(&Keepers) -> bool = Keepers::tracks_any_reads; } }
    { fn f<'it>(it: &'it Keepers) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: News) { News::Synced; News::SnapshotFinished; News::RangeDeletionEnded; News::ReadyKey(any::<Vec<Filled>>(), any::<Callback>()); News::Swapped; News::Published(any::<Publication>()); News::ProposedUnder(any::<Ballot>()); News::RepeatedScripts(any::<Vec<bytes::Bytes>>()); News::Changed(any::<Changed>(), any::<Keepers>()); News::Script(any::<Option<LuaCall>>()); News::Users(any::<AppliedUsers>()); News::UsersChanging(any::<u64>()); News::NoUsers; News::PeerConnected; match it { News::Synced { .. } | News::SnapshotFinished { .. } | News::RangeDeletionEnded { .. } | News::ReadyKey { .. } | News::Swapped { .. } | News::Published { .. } | News::ProposedUnder { .. } | News::RepeatedScripts { .. } | News::Changed { .. } | News::Script { .. } | News::Users { .. } | News::UsersChanging { .. } | News::NoUsers { .. } | News::PeerConnected { .. } => {} } } }
    { fn f<'it>(it: &'it News) -> &'it (impl ?Sized + Send + Unpin) { it } }
    { fn f(it: NodeDependencies) { NodeDependencies { directory: any::<std::path::PathBuf>(), disk: any::<std::sync::Arc<dyn Disk>>(), outbox: any::<Box<dyn Outbox>>(), close_clients: any::<std::sync::Arc<dyn Fn() + Send + Sync>>(), cluster_known: any::<ClusterKnown>(), master_changed: any::<std::sync::Arc<dyn Fn(Option<NodeId>) + Send + Sync>>(), members_changed: any::<MembersListener>(), on_log_sync: any::<SyncListener>(), log_keep_bytes: any::<u64>(), disk_reserve_bytes: any::<u64>(), on_node_event: any::<EventListener>(), default_event_classes: any::<EventClasses>(), user_seed: any::<std::sync::Arc<Seed>>(), last_users_change: any::<paxos::Index>(), fatal: any::<Fatal>() }; } }
    { fn f(it: NodeMessage) { NodeMessage::Paxos(any::<paxos::Message>()); NodeMessage::Stamp { ballot: any::<Ballot>(), stamp_ms: any::<u64>(), missing_voters: any::<Option<Vec<NodeId>>>(), responsive_voters: any::<Option<Vec<NodeId>>>(), stalled: any::<Option<Vec<NodeId>>>(), cluster_version: any::<Option<u16>>() }; NodeMessage::SnapshotDigest(any::<HeadName>()); NodeMessage::SnapshotRequest { partial: any::<Option<HeadName>>(), offset_bytes: any::<u64>() }; NodeMessage::SnapshotChunk(any::<HeadChunk>()); NodeMessage::AskForMastership { ballot: any::<Ballot>() }; NodeMessage::WallClock { ahead_ms: any::<i64>() }; NodeMessage::Publish { number: any::<Option<u64>>(), sharded: any::<bool>(), channel: any::<bytes::Bytes>(), payload: any::<bytes::Bytes>() }; NodeMessage::Received { number: any::<u64>(), receivers: any::<u64>() }; NodeMessage::Skipped { digest: any::<u64>(), index: any::<paxos::Index>() }; NodeMessage::SkipsRejected { snapshot: any::<Option<HeadName>>() }; NodeMessage::HasUsers; NodeMessage::HasNoUsers { incarnation: any::<Incarnation>() }; NodeMessage::ReadIndexRequest { id: any::<u64>() }; NodeMessage::ReadIndexReply { id: any::<u64>(), granted: any::<Option<(Ballot, ReadIndex)>>() }; NodeMessage::ReportRequest; NodeMessage::Report { json: any::<bytes::Bytes>() }; NodeMessage::Condition(any::<Condition>()); NodeMessage::CopyDigest(any::<HeadName>()); NodeMessage::WallTime { wall_ms: any::<u64>() }; NodeMessage::Subscribers { number: any::<u64>(), counts: any::<Vec<(u8, bytes::Bytes, u64)>>() }; NodeMessage::SubscribersMissed; NodeMessage::PublishBatch { number: any::<Option<u64>>(), messages: any::<Vec<(bool, bytes::Bytes, bytes::Bytes)>>() }; NodeMessage::ReceivedBatch { number: any::<u64>(), receivers: any::<Vec<u64>>() }; NodeMessage::WantsMessages { number: any::<u64>(), is_wanted: any::<bool>() }; NodeMessage::SendsMessages { number: any::<u64>() }; NodeMessage::KeysUsed { number: any::<u64>(), keys: any::<Vec<((u8, u64), u8)>>() }; NodeMessage::PublishLogged { ballot: any::<Ballot>(), index: any::<paxos::Index>() }; NodeMessage::LoggedRequest { index: any::<paxos::Index>() }; NodeMessage::LoggedReply { index: any::<paxos::Index>(), messages: any::<Vec<(bool, bytes::Bytes, bytes::Bytes)>>() }; match it { NodeMessage::Paxos { .. } | NodeMessage::Stamp { .. } | NodeMessage::SnapshotDigest { .. } | NodeMessage::SnapshotRequest { .. } | NodeMessage::SnapshotChunk { .. } | NodeMessage::AskForMastership { .. } | NodeMessage::WallClock { .. } | NodeMessage::Publish { .. } | NodeMessage::Received { .. } | NodeMessage::Skipped { .. } | NodeMessage::SkipsRejected { .. } | NodeMessage::HasUsers { .. } | NodeMessage::HasNoUsers { .. } | NodeMessage::ReadIndexRequest { .. } | NodeMessage::ReadIndexReply { .. } | NodeMessage::ReportRequest { .. } | NodeMessage::Report { .. } | NodeMessage::Condition { .. } | NodeMessage::CopyDigest { .. } | NodeMessage::WallTime { .. } | NodeMessage::Subscribers { .. } | NodeMessage::SubscribersMissed { .. } | NodeMessage::PublishBatch { .. } | NodeMessage::ReceivedBatch { .. } | NodeMessage::WantsMessages { .. } | NodeMessage::SendsMessages { .. } | NodeMessage::KeysUsed { .. } | NodeMessage::PublishLogged { .. } | NodeMessage::LoggedRequest { .. } | NodeMessage::LoggedReply { .. } => {} } } }
        fn send(self: &Self, _: NodeId, _: &NodeMessage) { any() }
        fn peer_version(self: &Self, _: NodeId) -> Option<u16> { any() }
        fn peer_has_ended(self: &Self, _: NodeId) -> bool { any() }
        fn peer_profile(self: &Self, _: NodeId) -> Option<std::sync::Arc<Profile>> { any() }
    } }
    { fn f(it: *mut node::Outcome) { let _: *mut (Result<node::Answers, Refusal>) = it; } }
    { fn f(it: Status) { Status { role: any::<Role>(), membership: any::<std::sync::Arc<Membership>>(), suspended_zones: any::<Vec<String>>(), serving_until_us: any::<u64>(), reading_until_us: any::<u64>(), serving_from: any::<paxos::Index>(), refusal: any::<Refusal>(), write_refusal: any::<Option<Refusal>>(), stamp_floor: any::<StampFloor>(), master: any::<Option<NodeId>>(), leader_silent_us: any::<u64>(), has_caught_up: any::<bool>(), counts_as_follower: any::<bool>(), is_stopping: any::<bool>(), handover: any::<HandOverState>(), ballot: any::<Ballot>(), incarnation: any::<Incarnation>(), rank: any::<Rank>(), last: any::<paxos::Index>(), durable: any::<paxos::Index>(), chosen: any::<paxos::Index>(), chosen_in_cluster: any::<paxos::Index>(), applied: any::<paxos::Index>(), base: any::<paxos::Index>(), log_needed_from: any::<Option<paxos::Index>>(), oldest_log_pin: any::<Option<(paxos::Index, NodeId)>>(), lease_until_us: any::<u64>(), followers: any::<Vec<FollowerStatus>>(), queued: any::<usize>(), snapshot: any::<Option<HeadName>>(), snapshot_mismatch: any::<Option<(paxos::Index, NodeId)>>(), has_diverged: any::<bool>(), divergences: any::<u64>(), disputed_by: any::<Option<NodeId>>(), refuted_snapshots: any::<Vec<HeadName>>(), disk: any::<DiskSpace>(), disk_needed_bytes: any::<u64>(), jobs_lack_room_on: any::<NodeSet>(), unfit: any::<NodeSet>(), conflict: any::<Option<paxos::Index>>(), is_replaced: any::<bool>(), has_users: any::<bool>(), catch_up: any::<Option<CatchUp>>(), cluster: any::<Option<(keyspace::Identity, u16)>>(), versions: any::<MemberVersions>(), bootstrap_missing: any::<Vec<NodeId>>(), missing_voters: any::<Vec<NodeId>>(), responsive_voters: any::<NodeSet>(), stalled: any::<NodeSet>(), disk_has_stalled: any::<bool>(), followed_until_us: any::<u64>(), ahead_ms: any::<i64>(), clock_off_ms: any::<i64>() }; } }
    { fn f(it: Submission) { Submission { items: any::<bytes::Bytes>(), count: any::<u32>(), charge: any::<usize>(), read_at_us: any::<u64>(), remainder: any::<Option<Box<Remainder>>>(), tracking_clients: any::<Keepers>(), scripts: any::<Vec<ScriptUse>>(), respond: any::<node::Respond>() }; } }
    { fn f() { let _: fn(u64) -> u64 = node::answer_within_us; } }
    { fn f(a0: &AppliedCounts, a1: impl Fn(&ChannelMessage) -> Option<u64> + Send + Sync + 'static) { AppliedCounts::count_receivers_with(a0, a1) } }
    { fn f(it: *mut ClusterKnown) { let _: *mut (std::sync::Arc<dyn Fn(&ClusterRecord) + Send + Sync>) = it; } }
    { fn f() { let _: fn(&mut dyn RowsMut) = node::applier::forget_members; } }
    { fn f() { let _: fn(&dyn Rows) -> Result<Vec<u64>, StoreError> = node::applier::members; } }
    { fn f() { let _: fn(Handle, transaction_log::Reader, HeadDirectory) -> node::backup::Source = node::backup::Source::new; } }
    { fn f<'a>(it: OldState<'a>) { let _: OldState<'a> = OldState { kind: any::<OriginKind>(), store: any::<&'a Store>(), applied: any::<node::environment::Applied>(), reached: any::<Reached>(), incarnation: any::<Incarnation>(), unconfirmed: any::<Option<paxos::Index>>() }; } }
    { fn f(it: node::environment::Applied) { node::environment::Applied { index: any::<paxos::Index>(), stamp_ms: any::<u64>(), earliest_deadline_ms: any::<Option<u64>>(), jobs: any::<JobStatus>(), expired_keys: any::<u64>(), expired_fields: any::<u64>(), expiry_us: any::<u64>(), changes: any::<u64>(), ahead_ms: any::<i64>(), cluster: any::<Option<(keyspace::Identity, u16)>>(), skipped: any::<Option<Skipped>>(), has_users: any::<bool>(), seeded: any::<Seeded>() }; } }
    { fn f() { let _: fn(&dyn Rows, paxos::Index, &UserTable) -> Result<node::environment::Applied, StoreError> = node::environment::Applied::read; } }
    { fn f<'it>(it: &'it node::environment::Applied) -> &'it (impl ?Sized + Clone + Copy + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: HeadJob) { HeadJob::Serve { to: any::<NodeId>(), partial: any::<Option<HeadName>>(), offset_bytes: any::<u64>() }; HeadJob::Release(any::<NodeId>()); HeadJob::Write(any::<paxos::Position>()); HeadJob::Keep(any::<HeadChunk>()); HeadJob::Install(any::<HeadName>()); HeadJob::Reload(any::<HeadName>()); HeadJob::KeepNewest; HeadJob::MarkPeak(any::<u64>()); HeadJob::MarkDiverged { name: any::<HeadName>(), report: any::<String>() }; HeadJob::ConfirmCopy; HeadJob::MarkDisputed(any::<Option<NodeId>>()); match it { HeadJob::Serve { .. } | HeadJob::Release { .. } | HeadJob::Write { .. } | HeadJob::Keep { .. } | HeadJob::Install { .. } | HeadJob::Reload { .. } | HeadJob::KeepNewest { .. } | HeadJob::MarkPeak { .. } | HeadJob::MarkDiverged { .. } | HeadJob::ConfirmCopy { .. } | HeadJob::MarkDisputed { .. } => {} } } }
    { fn f<'it>(it: &'it HeadJob) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(std::sync::Arc<dyn Disk>, &std::path::Path, &str) -> Result<HeadDirectory, HeadFileError> = HeadDirectory::open; } }
    { fn f() { let _: fn(&HeadDirectory) -> Vec<HeadInfo> = HeadDirectory::list; } }
    { fn f() { let _: fn(HeadDirectory, u16) -> HeadDirectory = HeadDirectory::supporting; } }
    { fn f() { let _: fn(&HeadDirectory) -> Option<HeadInfo> = HeadDirectory::newest; } }
    { fn f() { let _: fn(&HeadDirectory) -> bool = HeadDirectory::is_writing; } }
    { fn f() { let _: fn(&HeadDirectory) -> bool = HeadDirectory::last_failed; } }
    { fn f() { let _: fn(&HeadDirectory) -> Option<String> = HeadDirectory::last_failure; } }
    { fn f() { let _: fn(&HeadDirectory) -> u64 = HeadDirectory::failures; } }
    { fn f() { let _: fn(&HeadDirectory) -> u64 = HeadDirectory::successes; } }
    { fn f() { let _: fn(&HeadDirectory) -> u64 = HeadDirectory::saved_changes; } }
    { fn f() { let _: fn(&HeadDirectory) -> u64 = HeadDirectory::bytes_on_disk; } }
    { fn f() { let _: fn(&HeadDirectory) -> u64 = HeadDirectory::bytes_for_second; } }
    { fn f() { let _: fn(&HeadDirectory, HeadName) -> Result<(), HeadFileError> = HeadDirectory::keep_only; } }
    { fn f() { let _: fn(&HeadDirectory) -> Result<bool, HeadFileError> = HeadDirectory::keep_newest; } }
    { fn f(a0: &HeadDirectory, a1: &Frozen, a2: impl FnMut(u64) -> Result<(), HeadFileError>) -> Result<HeadInfo, HeadFileError> { HeadDirectory::write(a0, a1, a2) } }
    { fn f() { let _: fn(&HeadDirectory, &HeadChunk) -> Result<u64, HeadFileError> = HeadDirectory::keep; } }
    { fn f() { let _: fn(&HeadDirectory, HeadName) -> Result<Option<HeadInfo>, HeadFileError> = HeadDirectory::adopt; } }
    { fn f() { let _: fn(&HeadDirectory, HeadName) -> Result<(), HeadFileError> = HeadDirectory::discard; } }
    { fn f() { let _: fn(&HeadDirectory, HeadName) -> Result<(), HeadFileError> = HeadDirectory::verify; } }
    { fn f() { let _: fn(&HeadDirectory, HeadName, &Store) -> Result<(), HeadFileError> = HeadDirectory::load; } }
    { fn f() { let _: fn(&HeadDirectory, HeadName, &Store, &dyn Fn() -> bool) -> Result<(), HeadFileError> = HeadDirectory::load_unless_stopped; } }
    { fn f() { let _: fn(&HeadDirectory) -> Result<Option<NodeId>, HeadFileError> = HeadDirectory::disputant; } }
    { fn f() { let _: fn(&HeadDirectory, Option<NodeId>) -> Result<(), HeadFileError> = HeadDirectory::mark_disputed; } }
    { fn f() { let _: fn(&HeadDirectory) -> Result<bool, HeadFileError> = HeadDirectory::is_unconfirmed_copy; } }
    { fn f() { let _: fn(&HeadDirectory) -> Result<(), HeadFileError> = HeadDirectory::confirm_copy; } }
    { fn f() { let _: fn(&HeadDirectory) -> Result<bool, HeadFileError> = HeadDirectory::has_diverged; } }
    { fn f() { let _: fn(&HeadDirectory, HeadName, &str) -> Result<(), HeadFileError> = HeadDirectory::mark_diverged; } }
    { fn f() { let _: fn(&HeadDirectory, u64) = HeadDirectory::mark_peak; } }
    { fn f() { let _: fn(&HeadDirectory, NodeId, Option<HeadName>, u64) -> Result<Option<HeadChunk>, DamagedSnapshot> = HeadDirectory::serve; } }
    { fn f() { let _: fn(&HeadDirectory, NodeId, Option<HeadName>, u64, usize) -> Result<Option<HeadChunk>, DamagedSnapshot> = HeadDirectory::serve_at_most; } }
    { fn f() { let _: fn(&HeadDirectory, NodeId) = HeadDirectory::release; } }
    { fn f() { let _: fn(&HeadDirectory, u64) -> Result<Option<SnapshotState>, HeadFileError> = HeadDirectory::open_state; } }
    { fn f<'it>(it: &'it HeadDirectory) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin) { it } }
    { fn f(it: HeadFileError) { HeadFileError::Snapshot { path: any::<std::path::PathBuf>(), error: any::<HeadError>() }; HeadFileError::Io { path: any::<std::path::PathBuf>(), error: any::<std::io::Error>() }; HeadFileError::Store(any::<StoreError>()); HeadFileError::Newer { path: any::<std::path::PathBuf>(), error: any::<NewerVersion>() }; HeadFileError::Stopped; HeadFileError::DiskFull; HeadFileError::Foreign { path: any::<std::path::PathBuf>(), cluster_id: any::<String>() }; match it { HeadFileError::Snapshot { .. } | HeadFileError::Io { .. } | HeadFileError::Store { .. } | HeadFileError::Newer { .. } | HeadFileError::Stopped { .. } | HeadFileError::DiskFull { .. } | HeadFileError::Foreign { .. } => {} } } }
    { fn f() { let _: fn(&HeadFileError) -> bool = HeadFileError::is_full_disk; } }
    { fn f<'it>(it: &'it HeadFileError) -> &'it (impl ?Sized + From<StoreError> + Send + Sync + Unpin + std::error::Error + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f<'it>(it: &'it StartError) -> &'it (impl ?Sized + From<HeadFileError>) { it } }
    { fn f(it: HeadInfo) { HeadInfo { name: any::<HeadName>(), position: any::<paxos::Position>(), members: any::<Vec<Incarnation>>(), member_list: any::<Option<MemberList>>(), stamp_ms: any::<u64>(), size: any::<HeadSize>() }; } }
    { fn f<'it>(it: &'it HeadInfo) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: node::recovery::NodeSettings) { node::recovery::NodeSettings { membership: any::<std::sync::Arc<Membership>>(), paxos: any::<paxos::Settings>(), serving: any::<ServingSettings>(), store: any::<StoreOptions>(), log: any::<transaction_log::Options>(), snapshot_every_bytes: any::<u64>(), versions: any::<VersionSettings>(), early_stop: any::<EarlyStop>() }; } }
    { fn f<'it>(it: &'it node::recovery::NodeSettings) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: OpenedNode) { OpenedNode { log: any::<TransactionLog>(), snapshots: any::<HeadDirectory>(), store: any::<Store>(), applier: any::<Applier>(), cluster: any::<Option<ClusterRecord>>(), start: any::<DriverSetup>() }; } }
    { fn f(it: StartError) { StartError::Log(any::<LogError>()); StartError::Store(any::<StoreError>()); StartError::Snapshot(any::<HeadFileError>()); StartError::UnfinishedRestore(any::<std::path::PathBuf>()); StartError::WitnessWithData(any::<std::path::PathBuf>()); StartError::Io { path: any::<std::path::PathBuf>(), error: any::<std::io::Error>() }; StartError::OtherMembers { directory: any::<std::path::PathBuf>(), known: any::<usize>(), listed: any::<usize>() }; StartError::Newer { directory: any::<std::path::PathBuf>(), error: any::<NewerVersion>() }; StartError::Stopped; StartError::NoSnapshot { directory: any::<std::path::PathBuf>(), base: any::<paxos::Index>() }; StartError::NoSnapshotForEngine { directory: any::<std::path::PathBuf>(), before: any::<String>() }; match it { StartError::Log { .. } | StartError::Store { .. } | StartError::Snapshot { .. } | StartError::UnfinishedRestore { .. } | StartError::WitnessWithData { .. } | StartError::Io { .. } | StartError::OtherMembers { .. } | StartError::Newer { .. } | StartError::Stopped { .. } | StartError::NoSnapshot { .. } | StartError::NoSnapshotForEngine { .. } => {} } } }
    { fn f<'it>(it: &'it StartError) -> &'it (impl ?Sized + From<HeadFileError> + From<LogError> + From<StoreError> + Send + Sync + Unpin + std::error::Error + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f() { let _: fn(&std::sync::Arc<dyn Disk>, &std::path::Path, StoreLocation, node::recovery::NodeSettings, Incarnation, Incarnation, u64, u64) -> Result<OpenedNode, StartError> = node::recovery::open; } }
    { fn f(it: DamagedSnapshot) { DamagedSnapshot(any::<HeadName>()); } }
    { fn f() { let _: fn(&HeadMeta) -> paxos::Position = node::snapshot::position_of; } }
    { fn f() { let _: fn(Membership, &Membership) -> Membership = Membership::with_config_of; } }
    { fn f() { let _: fn(&Replica) -> bool = Replica::leads_alone; } }
    { fn f() { let _: fn(paxos::Settings, paxos::Recovered, u64, u64) -> Replica = Replica::new; } }
    { fn f(it: paxos::Settings) { paxos::Settings { node: any::<NodeId>(), incarnation: any::<Incarnation>(), member_count: any::<usize>(), zones: any::<Vec<String>>(), witnesses: any::<NodeSet>(), continues_after_zone_loss: any::<bool>(), lease_us: any::<u64>(), chunk_bytes_max: any::<usize>(), window_bytes_max: any::<usize>(), window_messages_max: any::<usize>(), cache_bytes_max: any::<usize>() }; } }
    { fn f() { let _: fn(NodeId, Incarnation, usize, u64) -> paxos::Settings = paxos::Settings::new; } }
    { fn f() { let _: fn(&Membership, u64) -> paxos::Settings = paxos::Settings::for_membership; } }
    { fn f() { let _: fn(&paxos::Settings) -> u64 = paxos::Settings::zone_silence_us; } }
    { fn f() { let _: fn(&paxos::Settings) -> u64 = paxos::Settings::stall_us; } }
    { fn f() { let _: fn(&paxos::Settings) -> u64 = paxos::Settings::probe_us; } }
    { fn f() { let _: fn(&paxos::Settings) -> u64 = paxos::Settings::survey_round_us; } }
    { fn f() { let _: fn(&paxos::Settings) -> u64 = paxos::Settings::heartbeat_us; } }
    { fn f() { let _: fn(&paxos::Settings) -> u64 = paxos::Settings::resend_us; } }
    { fn f() { let _: fn(&paxos::Settings, usize) -> u64 = paxos::Settings::resend_entries_us; } }
    { fn f() { let _: fn(&paxos::Settings) -> usize = paxos::Settings::catch_up_window_bytes_max; } }
    { fn f() { let _: fn(&paxos::Settings, u64) -> u64 = paxos::Settings::lengthened; } }
    { fn f() { let _: fn(&paxos::Settings, u64) -> u64 = paxos::Settings::shortened; } }
    { fn f<'it>(it: &'it paxos::Settings) -> &'it (impl ?Sized + Clone + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(&Peers, NodeId) -> u64 = Peers::restarts; } }
        fn threads(self: &Self) -> Vec<tokio::runtime::Handle> { any() }
        fn dial<'a>(self: &'a Self, _: &'a str, _: Option<usize>) -> Dialing<'a> { any() }
    } }
        type Error = AnyError;
        fn spend(self: &Self, _: usize) -> Result<(), <Self as Evidence>::Error> { any() }
        fn postings(self: &mut Self, _: usize, _: bool, _: impl FnMut(f64, &[u8])) -> Result<(), <Self as Evidence>::Error> { any() }
        fn holds(self: &mut Self, _: usize, _: &search::Filter) -> Result<bool, <Self as Evidence>::Error> { any() }
        fn norms(self: &mut Self) -> Result<Norms, <Self as Evidence>::Error> { any() }
    } }
        type Error = AnyError;
        fn spend(self: &Self, _: usize) -> Result<(), <Self as Evidence>::Error> { any() }
        fn postings(self: &mut Self, _: usize, _: bool, _: impl FnMut(f64, &[u8])) -> Result<(), <Self as Evidence>::Error> { any() }
        fn holds(self: &mut Self, _: usize, _: &search::Filter) -> Result<bool, <Self as Evidence>::Error> { any() }
        fn norms(self: &mut Self) -> Result<Norms, <Self as Evidence>::Error> { any() }
        fn frequencies(self: &mut Self, _: usize, _: bool, _: impl FnMut(f64, u32, u32)) -> Result<bool, <Self as Evidence>::Error> { any() }
        fn positions(self: &mut Self, _: usize, _: impl FnMut(u16, u32)) -> Result<bool, <Self as Evidence>::Error> { any() }
    } }
        type Error = AnyError;
        fn spend(self: &Self, _: usize) -> Result<(), <Self as search::Probe>::Error> { any() }
        fn distance(self: &Self, _: usize, _: &Vector) -> Result<Option<f64>, <Self as search::Probe>::Error> { any() }
    } }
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
        fn has_set_clock(self: &Self) -> bool { any() }
        fn real_time_ms(self: &Self) -> u64 { any() }
        fn stamp_us(self: &Self) -> u64 { any() }
        fn real_time_us(self: &Self) -> u64 { any() }
        fn topology(self: &Self) -> status::NodeInfo { any() }
        fn info_with_process(self: &Self) -> status::NodeInfo { any() }
        fn write_own_snapshot(self: &Self, _: u64) { any() }
        fn backup_source(self: &Self) -> Option<&node::backup::Source> { any() }
        fn snapshots(self: &Self) -> Option<HeadDirectory> { any() }
        fn is_raising_to(self: &Self, _: u16) -> bool { any() }
    } }
    { fn f(it: ClientSubmission) { ClientSubmission { items: any::<bytes::Bytes>(), count: any::<u32>(), charge: any::<usize>(), tracking_clients: any::<Keepers>(), has_scripts: any::<bool>() }; } }
    { fn f<'a>(a0: &'a directory::ServerOptions, a1: config::Settings, a2: &'a server::startup::Host) -> std::pin::Pin<Box<dyn std::future::Future<Output = anyhow::Result<LoadOutcome>> + Send + 'a>> { server::Server::load_with_settings(a0, a1, a2) } }
    { fn f() { let _: fn(&Session) -> bool = Session::is_cut_off; } }
    { fn f() { let _: fn(&mut Session, Result<node::Answers, ClientRefusal>, &mut bytes::BytesMut) = Session::complete; } }
    { fn f(it: Shared) { let _: Clients = it.clients; let _: Users = it.users; let _: Statistics = it.stats; let _: Publishing = it.pubsub; let _: std::sync::Arc<Blocked> = it.blocked; let _: std::sync::OnceLock<std::sync::Arc<node::Eviction>> = it.eviction; let _: server::parameters::Parameters = it.parameters; let _: server::threads::relay::Relay = it.relay; let _: NodeTls = it.tls; } }
    { fn f() { let _: fn(&std::sync::Arc<Blocked>, &[Filled], Callback) = Blocked::filled; } }
    { fn f(it: server::blocked::Found) { server::blocked::Found::Nothing; server::blocked::Found::Proposed; server::blocked::Found::Answer(any::<Reply>()); server::blocked::Found::Refused(any::<ClientRefusal>()); match it { server::blocked::Found::Nothing { .. } | server::blocked::Found::Proposed { .. } | server::blocked::Found::Answer { .. } | server::blocked::Found::Refused { .. } => {} } } }
    { fn f<'it>(it: &'it server::blocked::Found) -> &'it (impl ?Sized + Clone + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: *mut Propose) { let _: *mut (dyn Fn(ClientSubmission, server::blocked::Respond) + Send + Sync) = it; } }
    { fn f(it: *mut server::blocked::Respond) { let _: *mut (Box<dyn FnOnce(Result<node::Answers, ClientRefusal>) + Send>) = it; } }
    { fn f() { let _: u16 = server::cluster::SLOTS; } }
        type Ticket = AnyTicket;
        fn handle(self: &mut Self, _: &mut std::collections::VecDeque<resp::Request>, _: &mut bytes::BytesMut) -> server::connection::Step<<Self as ConnectionHandler>::Ticket> { any() }
        fn resume(self: &mut Self, _: <<Self as ConnectionHandler>::Ticket as std::future::Future>::Output, _: &mut bytes::BytesMut) { any() }
    } }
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
        fn denial(self: &Self) -> Option<&'static str> { any() }
        fn is_authenticated(self: &Self) -> bool { any() }
        fn on_certificate(self: &mut Self, _: &[u8]) { any() }
        fn output_limit(self: &Self) -> OutputLimit { any() }
        fn on_read(self: &Self, _: usize) { any() }
        fn on_written(self: &Self, _: usize) { any() }
        fn deliver(self: &mut Self, _: &mut bytes::BytesMut) { any() }
        fn deliver_within_budget(self: &mut Self, _: &mut bytes::BytesMut) -> std::task::Poll<bool> { any() }
        fn kept_request_bytes(self: &Self) -> usize { any() }
        fn is_blocked(self: &Self) -> bool { any() }
        fn on_decode_error(self: &mut Self, _: resp::DecodeError, _: &mut bytes::BytesMut) { any() }
    } }
        fn reply(self: &Self, _: &[bytes::Bytes]) -> Reply { any() }
        fn admits_all(self: &Self) -> bool { any() }
    } }
        fn reply(self: &Self, _: &[bytes::Bytes]) -> Reply { any() }
        fn admits_all(self: &Self) -> bool { any() }
        fn reply_to_error(self: &Self, _: resp::DecodeError) -> Reply { any() }
    } }
    { fn f() { let _: fn(&server::counters::Counters, usize) = server::counters::Counters::read; } }
    { fn f() { let _: fn(&server::counters::Counters, usize) = server::counters::Counters::wrote; } }
    { fn f() { let _: fn(&server::counters::Counters) -> u64 = server::counters::Counters::errors_total; } }
    { fn f() { let _: fn(&server::counters::Counters) -> (u64, u64) = server::counters::Counters::hits_and_misses; } }
    { fn f() { let _: fn(&server::counters::Counters) -> (u64, u64) = server::counters::Counters::bytes; } }
    { fn f() { let _: fn(&server::counters::Counters) -> (u64, u64) = server::counters::Counters::reads_and_writes; } }
    { fn f<'it>(it: &'it server::counters::Counters) -> &'it (impl ?Sized + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'a>(a0: &Topology<'a>, a1: Option<&SentinelPort>) -> Vec<server::topology::Member<'a>> { server::discovery::sentinel_port::listed_replicas(a0, a1) } }
    { fn f<'a>(a0: &Topology<'a>, a1: Option<&'a SentinelPort>) -> Vec<server::topology::Member<'a>> { server::discovery::sentinel_port::listed_sentinels(a0, a1) } }
    { fn f() { let _: fn(&std::sync::Arc<Shared>, News) = server::events::route; } }
    { fn f() { let _: &str = server::info::REDIS_VERSION; } }
    { fn f() { let _: fn(&str) -> (&str, &str) = server::info::host_and_port; } }
    { fn f() { let _: fn() -> usize = server::io_threads::default_count; } }
    { fn f() { let _: fn(&Masters, Option<NodeId>, u64) = Masters::record; } }
    { fn f() { let _: fn(&Masters) -> Option<NodeId> = Masters::get; } }
    { fn f() { let _: fn(&Masters, u64) -> u64 = Masters::lost_us; } }
    { fn f<'it>(it: &'it Masters) -> &'it (impl ?Sized + Default + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f() { let _: fn(u64) -> Publishing = Publishing::new; } }
    { fn f() { let _: for<'it> fn(&'it Publishing) -> &'it Sequence = Publishing::sequence; } }
    { fn f() { let _: fn(&Publishing, &str, &str) -> u64 = Publishing::publish_locally; } }
    { async fn f(a0: &Publishing) { Publishing::wake_subscribers(a0).await } }
    { fn f() { let _: fn(&Publishing, Vec<NodeId>, SendFrame) = Publishing::connect; } }
    { fn f() { let _: fn(&Publishing, Vec<NodeId>, usize) = Publishing::set_members; } }
    { fn f() { let _: fn(&Publishing, &Status, u64) = Publishing::tick; } }
    { fn f() { let _: fn(&Publishing, NodeId, NodeMessage) = Publishing::receive; } }
    { fn f() { let _: fn(&Publishing, NodeId, &[u8]) = Publishing::receive_report; } }
    { fn f<'it>(it: &'it Publishing) -> &'it (impl ?Sized + Default + Send + Sync + Unpin) { it } }
    { fn f() { let _: fn(&NodeBackend, ClientSubmission, server::blocked::Respond) = NodeBackend::propose; } }
    { fn f(it: NodeServices) { NodeServices { snapshots: any::<Option<HeadDirectory>>(), backups: any::<Option<node::backup::Source>>(), peers: any::<std::sync::Arc<PeerOutbox>>(), outcomes: any::<std::sync::Arc<Outcomes>>() }; } }
    { fn f(a0: &str) -> impl std::iter::Iterator<Item = &str> { server::sentinel::names(a0) } }
    { fn f<'it>(it: &'it Ticket) -> &'it (impl ?Sized + Send + Sync + Unpin + std::future::Future<Output = Option<Result<node::Answers, Refusal>>>) { it } }
    { fn f() { let _: for<'it> fn(&'it Statistics) -> &'it server::counters::Counters = Statistics::counters; } }
    { fn f<'a>(it: server::topology::Member<'a>) { let _: server::topology::Member<'a> = server::topology::Member { id: any::<String>(), host: any::<&'a str>(), port: any::<u16>(), own: any::<bool>(), reachable: any::<bool>(), offset: any::<u64>(), silent_ms: any::<u64>() }; } }
    { fn f<'own>(a0: &server::topology::Member<'own>) -> String { server::topology::Member::<'own>::address(a0) } }
    { fn f<'it, 'a>(it: &'it server::topology::Member<'a>) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'a>(it: Topology<'a>) { let _: Topology<'a> = Topology { members: any::<Vec<server::topology::Member<'a>>>(), master: any::<Option<usize>>(), last_master: any::<Option<usize>>() }; } }
    { fn f<'it, 'a>(a0: &'it Topology<'a>) -> Option<&'it server::topology::Member<'a>> { Topology::<'a>::shown_master(a0) } }
    { fn f<'it, 'a>(a0: &'it Topology<'a>) -> Option<&'it server::topology::Member<'a>> { Topology::<'a>::master(a0) } }
    { fn f<'it, 'a>(a0: &'it Topology<'a>) -> impl std::iter::Iterator<Item = &'it server::topology::Member<'a>> { Topology::<'a>::replicas(a0) } }
    { fn f<'a>(a0: &Topology<'a>, a1: &server::topology::Member<'_>) -> bool { Topology::<'a>::is_up(a0, a1) } }
    { fn f() { let _: fn(&str, &str) -> String = server::topology::node_id; } }
    { fn f() { let _: fn(&str) -> String = server::topology::replication_id; } }
    { fn f() { let _: fn(&str) -> String = server::topology::shard_id; } }
    { fn f() { let _: fn(&mut IncomingSnapshot, &[u8], &mut dyn FnMut(&[u8], &[u8])) -> Result<(), HeadError> = IncomingSnapshot::push; } }
    { fn f() { let _: fn(IncomingSnapshot) -> Result<HeadFooter, HeadError> = IncomingSnapshot::finish; } }
    { fn f<F: ReadAt>(a0: HeadReader<F>) -> Result<SnapshotLookup<F>, HeadError> { SnapshotLookup::<F>::new(a0) } }
    { fn f<'it, F: ReadAt>(a0: &'it SnapshotLookup<F>) -> &'it HeadFooter { SnapshotLookup::<F>::footer(a0) } }
    { fn f<F: ReadAt>(a0: &SnapshotLookup<F>, a1: &[u8]) -> Result<Option<bytes::Bytes>, HeadError> { SnapshotLookup::<F>::get(a0, a1) } }
    { fn f<F: ReadAt>(a0: &SnapshotLookup<F>, a1: &[u8], a2: Option<&[u8]>, a3: bool, a4: &mut dyn FnMut(&[u8], &bytes::Bytes) -> bool) -> Result<(), HeadError> { SnapshotLookup::<F>::scan(a0, a1, a2, a3, a4) } }
    { fn f() { let _: fn(&status::diagnosis::Finding) -> bool = status::diagnosis::Finding::is_symptom; } }
    { fn f(it: Distrust) { Distrust::LostSyncedData { applied: any::<u64>(), synced_index: any::<u64>() }; Distrust::Emptied { synced_index: any::<u64>() }; Distrust::OpenFailed(any::<String>()); Distrust::OpenInterrupted; Distrust::BootChanged; Distrust::OtherEngine { before: any::<String>() }; Distrust::BadControlFile(any::<&'static str>()); Distrust::Marked(any::<String>()); Distrust::FlushInterrupted(any::<String>()); match it { Distrust::LostSyncedData { .. } | Distrust::Emptied { .. } | Distrust::OpenFailed { .. } | Distrust::OpenInterrupted { .. } | Distrust::BootChanged { .. } | Distrust::OtherEngine { .. } | Distrust::BadControlFile { .. } | Distrust::Marked { .. } | Distrust::FlushInterrupted { .. } => {} } } }
    { fn f<'it>(it: &'it Distrust) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::error::Error + std::fmt::Debug + std::fmt::Display) { it } }
    { fn f<'a>(it: DrainLimits<'a>) { let _: DrainLimits<'a> = DrainLimits { log_durable: any::<&'a dyn Fn() -> u64>(), bytes_max: any::<usize>(), pause: any::<&'a dyn Fn(std::time::Duration)>() }; } }
    { fn f<'it, 'a>(it: &'it DrainLimits<'a>) -> &'it (impl ?Sized + Unpin) { it } }
    { fn f(it: DrainProgress) { DrainProgress::Idle; DrainProgress::Worked; DrainProgress::Maintenance; DrainProgress::Flushed(any::<u64>()); DrainProgress::DiskFull; match it { DrainProgress::Idle { .. } | DrainProgress::Worked { .. } | DrainProgress::Maintenance { .. } | DrainProgress::Flushed { .. } | DrainProgress::DiskFull { .. } => {} } } }
    { fn f() { let _: fn(DrainProgress) -> bool = DrainProgress::worked; } }
    { fn f<'it>(it: &'it DrainProgress) -> &'it (impl ?Sized + Clone + Copy + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
        fn apply(self: &Self, _: &[store::Change]) -> Result<(), StoreError> { any() }
        fn flush(self: &Self) -> Result<(), StoreError> { any() }
        fn sync(self: &Self) -> Result<(), StoreError> { any() }
        fn wipe(self: &Self) -> Result<(), StoreError> { any() }
        fn close(self: &Self) -> Result<(), StoreError> { any() }
    } }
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
        fn get(self: &Self, _: &[u8]) -> Result<Option<bytes::Bytes>, StoreError> { any() }
        fn scan(self: &Self, _: &[u8], _: Option<&[u8]>, _: bool, _: &mut dyn FnMut(&[u8], bytes::Bytes) -> bool) -> Result<(), StoreError> { any() }
    } }
        fn row_bytes_max(self: &Self) -> usize { any() }
        fn ingest(self: &Self, _: &mut dyn std::iter::Iterator<Item = store::Change>) -> Result<(), StoreError> { any() }
    } }
    { fn f<'it>(it: &'it SledEngine) -> &'it (impl ?Sized + Ingest) { it } }
    { fn f(it: Opened) { Opened { applied: any::<u64>(), rebuild_reason: any::<Option<Distrust>>() }; } }
        fn may_spend(self: &Self, _: u64) -> bool { any() }
        fn may_hold(self: &Self, _: u64) -> bool { any() }
        fn begin_timeout(self: &Self, _: std::time::Duration) { any() }
        fn end_timeout(self: &Self) -> bool { any() }
    } }
    { fn f<'own>(a0: &ReadView<'own>, a1: &mut Loads) -> Missed { ReadView::<'own>::load_for_writes(a0, a1) } }
        fn get(self: &Self, _: &[u8]) -> Result<Option<bytes::Bytes>, StoreError> { any() }
        fn scan(self: &Self, _: &[u8], _: Option<&[u8]>, _: bool, _: &mut dyn FnMut(&[u8], &bytes::Bytes) -> bool) -> Result<(), StoreError> { any() }
    } }
        fn get(self: &Self, _: &[u8]) -> Result<Option<bytes::Bytes>, StoreError> { any() }
        fn scan(self: &Self, _: &[u8], _: Option<&[u8]>, _: bool, _: &mut dyn FnMut(&[u8], &bytes::Bytes) -> bool) -> Result<(), StoreError> { any() }
        fn peek(self: &Self, _: &[u8], _: &mut dyn FnMut(&[u8])) -> Result<(), StoreError> { any() }
        fn peek_prefix(self: &Self, _: &[u8], _: &mut dyn FnMut(&[u8], usize)) -> Result<(), StoreError> { any() }
        fn index(self: &Self) -> Option<u64> { any() }
        fn pace(self: &Self) -> Option<&std::rc::Rc<dyn Pace>> { any() }
        fn disallow_engine_reads(self: &Self) { any() }
        fn defer_slow_reads(self: &Self, _: &Loads) { any() }
        fn load_missed(self: &Self, _: &mut Loads) -> Missed { any() }
        fn disallow_sorting(self: &Self) { any() }
        fn touch(self: &Self, _: &RowList) { any() }
        fn scan_with_removed(self: &Self, _: &[u8], _: Option<&[u8]>, _: bool, _: &mut dyn FnMut(&[u8], Option<&bytes::Bytes>) -> bool) -> Result<(), StoreError> { any() }
    } }
        fn put(self: &mut Self, _: &[u8], _: bytes::Bytes) { any() }
        fn delete(self: &mut Self, _: &[u8]) { any() }
        fn retire_space(self: &mut Self, _: u32) { any() }
        fn begin_savepoint(self: &mut Self) { any() }
        fn release_savepoint(self: &mut Self) { any() }
        fn rollback_savepoint(self: &mut Self) { any() }
    } }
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
    { fn f<'it>(it: &'it SledEngine) -> &'it (impl ?Sized + EngineRows + Ingest + Send + Sync + Unpin + store::Engine) { it } }
        fn read(self: &Self) -> std::io::Result<Option<Vec<u8>>> { any() }
        fn write(self: &Self, _: &[u8]) -> std::io::Result<()> { any() }
        fn replace(self: &Self, _: &[u8]) -> std::io::Result<()> { any() }
        fn remove(self: &Self) -> std::io::Result<()> { any() }
    } }
    { fn f() { let _: fn(&Store, &dyn Fn() -> u64) -> Result<DrainProgress, StoreError> = Store::flush_step; } }
    { fn f() { let _: fn(&Store, &DrainLimits<'_>) -> Result<DrainProgress, StoreError> = Store::flush_step_within; } }
    { fn f() { let _: fn() = store::distrust_engines_of_this_thread; } }
    { fn f() { let _: fn(Box<dyn std::io::Write + Send>, fn(u64) -> String) -> std::io::Result<BackgroundWriter> = BackgroundWriter::start_boxed; } }
    { fn f(it: transaction_log::Recovered) { transaction_log::Recovered { identity: any::<transaction_log::Identity>(), state: any::<DurableState>(), base: any::<paxos::Position>(), last: any::<paxos::Index>(), chosen: any::<paxos::Index>(), ballots: any::<Vec<(paxos::Index, Ballot)>>(), torn_tail: any::<Option<TailCut>>() }; } }
    { fn f(it: TailCut) { TailCut { file: any::<std::path::PathBuf>(), offset: any::<u64>(), bytes: any::<u64>() }; } }
    { fn f<'it>(it: &'it TailCut) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
};
