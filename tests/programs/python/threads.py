"""Tests of a `Venue` that threads share, for pytest."""

import os
import random
import resource
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

import pytest
import rialto
from rialto import MARKET, RialtoError, Sandbox, Venue, ouch
from rialto._live import Live
from rialto._soup import Soup

ROOT = Path(__file__).parents[3]
# Only ends a test that hangs.
TIMEOUT_SECONDS = 120
SYMBOLS = "GLAS", "SALT", "SILK"

pytestmark = pytest.mark.filterwarnings("error")


@pytest.fixture(scope="module")
def shared_sandbox() -> Iterator[Sandbox]:
    with Sandbox("--no-page", rate=0) as sandbox:
        yield sandbox


@pytest.fixture
def sandbox(shared_sandbox: Sandbox) -> Iterator[Sandbox]:
    """A sandbox without a delay or an order of USER, while threads change as often as they can."""
    shared_sandbox.fault("delay USER 0")
    with shared_sandbox.connect() as venue:
        for order in venue.orders.copy().values():
            venue.cancel(order)
    interval = sys.getswitchinterval()
    sys.setswitchinterval(1e-5)
    yield shared_sandbox
    sys.setswitchinterval(interval)


@pytest.fixture
def pool() -> Iterator[ThreadPoolExecutor]:
    with ThreadPoolExecutor(8) as pool:
        yield pool


def open_orders(venue: Venue) -> dict[int, tuple[str, int | None, int]]:
    return {it.number: (it.symbol, it.price, it.open) for it in venue.orders.values()}


def trade(venue: Venue, seed: int, rounds: int) -> list[rialto.Order]:
    """Enters, replaces and cancels bids. Returns those that must rest in the end."""
    choose = random.Random(seed)
    resting = []
    for _ in range(rounds):
        order = venue.enter("B", 1, choose.choice(SYMBOLS), 10_000)
        if choose.random() < 0.5:
            order = venue.replace(order, 2, 10_100)
        if choose.random() < 0.5:
            venue.cancel(order)
        else:
            resting.append(order)
    return resting


def follow(venue: Venue, numbers: list[int]) -> None:
    """Notes the number of each accepted request, until the venue is closed."""
    with pytest.raises(RialtoError, match="the venue is closed"):
        for event in venue:
            if isinstance(event, (ouch.Accepted, ouch.Replaced)):
                numbers.append(event.number)


@pytest.mark.parametrize("readers", [0, 1, 2])
@pytest.mark.parametrize("is_cut", [False, True])
def test_no_request_is_lost(
    sandbox: Sandbox, pool: ThreadPoolExecutor, readers: int, is_cut: bool
) -> None:
    heard: list[list[int]] = [[] for _ in range(readers)]
    with sandbox.connect(patience=TIMEOUT_SECONDS) as venue:
        following = [pool.submit(follow, venue, numbers) for numbers in heard]
        trading = [pool.submit(trade, venue, seed, 150) for seed in range(4)]
        resting = trade(venue, 4, 20)
        if is_cut:
            sandbox.fault("cut USER")
        resting += trade(venue, 5, 20)
        resting += [order for it in trading for order in it.result(TIMEOUT_SECONDS)]
    for it in following:
        it.result(TIMEOUT_SECONDS)

    assert all(numbers == sorted(numbers) for numbers in heard)
    assert sum(map(len, heard)) == len(set().union(*heard)), "an event came twice"
    assert sorted(venue.orders) == sorted(it.number for it in resting)
    with sandbox.connect() as again:
        assert open_orders(again) == open_orders(venue)


def test_a_timer_counts_from_its_call_while_another_thread_waits(
    sandbox: Sandbox, pool: ThreadPoolExecutor
) -> None:
    with sandbox.connect() as venue:
        venue.after(0)
        timers = (it for it in venue if isinstance(it, rialto.Timer))
        next(timers)
        waiting = pool.submit(next, timers)
        # In a quiet market, the last event is then older than the timer is long.
        time.sleep(2)
        began = time.monotonic()
        venue.after(1)
        waiting.result(TIMEOUT_SECONDS)
        assert time.monotonic() - began > 0.9


