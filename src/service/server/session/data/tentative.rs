//! Decides which requests join a batch of writes as tentative items, instead of waiting for it.
//!
//! A read between two pipelined writes must see the first and not the second. If it waited for the
//! first, each such read would cost a round of consensus. So it is logged between them, and runs at
//! its place in the entry ([`crate::command::apply`]). The same goes for scripts that may turn out
//! to be read-only, and for transactions that read. An item that proves to be long is returned, and
//! its request is handled again ([`crate::server::session::rewind`]).

use super::DataContext;
use crate::command::admission::{Admitted, NodePolicy};
use crate::command::parse::command_bytes;
use crate::command::spec::{Behaviour, Group, Kind, Spec};
use crate::keyspace::V2;
use crate::server::session::context::{Lookahead, Response};

/// The largest size of a tentative item's arguments. Logging more would cost as much as the round
/// of consensus that it saves.
pub const ARGUMENT_BYTES_MAX: usize = 64 << 10;

/// Returns whether a command can be a tentative item or a part of one. Its reply must not depend on
/// the session or the node. It must not scan keys, which would make the replicas sort their
/// memtables. A transaction with AK.ONCE is not suitable, because its id must be looked up.
pub fn is_suitable(spec: &Spec) -> bool {
    !matches!(spec.kind, Kind::Connection(_))
        && !spec.does(Behaviour::Scans)
        && !spec.does(Behaviour::RunsOnce)
        && !spec.does(Behaviour::ReportsUse)
        && (spec.group != Group::Scripting || spec.runs_lua())
}

/// Returns whether the session can add a tentative item to its batch now. The caller must check
/// that no key is watched, because a checkpoint holds no watches.
pub fn is_possible(data: &DataContext) -> bool {
    let cx = data.cx;
    data.pipeline.rewind.has_room()
        && data.pipeline.next_inquiry.is_none()
        // The invalidations for a client's own write must arrive before the reply to its next read.
        && !data.tracking.is_on()
        // A read that follows a push must see that the blocked clients have been served.
        && data.pipeline.access().is_none()
        && cx.client.min_index() == 0
        && data.pipeline.check_writable(cx).is_ok()
        && cx.has_cluster_version(V2)
}

/// Returns whether the current request has pipelined writes before and behind it. A read behind the
/// last write costs no further round if it waits, and then runs on this node only.
pub fn is_between_writes(data: &mut DataContext, lookahead: Lookahead) -> bool {
    data.pipeline.has_items() && is_before_write(data, lookahead)
}

/// Returns whether a write is queued behind the current request.
pub fn is_before_write(data: &mut DataContext, lookahead: Lookahead) -> bool {
    data.pipeline.rewind.is_write_queued(lookahead.requests())
}

/// Adds a read, or a script that may be read-only, to the batch if it stands between writes.
pub fn batch(data: &mut DataContext, call: Admitted, lookahead: Lookahead) -> Option<Response> {
    let spec = call.spec();
    let joins = is_between_writes(data, lookahead)
        && is_suitable(spec)
        && command_bytes(call.args()) <= ARGUMENT_BYTES_MAX
        && data.cx.has_cluster_version(spec.min_version(call.args()))
        && is_possible(data);
    joins.then(|| {
        let seed = spec.runs_lua().then(|| data.reader.seed());
        data.pipeline.mark_tentative(data.cx, seed, spec.is_write());
        data.pipeline.push_command(data.cx, call, seed, None, 0);
        Response::Batched { is_last: false }
    })
}
