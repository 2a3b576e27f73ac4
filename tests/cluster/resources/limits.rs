//! Limits on the size of values, on memory and on the number of connections.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use resp::Reply;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use test_support::{Client, Cluster, REPLY_TIMEOUT, eventually, report_reduced, run_alone};

use crate::load::Load;

/// Returns the resident memory of a process, in MiB.
fn memory_mib(pid: u32) -> u64 {
    let status =
        std::fs::read_to_string(format!("/proc/{pid}/status")).expect("the process is running");
    let line =
        status.lines().find(|line| line.starts_with("VmRSS:")).expect("the status has VmRSS");
    let kib = line.split_whitespace().nth(1).expect("a number follows");
    kib.parse::<u64>().expect("a number") >> 10
}

#[test]
fn too_large_a_value_is_refused_with_its_size_and_the_limit() {
    // Use a long lease, because the three nodes share one disk and each must sync 16 MiB within two
    // lease periods.
    let cluster = Cluster::start_with("lease = \"2s\"");
    let master = cluster.master();
    let mut client =
        Client::connect(cluster.address(master), REPLY_TIMEOUT).expect("connect to the node");

    let most = "v".repeat((16 << 20) - 2);
    client.set_timeout(REPLY_TIMEOUT);
    assert_eq!(client.call(&["SET", "k", &most]).expect("a reply"), Reply::OK);
    client.set_timeout(REPLY_TIMEOUT);
    assert_eq!(client.call(&["GET", "k"]).expect("a reply"), Reply::bulk(most.clone()));

    client.set_timeout(REPLY_TIMEOUT);
    let answer = client.call(&["SET", "kk", &most]).expect("a reply");
    let expected = "ERR key and value are 16777216 bytes together, the limit is below 16777216";
    assert_eq!(answer, Reply::error(expected));
    assert_eq!(
        client.call(&["PING"]).expect("the connection stays open"),
        Reply::Simple("PONG".into())
    );

    let answer = client.call(&["SET", "k", &"v".repeat(17 << 20)]).expect("a reply");
    let Reply::Error(text) = &answer else { panic!("17 MiB are returned {answer:?}") };
    assert!(text.contains("17825792 bytes are more than"), "{text}");

    assert_eq!(cluster.redis_cli(master, &["strlen", "k"]), "16777214");
    assert_eq!(cluster.redis_cli(master, &["exists", "kk"]), "0");
    assert_eq!(cluster.master_now(), Some(master), "the master is unchanged");
}

/// Each key in this test is larger than one shard of any of the node's caches.
#[test]
fn keys_of_megabytes_are_written_flushed_and_read_again() {
    run_alone();
    let cluster = Cluster::start_with("lease = \"2s\"");
    let master = cluster.master();
    let mut client =
        Client::connect(cluster.address(master), REPLY_TIMEOUT).expect("connect to the node");
    let keys: Vec<String> = (2..8).map(|mib| "k".repeat(mib << 20)).collect();
    for value in ["first", "second"] {
        for key in &keys {
            client.set_timeout(REPLY_TIMEOUT);
            let before = if value == "first" { Reply::Null } else { Reply::bulk("first") };
            assert_eq!(client.call(&["GET", key]).expect("a reply"), before);
            assert_eq!(client.call(&["SET", key, value]).expect("a reply"), Reply::OK);
        }
        // SAVE flushes the applied writes to the engine.
        assert_eq!(client.call(&["SAVE"]).expect("a reply"), Reply::OK);
    }
    for key in &keys {
        client.set_timeout(REPLY_TIMEOUT);
        assert_eq!(client.call(&["GET", key]).expect("a reply"), Reply::bulk("second"));
    }
    for member_id in 0..3 {
        assert!(
            cluster.report(member_id).is_some(),
            "node {member_id} does not reply:\n{}",
            cluster.log(member_id)
        );
    }
}

