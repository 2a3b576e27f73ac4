//! The released forms of messages and of the config reach the internals, and come back, unchanged.

use std::path::Path;
use std::sync::Arc;

use arakoon::config::ConfigFile;
use arakoon::directory::{ServerOptions, open};
use arakoon::node::environment::{ApplyJob, ReadPurpose, SnapshotJob};
use arakoon::node::{Driver, Environment, Inbox, Input, NodeMessage, SnapshotId, Status};
use arakoon::paxos::{Incarnation, Index, NodeId, Save};
use arakoon::peers::Profile;
use arakoon::server::Server;
use arakoon_replication::{config, frozen};

const CONFIG: &str = "[cluster]\nid = 'c'\nlog_keep = '1MiB'\nsnapshot_every = '2MiB'\n\
    [cluster.settings]\ntimeout = 'soon'\n\
    [[node]]\nname = 'a'\nclient = '127.0.0.1:1'\npeer = '127.0.0.1:2'\ndir = '.'\n\
    [[node]]\nname = 'b'\nclient = '127.0.0.1:3'\npeer = '127.0.0.1:4'\ndir = 'b'\n";

#[test]
fn a_config_and_its_settings_hold_the_whole_file() -> anyhow::Result<()> {
    let file = Path::new("c.toml");
    let (read, internal) = (ConfigFile::parse(file, CONFIG)?, config::Config::parse(file, CONFIG)?);
    assert_eq!(read.config.cluster.log_keep_bytes, 1 << 20);
    assert_eq!(frozen::with_settings(&read.config, read.settings("a")), internal);
    let mut shared = internal.shared_settings();
    assert_eq!(shared.pop().expect("there are keys").0, "settings");
    assert_eq!(read.config.shared_settings(), shared);
    Ok(())
}

#[tokio::test]
async fn the_settings_reach_the_server() -> anyhow::Result<()> {
    let dir = tempfile::tempdir()?;
    let file = dir.path().join("c.toml");
    let read = ConfigFile::parse(&file, CONFIG)?;
    let options = ServerOptions::for_node(read.config.clone(), "a", &file)?;
    let loaded = Server::load_with_settings(&options, read.settings("a"), &crate::host()).await;
    let error = loaded.err().expect("the timeout is no number").to_string();
    assert!(error.starts_with("timeout in [cluster.settings]"), "{error}");
    Ok(())
}

#[derive(Default)]
struct Recorder {
    sent: Vec<(NodeId, NodeMessage)>,
    jobs: Vec<SnapshotJob>,
}

#[rustfmt::skip]
impl Environment for Recorder {
    fn send(&mut self, to: NodeId, message: NodeMessage) { self.sent.push((to, message)); }
    fn snapshot(&mut self, job: SnapshotJob) { self.jobs.push(job); }
    fn save(&mut self, _: Vec<Save>) {}
    fn read(&mut self, _: ReadPurpose) {}
    fn apply(&mut self, _: ApplyJob) {}
    fn compact_log(&mut self, _: Index) {}
    fn publish(&mut self, _: &Arc<Status>) {}
    fn close_clients(&mut self) {}
    fn report_no_users(&mut self) {}
    fn is_memory_full(&self) -> bool { false }
    fn admits_writes(&self) -> bool { true }
    fn note_writes_proposed(&self) {}
    fn peer_version(&self, _: NodeId) -> Option<u16> { None }
    fn peer_has_ended(&self, _: NodeId) -> bool { false }
    fn peer_profile(&self, _: NodeId) -> Option<Arc<Profile>> { None }
    fn mark_log(&mut self, _: u16) {}
    fn wall_ms(&self) -> u64 { arakoon::node::clock::wall_ms() }
    fn was_paused(&mut self) -> bool { false }
}

#[test]
fn a_program_drives_a_node_with_its_own_environment() -> anyhow::Result<()> {
    let dir = tempfile::tempdir()?;
    let file = dir.path().join("c.toml");
    let options = ServerOptions::for_node(ConfigFile::parse(&file, CONFIG)?.config, "a", &file)?;
    let opened = open::open(&options, Incarnation(0), &Default::default())?;
    let (mut driver, mut recorder) = (Driver::new(opened.start), Recorder::default());

    let (inbox, mut inputs) = (Inbox::default(), Vec::new());
    let partial = Some(SnapshotId { index: Index(1), hash: [0; 32] });
    let message = NodeMessage::SnapshotRequest { partial, offset_bytes: 7 };
    inbox.push(Input::Message { from: NodeId(1), incarnation: Incarnation(1), message });
    inbox.take(&mut inputs);
    driver.step(arakoon::node::clock::boot_us() + 1_000_000, inputs, &mut recorder);

    let Recorder { sent, jobs } = recorder;
    assert!(
        matches!(jobs[..], [SnapshotJob::Serve { to: NodeId(1), offset_bytes: 7, .. }, ..]),
        "{jobs:?}"
    );
    assert!(sent.iter().any(|sent| matches!(sent, (NodeId(1), NodeMessage::Paxos(_)))), "{sent:?}");
    Ok(())
}
