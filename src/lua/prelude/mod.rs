//! The prelude: Lua that makes a new state what scripts expect, and what it needs of Rust.

use std::cell::Cell;
use std::rc::Rc;

use mlua::{Function, Lua, LuaString, Result, Table, Value};

use super::mathematics::{self, Random};
use super::meter::{INSTRUCTIONS_AT_ONCE, Meter};
use super::{
    BYTES_OF_INSTRUCTION, DIRECT_ARGUMENTS_MAX, arguments, bits, cjson, cmsgpack, name_of,
    patterns, rewrite, structs,
};

/// The source of all Lua that is not a client's.
pub const SOURCE: &str = "=prelude";
const PARTS: [(&str, &str); 4] = [
    ("errors", include_str!("errors.lua")),
    ("redis", include_str!("redis.lua")),
    ("strings", include_str!("strings.lua")),
    ("tables", include_str!("tables.lua")),
];
/// Functions between an error and the script that it is of, at most.
const STACK_SEARCHED_MAX: usize = 20;

/// Runs it, and answers what `main.lua` returns.
pub fn run(lua: &Lua, meter: &Rc<Meter>, random: &Random, resp3: Rc<Cell<bool>>) -> Result<Table> {
    let rust = lua.create_table()?;
    rust.set("DIRECT_ARGUMENTS_MAX", DIRECT_ARGUMENTS_MAX)?;
    rust.set("math", mathematics::table(lua, random)?)?;
    rust.set("place", lua.create_function(|lua, ()| Ok(place_in_script(lua)))?)?;
    let rewrite =
        |lua: &Lua, text: LuaString| lua.create_string(rewrite::rewrite(&text.as_bytes()));
    rust.set("rewrite", lua.create_function(rewrite)?)?;
    rust.set("caught_text", lua.create_function(arguments::caught_text)?)?;
    let libraries = lua.create_table()?;
    libraries.set("bit", bits::table(lua)?)?;
    libraries.set("struct", structs::table(lua)?)?;
    libraries.set("cmsgpack", cmsgpack::table(lua)?)?;
    libraries.set("cjson", cjson::table(lua)?)?;
    rust.set("libraries", libraries)?;

    let is_of_prelude =
        |_: &Lua, function: Function| Ok(function.info().source.as_deref() == Some(SOURCE));
    rust.set("is_of_prelude", lua.create_function(is_of_prelude)?)?;
    rust.set("has_tostring", lua.create_function(has_tostring)?)?;
    rust.set("log", lua.create_function(log)?)?;
    let set_resp3 = move |_: &Lua, is_wanted: bool| {
        resp3.set(is_wanted);
        Ok(())
    };
    rust.set("set_resp3", lua.create_function(set_resp3)?)?;
    add_metered(lua, &rust, meter)?;
    let parts = lua.create_table()?;
    for (name, code) in PARTS {
        parts.set(name, lua.load(code).set_name(SOURCE).into_function()?)?;
    }
    rust.set("parts", parts)?;
    lua.load(include_str!("main.lua")).set_name(SOURCE).call(rust)
}

/// What takes instructions off the running script.
fn add_metered(lua: &Lua, rust: &Table, meter: &Rc<Meter>) -> Result<()> {
    rust.set("control", &meter.control)?;
    rust.set("INSTRUCTIONS_AT_ONCE", INSTRUCTIONS_AT_ONCE)?;
    let [of_any, of_search, of_digest] = [(); 3].map(|()| meter.clone());
    rust.set(
        "pay",
        lua.create_function(move |_, instructions: f64| of_any.spend(instructions as u64))?,
    )?;
    let pay_for_search = move |lua: &Lua, search| patterns::pay_for_search(lua, &of_search, search);
    rust.set("pay_for_search", lua.create_function(pay_for_search)?)?;
    let sha1hex = move |lua: &Lua, text: LuaString| {
        let text = text.as_bytes();
        of_digest.spend(text.len() as u64 / BYTES_OF_INSTRUCTION)?;
        lua.create_string(name_of(&text))
    };
    rust.set("sha1hex", lua.create_function(sha1hex)?)
}

/// By its real metatable, which `__metatable` hides from Lua.
fn has_tostring(_: &Lua, table: Table) -> Result<bool> {
    let Some(meta) = table.metatable() else { return Ok(false) };
    Ok(!meta.raw_get::<Value>("__tostring")?.is_nil())
}

fn log(_: &Lua, (is_warning, text): (bool, LuaString)) -> Result<()> {
    match is_warning {
        true => tracing::warn!("script: {}", text.to_string_lossy()),
        false => tracing::debug!("script: {}", text.to_string_lossy()),
    }
    Ok(())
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
