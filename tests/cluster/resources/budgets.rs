//! Expensive commands from many clients at once.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::time::Instant;

use resp::Reply;
use test_support::{Client, Cluster, WAIT_TIMEOUT, eventually, peak_memory_mib, run_alone};

fn connect(cluster: &Cluster) -> Client {
    Client::connect(cluster.address(cluster.master()), WAIT_TIMEOUT).expect("connect to the node")
}

fn call(client: &mut Client, line: &str) -> Reply {
    client.call(&line.split(' ').collect::<Vec<_>>()).expect("a reply")
}

/// Together the transactions need far more work than one log entry may do, so most are deferred to
/// a later entry at least once.
#[test]
fn concurrent_transactions_get_the_results_that_each_gets_alone() {
    run_alone();
    let cluster = Cluster::start_with("lease = \"2s\"");
    let mut first = connect(&cluster);
    call(&mut first, "SETRANGE large 1000000 x");
    let exists = format!("EXISTS{}", " large".repeat(2000));
    let mut clients: Vec<Client> = (0..60).map(|_| connect(&cluster)).collect();
    for client in &mut clients {
        for line in ["MULTI", &exists, "INCR views"] {
            call(client, line);
        }
    }
    clients.iter_mut().for_each(|client| client.send(&["EXEC"]).expect("send the request"));
    let view_number = |client: &mut Client| match client.receive().expect("a reply") {
        Reply::Array(both) => match both[..] {
            [Reply::Integer(2000), Reply::Integer(views)] => views,
            _ => panic!("{both:?}"),
        },
        other => panic!("{other:?}"),
    };
    let mut views: Vec<i64> = clients.iter_mut().map(view_number).collect();
    views.sort_unstable();
    assert_eq!(views, (1..=60).collect::<Vec<_>>());
}

#[test]
fn a_pipeline_of_writes_with_large_replies_holds_bounded_memory() {
    run_alone();
    let cluster = Cluster::single_node();
    let mut client = connect(&cluster);
    client.call(&[&b"RPUSH"[..], b"ring", &vec![b'x'; 8 << 20]]).expect("a reply");
    let mut socket = TcpStream::connect(cluster.address(0)).expect("connect to the node");
    socket.set_read_timeout(Some(WAIT_TIMEOUT)).expect("set the timeout");
    socket.write_all(&b"RPOPLPUSH ring ring\r\n".repeat(500)).expect("send the request");
    let mut lines = BufReader::new(socket).lines().map(|line| line.expect("a reply"));
    let refusal = lines.by_ref().take(2 * 100).find(|line| line.starts_with('-'));
    assert!(refusal.expect("a write hits the limit").contains("pipelined writes may hold 512 MiB"));
}

/// Each read from the engine makes a new copy of the row. If every element of these replies kept
/// its copy, a reply of 15 MB would take about 300 MB.
#[test]
fn the_elements_of_a_reply_do_not_keep_their_rows_in_memory() {
    run_alone();
    const ELEMENTS: usize = 200_000;
    let mut cluster = Cluster::single_node();
    let mut client = connect(&cluster);
    let members = |pattern: &str| -> String {
        (0..3000).map(|number| pattern.replace('#', &number.to_string())).collect()
    };
    for (command, pattern) in [("HSET h", " # 1"), ("SADD s", " m#"), ("ZADD z", " 1 m#")] {
        let line = format!("{command}{}", members(pattern));
        assert_eq!(call(&mut client, &line), Reply::Integer(3000));
    }
    let fields = (0..ELEMENTS).map(|number| format!(" {}", number % 3000));
    for line in [
        format!("HRANDFIELD h -{ELEMENTS}"),
        format!("SRANDMEMBER s -{ELEMENTS}"),
        format!("ZRANDMEMBER z -{ELEMENTS}"),
        format!("HMGET h{}", fields.collect::<String>()),
    ] {
        // A graceful stop flushes the store, and a start leaves the row cache empty.
        cluster.stop_all();
        cluster.start_all();
        let mut client = connect(&cluster);
        let before_mib = peak_memory_mib(cluster.pid(0)).expect("the node runs");
        for line in ["MULTI", "SET written 1", &line] {
            call(&mut client, line);
        }
        let Reply::Array(replies) = call(&mut client, "EXEC") else { panic!("EXEC failed") };
        assert!(matches!(&replies[1], Reply::Array(elements) if elements.len() == ELEMENTS));
        let grown_mib = peak_memory_mib(cluster.pid(0)).expect("the node runs") - before_mib;
        assert!(grown_mib < 150, "{line:.20} took {grown_mib} MiB");
    }
}

#[test]
fn large_writes_of_many_clients_wait_instead_of_failing() {
    run_alone();
    let cluster = Cluster::start_with("lease = \"2s\"");
    let value = vec![b'v'; 8 << 20];
    std::thread::scope(|scope| {
        for number in 0..24 {
            let (mut client, value) = (connect(&cluster), &value[..]);
            scope.spawn(move || {
                let reply = client.call(&[b"SET", format!("k{number}").as_bytes(), value]);
                assert_eq!(reply.expect("a reply"), Reply::OK);
            });
        }
    });
}

