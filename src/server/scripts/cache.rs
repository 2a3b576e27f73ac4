//! Scripts that came by EVAL.
//!
//! SCRIPT LOAD keeps a script on all nodes. Others are only remembered here, so that clients who send a text once and
//! then its name need not begin again each time.

use std::collections::HashMap;

use bytes::Bytes;
use parking_lot::Mutex;

use crate::command::scripting;
use crate::lua::{Name, name_of};

/// Bytes of scripts that are remembered; then all are forgotten.
const REMEMBERED_BYTES_MAX: usize = 16 << 20;

/// Scripts by their names, and the bytes of all.
#[derive(Default)]
pub struct ScriptCache(Mutex<(HashMap<Name, Bytes>, usize)>);

impl ScriptCache {
    /// Remembers a script, if it compiles.
    pub fn add(&self, script: &Bytes) {
        let name = name_of(script);
        let is_known = self.0.lock().0.contains_key(&name);
        if is_known || scripting::check(script).is_err() {
            return;
        }
        let (scripts, bytes) = &mut *self.0.lock();
        if *bytes + script.len() > REMEMBERED_BYTES_MAX {
            scripts.clear();
            *bytes = 0;
        }
        if scripts.insert(name, Bytes::copy_from_slice(script)).is_none() {
            *bytes += script.len();
        }
    }

    /// By its name in any case.
    pub fn find(&self, name: &[u8]) -> Option<Bytes> {
        let mut name = Name::try_from(name).ok()?;
        name.make_ascii_lowercase();
        self.0.lock().0.get(&name).cloned()
    }

    /// After SCRIPT FLUSH.
    pub fn forget(&self) {
        *self.0.lock() = (HashMap::new(), 0);
    }
}
