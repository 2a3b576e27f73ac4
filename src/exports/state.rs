//! The items of `arakoon-state` that the library promises.

#[doc(hidden)]
pub mod command {
    pub use arakoon_state::command::{ApplyError, Effects, Kind, Replies, Spec, find};

    pub use crate::exports::frozen::apply::apply_batch;

    pub use crate::exports::deprecated::command::*;
    pub mod acl {
        pub use arakoon_state::command::acl::{
            Budget, DEFAULT_USER, Denial, DenialReason, FileError, Metered, PasswordHash,
            Permission, Reading, User, check_name, hash_passwords, module_rule_error,
            module_rules_version, parse_file,
        };
        pub mod counterparts {
            pub use arakoon_state::command::acl::counterparts::{
                CREATE_FEED, DELETE_RANGE, IMPORT, INSPECT_KEY, LIST_KEYS,
            };
        }
        pub mod limits {
            pub use arakoon_state::command::acl::limits::{
                COMMAND_RULES_MAX, DENIED_BYTES_MAX, MATCH_STEPS_MAX, MATCH_STEPS_PER_WORK_STEP,
                NAME_BYTES_MAX, PASSWORDS_MAX, RULES_MAX, SELECTORS_MAX, USER_BYTES_MAX,
            };
        }
    }
    pub mod admission {
        pub use arakoon_state::command::admission::{
            Action, Admitted, ClientMode, NodePolicy, Origin, OwnedCall, Reason, Rejection,
            Resolved, ScriptMode, admit, admit_logged_form, admit_wrapped, unknown_command,
        };
        pub mod out_of_memory {
            pub use arakoon_state::command::admission::out_of_memory::{
                EXEC_OUT_OF_MEMORY, OUT_OF_MEMORY, WhenOutOfMemory, needs_memory,
            };
        }
        pub mod sealed {
            pub use arakoon_state::command::admission::sealed::Sealed;
        }
    }
    pub mod apply {
        pub use arakoon_state::command::apply::{
            ApplyError, Details, Effects, Ending, Execution, ItemOutcome, Mode, NotRun, Observer,
            PendingCount, Progress, RecordedItem, Replies, Retry, reset_users, trace_batch,
        };

        pub use crate::exports::deprecated::command::apply::*;
        pub use crate::exports::frozen::apply::{
            apply_batch, apply_batch_as, apply_batch_observed,
        };
    }
    pub mod arakoon {
        pub mod assertions {
            pub use arakoon_state::command::arakoon::assertions::COMMANDS;
        }
        pub mod feeds {
            pub use arakoon_state::command::arakoon::feeds::{
                COMMANDS, may_reach_stream, update_streams_for,
            };
        }
        pub mod import {
            pub use arakoon_state::command::arakoon::import::{
                COMMANDS, Groups, HEADER_ARGUMENTS, IMPORTING, LABEL_BYTES_MAX, NOT_EMPTY,
                importable, parse_databases, parse_status, writes_refused,
            };
        }
        pub mod once {
            pub use arakoon_state::command::arakoon::once::{
                COMMANDS, check_queued, check_wrapped, check_wrapper, mark, wrapped,
            };
            pub mod needs {
                pub use arakoon_state::command::arakoon::once::needs::{CallList, Needs};
            }
            pub mod record {
                pub use arakoon_state::command::arakoon::once::record::{encode, reply_to_repeat};
            }
        }
        pub mod ranges {
            pub use arakoon_state::command::arakoon::ranges::COMMANDS;
        }
    }
    pub mod audit {
        pub use arakoon_state::command::audit::{
            AuditedCall, ScriptCall, SubjectsOf, without_password,
        };
    }
    pub mod batch {
        pub use arakoon_state::command::batch::{
            BatchError, Call, EXPIRED_PER_CLOCK_MAX, LEVEL_BOUNDED, LEVEL_MAX, OnceMark, RoundMark,
            ScriptReference, Watch, add_victims, encode_answers, encode_clock, encode_close_round,
            encode_cluster, encode_command, encode_confirm_skips, encode_jobs, encode_level,
            encode_once, encode_real_time, encode_reference, encode_returnable, encode_round,
            encode_scripts, encode_seed, encode_seed_users, encode_snapshot, encode_tentative,
            encode_transaction, encode_user, range_of_argument, seal, seal_in_us, set_following,
        };

