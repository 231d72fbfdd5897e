"""A SoupBinTCP connection. A lost one raises OSError."""

import socket
import time
from collections import deque

from ._credentials import Address
from ._errors import RialtoError

HEARTBEAT_SECONDS = 1
# The venue sends a heartbeat each second. A host that has lost its power sends no reset.
SILENCE_SECONDS = 5


class Soup:
    def __init__(
        self, address: Address, login: tuple[str, str], session: str, sequence: int
    ) -> None:
        user, secret = login
        if len(user) > 6 or len(secret) > 10 or not (user + secret).isascii():
            raise RialtoError("a port's name has up to 6 ASCII characters, and its secret up to 10")
        self.socket = socket.create_connection(address, SILENCE_SECONDS)
        # The packets that have arrived, each with its type in the first byte.
        self.packets: deque[bytes] = deque()
        self._rest, self._heard = b"", time.monotonic()
        try:
            self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self.send(f"L{user:6}{secret:10}{session:10}{sequence:20}".encode())
            answer = self.next()
            if answer == b"JA":
                raise RialtoError(f"login refused: the user {user} is unknown, or its secret wrong")
            if answer[:1] != b"A":
                raise ConnectionError(
                    "login refused: no trading day is open, or the session is over"
                )
        except BaseException:
            self.socket.close()
            raise
        self.session = answer[1:11].decode()

    def send(self, packet: bytes) -> None:
        self.socket.sendall(len(packet).to_bytes(2, "big") + packet)
        self._sent = time.monotonic()

    def read(self) -> None:
        """Waits for bytes, and adds the whole packets to `packets`."""
        if not (new := self.socket.recv(1 << 16)):
            raise ConnectionError("the venue closed the connection")
        data, at, self._heard = self._rest + new, 0, time.monotonic()
        while (end := at + 2 + int.from_bytes(data[at : at + 2], "big")) <= len(data):
            if data[at + 2 : end] != b"H":
                self.packets.append(data[at + 2 : end])
            at = end
        self._rest = data[at:]

    def next(self) -> bytes:
        while not self.packets:
            self.read()
        return self.packets.popleft()

    def ask(self, question: str) -> dict[str, str]:
        """The values in the answer to a query. Other packets stay in `packets`."""
        self.send(f"+?{question}".encode())
        start, began = f"+{question} ".encode(), time.monotonic()
        while not (answer := next((it for it in self.packets if it.startswith(start)), None)):
            if time.monotonic() > began + SILENCE_SECONDS:
                raise TimeoutError(f"no answer to ?{question}")
            self.read()
        self.packets.remove(answer)
        return dict(word.split("=", 1) for word in answer.decode().split() if "=" in word)

    def keep_alive(self) -> None:
        now = time.monotonic()
        if now > self._heard + SILENCE_SECONDS:
            raise TimeoutError(f"the venue is silent for {SILENCE_SECONDS} s")
        if now > self._sent + HEARTBEAT_SECONDS:
            self.send(b"R")
