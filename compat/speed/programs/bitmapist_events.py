"""bitmapist. A unit is an event of one of 100 million users, which sets a bit for its day, week and month."""

# The linters do not install the libraries.
# mypy: disable-error-code="import-not-found"

import random
from datetime import UTC, datetime
from urllib.parse import urlsplit

from bitmapist import DayEvents, MonthEvents, WeekEvents, mark_event, setup_redis
from phases import URL, measure, same

USERS = 100_000_000
# A fixed time keeps a run at midnight within one day.
NOW = datetime(2025, 6, 11, tzinfo=UTC)


def user(number: int) -> int:
    """The first user has the highest id, so that the bitmaps have their full length before the measurement."""
    return random.Random(number).randrange(USERS) if number else USERS - 1


def work(numbers: range) -> None:
    for number in numbers:
        mark_event("active", user(number), now=NOW)


def check(numbers: range) -> None:
    users = set(map(user, numbers))
    for period in (DayEvents, WeekEvents, MonthEvents):
        events = period.from_date("active", NOW)
        same((len(events), user(numbers[-1]) in events), (len(users), True))


def main() -> None:
    address = urlsplit(URL)
    setup_redis("default", address.hostname, address.port)
    measure(work, check)