        pub use crate::exports::deprecated::command::batch::*;
        pub use crate::exports::frozen::batch::{Batch, Item, Items};
    }
    pub mod batch_keys {
        pub use crate::exports::frozen::batch::first_keys;
    }
    pub mod collection {
        pub use arakoon_state::command::collection::{
            all_absent, check_elements, collection, elements, rank_of, ranks, source_view,
        };

        pub use crate::exports::deprecated::command::collection::*;
        pub mod excluded {
            pub use arakoon_state::command::collection::excluded::Excluded;
        }
        pub mod popping {
            pub use arakoon_state::command::collection::popping::{
                BMPOP_KEYS, BPOP_KEYS, MPOP_KEYS, check_timeout, count_option, counted_keys,
                keys_and_timeout, nothing_to_pop, source_and_timeout, timeout_and_keys,
            };
        }
        pub mod random {
            pub use arakoon_state::command::collection::random::Sample;

            pub use crate::exports::deprecated::command::collection::random::*;
        }
        pub mod scan {
            pub use arakoon_state::command::collection::scan::page;
        }
    }
    pub mod connection {
        pub use arakoon_state::command::connection::{Connection, Export, Server};

        pub use crate::exports::deprecated::command::connection::*;
    }
    pub mod context {
        pub use arakoon_state::command::context::{Context, ReadContext, WriteContext};
    }
    pub mod delete_only {
        pub use arakoon_state::command::delete_only::{adds_nothing, only_deletes};
    }
    pub mod describe {
        pub use arakoon_state::command::describe::{
            command_among, is_administration, list_category,
        };
        pub mod markdown {
            pub use arakoon_state::command::describe::markdown::page;
        }
        pub mod syntax {
            pub use arakoon_state::command::describe::syntax::{
                Argument, Form, arguments, parse, usage,
            };
        }
    }
    pub mod double {
        pub use arakoon_state::command::double::{parse, print, print_coordinate, print_distance};
    }
    pub mod generic {

        pub use crate::exports::deprecated::command::generic::*;
        pub mod dump {
            pub use arakoon_state::command::generic::dump::COMMANDS;
        }
        pub mod expiry {
            pub use arakoon_state::command::generic::expiry::COMMANDS;
        }
        pub mod keys {
            pub use arakoon_state::command::generic::keys::COMMANDS;
        }
        pub mod object {
            pub use arakoon_state::command::generic::object::{COMMANDS, encoding, memory_usage};
        }
        pub mod rename_copy {
            pub use arakoon_state::command::generic::rename_copy::{COMMANDS, check_databases};
        }
        pub mod scan {
            pub use arakoon_state::command::generic::scan::COMMANDS;
        }
        pub mod sort {
            pub use arakoon_state::command::generic::sort::COMMANDS;
        }
    }
    pub mod geo {
        pub mod geohash {
            pub use arakoon_state::command::geo::geohash::{Area, Measure, Point, Shape, defined};
        }
        pub mod members {
            pub use arakoon_state::command::geo::members::COMMANDS;
        }
        pub mod search {
            pub use arakoon_state::command::geo::search::COMMANDS;
        }
    }
    pub mod glob {
        pub use arakoon_state::command::glob::{
            literal_prefix, matches, matches_channel, matches_name, matches_within, steps,
        };
    }
    pub mod hash {

