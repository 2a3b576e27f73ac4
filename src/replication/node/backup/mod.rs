//! A node's side of a backup: it serves snapshots and chosen entries through `AK.BACKUP`.
//! `arakoon::backup` fetches them, and `docs/internals/formats.md` specifies the replies.
//!
//! | Module | Job |
//! |---|---|
//! | `protocol` | The requests and replies of `AK.BACKUP`. |
//! | `records` | The checksummed encoding of entries, in replies and in files. |
//! | `source` | Serves snapshots and chosen entries. |
//! | `confirmation` | Proves up to which time a replica has all writes. |
//! | `followers` | Notices a backup that saves nothing. |

mod confirmation;
mod followers;
pub mod protocol;
pub mod records;
mod source;

pub use confirmation::Confirmations;
pub use protocol::{NO_SNAPSHOT, Request, SourceStatus};
pub use source::{BackupReport, Source};
