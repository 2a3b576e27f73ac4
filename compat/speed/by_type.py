"""Loads on collections, streams and scripts."""

from speed.load import VALUE_BYTES

VALUE = "x" * VALUE_BYTES
TWO_CALLS = "redis.call('incr', KEYS[1]) return redis.call('hset', KEYS[2], ARGV[1], ARGV[2])"
TWO_READS = "return {redis.call('get', KEYS[1]), redis.call('hget', KEYS[2], ARGV[1])}"


def commands(write, read):
    """`write` and `read`: the names of the scripts."""
    field, number = "field:__rand_int__", "__rand_int__"
    return [
        ["lpush", "list", VALUE],
        ["rpop", "full"],
        ["sadd", "set", number],
        ["hset", "hash", field, VALUE],
        ["zadd", "sorted", number, field],
        ["xadd", "stream", "*", "field", VALUE],
        ["hget", "hash", field],
        ["lrange", "full", "0", "99"],
        ["evalsha", write, "2", "counter", "hash", field, VALUE],
        ["evalsha", read, "2", "counter", "hash", field],
    ]
