//! A connection whose sending and receiving a test controls separately.

use std::io::{Read, Write};
use std::net::TcpStream;

use bytes::BytesMut;
use resp::{Reply, ReplyDecoder, encode_request};
use test_support::{Cluster, WAIT_TIMEOUT, eventually};

pub struct Wire {
    pub stream: TcpStream,
    decoder: ReplyDecoder,
    received: BytesMut,
}

impl Wire {
    pub fn connect(cluster: &Cluster, member_id: usize) -> Wire {
        let stream = TcpStream::connect(cluster.address(member_id)).expect("connect to the node");
        stream.set_read_timeout(Some(WAIT_TIMEOUT)).expect("set a socket option");
        stream.set_write_timeout(Some(WAIT_TIMEOUT)).expect("set a socket option");
        stream.set_nodelay(true).expect("set a socket option");
        Wire { stream, decoder: ReplyDecoder::new(64 << 20, 1 << 20), received: BytesMut::new() }
    }

    /// Connects to the master, once the cluster version allows collection commands.
    pub fn to_master(cluster: &Cluster) -> Wire {
        eventually("the cluster takes lists", || {
            let mut wire = Wire::connect(cluster, cluster.master());
            matches!(wire.ask("RPUSH ready x"), Reply::Integer(_)).then_some(wire)
        })
    }

    /// Opens another connection to the same node.
    pub fn another(&self, cluster: &Cluster) -> Wire {
        let address = self.stream.peer_addr().expect("the socket is connected").to_string();
        let member_id = cluster.addresses().iter().position(|other| *other == address);
        Wire::connect(cluster, member_id.expect("a node of the cluster"))
    }

    /// Sends inline commands, separated by semicolons, in one write.
    pub fn send(&mut self, commands: &str) {
        let lines = commands.replace("; ", "\r\n") + "\r\n";
        self.stream.write_all(lines.as_bytes()).expect("send the request");
    }

    /// Sends one command of any size.
    pub fn send_words<A: AsRef<[u8]>>(&mut self, words: &[A]) {
        let mut request = BytesMut::new();
        encode_request(words, &mut request);
        self.stream.write_all(&request).expect("send the request");
    }

    /// Returns the next reply, or `None` if the connection was closed.
    pub fn try_reply(&mut self) -> Option<Reply> {
        let mut bytes = [0; 1 << 16];
        loop {
            if let Some(reply) = self.decoder.decode(&mut self.received).expect("RESP") {
                return Some(reply);
            }
            match self.stream.read(&mut bytes) {
                Err(error) if error.kind() == std::io::ErrorKind::WouldBlock => panic!("no reply"),
                Ok(0) | Err(_) => return None,
                Ok(count) => self.received.extend_from_slice(&bytes[..count]),
            }
        }
    }

    pub fn reply(&mut self) -> Reply {
        self.try_reply().expect("the connection stays open")
    }

    /// Sends as [`Wire::send`] does, and returns the last reply.
    pub fn ask(&mut self, commands: &str) -> Reply {
        self.send(commands);
        let mut replies: Vec<Reply> = commands.split("; ").map(|_| self.reply()).collect();
        replies.pop().expect("there is a command")
    }

    /// Returns a field of INFO.
    pub fn info(&mut self, field: &str) -> String {
        let Reply::Bulk(text) = self.ask("INFO everything") else { panic!("INFO failed") };
        let text = String::from_utf8_lossy(&text);
        let value = text.lines().find_map(|line| line.strip_prefix(field)?.strip_prefix(':'));
        value.unwrap_or_else(|| panic!("INFO has no {field}")).to_owned()
    }

    /// Waits until a field of INFO shows this number.
    pub fn await_info(&mut self, field: &str, number: usize) {
        let expected = number.to_string();
        eventually(&format!("{field} is {number}"), || {
            (self.info(field) == expected).then_some(())
        });
    }
}
