"""The link to `rialto replay --lockstep`: src/client/lockstep.rs has its protocol."""

import os
import socket
import struct
from collections.abc import Iterator
from contextlib import suppress

from ._errors import RialtoError
from ._events import Lock
from ._trading import MARK, is_mark

FEED, OUCH, TIME, END = b"FOTZ"
# Kinds that only links yield: the first timer fires; nothing has arrived; the venue has dealt with
# every request that `mark` has followed.
TIMER, IDLE, MARKED = 0, 1, 2
# A heap of due time, serial number and tag.
Timers = list[tuple[int, int, object]]
# Kind, time and message.
Item = tuple[int, int, bytes]
_HEADER = struct.Struct(">BQH")


class Lockstep:
    def __init__(self, descriptor: str, lock: Lock) -> None:
        self._lock = lock
        # The count of unanswered marks.
        self._marks = 0
        # All prices of a replay have the feed's decimals.
        self.scales: dict[str, int] = {}
        try:
            self._socket = socket.socket(fileno=int(descriptor))
        except (OSError, ValueError):
            raise RialtoError(
                "the replay's socket is closed: connect once, and let wrappers pass it on"
            ) from None
        self._socket.setblocking(True)
        self._reader = open(self._socket.fileno(), "rb", 1 << 16, closefd=False)  # noqa: SIM115
        os.set_inheritable(self._socket.fileno(), False)
        self._answer, self._turn = bytearray(), self._read()
        self.start: int = _HEADER.unpack_from(self._turn)[1]
        # The items of the first instant, which have the books.
        self.opening: list[Item] = []
        at = 0
        while (head := _HEADER.unpack_from(self._turn, at))[0] in (FEED, OUCH):
            kind, time, size = head
            if time > self.start:
                break
            at += _HEADER.size + size
            self.opening.append((kind, time, self._turn[at - size : at]))
        self._turn = self._turn[at:]

    def _read(self) -> bytes:
        if turn := self._reader.read(int.from_bytes(self._reader.read(4), "big")):
            return turn
        raise RialtoError("the replay has ended")

    def items(self, timers: Timers) -> Iterator[Item]:
        unpack, header = _HEADER.unpack_from, _HEADER.size
        while True:
            turn, at, end = self._turn, 0, len(self._turn)
            while at < end:
                kind, time, size = unpack(turn, at)
                at += header + size
                while timers and timers[0][0] <= time:
                    yield TIMER, timers[0][0], b""
                if self._marks and kind == OUCH and is_mark(turn[at - size : at]):
                    with self._lock:
                        self._marks -= 1
                    if not self._marks:
                        yield MARKED, time, b""
                else:
                    yield kind, time, turn[at - size : at]
            self._flush(timers)
            self._turn = self._read()

    def _flush(self, timers: Timers) -> None:
        # What another thread sends from here on is part of the next answer.
        with self._lock:
            answer, self._answer = self._answer, bytearray()
            if timers:
                answer += _HEADER.pack(TIME, timers[0][0], 0)
        self._socket.sendall(len(answer).to_bytes(4, "big") + answer)

    def send(self, time: int, message: bytes) -> None:
        self._answer += _HEADER.pack(OUCH, time, len(message)) + message

    def mark(self, time: int) -> None:
        self._marks += 1
        self.send(time, MARK)

    def deliver(self) -> None:
        """Requests leave at the end of the turn."""

    def scale(self, symbol: str) -> int:
        return 0

    def close(self) -> None:
        with self._socket, self._reader, suppress(OSError):
            self._flush([])
