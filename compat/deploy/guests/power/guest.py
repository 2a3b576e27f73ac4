"""A guest with Debian's kernel, BusyBox and the programs under test, which runs commands from its serial console.

Its network card leads only into the test's network namespace, which has no route to the outside.
"""

import lzma
import os
import re
import shlex
import shutil
import subprocess
import threading
from collections.abc import Mapping
from pathlib import Path

from deploy.guests import qemu
from deploy.guests.power.disk import FORMAT_OPTIONS, Disk
from deploy.guests.power.nodes import GUEST_ADDRESS, HOST_ADDRESS, Cluster, options_of, status
from lib.machines import Failure, expect, run

MODULES = ["virtio_pci", "virtio_blk", "virtio_net", "crc32c_generic"]
INIT = f"""#!/bin/sh
export PATH=/bin ARAKOON_PRIVATE_NETWORK=yes
busybox mount -t proc proc /proc
mount -t devtmpfs dev /dev
for module in $(cat /$file_system.modules); do insmod /$module; done
ip link set lo up; ip address add {GUEST_ADDRESS}/24 dev eth0; ip link set eth0 up
stty -echo
serve() {{ "$@" & echo $! >/pid; wait $! || echo "NODE FAILED with $?"; }}
mount -t $file_system /dev/vda /data; echo "RESULT=$?."
while read -r line; do eval "$line" </dev/null; echo "RESULT=$?."; done
"""


def system_files() -> Path:
    """Returns the directory with the unpacked kernel and BusyBox. The first call downloads them."""

    def download(directory: Path) -> None:
        kernels = re.findall(r"Depends: (linux-image-\S+)", run("apt-cache", "depends", "linux-image-cloud-amd64"))
        qemu.unpack([kernels[0], "busybox-static"], directory)

    return qemu.cached("kernel-and-busybox", download)


def copy_modules(names: list[str], root: Path) -> list[str]:
    """Copies kernel modules with their dependencies, and returns the files in the order in which they must load."""
    files = []
    for name in filter(None, names):
        # A module that is built into the kernel has no file.
        for path in system_files().rglob(re.sub("[-_]", "[-_]", name) + ".ko*"):
            code = lzma.decompress(path.read_bytes()) if path.suffix == ".xz" else path.read_bytes()
            (root / path.stem).write_bytes(code)
            files += [*copy_modules(re.findall(rb"depends=([^\0]*)", code)[0].decode().split(","), root), path.stem]
    return list(dict.fromkeys(files))


def write_initrd(initrd: Path, programs: Mapping[str, Path]) -> None:
    root = initrd.with_suffix(".root")
    for name in ["bin", "data", "dev", "proc", "tmp"]:
        (root / name).mkdir(parents=True)
    shutil.copy(next(system_files().rglob("bin/busybox")), root / "bin")
    (root / "bin/sh").symlink_to("busybox")
    for file_system in FORMAT_OPTIONS:
        (root / f"{file_system}.modules").write_text(" ".join(copy_modules([*MODULES, file_system], root)))
    for name, program in programs.items():
        run("strip", "-o", root / "bin" / name, program)
        run("cp", "--dereference", "--parents", *re.findall(r"/\S+", run("ldd", program)), root)
    (root / "init").write_text(INIT)
    (root / "init").chmod(0o755)
    run("sh", "-ec", 'cd "$0"; find . | bin/busybox cpio -o -H newc >"$1"', root, initrd)
    shutil.rmtree(root)


def create_network() -> None:
    expect(os.getpid() == 1, "the network must not be created outside its namespaces")
    tap = f"tuntap add guest mode tap\naddress add {HOST_ADDRESS}/24 dev guest\nlink set guest up\n"
    run("ip", "-batch", "-", stdin=f"link set lo up\naddress add {GUEST_ADDRESS}/32 dev lo\n{tap}")


class Guest:
    """One boot. The disk is mounted at /data."""

    def __init__(self, cluster: Cluster, initrd: Path, disk: Disk, file_system: str) -> None:
        self.cluster, self.disk = cluster, disk
        # Each line of the console, after the number of the disk's next flush when the line arrived.
        self.lines: list[tuple[int, str]] = []
        self.results: list[int] = []
        run("ip", "address", "delete", f"{GUEST_ADDRESS}/32", "dev", "lo")
        command = [
            *qemu.command(memory_mib=768),
            *("-serial", "stdio", "-no-reboot", "-kernel", str(next(system_files().glob("boot/vmlinuz-*")))),
            *("-initrd", str(initrd), "-append", f"{qemu.KERNEL_OPTIONS} file_system={file_system}"),
            *("-netdev", "tap,id=net,ifname=guest,script=no,downscript=no"),
            *("-device", "virtio-net-pci,netdev=net,romfile="),
            *("-blockdev", f"nbd,node-name=disk,server.type=fd,server.str={disk.far_end.fileno()}"),
            *("-device", "virtio-blk-pci,drive=disk,write-cache=on"),
        ]
        with disk.far_end as link:
            self.qemu = subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, pass_fds=[link.fileno()]
            )
        threading.Thread(target=self.read_console, daemon=True).start()
        cluster.watch_guest = self.watch

    def now(self) -> int:
        """Returns the number of the disk's next flush."""
        return len(self.disk.flushes)

    def read_console(self) -> None:
        assert self.qemu.stdout
        with (self.cluster.directory / "guest.log").open("a", buffering=1) as log:
            for raw in self.qemu.stdout:
                line = raw.decode(errors="replace").rstrip()
                self.lines.append((self.now(), line))
                self.results += map(int, re.findall(r"RESULT=(\d+)\.", line))
                print(f"[flush {self.now()}] {line}", file=log)

    def log(self) -> str:
        return "\n".join(line for _, line in self.lines)

    def logged_at(self, text: str) -> list[int]:
        return [flush for flush, line in self.lines if text in line]

    def watch(self) -> None:
        if self.qemu.poll() is not None or self.logged_at("NODE FAILED"):
            raise Failure(f"the guest or its node has ended:\n{self.log()[-2000:]}")

    def wait_for_boot(self) -> None:
        self.cluster.wait("the guest has booted", lambda: self.results)
        expect(self.results == [0], f"the guest cannot mount its disk:\n{self.log()}")
        lines = (self.cluster.directory / "cluster.toml").read_text().splitlines()
        self.run(f"printf '%s\\n' {shlex.join(lines)} >cluster.toml")

    def run(self, command: str) -> str:
        """Runs a line of shell that must succeed, and returns what the console has shown meanwhile."""
        assert self.qemu.stdin
        results, lines = len(self.results), len(self.lines)
        os.write(self.qemu.stdin.fileno(), f"{command}\n".encode())
        self.cluster.wait(f"`{command}` ends", lambda: len(self.results) > results)
        output = "\n".join(line for _, line in self.lines[lines:])
        expect(self.results[-1] == 0, f"`{command}` fails in the guest:\n{output}")
        return output

    def start_node(self, program: str = "arakoon") -> None:
        self.run(f"serve {program} serve {shlex.join(options_of('n1'))} 2>&1 | cat &")
        self.cluster.wait("n1 replies in the guest", lambda: status("n1"))

    def stop_node(self) -> None:
        self.run("kill $(cat /pid); wait")

    def kill(self) -> None:
        """Cuts the power, unless that has happened."""
        if self.cluster.watch_guest == self.watch:
            self.cluster.watch_guest = lambda: None
            self.qemu.kill()
            self.qemu.wait()
            self.disk.thread.join()
            run("ip", "address", "add", f"{GUEST_ADDRESS}/32", "dev", "lo")