        pub use crate::exports::deprecated::command::hash::*;
        pub mod expiry {
            pub use arakoon_state::command::hash::expiry::COMMANDS;
        }
        pub mod fields {
            pub use arakoon_state::command::hash::fields::COMMANDS;
        }
        pub mod get_set_ex {
            pub use arakoon_state::command::hash::get_set_ex::COMMANDS;
        }
    }
    pub mod json {
        pub mod arrays {
            pub use arakoon_state::command::json::arrays::COMMANDS;
        }
        pub mod delete {
            pub use arakoon_state::command::json::delete::COMMANDS;
        }
        pub mod get {
            pub use arakoon_state::command::json::get::COMMANDS;
        }
        pub mod inspect {
            pub use arakoon_state::command::json::inspect::COMMANDS;
        }
        pub mod metering {
            pub use arakoon_state::command::json::metering::{Account, metered};
        }
        pub mod scalars {
            pub use arakoon_state::command::json::scalars::COMMANDS;
        }
        pub mod set {
            pub use arakoon_state::command::json::set::COMMANDS;
        }
    }
    pub mod limits {
        pub use arakoon_state::command::limits::{
            ENTRY_BYTES_MAX, ENTRY_QUERY_STEPS_MAX, ENTRY_STEPS_MAX, QUERY_STEPS_MAX, Rollback,
            held_replies_too_large, limit_error, limit_reply, over_budget, read_exceeded,
            rolled_back, too_large_to_restore,
        };
    }
    pub mod list {

        pub use crate::exports::deprecated::command::list::*;
        pub mod elements {
            pub use arakoon_state::command::list::elements::COMMANDS;
        }
        pub mod multi_key {
            pub use arakoon_state::command::list::multi_key::COMMANDS;
        }
        pub mod push_pop {
            pub use arakoon_state::command::list::push_pop::COMMANDS;
        }
    }
    pub mod logged_writes {
        pub use arakoon_state::command::logged_writes::{
            LoggedWrite, WritePosition, positioned_writes_of, writes_of,
        };
    }
    pub mod outcome {
        pub use arakoon_state::command::outcome::{
            Apply, Check, DryRun, Failure, Outcome, Read, help_reply, settle, validate,
        };

        pub use crate::exports::deprecated::command::outcome::*;
    }
    pub mod parse {
        pub use arakoon_state::command::parse::{
            COMMAND_BYTES_LIMIT, DB_OUT_OF_RANGE, DeadlineOptions, NOT_AN_INTEGER,
            PAIR_BYTES_LIMIT, SYNTAX, Time, TimeFormat, WRONG_TYPE, all_arguments, check_command,
            check_pair, clamped_offset_range, command_bytes, integer, integer_argument,
            invalid_expire_time, is, memory_bytes, next_time, offset_range, parse_db,
            parse_db_below, shown, unknown_subcommand, wrong_arity,
        };

        pub use crate::exports::deprecated::command::parse::*;
    }
    pub mod reply_builder {
        pub use arakoon_state::command::reply_builder::ReplyBuilder;
    }
    pub mod script_slots {
        pub use arakoon_state::command::script_slots::{
            ScriptSlots, ScriptText, ScriptUse, find_scripts,
        };
    }
    pub mod scripting {
        pub use arakoon_state::command::scripting::{
            COMMANDS, HashedKeys, LuaCall, NODE_CURSORS, Name, check, code_of, declares_no_writes,
            is_missing, name_of,
        };
        pub mod functions {
            pub use arakoon_state::command::scripting::functions::{COMMANDS, loads_in_redis};
        }
        pub mod questions {
            pub use arakoon_state::command::scripting::questions::{
                Answers, Offer, Question, RECEIVERS, appear_in, of_count,
            };

            pub use crate::exports::deprecated::command::scripting::questions::*;
        }
        pub mod state {
            pub use arakoon_state::command::scripting::state::ScriptState;
        }
        pub mod trace {
            pub use arakoon_state::command::scripting::trace::{Calls, begin, end, select};
        }
    }
    pub mod search {
        pub use arakoon_state::command::search::COMMANDS;
        pub mod cursors {
            pub use arakoon_state::command::search::cursors::{
                CursorAction, CursorRequest, CursorSource, Pager, page_reply,
            };
        }
    }
    pub mod session {
        pub mod administration {
            pub use arakoon_state::command::session::administration::COMMANDS;
        }
        pub mod arakoon {
            pub use arakoon_state::command::session::arakoon::COMMANDS;
        }
        pub mod connection {
            pub use arakoon_state::command::session::connection::COMMANDS;
        }
        pub mod data_settings {
            pub use arakoon_state::command::session::data_settings::logged_reset;
        }
        pub mod discovery {
            pub use arakoon_state::command::session::discovery::COMMANDS;
        }
        pub mod export {
            pub use arakoon_state::command::session::export::COMMANDS;
        }
        pub mod pubsub {
            pub use arakoon_state::command::session::pubsub::COMMANDS;
        }
        pub mod server {
            pub use arakoon_state::command::session::server::COMMANDS;
        }
        pub mod transactions {
            pub use arakoon_state::command::session::transactions::COMMANDS;
        }
    }
    pub mod set {

