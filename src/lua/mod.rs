//! Lua 5.1 as Redis' scripts have it, with the same result on every node, whatever processor, library or restart.
//!
//! A state lives as long as its thread and runs one script after the other; nothing that one does is there for the
//! next (`prelude`). What a script may use is counted: instructions, so that all nodes stop it at the same
//! place, and memory. Commands are the [`Host`]'s business.

mod arguments;
mod bits;
mod cjson;
mod cmsgpack;
mod convert;
mod libraries;
mod mathematics;
mod meter;
mod numbers;
mod output;
mod patterns;
mod prelude;
mod rewrite;
mod structs;

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use bytes::Bytes;
use mlua::chunk::ChunkMode;
use mlua::{Function, Lua, LuaOptions, MultiValue, Nil, StdLib, Table, Value};
use resp::Reply;
use sha1::{Digest, Sha1};

pub use self::libraries::Registered;
use self::mathematics::Random;
use self::meter::Meter;
use crate::planted::{Bug, noise};

/// The name of a script: the SHA1 of its text, in 40 hexadecimal digits.
pub type Name = [u8; 40];

/// A command with more arguments gets them in a table: each would take one of mlua's references, which are few.
const DIRECT_ARGUMENTS_MAX: usize = 1000;
/// What a command counts as, and so many bytes of its arguments and reply: they take about as long.
const INSTRUCTIONS_OF_COMMAND: u64 = 1000;
const BYTES_OF_INSTRUCTION: u64 = 16;
/// What the prelude makes of Lua's own error, so that no script catches it.
const OUT_OF_MEMORY: &str = "ERR not enough memory";
/// Compiled scripts that a state keeps.
const COMPILED_MAX: usize = 1000;
/// What [`Bug::ScriptOrderOfNode`] puts before a script.
const PAIRS_BACKWARDS: &[u8] = b"local function pairs(t) \
    local keys = {} for key in next, t do keys[#keys + 1] = key end \
    return function() local key = table.remove(keys) return key, t[key] end end ";

/// Runs the commands of a script.
pub trait Host {
    /// An error is a reply, which the script may catch. [`Stopped`]: the script ends here, whatever it does; the host
    /// knows why.
    fn command(&mut self, args: Vec<Bytes>) -> Result<Reply, Stopped>;

    /// Whether there is such a command.
    fn knows(&self, args: &[Bytes]) -> bool;

    /// What `math.random` begins with: another one for each run, the same on every node.
    fn seed(&self) -> u64;

    /// The script ends with an error once this is true. None that runs on all nodes has one.
    fn kill_flag(&self) -> Option<Arc<AtomicBool>> {
        None
    }
}

/// A script must not go on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stopped;

/// How a script ended that has no reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stop {
    /// The host stopped it.
    Host,
    /// It took too many instructions.
    Instructions,
    /// It took too much memory.
    Memory,
}

/// What a script may use.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Instructions of Lua's machine.
    pub instructions: u64,
    /// Bytes of memory.
    pub memory_bytes: usize,
}

/// What can be run.
#[derive(Clone, Copy, Debug)]
pub enum Program<'a> {
    /// A script.
    Script {
        /// What errors call it.
        name: &'a Name,
        /// Its text.
        text: &'a [u8],
    },
    /// A function of a library, which is loaded anew: what earlier calls have left in its variables differs between
    /// nodes.
    Function {
        /// As it was registered.
        name: &'a str,
        /// The library's code.
        library: &'a [u8],
    },
}

/// One state.
pub struct Engine {
    lua: Lua,
    run: Function,
    /// Of `libraries.lua`.
    load_library: Function,
    call_function: Function,
    globals: Table,
    random: Random,
    resp3: Rc<Cell<bool>>,
    /// What the running script may still use.
    meter: Rc<Meter>,
    /// Functions by their names. In a table of Lua's, since references from here are few: how many a script can have
    /// must not depend on the scripts before it.
    compiled: Table,
    compiled_count: usize,
}

