"""A strategy's view of the exchange, the same live and in a lockstep replay."""

import heapq
import itertools
import logging
import operator
import os
import re
import struct
import threading
import warnings
from collections import Counter, deque
from collections.abc import Generator, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from enum import Enum
from functools import lru_cache
from typing import Final, NamedTuple, TypeVar
from weakref import WeakSet

from . import _options, itch, ouch
from ._credentials import Source
from ._errors import CLOSED, RialtoError
from ._events import Events, Guard
from ._live import Live
from ._lockstep import END, FEED, IDLE, MARKED, OUCH, TIME, TIMER, Lockstep, Timers
from ._options import (
    ACCOUNT,
    CLIENT_ORDER_ID,
    EXPIRE_TIME,
    KEEP_ORIGINAL,
    KEEP_PLACE,
    MAX_FLOOR,
    POST_ONLY,
    SIDE,
    STOP_PRICE,
    appendage,
)
from ._scales import MARKET_PRICE, to_feed
from ._trading import names
from .book import Books

_ENTER = struct.Struct(">cIcI8sQcc3s14sH")
_REPLACE = struct.Struct(">cIIIQccc14sH")
_CANCEL = struct.Struct(">cII")
_MASS_CANCEL = struct.Struct(">cI4s8sH")
_NUMBER_OF_CARRIED_ORDER = 0x83
_TIMES_IN_FORCE = {"day": b"0", "gtc": b"1", "ioc": b"3"}
_GOOD_TILL_TIME = b"6"
_AFTER_REJECTED_REPLACE = 0
_SECOND = 1_000_000_000
# The offset of the time in force in an Accepted and a Replaced. The display follows it.
_TIME_IN_FORCE_AT = {b"A": 34, b"U": 38}
_CROSS_TYPES = {None: b"N", "open": b"O", "close": b"C", "halt": b"H"}
_SYMBOL = re.compile("[!-~][ -~]{0,7}")
_CLIENT_ORDER_ID = re.compile("[A-Za-z0-9._/:-]{1,36}")
_Priced = TypeVar(
    "_Priced", bound=ouch.Accepted | ouch.Replaced | ouch.Executed | ouch.TradeCorrection
)


class _Price(Enum):
    MARKET = "market"


# In place of a price, it makes a market order.
MARKET: Final = _Price.MARKET


class Timer(NamedTuple):
    """The time of a `Venue.after` has come. `time` is when it fired."""

    time: int
    tag: object


Event = itch.Message | ouch.Message | Timer


@dataclass(eq=False)
class Order:
    """An order of yours, which the venue's answers keep up to date."""

    number: int
    side: str
    symbol: str
    # None for a market order.
    price: int | None
    # The shares that may still trade, and those that it and its predecessors have traded.
    open: int
    filled: int = 0
    # Its name in the feed, once it is accepted. That of an iceberg changes with each part.
    reference: int | None = None
    is_canceling: bool = False
    # Whether it can no longer trade. A replace down to the filled shares has none open before that.
    _has_ended: bool = field(default=False, init=False, repr=False)
    # Price times shares of the fills in `filled`.
    _value: int = field(default=0, init=False, repr=False)
    # The time of day at which a good-till-time order ends.
    _expires_at: int | None = field(default=None, init=False, repr=False)
    _request: bytes = field(default=b"", init=False, repr=False)
    # The next free number when its cancel was sent.
    _canceled_before: int = field(default=0, init=False, repr=False)
    # The time in force, the display and the options that a replace repeats.
    _terms: tuple[bytes, bytes, Mapping[int, bytes]] = field(
        default=(b"", b"", {}), init=False, repr=False
    )
    _successor: "Order | None" = field(default=None, init=False, repr=False)
    # Shared by an order and all its successors: those that were open at the last replace.
    _chain: "list[Order]" = field(default_factory=list, init=False, repr=False)
    # Shared from the first order with a fill on: those whose `filled` a bust may change. It is
    # weak, because a quote may be replaced all day.
    _heirs: "WeakSet[Order] | None" = field(default=None, init=False, repr=False)
    # Whether the venue has answered that the cancel waits for an auction.
    _is_cancel_pending: bool = field(default=False, init=False, repr=False)
    # Names the venue, the port and the day in which `number` means this order.
    _stream: str | None = field(default=None, repr=False)

    @property
    def average_price(self) -> float | None:
        """That of the fills in `filled`, in the feed's unit; None without one."""
        return self._value / self.filled if self.filled else None


