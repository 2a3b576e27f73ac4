//! A script's result depends neither on the scripts before it nor on the machine, and each comes to an end.

use super::*;

#[test]
fn lasting_tables_cannot_be_changed() {
    for table in
        ["_G", "string", "redis", "cjson", "arakoon_power", "getmetatable('')", "getmetatable(_G)"]
    {
        for change in ["t.x = 1", "rawset(t, 'x', 1)", "table.insert(t, 1)", "setmetatable(t, {})"]
        {
            let text = error(&format!("local t = {table} {change}"));
            assert!(
                text.contains("Attempt to modify a readonly table"),
                "{table}, {change}: {text}"
            );
        }
    }
    assert_eq!(run("return getmetatable(arakoon_power)"), Reply::Null);
    assert!(error("setfenv(table.insert, {})").contains("cannot change"));
}

#[test]
fn the_collector_cannot_be_observed() {
    assert!(error("getmetatable(newproxy(true)).__gc = error").contains("cannot have a metatable"));
    for weak in [
        "setmetatable(t, {__mode = 'v'})",
        "local meta = {} setmetatable(t, meta) meta.__mode = 'v'",
        "local meta = {} setmetatable(t, meta) rawset(meta, '__mode', 'v')",
    ] {
        let script = format!(
            "local t = {{}} {weak} t[1] = {{}} for i = 1, 1e5 do local _ = {{}} end return #t"
        );
        assert_eq!(run(&script), Reply::Integer(1), "{weak}");
    }
}

#[test]
fn addresses_and_the_processor_cannot_be_observed() {
    for walk in ["table.foreach(t, type)", "pairs({})(t)", "next(t)", "next(t, 1)"] {
        assert!(
            error(&format!("local t = {{1, 2, [{{}}] = 1}} {walk}")).contains("has no order"),
            "{walk}"
        );
    }
    for script in [
        "return tostring(setmetatable({}, {__metatable = {__tostring = 1}})) == 'table: 0x0'",
        "return select(2, pcall(function() return _G[{}] end)):sub(-4) == \"0x0'\"",
        "return tostring(0/0) == tostring(-(0/0))",
    ] {
        assert_eq!(run(script), Reply::Integer(1), "{script}");
    }
}

#[test]
fn an_overflow_leaves_no_deeper_stack() {
    let mut engine = Engine::new();
    let deep = "local function f(n) return n > 0 and 1 + f(n - 1) or 0 end return pcall(f, 18000)";
    let first = run_in(&mut engine, deep);
    assert!(
        matches!(&first, Ok(Reply::Error(text)) if text.contains("stack overflow")),
        "{first:?}"
    );
    assert_eq!(run_in(&mut engine, deep), first);
}

#[test]
fn work_outside_of_the_main_loop_is_counted() {
    for script in [
        "return pcall(string.find, ('a'):rep(100), ('a*'):rep(20) .. 'b')",
        "return ('a'):rep(1e5):gsub('.-b', '')",
        "return ('a'):rep(1e5):gmatch('.*b')()",
        "return ('a'):rep(1e6):find(('a'):rep(1e5) .. 'b', 1, true)",
        "return (''):rep(2e9)",
        "local function f() while true do end end xpcall(f, f)",
        "local function f(n) for _ = 1, n do coroutine.wrap(f)(n - 1) end end f(30)",
    ] {
        assert_eq!(run_in(&mut Engine::new(), script), Err(Stop::Instructions), "{script}");
    }
    assert!(error("('a'):rep(3e5):match(('a?'):rep(3e5))").contains("pattern too complex"));
}

#[test]
fn the_limit_of_memory_has_no_way_around_it() {
    for script in [
        "pcall(coroutine.wrap(function() local s = 'x' while true do s = s .. s end end))",
        "local t = {} for _ = 1, 90 do t = {t, t} end return t",
        "local s, t = ('x'):rep(1e6), {} for i = 1, 99 do t[i] = s end redis.pcall(unpack(t))",
    ] {
        assert_eq!(run_in(&mut Engine::new(), script), Err(Stop::Memory), "{script}");
    }
}

#[test]
fn too_many_arguments_for_a_library_are_no_panic() {
    let mut engine = Engine::new();
    for function in ["cmsgpack.pack", "struct.pack", "bit.bor", "cjson.encode", "math.sin"] {
        let script = format!(
            "local t = {{}} for i = 1, 7999 do t[i] = '1' if i > 7950 then pcall({function}, unpack(t)) end end"
        );
        assert!(run_in(&mut engine, &script).is_ok(), "{function}");
    }
}
