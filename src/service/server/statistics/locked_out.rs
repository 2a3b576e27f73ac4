//! The backups that this node refuses for their login or their rights.
//!
//! A backup sends `AK.BACKUP FOLLOWING` even after a refused login, which tells it from other clients.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use parking_lot::Mutex;

use crate::net::host_of;
use crate::node::backup::Request;

/// A backup reports every 20 seconds, so one that was not refused for this long has ended.
const FORGOTTEN_AFTER_US: u64 = 60_000_000;
/// The requests need no login, so their memory must be bounded.
const BACKUPS_MAX: usize = 16;

/// The time of the last refusal, by the host and the number of the backup.
#[derive(Default)]
pub(in crate::server) struct LockedOut(Mutex<BTreeMap<(String, u64), u64>>);

impl LockedOut {
    /// Records the fate of the command AK.BACKUP with `args`, which the client at `address` has sent.
    pub fn note(&self, args: &[Bytes], address: &str, is_refused: bool, now_us: u64) {
        let Some(Request::Following { id, .. }) = Request::parse(&args[1..]) else { return };
        let (mut backups, backup) = (self.0.lock(), (host_of(address).to_owned(), id));
        backups.retain(|it, at_us| *it != backup && now_us < *at_us + FORGOTTEN_AFTER_US);
        if is_refused && backups.len() < BACKUPS_MAX {
            backups.insert(backup, now_us);
        }
    }

    /// Returns the hosts of the backups that are locked out.
    pub fn hosts(&self, now_us: u64) -> Vec<String> {
        let backups = self.0.lock();
        let recent = backups.iter().filter(|(_, at_us)| now_us < **at_us + FORGOTTEN_AFTER_US);
        Vec::from_iter(recent.map(|((host, _), _)| host.clone()).collect::<BTreeSet<_>>())
    }
}
