"""Grows single nodes to clusters with the commands of the manual, for `compat/deploy/packages`."""

from collections.abc import Callable

from deploy.guests.shell import from_manual
from deploy.stand_ins import Manager, allow_ssh
from lib.machines import STEP_SECONDS_MAX, Machine, eventually, expect

# The stand-in for systemd needs these keys.
REDIS_KEYS = "\nUser=redis\nGroup=redis\nStateDirectory=redis\nStateDirectoryMode=750\nEnvironmentFile=/dev/null\n"
REDIS_CLI = "REDISCLI_AUTH=secret redis-cli -e"


def at(machine: Machine, script: str) -> str:
    """Runs commands of the manual, and returns their output and errors."""
    script = f"cd /run; exec 2>&1\n{script}"
    return machine.run("timeout", str(2 * STEP_SECONDS_MAX), "bash", "-eo", "pipefail", "-c", script)


def refuses(desk: Machine, manager: Manager, arguments: str, reason: str) -> None:
    """Checks that `arakoon install` refuses, and leaves the machine as it was."""

    def state() -> object:
        files = "find /etc/arakoon /etc/default -type f -exec md5sum {} + | sort; ls -A /var/lib/arakoon"
        return manager.machine.shell(files), dict(manager.running), set(manager.enabled)

    before = state()
    output = at(desk, f"! ssh root@{manager.machine.address} arakoon install {arguments}")
    expect(reason in output and state() == before, f"`{arguments}` is not refused with `{reason}`: {output}")


def replies(machine: Machine, command: str, reply: str) -> None:
    eventually(f"`{command}` prints {reply}", lambda: at(machine, command).split()[-1:] == [reply])


class Site:
    """The machines of "Grow a single node", in a subnet of their own."""

    def __init__(self, boot: Callable[[str], Manager], subnet: str) -> None:
        self.managers = [boot(f"{subnet}.{number}") for number in [1, 2, 3, 10]]
        self.first, self.desk = self.managers[0], boot(f"{subnet}.100").machine
        self.machine = self.first.machine
        allow_ssh(self.desk, [manager.machine for manager in self.managers])
        self.init, self.install = (
            from_manual("grow.md", words).replace("10.0.0", subnet) for words in ["init --from", "install --stop"]
        )
        for machine in [self.desk, self.machine]:
            machine.write("/run/password.txt", "secret\n", "600")

    def configure_redis(self, directives: str) -> None:
        self.machine.shell("id redis || adduser --system --group --no-create-home redis; rm -rf /{etc,var/lib}/redis")
        self.machine.write("/etc/redis/redis.conf", f"dir /var/lib/redis\n{directives}")
        for name, unit in [
            ("redis-server", "Type=simple\nExecStart=redis-server /etc/redis/redis.conf"),
            ("arakoon-redis", from_manual("../replace-redis.md", "[Service]")),
        ]:
            self.machine.write(f"/usr/lib/systemd/system/{name}.service", unit + REDIS_KEYS)

    def fail_over(self, cli: str) -> None:
        """Kills the first node, uses its former address, and stops all services."""
        self.first.running.pop("arakoon").process.kill()
        replies(self.machine, f"{cli} set later yes", "OK")
        replies(self.machine, f"{cli} get greeting", "hello")
        replies(self.machine, f"{cli} config get timeout", "300")
        for manager in reversed(self.managers):
            for unit in manager.running.values():
                unit.stop()