        pub use crate::exports::deprecated::command::set::*;
        pub mod algebra {
            pub use arakoon_state::command::set::algebra::COMMANDS;
        }
        pub mod members {
            pub use arakoon_state::command::set::members::COMMANDS;
        }
    }
    pub mod size_estimate {
        pub use arakoon_state::command::size_estimate::{
            ENTRY_ESTIMATE_MAX, depends_on_values, duplicates_value, of_arguments,
            of_multi_key_read, of_values, worst,
        };
    }
    pub mod sorted_set {
        pub mod algebra {
            pub use arakoon_state::command::sorted_set::algebra::COMMANDS;
        }
        pub mod members {
            pub use arakoon_state::command::sorted_set::members::COMMANDS;
        }
        pub mod pops {
            pub use arakoon_state::command::sorted_set::pops::COMMANDS;
        }
        pub mod ranges {
            pub use arakoon_state::command::sorted_set::ranges::COMMANDS;
        }
    }
    pub mod spec {
        pub use arakoon_state::command::spec::{
            AnyOf, Begin, Behaviour, Category, CheckAssertion, Cost, Counterparts, Deprecated,
            Find, Flag, Group, KeyFlag, KeyFlags, KeySpec, Kind, More, ParsedKeysOf, Reach,
            ReachOf, SelectVariant, Sharing, Spec, Tip, Values, Waits, WaitsOf,
        };

        pub use crate::exports::deprecated::command::spec::*;
        pub mod access {
            pub use arakoon_state::command::spec::access::{
                ADD, CHANGE, DROP, EDIT, INSERT, INSPECT, OVERWRITE, READ, REMOVE, SHARD_CHANNEL,
                TAKE, UPDATE,
            };

            pub use crate::exports::deprecated::command::spec::access::*;
        }
    }
    pub mod stored_reply {
        pub use arakoon_state::command::stored_reply::{of_calls, put_reply, take_reply, to_calls};
    }
    pub mod stream {
        pub use arakoon_state::command::stream::id_of_content;

        pub use crate::exports::deprecated::command::stream::*;
        pub mod claims {
            pub use arakoon_state::command::stream::claims::COMMANDS;
        }
        pub mod deletion {
            pub use arakoon_state::command::stream::deletion::COMMANDS;
        }
        pub mod dump {
            pub use arakoon_state::command::stream::dump::put;
        }
        pub mod entries {
            pub use arakoon_state::command::stream::entries::COMMANDS;
        }
        pub mod groups {
            pub use arakoon_state::command::stream::groups::COMMANDS;
        }
        pub mod info {
            pub use arakoon_state::command::stream::info::COMMANDS;
        }
        pub mod reading {
            pub use arakoon_state::command::stream::reading::{
                COMMANDS, blocks_in_v1, has_claim, with_last_ids,
            };
        }
        pub mod trimming {
            pub use arakoon_state::command::stream::trimming::COMMANDS;
        }
    }
    pub mod string {

