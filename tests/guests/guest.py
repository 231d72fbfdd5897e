"""A Linux guest in QEMU, with an emulated IOMMU and PCI network cards. Needs no KVM.

The guest has no image. Its /usr is that of this machine with the unpacked package above it, both
read-only over 9p, so it has the libraries of the build. All else is on an empty disk.
"""

import base64
import os
import re
import shutil
import socket
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Self, TypeVar

from switch import Cable

SOURCE = Path(__file__).resolve().parents[2]
# QEMU, Debian's kernel and busybox, as `hwconfig/setup.sh long` has unpacked them.
TOOLS = SOURCE / "target/tools/guest"
# Only bounds a failure: an emulated processor on a busy machine is very slow.
TIMEOUT_S = 900
EARLY_MODULES = ["virtio_pci", "virtio_blk", "9pnet_virtio", "9p", "overlay", "crc32c", "ext4"]
# Units that need more of /etc than a guest has, or only take time.
MASKED = "dbus.socket dbus.service systemd-logind.service getty.target systemd-pstore.service"
SYSTEMD = " ".join(f"systemd.mask={unit}" for unit in MASKED.split())
SYSTEMD += " systemd.wants=shell.service -- /lib/systemd/systemd"
T = TypeVar("T")

INIT = """#!/busybox sh
/busybox mkdir -p /bin /dev /root; /busybox --install -s /bin
mount -t devtmpfs none /dev
for module in /modules/*; do insmod $module; done
until mount -t ext4 /dev/vda /root; do sleep 1; done
cd /root
mkdir -p dev proc sys run root tmp usr var/lib var/log var/tmp layers/upper layers/work
chmod 1777 tmp var/tmp
for share in usr package tools; do
    mkdir -p layers/$share
    mount -t 9p -o ro,trans=virtio,msize=512000,cache=loose $share layers/$share
done
mount -t overlay none usr \
    -o lowerdir=layers/package/usr:layers/usr,upperdir=layers/upper,workdir=layers/work
mkdir -p usr/lib/modules
mount --bind layers/tools/lib/modules usr/lib/modules
for name in bin sbin lib lib64; do ln -sfn usr/$name $name; done
ln -sfn ../run var/run
umount /dev
exec switch_root . "$1"
"""
FILES = {
    # The first process of a guest without systemd.
    "plain": """#!/bin/sh
export PATH=/usr/sbin:/usr/bin
mount -t proc none /proc; mount -t sysfs none /sys; mount -t devtmpfs none /dev
mkdir /dev/shm; mount -t tmpfs none /dev/shm; mount -t tmpfs none /run
ip link set lo up; modprobe virtio_net
exec /shell
""",
    # Runs each line of the second serial port, and answers with its output and exit status.
    "shell": """#!/bin/sh
export PATH=/usr/local/sbin:/usr/sbin:/usr/bin HOME=/root
exec </dev/ttyS1 >/dev/ttyS1; stty raw -echo; cd /root
echo "@@0"
while read -r line; do
    rm -f /run/output
    sh -ec "$(echo "$line" | base64 -d)" </dev/null >/run/output 2>&1
    status=$?
    cat /run/output; echo "@@$status"
done
""",
    # The guest has no boot loader: `Guest.boot` reads the result.
    "layers/upper/local/sbin/update-grub": """#!/bin/sh
for file in /etc/default/grub.d/*.cfg; do . "$file"; done
echo "$GRUB_CMDLINE_LINUX" >/grub-parameters
""",
    "etc/default/grub.d/none.cfg": "",
    "etc/passwd": "root:x:0:0::/root:/bin/sh\nnobody:x:65534:65534::/:/bin/false\n",
    "etc/group": "root:x:0:\nnogroup:x:65534:\n",
    "etc/machine-id": "5ca1ab1e" * 4 + "\n",
    "etc/systemd/system/shell.service": "[Service]\nExecStart=/shell\n",
    # Without these, systemd first rebuilds its caches.
    "etc/.updated": "TIMESTAMP_NSEC=9000000000000000000\n",
    "var/.updated": "TIMESTAMP_NSEC=9000000000000000000\n",
}


