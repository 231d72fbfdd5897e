"""The session of a port, across lost connections and changes of the venue's leader.

Only the leader takes logins, so the session tries its addresses in turn.

Callers hold the guard, and no method then waits. The exceptions are `wait` and `close`, which are
called without it.
"""

import logging
import socket
import time
from collections import deque
from collections.abc import Sequence
from contextlib import suppress
from threading import get_ident

from ._credentials import Credentials, show
from ._errors import RialtoError
from ._events import Guard
from ._soup import (
    READ_BYTES,
    SEQUENCED,
    SILENCE_SECONDS,
    Soup,
    last_login,
    login_seconds,
    values_of,
)
from ._wait import wait_for

# The pauses of one round through all addresses.
RETRY_SECONDS = 0.25
# The session that reaches the orders of the last day until the next one starts.
PARKED = "PARKED"
# The debug packet that precedes the close after another login to the port.
_REPLACED = b"+another program has logged in to the port"
# The longest wait. A thread learns within this time what another has read, scheduled or closed.
POLL_SECONDS = 0.02
_READS_MAX = 64


class Session:
    """It only reads. `Trading` also sends requests."""

    def __init__(
        self, given: Credentials, user: str, patience: float, guard: Guard, parked: bool = False
    ) -> None:
        # The first is that of the connection, or of the next attempt.
        self._addresses = deque(given.addresses("ouch", "address"))
        self._login = user, given.text("secrets", user)
        self._is_parked = parked
        self._guard = guard
        self.patience = patience
        # The messages that the program has not seen. At first: the day so far.
        self.inbox: deque[bytes] = deque()
        # From the loss of a connection until the next has caught up: when to give up.
        self.deadline: float | None = None
        # While there is no connection: when to try again.
        self.retry: float | None = None
        self.has_ended = False
        self._sequence = 1
        # The thread that is logging in again.
        self._dialer: int | None = None
        self._is_replaced = False
        # The answers to questions, and when the open ones were sent.
        self.answers: dict[str, dict[str, str]] = {}
        self._questions: dict[str, float] = {}
        self._begin()

    def stream(self) -> str:
        """Names the venue by its addresses, the port and the day. A failover keeps the name."""
        return f"{sorted(self._addresses)} {self._login[0]} {self.soup.session}"

    def _dial(self, session: str) -> Soup:
        asked = PARKED if self._is_parked else session
        seconds = login_seconds(self._addresses)
        return Soup(self._addresses[0], self._login, asked, self._sequence, seconds)

    def _begin(self) -> None:
        """Tries each address once."""
        failures: list[str] = []
        for _ in range(len(self._addresses)):
            try:
                self.soup = self._dial("")
                try:
                    self._read_history()
                except BaseException:
                    self.soup.socket.close()
                    raise
                return
            except OSError as why:
                failures.append(f"{show(self._addresses[0])}: {why}")
                self._addresses.rotate(-1)
                self.inbox.clear()
                self._sequence = 1
                self.has_ended = False
        raise RialtoError(f"cannot log in at {'; at '.join(failures)}")

    def _read_history(self) -> None:
        self.soup.catch_up()
        self._take_all()

    def _take(self, packet: bytes) -> None:
        if packet[0] == SEQUENCED:
            self._sequence += 1
            if packet[1:2] == b"Q":
                self._take_account_answer(packet[1:])
            else:
                self.inbox.append(packet[1:])
        elif packet.startswith(_REPLACED):
            self._is_replaced = True
        elif packet[:1] == b"+":
            self._take_answer(packet)
        elif packet == b"Z":
            self.has_ended = True

    def _take_account_answer(self, message: bytes) -> None:
        self.inbox.append(message)

    def _take_answer(self, packet: bytes) -> None:
        # Answers come in the order of their questions, so "BRK A" does not pass for "BRK".
        for question in self._questions:
            if packet.startswith(f"+{question} ".encode()):
                self.answers[question] = values_of(packet)
                del self._questions[question]
                return

    def _take_all(self) -> None:
        packets = self.soup.packets
        while packets:
            self._take(packets.popleft())

    def _break(self, why: OSError) -> None:
        """The connection of a running session has failed."""
        # A failed send may leave the last messages unread, such as the end of the day.
        with suppress(OSError):
            while self.soup.read():
                pass
        self._lose(why)

    def _lose(self, why: OSError) -> None:
        self._take_all()
        self.soup.socket.close()
        self._questions.clear()
        now = time.monotonic()
        # The host that has just failed is the least likely to lead.
        self._addresses.rotate(-1)
        self.retry = now + RETRY_SECONDS / len(self._addresses)
        if self.has_ended:
            return
        if self._is_replaced:
            # A login would throw out the program that has taken the port.
            raise self._replaced()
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
                self._check_last_login(lost)
                soup = self._dial(lost.session)
                if soup.session == lost.session:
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

    def _check_last_login(self, lost: Soup) -> None:
        """Fails if another program has logged in since `lost` did."""
        seconds = login_seconds(self._addresses)
        own = lost.login_number
        if own and last_login(self._addresses[0], self._login, seconds) > own:
            # `_lose` raises the error for the program.
            self._is_replaced = True
            raise ConnectionError("the port has had a later login")
        # If the answer to the next login is lost, the port's last login may be that very one.
        lost.login_number = 0

    def _is_retry_due(self) -> bool:
        retry = self.retry
        is_over = self.has_ended or self._is_replaced
        return retry is not None and time.monotonic() >= retry and not is_over

    def _resume(self, soup: Soup | None, failure: OSError | RialtoError | None) -> None:
        """Takes over a new connection, even one that has failed while it caught up."""
        if soup and soup.session != self.soup.session:
            # PARKED now leads to the next day, in which the same numbers name other orders.
            raise self.error("the next trading day has begun; connect again")
        if soup:
            self.soup = soup
            self._take_all()
            self._check_missed()
        if isinstance(failure, RialtoError):
            raise failure
        if failure:
            self._lose(failure)
            return
        self.retry = None
        self._go_on()

    def _check_missed(self) -> None:
        """Raises an error if the messages of a new connection forbid to go on."""

    def _go_on(self) -> None:
        """A new connection has caught up."""
        self.deadline = None

    def error(self, cause: str) -> RialtoError:
        return RialtoError(cause)

    def _replaced(self) -> RialtoError:
        return self.error(
            f"another program has logged in as {self._login[0]}; give each a port of its own, "
            "with connect(user=...)"
        )

    def poll(self) -> None:
        """Moves what has arrived into `inbox`, and sends what is left or a heartbeat."""
        if self.has_ended or self.retry is not None:
            return
        try:
            for _ in range(_READS_MAX):
                # A short read has emptied the socket.
                if self.soup.read() < READ_BYTES:
                    break
            self._take_all()
            self.soup.keep_alive()
            for question, sent in self._questions.items():
                if time.monotonic() > sent + SILENCE_SECONDS:
                    raise TimeoutError(f"no answer to ?{question}")
        except OSError as why:
            self._break(why)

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

    def flush(self) -> None:
        """Gives the socket as much of the queued packets as it takes."""
        if self.retry is None and not self.has_ended:
            try:
                self.soup.flush()
            except OSError as why:
                self._break(why)

    def ask(self, question: str) -> dict[str, str] | None:
        """None until the answer has come. The question is sent once on each connection."""
        is_asked = question in self.answers or question in self._questions
        if not is_asked and self.retry is None:
            self._questions[question] = time.monotonic()
            self.soup.queue(f"+?{question}".encode())
            self.flush()
        return self.answers.get(question)

    def close(self) -> None:
        """The guard has failed by now, so no other thread uses the connection or begins a login."""
        # A login that is under way would throw out the port's next session.
        end = time.monotonic() + 2 * SILENCE_SECONDS
        while self._dialer not in (None, get_ident()) and time.monotonic() < end:
            time.sleep(POLL_SECONDS)
        self.soup.log_out()
