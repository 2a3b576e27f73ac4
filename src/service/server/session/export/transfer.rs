//! The two stages of one export. It waits until this node has a snapshot that is recent enough, and
//! then takes the parts of the file from the thread that converts that snapshot. The other nodes
//! write no snapshot for it.

use bytes::Bytes;
use resp::Reply;

use crate::export::Summary;
use crate::server::exports::{Order, Part, RunningExport};
use crate::server::session::context::{Context, Reason, Wait};
use crate::server::session::parked::save::{NOT_WRITTEN, SaveStep, Saving};

/// The client hears from its export at least this often, so that it can detect a node that hangs.
pub const KEEPALIVE_US: u64 = 1_000_000;

/// What to send to the client next.
pub enum Next {
    /// The length of the file; see [`Order::Sync`].
    Length(u64),
    /// The next bytes of the file.
    Chunk(Bytes),
    /// Nothing is ready, but the client has waited for [`KEEPALIVE_US`].
    Keepalive,
    /// The file is complete.
    End(Summary),
    /// The export has failed with this error reply.
    Failed(Reply),
}

enum Stage {
    Saving(Saving),
    Running(RunningExport),
}

pub struct Transfer {
    order: Order,
    /// The log index that the file must include.
    index: u64,
    /// The number of this node's snapshots that had failed before the export began.
    failures_before: u64,
    stage: Stage,
    /// When the client was last sent something.
    sent_us: u64,
}

impl Transfer {
    /// Begins an export that includes every write that has been acknowledged so far.
    pub fn begin(cx: Context, order: Order) -> Result<Result<Transfer, Reply>, Wait> {
        let confirmed = cx.confirm_read(u64::MAX)?.map_err(|it| cx.refuse_read(it, None));
        Ok(confirmed.and_then(|()| Transfer::begin_confirmed(cx, order)))
    }

    fn begin_confirmed(cx: Context, order: Order) -> Result<Transfer, Reply> {
        let refuse = |refusal| cx.refuse_read(refusal, None);
        let index = cx.backend.with_rows(&mut |_| {}).map_err(refuse)?;
        cx.backend.lease(index).map_err(refuse)?;
        cx.shared.exports.check_room().map_err(failure)?;
        let (info, now_us) = (cx.backend.info(), cx.now_us());
        cx.backend.write_own_snapshot(index);
        let failures_before = info.snapshot_failures;
        let stage = Stage::Saving(Saving::new(index, &info, now_us));
        Ok(Transfer { order, index, failures_before, stage, sent_us: now_us })
    }

    /// Returns the number of exported keys and an upper bound on their total. Both are 0 until the
    /// snapshot is written.
    pub fn keys(&self) -> (u64, u64) {
        match &self.stage {
            Stage::Saving(_) => (0, 0),
            Stage::Running(export) => export.keys(),
        }
    }

    pub fn next(&mut self, cx: Context) -> Result<Next, Wait> {
        if let Err(error) = self.start_once_saved(cx) {
            return Ok(Next::Failed(error));
        }
        let (part, reason) = match &self.stage {
            Stage::Saving(_) => (None, Reason::Snapshot),
            Stage::Running(export) => (export.next(), Reason::Export),
        };
        let now_us = cx.now_us();
        let next = match (part, (self.sent_us + KEEPALIVE_US).saturating_sub(now_us)) {
            (Some(Part::Length(bytes)), _) => Next::Length(bytes),
            (Some(Part::Chunk(bytes)), _) => Next::Chunk(bytes),
            (Some(Part::End(Ok(summary))), _) => Next::End(summary),
            (Some(Part::End(Err(reason))), _) => Next::Failed(failure(reason)),
            (None, 0) => Next::Keepalive,
            (None, left_us) => {
                return Err(reason.wait_us(left_us));
            }
        };
        self.sent_us = now_us;
        Ok(next)
    }

    /// Starts the export's thread if the snapshot has been written meanwhile.
    fn start_once_saved(&mut self, cx: Context) -> Result<(), Reply> {
        let Stage::Saving(saving) = &mut self.stage else { return Ok(()) };
        let refuse = |refusal| cx.refuse_read(refusal, None);
        let info = cx.backend.info();
        match saving.check(&info, cx.now_us()) {
            SaveStep::Wait | SaveStep::Ask if info.snapshot_failures > self.failures_before => {
                Err(not_written(cx))
            }
            SaveStep::Wait => cx.check_master().map_err(refuse),
            SaveStep::Ask => {
                cx.backend.write_own_snapshot(self.index);
                Ok(())
            }
            SaveStep::GiveUp => Err(not_written(cx)),
            SaveStep::Done => {
                let snapshots = cx.backend.snapshots().ok_or(NOT_WRITTEN)?;
                let client = cx.client.connection().cloned();
                let Transfer { index, order, .. } = *self;
                let started = cx.shared.exports.start(snapshots, index, order, client);
                self.stage = Stage::Running(started.map_err(failure)?);
                Ok(())
            }
        }
    }
}

/// Returns the error for an export whose snapshot could not be written.
fn not_written(cx: Context) -> Reply {
    let Some(cause) = cx.backend.snapshots().and_then(|it| it.last_failure()) else {
        return NOT_WRITTEN;
    };
    failure(format!(
        "this node cannot write the snapshot that an export reads: {cause}; free disk space, or \
         make another node the master with FAILOVER"
    ))
}

fn failure(reason: String) -> Reply {
    Reply::error(format!("ERR {reason}"))
}
