"""Uses the Python code of docs/reference/recipes.md until stdin ends. `compat/recipes` runs and checks it."""

import importlib
import json
import sys
import threading
import uuid
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from protocol import NAME, NODES, URL

# The runner writes this module from the page's code.
recipes = importlib.import_module("recipes")
client = recipes.connect(URL) if URL else recipes.connect_through_sentinel(NODES, NAME)
stopped = threading.Event()
# No lock may expire, even on a busy machine.
TTL_MS = 120_000


def repeat(step: Callable[[int], None]) -> int:
    """Calls `step` with 1, 2, 3 and so on until the runner stops the test. Returns the number of calls."""
    count = 0
    while not stopped.wait(0.005):
        count += 1
        step(count)
    return count


def increment(count: int) -> None:
    command = ("INCR", "python:counter")
    reply = recipes.once(client, *command) if count % 2 else recipes.transaction_once(client, command)[0]
    if reply != count:
        raise RuntimeError(f"increment {count} got {reply}")


def log_token(key: str, token: tuple[int, int]) -> None:
    recipes.once(client, "APPEND", key, f"{token[0]}-{token[1]} ")


def use_lock(_: int) -> None:
    holder = uuid.uuid4().hex
    if token := recipes.acquire(client, "python:lock", holder, TTL_MS):
        log_token("python:locked", token)
        log_token("python:locked", token)
        recipes.release(client, "python:lock", holder)


def lead_for_two_steps(_: int) -> None:
    answers = [False, True]

    def step(token: tuple[int, int]) -> bool:
        log_token("python:led", token)
        return answers.pop()

    recipes.lead(client, "python:leader", step, TTL_MS)


def configure(count: int) -> None:
    """Keeps two keys equal, and a third that is named after their value."""
    values = ("MSET", "python:config:a", count, "python:config:b", count, f"python:config:{count}", "")
    recipes.transaction_once(client, values, ("DEL", f"python:config:{count - 1}"))
    if count % 20 == 0:
        recipes.once(client, "XTRIM", "feed:python:config:", "MAXLEN", 1)
    if count % 20 == 10:
        recipes.once(client, "AK.FEED", "DROP", "feed:python:config:")


def follow_configuration() -> int:
    """Returns the last value that the watcher has seen."""
    latest = 0
    for config in recipes.watch(client, "python:config:"):
        if config.pop("python:config:end", None):
            return int(config["python:config:a"])
        count = int(config.get("python:config:a", 0))
        expected = {"python:config:a": str(count), "python:config:b": str(count), f"python:config:{count}": ""}
        if count < latest or (config and config != expected):
            raise RuntimeError(f"the watcher saw {config} after {latest}")
        latest = count
    raise RuntimeError("the watcher has ended")


with ThreadPoolExecutor(7) as pool:
    watcher = pool.submit(follow_configuration)
    steps = [increment, configure, use_lock, use_lock, lead_for_two_steps, lead_for_two_steps]
    workers = [pool.submit(repeat, step) for step in steps]
    sys.stdin.read()
    stopped.set()
    try:
        increments, configured, *_ = [worker.result() for worker in workers]
    finally:
        # The watcher must notice the last change without its entry.
        recipes.transaction_once(client, ("SET", "python:config:end", 1), ("DEL", "feed:python:config:"))
    print(json.dumps({"increments": increments, "configured": configured, "watched": watcher.result()}))
