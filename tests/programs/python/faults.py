"""Trades through the faults of a sandbox with empty books."""

import rialto
from rialto import itch, ouch
from sandbox import fault

heard = []


def until(is_true):
    venue.after(60, is_true)
    for event in venue:
        assert event != (venue.now, is_true), "it did not happen"
        heard.append(type(event))
        if is_true(event):
            return event
    raise AssertionError("the day ended")


with rialto.connect() as venue:
    book = venue.books["GLAS"]
    fault("drop 1")
    first = venue.enter("B", 100, "GLAS", 840000)
    until(lambda _: book.bid == 840000)

    fault("cut USER")
    second = venue.enter("B", 50, "GLAS", 830000)
    until(lambda _: second.reference and len(book.bids) == 2)

    rest = rialto.Rest()
    sold = rest.post("/v1/order", symbol="GLAS", side="SELL", quantity="30", price="84.00")
    assert sold["status"] == "FILLED", sold
    fill = until(lambda event: isinstance(event, ouch.Executed))
    assert (first.open, first.filled, venue.positions["GLAS"]) == (70, 30, 30)
    try:
        rest.get("/v1/marketdata/orderBook/L2", symbol="NO SUCH")
        raise AssertionError("an unknown symbol has a book")
    except rialto.RestError as error:
        assert error.code == "UNKNOWN_SYMBOL", error

    fault("failover")
    third = venue.replace(first, 90, 845000)
    venue.cancel(second)
    until(lambda _: book.levels("B") == [(845000, 60)] and not second.open)
    assert heard.index(ouch.Replaced) < heard.index(ouch.Canceled), "resent in another order"
    assert (first.open, third.open, third.filled) == (0, 60, 30)

with rialto.connect() as venue, rialto.Feed() as feed:
    assert [it.open for it in venue.orders.values()] == [60] and venue.positions["GLAS"] == 30
    assert feed.books["GLAS"].levels("B") == [(845000, 60)]
    fault(f"bust {fill.match}")
    until(lambda _: venue.positions["GLAS"] == 0)
    assert any(isinstance(message, itch.BrokenTrade) for message in feed)
    off_tick = venue.enter("B", 1, "GLAS", 840050)
    assert until(lambda _: not off_tick.open).reason == 0x1D
