//! Long reads share the node, and end with their clients.

use std::io::Write;
use std::net::TcpStream;

use resp::Reply;
use test_support::{Cluster, eventually};

use crate::wire::Wire;

/// Reads that take minutes or never end.
fn slow_reads() -> [String; 3] {
    [
        format!("KEYS *{}b", "a".repeat(3000)),
        format!("FT.AGGREGATE i * FILTER 0{}", "*@n".repeat(20_000)),
        "EVAL_RO \"while true do end\" 0".to_owned(),
    ]
}

fn start() -> (Cluster, Wire) {
    let cluster = Cluster::single_node();
    let mut wire = Wire::to_master(&cluster);
    let fill =
        "for i = 1, 6000 do redis.call('HSET', i .. string.rep('a', i % 4 * 1300), 'n', i) end";
    wire.send_words(&["EVAL", fill, "0"]);
    assert_eq!(wire.reply(), Reply::Null);
    assert_eq!(wire.ask("CONFIG SET script-max-instructions 10000000000"), Reply::OK);
    let create = "FT.CREATE i PREFIX 3 1 2 3 SCHEMA n NUMERIC";
    eventually("the index is created", || (wire.ask(create) == Reply::OK).then_some(()));
    (cluster, wire)
}

#[test]
fn slow_reads_hold_up_no_other_read_and_stop_when_their_clients_leave() {
    let (cluster, mut wire) = start();
    let send = |read: &String| {
        let mut client = TcpStream::connect(cluster.address(0)).expect("connect to the node");
        write!(client, "{read}\r\n").expect("send the request");
        client
    };
    let slow: Vec<TcpStream> = slow_reads().iter().cycle().take(9).map(send).collect();
    wire.await_info("connected_clients", 10);
    for _ in 0..2 {
        assert_eq!(wire.ask("KEYS 4"), Reply::Array(vec![Reply::bulk("4")]));
        assert_eq!(wire.ask("EVAL_RO \"for _ = 1, 1e6 do end\" 0"), Reply::Null);
    }
    let timed = wire.ask(&format!("{} TIMEOUT 50", slow_reads()[1]));
    assert_eq!(timed, Reply::error("SEARCH_TIMEOUT Timeout limit was reached"));
    for client in slow {
        client.set_nonblocking(true).expect("the connection is open");
        assert!(client.peek(&mut [0]).is_err(), "a slow read has ended early");
    }
    // A connection stays until its read has stopped.
    wire.await_info("connected_clients", 1);
}
