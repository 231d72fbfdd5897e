"""Rialto for ccxt, the library with which many trading programs reach exchanges.

ccxt calls shares of ACME that cost US dollars ACME/USD. Numbers of instruments and accounts, errors and limits are
explained in docs/connecting/api.md.

    from rialto import Rialto
    exchange = Rialto({"urls": {"api": "http://127.0.0.1:8080"}, "apiKey": ID, "secret": SECRET})
    exchange.fetch_order_book("ACME/USD")
"""

import hashlib
import json

from ccxt.base.decimal_to_precision import TICK_SIZE
from ccxt.base.errors import (
    AuthenticationError, BadRequest, BadSymbol, DuplicateOrderId, ExchangeError, ExchangeNotAvailable,
    InsufficientFunds, InvalidNonce, InvalidOrder, NotSupported, OperationFailed, OrderNotFound, PermissionDenied,
    RateLimitExceeded,
)
from ccxt.base.exchange import Exchange

STATUSES = {
    "NEW": "open", "PARTIALLY_FILLED": "open", "FILLED": "closed", "CANCELED": "canceled", "REPLACED": "canceled",
    "EXPIRED": "expired",
}
# By code, and for all other codes by status.
ERRORS = {
    "TIMESTAMP_OUT_OF_WINDOW": InvalidNonce, "REPLAYED_REQUEST": InvalidNonce, "UNKNOWN_SYMBOL": BadSymbol,
    "INSUFFICIENT_FUNDS": InsufficientFunds, "ORDER_NOT_FOUND": OrderNotFound, "ORDER_NOT_OPEN": OrderNotFound,
    "DUPLICATE_CLIENT_ORDER_ID": DuplicateOrderId, "NO_HISTORY_HERE": NotSupported,
    400: BadRequest, 401: AuthenticationError, 403: PermissionDenied, 409: InvalidOrder, 422: InvalidOrder,
    429: RateLimitExceeded, 503: ExchangeNotAvailable, 504: OperationFailed,
}


