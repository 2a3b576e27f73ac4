//! The paths of the three oldest releases that `src/exports/deprecated.rs` forwards. Never remove a path.

#[rustfmt::skip]
const _: () = {
    { use ::arakoon::cli::backup::{BackupState}; }
    { use ::arakoon::cli::bench::{BenchArgs, Outcome, run}; }
    { use ::arakoon::cli::client::{Client, ClientArgs, ClientError, Connector, Master, Password, Report, ServerUrl,
        has_code, mask_credentials}; }
    { use ::arakoon::cli::dev::{run}; }
    { use ::arakoon::cli::import::{Existing, ImportArgs, Sender}; }
    { use ::arakoon::cli::import::queue::{Queue}; }
    { use ::arakoon::cli::info::{Report}; }
    { use ::arakoon::cli::progress::{Progress, Unit, print_line}; }
    { use ::arakoon::cli::serve::{Belonging, ServeOptions, lock}; }
    { use ::arakoon::cli::status::{ask_all, config_members}; }
    { use ::arakoon::command::{Applied}; }
    { use ::arakoon::command::apply::{Applied, CountedLater}; }
    { use ::arakoon::command::assertions::{COMMANDS}; }
    { use ::arakoon::command::batch::{encode_head}; }
    { use ::arakoon::command::bitfield::{COMMANDS}; }
    { use ::arakoon::command::bits::{COMMANDS}; }
    { use ::arakoon::command::charge::{ENTRY_CHARGE_MAX, ENTRY_STEPS_MAX, depends_on_values, multiplies, of_arguments,
        of_many, of_values, worst}; }
    { use ::arakoon::command::collection::{check_timeout}; }
    { use ::arakoon::command::collection::pages::{page}; }
    { use ::arakoon::command::collection::random::{Wanted}; }
    { use ::arakoon::command::compare::{COMMANDS}; }
    { use ::arakoon::command::connection::{COMMANDS}; }
    { use ::arakoon::command::counters::{COMMANDS}; }
    { use ::arakoon::command::discovery::{COMMANDS}; }
    { use ::arakoon::command::dump::{COMMANDS}; }
    { use ::arakoon::command::expiry::{COMMANDS}; }
    { use ::arakoon::command::generic::moving::{COMMANDS}; }
    { use ::arakoon::command::hash::combined::{COMMANDS}; }
    { use ::arakoon::command::keys::{COMMANDS}; }
    { use ::arakoon::command::lcs::{COMMANDS}; }
    { use ::arakoon::command::list::ends::{COMMANDS}; }
    { use ::arakoon::command::list::moving::{COMMANDS}; }
    { use ::arakoon::command::list::places::{COMMANDS}; }
    { use ::arakoon::command::long_double::{LongDouble}; }
    { use ::arakoon::command::moving::{COMMANDS}; }
    { use ::arakoon::command::multiple::{COMMANDS}; }
    { use ::arakoon::command::object::{COMMANDS, encoding}; }
    { use ::arakoon::command::outcome::{Idle}; }
    { use ::arakoon::command::page::{page}; }
    { use ::arakoon::command::parse::{TimeForm, clamped_places, places}; }
    { use ::arakoon::command::ranges::{COMMANDS}; }
    { use ::arakoon::command::scan::{COMMANDS}; }
    { use ::arakoon::command::server::{COMMANDS, Server}; }
    { use ::arakoon::command::set::{COMMANDS}; }
    { use ::arakoon::command::spec::{OtherRow}; }
    { use ::arakoon::command::spec::access::{CHANGE_UNSEEN, LOOK}; }
    { use ::arakoon::command::stream::deleting::{COMMANDS}; }
    { use ::arakoon::command::string::multiple::{COMMANDS}; }
    { use ::arakoon::command::strings::{COMMANDS}; }
    { use ::arakoon::command::table::{Apply, Check, Kind, Read, Spec, find_place, place_of_call, places}; }
    { use ::arakoon::config::{HEAD_EVERY_BYTES_DEFAULT, path_without_shell}; }
    { use ::arakoon::head::{HeadBallot, HeadError, HeadFooter, HeadMeta, HeadReader, HeadRows, HeadSummary, HeadWriter,
        ROW_BYTES_MAX, ReadAt, VERSION}; }
    { use ::arakoon::keyspace::{DATABASES, Filled, LogClock, REMOVALS_MAX, Removal, Touched, mean_lifetime_ms}; }
    { use ::arakoon::keyspace::tree::{Changing, Form, Place, Rooted}; }
    { use ::arakoon::node::{Answers, Frozen, HandOverOrder, HeadChunk, HeadName, HeadSize, Keeper, Keepers, News, Start,
        Surroundings, Then, answer_within_us}; }
    { use ::arakoon::node::applier::{AppliedCounts, Applier, ClusterKnown, Frozen, forget_members, members}; }
    { use ::arakoon::node::apply::{AppliedUsers}; }
    { use ::arakoon::node::backup::{Archiver, ArchiverOptions, Backup, BackupError, Call, Coverage, Moment,
        ReplayProgress, Replayed, Step, Until, format_time}; }
    { use ::arakoon::node::backup::restore::{Destination, begin, finish, first_index, write}; }
    { use ::arakoon::node::environment::{Answers, HeadJob, News, OnNews, Outcome, Respond, Submission, Then}; }
    { use ::arakoon::node::heads::{HeadDirectory, HeadFileError, HeadInfo}; }
    { use ::arakoon::node::recovery::{NodeSettings, OpenedNode, StartError, open}; }
    { use ::arakoon::node::runtime::{Surroundings}; }
    { use ::arakoon::node::standstill::{Standstill}; }
    { use ::arakoon::peers::{Greeting, OnOtherOrder}; }
    { use ::arakoon::server::{HandOver, HandOverRefused, Refusal, Submission}; }
    { use ::arakoon::server::backend::{NodeInfo, NodeRole, PeerInfo, Submission}; }
    { use ::arakoon::server::backend::node::{NodeBackend, NodeServices}; }
    { use ::arakoon::server::backend::outcomes::{Outcomes}; }
    { use ::arakoon::server::blocked::{Blocked, Found, Propose, Respond}; }
    { use ::arakoon::server::cluster::{SLOTS}; }
    { use ::arakoon::server::counters::{CommandCount, Counters}; }
    { use ::arakoon::server::cursors::{Cursors}; }
    { use ::arakoon::server::discovery::masters::{Masters}; }
    { use ::arakoon::server::handover::{HandOver, HandOverRefused, Target}; }
    { use ::arakoon::server::histogram::{Histogram}; }
    { use ::arakoon::server::info::{REDIS_VERSION, host_and_port}; }
    { use ::arakoon::server::io_threads::{IoThreads, default_count}; }
    { use ::arakoon::server::latency::{LatencyMonitor}; }
    { use ::arakoon::server::listener::{ClientListener}; }
    { use ::arakoon::server::masters::{Masters}; }
    { use ::arakoon::server::messages::publishing::{Publishing, SendFrame}; }
    { use ::arakoon::server::node::{NodeBackend}; }
    { use ::arakoon::server::outcomes::{Outcomes}; }
    { use ::arakoon::server::refusal::{Refusal}; }
    { use ::arakoon::server::sentinel::{names}; }
    { use ::arakoon::server::session_handler::{SessionHandler, Ticket}; }
    { use ::arakoon::server::slowlog::{Slowlog}; }
    { use ::arakoon::server::startup::{ServerOptions}; }
    { use ::arakoon::server::topology::{Member, Topology, node_id, replication_id, shard_id}; }
    { use ::arakoon::store::{Distrust, DrainLimits, DrainProgress, StorePlace, Undrained,
        distrust_engines_of_this_thread}; }
    { use ::arakoon::store::keyspace::{BOUND_BYTES_MAX, DATABASES, Database, HEADER_BYTES, Header, KeyRange, Keyspace,
        Meta, REMOVALS_MAX, ReadError, Removal, Removed, Stored, Type, Version, View, after_prefix, next_key}; }
    { use ::arakoon::transaction_log::{TailCut}; }
};
