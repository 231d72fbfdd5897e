"""Rialto for ccxt, the library with which many trading programs reach exchanges.

ccxt calls shares of ACME that cost US dollars ACME/USD. Orders, errors and paging are explained in
docs/connecting/api.md.

    from rialto import Rialto
    exchange = Rialto({"urls": {"api": "http://127.0.0.1:8080"}, "apiKey": ID, "secret": SECRET})
    exchange.fetch_order_book("ACME/USD")
"""

import hashlib
import json
from collections import deque
from collections.abc import Iterable, Iterator
from decimal import Decimal
from typing import Any
from urllib.parse import quote

from ccxt.base import errors
from ccxt.base.decimal_to_precision import ROUND, TICK_SIZE
from ccxt.base.exchange import Exchange
from ccxt.base.types import (
    Balances,
    Market,
    MarketInterface,
    Num,
    Order,
    OrderBook,
    Str,
    Ticker,
    Tickers,
    Trade,
)

Json = dict[str, Any]

# The largest page of the API.
PAGE = 1000
STATUSES = {
    "NEW": "open",
    "PARTIALLY_FILLED": "open",
    "FILLED": "closed",
    "CANCELED": "canceled",
    # ccxt has no such status. `info["replacedBy"]` names the order that lives on.
    "REPLACED": "canceled",
    "EXPIRED": "expired",
}
# By code, and for all other codes by status.
ERRORS = {
    "TIMESTAMP_OUT_OF_WINDOW": errors.InvalidNonce,
    "REPLAYED_REQUEST": errors.InvalidNonce,
    "UNKNOWN_SYMBOL": errors.BadSymbol,
    "INSUFFICIENT_FUNDS": errors.InsufficientFunds,
    "ORDER_NOT_FOUND": errors.OrderNotFound,
    "ORDER_NOT_OPEN": errors.OrderNotFound,
    "DUPLICATE_CLIENT_ORDER_ID": errors.DuplicateOrderId,
    "NO_HISTORY_HERE": errors.NotSupported,
    400: errors.BadRequest,
    401: errors.AuthenticationError,
    403: errors.PermissionDenied,
    409: errors.InvalidOrder,
    422: errors.InvalidOrder,
    429: errors.RateLimitExceeded,
    503: errors.ExchangeNotAvailable,
    504: errors.OperationFailed,
}
FEATURES = [
    "cancelAllOrders",
    "cancelOrder",
    "createMarketOrder",
    "createOrder",
    "createPostOnlyOrder",
    "createStopLimitOrder",
    "createStopLossOrder",
    "createStopMarketOrder",
    "createStopOrder",
    "createTriggerOrder",
    "editOrder",
    "fetchBalance",
    "fetchMarkets",
    "fetchMyTrades",
    "fetchOHLCV",
    "fetchOpenOrders",
    "fetchOrder",
    "fetchOrderBook",
    "fetchOrders",
    "fetchTicker",
    "fetchTickers",
    "fetchTime",
    "fetchTrades",
]


def first(rows: Iterable[Json], since: int | None, limit: int | None) -> list[Json]:
    """The first `limit` rows, and with `since` also the rest of their last millisecond.

    Callers page with the last timestamp plus 1, which would skip that rest.
    """
    taken: list[Json] = []
    for row in rows:
        is_full = limit and len(taken) >= limit
        if is_full and (since is None or row["time"] != taken[-1]["time"]):
            break
        taken.append(row)
    return taken


def select(rows: Iterable[Json], since: int | None, limit: int | None) -> list[Json]:
    """As in ccxt, `limit` counts from `since` on, and without `since` back from the latest row."""
    return list(deque(rows, limit or None)) if since is None else first(rows, since, limit)


def page_size(limit: int | None) -> int:
    """One row more than `limit` shows whether the last millisecond is complete."""
    return min(limit + 1, PAGE) if limit else PAGE


