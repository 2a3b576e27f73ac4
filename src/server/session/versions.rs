//! Holds a command back until the cluster has the version that the command needs.

use std::time::Duration;

use bytes::Bytes;
use resp::Reply;

use super::Session;
use crate::command::spec::Spec;
use crate::keyspace::V1;
use crate::server::{Backend, Refusal};

/// How often a command looks whether the raise that it asked for has been applied. A raise takes one log entry.
pub(super) const RAISE_POLLED_EVERY: Duration = Duration::from_millis(2);

/// Whether the cluster version allows a command.
pub(super) enum Gate {
    Open,
    /// The master is raising the version for it.
    Opening,
    /// The version cannot be raised now; this is the reply.
    Closed(Reply),
}

impl Session {
    /// Checks the command's version, and asks for a raise if the cluster is below it.
    pub(super) fn gate(&self, spec: &Spec, args: &[Bytes], backend: &dyn Backend) -> Gate {
        let needed = spec.min_version(args);
        // The log has all commands of a transaction that writes. Reads outside of it concern no other node.
        let concerns_others = spec.is_write() || spec.publishes() || self.transaction.is_some();
        if (needed <= V1 && !concerns_others) || self.shared.has_cluster_version(needed, backend) {
            return Gate::Open;
        }
        let reason = match backend.raise_cluster_version(needed) {
            Ok(()) => return Gate::Opening,
            Err(Refusal::TryAgain(reason)) => reason,
            // Any node publishes, so a redirect would surprise the client.
            Err(_) if spec.publishes() => "the master has not raised it yet".into(),
            Err(refusal) => {
                let key = spec.keys_of(args).next().map(|key| &key[..]);
                return Gate::Closed(self.refuse(&refusal, key));
            }
        };
        Gate::Closed(Reply::error(format!(
            "TRYAGAIN {} needs cluster version {needed}, but {reason}; nothing was done",
            spec.name.to_uppercase()
        )))
    }
}
