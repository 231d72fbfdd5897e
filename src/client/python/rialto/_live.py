"""The link to a live venue: an OUCH session that reconnects, and the feed."""

import logging
import select
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress

from ._credentials import Credentials, Source
from ._errors import RialtoError
from ._lockstep import END, FEED, OUCH, TIME, Item
from ._soup import Soup
from .feed import Feed

POLL_SECONDS = 0.02
RETRY_SECONDS = 0.25
# How long the feed may stay silent after the OUCH session has ended.
CLOSE_SECONDS = 1


class Live:
    def __init__(
        self,
        source: Source,
        user: str | None,
        patience: float,
        unanswered: Callable[[], Iterable[bytes]],
    ) -> None:
        given = Credentials(source)
        user = user or given.text("ouch", "user")
        self._address, self._login = (
            given.address("ouch", "address"),
            (user, given.text("secrets", user)),
        )
        self._feed_decimals = int(given.text("feed", "price_decimals", "4"))
        self._patience, self._unanswered = patience, unanswered
        self._scales: dict[str, int] = {}
        self._has_ended = False
        try:
            self._soup = Soup(self._address, self._login, "", 1)
            # The day's messages so far, and last the answer to an Account Query.
            self.history = self._catch_up()
        except OSError as why:
            raise RialtoError(f"cannot log in at {self._address}: {why}") from None
        self._sequence = len(self.history) + 1
        self.start = int.from_bytes(self.history[-1][1:9], "big")
        self._offset = self.start - time.monotonic_ns()
        self.feed = Feed(source, patience=patience)

    def _catch_up(self) -> list[bytes]:
        old = int(self._soup.ask("session")["next"]) - 1
        self._soup.send(b"UQ")
        history: list[bytes] = []
        while len(history) <= old or history[-1][:1] != b"Q":
            if (packet := self._soup.next())[:1] == b"S":
                history.append(packet[1:])
            self._soup.keep_alive()
        return history

    def _reconnect(self, why: OSError) -> None:
        """The venue ignores a number that it has seen, so requests can be sent again."""
        logging.getLogger("rialto").warning("OUCH: %s; reconnecting", why)
        deadline = time.monotonic() + self._patience
        while time.monotonic() < deadline:
            self._soup.socket.close()
            time.sleep(RETRY_SECONDS)
            try:
                self._soup = Soup(self._address, self._login, self._soup.session, self._sequence)
                for message in self._unanswered():
                    self._soup.send(b"U" + message)
                return
            except OSError as again:
                why = again
        raise RialtoError(f"no session for {self._patience} s, and orders may still be open: {why}")

    def _now(self) -> int:
        return self._offset + time.monotonic_ns()

    def items(self, timers: list[tuple[int, int, object]]) -> Iterator[Item]:
        while True:
            while self._soup.packets:
                packet = self._soup.packets.popleft()
                if packet[:1] == b"S":
                    self._sequence += 1
                    yield OUCH, self._now(), packet[1:]
                elif packet == b"Z":
                    yield from self._last_items()
            for message in self.feed.poll():
                yield FEED, self._now(), message
            yield TIME, self._now(), b""
            wait = max(timers[0][0] - self._now(), 0) / 1e9 if timers else POLL_SECONDS
            sockets = [self._soup.socket, *self.feed.sockets]
            try:
                if sockets[0] in select.select(sockets, [], [], min(wait, POLL_SECONDS))[0]:
                    self._soup.read()
                self._soup.keep_alive()
            except OSError as why:
                self._reconnect(why)

    def _last_items(self) -> Iterator[Item]:
        """The feed may lag behind OUCH, and its end has the closing auction."""
        self._has_ended, heard = True, time.monotonic()
        with suppress(RialtoError):
            while not self.feed.has_ended and time.monotonic() < heard + CLOSE_SECONDS:
                select.select(self.feed.sockets, [], [], POLL_SECONDS)
                for message in self.feed.poll():
                    yield FEED, self._now(), message
                    heard = time.monotonic()
        yield END, self._now(), b""

    def send(self, _time: int, message: bytes) -> None:
        if self._has_ended:
            return
        try:
            self._soup.send(b"U" + message)
        except OSError as why:
            self._reconnect(why)

    def scale(self, symbol: str) -> int:
        """How many more decimals the symbol's prices have in OUCH than in the feed."""
        while symbol not in self._scales and not self._has_ended:
            try:
                decimals = self._soup.ask(f"instrument {symbol}").get("price_decimals")
            except OSError as why:
                self._reconnect(why)
                continue
            if decimals is None:
                return 0
            self._scales[symbol] = int(decimals) - self._feed_decimals
        return self._scales.get(symbol, 0)

    def close(self) -> None:
        """Reads to the end: a close with unread bytes could discard the last cancels."""
        self.feed.close()
        with self._soup.socket, suppress(OSError):
            self._soup.send(b"O")
            while True:
                self._soup.read()
