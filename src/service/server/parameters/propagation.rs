//! Carries a CONFIG SET from the client of a proxy to all nodes, because that client sees one server.
//!
//! Each change has a version from the replicated clock, and the highest one wins. A node sends all changes
//! that it knows before it replies, and again periodically, which reaches nodes that were down or cut off.
//! Nothing is stored, so the changes end when all nodes are down at once, as with a restart of Redis.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use bytes::Bytes;
use parking_lot::Mutex;

use super::{NewSettings, Parameters};
use crate::node::PeerMessage;
use crate::server::registry::ClientRegistry;

#[derive(Default)]
pub(super) struct Propagation {
    /// The version and the value of each changed setting.
    changes: Mutex<BTreeMap<String, (u64, String)>>,
    link: OnceLock<Link>,
}

struct Link {
    now_us: Box<dyn Fn() -> u64 + Send + Sync>,
    broadcast: Box<dyn Fn(Bytes) + Send + Sync>,
}

impl std::fmt::Debug for Propagation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.changes.fmt(f)
    }
}

impl Parameters {
    /// Sets the replicated clock, and the function that sends a frame to the other nodes.
    pub(in crate::server) fn connect(
        &self,
        now_us: impl Fn() -> u64 + Send + Sync + 'static,
        broadcast: impl Fn(Bytes) + Send + Sync + 'static,
    ) {
        let link = || Link { now_us: Box::new(now_us), broadcast: Box::new(broadcast) };
        self.propagation.link.get_or_init(link);
    }

    /// Changes settings on this node and on all others.
    pub(in crate::server) fn set_everywhere(
        &self,
        settings: NewSettings,
        registry: Option<&ClientRegistry>,
    ) {
        let now_us = self.propagation.link.get().map_or(0, |link| (link.now_us)());
        let names: Vec<_> = settings.names().collect();
        let mut changes = self.propagation.changes.lock();
        let version = changes.values().map(|it| it.0.saturating_add(1)).fold(now_us, u64::max);
        self.set(settings, registry);
        for name in names {
            changes.extend(self.value(name, registry).map(|it| (name.to_owned(), (version, it))));
        }
        drop(changes);
        self.send_changes();
    }

    /// Sends the known changes to the other nodes.
    pub(in crate::server) fn send_changes(&self) {
        let changes = self.propagation.changes.lock().clone().into_iter();
        let changes: Vec<_> =
            changes.map(|(name, (version, value))| (version, name, value)).collect();
        if let Some(link) = self.propagation.link.get().filter(|_| !changes.is_empty()) {
            (link.broadcast)(PeerMessage::encode_parameters(&changes));
        }
    }

    /// Applies those changes of another node that are new here.
    pub(in crate::server) fn receive_changes(
        &self,
        mut received: Vec<(u64, String, String)>,
        registry: Option<&ClientRegistry>,
    ) {
        // The config's values are applied before the link is set, and must not replace these.
        if self.propagation.link.get().is_none() {
            return;
        }
        // Some settings have two names, so the order matters.
        received.sort();
        let mut changes = self.propagation.changes.lock();
        for (version, name, value) in received {
            let new = (version, value);
            if changes.get(&name) < Some(&new) && self.configure(&name, &new.1, registry).is_ok() {
                tracing::info!(name, value = new.1, "applied a CONFIG SET from another node");
                changes.insert(name, new);
            }
        }
    }
}
