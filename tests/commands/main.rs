//! Tests of commands and sessions against a single in-memory node, without a log or sockets.

mod access_rules;
mod bulk_removal;
mod compatibility;
mod differential;
mod dumps;
mod events;
mod golden;
mod info_fields;
mod json;
mod limits;
mod logins;
mod lua;
mod maxmemory;
mod metering;
mod once_and_feeds;
mod page;
mod pipelines;
mod programs;
mod read_ahead;
mod replicated_results;
mod replicated_users;
mod sessions;
mod streams;
mod support;
mod syntax;
mod version_3;