        pub use crate::exports::deprecated::command::string::*;
        pub mod bitfield {
            pub use arakoon_state::command::string::bitfield::COMMANDS;
        }
        pub mod bits {
            pub use arakoon_state::command::string::bits::COMMANDS;
        }
        pub mod compare {
            pub use arakoon_state::command::string::compare::COMMANDS;
        }
        pub mod counters {
            pub use arakoon_state::command::string::counters::COMMANDS;
        }
        pub mod hyperloglog {
            pub use arakoon_state::command::string::hyperloglog::{COMMANDS, registers_of};
        }
        pub mod lcs {
            pub use arakoon_state::command::string::lcs::COMMANDS;
        }
        pub mod long_double {
            pub use arakoon_state::command::string::long_double::LongDouble;
        }
        pub mod mset {
            pub use arakoon_state::command::string::mset::COMMANDS;
        }
        pub mod set {
            pub use arakoon_state::command::string::set::COMMANDS;
        }
        pub mod values {
            pub use arakoon_state::command::string::values::COMMANDS;
        }
    }
    pub mod table {
        pub use arakoon_state::command::table::{
            all, all_with_subcommands, at, find, find_call, find_full, find_with_index,
            index_count, index_of, index_of_call,
        };

        pub use crate::exports::deprecated::command::table::*;
    }
    pub mod users {
        pub use arakoon_state::command::users::{
            Caller, Change, Denied, DeniedIn, HIDDEN_PASSWORD, Seed, USERS_BYTES_MAX, USERS_MAX,
            UserTable, has_manager, load_form, load_form_for_certificates, needs_no_password,
        };
    }
}

#[doc(hidden)]
pub mod json {
    pub use arakoon_state::json::{
        Budget, Children, DEPTH_MAX, Document, EditError, Editor, Exceeded, Kind, Last, Layout,
        Meter, Number, Numbers, ParseError, Path, PathCredit, PathError, Precision, Value,
        are_equal, canonicalize, merge, outermost, parse, push_string,
    };
}

#[doc(hidden)]
pub mod keyspace {
    pub use arakoon_state::keyspace::{
        BOUND_BYTES_MAX, Backlog, CLUSTER_VERSION, COUNTER_MAX, Candidate, Changed, ChangedKey,
        ChannelMessage, ClusterOrigin, ClusterRecord, Collection, Consumer, Counters,
        DATABASES_MAX, DATABASES_MIN, DataLimits, Database, Databases, Difference, Elements, Entry,
        EntryEffects, Evaluation, EventClass, EventClasses, Eviction, EvictionOrder,
        EvictionPolicy, Feed, FeedPosition, FeedWriter, FieldDeadlines, Function, HEADER_BYTES,
        HashField, Header, Identity, ImportPosition, ImportRecord, ImportState, Index, IndexError,
        IndexState, IndexStatistics, Indexer, JobOrder, JobReport, JobStatus, KeyAccess, KeyEvent,
        KeyMove, KeyRange, KeySize, Keyspace, Limit, Match, Matches, Maxmemory, Meta, Meter,
        Metering, NewerVersion, OldCharges, OldLag, OnceId, OnceIds, OnceQueue, OriginKind,
        Pending, Published, Quota, RANGE_DELETIONS_MAX, ROW_BYTES_MAX, Random, RangeDeletion,
        ReadBytes, ReadError, ReadStream, Readers, ReadyKey, Removed, ReplicatedClock, Round,
        Rules, Sample, ScriptLimits, ScriptRows, Seeded, SessionQueue, Sessions, Sizes, Skipped,
        Stored, StreamGroup, StreamId, StreamState, StringEditor, Type, UserRow, UserSummary, V1,
        V2, V3, V4, V5, Version, Victims, View, after_prefix, entry_reply_bytes, index_once_ids,
        is_round_new, limit_vector_cache, mean_ttl_ms, next_key, part_of, read_creation,
        read_users, sample_keys, score_of, script_count, verify,
    };

    pub use crate::exports::deprecated::keyspace::*;
    pub mod tree {
        pub use arakoon_state::keyspace::tree::{
            Action, Allocation, Builder, Cache, CachedNodes, Content, Data, Element, Found, Id,
            Keep, Layout, Location, NODE_BYTES_MAX, NODE_TAG, Node, NodeList, Nodes, Order, Reader,
            Root, SEPARATOR_BYTES_MAX, Seek, StaleMembers, entry_bytes, hash_order, put_string,
            read_node, string_at, sum_of_elements,
        };

