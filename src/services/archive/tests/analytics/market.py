"""A venue in the current directory, and sessions with everything that the views must get right."""

import json
import os
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import datetime
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[5]
TIMEOUT_S = 300
SETTINGS = """
node.host_checks = "off"
logs = { command_segment_mib = 4, event_segment_mib = 4 }
capacity.orders = 4096
placement.idle_sleep_us = 1000
venue.without = ["fix", "api"]
"""


def until(what: str, is_there: Callable[[], object]) -> None:
    end = time.monotonic() + TIMEOUT_S
    while not is_there():
        assert time.monotonic() < end, f"waited in vain for {what}"
        time.sleep(0.2)


class Venue:
    def __init__(self, rialto: str) -> None:
        self.rialto, self.archive = rialto, Path("venue/archive").resolve()
        self.environment = {**os.environ, "RIALTO_CONFIG": str(Path("venue/node.toml").resolve())}
        market = (ROOT / "hwconfig/market-small.toml").read_text()
        market = market.replace('disconnect = "cancel"', 'disconnect = "keep"')
        Path("market.toml").write_text(market)
        Path("settings.toml").write_text(SETTINGS)
        self.run("init --market market.toml --settings settings.toml --directory venue")

    def run(self, words: str, *more: str, status: int = 0) -> str:
        command = [self.rialto, *words.split(), *more]
        done = subprocess.run(
            command, env=self.environment, capture_output=True, text=True, check=False
        )
        assert done.returncode == status, done
        return done.stdout

    @contextmanager
    def running(self, date: str) -> Iterator[None]:
        """Runs the venue with a clock that begins at noon of this date."""
        shift = int(datetime.fromisoformat(f"{date}T12:00Z").timestamp() - time.time())
        clock, log = Path(date, "clock.so").resolve(), Path(date, "node.log")
        clock.parent.mkdir()
        compiler = ["cc", "-shared", "-fPIC", f"-DSHIFT={shift}", "-o", clock]
        subprocess.run([*compiler, ROOT / "tests/released/clock.c"], check=True)
        # Companions may read the libraries of LD_LIBRARY_PATH.
        libraries = f"{clock.parent}:{os.environ.get('LD_LIBRARY_PATH', '/lib')}"
        self.environment.update(LD_PRELOAD=str(clock), LD_LIBRARY_PATH=libraries)
        with log.open("w") as to:
            node = subprocess.Popen(
                [self.rialto, "run"], env=self.environment, stdout=to, stderr=to
            )
        try:
            until("the node", lambda: node.poll() or "ready" in log.read_text().splitlines())
            assert node.poll() is None, "the node has ended"
            until("the reporter", lambda: "the database has all events" in log.read_text())
            yield
        finally:
            node.terminate()
            node.wait()
            print(log.read_text())

    def send(self, port: str, *orders: str, status: int = 0) -> list[dict[str, Any]]:
        """Returns all messages of the port's session."""
        client = f"client --connect 127.0.0.1:9001 --secrets venue/secrets.txt --json --user {port}"
        return [json.loads(line) for line in self.run(client, *orders, status=status).splitlines()]

    def trade(self, terms: str) -> int:
        """BETA sells to ALFA. Returns the match number."""
        self.send("BETA01", f"sell {terms}")
        return max(told.get("match_number", 0) for told in self.send("ALFA01", f"buy {terms} ioc"))

    def correct(self, match: int, price: str) -> None:
        self.run(f"market correct --yes --match {match} --price {price}")

    def bust(self, match: int) -> None:
        self.run(f"market bust --yes --match {match}")

    def end(self, session: str) -> None:
        self.run("market day-end")
        until(f"the archive of {session}", (self.archive / session / "manifest.json").exists)

    def report(self, words: str) -> list[dict[str, Any]]:
        said = self.run(f"report {words} --database venue/reporter/report.db --format json")
        return [json.loads(line) for line in said.splitlines()]


def plain_session(venue: Venue) -> None:
    """It has no amendment, and no file of order_conditions."""
    venue.trade("10 ACME 25.00")
    venue.end("2612300001")


def two_sessions_of_one_date(venue: Venue) -> None:
    venue.run("market day-start")
    venue.send("ALFA01", "buy 30 ACME 24.00 gtc", "replace 1 40 24.10", "buy 1 INITECH 7.00 gtc")
    venue.send("ALFA01", "buy 7 GLOBX 113.00 stop=112.60", "buy 9 GLOBX 114.00 stop=113.50 gtc")
    venue.send("ALFA01", "buy 5 ACME 24.90 id=own", "sell 5 ACME 24.90")
    venue.send("BETA01", "buy 1 INITECH 7.00", status=1)
    venue.send("BETA01", "sell 7 GLOBX 112.70")
    venue.trade("20 GLOBX 112.60")
    busted, twice, later, both = (venue.trade(f"{lots}00 ACME 25.00") for lots in range(1, 5))
    venue.bust(busted)
    for match, price in (twice, "25.30"), (twice, "25.10"), (both, "24.80"):
        venue.correct(match, price)
    venue.end("2612310001")

    venue.run("market day-start")
    venue.correct(later, "25.20")
    venue.bust(both)
    venue.send("BETA01", "sell 15 ACME 24.10")
    venue.end("2612310002")


def session_of_carried_orders(venue: Venue) -> None:
    """One is replaced and trades, one is triggered, and one only rests."""
    venue.run("market day-start")
    carried = next(told for told in venue.send("ALFA01", "query") if told.get("symbol") == "ACME")
    venue.send("ALFA01", f"replace {carried['user_ref_num']} 40 24.20")
    venue.send("BETA01", "sell 25 ACME 24.20", "sell 9 GLOBX 113.60")
    venue.trade("3 GLOBX 113.50")
    venue.end("2701040001")
