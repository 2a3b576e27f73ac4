//! Imports an append-only file into the cluster that the clients use.

use anyhow::Context;
use bytes::BytesMut;
use resp::{Reply, encode_request};

use super::tally::Check;
use super::{Action, DATABASE, Operator};
use crate::injector::RunResult;

const ELEMENTS: usize = 300;

impl Operator<'_> {
    /// Forgets the option that the existing keys need, imports a damaged file, and then the right one.
    pub(super) fn import(&mut self) -> RunResult {
        self.await_writes()?;
        let key = format!("imported:{}", self.tally.taken(Action::Import));
        let elements: Vec<String> = (0..ELEMENTS).map(|_| self.rng.u32(..).to_string()).collect();
        let mut file = BytesMut::new();
        encode_request(&["SELECT", DATABASE], &mut file);
        // An import can complete although its tool fails, and is then repeated from its start.
        encode_request(&["DEL", &key], &mut file);
        elements.iter().for_each(|element| encode_request(&["RPUSH", &key, element], &mut file));
        let damaged = [&file[..], b"damage\r\n", &file[..]].concat();
        for (name, bytes) in [("intact.aof", &file[..]), ("damaged.aof", &damaged)] {
            std::fs::write(self.cluster().directory.join(name), bytes).context("cannot write")?;
        }

        let import = format!("import {} --file", self.connect_to_spared());
        self.be_refused(&format!("{import} intact.aof"), "or --merge to keep")?;
        self.be_refused(&format!("{import} damaged.aof --merge"), "othing was changed")?;
        self.await_writes()?;
        let length = self.ask(&format!("LLEN {key}"))?;
        self.check(Check::Refusal, length == Reply::Integer(0), || format!("{key} is imported"))?;

        // An open import refuses writes and stops expiry, which the clients' checks do not allow.
        let shared = self.injector.shared.clone();
        let paused = shared.gate.blocking_write();
        let outcome = self.succeed(&format!("{import} intact.aof --merge"))?;
        drop(paused);
        let list = self.ask(&format!("LRANGE {key} 0 -1"))?;
        let holds = list == Reply::Array(elements.into_iter().map(Reply::bulk).collect());
        self.check(Check::Advice, holds, || format!("{key} is {list:?}, but {outcome}"))
    }
}