        pub use crate::exports::deprecated::keyspace::tree::*;
    }
}

#[doc(hidden)]
pub mod lua {
    pub use arakoon_state::lua::{
        Engine, FLAGS, Host, KillCheck, Limits, Name, Program, Registered, Stop, Stopped, name_of,
    };
}

#[doc(hidden)]
pub mod planted {
    #[cfg(feature = "planted-bugs")]
    pub use arakoon_state::planted::plant_panics;
    pub use arakoon_state::planted::{
        delay_read_if_planted, hang_disk_if_planted, panic_if_planted,
    };

    #[cfg(feature = "planted-bugs")]
    pub use crate::exports::frozen::planted::plant;
    pub use crate::exports::frozen::planted::{Bug, noise, plants};
}

#[doc(hidden)]
pub mod rdb {
    pub use arakoon_state::rdb::{
        Bloom, Checksum, Consumer, DecodeError, Dump, Field, Group, Id, Pending, Rules, Stream,
        Value, decode, decode_libraries, encode, encode_libraries, string_bytes_max,
    };
    pub mod load {
        pub use arakoon_state::rdb::load::{
            ARGUMENTS_MAX, Cause, Command, DATABASES, Error, FIELD_DEADLINE_MS_MAX, Finding, Item,
            Loader, Progress, Reason, Request, Requests, describe_key,
        };
    }
    pub mod save {
        pub use arakoon_state::rdb::save::{FileWriter, Key, NodeCount, StreamTotals, Target};
    }
}

#[doc(hidden)]
pub mod search {
    pub use arakoon_state::search::{
        Algorithm, Buffers, DIMENSIONS_MAX, Document, Element, Evaluator, Evidence, FIELDS_MAX,
        Failure, Family, Field, FieldKind, Filter, Language, Leaf, Matcher, Metric, Node, Norms,
        Pattern, Point, Posting, Postings, Probe, Range, Schema, SchemaError, Source, TermRange,
        Terms, Tree, Values, Vector, VectorField, Vectors, Wanted, is_separator, lower_case, tags,
        words,
    };
    pub mod aggregate {
        pub use arakoon_state::search::aggregate::{
            Edition, Expression, Pipeline, Reducer, Row, Step, Value, format_number, parse_number,
        };
    }
    pub mod legacy {
        pub use arakoon_state::search::legacy::Scoring;
    }
    pub mod query {
        pub use arakoon_state::search::query::{
            Circle, DEPTH_MAX, Dialect, Distance, Options, Parameters, Proximity, Query,
            QueryError, ScoredTerm, TOKENS_MAX, parse, parse_version_3, shown,
        };
    }
    pub mod scoring {
        pub use arakoon_state::search::scoring::{Formula, Scorer};

        pub use crate::exports::deprecated::search::scoring::*;
    }
    pub mod top {
        pub use arakoon_state::search::top::Top;
    }
    pub mod varint {
        pub use arakoon_state::search::varint::{put, take, take_irregular};
    }
}

#[doc(hidden)]
pub mod store {
    pub use arakoon_state::frozen::{EngineChoice, FjallEngine, SledEngine, StoreLocation};
    pub use arakoon_state::store::{
        BULK_TAG, COPIED_BYTES_MAX, CacheShortage, Change, Engine, EngineRows, EntryRows,
        FlushLimits, FlushProgress, FrozenView, IdIndex, Ingest, LOCAL_SPACE, Loads, MemoryEngine,
        MemoryFile, MemtableUsage, Missed, Opened, Outgrown, Overlay, Pace, PacedRows, ReadView,
        RealFile, Rebuild, RebuildReason, RowList, Rows, RowsMut, SLED_KEYS_PER_GIB, SharedIdIndex,
        SmallFile, Store, StoreError, StoreOptions, UNSCANNED_TAG, boot_clock_ms, boot_id,
        engine_panic_is_caught, record_engine_thread_panic,
    };

    pub use crate::exports::deprecated::store::*;
    pub mod rows {
        pub use arakoon_state::store::rows::{RowList, Rows, RowsMut, StoreError};
    }
}
