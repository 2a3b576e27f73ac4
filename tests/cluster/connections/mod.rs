//! What a client connection sees of the cluster: redirects, discovery and session state.

mod multiple_databases;
mod redirect;
mod sentinel_events;
mod session_state;
mod wrong_protocol;
