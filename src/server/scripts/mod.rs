//! What one node knows of scripts beside the rows. No stored state depends on any of it.

mod cache;
pub mod running;
mod writers;

use self::cache::ScriptCache;
use self::running::Running;
use self::writers::Writers;
use crate::command::spec::{Behaviour, Spec};

/// One for each node.
#[derive(Default)]
pub(super) struct Scripts {
    pub running: Running,
    pub cache: ScriptCache,
    pub writers: Writers,
}

impl Scripts {
    /// Forgets what a command that is about to enter the log makes untrue.
    pub fn before_write(&self, spec: &Spec) {
        if spec.does(Behaviour::ForgetsScripts) {
            self.cache.forget();
        }
        if spec.does(Behaviour::LoadsFunctions) {
            self.writers.forget();
        }
    }
}
