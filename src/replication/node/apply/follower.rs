//! Hands the effects of applied entries to whatever serves Redis replicas.

use crate::export::Target;
use crate::keyspace::replica::{ReplicaCommands, Unreplicable};

/// Receives the commands that a Redis replica must run. All methods are called on the apply thread.
pub trait CommandSink: Send + Sync {
    /// Returns the server for which the next entry is recorded, or `None` if no replica needs it.
    fn target(&self) -> Option<Target>;

    /// Returns the most memory that the commands of one entry may take. The default lies above what
    /// an entry can write.
    fn bytes_max(&self) -> usize {
        1 << 30
    }

    /// Takes the commands of each recorded entry, after it is committed and before its replies are
    /// sent. After an error, no replica can follow without a new copy.
    fn accept(&self, index: u64, commands: Result<ReplicaCommands, Unreplicable>);
}
