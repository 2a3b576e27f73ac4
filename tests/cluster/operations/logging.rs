//! A node keeps serving when its log output is blocked, closed or on a full disk.

use std::fs::File;
use std::io::{BufRead, BufReader, Read, pipe};
use std::process::{Command, Stdio};

use resp::Reply;
use rustix::process::{Pid, Resource, Rlimit, Signal, prlimit};
use test_support::{Cluster, eventually, program};

fn set(cluster: &Cluster, value: &str) {
    let reply = cluster.call(0, &["SET", "key", value]).expect("a reply");
    assert_eq!(reply, Reply::OK);
}

fn lines_waiting(cluster: &Cluster) -> Option<u64> {
    cluster.report(0)?.number("log_lines_waiting")
}

/// Makes the node log some lines while a client writes.
fn log_and_write(cluster: &Cluster) {
    for number in 0..20 {
        cluster.signal(0, Signal::HUP);
        set(cluster, &number.to_string());
    }
}

#[test]
fn a_blocked_log_pipe_does_not_block_clients() {
    let mut cluster = Cluster::single_node();
    cluster.stop(0);
    let (reader, writer) = pipe().expect("create a pipe");
    cluster.start_node_logging(0, "info", writer.into());
    cluster.wait_until_healthy();
    eventually("the pipe is full", || {
        log_and_write(&cluster);
        lines_waiting(&cluster).filter(|lines| *lines > 0)
    });
    log_and_write(&cluster);

    // The reader resumes.
    let mut lines = BufReader::new(reader).lines().map(|line| line.expect("valid UTF-8"));
    eventually("all lines are written", || {
        lines.next();
        lines_waiting(&cluster).filter(|lines| *lines == 0)
    });
    // The reader closes the pipe.
    drop(lines);
    log_and_write(&cluster);
    assert!(cluster.stop(0).success(), "the node stops gracefully");
}

#[test]
fn a_log_on_a_full_disk_does_not_block_clients() {
    let mut cluster = Cluster::single_node();
    cluster.stop(0);
    let full =
        File::options().write(true).open("/dev/full").expect("the Linux kernel provides this");
    cluster.start_node_logging(0, "info", full.into());
    cluster.wait_until_healthy();
    set(&cluster, "value");
    assert!(lines_waiting(&cluster).is_some_and(|lines| lines > 0), "no log lines are queued");
    assert!(cluster.stop(0).success(), "the node stops gracefully");
}

#[test]
fn the_last_log_lines_are_written_before_exit() {
    let mut cluster = Cluster::single_node();
    cluster.stop(0);
    let (mut reader, writer) = pipe().expect("create a pipe");
    cluster.start_node_logging(0, "info", writer.into());
    cluster.wait_until_healthy();
    assert!(cluster.stop(0).success(), "the node stops gracefully");
    let mut output = String::new();
    reader.read_to_string(&mut output).expect("valid UTF-8");
    assert!(
        output.lines().last().is_some_and(|line| line.contains("leadership ended")),
        "{output}"
    );
}

#[test]
fn a_node_logs_a_disk_failure_before_it_exits() {
    let mut cluster = Cluster::single_node();
    cluster.stop(0);
    let (mut reader, writer) = pipe().expect("create a pipe");
    cluster.start_node_logging(0, "info", writer.into());
    cluster.wait_until_healthy();
    // From now on, every write to a file fails.
    let none = Rlimit { current: Some(0), maximum: Some(0) };
    let pid = Pid::from_raw(cluster.pid(0) as i32);
    prlimit(pid, Resource::Fsize, none).expect("set the file size limit");
    cluster.call(0, &["SET", "key", "value"]).expect_err("the node exits without a reply");
    assert_eq!(cluster.wait_for_exit(0).code(), Some(3));
    let mut output = String::new();
    reader.read_to_string(&mut output).expect("valid UTF-8");
    assert!(output.contains("File too large"), "{output}");
    assert!(
        output.lines().last().is_some_and(|line| line.contains("exiting after a storage failure")),
        "{output}"
    );
}

#[test]
fn status_keeps_its_exit_code_when_stdout_is_closed() {
    let cluster = Cluster::single_node();
    let (reader, writer) = pipe().expect("create a pipe");
    drop(reader);
    let output = Command::new(program())
        .args(["status", "--config"])
        .arg(cluster.file())
        .stdout(Stdio::from(writer))
        .output()
        .expect("the process is running");
    assert!(output.status.success(), "{output:?}");
    assert_eq!(String::from_utf8_lossy(&output.stderr), "");
}