#[test]
fn a_header_alone_takes_no_memory() {
    let cluster = Cluster::single_node();
    let before = memory_mib(cluster.pid(0));
    let mut announced: Vec<TcpStream> = (0..20)
        .map(|_| {
            let mut stream = TcpStream::connect(cluster.address(0)).expect("connect to the node");
            let header = b"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1073741824\r\n";
            stream.write_all(header).expect("send the request");
            stream.set_read_timeout(Some(REPLY_TIMEOUT)).expect("set the timeout");
            stream
        })
        .collect();
    for stream in &mut announced {
        let mut answer = String::new();
        stream.read_to_string(&mut answer).expect("read the reply until the connection closes");
        assert!(answer.contains("1073741824 bytes are more than"), "{answer}");
    }
    // Each connection announces a 16 MiB value, which the protocol allows, but never sends it.
    let waiting: Vec<TcpStream> = (0..100)
        .map(|_| {
            let mut stream = TcpStream::connect(cluster.address(0)).expect("connect to the node");
            stream
                .write_all(b"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$16777216\r\n")
                .expect("send the request");
            stream
        })
        .collect();
    assert_eq!(cluster.redis_cli(0, &["ping"]), "PONG");
    let after = memory_mib(cluster.pid(0));
    eprintln!("{before} MiB before, {after} MiB with {} announced values", waiting.len());
    assert!(after < before + 100, "{before} MiB grew to {after} MiB");
}

/// Raises the open file limit to `wanted`, or as far as is allowed. Returns the new limit.
pub fn raise_open_files(wanted: u64) -> u64 {
    let limit = getrlimit(Resource::Nofile);
    let raised = limit.maximum.unwrap_or(wanted).min(wanted);
    if limit.current.is_some_and(|current| current < raised) {
        let rlimit = Rlimit { current: Some(raised), maximum: limit.maximum };
        setrlimit(Resource::Nofile, rlimit).expect("raise the open file limit");
    }
    getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX)
}

/// Raises the open file limit, and returns how many connections this process and a node can have.
fn connections() -> usize {
    const WANTED: u64 = 10_000;
    // File descriptors to leave unused. This is more than a node reserves for itself, so the node
    // accepts all of the test's connections, including those of the write load.
    const OTHER_FILES: u64 = 900;
    let current = raise_open_files(WANTED + OTHER_FILES);
    let count = WANTED.min(current.saturating_sub(OTHER_FILES));
    if count < WANTED {
        report_reduced(&format!("{count} connections, because the open file limit is {current}"));
    }
    count as usize
}

#[test]
fn ten_thousand_idle_connections_cost_little_memory_and_time() {
    run_alone();
    let count = connections();
    let cluster = Cluster::start();
    let master = cluster.master();
    let ballot = cluster.report(master).expect("a reply").text("ballot").to_string();
    let before = memory_mib(cluster.pid(master));
    let idle: Vec<TcpStream> = (0..count)
        .map(|_| TcpStream::connect(cluster.address(master)).expect("connect to the node"))
        .collect();
    eventually("all are counted", || {
        let info = cluster.redis_cli(master, &["info", "clients"]);
        let counted = info.lines().find_map(|line| line.strip_prefix("connected_clients:"))?;
        (counted.trim().parse::<usize>().ok()? >= count).then_some(())
    });
    let after = memory_mib(cluster.pid(master));
    let started = Instant::now();
    let load = Load::start(&cluster);
    load.wait_for(500);
    let elapsed = started.elapsed();
    eprintln!("{count} idle clients: {} MiB; 500 writes in {elapsed:?}", after - before);
    assert!(after < before + 400, "{before} MiB grew to {after} MiB");
    assert!(elapsed < Duration::from_secs(10), "500 writes took {elapsed:?}");
    // An idle connection is still served.
    let mut stream = &idle[count / 2];
    stream.write_all(b"PING\r\n").expect("the connection is open");
    let mut answer = [0; 7];
    stream.read_exact(&mut answer).expect("a reply");
    assert_eq!(&answer, b"+PONG\r\n");
    let report = cluster.report(master).expect("a reply");
    assert_eq!(report.text("ballot"), ballot, "no election took place");
    load.stop().check(&cluster);
}

/// The number of clients that connect at once, as they do after a failover.
const BURST: usize = 600;
/// The kernel drops a connection attempt when the accept queue is full, and the client retries
/// after one second. This timeout is just below that.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(900);