class Rialto(Exchange):
    def describe(self):
        names = [
            "cancelOrder", "createOrder", "editOrder", "fetchBalance", "fetchMarkets", "fetchMyTrades", "fetchOHLCV",
            "fetchOpenOrders", "fetchOrder", "fetchOrderBook", "fetchOrders", "fetchTicker", "fetchTime", "fetchTrades",
        ]
        return self.deep_extend(super().describe(), {
            "id": "rialto",
            "name": "Rialto",
            "rateLimit": 10,
            "has": {"spot": True, **dict.fromkeys(names, True)},
            "urls": {"api": "http://127.0.0.1:8080"},
            "timeframes": {name: name for name in ("1s", "1m", "5m", "15m", "30m", "1h", "1d")},
            "precisionMode": TICK_SIZE,
        })

    # Requests

    def ask(self, path, params=None):
        return self.request(path, "public", "GET", params or {})

    def ask_signed(self, method, path, params=None):
        return self.request(path, "private", method, params or {})

    def sign(self, path, api="public", method="GET", params={}, headers=None, body=None):
        path = "/v1/" + path
        if method in ("POST", "PUT"):
            body = json.dumps(params)
        elif params:
            path += "?" + self.urlencode(params)
        headers = {"Content-Type": "application/json"} if body else {}
        if api == "private":
            self.check_required_credentials()
            time = str(self.milliseconds())
            signed = self.encode(time + method + path + (body or ""))
            signature = self.hmac(signed, self.encode(self.secret), hashlib.sha256)
            headers.update({"X-API-KEY": self.apiKey, "X-TIMESTAMP": time, "X-SIGNATURE": signature})
        return {"url": self.urls["api"] + path, "method": method, "body": body, "headers": headers}

    def handle_errors(self, status, reason, url, method, headers, body, response, request_headers, request_body):
        if status >= 400 and response:
            error = ERRORS.get(response["code"]) or ERRORS.get(status, ExchangeError)
            raise error(f"{self.id} {response['code']}: {response['message']}")

    # The market

    def fetch_time(self, params={}):
        return self.ask("time")["time"]

    def fetch_markets(self, params={}):
        markets, after = [], {}
        while True:
            page = self.ask("products", {"limit": 1000, **after})
            markets += [self.parse_market(product) for product in page["products"]]
            if page["next"] is None:
                return markets
            after = {"after": page["next"]}

    def parse_market(self, product):
        base, quote = product["symbol"], product["settlementCurrency"]
        return self.safe_market_structure({
            "id": base, "symbol": f"{base}/{quote}", "base": base, "quote": quote, "baseId": base, "quoteId": quote,
            "type": "spot", "spot": True, "active": product["phase"] not in (None, "HALTED", "CLOSED"),
            "precision": {"amount": float(product["lotSize"]), "price": float(product["tickSize"])},
            "limits": {"amount": {"min": float(product["lotSize"]), "max": 999_999.0}},
            "info": product,
        })

    def fetch_order_book(self, symbol, limit=None, params={}):
        self.load_markets()
        book = self.ask("marketdata/orderBook/L2", {"symbol": self.market_id(symbol), "depth": limit or 100})
        return {**self.parse_order_book(book, symbol, book["time"]), "nonce": book["lastUpdateId"]}

    def fetch_ticker(self, symbol, params={}):
        self.load_markets()
        ticker = self.ask("marketdata/ticker", {"symbol": self.market_id(symbol)})
        (bid, bid_volume), (ask, ask_volume) = ticker["bid"] or (None, None), ticker["ask"] or (None, None)
        return self.safe_ticker({
            "symbol": symbol, "last": ticker["last"], "open": ticker["open"], "high": ticker["high"],
            "low": ticker["low"], "previousClose": ticker["previous"], "baseVolume": ticker["volume"],
            "bid": bid, "bidVolume": bid_volume, "ask": ask, "askVolume": ask_volume, "info": ticker,
        })

    def fetch_trades(self, symbol, since=None, limit=None, params={}):
        self.load_markets()
        trades = self.ask("marketdata/trades", {"symbol": self.market_id(symbol), "limit": limit or 100})
        return self.parse_trades(trades, self.market(symbol), since, limit)

    def fetch_ohlcv(self, symbol, timeframe="1m", since=None, limit=None, params={}):
        self.load_markets()
        asked = {"symbol": self.market_id(symbol), "resolution": timeframe, "startTime": since, "limit": limit}
        candles = self.ask("marketdata/candles", self.omit_none(asked))["candles"]
        return self.parse_ohlcvs(candles, self.market(symbol), timeframe, since, limit)

    # The account

    def fetch_balance(self, params={}):
        account = self.ask_signed("GET", "account")
        balances = {"info": account}
        for row in account["balances"]:
            balances[row["currency"]] = {"total": row["amount"]}
        for row in account["positions"]:
            balances[row["symbol"]] = {"total": row["quantity"]}
        return self.safe_balance(balances)

    def create_order(self, symbol, type, side, amount, price=None, params={}):
        """`params` may have clientOrderId, timeInForce (DAY, IOC or FOK) and postOnly."""
        self.load_markets()
        order = {
            "symbol": self.market_id(symbol), "side": side.upper(), "type": type.upper(),
            "quantity": self.amount_to_precision(symbol, amount), **params,
        }
        if price is not None:
            order["price"] = self.price_to_precision(symbol, price)
        return self.parse_order(self.ask_signed("POST", "order", order))

    def edit_order(self, id, symbol, type, side, amount=None, price=None, params={}):
        self.load_markets()
        quantity, price = self.amount_to_precision(symbol, amount), self.price_to_precision(symbol, price)
        return self.parse_order(self.ask_signed("PUT", f"order/{id}", {"quantity": quantity, "price": price, **params}))

    def cancel_order(self, id, symbol=None, params={}):
        return self.parse_order(self.ask_signed("DELETE", f"order/{id}"))

    def fetch_order(self, id, symbol=None, params={}):
        return self.parse_order(self.ask_signed("GET", f"order/{id}"))

    def fetch_orders(self, symbol=None, since=None, limit=None, params={}):
        orders = self.ask_signed("GET", "orders", self.part(symbol, since, limit, params))["orders"]
        return self.parse_orders(orders, None, since, limit)

    def fetch_open_orders(self, symbol=None, since=None, limit=None, params={}):
        return self.fetch_orders(symbol, since, limit, {"open": "true", **params})

    def fetch_my_trades(self, symbol=None, since=None, limit=None, params={}):
        executions = self.ask_signed("GET", "execution", self.part(symbol, since, limit, params))["executions"]
        return self.parse_trades([row for row in executions if not row["busted"]], None, since, limit)

    def part(self, symbol, since, limit, params):
        self.load_markets()
        symbol = self.market_id(symbol) if symbol else None
        return self.omit_none({"symbol": symbol, "startTime": since, "limit": limit, **params})

    # Answers in ccxt's form

    def omit_none(self, params):
        return {name: value for name, value in params.items() if value is not None}

    def parse_trade(self, trade, market=None):
        market = self.safe_market(trade.get("symbol"), market)
        side, liquidity = trade["side"], trade.get("liquidity")
        return self.safe_trade({
            "id": trade.get("executionId") or trade["id"], "order": trade.get("orderId"), "timestamp": trade["time"],
            "datetime": self.iso8601(trade["time"]), "symbol": market["symbol"], "side": side and side.lower(),
            "takerOrMaker": liquidity.lower() if liquidity in ("MAKER", "TAKER") else None,
            "price": trade["price"], "amount": trade["quantity"], "info": trade,
            "fee": {"cost": trade["fee"], "currency": market["quote"]} if "fee" in trade else None,
        }, market)

    def parse_order(self, order, market=None):
        market = self.safe_market(order["symbol"], market)
        return self.safe_order({
            "id": order["orderId"], "clientOrderId": order["clientOrderId"], "timestamp": order["time"],
            "datetime": self.iso8601(order["time"]), "symbol": market["symbol"], "side": order["side"].lower(),
            "type": order["type"].lower(), "timeInForce": order["timeInForce"], "price": order["price"],
            "amount": order["quantity"], "filled": order["executedQuantity"], "status": STATUSES[order["status"]],
            "trades": order.get("fills"), "info": order,
        }, market)