def test_closing_ends_the_wait_of_another_thread_and_refuses_later_requests(
    sandbox: Sandbox, pool: ThreadPoolExecutor
) -> None:
    with sandbox.connect() as venue:
        order = venue.enter("B", 1, "GLAS", 10_000)
        next(it for it in venue if order.reference)
        waiting = pool.submit(list, venue)
        closing = pool.submit(venue.close)
        with pytest.raises(RialtoError, match="the venue is closed"):
            waiting.result(TIMEOUT_SECONDS)
        closing.result(TIMEOUT_SECONDS)
    assert signal.getsignal(signal.SIGINT) is signal.default_int_handler
    for request in (
        lambda: venue.enter("B", 1, "GLAS", 10_000),
        lambda: venue.enter("B", 1, "SALT", 10_000),
        lambda: venue.replace(order, 2, 10_000),
        lambda: venue.cancel(order),
    ):
        with pytest.raises(RialtoError, match="the venue is closed"):
            request()

    with rialto.Feed(sandbox.credentials) as feed:
        waiting = pool.submit(list, feed)
    with pytest.raises(RialtoError, match="the feed is closed"):
        waiting.result(TIMEOUT_SECONDS)


def test_each_order_that_races_with_close_rests_or_raises(
    sandbox: Sandbox, pool: ThreadPoolExecutor
) -> None:
    entered: list[int] = []
    has_begun = threading.Event()

    def enter() -> None:
        try:
            for _ in range(1000):
                entered.append(venue.enter("B", 1, "GLAS", 10_000).number)
                has_begun.set()
        except RialtoError as why:
            assert "the venue is closed" in str(why)

    with sandbox.connect() as venue:
        entering = [pool.submit(enter) for _ in range(4)]
        assert has_begun.wait(TIMEOUT_SECONDS)
    for it in entering:
        it.result(TIMEOUT_SECONDS)
    with sandbox.connect() as again:
        assert sorted(again.orders) == sorted(entered)


def test_an_order_that_has_left_is_no_error_while_another_thread_logs_out(
    sandbox: Sandbox, pool: ThreadPoolExecutor, monkeypatch: pytest.MonkeyPatch
) -> None:
    has_left, is_logging_out = threading.Event(), threading.Event()
    deliver, flush = Live.deliver, Soup.flush

    def deliver_late(link: Live) -> None:
        has_left.set()
        assert is_logging_out.wait(TIMEOUT_SECONDS)
        deliver(link)

    def hold_logout(soup: Soup) -> None:
        if soup.unsent == b"\0\1O":
            is_logging_out.set()
            entering.exception(TIMEOUT_SECONDS)
        flush(soup)

    with sandbox.connect() as venue:
        monkeypatch.setattr(Live, "deliver", deliver_late)
        monkeypatch.setattr(Soup, "flush", hold_logout)
        entering = pool.submit(venue.enter, "B", 1, "GLAS", 10_000)
        assert has_left.wait(TIMEOUT_SECONDS)
    assert entering.result().reference


@pytest.mark.parametrize("step", ["question", "login"])
def test_a_thread_that_waits_for_the_network_holds_up_no_other(
    sandbox: Sandbox, pool: ThreadPoolExecutor, monkeypatch: pytest.MonkeyPatch, step: str
) -> None:
    is_waiting, may_go_on = threading.Event(), threading.Event()

    def stall(function):
        def stalled(*arguments):
            if threading.current_thread() is not threading.main_thread() and not may_go_on.is_set():
                is_waiting.set()
                assert may_go_on.wait(TIMEOUT_SECONDS)
            return function(*arguments)

        return stalled

    with sandbox.connect(patience=TIMEOUT_SECONDS) as venue:
        if step == "question":
            monkeypatch.setattr("rialto._session.wait_for", stall(rialto._session.wait_for))
            waiting = pool.submit(venue.enter, "B", 1, "VINO", 10_000)
        else:
            monkeypatch.setattr("rialto._session.Soup", stall(rialto._session.Soup))
            sandbox.fault("cut USER")
            waiting = pool.submit(lambda: next(it for it in venue if type(it) is rialto.Timer))
        assert is_waiting.wait(TIMEOUT_SECONDS)
        venue.after(0)
        may_go_on.set()
        waiting.result(TIMEOUT_SECONDS)


