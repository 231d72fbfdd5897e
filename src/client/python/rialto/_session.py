"""The OUCH session of a port, across lost connections.

A cancel may get no answer, so the session sends a *mark* to learn that it has heard everything: an
Account Query, whose answer follows those of all earlier requests.

Callers hold the guard, and no method then waits. The exceptions are `wait` and `close`, which are
called without it.
"""

import logging
import socket
import time
from collections import deque
from collections.abc import Callable, Sequence
from threading import get_ident

from ._credentials import Address
from ._errors import RialtoError
from ._events import Guard
from ._soup import SILENCE_SECONDS, Soup, values_of
from ._wait import wait_for

RETRY_SECONDS = 0.25
# The longest wait. A thread learns within this time what another has read, scheduled or closed.
POLL_SECONDS = 0.02
# Channel 255 tells a mark from the Account Query with which a program begins.
_MARK_OPTIONS = bytes([0, 3, 2, 28, 255])
_READS_MAX = 64


def _is_mark(message: bytes) -> bool:
    return message[:1] == b"Q" and message[13:] == _MARK_OPTIONS


def _new_number(request: bytes) -> bytes:
    return request[5:9] if request[:1] == b"U" else request[1:5]


def names(requests: list[bytes]) -> str:
    return ", ".join(
        f"{'cancel of ' * (it[:1] == b'X')}order {int.from_bytes(_new_number(it), 'big')}"
        for it in requests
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
        case b"J":
            return number not in requests
        case kind:
            return kind == b"Q" and not _is_mark(message)


class Session:
    def __init__(
        self,
        address: Address,
        login: tuple[str, str],
        patience: float,
        unanswered: Callable[[], list[bytes]],
        guard: Guard,
    ) -> None:
        self._address, self._login = address, login
        self._guard = guard
        self.patience, self.unanswered = patience, unanswered
        # The messages that the strategy has not seen. At first: the day so far, and last the
        # answer to an Account Query.
        self.inbox: deque[bytes] = deque()
        # The count of unanswered marks.
        self.marks = 0
        # From the loss of a connection until the next has caught up: when to give up.
        self.deadline: float | None = None
        # While there is no connection: when to try again.
        self.retry: float | None = None
        self.has_ended, self._sequence = False, 1
        # The thread that is logging in again.
        self._dialer: int | None = None
        # The answers to questions, and when the open ones were sent.
        self.answers: dict[str, dict[str, str]] = {}
        self._questions: dict[str, float] = {}
        try:
            self.soup = Soup(address, login, "", 1)
            self.soup.catch_up()
            self._take_all()
            old = len(self.inbox)
            self.soup.send(b"UQ")
            while len(self.inbox) == old or self.inbox[-1][:1] != b"Q":
                self._take(self.soup.next())
                self.soup.keep_alive()
        except OSError as why:
            raise RialtoError(f"cannot log in at {address}: {why}") from None

    def _take(self, packet: bytes) -> None:
        self.has_ended |= packet == b"Z"
        if packet[:1] == b"+":
            self._take_answer(packet)
        if packet[:1] != b"S":
            return
        self._sequence += 1
        if not _is_mark(packet[1:]):
            self.inbox.append(packet[1:])
        elif self.marks:
            self.marks, self.deadline = self.marks - 1, None

    def _take_answer(self, packet: bytes) -> None:
        # Answers come in the order of their questions, so "BRK A" does not pass for "BRK".
        for question in self._questions:
            if packet.startswith(f"+{question} ".encode()):
                self.answers[question] = values_of(packet)
                del self._questions[question]
                return

    def _take_all(self) -> None:
        while self.soup.packets:
            self._take(self.soup.packets.popleft())

    def _lose(self, why: OSError) -> None:
        self._take_all()
        self.soup.socket.close()
        self._questions.clear()
        now = time.monotonic()
        self.marks, self.retry = 0, now + RETRY_SECONDS
        if self.has_ended:
            return
        if self.deadline is None:
            logging.getLogger("rialto").warning("OUCH: %s; reconnecting", why)
            self.deadline = now + self.patience
        if now >= self.deadline:
            raise self.error(f"no session for {self.patience} s ({why})")

    def _reconnect(self) -> None:
        """Makes one attempt, unless another thread does. The login runs without the lock."""
        soup: Soup | None = None
        failure: OSError | RialtoError | None = None
        try:
            with self._guard:
                if not self._is_retry_due() or self._dialer not in (None, get_ident()):
                    return
                self._dialer = get_ident()
                lost = self.soup
            try:
                soup = Soup(self._address, self._login, lost.session, self._sequence)
                soup.catch_up()
            except (OSError, RialtoError) as why:
                failure = why
            with self._guard:
                # A signal handler that trades may have reconnected meanwhile.
                if self.soup is lost:
                    self._resume(soup, failure)
        finally:
            if soup and soup is not self.soup:
                soup.socket.close()
            if self._dialer == get_ident():
                self._dialer = None

    def _is_retry_due(self) -> bool:
        retry = self.retry
        return retry is not None and time.monotonic() >= retry and not self.has_ended

    def _resume(self, soup: Soup | None, failure: OSError | RialtoError | None) -> None:
        """Takes over a new connection, even one that has failed while it caught up."""
        requests = self.unanswered()
        if soup:
            self.soup = soup
            self._take_all()
            # Before anything is sent, so that the other program can go on.
            own = {_new_number(it): it for it in requests if it[:1] != b"X"}
            if any(_is_foreign(it, own) for it in self.inbox):
                soup.socket.close()
                raise self.error(
                    f"another program has logged in as {self._login[0]}; give each a port of its "
                    "own, with connect(user=...)"
                )
        if isinstance(failure, RialtoError):
            raise failure
        if failure:
            self._lose(failure)
            return
        self.retry = None
        # The venue ignores a number that it has seen.
        for request in requests:
            self.send(request)
        self.mark()

    def error(self, cause: str) -> RialtoError:
        return RialtoError(f"{cause}. Orders may still be open. {self.doubts()}".strip())

    def doubts(self) -> str:
        """Names the requests without an answer; empty if there is none."""
        doubts = names(self.unanswered())
        return doubts and f"In doubt: {doubts}. Connect again to see the port's orders."

    def poll(self) -> None:
        """Moves what has arrived into `inbox`, and sends what is left or a heartbeat."""
        if self.has_ended or self.retry is not None:
            return
        try:
            for _ in range(_READS_MAX):
                if not self.soup.read():
                    break
            self._take_all()
            self.soup.keep_alive()
            for question, sent in self._questions.items():
                if time.monotonic() > sent + SILENCE_SECONDS:
                    raise TimeoutError(f"no answer to ?{question}")
        except OSError as why:
            self._lose(why)

    def wait(self, seconds: float = POLL_SECONDS, others: Sequence[socket.socket] = ()) -> None:
        """Until `poll` or one of `others` may have work; or makes one attempt to reconnect.

        Ctrl-C may interrupt it. It reads the session without the lock, and a stale value only
        changes the length of this wait.
        """
        if self._is_retry_due() and self._dialer in (None, get_ident()):
            self._reconnect()
            return
        soup = self.soup
        own = [soup.socket] if self.retry is None and not self.has_ended else []
        wait_for([*own, *others], seconds, own if soup.unsent else [])

    def is_sending(self) -> bool:
        """Whether a request may still wait for a connection, or for room in its socket."""
        return not self.has_ended and (self.retry is not None or bool(self.soup.unsent))

    def send(self, message: bytes) -> None:
        """Without a connection, `unanswered` has the request for the next one."""
        self._send_packet(b"U" + message)

    def _send_packet(self, packet: bytes) -> None:
        if self.retry is None and not self.has_ended:
            try:
                self.soup.send(packet)
            except OSError as why:
                self._lose(why)

    def mark(self) -> None:
        self.marks += self.retry is None
        self.send(b"Q" + _MARK_OPTIONS)

    def ask(self, question: str) -> dict[str, str] | None:
        """None until the answer has come. The question is sent once on each connection."""
        is_asked = question in self.answers or question in self._questions
        if not is_asked and self.retry is None:
            self._questions[question] = time.monotonic()
            self._send_packet(f"+?{question}".encode())
        return self.answers.get(question)

    def close(self) -> None:
        """The guard has failed by now, so no other thread uses the connection or begins a login."""
        # A login that is under way would throw out the port's next session.
        end = time.monotonic() + 2 * SILENCE_SECONDS
        while self._dialer not in (None, get_ident()) and time.monotonic() < end:
            time.sleep(POLL_SECONDS)
        self.soup.log_out()
