"""A sandbox's port for faults, which also serves the feed where multicast does not pass."""

import socket
from contextlib import ExitStack

from ._credentials import Credentials
from ._errors import RialtoError


def request(given: Credentials, words: str, seconds: float) -> tuple[socket.socket, str]:
    """Returns the open connection, and the answer after its `ok`."""
    host, port = given.address("faults", "address")
    with ExitStack() as opened:
        try:
            link = opened.enter_context(socket.create_connection((host, port), seconds))
            link.sendall(f"{given.text('faults', 'secret')} {words}\n".encode())
            with link.makefile("rb", buffering=0) as lines:
                status, _, text = lines.readline().decode("latin-1").strip().partition(" ")
        except OSError as why:
            raise RialtoError(
                f"no sandbox answers at {host}:{port}: {why}; a container must publish this port"
            ) from None
        if status != "ok":
            raise RialtoError(f"{words}: {text or 'the sandbox has ended'}")
        opened.pop_all()
    return link, text


class Stream:
    """The feed's datagrams over TCP, each after its length in two bytes."""

    def __init__(self, given: Credentials) -> None:
        self.socket, _ = request(given, "feed", 5)
        self._frame = b""

    def recv(self, _size: int) -> bytes:
        """As that of a UDP socket. It reads nothing ahead, so `select` sees all that waits."""
        while missing := 2 + self._length() - len(self._frame):
            try:
                part = self.socket.recv(missing)
            except ConnectionError:
                part = b""
            if not part:
                raise RialtoError("the sandbox has closed the feed; start it, and connect again")
            self._frame += part
        datagram, self._frame = self._frame[2:], b""
        return datagram

    def _length(self) -> int:
        return int.from_bytes(self._frame[:2], "big") if len(self._frame) >= 2 else 0
