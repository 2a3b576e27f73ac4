"""redis-py's commands for Bloom filters. A filter grows while the master is killed, and must keep every item."""

# The linters do not install the libraries.
# mypy: disable-error-code="import-not-found"

import time

from protocol import Writes, feature, same
from redis import RedisError
from sentinel import client

BLOOM = client().bf()
# At this rate of false positives, an item that a filter reports was added to it.
NEGLIGIBLE_RATE = 1e-9
ITEMS = [f"item {number}" for number in range(5000)]


def commands() -> None:
    same(BLOOM.create("seen", NEGLIGIBLE_RATE, 100), True)
    same([BLOOM.add("seen", "a"), BLOOM.add("seen", "a")], [1, 0])
    same(BLOOM.madd("seen", "a", "b"), [0, 1])
    same(BLOOM.insert("seen", ["b", "c"], noCreate=True), [0, 1])
    same((BLOOM.exists("seen", "c"), BLOOM.mexists("seen", "a", "d"), BLOOM.card("seen")), (1, [1, 0], 3))
    info = BLOOM.info("seen")
    same((info.capacity, info.insertedNum, info.filterNum, info.expansionRate), (100, 3, 1, 2))


def has_all_and_few_others() -> str:
    same(sum(BLOOM.mexists("grown", *ITEMS)), len(ITEMS))
    rate = sum(BLOOM.mexists("grown", *(f"other {number}" for number in range(20_000)))) / 20_000
    # The margin is seven standard deviations of the sample.
    same(max(rate, 0.015), 0.015)
    return f"{rate:.2%} false positives"


def scaling() -> str:
    BLOOM.create("grown", 0.01, 200)
    BLOOM.madd("grown", *ITEMS)
    same(BLOOM.info("grown").filterNum, 5)
    return has_all_and_few_others()


def add_through_a_failover() -> None:
    BLOOM.create("bloom tokens", NEGLIGIBLE_RATE, 20)
    writes, added_twice = Writes(), []
    while writes.going_on():
        token = writes.next()
        try:
            if not BLOOM.add("bloom tokens", token):
                added_twice.append(token)
            writes.done(token)
        except RedisError as error:
            writes.fail(token, error)
        time.sleep(0.005)
    tokens = writes.acknowledged + writes.failed
    found = [token for token, exists in zip(tokens, BLOOM.mexists("bloom tokens", *tokens), strict=True) if exists]
    writes.judge("".join(found + added_twice))


def course() -> None:
    feature("commands", commands)
    feature("scaling", scaling)
    add_through_a_failover()
    feature("all items after a failover", has_all_and_few_others)
