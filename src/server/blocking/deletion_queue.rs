//! Back-pressure for AK.DELRANGE and AK.DELPREFIX.
//!
//! The keyspace refuses a large range deletion while [`REMOVALS_MAX`] are in progress. So that a
//! command's result does not depend on other clients, a session first reserves one slot for each
//! range deletion that it is about to submit. A slot is taken by a reservation until the entry is
//! applied, and from then on by the removal in the store. Sessions get slots in order of arrival.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;

use crate::keyspace::REMOVALS_MAX;
use crate::server::clients::registry::Client;

/// The sessions of one node that hold slots or wait for them.
#[derive(Default)]
pub struct DeletionQueue(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    reserved: usize,
    next_ticket: u64,
    /// By ticket number. A session without a connection is not woken, and polls.
    waiting: BTreeMap<u64, Option<Arc<Client>>>,
}

impl State {
    fn wake_first(&self) {
        if let Some((_, Some(client))) = self.waiting.first_key_value() {
            client.call();
        }
    }
}

impl DeletionQueue {
    /// Joins the end of the queue.
    pub fn join(&self, client: Option<Arc<Client>>) -> Ticket {
        let mut state = self.0.lock();
        let number = state.next_ticket;
        state.next_ticket += 1;
        state.waiting.insert(number, client);
        Ticket { state: self.0.clone(), number, slots: 0 }
    }
}

/// A position in the queue, and later the reserved slots. Dropping it releases both.
pub struct Ticket {
    state: Arc<Mutex<State>>,
    number: u64,
    slots: usize,
}

impl Ticket {
    /// Reserves the slots if this ticket is first and enough are free, and returns whether it holds
    /// them. `in_progress` counts the removals in the store. A request for more slots than exist
    /// waits for all of them.
    pub fn reserve(&mut self, slots: usize, in_progress: impl FnOnce() -> usize) -> bool {
        if self.slots > 0 {
            return true;
        }
        let state = self.state.lock();
        if state.waiting.keys().next() != Some(&self.number) {
            return false;
        }
        // Reservations are read before the store, so a slot that passes from one to the other is
        // counted at least once. Only the first ticket adds reservations.
        let (reserved, slots) = (state.reserved, slots.min(REMOVALS_MAX));
        drop(state);
        if reserved + in_progress() + slots > REMOVALS_MAX {
            return false;
        }
        let mut state = self.state.lock();
        state.waiting.remove(&self.number);
        state.reserved += slots;
        self.slots = slots;
        state.wake_first();
        true
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        let mut state = self.state.lock();
        state.waiting.remove(&self.number);
        state.reserved -= self.slots;
        state.wake_first();
    }
}
