//! Tests of TLS streams over loopback sockets.

use std::future::pending;
use std::io::{ErrorKind, Write};
use std::time::{Duration, Instant};

use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair};
use tempfile::TempDir;
use tokio::io::AsyncReadExt;
use tokio::net::TcpListener;
use tokio::time::timeout;

use super::*;
use crate::net::{BlockingStream, Stream};

const TIMEOUT: Duration = Duration::from_secs(60);

/// Returns a server whose certificate is self-signed as by `openssl req -x509`, and the options of
/// a client that trusts it.
fn server(dir: &TempDir) -> (Endpoint, ClientTlsOptions) {
    let (cert, key) = (dir.path().join("cert"), dir.path().join("key"));
    let mut params = CertificateParams::new(["127.0.0.1".to_owned()]).expect("a host");
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let pair = KeyPair::generate().expect("a key");
    std::fs::write(&cert, params.self_signed(&pair).expect("signed").pem()).expect("written");
    std::fs::write(&key, pair.serialize_pem()).expect("written");
    let options = ClientTlsOptions { ca: Some(cert.clone()), ..ClientTlsOptions::default() };
    let purpose = Purpose::Clients { ca: Some(cert.clone()), clients: None };
    let files = CredentialFiles { cert, key, name: "127.0.0.1".to_owned(), purpose };
    (Endpoint::start(files, 1).expect("the files are valid"), options)
}

/// Returns the client's and the server's end of a new connection.
async fn connect(server: &Endpoint, options: &ClientTlsOptions) -> [std::io::Result<Stream>; 2] {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("bound").to_string();
    let client = Stream::connect(&address).await.expect("connected");
    let accepted = Stream::accept(listener.accept().await.expect("accepted").0).expect("open");
    let tls = ClientTls::load(options).expect("the files are valid");
    tokio::join!(client.start_tls(&tls, &address), server.accept(accepted, pending())).into()
}

#[tokio::test]
async fn bytes_that_a_full_socket_left_in_the_buffer_are_flushed() {
    let dir = TempDir::new().expect("a directory");
    let (endpoint, options) = server(&dir);
    let [client, mut server] = connect(&endpoint, &options).await.map(|it| it.expect("TLS"));
    let (_reader, writer) = client.into_split();
    let mut sent = Vec::new();
    while !writer.needs_flush() {
        let piece = [sent.len() as u8; 1001];
        assert_eq!(writer.try_send(&piece), piece.len());
        sent.extend(piece);
    }
    assert_eq!(writer.try_send(b"more"), 0);

    let mut received = vec![0; sent.len()];
    // Small reads leave records waiting in the reader's own buffer.
    let read = async {
        for piece in received.chunks_mut(700) {
            server.read_exact(piece).await.expect("received");
        }
    };
    let both = timeout(TIMEOUT, async { tokio::join!(writer.send(&[]), read) });
    both.await.expect("in time").0.expect("flushed");
    assert!(received == sent);
}

#[tokio::test]
async fn a_client_verifies_the_authority_and_the_name() {
    let dirs = [(); 2].map(|()| TempDir::new().expect("a directory"));
    let ((endpoint, trusting), (_, foreign)) = (server(&dirs[0]), server(&dirs[1]));
    let named = ClientTlsOptions { server_name: Some("db.example".to_owned()), ..trusting };
    let [client, _] = connect(&endpoint, &named).await;
    let error = client.expect_err("the name differs").to_string();
    assert!(error.ends_with("is not valid for db.example, but only for 127.0.0.1"), "{error}");
    let [client, _] = connect(&endpoint, &foreign).await;
    assert_eq!(client.expect_err("the authority differs").kind(), ErrorKind::InvalidData);
    let [client, _] = connect(&endpoint, &ClientTlsOptions { insecure: true, ..foreign }).await;
    assert!(client.expect("nothing is verified").is_tls());
}

#[test]
fn a_blocking_handshake_says_how_the_server_failed() {
    let options = ClientTlsOptions { insecure: true, ..ClientTlsOptions::default() };
    let tls = ClientTls::load(&options).expect("there are no files");
    for (reply, kind, text) in [
        (Some(&b""[..]), ErrorKind::UnexpectedEof, "closed during the TLS handshake"),
        (Some(b"-ERR Protocol error\r\n"), ErrorKind::InvalidData, "does not use TLS"),
        (None, ErrorKind::TimedOut, "timed out"),
    ] {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("a free port");
        let address = listener.local_addr().expect("bound").to_string();
        let stream = BlockingStream::connect(&address, Instant::now() + TIMEOUT).expect("open");
        let (mut socket, _) = listener.accept().expect("accepted");
        if let Some(reply) = reply {
            socket.write_all(reply).expect("sent");
            socket.shutdown(std::net::Shutdown::Write).expect("closed");
        }
        let deadline = Instant::now() + reply.map_or(Duration::from_millis(50), |_| TIMEOUT);
        let error = stream.start_tls(&tls, &address, deadline).expect_err("there is no TLS");
        assert!(error.kind() == kind && error.to_string().contains(text), "{error:?}");
    }
}
