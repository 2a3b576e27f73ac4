//! Tests that a node waits if the IP address that it should listen on is not assigned to the
//! machine yet, as happens during boot.

use std::fs::File;
use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, Signal, geteuid, kill_process};
use tempfile::TempDir;
use test_support::{eventually, program, report_skipped, run};

struct Node {
    process: Child,
    dir: TempDir,
}

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

impl Node {
    /// Starts the node with its log file in `dir`.
    fn start(dir: TempDir, command: &mut Command) -> Node {
        let log = File::create(dir.path().join("log")).expect("the log file opens");
        let process = command.stdin(Stdio::null()).stderr(log).spawn();
        Node { process: process.expect("the program starts"), dir }
    }

    #[track_caller]
    fn wait_for_log(&self, words: &str) {
        eventually(words, || {
            let log = std::fs::read_to_string(self.dir.path().join("log")).ok()?;
            log.contains(words).then_some(())
        });
    }

    #[track_caller]
    fn stop_gracefully(mut self) {
        kill_process(Pid::from_child(&self.process), Signal::TERM).expect("send the signal");
        let exit =
            eventually("the node exits", || self.process.try_wait().expect("poll the process"));
        assert!(exit.success(), "the graceful stop failed with {exit}");
    }
}

#[test]
fn a_node_whose_name_does_not_resolve_waits_and_can_be_stopped() {
    let dir = TempDir::new().expect("create a directory");
    let file = dir.path().join("cluster.toml");
    // The `.invalid` domain never resolves (RFC 6761).
    let text = "[cluster]\nid = \"c\"\n[[node]]\nname = \"n1\"\nclient = \"n1.invalid:4000\"\n\
                peer = \"n1.invalid:4500\"\ndir = \"n1\"\n";
    std::fs::write(&file, text).expect("the config is written");
    let mut command = Command::new(program());
    command.env("ARAKOON_PRIVATE_NETWORK", "yes");
    let command = command.args(["serve", "--node", "n1", "--config"]).arg(&file);
    let node = Node::start(dir, command);
    node.wait_for_log("waiting to listen for the other nodes on n1.invalid:4500");
    node.stop_gracefully();
}

#[test]
fn a_node_starts_once_its_address_exists() {
    if !geteuid().is_root() {
        report_skipped("only root can add a network address");
        return;
    }
    let dir = TempDir::new().expect("create a directory");
    let data = dir.path().join("data");
    // A separate network namespace keeps the added address from affecting the machine.
    let mut command = Command::new("unshare");
    // Until the first interface is up, the kernel allows binding to any address.
    command.args(["--net", "sh", "-c", "ip link set lo up && exec \"$@\"", "sh"]);
    command.arg(program()).args(["serve", "--bind", "10.0.0.1", "--dir"]).arg(data);
    let node = Node::start(dir, &mut command);
    node.wait_for_log("waiting to listen for clients on 10.0.0.1:4000");
    let process = node.process.id().to_string();
    let add = ["ip", "address", "add", "10.0.0.1/32", "dev", "lo"];
    let added = run(Command::new("nsenter").args(["--net", "--target", &process]).args(add));
    assert!(added.status.success(), "{added:?}");
    node.wait_for_log("ready for clients");
    node.stop_gracefully();
}