def order_path(id: str | None, params: Json | None) -> tuple[str, Json]:
    """The path of an order, which `params` names if there is no `id`, and the other params."""
    rest = dict(params or {})
    if id:
        return f"order/{id}", rest
    if rest.get("clientOrderId") is None:
        raise errors.ArgumentsRequired("rialto needs the order's id, or params['clientOrderId']")
    return "order/client:" + quote(rest.pop("clientOrderId"), safe=""), rest


def refuse(params: Iterable[str] | None) -> None:
    """For requests that have no parameters, and would ignore them."""
    if params:
        raise errors.BadRequest(f"rialto does not support {', '.join(params)} here")


class Rialto(Exchange):
    urls: Json
    options: Json
    last_timestamp = 0

    def describe(self) -> Json:
        return self.deep_extend(
            super().describe(),
            {
                "id": "rialto",
                "name": "Rialto",
                "rateLimit": 10,
                "has": {"spot": True, **dict.fromkeys(FEATURES, True)},
                "urls": {"api": "http://127.0.0.1:8080"},
                "timeframes": {name: name for name in ("1s", "1m", "5m", "15m", "30m", "1h", "1d")},
                "precisionMode": TICK_SIZE,
            },
        )

    # Requests

    def ask(self, path: str, params: Json | None = None) -> Any:
        return self.request(path, ["public"], "GET", self.omit_none(params or {}))

    def ask_signed(self, method: str, path: str, params: Json | None = None) -> Any:
        return self.request(path, ["private"], method, self.omit_none(params or {}))

    def sign(
        self,
        path: str,
        api: list[str] | str = "public",
        method: str = "GET",
        params: Json | None = None,
        headers: Json | None = None,
        body: str | None = None,
    ) -> Json:
        path = "/v1/" + path
        if method in ("POST", "PUT"):
            body = json.dumps(params or {})
        elif params:
            path += "?" + self.urlencode(params)
        headers = {"Content-Type": "application/json"} if body else {}
        if "private" in api:
            self.check_required_credentials()
            # Equal requests with one timestamp have one signature, which counts once.
            self.last_timestamp = max(self.milliseconds(), self.last_timestamp + 1)
            time = str(self.last_timestamp)
            signed = self.encode(time + method + path + (body or ""))
            signature = self.hmac(signed, self.encode(self.secret), hashlib.sha256)
            headers |= {"X-API-KEY": self.apiKey, "X-TIMESTAMP": time, "X-SIGNATURE": signature}
        return {"url": self.urls["api"] + path, "method": method, "body": body, "headers": headers}

    def handle_errors(
        self,
        code: int,
        reason: str,
        url: str,
        method: str,
        headers: Json,
        body: str,
        response: Any,
        requestHeaders: Json,
        requestBody: str | None,
    ) -> None:
        if code >= 400 and response:
            error = ERRORS.get(response["code"]) or ERRORS.get(code, errors.ExchangeError)
            raise error(f"{self.id} {response['code']}: {response['message']}")

    def pages(self, path: str, query: Json, rows: str, cursor: str, sent_as: str) -> Iterator[Json]:
        """The rows of all pages of an account's list. A page is fetched when it is needed."""
        while True:
            page = self.ask_signed("GET", path, query)
            yield from page[rows]
            if page[cursor] is None:
                return
            query = {**query, "limit": PAGE, sent_as: page[cursor]}

    def part(
        self, symbol: str | None, since: int | None, limit: int | None, params: Json | None
    ) -> Json:
        self.load_markets()
        symbol = self.market_id(symbol) if symbol else None
        query = {"symbol": symbol, "startTime": since, "limit": limit, **(params or {})}
        query.setdefault("endTime", query.pop("until", None))
        return self.omit_none(query)

    # The market

    def fetch_time(self, params: Json | None = None) -> int:
        refuse(params)
        return self.ask("time")["time"]

    def fetch_markets(self, params: Json | None = None) -> list[Market]:
        markets, after = [], None
        while True:
            page = self.ask("products", {"limit": PAGE, **(params or {}), "after": after})
            markets += [self.parse_market(product) for product in page["products"]]
            after = page["next"]
            if after is None:
                return markets

    def fetch_order_book(
        self, symbol: str, limit: int | None = None, params: Json | None = None
    ) -> OrderBook:
        self.load_markets()
        query = {"symbol": self.market_id(symbol), "depth": limit or 100, **(params or {})}
        book = self.ask("marketdata/orderBook/L2", query)
        parsed = self.parse_order_book(book, symbol, book["time"])
        parsed["nonce"] = book["lastUpdateId"]
        return parsed

    def fetch_ticker(self, symbol: str, params: Json | None = None) -> Ticker:
        self.load_markets()
        query = {"symbol": self.market_id(symbol), **(params or {})}
        return self.parse_ticker(self.ask("marketdata/ticker", query))

    def fetch_tickers(
        self, symbols: list[str] | None = None, params: Json | None = None
    ) -> Tickers:
        self.load_markets()
        refuse(params)
        return self.parse_tickers(self.ask("marketdata/tickers")["tickers"], symbols)

    def fetch_trades(
        self,
        symbol: str,
        since: int | None = None,
        limit: int | None = None,
        params: Json | None = None,
    ) -> list[Trade]:
        """The latest trades, or the first from `since` or `params["after"]` on; no busted ones."""
        limit = limit or 100
        query = self.part(symbol, since, page_size(limit), params)
        if since is None and "after" not in query:
            rows = self.ask("marketdata/trades", {**query, "limit": min(limit, PAGE)})
        else:
            rows = self.trade_pages(query)
        rows = first((row for row in rows if row["amended"] != "BUSTED"), since, limit)
        return [self.parse_trade(row, self.market(symbol)) for row in rows]

    def trade_pages(self, query: Json) -> Iterator[Json]:
        while True:
            page = self.ask("marketdata/trades", query)
            yield from page
            if len(page) < query["limit"]:
                return
            query = {**query, "limit": PAGE, "after": page[-1]["id"]}

    def fetch_ohlcv(
        self,
        symbol: str,
        timeframe: str = "1m",
        since: int | None = None,
        limit: int | None = None,
        params: Json | None = None,
    ) -> list[list[float]]:
        query = {**self.part(symbol, since, limit, params), "resolution": timeframe}
        candles = self.ask("marketdata/candles", query)["candles"]
        return self.parse_ohlcvs(candles, self.market(symbol), timeframe, since, limit)

    # The account

    def fetch_balance(self, params: Json | None = None) -> Balances:
        refuse(params)
        account = self.ask_signed("GET", "account")
        rows = [(row["currency"], row["amount"], row) for row in account["balances"]]
        rows += [(row["symbol"], row["quantity"], row) for row in account["positions"]]
        balances = {
            code: {"total": total, "used": row["held"], "free": row["free"]}
            for code, total, row in rows
        }
        return self.safe_balance({**balances, "info": account})

    def price_to_precision(self, symbol: str | None, price: object) -> Str:
        """Rounds to the tick that holds at this price."""
        steps = self.market(symbol)["info"]["tickTable"]
        ticks = [step["tickSize"] for step in steps if Decimal(step["from"]) <= Decimal(str(price))]
        if not ticks:
            return super().price_to_precision(symbol, price)
        return self.decimal_to_precision(price, ROUND, float(ticks[-1]), TICK_SIZE)

    def create_order(
        self,
        symbol: str,
        type: str,
        side: str,
        amount: float,
        price: Num = None,
        params: Json | None = None,
    ) -> Order:
        """`params` may have clientOrderId, timeInForce (DAY, IOC, FOK, GTC, GTD or PO), expireDate,
        triggerPrice, postOnly, hidden, displayQuantity and auction (OPENING, CLOSING, REOPENING)."""
        self.load_markets()
        order = {
            "symbol": self.market_id(symbol),
            "side": side.upper(),
            "type": type.upper(),
            "quantity": self.amount_to_precision(symbol, amount),
            **(params or {}),
        }
        # In ccxt the price of a market order is only an estimate.
        if price is not None and order["type"] not in ("MARKET", "STOP"):
            order["price"] = self.price_to_precision(symbol, price)
        if self.take_stop_price(symbol, order):
            stops = {"MARKET": "STOP", "LIMIT": "STOP_LIMIT"}
            order["type"] = stops.get(order["type"], order["type"])
        if order.get("timeInForce") == "PO":
            order |= {"timeInForce": "DAY", "postOnly": True}
        if order.get("displayQuantity") is not None:
            order["displayQuantity"] = self.amount_to_precision(symbol, order["displayQuantity"])
        return self.parse_order(self.ask_signed("POST", "order", order))

    def take_stop_price(self, symbol: str, terms: Json) -> bool:
        """Gives a stop price the API's name, and says if there is one."""
        named = [terms.pop(name, None) for name in ("triggerPrice", "stopPrice", "stopLossPrice")]
        prices = {self.price_to_precision(symbol, price) for price in named if price is not None}
        if len(prices) > 1:
            raise errors.InvalidOrder(f"{self.id} takes one stop price for an order")
        terms.update(("stopPrice", price) for price in prices)
        return bool(prices)

    def edit_order(
        self,
        id: str | None,
        symbol: str,
        type: str,
        side: str,
        amount: Num = None,
        price: Num = None,
        params: Json | None = None,
    ) -> Order:
        """Returns the replacement, which has a new id. Terms that are not given stay."""
        self.load_markets()
        path, terms = order_path(id, params)
        old: Json = {**self.parse_order(self.ask_signed("GET", path))}
        asked = {"symbol": self.market(symbol)["symbol"], "type": type, "side": side}
        for name, value in asked.items():
            if value is not None and value.lower() != old[name].lower():
                raise errors.InvalidOrder(f"{self.id} cannot change an order's {name}; cancel it")
        self.take_stop_price(symbol, terms)
        if amount is not None:
            terms.setdefault("quantity", self.amount_to_precision(symbol, amount))
        if price is not None and old["type"] != "market":
            terms.setdefault("price", self.price_to_precision(symbol, price))
        return self.parse_order(self.ask_signed("PUT", path, terms))

    def cancel_order(
        self, id: str | None, symbol: str | None = None, params: Json | None = None
    ) -> Order:
        """A cancel lowers risk, so other params than clientOrderId do not make it fail."""
        self.load_markets()
        return self.parse_order(self.ask_signed("DELETE", order_path(id, params)[0]))

    def cancel_all_orders(
        self, symbol: str | None = None, params: Json | None = None
    ) -> list[Order]:
        """Returns id and status of each order: `canceled`, or `open` if it cannot be canceled."""
        ids = self.ask_signed("DELETE", "orders", self.part(symbol, None, None, params))
        return [
            self.safe_order({"id": id, "symbol": symbol, "status": status, "info": {"orderId": id}})
            for status in ("canceled", "open")
            for id in ids[status]
        ]

    def fetch_order(
        self, id: str | None, symbol: str | None = None, params: Json | None = None
    ) -> Order:
        path, rest = order_path(id, params)
        refuse(rest.keys() - {"clientOrderId"})
        self.load_markets()
        return self.parse_order(self.ask_signed("GET", path))

    def fetch_orders(
        self,
        symbol: str | None = None,
        since: int | None = None,
        limit: int | None = None,
        params: Json | None = None,
    ) -> list[Order]:
        """Oldest first; without `limit` all of them."""
        query = self.part(symbol, since, PAGE if since is None else page_size(limit), params)
        rows = self.pages("orders", query, rows="orders", cursor="next", sent_as="after")
        return [self.parse_order(row) for row in select(rows, since, limit)]

    def fetch_open_orders(
        self,
        symbol: str | None = None,
        since: int | None = None,
        limit: int | None = None,
        params: Json | None = None,
    ) -> list[Order]:
        return self.fetch_orders(symbol, since, limit, {"open": "true", **(params or {})})

    def fetch_my_trades(
        self,
        symbol: str | None = None,
        since: int | None = None,
        limit: int | None = None,
        params: Json | None = None,
    ) -> list[Trade]:
        """Oldest first, without busted ones; without `limit` all of them."""
        query = self.part(symbol, since, PAGE if since is None else page_size(limit), params)
        rows = self.pages("execution", query, "executions", cursor="nextCursor", sent_as="cursor")
        rows = select((row for row in rows if not row["busted"]), since, limit)
        return [self.parse_trade(row) for row in rows]

    # Answers in ccxt's form

    def omit_none(self, params: Json) -> Json:
        return {name: value for name, value in params.items() if value is not None}

    def market_of(self, row: Json) -> MarketInterface:
        """The market of an order or trade. Its symbol may have changed, or passed to another."""
        id = row["instrumentId"]
        if id not in self.options.get("instruments", {}):
            self.load_markets(reload=True)
        known = self.options["instruments"]
        if id not in known:
            # A retired instrument has no market.
            known[id] = self.safe_market_structure({"symbol": row.get("symbol")})
        return known[id]

    def set_markets(self, markets: Any, currencies: Any = None) -> Json:
        markets = super().set_markets(markets, currencies)
        by_id = {market["info"]["instrumentId"]: market for market in markets.values() if market}
        self.options.setdefault("instruments", {}).update(by_id)
        return markets

    def parse_market(self, market: Json) -> Market:
        base, quote = market["symbol"], market["settlementCurrency"]
        lot, tick = float(market["lotSize"]), float(market["tickSize"])
        return self.safe_market_structure(
            {
                "id": base,
                "symbol": f"{base}/{quote}",
                "base": base,
                "quote": quote,
                "baseId": base,
                "quoteId": quote,
                "type": "spot",
                "spot": True,
                "active": market["phase"] not in (None, "HALTED", "CLOSED"),
                "precision": {"amount": lot, "price": tick},
                "limits": {"amount": {"min": lot, "max": 999_999.0}},
                "info": market,
            }
        )

    def parse_ticker(self, ticker: Json, market: Market = None) -> Ticker:
        bid, bid_volume = ticker["bid"] or (None, None)
        ask, ask_volume = ticker["ask"] or (None, None)
        return self.safe_ticker(
            {
                "symbol": self.safe_symbol(ticker["symbol"], market),
                "last": ticker["last"],
                "open": ticker["open"],
                "high": ticker["high"],
                "low": ticker["low"],
                "previousClose": ticker["previous"],
                "baseVolume": ticker["volume"],
                "quoteVolume": ticker["turnover"],
                "vwap": ticker["vwap"],
                "bid": bid,
                "bidVolume": bid_volume,
                "ask": ask,
                "askVolume": ask_volume,
                "info": ticker,
            }
        )

    def parse_trade(self, trade: Json, market: Market = None) -> Trade:
        market = self.market_of(trade)
        side, liquidity = trade["side"], trade.get("liquidity")
        fee = {"cost": trade["fee"], "currency": trade["feeCurrency"]} if "fee" in trade else None
        fields = {
            "id": trade.get("executionId") or trade["id"],
            "order": trade.get("orderId"),
            "timestamp": trade["time"],
            "datetime": self.iso8601(trade["time"]),
            "symbol": market["symbol"],
            "side": side and side.lower(),
            "takerOrMaker": liquidity.lower() if liquidity in ("MAKER", "TAKER") else None,
            "price": trade["price"],
            "amount": trade["quantity"],
            "info": trade,
            "fee": fee,
        }
        return self.safe_trade(fields, market)

    def parse_order(self, order: Json, market: Market = None) -> Order:
        market = self.market_of(order)
        fields = {
            "id": order["orderId"],
            "clientOrderId": order["clientOrderId"],
            "timestamp": order["time"],
            "datetime": self.iso8601(order["time"]),
            "symbol": market["symbol"],
            "side": order["side"].lower(),
            "type": "market" if order["price"] is None else "limit",
            "triggerPrice": order.get("stopPrice"),
            "timeInForce": order["timeInForce"],
            "postOnly": order["postOnly"],
            "price": order["price"],
            "average": order["averagePrice"],
            "amount": order["quantity"],
            "filled": order["executedQuantity"],
            "status": STATUSES[order["status"]],
            "trades": order.get("fills"),
            "info": order,
        }
        if fields["status"] == "open":
            fields["remaining"] = order["remainingQuantity"]
        return self.safe_order(fields, market)
