"""Joins the best bid and offer of a symbol, up to a position of 500 shares.

rialto replay FILE --lockstep -- python3 market_maker.py AAPL
RIALTO_CREDENTIALS=venue.json python3 market_maker.py GLAS
"""

import sys

import rialto

symbol = sys.argv[1]
quotes: dict[str, rialto.Order] = {}

with rialto.connect() as venue:
    book = venue.books[symbol]
    for event in venue:
        if isinstance(event, rialto.ouch.Executed):
            print(venue.orders[event.number].side, event.shares, event.price / 10_000, flush=True)
        elif isinstance(event, rialto.ouch.Rejected):
            continue  # Try again when the market moves.
        for side, best, sign in ("B", book.bid, 1), ("S", book.ask, -1):
            if (quote := quotes.get(side)) and quote.open:
                if quote.price != best:
                    venue.cancel(quote)
            elif best and sign * venue.positions[symbol] <= 400:
                quotes[side] = venue.enter(side, 100, symbol, best, post_only=True)
