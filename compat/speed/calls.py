"""Generates calls with small arguments for every data command, from COMMAND and COMMAND DOCS, and some large calls."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any

from lib.pipelined import Client
from speed.shapes import KEYSPACE, SHAPES

# The commands of these groups do not work on a key's data.
OTHER_GROUPS = {"cluster", "connection", "pubsub", "scripting", "sentinel", "transactions"}
# These use no data, and one call of PFSELFTEST takes Redis seconds.
OTHER_ENDINGS = (" HELP", "PFSELFTEST")
# These would change what later calls measure. The same holds for writes without keys that ACL calls dangerous.
LASTING = ("AK.FEED", "AK.IMPORT", "AK.UPGRADE", "FT.")
# Calls that depend on the data, although the command table does not say so.
FURTHER = [("INFO", "keyspace"), ("MEMORY", "STATS")]
# Stands for thousands of existing elements, which is more than a short read may look up.
MANY = "{many}"
# Stands for a second key of the same size.
TWIN = "{twin}"
# Calls on many elements, by the group of their shapes.
LARGE = {
    KEYSPACE: [f"MGET {MANY}", f"EXISTS {MANY}"],
    "hash": [f"HMGET {{key}} {MANY}", "HRANDFIELD {key} -6000"],
    "set": [
        f"SMISMEMBER {{key}} {MANY}",
        "SRANDMEMBER {key} -6000",
        f"SINTER {{key}} {TWIN}",
        f"SINTERCARD 2 {{key}} {TWIN}",
        f"SDIFF {{key}} {TWIN}",
        f"SINTERSTORE {{new}} {{key}} {TWIN}",
    ],
    "sorted-set": [
        f"ZMSCORE {{key}} {MANY}",
        "ZRANDMEMBER {key} -6000",
        f"ZINTERCARD 2 {{key}} {TWIN}",
        f"ZDIFF 2 {{key}} {TWIN}",
        f"ZINTERSTORE {{new}} 2 {{key}} {TWIN}",
    ],
    "geo": [f"GEOHASH {{key}} {MANY}"],
}
MANY_CALLS = "for n = 1, #ARGV do redis.call('HEXISTS', KEYS[1], ARGV[n]) end"

# The values that are tried for an argument. `cliffs.py` fills in the placeholders: `n` is the number of an element, `m`
# a slightly higher one, and `serial` grows with each call. An entry can name the command, the group or a token before
# the argument. An argument without an entry gets the value for its type.
EXISTING, NEXT, ABSENT = "m:{n:06}", "m:{m:06}", "absent:{serial}"
LOWER, UPPER = ["{n}", f"[{EXISTING}"], ["{m}", f"[{NEXT}"]
NEW_ID = "9{serial:012}-0"
VALUES = {
    "key": ["{key}"],
    "key2": ["{small}"],
    **{name: ["{new}"] for name in ["destination", "destkey", "dst", "newkey", "storekey", "storedistkey"]},
    **{name: [EXISTING, ABSENT] for name in ["field", "member", "element"]},
    **{name: [EXISTING] for name in ["member1", "pivot", "prefix", "geo member", "stream field"]},
    "GEOADD member": [EXISTING, ABSENT],
    "member2": [NEXT],
    "first": [f"[{EXISTING}"],
    "last": [f"[{NEXT}"],
    "min": LOWER,
    "max": UPPER,
    **{name: ["{n}"] for name in ["start", "index", "offset"]},
    **{name: ["{m}"] for name in ["stop", "end"]},
    **{name: ["0"] for name in ["cursor", "ttl", "numreplicas", "numlocal", "LIMIT offset"]},
    "count": ["3"],
    "AK.ASSERTRANGE first": [f"[{NEXT}!"],
    "AK.ASSERTRANGE count": ["0"],
    "score": ["{m}.5"],
    "pattern": [f"{EXISTING}*"],
    "type": ["string"],
    "encoding": ["u8"],
    "db": ["3"],
    "serialized-value": ["{dump}"],
    "digest": ["0123456789abcdef"],
    # No key may expire during a run.
    "seconds": ["100000"],
    "milliseconds": ["100000000"],
    "unix-time-seconds": ["4000000000"],
    "unix-time-milliseconds": ["4000000000000"],
    "BLOCK milliseconds": ["1"],
    "longitude": ["10.05"],
    "latitude": ["50.001"],
    "id": ["{n}-0", NEW_ID],
    "last-id": [NEW_ID],
    "entries-added": ["1000000"],
    "XREADGROUP id": [">", "{n}-0"],
    "XPENDING start": ["-"],
    "XPENDING end": ["+"],
    "group": ["group"],
    "XGROUP CREATE group": [ABSENT],
    "XGROUP CREATE id": ["{n}-0"],
    "XGROUP SETID id": ["{n}-0"],
    "XCLAIM id": ["{n}-0"],
    "consumer": ["c{consumer}"],
    "min-idle-time": ["0", "100000000"],
    "MAXLEN threshold": ["{elements}"],
    "path": [".list", ".number", ".text", ".flag"],
    "json": ['"a"'],
}
VALUES_BY_TYPE = {"key": ["{key}"], "pattern": VALUES["pattern"], "unix-time": VALUES["unix-time-seconds"]}


@dataclass(frozen=True)
class Slot:
    """An argument whose value the client chooses."""

    name: str
    type: str


Form = tuple[str | Slot, ...]


@dataclass(frozen=True)
class Call:
    """A command with arguments that may hold placeholders."""

    command: str
    words: tuple[str, ...]
    # The group of the shapes that it applies to, or None for all shapes that have keys.
    group: str | None
    writes: bool

    def __str__(self) -> str:
        return " ".join(self.words)


def fields(reply: Sequence[Any]) -> dict[str, Any]:
    """Converts a map, which RESP2 sends as an array."""
    return {name.decode(): value for name, value in zip(reply[::2], reply[1::2], strict=True)}


def forms_of_argument(argument: dict[str, Any]) -> list[Form]:
    """Returns the ways to give an argument, the simplest first."""
    kind, inner = argument["type"].decode(), [fields(it) for it in argument.get("arguments", [])]
    forms: list[Form]
    if kind == "pure-token":
        forms = [()]
    elif kind == "oneof":
        forms = [form for it in inner for form in forms_of_argument(it)]
    elif kind == "block":
        forms = forms_of_sequence(inner)
    else:
        forms = [(Slot(argument["name"].decode(), kind),)]
        if kind == "key" and b"multiple" in argument.get("flags", []):
            forms.append((*forms[0], Slot("key2", kind)))
    token = (argument["token"].decode(),) if "token" in argument else ()
    return [(*token, *form) for form in forms]


def forms_of_sequence(arguments: Sequence[dict[str, Any]]) -> list[Form]:
    """Returns the form without options, those that differ from it in one argument, and the one with all options."""
    choices = [forms_of_argument(it) for it in arguments]
    plain = [() if b"optional" in it.get("flags", []) else own[0] for it, own in zip(arguments, choices, strict=True)]
    varied = [[*plain[:at], form, *plain[at + 1 :]] for at, own in enumerate(choices) for form in own]
    sequences = [plain, *varied, [own[0] for own in choices]]
    return list(dict.fromkeys(tuple(word for form in sequence for word in form) for sequence in sequences))


def fill_slots(command: str, group: str, form: Form) -> list[tuple[str, ...]]:
    """Returns the form with the first value of each slot, then with the second where there is one, and so on."""
    contexts, values = [command, group], []
    for word in form:
        if isinstance(word, str):
            contexts.insert(0, word)
            values.append([word])
        elif word.name == "numkeys":
            values.append(["2" if Slot("key2", "key") in form else "1"])
        else:
            names = [*(f"{context} {word.name}" for context in contexts), word.name]
            values.append(next((VALUES[it] for it in names if it in VALUES), VALUES_BY_TYPE.get(word.type, ["1"])))
    turns = range(max(map(len, values), default=1))
    return [(*command.split(), *(own[min(turn, len(own) - 1)] for own in values)) for turn in turns]


def command_table(client: Client) -> Iterator[tuple[str, list[Any], dict[str, Any]]]:
    """Yields the name, the row in COMMAND and the documentation of each command, or of each of its subcommands."""
    documents = fields(client.call("COMMAND", "DOCS"))
    for row in client.call("COMMAND"):
        document = fields(documents[row[0].decode()])
        subcommands = fields(document.get("subcommands", []))
        for own in row[9] or [row]:
            name = own[0].decode()
            yield name.upper().replace("|", " "), own, fields(subcommands[name]) if row[9] else document


def generate(client: Client) -> tuple[list[Call], list[str]]:
    """Returns calls, of which some are invalid, and the data commands that are left out."""
    calls = [Call(" ".join(words), words, KEYSPACE, writes=False) for words in FURTHER]
    left_out = []
    groups = {group for shape in SHAPES for group in shape.groups}
    for command, row, document in sorted(command_table(client), key=lambda it: it[0]):
        flags, categories, has_keys = row[2], row[6], bool(row[8])
        group, writes = document["group"].decode(), b"write" in flags
        if group in OTHER_GROUPS or command.endswith(OTHER_ENDINGS) or not (has_keys or writes or b"readonly" in flags):
            continue
        if command.startswith(LASTING) or (writes and not has_keys and b"@dangerous" in categories):
            left_out.append(command)
            continue
        applies_to = KEYSPACE if not has_keys else group if group in groups else None
        for form in forms_of_sequence([fields(it) for it in document.get("arguments", [])]):
            calls += [Call(command, words, applies_to, writes) for words in fill_slots(command, group, form)]
    for group, lines in LARGE.items():
        calls += [Call(line.split()[0], tuple(line.split()), group, writes="{new}" in line) for line in lines]
    calls.append(Call("EVAL_RO", ("EVAL_RO", MANY_CALLS, "1", "{key}", MANY), "hash", writes=False))
    return list(dict.fromkeys(calls)), left_out
