//! Tests of commands and sessions against a single in-memory node, without a log or sockets.

mod access_rules;
mod compatibility;
mod differential;
mod events;
mod golden;
mod info_fields;
mod log_entries;
mod maxmemory;
mod modes;
mod old_rules;
mod page;
mod programs;
mod proxy;
mod redis_8;
mod replicated_results;
mod replicated_users;
mod row_costs;
mod scripts;
mod search;
mod sessions;
mod support;
mod syntax;
mod types;
mod work;
