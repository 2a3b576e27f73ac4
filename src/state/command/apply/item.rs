//! Applies a client's command or transaction atomically, from cluster version 2 on.
//!
//! Each command or transaction has its own quota of work and memory. It is rolled back if it hits
//! a limit, if an assertion in it fails, if its user lacks the right to one of its commands, if
//! a command returns an error after changing data, or if a script lacks an answer of the master
//! ([`questions`]).
//! Reads inside a transaction can hit a limit, so every node runs them, even if no client waits for
//! their replies.

use std::cell::Cell;

use resp::Reply;

use super::{
    ApplyError, Applying, Ending, FAILED_AFTER_CHANGE, NOT_COUNTED, NotRun, admit_from_log,
    spec_of, unknown,
};
use crate::command::acl::{Metered, Reading};
use crate::command::admission::out_of_memory::{EXEC_OUT_OF_MEMORY, OUT_OF_MEMORY, needs_memory};
use crate::command::admission::{Action, Admitted, Rejection};
use crate::command::arakoon::feeds::update_streams_for;
use crate::command::batch::{Call, Item, Watch};
use crate::command::context::{ReadContext, WriteContext};
use crate::command::limits::{Rollback, over_budget, rolled_back};
use crate::command::outcome::{Failure, Outcome, settle};
use crate::command::parse::DB_OUT_OF_RANGE;
use crate::command::scripting::{self, LuaCall, questions};
use crate::command::spec::{Behaviour, Spec};
use crate::command::users::{Caller, DeniedIn};
use crate::keyspace::{Limit, Quota};
use crate::planted::{Bug, panic_if_planted, plants};
use crate::store::StoreError;

/// The fixed amount of work charged for loading function libraries, in steps (a step is one row or
/// 8 KiB of data). Library code runs while the command is parsed, where its work cannot be
/// measured.
const LIBRARY_LOAD_STEPS: u64 = 40_000;

/// `Ok` holds the reply of a command or transaction whose changes are kept. `Err` holds the error
/// reply if the changes must be rolled back.
pub(super) type Verdict = Result<Reply, Reply>;