def from_redis(site: Site) -> None:
    """Follows docs/replace-redis.md, with an operator's mistakes."""
    desk, first, machine = site.desk, site.first, site.machine
    site.configure_redis("bind 127.0.0.1 -::1\nrequirepass secret\ntimeout 300\nuser app on >own ~* +get\n")
    first.execute("enable", "--now", "redis-server")
    replies(machine, f"{REDIS_CLI} set greeting hello", "OK")
    at(machine, from_manual("../replace-redis.md", "--now arakoon-redis"))
    at(desk, site.init)
    replies(machine, f"{REDIS_CLI} set after-init yes", "OK")
    # The operator sets `memory` before the first installation. Other addresses need another `init --from`.
    edit = "sed -i -E 's/^#?memory = .*/memory = \"2GiB\"/' cluster.toml; arakoon init --bundles"
    expect("--stop UNIT" in at(desk, edit), "the bundles no longer grow the node")
    output = at(desk, "sed -i.good s/:4000/:4001/ cluster.toml; ! arakoon init --bundles; mv cluster.toml{.good,}")
    expect("repeat `arakoon init --from`" in output, f"other addresses are accepted: {output}")

    second, bundle = site.managers[1], f"<bundles/{machine.address}"
    refuses(desk, first, bundle, "still runs")
    refuses(desk, first, f"--stop redis-server {bundle}", "is not active")
    refuses(desk, second, f"--behind-nat {bundle}", "does not have the data")
    for manager in [second, site.managers[3]]:
        refuses(desk, manager, f"<bundles/{manager.machine.address}", "in the order")
    other = machine.start(["socat", "TCP-LISTEN:8000", "-"], "redis", "redis", "/var/tmp", {})
    eventually("the port is taken", lambda: ":8000" in machine.shell("ss -Hltn"))
    refuses(desk, first, f"--stop arakoon-redis {bundle}", "cannot listen on http")
    other.kill()
    other.wait()

    # The operator has left the same password there, but only root can read it.
    machine.write("/etc/arakoon/password.txt", "secret\n", "600")
    for _ in range(2):
        at(desk, site.install)
        starts = [" ".join(manager.starts) for manager in site.managers]
        wanted = ["redis-server arakoon-redis arakoon arakoon-proxy", "arakoon", "arakoon", "arakoon-backup"]
        expect(starts == wanted, f"the machines have started {starts}")
    memory = "arakoon status --json --config cluster.toml | grep -c 'memory_limit_bytes.: *2147483648'"
    replies(desk, memory, "3")
    expect(first.enabled == {"arakoon", "arakoon-proxy"}, f"a reboot would start {first.enabled}")
    replies(machine, "redis-cli --user app --pass own get after-init", "yes")
    expect("NOAUTH" in machine.shell("redis-cli get greeting"), "the cluster is open")
    machine.shell("test ! -e /var/lib/redis/dump.rdb")
    output = at(machine, "! runuser -u redis -- arakoon redis-server /etc/redis/redis.conf --port 6380")
    expect("moved the data" in output, f"the old command prints {output}")
    at(site.managers[3].machine, "until arakoon backup --verify /var/lib/arakoon-backup; do sleep 1; done")
    output = at(site.managers[3].machine, from_manual("install.md", "--trial"))
    expect("The backup can be restored." in output, f"the trial restore prints {output}")
    at(site.managers[3].machine, "arakoon export --from /var/lib/arakoon-backup --file /run/x.rdb --drop-unsupported")
    at(site.managers[3].machine, "grep -q greeting /run/x.rdb && rm /run/x.rdb")

    # The first node loses its disk, and gets the data from the others.
    first.execute("stop", "arakoon")
    machine.shell("rm -r /var/lib/arakoon/n1")
    at(desk, site.install.splitlines()[0])

    # The second loses its disk after a change of the password, which its bundle lacks.
    replies(machine, f"{REDIS_CLI} config set requirepass changed", "OK")
    second.execute("stop", "arakoon")
    second.machine.shell("rm -r /var/lib/arakoon/n2")
    expect("old password" in at(desk, site.install.splitlines()[1]), "the old password is not reported")
    # Later bundles leave the former single node like the others, with its proxy at the old addresses.
    proxy_arguments = machine.shell("grep ^ARAKOON_PROXY_ARGS /etc/default/arakoon")
    at(desk, f"echo changed >password.txt; arakoon init --bundles; {from_manual('install.md', 'for bundle')}")
    expect(
        proxy_arguments in machine.shell("! grep rejoin /etc/default/arakoon && cat /etc/default/arakoon"), "no proxy"
    )
    site.fail_over(REDIS_CLI.replace("secret", "changed"))


