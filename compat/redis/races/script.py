"""What a seed stands for: some data, some blocked clients, and requests that are in flight together."""

import itertools
import random
import re
from collections.abc import Iterator
from dataclasses import dataclass, replace

KEYS, DATABASES = ["a", "b", "c"], [0, 1]
Key = tuple[int, str]

# In these commands, K and L are different keys, E is a new element, N its number, and D the other database.
FILLING = {
    "list": ["RPUSH K E", "RPUSH K E", "LPUSH K E", "RPUSH K E E", "RPUSH K E E E E E"],
    "sorted set": ["ZADD K N E", "ZADD K N E", "ZADD K N E N E", "ZADD K N E N E N E N E N E"],
    "stream": ["XADD K N-0 f E"],
}
BLOCKING = {
    "list": [
        *["BLPOP K 0", "BLPOP K 0", "BRPOP K 0", "BLPOP K L 0", "BLMOVE K L LEFT RIGHT 0", "BRPOPLPUSH K L 0"],
        *["BLMOVE K K LEFT RIGHT 0", "BLMPOP 0 1 K LEFT COUNT 2", "BLMPOP 0 2 K L RIGHT"],
    ],
    "sorted set": ["BZPOPMIN K 0", "BZPOPMAX K 0", "BZPOPMIN K L 0", "BZMPOP 0 1 K MIN COUNT 2"],
    "stream": [
        *["XREADGROUP GROUP g E COUNT 1 BLOCK 0 STREAMS K >", "XREADGROUP GROUP g E BLOCK 0 STREAMS K >"],
        *["XREADGROUP GROUP g E NOACK BLOCK 0 STREAMS K >", "XREAD COUNT 1 BLOCK 0 STREAMS K 0"],
    ],
}
CHANGING = {
    "list": [
        *["LPOP K", "RPOP K 2", "LTRIM K 1 -1", "LMOVE L K LEFT RIGHT", "RPUSHX K E", "LMPOP 2 K L LEFT"],
        "SORT L ALPHA STORE K",
    ],
    "sorted set": ["ZPOPMIN K", "ZREMRANGEBYRANK K 0 0", "ZUNIONSTORE K 1 L", "ZRANGESTORE K L 0 -1", "ZINCRBY K N E"],
    "stream": [
        *["XGROUP CREATE K g 0 MKSTREAM", "XGROUP DESTROY K g", "XGROUP SETID K g 0", "XTRIM K MAXLEN 0"],
        "XREADGROUP GROUP g E COUNT 1 STREAMS K >",
    ],
}
OF_ANY_TYPE = [
    *["DEL K", "UNLINK K L", "RENAME L K", "RENAME L K", "RENAMENX L K", "COPY L K REPLACE", "SET K E", "PEXPIRE K 0"],
    *["FLUSHDB", "FLUSHALL"],
]
BETWEEN_DATABASES = ["MOVE K D", "MOVE K D", "COPY L K DB D REPLACE", "SWAPDB 0 1"]

STORING = {"SORT", "ZUNIONSTORE", "ZRANGESTORE"}
REMOVING = {"XTRIM", *STORING, *(it.split()[0] for it in OF_ANY_TYPE + BETWEEN_DATABASES)}
WORDS_OF_TYPES = [
    {"SET"},
    *({it.split()[0] for it in FILLING[kind] + BLOCKING[kind] + CHANGING[kind]} for kind in FILLING),
]


@dataclass(frozen=True)
class Request:
    """What one client sends, on a connection of its own. A word such as `#3` stands for the id of that client."""

    client: int
    database: int
    commands: tuple[tuple[str, ...], ...]
    keys: frozenset[Key]
    blocks: bool = False
    # In a race, the disk completes one sync before this request.
    follows_sync: bool = False

    def __str__(self) -> str:
        commands = (" ".join(f'"{word}"' if " " in word else word for word in words) for words in self.commands)
        return f"#{self.client} " + f"in database {self.database}: " * bool(self.database) + "; ".join(commands)

    def words(self) -> list[str]:
        """Includes those in a script."""
        return re.findall(r"\w+", str(self))


