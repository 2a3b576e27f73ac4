//! A node whose own address is not there yet, as while a machine boots.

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
    /// Starts it with its log in `dir`.
    fn start(dir: TempDir, command: &mut Command) -> Node {
        let log = File::create(dir.path().join("log")).expect("the log file opens");
        let process = command.stdin(Stdio::null()).stderr(log).spawn();
        Node { process: process.expect("the program starts"), dir }
    }

    #[track_caller]
    fn says(&self, words: &str) {
        eventually(words, || {
            let said = std::fs::read_to_string(self.dir.path().join("log")).ok()?;
            said.contains(words).then_some(())
        });
    }

    #[track_caller]
    fn stops_in_order(mut self) {
        kill_process(Pid::from_child(&self.process), Signal::TERM).expect("it takes signals");
        let exit =
            eventually("it stops", || self.process.try_wait().expect("it can be waited for"));
        assert!(exit.success(), "a stop in order is a success, not {exit}");
    }
}

#[test]
fn a_node_whose_name_does_not_resolve_waits_and_can_be_stopped() {
    let dir = TempDir::new().expect("a directory");
    let file = dir.path().join("cluster.toml");
    // No server knows this name (RFC 6761).
    let text = "[cluster]\nid = \"c\"\n[[node]]\nname = \"n1\"\nclient = \"n1.invalid:4000\"\n\
                peer = \"n1.invalid:4500\"\ndir = \"n1\"\n";
    std::fs::write(&file, text).expect("the config is written");
    let mut command = Command::new(program());
    let command = command.args(["serve", "--node", "n1", "--config"]).arg(&file);
    let node = Node::start(dir, command);
    node.says("waits until it can listen for the other nodes on n1.invalid:4500");
    node.stops_in_order();
}

#[test]
fn a_node_starts_once_its_address_is_there() {
    if !geteuid().is_root() {
        report_skipped("only root can add a network address");
        return;
    }
    let dir = TempDir::new().expect("a directory");
    let data = dir.path().join("data");
    // In a network of its own, where no address disturbs anybody.
    let mut command = Command::new("unshare");
    // Before its first interface is up a network has every address.
    command.args(["--net", "sh", "-c", "ip link set lo up && exec \"$@\"", "sh"]);
    command.arg(program()).args(["serve", "--bind", "10.0.0.1", "--dir"]).arg(data);
    let node = Node::start(dir, &mut command);
    node.says("waits until it can listen for clients on 10.0.0.1:4000");
    let process = node.process.id().to_string();
    let add = ["ip", "address", "add", "10.0.0.1/32", "dev", "lo"];
    let added = run(Command::new("nsenter").args(["--net", "--target", &process]).args(add));
    assert!(added.status.success(), "{added:?}");
    node.says("ready for clients");
    node.stops_in_order();
}
