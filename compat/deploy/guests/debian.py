"""Builds Debian with systemd: a guest's disk with Docker and containerd, a container's files, and the images' base."""

import hashlib
import re
import subprocess
from pathlib import Path

from deploy.guests.qemu import cached
from lib.machines import GATEWAY

ADDRESS = "10.0.0.100"
SHELL_PORT = 23
# Where the guest has the files of a test, and an unchanged copy of its own disk.
FILES = "/mnt/files"
PRISTINE = "/mnt/pristine"

BOOTSTRAP = """
mmdebstrap --quiet --dpkgopt=force-unsafe-io --dpkgopt='path-exclude=/usr/share/locale/*' \
    --dpkgopt='path-exclude=/usr/share/man/man*/*' --dpkgopt='path-exclude=/usr/share/doc/*/*.gz' \
"""
PACKAGES = "systemd-sysv,systemd-container,dbus,iproute2,adduser,procps,curl,redis-tools,openssh-server"
# The kernel is only unpacked, because its package would build a large initrd.
SYSTEM = rf"""{BOOTSTRAP} --variant=apt \
    --include={PACKAGES},kmod,busybox-static \
    --include=docker.io,docker-cli,docker-compose,docker-buildx,containernetworking-plugins \
    --chrooted-customize-hook='cd /opt &&
        apt-get -qq download $(apt-cache depends linux-image-cloud-amd64 | grep -o "linux-image-[0-9].*")' \
    trixie root "deb $MIRROR trixie main"
dpkg -x root/opt/linux-image*.deb root
rm root/opt/*.deb
chroot root depmod "$(ls root/usr/lib/modules)"
"""
# The guest has no network, so apt finds the packages that the Dockerfile installs in the layer itself.
LAYER = rf"""{BOOTSTRAP} --variant=apt --include=passwd \
    --chrooted-customize-hook='apt-get clean && apt-get -qq install --download-only redis-tools' \
    --customize-hook='cd "$1/srv" && mv ../var/cache/apt/archives/*.deb . &&
        for file in *%*; do mv "$file" "$(echo "$file" | tr % _)"; done && dpkg-scanpackages . >Packages &&
        echo "deb [trusted=yes] file:/srv ./" >../etc/apt/sources.list' \
    "$SUITE" layer.tar "deb $MIRROR $SUITE main"
"""
SETUP = rf"""
mkdir -p root{FILES} root{PRISTINE}
cd root
echo guest >etc/hostname
echo '127.0.0.1 localhost guest' >etc/hosts
echo 'nameserver {GATEWAY}' >etc/resolv.conf
: >etc/apt/sources.list
echo 'APT::Get::Assume-Yes true;' >etc/apt/apt.conf.d/yes
chroot . ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519
cp root/.ssh/id_ed25519.pub root/.ssh/authorized_keys
echo "* $(cat etc/ssh/ssh_host_ed25519_key.pub)" >root/.ssh/known_hosts
cat >etc/systemd/system/shell.socket <<END
[Socket]
ListenStream={SHELL_PORT}
Accept=yes
[Install]
WantedBy=sockets.target
END
cat >etc/systemd/system/shell@.service <<END
[Service]
ExecStart=-bash
Environment=HOME=/root
WorkingDirectory=/root
StandardInput=socket
END
# Each further unit and generator costs seconds under emulation.
rm -r etc/systemd/system/*.wants usr/lib/systemd/system-generators
systemctl() {{ SYSTEMD_LOG_LEVEL=err chroot . systemctl --quiet "$@"; }}
systemctl enable shell.socket ssh.socket
systemctl mask getty.target ldconfig.service modprobe@.service sys-kernel-{{config,debug,tracing}}.mount \
    systemd-{{logind,modules-load,sysusers,journal-catalog-update,firstboot}}.service dev-{{hugepages,mqueue}}.mount
chroot . systemd-machine-id-setup 2>/dev/null
cd ..
"""
TREE = rf"""{BOOTSTRAP} --variant=apt --include={PACKAGES} trixie root "deb $MIRROR trixie main"
{SETUP}
"""
DISK = rf"""
cp -a "$SYSTEM/root" root
mv root/boot/vmlinuz-* kernel
mkdir -p start/{{bin,dev,new}}
cp root/usr/bin/busybox start/bin
chroot root modprobe -S "$(ls root/usr/lib/modules)" -a --show-depends virtio_pci virtio_blk virtio_net ext4 bridge |
    awk '/^insmod/ && !seen[$2]++ {{ print 100 + NR, $2 }}' |
    while read -r order module; do xz -dcf "root$module" >"start/$order.ko"; done
cat >start/init <<'END'
#!/bin/busybox sh
/bin/busybox --install -s /bin
for module in /*.ko; do insmod $module; done
mount -t devtmpfs dev /dev
mount -t ext4 /dev/vda /new
mount -t ext4 -r /dev/vdb /new{PRISTINE}
mount -t ext4 -r /dev/vdc /new{FILES}
chroot /new /usr/bin/ip -batch - <<LINKS
link add lan address 02:00:00:00:00:02 up type bridge
link set eth0 master lan up
address add {ADDRESS}/16 dev lan
LINKS
exec switch_root /new /sbin/init
END
chmod +x start/init
(cd start; find . | bin/busybox cpio -o -H newc >../initrd 2>/dev/null)

{SETUP}
mke2fs -q -t ext4 -E lazy_itable_init=0 -d root root.img 16G >/dev/null
rm -r root start
"""


def mirror() -> str:
    """Returns the Debian mirror of this machine, if it has one."""
    command = ["apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian"]
    return next(iter(subprocess.check_output(command, text=True).split()), "http://deb.debian.org/debian")


def built(name: str, script: str) -> Path:
    """Returns the directory in which a script has run. It runs again only after a change of its text."""

    def fill(directory: Path) -> None:
        subprocess.run(["bash", "-euo", "pipefail", "-c", f"MIRROR=$0\n{script}", mirror()], cwd=directory, check=True)

    return cached(f"{name}-{hashlib.sha256(script.encode()).hexdigest()[:12]}", fill)


def disk() -> Path:
    """Returns a directory with `kernel`, `initrd` and `root.img`."""
    return built("debian-disk", f"SYSTEM=../{built('debian', SYSTEM).name}\n{DISK}")


def tree() -> Path:
    """Returns the root directory of a container."""
    return built("debian-tree", TREE) / "root"


def base_layer(image: str) -> Path:
    """Returns a tar file that stands in for an image such as debian:bookworm-slim."""
    (suite,) = re.findall(r"^debian:([a-z]+)", image)
    return built(suite, f"SUITE={suite}\n{LAYER}") / "layer.tar"
