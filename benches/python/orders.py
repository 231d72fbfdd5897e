"""Times orders through the Python package on a live venue, next to a plain socket in Python.

Each order rests, and is canceled once it is accepted. The package keeps its orders and follows the
feed meanwhile. The floor sends the same requests, each with a system call of its own as the package
does, and only counts the answers. The package also runs within `batch`, and without the feed. All
take turns on the port of RIALTO_CREDENTIALS, and nobody else may trade.
"""

import argparse
import json
import os
import socket
import statistics
import struct
import time
from collections.abc import Iterator
from contextlib import nullcontext
from dataclasses import dataclass
from pathlib import Path

import rialto
from rialto import itch, ouch

# SoupBinTCP packets with an Enter Order and a Cancel Order of OUCH 5.0.
ENTER = struct.Struct(">H2sIcI8sQ5s14sH")
CANCEL = struct.Struct(">H2sII")
# The place of the user reference number in a packet with an Accepted or an Account Query's answer.
NUMBER = slice(10, 14)


@dataclass(frozen=True)
class Load:
    """Bids for one share each, of which `in_flight` are open or unanswered at a time."""

    symbol: str
    price: int
    orders: int
    in_flight: int


def time_package(load: Load, *, batch: bool = False, feed: bool = True) -> float:
    """Seconds until the last order is canceled, and has left the feed if there is one."""
    with rialto.connect(feed=feed) as venue, venue.batch() if batch else nullcontext():
        start = time.perf_counter()
        for _ in range(load.in_flight):
            venue.enter("B", 1, load.symbol, load.price)
        entered = load.in_flight
        canceled = deleted = 0
        for event in venue:
            if type(event) is ouch.Accepted:
                venue.cancel(venue.orders[event.number])
            elif type(event) is ouch.Canceled:
                canceled += 1
                if entered < load.orders:
                    venue.enter("B", 1, load.symbol, load.price)
                    entered += 1
            elif type(event) is itch.OrderDelete:
                deleted += 1
            elif type(event) in (ouch.Rejected, ouch.Executed):
                raise SystemExit(f"an order did not rest: {event}; choose another price")
            if canceled == load.orders and (deleted >= load.orders or not feed):
                return time.perf_counter() - start
    raise SystemExit("the trading day has ended; start the next one")


def packets_of(connection: socket.socket) -> Iterator[bytes]:
    with connection.makefile("rb") as reader:
        while size := reader.read(2):
            yield reader.read(int.from_bytes(size, "big"))


def log_in() -> socket.socket:
    """Opens a session that begins with its next message, and sends an Account Query."""
    credentials = json.loads(Path(os.environ["RIALTO_CREDENTIALS"]).read_bytes())
    host, port = credentials["ouch"]["address"].split(":")
    user = credentials["ouch"]["user"]
    connection = socket.create_connection((host, int(port)))
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    for packet in f"L{user:6}{credentials['secrets'][user]:10}{'':10}{0:20}", "UQ":
        connection.sendall(len(packet).to_bytes(2, "big") + packet.encode())
    return connection


def time_floor(load: Load) -> float:
    """As `time_package`, for a symbol whose prices have the feed's decimals."""
    with log_in() as connection:
        packets = packets_of(connection)
        first = int.from_bytes(next(it for it in packets if it[:2] == b"SQ")[NUMBER], "big")
        terms = b"B", 1, load.symbol.encode().ljust(8), load.price, b"0YANN", b" " * 14, 0
        start = time.perf_counter()
        for number in range(first, first + load.in_flight):
            connection.sendall(ENTER.pack(ENTER.size - 2, b"UO", number, *terms))
        entered = load.in_flight
        canceled = 0
        for packet in packets:
            kind = packet[:2]
            if kind == b"SA":
                number = int.from_bytes(packet[NUMBER], "big")
                connection.sendall(CANCEL.pack(CANCEL.size - 2, b"UX", number, 0))
            elif kind == b"SC":
                canceled += 1
                if canceled == load.orders:
                    return time.perf_counter() - start
                if entered < load.orders:
                    connection.sendall(ENTER.pack(ENTER.size - 2, b"UO", first + entered, *terms))
                    entered += 1
            elif kind in (b"SJ", b"SE"):
                raise SystemExit("an order of the floor did not rest; choose another price")
    raise SystemExit("the venue has closed the connection; see its log")


def measure(load: Load, rounds: int) -> dict[str, float]:
    """The medians of the rounds. Each ratio is taken within its round."""
    package: list[float] = []
    batch: list[float] = []
    without_feed: list[float] = []
    floor: list[float] = []
    for _ in range(rounds):
        package.append(time_package(load))
        batch.append(time_package(load, batch=True))
        without_feed.append(time_package(load, feed=False))
        floor.append(time_floor(load))

    def over_floor(times: list[float]) -> float:
        ratios = [ours / bare for ours, bare in zip(times, floor, strict=True)]
        return round(statistics.median(ratios), 2)

    return {
        "in_flight": load.in_flight,
        "package_per_s": round(load.orders / statistics.median(package)),
        "floor_per_s": round(load.orders / statistics.median(floor)),
        "time_over_floor": over_floor(package),
        "batch_over_floor": over_floor(batch),
        "without_feed_over_floor": over_floor(without_feed),
    }


def positive(text: str) -> int:
    if int(text) < 1:
        raise argparse.ArgumentTypeError("it must be at least 1")
    return int(text)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("symbol")
    parser.add_argument("price", type=positive, help="of a bid that rests; 24.00 is 240000")
    parser.add_argument("--orders", type=positive, default=5_000, help="in each round")
    parser.add_argument("--rounds", type=positive, default=5)
    arguments = parser.parse_args()
    for in_flight in 1, min(256, arguments.orders):
        load = Load(arguments.symbol, arguments.price, arguments.orders, in_flight)
        print(json.dumps(measure(load, arguments.rounds)), flush=True)


if __name__ == "__main__":
    main()