/// The unread replies exceed the budget above which large reads wait.
#[test]
fn only_large_replies_wait_for_slow_readers_and_only_on_the_master() {
    run_alone();
    let cluster = Cluster::start_with("lease = \"2s\"");
    let (master, mut client) = (cluster.master(), connect(&cluster));
    call(&mut client, "SETRANGE large 15000000 x");
    assert_eq!(call(&mut client, "CONFIG SET maxmemory-clients 128mb"), Reply::OK);
    // Clients that do not read at all would be closed.
    for mut slow in (0..80).map(|_| connect(&cluster)) {
        slow.send(&["GET", "large"]).expect("send the request");
        slow.set_timeout(WAIT_TIMEOUT);
        std::thread::spawn(move || {
            while std::io::Read::read_exact(&mut slow.socket(), &mut [0; 64 << 10]).is_ok() {
                std::thread::sleep(std::time::Duration::from_millis(50));
            }
        });
    }
    let mut waiting = eventually("a large read waits", || {
        let mut reader = connect(&cluster);
        reader.set_timeout(std::time::Duration::from_secs(2));
        reader.call(&["GET", "large"]).is_err().then_some(reader)
    });
    client.set_timeout(WAIT_TIMEOUT);
    assert_eq!(call(&mut client, "STRLEN large"), Reply::Integer(15_000_001));
    assert_eq!(call(&mut client, "GETRANGE large -1 -1"), Reply::bulk("x"));

    cluster.stall(master);
    eventually("another node is the master", || cluster.master_now());
    cluster.resume(master);
    waiting.set_timeout(std::time::Duration::from_secs(20));
    if let Err(error) = waiting.receive() {
        use std::io::ErrorKind::{TimedOut, WouldBlock};
        assert!(!matches!(error.kind(), TimedOut | WouldBlock), "the read still waits");
    }
}

/// Each transaction does a quarter of the work that an entry may do, so many are proposed again.
#[test]
fn a_write_that_does_not_fit_into_its_entry_is_not_overtaken() {
    run_alone();
    let cluster = Cluster::start_with("lease = \"2s\"");
    let mut observer = connect(&cluster);
    call(&mut observer, "SETRANGE large 1000000 x");
    let exists = format!("EXISTS{}", " large".repeat(2000));
    let mut clients: Vec<(Client, Reply)> = Vec::new();
    for _ in 0..40 {
        let mut client = connect(&cluster);
        let id = call(&mut client, "CLIENT ID");
        for line in ["MULTI", &exists, "INCR turn"] {
            call(&mut client, line);
        }
        clients.push((client, id));
    }
    // The script keeps the following entries from being applied until all transactions have arrived.
    let mut busy = connect(&cluster);
    let script = "redis.call('set', KEYS[1], 1) for i = 1, 2e7 do end";
    busy.send(&["EVAL", script, "1", "busy"]).expect("send the request");
    for (client, id) in &mut clients {
        let Reply::Integer(id) = id else { panic!("{id:?}") };
        client.send(&["EXEC"]).expect("send the request");
        let deadline = Instant::now() + WAIT_TIMEOUT;
        // The list shows the end of a transaction once its turn is over.
        while !format!("{:?}", call(&mut observer, &format!("CLIENT LIST ID {id}")))
            .contains("multi=-1")
        {
            assert!(Instant::now() < deadline, "EXEC does not arrive");
        }
    }
    for (turn, (client, _)) in (1..).zip(&mut clients) {
        let replies = [2000, turn].map(Reply::Integer).to_vec();
        assert_eq!(client.receive().expect("a reply"), Reply::Array(replies));
    }
}

/// The log returns each pop, because it finds nothing. That must not take all later pops back each time.
#[test]
fn returned_requests_on_one_key_enter_the_log_only_a_few_times() {
    const CLIENTS: u64 = 300;
    run_alone();
    let cluster = Cluster::start_with("lease = \"2s\"");
    let mut workers: Vec<Client> = (0..CLIENTS).map(|_| connect(&cluster)).collect();
    let (mut busy, mut producer) = (connect(&cluster), connect(&cluster));
    let logged_bytes = || {
        let report = cluster.report(cluster.master()).expect("the master replies");
        report.number("log_held_bytes").expect("the report has the field")
    };
    let before = logged_bytes();
    let script = "redis.call('set', KEYS[2], 1) for i = 1, 2e7 do end";
    busy.send(&["EVAL", script, "2", "jobs", "busy"]).expect("send the request");
    for worker in &mut workers {
        worker.send(&["BRPOP", "jobs", "0"]).expect("send the request");
    }
    busy.receive().expect("a reply");
    call(&mut producer, &format!("RPUSH jobs{}", " job".repeat(CLIENTS as usize)));
    for worker in &mut workers {
        assert_eq!(
            worker.receive().expect("a job"),
            Reply::Array(["jobs", "job"].map(Reply::bulk).to_vec())
        );
    }
    let bytes = logged_bytes() - before;
    assert!(bytes < 1000 * CLIENTS, "the log has grown by {bytes} bytes");
}
