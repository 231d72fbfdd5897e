"""What a broker needs of the package besides plain orders, for pytest."""

import json
import os
import socket
import struct
import subprocess
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any
from unittest import mock

import pytest
import rialto
from rialto import MARKET, RialtoError, Sandbox, itch, ouch

ROOT = Path(__file__).parents[3]
CENTS_MARKET = """
currency = [{ code = "EUR", cash_decimals = 2 }]
[[instrument]]
symbol = "VINO"
currency = "EUR"
price_decimals = 2
tick_size = "0.01"
reference_price = "50.00"
"""


@pytest.fixture
def sandbox() -> Iterator[Sandbox]:
    with Sandbox("--no-page", rate=0) as sandbox:
        yield sandbox


def until(venue: rialto.Venue, is_true: Callable[[rialto.Event], object]) -> Any:
    venue.after(60, is_true)
    for event in venue:
        assert type(event).__name__ != "Unknown", event
        assert event != (venue.now, is_true), "it did not happen"
        if is_true(event):
            return event
    raise AssertionError("the day ended")


def hear(venue: rialto.Venue, kind: type) -> Any:
    return until(venue, lambda it: isinstance(it, kind))


def operate(sandbox: Sandbox, command: str) -> None:
    config = f"--config={sandbox.directory}/node.toml"
    subprocess.run([os.environ["RIALTO_PROGRAM"], "market", command, config], check=True)


def test_every_message_of_the_references_is_decoded() -> None:
    answers = (ROOT / "docs/reference/ouch.md").read_text().split("| from the exchange |")[1]
    for row in answers.split("\n\n")[0].splitlines()[2:]:
        _, names, size, *_ = row.split("|")
        for kind in names.split(":")[0].split("`")[1::2]:
            message = kind.encode().ljust(int(size), b"\0") + bytes([0, 3, 2, 28, 7])
            assert type(ouch.decode(message)).__name__ != "Unknown", kind
            assert kind == "S" or rialto._options.of(message) == {28: b"\7"}, kind
    collar = struct.pack(">cHQ8sIIII", b"J", 1, 2, b"GLAS    ", 50, 55, 45, 3)
    assert itch.decode(collar) == itch.AuctionCollar(1, 2, "GLAS", 50, 55, 45, 3)


def test_the_reference_of_an_iceberg_follows_its_parts(sandbox: Sandbox) -> None:
    with sandbox.connect() as maker, sandbox.connect("USR2") as taker:
        order = maker.enter("B", 400, "GLAS", 840_000, display_shares=100)
        first = hear(maker, ouch.Accepted).reference
        taker.enter("S", 150, "GLAS", 840_000)
        restated = hear(maker, ouch.Restated)
        assert (restated.shares, restated.reference) == (100, order.reference)
        assert order.reference != first
        smaller = maker.replace(order, 300, 840_000)
        until(maker, lambda _: smaller.reference in maker.books.orders)
        assert smaller.reference == restated.reference
    with sandbox.connect() as again:
        assert [it.reference for it in again.orders.values()] == [restated.reference]


def test_a_pending_cancel_is_answered_and_ends_the_order_after_its_auction(
    sandbox: Sandbox,
) -> None:
    with sandbox.connect() as venue:
        order = venue.enter("B", 10, "GLAS", 840_000, auction="close")
        hear(venue, ouch.Accepted)
        sandbox.set_phase("closing-auction")
        venue.cancel(order)
        assert hear(venue, ouch.CancelPending).number == order.number
        assert order.open and order.is_canceling and not venue._unanswered()
        sandbox.set_phase("closed")
        until(venue, lambda _: not order.open)


def test_a_rejected_modify_leaves_a_pending_cancel_pending(sandbox: Sandbox) -> None:
    def modify() -> None:
        # Only another program on the port sends these, but its answers are in the port's history.
        with venue._guard.lock:
            venue._link.send(venue.now, struct.pack(">cIcIH", b"M", order.number, b"B", 5, 0))
        venue._link.deliver()
        assert hear(venue, ouch.CancelRejected).number == order.number

    with sandbox.connect() as venue:
        order = venue.enter("B", 10, "GLAS", 840_000, auction="close")
        hear(venue, ouch.Accepted)
        sandbox.set_phase("closing-auction")
        modify()
        assert (order.open, order.is_canceling) == (10, False)
        venue.cancel(order)
        hear(venue, ouch.CancelPending)
        modify()
        assert (order.open, order.is_canceling) == (10, True)


