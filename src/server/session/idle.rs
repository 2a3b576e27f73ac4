//! Updates that may well change nothing are first tried as reads.

use bytes::{Bytes, BytesMut};
use resp::Reply;

use super::read::{Met, NoResult};
use super::{Session, Taken, scripts};
use crate::command::outcome::{Failure, settle, within_allowance};
use crate::command::spec::Spec;
use crate::keyspace::View;
use crate::server::Backend;
use crate::store::StoreError;

/// What an update answers on this view; `None`: it needs the log.
pub(super) fn reply(spec: &Spec, args: &[Bytes], view: &View) -> Result<Option<Reply>, StoreError> {
    let before = view.left();
    if !spec.runs_lua() {
        view.note_write();
    }
    match spec.more.dry_run.map_or(Ok(None), |idle| idle(view, args)) {
        Ok(reply) => reply.map(|reply| within_allowance(reply, view, before)).transpose(),
        // Where more is allowed, it is tried again; otherwise the log will tell. But a script that is too much for any
        // view would hold up all updates there.
        Err(Failure::Exceeded(_)) if !spec.runs_lua() => Ok(None),
        Err(failure) => settle(Err(failure)).map(Some),
    }
}

impl Session {
    /// Tries an update as a read; `None`: it needs the log.
    pub(super) fn without_log(
        &mut self,
        spec: &Spec,
        args: &[Bytes],
        out: &mut BytesMut,
        backend: &dyn Backend,
    ) -> Option<Taken> {
        Some(match self.idle_reply(spec, args, backend).transpose()? {
            Ok(reply) => {
                self.forget_caching();
                self.emit(reply, out)
            }
            Err(no_result) => {
                let key = spec.keys_of(args).next().map(|key| &key[..]);
                self.without_result(no_result, key, out, backend)
            }
        })
    }

    /// What a write answers without the log, if it has nothing to do.
    pub(super) fn idle_reply(
        &mut self,
        spec: &Spec,
        args: &[Bytes],
        backend: &dyn Backend,
    ) -> Result<Option<Reply>, NoResult> {
        if spec.more.dry_run.is_none() {
            return Ok(None);
        }
        let (db, seed) = (self.db, self.seed());
        let shared = spec.runs_lua().then(|| self.shared.clone());
        let (mut published, script_reads) = (Vec::new(), self.script_reads());
        let reply = self.view(backend, &mut |rows, now_ms, allowance| {
            let view = View::open(rows, db, now_ms, seed)?.allowing(allowance);
            let _listed = scripts::list(shared.as_deref(), spec, args, &view, allowance);
            let reply = reply(spec, args, &view)?;
            script_reads.iter().for_each(|reads| reads.track(&view, allowance));
            published = view.take_published();
            Ok((reply, Met::of(&view)))
        })?;
        // Without a reply it is run again, from the log.
        if reply.is_some() && !published.is_empty() {
            // In READONLY mode the view may be a replica's, and only the master publishes.
            backend.lease(u64::MAX).map_err(NoResult::Refused)?;
            self.shared.publishing.publish_all(&published);
        }
        Ok(reply)
    }
}
