"""An Ethernet switch between the cards of a guest and this machine, with cables that can fail."""

import contextlib
import fcntl
import os
import socket
import struct
import subprocess
import threading

BROKER = "10.9.0.2"
TAGGED = b"\x81\x00"
FRAME_BYTES = 65536
TUNSETIFF, IFF_TAP_NO_PI = 0x400454CA, 0x1002


class Port:
    """A port of a switch. With a `vlan`, frames on its cable have that tag; others are dropped."""

    def __init__(self, switch: "Switch", descriptor: int, vlan: int | None) -> None:
        self.switch, self.descriptor, self.vlan = switch, descriptor, vlan
        self.is_connected = True
        # Cleared, the switch stops reading, like one that sends pause frames.
        self.flows = threading.Event()
        self.flows.set()
        self.received = self.mistagged = 0
        switch.ports.append(self)
        threading.Thread(target=self.read, daemon=True).start()

    def read(self) -> None:
        while self.flows.wait() and (frame := os.read(self.descriptor, FRAME_BYTES)):
            vlan = int.from_bytes(frame[14:16], "big") & 0xFFF if frame[12:14] == TAGGED else None
            if vlan != self.vlan:
                # The guest's kernel sends IPv6 until the card is bound.
                self.mistagged += frame[12:14] != b"\x86\xdd"
            elif self.is_connected:
                self.received += 1
                self.switch.forward(frame[:12] + frame[16:] if vlan else frame, self)

    def write(self, frame: bytes) -> None:
        os.write(self.descriptor, frame)


class Cable(Port):
    """The port for a card. QEMU gets the socket `far_end`."""

    def __init__(self, switch: "Switch", vlan: int | None = None) -> None:
        self.near_end, self.far_end = socket.socketpair(socket.AF_UNIX, socket.SOCK_DGRAM)
        # Few frames fit into the cable, so that a paused port soon fills the card's ring.
        self.far_end.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 4096)
        super().__init__(switch, self.near_end.fileno(), vlan)

    def write(self, frame: bytes) -> None:
        if self.vlan:
            frame = frame[:12] + TAGGED + self.vlan.to_bytes(2, "big") + frame[12:]
        with contextlib.suppress(BlockingIOError):
            self.near_end.send(frame, socket.MSG_DONTWAIT)


class Switch:
    """Learns where each Ethernet address is, and floods frames for unknown ones."""

    def __init__(self) -> None:
        self.ports: list[Port] = []
        self.learned: dict[bytes, Port] = {}

    def forward(self, frame: bytes, source: Port) -> None:
        self.learned[frame[6:12]] = source
        known = self.learned.get(frame[:6])
        for port in [known] if known else self.ports:
            if port is not source and port.is_connected:
                port.write(frame)


def brokers_switch() -> Switch:
    """A switch at which this machine has the address `BROKER`. Needs a private network."""
    switch, tap = Switch(), os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(tap, TUNSETIFF, struct.pack("16sH22x", b"brokers", IFF_TAP_NO_PI))
    for words in (f"address add {BROKER}/24 dev", "link set up dev", "route add 224.0.0.0/4 dev"):
        subprocess.run(["ip", *words.split(), "brokers"], check=True)
    Port(switch, tap, None)
    return switch