class _Fill(NamedTuple):
    order: Order
    shares: int
    price: int


class _Reduction(NamedTuple):
    """A partial cancel without an answer."""

    # The next free number when it was sent.
    sent_before: int
    # The orders of one chain that it names.
    orders: list[Order]
    shares: int


def connect(
    credentials: Source = None,
    *,
    user: str | None = None,
    patience: float = 30,
    parked: bool = False,
    feed: bool = True,
) -> "Venue":
    """Joins the lockstep replay that has started this program, or else a live venue.

    `credentials` is the file of `--credentials`, by default that in RIALTO_CREDENTIALS. `user`
    chooses another of its ports. An outage of over `patience` seconds raises `RialtoError`,
    and so does another program on the port.

    `parked` logs in between two days, to cancel the good-till-canceled `orders` that wait for the
    next. There is no feed then, and the events end when the next day starts.

    `feed=False` trades without the feed, as on a network without multicast. Asking for `books`
    then raises `RialtoError`.
    """
    return Venue(credentials, user, patience, parked, feed)


def _whole(name: str, value: int, end: int) -> int:
    if type(value) is int and 0 < value < end:
        return value
    # A bool is an int, but here it is a comparison's result that was passed by mistake.
    is_integer = hasattr(value, "__index__") and not isinstance(value, bool)
    if is_integer and 0 < (whole := operator.index(value)) < end:
        return whole
    raise ValueError(f"{name} must be an int from 1 to {end - 1:,}, not {value!r}")


def _limit(price: int | _Price | None) -> int | None:
    if price is None:
        raise ValueError(
            "the price is None, as that of an empty side of a book or of a misspelled symbol is; "
            "pass rialto.MARKET for a market order"
        )
    return None if isinstance(price, _Price) else price


def _check_side(side: str) -> None:
    if side not in ("B", "S", "T", "E"):
        raise ValueError(f"side must be B, S, T or E, not {side!r}")


def _symbol_field(symbol: str) -> bytes:
    if not (isinstance(symbol, str) and (padded := _padded_symbol(symbol))):
        raise ValueError(f"a symbol has 1 to 8 ASCII characters, not {symbol!r}")
    return padded


@lru_cache(maxsize=1 << 16)
def _padded_symbol(symbol: str) -> bytes | None:
    return symbol.encode().ljust(8) if _SYMBOL.fullmatch(symbol) else None


def _id_field(client_order_id: str) -> bytes:
    if not (isinstance(client_order_id, str) and _CLIENT_ORDER_ID.fullmatch(client_order_id)):
        raise ValueError(
            f"a client_order_id has 1 to 36 letters, digits and ._-/: but not {client_order_id!r}"
        )
    return client_order_id.encode()


def _learn_terms(order: Order, time: int, message: bytes) -> None:
    """Takes the terms of an earlier run's order from its Accepted or Replaced."""
    at, echoed = _TIME_IN_FORCE_AT[message[:1]], _options.of(message)
    options = {tag: echoed[tag] for tag in _options.REPEATED if tag in echoed}
    order._terms = message[at : at + 1], message[at + 1 : at + 2], options
    if seconds := _options.number(echoed, EXPIRE_TIME):
        order._expires_at = time + seconds * _SECOND


def _forget_trigger(order: Order) -> None:
    """A stop order that has been triggered is replaced as a limit order."""
    if STOP_PRICE in order._terms[2]:
        lasts, display, options = order._terms
        order._terms = lasts, display, {k: v for k, v in options.items() if k != STOP_PRICE}


