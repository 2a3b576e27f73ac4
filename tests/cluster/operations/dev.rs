//! Tests that the nodes exit when `arakoon dev` does, that their data survives a restart, and that the
//! tutorial works.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};

use rustix::process::{Pid, Signal, geteuid, kill_process};
use tempfile::TempDir;
use test_support::{
    claim_ports, eventually, free_ports, program, redis_cli, report_skipped, run, share_machine,
};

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
        let mut command = Command::new(program());
        Dev::spawn(command.args(["dev", "--port", &port.to_string(), "--dir"]).arg(dir).args(flags))
    }

    /// Runs `arakoon dev` without options in `dir`. It gets a network namespace of its own, in which
    /// nothing else listens on the default ports.
    fn start_isolated(dir: &Path) -> Dev {
        let mut command = Command::new("unshare");
        command.args(["--net", "sh", "-c", "ip link set lo up && exec \"$@\"", "sh"]);
        Dev::spawn(command.arg(program()).arg("dev").current_dir(dir))
    }

    /// Runs a line of the shell in the network namespace of [`Dev::start_isolated`]. Returns whether it
    /// has succeeded, and all that it has printed.
    fn shell(&self, dir: &Path, line: &str) -> (bool, String) {
        let programs = program().with_file_name("");
        let path =
            format!("{}:{}", programs.display(), std::env::var("PATH").expect("PATH is set"));
        let mut command = Command::new("nsenter");
        command.args(["--net", "--target", &self.process.id().to_string(), "sh", "-c", line]);
        command.env("PATH", path).env_remove("ARAKOON_CONNECT").env_remove("ARAKOON_CONFIG");
        let output = run(command.current_dir(dir));
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        (output.status.success(), text)
    }

    fn spawn(command: &mut Command) -> Dev {
        let mut process = command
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

/// Returns a value for `dev --port`. The proxy listens 100 ports above it.
pub fn dev_ports() -> u16 {
    eventually("the ports are free", || Some(free_ports(3)).filter(|it| claim_ports(&[it + 100])))
}

/// Returns whether the process is running. A zombie counts as exited.
fn runs(pid: u32) -> bool {
    let Ok(stat) = std::fs::read_to_string(format!("/proc/{pid}/stat")) else { return false };
    let state = stat.rsplit_once(") ").map_or("", |(_, rest)| rest);
    !state.starts_with(['Z', 'X'])
}

/// Writes a config that `dev --port PORT` accepts, with these lines in its `[cluster]` table.
fn write_config(dir: &Path, port: u16, settings: &str) {
    let node = |n: u16| {
        let (name, client, peer) = (n + 1, port + n, port + n + 500);
        format!(
            "[[node]]\nname = 'n{name}'\nclient = '127.0.0.1:{client}'\n\
             peer = '127.0.0.1:{peer}'\ndir = 'n{name}'\n"
        )
    };
    let config = format!("[cluster]\n{settings}\n{}", [0, 1, 2].map(node).concat());
    std::fs::create_dir_all(dir).expect("create a directory");
    std::fs::write(dir.join("cluster.toml"), config).expect("write the config");
}

#[test]
fn dev_leaves_no_process_after_sigkill_and_keeps_its_data() {
    share_machine();
    let dir = TempDir::new().expect("create a directory");
    let port = dev_ports();
    let any = port.to_string();
    // In the first election n1 has a head start of half a lease, which must outlast a pause.
    write_config(dir.path(), port, "id = 'dev'\nlease = '2s'");

    let mut dev = Dev::start(port, dir.path());
    let first = dev.table.lines().find(|line| line.starts_with("n1 ")).unwrap_or_default();
    assert!(first.contains(" master "), "n1 is not the master:\n{}", dev.table);
    assert!(dev.pids.iter().all(|pid| runs(*pid)));
    let page = first.split_whitespace().last().and_then(|url| url.strip_prefix("http://"));
    let page = page.expect("the table has the URL of the page").trim_end_matches('/');
    eventually("/master passes", || {
        crate::http::get(page, "/master").filter(|it| it.status == 200)
    });
    // These are the commands from the README.
    let second = (port + 1).to_string();
    assert_eq!(redis_cli(&any, &["set", "greeting", "hello"]), "OK");
    assert_eq!(redis_cli(&second, &["-c", "get", "greeting"]), "hello");
    let moved = format!("MOVED 15495 127.0.0.1:{any}");
    assert_eq!(redis_cli(&second, &["set", "a", "2"]), moved);
    dev.process.kill().expect("kill the process");
    dev.process.wait().expect("wait for the process");
    eventually("its nodes are gone", || (!dev.pids.iter().any(|pid| runs(*pid))).then_some(()));

    let mut again = Dev::start_with(port, dir.path(), &["--no-restart"]);
    assert_eq!(redis_cli(&any, &["-c", "get", "greeting"]), "hello");
    let third = Pid::from_raw(again.pids[2] as i32).expect("a pid is not 0");
    kill_process(third, Signal::KILL).expect("kill the process");
    let output = again.read_until("died");
    assert!(output.contains("n3 | died: signal: 9 (SIGKILL)\n"), "{output}");
    kill_process(Pid::from_child(&again.process), Signal::TERM).expect("send SIGTERM");
    let exit = eventually("dev stops", || again.process.try_wait().expect("poll the process"));
    assert!(exit.success(), "the graceful stop failed with {exit}");
    assert!(!again.pids.iter().any(|pid| runs(*pid)), "dev exited before its nodes");
}

#[test]
fn the_tutorial_shows_a_failover_and_a_node_that_catches_up() {
    if !geteuid().is_root() {
        return report_skipped("only root can create a network namespace");
    }
    share_machine();
    let dir = TempDir::new().expect("create a directory");
    let mut dev = Dev::start_isolated(dir.path());
    let page = include_str!("../../../docs/getting-started.md");
    let (_, steps) = page.split_once("In another terminal").expect("the page has the steps");
    let (steps, _) = steps.split_once("\n## ").expect("another section follows");
    let mut printed = String::new();
    for line in steps.lines().filter_map(|line| line.strip_prefix("    ")) {
        if let Some(expected) = line.strip_prefix("n1 | ") {
            let words = expected.trim_end_matches(char::is_numeric);
            dev.read_until(&format!("n1 | {words}"));
            continue;
        }
        let line = line.replace("3882", &dev.pids[0].to_string());
        printed += &eventually(&line, || Some(dev.shell(dir.path(), &line)).filter(|it| it.0)).1;
    }
    for expected in
        ["Using the cluster \"dev\"", "hello", "n1 at 127.0.0.1:4000 is the master", "again"]
    {
        assert!(printed.contains(expected), "{expected}: {printed}");
    }

    // The other nodes stand in for the first, and an import says where its data goes.
    let aof = "*2\r\n$6\r\nSELECT\r\n$1\r\n3\r\n*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n";
    std::fs::write(dir.path().join("a.aof"), aof).expect("write the file");
    dev.shell(dir.path(), "redis-cli -p 4000 shutdown");
    dev.read_until("n1 | died");
    let (succeeded, text) = dev.shell(dir.path(), "arakoon import --file a.aof --merge");
    assert!(succeeded && text.contains("Using the cluster \"dev\" at 127.0.0.1:400"), "{text}");
    assert!(text.contains("redis_cluster = false"), "{text}");
}

#[test]
fn only_a_cluster_named_dev_is_changed_at_the_default_address() {
    if !geteuid().is_root() {
        return report_skipped("only root can create a network namespace");
    }
    share_machine();
    let dir = TempDir::new().expect("create a directory");
    write_config(&dir.path().join("arakoon-dev"), 4000, "id = 'shop'");
    let dev = Dev::start_isolated(dir.path());
    for line in ["import --file /dev/null --replace", "member remove n3 --yes", "failover"] {
        let (succeeded, text) = dev.shell(dir.path(), &format!("arakoon {line}"));
        assert!(!succeeded && text.contains("pass --connect 127.0.0.1:4000"), "{text}");
    }
    let (succeeded, text) = dev.shell(dir.path(), "arakoon member list");
    assert!(succeeded && text.contains("\"shop\" at 127.0.0.1:4000 (the default)"), "{text}");
    assert!(text.contains("\nn3 "), "{text}");
}

/// Writing to stdout can block, for example when the terminal is paused with Ctrl-S or the output
/// goes to a pager. `arakoon dev` must still be able to stop its nodes.
#[test]
fn dev_stops_its_nodes_while_its_output_is_blocked() {
    share_machine();
    let dir = TempDir::new().expect("create a directory");
    let port = dev_ports();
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
    share_machine();
    let dir = TempDir::new().expect("create a directory");
    let (port, ca) = (dev_ports(), dir.path().join("tls/ca.crt"));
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

#[test]
fn a_low_limit_on_open_files_causes_no_warning() {
    share_machine();
    let (dir, port) = (TempDir::new().expect("create a directory"), dev_ports());
    let mut command = Command::new("sh");
    command.args(["-c", "ulimit -n 1024 && exec \"$@\"", "sh"]).arg(program());
    command.args(["dev", "--port", &port.to_string(), "--dir"]).arg(dir.path());
    let mut dev = Dev::spawn(command.env_remove("RUST_LOG"));
    let mut text = dev.table.clone();
    // The warning would precede a process's other lines.
    while !["n1 |", "n2 |", "n3 |", "proxy |"].iter().all(|name| text.contains(name)) {
        assert!(dev.output.read_line(&mut text).expect("read the output") > 0, "{text}");
    }
    assert!(!text.contains("open files"), "{text}");
}
