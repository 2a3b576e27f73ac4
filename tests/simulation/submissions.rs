//! The way of a write from its session to the log, as in `server::session::handler`. It may wait for its
//! rows, for earlier requests with its keys, and for the phase of its kind of command.

use std::collections::BTreeMap;
use std::sync::Arc;

use arakoon::server::ClientSubmission;
use arakoon::server::blocking::phases::{Access, Permit};
use arakoon_replication::node::Input;
use arakoon_service::server::Claim;
use parking_lot::Mutex;

use crate::outcomes::Ticket;
use crate::world::{Event, World};

const LOAD_US_MAX: u64 = 30_000;

type Write = (ClientSubmission, Claim, Option<Access>);
type Admitted = (usize, ClientSubmission, Claim, Option<Permit>);

#[derive(Default)]
pub struct Submissions {
    /// The writes whose rows are being loaded, by connection number.
    loading: BTreeMap<usize, Write>,
    /// The writes that wait for nothing more, each with its connection number.
    admitted: Arc<Mutex<Vec<Admitted>>>,
}

impl World {
    pub fn pass_on(&mut self, node: usize, connection: usize, mut write: Write) {
        let is_cold = self.plan.cold_writes > 0.0 && self.chance(self.plan.cold_writes);
        if is_cold || write.2.is_some() {
            write.1.keep_place();
        }
        if !is_cold {
            return self.await_turn(node, connection, write);
        }
        self.tally("cold write");
        let (delay_us, generation) = (self.delay_us(LOAD_US_MAX), self.machines[node].generation);
        let Some(process) = self.process(node) else { return };
        process.sessions.submissions.loading.insert(connection, write);
        self.after(delay_us, Event::Loaded { node, generation, connection });
    }

    pub fn loaded(&mut self, node: usize, connection: usize) {
        let Some(process) = self.process(node) else { return };
        let write = process.sessions.submissions.loading.remove(&connection);
        self.await_turn(node, connection, write.expect("a connection has one write at a time"));
        self.wake_parked(node);
    }

    fn await_turn(&mut self, node: usize, connection: usize, (submission, claim, access): Write) {
        let Some(process) = self.process(node) else { return };
        let shared = Arc::downgrade(&process.sessions.shared());
        let admitted = Arc::downgrade(&process.sessions.submissions.admitted);
        claim.when_first(move |claim, _| {
            let admit = move |permit| {
                if let Some(admitted) = admitted.upgrade() {
                    admitted.lock().push((connection, submission, claim, permit));
                }
            };
            match access.zip(shared.upgrade()) {
                None => admit(None),
                Some((access, shared)) => shared.blocked.phases.enter(access, |it| admit(Some(it))),
            }
        });
    }

    /// Submits the writes that wait for nothing more, and those that have waited for them.
    pub fn submit_admitted(&mut self, node: usize) {
        let read_at_us = self.machines[node].clock.now_us(self.now_us);
        while let Some(process) = self.process(node) {
            process.sessions.shared().order.expire(read_at_us);
            let admitted = std::mem::take(&mut *process.sessions.submissions.admitted.lock());
            if admitted.is_empty() {
                return;
            }
            for (connection, submission, claim, permit) in admitted {
                let ticket = Ticket { connection, read_at_us, submitted_at_us: self.now_us };
                let respond = self.outcomes.respond(ticket);
                claim.submit(|claim| {
                    let respond = Box::new(move |outcome| {
                        drop(claim);
                        respond(outcome);
                        drop(permit);
                    });
                    self.input(node, Input::Submission(submission.for_driver(read_at_us, respond)));
                });
            }
        }
    }
}
