"""A stream's consumer group with redis-py. A unit is a message that is added, read and acknowledged."""

# The linters do not install the libraries.
# mypy: disable-error-code="import-not-found"

from concurrent.futures import ThreadPoolExecutor

from phases import URL, concurrently, measure, same
from redis import Redis

CONSUMERS = 4
server = Redis.from_url(URL, decode_responses=True)
received: list[int] = []


def produce(number: int) -> None:
    server.xadd("orders", {"number": number, "item": "x" * 100})


def consume(consumer: int) -> None:
    while streams := server.xreadgroup("shipping", f"consumer:{consumer}", {"orders": ">"}, count=10):
        [(_, messages)] = streams
        for message_id, fields in messages:
            received.append(int(fields["number"]))
            same(server.xack("orders", "shipping", message_id), 1)


def work(numbers: range) -> None:
    # The consumers start afterwards. Otherwise the server's speed would decide how many messages a read returns.
    concurrently(produce, numbers)
    with ThreadPoolExecutor(CONSUMERS) as pool:
        list(pool.map(consume, range(CONSUMERS)))


def check(numbers: range) -> None:
    same(sorted(received), list(numbers))
    same(server.xpending("orders", "shipping")["pending"], 0)


def main() -> None:
    server.xgroup_create("orders", "shipping", mkstream=True)
    measure(work, check)
