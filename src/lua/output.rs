//! What a library writes before it becomes a string of the script.

use std::rc::Rc;

use mlua::{Lua, LuaString, Result};

use super::convert::Room;
use super::interpreter::Interpreter;

/// What a part costs beside its bytes, in instructions.
const PART_COST: usize = 4;

/// Bytes that are never more than the script's limit of memory: a small table that is in itself many times can
/// make a text of any length. For the same reason it costs instructions to write much.
pub struct Output<'a> {
    lua: &'a Lua,
    bytes: Vec<u8>,
    interpreter: Rc<Interpreter>,
    room: Room,
}

impl<'a> Output<'a> {
    pub fn new(lua: &'a Lua) -> Output<'a> {
        let interpreter = Interpreter::of(lua).clone();
        let room = Room { bytes: interpreter.memory_bytes() };
        Output { lua, bytes: Vec::new(), interpreter, room }
    }

    pub fn push(&mut self, bytes: &[u8]) -> Result<()> {
        self.room.take(bytes.len())?;
        self.bytes.extend_from_slice(bytes);
        self.interpreter.pay(PART_COST + bytes.len() / 16)
    }

    pub fn len(&self) -> usize {
        self.bytes.len()
    }

    pub fn finish(self) -> Result<LuaString> {
        self.lua.create_string(&self.bytes)
    }
}
