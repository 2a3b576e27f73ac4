//! A node's local, unreplicated knowledge of scripts. No stored state depends on it.

mod cache;
pub mod questions;
pub mod running;
mod writers;

use xxhash_rust::xxh3::xxh3_64;

use self::cache::ScriptCache;
use self::questions::ScriptQuestions;
use self::running::Running;
use self::writers::Writers;
use crate::command::spec::{Behaviour, Spec};

/// The script state that the sessions of a node share.
#[derive(Default)]
pub(super) struct Scripts {
    pub running: Running,
    pub cache: ScriptCache,
    pub writers: Writers,
    pub questions: ScriptQuestions,
}

/// Returns a hash of a script's text or name.
pub(super) fn hash(script: &[u8]) -> u64 {
    xxh3_64(script)
}

impl Scripts {
    /// Clears the caches that a write makes stale. It is called before the write enters the log.
    pub fn before_write(&self, spec: &Spec) {
        if spec.does(Behaviour::FlushesScripts) {
            self.cache.forget();
        }
        if spec.does(Behaviour::LoadsFunctions) {
            self.writers.forget();
        }
    }
}
