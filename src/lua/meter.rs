//! Counts a script's instructions, so that all nodes stop it at the same place.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use mlua::{Error, HookTriggers, Lua, Result, Table, VmState};

use super::Stop;

/// Instructions between two looks at the limit.
pub const INSTRUCTIONS_AT_ONCE: u32 = 10_000;
const KILLED: &str = "Script killed by user with SCRIPT KILL...";

/// What the running script may still do.
pub struct Meter {
    /// Shared with the prelude. `stopped` is false, or an error that the script cannot catch.
    pub control: Table,
    instructions_left: Cell<u64>,
    killed: RefCell<Option<Arc<AtomicBool>>>,
    stop: Cell<Option<Stop>>,
}

impl Meter {
    pub fn new(lua: &Lua) -> Result<Rc<Meter>> {
        let control = lua.create_table_from([("stopped", false)])?;
        Ok(Rc::new(Meter {
            control,
            instructions_left: Cell::new(0),
            killed: RefCell::new(None),
            stop: Cell::new(None),
        }))
    }

    /// Counts from here.
    pub fn begin(self: &Rc<Meter>, lua: &Lua, instructions: u64, killed: Option<Arc<AtomicBool>>) {
        self.instructions_left.set(instructions);
        self.killed.replace(killed);
        let meter = self.clone();
        let triggers = HookTriggers::new().every_nth_instruction(INSTRUCTIONS_AT_ONCE);
        let hook = lua.set_global_hook(triggers, move |_, _| {
            meter.spend(u64::from(INSTRUCTIONS_AT_ONCE)).map(|()| VmState::Continue)
        });
        hook.expect("a hook can be set");
    }

    /// Counts no further; why the script was stopped, if it was. One that was killed has that as its error.
    pub fn end(&self, lua: &Lua) -> Option<Stop> {
        lua.remove_global_hook();
        self.stop.take()
    }

    /// The error is to be raised.
    pub fn spend(&self, instructions: u64) -> Result<()> {
        self.instructions_left.set(self.instructions_left.get().saturating_sub(instructions));
        if self.instructions_left.get() == 0 {
            return Err(self.stop(Stop::Instructions));
        }
        match self.killed.borrow().as_ref().is_some_and(|it| it.load(Ordering::Relaxed)) {
            true => Err(self.uncatchable(KILLED)),
            false => Ok(()),
        }
    }

    /// The first reason counts. The error is to be raised.
    pub fn stop(&self, why: Stop) -> Error {
        self.stop.set(self.stop.get().or(Some(why)));
        self.uncatchable("stopped")
    }

    fn uncatchable(&self, text: &str) -> Error {
        self.control.raw_set("stopped", text).err().unwrap_or_else(|| Error::runtime(text))
    }
}
