//! A local cache of the scripts that EVAL, or SCRIPT LOAD on a replica, has sent.
//!
//! On the master, SCRIPT LOAD stores a script on all nodes. Other scripts are cached only here, so
//! that a client can follow them with EVALSHA. The replicas add those that the log has repeatedly.

use std::collections::HashMap;

use bytes::Bytes;
use parking_lot::Mutex;

use super::hash;
use crate::command::scripting;
use crate::lua::{Name, name_of};

/// The cache is cleared when its scripts would exceed this many bytes.
const REMEMBERED_BYTES_MAX: usize = 16 << 20;

/// The scripts that this node has seen.
#[derive(Default)]
pub struct ScriptCache(Mutex<Known>);

#[derive(Default)]
struct Known {
    by_name: HashMap<Name, Bytes>,
    /// The same scripts by a hash of their text, which takes far less time than their name.
    by_hash: HashMap<u64, Bytes>,
    bytes: usize,
}

impl ScriptCache {
    /// Adds a script, if it compiles.
    pub fn add(&self, script: &Bytes) {
        if self.contains(script) || scripting::check(script).is_err() {
            return;
        }
        let (name, hash, script) = (name_of(script), hash(script), Bytes::copy_from_slice(script));
        let mut known = self.0.lock();
        if known.bytes + script.len() > REMEMBERED_BYTES_MAX {
            *known = Known::default();
        }
        if !known.by_name.contains_key(&name) {
            known.bytes += script.len();
            known.by_name.insert(name, script.clone());
            known.by_hash.insert(hash, script);
        }
    }

    /// Returns whether the cache is known to have this script.
    pub fn contains(&self, script: &Bytes) -> bool {
        let hash = hash(script);
        let known = self.0.lock().by_hash.get(&hash).cloned();
        known.as_ref() == Some(script)
    }

    /// Returns the script with this hexadecimal digest, which may be in upper or lower case.
    pub fn find(&self, name: &[u8]) -> Option<Bytes> {
        let mut name = Name::try_from(name).ok()?;
        name.make_ascii_lowercase();
        self.0.lock().by_name.get(&name).cloned()
    }

    /// Clears the cache, for SCRIPT FLUSH.
    pub fn forget(&self) {
        *self.0.lock() = Known::default();
    }
}
