"""Uses every method of examples/ccxt/rialto.py. The account has 10,000 shares of ACME, and a bid of 100 at 24.00."""

import os

import ccxt
from rialto import Rialto

exchange = Rialto({
    "urls": {"api": os.environ["RIALTO"]}, "apiKey": os.environ["KEY"], "secret": os.environ["SECRET"],
})
market = exchange.load_markets()["ACME/USD"]
assert (market["precision"]["price"], market["active"]) == (0.01, True), market
assert abs(exchange.fetch_time() - exchange.milliseconds()) < 60_000
assert exchange.fetch_balance()["total"]["ACME"] == 10_000

order = exchange.create_order("ACME/USD", "limit", "sell", 5, 26.5, {"clientOrderId": "by-ccxt", "postOnly": True})
again = exchange.create_order("ACME/USD", "limit", "sell", 5, 26.5, {"clientOrderId": "by-ccxt", "postOnly": True})
assert (order["id"], order["clientOrderId"], order["remaining"]) == (again["id"], "by-ccxt", 5.0), (order, again)
order = exchange.edit_order(order["id"], "ACME/USD", "limit", "sell", 7, 26.25)
assert exchange.fetch_order(order["id"])["price"] == 26.25
assert [row["id"] for row in exchange.fetch_open_orders("ACME/USD")][-1] == order["id"]
book = exchange.fetch_order_book("ACME/USD", 5)
assert book["asks"] == [[26.25, 7.0]] and book["nonce"] > 0, book

bought = exchange.create_order("ACME/USD", "limit", "buy", 3, 26.25, {"timeInForce": "IOC"})
assert bought["status"] in ("closed", "canceled"), bought
ticker = exchange.fetch_ticker("ACME/USD")
assert ticker["bid"] == 24.0, ticker
assert isinstance(exchange.fetch_trades("ACME/USD"), list)
assert isinstance(exchange.fetch_ohlcv("ACME/USD", "1m"), list)
assert isinstance(exchange.fetch_my_trades("ACME/USD"), list)
assert exchange.cancel_order(order["id"])["status"] == "canceled"

for wrong, error in [
    (lambda: exchange.fetch_order("1"), ccxt.OrderNotFound),
    (lambda: exchange.create_order("ACME/USD", "limit", "buy", 100_000, 26), ccxt.InsufficientFunds),
    (lambda: exchange.create_order("ACME/USD", "limit", "buy", 1, 26, {"colour": "red"}), ccxt.BadRequest),
    (lambda: exchange.fetch_orders("ACME/USD", since=1), ccxt.NotSupported),
]:
    try:
        wrong()
    except error:
        continue
    raise AssertionError(f"{error} should be raised")
print("fine")
