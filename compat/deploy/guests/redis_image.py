"""Builds the Dockerfile's target `redis`, and puts it in Redis' place in a Compose file.

The guest can reach no registry, so Debian's Redis stands in for the official image.
"""

from pathlib import Path

from deploy.guests import docker
from deploy.guests.shell import Shell, booted, passed
from lib.machines import Network, expect

# Debian's redis-check-rdb is the server under another name. It runs as root, so its files need a new owner.
REDIS = """
FROM arakoon-redis
RUN ln -sf /usr/bin/redis-check-rdb /usr/local/bin/redis-server
ENTRYPOINT []
"""
COMPOSE = """
services:
  redis:
    image: ${IMAGE:-redis}
    command: redis-server --appendonly yes --save 60 1 --loglevel warning --maxmemory 100mb --requirepass secret
    ports: ["127.0.0.1:6379:6379"]
    volumes: ["data:/data"]
    healthcheck:
      test: ["CMD-SHELL", "redis-cli -a secret ping | grep PONG"]
      interval: 5s
      retries: 60
volumes:
  data:
"""


def start(guest: Shell, image: str, count: int) -> None:
    """Runs the service with this image, and checks that it has the writes of all earlier starts."""
    guest.sh(f"IMAGE={image} docker compose up --wait")
    is_arakoon = "arakoon" in guest.sh("redis-cli info server")
    expect(is_arakoon == (image != "redis"), f"the server is not that of {image}")
    found = guest.sh("redis-cli incr starts")
    expect(found == str(count), f"start {count} counts to {found}")
    expect("NOAUTH" in guest.sh("env -u REDISCLI_AUTH redis-cli ping"), "the server has no password")
    passed(f"started {image} on the volume, and counted to {count}")


def test(scratch: Path, files: Path) -> None:
    with booted(Network(scratch), files, docker.DIAGNOSIS) as guest:
        docker.build(guest, "docker build --target redis -t arakoon-redis .")
        guest.write("/root/shop/Dockerfile", REDIS)
        guest.write("/root/shop/compose.yaml", COMPOSE)
        guest.profile = "cd /root/shop; export REDISCLI_AUTH=secret"
        guest.sh("docker build -t redis .")
        start(guest, "redis", 1)
        start(guest, "arakoon-redis", 2)
        expect(guest.sh("ps -o uid= -C redis-server") == "999", "the node runs as another user")
        guest.sh("docker kill shop-redis-1")
        start(guest, "arakoon-redis", 3)
        expect(guest.sh("docker stop shop-redis-1 >/dev/null; docker wait shop-redis-1") == "0", "no graceful stop")
        start(guest, "redis", 4)
        start(guest, "arakoon-redis", 5)
