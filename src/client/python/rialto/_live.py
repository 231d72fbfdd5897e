"""The link to a live venue: puts its answers, its feed and the timers in order.

`items`, `send` and `mark` run under the guard, and never wait. `wait`, `deliver`, `scale`,
`settle` and `close` wait for the network, so their callers must not hold the lock.
"""

import logging
import time
from collections.abc import Callable, Iterator
from threading import get_ident

from ._backlog import BACKLOG_MAX, Backlog
from ._credentials import Credentials, Source
from ._errors import CLOSED, RialtoError
from ._events import Guard
from ._lockstep import END, FEED, IDLE, MARKED, OUCH, TIMER, Item, Timers
from ._scales import Scales, question, symbol_of
from ._session import POLL_SECONDS
from ._trading import Trading
from .feed import Feed

# How long the feed may stay silent after the OUCH session has ended.
CLOSE_SECONDS = 1
# A timer that is later than this was missed: the program or its connection stood still.
MISSED_NANOS = 50_000_000
# How long the strategy works on the backlog before the sockets are read again.
TURN_NANOS = 1_000_000


class Live:
    def __init__(
        self,
        source: Source,
        user: str | None,
        patience: float,
        unanswered: Callable[[], list[bytes]],
        guard: Guard,
        parked: bool,
        has_feed: bool,
    ) -> None:
        given = Credentials(source)
        user = user or given.text("ouch", "user")
        self._guard = guard
        # Whether the last `send`, or `close`, has found no request waiting. After `close` the
        # socket may then hold only the logout.
        self._has_sent_all = False
        # The threads whose requests wait in order to leave together.
        self.batchers: set[int] = set()
        # Whether `items` owes a MARKED.
        self._owes_marked = False
        self.session = Trading(given, user, patience, guard, parked, unanswered)
        self._scales = Scales(given, self.session)
        # How many more decimals a symbol's prices have in OUCH than in the feed, as far as known.
        self.scales = self._scales.by_symbol
        self.history = list(self.session.inbox)
        self.session.inbox.clear()
        self.start = int.from_bytes(self.history[-1][1:9], "big")
        self._offset = self.start - time.monotonic_ns()
        self.feed = self._join_feed(source, patience) if has_feed else None
        self._backlog = Backlog(self.feed._checkpoint if self.feed else (0, 0.0))
        self._backlog.is_complete = not has_feed
        for symbol in filter(None, map(symbol_of, self.history)):
            if question(symbol) not in self.session.answers:
                self.scale(symbol)

    def _join_feed(self, source: Source, patience: float) -> Feed:
        try:
            return Feed(source, patience=patience, session=self.session.soup.session)
        except BaseException:
            self.session.soup.socket.close()
            raise

    def now(self) -> int:
        """The venue's present time, in nanoseconds since midnight."""
        return self._offset + time.monotonic_ns()

    def age(self) -> float:
        return self._backlog.age(time.monotonic())

    def _read_feed(self) -> None:
        """Reads ahead of the strategy, because only an empty socket dates the next datagram."""
        feed, backlog = self.feed, self._backlog
        if feed and not feed.has_ended and len(backlog.messages) < BACKLOG_MAX:
            backlog.add(feed.poll(), feed._checkpoint)
            backlog.is_complete = feed.has_ended

    def _holds_timer(self, due: int) -> bool:
        seconds = (due - self._offset) / 1e9
        has_gap = self.feed is not None and self.feed._has_gap()
        return self._backlog.holds_timer(seconds, time.monotonic(), has_gap)

    def items(self, timers: Timers) -> Iterator[Item]:
        session = self.session
        inbox = session.inbox
        backlog = self._backlog
        has_message = self._scales.has_message
        # Whether a mark was sent for the first timer. Requests may follow that of a `reduce`.
        is_marked = False
        while not session.has_ended or inbox:
            session.poll()
            backlog.watch(time.monotonic())
            now = self.now()
            while inbox and has_message():
                yield OUCH, now, inbox.popleft()
                now = self._offset + time.monotonic_ns()
            if self._owes_marked and not (session.marks or session.deadline or inbox):
                self._owes_marked = False
                yield MARKED, now, b""
            if session.soup.unsent:
                session.flush()
            if session.deadline is None and not (session.has_ended or inbox):
                self._read_feed()
                was_marked = is_marked and not session.marks
                is_marked = is_marked and not was_marked
                now = self.now()
                late = now - timers[0][0] if timers else -1
                if late >= 0 and not session.marks and not self._holds_timer(timers[0][0]):
                    # A timer waits for the answers to all that was sent before it. If it was
                    # missed, fills of resting orders may be on their way too.
                    if was_marked or (late < MISSED_NANOS and not session.unanswered()):
                        backlog.fired_at = time.monotonic()
                        yield TIMER, now, b""
                        now = self.now()
                    else:
                        session.mark()
                        is_marked = True
                end = now + TURN_NANOS
                while backlog.messages and now < end:
                    yield FEED, now, backlog.pop()
                    now = self._offset + time.monotonic_ns()
            yield IDLE, 0, b""
        yield from self._last_items()

    def wait(self, timers: Timers) -> None:
        """Until `items` may have more. It tears nothing, so it can be interrupted.

        It reads without the lock, and a stale value only changes the length of this wait.
        """
        session = self.session
        seconds = POLL_SECONDS
        if session.inbox:
            with self._guard:
                if self._scales.has_message():
                    return
        # The feed rests while the session catches up, or an answer waits for its decimals.
        reads_feed = session.has_ended or (session.deadline is None and not session.inbox)
        if reads_feed and self._backlog.messages:
            return
        if reads_feed and not (session.marks or session.has_ended):
            for due, _, _ in timers[:1]:
                seconds = min(seconds, max(due - self.now(), 0) / 1e9)
        session.wait(seconds, self.feed._awaited() if self.feed and reads_feed else ())

    def _last_items(self) -> Iterator[Item]:
        """The feed may lag behind OUCH, and its end has the closing auction."""
        heard, has_failed = time.monotonic(), False
        while True:
            try:
                self._read_feed()
            except RialtoError:
                has_failed = True
            while self._backlog.messages:
                self._backlog.watch(time.monotonic())
                yield FEED, self.now(), self._backlog.pop()
                heard = time.monotonic()
            if has_failed or self._backlog.is_complete or time.monotonic() > heard + CLOSE_SECONDS:
                break
            yield IDLE, 0, b""
        yield END, self.now(), b""

    def send(self, _time: int, message: bytes) -> None:
        self.session.queue(message)
        if self.batchers and get_ident() in self.batchers:
            self._has_sent_all = False
        else:
            self.session.flush()
            self._has_sent_all = not self.session.is_sending()

    def mark(self, _time: int) -> None:
        self._owes_marked = True
        self.session.mark()
        self._has_sent_all = not self.session.is_sending()

    def deliver(self) -> None:
        """Waits until the socket has all requests, so they leave even if nobody iterates."""
        if self.batchers and get_ident() in self.batchers:
            return
        while not self._has_sent_all:
            # The plain lock, because a request that has left is no error after a failure or close.
            with self._guard.lock:
                if self._has_sent_all or not self.session.is_sending():
                    return
                with self._guard:
                    self.session.poll()
                if not self.session.is_sending():
                    return
            self.session.wait()

    def scale(self, symbol: str) -> int:
        """The symbol's entry of `scales`, for which it asks if necessary; 0 if it is not listed."""
        symbol = symbol.rstrip()
        if symbol in self._scales.by_symbol:
            return self._scales.by_symbol[symbol]
        with self._guard:
            # A symbol that was unknown may have been listed since.
            self.session.answers.pop(question(symbol), None)
        while True:
            with self._guard:
                self.session.poll()
                if self._scales.request(symbol):
                    return self.scales.get(symbol, 0)
            self.session.wait()

    def settle(self, learn: Callable[[bytes], None], may_trade: Callable[[], bool]) -> None:
        """Hears all answers and fills so far, or raises an error with the requests in doubt."""
        if self._guard.failure:
            # The program has had its error.
            self._warn_of_doubts()
            return
        try:
            self._await_answers(learn, may_trade)
        except (KeyboardInterrupt, SystemExit):
            self._warn_of_doubts()
            raise
        except RialtoError as why:
            if self.session.unanswered():
                raise
            logging.getLogger("rialto").warning("%s The last fills may be missing.", why)

    def _warn_of_doubts(self) -> None:
        if doubts := self.session.doubts():
            logging.getLogger("rialto").warning(doubts)

    def _await_answers(self, learn: Callable[[bytes], None], may_trade: Callable[[], bool]) -> None:
        session, end = self.session, time.monotonic() + self.session.patience
        with self._guard:
            session.mark()
        while True:
            with self._guard:
                session.poll()
                while self._scales.has_message():
                    learn(session.inbox.popleft())
                is_lost, is_late = session.retry is not None, time.monotonic() > end
                if session.has_ended or not (session.marks or session.inbox or is_lost):
                    return
                if (is_lost or is_late) and not may_trade():
                    return
                if is_late:
                    raise session.error(f"no answer for {session.patience} s")
            session.wait()

    def close(self) -> None:
        # This ends the waits of other threads, and keeps them away from the sockets.
        with self._guard.lock:
            self._guard.failure = (
                self._guard.failure or f"{CLOSED}. {self.session.doubts()}".strip()
            )
            self._has_sent_all = not self.session.is_sending()
        if self.feed:
            self.feed.close()
        self.session.close()
