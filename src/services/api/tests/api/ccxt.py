"""Uses every method of examples/ccxt/rialto.py.

The account has 10,000 shares of ACME, and a bid of 100 at 24.00.
"""

import os
from collections.abc import Callable
from typing import Any

import ccxt
from rialto import Rialto

ACME, GLOBX = "ACME/USD", "GLOBX/USD"
exchange = Rialto(
    {
        "urls": {"api": os.environ["RIALTO"]},
        "apiKey": os.environ["KEY"],
        "secret": os.environ["SECRET"],
        "enableRateLimit": False,
    }
)
market = exchange.load_markets()[ACME]
assert (market["precision"]["price"], market["active"]) == (0.01, True), market
assert abs(exchange.fetch_time() - exchange.milliseconds()) < 60_000
assert exchange.fetch_balance()["total"]["ACME"] == 10_000

named = {"clientOrderId": "by-ccxt", "postOnly": True}
order, again = (exchange.create_order(ACME, "limit", "sell", 5, 26.5, named) for _ in range(2))
assert (order["id"], order["clientOrderId"], order["remaining"]) == (again["id"], "by-ccxt", 5.0)
order = exchange.edit_order(order["id"], ACME, "limit", "sell", 7)
order = exchange.edit_order(order["id"], ACME, "limit", "sell", None, 26.25)
assert (exchange.fetch_order(order["id"])["price"], order["postOnly"]) == (26.25, True), order
assert [row["id"] for row in exchange.fetch_open_orders(ACME)][-1] == order["id"]
book = exchange.fetch_order_book(ACME, 5)
assert book["asks"] == [[26.25, 7.0]] and book["nonce"] > 0, book
balance = exchange.fetch_balance()
assert balance["ACME"] == {"total": 10_000, "used": 7, "free": 9_993}, balance
assert balance["USD"] == {"total": 1_000_000, "used": 2_400, "free": 997_600}, balance

bought = exchange.create_order(ACME, "market", "buy", 3, 27)
assert (bought["status"], bought["average"], bought["cost"]) == ("closed", 26.25, 78.75), bought
assert exchange.fetch_ticker(ACME)["bid"] == 24.0
ticker = exchange.fetch_tickers()[ACME]
assert (ticker["last"], ticker["vwap"], ticker["quoteVolume"]) == (26.25, 26.25, 78.75), ticker
assert list(exchange.fetch_tickers([GLOBX])) == [GLOBX]
assert [row["amount"] for row in exchange.fetch_trades(ACME)] == [3]
assert [row[4:] for row in exchange.fetch_ohlcv(ACME, "1m")] == [[26.25, 3]]
assert [row["takerOrMaker"] for row in exchange.fetch_my_trades(ACME)] == ["maker", "taker"]
assert [row["takerOrMaker"] for row in exchange.fetch_my_trades(ACME, limit=1)] == ["taker"]
assert [row["id"] for row in exchange.fetch_orders(ACME, limit=1)] == [bought["id"]]
assert exchange.cancel_order(order["id"])["status"] == "canceled"


def paged(fetch: Callable[..., list[Any]]) -> list[Any]:
    """All rows of GLOBX, fetched in the way that ccxt's manual describes."""
    rows, since = [], order["timestamp"]
    while page := fetch(GLOBX, since, 100):
        rows += page
        since = page[-1]["timestamp"] + 1
    return rows


# More orders than a page has, and more trades in one millisecond.
offers = [exchange.create_order(GLOBX, "limit", "sell", 1, 112.5)["id"] for _ in range(1_501)]
assert [row["id"] for row in exchange.fetch_open_orders(GLOBX)] == offers
assert [row["id"] for row in paged(exchange.fetch_orders)] == offers
trades = [
    row["id"]
    for size in (1_100, 150)
    for row in exchange.create_order(GLOBX, "market", "buy", size)["trades"]
]
assert len(trades) == 1_250 and [row["id"] for row in paged(exchange.fetch_trades)] == trades
assert len(paged(exchange.fetch_my_trades)) == len(exchange.fetch_my_trades(GLOBX)) == 2 * 1_250
iceberg = exchange.create_order(GLOBX, "limit", "buy", 50, 112, {"displayQuantity": 10})
assert exchange.fetch_order_book(GLOBX)["bids"] == [[112, 10]]
canceled = [(row["id"], row["status"]) for row in exchange.cancel_all_orders(GLOBX)]
assert canceled == [(id, "canceled") for id in [*offers[1_250:], iceberg["id"]]]
assert {row["symbol"] for row in exchange.fetch_open_orders()} == {ACME}

named = {"clientOrderId": "mine"}
mine = exchange.create_order(ACME, "limit", "buy", 1, 23, named)["id"]
assert exchange.fetch_order(None, ACME, named)["id"] == mine

for wrong, error in [
    (lambda: exchange.edit_order(mine, ACME, "market", "buy", 1), ccxt.InvalidOrder),
    (lambda: exchange.edit_order(mine, ACME, "limit", "sell", 1, 26), ccxt.InvalidOrder),
    (lambda: exchange.edit_order(None, GLOBX, "limit", "buy", 1, 23, named), ccxt.InvalidOrder),
    (lambda: exchange.fetch_balance({"type": "margin"}), ccxt.BadRequest),
    (lambda: exchange.fetch_order("1"), ccxt.OrderNotFound),
    (lambda: exchange.create_order(ACME, "limit", "buy", 100_000, 26), ccxt.InsufficientFunds),
    (lambda: exchange.create_order(ACME, "limit", "buy", 1, 26, {"color": "red"}), ccxt.BadRequest),
    (lambda: exchange.fetch_orders(ACME, since=1), ccxt.NotSupported),
]:
    try:
        wrong()
    except error:
        continue
    raise AssertionError(f"{error} should be raised")
assert exchange.cancel_order(None, ACME, named)["status"] == "canceled"

steps = [{"from": "0", "tickSize": "0.01"}, {"from": "100", "tickSize": "0.5"}]
exchange.market(ACME)["info"]["tickTable"] = steps
assert [exchange.price_to_precision(ACME, price) for price in (97.404, 197.4)] == ["97.4", "197.5"]
print("fine")

terms = {"triggerPrice": 27, "timeInForce": "GTC"}
stop = exchange.create_order(ACME, "market", "buy", 1, None, terms)
assert {name: stop[name] for name in terms} == terms and stop["status"] == "open", stop
stop = exchange.edit_order(stop["id"], ACME, "market", "buy", None, None, {"triggerPrice": 28})
assert exchange.cancel_order(stop["id"])["triggerPrice"] == 28
