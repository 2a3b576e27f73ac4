//! An HTTP gateway in front of the object store, which injects faults into single requests.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};

/// What happens to a request.
#[derive(Clone, Copy, Debug)]
pub enum Fate {
    Passes,
    /// The gateway replies with this status and error code itself.
    Answered(u16, &'static str),
    /// The store gets only half of the body, and both connections are closed.
    RequestCut,
    /// The store carries the request out, but the client gets no reply.
    ReplyLost,
    /// The client gets the reply without its last bytes.
    ReplyCut,
    /// The client gets the status 200 in place of 206.
    RangeAsWhole,
}

/// Starts a gateway, and returns its address. `decide` gets the head of each request in lower case.
pub fn start(store: &str, decide: impl FnMut(&str) -> Fate + Send + 'static) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("bind");
    let address = listener.local_addr().expect("an address").to_string();
    let (store, decide) = (store.to_owned(), Arc::new(Mutex::new(decide)));
    std::thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let (store, decide) = (store.clone(), decide.clone());
            let fate = move |head: &str| decide.lock().expect("not poisoned")(head);
            std::thread::spawn(move || serve(&client, &store, fate));
        }
    });
    address
}

/// Serves one request, and closes the connection.
fn serve(mut client: &TcpStream, store: &str, decide: impl Fn(&str) -> Fate) -> io::Result<()> {
    let (mut input, mut head) = (BufReader::new(client), String::new());
    while !head.ends_with("\r\n\r\n") {
        if input.read_line(&mut head)? == 0 {
            return Ok(());
        }
    }
    let lower = head.to_ascii_lowercase();
    let length = lower.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    let mut body = vec![0; length.unwrap_or(0)];
    input.read_exact(&mut body)?;
    let fate = decide(&lower);
    if let Fate::Answered(status, code) = fate {
        let text = format!("<Error><Code>{code}</Code></Error>");
        let fields = format!("Connection: close\r\nETag: \"1\"\r\nContent-Length: {}", text.len());
        return write!(client, "HTTP/1.1 {status} X\r\n{fields}\r\n\r\n{text}");
    }
    let mut server = TcpStream::connect(store)?;
    write!(server, "{}\r\nConnection: close\r\n\r\n", head.trim_end())?;
    if let Fate::RequestCut = fate {
        return server.write_all(&body[..body.len() / 2]);
    }
    server.write_all(&body)?;
    let mut reply = Vec::new();
    server.read_to_end(&mut reply)?;
    match fate {
        Fate::ReplyLost => Ok(()),
        Fate::ReplyCut => client.write_all(&reply[..reply.len().saturating_sub(10)]),
        Fate::RangeAsWhole if reply.starts_with(b"HTTP/1.1 206") => {
            client.write_all(&[b"HTTP/1.1 200", &reply[12..]].concat())
        }
        _ => client.write_all(&reply),
    }
}
