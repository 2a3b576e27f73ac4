//! A session's part in `maxmemory`: it records which keys are used, and refuses writes early.

use bytes::Bytes;

use super::context::Context;
use crate::command::admission::out_of_memory::needs_memory;
use crate::command::admission::{Admitted, NodePolicy};
use crate::command::connection::Connection;
use crate::command::scripting::state::ScriptState;
use crate::command::session::data_settings;
use crate::command::spec::{Behaviour, Kind};
use crate::keyspace::{Rules, V3};
use crate::node::Eviction;
use crate::server::clients::state::ClientFlag;

/// Records the keys of a command as used.
pub fn note_use(cx: Context, eviction: &Eviction, call: Admitted) {
    let spec = call.spec();
    if spec.uses_keys() && !cx.client.has(ClientFlag::NoTouch) || spec.does(Behaviour::Touches) {
        eviction.note_use(cx.client.db(), call.keys(), cx.backend.stamp_ms());
    }
}

/// Records the keys that scripts have used on a view without declaring them. `selected` is the
/// database in which they began.
pub fn note_use_by_scripts(cx: Context, selected: u8, scripts: &ScriptState, now_ms: u64) {
    let Some(eviction) = cx.shared.eviction.get().filter(|it| it.is_on()) else { return };
    let keys = scripts.take_undeclared_keys();
    if !cx.client.has(ClientFlag::NoTouch) {
        for (db, key) in &keys {
            eviction.note_use(db.unwrap_or(selected), std::iter::once(key), now_ms);
        }
    }
}

/// Returns whether a command is refused with OOM before it runs or enters the log, which would
/// refuse it too. A proxy's write may be a repeat, whose first reply only the log can give.
pub fn is_refused(cx: Context, eviction: &Eviction, call: Admitted) -> bool {
    eviction.is_out_of_memory()
        && needs_memory(call.spec(), Rules::newest())
        && !(cx.client.is_proxied() && call.spec().is_write())
        && cx.check_master().is_ok()
}

/// Returns the write that replaces a CONFIG SET of the defaults. Below cluster version 3, and on a
/// replica that has the defaults, the session replies itself.
pub fn logged_reset(cx: Context, call: Admitted) -> Option<Vec<Bytes>> {
    if !matches!(call.spec().kind, Kind::Connection(Connection::Config)) {
        return None;
    }
    let logged = data_settings::logged_reset(call.args())?;
    let (node, settings) = (cx.backend.info(), cx.backend.settings());
    let changes = cx.shared.parameters.validate(&call.args()[2..], &node, settings, None).is_err();
    (changes || cx.has_cluster_version(V3) && cx.backend.may_write().is_ok()).then_some(logged)
}
