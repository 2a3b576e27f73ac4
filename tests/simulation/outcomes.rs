//! Collects the results of submitted writes, and detects a callback that is dropped without being
//! called.

use std::sync::{Arc, Mutex};

use arakoon::node::Outcome;
use arakoon::node::Respond;

/// Identifies a submitted write by its connection and the time of submission.
#[derive(Clone, Copy, Debug)]
pub struct Ticket {
    pub connection: usize,
    /// The submission time on the node's boot clock.
    pub read_at_us: u64,
    /// The submission time in simulated real time.
    pub submitted_at_us: u64,
}

/// A submitted write and its result. `None` means that the callback was dropped without being
/// called.
type Completion = (Ticket, Option<Outcome>);

/// The write results that nodes have reported and the simulator has not processed yet.
#[derive(Clone, Default)]
pub struct Outcomes {
    list: Arc<Mutex<Vec<Completion>>>,
}

struct Responder {
    ticket: Ticket,
    outcomes: Outcomes,
    completed: bool,
}

impl Drop for Responder {
    fn drop(&mut self) {
        if !self.completed {
            self.outcomes.push(self.ticket, None);
        }
    }
}

impl Outcomes {
    fn push(&self, ticket: Ticket, outcome: Option<Outcome>) {
        self.list.lock().expect("the lock is not poisoned").push((ticket, outcome));
    }

    pub fn take(&self) -> Vec<(Ticket, Option<Outcome>)> {
        std::mem::take(&mut self.list.lock().expect("the lock is not poisoned"))
    }

    pub fn respond(&self, ticket: Ticket) -> Respond {
        let mut responder = Responder { ticket, outcomes: self.clone(), completed: false };
        Box::new(move |outcome| {
            responder.completed = true;
            responder.outcomes.push(responder.ticket, Some(outcome));
        })
    }
}
