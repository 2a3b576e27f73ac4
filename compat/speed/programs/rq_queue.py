"""RQ. A unit is a job that is enqueued and run."""

# The linters do not install the libraries.
# mypy: disable-error-code="import-not-found"

from phases import URL, measure, same
from redis import Redis
from rq import Queue, Worker

connection = Redis.from_url(URL)
queue = Queue(connection=connection)
job_ids: list[str] = []


def double(number: int) -> int:
    return 2 * number


def work(numbers: range) -> None:
    job_ids.extend(queue.enqueue(double, number).id for number in numbers)
    Worker([queue], connection=connection).work(burst=True, logging_level="ERROR")


def check(numbers: range) -> None:
    same([queue.fetch_job(it).return_value() for it in job_ids], [2 * number for number in numbers])


def main() -> None:
    measure(work, check)
