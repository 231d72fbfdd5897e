"""A firm's drop copy: the venue's answers to all of its ports, in one stream."""

from collections import deque
from collections.abc import Iterator
from typing import NamedTuple

from . import _options, ouch
from ._codec import text
from ._credentials import Credentials, Source
from ._errors import RialtoError
from ._events import Events, Guard
from ._scales import Scales, to_feed
from ._session import Session

_CLOSED = "the drop copy is closed; open another"
# The messages whose `number` names an order that was accepted before.
_OF_AN_ORDER = (
    ouch.Executed,
    ouch.Canceled,
    ouch.Modified,
    ouch.Restated,
    ouch.CancelPending,
    ouch.CancelRejected,
    ouch.BrokenTrade,
    ouch.TradeCorrection,
)


class Copy(NamedTuple):
    """A message to one of the firm's ports. Its `number` is unique within `port` and `channel`.

    `account`, `symbol` and `side` are those of its order. They are None if it concerns no order
    that was accepted today, or if the day ended before the venue had told the symbol's decimals.
    Prices are in the feed's unit, but without a `symbol` they have the instrument's own decimals.
    """

    port: str
    channel: int
    account: int | None
    symbol: str | None
    message: ouch.Message
    side: str | None = None


class _Name(NamedTuple):
    port: str
    channel: int
    number: int


class _Order(NamedTuple):
    account: int
    symbol: str
    side: str


class DropCopy:
    """Iterates over the copies of the whole day, each once and in order, until the day ends.

    `user` is a port of the kind `drop_copy`. It logs in again after a lost connection or a
    failover, and raises `RialtoError` after an outage of over `patience` seconds.
    """

    def __init__(self, credentials: Source = None, *, user: str, patience: float = 30) -> None:
        given = Credentials(credentials)
        self._user = user
        self._guard = Guard()
        self._session = Session(given, user, patience, self._guard)
        self._scales = Scales(given, self._session)
        self._orders: dict[_Name, _Order] = {}
        self._copies = Events(self._follow(), self._session.wait, self._guard)
        self._guard.lock.install_handlers()

    def _follow(self) -> Iterator[Copy | None]:
        session = self._session
        waiting: deque[bytes] = deque()
        while waiting or session.inbox or not session.has_ended:
            session.poll()
            # Decimals are asked for at once, because the day may end before the program is here.
            while session.inbox:
                waiting.append(session.inbox.popleft())
                self._scales.request_for(waiting[-1])
            if waiting and self._scales.request_for(waiting[0]):
                yield self._copy(waiting.popleft())
            else:
                yield None

    def _copy(self, message: bytes) -> Copy:
        it = ouch.decode(message)
        options = _options.of(message)
        port = text(options.get(_options.PORT, b""))
        channel = _options.number(options, _options.CHANNEL)
        order = None
        if isinstance(it, (ouch.Accepted, ouch.Replaced)):
            if not port:
                raise RialtoError(f"{self._user} is a port for orders; name a drop copy's port")
            order = _Order(_options.number(options, _options.ACCOUNT), it.symbol, it.side)
            self._orders[_Name(port, channel, it.number)] = order
        elif isinstance(it, _OF_AN_ORDER):
            order = self._orders.get(name := _Name(port, channel, it.number))
            if order and isinstance(it, ouch.Modified):
                order = self._orders[name] = order._replace(side=it.side)
        if not order or order.symbol not in self._scales.by_symbol:
            return Copy(port, channel, None, None, it)
        if isinstance(it, (ouch.Accepted, ouch.Replaced, ouch.Executed, ouch.TradeCorrection)):
            it = it._replace(price=to_feed(it.price, self._scales.by_symbol[order.symbol]))
        return Copy(port, channel, order.account, order.symbol, it, order.side)

    def close(self) -> None:
        """Logs out. A thread that waits for a copy gets `RialtoError`."""
        with self._guard.lock:
            was_closed = self._guard.failure == _CLOSED
            self._copies.stop(_CLOSED)
            self._guard.failure = _CLOSED
        if not was_closed:
            self._session.close()
        self._guard.lock.restore_handlers()

    def __iter__(self) -> Iterator[Copy]:
        return self._copies

    def __enter__(self) -> "DropCopy":  # noqa: PYI034 (Python 3.10 lacks Self)
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
