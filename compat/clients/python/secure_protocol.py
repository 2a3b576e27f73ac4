"""The settings and checks that the Python clients of compat/clients/security share."""

import os
import time
from collections.abc import Callable

from protocol import feature, write_through_a_failover

USER = os.environ["ARAKOON_USER"]
PASSWORD = os.environ["ARAKOON_PASSWORD"]
AUTHORITY = os.environ["ARAKOON_CA"]


def check(append: Callable[[str, str], object], read: Callable[[str], bytes]) -> None:
    """Writes through a failover, and then checks that a key outside the user's patterns is refused."""

    def append_slowly(key: str, token: str) -> None:
        # The pause leaves processor time for the nodes and the other clients.
        time.sleep(0.005)
        append(key, token)

    def is_refused() -> None:
        try:
            append(os.environ["ARAKOON_FORBIDDEN_KEY"], "x")
        except Exception as error:
            if "permissions" not in str(error):
                raise
        else:
            raise AssertionError("the write was accepted")

    write_through_a_failover(append_slowly, read, os.environ["ARAKOON_KEY"])
    feature("a forbidden key is refused", is_refused)