def after_return_to_redis(site: Site) -> None:
    """Redis takes writes between `init` and `install`, so the node's directory is outdated."""
    desk, first, machine = site.desk, site.first, site.machine
    site.configure_redis("requirepass secret\n")
    first.execute("start", "arakoon-redis")
    replies(machine, f"{REDIS_CLI} set greeting old", "OK")
    at(desk, site.init)
    first.execute("stop", "arakoon-redis")
    first.execute("start", "redis-server")
    replies(machine, f"{REDIS_CLI} set greeting hello", "OK")
    refuses(desk, first, f"--stop redis-server <bundles/{machine.address}", "the proxy cannot listen")
    first.execute("stop", "redis-server")
    refuses(desk, first, f"<bundles/{machine.address}", "may have later writes")
    first.execute("start", "arakoon-redis")
    replies(machine, f"{REDIS_CLI} get greeting", "hello")
    at(desk, f"rm -r bundles tls cluster.toml\n{site.init.splitlines()[1]}\n{site.install.splitlines()[0]}")
    replies(machine, f"{REDIS_CLI} get greeting", "hello")
    replies(machine, f"{REDIS_CLI} config set requirepass changed", "OK")
    refuses(desk, first, f"<bundles/{machine.address}", "If the password has changed")
    for unit in first.running.values():
        unit.stop()


def from_hardened_redis(site: Site) -> None:
    """The node has TLS, a Unix socket and no user `default`. Its data goes to another file system."""
    machine = site.machine
    site.configure_redis(
        "user default off\nuser admin on >secret ~* &* +@all\ntimeout 300\nunixsocket redis.sock\ntls-port 6380\n"
        "tls-cert-file /etc/redis/tls/node-n1.crt\ntls-key-file /etc/redis/tls/node-n1.key\ntls-auth-clients no\n"
    )
    machine.shell("cd /etc/redis; arakoon init --tls 127.0.0.1; chown -R redis .")
    for manager in site.managers:
        manager.machine.shell("mkdir /var/volume; mount -t tmpfs -o mode=755 tmpfs /var/volume")
    site.first.execute("start", "arakoon-redis")
    cli = f"{REDIS_CLI} --user admin"
    replies(machine, f"{cli} set greeting hello", "OK")
    at(site.desk, site.init.replace("--bundles", "--bundles --user admin --data-dir /var/volume/data"))

    machine.shell("mkdir /var/lib/redis/arakoon-node.copied")
    output = at(site.desk, f"! {site.install.splitlines()[0]}")
    expect("needs that name" in output, f"the operator's own copy is not reported: {output}")
    machine.shell("rmdir /var/lib/redis/arakoon-node.copied")

    # The first attempt leaves half a copy. The second fails after the original is gone.
    for fault, error in [('rm -r "$3/log"; exit 1', "cp has failed"), ("touch /var/volume/data/n1", "cannot rename")]:
        machine.write("/usr/local/bin/cp", f'#!/bin/sh\n/bin/cp "$@"; {fault}\n', "755")
        output = at(site.desk, f"! {site.install.splitlines()[0]}")
        expect(error in output, f"`{error}` is not reported: {output}")
    machine.shell("rm /usr/local/bin/cp /var/volume/data/n1")
    # A kill just after the original's rename leaves this state.
    machine.shell("cd /var/lib/redis; rm arakoon-node; cp -a /var/volume/data/n1.moving arakoon-node.copied")
    at(site.desk, f"arakoon init --bundles --config new/cluster.toml --data-dir /var/volume/data {machine.address}")
    refuses(site.desk, site.first, f"<new/bundles/{machine.address}", "an interrupted installation")
    at(site.desk, site.install.replace("status", "status --user admin --pass-file password.txt"))
    machine.shell("cd /var/lib/redis; test -f arakoon-node; test ! -e arakoon-node.copied")
    for manager in site.managers[:3]:
        manager.machine.shell("! grep -rx secret /etc/arakoon")
    machine.shell("grep 'ReadWritePaths=\"/var/volume/data/n1\"' /etc/systemd/system/arakoon.service.d/*")
    replies(site.desk, f"{cli} -h {machine.address} get greeting", "hello")
    replies(machine, f"{cli} -s /run/arakoon-proxy/redis.sock get greeting", "hello")
    expect("WRONGPASS" in machine.shell("redis-cli auth default secret"), "the user default is enabled")
    at(site.desk, f"arakoon init --bundles --user admin; {from_manual('install.md', 'for bundle')}")
    machine.shell("! grep -rx secret /etc/arakoon")
    site.fail_over(f"{cli} -p 6380 --tls --cacert /etc/redis/tls/ca.crt")


