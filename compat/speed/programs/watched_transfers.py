"""WATCH transactions with redis-py. A unit moves money between two accounts, and is retried after a conflict."""

# The linters do not install the libraries.
# mypy: disable-error-code="import-not-found"

import random

from phases import URL, concurrently, measure, same
from redis import Redis
from redis.client import Pipeline

ACCOUNTS = [f"account:{number}" for number in range(1000)]
BALANCE = 1_000_000
server = Redis.from_url(URL)


def order(number: int) -> tuple[str, str, int]:
    """Returns the payer, the payee and the amount of a transfer."""
    choices = random.Random(number)
    payer, payee = choices.sample(ACCOUNTS, 2)
    return payer, payee, choices.randrange(1, 100)


def transfer(number: int) -> None:
    payer, payee, amount = order(number)

    def attempt(pipeline: Pipeline) -> None:
        of_payer, of_payee = map(int, pipeline.mget(payer, payee))
        pipeline.multi()
        pipeline.set(payer, of_payer - amount)
        pipeline.set(payee, of_payee + amount)

    server.transaction(attempt, payer, payee)


def check(numbers: range) -> None:
    balances = dict.fromkeys(ACCOUNTS, BALANCE)
    for payer, payee, amount in map(order, numbers):
        balances[payer] -= amount
        balances[payee] += amount
    same([int(it) for it in server.mget(ACCOUNTS)], list(balances.values()))


def main() -> None:
    server.mset(dict.fromkeys(ACCOUNTS, BALANCE))
    measure(lambda numbers: concurrently(transfer, numbers), check)
