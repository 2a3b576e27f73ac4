"""Loads on collections, streams and scripts."""

from speed.load import VALUE_BYTES, Workload

VALUE = "x" * VALUE_BYTES
TWO_CALLS = "redis.call('incr', KEYS[1]) return redis.call('hset', KEYS[2], ARGV[1], ARGV[2])"
TWO_READS = "return {redis.call('get', KEYS[1]), redis.call('hget', KEYS[2], ARGV[1])}"


def workload(name, words, pipeline=1):
    clients = f"{name}, 50 clients" + (f", pipeline {pipeline}" if pipeline > 1 else "")
    return Workload(clients, name, 50, pipeline, words=tuple(words))


def workloads(write, read):
    """`write` and `read`: the names of the scripts."""
    field, number = "field:__rand_int__", "__rand_int__"
    return [
        workload("LPUSH", ["lpush", "list", VALUE]),
        workload("LPUSH", ["lpush", "list", VALUE], 16),
        workload("RPOP", ["rpop", "full"]),
        workload("SADD", ["sadd", "set", number]),
        workload("HSET", ["hset", "hash", field, VALUE]),
        workload("HSET", ["hset", "hash", field, VALUE], 16),
        workload("ZADD", ["zadd", "sorted", number, field]),
        workload("ZADD", ["zadd", "sorted", number, field], 16),
        workload("XADD", ["xadd", "stream", "*", "field", VALUE]),
        workload("HGET", ["hget", "hash", field]),
        workload("LRANGE of 100", ["lrange", "full", "0", "99"]),
        workload("EVALSHA, two writes", ["evalsha", write, "2", "counter", "hash", field, VALUE]),
        workload("EVALSHA, two reads", ["evalsha", read, "2", "counter", "hash", field]),
    ]
