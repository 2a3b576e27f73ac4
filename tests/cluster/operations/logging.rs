//! Whoever reads the log or the output may stand still, go away or have a full disk.

use std::fs::File;
use std::io::{BufRead, BufReader, Read, pipe};
use std::process::{Command, Stdio};

use resp::Reply;
use rustix::process::{Pid, Resource, Rlimit, Signal, prlimit};
use test_support::{Cluster, eventually, program};

fn set(cluster: &Cluster, value: &str) {
    let reply = cluster.call(0, &["SET", "key", value]).expect("it answers");
    assert_eq!(reply, Reply::OK);
}

fn lines_waiting(cluster: &Cluster) -> Option<u64> {
    cluster.report(0)?.number("log_lines_waiting")
}

/// Has the node log some lines while clients write.
fn log_and_write(cluster: &Cluster) {
    for number in 0..20 {
        cluster.signal(0, Signal::HUP);
        set(cluster, &number.to_string());
    }
}

#[test]
fn a_log_that_nobody_reads_holds_no_client_up() {
    let mut cluster = Cluster::single_node();
    cluster.stop(0);
    let (reader, writer) = pipe().expect("a pipe");
    cluster.start_node_logging(0, "info", writer.into());
    cluster.wait_until_healthy();
    eventually("the pipe is full", || {
        log_and_write(&cluster);
        lines_waiting(&cluster).filter(|lines| *lines > 0)
    });
    log_and_write(&cluster);

    // Somebody reads again.
    let mut lines = BufReader::new(reader).lines().map(|line| line.expect("it is text"));
    eventually("all lines are written", || {
        lines.next();
        lines_waiting(&cluster).filter(|lines| *lines == 0)
    });
    // And goes away.
    drop(lines);
    log_and_write(&cluster);
    assert!(cluster.stop(0).success(), "a stop in order");
}

#[test]
fn a_log_on_a_full_disk_holds_no_client_up() {
    let mut cluster = Cluster::single_node();
    cluster.stop(0);
    let full = File::options().write(true).open("/dev/full").expect("Linux has it");
    cluster.start_node_logging(0, "info", full.into());
    cluster.wait_until_healthy();
    set(&cluster, "value");
    assert!(lines_waiting(&cluster).is_some_and(|lines| lines > 0), "it could write them");
    assert!(cluster.stop(0).success(), "a stop in order");
}

#[test]
fn the_last_lines_before_the_end_are_there() {
    let mut cluster = Cluster::single_node();
    cluster.stop(0);
    let (mut reader, writer) = pipe().expect("a pipe");
    cluster.start_node_logging(0, "info", writer.into());
    cluster.wait_until_healthy();
    assert!(cluster.stop(0).success(), "a stop in order");
    let mut said = String::new();
    reader.read_to_string(&mut said).expect("it is text");
    assert!(said.lines().last().is_some_and(|line| line.contains("leads no more")), "{said}");
}

#[test]
fn a_node_whose_disk_fails_says_so_before_it_ends() {
    let mut cluster = Cluster::single_node();
    cluster.stop(0);
    let (mut reader, writer) = pipe().expect("a pipe");
    cluster.start_node_logging(0, "info", writer.into());
    cluster.wait_until_healthy();
    // From now on no file takes anything.
    let none = Rlimit { current: Some(0), maximum: Some(0) };
    let pid = Pid::from_raw(cluster.pid(0) as i32);
    prlimit(pid, Resource::Fsize, none).expect("its limits can be changed");
    cluster.call(0, &["SET", "key", "value"]).expect_err("it ends");
    assert_eq!(cluster.wait_for_exit(0).code(), Some(3));
    let mut said = String::new();
    reader.read_to_string(&mut said).expect("it is text");
    assert!(said.contains("File too large"), "{said}");
    assert!(said.lines().last().is_some_and(|line| line.contains("stops at once")), "{said}");
}

#[test]
fn status_has_its_exit_code_though_nobody_reads_it() {
    let cluster = Cluster::single_node();
    let (reader, writer) = pipe().expect("a pipe");
    drop(reader);
    let output = Command::new(program())
        .args(["status", "--config"])
        .arg(cluster.file())
        .stdout(Stdio::from(writer))
        .output()
        .expect("it runs");
    assert!(output.status.success(), "{output:?}");
    assert_eq!(String::from_utf8_lossy(&output.stderr), "");
}