#[test]
fn a_burst_of_connections_waits_in_the_queue_until_the_node_accepts_them() {
    run_alone();
    let queue_max = std::fs::read_to_string("/proc/sys/net/core/somaxconn")
        .expect("the Linux kernel provides this");
    let queue_max: usize = queue_max.trim().parse().expect("a number");
    let count = BURST.min(queue_max);
    let cluster = Cluster::single_node();
    let address = cluster.address(0).parse().expect("an address with a port");
    cluster.stall(0);
    let clients: Vec<_> = (0..count)
        .map_while(|_| TcpStream::connect_timeout(&address, CONNECT_TIMEOUT).ok())
        .collect();
    cluster.resume(0);
    assert_eq!(clients.len(), count, "connections made while the node was stalled");
    for mut client in clients {
        client.write_all(b"PING\r\n").expect("the connection is open");
        client.set_read_timeout(Some(REPLY_TIMEOUT)).expect("set a socket option");
        let mut answer = [0; 7];
        client.read_exact(&mut answer).expect("a reply");
        assert_eq!(&answer, b"+PONG\r\n");
    }
}

/// Growing the file descriptor table stalls a multi-threaded process until every processor has
/// passed a quiescent state. Growing it to 1,000 clients can take a second in total.
#[test]
fn the_file_descriptor_table_is_sized_for_maxclients_at_startup() {
    let cluster = Cluster::single_node();
    let allowed = cluster.redis_cli(0, &["config", "get", "maxclients"]);
    let allowed: u64 = allowed.lines().last().and_then(|it| it.parse().ok()).expect("a number");
    let status = std::fs::read_to_string(format!("/proc/{}/status", cluster.pid(0)))
        .expect("the process is running");
    let size = status
        .lines()
        .find_map(|line| line.strip_prefix("FDSize:"))
        .expect("the Linux kernel provides this");
    let size: u64 = size.trim().parse().expect("a number");
    assert!(size > allowed, "a table of {size} for {allowed} clients");
}

#[test]
fn setting_the_allocators_purge_delay_keeps_the_pid_name_and_arguments() {
    let cluster = Cluster::single_node();
    let file = |name: &str| {
        std::fs::read(format!("/proc/{}/{name}", cluster.pid(0)))
            .expect("the process keeps its pid")
    };
    let environment = file("environ");
    let mut variables = environment.split(|byte| *byte == 0);
    assert!(variables.any(|it| it == b"MIMALLOC_PURGE_DELAY=10000"));
    assert_eq!(file("comm"), b"arakoon\n");
    let arguments = file("cmdline");
    assert!(arguments.split(|byte| *byte == 0).nth(1) == Some(b"serve"));
}

#[test]
fn a_master_without_descriptors_waits_to_read_old_entries_for_a_replica() {
    let mut cluster = Cluster::start_with("lease = \"10s\"\nlog_segment = \"1MiB\"");
    let (master, replica) = (cluster.master(), cluster.replica());
    let mut client = cluster.connect(master).expect("connect to the master");
    client.set_timeout(test_support::WAIT_TIMEOUT);
    cluster.stall(replica);
    // This is more than the master's cache of entries and the buffers of the connection hold.
    for _ in 0..60 {
        assert_eq!(client.call(&["SET", "key", &"x".repeat(900_000)]).expect("a reply"), Reply::OK);
    }
    // A write of the log or the store would not survive the limit.
    let size = || cluster.report(master).and_then(|it| it.number("disk_used_bytes"));
    eventually("the master has no file to create", || {
        let before = size();
        std::thread::sleep(Duration::from_secs(1));
        (size() == before).then_some(())
    });
    let pid = rustix::process::Pid::from_raw(cluster.pid(master) as i32);
    let set_limit = |limit| rustix::process::prlimit(pid, Resource::Nofile, limit).expect("set it");
    let before = set_limit(Rlimit { current: Some(3), ..getrlimit(Resource::Nofile) });
    cluster.resume(replica);
    cluster.wait_for_log(master, "until a file descriptor is free");
    set_limit(before);
    cluster.wait_until_caught_up(replica);
    assert_eq!(cluster.exit_status(master), None);
}
