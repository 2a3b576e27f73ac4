//! A connection whose sending and receiving a test controls separately.

use std::io::ErrorKind;

use resp::Reply;
use test_support::{Client, Cluster, WAIT_TIMEOUT, eventually};

pub struct Wire(Client);

impl Wire {
    pub fn connect(cluster: &Cluster, member_id: usize) -> Wire {
        Wire(
            Client::connect(cluster.address(member_id), WAIT_TIMEOUT).expect("connect to the node"),
        )
    }

    /// Connects to an address, once that is open.
    pub fn to(address: &str) -> Wire {
        Wire(eventually("the port is open", || Client::connect(address, WAIT_TIMEOUT).ok()))
    }

    /// Returns the client, with a new deadline.
    pub fn client(&mut self) -> &mut Client {
        self.0.set_timeout(WAIT_TIMEOUT);
        &mut self.0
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
        let address = self.0.socket().peer_addr().expect("the socket is connected").to_string();
        let member_id = cluster.addresses().iter().position(|other| *other == address);
        Wire::connect(cluster, member_id.expect("a node of the cluster"))
    }

    /// Sends inline commands, separated by semicolons, in one write.
    pub fn send(&mut self, commands: &str) {
        let lines = commands.replace("; ", "\r\n") + "\r\n";
        self.client().send_bytes(lines.as_bytes()).expect("send the request");
    }

    /// Sends one command of any size.
    pub fn send_words<A: AsRef<[u8]>>(&mut self, words: &[A]) {
        self.client().send(words).expect("send the request");
    }

    /// Returns the next reply, or `None` if the connection was closed.
    pub fn try_reply(&mut self) -> Option<Reply> {
        let is_failure =
            |kind| matches!(kind, ErrorKind::WouldBlock | ErrorKind::TimedOut | ErrorKind::Other);
        match self.client().receive() {
            Err(error) if is_failure(error.kind()) => panic!("no valid reply: {error}"),
            reply => reply.ok(),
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