/// The name of a script.
pub fn name_of(script: &[u8]) -> Name {
    let mut name = [0; 40];
    for (digits, byte) in name.chunks_mut(2).zip(Sha1::digest(script)) {
        const DIGITS: &[u8; 16] = b"0123456789abcdef";
        digits.copy_from_slice(&[DIGITS[usize::from(byte >> 4)], DIGITS[usize::from(byte & 15)]]);
    }
    name
}

/// A number as a command gets it, or as text in a reply: whole ones without a point, others with as few digits as tell
/// them from all others.
pub(crate) fn print_number(number: f64) -> String {
    resp::format_double(number).to_string()
}

impl Default for Engine {
    fn default() -> Engine {
        Engine::new()
    }
}

impl Engine {
    /// A new state.
    pub fn new() -> Engine {
        Engine::build().expect("the prelude is right, and there is memory for it")
    }

    fn build() -> mlua::Result<Engine> {
        let libraries = StdLib::TABLE | StdLib::STRING | StdLib::MATH;
        let lua = Lua::new_with(libraries, LuaOptions::new().catch_rust_panics(false))?;
        let (random, resp3) = (Random::default(), Rc::new(Cell::new(false)));
        let meter = Meter::new(&lua)?;
        let made = prelude::run(&lua, &meter, &random, resp3.clone())?;
        let libraries = libraries::functions(&lua, &made)?;
        let globals: Table = made.get("globals")?;
        lua.set_globals(globals.clone())?;
        let run = made.get("run")?;
        let compiled = lua.create_table()?;
        Ok(Engine {
            lua,
            run,
            load_library: libraries.get("load")?,
            call_function: libraries.get("call")?,
            globals,
            random,
            resp3,
            meter,
            compiled,
            compiled_count: 0,
        })
    }

    /// Compiles a text, unless it is. What it is goes into the places of its errors.
    fn compile(&mut self, what: &str, name: &Name, text: &[u8]) -> mlua::Result<Function> {
        let key = self.lua.create_string([what.as_bytes(), name].concat())?;
        if let Ok(Value::Function(compiled)) = self.compiled.raw_get(&key) {
            // It may have given itself others by `setfenv`.
            compiled.set_environment(self.globals.clone())?;
            return Ok(compiled);
        }
        if self.compiled_count >= COMPILED_MAX {
            self.compiled.clear().expect("a table without a metatable can be cleared");
            self.compiled_count = 0;
        }
        let text = rewrite::rewrite(text);
        let chunk = self.lua.load(&text[..]).set_name(what).set_mode(ChunkMode::Text);
        let compiled = chunk.set_environment(self.globals.clone()).into_function()?;
        // Without memory for that it is compiled again the next time.
        if self.compiled.raw_set(&key, &compiled).is_ok() {
            self.compiled_count += 1;
        }
        Ok(compiled)
    }

    fn compile_script(&mut self, name: &Name, script: &[u8]) -> Result<Function, Reply> {
        self.compile("@user_script", name, script).map_err(|error| {
            let text = message_of(&error);
            Reply::error(format!("ERR Error compiling script (new function): {text}"))
        })
    }

    /// Whether a script can be compiled; the error is the reply.
    pub fn check(&mut self, script: &[u8]) -> Result<(), Reply> {
        self.compile_script(&name_of(script), script).map(drop)
    }

    /// Whether the last run has called `math.random`.
    pub fn drew_random(&self) -> bool {
        self.random.is_drawn()
    }

