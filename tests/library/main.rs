//! Programs that were written against a released library still compile, and behave as they did.

#![allow(deprecated, reason = "the old paths are the subject of these tests")]

mod conversions;
#[allow(unused_imports, reason = "an import that compiles is the test")]
mod paths_0_3_0;
#[allow(unused_imports, reason = "an import that compiles is the test")]
mod paths_0_4_0;
#[allow(unused_imports, reason = "an import that compiles is the test")]
mod paths_0_5_0;
#[allow(unused_imports, reason = "an import that compiles is the test")]
mod paths_0_6_0;
#[allow(unused_imports, reason = "an import that compiles is the test")]
mod paths_before_0_3_0;
#[allow(warnings, clippy::all, reason = "the code is generated, and is only compiled")]
mod shapes_0_5_0;
#[allow(warnings, clippy::all, reason = "the code is generated, and is only compiled")]
mod shapes_0_6_0;
#[allow(warnings, clippy::all, reason = "the code is generated, and is only compiled")]
mod shapes_0_7_0;
#[allow(warnings, clippy::all, reason = "the code is generated, and is only compiled")]
mod shapes_0_8_0;

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use arakoon::command::scripting::questions::requested_by;
use arakoon::config::Config;
use arakoon::node::Ended;
use arakoon::paxos::Index;
use arakoon::server::NodeRole::Master;
use arakoon::server::startup::{Host, LoadOutcome, data_directory};
use arakoon::server::{NodeInfo, Server, ServerOptions};
use bytes::Bytes;
use resp::Reply;
use test_support::{Client, WAIT_TIMEOUT, eventually, free_ports};

fn host() -> Host {
    Host {
        limits: Default::default(),
        fatal: Arc::new(|reason| panic!("{reason}")),
        early_stop: Default::default(),
        unwritten_log: Default::default,
    }
}

/// Runs a node in this process until it has incremented a counter, and returns the reply.
async fn increment(options: ServerOptions) -> anyhow::Result<Reply> {
    let host = host();
    let LoadOutcome::Ready(loaded) = Server::load(&options, &host).await? else {
        panic!("nothing has stopped the node");
    };
    let server = Server::start(*loaded, &host).await?;
    assert!(data_directory::lock(&options.node().dir).is_err(), "the node holds its directory");
    let (source, address) = (server.info_source(), options.node().client.clone());
    let reply = tokio::task::spawn_blocking(move || {
        let _: NodeInfo =
            eventually("the node serves", || Some(source()).filter(|it| it.role == Master));
        Client::connect(&address, WAIT_TIMEOUT)?.call(&["INCR", "starts"])
    });
    let reply = reply.await??;
    let ended = server.run(async || tokio::time::sleep(Duration::from_millis(10)).await).await;
    assert!(matches!(ended, Ended::Stopped), "{ended:?}");
    Ok(reply)
}

#[test]
fn a_program_for_0_3_0_starts_a_node() -> anyhow::Result<()> {
    let dir = tempfile::tempdir()?;
    let config = Config::single(Ipv4Addr::LOCALHOST.into(), free_ports(1), dir.path());
    let options =
        ServerOptions { skip_failed_commands: false, ..ServerOptions::standalone(config) };
    let runtime = tokio::runtime::Runtime::new()?;
    // `spawn` needs the futures of `load` and `start` to be `Send`.
    assert_eq!(runtime.block_on(runtime.spawn(increment(options)))??, Reply::Integer(1));
    Ok(())
}

#[test]
fn the_restored_items_give_the_results_of_0_3_0() {
    use arakoon::backup::restore::first_index;

    assert_eq!(first_index(Index(7), 0), Index(7 + (1 << 32)));
    assert_eq!(first_index(Index(7), 1_800_000_000_000), Index(1_800_000_000_000_000));
    assert_eq!(first_index(Index(u64::MAX), 0), Index(u64::MAX));

    let asked = Reply::Push(vec![Reply::Array(vec![Reply::bulk("INFO")])]);
    assert_eq!(requested_by(&asked), Some(vec![vec![Bytes::from("INFO")]]));
    assert_eq!(requested_by(&Reply::OK), None);
    assert_eq!(requested_by(&arakoon::command::apply::NOT_IN_ROUND), Some(Vec::new()));

    assert_eq!(arakoon::proxy::TIMEOUT_DEFAULT, Duration::from_secs(5));
}

#[test]
fn a_released_bug_stands_for_the_planted_fault_of_its_name() {
    use arakoon::planted::{Bug, noise, plants};

    arakoon_state::planted::plant(Some(arakoon_state::planted::Bug::ZoneIgnored));
    assert!(plants(Bug::ZoneIgnored) && !plants(Bug::MinorityElects));
    assert_eq!([Bug::ZoneIgnored, Bug::ZoneIgnored, Bug::MinorityElects].map(noise), [0, 1, 0]);
}