def test_ctrl_c_in_the_main_thread_stops_no_other(
    sandbox: Sandbox, pool: ThreadPoolExecutor, monkeypatch: pytest.MonkeyPatch
) -> None:
    decode = ouch.decode

    def interrupted(message: bytes) -> ouch.Message:
        signal.raise_signal(signal.SIGINT)
        return decode(message)

    with sandbox.connect() as venue:
        resting = [venue.enter("B", 1, "GLAS", 10_000) for _ in range(50)]
        trading = [pool.submit(trade, venue, seed, 100) for seed in range(3)]
        with monkeypatch.context() as patch:
            patch.setattr("rialto.ouch.decode", interrupted)
            for _ in range(50):
                with pytest.raises(KeyboardInterrupt):
                    list(venue)
        resting += [order for it in trading for order in it.result(TIMEOUT_SECONDS)]
    with sandbox.connect() as again:
        assert sorted(again.orders) == sorted(it.number for it in resting)


def test_the_asyncio_program_of_the_guide_trades(
    sandbox: Sandbox, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    with sandbox.connect("USR2") as other:
        other.enter("S", 100, "GLAS", 840_000)
        other.enter("S", 100, "SALT", 210_000)
    monkeypatch.setenv("RIALTO_CREDENTIALS", str(sandbox.credentials))
    blocks = (ROOT / "docs/connecting/python.md").read_text().split("```python\n")
    code = next(it for it in blocks if it.startswith("import asyncio")).split("```")[0]
    exec(code, {})  # noqa: S102
    assert sorted(capsys.readouterr().out.splitlines()) == ["100 at 210000", "100 at 840000"]


def test_a_process_may_have_thousands_of_open_files() -> None:
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    with ExitStack() as opened:
        resource.setrlimit(resource.RLIMIT_NOFILE, (max(limits[0], 4096), limits[1]))
        opened.callback(resource.setrlimit, resource.RLIMIT_NOFILE, limits)
        for _ in range(3000):
            opened.callback(os.close, os.open(os.devnull, os.O_RDONLY))
        sandbox = opened.enter_context(Sandbox("--no-page", rate=1))
        with sandbox.connect() as venue, rialto.Feed(sandbox.credentials) as feed:
            sandbox.fault("cut USER")
            order = venue.enter("B", 1, "GLAS", MARKET)
            next(it for it in venue if order.filled)
            assert any(isinstance(it, rialto.itch.OrderExecuted) for it in feed)


def test_threads_lose_no_order_in_a_replay(tmp_path: Path) -> None:
    rows = (f"{34_200 + number},1,{number},1,300000,-1\n" for number in range(1, 20_001))
    (record := tmp_path / "ACME_message.csv").write_text("".join(rows))
    # Each event lets one more order go, so that the record outlasts the threads.
    code = """import rialto, sys, threading
from concurrent.futures import ThreadPoolExecutor
sys.setswitchinterval(1e-5)
permits, entered = threading.Semaphore(0), threading.Semaphore(0)
def enter(_):
    permits.acquire()
    order = venue.enter('B', 1, 'ACME', 10_000)
    entered.release()
    return order
with ThreadPoolExecutor(4) as pool, rialto.connect() as venue:
    orders = pool.map(enter, range(500))
    for count, _ in zip(range(500), venue):
        permits.release()
        if count >= 4:
            entered.acquire()
    orders = list(orders)
    pool.submit(venue.close).result()
assert len({it.reference for it in orders} - {None}) == 500
try:
    next(iter(venue))
except rialto.RialtoError as why:
    print(why)"""
    command = [os.environ["RIALTO_PROGRAM"], "replay", record, "--lockstep", "--"]
    done = subprocess.run([*command, sys.executable, "-c", code], capture_output=True, check=False)
    assert done.returncode == 0 and b"the venue is closed" in done.stdout + done.stderr, done