    /// Runs a program. An error of it is a reply as well.
    pub fn run(
        &mut self,
        program: Program,
        keys: &[Bytes],
        arguments: &[Bytes],
        limits: Limits,
        host: &mut dyn Host,
    ) -> Result<Reply, Stop> {
        let compiled = match program {
            Program::Script { text, .. } if noise(Bug::ScriptOrderOfNode) % 2 == 1 => {
                let text = [PAIRS_BACKWARDS, text].concat();
                self.compile_script(&name_of(&text), &text)
            }
            Program::Script { name, text } => self.compile_script(name, text),
            Program::Function { library, .. } => self.compile_library(library),
        };
        let compiled = match compiled {
            Ok(compiled) => compiled,
            Err(reply) => return Ok(reply),
        };

        let ended = self.limited(limits, host.kill_flag(), |engine| {
            engine.run_with(program, &compiled, keys, arguments, limits, host)
        })?;
        match ended {
            Ok(Ended::Value(reply)) => Ok(reply),
            Ok(Ended::OutOfMemory) => Err(Stop::Memory),
            Ok(Ended::Error { text, at }) => {
                let name = match program {
                    Program::Script { name, .. } => String::from_utf8_lossy(name),
                    Program::Function { name, .. } => name.into(),
                };
                let at = at.map_or(String::new(), |at| format!(" script: {name}, on @{at}."));
                Ok(Reply::error(format!("{text}{at}").replace(['\r', '\n'], " ")))
            }
            Err(error) => Ok(Reply::error(format!("ERR {}", message_of(&error)))),
        }
    }

    /// Does something that may use so much, from the state that every run begins in.
    fn limited<R>(
        &mut self,
        limits: Limits,
        killed: Option<Arc<AtomicBool>>,
        run: impl FnOnce(&Engine) -> mlua::Result<Ended<R>>,
    ) -> Result<mlua::Result<Ended<R>>, Stop> {
        self.random.begin(0);
        self.resp3.set(false);
        self.meter.begin(&self.lua, limits.instructions, killed);
        // What is there already does not count.
        let memory_bytes = self.lua.used_memory() + limits.memory_bytes;
        let _ = self.lua.set_memory_limit(memory_bytes);
        let ended = run(self);
        let _ = self.lua.set_memory_limit(0);
        let ended = match (self.meter.end(&self.lua), ended) {
            (Some(stop), _) => Err(stop),
            (None, Err(mlua::Error::MemoryError(_))) => Err(Stop::Memory),
            (None, ended) => Ok(ended),
        };
        // A stack that has overflowed has another limit from then on, and much garbage would be room for the next script.
        let is_spoilt = match &ended {
            Ok(Ok(Ended::Value(_))) | Err(Stop::Host) => false,
            Ok(Ok(Ended::Error { .. })) => self.meter.control.raw_get("stopped").unwrap_or(true),
            _ => true,
        };
        if is_spoilt || self.lua.used_memory() > limits.memory_bytes {
            *self = Engine::new();
        }
        ended
    }

    fn run_with(
        &self,
        program: Program,
        compiled: &Function,
        keys: &[Bytes],
        arguments: &[Bytes],
        limits: Limits,
        host: &mut dyn Host,
    ) -> mlua::Result<Ended<Reply>> {
        self.random.begin(host.seed() ^ noise(Bug::ScriptSeedOfNode));
        let strings = |strings: &[Bytes]| -> mlua::Result<Table> {
            let table = self.lua.create_table_with_capacity(strings.len(), 0)?;
            for string in strings {
                table.raw_push(self.lua.create_string(string)?)?;
            }
            Ok(table)
        };
        let (keys, arguments) = (strings(keys)?, strings(arguments)?);
        let host = RefCell::new(host);
        self.lua.scope(|scope| {
            let call = scope.create_function(
                |lua, (only_checks, count, args): (bool, usize, MultiValue)| {
                    let args = match arguments_of(count, args, limits)? {
                        Ok(args) => args,
                        Err(error) => return failed(lua, error),
                    };
                    if only_checks {
                        return match host.borrow().knows(&args) {
                            true => Ok((true, Nil)),
                            false => {
                                failed(lua, "ERR Invalid command passed to redis.acl_check_cmd()")
                            }
                        };
                    }
                    let bytes: usize = args.iter().map(Bytes::len).sum();
                    let reply = host.borrow_mut().command(args);
                    let reply = reply.map_err(|Stopped| self.meter.stop(Stop::Host))?;
                    let bytes = (bytes + reply.memory_bytes()) as u64;
                    self.meter.spend(INSTRUCTIONS_OF_COMMAND + bytes / BYTES_OF_INSTRUCTION)?;
                    match reply {
                        Reply::Error(text) => failed(lua, &text),
                        reply => Ok((true, convert::to_lua(lua, reply, self.resp3.get())?)),
                    }
                },
            )?;
            let (fine, value): (bool, Value) = match program {
                Program::Script { .. } => self.run.call((call, keys, arguments, compiled))?,
                Program::Function { name, .. } => {
                    let (function, name) = (&self.call_function, name.to_ascii_lowercase());
                    self.run.call((call, Nil, Nil, function, compiled, name, keys, arguments))?
                }
            };
            match fine {
                true => convert::from_lua(value, self.resp3.get(), limits.memory_bytes)
                    .map(Ended::Value),
                false => Ended::failed(value),
            }
        })
    }
}