def eventually(what: str, attempt: Callable[[], T | None]) -> T:
    """Repeats `attempt` until its result is true."""
    end = time.monotonic() + TIMEOUT_S
    while not (result := attempt()):
        assert time.monotonic() < end, f"never happened: {what}"
        time.sleep(1)
    return result


def write(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(0o755 if text.startswith("#!") else 0o644)


def output(*words: str | Path, directory: Path | None = None) -> str:
    return subprocess.check_output(words, text=True, cwd=directory)


class Guest:
    """Has two cores and a virtio card for each cable, each in an IOMMU group of its own.

    A `server` runs systemd, has two sockets, and has its cards at the second.
    """

    def __init__(
        self, package: Path, home: Path, cables: list[Cable], server: bool = False
    ) -> None:
        self.package, self.home, self.cables, self.server = package, home, cables, server
        self.cards = [f"0000:{0x80 * server + at + 1:02x}:00.0" for at in range(len(cables))]
        self.parameters = "intel_iommu=off" if server else "intel_iommu=on"
        self.version = next((TOOLS / "lib/modules").iterdir()).name
        self.make_disks()

    def __enter__(self) -> Self:
        self.boot()
        return self

    def __exit__(self, failure: type[BaseException] | None, *_: object) -> None:
        try:
            if failure:
                print((self.home / "console").read_text(errors="replace")[-4000:])
                print(self.run("tail -n 60 *.log || journalctl --no-pager -n 100", 60)[1])
        finally:
            self.qemu.kill()
            self.qemu.wait()

    def make_disks(self) -> None:
        early, root = self.home / "early", self.home / "root"
        write(early / "init", INIT)
        shutil.copy(TOOLS / "bin/busybox", early)
        (early / "modules").mkdir()
        needs = output("modprobe", "-d", TOOLS, "-S", self.version, "-Da", *EARLY_MODULES)
        for at, module in enumerate(dict.fromkeys(re.findall(r"insmod (\S+)", needs))):
            shutil.copy(module, early / f"modules/{at:02}.ko")
        output("sh", "-c", "find . | ./busybox cpio -o -H newc >../initrd", directory=early)
        for name, text in FILES.items():
            write(root / name, text)
        output("cp", "-a", "/etc/alternatives", "/etc/ld.so.cache", "/etc/os-release", root / "etc")
        output("mkfs.ext4", "-q", "-d", root, self.home / "disk", "8G")

    def options(self) -> list[str]:
        # DPDK needs SSE 4.2, and VFIO interrupt remapping. The IOMMU must be the first device.
        words = f"""-machine q35 -accel tcg -cpu Nehalem -smp 2,sockets={1 + self.server} -m 3G
            -nodefaults -display none -no-reboot -L {TOOLS}/usr/share/seabios -L {TOOLS}/usr/share/qemu
            -device intel-iommu,intremap=on,caching-mode=on,aw-bits=48
            -kernel {TOOLS}/boot/vmlinuz-{self.version} -initrd initrd -serial file:console
            -drive file=disk,id=disk,format=raw,if=none,cache=unsafe
            -device virtio-blk-pci,drive=disk,bus=pcie.0"""
        for tag, path in {"usr": "/usr", "package": self.package, "tools": TOOLS}.items():
            words += f""" -device virtio-9p-pci,fsdev={tag},mount_tag={tag},bus=pcie.0
                -fsdev local,id={tag},path={path},security_model=none,readonly=on,multidevs=remap"""
        if self.server:
            for node in range(2):
                words += f""" -object memory-backend-ram,id=ram{node},size=1536M
                    -numa node,nodeid={node},memdev=ram{node},cpus={node}"""
            words += """ -device pxb-pcie,id=socket1,bus_nr=128,numa_node=1,bus=pcie.0
                -blockdev null-co,node-name=nvme,read-zeroes=on
                -device nvme,serial=1,drive=nvme,bus=pcie.0"""
        bus = "socket1" if self.server else "pcie.0"
        for at, cable in enumerate(self.cables):
            # Without iommu_platform, virtio bypasses the IOMMU.
            card = "virtio-net-pci,disable-legacy=on,iommu_platform=on,romfile="
            words += f""" -device pcie-root-port,id=slot{at},chassis={at + 1},bus={bus}
                -netdev socket,id=cable{at},fd={cable.far_end.fileno()}
                -device {card},id=card{at},bus=slot{at},netdev=cable{at},mac=52:54:00:09:00:1{at}"""
        init = SYSTEMD if self.server else "-- /plain"
        # On a busy machine the kernel's check of its timer fails, and it panics.
        line = "console=ttyS0 quiet panic=-1 mitigations=off no_timer_check"
        line += f" {self.parameters} {init}"
        return [*words.split(), "-append", line]

    def boot(self) -> None:
        self.shell, shell = socket.socketpair()
        self.monitor, monitor = socket.socketpair()
        words = [str(TOOLS / "usr/bin/qemu-system-x86_64"), *self.options()]
        words += f"""-chardev socket,id=shell,fd={shell.fileno()} -serial chardev:shell
            -chardev socket,id=monitor,fd={monitor.fileno()} -mon monitor""".split()
        ends = [end.fileno() for end in (shell, monitor, *(one.far_end for one in self.cables))]
        modules = {"QEMU_MODULE_DIR": str(TOOLS / "usr/lib/x86_64-linux-gnu/qemu")}
        with shell, monitor:
            self.qemu = subprocess.Popen(
                words, cwd=self.home, pass_fds=ends, env=os.environ | modules
            )
        self.answer(TIMEOUT_S)
        if self.server:
            self.must("systemctl start multi-user.target")

    def answer(self, timeout: int) -> tuple[int, str]:
        self.shell.settimeout(timeout)
        said = b""
        while not (end := re.search(rb"@@(\d+)\n$", said)):
            more = self.shell.recv(65536)
            assert more, f"the guest has ended:\n{(self.home / 'console').read_text()[-4000:]}"
            said += more
        return int(end[1]), said[: end.start()].decode(errors="replace")

    def send(self, command: str) -> None:
        self.shell.sendall(base64.b64encode(command.encode()) + b"\n")

    def run(self, command: str, timeout: int = TIMEOUT_S) -> tuple[int, str]:
        """Runs shell commands as root. Returns the exit status and the output."""
        self.send(command)
        return self.answer(timeout)

    def must(self, command: str) -> str:
        status, said = self.run(command)
        assert status == 0, f"{command}: exit status {status}\n{said}"
        return said

    def put(self, path: str, text: str) -> None:
        self.must(f"cat >{path} <<'END'\n{text}\nEND")

    def reboot(self, command: str) -> None:
        """Runs a command that reboots, and boots with the parameters of `update-grub`."""
        self.parameters += " " + self.must("cat /grub-parameters").strip()
        self.send(command)
        self.qemu.wait(TIMEOUT_S)
        self.boot()

    def plug(self, card: int, is_connected: bool) -> None:
        self.cables[card].is_connected = is_connected
        self.monitor.sendall(f"set_link card{card} {'on' if is_connected else 'off'}\n".encode())

    def driver(self, card: int) -> str:
        link = f"/sys/bus/pci/devices/{self.cards[card]}/driver"
        return self.must(f"basename $(readlink {link})").strip()

    def counters(self, logs: str) -> dict[str, int]:
        """The counters of a node; none before it has published them."""
        lines = re.findall(r"^(\S+) +(\d+)$", self.run(f"rialto stat {logs}")[1], re.MULTILINE)
        return {name: int(value) for name, value in lines}
