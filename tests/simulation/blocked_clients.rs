//! Checks clients that are blocked in commands such as BLPOP, once all faults have ended. Waiting
//! must write nothing to the log, timeouts must fire, and a later pop must not take an element
//! ahead of a blocked client.

use bytes::Bytes;

use crate::world::World;

/// The timeout that the blocked clients pass to XREADGROUP and BZPOPMIN.
const TIMEOUT_US: u64 = 400_000;
/// The interval at which replies are polled.
const POLL_US: u64 = 20_000;
/// How long a reply may take on a healed cluster with the slowest disks and network.
const REPLY_TIMEOUT_US: u64 = 15_000_000;

/// Returns whether the encoded commands in `items` come from the blocked clients that this module
/// tests. Only those clients use keys that start with `idle:`.
pub fn is_for_idle_client(items: &[u8]) -> bool {
    items.windows(5).any(|bytes| bytes == b"idle:")
}

impl World {
    /// Checks the behaviour of clients that wait in blocking commands such as BLPOP. Returns `None`
    /// without reporting a violation if a request is refused, for example because the master
    /// changed.
    pub fn check_blocked_clients(&mut self) -> Option<()> {
        let now_us = self.now_us;
        let master = self.machines.iter().position(|machine| {
            let until_us = machine.process.as_ref().map_or(0, |it| it.status.serving_until_us);
            machine.clock.now_us(now_us) < until_us
        })?;
        let created = self.send_commands(master, "XGROUP CREATE idle:stream group $ MKSTREAM");
        self.await_reply(created, "answered in time")?;
        let first = self.send_commands(master, "BLPOP idle:list 0");
        let (before, consumers) = (self.proposed_for_idle, self.rng.usize(2..6));
        let mut idle = Vec::new();
        for consumer in 0..consumers {
            let read = format!("XREADGROUP GROUP group {consumer} BLOCK 400 STREAMS idle:stream >");
            idle.push(self.send_commands(master, &read));
            idle.push(self.send_commands(master, "BZPOPMIN idle:list 0.4"));
            self.run_until(self.now_us + TIMEOUT_US / 8);
        }
        for connection in idle {
            if self.await_reply(connection, "blocked clients time out")? != "*-1\r\n" {
                self.violate("blocked clients time out", "an idle client got a result".to_owned());
            }
        }
        // Creating a consumer takes one log entry. Waiting must not add any more.
        let proposed = self.proposed_for_idle - before;
        if proposed > consumers {
            let what = format!("{proposed} proposals for {consumers} idle consumers");
            self.violate("idle clients write nothing", what);
        }
        let end = self.process(master)?.sessions.ends.get(&first)?;
        end.is_blocked().then_some(())?;
        let pushed = self.send_commands(master, "RPUSH idle:list job\r\nLPOP idle:list");
        self.send_commands(master, "MULTI\r\nLPOP idle:list\r\nEXEC");
        self.await_reply(pushed, "answered in time")?;
        self.await_reply(first, "blocked clients come first").map(drop)
    }

    /// Sends inline commands on a new connection, and returns the connection.
    fn send_commands(&mut self, node: usize, commands: &str) -> usize {
        let connection = self.connect(None, node);
        self.send_to_server(connection, Bytes::from(format!("{commands}\r\n")));
        connection
    }

    /// Runs the simulation until a connection has received bytes, and returns them. Returns `None`
    /// if the reply is an error or the connection closed.
    fn await_reply(&mut self, connection: usize, check: &'static str) -> Option<String> {
        let until_us = self.now_us + REPLY_TIMEOUT_US;
        while self.replies(connection).is_empty() {
            if self.now_us >= until_us {
                // A power cut removes the server's end of a connection without closing it.
                let node = self.connections[connection].node;
                self.process(node)?.sessions.ends.get(&connection)?;
                self.violate(check, format!("connection {connection} got no reply"));
            }
            if self.violation.is_some() || !self.connections[connection].open {
                return None;
            }
            self.run_until(self.now_us + POLL_US);
        }
        let text = String::from_utf8_lossy(self.replies(connection)).into_owned();
        Some(text).filter(|text| !text.starts_with('-'))
    }
}
