//! Lua's own interpreter, changed so that nothing of the machine or of earlier scripts shows, and all work is counted.
//!
//! `edits.txt` lists the changes with their reasons. Rust reaches the added C only as functions of Lua (`calls.c`).
//! Every cost here and there decides where a script of the log is stopped: all nodes must have the same.

use std::cell::{Cell, RefCell};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use mlua::{
    AppDataRef, Error, Function, IntoLua, IntoLuaMulti, Lua, LuaOptions, LuaString, MultiValue,
    Result, StdLib, Table, Value,
};

use super::limits::{Limits, Stop};

/// What it takes Rust to read or make one value, in instructions.
pub const VALUE_COST: usize = 8;
/// What Rust may do before the meter hears of it.
const UNPAID_MAX: usize = 4000;
/// `enum Stop` of `additions.h`.
const STOPS: [Option<Stop>; 4] =
    [None, Some(Stop::Instructions), Some(Stop::Memory), Some(Stop::Host)];
const STOP_KILLED: usize = 4;
/// More than any limit, and exact as a number of Lua's.
const UNLIMITED: u64 = 1 << 53;

/// The functions of `calls.c`, and Rust's part of the meter.
pub struct Interpreter {
    begin: Function,
    call: Function,
    end: Function,
    force: Function,
    seal: Function,
    spend: Function,
    wrap: Function,
    unpaid: Cell<usize>,
    memory_bytes: Cell<usize>,
    killed: RefCell<Option<Arc<AtomicBool>>>,
}

/// What is there for one run only.
#[derive(Default)]
pub struct Surroundings {
    /// The globals KEYS and ARGV.
    pub globals: Option<(Table, Table)>,
    /// See [`Interpreter::wrap`].
    pub command: Option<Function>,
    pub killed: Option<Arc<AtomicBool>>,
}

/// What the meter has seen of a run.
pub struct Reading {
    pub stop: Option<Stop>,
    pub is_killed: bool,
    pub instructions_left: u64,
    /// Source and line of an error.
    pub place: Option<LuaString>,
}

/// An error that scripts get as `{err = text}`.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct ErrorReply(pub String);

impl Interpreter {
    /// A new state.
    pub fn open() -> Result<(Lua, Rc<Interpreter>)> {
        let lua = Lua::new_with(StdLib::TABLE | StdLib::STRING | StdLib::MATH, LuaOptions::new())?;
        let functions: Table = lua.globals().get("interpreter")?;
        lua.globals().raw_remove("interpreter")?;
        let interpreter = Rc::new(Interpreter {
            begin: functions.get("begin")?,
            call: functions.get("call")?,
            end: functions.get("end")?,
            force: functions.get("force")?,
            seal: functions.get("seal")?,
            spend: functions.get("spend")?,
            wrap: functions.get("wrap")?,
            unpaid: Cell::new(0),
            memory_bytes: Cell::new(0),
            killed: RefCell::new(None),
        });
        lua.set_app_data(interpreter.clone());
        Ok((lua, interpreter))
    }

