//! Applies a command or transaction that was sent with AK.ONCE.
//!
//! An id is used up by any reply that depends on the data, also by an error or a failed assertion.
//! A delayed earlier attempt can therefore not contradict the reply that the client has. The id
//! stays free if a limit, a missing right or script, an import or WATCH kept the request from
//! running, so that the client can remove the cause and send it again.
//!
//! From cluster version 3 on, a repeat gets the stored reply only if its user may still do what the
//! first attempt did.

use std::cell::Cell;
use std::rc::Rc;

use resp::Reply;

use super::{ApplyError, Applying, Ending, Replies};
use crate::command::acl::{Metered, Reading};
use crate::command::admission::Resolved;
use crate::command::arakoon::once::needs::Needs;
use crate::command::arakoon::once::record;
use crate::command::batch::{Item, OnceMark};
use crate::command::users::DeniedIn;

/// How many expired ids each request may delete. It exceeds 1 so that deletion keeps up with any
/// rate of new ids. All nodes must use the same value.
const DELETED_PER_REQUEST: u16 = 2;

const RULES_CHANGED: &str = "APPLIED the write with this id has run, but its reply is withheld, \
     because the user's rules have changed since; do not send it again";

impl Applying<'_> {
    pub(super) fn once(&mut self, mark: &OnceMark, item: &Item) -> Result<Ending, ApplyError> {
        self.keyspace.delete_expired_once_ids(DELETED_PER_REQUEST)?;
        let ending = match self.keyspace.once_record(&mark.id)? {
            Some(stored) => {
                let (reply, needs) = record::reply_to_repeat(mark, &stored)?;
                self.held_bytes += reply.memory_bytes() as u64;
                self.check_repeat(item, &needs)
                    .map_or_else(Ending::RolledBack, |()| Ending::Applied(reply))
            }
            None => self.run_and_store(mark, item)?,
        };
        Ok(self.drop_unwanted(ending))
    }

    fn check_repeat(&mut self, item: &Item, needs: &Needs) -> Result<(), Reply> {
        let user = self
            .rights
            .restricted_user()
            .filter(|_| self.keyspace.rules().checks_rights_of_repeats);
        let Some(user) = user else { return Ok(()) };
        let nested = match needs {
            Needs::Calls(calls) => &calls[..],
            Needs::SameRules(hash) if *hash == user.hash_of_rights() => &[],
            Needs::SameRules(_) => return Err(Reply::error(RULES_CHANGED)),
        };
        let own = match item {
            Item::Command(call) => std::slice::from_ref(call),
            Item::Transaction { calls, .. } => &calls[..],
            _ => &[],
        };
        let all = own.iter().map(|call| &call.args).chain(nested);
        let is_valid = |call: &Resolved| call.spec().check_arity(call.args()).is_ok();
        let calls = all.filter_map(|args| Resolved::find(args)).filter(is_valid);
        let steps = Cell::new(0);
        let checked = Metered { user, steps: &steps }.check_all(calls, Reading::Current);
        self.keyspace.meter().spend(steps.get());
        checked.map_err(|denial| {
            let reply = denial.reply();
            self.rights.note(DeniedIn::TopLevel, denial);
            reply
        })
    }

    fn run_and_store(&mut self, mark: &OnceMark, item: &Item) -> Result<Ending, ApplyError> {
        // Every node stores the reply, so every node needs it.
        let wanted = std::mem::replace(&mut self.wanted, Replies::Wanted);
        (self.is_once, self.has_failed_assertion) = (true, false);
        self.once_calls = self.keyspace.rules().checks_rights_of_repeats.then(Rc::default);
        let ending = self.client_item(item)?;
        (self.wanted, self.is_once) = (wanted, false);
        let calls = self.once_calls.take().map(|calls| calls.take()).unwrap_or_default();
        let uses_id = match (&ending, item) {
            (Ending::Applied(Reply::NullArray), Item::Transaction { .. }) => false,
            (Ending::Applied(_), _) => true,
            _ => self.has_failed_assertion,
        };
        let old_record = self.record_of_unanswered(&ending);
        if let Some(reply) = old_record.as_ref().or(ending.reply()).filter(|_| uses_id) {
            let is_complete = self.details.pending_counts.is_empty();
            let needs = calls.into_needs(self.rights.user_of_scripts());
            let record = record::encode(mark, is_complete.then_some(reply), &needs);
            self.held_bytes += record.len() as u64;
            self.keyspace.put_once_record(mark.id, record);
        }
        Ok(ending)
    }
}
