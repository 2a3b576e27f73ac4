//! The public paths that release 0.4.0 added. `.ci/library-paths` has generated the code; never remove a path.

#[rustfmt::skip]
const _: () = {
    { use ::arakoon::{check, directory, status}; }
    { use ::arakoon::admin::{first_start, new_cluster, rejoin}; }
    { use ::arakoon::admin::first_start::{objection}; }
    { use ::arakoon::admin::members::{instructions, listing, setup, sync, tolerance, wait_until}; }
    { use ::arakoon::admin::members::instructions::{Newcomer}; }
    { use ::arakoon::admin::members::listing::{Listed, add_problems_of_replicas, contact, fetch, fetch_from_master}; }
    { use ::arakoon::admin::members::setup::{Setup}; }
    { use ::arakoon::admin::members::sync::{Plan, await_spare_votes}; }
    { use ::arakoon::admin::members::tolerance::{describe}; }
    { use ::arakoon::admin::new_cluster::{next_steps, warnings}; }
    { use ::arakoon::admin::rejoin::{prepare}; }
    { use ::arakoon::admin::status::{other_clusters}; }
    { use ::arakoon::admin::status::other_clusters::{advice, is_waiting}; }
    { use ::arakoon::backup::{Findings, PrivateKeys, Recipients, listing, open_with, restore_keys}; }
    { use ::arakoon::backup::listing::{push_headings, push_write, word}; }
    { use ::arakoon::backup::restore::{reached}; }
    { use ::arakoon::backup::restore_keys::{Change, Counts, Fate, KeyRestore, Options, Pattern, Selection, Survey,
        Undo}; }
    { use ::arakoon::backup::storage::{WriteLock}; }
    { use ::arakoon::check::{Finding, Report, run}; }
    { use ::arakoon::command::{audit, script_slots}; }
    { use ::arakoon::command::acl::{module_rules_version}; }
    { use ::arakoon::command::apply::{Details, Ending, ItemOutcome, NotRun, Retry}; }
    { use ::arakoon::command::audit::{AuditedCall, ScriptCall, SubjectsOf}; }
    { use ::arakoon::command::batch::{ScriptReference, encode_reference, encode_scripts, range_of_argument}; }
    { use ::arakoon::command::limits::{ENTRY_QUERY_STEPS_MAX, QUERY_STEPS_MAX}; }
    { use ::arakoon::command::script_slots::{ScriptSlots, ScriptText, ScriptUse, find_scripts}; }
    { use ::arakoon::command::scripting::{Name, name_of}; }
    { use ::arakoon::command::search::{cursors}; }
    { use ::arakoon::command::search::cursors::{CursorAction, CursorRequest, CursorSource, Pager, page_reply}; }
    { use ::arakoon::config::{PROXY_TIMEOUT_DEFAULT}; }
    { use ::arakoon::directory::{ClusterIdentity, ServerOptions, cluster_identity, data_directory, expect_users,
        memory_plan, open, users_marker}; }
    { use ::arakoon::directory::cluster_identity::{ClusterFile, ClusterIdentity}; }
    { use ::arakoon::directory::data_directory::{check_new, create, delete_data, lock, make_private, open_to_others}; }
    { use ::arakoon::directory::memory_plan::{MemoryPlan, usable_bytes}; }
    { use ::arakoon::directory::open::{in_member_order, memory_bytes, new_cluster, new_incarnation, open, open_offline,
        prepare_restart, temporary_store, usable_bytes}; }
    { use ::arakoon::directory::users_marker::{UsersMarker, expect_users}; }
    { use ::arakoon::export::{FoundKey}; }
    { use ::arakoon::keyspace::{ClusterOrigin, Evaluation, Eviction, FeedWriter, Indexer, JobReport, KeyMove, Matches,
        OldCharges, OldLag, OnceIds, OriginKind, Sessions, Sizes, StringEditor, V4}; }
    { use ::arakoon::lua::{KillCheck}; }
    { use ::arakoon::net::{AnyStream, Detached, Pipe, tasks}; }
    { use ::arakoon::net::tasks::{spawn, spawn_on}; }
    { use ::arakoon::node::{Condition, Demand, DiskSpace, Publication, members_row}; }
    { use ::arakoon::node::backup::{BackupReport, protocol, records}; }
    { use ::arakoon::node::backup::protocol::{CHUNK_BYTES, CLOCK_TOLERANCE_MS, NO_SNAPSHOT, Offer, Request,
        SourceStatus, ballot_text, decode_log, encode_log, hash_text, real_ms}; }
    { use ::arakoon::node::backup::records::{Records, encode}; }
    { use ::arakoon::node::disaster_recovery::{OldState, Reached, apply_offline, is_ahead_of_clock, stage}; }
    { use ::arakoon::node::members_row::{change_members, forget_members, member_list, members, set_member_list}; }
    { use ::arakoon::node::snapshot::{FileSource, position_of}; }
    { use ::arakoon::node::startup::{switch}; }
    { use ::arakoon::node::startup::switch::{CLUSTER_FILE, KEPT, PARTS, RESTORE_MARKER, STAGING, begin, commit,
        finish_switch}; }
    { use ::arakoon::peers::{ProxyLinks}; }
    { use ::arakoon::proxy::{Dialed, Dialing, OwnNode, control, resumption, router}; }
    { use ::arakoon::proxy::control::{Answer, Control, Details, ORIGIN_TEXT_BYTES_MAX, Origin, RELEASED}; }
    { use ::arakoon::proxy::resumption::{Place, Position, Progress}; }
    { use ::arakoon::proxy::router::{Logins, Outcome, Question, Router, Step, Target}; }
    { use ::arakoon::search::{Buffers, Evaluator, Evidence, Family, Leaf, Node, Norms, Posting, Postings, Tree, Wanted,
        legacy, varint}; }
    { use ::arakoon::search::aggregate::{Edition}; }
    { use ::arakoon::search::legacy::{Scoring}; }
    { use ::arakoon::search::query::{parse_version_3}; }
    { use ::arakoon::search::scoring::{Formula}; }
    { use ::arakoon::search::varint::{put, take, take_irregular}; }
    { use ::arakoon::server::connection::{ImmediateHandler, ImmediateReplies, node_links}; }
    { use ::arakoon::server::connection::node_links::{NodeLinks}; }
    { use ::arakoon::server::discovery::{probe}; }
    { use ::arakoon::server::discovery::probe::{reply}; }
    { use ::arakoon::server::events::{master_changed, report_positions}; }
    { use ::arakoon::server::pubsub::{sequence}; }
    { use ::arakoon::server::pubsub::sequence::{Sequence}; }
    { use ::arakoon::snapshot::{IncomingSnapshot}; }
    { use ::arakoon::status::{FollowerInfo, Health, MemberInfo, NodeInfo, NodeRole, NodeState, PeerInfo,
        SnapshotTransfer, Versions, disagreements, exposure, hello, info_fields, modules, probes, process, tls, trouble,
        user_warnings}; }
    { use ::arakoon::status::disagreements::{Disagreements, describe_claim, profile_of}; }
    { use ::arakoon::status::exposure::{CLIENT_PORT_WARNING, PEER_PORT_WARNING, UnauthenticatedPorts}; }
    { use ::arakoon::status::hello::{REDIS_VERSION, SentinelPort, hello, host_and_port}; }
    { use ::arakoon::status::info_fields::{RawFields, decode, encode, split}; }
    { use ::arakoon::status::modules::{are_available, info_values, list}; }
    { use ::arakoon::status::probes::{LAG_ENTRIES_MAX, Observation, Verdict, liveness, mastership, readiness,
        readiness_without_disk}; }
    { use ::arakoon::status::process::{with_process}; }
    { use ::arakoon::status::tls::{PortTlsInfo, TlsInfo}; }
    { use ::arakoon::status::trouble::{is_leaderless, trouble}; }
    { use ::arakoon::status::user_warnings::{OPEN_TO_CERTIFICATES_WARNING, UserWarnings}; }
    { use ::arakoon::store::{Pace, PacedRows}; }
    { use ::arakoon::terminal::{background_writer, confirm, stop_signals, table}; }
    { use ::arakoon::terminal::background_writer::{BackgroundWriter, Unwritten}; }
    { use ::arakoon::terminal::stop_signals::{watch}; }
    { use ::arakoon::terminal::table::{render}; }
};
