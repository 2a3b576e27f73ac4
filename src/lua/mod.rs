//! Lua 5.1 as Redis' scripts have it, with the same result on every node, whatever processor, library or restart.
//!
//! A state lives as long as its thread and runs one script after the other; nothing that one does is there for the
//! next (`prelude.lua`). What a script may use is counted: instructions, so that all nodes stop it at the same
//! place, and memory. Commands are the [`Host`]'s business.

mod arguments;
mod bits;
mod cjson;
mod cmsgpack;
mod convert;
mod libraries;
mod mathematics;
mod numbers;
mod output;
mod rewrite;
mod structs;

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use mlua::chunk::ChunkMode;
use mlua::{
    Function, HookTriggers, Lua, LuaOptions, MultiValue, Nil, StdLib, Table, Value, VmState,
};
use resp::Reply;
use sha1::{Digest, Sha1};

pub use self::libraries::Registered;
use self::mathematics::Random;
use crate::planted::{Bug, noise};

/// The name of a script: the SHA1 of its text, in 40 hexadecimal digits.
pub type Name = [u8; 40];

/// Instructions between two looks at the limit.
const INSTRUCTIONS_AT_ONCE: u32 = 10_000;
/// What a command counts as, and so many bytes of its arguments and reply: they take about as long.
const INSTRUCTIONS_OF_COMMAND: u64 = 1000;
const BYTES_OF_INSTRUCTION: u64 = 16;
/// Functions between an error and the script that it is of, at most.
const STACK_SEARCHED_MAX: usize = 20;
/// What the prelude makes of Lua's own error, so that no script catches it.
const OUT_OF_MEMORY: &str = "ERR not enough memory";
const KILLED: &str = "ERR Script killed by user with SCRIPT KILL...";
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
    control: Table,
    random: Random,
    resp3: Rc<Cell<bool>>,
    /// What the running script may still use.
    instructions_left: Rc<Cell<u64>>,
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
        let rust = lua.create_table()?;
        rust.set("math", mathematics::table(&lua, &random)?)?;
        rust.set("redis", redis_functions(&lua, resp3.clone())?)?;
        rust.set("place", lua.create_function(|lua, ()| Ok(place_in_script(lua)))?)?;
        let rewrite = |lua: &Lua, text: mlua::LuaString| {
            lua.create_string(rewrite::rewrite(&text.as_bytes()))
        };
        rust.set("rewrite", lua.create_function(rewrite)?)?;
        rust.set("caught_text", lua.create_function(arguments::caught_text)?)?;
        let libraries = lua.create_table()?;
        libraries.set("bit", bits::table(&lua)?)?;
        libraries.set("struct", structs::table(&lua)?)?;
        libraries.set("cmsgpack", cmsgpack::table(&lua)?)?;
        libraries.set("cjson", cjson::table(&lua)?)?;
        rust.set("libraries", libraries)?;
        let prelude = lua.load(include_str!("prelude.lua")).set_name("=prelude");
        let made: Table = prelude.call(rust)?;
        let libraries = libraries::functions(&lua, &made)?;
        let globals: Table = made.get("globals")?;
        lua.set_globals(globals.clone())?;
        let (run, control) = (made.get("run")?, made.get("control")?);
        let compiled = lua.create_table()?;
        Ok(Engine {
            lua,
            run,
            load_library: libraries.get("load")?,
            call_function: libraries.get("call")?,
            globals,
            control,
            random,
            resp3,
            instructions_left: Rc::default(),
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
        let killed = host.kill_flag();
        let ended = self.limited(limits, killed.clone(), |engine, stop| {
            engine.run_with(program, &compiled, keys, arguments, stop, host)
        })?;
        match ended {
            Ok(Ended::Value(reply)) => Ok(reply),
            Ok(Ended::OutOfMemory) => Err(Stop::Memory),
            Ok(Ended::Error { text, at }) => {
                let text = if is_set(killed.as_deref()) { KILLED } else { &text };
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
        run: impl FnOnce(&Engine, &Cell<Option<Stop>>) -> mlua::Result<R>,
    ) -> Result<mlua::Result<R>, Stop> {
        self.random.begin(0);
        self.resp3.set(false);
        let stop = Rc::new(Cell::new(None));
        self.count_instructions(limits.instructions, killed, stop.clone());
        // What is there already does not count.
        let memory_bytes = self.lua.used_memory() + limits.memory_bytes;
        let _ = self.lua.set_memory_limit(memory_bytes);
        let ended = run(self, &stop);
        let _ = self.lua.set_memory_limit(0);
        self.lua.remove_global_hook();
        match (stop.get(), ended) {
            (Some(stop), _) => Err(stop),
            (None, Err(mlua::Error::MemoryError(_))) => Err(Stop::Memory),
            (None, ended) => Ok(ended),
        }
    }

    /// Has the script stopped after so many instructions. Counts from here, on every node.
    fn count_instructions(
        &self,
        instructions: u64,
        killed: Option<Arc<AtomicBool>>,
        stop: Rc<Cell<Option<Stop>>>,
    ) {
        self.instructions_left.set(instructions);
        let (left, control) = (self.instructions_left.clone(), self.control.clone());
        let triggers = HookTriggers::new().every_nth_instruction(INSTRUCTIONS_AT_ONCE);
        let hook = self.lua.set_global_hook(triggers, move |_, _| {
            left.set(left.get().saturating_sub(u64::from(INSTRUCTIONS_AT_ONCE)));
            if left.get() == 0 {
                stop.set(Some(Stop::Instructions));
            } else if !is_set(killed.as_deref()) {
                return Ok(VmState::Continue);
            }
            control.raw_set("stopped", true)?;
            Err(mlua::Error::runtime("stopped"))
        });
        hook.expect("a hook can be set");
    }

    /// Counts a command with so many bytes in its arguments and its reply as instructions.
    fn spend(&self, bytes: usize) {
        let spent = INSTRUCTIONS_OF_COMMAND + bytes as u64 / BYTES_OF_INSTRUCTION;
        self.instructions_left.set(self.instructions_left.get().saturating_sub(spent));
    }

    fn run_with(
        &self,
        program: Program,
        compiled: &Function,
        keys: &[Bytes],
        arguments: &[Bytes],
        stop: &Cell<Option<Stop>>,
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
            let call = scope.create_function(|lua, args: MultiValue| {
                let args = match arguments_of(args) {
                    Ok(args) => args,
                    Err(error) => return failed(lua, error),
                };
                let bytes: usize = args.iter().map(Bytes::len).sum();
                let reply = host.borrow_mut().command(args);
                self.spend(bytes + reply.as_ref().map_or(0, Reply::memory_bytes));
                match reply {
                    Ok(Reply::Error(text)) => failed(lua, &text),
                    Ok(reply) => Ok((true, convert::to_lua(lua, reply, self.resp3.get())?)),
                    Err(Stopped) => {
                        stop.set(Some(Stop::Host));
                        self.control.raw_set("stopped", true)?;
                        Err(mlua::Error::runtime("stopped"))
                    }
                }
            })?;
            let (fine, value): (bool, Value) = match program {
                Program::Script { .. } => self.run.call((call, keys, arguments, compiled))?,
                Program::Function { name, .. } => {
                    let (function, name) = (&self.call_function, name.to_ascii_lowercase());
                    self.run.call((call, Nil, Nil, function, compiled, name, keys, arguments))?
                }
            };
            match fine {
                true => convert::from_lua(value, self.resp3.get(), 0).map(Ended::Value),
                false => Ended::failed(value),
            }
        })
    }
}

