//! Tests with real `arakoon` processes, which are killed and restarted under load.
//!
//! Only one cluster runs at a time, so that tests do not disturb each other's timing. `redis-cli`
//! must be installed. `ARAKOON_KILLS=20` lengthens the failover tests, and `ARAKOON_PROGRAM`
//! selects another program to test, such as a release build.

mod commands;
mod connections;
mod http;
mod incidents;
mod link;
mod load;
mod members;
mod migration;
mod namespaces;
mod operations;
mod proxy;
#[allow(dead_code, reason = "tests/released uses the rest")]
#[path = "../released/common/mod.rs"]
mod released;
mod replication;
mod resources;
mod storage;
mod tls;
mod tools;
mod users;
mod wire;
