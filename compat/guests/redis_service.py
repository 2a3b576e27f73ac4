"""Follows docs/replace-redis.md under systemd, from Redis' service to the package's. The nodes share the guest."""

import os
from pathlib import Path

from containers import DEPLOY
from guests.debian import FILES
from guests.shell import Shell, booted, from_manual, passed
from machines import Network, expect, run

# The guest has only redis-tools, whose redis-check-rdb is the server under another name.
REDIS = """
ln -s redis-check-rdb /usr/bin/redis-server
install -d -o redis -g redis /etc/redis /var/lib/redis /var/log/redis
cat >/etc/redis/redis.conf <<END
bind 127.0.0.1 -::1
daemonize yes
pidfile /run/redis/redis-server.pid
logfile /var/log/redis/redis-server.log
dir /var/lib/redis
requirepass secret
END
cat >/etc/systemd/system/redis-server.service <<END
[Service]
Type=notify
User=redis
ExecStart=/usr/bin/redis-server /etc/redis/redis.conf --supervised systemd --daemonize no
END
systemctl start redis-server
echo secret >password.txt
for n in 1 2 3; do ip address add 10.0.0.$n/32 dev lo; done
"""


def prepare(files: Path) -> None:
    run(DEPLOY / "debian/build-deb", files, environment={**os.environ, "DPKG_DEB_COMPRESSOR_TYPE": "none"})


def from_page(words: str) -> str:
    """Returns a block of the page, whose background jobs outlive the shell."""
    lines = from_manual("../replace-redis.md", words).splitlines()
    return "\n".join(f"systemd-run --same-dir -p Type=notify {it[:-1]}" if it.endswith(" &") else it for it in lines)


def check(guest: Shell, count: int, what: str) -> None:
    guest.until(f"redis-cli -e sadd steps {count}")
    expect(guest.sh("redis-cli scard steps") == str(count), f"a write is lost with {what}")
    passed(f"used the same URL with {what}")


def test(scratch: Path, files: Path) -> None:
    with booted(Network(scratch), files, "journalctl -n 60; tail /var/log/redis/*") as guest:
        guest.profile = "export REDISCLI_AUTH=secret"
        guest.sh(f"dpkg --install {FILES}/*.deb\n{REDIS}")
        check(guest, 1, "Redis")
        guest.write("/etc/systemd/system/arakoon-redis.service", from_page("[Service]"))
        guest.sh(from_page("--now arakoon-redis"))
        check(guest, 2, "one node")
        guest.sh("systemctl kill --signal KILL arakoon-redis")
        check(guest, 3, "that node after a kill")
        guest.write("/root/cluster.toml", from_page("[[node]]"))
        guest.sh(f"systemctl disable arakoon-redis\n{from_page('--rejoin')}\n{from_page('--node n2')}")
        guest.until("test $(arakoon member list --config cluster.toml | grep -c ' active') = 3")
        check(guest, 4, "three nodes")
        guest.sh("systemctl stop $(ps -o unit=,args= -C arakoon | awk '/--rejoin|proxy/ { print $1 }')")
        guest.sh(from_page("NODE=n1"))
        check(guest, 5, "the package's services")
