"""Finds qemu, or unpacks Debian's packages of it, and has the options that all guests share."""

import fcntl
import os
import re
import shutil
import subprocess
from collections.abc import Callable, Iterable
from pathlib import Path

CACHE = Path(__file__).resolve().parents[3] / os.environ.get("CARGO_TARGET_DIR", "target") / "guests"
PROGRAM = "qemu-system-x86_64"
# The kernel skips work that is slow under emulation, and timer checks that fail on a busy host.
KERNEL_OPTIONS = (
    "console=ttyS0 quiet panic=-1 mitigations=off cryptomgr.notests no_timer_check tsc=reliable init_on_alloc=0 "
    "norandmaps"
)


def cached(name: str, fill: Callable[[Path], None]) -> Path:
    """Returns a directory of the cache. If it is missing, `fill` writes it under a temporary name."""
    CACHE.mkdir(parents=True, exist_ok=True)
    directory, partial = CACHE / name, CACHE / f"{name}.partial"
    with (CACHE / f"{name}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not directory.exists():
            print(f"Preparing {directory}.", flush=True)
            shutil.rmtree(partial, ignore_errors=True)
            partial.mkdir()
            fill(partial)
            partial.rename(directory)
    return directory


def unpack(packages: Iterable[str], directory: Path) -> None:
    """Downloads Debian packages, and extracts their files without installing them."""
    subprocess.run(["apt-get", "-qq", "download", *packages], cwd=directory, check=True)
    for package in sorted(directory.glob("*.deb")):
        subprocess.run(["dpkg", "-x", package, directory], check=True)
        package.unlink()


def unpack_qemu(directory: Path) -> None:
    # An installation could remove other packages, such as a qemu-utils from the backports.
    simulation = ["apt-get", "--simulate", "install", "--no-install-recommends", "qemu-system-x86"]
    missing = re.findall(r"^Inst (\S+)", subprocess.check_output(simulation, text=True), re.MULTILINE)
    unpack({*missing, "qemu-system-common", "qemu-system-data", "seabios"}, directory)


def program() -> list[str]:
    """Returns the words that start qemu. The started process is qemu itself, so a signal reaches it."""
    if installed := shutil.which(PROGRAM):
        return [installed]
    root = cached("qemu", unpack_qemu)
    libraries = root / "usr/lib/x86_64-linux-gnu"
    variables = [f"LD_LIBRARY_PATH={libraries}:{root}/lib/x86_64-linux-gnu", f"QEMU_MODULE_DIR={libraries}/qemu"]
    firmware = ["-L", f"{root}/usr/share/qemu", "-L", f"{root}/usr/share/seabios"]
    return ["env", *variables, f"{root}/usr/bin/{PROGRAM}", *firmware]


def command(memory_mib: int, processors: int = 1) -> list[str]:
    """Returns the command for an emulated machine without devices. The caller adds a kernel, disks and a console."""
    machine = f"-accel tcg -cpu Westmere -smp {processors} -m {memory_mib} -nodefaults -display none"
    return [*program(), *machine.split()]
