//! Scripts by their names: EVALSHA of one that this node has seen and the log does not know becomes EVAL.
//!
//! SCRIPT LOAD keeps a script on all nodes. Others are only remembered here, so that clients who send a text once and
//! then its name need not begin again each time.

use std::collections::HashMap;

use bytes::Bytes;
use parking_lot::Mutex;

use super::Session;
use crate::command::spec::{Behaviour, Spec};
use crate::keyspace::View;
use crate::lua::{Name, name_of};
use crate::server::Backend;

/// Bytes of scripts that are remembered; then all are forgotten.
const REMEMBERED_BYTES_MAX: usize = 16 << 20;

/// Scripts that were run here.
#[derive(Debug, Default)]
pub(in super::super) struct SeenScripts(Mutex<(HashMap<Name, Bytes>, usize)>);

impl SeenScripts {
    fn see(&self, script: &Bytes) {
        let mut seen = self.0.lock();
        let (scripts, bytes) = &mut *seen;
        if *bytes + script.len() > REMEMBERED_BYTES_MAX {
            scripts.clear();
            *bytes = 0;
        }
        let text = Bytes::copy_from_slice(script);
        if scripts.insert(name_of(script), text).is_none() {
            *bytes += script.len();
        }
    }

    fn find(&self, name: &[u8]) -> Option<Bytes> {
        let name: Name = name.to_ascii_lowercase().try_into().ok()?;
        self.0.lock().0.get(&name).cloned()
    }

    /// After SCRIPT FLUSH.
    pub fn forget(&self) {
        *self.0.lock() = (HashMap::new(), 0);
    }
}

impl Session {
    /// The call with the script's text, where its name would not be enough.
    pub(super) fn with_script(
        &self,
        spec: &Spec,
        args: &[Bytes],
        backend: &dyn Backend,
    ) -> Option<Vec<Bytes>> {
        if spec.does(Behaviour::RunsScript) {
            self.shared.scripts.see(&args[1]);
        }
        if !spec.does(Behaviour::RunsNamedScript) {
            return None;
        }
        let name = args[1].to_ascii_lowercase();
        let mut is_known = false;
        // Refused, or failed: then the call itself will be, too.
        let _ = backend.with_rows(&mut |rows| {
            let found = View::open(rows, 0, 0, 0).map(|view| view.script(&name));
            is_known = matches!(found, Ok(Ok(Some(_))));
        });
        let script = self.shared.scripts.find(&name).filter(|_| !is_known)?;
        let mut call = args.to_vec();
        let command = String::from_utf8_lossy(&args[0]).to_lowercase().replace("sha", "");
        (call[0], call[1]) = (command.into(), script);
        Some(call)
    }
}
