//! What one node knows of scripts beside the rows. No stored state depends on any of it.

pub mod running;
mod seen;
mod writers;

use self::running::Running;
use self::seen::Seen;
use self::writers::Writers;

/// One for each node.
#[derive(Default)]
pub(super) struct Scripts {
    pub running: Running,
    pub seen: Seen,
    pub writers: Writers,
}