def test_a_bust_changes_the_filled_shares_of_every_successor(sandbox: Sandbox) -> None:
    with sandbox.connect() as maker, sandbox.connect("USR2") as taker:
        orders = [maker.enter("B", 100, "GLAS", 840_000)]
        matches = []
        for shares, price in (10, 840_100), (20, 840_200):
            until(maker, lambda _: orders[-1].reference)
            taker.enter("S", shares, "GLAS", MARKET)
            matches.append(hear(maker, ouch.Executed).match)
            orders.append(maker.replace(orders[-1], 100, price))
        hear(maker, ouch.Replaced)
        assert [it.filled for it in orders] == [10, 30, 30]
        for match, filled in (matches[1], [10, 10, 10]), (matches[0], [0, 0, 0]):
            sandbox.fault("bust", match)
            hear(maker, ouch.BrokenTrade)
            assert [it.filled for it in orders] == filled
    with sandbox.connect() as again:
        assert [it.filled for it in again.orders.values()] == [0]


def test_a_mass_cancel_ends_the_orders_that_it_names_although_a_cut_loses_it(
    sandbox: Sandbox,
) -> None:
    with sandbox.connect() as venue:
        terms = [("B", "GLAS", 800_000), ("S", "GLAS", 900_000), ("B", "SALT", 200_000)]
        orders = [venue.enter(side, 1, symbol, price) for side, symbol, price in terms]
        venue.cancel_all("NOPE")
        assert hear(venue, ouch.Rejected).reason == 0x17
        venue.cancel_all("GLAS", side="S")
        assert hear(venue, ouch.MassCanceled).symbol == "GLAS"
        hear(venue, ouch.Canceled)
        assert [it.open for it in orders] == [1, 0, 1]
        with pytest.raises(ValueError, match="1 to 8 ASCII"):
            venue.cancel_all("")
        sandbox.fault("cut USER")
        venue.cancel_all(whole_firm=True)
        later = venue.enter("B", 1, "GLAS", 800_000)
    assert list(venue.orders.values()) == [later]


def test_a_drop_copy_has_the_whole_day_with_prices_in_the_feeds_unit(tmp_path: Path) -> None:
    (file := tmp_path / "market.toml").write_text(CENTS_MARKET)
    with Sandbox("--no-page", market=file, rate=0) as sandbox:
        with sandbox.connect() as maker:
            order = maker.enter("B", 30, "VINO", 500_000)
        with pytest.raises(RialtoError, match="USER is a port for orders"):  # noqa: SIM117
            with rialto.DropCopy(sandbox.credentials, user="USER") as wrong:
                list(wrong)
        with rialto.DropCopy(sandbox.credentials, user="UCOPY") as copies:
            with sandbox.connect("USR2") as taker:
                taker.enter("S", 10, "VINO", 500_000)
            fill = next(it for it in copies if isinstance(it.message, ouch.Executed))
            assert fill[:4] == ("USER", 0, 101, "VINO")
            assert (fill.message.number, fill.message.price) == (order.number, 500_000)
            operate(sandbox, "day-end")
            assert [type(it.message) for it in copies][-2:] == [ouch.Canceled, ouch.SystemEvent]


def test_parked_orders_are_canceled_between_two_days(sandbox: Sandbox) -> None:
    with sandbox.connect() as venue:
        venue.enter("B", 1, "GLAS", 800_000)
        for shares, symbol in (2, "GLAS"), (3, "GLAS"), (4, "SALT"):
            venue.enter("B", shares, symbol, 200_000, time_in_force="gtc")
    operate(sandbox, "day-end")
    with pytest.raises(RialtoError, match="has ended; connect again when a trading day is open"):
        rialto.Feed(sandbox.credentials)
    with rialto.connect(sandbox.credentials, parked=True) as night:
        assert [it.open for it in night.orders.values()] == [2, 3, 4]
        sandbox.fault("cut USER")
        night.cancel(next(iter(night.orders.values())))
        night.cancel_all("SALT")
        until(night, lambda _: [it.open for it in night.orders.values() if it.open] == [3])
        operate(sandbox, "day-start")
        list(night)
    with sandbox.connect() as venue:
        assert [it.open for it in venue.orders.values()] == [3]


def test_a_number_of_the_last_day_never_cancels_an_order_of_the_next(sandbox: Sandbox) -> None:
    with sandbox.connect() as venue:
        order = venue.enter("B", 1, "GLAS", 800_000, time_in_force="gtc")
    operate(sandbox, "day-end")
    with rialto.connect(sandbox.credentials, parked=True) as night:
        sandbox.fault("cut USER")
        operate(sandbox, "day-start")
        # The new day's stream gets longer than the old one, so the login is accepted.
        with sandbox.connect() as venue:
            for _ in range(20):
                venue.enter("B", 1, "GLAS", 800_000)
        # A node that has started from a snapshot may know of no login.
        no_login = mock.patch("rialto._session.last_login", return_value=0)
        with no_login, pytest.raises(RialtoError, match="the next trading day has begun"):
            night.cancel(night.orders[order.number])
            list(night)
    with sandbox.connect() as venue:
        assert len(venue.orders) == 21


