//! Updates: checked, encoded and gathered into a submission.

use bytes::{Bytes, BytesMut};

use super::read::{BRIEF, PANICKED};
use super::{Gathered, Session, Taken};
use crate::command::batch;
use crate::command::delete_only::adds_nothing;
use crate::command::outcome::Check;
use crate::command::parse::{check_command, command_bytes};
use crate::command::size_estimate;
use crate::command::spec::{Behaviour, Spec};
use crate::keyspace::View;
use crate::node::panics::contain;
use crate::server::{Backend, Refusal};

/// Lets commands that only delete pass a nearly full disk. The driver still refuses them if the log is full too.
pub(super) fn unless_deleting(
    permitted: Result<(), Refusal>,
    only_deletes: impl FnOnce() -> bool,
) -> Result<(), Refusal> {
    match permitted {
        Err(Refusal::Misconf(_)) if only_deletes() => Ok(()),
        permitted => permitted,
    }
}

impl Session {
    pub(super) fn write(
        &mut self,
        spec: &Spec,
        check: Check,
        args: &[Bytes],
        out: &mut BytesMut,
        backend: &dyn Backend,
    ) -> Taken {
        if let Err(refusal) = unless_deleting(self.may_write(backend), || adds_nothing(spec)) {
            let key = spec.keys_of(args).next();
            return self.emit(self.refuse(&refusal, key.map(|key| &key[..])), out);
        }
        let check = |()| contain(|| check(args)).unwrap_or(Err(PANICKED));
        if let Err(reply) = check_command(command_bytes(args)).and_then(check) {
            return self.emit(reply, out);
        }
        // A script has been tried already, if that is worth it.
        if self.gathered.is_empty()
            && !spec.runs_lua()
            && let Some(taken) = self.without_log(spec, args, out, backend)
        {
            return taken;
        }
        // All other updates wait while an entry has rows put in order.
        if spec.does(Behaviour::Scans) && !backend.is_in_order() {
            if !self.takes_long {
                return Taken::Long;
            }
            backend.put_in_order();
        }
        self.shared.scripts.before_update(spec);
        batch::encode_level(&mut self.items, spec.level(args));
        if spec.runs_lua() {
            self.encode_seed();
        }
        batch::encode_command(&mut self.items, self.db, args);
        self.count += 1;
        let mut charge = self.charge_of(spec, args, self.largest, backend);
        if spec.is_bounded(args) {
            charge = charge.max(self.largest);
        }
        self.charge += charge;
        self.largest = self.largest.max(charge).max(command_bytes(args));
        self.gathered.push(Gathered::Item(self.account.place()));
        self.track_in_log();
        self.count_later();
        if spec.does(Behaviour::AnswersLater) { Taken::Submit } else { Taken::Done }
    }

    /// What the results of a command may come to. The commands before it may have made its values
    /// larger than the view shows: up to `largest`.
    pub(super) fn charge_of(
        &self,
        spec: &Spec,
        args: &[Bytes],
        largest: usize,
        backend: &dyn Backend,
    ) -> usize {
        if !size_estimate::depends_on_values(spec, args) {
            return size_estimate::of_arguments(spec, args);
        }
        let mut found = None;
        // Refused, or failed: then the write itself will be, too.
        let _ = backend.with_rows(&mut |rows| {
            let view = View::open(rows, self.db, 0, 0).map(|view| view.allowing(BRIEF));
            found = view.ok().and_then(|view| size_estimate::of_values(spec, args, &view).ok());
        });
        let charge = found.unwrap_or_else(|| size_estimate::worst(spec, args));
        if size_estimate::multiplies(spec, args) { charge.max(largest) } else { charge }
    }
}
