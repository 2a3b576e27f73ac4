-- Tables: those that outlive a script cannot be changed, none is weak, and none is walked in the order of addresses.

local _, base, globals = ...
local error, getmetatable, next, rawget, rawset = error, getmetatable, next, rawget, rawset
local setmetatable, type, table, insert, foreach = setmetatable, type, table, table.insert, table.foreach
setfenv(1, globals)

local READONLY = "Attempt to modify a readonly table"
-- `next` looks through a table with more keys once, not each time that it begins: a loop that empties it stays linear.
local CHECKED_AGAIN_KEYS_MAX = 32
local ORDERED = { string = true, number = true, boolean = true }

-- Scripts get empty tables in place of lasting ones. These are they, with what `pairs` and `rawget` show of each.
local contents_of = {}

local function readonly()
    error(READONLY, 2)
end

-- Makes an empty table read-only for good. `meta` stays hidden.
local function protect(t, meta, contents)
    meta.__newindex, meta.__metatable = readonly, meta.__metatable or false
    contents_of[t] = contents or {}
    return setmetatable(t, meta)
end

local function sealed(contents)
    return protect({}, { __index = contents }, contents)
end

-- What a weak table holds depends on when garbage was collected. So metatables lose `__mode`, and get this one to keep
-- it out.
local strong = {
    __newindex = function(meta, key, value)
        if key ~= "__mode" then rawset(meta, key, value) end
    end,
}

base.setmetatable = function(t, ...)
    if contents_of[t] then error(READONLY, 0) end
    local meta = ...
    if type(meta) == "table" then
        if rawget(meta, "__mode") then rawset(meta, "__mode", nil) end
        if getmetatable(meta) == nil then setmetatable(meta, strong) end
    end
    return setmetatable(t, ...)
end

base.getmetatable = function(...)
    local meta = getmetatable(...)
    if meta == strong or meta == false and contents_of[...] then return nil end
    return meta
end

base.rawget = function(t, ...)
    return rawget(contents_of[t] or t, ...)
end

base.rawset = function(t, ...)
    if contents_of[t] then error(READONLY, 0) end
    if ... == "__mode" and getmetatable(t) == strong then return t end
    return rawset(t, ...)
end

table.insert = function(t, ...)
    if contents_of[t] then error(READONLY, 0) end
    insert(t, ...)
end

-- The table to walk, and how many keys it has. Neither the error nor the instructions until then depend on the order.
local function walkable(t, caller)
    if type(t) ~= "table" then
        error("bad argument #1 to '" .. caller .. "' (table expected, got " .. type(t) .. ")")
    end
    t = contents_of[t] or t
    local count, has_order = 0, true
    for key in next, t do
        count = count + 1
        if not ORDERED[type(key)] then has_order = false end
    end
    if not has_order then error("a table with keys that are not strings, numbers or booleans has no order") end
    return t, count
end

-- Of a script's own tables that `next` has looked through.
local key_counts = setmetatable({}, { __mode = "k" })

base.next = function(t, key)
    if contents_of[t] then return next(contents_of[t], key) end
    local count = key_counts[t]
    if not count or key == nil and count <= CHECKED_AGAIN_KEYS_MAX then
        t, count = walkable(t, "next")
        key_counts[t] = count
    end
    local found, value = next(t, key)
    if found == nil then return nil end
    if not ORDERED[type(found)] then walkable(t, "next") end
    return found, value
end

base.pairs = function(t)
    local walked = walkable(t, "pairs")
    return function(given, key)
        if given == t then return next(walked, key) end
        return base.next(given, key)
    end, t, nil
end

table.foreach = function(t, ...)
    return foreach(walkable(t, "foreach"), ...)
end

base.table = sealed(table)

return sealed, protect
