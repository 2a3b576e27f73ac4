//! Translates between the numeric cursors that clients see and the positions that SCAN works with.

use bytes::Bytes;
use resp::Reply;

use crate::command::parse::integer;
use crate::server::Shared;
use crate::server::session::context::Context;

/// Returns SCAN's arguments with the client's numeric cursor replaced by the internal scan position
/// that it stands for.
pub fn resolve_cursor(cx: Context, args: &[Bytes]) -> Result<Vec<Bytes>, Reply> {
    const UNKNOWN: &str =
        "ERR unknown cursor: it has expired or belongs to another node; restart the scan at 0";
    let position = match integer(&args[1]).and_then(|cursor| u64::try_from(cursor).ok()) {
        None => return Err(Reply::error("ERR invalid cursor")),
        Some(0) => Bytes::new(),
        // The client of a proxy cannot know that the master has changed. Its scan starts again, which
        // repeats keys but skips none.
        Some(cursor) if cx.client.is_proxied() && cx.shared.cursors.lock().is_foreign(cursor) => {
            Bytes::new()
        }
        Some(cursor) => {
            cx.shared.cursors.lock().find(cursor).ok_or_else(|| Reply::error(UNKNOWN))?
        }
    };
    let mut args = args.to_vec();
    args[1] = position;
    Ok(args)
}

/// Returns SCAN's reply with its internal scan position replaced by a new numeric cursor for the
/// client.
pub fn assign_cursor(shared: &Shared, reply: Reply) -> Reply {
    let Reply::Array(mut parts) = reply else { return reply };
    if let Some(first) = parts.first_mut() {
        let cursor = match &*first {
            Reply::Bulk(position) => shared.cursors.lock().insert(position.clone()),
            _ => 0,
        };
        *first = Reply::bulk(cursor.to_string());
    }
    Reply::Array(parts)
}
