"""One client's long pipelines that mix writes with reads."""

from dataclasses import dataclass

from speed.load import VALUE_BYTES

STEPS = 500
WRITING_SCRIPT = "return redis.call('SET', KEYS[1], ARGV[1])"
VALUE = "v" * VALUE_BYTES


@dataclass(frozen=True)
class Load:
    """A pipeline that repeats `step`, each time with its own number in place of `{}`."""

    name: str
    step: list[list[str]]

    def commands(self) -> list[list[str]]:
        return [[word.replace("{}", str(number)) for word in words] for number in range(STEPS) for words in self.step]


LOADS = [
    Load("SET + GET", [["SET", "string:{}", VALUE], ["GET", "string:{}"]]),
    Load("INCR + TTL", [["INCR", "counter:{}"], ["TTL", "counter:{}"]]),
    Load("ZADD + ZCARD", [["ZADD", "scores", "INCR", "1", "member:{}"], ["ZCARD", "scores"]]),
    Load("EVAL that writes", [["EVAL", WRITING_SCRIPT, "1", "script:{}", VALUE]]),
    Load("MULTI, GET, INCR, EXEC", [["MULTI"], ["GET", "counter:{}"], ["INCR", "counter:{}"], ["EXEC"]]),
    Load("SET", [["SET", "string:{}", VALUE]]),
]