@dataclass(frozen=True)
class Script:
    """The requests of `race` arrive in this order while the disk hangs. The others run one after another."""

    before: tuple[Request, ...]
    race: tuple[Request, ...]
    after: tuple[Request, ...]

    def requests(self) -> tuple[Request, ...]:
        return self.before + self.race + self.after

    def without(self, client: int) -> "Script":
        def rest(requests: tuple[Request, ...]) -> tuple[Request, ...]:
            return tuple(it for it in requests if it.client != client and f"#{client}" not in it.commands[0])

        return Script(rest(self.before), rest(self.race), rest(self.after))

    def allowed_orders(self) -> Iterator["Script"]:
        """Begins with the order of arrival. The manual promises that order only among requests with a common key."""
        for race in itertools.permutations(self.race):
            if all(a.client < b.client or not a.keys & b.keys for a, b in itertools.combinations(race, 2)):
                yield replace(self, race=race)

    def limit(self) -> str | None:
        """Returns the case of docs/reference/compatibility.md#blocking-commands-and-streams that applies, if any."""
        requests = self.requests()
        words, in_race = ({word for it in part for word in it.words()} for part in (requests, self.race))
        has_moves = words & {"BLMOVE", "BRPOPLPUSH"}
        fills_several = has_moves or any(
            len(it.keys) > 1 and {"EXEC", "EVAL", "SWAPDB"} & {*it.words()} for it in requests
        )
        waits_on_several = any(it.blocks and len(it.keys) > 1 and not has_moves & {*it.words()} for it in requests)
        scripts = [it for it in self.race if "EVAL" in it.words()]
        has_several_types = sum(bool(it & words) for it in WORDS_OF_TYPES) > 1
        cases = {
            "XREAD misses what is removed at once": "XREAD" in words and in_race & REMOVING,
            "several keys are filled together": fills_several and waits_on_several,
            "a script reads the destination of a move": has_moves and scripts,
            "a script gives a new client's key another type": has_several_types
            and any(it.blocks and script.client < it.client for script in scripts for it in self.race),
            "SWAPDB gives one of several keys another type": has_several_types
            and "SWAPDB" in words
            and any(it.blocks and len(it.keys) > 1 for it in requests),
            "Redis serves nobody after XGROUP SETID": "SETID" in words,
            "Redis serves nobody after a STORE over another type": has_several_types and words & STORING,
        }
        return next((name for name, applies in cases.items() if applies), None)


class Generator:
    def __init__(self, chance: random.Random) -> None:
        self.chance, self.clients, self.elements = chance, itertools.count(1), itertools.count(1)
        self.types = chance.choice([["list"]] * 4 + [["sorted set"], ["stream"], ["stream"], list(FILLING)])
        self.uses_databases = chance.random() < 0.2

    def command(self, template: str, database: int) -> tuple[tuple[str, ...], set[Key]]:
        # Most requests meet on the first key.
        first = self.chance.choices(KEYS, [6, 2, 1])[0]
        second = self.chance.choice([key for key in KEYS if key != first])
        fixed = {"K": first, "L": second, "D": str(1 - database)}

        def fill(word: str) -> str:
            if word in ("E", "N", "N-0"):
                return word.replace("E", "eN").replace("N", str(next(self.elements)))
            return fixed.get(word, word)

        name, *arguments = template.split()
        names = KEYS if name in ("FLUSHDB", "FLUSHALL", "SWAPDB") else [fixed[it] for it in arguments if it in "KL"]
        databases = DATABASES if name in ("FLUSHALL", "SWAPDB") or "D" in arguments else [database]
        return (name, *map(fill, arguments)), set(itertools.product(databases, names))

    def template(self, table: dict[str, list[str]]) -> str:
        return self.chance.choice(table[self.chance.choice(self.types)])

    def write(self) -> str:
        general = self.chance.choice(OF_ANY_TYPE + BETWEEN_DATABASES * 2 * self.uses_databases)
        return self.chance.choices([self.template(FILLING), self.template(CHANGING), general], [4, 2, 4])[0]

    def request(self, *templates: str, blocks: bool = False) -> Request:
        """Several commands become a transaction, or a script that declares its keys."""
        database = int(self.uses_databases and self.chance.random() < 0.35)
        commands, key_sets = zip(*(self.command(it, database) for it in templates), strict=True)
        keys = frozenset[Key]().union(*key_sets)
        if len(commands) > 1 and (self.chance.random() < 0.5 or any(it[0] != database for it in keys)):
            commands = (("MULTI",), *commands, ("EXEC",))
        elif len(commands) > 1:
            body = " ".join("redis.pcall('" + "', '".join(words) + "')" for words in commands)
            commands = (("EVAL", body, str(len(keys)), *sorted(name for _, name in keys)),)
        return Request(next(self.clients), database, commands, keys, blocks)

    def waiter(self) -> Request:
        return self.request(self.template(BLOCKING), blocks=True)

    def racer(self, waiters: list[Request]) -> Request:
        kind = self.chance.choices(["write", "several writes", "waiter", "administrator"], [12, 2, 5, 1])[0]
        if kind == "administrator" and waiters:
            target = waiters.pop(self.chance.randrange(len(waiters)))
            words = self.chance.choice([("CLIENT", "UNBLOCK"), ("CLIENT", "KILL", "ID")])
            return Request(next(self.clients), 0, ((*words, f"#{target.client}"),), frozenset())
        if kind == "waiter":
            return self.waiter()
        return self.request(*(self.write() for _ in range(self.chance.randint(2, 3) if kind != "write" else 1)))

    def script(self) -> Script:
        def count(low: int, high: int) -> range:
            return range(self.chance.randint(low, high))

        data = [self.request("XGROUP CREATE K g 0 MKSTREAM") for _ in range(2 * ("stream" in self.types))]
        data += [self.request(self.template(FILLING).replace(" K ", " L ")) for _ in count(0, 2)]
        waiters = [self.waiter() for _ in count(0, 5)]
        before = (*data, *waiters)
        race = [self.racer(waiters) for _ in count(2, 6)]
        race[1:] = [replace(it, follows_sync=self.chance.random() < 0.15) for it in race[1:]]
        # These show in which order the remaining clients wait.
        after = [self.request(self.template(FILLING)) for _ in count(0, 2)]
        return Script(before, tuple(race), tuple(after))


def script_of(seed: int) -> Script:
    return Generator(random.Random(seed)).script()
