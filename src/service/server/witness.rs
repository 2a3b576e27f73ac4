//! Serves the clients of a witness, which has neither data nor users.
//!
//! It cannot check a login, so it accepts any AUTH, and shows only what a stranger may see: that it
//! runs, and how far its log has got.

use std::collections::VecDeque;
use std::future::Ready;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use resp::{DecodeError, Protocol, Reply, Request};

use super::connection::{ConnectionHandler, Step};
use crate::command::parse::is;
use crate::server::info;
use crate::server::{Backend, ClientRefusal, Shared};
use crate::status::NodeInfo;

/// Handles one connection to a witness.
pub struct WitnessHandler {
    shared: Arc<Shared>,
    backend: Arc<dyn Backend>,
}

impl WitnessHandler {
    /// Creates the handler for one client.
    pub fn new(shared: Arc<Shared>, backend: Arc<dyn Backend>) -> WitnessHandler {
        WitnessHandler { shared, backend }
    }

    fn info(&self) -> String {
        let mut node = NodeInfo {
            members: Vec::new(),
            master_address: None,
            ..self.backend.info_with_process()
        };
        node.health.disagreements = node.health.disagreements.concealed(&node.name);
        info::text(&[Bytes::from_static(b"arakoon")], &node, &self.shared, None)
    }
}

impl ConnectionHandler for WitnessHandler {
    type Ticket = Ready<()>;

    fn handle(&mut self, requests: &mut VecDeque<Request>, out: &mut BytesMut) -> Step<Ready<()>> {
        for request in requests.drain(..) {
            let reply = match request.arguments.first() {
                None => continue,
                Some(name) if is(name, "PING") => Reply::Simple("PONG".into()),
                Some(name) if is(name, "INFO") => Reply::bulk(self.info()),
                Some(name) if is(name, "AUTH") => Reply::OK,
                Some(_) => {
                    let reason =
                        "this node is a witness, which has no data; connect to another member";
                    ClientRefusal::ClusterDown(reason.into()).reply(None)
                }
            };
            reply.encode(Protocol::Resp2, out);
        }
        Step::Idle
    }

    fn resume(&mut self, (): (), _out: &mut BytesMut) {}

    fn is_authenticated(&self) -> bool {
        false
    }

    fn on_decode_error(&mut self, error: DecodeError, out: &mut BytesMut) {
        error.reply().encode(Protocol::Resp2, out);
    }
}
