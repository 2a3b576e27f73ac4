//! Arakoon is a replicated, strictly serializable key-value store that speaks the Redis protocol.
//!
//! Most users run the program `arakoon`, and connect to it with any Redis client. This library is for a
//! program that runs a node in its own process, or that reads a cluster's config and status.
//!
//! # Start a node inside a program
//!
//! The example runs a cluster of one node, writes a key, and stops the node. For a node of a larger cluster,
//! read the config with [`config::ConfigFile::load`], call [`directory::ServerOptions::for_node`], and pass the
//! node's settings to [`server::startup::Server::load_with_settings`].
//!
//! ```
//! use std::net::Ipv4Addr;
//! use std::sync::Arc;
//! use std::time::Duration;
//!
//! use arakoon::config::Config;
//! use arakoon::directory::ServerOptions;
//! use arakoon::node::Ended;
//! use arakoon::server::startup::{Host, LoadOutcome, Server};
//! use tokio::io::{AsyncReadExt, AsyncWriteExt};
//!
//! #[tokio::main]
//! async fn main() -> anyhow::Result<()> {
//!     let (dir, port) = (tempfile::tempdir()?, 4000);
//! #   let _ = port;
//! #   let port = test_support::free_ports(1);
//!     let config = Config::single(Ipv4Addr::LOCALHOST.into(), port, dir.path());
//!     let options = ServerOptions::standalone(config);
//!     let host = Host {
//!         limits: Default::default(),
//!         // After a storage failure, the node must not go on.
//!         fatal: Arc::new(|reason| {
//!             eprintln!("{reason}");
//!             std::process::exit(3)
//!         }),
//!         early_stop: Default::default(),
//!         unwritten_log: Default::default,
//!     };
//!     let LoadOutcome::Ready(loaded) = Server::load(&options, &host).await? else {
//!         anyhow::bail!("the node was stopped while it loaded its data");
//!     };
//!     let server = Server::start(*loaded, &host).await?;
//!
//!     // The node serves once it has elected itself.
//!     let info = server.info_source();
//!     while !info().is_master() {
//!         tokio::time::sleep(Duration::from_millis(10)).await;
//!     }
//!     // Any Redis client can connect. This one sends a command by hand.
//!     let mut client = tokio::net::TcpStream::connect(&options.node().client).await?;
//!     client.write_all(b"INCR starts\r\n").await?;
//!     let mut reply = [0; 4];
//!     client.read_exact(&mut reply).await?;
//!     assert_eq!(&reply, b":1\r\n");
//!
//!     // `run` stops the node gracefully each time that this function returns. A real program would wait
//!     // for a signal in it.
//!     let stop_requested = async || tokio::time::sleep(Duration::from_millis(100)).await;
//!     assert!(matches!(server.run(stop_requested).await, Ended::Stopped));
//!     Ok(())
//! }
//! ```
//!
//! This documentation hides the internals that earlier releases exported. They keep compiling, and
//! `docs/internals/architecture.md` describes them.

mod exports;

#[doc(hidden)]
#[allow(deprecated, reason = "only its users are to be warned")]
pub use exports::deprecated::head;
pub use exports::replication::*;
pub use exports::service::*;
pub use exports::state::*;
pub use exports::subcommands::*;
pub use exports::tools::*;
