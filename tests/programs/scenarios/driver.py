"""Carries out the commands of clients.txt with the Python package. driver.rs is its twin."""

import sys
from contextlib import ExitStack, suppress
from typing import Any

import rialto
from rialto import ouch

# Longer than the round trip of a replay.
TURN_SECONDS = 0.001
# The package's name for each option, and the type of its value.
OPTIONS = {
    "post_only": ("post_only", bool),
    "hidden": ("hidden", bool),
    "stop": ("stop_price", int),
    "display": ("display_shares", int),
    "account": ("account", int),
    "id": ("client_order_id", str),
    "good_for": ("good_for", int),
    "symbol": ("symbol", str),
    "side": ("side", str),
    "user": ("user", str),
    "no_feed": ("feed", lambda _: False),
}


def options(words: list[str]) -> dict[str, Any]:
    pairs = (word.partition("=") for word in words)
    return {OPTIONS[name][0]: OPTIONS[name][1](value or "yes") for name, _, value in pairs}


def price(word: str) -> Any:
    return rialto.MARKET if word == "market" else int(word)


def show(limit: int | None) -> str:
    return "market" if limit in (None, 0x7FFFFFFF) else str(limit)


def show_order(order: rialto.Order) -> str:
    fills = f" filled {order.filled} at {order.average_price:.1f}" if order.filled else ""
    return f"{order.side} {order.open} {order.symbol} at {show(order.price)}{fills}"


def listed(items: list[str]) -> str:
    return ", ".join(items) or "nothing"


class Client:
    def __init__(self, venue: rialto.Venue) -> None:
        self.venue = venue
        # As the guide teaches, a name stands for what the last replace has returned.
        self.orders: dict[str, rialto.Order] = {}
        self.names: dict[int, str] = {}
        self.heard: list[str] = []
        self.last_match = 0

    def name(self, name: str, order: rialto.Order) -> None:
        self.orders[name] = order
        self.names[order.number] = name

    def carry_out(self, command: list[str]) -> object:
        venue = self.venue
        match command:
            case ["enter", name, side, shares, symbol, limit, *more]:
                self.name(
                    name, venue.enter(side, int(shares), symbol, price(limit), **options(more))
                )
            case ["replace", name, shares, limit, *more]:
                order = self.orders[name]
                self.name(name, venue.replace(order, int(shares), price(limit), **options(more)))
            case ["reduce", name, shares]:
                venue.reduce(self.orders[name], int(shares))
            case ["cancel", name]:
                venue.cancel(self.orders[name])
            case ["cancel_all", *more]:
                venue.cancel_all(**options(more))
            case ["adopt", name]:
                self.name(name, next(iter(venue.orders.values())))
            case ["close"]:
                venue.close()
            case ["match"]:
                return self.last_match
            case ["position", symbol]:
                return venue.positions[symbol]
            case ["orders"]:
                return listed(sorted(map(show_order, venue.orders.values())))
            case ["hear"]:
                self.listen()
                answer = listed(self.heard)
                self.heard.clear()
                return answer
            case ["level", symbol, side, limit]:
                self.listen()
                return dict(venue.books[symbol].levels(side)).get(int(limit), 0)
            case _:
                raise AssertionError(f"no command {command}")
        return "ok"

    def listen(self) -> None:
        """Notes the answers to all requests so far."""
        self.venue.after(TURN_SECONDS)
        for it in self.venue:
            name = self.names.get(getattr(it, "number", 0), "?")
            match it:
                case rialto.Timer():
                    return
                case ouch.Accepted():
                    self.heard.append(f"accepted {name} {it.shares} at {show(it.price)}")
                case ouch.Replaced():
                    self.heard.append(f"replaced {name} {it.shares} at {show(it.price)}")
                case ouch.Executed():
                    self.last_match = it.match
                    self.heard.append(f"executed {name} {it.shares} at {it.price}")
                case ouch.Canceled():
                    self.heard.append(f"canceled {name} {it.shares} {it.reason}")
                case ouch.Rejected():
                    self.heard.append(f"rejected {name} 0x{it.reason:02X}")
                case ouch.CancelRejected():
                    self.heard.append(f"cancel-rejected {name}")
                case ouch.MassCanceled():
                    self.heard.append("mass-canceled")
                case ouch.BrokenTrade():
                    self.heard.append(f"broken {name}")
                case _ if name != "?":
                    self.heard.append(repr(it))


class Driver:
    def __init__(self) -> None:
        self.clients: dict[str, Client] = {}
        self.opened = ExitStack()

    def carry_out(self, name: str, command: list[str]) -> object:
        match command:
            case ["connect", *more]:
                self.clients[name] = Client(
                    self.opened.enter_context(rialto.connect(**options(more)))
                )
            case ["watch", port]:
                self.copies = self.opened.enter_context(rialto.DropCopy(user=port))
            case ["fill", symbol]:
                fills = (it for it in self.copies if isinstance(it.message, ouch.Executed))
                it = next(it for it in fills if it.symbol == symbol)
                return f"{it.port} {it.account} {it.side} {it.message.shares} at {it.message.price}"
            case ["leave"]:
                with suppress(rialto.RialtoError):
                    self.opened.close()
            case _:
                return self.clients[name].carry_out(command)
        return "ok"


def main() -> None:
    driver = Driver()
    with driver.opened:
        for line in sys.stdin:
            name, *command = line.split()
            try:
                answer = driver.carry_out(name, command)
            except (rialto.RialtoError, ValueError) as error:
                answer = f"error: {error}"
            print("answer:", answer, flush=True)


main()
