//! How cluster versions 0 and 1 apply a client's item. Old logs replay through this code, and a cluster uses it until
//! its version is raised, so its effects on the rows must never change.
//!
//! The items of an entry share one budget here, and a read that exceeds it does not roll its transaction back.

use resp::Reply;

use super::{
    ApplyError, Applying, CountedLater, HALF_DONE, NOT_COUNTED, Replies, admit_from_log, spec_of,
    unknown,
};
use crate::command::admission::Action;
use crate::command::batch::{Call, LEVEL_BOUNDED, Watch};
use crate::command::limits::in_version_1;
use crate::command::outcome::{ASSERT_FAILED, run_read};
use crate::command::scripting::LuaCall;
use crate::command::size_estimate::{ENTRY_CHARGE_MAX, of_values};
use crate::command::spec::Spec;
use crate::keyspace::{Allowance, ReadError};
use crate::planted::panic_if_planted;

/// The limit on the results of one transaction, in bytes.
const TRANSACTION_RESULTS_MAX: usize = 512 << 20;
/// The limit on the results of an entry's items of level [`LEVEL_BOUNDED`] or higher, in bytes. An item
/// that would exceed it is refused. All nodes must use the same value.
const RESULTS_MAX: usize = TRANSACTION_RESULTS_MAX + ENTRY_CHARGE_MAX;
/// The limit on the replies to the reads of one transaction, in bytes.
const TRANSACTION_REPLY_BYTES_MAX: u64 = 64 << 20;
/// The limit on the replies to all reads of one entry, in bytes.
const ENTRY_REPLY_BYTES_MAX: u64 = 512 << 20;
/// The number of rows that the reads of one transaction may examine.
const TRANSACTION_STEPS_MAX: u64 = 100_000;
/// The number of rows that all reads of one entry may examine.
const ENTRY_STEPS_MAX: u64 = 200_000;
/// The number of rows that one assertion may examine before it fails, including those of expired or
/// deleted keys. All nodes must use the same value.
const ASSERTION_STEPS_MAX: u64 = 100_000;

const TRY_LATER: &str = "TRYAGAIN the results of the commands that were committed together with this one are \
     too large; nothing was changed";
const TOO_LARGE: &str = "ERR the results of the transaction exceed 512 MiB; nothing was changed";

/// The budget that the items of one entry share.
pub(super) struct SharedBudget {
    /// Each command can be undone, not only transactions that need it anyway.
    in_parts: bool,
    /// What the reads of all its transactions may cost yet; counted only where replies are wanted.
    room: Allowance,
    /// What the results of its items of a bounded level come to; the same on every node.
    results: usize,
}

impl SharedBudget {
    pub(super) fn new(in_parts: bool) -> SharedBudget {
        let room = Allowance { steps: ENTRY_STEPS_MAX, reply_bytes: ENTRY_REPLY_BYTES_MAX };
        SharedBudget { in_parts, room, results: 0 }
    }
}

/// What became of a call.
enum Ran {
    Replied(Reply),
    /// It was not run: the results of the entry would be too large. So many bytes are its own.
    TooLarge(usize),
    /// It answered an error after a change, which is to be undone.
    HalfDone,
}