def from_package(site: Site) -> None:
    """The package's own node has an edited config, and once had a further member."""
    machine, cli = site.machine, f"{REDIS_CLI} -p 4000"
    machine.shell("""sed -i 's/^#memory/memory/; /^id/a lease = "2s"' /etc/arakoon/cluster.toml""")
    site.first.execute("start", "arakoon")
    replies(machine, "redis-cli -p 4000 config set requirepass secret", "OK")
    # A single node takes a member only while its config lists another node.
    old = '[[node]]\nname = "old"\nclient = "127.0.0.1:1"\npeer = "127.0.0.1:2"\ndir = "/var/lib/arakoon/old"\n'
    machine.shell(f"cp /etc/arakoon/cluster.toml /run/alone.toml; echo '{old}' >>/etc/arakoon/cluster.toml")
    for command in [
        "set greeting hello",
        "config set timeout 300",
        "ak.member update n1 client localhost:4000 peer localhost:4500",
        "ak.member add old client 127.0.0.1:1 peer 127.0.0.1:2",
        "ak.member remove old",
    ]:
        replies(machine, f"{cli} {command}", "OK")
    machine.shell("cp /run/alone.toml /etc/arakoon/cluster.toml")
    at(site.desk, f"arakoon init --bundles --config new/cluster.toml {machine.address}")
    refuses(site.desk, site.first, f"<new/bundles/{machine.address}", "init --from")
    site.first.execute("enable", "--now", "arakoon-proxy")
    at(site.desk, site.init.replace(":6379", ":4000"))
    refuses(site.desk, site.first, f"--stop arakoon <bundles/{machine.address}", "would lose their address")
    at(site.desk, f"rm -r bundles tls cluster.toml\n{site.init.splitlines()[1]} --proxy {machine.address}")
    output = at(site.desk, f"! {site.install.splitlines()[0]}".replace("arakoon-redis", "arakoon-proxy"))
    expect("arakoon-proxy" in site.first.enabled & set(site.first.running), f"a wrong unit stays down: {output}")
    at(site.desk, site.install.replace("arakoon-redis", "arakoon"))
    lines = machine.shell("cat /etc/arakoon/cluster.toml").splitlines()
    expect('lease = "2s"' in lines and lines.count('memory = "1024MiB"') == 1, f"settings are lost: {lines}")
    expect("localhost" not in at(site.desk, "arakoon member list --config cluster.toml"), "n1 has its old address")
    replies(machine, f"{REDIS_CLI} -p 6379 get greeting", "hello")
    site.fail_over(cli)


def test(boot: Callable[[str], Manager]) -> None:
    for number, scenario in enumerate([from_redis, from_hardened_redis, from_package, after_return_to_redis], start=5):
        scenario(Site(boot, f"10.0.{number}"))
