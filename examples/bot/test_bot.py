"""Tests the bot against a whole exchange, a new one for each test: `pytest examples/bot`."""

from collections.abc import Callable, Iterator

import pytest
import rialto
from bot import Bot


@pytest.fixture
def sandbox() -> Iterator[rialto.Sandbox]:
    with rialto.Sandbox(rate=0) as sandbox:
        yield sandbox


def run(bot: Bot, until: Callable[[], object]) -> None:
    """Gives the bot its events until a condition holds, and its orders are answered."""
    bot.venue.after(60)
    for event in bot.venue:
        assert not isinstance(event, rialto.Timer), "the condition never held"
        bot.handle(event)
        if until() and all(it.reference for it in bot.venue.orders.values() if it.open):
            return


def test_the_stop_loss_sells_after_a_failover(sandbox: rialto.Sandbox) -> None:
    with sandbox.connect("USR2") as other:
        other.enter("S", 100, "GLAS", 840_000)
    with sandbox.connect() as venue:
        bot = Bot(venue, "GLAS", 100, 840_000)
        run(bot, until=lambda: venue.positions["GLAS"] == 100)

        sandbox.fault("failover")
        with sandbox.connect("USR2") as other:
            other.enter("B", 200, "GLAS", 820_000)
            other.enter("S", 1, "GLAS", 820_000)
        run(bot, until=lambda: venue.positions["GLAS"] == 0)
    assert not venue.orders


def test_the_bot_reports_a_halt(sandbox: rialto.Sandbox) -> None:
    sandbox.fault("halt GLAS")
    with sandbox.connect() as venue:
        bot = Bot(venue, "GLAS", 100, 840_000)
        run(bot, until=lambda: bot.error)
    assert "halted" in str(bot.error)
