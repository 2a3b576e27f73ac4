//! Libraries of functions, see `libraries.lua`.

use mlua::{Function, Lua, Nil, Table, Value};
use resp::Reply;

use super::{Ended, Engine, Limits, Stop, message_of, name_of, prelude};

/// A function that a library's code has registered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Registered {
    /// Letters, digits and underscores.
    pub name: String,
    /// What its author says of it.
    pub description: Option<Vec<u8>>,
    /// By bits: `no-writes`, `allow-oom`, `allow-stale`, `no-cluster`, `allow-cross-slot-keys`.
    pub flags: u8,
}

/// The functions of `libraries.lua`, for what the prelude has made.
pub(super) fn functions(lua: &Lua, made: &Table) -> mlua::Result<Table> {
    lua.load(include_str!("libraries.lua")).set_name(prelude::SOURCE).call(made)
}

impl Engine {
    pub(super) fn compile_library(&mut self, code: &[u8]) -> Result<Function, Reply> {
        self.compile("@user_function", &name_of(code), code).map_err(|error| {
            Reply::error(format!("ERR Error compiling function: {}", message_of(&error)))
        })
    }

    /// Runs a library's code and answers the functions that it registers, in their order. The error is the reply.
    pub fn load_library(
        &mut self,
        code: &[u8],
        limits: Limits,
    ) -> Result<Result<Vec<Registered>, Reply>, Stop> {
        let compiled = match self.compile_library(code) {
            Ok(compiled) => compiled,
            Err(reply) => return Ok(Err(reply)),
        };
        let ended = self.limited(limits, None, |engine| {
            let (load, run) = (&engine.load_library, &engine.run);
            let (fine, value): (bool, Value) = run.call((Nil, Nil, Nil, load, compiled))?;
            match value {
                Value::Table(functions) if fine => registered(&functions).map(Ended::Value),
                value => Ended::failed(value),
            }
        })?;
        let text = match ended {
            Ok(Ended::Value(functions)) => return Ok(Ok(functions)),
            Ok(Ended::OutOfMemory) => return Err(Stop::Memory),
            Ok(Ended::Error { text, .. }) => text.replace(['\r', '\n'], " "),
            Err(error) => message_of(&error),
        };
        Ok(Err(Reply::error(format!("ERR Error registering functions: {text}"))))
    }
}

fn registered(functions: &Table) -> mlua::Result<Vec<Registered>> {
    let function = |function: mlua::Result<Table>| {
        let function = function?;
        let description: Option<mlua::LuaString> = function.raw_get("description")?;
        Ok(Registered {
            name: function.raw_get("name")?,
            description: description.map(|text| text.as_bytes().to_vec()),
            flags: function.raw_get("flags")?,
        })
    };
    functions.sequence_values().map(function).collect()
}
