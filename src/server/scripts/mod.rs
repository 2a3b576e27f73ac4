//! What one node knows of scripts beside the rows. No stored state depends on any of it.

pub mod running;
mod seen;
mod writers;

use self::running::Running;
use self::seen::Seen;
use self::writers::Writers;
use crate::command::spec::{Behaviour, Spec};

/// One for each node.
#[derive(Default)]
pub(super) struct Scripts {
    pub running: Running,
    pub seen: Seen,
    pub writers: Writers,
}

impl Scripts {
    /// Forgets what a command that is about to enter the log makes untrue.
    pub fn before_update(&self, spec: &Spec) {
        if spec.does(Behaviour::ForgetsScripts) {
            self.seen.forget();
        }
        if spec.does(Behaviour::LoadsFunctions) {
            self.writers.forget();
        }
    }
}
