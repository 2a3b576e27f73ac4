//! Scripts and functions: which way a call takes, and what only this node knows of them.

use bytes::{Bytes, BytesMut};
use resp::Reply;

use super::read::LONG;
use super::{Session, Taken};
use crate::command::batch;
use crate::command::connection::Connection;
use crate::command::outcome::Check;
use crate::command::scripting::LuaCall;
use crate::command::spec::{Behaviour, Kind, Spec};
use crate::keyspace::{Allowance, View};
use crate::lua::name_of;
use crate::server::scripts::running::{Listed, Slot};
use crate::server::{Backend, Refusal, Shared};

/// A text that compiles within milliseconds, whatever it says.
const SHORT_TEXT_BYTES_MAX: usize = 16 << 10;

/// Lists a call that is about to run on a view, if it is a script's and may take long. `shared` is there for scripts only:
/// other reads are not to pay for its count of references.
pub(super) fn list<'a>(
    shared: Option<&'a Shared>,
    spec: &Spec,
    args: &[Bytes],
    view: &View,
    allowance: Allowance,
) -> Option<Listed<'a>> {
    let shared = shared.filter(|_| allowance == LONG)?;
    Some(shared.scripts.running.begin_on_view(LuaCall::of(spec, args)?, view, shared.now_us()))
}

impl Session {
    /// A script that may write. It is a read until it does, also where updates are refused.
    pub(super) fn script(
        &mut self,
        spec: &Spec,
        check: Check,
        args: &[Bytes],
        out: &mut BytesMut,
        backend: &dyn Backend,
    ) -> Taken {
        if self.is_worth_a_try(args, backend) {
            if !self.gathered.is_empty() {
                return Taken::Later;
            }
            if let Some(taken) = self.without_log(spec, args, out, backend) {
                return taken;
            }
            self.shared.scripts.writers.add(&args[1], self.shared.now_us());
        }
        self.write(spec, check, args, out, backend)
    }

    /// Whether the script of this call is to be tried on a view.
    pub(super) fn is_worth_a_try(&self, args: &[Bytes], backend: &dyn Backend) -> bool {
        match self.may_write(backend) {
            Ok(()) => !self.shared.scripts.writers.contains(&args[1], self.shared.now_us()),
            Err(_) => self.read_only || backend.lease(u64::MAX).is_ok(),
        }
    }

    /// Whether checking a call could hold up the other connections of this thread.
    pub(super) fn compiles_for_long(&self, spec: &Spec, args: &[Bytes]) -> bool {
        let is_long = |text: &Bytes| text.len() > SHORT_TEXT_BYTES_MAX;
        let is_new = |text: &Bytes| self.shared.scripts.seen.find(&name_of(text)).is_none();
        spec.does(Behaviour::LoadsFunctions)
            || spec.does(Behaviour::LoadsScript) && is_long(&args[2])
            || spec.does(Behaviour::RunsScript) && is_long(&args[1]) && is_new(&args[1])
    }

    /// Before an item with scripts.
    pub(super) fn encode_seed(&mut self) {
        let seed = self.seed();
        batch::encode_seed(&mut self.items, seed);
    }

    /// Refuses who would wait for the script that runs there, if it has run for long.
    pub(super) fn check_busy(&self, slot: &Slot) -> Result<(), Refusal> {
        let threshold_ms = self.shared.parameters.busy_threshold_ms();
        slot.busy(threshold_ms, || self.shared.now_us()).map_or(Ok(()), Err)
    }

    /// Whether an update has a chance, and no long script before it.
    pub(super) fn may_write(&self, backend: &dyn Backend) -> Result<(), Refusal> {
        backend.may_write()?;
        self.check_busy(&self.shared.scripts.running.in_log)
    }

    /// BUSY for what needs the log in any case. A script may turn out to be a read.
    pub(super) fn refused_as_busy(&self, spec: &Spec, backend: &dyn Backend) -> Option<Reply> {
        let writes = |spec: &Spec| spec.is_write() && !spec.runs_lua();
        let needs_log = match spec.kind {
            Kind::Connection(Connection::Exec) => self.queued_calls().any(|(spec, _)| writes(spec)),
            _ => writes(spec),
        };
        let busy =
            needs_log.then(|| self.check_busy(&self.shared.scripts.running.in_log))?.err()?;
        // A replica applies the script, too, and says where the master is.
        backend.may_write().is_ok().then(|| busy.reply(None))
    }

    /// A read's reply with what the rows do not know of scripts.
    pub(super) fn with_local_scripts(
        &self,
        spec: &Spec,
        args: &[Bytes],
        mut reply: Reply,
    ) -> Reply {
        let scripts = &self.shared.scripts;
        match &mut reply {
            Reply::Array(known) if spec.does(Behaviour::AsksForScripts) => {
                for (known, name) in known.iter_mut().zip(&args[2..]) {
                    if scripts.seen.find(name).is_some() {
                        *known = Reply::Integer(1);
                    }
                }
            }
            Reply::Map(fields) if spec.does(Behaviour::ShowsRunningFunction) => {
                fields[0].1 = scripts.running.function(self.shared.now_us());
            }
            _ => {}
        }
        reply
    }

    /// EVAL for an EVALSHA of a script that this node has seen and the log does not know.
    pub(super) fn with_script(
        &self,
        spec: &Spec,
        args: &[Bytes],
        backend: &dyn Backend,
    ) -> Option<Vec<Bytes>> {
        if spec.does(Behaviour::RunsScript) {
            self.shared.scripts.seen.add(&args[1]);
        }
        if !spec.does(Behaviour::RunsNamedScript) {
            return None;
        }
        let script = self.shared.scripts.seen.find(&args[1])?;
        let name = args[1].to_ascii_lowercase();
        let mut is_known = false;
        // Refused, or failed: then the call itself will be, too.
        let _ = backend.with_rows(&mut |rows| {
            let found = View::open(rows, 0, 0, 0).map(|view| view.script(&name));
            is_known = matches!(found, Ok(Ok(Some(_))));
        });
        if is_known {
            return None;
        }
        let mut call = args.to_vec();
        let command = String::from_utf8_lossy(&args[0]).to_lowercase().replace("sha", "");
        (call[0], call[1]) = (command.into(), script);
        Some(call)
    }
}
