//! Tests that the nodes exit when `arakoon dev` does, and that their data survives a restart.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;
use test_support::{eventually, free_ports, lock_machine, program, redis_cli};

struct Dev {
    process: Child,
    /// The process's stdout. It is kept open, because these tests do not cover a closed stdout.
    output: BufReader<ChildStdout>,
    table: String,
    pids: Vec<u32>,
}

impl Dev {
    /// Starts three nodes and reads the table with their pids.
    fn start(port: u16, dir: &Path) -> Dev {
        Dev::start_with(port, dir, &[])
    }

    fn start_with(port: u16, dir: &Path, flags: &[&str]) -> Dev {
        let mut process = Command::new(program())
            .args(["dev", "--port", &port.to_string(), "--dir"])
            .arg(dir)
            .args(flags)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .spawn()
            .expect("the program starts");
        let mut output = BufReader::new(process.stdout.take().expect("the stream is piped"));
        let mut table = String::new();
        while !table.contains("Stop:") {
            let length = output.read_line(&mut table).expect("valid UTF-8");
            assert!(length > 0, "dev ended before its table:\n{table}");
        }
        let pids: Vec<u32> = table
            .lines()
            .filter(|line| line.contains("127.0.0.1:") && line.starts_with('n'))
            .map(|line| {
                let pid = line.split_whitespace().nth(3).expect("the table has a pid column");
                pid.parse().expect("a pid is a number")
            })
            .collect();
        assert_eq!(pids.len(), 3, "{table}");
        Dev { process, output, table, pids }
    }
}

impl Dev {
    /// Returns the output up to and including the line that contains `word`.
    fn read_until(&mut self, word: &str) -> String {
        let mut text = String::new();
        while !text.contains(word) {
            let length = self.output.read_line(&mut text).expect("valid UTF-8");
            assert!(length > 0, "dev ended before {word:?}:\n{text}");
        }
        text
    }
}

impl Drop for Dev {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// Returns whether the process is running. A zombie counts as exited.
fn runs(pid: u32) -> bool {
    let Ok(stat) = std::fs::read_to_string(format!("/proc/{pid}/stat")) else { return false };
    let state = stat.rsplit_once(") ").map_or("", |(_, rest)| rest);
    !state.starts_with(['Z', 'X'])
}

#[test]
fn dev_leaves_no_process_after_sigkill_and_keeps_its_data() {
    let _lock = lock_machine();
    let dir = TempDir::new().expect("create a directory");
    let port = free_ports(3);
    let any = port.to_string();

    let mut dev = Dev::start(port, dir.path());
    let first = dev.table.lines().find(|line| line.starts_with("n1 ")).unwrap_or_default();
    assert!(first.contains(" master "), "n1 is not the master:\n{}", dev.table);
    assert!(dev.pids.iter().all(|pid| runs(*pid)));
    let page = first.split_whitespace().last().and_then(|url| url.strip_prefix("http://"));
    let page = page.expect("the table has the URL of the page").trim_end_matches('/');
    assert_eq!(crate::http::get(page, "/master").map(|it| it.status), Some(200));
    // These are the commands from the README.
    let second = (port + 1).to_string();
    assert_eq!(redis_cli(&any, &["set", "greeting", "hello"]), "OK");
    assert_eq!(redis_cli(&second, &["-c", "get", "greeting"]), "hello");
    let moved = format!("MOVED 15495 127.0.0.1:{any}");
    assert_eq!(redis_cli(&second, &["set", "a", "2"]), moved);
    dev.process.kill().expect("kill the process");
    dev.process.wait().expect("wait for the process");
    eventually("its nodes are gone", || (!dev.pids.iter().any(|pid| runs(*pid))).then_some(()));

    let mut again = Dev::start(port, dir.path());
    assert_eq!(redis_cli(&any, &["-c", "get", "greeting"]), "hello");
    let third = Pid::from_raw(again.pids[2] as i32).expect("a pid is not 0");
    kill_process(third, Signal::KILL).expect("kill the process");
    let output = again.read_until("died");
    assert!(output.contains("n3 | died: signal: 9"), "{output}");
    kill_process(Pid::from_child(&again.process), Signal::TERM).expect("send SIGTERM");
    let exit = eventually("dev stops", || again.process.try_wait().expect("poll the process"));
    assert!(exit.success(), "the graceful stop failed with {exit}");
    assert!(!again.pids.iter().any(|pid| runs(*pid)), "dev exited before its nodes");
}

/// Writing to stdout can block, for example when the terminal is paused with Ctrl-S or the output
/// goes to a pager. `arakoon dev` must still be able to stop its nodes.
#[test]
fn dev_stops_its_nodes_while_its_output_is_blocked() {
    let _lock = lock_machine();
    let dir = TempDir::new().expect("create a directory");
    let port = free_ports(3);
    let mut dev = Dev::start(port, dir.path());
    let nodes: Vec<Pid> =
        dev.pids.iter().map(|pid| Pid::from_raw(*pid as i32).expect("a pid is not 0")).collect();
    // Each signal makes its node log a line. Together the lines exceed the pipe's 64 KiB buffer.
    for _ in 0..400 {
        for node in &nodes {
            kill_process(*node, Signal::HUP).expect("send the signal");
        }
        redis_cli(&port.to_string(), &["ping"]);
    }
    kill_process(Pid::from_child(&dev.process), Signal::TERM).expect("send SIGTERM");
    let exit = eventually("dev stops", || dev.process.try_wait().expect("poll the process"));
    assert!(exit.success(), "the graceful stop failed with {exit}");
}

#[test]
fn dev_requires_tls_and_keeps_its_authority() {
    let _lock = lock_machine();
    let dir = TempDir::new().expect("create a directory");
    let (port, ca) = (free_ports(3), dir.path().join("tls/ca.crt"));
    let options = ["--tls", "--cacert", ca.to_str().expect("UTF-8"), "-c"];
    let call = |words: &[&str]| redis_cli(&port.to_string(), &[&options, words].concat());
    let dev = Dev::start_with(port, dir.path(), &["--tls"]);
    assert!(dev.table.contains(" master "), "{}", dev.table);
    assert!(dev.table.contains(&format!("redis-cli {}", options.join(" "))), "{}", dev.table);
    eventually("a write over TLS", || (call(&["set", "a", "1"]) == "OK").then_some(()));
    assert!(redis_cli(&port.to_string(), &["ping"]).contains("requires TLS"));
    assert!(call(&["info", "arakoon"]).contains("tls_peers:require"));
    let authority = std::fs::read(&ca).expect("the authority exists");
    let pids = dev.pids.clone();
    drop(dev);
    eventually("the nodes exit", || (!pids.iter().any(|pid| runs(*pid))).then_some(()));

    let _again = Dev::start_with(port, dir.path(), &["--tls"]);
    assert_eq!(std::fs::read(&ca).expect("the authority exists"), authority);
    eventually("the value is read", || (call(&["get", "a"]) == "1").then_some(()));
}
