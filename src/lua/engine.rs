//! One state of Lua, which compiles and runs one script after the other.

use std::rc::Rc;

use bytes::Bytes;
use mlua::chunk::ChunkMode;
use mlua::{Function, Lua, Table};
use resp::Reply;

use super::globals::{self, Settings};
use super::interpreter::{Interpreter, Reading, Surroundings, answer, message_of};
use super::libraries::{Loader, Registered};
use super::{Host, Limits, Program, Stop, convert, redis};
use crate::planted::{Bug, noise};

/// A state that holds more after a script is replaced.
const KEPT_BYTES_MAX: usize = 32 << 20;
/// So is one with more compiled texts: each collection goes through all.
pub(super) const COMPILED_MAX: usize = 1000;
/// For compiling, where a byte costs four instructions and more. That bounds the memory as well.
const COMPILING: Limits = Limits::new(200_000_000, usize::MAX);
const KILLED: &str = "ERR Script killed by user with SCRIPT KILL...";
/// What [`Bug::ScriptOrderOfNode`] puts before a script.
const PAIRS_BACKWARDS: &[u8] = b"local function pairs(t) \
    local keys = {} for key in next, t do keys[#keys + 1] = key end \
    return function() local key = table.remove(keys) return key, t[key] end end ";

/// What a text is.
#[derive(Clone, Copy)]
enum Source {
    Script,
    Library,
}

impl Source {
    /// In the places of errors.
    fn name(self) -> &'static str {
        match self {
            Source::Script => "@user_script",
            Source::Library => "@user_function",
        }
    }

    fn refusal(self, cause: &str) -> Reply {
        error(&match self {
            Source::Script => format!("ERR Error compiling script (new function): {cause}"),
            Source::Library => format!("ERR Error compiling function: {cause}"),
        })
    }
}

/// One state.
pub struct Engine {
    lua: Lua,
    interpreter: Rc<Interpreter>,
    globals: Table,
    settings: Settings,
    loader: Loader,
    /// For each [`Source`], by their texts: two may have the same SHA1.
    compiled: [foldhash::HashMap<Box<[u8]>, Function>; 2],
    text_bytes: usize,
    instructions_used: u64,
}

impl Default for Engine {
    fn default() -> Engine {
        Engine::new()
    }
}

impl Engine {
    /// A new state.
    pub fn new() -> Engine {
        Engine::build().expect("nothing of a client's goes into a new state")
    }

    fn build() -> mlua::Result<Engine> {
        let (lua, interpreter) = Interpreter::open()?;
        let settings = Settings::default();
        let globals = globals::prepare(&lua, &settings)?;
        let loader = Loader::new(&lua)?;
        let power = globals.get::<Table>("math")?.get("pow")?;
        interpreter.seal(&lua, &[&globals, &loader.environment], power)?;
        let (compiled, text_bytes, instructions_used) = Default::default();
        Ok(Engine {
            lua,
            interpreter,
            globals,
            settings,
            loader,
            compiled,
            text_bytes,
            instructions_used,
        })
    }

    /// Compiles a text, unless it is. The inner error is the reply.
    fn compile(
        &mut self,
        source: Source,
        text: &[u8],
        limits: Limits,
    ) -> Result<Result<Function, Reply>, Stop> {
        if let Some(compiled) = self.compiled[source as usize].get(text) {
            return Ok(Ok(compiled.clone()));
        }
        self.shed_memory();
        let is_brief = limits.is_brief && limits.instructions < COMPILING.instructions;
        let instructions = if is_brief { limits.instructions } else { COMPILING.instructions };
        let chunk = self.lua.load(text).set_name(source.name()).set_mode(ChunkMode::Text);
        let limits = Limits { instructions, ..COMPILING };
        let (compiled, reading) =
            self.interpreter
                .metered(&self.lua, limits, Surroundings::default(), || chunk.into_function());
        let cause = match (reading.stop, compiled) {
            (Some(stop), _) if is_brief => return Err(stop),
            (Some(_), _) => format!("it takes more than {instructions} instructions to compile"),
            (None, Err(error)) => message_of(&error),
            (None, Ok(compiled)) => {
                self.compiled[source as usize].insert(text.into(), compiled.clone());
                self.text_bytes += text.len();
                return Ok(Ok(compiled));
            }
        };
        Ok(Err(source.refusal(&cause)))
    }

    fn shed_memory(&mut self) {
        let is_full = self.compiled.iter().any(|compiled| compiled.len() > COMPILED_MAX);
        if is_full || self.lua.used_memory() + self.text_bytes > KEPT_BYTES_MAX {
            *self = Engine { instructions_used: self.instructions_used, ..Engine::new() };
        }
    }

