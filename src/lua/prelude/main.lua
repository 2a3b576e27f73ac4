-- Makes a new state what scripts expect, and the same on every node. Runs once; `rust` has what is done outside of Lua.
--
-- Scripts see `globals`, an empty table in front of `base`: so nothing that one script does is there for the next.
-- What depends on the machine is replaced: addresses, the order of keys that have addresses, memory, mathematics.

local rust = ...
local _G, error, getmetatable, pairs, rawequal, rawget, rawset = _G, error, getmetatable, pairs, rawequal, rawget, rawset
local setmetatable, tostring, type, unpack, select, xpcall = setmetatable, tostring, type, unpack, select, xpcall
local setfenv, load, loadstring, newproxy = setfenv, load, loadstring, newproxy
local byte, concat, control = string.byte, table.concat, rust.control

local base, globals = {}, {}

-- The environment of all that the prelude defines, which scripts can ask for: so it must be one that they cannot change.
setfenv(1, globals)

local sealed, protect = rust.parts.tables(rust, base, globals)
local handler, plain = rust.parts.errors(rust, base, globals)
local redis = rust.parts.redis(rust, base, globals)
-- The last: the others keep the string functions that cost nothing.
rust.parts.strings(rust, base, globals)

for _, name in pairs({
    "assert", "error", "getfenv", "ipairs", "rawequal", "select", "tonumber", "type", "unpack", "_VERSION",
}) do
    base[name] = _G[name]
end

base._G = globals

-- Only text: what is compiled already could do anything to the process.
base.loadstring = function(text, name)
    if type(text) ~= "string" then return loadstring(text, name) end
    if byte(text) == 27 then return nil, "attempt to load a precompiled chunk" end
    local compiled, err = loadstring(rust.rewrite(text), name or text)
    if compiled then return compiled end
    err = plain(err)
    if control.stopped then error(err, 0) end
    return nil, err
end

base.load = function(reader, name)
    if type(reader) ~= "function" then return load(reader, name) end
    local fine, text = base.pcall(function()
        local pieces = {}
        for piece in reader do
            if type(piece) ~= "string" then error("reader function must return a string", 0) end
            if piece == "" then break end
            pieces[#pieces + 1] = piece
        end
        return concat(pieces)
    end)
    if not fine then return nil, text end
    return base.loadstring(text, name or "=(load)")
end

base.setfenv = function(f, environment)
    if f == 1 then return setfenv(2, environment) end
    if type(f) ~= "function" or rust.is_of_prelude(f) then
        error("'setfenv' cannot change environment of given object", 2)
    end
    return setfenv(f, environment)
end

-- With a metatable it could have `__gc`, which would run within some later script.
base.newproxy = function(with_metatable)
    if with_metatable then error("a proxy cannot have a metatable", 2) end
    return newproxy()
end

base.collectgarbage = function() return 0 end
base.gcinfo = function() return 0 end

base.tostring = function(...)
    local value = ...
    local kind = type(value)
    -- Its sign depends on the processor.
    if value ~= value then return "-nan" end
    if kind == "function" or kind == "userdata" or kind == "thread" or kind == "table" and not rust.has_tostring(value) then
        return kind .. ": 0x0"
    end
    return tostring(...)
end

for name, value in pairs(rust.math) do _G.math[name] = value end
for _, name in pairs({ "math", "string", "coroutine" }) do base[name] = sealed(_G[name]) end
getmetatable("").__metatable = sealed({ __index = base.string })

-- `a ^ b` is written `a ^ arakoon_power ^ b` before a script is compiled, see `rewrite.rs`.
local power, exponents = {}, {}
exponents.__pow = function(one, other)
    if rawequal(one, power) then return setmetatable({ other }, exponents) end
    return rust.math.pow(one, rawget(other, 1))
end
base.arakoon_power = protect(power, exponents)

base.redis = sealed(redis)
base.server = base.redis
local reset_cjson = rust.libraries.cjson.reset
rust.libraries.cjson.reset = nil
for name, library in pairs(rust.libraries) do base[name] = sealed(library) end

setmetatable(base, {
    __index = function(_, name)
        error("Script attempted to access nonexistent global variable '" .. base.tostring(name) .. "'", 2)
    end,
})
local seen = { __index = base, __metatable = sealed({}) }
protect(globals, seen)

-- Scripts see these globals instead of `base`, until the next run or nil.
local function show(contents)
    seen.__index = contents or base
end

-- Runs a function with `call` for its commands. Without keys and arguments there are no such globals.
local function run(call, keys, arguments, f, ...)
    control.command = call
    rawset(base, "KEYS", keys)
    rawset(base, "ARGV", arguments)
    control.stopped = false
    show(nil)
    setfenv(f, globals)
    reset_cjson()
    local given = { n = select("#", ...), ... }
    return xpcall(function() return f(unpack(given, 1, given.n)) end, handler)
end

return {
    run = run, globals = globals, redis = redis, tostring = base.tostring,
    show = show, sealed = sealed, ipairs = base.ipairs, arakoon_power = power,
}
