//! The public paths of release 0.6.0. `.ci/library-paths` has generated the code; never remove a path.

#[rustfmt::skip]
const _: () = {
    { use ::arakoon::{admin, backup, bench, check, cli, client, command, config, dev, directory, disk, export, head,
        import, json, keyspace, lua, net, node, paxos, peers, planted, proxy, rdb, search, server, snapshot, status,
        store, terminal, transaction_log}; }
    { use ::arakoon::admin::{certificates, check, failover, first_start, init, join, members, new_cluster, recover,
        rejoin, report, status, top}; }
    { use ::arakoon::admin::certificates::{DAYS_DEFAULT, Selection, create_first_certificates, ensure_certificates,
        issue_for_new_node, issue_selected}; }
    { use ::arakoon::admin::check::{Finding, Report, run}; }
    { use ::arakoon::admin::failover::{Handover, run}; }
    { use ::arakoon::admin::first_start::{objection}; }
    { use ::arakoon::admin::init::{Plan, run}; }
    { use ::arakoon::admin::join::{Join, config_file, prepare}; }
    { use ::arakoon::admin::members::{change, connect, instructions, listing, remove, setup, sync, tolerance,
        wait_until}; }
    { use ::arakoon::admin::members::instructions::{Newcomer}; }
    { use ::arakoon::admin::members::listing::{Listed, add_problems_of_replicas, contact, fetch, fetch_from_master}; }
    { use ::arakoon::admin::members::setup::{Setup}; }
    { use ::arakoon::admin::members::sync::{Plan, await_spare_votes, check_without_master}; }
    { use ::arakoon::admin::members::tolerance::{describe}; }
    { use ::arakoon::admin::new_cluster::{next_steps, warnings}; }
    { use ::arakoon::admin::recover::{OPEN_IMPORT_WARNING, Request, run}; }
    { use ::arakoon::admin::rejoin::{prepare}; }
    { use ::arakoon::admin::report::{collect}; }
    { use ::arakoon::admin::status::{ClusterStatus, QueriedNode, Reference, other_clusters}; }
    { use ::arakoon::admin::status::other_clusters::{advice, is_waiting}; }
    { use ::arakoon::admin::top::{Overview, Row, Watcher, findings}; }
    { use ::arakoon::backup::{Archiver, ArchiverOptions, Backup, BackupError, BackupState, Call, Coverage, Filter,
        Findings, Location, LoggedWrite, Moment, PrivateKeys, Recipients, Replay, ReplayProgress, Replayed, Step, Until,
        explain_time, export, format_time, listing, open, open_with, restore, restore_keys, storage, verify, write}; }
    { use ::arakoon::backup::export::{export}; }
    { use ::arakoon::backup::listing::{push_headings, push_write, word}; }
    { use ::arakoon::backup::restore::{Destination, Restored, begin, finish, first_index, reached, run, write}; }
    { use ::arakoon::backup::restore_keys::{Change, Counts, Fate, KeyRestore, Options, Pattern, Selection, Survey, Undo,
        undo}; }
    { use ::arakoon::backup::restore_keys::undo::{Action, Finding, IndexRange, Plan, WriteUndo, Writes}; }
    { use ::arakoon::backup::storage::{Directory, Location, Medium, NewFile, Revision, Storage, StoredFile, WriteLock};
        }
    { use ::arakoon::backup::write::{Doubt, Options, STALL_AFTER, Watchdog, Written, run, run_watched}; }
    { use ::arakoon::bench::{Kind, Mix, Outcome, Totals, Workload, run}; }
    { use ::arakoon::check::{Finding, Report, run}; }
    { use ::arakoon::cli::{ServeArgs, backup, bench, client, dev, import, info, main, progress, serve, status}; }
    { use ::arakoon::cli::backup::{BackupState}; }
    { use ::arakoon::cli::bench::{BenchArgs, Outcome, run}; }
    { use ::arakoon::cli::client::{Client, ClientArgs, ClientError, Connector, Master, Password, Report, ServerUrl,
        has_code, mask_credentials}; }
    { use ::arakoon::cli::dev::{run}; }
    { use ::arakoon::cli::import::{Existing, ImportArgs, Sender, queue}; }
    { use ::arakoon::cli::import::queue::{Queue}; }
    { use ::arakoon::cli::info::{Report}; }
    { use ::arakoon::cli::progress::{Progress, Unit, print_line}; }
    { use ::arakoon::cli::serve::{Belonging, ServeOptions, lock}; }
    { use ::arakoon::cli::status::{ask_all, config_members}; }
    { use ::arakoon::client::{Client, ClientError, ClientOptions, Cluster, Connector, Contact, DEV_ID, Master, Nodes,
        Origin, PASSWORD_VARIABLE, Password, Report, ServerUrl, export, has_code, mask_credentials, query}; }
    { use ::arakoon::client::export::{export}; }
    { use ::arakoon::client::query::{REPLY_TIMEOUT, config_members, fetch_all}; }
    { use ::arakoon::command::{Applied, ApplyError, Effects, Kind, Replies, Spec, acl, admission, apply, apply_batch,
        arakoon, assertions, audit, batch, batch_keys, bitfield, bits, charge, collection, compare, connection, context,
        counters, delete_only, describe, discovery, double, dump, expiry, find, generic, geo, glob, hash, json, keys,
        lcs, limits, list, logged_writes, long_double, moving, multiple, object, outcome, page, parse, ranges,
        reply_builder, scan, script_slots, scripting, search, server, session, set, size_estimate, sorted_set, spec,
        stored_reply, stream, string, strings, table, users}; }
    { use ::arakoon::command::acl::{Budget, DEFAULT_USER, Denial, DenialReason, FileError, Metered, PasswordHash,
        Permission, Reading, User, check_name, counterparts, hash_passwords, limits, module_rule_error,
        module_rules_version, parse_file}; }
    { use ::arakoon::command::acl::counterparts::{CREATE_FEED, DELETE_RANGE, IMPORT, INSPECT_KEY, LIST_KEYS}; }
    { use ::arakoon::command::acl::limits::{COMMAND_RULES_MAX, DENIED_BYTES_MAX, MATCH_STEPS_MAX,
        MATCH_STEPS_PER_WORK_STEP, NAME_BYTES_MAX, PASSWORDS_MAX, RULES_MAX, SELECTORS_MAX, USER_BYTES_MAX}; }
    { use ::arakoon::command::admission::{Action, Admitted, ClientMode, NodePolicy, Origin, OwnedCall, Reason,
        Rejection, Resolved, ScriptMode, admit, admit_logged_form, admit_wrapped, out_of_memory, sealed,
        unknown_command}; }
    { use ::arakoon::command::admission::out_of_memory::{EXEC_OUT_OF_MEMORY, OUT_OF_MEMORY, WhenOutOfMemory,
        needs_memory}; }
    { use ::arakoon::command::admission::sealed::{Sealed}; }
    { use ::arakoon::command::apply::{Applied, ApplyError, CountedLater, Details, Effects, Ending, Execution,
        ItemOutcome, Mode, NOT_IN_ROUND, NotRun, Observer, PendingCount, Progress, REMOVED_PER_CLOCK_MAX, RecordedItem,
        Replies, Retry, TentativeOutcome, apply_batch, apply_batch_as, apply_batch_observed, reset_users, trace_batch};
        }
    { use ::arakoon::command::arakoon::{assertions, feeds, import, once, ranges}; }
    { use ::arakoon::command::arakoon::assertions::{COMMANDS}; }
    { use ::arakoon::command::arakoon::feeds::{COMMANDS, may_reach_stream, update_streams_for}; }
    { use ::arakoon::command::arakoon::import::{COMMANDS, Groups, HEADER_ARGUMENTS, IMPORTING, LABEL_BYTES_MAX,
        NOT_EMPTY, importable, parse_databases, parse_status, writes_refused}; }
    { use ::arakoon::command::arakoon::once::{COMMANDS, check_queued, check_wrapped, check_wrapper, mark, needs, record,
        wrapped}; }
    { use ::arakoon::command::arakoon::once::needs::{CallList, Needs}; }
    { use ::arakoon::command::arakoon::once::record::{encode, reply_to_repeat}; }
    { use ::arakoon::command::arakoon::ranges::{COMMANDS}; }
    { use ::arakoon::command::assertions::{COMMANDS}; }
    { use ::arakoon::command::audit::{AuditedCall, ScriptCall, SubjectsOf, without_password}; }
    { use ::arakoon::command::batch::{Batch, BatchError, Call, EXPIRED_PER_CLOCK_MAX, Item, Items, LEVEL_BOUNDED,
        LEVEL_MAX, OnceMark, RoundMark, ScriptReference, Watch, add_victims, encode_answers, encode_clock,
        encode_close_round, encode_cluster, encode_command, encode_confirm_skips, encode_head, encode_jobs,
        encode_level, encode_once, encode_real_time, encode_reference, encode_returnable, encode_round, encode_scripts,
        encode_seed, encode_seed_users, encode_snapshot, encode_tentative, encode_transaction, encode_user,
        range_of_argument, seal, seal_in_us, set_following}; }
    { use ::arakoon::command::batch_keys::{first_keys}; }
    { use ::arakoon::command::bitfield::{COMMANDS}; }
    { use ::arakoon::command::bits::{COMMANDS}; }
    { use ::arakoon::command::charge::{ENTRY_CHARGE_MAX, ENTRY_STEPS_MAX, depends_on_values, multiplies, of_arguments,
        of_many, of_values, worst}; }
    { use ::arakoon::command::collection::{all_absent, check_elements, check_timeout, collection, elements, excluded,
        pages, popping, random, rank_of, ranks, scan, source_view}; }
    { use ::arakoon::command::collection::excluded::{Excluded}; }
    { use ::arakoon::command::collection::pages::{page}; }
    { use ::arakoon::command::collection::popping::{BMPOP_KEYS, BPOP_KEYS, MPOP_KEYS, check_timeout, count_option,
        counted_keys, keys_and_timeout, nothing_to_pop, source_and_timeout, timeout_and_keys}; }
    { use ::arakoon::command::collection::random::{Sample, Wanted}; }
    { use ::arakoon::command::collection::scan::{page}; }
    { use ::arakoon::command::compare::{COMMANDS}; }
    { use ::arakoon::command::connection::{COMMANDS, Connection, Export, Server}; }
    { use ::arakoon::command::context::{Context, ReadContext, WriteContext}; }
    { use ::arakoon::command::counters::{COMMANDS}; }
    { use ::arakoon::command::delete_only::{adds_nothing, only_deletes}; }
    { use ::arakoon::command::describe::{command_among, is_administration, list_category, markdown, syntax}; }
    { use ::arakoon::command::describe::markdown::{page}; }
    { use ::arakoon::command::describe::syntax::{Argument, Form, arguments, parse, usage}; }
    { use ::arakoon::command::discovery::{COMMANDS}; }
    { use ::arakoon::command::double::{parse, print, print_coordinate, print_distance}; }
    { use ::arakoon::command::dump::{COMMANDS}; }
    { use ::arakoon::command::expiry::{COMMANDS}; }
    { use ::arakoon::command::generic::{dump, expiry, keys, moving, object, rename_copy, scan, sort}; }
    { use ::arakoon::command::generic::dump::{COMMANDS}; }
    { use ::arakoon::command::generic::expiry::{COMMANDS}; }
    { use ::arakoon::command::generic::keys::{COMMANDS}; }
    { use ::arakoon::command::generic::moving::{COMMANDS}; }
    { use ::arakoon::command::generic::object::{COMMANDS, encoding, memory_usage}; }
    { use ::arakoon::command::generic::rename_copy::{COMMANDS, check_databases}; }
    { use ::arakoon::command::generic::scan::{COMMANDS}; }
    { use ::arakoon::command::generic::sort::{COMMANDS}; }
    { use ::arakoon::command::geo::{geohash, members, search}; }
    { use ::arakoon::command::geo::geohash::{Area, Measure, Point, Shape, defined}; }
    { use ::arakoon::command::geo::members::{COMMANDS}; }
    { use ::arakoon::command::geo::search::{COMMANDS}; }
    { use ::arakoon::command::glob::{literal_prefix, matches, matches_channel, matches_name, matches_within, steps}; }
    { use ::arakoon::command::hash::{combined, expiry, fields, get_set_ex}; }
    { use ::arakoon::command::hash::combined::{COMMANDS}; }
    { use ::arakoon::command::hash::expiry::{COMMANDS}; }
    { use ::arakoon::command::hash::fields::{COMMANDS}; }
    { use ::arakoon::command::hash::get_set_ex::{COMMANDS}; }
    { use ::arakoon::command::json::{arrays, delete, get, inspect, metering, scalars, set}; }
    { use ::arakoon::command::json::arrays::{COMMANDS}; }
    { use ::arakoon::command::json::delete::{COMMANDS}; }
    { use ::arakoon::command::json::get::{COMMANDS}; }
    { use ::arakoon::command::json::inspect::{COMMANDS}; }
    { use ::arakoon::command::json::metering::{Account, metered}; }
    { use ::arakoon::command::json::scalars::{COMMANDS}; }
    { use ::arakoon::command::json::set::{COMMANDS}; }
    { use ::arakoon::command::keys::{COMMANDS}; }
    { use ::arakoon::command::lcs::{COMMANDS}; }
    { use ::arakoon::command::limits::{ENTRY_BYTES_MAX, ENTRY_QUERY_STEPS_MAX, ENTRY_STEPS_MAX, QUERY_STEPS_MAX,
        Rollback, held_replies_too_large, limit_error, limit_reply, over_budget, read_exceeded, rolled_back,
        too_large_to_restore}; }
    { use ::arakoon::command::list::{elements, ends, moving, multi_key, places, push_pop}; }
    { use ::arakoon::command::list::elements::{COMMANDS}; }
    { use ::arakoon::command::list::ends::{COMMANDS}; }
    { use ::arakoon::command::list::moving::{COMMANDS}; }
    { use ::arakoon::command::list::multi_key::{COMMANDS}; }
    { use ::arakoon::command::list::places::{COMMANDS}; }
    { use ::arakoon::command::list::push_pop::{COMMANDS}; }
    { use ::arakoon::command::logged_writes::{LoggedWrite, WritePosition, positioned_writes_of, writes_of}; }
    { use ::arakoon::command::long_double::{LongDouble}; }
    { use ::arakoon::command::moving::{COMMANDS}; }
    { use ::arakoon::command::multiple::{COMMANDS}; }
    { use ::arakoon::command::object::{COMMANDS, encoding}; }
    { use ::arakoon::command::outcome::{Apply, Check, DryRun, Failure, Idle, Outcome, Read, help_reply, settle,
        validate}; }
    { use ::arakoon::command::page::{page}; }
    { use ::arakoon::command::parse::{COMMAND_BYTES_LIMIT, DB_OUT_OF_RANGE, DeadlineOptions, NOT_AN_INTEGER,
        PAIR_BYTES_LIMIT, SYNTAX, Time, TimeForm, TimeFormat, WRONG_TYPE, all_arguments, check_command, check_pair,
        clamped_offset_range, clamped_places, command_bytes, integer, integer_argument, invalid_expire_time, is,
        memory_bytes, next_time, offset_range, parse_db, parse_db_below, places, shown, unknown_subcommand,
        wrong_arity}; }
    { use ::arakoon::command::ranges::{COMMANDS}; }
    { use ::arakoon::command::reply_builder::{ReplyBuilder}; }
    { use ::arakoon::command::scan::{COMMANDS}; }
    { use ::arakoon::command::script_slots::{ScriptSlots, ScriptText, ScriptUse, find_scripts}; }
    { use ::arakoon::command::scripting::{COMMANDS, HashedKeys, LuaCall, NODE_CURSORS, Name, check, code_of,
        declares_no_writes, functions, is_missing, name_of, questions, state, trace}; }
    { use ::arakoon::command::scripting::functions::{COMMANDS, loads_in_redis}; }
    { use ::arakoon::command::scripting::questions::{Answers, Offer, Question, RECEIVERS, appear_in, of_count,
        requested_by}; }
    { use ::arakoon::command::scripting::state::{ScriptState}; }
    { use ::arakoon::command::scripting::trace::{Calls, begin, end, select}; }
    { use ::arakoon::command::search::{COMMANDS, cursors}; }
    { use ::arakoon::command::search::cursors::{CursorAction, CursorRequest, CursorSource, Pager, page_reply}; }
    { use ::arakoon::command::server::{COMMANDS, Server}; }
    { use ::arakoon::command::session::{administration, arakoon, connection, data_settings, discovery, export, pubsub,
        server, transactions}; }
    { use ::arakoon::command::session::administration::{COMMANDS}; }
    { use ::arakoon::command::session::arakoon::{COMMANDS}; }
    { use ::arakoon::command::session::connection::{COMMANDS}; }
    { use ::arakoon::command::session::data_settings::{logged_reset}; }
    { use ::arakoon::command::session::discovery::{COMMANDS}; }
    { use ::arakoon::command::session::export::{COMMANDS}; }
    { use ::arakoon::command::session::pubsub::{COMMANDS}; }
    { use ::arakoon::command::session::server::{COMMANDS}; }
    { use ::arakoon::command::session::transactions::{COMMANDS}; }
    { use ::arakoon::command::set::{COMMANDS, algebra, members}; }
    { use ::arakoon::command::set::algebra::{COMMANDS}; }
    { use ::arakoon::command::set::members::{COMMANDS}; }
    { use ::arakoon::command::size_estimate::{ENTRY_ESTIMATE_MAX, depends_on_values, duplicates_value, of_arguments,
        of_multi_key_read, of_values, worst}; }
    { use ::arakoon::command::sorted_set::{algebra, members, pops, ranges}; }
    { use ::arakoon::command::sorted_set::algebra::{COMMANDS}; }
    { use ::arakoon::command::sorted_set::members::{COMMANDS}; }
    { use ::arakoon::command::sorted_set::pops::{COMMANDS}; }
    { use ::arakoon::command::sorted_set::ranges::{COMMANDS}; }
    { use ::arakoon::command::spec::{AnyOf, Begin, Behaviour, Category, CheckAssertion, Cost, Counterparts, Deprecated,
        Find, Flag, Group, KeyFlag, KeyFlags, KeySpec, Kind, More, OtherRow, ParsedKeysOf, Reach, ReachOf,
        SelectVariant, Sharing, Spec, Tip, Values, Waits, WaitsOf, access}; }
    { use ::arakoon::command::spec::access::{ADD, CHANGE, CHANGE_UNSEEN, DROP, EDIT, INSERT, INSPECT, LOOK, OVERWRITE,
        READ, REMOVE, SHARD_CHANNEL, TAKE, UPDATE}; }
    { use ::arakoon::command::stored_reply::{of_calls, put_reply, take_reply, to_calls}; }
    { use ::arakoon::command::stream::{claims, deleting, deletion, dump, entries, groups, id_of_content, info, reading,
        trimming}; }
    { use ::arakoon::command::stream::claims::{COMMANDS}; }
    { use ::arakoon::command::stream::deleting::{COMMANDS}; }
    { use ::arakoon::command::stream::deletion::{COMMANDS}; }
    { use ::arakoon::command::stream::dump::{put}; }
    { use ::arakoon::command::stream::entries::{COMMANDS}; }
    { use ::arakoon::command::stream::groups::{COMMANDS}; }
    { use ::arakoon::command::stream::info::{COMMANDS}; }
    { use ::arakoon::command::stream::reading::{COMMANDS, blocks_in_v1, has_claim, with_last_ids}; }
    { use ::arakoon::command::stream::trimming::{COMMANDS}; }
    { use ::arakoon::command::string::{bitfield, bits, compare, counters, hyperloglog, lcs, long_double, mset, multiple,
        set, values}; }
    { use ::arakoon::command::string::bitfield::{COMMANDS}; }
    { use ::arakoon::command::string::bits::{COMMANDS}; }
    { use ::arakoon::command::string::compare::{COMMANDS}; }
    { use ::arakoon::command::string::counters::{COMMANDS}; }
    { use ::arakoon::command::string::hyperloglog::{COMMANDS, registers_of}; }
    { use ::arakoon::command::string::lcs::{COMMANDS}; }
    { use ::arakoon::command::string::long_double::{LongDouble}; }
    { use ::arakoon::command::string::mset::{COMMANDS}; }
    { use ::arakoon::command::string::multiple::{COMMANDS}; }
    { use ::arakoon::command::string::set::{COMMANDS}; }
    { use ::arakoon::command::string::values::{COMMANDS}; }
    { use ::arakoon::command::strings::{COMMANDS}; }
    { use ::arakoon::command::table::{Apply, Check, Kind, Read, Spec, all, all_with_subcommands, at, find, find_call,
        find_full, find_place, find_with_index, index_count, index_of, index_of_call, place_of_call, places}; }
    { use ::arakoon::command::users::{Caller, Change, Denied, DeniedIn, HIDDEN_PASSWORD, Seed, USERS_BYTES_MAX,
        USERS_MAX, UserTable, has_manager, load_form, load_form_for_certificates, needs_no_password}; }
    { use ::arakoon::config::{Allowed, AuthConfig, Choice, ClientCertificates, ClientTlsMode, ClusterConfig, Config,
        ConfigError, ConfigFile, DISK_RESERVE_BYTES_DEFAULT, EngineKind, HEAD_EVERY_BYTES_DEFAULT, KeyPairFiles,
        LEASE_DEFAULT, LEASE_MAX, LEASE_MIN, LOG_KEEP_BYTES_DEFAULT, LOG_SEGMENT_BYTES_DEFAULT, MEMORY_BYTES_MIN,
        NODES_MAX, NodeConfig, NodeTlsConfig, OnZoneLoss, OutputLimit, OutputLimits, PROXY_TIMEOUT_DEFAULT,
        PasswordSource, PeerTlsMode, ReplicaReads, SNAPSHOT_EVERY_BYTES_DEFAULT, Secret, Settings, TLS_DIR_DEFAULT,
        TlsConfig, TlsDirectory, UPGRADE_AFTER_DEFAULT, check_address, check_name, is_unspecified, joined_config,
        parse_address, parse_listening_address, parse_memory, parse_proxy_timeout, path_without_shell, read_bounded,
        refuse_shell_expansion, refuse_url, secrets}; }
    { use ::arakoon::config::secrets::{decode, from_file, from_variable}; }
    { use ::arakoon::dev::{Options, run}; }
    { use ::arakoon::directory::{ClusterIdentity, ServerOptions, cluster_identity, data_directory, expect_users,
        memory_plan, open, users_marker}; }
    { use ::arakoon::directory::cluster_identity::{ClusterFile, ClusterIdentity}; }
    { use ::arakoon::directory::data_directory::{check_new, create, delete_data, lock, make_private, open_to_others}; }
    { use ::arakoon::directory::memory_plan::{MemoryPlan, usable_bytes}; }
    { use ::arakoon::directory::open::{in_member_order, memory_bytes, new_cluster, new_incarnation, open, open_offline,
        prepare_restart, temporary_store, usable_bytes}; }
    { use ::arakoon::directory::users_marker::{UsersMarker, expect_users}; }
    { use ::arakoon::disk::{BLOCK_BYTES, Disk, DiskFile, Open, RealDisk, SimulatedDisk, write_zeros}; }
    { use ::arakoon::export::{Control, ExportError, FoundKey, Options, Summary, Target, output, write}; }
    { use ::arakoon::export::output::{Output, show_progress, start_progress}; }
    { use ::arakoon::head::{HeadBallot, HeadError, HeadFooter, HeadMeta, HeadReader, HeadRows, HeadSummary, HeadWriter,
        ROW_BYTES_MAX, ReadAt, VERSION}; }
    { use ::arakoon::import::{Existing, Options, Sender, Source, Summary, file, live, queue}; }
    { use ::arakoon::import::file::{run}; }
    { use ::arakoon::import::live::{Source, run}; }
    { use ::arakoon::import::queue::{Queue}; }
    { use ::arakoon::json::{Budget, Children, DEPTH_MAX, Document, EditError, Editor, Exceeded, Kind, Last, Layout,
        Meter, Number, Numbers, ParseError, Path, PathCredit, PathError, Precision, Value, are_equal, canonicalize,
        merge, outermost, parse, push_string}; }
    { use ::arakoon::keyspace::{BOUND_BYTES_MAX, Backlog, CLUSTER_VERSION, COUNTER_MAX, Candidate, Changed, ChangedKey,
        ChannelMessage, ClusterOrigin, ClusterRecord, Collection, Consumer, Counters, DATABASES, DATABASES_MAX,
        DATABASES_MIN, DataLimits, Database, Databases, Difference, Elements, Entry, EntryEffects, Evaluation,
        EventClass, EventClasses, Eviction, EvictionOrder, EvictionPolicy, Feed, FeedPosition, FeedWriter,
        FieldDeadlines, Filled, Function, HEADER_BYTES, HashField, Header, Identity, ImportPosition, ImportRecord,
        ImportState, Index, IndexError, IndexState, IndexStatistics, Indexer, JobOrder, JobReport, JobStatus, KeyAccess,
        KeyEvent, KeyMove, KeyRange, KeySize, Keyspace, Limit, LogClock, Match, Matches, Maxmemory, Meta, Meter,
        Metering, NewerVersion, OldCharges, OldLag, OnceId, OnceIds, OnceQueue, OriginKind, Pending, Published, Quota,
        RANGE_DELETIONS_MAX, REMOVALS_MAX, ROW_BYTES_MAX, Random, RangeDeletion, ReadBytes, ReadError, ReadStream,
        Readers, ReadyKey, Removal, Removed, ReplicatedClock, Round, Rules, Sample, ScriptLimits, ScriptRows, Seeded,
        SessionQueue, Sessions, Sizes, Skipped, Stored, StreamGroup, StreamId, StreamState, StringEditor, Touched, Type,
        UserRow, UserSummary, V1, V2, V3, V4, V5, Version, Victims, View, after_prefix, entry_reply_bytes,
        index_once_ids, is_round_new, limit_vector_cache, mean_lifetime_ms, mean_ttl_ms, next_key, part_of,
        read_creation, read_users, sample_keys, score_of, script_count, tree, verify}; }
    { use ::arakoon::keyspace::tree::{Action, Allocation, Builder, Cache, CachedNodes, Changing, Content, Data, Element,
        Form, Found, Id, Keep, Layout, Location, NODE_BYTES_MAX, NODE_TAG, Node, NodeList, Nodes, Order, Place, Reader,
        Root, Rooted, SEPARATOR_BYTES_MAX, Seek, StaleMembers, entry_bytes, hash_order, put_string, read_node,
        string_at, sum_of_elements}; }
    { use ::arakoon::lua::{Engine, FLAGS, Host, KillCheck, Limits, Name, Program, Registered, Stop, Stopped, name_of}; }
    { use ::arakoon::net::{AnyStream, BlockingStream, ClientTls, ClientTlsOptions, Detached, GrowingTimeout, LogLimit,
        Pipe, ReadHalf, Stream, WriteHalf, enable_keepalive, host_of, http, is_closed, resolve, tasks, tls}; }
    { use ::arakoon::net::http::{HasRequest, Probes, accept, serve_one, serve_probes}; }
    { use ::arakoon::net::tasks::{spawn, spawn_on}; }
    { use ::arakoon::net::tls::{ClientAuthority, ClientTls, ClientTlsOptions, Counted, CredentialError, CredentialFiles,
        Endpoint, EndpointStatus, HANDSHAKE_BYTE, PEER_AUTHORITY_NAME, PemFile, Purpose, RemoteCertificate, provider}; }
    { use ::arakoon::node::{Answers, AppliedUsers, Applier, Callback, CatchUp, ChangeError, Condition, Demand,
        DiskSpace, Driver, DriverSetup, EarlyStop, Ended, Environment, EventListener, Eviction, Frozen, FrozenState,
        HandOverOrder, HandOverRequest, HandOverState, Handle, HeadChunk, HeadName, HeadSize, Inbox, Input, Keeper,
        Keepers, MemberRequest, MemberVersions, News, Node, NodeDependencies, NodeEvent, NodeMessage, Outbox, Outcome,
        PeerOutbox, Publication, ReadBarrier, ReadIndex, ReadIndexUser, ReadWaiter, Refusal, Remainder, ReplySlot,
        Respond, Role, ServingSettings, SnapshotChunk, SnapshotId, SnapshotSize, StampClock, StampFloor, Start, Status,
        Submission, SubmissionReplies, Surroundings, Then, TrackingClient, TrackingClients, UsedKeys, UsersNeeded,
        VersionSettings, answer_within_us, applier, apply, backup, clock, disaster_recovery, environment, heads,
        members_row, panics, recovery, runtime, snapshot, standstill, startup, timings, write_timeout_us}; }
    { use ::arakoon::node::applier::{AppliedCounts, Applier, ClusterKnown, Frozen, forget_members, members}; }
    { use ::arakoon::node::apply::{AppliedCounts, AppliedUsers, Applier, ClusterListener, UsersNeeded}; }
    { use ::arakoon::node::backup::{Archiver, ArchiverOptions, Backup, BackupError, BackupReport, Call, Confirmations,
        Coverage, Moment, NO_SNAPSHOT, ReplayProgress, Replayed, Request, Source, SourceStatus, Step, Until,
        format_time, protocol, records, restore}; }
    { use ::arakoon::node::backup::protocol::{CHUNK_BYTES, CLOCK_TOLERANCE_MS, DISPUTED, NO_SNAPSHOT, Offer, Request,
        SourceStatus, ballot_text, decode_log, encode_log, hash_text, real_ms}; }
    { use ::arakoon::node::backup::records::{Records, encode}; }
    { use ::arakoon::node::backup::restore::{Destination, begin, finish, first_index, write}; }
    { use ::arakoon::node::clock::{PauseDetector, Reading, StampClock, StampFloor, TEST_DRIFT_VARIABLE, VMCLOCK,
        boot_and_wall_us, boot_us, test_drift_ppm, uptime_us, wall_ms}; }
    { use ::arakoon::node::disaster_recovery::{NewCluster, OldState, Progress, Reached, RecoverError, Recovered,
        Salvaged, Survivor, apply_offline, is_ahead_of_clock, outranks, recover, salvage, stage, survey}; }
    { use ::arakoon::node::environment::{Answers, Applied, ApplyJob, Environment, HandOverRequest, HeadJob, Input, News,
        OnNews, Outcome, ReadPurpose, Respond, SnapshotJob, Submission, Then}; }
    { use ::arakoon::node::heads::{HeadDirectory, HeadFileError, HeadInfo}; }
    { use ::arakoon::node::members_row::{change_members, forget_members, member_list, members, set_member_list}; }
    { use ::arakoon::node::panics::{contain, panic_is_contained}; }
    { use ::arakoon::node::recovery::{NodeSettings, OpenedNode, StartError, open}; }
    { use ::arakoon::node::runtime::{Ended, Fatal, MembersListener, Node, NodeDependencies, Outbox, PeerOutbox,
        Surroundings, SyncListener}; }
    { use ::arakoon::node::snapshot::{DamagedSnapshot, FileSource, FrozenState, SnapshotDirectory, SnapshotFileError,
        SnapshotInfo, SnapshotSize, SnapshotState, position_of}; }
    { use ::arakoon::node::standstill::{Standstill}; }
    { use ::arakoon::node::startup::{CLUSTER_FILE, EarlyStop, KEPT, NodeSettings, OpenedNode, RESTORE_MARKER, STAGING,
        StartError, finish_switch, open, switch}; }
    { use ::arakoon::node::startup::switch::{CLUSTER_FILE, KEPT, PARTS, RESTORE_MARKER, STAGING, begin, commit,
        finish_switch}; }
    { use ::arakoon::node::timings::{PeerTimings, Recent, Timing, Timings, histogram}; }
    { use ::arakoon::node::timings::histogram::{COARSE_BUCKETS, Histogram, coarse_bound_us}; }
    { use ::arakoon::paxos::{ADDRESS_BYTES_MAX, Ability, Ballot, CLOCK_RATE_BOUND_PPM, ChangeRefused, DurableState,
        Entry, Event, FollowerStatus, IDS_MAX, Incarnation, Index, LEASE_US_MAX, MEMBERS_MAX, Member, MemberChange,
        MemberList, MemberRole, MemberState, Membership, Message, NAME_BYTES_MAX, NodeId, NodeSet, NotLeader, Position,
        Quorums, Rank, ReadRequest, Reader, Reading, Ready, Recovered, Replica, Save, SaveId, Settings, VOTERS_MAX,
        Value, large_write_us}; }
    { use ::arakoon::peers::{AddressProblem, Channel, ClusterDescription, CountedVersion, FRAME_BYTES_MAX, Greeting,
        OnFrame, OnOtherMembers, OnOtherOrder, PeerStatus, PeerTls, PeerVersions, Peers, PeersConfig, Profile,
        ProxyLinks, Standing, decode}; }
    { use ::arakoon::planted::{Bug, delay_read_if_planted, hang_disk_if_planted, noise, panic_if_planted, plants}; }
    { use ::arakoon::proxy::{ClientSideTls, Dialed, Dialing, Listener, MEMORY_DEFAULT, Options, OwnNode, Proxy,
        TIMEOUT_DEFAULT, control, metrics, protocol, relay, resumption, router}; }
    { use ::arakoon::proxy::control::{Answer, Control, Details, ORIGIN_TEXT_BYTES_MAX, Origin, RELEASED}; }
    { use ::arakoon::proxy::metrics::{Counters, Figure, Metrics}; }
    { use ::arakoon::proxy::protocol::{FRAME_TAG, Flags, HEADER_BYTES, Header, Message, NAME, Note, Part, Probe,
        ROUND_REQUESTS_MAX, encode}; }
    { use ::arakoon::proxy::relay::{Action, Context, Login, OUTPUT_BYTES_MAX, Relay, Route}; }
    { use ::arakoon::proxy::resumption::{Place, Position, Progress}; }
    { use ::arakoon::proxy::router::{Logins, Outcome, Question, Router, Step, Target}; }
    { use ::arakoon::rdb::{Bloom, Checksum, Consumer, DecodeError, Dump, Field, Group, Id, Pending, Rules, Stream,
        Value, decode, decode_libraries, encode, encode_libraries, load, save, string_bytes_max}; }
    { use ::arakoon::rdb::load::{ARGUMENTS_MAX, Cause, Command, DATABASES, Error, FIELD_DEADLINE_MS_MAX, Finding, Item,
        Loader, Progress, Reason, Request, Requests, describe_key}; }
    { use ::arakoon::rdb::save::{FileWriter, Key, NodeCount, StreamTotals, Target}; }
    { use ::arakoon::search::{Algorithm, Buffers, DIMENSIONS_MAX, Document, Element, Evaluator, Evidence, FIELDS_MAX,
        Failure, Family, Field, FieldKind, Filter, Language, Leaf, Matcher, Metric, Node, Norms, Pattern, Point,
        Posting, Postings, Probe, Range, Schema, SchemaError, Source, TermRange, Terms, Tree, Values, Vector,
        VectorField, Vectors, Wanted, aggregate, is_separator, legacy, lower_case, query, scoring, tags, top, varint,
        words}; }
    { use ::arakoon::search::aggregate::{Edition, Expression, Pipeline, Reducer, Row, Step, Value, format_number,
        parse_number}; }
    { use ::arakoon::search::legacy::{Scoring}; }
    { use ::arakoon::search::query::{Circle, DEPTH_MAX, Dialect, Distance, Options, Parameters, Proximity, Query,
        QueryError, ScoredTerm, TOKENS_MAX, parse, parse_version_3, shown}; }
    { use ::arakoon::search::scoring::{Formula, Scorer, Scoring}; }
    { use ::arakoon::search::top::{Top}; }
    { use ::arakoon::search::varint::{put, take, take_irregular}; }
    { use ::arakoon::server::{Backend, ClientRefusal, ClientSubmission, FailoverRefused, FailoverRequest, HandOver,
        HandOverRefused, NodeInfo, NodeRole, NodeSettings, PeerInfo, Refusal, Server, ServerOptions, Session, Shared,
        Step, Submission, Synced, Target, backend, blocked, blocking, clients, cluster, connection, counters, cursors,
        discovery, events, handover, histogram, http, info, io_threads, latency, limits, listener, log_level, masters,
        messages, node, node_backend, outcomes, parameters, pubsub, refusal, registry, sentinel, session,
        session_handler, shared, slowlog, startup, statistics, status, threads, tls, topology, users}; }
    { use ::arakoon::server::backend::{Backend, ClientSubmission, NodeInfo, NodeRole, NodeSettings, PeerInfo,
        Submission, Synced, handover, node, outcomes, refusal}; }
    { use ::arakoon::server::backend::handover::{FailoverRefused, FailoverRequest, Target}; }
    { use ::arakoon::server::backend::node::{NodeBackend, NodeServices}; }
    { use ::arakoon::server::backend::outcomes::{Outcomes}; }
    { use ::arakoon::server::backend::refusal::{ClientRefusal}; }
    { use ::arakoon::server::blocked::{Blocked, Found, Propose, Respond}; }
    { use ::arakoon::server::blocking::{phases, queues}; }
    { use ::arakoon::server::blocking::phases::{Access, Permit, Phases}; }
    { use ::arakoon::server::blocking::queues::{Blocked, Found, Propose, Respond}; }
    { use ::arakoon::server::clients::{Clients, cursors, limits, registry}; }
    { use ::arakoon::server::clients::cursors::{Cursors}; }
    { use ::arakoon::server::clients::limits::{ConnectionLimits, LARGE_REPLY_BYTES, OUTPUT_TURN_BYTES,
        SharedOutputLimits, UNSENT_BYTES_CLOSE, UNSENT_BYTES_MAX}; }
    { use ::arakoon::server::clients::registry::{Client, ClientRegistry, Registration}; }
    { use ::arakoon::server::cluster::{SLOTS}; }
    { use ::arakoon::server::connection::{Connection, ConnectionHandler, ImmediateHandler, ImmediateReplies, Step,
        listener, node_links, opening}; }
    { use ::arakoon::server::connection::listener::{ClientListener}; }
    { use ::arakoon::server::connection::node_links::{NodeLinks}; }
    { use ::arakoon::server::connection::opening::{ClientPortTls}; }
    { use ::arakoon::server::counters::{CommandCount, Counters}; }
    { use ::arakoon::server::cursors::{Cursors}; }
    { use ::arakoon::server::discovery::{cluster, last_master, masters, probe, sentinel, sentinel_events, sentinel_port,
        topology}; }
    { use ::arakoon::server::discovery::cluster::{SLOTS}; }
    { use ::arakoon::server::discovery::last_master::{LastMaster}; }
    { use ::arakoon::server::discovery::masters::{Masters}; }
    { use ::arakoon::server::discovery::probe::{reply}; }
    { use ::arakoon::server::discovery::sentinel::{names}; }
    { use ::arakoon::server::discovery::sentinel_events::{Event, Observer}; }
    { use ::arakoon::server::discovery::sentinel_port::{listed_replicas, listed_sentinels}; }
    { use ::arakoon::server::discovery::topology::{Member, Topology, node_id, replication_id, shard_id}; }
    { use ::arakoon::server::events::{expect_users, invalidate_caches, master_changed, publish_sentinel_events,
        report_positions, route}; }
    { use ::arakoon::server::handover::{HandOver, HandOverRefused, Target}; }
    { use ::arakoon::server::histogram::{Histogram}; }
    { use ::arakoon::server::http::{HttpServer, page_url}; }
    { use ::arakoon::server::info::{REDIS_VERSION, host_and_port}; }
    { use ::arakoon::server::io_threads::{IoThreads, default_count}; }
    { use ::arakoon::server::latency::{LatencyMonitor}; }
    { use ::arakoon::server::limits::{ConnectionLimits, LARGE_REPLY_BYTES, OUTPUT_TURN_BYTES, SharedOutputLimits,
        UNSENT_BYTES_CLOSE, UNSENT_BYTES_MAX}; }
    { use ::arakoon::server::listener::{ClientListener}; }
    { use ::arakoon::server::log_level::{control_with}; }
    { use ::arakoon::server::masters::{Masters}; }
    { use ::arakoon::server::messages::{publishing}; }
    { use ::arakoon::server::messages::publishing::{Publishing, SendFrame}; }
    { use ::arakoon::server::node::{NodeBackend}; }
    { use ::arakoon::server::node_backend::{NodeBackend, NodeServices, outcomes}; }
    { use ::arakoon::server::node_backend::outcomes::{Outcomes}; }
    { use ::arakoon::server::outcomes::{Outcomes}; }
    { use ::arakoon::server::parameters::{Parameters}; }
    { use ::arakoon::server::pubsub::{broker, sequence}; }
    { use ::arakoon::server::pubsub::broker::{Broker, SendFrame}; }
    { use ::arakoon::server::pubsub::sequence::{Sequence}; }
    { use ::arakoon::server::refusal::{Refusal}; }
    { use ::arakoon::server::registry::{Client, ClientRegistry, Registration}; }
    { use ::arakoon::server::sentinel::{names}; }
    { use ::arakoon::server::session::{Session, Step, handler}; }
    { use ::arakoon::server::session::handler::{SessionHandler, Ticket}; }
    { use ::arakoon::server::session_handler::{SessionHandler, Ticket}; }
    { use ::arakoon::server::shared::{Shared, UnwrittenLog}; }
    { use ::arakoon::server::slowlog::{Slowlog}; }
    { use ::arakoon::server::startup::{ClusterIdentity, Host, LoadOutcome, LoadedNode, Server, ServerOptions, addresses,
        data_directory, expect_users, open, open_files, profile_of}; }
    { use ::arakoon::server::startup::addresses::{listen, listen_for_clients}; }
    { use ::arakoon::server::startup::data_directory::{check_new, create, delete_data, lock, make_private,
        open_to_others}; }
    { use ::arakoon::server::startup::open::{in_member_order, memory_bytes, new_cluster, new_incarnation, open,
        open_offline, prepare_restart, temporary_store, usable_bytes}; }
    { use ::arakoon::server::startup::open_files::{clients_allowed, clients_under_limit, needed, proxy_clients_allowed,
        reserve_descriptors}; }
    { use ::arakoon::server::statistics::{Statistics, counters, histogram, latency, slowlog}; }
    { use ::arakoon::server::statistics::counters::{CommandCount, Counters}; }
    { use ::arakoon::server::statistics::histogram::{COARSE_BUCKETS, Histogram, coarse_bound_us}; }
    { use ::arakoon::server::statistics::latency::{LatencyMonitor}; }
    { use ::arakoon::server::statistics::slowlog::{Slowlog}; }
    { use ::arakoon::server::status::{FollowerInfo, Health, MemberInfo, NodeInfo, NodeRole, NodeState, PeerInfo,
        SnapshotTransfer, Versions, diagnosis, disagreements, exposure, hello, info_fields, modules, probes, process,
        tls, top, trouble, user_warnings}; }
    { use ::arakoon::server::status::diagnosis::{Finding, duration_text, merge, printable}; }
    { use ::arakoon::server::status::disagreements::{Disagreements, describe_claim, profile_of}; }
    { use ::arakoon::server::status::exposure::{CLIENT_PORT_WARNING, PEER_PORT_WARNING, UnauthenticatedPorts}; }
    { use ::arakoon::server::status::hello::{REDIS_VERSION, SentinelPort, hello, host_and_port}; }
    { use ::arakoon::server::status::info_fields::{RawFields, decode, encode, split}; }
    { use ::arakoon::server::status::modules::{are_available, info_values, list, usable_version}; }
    { use ::arakoon::server::status::probes::{LAG_ENTRIES_MAX, Observation, Verdict, liveness, mastership, readiness,
        readiness_without_disk}; }
    { use ::arakoon::server::status::process::{with_process}; }
    { use ::arakoon::server::status::tls::{PortTlsInfo, TlsInfo}; }
    { use ::arakoon::server::status::top::{Consumer, SECONDS_MAX, Top}; }
    { use ::arakoon::server::status::trouble::{is_leaderless, trouble}; }
    { use ::arakoon::server::status::user_warnings::{OPEN_TO_CERTIFICATES_WARNING, UserWarnings}; }
    { use ::arakoon::server::threads::{io_threads, relay}; }
    { use ::arakoon::server::threads::io_threads::{IoThreads, default_count}; }
    { use ::arakoon::server::threads::relay::{Relay}; }
    { use ::arakoon::server::tls::{NodeTls}; }
    { use ::arakoon::server::topology::{Member, Topology, node_id, replication_id, shard_id}; }
    { use ::arakoon::server::users::{CurrentUsers, Knowledge, NotLogged, Users, logged_name, read_seed}; }
    { use ::arakoon::snapshot::{IncomingSnapshot, ROW_BYTES_MAX, ReadAt, SnapshotBallot, SnapshotError, SnapshotFooter,
        SnapshotLookup, SnapshotMeta, SnapshotReader, SnapshotRows, SnapshotSummary, SnapshotWriter, VERSION}; }
    { use ::arakoon::status::{FollowerInfo, Health, MemberInfo, NodeInfo, NodeRole, NodeState, PeerInfo,
        SnapshotTransfer, Versions, diagnosis, disagreements, exposure, hello, info_fields, modules, probes, process,
        tls, top, trouble, user_warnings}; }
    { use ::arakoon::status::diagnosis::{Finding, duration_text, merge, printable}; }
    { use ::arakoon::status::disagreements::{Disagreements, describe_claim, profile_of}; }
    { use ::arakoon::status::exposure::{CLIENT_PORT_WARNING, PEER_PORT_WARNING, UnauthenticatedPorts}; }
    { use ::arakoon::status::hello::{REDIS_VERSION, SentinelPort, hello, host_and_port}; }
    { use ::arakoon::status::info_fields::{RawFields, decode, encode, split}; }
    { use ::arakoon::status::modules::{are_available, info_values, list, usable_version}; }
    { use ::arakoon::status::probes::{LAG_ENTRIES_MAX, Observation, Verdict, liveness, mastership, readiness,
        readiness_without_disk}; }
    { use ::arakoon::status::process::{with_process}; }
    { use ::arakoon::status::tls::{PortTlsInfo, TlsInfo}; }
    { use ::arakoon::status::top::{Consumer, SECONDS_MAX, Top}; }
    { use ::arakoon::status::trouble::{is_leaderless, trouble}; }
    { use ::arakoon::status::user_warnings::{OPEN_TO_CERTIFICATES_WARNING, UserWarnings}; }
    { use ::arakoon::store::{BULK_TAG, COPIED_BYTES_MAX, CacheShortage, Change, Distrust, DrainLimits, DrainProgress,
        Engine, EngineChoice, EngineRows, EntryRows, FjallEngine, FlushLimits, FlushProgress, FrozenView, IdIndex,
        Ingest, LOCAL_SPACE, Loads, MemoryEngine, MemoryFile, MemtableUsage, Missed, Opened, Outgrown, Overlay, Pace,
        PacedRows, ReadView, RealFile, Rebuild, RebuildReason, RowList, Rows, RowsMut, SLED_KEYS_PER_GIB, SharedIdIndex,
        SledEngine, SmallFile, Store, StoreError, StoreLocation, StoreOptions, StorePlace, UNSCANNED_TAG, Undrained,
        boot_clock_ms, boot_id, distrust_engines_of_this_thread, engine_panic_is_caught, keyspace,
        record_engine_thread_panic, rows}; }
    { use ::arakoon::store::keyspace::{BOUND_BYTES_MAX, DATABASES, Database, HEADER_BYTES, Header, KeyRange, Keyspace,
        Meta, REMOVALS_MAX, ReadError, Removal, Removed, Stored, Type, Version, View, after_prefix, next_key}; }
    { use ::arakoon::store::rows::{RowList, Rows, RowsMut, StoreError}; }
    { use ::arakoon::terminal::{background_writer, clean_up_at_signal, confirm, one_line, print, progress, shell_word,
        stop_signals, table}; }
    { use ::arakoon::terminal::background_writer::{BackgroundWriter, Unwritten}; }
    { use ::arakoon::terminal::progress::{Progress, Unit, print_line}; }
    { use ::arakoon::terminal::stop_signals::{Signals, on_ending, run_as_service, watch}; }
    { use ::arakoon::terminal::table::{render}; }
    { use ::arakoon::transaction_log::{CLUSTER_VERSION_MAX, Identity, LogError, Options, PartialLog, Reader, Recovered,
        SegmentPreparer, TailCut, TornTail, TransactionLog}; }
};
