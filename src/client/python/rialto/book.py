"""Order books, built from the feed."""

from . import itch


class Book:
    """The displayed orders of a symbol, your own included.

    `state` is H in a halt or a break, P in a volatility auction, and Q in a reopening auction.
    In every other phase it is T, also before the opening and after the close.
    """

    __slots__ = ("ask", "asks", "bid", "bids", "last", "state", "symbol")

    def __init__(self, symbol: str) -> None:
        self.symbol = symbol
        # Shares by price, in no order.
        self.bids: dict[int, int] = {}
        self.asks: dict[int, int] = {}
        # The best prices, and that of the last trade that was heard.
        self.bid: int | None = None
        self.ask: int | None = None
        self.last: int | None = None
        self.state = "T"

    def levels(self, side: str, count: int | None = None) -> list[tuple[int, int]]:
        """Price and shares of the best levels of side B or S, best first."""
        levels = self.bids if side == "B" else self.asks
        # A copy, because another thread may be applying the feed.
        return sorted(levels.copy().items(), reverse=side == "B")[:count]

    def __repr__(self) -> str:
        return f"Book({self.symbol!r}, bid={self.bid}, ask={self.ask})"


class Books(dict[str, Book]):
    """The books by symbol. That of a symbol which the feed has not named is empty."""

    def __init__(self) -> None:
        # Book, side, price and shares by order reference, oldest first.
        self.orders: dict[int, tuple[Book, str, int, int]] = {}
        self.by_locate: dict[int, Book] = {}

    def __missing__(self, symbol: str) -> Book:
        return self.setdefault(symbol, Book(symbol))

    def apply(self, it: itch.Message) -> None:
        """Takes the feed's next message."""
        if type(it) is itch.AddOrder:
            self._add(it.reference, self[it.symbol], it.side, it.price, it.shares)
        elif type(it) is itch.OrderDelete:
            self._reduce(it.reference, 0)
        elif type(it) is itch.OrderExecuted:
            book, _, book.last, _ = self.orders[it.reference]
            self._reduce(it.reference, it.shares)
        elif type(it) is itch.OrderReplace:
            book, side, _, _ = self.orders[it.original]
            self._reduce(it.original, 0)
            self._add(it.reference, book, side, it.price, it.shares)
        elif isinstance(it, (itch.OrderCancel, itch.OrderExecutedWithPrice)):
            self._reduce(it.reference, it.shares)
        elif isinstance(it, (itch.Trade, itch.CrossTrade)) and it.shares:
            self[it.symbol].last = it.price
        elif type(it) is itch.TradingAction:
            self[it.symbol].state = it.state
        elif type(it) is itch.StockDirectory:
            self.by_locate[it.locate] = self[it.symbol]

    def _add(self, reference: int, book: Book, side: str, price: int, shares: int) -> None:
        self.orders[reference] = book, side, price, shares
        if side == "B":
            book.bids[price] = book.bids.get(price, 0) + shares
            if book.bid is None or price > book.bid:
                book.bid = price
        else:
            book.asks[price] = book.asks.get(price, 0) + shares
            if book.ask is None or price < book.ask:
                book.ask = price

    def _reduce(self, reference: int, shares: int) -> None:
        """0 shares are all."""
        book, side, price, before = self.orders[reference]
        if 0 < shares < before:
            self.orders[reference] = book, side, price, before - shares
        else:
            del self.orders[reference]
        levels = book.bids if side == "B" else book.asks
        if left := levels[price] - (shares or before):
            levels[price] = left
            return
        del levels[price]
        if side == "B" and price == book.bid:
            book.bid = max(levels, default=None)
        elif side != "B" and price == book.ask:
            book.ask = min(levels, default=None)
