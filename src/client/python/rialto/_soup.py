"""A SoupBinTCP connection. A lost one raises OSError.

`queue`, `send`, `flush`, `read` and `keep_alive` never wait, so they may run under the venue's
lock. The methods that wait are for a connection that no other thread knows yet.
"""

import re
import socket
import time
from collections import deque
from collections.abc import Sized
from contextlib import suppress

from ._credentials import Address
from ._errors import RialtoError
from ._wait import wait_for

HEARTBEAT_SECONDS = 1
# The venue sends a heartbeat each second. A host that has lost its power sends no reset.
SILENCE_SECONDS = 5
# The time for a login at one of several addresses. After the silence of a dead leader, a further
# dead host must still leave time to reach the new leader within a port's grace period of 10 s.
TURN_SECONDS = 3
READ_BYTES = 1 << 16
# The types of packets.
SEQUENCED, _HEARTBEAT = b"SH"


def login_seconds(addresses: Sized) -> float:
    """The time that a login at one of these addresses may take."""
    return TURN_SECONDS if len(addresses) > 1 else 2 * SILENCE_SECONDS


def _framed(packet: bytes) -> bytes:
    return len(packet).to_bytes(2, "big") + packet


def _login_request(login: tuple[str, str], session: str, sequence: int) -> bytes:
    user, secret = login
    return f"L{user:6}{secret:10}{session:10}{sequence:20}".encode()


def last_login(address: Address, login: tuple[str, str], seconds: float) -> int:
    """Asks the leader for the number of the port's last login, which is 0 if it names none."""
    with socket.create_connection(address, min(seconds, SILENCE_SECONDS)) as probe:
        probe.sendall(_framed(_login_request(login, "PROBE", 0)) + _framed(b"+?refusal"))
        with probe.makefile("rb") as stream:
            refusal = stream.read()
    if not refusal:
        raise ConnectionError("the venue closed the connection")
    number = re.search(rb"the port's last login is (\d+)", refusal)
    return int(number[1]) if number else 0


class Soup:
    def __init__(
        self, address: Address, login: tuple[str, str], session: str, sequence: int, seconds: float
    ) -> None:
        """Connects and logs in, within `seconds` for both."""
        user, secret = login
        if len(user) > 6 or len(secret) > 10 or not (user + secret).isascii():
            raise RialtoError("a port's name has up to 6 ASCII characters, and its secret up to 10")
        end = time.monotonic() + seconds
        self.socket = socket.create_connection(address, min(seconds, SILENCE_SECONDS))
        # The packets that have arrived, each with its type in the first byte.
        self.packets: deque[bytes] = deque()
        # The bytes that the socket has not taken yet.
        self.unsent = bytearray()
        # The number of this login, once `catch_up` has learned it. Later logins have higher ones.
        self.login_number = 0
        # The number of the next message to arrive, and the start of an incomplete packet.
        self._sequence = sequence
        self._rest = b""
        self._heard = self._sent = time.monotonic()
        try:
            self.socket.setblocking(False)
            self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self.send(_login_request(login, session, sequence))
            while not self.packets:
                if (left := end - time.monotonic()) <= 0:
                    raise TimeoutError("no answer to the login")
                self._await_bytes(min(left, SILENCE_SECONDS))
            answer = self.packets.popleft()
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

    def queue(self, packet: bytes) -> None:
        if not self.unsent:
            self._sent = time.monotonic()
        self.unsent += _framed(packet)

    def send(self, packet: bytes) -> None:
        self.queue(packet)
        self.flush()

    def flush(self) -> None:
        if self.unsent:
            try:
                del self.unsent[: self.socket.send(self.unsent)]
            except BlockingIOError:
                return
            self._sent = time.monotonic()

    def read(self) -> int:
        """Adds the whole packets that have arrived to `packets`. Returns the count of new bytes."""
        try:
            new = self.socket.recv(READ_BYTES)
        except BlockingIOError:
            return 0
        if not new:
            raise ConnectionError("the venue closed the connection")
        self._heard = time.monotonic()
        data = self._rest + new
        size = len(data)
        at = 0
        while at + 2 < size and (end := at + 2 + (data[at] << 8 | data[at + 1])) <= size:
            kind = data[at + 2]
            if kind == SEQUENCED:
                self._sequence += 1
            if kind != _HEARTBEAT:
                self.packets.append(data[at + 2 : end])
            at = end
        self._rest = data[at:]
        return len(new)

    def keep_alive(self) -> None:
        """Sends what is left, or else a heartbeat if one is due."""
        self.flush()
        now = time.monotonic()
        if now > self._heard + SILENCE_SECONDS:
            raise TimeoutError(f"the venue is silent for {SILENCE_SECONDS} s")
        if self.unsent and now > self._sent + SILENCE_SECONDS:
            raise TimeoutError(f"the venue has read nothing for {SILENCE_SECONDS} s")
        if not self.unsent and now > self._sent + HEARTBEAT_SECONDS:
            self.send(b"R")

    def _await_bytes(self, seconds: float = SILENCE_SECONDS) -> None:
        while not self.read():
            if not wait_for([self.socket], seconds):
                raise TimeoutError("timed out")

    def next(self) -> bytes:
        """Waits for the next packet."""
        while not self.packets:
            self._await_bytes()
        return self.packets.popleft()

    def catch_up(self) -> None:
        """Waits until `packets` has all messages that the session had at this call."""
        self.send(b"+?session")
        began = time.monotonic()
        while not (answer := next((it for it in self.packets if it[:9] == b"+session "), None)):
            if time.monotonic() > began + SILENCE_SECONDS:
                raise TimeoutError("no answer to ?session")
            self._await_bytes()
        self.packets.remove(answer)
        values = values_of(answer)
        self.login_number = int(values.get("login", 0))
        end = int(values["next"])
        while self._sequence < end:
            self._await_bytes()
            self.keep_alive()

    def log_out(self) -> None:
        """Reads on for a moment: a close with unread bytes could discard the last cancels."""
        with self.socket, suppress(OSError):
            self.send(b"O")
            end = time.monotonic() + 1
            while (left := end - time.monotonic()) > 0:
                wait_for([self.socket], left, [self.socket] if self.unsent else [])
                self.flush()
                self.read()


def values_of(answer: bytes) -> dict[str, str]:
    """The values in the answer to a question."""
    return dict(word.split("=", 1) for word in answer.decode().split() if "=" in word)
