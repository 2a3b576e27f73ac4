"""Follows docs/replace-redis.md under systemd, from Redis' service to the package's.

Redis and the nodes run on the machines of `guests.systemd`. The guest is the operator's machine, and runs the backup.
"""

import os
from pathlib import Path

from deploy.containers import DEPLOY
from deploy.guests.debian import FILES
from deploy.guests.shell import Shell, booted, from_manual, passed
from deploy.guests.systemd import DIAGNOSIS, MACHINES, start_machines
from lib.machines import Network, expect, run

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
"""


def prepare(files: Path) -> None:
    run(DEPLOY / "debian/build-deb", files, environment={**os.environ, "DPKG_DEB_COMPRESSOR_TYPE": "none"})


def check(machine: Shell, count: int, what: str) -> None:
    machine.until(f"redis-cli -e sadd steps {count}")
    expect(machine.sh("redis-cli scard steps") == str(count), f"a write is lost with {what}")
    passed(f"used the same URL with {what}")


def test(scratch: Path, files: Path) -> None:
    with booted(Network(scratch), files, DIAGNOSIS) as desk:
        start_machines(desk)
        for machine in [desk, *MACHINES.values()]:
            machine.sh(f"dpkg --install {FILES}/*.deb")
        first = Shell(MACHINES["n1"].address)
        first.profile = "export REDISCLI_AUTH=secret"
        first.sh(REDIS)
        check(first, 1, "Redis")
        first.write("/etc/systemd/system/arakoon-redis.service", from_manual("../replace-redis.md", "[Service]"))
        first.sh(from_manual("../replace-redis.md", "--now arakoon-redis"))
        check(first, 2, "one node")
        first.sh("systemctl kill --signal KILL arakoon-redis")
        check(first, 3, "that node after a kill")
        desk.write("/root/password.txt", "secret")
        # The tunnel would keep the shell's connection open.
        init = from_manual("grow.md", "init --from").replace("sleep 600", "sleep 600 &>/dev/null")
        for script in [init, from_manual("grow.md", "install --stop")]:
            desk.sh(script.replace("10.0.0.10", desk.address))
        check(first, 4, "three nodes")
        first.reboot()
        check(first, 5, "the first machine after a reboot")
        first.sh("systemctl stop arakoon")
        check(first, 6, "the two new nodes")
        first.until("redis-cli -e set backed-up yes")
        desk.until("arakoon history --from /var/lib/arakoon-backup --command set | grep backed-up")
        passed("found a later write in the service's backup")
