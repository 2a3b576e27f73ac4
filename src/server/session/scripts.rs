//! Scripts and functions: which way a call takes, and what only this node knows of them.

use bytes::{Bytes, BytesMut};

use super::{Session, Taken};
use crate::command::outcome::Check;
use crate::command::spec::{Behaviour, Spec};
use crate::keyspace::View;
use crate::server::Backend;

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
        let is_tried = match backend.may_write() {
            Ok(()) => !self.shared.scripts.writers.contains(&args[1], self.shared.now_us()),
            Err(_) => self.read_only || backend.lease(u64::MAX).is_ok(),
        };
        if is_tried {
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
