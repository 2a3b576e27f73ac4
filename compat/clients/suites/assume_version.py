"""A pytest plugin that makes redis-py's suite select its tests for the Redis version in ARAKOON_SUITE_VERSION."""

import os
from typing import Any


def pytest_collection(session: Any) -> None:
    session.config.REDIS_INFO["version"] = os.environ["ARAKOON_SUITE_VERSION"]