/// How a run ended by itself.
enum Ended<R> {
    Value(R),
    Error {
        text: String,
        at: Option<String>,
    },
    /// Lua tells it by a string, where scripts' errors have become tables.
    OutOfMemory,
}

impl<R> Ended<R> {
    /// With what the prelude makes of an error.
    fn failed(value: Value) -> mlua::Result<Ended<R>> {
        let Value::Table(error) = value else { return Ok(Ended::OutOfMemory) };
        let text = match error.raw_get("err")? {
            Value::String(text) => text.to_string_lossy(),
            _ => "ERR unknown error".to_owned(),
        };
        if text == OUT_OF_MEMORY {
            return Ok(Ended::OutOfMemory);
        }
        let at = match (error.raw_get("source")?, error.raw_get("line")?) {
            (Value::String(source), line @ (Value::Number(_) | Value::Integer(_))) => {
                Some(format!("{}:{}", source.to_string_lossy(), line.to_string()?))
            }
            _ => None,
        };
        Ok(Ended::Error { text, at })
    }
}

/// A command's error: a table, raised or returned by the prelude.
fn failed(lua: &Lua, text: &str) -> mlua::Result<(bool, Value)> {
    let table = lua.create_table_with_capacity(0, 4)?;
    table.raw_set("err", text)?;
    Ok((false, Value::Table(table)))
}

/// Strings, and numbers as text. The inner error is the command's.
fn arguments_of(
    count: usize,
    mut given: MultiValue,
    limits: Limits,
) -> mlua::Result<Result<Vec<Bytes>, &'static str>> {
    if count == 0 {
        return Ok(Err("ERR Please specify at least one argument for this redis lib call"));
    }
    let (mut args, mut room) =
        (Vec::with_capacity(count), convert::Room { bytes: limits.memory_bytes });
    for position in 1..=count {
        let value = match given.front() {
            Some(Value::Table(all)) if count > DIRECT_ARGUMENTS_MAX => all.raw_get(position)?,
            _ => given.pop_front().unwrap_or(Nil),
        };
        args.push(match value {
            Value::String(string) => room.copy(&string)?,
            // The sum has no negative zero.
            Value::Number(number) => Bytes::from(print_number(number + 0.0)),
            Value::Integer(number) => Bytes::from(number.to_string()),
            _ => return Ok(Err("ERR Lua redis lib command arguments must be strings or integers")),
        });
    }
    Ok(Ok(args))
}

/// The first line of an error, without what Lua puts around it.
fn message_of(error: &mlua::Error) -> String {
    let text = match error {
        mlua::Error::SyntaxError { message, .. } => message.clone(),
        mlua::Error::RuntimeError(message) => message.clone(),
        other => other.to_string(),
    };
    text.lines().next().unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests;
