//! The library works as `src/lib.rs` describes it. Its examples run as documentation tests.

use std::net::TcpStream;

use arakoon::Server;
use arakoon::config::ConfigFile;
use arakoon::directory::ServerOptions;
use arakoon::node::Ended;
use arakoon::server::startup::{Host, LoadOutcome};
use redis::TypedCommands;
use test_support::{eventually, free_ports};

fn connect(url: String) -> redis::RedisResult<redis::Connection> {
    redis::Client::open(url)?.get_connection()
}

#[test]
fn temporary_nodes_are_ready_at_once_and_share_nothing() -> anyhow::Result<()> {
    let nodes = [Server::temporary()?, Server::temporary()?, Server::temporary()?];
    for node in &nodes {
        let mut client = connect(node.url())?;
        assert_eq!(client.incr("starts", 1)?, 1);
        let slots: redis::Value = redis::cmd("CLUSTER").arg("SLOTS").query(&mut client)?;
        let port = node.address().rsplit(':').next().unwrap();
        assert!(format!("{slots:?}").contains(port), "the node advertises its port: {slots:?}");
    }
    Ok(())
}

#[tokio::test]
async fn a_temporary_node_leaves_nothing_behind() -> anyhow::Result<()> {
    for stop in [|node: arakoon::TemporaryServer| node.stop().unwrap(), drop] {
        let node = Server::temporary()?;
        let mut client = connect(node.url())?;
        let (_, directory): (String, String) =
            redis::cmd("CONFIG").arg("GET").arg("dir").query(&mut client)?;
        assert!(std::fs::exists(format!("{directory}/cluster"))?, "{directory}");
        let mut blocked = TcpStream::connect(node.address())?;
        std::io::Write::write_all(&mut blocked, b"BLPOP jobs 0\r\n")?;
        stop(node);
        assert!(!std::fs::exists(&directory)?);
        assert!(client.get("starts").is_err());
    }
    Ok(())
}

#[test]
fn a_node_starts_from_a_config_file_with_further_settings() -> anyhow::Result<()> {
    let (directory, port) = (tempfile::tempdir()?, free_ports(2));
    let path = directory.path().join("cluster.toml");
    let text = format!(
        "[cluster]\nid = 'c'\n[cluster.settings]\ntimeout = '77'\n[[node]]\nname = 'a'\n\
         client = '127.0.0.1:{port}'\npeer = '127.0.0.1:{}'\ndir = 'a'\n",
        port + 1
    );
    std::fs::write(&path, text)?;
    let file = ConfigFile::load(&path)?;
    let mut settings = file.settings("a");
    settings.insert("slowlog-max-len".into(), "55".into());
    let options = ServerOptions::for_node(file.config, "a", &path)?;

    // `spawn` needs the futures of the start to be `Send`.
    let runtime = tokio::runtime::Runtime::new()?;
    let server = runtime.block_on(runtime.spawn(async move {
        let host = Host::default();
        match Server::load_with_settings(&options, settings, &host).await? {
            LoadOutcome::Ready(loaded) => Server::start(*loaded, &host).await,
            _ => anyhow::bail!("nothing has stopped the node"),
        }
    }))??;
    eventually("the node is the master", || server.info_source()().is_master().then_some(()));
    let mut client = connect(format!("redis://127.0.0.1:{port}"))?;
    for (name, expected) in [("timeout", 77), ("slowlog-max-len", 55)] {
        let (_, value): (String, u32) =
            redis::cmd("CONFIG").arg("GET").arg(name).query(&mut client)?;
        assert_eq!(value, expected, "{name}");
    }
    let stop_requested = async || tokio::time::sleep(std::time::Duration::from_millis(10)).await;
    assert!(matches!(runtime.block_on(server.run(stop_requested)), Ended::Stopped));
    Ok(())
}

#[test]
fn several_nodes_form_a_cluster_when_the_program_asks() -> anyhow::Result<()> {
    let (directory, port) = (tempfile::tempdir()?, free_ports(4));
    let path = directory.path().join("cluster.toml");
    let node = |(name, port): (&str, u16)| {
        let (client, peer) = (format!("127.0.0.1:{port}"), format!("127.0.0.1:{}", port + 1));
        format!("[[node]]\nname = '{name}'\nclient = '{client}'\npeer = '{peer}'\ndir = '{name}'\n")
    };
    let nodes = [("a", port), ("b", port + 2)].map(node).concat();
    std::fs::write(&path, format!("[cluster]\nid = 'c'\n{nodes}"))?;
    let (config, runtime) = (ConfigFile::load(&path)?.config, tokio::runtime::Runtime::new()?);
    let mut servers = Vec::new();
    for name in ["a", "b"] {
        let (options, host) =
            (ServerOptions::for_node(config.clone(), name, &path)?, Host::default());
        let LoadOutcome::Ready(loaded) = runtime.block_on(Server::load(&options, &host))? else {
            anyhow::bail!("nothing has stopped the node");
        };
        servers.push(runtime.block_on(Server::start(*loaded, &host))?);
    }
    for is_new in [true, false] {
        assert_eq!(arakoon::bootstrap(&config, test_support::WAIT_TIMEOUT)?, is_new);
    }
    let is_master = |server: &Server| server.info_source()().is_master();
    eventually("a node is the master", || servers.iter().any(is_master).then_some(()));
    for server in servers {
        let stop_requested =
            async || tokio::time::sleep(std::time::Duration::from_millis(10)).await;
        assert!(matches!(runtime.block_on(server.run(stop_requested)), Ended::Stopped));
    }
    Ok(())
}
