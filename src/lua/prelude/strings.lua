-- Lua's string functions count no instructions. Those that can take long on short arguments are paid for in advance.

local rust, _, globals = ...
local string, tonumber = string, tonumber
local find, match, gmatch, gsub, rep = string.find, string.match, string.gmatch, string.gsub, string.rep
local pay, pay_for_search = rust.pay, rust.pay_for_search
setfenv(1, globals)

string.find = function(...)
    local text, pattern, from, plain = ...
    pay_for_search(text, pattern, from, 1, plain and "plain" or "find")
    return find(...)
end

string.match = function(...)
    local text, pattern, from = ...
    pay_for_search(text, pattern, from, 1)
    return match(...)
end

string.gmatch = function(...)
    local text, pattern = ...
    pay_for_search(text, pattern, 1, nil, "gmatch")
    return gmatch(...)
end
string.gfind = string.gmatch

string.gsub = function(...)
    local text, pattern, _, count = ...
    pay_for_search(text, pattern, 1, count)
    return gsub(...)
end

string.rep = function(...)
    local _, count = ...
    pay((tonumber(count) or 0) / 4)
    return rep(...)
end
