-- Libraries of functions: their code registers functions, before each call anew.
--
-- While it runs it sees little more than `redis.register_function`. Its functions see what scripts do.

local prelude = ...
local error, next, select, tostring, type = error, next, select, prelude.tostring, type
local setmetatable, find, lower = setmetatable, string.find, string.lower
setfenv(1, prelude.globals)

-- In the order of their bits.
local FLAGS = { "no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys" }
local NAMED = { function_name = true, callback = true, description = true, flags = true }

-- Of the library whose code runs: functions in their order, and their callbacks by name.
local registered, callbacks

local function fail(text)
    error({ err = "ERR " .. text }, 0)
end

local function text_of(value, problem)
    local kind = type(value)
    if kind ~= "string" and kind ~= "number" then fail(problem) end
    return tostring(value)
end

local function bits_of(flags)
    if type(flags) ~= "table" then
        fail("flags argument to redis.register_function must be a table representing function flags")
    end
    local given = {}
    for _, flag in prelude.ipairs(flags) do
        given[flag] = true
    end
    local bits, bit = 0, 1
    for _, flag in prelude.ipairs(FLAGS) do
        if given[flag] then bits = bits + bit end
        given[flag], bit = nil, bit * 2
    end
    if next(given) ~= nil then fail("unknown flag given") end
    return bits
end

local function named_arguments(given)
    if type(given) ~= "table" then
        fail("calling redis.register_function with a single argument is only applicable to Lua table "
            .. "(representing named arguments).")
    end
    for key in next, given do
        if not NAMED[key] then fail("unknown argument given to redis.register_function") end
    end
    if given.function_name == nil then fail("redis.register_function must get a function name argument") end
    local name = text_of(given.function_name,
        "function_name argument given to redis.register_function must be a string")
    local description = given.description
    if description ~= nil then
        description = text_of(description,
            "description argument given to redis.register_function must be a string")
    end
    if given.callback == nil then fail("redis.register_function must get a callback argument") end
    if type(given.callback) ~= "function" then
        fail("callback argument given to redis.register_function must be a function")
    end
    return name, given.callback, description, given.flags == nil and 0 or bits_of(given.flags)
end

local function register_function(...)
    if not registered then fail("redis.register_function can only be called on FUNCTION LOAD command") end
    local count, name, callback, description, flags = select("#", ...), ...
    if count < 1 or count > 2 then fail("wrong number of arguments to redis.register_function") end
    if count == 1 then
        name, callback, description, flags = named_arguments(name)
    else
        name = text_of(name, "first argument to redis.register_function must be a string")
        if type(callback) ~= "function" then
            fail("second argument to redis.register_function must be a function")
        end
        description, flags = nil, 0
    end
    if not find(name, "^[0-9A-Za-z_]+$") then
        fail("Library names can only contain letters, numbers, or underscores(_) and must be at least one "
            .. "character long")
    end
    -- A function is found by its name in any case.
    if callbacks[lower(name)] then fail("Function already exists in the library") end
    callbacks[lower(name)] = callback
    registered[#registered + 1] = { name = name, description = description, flags = flags }
end

local absent = {
    __index = function(_, name)
        error("Script attempted to access nonexistent global variable '" .. tostring(name) .. "'", 2)
    end,
}
local redis = setmetatable({ register_function = register_function }, absent)
for _, name in prelude.ipairs({
    "log", "LOG_DEBUG", "LOG_VERBOSE", "LOG_NOTICE", "LOG_WARNING", "REDIS_VERSION", "REDIS_VERSION_NUM",
}) do
    redis[name] = prelude.redis[name]
end
local redis_outside = prelude.sealed(redis)
local seen = { redis = redis_outside, server = redis_outside, arakoon_power = prelude.arakoon_power }
setmetatable(seen, absent)

-- Runs a library's code and answers its functions.
local function load(code)
    registered, callbacks = {}, {}
    prelude.show(seen)
    code()
    prelude.show(nil)
    local functions = registered
    registered = nil
    return functions
end

-- Loads a library and calls the function with this name in lower case.
local function call(code, name, keys, arguments)
    load(code)
    return callbacks[name](keys, arguments)
end

return { load = load, call = call }