fn is_set(flag: Option<&AtomicBool>) -> bool {
    flag.is_some_and(|flag| flag.load(Ordering::Relaxed))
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

/// Where in a script its innermost function is: the script's source, and the line.
fn place_in_script(lua: &Lua) -> (Option<String>, Option<usize>) {
    for level in 1..STACK_SEARCHED_MAX {
        let place = lua.inspect_stack(level, |debug| {
            let source = debug.source().source.map(|source| source.into_owned());
            (source.filter(|source| source.starts_with("@user_")), debug.current_line())
        });
        match place {
            Some((Some(source), line)) => return (Some(source[1..].to_owned()), line),
            Some((None, _)) => {}
            None => break,
        }
    }
    (None, None)
}

/// A command's error: a table, raised or returned by the prelude.
fn failed(lua: &Lua, text: &str) -> mlua::Result<(bool, Value)> {
    let table = lua.create_table_with_capacity(0, 4)?;
    table.raw_set("err", text)?;
    Ok((false, Value::Table(table)))
}

/// Strings, and numbers as text.
fn arguments_of(args: MultiValue) -> Result<Vec<Bytes>, &'static str> {
    if args.is_empty() {
        return Err("ERR Please specify at least one argument for this redis.call() call");
    }
    let argument = |value: Value| match value {
        Value::String(string) => Ok(Bytes::copy_from_slice(&string.as_bytes())),
        Value::Number(number) => Ok(Bytes::from(print_number(number))),
        Value::Integer(number) => Ok(Bytes::from(number.to_string())),
        _ => Err("ERR Lua redis lib command arguments must be strings or integers"),
    };
    args.into_iter().map(argument).collect()
}

fn redis_functions(lua: &Lua, resp3: Rc<Cell<bool>>) -> mlua::Result<Table> {
    let table = lua.create_table()?;
    let sha1hex = |lua: &Lua, mut args: MultiValue| {
        let [text] = args.make_contiguous() else {
            return Err(mlua::Error::runtime("wrong number of arguments"));
        };
        let text = lua.coerce_string(text.clone())?;
        let name = name_of(&text.map(|text| text.as_bytes().to_vec()).unwrap_or_default());
        lua.create_string(name)
    };
    table.set("sha1hex", lua.create_function(move |lua, args| sha1hex(lua, args))?)?;
    table.set(
        "setresp",
        lua.create_function(move |_, version: Value| {
            match version {
                Value::Number(2.0) | Value::Integer(2) => resp3.set(false),
                Value::Number(3.0) | Value::Integer(3) => resp3.set(true),
                _ => return Err(mlua::Error::runtime("RESP version must be 2 or 3.")),
            }
            Ok(())
        })?,
    )?;
    table.set(
        "log",
        lua.create_function(|_, args: MultiValue| {
            let mut args = args.into_iter();
            let (level, text) = (args.next(), args.filter_map(|it| it.to_string().ok()));
            let text = text.collect::<Vec<_>>().join(" ");
            match level {
                Some(Value::Number(3.0) | Value::Integer(3)) => tracing::warn!("script: {text}"),
                _ => tracing::debug!("script: {text}"),
            }
            Ok(())
        })?,
    )?;
    table.set("acl_check_cmd", lua.create_function(|_, _: MultiValue| Ok(true))?)?;
    table.set("REDIS_VERSION", "7.2.6")?;
    table.set("REDIS_VERSION_NUM", 0x0007_0206)?;
    Ok(table)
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