impl Applying<'_> {
    /// Runs an item that the decoder has found to be a command or a transaction.
    pub(super) fn client_item(&mut self, item: &Item) -> Result<Ending, ApplyError> {
        match item {
            Item::Command(call) => self.command(call),
            Item::Transaction { watches, calls } => self.transaction(watches, calls),
            _ => unreachable!("the decoder accepts marks only on commands and transactions"),
        }
    }

    pub(super) fn command(&mut self, call: &Call) -> Result<Ending, ApplyError> {
        self.part = 0;
        self.atomically(|applying| applying.run_for_client(call, DeniedIn::TopLevel))
    }

    /// Runs a transaction. As in Redis, an ordinary error such as WRONGTYPE does not stop the other
    /// commands.
    pub(super) fn transaction(
        &mut self,
        watches: &[Watch],
        calls: &[Call],
    ) -> Result<Ending, ApplyError> {
        self.atomically(|applying| {
            let rules = applying.keyspace.rules();
            if applying.keyspace.maxmemory().is_out_of_memory
                && calls.iter().filter_map(spec_of).any(|spec| needs_memory(spec, rules))
            {
                return Ok(Err(EXEC_OUT_OF_MEMORY));
            }
            let scans = |call| spec_of(call).is_some_and(|spec| spec.does(Behaviour::Scans));
            applying.keyspace.begin_transaction(calls.iter().any(scans));
            match applying.watches_hold(watches) {
                Ok(true) => {}
                Ok(false) => return Ok(Ok(Reply::NullArray)),
                Err(error) => return applying.enforce_limits(Err(error.into())),
            }
            let mut replies = Vec::with_capacity(calls.len());
            for (position, call) in calls.iter().enumerate() {
                let spec = spec_of(call).ok_or_else(|| unknown(call))?;
                applying.part = position;
                if position > 0 {
                    // Each command stamps the keys that it writes with a new version number.
                    // Otherwise, after SWAPDB, two keys with the same name in different databases
                    // could have the same version.
                    applying.keyspace.next_item();
                }
                match applying.run_for_client(call, DeniedIn::Transaction)? {
                    Ok(error @ Reply::Error(_)) if spec.is_assertion() => return Ok(Err(error)),
                    Ok(reply) => replies.push(reply),
                    Err(error) => {
                        let reply = rolled_back(position, spec.name, &error);
                        applying.details.rollback =
                            Some(Rollback { position, name: spec.name, error });
                        return Ok(Err(reply));
                    }
                }
            }
            Ok(Ok(Reply::Array(replies)))
        })
    }

    fn atomically(
        &mut self,
        run: impl FnOnce(&mut Self) -> Result<Verdict, ApplyError>,
    ) -> Result<Ending, ApplyError> {
        self.keyspace.begin_item(self.tentative_quota);
        // A transaction continues after a missing answer, so that one attempt finds the questions
        // of all its scripts. Its verdict then means nothing, even if that is an error.
        let ending = match (run(self)?, questions::unanswered()) {
            (_, Some(questions)) => Ending::NotRun(NotRun::LacksAnswers(questions)),
            (Ok(reply), None) => Ending::Applied(reply),
            (Err(error), None) => Ending::RolledBack(error),
        };
        let keep = matches!(ending, Ending::Applied(_)) || plants(Bug::LimitKeepsWrites);
        self.held_bytes += self.keyspace.end_item(keep);
        if !keep {
            self.details.pending_counts.clear();
        }
        Ok(ending)
    }

    fn run_for_client(&mut self, call: &Call, context: DeniedIn) -> Result<Verdict, ApplyError> {
        match self.keyspace.is_importing() {
            true => self.run_during_import(call, context),
            false => self.run(call, context),
        }
    }

    /// Runs one command. `context` is what ACL LOG shows if the command is denied.
    pub(super) fn run(&mut self, call: &Call, context: DeniedIn) -> Result<Verdict, ApplyError> {
        let steps = Cell::new(0);
        let user = self.rights.restricted_user().map(|user| Metered { user, steps: &steps });
        let reading = Reading::of(self.keyspace.rules());
        let admitted = admit_from_log(call, user.map(|user| (user, reading)))?;
        if steps.get() > 0 {
            self.keyspace.meter().spend(steps.get());
            if let Err(error) = self.keyspace.meter().check() {
                return self.enforce_limits(Err(error.into()));
            }
        }
        let admitted = match admitted {
            Ok(admitted) => admitted,
            Err(Rejection { reply, denial: Some(denial), .. }) => {
                self.rights.note(context, *denial);
                return Ok(Err(reply));
            }
            Err(rejection) => return Ok(Ok(rejection.reply)),
        };
        let spec = admitted.spec();
        // The number of databases may have been lowered since the client selected this one.
        if usize::from(call.db) >= self.keyspace.databases() {
            return Ok(Err(DB_OUT_OF_RANGE));
        }
        if self.keyspace.maxmemory().is_out_of_memory && needs_memory(spec, self.keyspace.rules()) {
            return Ok(Err(OUT_OF_MEMORY));
        }
        if let Err(error) = update_streams_for(&mut self.keyspace, spec, &call.args) {
            return self.enforce_limits(Err(error.into()));
        }
        self.keyspace.select(call.db);
        let (changes, is_script) = (self.keyspace.changes(), spec.runs_lua());
        let outcome = self.run_handler(call, admitted, context)?;
        panic_if_planted(&call.args);
        self.note_awaited_deletion();
        // As in Redis, a script keeps what it wrote before it raised an error.
        let must_not_fail = self.keyspace.changes() != changes && !is_script;
        // The rollback leaves the id of AK.ONCE free for a retry after the script is loaded, or after
        // memory is freed.
        if self.is_once && is_script && has_error_reply(&outcome) {
            if self.keyspace.maxmemory().is_out_of_memory
                && self.keyspace.changes() == changes
                && has_oom_reply(&outcome)
            {
                return Ok(Err(settle(outcome)?));
            }
            let is_missing = scripting::is_missing(&self.keyspace.view(), spec, &call.args);
            match is_missing {
                Ok(true) => return Ok(Err(settle(outcome)?)),
                Ok(false) => {}
                Err(error) => return self.enforce_limits(Err(error.into_store_error().into())),
            }
        }
        let is_failed_assertion = matches!(outcome, Err(Failure::AssertionFailed(_)));
        let verdict = self.enforce_limits(outcome)?;
        self.has_failed_assertion = is_failed_assertion && verdict.is_ok();
        Ok(match verdict {
            Ok(Reply::Error(text)) if must_not_fail => {
                tracing::error!(command = spec.name, error = %text, "a command returned an error after changing data, so its changes were rolled back; please report this bug");
                Err(Reply::error(FAILED_AFTER_CHANGE))
            }
            Ok(reply) if spec.is_assertion() => Ok(reply),
            verdict => verdict.map(|reply| self.if_wanted(reply)),
        })
    }

    /// Builds the context of an admitted command, and runs its handler there.
    fn run_handler(
        &mut self,
        call: &Call,
        admitted: Admitted,
        place: DeniedIn,
    ) -> Result<Outcome, ApplyError> {
        let spec = admitted.spec();
        let (script, caller) = (LuaCall::of(spec, &call.args), self.caller(spec));
        let (is_script, keyspace) = (script.is_some(), &mut self.keyspace);
        if is_script {
            (self.observer.on_script)(script);
        }
        if spec.does(Behaviour::LoadsFunctions) {
            keyspace.meter().spend(LIBRARY_LOAD_STEPS);
        }
        keyspace.begin_command(is_script);
        let outcome = match admitted.action() {
            Action::Write { apply, .. } => {
                WriteContext::new(keyspace, caller.as_ref(), &self.scripts).run(apply, &call.args)
            }
            Action::Read(read) => {
                keyspace.effects().note_read(spec.keys_of(&call.args));
                let view = keyspace.view();
                let context = ReadContext::new(&view, caller.as_ref(), &self.scripts);
                let outcome = read(&context, &call.args);
                self.lookups = view.hits_and_misses();
                // A tentative read must not be answered with whatever fitted into its quota.
                let is_cut_short =
                    view.meter().exceeded().is_some() && self.tentative_quota.is_some();
                match outcome {
                    Err(Failure::Store(error)) => Err(error.into()),
                    _ if is_cut_short => Err(StoreError::OverBudget.into()),
                    outcome => outcome,
                }
            }
            Action::Connection(_) => {
                keyspace.publish(admitted.message().ok_or_else(|| unknown(call))?);
                Ok(NOT_COUNTED)
            }
        };
        if is_script {
            (self.observer.on_script)(None);
        }
        for denial in caller.iter().flat_map(Caller::take_denials) {
            self.rights.note(if is_script { DeniedIn::Script } else { place }, denial);
        }
        Ok(outcome)
    }

    /// Returns the caller for the context of a command, if it needs one.
    fn caller(&self, spec: &Spec) -> Option<Caller> {
        if spec.runs_lua() {
            let user = self.rights.user_of_scripts();
            let listing = self.once_calls.as_ref().map(|calls| Caller::listing(user, calls));
            return listing.or_else(|| Caller::of(user));
        }
        if !spec.does(Behaviour::NeedsCaller) {
            return None;
        }
        // Such a read shows only what the user's rules allow.
        if let Some(calls) = self.once_calls.as_ref().filter(|_| !spec.is_write()) {
            calls.borrow_mut().mark_incomplete();
        }
        Some(Caller::new(self.rights.user_of_scripts()))
    }

    /// Charges a command's reply to the meter. Returns `Ok(Err(_))`, which causes a rollback, if the
    /// command hit any limit.
    fn enforce_limits(&self, outcome: Outcome) -> Result<Verdict, ApplyError> {
        let meter = self.keyspace.meter();
        let exceeded = || meter.exceeded().map(|limit| over_budget(limit, meter.quota()));
        let reply = match outcome {
            Ok(reply) => reply,
            Err(Failure::Store(StoreError::OverBudget)) => {
                let of_view = || over_budget(Limit::Bytes, Quota::ITEM);
                return Ok(Err(exceeded().unwrap_or_else(of_view)));
            }
            Err(failure) if failure.rolls_back() => {
                return Ok(Err(failure.into_reply(self.keyspace.rules())?));
            }
            Err(failure) => failure.into_reply(self.keyspace.rules())?,
        };
        meter.hold(reply.memory_bytes() as u64);
        Ok(exceeded().map_or(Ok(reply), Err))
    }
}

fn has_error_reply(outcome: &Outcome) -> bool {
    match outcome {
        Ok(reply) => matches!(reply, Reply::Error(_)),
        Err(failure) => !matches!(failure, Failure::Store(_)),
    }
}

fn has_oom_reply(outcome: &Outcome) -> bool {
    match outcome {
        Ok(Reply::Error(text)) | Err(Failure::Refused(Reply::Error(text))) => {
            text.starts_with("OOM ")
        }
        _ => false,
    }
}
