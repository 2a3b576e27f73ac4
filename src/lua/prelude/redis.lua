-- The library `redis`.

local rust, _, globals = ...
local error, select, tonumber, type = error, select, tonumber, type
local concat, find, sub, byte = table.concat, string.find, string.sub, string.byte
local control, DIRECT_ARGUMENTS_MAX = rust.control, rust.DIRECT_ARGUMENTS_MAX
setfenv(1, globals)

local redis = { REDIS_VERSION = "7.2.6", REDIS_VERSION_NUM = 0x070206 }
redis.LOG_DEBUG, redis.LOG_VERBOSE, redis.LOG_NOTICE, redis.LOG_WARNING = 0, 1, 2, 3
redis.REPL_NONE, redis.REPL_AOF, redis.REPL_SLAVE, redis.REPL_REPLICA, redis.REPL_ALL = 0, 1, 2, 2, 3

local function fail(text)
    error({ err = "ERR " .. text }, 0)
end

-- Whether it went well, and the reply or the error.
local function command(only_checks, ...)
    local count = select("#", ...)
    if count > DIRECT_ARGUMENTS_MAX then return control.command(only_checks, count, { ... }) end
    return control.command(only_checks, count, ...)
end

redis.call = function(...)
    local fine, value = command(false, ...)
    if fine then return value end
    error(value, 0)
end

redis.pcall = function(...)
    local _, value = command(false, ...)
    return value
end

redis.acl_check_cmd = function(...)
    local fine, err = command(true, ...)
    return fine or error(err, 0)
end

redis.error_reply = function(...)
    local text = ...
    if select("#", ...) ~= 1 or type(text) ~= "string" then
        return { err = "ERR wrong number or type of arguments" }
    end
    local last = #text
    while byte(text, last) == 10 or byte(text, last) == 13 do last = last - 1 end
    text = sub(text, sub(text, 1, 1) == "-" and 2 or 1, last)
    if not find(text, " ", 1, true) then text = "ERR " .. text end
    return { err = text }
end

redis.status_reply = function(...)
    local text = ...
    if select("#", ...) ~= 1 or type(text) ~= "string" then
        return { err = "ERR wrong number or type of arguments" }
    end
    return { ok = text }
end

local function is_text(value)
    return type(value) == "string" or type(value) == "number"
end

-- Whether a number is from `least` to `most` once its fraction is cut off.
local function is_within(number, least, most)
    return (number >= least or least == 0 and number > -1) and number < most + 1
end

redis.sha1hex = function(...)
    if select("#", ...) ~= 1 then fail("wrong number of arguments") end
    return rust.sha1hex(is_text(...) and ... or "")
end

redis.setresp = function(...)
    if select("#", ...) ~= 1 then fail("redis.setresp() requires one argument.") end
    local version = tonumber(...) or 0
    if not is_within(version, 2, 3) then fail("RESP version must be 2 or 3.") end
    rust.set_resp3(version >= 3)
end

redis.log = function(level, ...)
    local count, given, words = select("#", ...), { ... }, {}
    if count == 0 then fail("redis.log() requires two arguments or more.") end
    level = tonumber(level) or fail("First argument must be a number (log level).")
    if not is_within(level, redis.LOG_DEBUG, redis.LOG_WARNING) then fail("Invalid debug level.") end
    for position = 1, count do
        if is_text(given[position]) then words[#words + 1] = given[position] end
    end
    rust.log(level >= redis.LOG_WARNING, concat(words, " "))
end

-- Every write is on every node, whatever is asked for.
redis.set_repl = function(...)
    if select("#", ...) ~= 1 then fail("redis.set_repl() requires one argument.") end
    if not is_within(tonumber(...) or 0, redis.REPL_NONE, redis.REPL_ALL) then
        fail("Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.")
    end
end

redis.replicate_commands = function() return true end
redis.breakpoint = function() return false end
redis.debug = function() end

return redis
