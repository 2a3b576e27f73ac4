//! Catching up by a head: fetching it in chunks (`head_fetch.rs`), then putting it under log and store.
//!
//! The order of an installation: head file, store, log; a crash in between is repaired at the start,
//! because the head file says it all.

use super::Driver;
use crate::node::environment::{Environment, HeadJob};
use crate::node::message::{HeadChunk, HeadName, NodeMessage};
use crate::node::snapshot::{Fetch, HeadInfo, HeadSize};
use crate::node::status::CatchUp;
use crate::paxos::NodeId;

#[derive(Debug, Default)]
pub(super) struct CatchUpState {
    fetch: Option<Fetch>,
    /// The store holds this head, the log does not know yet.
    installed: Option<HeadInfo>,
}

impl CatchUpState {
    pub fn installing(&self) -> bool {
        self.installed.is_some() || self.fetch.as_ref().is_some_and(Fetch::is_complete)
    }

    /// Whoever leads has caught up.
    pub fn give_up(&mut self) {
        self.fetch.take_if(|fetch| !fetch.is_complete());
    }

    pub fn progress(&self) -> Option<CatchUp> {
        self.fetch.as_ref().map(Fetch::progress)
    }
}

impl Driver {
    pub(super) fn begin_catch_up(&mut self, from: NodeId, environment: &mut dyn Environment) {
        if self.catch_up.installing() {
            return;
        }
        let (now_us, leads) = (self.now_us(), self.replica.leader() == Some(from));
        match &mut self.catch_up.fetch {
            // A new leader: its head may be the same one.
            Some(fetch) if leads => fetch.switch_to(from, now_us),
            // Before a recovered cluster is founded, every node that has the snapshot offers it.
            Some(fetch) => fetch.fall_back_to(from),
            None => {
                tracing::info!(%from, "too far behind for the log: fetches a head");
                self.catch_up.fetch = Some(Fetch::new(from, now_us));
            }
        }
        self.catch_up_again(environment);
    }

    /// Sends the requests that are due.
    pub(super) fn catch_up_again(&mut self, environment: &mut dyn Environment) {
        let now_us = self.now_us();
        let leader = self.replica.leader().filter(|leader| *leader != self.node());
        let Some(fetch) = &mut self.catch_up.fetch else { return };
        if let Some(leader) = leader {
            fetch.fall_back_to(leader);
        }
        while let Some((to, request)) = fetch.next_request(now_us) {
            environment.send(to, request);
        }
    }

    pub(super) fn take_chunk(
        &mut self,
        from: NodeId,
        chunk: HeadChunk,
        environment: &mut dyn Environment,
    ) {
        let now_us = self.now_us();
        let Some(fetch) = &mut self.catch_up.fetch else { return };
        for chunk in fetch.receive(from, chunk, now_us) {
            environment.head(HeadJob::Keep(chunk));
        }
    }

    pub(super) fn take_chunk_kept(
        &mut self,
        name: HeadName,
        kept_bytes: u64,
        size_bytes: u64,
        environment: &mut dyn Environment,
    ) {
        let now_us = self.now_us();
        let Some(fetch) = &mut self.catch_up.fetch else { return };
        if fetch.kept(name, kept_bytes, now_us) {
            tracing::info!(index = %name.index, size_bytes, "the head is here: installs it");
            environment.head(HeadJob::Install(name));
        }
    }

    pub(super) fn take_head_installed(&mut self, installed: Option<HeadInfo>) {
        self.catch_up.fetch = None;
        let Some(installed) = installed else { return };
        let node = self.node();
        // It is one of this node's heads now.
        self.heads.written(node, installed.name, installed.size);
        self.applied.index = installed.position.index;
        self.applied.stamp_ms = installed.stamp_ms;
        self.dispatched = installed.position.index;
        self.catch_up.installed = Some(installed);
        self.install_head_in_log();
    }

    /// The store is at the head's index; the log follows as soon as the protocol lets it.
    pub(super) fn install_head_in_log(&mut self) {
        let Some(installed) = &self.catch_up.installed else { return };
        let (now_us, position) = (self.now_us(), installed.position);
        if self.replica.chosen() >= position.index
            || self.replica.head_installed(now_us, position, &installed.members)
        {
            tracing::info!(index = %position.index, "caught up by a head");
            self.catch_up.installed = None;
        }
    }

    pub(super) fn take_head_written(
        &mut self,
        name: HeadName,
        size: HeadSize,
        environment: &mut dyn Environment,
    ) {
        let node = self.node();
        self.heads.written(node, name, size);
        for other in self.others() {
            environment.send(other, NodeMessage::HeadDigest(name));
        }
        self.head_requests.written();
        self.collapse_log(environment);
    }
}