class Venue:
    """Iterates over feed messages, answers and timers, until the record or the day ends.

    All prices are ints in the feed's unit, usually 0.0001.

    Threads may share a venue: one can wait for events while others enter, replace and cancel.
    Requests leave in the order of their numbers. To loop over `orders`, `positions` or a book's
    `bids` while another thread is at work, take a `copy()`.
    """

    def __init__(
        self,
        credentials: Source,
        user: str | None,
        patience: float,
        parked: bool = False,
        feed: bool = True,
    ) -> None:
        # The open orders by number. One that has ended stays during its last event.
        self.orders: dict[int, Order] = {}
        # Shares that the port has bought less those that it has sold today, by symbol.
        self.positions: Counter[str] = Counter()
        self._fills: dict[tuple[int, int], _Fill] = {}
        self._ended: list[int] = []
        # The unanswered requests of `cancel_all`, by number.
        self._mass_cancels: dict[int, bytes] = {}
        self._reductions: list[_Reduction] = []
        # The events for requests that the venue has ignored, although their order is open.
        self._verdicts: deque[ouch.Message] = deque()
        self._has_feed = feed
        self._is_parked = parked
        self._timers: Timers = []
        self._timer_ids, self._number = itertools.count(), 1
        self._link: Live | Lockstep
        self._events: Iterator[Event]
        # Protects the orders, the timers, the next number and the link.
        self._guard = Guard()
        # Held during `close`, and during a step of a replay. It is taken before the guard.
        self._driver = threading.RLock()
        self._is_closed = self._has_ended = False
        # Whether a thread waits for the next event, so that `now` is out of date.
        self._is_idle = False
        # Events that are applied already, so that the books are full from the start.
        opening: list[Event] = []
        if descriptor := os.environ.get("RIALTO_LOCKSTEP"):
            self._link = Lockstep(descriptor, self._guard.lock)
            self._books = Books()
            self._stream = "lockstep"
            for kind, _, message in self._link.opening:
                if kind == OUCH:
                    opening.append(self._learn(message))
                elif feed:
                    self._books.apply(event := itch.decode(message))
                    opening.append(event)
            # Ctrl-C ends the replay too, so no event pays for the guard.
            self._replay = self._run(opening)
            self._events = iter(self._next_of_replay, None)
        else:
            # There is no feed between two days.
            has_feed = feed and not parked
            self._link = live = Live(
                credentials, user, patience, self._unanswered, self._guard, parked, has_feed
            )
            self._stream = live.session.stream()
            self._books = live.feed.books if live.feed else Books()
            opening += live.feed.snapshot if live.feed else []
            for message in self._link.history:
                self._learn_unseen(message)
            steps = self._run(opening)
            self._events = Events(steps, lambda: live.wait(self._timers), self._guard)
            self._guard.lock.install_handlers()
        self._items = self._link.items(self._timers)
        # The venue's time of the current event's arrival, in nanoseconds since midnight.
        self.now = self._link.start

    @property
    def books(self) -> Books:
        """The books by symbol, full from the start."""
        if not self._has_feed:
            raise RialtoError("there are no books without the feed; connect without feed=False")
        return self._books

    @property
    def age(self) -> float:
        """Seconds since `books` were last known to be current; 0 in lockstep or without the feed.

        It grows while the feed is silent or the strategy lags, and up to a second between the
        heartbeats of a quiet market. Above 3 seconds, the logger `rialto` warns.
        """
        return self._link.age() if isinstance(self._link, Live) else 0.0

    def enter(
        self,
        side: str,
        shares: int,
        symbol: str,
        price: int | _Price,
        *,
        time_in_force: str = "day",
        hidden: bool = False,
        post_only: bool = False,
        stop_price: int | None = None,
        display_shares: int | None = None,
        auction: str | None = None,
        good_for: int | None = None,
        account: int | None = None,
        client_order_id: str | None = None,
        options: Mapping[int, bytes] | None = None,
    ) -> Order:
        """Sends an order: side B buys, S sells, T sells short, and E sells short exempt.

        The price may be `MARKET`. `time_in_force` is day, ioc or gtc. A `stop_price` makes a stop
        order, and `display_shares` an iceberg that shows so many at a time. `auction` is open,
        close or halt: the order trades only in that auction.

        `good_for` makes a good-till-time order that expires after so many seconds; a replace keeps
        that end. `account` is one of the firm's, in place of the port's default. The venue rejects
        a second order of the account with the same `client_order_id`. `options` are further ones of
        OUCH, by their tags.
        """
        _check_side(side)
        if time_in_force not in _TIMES_IN_FORCE:
            raise ValueError(f"time_in_force must be day, ioc or gtc, not {time_in_force!r}")
        if auction not in _CROSS_TYPES:
            raise ValueError(f"auction must be open, close or halt, not {auction!r}")
        named = _symbol_field(symbol)
        options = dict(options) if options else {}
        if post_only:
            options[POST_ONLY] = b"P"
        if stop_price is not None:
            options[STOP_PRICE] = self._stop_field(symbol, stop_price)
        if display_shares is not None:
            shown = _whole("display_shares", display_shares, 1_000_000)
            options[MAX_FLOOR] = shown.to_bytes(4, "big")
        if account is not None:
            options[ACCOUNT] = _whole("account", account, 1 << 32).to_bytes(4, "big")
        if client_order_id is not None:
            options[CLIENT_ORDER_ID] = _id_field(client_order_id)
        limit = _limit(price)
        flags = b"AN" + _CROSS_TYPES[auction]
        is_immediate = limit is None and STOP_PRICE not in options and not auction
        if is_immediate and (time_in_force == "gtc" or good_for is not None):
            raise ValueError("a market order never rests: a lifetime needs a price or a stop price")
        lasts = _TIMES_IN_FORCE["ioc" if is_immediate else time_in_force]
        expires_at = None
        if good_for is not None:
            if time_in_force != "day":
                raise ValueError(f"good_for is a time in force, so leave out {time_in_force!r}")
            seconds = _whole("good_for", good_for, 86_400)
            lasts = _GOOD_TILL_TIME
            options[EXPIRE_TIME] = seconds.to_bytes(4, "big")
            expires_at = self._present() + seconds * _SECOND
        display = b"N" if hidden else b"Y"
        more = appendage(options) if options else b""
        shares = _whole("shares", shares, 1_000_000)
        terms = side.encode(), shares, named, self._to_ouch(symbol, limit)
        # The venue ignores a number below one that it has seen, so taking the number and sending
        # the request are one step.
        with self._guard.lock:
            self._check_takes_orders()
            number = self._number
            request = _ENTER.pack(b"O", number, *terms, lasts, display, flags, b" " * 14, len(more))
            order = Order(number, side, symbol.rstrip(), limit, shares, _stream=self._stream)
            order._terms = lasts, display, options
            order._expires_at = expires_at
            self._send(order, request + more)
        self._link.deliver()
        return order

    def replace(
        self,
        order: Order,
        shares: int,
        price: int | _Price,
        *,
        stop_price: int | None = None,
        client_order_id: str | None = None,
    ) -> Order:
        """Returns the order's successor. `shares` includes those that are filled.

        `price` is the limit. A waiting stop order keeps its trigger, unless `stop_price` moves it.
        If the replace is rejected or too late, the successor ends, and the order stays as it is.
        An order and its successors are one: each of them stands for the newest that may be open.
        """
        self._check_own(order)
        limit = _limit(price)
        shares = _whole("shares", shares, 1_000_000)
        wire_price = self._to_ouch(order.symbol, limit)
        trigger = None if stop_price is None else self._stop_field(order.symbol, stop_price)
        new_id = None if client_order_id is None else _id_field(client_order_id)
        with self._guard.lock:
            new = Order(self._number, order.side, order.symbol, limit, 0, _stream=self._stream)
            if not (possible := self._possible(order)):
                new._has_ended = True
                return new
            self._check_takes_orders()
            newest = possible[-1]
            lasts, display, _ = newest._terms
            options = self._repeated_options(newest, limit, trigger)
            new._terms = lasts, display, options
            new._expires_at = newest._expires_at
            new._chain = order._chain = newest._chain
            new._chain[:] = possible
            new.open = max(shares - newest.filled, 0)
            extra = {KEEP_ORIGINAL: b"Y", KEEP_PLACE: b"Y"}
            if new_id:
                extra[CLIENT_ORDER_ID] = new_id
            more = appendage(options | extra)
            terms = shares, wire_price, lasts, display, b"N", b" " * 14, len(more)
            self._send(new, _REPLACE.pack(b"U", newest.number, new.number, *terms) + more, newest)
        self._link.deliver()
        return new

    def _repeated_options(
        self, order: Order, limit: int | None, trigger: bytes | None
    ) -> dict[int, bytes]:
        """The options for a replace of this order."""
        options = dict(order._terms[2])
        # The venue would reject the id as a duplicate.
        options.pop(CLIENT_ORDER_ID, None)
        if order._expires_at is not None:
            # Zero would mean no expiry. An expired order is canceled before its replace arrives.
            seconds = max((order._expires_at - self._present()) // _SECOND, 1)
            options[EXPIRE_TIME] = seconds.to_bytes(4, "big")
        if trigger and STOP_PRICE in options:
            options[STOP_PRICE] = trigger
        elif trigger:
            warnings.warn("stop_price is ignored: this is no waiting stop order", stacklevel=3)
        elif STOP_PRICE in options and order.price is None and limit:
            warnings.warn(
                "the trigger of this stop-market order stays, and the price becomes its limit; "
                "to move the trigger, pass rialto.MARKET and stop_price",
                stacklevel=3,
            )
        return options

    def cancel(self, order: Order) -> None:
        """Cancels the rest of an order. It may trade until the cancel arrives.

        An order and its successors are one: it ends whether or not a replace is accepted.
        """
        self._check_own(order)
        with self._guard.lock:
            # The venue ignores the cancels of the numbers that the order does not have.
            possible = [it for it in self._possible(order) if not it.is_canceling]
            if not possible:
                return
            self._check_open()
            if self._guard.failure:
                raise RialtoError(self._guard.failure)
            try:
                for it in possible:
                    it.is_canceling = True
                    it._canceled_before = self._number
                    self._link.send(self.now, _CANCEL.pack(b"X", it.number, 0))
            except BaseException as error:
                self._guard.fail(error)
                raise
        self._link.deliver()

    def reduce(self, order: Order, shares: int) -> None:
        """Cancels a part of an order, which keeps its place in the queue.

        `shares` is its new total, and includes those that are filled. The answer is a `Canceled` or
        a `CancelRejected`, unless the order ends first.
        """
        self._check_own(order)
        shares = _whole("shares", shares, 1_000_000)
        with self._guard.lock:
            if not (possible := self._possible(order)):
                return
            self._check_open()
            with self._guard:
                self._reductions.append(_Reduction(self._number, possible, shares))
                for it in possible:
                    self._link.send(self.now, _CANCEL.pack(b"X", it.number, shares))
                # The venue ignores a cancel that removes nothing or a part of a lot.
                self._link.mark(self.now)
        self._link.deliver()

    @contextmanager
    def batch(self) -> Generator[None, None, None]:
        """Lets this thread's requests within a `with` share system calls.

        They leave at its end, and whenever the program asks for an event and the venue has to read
        its sockets. So the `with` may also hold the whole loop over the events.
        """
        link, thread = self._link, threading.get_ident()
        if not isinstance(link, Live) or thread in link.batchers:
            yield
            return
        link.batchers.add(thread)
        try:
            yield
        finally:
            link.batchers.discard(thread)
            if not self._guard.failure:
                link.deliver()

    def cancel_all(
        self, symbol: str | None = None, *, side: str | None = None, whole_firm: bool = False
    ) -> None:
        """Cancels the port's orders with one request: all, or those of a symbol or a side.

        `whole_firm` includes the firm's other ports. The sides S and T are different ones. The
        answer is a `MassCanceled` and a `Canceled` for each order, or a `Rejected`. An order that
        waits for an auction that is near stays.
        """
        options = {}
        named = b" " * 8 if symbol is None else _symbol_field(symbol)
        if side is not None:
            _check_side(side)
            options[SIDE] = side.encode()
        firm = (b"*" if whole_firm else b"").ljust(4)
        more = appendage(options)
        with self._guard.lock:
            self._check_open()
            with self._guard:
                request = _MASS_CANCEL.pack(b"C", self._number, firm, named, len(more)) + more
                self._mass_cancels[self._number] = request
                self._number += 1
                self._link.send(self.now, request)
        self._link.deliver()

    def after(self, seconds: float, tag: object = None) -> None:
        """Asks for a `Timer` after so much of the venue's time, counted from `now`.

        Live, it fires only after the answers to all earlier requests, so an outage delays it.
        While another thread waits for an event, the time counts from this call instead.
        """
        nanos = max(round(seconds * 1e9), 1)
        with self._guard.lock:
            link = self._link
            start = link.now() if self._is_idle and isinstance(link, Live) else self.now
            heapq.heappush(self._timers, (start + nanos, next(self._timer_ids), tag))

    def close(self) -> None:
        """Waits for the last answers, applies them to `orders` and `positions`, and logs out.

        Raises `RialtoError` with the requests that are in doubt after `patience` seconds. Those
        that came too late for the day or the record have had no effect, and a warning names them.
        Open orders stay, unless the port cancels on disconnect.

        From then on, a request or a wait for an event raises `RialtoError`, in every thread.
        """
        try:
            # A second thread waits here until the first has closed the venue.
            with self._driver:
                if not self._is_closed:
                    self._close()
        finally:
            # Only the main thread can do this, and it may come second.
            self._guard.lock.restore_handlers()

    def _close(self) -> None:
        link = self._link
        try:
            # From here on no other thread adds a request, or takes an answer.
            with self._guard.lock:
                self._is_closed = True
                if isinstance(link, Live) and isinstance(self._events, Events):
                    self._events.stop(None if link.session.has_ended else CLOSED)
            listed = {it.symbol for it in self._books.by_locate.values()}
            if unknown := self._books.copy().keys() - listed:
                logging.getLogger("rialto").warning("the feed never listed %s", sorted(unknown))
            if isinstance(link, Live):
                link.settle(self._learn_unseen, self._has_open_orders)
                self._has_ended = link.session.has_ended and not self._guard.failure
                if not self._has_ended:
                    self._reductions.clear()
            elif not self._has_ended:
                self._settle_replay()
            if self._has_ended:
                self._end_late_requests()
        finally:
            with self._guard.lock:
                self._forget()
            link.close()

    def __enter__(self) -> "Venue":  # noqa: PYI034 (Python 3.10 lacks Self)
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __iter__(self) -> Iterator[Event]:
        return self._events

    def _run(self, opening: list[Event]) -> Iterator[Event | None]:
        yield from opening
        timers, decode, apply = self._timers, itch.decode, self._books.apply
        # Live, the caller holds the lock. In a replay, only steps that touch orders or timers do.
        lock = self._guard.lock
        learn = self._learn if isinstance(self._link, Live) else self._learn_in_replay
        for kind, time, message in self._items:
            if kind == IDLE:
                self._is_idle = True
                yield None
                self._is_idle = False
                continue
            self.now = time
            if kind == FEED:
                if self._has_feed:
                    apply(event := decode(message))
                    yield event
            elif kind == OUCH:
                yield learn(message)
                while self._verdicts:
                    yield self._verdicts.popleft()
                if self._ended:
                    self._forget()
            elif kind == MARKED:
                with lock:
                    self._judge_reductions(time)
                while self._verdicts:
                    yield self._verdicts.popleft()
            elif kind == TIMER:
                with lock:
                    _, _, tag = heapq.heappop(timers)
                yield Timer(time, tag)
            elif kind == END:
                self._has_ended = True
                with lock:
                    self._end_late_requests()
                return

    def _next_of_replay(self) -> Event | None:
        """None at the end of the record."""
        with self._driver:
            if not self._is_closed and (event := next(self._replay, None)):
                return event
        if self._has_ended:
            return None
        self._check_open()
        raise RialtoError("an exception has interrupted the replay; start it again")

    def _check_open(self) -> None:
        if self._is_closed:
            raise RialtoError(CLOSED)

    def _check_takes_orders(self) -> None:
        self._check_open()
        if self._is_parked:
            raise RialtoError("between two days the venue takes only cancels; connect again then")

    def _present(self) -> int:
        """The venue's time of day. Live, it is later than that of the current event."""
        return self._link.now() if isinstance(self._link, Live) else self.now

    def _possible(self, order: Order) -> list[Order]:
        """The orders of its chain that may be open when the next request arrives, oldest first."""
        # The order may be that of an earlier connection, which no answer updates any more.
        possible = []
        for it in order._chain or (order,):
            if not it._has_ended and (own := self.orders.get(it.number)) and not own._has_ended:
                possible.append(own)
        return possible

    def _judge_reductions(self, time: int) -> None:
        """The venue has dealt with all partial cancels, so it has ignored those that are left."""
        for reduction in self._reductions:
            if possible := self._possible(reduction.orders[0]):
                self._verdicts.append(ouch.CancelRejected(time, possible[0].number))
        self._reductions.clear()

    def _answer_reduction(self, order: Order) -> None:
        for at, reduction in enumerate(self._reductions):
            if order in reduction.orders:
                del self._reductions[at]
                return

    def _check_own(self, order: Order) -> None:
        """A request names only a number, which means another order on another port or day."""
        if not isinstance(order, Order):
            message = f"pass an Order, such as venue.orders[number], not {order!r}"
            raise ValueError(message)  # noqa: TRY004 (as for all other bad arguments)
        if order._stream != self._stream:
            raise ValueError(
                f"order {order.number} is of another port or trading day, or of a connection with "
                "another ouch.address; take it from this connection's venue.orders"
            )

    def _has_open_orders(self) -> bool:
        return any(it.open for it in self.orders.values())

    def _settle_replay(self) -> None:
        """Plays on to the end of the turn that has the last answer."""
        self._timers.clear()
        # A replay that has stopped says why.
        with suppress(RialtoError, OSError):
            for kind, _, message in self._items:
                self._has_ended = kind == END
                if kind == OUCH:
                    self._learn_unseen(message)
                elif kind == MARKED:
                    self._reductions.clear()
                elif self._has_ended or (kind == TIME and not self._unanswered()):
                    return

    def _end_late_requests(self) -> None:
        """Every answer precedes the session's end, so a request without one has had no effect."""
        if late := names(self._unanswered()):
            logging.getLogger("rialto").warning("the session has ended. Without effect: %s", late)
        self._mass_cancels.clear()
        self._reductions.clear()
        for order in self.orders.values():
            order.is_canceling = False
            if order.reference is None:
                self._leave(order, 0)
        self._forget()

    def _send(self, order: Order, request: bytes, original: Order | None = None) -> None:
        """The caller holds the lock."""
        if self._guard.failure:
            raise RialtoError(self._guard.failure)
        try:
            if original:
                original._successor = order
                order._chain.append(order)
            order._request = request
            self.orders[order.number] = order
            self._number += 1
            self._link.send(self.now, request)
        except BaseException as error:
            self._guard.fail(error)
            raise

    def _unanswered(self) -> list[bytes]:
        """In the order of their first sending, which decides what trades with what."""
        requests = [(number, 1, request) for number, request in self._mass_cancels.items()]
        for sent_before, orders, shares in self._reductions:
            requests += [(sent_before, 0, _CANCEL.pack(b"X", it.number, shares)) for it in orders]
        for order in self.orders.values():
            if order._has_ended:
                continue
            if order.reference is None:
                requests.append((order.number, 1, order._request))
            if order.is_canceling and not order._is_cancel_pending:
                requests.append((order._canceled_before, 0, _CANCEL.pack(b"X", order.number, 0)))
        return [request for _, _, request in sorted(requests)]

    def _stop_field(self, symbol: str, price: int) -> bytes:
        return self._to_ouch(symbol, price, "stop_price (25.10 is 251000)").to_bytes(8, "big")

    def _to_ouch(
        self, symbol: str, price: int | None, name: str = "a price (25.10 is 251000)"
    ) -> int:
        if price is None:
            return MARKET_PRICE
        price = _whole(name, price, 1 << 32)
        if (scale := self._link.scales.get(symbol)) is None:
            scale = self._link.scale(symbol)
        if not scale and price < MARKET_PRICE:
            return price
        units, rest = (price * 10**scale, 0) if scale >= 0 else divmod(price, 10**-scale)
        if rest or units >= MARKET_PRICE:
            raise ValueError(f"{price} has more decimals or digits than a price of {symbol}")
        return int(units)

    def _in_feed_unit(self, answer: _Priced, symbol: str) -> _Priced:
        scale = self._link.scales.get(symbol)
        return answer._replace(price=to_feed(answer.price, scale)) if scale else answer

    def _learn_in_replay(self, message: bytes) -> ouch.Message:
        with self._guard.lock:
            return self._learn(message)

    def _learn_unseen(self, message: bytes) -> None:
        self._learn(message)
        self._verdicts.clear()
        self._forget()

    def _learn(self, message: bytes) -> ouch.Message:
        """Applies an answer, and returns it with its price in the feed's unit."""
        it = ouch.decode(message)
        # The most frequent kinds come first.
        if type(it) is ouch.Accepted:
            it = self._in_feed_unit(it, it.symbol)
            self._accept(it, message)
        elif type(it) is ouch.Canceled:
            if order := self.orders.get(it.number):
                if self._reductions and it.reason == "U":
                    self._answer_reduction(order)
                self._leave(order, order.open - it.shares)
        elif type(it) is ouch.Executed:
            if order := self.orders.get(it.number):
                it = self._in_feed_unit(it, order.symbol)
                self._fill(it.match, _Fill(order, it.shares, it.price))
                self._leave(order, order.open - it.shares)
        elif type(it) is ouch.Replaced:
            it = self._in_feed_unit(it, it.symbol)
            self._accept(it, message)
            if STOP_PRICE not in _options.of(message):
                _forget_trigger(self.orders[it.number])
        elif isinstance(it, (ouch.BrokenTrade, ouch.TradeCorrection)):
            if fill := self._fills.get((it.match, it.number)):
                if isinstance(it, ouch.TradeCorrection):
                    it = self._in_feed_unit(it, fill.order.symbol)
                    self._fill(it.match, _Fill(fill.order, it.shares, it.price), fill)
                else:
                    self._fill(it.match, fill._replace(shares=0), fill)
        elif isinstance(it, ouch.AccountAnswer):
            self._number = max(self._number, it.next_number)
        elif isinstance(it, (ouch.MassCanceled, ouch.Rejected)) and it.number in self._mass_cancels:
            del self._mass_cancels[it.number]
        elif isinstance(it, ouch.Rejected) and it.reason == _NUMBER_OF_CARRIED_ORDER:
            pass  # The order that has this number stays.
        elif order := self.orders.get(getattr(it, "number", 0)):
            if isinstance(it, ouch.Rejected):
                self._reject(order, it.time)
            elif isinstance(it, ouch.Modified):
                self._leave(order, it.shares)
            elif isinstance(it, ouch.Restated):
                order.reference = it.reference
            elif isinstance(it, ouch.CancelPending):
                order.is_canceling = order._is_cancel_pending = True
                self._answer_reduction(order)
            elif isinstance(it, ouch.CancelRejected):
                order.is_canceling = order._is_cancel_pending
                self._answer_reduction(order)
        return it

    def _reject(self, order: Order, time: int) -> None:
        self._leave(order, 0)
        # The venue ignores the later replaces, which name a number that the order has never had.
        if self._possible(order):
            while later := order._successor:
                self._verdicts.append(ouch.Rejected(time, later.number, _AFTER_REJECTED_REPLACE))
                order = later

    def _accept(self, it: ouch.Accepted | ouch.Replaced, message: bytes) -> None:
        if not (order := self.orders.get(it.number)):
            order = Order(it.number, it.side, it.symbol, None, 0, _stream=self._stream)
            self.orders[it.number] = order
            _learn_terms(order, it.time, message)
        asked = order.price if order._request else it.price
        order.price = None if it.price == MARKET_PRICE else it.price
        order.reference = it.reference
        if type(it) is ouch.Replaced and (old := self.orders.get(it.original)) and old is not order:
            order.filled = old.filled
            order._value = old._value
            old._successor = None
            if old.filled or old._heirs:
                order._heirs = old._heirs = old._heirs or WeakSet([old])
                order._heirs.add(order)
            # An order that only shrinks keeps its place, and with it its name in the feed.
            if (
                asked == old.price
                and it.shares < old.open
                and it.reference not in self._books.orders
            ):
                order.reference = old.reference
            self._leave(old, 0)
        self._leave(order, 0 if it.state == "D" else it.shares)

    def _fill(self, match: int, fill: _Fill, before: _Fill | None = None) -> None:
        """Counts a new fill, or one in the place of that which it busts or corrects."""
        order = fill.order
        self._fills[match, order.number] = fill
        shares, value = fill.shares, fill.shares * fill.price
        if before:
            shares -= before.shares
            value -= before.shares * before.price
        # A successor has a higher number, and has inherited the fill.
        for heir in order._heirs if before and order._heirs else [order]:
            if heir.number >= order.number:
                heir.filled += shares
                heir._value += value
        self.positions[order.symbol] += shares if order.side == "B" else -shares

    def _leave(self, order: Order, shares: int) -> None:
        order.open = shares
        # The venue does not answer the replace of an order that has ended.
        ended = None if shares else order
        while ended:
            self._ended.append(ended.number)
            ended.open = 0
            ended._has_ended = True
            ended = ended._successor

    def _forget(self) -> None:
        """Live, the caller holds the lock. In a replay, other threads only add orders."""
        while self._ended:
            self.orders.pop(self._ended.pop(), None)
