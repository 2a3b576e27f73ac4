//! The effects that an entry reports besides its replies: messages, keyspace events and key
//! accesses.

pub(super) mod key_accesses;
pub(super) mod key_events;
pub(super) mod messages;
pub(super) mod notifications;
pub(super) mod recording;
