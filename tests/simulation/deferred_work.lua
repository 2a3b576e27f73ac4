#!lua name=deferred
-- Each function returns its name, what it has found, and what it should have found.

local calls = 0

redis.register_function('count', function()
    calls = calls + 1
    redis.call('INCRBY', 'calls', calls)
    return {'count', calls, 1}
end)

-- Writes texts, and deletes all but one. Together they exceed what an entry removes at once.
redis.register_function('texts', function(_, args)
    local words = {'all', (' '):rep(8000)}
    for i = 1, 150 do words[#words + 1] = 'w' .. i end
    for i = 1, 30 do redis.call('HSET', 'text:' .. i, 'body', table.concat(words, ' ')) end
    for i = 1, 30 do
        if i ~= args[1] % 30 + 1 then redis.call('DEL', 'text:' .. i) end
    end
    local total = redis.call('FT.SEARCH', 'texts', 'all', 'LIMIT', 0, 0)[1]
    local ranked = redis.call('FT.SEARCH', 'texts', 'all', 'NOCONTENT', 'WITHSCORES')
    -- The stores differ unless all nodes have the same words left.
    redis.call('APPEND', 'scores', ranked[3])
    return {'texts', {total, ranked[2]}, {1, 'text:' .. args[1] % 30 + 1}}
end)

-- Changes a group, and then claims the entry that has been idle for longest.
redis.register_function('claim', function(_, args)
    local function pending() return redis.call('XPENDING', 'work', 'g', '-', '+', 99) end
    redis.call('XADD', 'work', '*', 'job', 1)
    redis.call('XREADGROUP', 'GROUP', 'g', 'first', 'STREAMS', 'work', '>')
    local all = pending()
    local id = all[args[1] % #all + 1][1]
    if #all > 3 + args[1] % 20 then
        redis.call('XACK', 'work', 'g', id)
    else
        redis.call('XCLAIM', 'work', 'g', 'other', 0, id, 'IDLE', 1 + args[1] % 3 * 2000)
    end
    local idle, longest = {}, 0
    for _, entry in ipairs(pending()) do
        idle[entry[1]], longest = entry[3], math.max(longest, entry[3])
    end
    local claimed = redis.call('XREADGROUP', 'GROUP', 'g', 'c', 'COUNT', 1, 'CLAIM', 0, 'STREAMS', 'work', '>')
    return {'claim', idle[claimed[1][2][1][1]], longest}
end)
