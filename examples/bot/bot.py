"""A small bot: it buys at a limit, and protects its shares with a stop-loss."""

import rialto
from rialto import ouch


class Bot:
    def __init__(self, venue: rialto.Venue, symbol: str, shares: int, price: int) -> None:
        self.venue = venue
        self.entry = venue.enter("B", shares, symbol, price)
        # One dollar below the limit.
        self.trigger = price - 10_000
        self.error: str | None = None

    def handle(self, event: rialto.Event) -> None:
        if isinstance(event, ouch.Executed) and event.number == self.entry.number:
            symbol = self.entry.symbol
            self.venue.enter("S", event.shares, symbol, rialto.MARKET, stop_price=self.trigger)
        elif isinstance(event, ouch.Rejected):
            self.error = event.reason_text
