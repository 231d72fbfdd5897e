"""The link to a live venue: puts its answers, its feed and the timers in order."""

import logging
import select
import time
from collections.abc import Callable, Iterator

from ._backlog import BACKLOG_MAX, Backlog
from ._credentials import Credentials, Source
from ._errors import RialtoError
from ._events import Guard, T
from ._lockstep import END, FEED, IDLE, OUCH, TIMER, Item, Timers
from ._session import Session
from .feed import Feed

POLL_SECONDS = 0.02
# How long the feed may stay silent after the OUCH session has ended.
CLOSE_SECONDS = 1
# A timer that is later than this was missed: the program or its connection stood still.
MISSED_NANOS = 50_000_000
# How long the strategy works on the backlog before the sockets are read again.
TURN_NANOS = 1_000_000
# Connections on which a question may go unanswered.
QUESTIONS_MAX = 3
# Datagrams that are read in one turn.
READS_MAX = 1024


class Live:
    def __init__(
        self,
        source: Source,
        user: str | None,
        patience: float,
        unanswered: Callable[[], list[bytes]],
        guard: Guard,
    ) -> None:
        given = Credentials(source)
        user = user or given.text("ouch", "user")
        address, login = given.address("ouch", "address"), (user, given.text("secrets", user))
        self._feed_decimals = int(given.text("feed", "price_decimals", "4"))
        self._scales: dict[str, int] = {}
        self._guard = guard
        self.session = Session(address, login, patience, unanswered)
        self.history = list(self.session.inbox)
        self.session.inbox.clear()
        self.start = int.from_bytes(self.history[-1][1:9], "big")
        self._offset = self.start - time.monotonic_ns()
        self.feed = Feed(source, patience=patience)
        self._backlog = Backlog(self.feed._checkpoint)

    def _now(self) -> int:
        return self._offset + time.monotonic_ns()

    def age(self) -> float:
        return self._backlog.age(time.monotonic())

    def watched(self, steps: Iterator[T]) -> Iterator[T]:
        """Checks the age before each event and each wait."""
        for step in steps:
            self._backlog.watch(time.monotonic())
            yield step

    def _read_feed(self) -> None:
        """Reads ahead of the strategy, because only an empty socket dates the next datagram."""
        feed, backlog = self.feed, self._backlog
        for _ in range(READS_MAX):
            if len(backlog.messages) >= BACKLOG_MAX:
                return
            backlog.add(feed.poll(), feed._checkpoint)
            backlog.is_complete = feed.has_ended
            if feed._is_drained or feed.has_ended:
                return

    def _holds_timer(self, due: int) -> bool:
        seconds = (due - self._offset) / 1e9
        return self._backlog.holds_timer(seconds, time.monotonic(), self.feed._has_gap())

    def items(self, timers: Timers) -> Iterator[Item]:
        session = self.session
        while not session.has_ended or session.inbox:
            was_marked = session.marks > 0
            session.poll()
            while session.inbox:
                yield OUCH, self._now(), session.inbox.popleft()
            if session.deadline is None and not session.has_ended:
                self._read_feed()
                late = self._now() - timers[0][0] if timers else -1
                if late >= 0 and not session.marks and not self._holds_timer(timers[0][0]):
                    # A timer waits for the answers to all that was sent before it. If it was
                    # missed, fills of resting orders may be on their way too.
                    if was_marked or (late < MISSED_NANOS and not session.unanswered()):
                        self._backlog.fired_at = time.monotonic()
                        yield TIMER, self._now(), b""
                    else:
                        session.mark()
                now = self._now()
                end = now + TURN_NANOS
                while self._backlog.messages and now < end:
                    yield FEED, now, self._backlog.pop()
                    now = self._now()
            yield IDLE, 0, b""
        yield from self._last_items()

    def wait(self, timers: Timers) -> None:
        """Until `items` may have more. It changes nothing, so it can be interrupted."""
        session, seconds = self.session, POLL_SECONDS
        sockets = [session.soup.socket] if session.retry is None else []
        if session.deadline is None:
            if self._backlog.messages:
                return
            sockets += self.feed.sockets
            if timers and not session.marks:
                seconds = min(seconds, max(timers[0][0] - self._now(), 0) / 1e9)
        if not (session.inbox or session.soup.packets):
            select.select(sockets, [], [], seconds)

    def _last_items(self) -> Iterator[Item]:
        """The feed may lag behind OUCH, and its end has the closing auction."""
        heard, has_failed = time.monotonic(), False
        while True:
            while self._backlog.messages:
                yield FEED, self._now(), self._backlog.pop()
                heard = time.monotonic()
            if has_failed or self.feed.has_ended or time.monotonic() > heard + CLOSE_SECONDS:
                break
            select.select(self.feed.sockets, [], [], POLL_SECONDS)
            try:
                self._read_feed()
            except RialtoError:
                has_failed = True
        yield END, self._now(), b""

    def send(self, _time: int, message: bytes) -> None:
        self.session.send(message)

    def reconnect(self) -> None:
        """Waits for a connection, so that requests leave even if the program does not iterate."""
        while self.session.retry is not None and not self.session.has_ended:
            time.sleep(POLL_SECONDS)
            with self._guard:
                self.session.poll()

    def scale(self, symbol: str) -> int:
        """How many more decimals the symbol's prices have in OUCH than in the feed."""
        symbol, failures = symbol.rstrip(), 0
        while symbol not in self._scales and not self.session.has_ended:
            self.reconnect()
            with self._guard:
                answer = self.session.ask(f"instrument {symbol}")
            if answer is None:
                # Releases up to 0.1.5 never answer for a symbol with a space.
                if " " in symbol and (failures := failures + 1) == QUESTIONS_MAX:
                    raise RialtoError(
                        f"the venue does not tell the decimals of {symbol}: upgrade it"
                    )
                continue
            if "price_decimals" not in answer:
                return 0
            self._scales[symbol] = int(answer["price_decimals"]) - self._feed_decimals
        return self._scales.get(symbol, 0)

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
                while session.inbox:
                    learn(session.inbox.popleft())
            is_lost, is_late = session.retry is not None, time.monotonic() > end
            if session.has_ended or not (session.marks or is_lost):
                return
            if (is_lost or is_late) and not may_trade():
                return
            if is_late:
                raise session.error(f"no answer for {session.patience} s")
            select.select([] if is_lost else [session.soup.socket], [], [], POLL_SECONDS)

    def close(self) -> None:
        self.feed.close()
        self.session.close()
