//! A client that speaks another protocol on the client port gets an error and is disconnected.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use test_support::{Cluster, eventually};

/// Sends the bytes, and returns everything that arrives until the node closes the connection.
fn until_closed(address: &str, bytes: &[u8]) -> String {
    let mut stream = TcpStream::connect(address).expect("connect to the node");
    stream.set_read_timeout(Some(Duration::from_secs(10))).expect("set the timeout");
    stream.write_all(bytes).expect("send the request");
    let mut received = Vec::new();
    match stream.read_to_end(&mut received) {
        Ok(_) => {}
        Err(error) if error.kind() == std::io::ErrorKind::ConnectionReset => {}
        Err(error) => panic!("{error}, not closed, after {:?}", String::from_utf8_lossy(&received)),
    }
    String::from_utf8_lossy(&received).into_owned()
}

#[test]
fn http_tls_and_garbage_get_an_error_and_are_disconnected() {
    let cluster = Cluster::single_node();
    let address = cluster.address(0);
    let hello = b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03aaaaaaaaaaaaaaaaaaaaaaaa";
    for (what, bytes) in [
        ("GET", &b"GET / HTTP/1.1\r\nHost: example\r\nAccept: */*\r\n\r\n"[..]),
        ("POST", b"POST / HTTP/1.1\r\nHost: example\r\nContent-Length: 10\r\n\r\nSET a 1\r\n"),
        ("HEAD", b"HEAD / HTTP/1.1\r\nHost: example\r\n\r\n"),
        ("OPTIONS", b"OPTIONS * HTTP/1.1\r\nHost: example\r\n\r\n"),
        ("TLS", hello),
        ("TLS 1.0", b"\x16\x03\x00\x00\x05hello"),
        ("a reply", b"*1\r\n+OK\r\n"),
        ("a long array", b"*99999999999\r\n"),
        ("a long string", b"*1\r\n$99999999999\r\n"),
        ("quotes", b"SET a \"b\r\n"),
    ] {
        let received = until_closed(address, bytes);
        assert!(received.starts_with("-ERR "), "{what}: {received:?}");
        assert!(received.ends_with("\r\n"), "{what}: {received:?}");
    }
    eventually("the node logs both protocols", || {
        let log = cluster.log(0);
        (log.contains("speaks HTTP") && log.contains("speaks TLS")).then_some(())
    });
    // None of the input was run as a command, and the node still serves other clients.
    assert_eq!(cluster.redis_cli(0, &["get", "a"]), "");
}
