//! Exports that are slow, interrupted or refused.

use std::io::{self, Read};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::process::Stdio;

use rustix::process::{Pid, Signal, kill_process};
use test_support::{Cluster, eventually};

use super::{
    Outcome, Server, arakoon, ask, check_rdb, command, export, file, master, redis_cli, write,
};

#[track_caller]
pub(super) fn assert_no_temporary_files(cluster: &Cluster) {
    for entry in std::fs::read_dir(file(cluster, ".")).expect("a directory") {
        let name = entry.expect("an entry").file_name().to_string_lossy().into_owned();
        assert!(!name.ends_with(".partial") && !name.ends_with(".store"), "{name}");
    }
}

/// Starts a node with that many values of 1 MB.
fn node_with(megabytes: usize) -> Cluster {
    let cluster = Cluster::single_node();
    let mut client = master(&cluster);
    for number in 0..megabytes {
        assert_eq!(ask(&mut client, &format!("SETRANGE {number} 999999 x")), ":1000000");
    }
    cluster
}

/// Returns the address of a proxy to `server` that serves two connections, and cuts each after 1 MB
/// of replies. An export uses the first to find the master.
fn cutting_proxy(server: &str) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let (address, server) = (listener.local_addr().expect("an address"), server.to_owned());
    std::thread::spawn(move || -> io::Result<()> {
        for client in listener.incoming().take(2) {
            let (mut client, node) = (client?, TcpStream::connect(&server)?);
            let (mut requests, mut forwarded) = (client.try_clone()?, node.try_clone()?);
            std::thread::spawn(move || {
                // Both ends are closed anyway when the copy stops.
                let _ =
                    (io::copy(&mut requests, &mut forwarded), forwarded.shutdown(Shutdown::Both));
            });
            io::copy(&mut node.take(1_000_000), &mut client)?;
            client.shutdown(Shutdown::Both).ok();
        }
        Ok(())
    });
    address.to_string()
}

#[test]
fn a_lost_connection_restarts_a_file_and_fails_a_pipe() {
    let cluster = node_with(3);
    let line =
        |file| format!("export --file {file} --connect {}", cutting_proxy(cluster.address(0)));
    arakoon(&cluster, &line("dump.rdb")).succeeds_with(&["starts again", "3 keys"]);
    check_rdb(&cluster, "dump.rdb").succeeds_with(&["Checksum OK"]);

    let piped = std::fs::File::create(file(&cluster, "piped")).expect("create the file");
    Outcome::of(command(&cluster, &line("-")).stdout(piped)).fails_with(&["is incomplete"]);
    check_rdb(&cluster, "piped").fails_with(&[]);
}

#[test]
fn a_failed_export_keeps_the_old_file() {
    let cluster = node_with(0);
    write(&cluster, "dump.rdb", "old");
    export(&cluster, "--file missing/dump.rdb").fails_with(&["cannot write missing/dump.rdb"]);
    export(&cluster, "--file .").fails_with(&["directory"]);
    let (_, unread) = io::pipe().expect("a pipe");
    let mut piped = command(&cluster, &format!("export --file - --connect {}", cluster.address(0)));
    Outcome::of(piped.stdout(unread)).fails_with(&["cannot write standard output"]);

    let silent = TcpListener::bind("127.0.0.1:0").expect("a free port");
    silent.set_nonblocking(true).expect("set the mode");
    let line =
        format!("export --file dump.rdb --connect {}", silent.local_addr().expect("an address"));
    let child = command(&cluster, &line).stderr(Stdio::piped()).spawn().expect("start the export");
    let _connection = eventually("the export connects", || silent.accept().ok());
    kill_process(Pid::from_child(&child), Signal::TERM).expect("send the signal");
    let output = child.wait_with_output().expect("the export ends");
    assert!(String::from_utf8_lossy(&output.stderr).contains("interrupted"), "{output:?}");
    assert_eq!(output.status.code(), Some(1));
    assert_eq!(std::fs::read_to_string(file(&cluster, "dump.rdb")).expect("a file"), "old");
    assert_no_temporary_files(&cluster);
}

#[test]
fn stalled_exports_are_limited_hold_up_nothing_and_end_with_their_clients() {
    // The data is larger than the socket buffers and the node's queue together.
    let cluster = node_with(24);
    let mut client = master(&cluster);
    let stalled = || {
        let mut command = redis_cli(&cluster, 0, "--rdb -");
        let spawned = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn();
        let mut child = spawned.expect("start redis-cli");
        let mut start = [0; 9];
        child.stdout.as_mut().expect("a pipe").read_exact(&mut start).expect("the file begins");
        assert_eq!(&start, b"REDIS0010");
        child
    };
    let (mut vanishing, denied) = (stalled(), stalled());
    export(&cluster, "--file dump.rdb").fails_with(&["already runs 2 exports"]);
    for line in ["FLUSHALL", "SAVE", "SET k v", "SAVE", "SET k w", "SAVE"] {
        assert_eq!(ask(&mut client, line), "+OK", "{line}");
    }

    vanishing.kill().and_then(|()| vanishing.wait()).expect("end redis-cli");
    eventually("there is room", || export(&cluster, "--file dump.rdb").succeeded.then_some(()));

    assert_eq!(ask(&mut client, "ACL SETUSER default -sync"), "+OK");
    let output = denied.wait_with_output().expect("redis-cli ends");
    assert!(!output.status.success() && output.stdout.len() < 24_000_000);
}

#[test]
fn a_library_that_only_valkey_loads_is_refused_for_redis() {
    let cluster = Cluster::single_node();
    for (name, code) in [
        ("alias", "server.register_function('a', function() return 1 end)"),
        ("plain", "local server = redis server.register_function('b', function() return 2 end)"),
    ] {
        let loaded =
            master(&cluster).call(&["FUNCTION", "LOAD", &format!("#!lua name={name}\n{code}")]);
        assert_eq!(loaded.expect("a reply"), resp::Reply::bulk(name));
    }
    for target in ["redis-7.0", "redis-7.2", "redis-8"] {
        export(&cluster, &format!("--file dump.rdb --target {target}"))
            .fails_with(&["1 library that uses `server` (\"alias\")", "--target valkey-7"]);
    }
    export(&cluster, "--file dump.rdb --target valkey-7").succeeds_with(&["2 function libraries"]);
    export(&cluster, "--file dump.rdb --drop-unsupported").succeeds_with(&["left out 1 library"]);
    assert_eq!(Server::load(&cluster, "dump.rdb").ask("FCALL b 0"), ":2");
}
