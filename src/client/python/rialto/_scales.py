"""Converts prices from OUCH, where each symbol has its own decimals, to the feed's unit.

Callers hold the session's guard.
"""

from ._codec import text
from ._credentials import Credentials
from ._session import Session

# The price of a market order, which is never converted.
MARKET_PRICE = 0x7FFFFFFF
# The offset of the symbol in an Accepted and a Replaced.
_SYMBOL_AT = {b"A": 18, b"U": 22}


def to_feed(price: int, scale: int) -> int:
    """`scale` is how many more decimals the price has in OUCH than in the feed."""
    if not scale or price == MARKET_PRICE:
        return price
    return int(price * 10 ** max(-scale, 0) // 10 ** max(scale, 0))


def symbol_of(message: bytes) -> str | None:
    """The symbol of an Accepted or a Replaced. Every later message of an order follows one."""
    at = _SYMBOL_AT.get(message[:1])
    return text(message[at : at + 8]) if at else None


def question(symbol: str) -> str:
    return f"instrument {symbol}"


class Scales:
    def __init__(self, given: Credentials, session: Session) -> None:
        self._session = session
        self._feed_decimals = int(given.text("feed", "price_decimals", "4"))
        self.by_symbol: dict[str, int] = {}

    def request(self, symbol: str) -> bool:
        """Asks for a symbol's decimals if necessary. True once no further answer is to come."""
        if symbol in self.by_symbol:
            return True
        answer = self._session.ask(question(symbol))
        if answer and "price_decimals" in answer:
            self.by_symbol[symbol] = int(answer["price_decimals"]) - self._feed_decimals
        return answer is not None or self._session.has_ended

    def request_for(self, message: bytes) -> bool:
        """As `request`, for the symbol that a message introduces, if any."""
        symbol = symbol_of(message)
        return symbol is None or self.request(symbol)

    def has_message(self) -> bool:
        """Whether the session's inbox begins with a message whose prices can be converted."""
        if not self._session.inbox:
            return False
        symbol = symbol_of(self._session.inbox[0])
        return symbol is None or symbol in self.by_symbol or self.request(symbol)
