-- Catching errors. A script cannot catch what stops it, nor what comes at different moments on different nodes.

local rust, base, globals = ...
local error, pcall, rawget, type, xpcall = error, pcall, rawget, type, xpcall
local coroutine, create, resume, match, sub = coroutine, coroutine.create, coroutine.resume, string.match, string.sub
local control, place, caught_text = rust.control, rust.place, rust.caught_text
setfenv(1, globals)

-- An error as scripts expect it: a string where Rust raises an object, and with their own line, not the prelude's.
local function plain(err)
    if type(err) == "userdata" then err = caught_text(err) end
    if type(err) ~= "string" then return err end
    local text = match(err, "^prelude:%d+: (.*)")
    if text then
        local source, line = place()
        err = source and line and source .. ":" .. line .. ": " .. text or text
    end
    -- After an overflow, the depth of the next depends on the collector.
    if err == "not enough memory" or err == "error in error handling" or sub(err, -16) == ": stack overflow" then
        control.stopped = control.stopped or err
    end
    return err
end

local function caught(fine, ...)
    local err = not fine and plain((...))
    if control.stopped then error(control.stopped, 0) end
    if fine then return true, ... end
    return false, err
end

local function as_text(fine, ...)
    local err = ...
    if not fine and type(err) == "table" and type(rawget(err, "err")) == "string" then return false, err.err end
    return fine, ...
end

base.pcall = function(...) return as_text(caught(pcall(...))) end

base.xpcall = function(f, ...)
    local handler = ...
    if type(handler) ~= "function" then return caught(xpcall(f, ...)) end
    return caught(xpcall(f, function(err)
        err = plain(err)
        -- For an error of the hook it would run without the hook, so for ever if it likes.
        if control.stopped then return err end
        return handler(err)
    end))
end

-- A coroutine counts its instructions by itself, and never reports the last of them.
coroutine.create = function(...)
    rust.pay(rust.INSTRUCTIONS_AT_ONCE)
    return create(...)
end

coroutine.resume = function(...) return caught(resume(...)) end

local function raised(fine, ...)
    if fine then return ... end
    error((...))
end

coroutine.wrap = function(...)
    local thread = coroutine.create(...)
    return function(...) return raised(caught(resume(thread, ...))) end
end

-- An error that ends a script, with where it comes from.
local function handler(err)
    err = plain(err)
    err = control.stopped or err
    local text
    if type(err) == "table" then text = rawget(err, "err") else text = "ERR " .. base.tostring(err) end
    local source, line = place()
    return { err = text, source = source, line = line }
end

return handler, plain
