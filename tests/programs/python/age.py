"""The age of a live strategy's view and the wait of its timers, on an injected clock."""

import logging
import unittest
from collections.abc import Callable
from unittest import mock

from rialto._backlog import Backlog

# The last age in ticks, and whether each logged line was a warning of old books.
Outcome = tuple[int, list[bool]]


def minute(step: Callable[[Backlog, int], None]) -> Outcome:
    """Runs a minute in ticks of 100 ms."""
    backlog = Backlog((1, 0))
    with mock.patch.object(logging.getLogger("rialto"), "warning") as log:
        for tick in range(1, 601):
            step(backlog, tick)
            backlog.watch(tick / 10)
    return round(backlog.age(60) * 10), ["s old" in it.args[0] for it in log.call_args_list]


def quiet(has_heartbeat: Callable[[int], bool]) -> Outcome:
    return minute(lambda it, tick: it.add([], (1, tick / 10)) if has_heartbeat(tick) else None)


def busy(takes_message: Callable[[int], bool]) -> Outcome:
    def step(backlog: Backlog, tick: int) -> None:
        backlog.add([b"A"], (tick, tick / 10))
        if takes_message(tick):
            backlog.pop()

    return minute(step)


def fired(speed: int, due: list[int]) -> list[int]:
    """The ticks of 125 ms at which timers fire.

    The strategy begins 100 messages behind, gets one more in each tick, and takes `speed` of them.
    """
    backlog, ticks = Backlog((1, 0)), []
    backlog.add([b"A"] * 100, (1, 0))
    for tick in range(1, 601):
        backlog.add([b"A"], (100 + tick, tick / 8))
        while due and due[0] <= tick and not backlog.holds_timer(due[0] / 8, tick / 8, False):
            backlog.fired_at, due = tick / 8, due[1:]
            ticks.append(tick)
        for _ in range(min(speed, len(backlog.messages))):
            backlog.pop()
    return ticks


class Timers(unittest.TestCase):
    def test_a_timer_waits_for_the_messages_before_it_and_for_no_later_one(self) -> None:
        self.assertEqual(fired(4, [1]), [26])

    def test_each_timer_waits_five_seconds_at_most(self) -> None:
        self.assertEqual(fired(1, [1, 1, 20, 80]), [41, 41, 60, 120])


class Age(unittest.TestCase):
    def test_a_quiet_market_that_loses_a_heartbeat_is_current(self) -> None:
        self.assertEqual(quiet(lambda tick: tick % 10 == 0 and tick != 50), (0, []))

    def test_each_silence_gets_one_warning(self) -> None:
        self.assertEqual(quiet(lambda tick: tick in range(200, 400, 10))[1], [True, False, True])

    def test_the_warning_does_not_flap_at_the_threshold(self) -> None:
        self.assertEqual(quiet(lambda tick: tick % 32 == 0)[1], [True])

    def test_a_short_backlog_that_never_empties_is_current(self) -> None:
        self.assertEqual(busy(lambda tick: tick > 6), (5, []))

    def test_a_slow_strategy_is_as_old_as_its_next_message(self) -> None:
        self.assertEqual(busy(lambda tick: tick % 2 == 0), (299, [True]))

    def test_heartbeats_after_a_gap_renew_nothing(self) -> None:
        self.assertEqual(minute(lambda it, tick: it.add([], (2, tick / 10))), (600, [True]))

    def test_the_books_do_not_age_after_the_day(self) -> None:
        self.assertEqual(minute(lambda it, _: setattr(it, "is_complete", True)), (0, []))


unittest.main()