@pytest.fixture
def nobody() -> Iterator[list[str]]:
    """An address that refuses connections, and one that takes them and says nothing."""
    with ExitStack() as opened:
        dead = opened.enter_context(socket.socket())
        dead.bind(("127.0.0.1", 0))
        silent = opened.enter_context(socket.create_server(("127.0.0.1", 0)))
        yield [f"127.0.0.1:{it.getsockname()[1]}" for it in (dead, silent)]


def test_lists_lead_past_dead_and_silent_addresses(sandbox: Sandbox, nobody: list[str]) -> None:
    given = json.loads(sandbox.credentials.read_text())
    for table, key in ("ouch", "address"), ("feed", "snapshots"), ("feed", "requests"):
        given[table][key] = ", ".join([*nobody, given[table][key]])
    with rialto.connect(given) as venue:
        sandbox.fault("failover")
        order = venue.enter("B", 1, "GLAS", 800_000)
        until(venue, lambda _: order.reference in venue.books.orders)
        sandbox.fault("drop 1")
        venue.cancel(order)
        until(venue, lambda _: not venue.books.orders)


def test_an_error_names_each_address_or_the_bad_one(nobody: list[str]) -> None:
    def connect(address: object) -> None:
        rialto.connect({"ouch": {"address": address, "user": "USER"}, "secrets": {"USER": "X"}})

    with pytest.raises(RialtoError, match=f"{nobody[0]}: .*refused; at {nobody[1]}: "):
        connect(nobody)
    for bad, named in ("", "''"), (f"{nobody[0]},", "''"), (f"host,{nobody[0]}", "'host'"):
        with pytest.raises(RialtoError, match=f"ouch.address .* HOST:PORT.*{named}"):
            connect(bad)


def test_the_order_of_another_port_never_stands_for_one_with_its_number(sandbox: Sandbox) -> None:
    with sandbox.connect() as buyer, sandbox.connect("USR2") as seller:
        bid = buyer.enter("B", 10, "GLAS", 800_000)
        offer = seller.enter("S", 77, "GLAS", 900_000)
        assert bid.number == offer.number
        with pytest.raises(ValueError, match="of another port or trading day"):
            seller.cancel(bid)
        with pytest.raises(ValueError, match="of another port or trading day"):
            seller.replace(bid, 5, 900_000)
        with pytest.raises(ValueError, match=r"venue.orders\[number\]"):
            seller.cancel(offer.number)
        buyer.cancel(bid)
    assert (bid.open, list(seller.orders.values()), offer.open) == (0, [offer], 77)
    with sandbox.connect("USR2") as again:
        again.cancel(offer)
    assert not again.orders


def test_a_padded_symbol_has_the_position_of_the_plain_one(sandbox: Sandbox) -> None:
    with sandbox.connect() as buyer, sandbox.connect("USR2") as seller:
        seller.enter("S", 10, "GLAS", 840_000)
        hear(seller, ouch.Accepted)
        for symbol in "GLAS", "GLAS  ":
            buyer.enter("B", 5, symbol, 840_000)
        with pytest.raises(ValueError, match="1 to 8 ASCII"):
            buyer.enter("B", 5, None, 840_000)
    assert dict(buyer.positions) == {"GLAS": 10}


def test_an_argument_of_the_wrong_type_is_named_and_sends_no_order(sandbox: Sandbox) -> None:
    terms = {"side": "B", "shares": 10, "symbol": "GLAS", "price": 800_000}
    mistakes = [
        ({"shares": True}, "shares must be an int"),
        ({"display_shares": True}, "display_shares must be an int"),
        ({"price": True}, r"a price \(25.10 is 251000\) must be an int"),
        ({"stop_price": True}, r"stop_price \(25.10 is 251000\) must be an int"),
        ({"symbol": ["GLAS"]}, "1 to 8 ASCII"),
        ({"price": None}, "empty side of a book or of a misspelled symbol"),
    ]
    with sandbox.connect() as venue:
        for mistake, message in mistakes:
            with pytest.raises(ValueError, match=message):
                venue.enter(**terms | mistake)
        order = venue.enter(**terms)
        with pytest.raises(ValueError, match="shares must be an int"):
            venue.replace(order, True, 800_000)
    assert (order.number, order.open, list(venue.orders.values())) == (1, 10, [order])


def test_replace_takes_the_same_integers_as_enter(sandbox: Sandbox) -> None:
    class Lots:
        def __index__(self) -> int:
            return 100

    with sandbox.connect() as venue:
        order = venue.replace(venue.enter("B", Lots(), "GLAS", 800_000), Lots(), 810_000)
    assert (order.open, order.price) == (100, 810_000)
