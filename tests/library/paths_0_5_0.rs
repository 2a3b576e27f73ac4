//! The public paths that release 0.5.0 added. `.ci/library-paths` has generated the code; never remove a path.

#[rustfmt::skip]
const _: () = {
    { use ::arakoon::admin::{report, top}; }
    { use ::arakoon::admin::members::sync::{check_without_master}; }
    { use ::arakoon::admin::report::{collect}; }
    { use ::arakoon::admin::top::{Overview, Row, Watcher, findings}; }
    { use ::arakoon::backup::restore_keys::{undo}; }
    { use ::arakoon::backup::restore_keys::undo::{Action, Finding, IndexRange, Plan, WriteUndo, Writes}; }
    { use ::arakoon::backup::write::{STALL_AFTER, Watchdog, run_watched}; }
    { use ::arakoon::command::apply::{Execution, trace_batch}; }
    { use ::arakoon::command::audit::{without_password}; }
    { use ::arakoon::command::batch::{encode_jobs, encode_returnable, seal_in_us}; }
    { use ::arakoon::command::glob::{matches_channel}; }
    { use ::arakoon::command::logged_writes::{WritePosition, positioned_writes_of}; }
    { use ::arakoon::command::scripting::{HashedKeys, NODE_CURSORS, declares_no_writes}; }
    { use ::arakoon::command::scripting::questions::{RECEIVERS, of_count}; }
    { use ::arakoon::command::stream::{id_of_content}; }
    { use ::arakoon::command::stream::reading::{has_claim}; }
    { use ::arakoon::config::{secrets}; }
    { use ::arakoon::config::secrets::{decode, from_file, from_variable}; }
    { use ::arakoon::keyspace::{Backlog, ChangedKey, Difference, JobOrder, JobStatus, V5}; }
    { use ::arakoon::net::{GrowingTimeout, resolve}; }
    { use ::arakoon::net::http::{Probes, serve_probes}; }
    { use ::arakoon::node::{UsedKeys, timings}; }
    { use ::arakoon::node::backup::protocol::{DISPUTED}; }
    { use ::arakoon::node::timings::{PeerTimings, Recent, Timing, Timings, histogram}; }
    { use ::arakoon::node::timings::histogram::{COARSE_BUCKETS, Histogram, coarse_bound_us}; }
    { use ::arakoon::paxos::{Reading}; }
    { use ::arakoon::rdb::{Bloom}; }
    { use ::arakoon::server::{log_level}; }
    { use ::arakoon::server::events::{invalidate_caches}; }
    { use ::arakoon::server::log_level::{control_with}; }
    { use ::arakoon::server::startup::data_directory::{delete_data}; }
    { use ::arakoon::server::startup::open::{in_member_order, open}; }
    { use ::arakoon::server::status::{diagnosis, process, top, trouble}; }
    { use ::arakoon::server::status::diagnosis::{Finding, duration_text, merge, printable}; }
    { use ::arakoon::server::status::disagreements::{profile_of}; }
    { use ::arakoon::server::status::hello::{hello}; }
    { use ::arakoon::server::status::modules::{are_available, info_values, list, usable_version}; }
    { use ::arakoon::server::status::probes::{readiness_without_disk}; }
    { use ::arakoon::server::status::process::{with_process}; }
    { use ::arakoon::server::status::top::{Consumer, SECONDS_MAX, Top}; }
    { use ::arakoon::server::status::trouble::{is_leaderless, trouble}; }
    { use ::arakoon::status::{diagnosis, top}; }
    { use ::arakoon::status::diagnosis::{Finding, duration_text, merge, printable}; }
    { use ::arakoon::status::modules::{usable_version}; }
    { use ::arakoon::status::top::{Consumer, SECONDS_MAX, Top}; }
    { use ::arakoon::terminal::{clean_up_at_signal}; }
    { use ::arakoon::terminal::stop_signals::{Signals, on_ending, run_as_service}; }
};
