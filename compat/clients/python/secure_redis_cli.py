"""redis-cli as a restricted user over TLS, with and without `-c`. Each command is one run of the program."""

import os
import subprocess
import sys

from protocol import NODES
from secure_protocol import AUTHORITY, PASSWORD, USER, check

OPTIONS = ["--tls", "--cacert", AUTHORITY, "--user", USER, "-e", *(["-c"] if sys.argv[1] == "cluster" else [])]
nodes = list(NODES)


def run(*words: str) -> bytes:
    """Runs one command. After a failure, the next command goes to another node."""
    host, port = nodes[0]
    command = ["redis-cli", "-h", host, "-p", str(port), *OPTIONS, *words]
    environment = {**os.environ, "REDISCLI_AUTH": PASSWORD}
    done = subprocess.run(command, env=environment, stdin=subprocess.DEVNULL, capture_output=True, timeout=10)
    reply = done.stdout.strip()
    # Both commands reply with digits first. The exit code alone does not reveal an error after a redirect.
    if done.returncode != 0 or not reply[:1].isdigit():
        nodes.append(nodes.pop(0))
        raise RuntimeError((reply + done.stderr).decode())
    return reply


check(lambda key, token: run("APPEND", key, token), lambda key: run("GET", key))