impl Applying<'_> {
    pub(super) fn command_v1(&mut self, call: &Call) -> Result<Reply, ApplyError> {
        self.part = 0;
        if self.shared.in_parts {
            self.keyspace.begin_part();
        }
        let ran = self.run_v1(call, &mut Allowance::UNLIMITED.to_owned())?;
        match ran {
            Ran::HalfDone => self.keyspace.undo_part(),
            _ if self.shared.in_parts => self.keyspace.keep_part(),
            _ => {}
        }
        Ok(match ran {
            Ran::Replied(reply) => self.if_wanted(in_version_1(reply)),
            Ran::TooLarge(_) => Reply::error(TRY_LATER),
            Ran::HalfDone => Reply::error(HALF_DONE),
        })
    }

    /// All commands or, when a watched key has changed, an assertion answers an error, the results are too
    /// large or a command is half done, none. Any other command that fails does not keep the others from being run.
    pub(super) fn transaction_v1(
        &mut self,
        watches: &[Watch],
        calls: &[Call],
    ) -> Result<Reply, ApplyError> {
        if !self.watches_hold(watches)? {
            return Ok(Reply::NullArray);
        }
        let bounded = self.level >= LEVEL_BOUNDED;
        let undoable = bounded || self.shared.in_parts || calls.iter().any(asserts);
        if undoable {
            self.keyspace.begin_part();
        }
        let mut room = Allowance {
            steps: self.shared.room.steps.min(TRANSACTION_STEPS_MAX),
            reply_bytes: self.shared.room.reply_bytes.min(TRANSACTION_REPLY_BYTES_MAX),
        };
        let (before, results) = (room, self.shared.results);
        let later = self.counted_later.len();
        let mut replies = Vec::with_capacity(calls.len());
        let mut refusal = None;
        for call in calls {
            self.part = replies.len();
            if bounded && !replies.is_empty() {
                // Two databases may change places, and then a key of one must not have the version
                // that the other's has.
                self.keyspace.next_item();
            }
            match self.run_v1(call, &mut room)? {
                Ran::Replied(reply) if asserts(call) && self.undoes(&reply) => {
                    refusal = Some(reply);
                    break;
                }
                Ran::Replied(reply) => replies.push(self.if_wanted(in_version_1(reply))),
                Ran::TooLarge(bytes) => {
                    let own = self.shared.results - results + bytes;
                    let alone = own > TRANSACTION_RESULTS_MAX;
                    refusal = Some(Reply::error(if alone { TOO_LARGE } else { TRY_LATER }));
                    break;
                }
                Ran::HalfDone => {
                    refusal = Some(Reply::error(HALF_DONE));
                    break;
                }
            }
        }
        self.shared.room.steps -= before.steps - room.steps;
        self.shared.room.reply_bytes -= before.reply_bytes - room.reply_bytes;
        if let Some(refusal) = refusal {
            self.keyspace.undo_part();
            self.counted_later.truncate(later);
            return Ok(refusal);
        }
        if undoable {
            self.keyspace.keep_part();
        }
        Ok(Reply::Array(replies))
    }

    /// Whether an assertion that answers this undoes its transaction.
    fn undoes(&self, reply: &Reply) -> bool {
        match reply {
            Reply::Error(text) => {
                self.level >= LEVEL_BOUNDED || text.split(' ').next() == Some(ASSERT_FAILED)
            }
            _ => false,
        }
    }

    fn run_v1(&mut self, call: &Call, room: &mut Allowance) -> Result<Ran, ApplyError> {
        let admitted = match admit_from_log(call)? {
            Ok(admitted) => admitted,
            Err(reply) => return Ok(Ran::Replied(reply)),
        };
        let spec = admitted.spec();
        let keyspace = &mut self.keyspace;
        keyspace.select(call.db);
        match admitted.action() {
            Action::Write { apply, .. } => {
                if self.level >= LEVEL_BOUNDED {
                    let view = keyspace.view();
                    let bytes =
                        of_values(spec, &call.args, &view).map_err(ReadError::of_unlimited)?;
                    if self.shared.results + bytes > RESULTS_MAX {
                        return Ok(Ran::TooLarge(bytes));
                    }
                    self.shared.results += bytes;
                }
                if let Some(script) = LuaCall::of(spec, &call.args) {
                    (self.on_script)(Some(script));
                    let reply = apply(keyspace, &call.args);
                    (self.on_script)(None);
                    let reply = reply?;
                    // Known only now, so it is what comes next that is refused.
                    self.shared.results +=
                        reply.memory_bytes() + keyspace.take_script_bytes() as usize;
                    // An error is a result like any other. Whether its commands are half done is checked one by one.
                    return Ok(Ran::Replied(reply));
                }
                let changes = keyspace.changes();
                let reply = apply(keyspace, &call.args)?;
                panic_if_planted(&call.args);
                if let Some(removal) = keyspace.take_replies_later() {
                    // The item is filled in by who counts them.
                    self.counted_later.push(CountedLater { item: 0, part: self.part, removal });
                }
                match matches!(reply, Reply::Error(_)) && keyspace.changes() != changes {
                    false => Ok(Ran::Replied(reply)),
                    true if self.shared.in_parts => Ok(Ran::HalfDone),
                    true => Err(ApplyError::HalfDone(spec.name)),
                }
            }
            // It decides what becomes of its transaction, so it must be the same everywhere.
            Action::Read(read) if spec.is_assertion() => {
                let mut allowance = Allowance::UNLIMITED;
                if self.level >= LEVEL_BOUNDED {
                    allowance.steps = ASSERTION_STEPS_MAX;
                }
                let view = keyspace.view().allowing(allowance);
                Ok(Ran::Replied(read(&view, &call.args)?))
            }
            Action::Read(_) if self.wanted == Replies::Unwanted => Ok(Ran::Replied(Reply::Null)),
            Action::Read(read) => {
                keyspace.note_read(spec.keys_of(&call.args));
                let view = keyspace.view().allowing(*room);
                let reply = run_read(read, &view, &call.args)?;
                *room = view.left();
                Ok(Ran::Replied(reply))
            }
            Action::Connection(_) => {
                keyspace.publish(admitted.message().ok_or_else(|| unknown(call))?);
                Ok(Ran::Replied(NOT_COUNTED))
            }
        }
    }
}

fn asserts(call: &Call) -> bool {
    spec_of(call).is_some_and(Spec::is_assertion)
}
