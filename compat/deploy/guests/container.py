"""Boots Debian under systemd-nspawn on this machine's kernel, which takes seconds and keeps real time.

The container is on the network of `machines.Network`, and ends with the namespaces of that network. Its changes are
discarded.
"""

import contextlib
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

from deploy.guests import debian
from deploy.guests.shell import Shell, diagnosed, passed, wait_until
from lib.machines import Network, expect, run

CGROUPS = Path("/sys/fs/cgroup")
LINKS = f"""
link add lan address 02:00:00:00:00:02 up type bridge
link set eth0 master lan up
link set lo up
address add {debian.ADDRESS}/16 dev lan
"""


@contextlib.contextmanager
def own_cgroup() -> Iterator[Path]:
    """Creates a control group below that of this process, in which systemd may create further ones."""
    run("mount", "-t", "cgroup2", "cgroup2", CGROUPS)
    own = Path("/proc/self/cgroup").read_text().rpartition("0::/")[2].strip()
    group = Path(tempfile.mkdtemp(prefix="arakoon-", dir=CGROUPS / own))
    group.chmod(0o755)
    try:
        yield group
    finally:
        (group / "cgroup.kill").write_text("1")
        wait_until("the container has ended", lambda: "populated 0" in (group / "cgroup.events").read_text())
        for directory in sorted(group.glob("**/"), reverse=True):
            directory.rmdir()


@contextlib.contextmanager
def contained(network: Network, files: Path, diagnosis: str) -> Iterator[Shell]:
    """Is like `shell.booted`, but the guest cannot reboot."""
    tree = debian.tree()
    root, upper, work, machines = (network.scratch / name for name in ["root", "upper", "work", "srv"])
    for directory in [root, upper, work, machines]:
        directory.mkdir()
    run("mount", "-t", "overlay", "overlay", "-o", f"lowerdir={tree},upperdir={upper},workdir={work}", root)
    shutil.copytree(files, f"{root}{debian.FILES}", dirs_exist_ok=True)
    run("mount", "-t", "tmpfs", "tmpfs", "/run")
    add = "netns add guest\nlink add guest master lan up type veth peer name eth0 netns guest\n"
    run("ip", "-batch", "-", stdin=add)
    run("ip", "-netns", "guest", "-batch", "-", stdin=LINKS)
    command = [
        *("systemd-nspawn", "--boot", "--quiet", "--keep-unit", "--register=no", "--link-journal=no"),
        *("--machine=guest", f"--directory={root}", "--network-namespace-path=/run/netns/guest"),
        # The guest's own containers need a network of their own, and a directory that is no overlay.
        *("--capability=CAP_NET_ADMIN", f"--bind={machines}:/srv", f"--bind-ro={tree}:{debian.PRISTINE}"),
        *("--resolv-conf=off", "--timezone=off", "--console=read-only"),
    ]
    guest, console = Shell(debian.ADDRESS), network.scratch / "console"
    with own_cgroup() as group, console.open("w") as output:
        enter = ["sh", "-ec", 'echo $$ >"$0/cgroup.procs"; exec "$@"', str(group)]
        process = subprocess.Popen([*enter, *command], stdin=subprocess.DEVNULL, stdout=output, stderr=output)
        with diagnosed(guest, console, diagnosis):
            wait_until("the container has booted", lambda: process.poll() is not None or guest.sh("echo up"))
            expect(process.poll() is None, "systemd-nspawn has ended")
            passed(f"booted {guest.sh('systemctl --version').splitlines()[0]}")
            yield guest
