//! Key headers, database metadata, expiry, and the removal of key ranges.

pub(super) mod expiry;
pub(super) mod header;
pub(super) mod mean_ttl;
pub(super) mod meta;
pub(super) mod range;
pub(super) mod range_removal;
pub(super) mod removal_record;
