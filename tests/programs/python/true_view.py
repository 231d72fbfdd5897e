"""A live strategy's view is true, or it gets an error."""

import itertools
import signal
import time
import unittest
from unittest import mock

import rialto
from sandbox import ASK, BID, crowd, fault, quote


class TrueView(unittest.TestCase):
    def setUp(self) -> None:
        signal.signal(signal.SIGINT, signal.default_int_handler)
        fault("delay USER 0")
        self.venue = rialto.connect()
        self.addCleanup(self.venue.close)
        self.before = self.venue.positions["GLAS"]

    def bought(self) -> int:
        return self.venue.positions["GLAS"] - self.before

    def test_each_missed_timer_fires_after_the_fills_before_it(self) -> None:
        start = self.venue.now
        for _ in range(20):
            self.venue.after(0)
        fault("delay USER 10")
        fault("cut USER")
        time.sleep(0.1)
        timers = (it for it in self.venue if isinstance(it, rialto.Timer))
        for _ in range(20):
            self.assertGreater(next(timers).time, start + 100_000_000)
            if self.bought() < 500:
                self.venue.enter("B", 100, "GLAS", ASK)
        self.venue.close()
        self.assertEqual(self.bought(), 500)

    def test_timers_wait_for_a_venue_that_is_silent_on_an_open_connection(self) -> None:
        fault("delay USER 100")
        self.venue.after(0)
        timers = (it for it in self.venue if isinstance(it, rialto.Timer))
        for _ in range(20):
            next(timers)
            if self.bought() < 500:
                self.venue.enter("B", 100, "GLAS", ASK)
            self.venue.after(0.001)
        self.venue.close()
        self.assertEqual(self.bought(), 500)

    def test_a_missed_timer_sees_the_books_of_its_time(self) -> None:
        self.venue.after(0)
        crowd()
        next(it for it in self.venue if isinstance(it, rialto.Timer))
        self.assertEqual(self.venue.books["GLAS"].bids[800000], 100)

    def test_an_unread_feed_is_a_warning_until_the_books_are_current(self) -> None:
        clock = time.monotonic
        timers = (it for it in self.venue if isinstance(it, rialto.Timer))
        with mock.patch("time.monotonic", lambda: clock() + 3), self.assertLogs("rialto") as logs:
            self.assertGreater(self.venue.age, 3)
            while not any("current again" in it for it in logs.output):
                self.assertLess(self.venue.age, 60)
                self.venue.after(0.1)
                next(timers)
        self.assertIn("s old", logs.output[0])

    def test_ctrl_c_within_an_update_loses_no_event(self) -> None:
        decode = rialto.ouch.decode

        def interrupted(message: bytes) -> rialto.ouch.Message:
            signal.raise_signal(signal.SIGINT)
            return decode(message)

        self.venue.enter("B", 100, "GLAS", ASK)
        for kind in rialto.ouch.Accepted, rialto.ouch.Executed:
            with mock.patch("rialto.ouch.decode", interrupted):
                self.assertRaises(KeyboardInterrupt, list, self.venue)
            self.assertIsInstance(next(iter(self.venue)), kind)
        self.assertEqual(self.bought(), 100)
        self.venue.close()
        self.assertIs(signal.getsignal(signal.SIGINT), signal.default_int_handler)

    def test_a_torn_update_is_an_error_and_not_the_end_of_the_day(self) -> None:
        self.venue.enter("B", 100, "GLAS", ASK)
        with mock.patch("rialto.ouch.decode", side_effect=KeyboardInterrupt):
            self.assertRaises(KeyboardInterrupt, list, self.venue)
        self.assertRaisesRegex(rialto.RialtoError, "connect again", list, self.venue)
        with self.assertLogs("rialto") as logs:
            self.venue.close()
        self.assertIn("In doubt: order", logs.output[0])

    def test_leaving_sends_again_what_a_cut_has_lost(self) -> None:
        resting = self.venue.enter("B", 100, "GLAS", BID)
        fault("cut USER")
        self.venue.cancel(resting)
        self.venue.enter("B", 100, "GLAS", ASK)
        self.venue.close()
        self.assertEqual((resting.open, self.bought()), (0, 100))

    def test_a_cancel_ends_an_order_whatever_becomes_of_its_replace(self) -> None:
        orders: list[rialto.Order] = []
        for price, named, waits in itertools.product((790000, 790001), (0, 1), (False, True)):
            old = self.venue.enter("B", 10, "GLAS", 780000)
            pair = old, self.venue.replace(old, 10, price)
            while waits and all(it.open for it in pair):
                next(iter(self.venue))
            self.venue.cancel(pair[named])
            orders += pair
        self.venue.close()
        self.assertEqual([it for it in orders if it.open], [])

    def test_leaving_hears_the_fills_that_came_during_a_cut(self) -> None:
        order = self.venue.enter("B", 10, "GLAS", BID + 100)
        next(it for it in self.venue if order.reference)
        fault("cut USER")
        with rialto.connect(user="USR2") as other:
            other.enter("S", 10, "GLAS", BID + 100)
        self.venue.close()
        self.assertEqual(self.bought(), 10)

    def test_leaving_names_the_requests_in_doubt(self) -> None:
        self.venue.close()
        venue = rialto.connect(patience=0.2)
        venue.enter("B", 1, "GLAS", BID)
        fault("delay USER 60000")
        venue.cancel(order := venue.enter("B", 1, "GLAS", BID))
        words = f"In doubt: .*order {order.number}, cancel of order {order.number}"
        self.assertRaisesRegex(rialto.RialtoError, words, venue.close)

    def test_the_first_of_two_programs_on_a_port_gets_an_error(self) -> None:
        with rialto.connect() as second:
            self.assertRaisesRegex(rialto.RialtoError, "another program", list, self.venue)
            self.assertRaises(rialto.RialtoError, self.venue.enter, "B", 1, "GLAS", ASK)
            order = second.enter("B", 100, "GLAS", ASK)
        self.assertEqual(order.filled, 100)

    def test_a_program_that_is_replaced_during_a_long_pause_stays_away(self) -> None:
        clock = time.monotonic
        with rialto.connect() as second:
            with mock.patch("time.monotonic", lambda: clock() + 20):
                self.assertRaisesRegex(rialto.RialtoError, "another program", list, self.venue)
            with self.assertNoLogs("rialto"):
                order = second.enter("B", 100, "GLAS", ASK)
                next(it for it in second if order.filled)

    def test_a_price_of_none_is_no_market_order(self) -> None:
        with self.assertRaisesRegex(ValueError, "rialto.MARKET"):
            self.venue.enter("B", 1, "GLAS", None)
        self.venue.enter("B", 2, "GLAS", rialto.MARKET)
        self.venue.close()
        self.assertEqual(self.bought(), 2)

    def test_the_reference_names_the_order_in_the_feed_after_each_replace(self) -> None:
        order, book = self.venue.enter("B", 200, "GLAS", 810000), self.venue.books["GLAS"]
        for shares, price in (100, 810000), (50, 810000), (60, 810000), (10, 820000):
            order = self.venue.replace(order, shares, price)
            next(it for it in self.venue if order.reference and book.bids.get(price) == shares)
            self.assertEqual(self.venue.books.orders[order.reference], (book, "B", price, shares))


quote()
unittest.main()
