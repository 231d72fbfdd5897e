"""A session that sends requests, and sends the unanswered ones again after a lost connection.

A cancel may get no answer, so the session sends a *mark* to learn that it has heard everything: an
Account Query, whose answer follows those of all earlier requests.
"""

from collections.abc import Callable

from ._credentials import Credentials
from ._errors import RialtoError
from ._events import Guard
from ._session import Session

# Channel 255 tells a mark from the Account Query with which a program begins.
_MARK_OPTIONS = bytes([0, 3, 2, 28, 255])
MARK = b"Q" + _MARK_OPTIONS


def is_mark(message: bytes) -> bool:
    return message[:1] == b"Q" and message[13:] == _MARK_OPTIONS


def _new_number(request: bytes) -> bytes:
    return request[5:9] if request[:1] == b"U" else request[1:5]


def names(requests: list[bytes]) -> str:
    kinds = {b"X": "cancel of order", b"C": "mass cancel"}
    return ", ".join(
        f"{kinds.get(it[:1], 'order')} {int.from_bytes(_new_number(it), 'big')}" for it in requests
    )


def _is_foreign(message: bytes, requests: dict[bytes, bytes]) -> bool:
    """Whether a message answers a request that is not among these, which are by number."""
    number = message[9:13]
    match message[:1]:
        case b"A":
            # Number, side, shares and symbol.
            return requests.get(number, b"")[1:18] != message[9:26]
        case b"U":
            # The venue itself replaces a triggered or carried order.
            return number not in (message[13:17], bytes(4)) and message[13:17] not in requests
        case b"J" | b"X":
            return number not in requests
        case kind:
            return kind == b"Q" and not is_mark(message)


class Trading(Session):
    """Its inbox begins with the day so far, and last the answer to an Account Query."""

    def __init__(
        self,
        given: Credentials,
        user: str,
        patience: float,
        guard: Guard,
        parked: bool,
        unanswered: Callable[[], list[bytes]],
    ) -> None:
        self.unanswered = unanswered
        # The count of unanswered marks.
        self.marks = 0
        super().__init__(given, user, patience, guard, parked)

    def _read_history(self) -> None:
        super()._read_history()
        old = len(self.inbox)
        self.soup.send(b"UQ")
        while len(self.inbox) == old or self.inbox[-1][:1] != b"Q":
            self._take(self.soup.next())
            self.soup.keep_alive()

    def _take_account_answer(self, message: bytes) -> None:
        if not is_mark(message):
            self.inbox.append(message)
        elif self.marks:
            self.marks -= 1
            self.deadline = None

    def _lose(self, why: OSError) -> None:
        # The marks that have been answered count first.
        self._take_all()
        self.marks = 0
        super()._lose(why)

    def _check_missed(self) -> None:
        # Another program may have taken the port while this one had no connection.
        own = {_new_number(it): it for it in self.unanswered() if it[:1] != b"X"}
        if any(_is_foreign(it, own) for it in self.inbox):
            self.soup.socket.close()
            raise self._replaced()

    def _go_on(self) -> None:
        # The venue ignores a number that it has seen.
        for request in self.unanswered():
            self.queue(request)
        self.mark()

    def error(self, cause: str) -> RialtoError:
        return RialtoError(f"{cause}. Orders may still be open. {self.doubts()}".strip())

    def doubts(self) -> str:
        """Names the requests without an answer; empty if there is none."""
        doubts = names(self.unanswered())
        return doubts and f"In doubt: {doubts}. Connect again to see the port's orders."

    def queue(self, message: bytes) -> None:
        """Without a connection, `unanswered` has the request for the next one."""
        if self.retry is None and not self.has_ended:
            self.soup.queue(b"U" + message)

    def mark(self) -> None:
        self.marks += self.retry is None
        self.queue(MARK)
        self.flush()