    /// Whether a script can be compiled; the error is the reply.
    pub fn check(&mut self, script: &[u8]) -> Result<(), Reply> {
        self.compile(Source::Script, script, COMPILING)
            .expect("only a brief try is stopped")
            .map(drop)
    }

    /// By the last run, as they count towards the limit.
    pub fn instructions_used(&self) -> u64 {
        self.instructions_used
    }

    /// Runs a library's code and answers the functions that it registers, in their order. The error is the reply.
    pub fn load_library(
        &mut self,
        code: &[u8],
        limits: Limits,
    ) -> Result<Result<Vec<Registered>, Reply>, Stop> {
        let compiled = match self.compile(Source::Library, code, limits)? {
            Ok(compiled) => compiled,
            Err(reply) => return Ok(Err(reply)),
        };
        let load = || Ok(self.loader.load(&self.lua, &compiled)?.functions);
        let (functions, reading) =
            self.interpreter.metered(&self.lua, limits, Surroundings::default(), load);
        self.shed_memory();
        let refusal =
            |cause| error(&format!("ERR Error registering functions: {}", message_of(&cause)));
        reading.stop.map_or(Ok(functions.map_err(refusal)), Err)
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
        self.instructions_used = 0;
        let compiled = match program {
            Program::Script { text, .. } if noise(Bug::ScriptOrderOfNode) % 2 == 1 => {
                self.compile(Source::Script, &[PAIRS_BACKWARDS, text].concat(), limits)
            }
            Program::Script { text, .. } => self.compile(Source::Script, text, limits),
            Program::Function { library, .. } => self.compile(Source::Library, library, limits),
        };
        let compiled = match compiled? {
            Ok(compiled) => compiled,
            Err(reply) => return Ok(reply),
        };
        self.settings.reset(host.seed() ^ noise(Bug::ScriptSeedOfNode));
        let (result, reading) = self
            .run_compiled(program, &compiled, (keys, arguments), limits, host)
            .expect("strings and tables can be made");
        self.instructions_used = limits.instructions - reading.instructions_left;
        let ended = match (reading.stop, result) {
            (Some(stop), _) => Err(stop),
            _ if reading.is_killed => Ok(error_in(program, KILLED, &reading)),
            (None, Ok(reply)) => Ok(reply),
            (None, Err(cause)) => Ok(error_in(program, &message_of(&cause), &reading)),
        };
        self.shed_memory();
        ended
    }

    fn run_compiled(
        &self,
        program: Program,
        compiled: &Function,
        (keys, arguments): (&[Bytes], &[Bytes]),
        limits: Limits,
        host: &mut dyn Host,
    ) -> mlua::Result<(mlua::Result<Reply>, Reading)> {
        let Engine { lua, interpreter, settings: Settings { resp3, .. }, .. } = self;
        let given = (self.list(keys)?, self.list(arguments)?);
        let globals = matches!(program, Program::Script { .. }).then(|| given.clone());
        let killed = host.kill_flag();
        let run = || {
            let value = match program {
                Program::Script { .. } => interpreter.call(compiled, Some(&self.globals), ())?,
                Program::Function { name, .. } => {
                    let loaded = self.loader.load(lua, compiled)?;
                    let position = loaded.positions.get(&name.to_ascii_lowercase());
                    let position = position.ok_or_else(|| redis::refuse("Function not found"))?;
                    interpreter.call(&loaded.callbacks[*position], None, given)?
                }
            };
            convert::from_lua(interpreter, value, resp3.get())
        };
        lua.scope(|scope| {
            let command =
                |lua: &Lua, values| answer(lua, redis::command(lua, host, resp3.get(), values));
            let command = Some(scope.create_function_mut(command)?);
            Ok(interpreter.metered(lua, limits, Surroundings { globals, command, killed }, run))
        })
    }

    fn list(&self, strings: &[Bytes]) -> mlua::Result<Table> {
        let table = convert::new_array(&self.lua, strings.len())?;
        for (position, string) in (1..).zip(strings) {
            table.raw_seti(position, self.lua.create_string(string)?)?;
        }
        Ok(table)
    }
}

fn error(text: &str) -> Reply {
    Reply::error(text.replace(['\r', '\n'], " "))
}

fn error_in(program: Program, text: &str, reading: &Reading) -> Reply {
    let Some(place) = &reading.place else { return error(text) };
    let name = match program {
        Program::Script { name, .. } => String::from_utf8_lossy(name),
        Program::Function { name, .. } => name.into(),
    };
    error(&format!("{text} script: {name}, on {}.", place.display()))
}
