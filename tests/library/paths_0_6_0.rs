//! The public paths that release 0.6.0 added. `.ci/library-paths` has generated the code; never remove a path.

#[rustfmt::skip]
const _: () = {
    { use ::arakoon::{head}; }
    { use ::arakoon::cli::{backup, bench, client, dev, import, info, progress, serve, status}; }
    { use ::arakoon::cli::import::{queue}; }
    { use ::arakoon::command::{assertions, bitfield, bits, charge, compare, counters, discovery, dump, expiry, keys,
        lcs, long_double, moving, multiple, object, page, ranges, scan, server, strings}; }
    { use ::arakoon::command::collection::{pages}; }
    { use ::arakoon::command::generic::{moving}; }
    { use ::arakoon::command::hash::{combined}; }
    { use ::arakoon::command::list::{ends, moving, places}; }
    { use ::arakoon::command::stream::{deleting}; }
    { use ::arakoon::command::string::{multiple}; }
    { use ::arakoon::config::{ConfigFile, Settings}; }
    { use ::arakoon::node::{applier, heads, recovery, standstill}; }
    { use ::arakoon::node::backup::{restore}; }
    { use ::arakoon::server::{blocked, cluster, counters, cursors, handover, histogram, info, io_threads, latency,
        listener, masters, messages, node, outcomes, refusal, sentinel, session_handler, slowlog, topology}; }
    { use ::arakoon::server::backend::{node, outcomes}; }
    { use ::arakoon::server::discovery::{masters}; }
    { use ::arakoon::server::messages::{publishing}; }
    { use ::arakoon::store::{keyspace}; }
};