    pub fn of(lua: &Lua) -> AppDataRef<'_, Rc<Interpreter>> {
        lua.app_data_ref().expect("every state comes from Interpreter::open")
    }

    /// Ends the preparation: these tables become read-only with all that is in them, and `^` is `power`.
    pub fn seal(&self, lua: &Lua, lasting: &[&Table], power: Function) -> Result<()> {
        let is_killed = lua.create_function(|lua, ()| Ok(Interpreter::of(lua).is_killed()))?;
        self.seal.call((lasting, power, is_killed))
    }

    /// Sets a field of a read-only table.
    pub fn force(&self, table: &Table, key: &str, value: &Table) -> Result<()> {
        self.force.call((table, key, value))
    }

    /// A function for scripts, from one that answers by [`answer`]. From any other value: one that calls the run's
    /// [`Surroundings::command`] with that value as its last argument.
    pub fn wrap(&self, inner: impl IntoLua) -> Result<Function> {
        self.wrap.call(inner)
    }

    /// Does something that may use so much.
    pub fn metered<R>(
        &self,
        lua: &Lua,
        limits: Limits,
        Surroundings { globals, command, killed }: Surroundings,
        run: impl FnOnce() -> Result<R>,
    ) -> (Result<R>, Reading) {
        let (instructions, is_killable) = (limits.instructions.min(UNLIMITED), killed.is_some());
        let bytes = (limits.allocated_bytes_max(lua.used_memory()) as u64).min(UNLIMITED);
        self.memory_bytes.set(limits.memory_bytes);
        self.killed.replace(killed);
        let (keys, arguments) = globals.unzip();
        let given =
            (instructions, bytes, !limits.is_cautious, is_killable, keys, arguments, command);
        self.begin.call::<()>(given).expect("the meter can be started");
        // The meter belongs to the thread, so it must be stopped after a panic too.
        let result = catch_unwind(AssertUnwindSafe(run)).unwrap_or_else(|panic| {
            let _ = self.end.call::<()>(());
            resume_unwind(panic)
        });
        let is_full = matches!(result, Err(Error::MemoryError(_)));
        // The reading tells whether that was too much.
        let _ = self.settle(is_full.then_some(Stop::Memory));
        let (stop, instructions_left, place): (usize, _, _) =
            self.end.call(()).expect("functions of Rust raise nothing");
        let (stop, is_killed) = (STOPS.get(stop).copied().flatten(), stop == STOP_KILLED);
        (result, Reading { stop, is_killed, instructions_left, place })
    }

    /// Calls a function of a client's. A chunk is given its environment anew: it may have changed that by `setfenv`.
    pub fn call(
        &self,
        function: &Function,
        environment: Option<&Table>,
        arguments: impl IntoLuaMulti,
    ) -> Result<Value> {
        let text = match self.call.call((environment, function, arguments))? {
            (true, value) => return Ok(value),
            (false, Value::String(text)) => Some(format!("ERR {}", text.to_string_lossy())),
            (false, Value::Table(error)) => {
                error.raw_get::<LuaString>("err").ok().map(|text| text.to_string_lossy())
            }
            (false, _) => None,
        };
        Err(Error::external(ErrorReply(text.unwrap_or_else(|| "ERR unknown error".to_owned()))))
    }

    /// The running script's limit, which also holds for what Rust keeps for it.
    pub fn memory_bytes(&self) -> usize {
        self.memory_bytes.get()
    }

    /// Takes instructions off the running script. Fails soon after it has exceeded a limit.
    pub fn pay(&self, instructions: usize) -> Result<()> {
        self.unpaid.set(self.unpaid.get() + instructions);
        if self.unpaid.get() < UNPAID_MAX { Ok(()) } else { self.settle(None) }
    }

    /// Ends the running script, whatever it catches. The first reason counts.
    pub fn stop(&self, why: Stop) -> Error {
        self.settle(Some(why)).expect_err("a script that is stopped cannot go on")
    }

    fn settle(&self, stop: Option<Stop>) -> Result<()> {
        let stop = match stop {
            None if self.is_killed() => Some(STOP_KILLED),
            stop => STOPS.iter().position(|known| *known == stop),
        };
        let goes_on: bool = self.spend.call((self.unpaid.take(), stop))?;
        if goes_on { Ok(()) } else { Err(Error::runtime("stopped")) }
    }

    fn is_killed(&self) -> bool {
        self.killed.borrow().as_ref().is_some_and(|killed| killed.load(Ordering::Relaxed))
    }
}

/// See [`Interpreter::pay`].
pub fn pay(lua: &Lua, instructions: usize) -> Result<()> {
    Interpreter::of(lua).pay(instructions)
}

/// A function for scripts. Its errors are strings or tables to them, where mlua would raise objects.
pub fn function<R: IntoLuaMulti>(
    lua: &Lua,
    body: impl Fn(&Lua, MultiValue) -> Result<R> + 'static,
) -> Result<Function> {
    let inner = lua.create_function(move |lua, values| answer(lua, body(lua, values)))?;
    Interpreter::of(lua).wrap(inner)
}

/// A result as `call_rust` of `calls.c` takes it.
pub fn answer(lua: &Lua, result: Result<impl IntoLuaMulti>) -> Result<(bool, MultiValue)> {
    let error = match result {
        Ok(values) => return Ok((true, values.into_lua_multi(lua)?)),
        Err(Error::MemoryError(_)) => Interpreter::of(lua).stop(Stop::Memory),
        Err(error) => error,
    };
    let text = message_of(&error);
    // If that was too much, the caller raises the stop instead.
    let _ = pay(lua, text.len() / 4);
    let raised = match error.downcast_ref::<ErrorReply>() {
        Some(_) => lua.create_table_from([("err", text)])?.into_lua_multi(lua),
        None => text.into_lua_multi(lua),
    };
    Ok((false, raised?))
}

/// An error without what mlua puts around it.
pub fn message_of(error: &Error) -> String {
    match error {
        Error::SyntaxError { message, .. } | Error::RuntimeError(message) => message.clone(),
        other => other.to_string(),
    }
}
