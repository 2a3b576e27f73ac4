//! What one node knows of scripts beside the rows. No stored state depends on any of it.

mod seen;
mod writers;

use self::seen::Seen;
use self::writers::Writers;

/// One for each node.
#[derive(Default)]
pub(super) struct Scripts {
    pub seen: Seen,
    pub writers: Writers,
}
