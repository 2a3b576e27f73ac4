"""What the kernel says of processes."""

import os
import subprocess
import time
from pathlib import Path

TICKS_PER_SECOND = os.sysconf("SC_CLK_TCK")

def cpu_seconds(pids):
    """Processor time of these processes and of their children that ended, such as Redis' rewrite."""
    total = 0
    for pid in pids:
        try:
            # The name, in parentheses, may contain anything.
            fields = Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
        except OSError:
            continue
        total += sum(int(ticks) for ticks in fields[11:15])
    return total / TICKS_PER_SECOND


def wanted_and_stolen_ticks():
    """Of this machine's processors: time in which something ran or wanted to, and how much of it the host
    of a virtual machine gave to others."""
    ticks = [int(it) for it in Path("/proc/stat").read_text().split("\n")[0].split()[1:9]]
    idle, waiting, stolen = ticks[3], ticks[4], ticks[7]
    return sum(ticks) - idle - waiting, stolen


def resident_bytes(pid):
    for line in Path(f"/proc/{pid}/status").read_text().splitlines():
        if line.startswith("VmRSS:"):
            return int(line.split()[1]) * 1024
    raise SystemExit(f"process {pid} has no VmRSS")


def written_bytes(pids):
    """What these processes had written to disks."""
    total = 0
    for pid in pids:
        try:
            lines = Path(f"/proc/{pid}/io").read_text().splitlines()
        except OSError:
            continue
        total += sum(int(line.split()[1]) for line in lines if line.startswith("write_bytes:"))
    return total


def settle(pids, seconds_max):
    """Waits until these processes have done what they put off; at most so long."""
    deadline = time.monotonic() + seconds_max
    while time.monotonic() < deadline:
        cpu, written = cpu_seconds(pids), written_bytes(pids)
        time.sleep(0.25)
        if cpu_seconds(pids) - cpu <= 0.03 and written_bytes(pids) - written <= 1 << 20:
            return


def install(program, package):
    """Installs a package of Debian's, unless the program is there."""
    if subprocess.run(["which", program], capture_output=True).returncode == 0:
        return
    if os.geteuid() != 0:
        raise SystemExit(f"{program} is missing; install Debian's package {package}")
    # Debian would start the service, on its usual port.
    environment = {**os.environ, "DEBIAN_FRONTEND": "noninteractive", "RUNLEVEL": "1"}
    subprocess.run(["apt-get", "update", "-qq"], check=True, env=environment)
    command = ["apt-get", "install", "-y", "-qq", "--no-install-recommends", package]
    subprocess.run(command, check=True, env=environment, stdout=subprocess.DEVNULL)
