"""Compares the views of both engines, on a disk and in S3, with the reporter of a trading venue.

usage, in an empty directory: hwconfig/lab.sh .python/bin/python compare.py RIALTO
"""

import re
import shutil
import sqlite3
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from threading import Event
from typing import Any

import market
from bucket import Bucket
from engines import EXAMPLES, ClickHouse, DuckDB, use_only_the_mock
from market import Venue, until

Engine = DuckDB | ClickHouse
Rows = list[dict[str, Any]]

TERMS = "time, match_number, symbol, quantity, price, price_decimals, notional, cash_decimals"
SIDES = "buy_order, buy_firm, buy_account, buy_fee, sell_order, sell_firm, sell_account, sell_fee"
DATE = "printf('%d-%02d-%02d', d.date / 10000, d.date / 100 % 100, d.date % 100) AS date"
# What each view must have, from the reporter's database.
REPORTS = {
    "standing_trades": f"""{TERMS}, currency, aggressor, {SIDES}
        FROM report_trades JOIN days d USING (day) WHERE amended <> 'busted'""",
    "account_trades": f"""{TERMS}, currency, firm, account, order_number, side, fee
        FROM report_executions JOIN days d USING (day)""",
    "daily_volumes": """symbol, sum(trades) AS trades, sum(volume) AS volume,
        sum(notional) AS turnover, cash_decimals
        FROM report_candles JOIN days d USING (day) GROUP BY 1, 2""",
    "cash": """account, currency AS name, opening, traded, fees, closing
        FROM report_cash JOIN days d USING (day)""",
}


def reported(venue: Venue, sessions: int) -> dict[str, Rows]:
    """The rows of each view, once the reporter has this many whole sessions."""
    with closing(sqlite3.connect("file:venue/reporter/report.db?mode=ro", uri=True)) as database:
        database.row_factory = sqlite3.Row
        count = "SELECT count(DISTINCT day) FROM reconciliations"
        until("the reporter", lambda: database.execute(count).fetchone()[0] == sessions)
        views = {
            view: [dict(row) for row in database.execute(f"SELECT {DATE}, {rest}")]
            for view, rest in REPORTS.items()
        }
    views["order_ratios"] = venue.report("order-ratios --from 2026-01-01")
    for row in views["order_ratios"]:
        del row["alert"]
    return views


def compare(engine: Engine, views: dict[str, Rows]) -> None:
    for view, rows in views.items():
        columns = ", ".join(engine.NANOSECONDS if name == "time" else name for name in rows[0])
        source = f"{engine.BALANCES} WHERE asset = 'C'" if view == "cash" else view
        found, wanted = (
            sorted([str(value) for value in row.values()] for row in side)
            for side in (engine.rows(f"SELECT {columns} FROM {source}"), rows)
        )
        assert found == wanted, f"{engine}, {view}:\n{found}\nthe reporter has:\n{wanted}"


def has_promised_columns(engine: Engine) -> None:
    listed = (market.ROOT / "tests/surface/views.txt").read_text()
    for view, columns in re.findall(r"^archive (\w+): (.*)", listed, re.MULTILINE):
        # This view has no row yet: `finds_missing_days` reads its columns.
        if view == "missing_days":
            continue
        found = list(engine.rows(f"SELECT * FROM {view} LIMIT 1")[0])
        assert found == re.findall(r"\.(\w+)", columns), f"{engine}, {view}: {found}"


def add_unfinished_days(archive: Path) -> None:
    """A short open day has no files yet. A long one has whole files, and one without its end."""
    for name in ".open", "2612300001.copy", "lost+found":
        (archive / name).mkdir(exist_ok=True)
        for file in archive.glob("2612300001/*-0000.parquet"):
            shutil.copy(file, archive / name / file.name.replace("0000", "9998"))
            (archive / name / file.name.replace("0000", "9999")).write_bytes(b"PAR1")


def query(archive: Path, on_disk: list[Engine], views: dict[str, Rows]) -> None:
    add_unfinished_days(archive)
    bucket = Bucket(archive)
    in_s3 = [DuckDB(bucket), ClickHouse(bucket)]
    for engine in in_s3:
        bucket.read.clear()
        engine.rows("SELECT * FROM order_ratios WHERE date = '2027-01-04'")
        # The first day's files give the columns.
        days = {key.split("/")[1] for key in bucket.read if "/orders-" in key or "/trades-" in key}
        assert days - {"2612300001"} == {"2701040001"}, f"{engine} reads {days} for one date"
    for engine in on_disk + in_s3:
        compare(engine, views)
        assert not engine.rows("SELECT * FROM missing_days"), engine
        assert [len(engine.rows(example)) for example in EXAMPLES.split(";")[:-1]] == [8, 3, 5]


def finds_missing_days(archive: Path, engines: list[Engine]) -> None:
    first, second, third, fourth = sorted(archive.glob("[0-9]" * 10))[:4]
    (first / "trades-0000.parquet").unlink()
    shutil.rmtree(second)
    (fourth / "manifest.json").unlink()
    wanted = [
        {"date": "2026-12-30", "session": first.name, "problem": "a file of it is missing"},
        {"date": "2026-12-31", "session": third.name, "problem": "the day before it is missing"},
        {"date": "2027-01-04", "session": fourth.name, "problem": "its manifest is missing"},
    ]
    for engine in engines:
        found = engine.rows("SELECT * FROM missing_days ORDER BY session")
        assert found == wanted, f"{engine}: {found}"


def keep_trading(venue: Venue, done: Event) -> None:
    for _ in range(1000):
        if done.is_set():
            return
        venue.trade("1 ACME 24.20")


def main() -> None:
    use_only_the_mock()
    venue = Venue(sys.argv[1])
    with venue.running("2026-12-30"):
        market.plain_session(venue)
        # These views must find the later days too.
        on_disk = [DuckDB(venue.archive), ClickHouse(venue.archive)]
        for engine in on_disk:
            compare(engine, reported(venue, sessions=1))
            has_promised_columns(engine)
    with venue.running("2026-12-31"):
        market.two_sessions_of_one_date(venue)
    with venue.running("2027-01-04"), ThreadPoolExecutor() as threads:
        market.session_of_carried_orders(venue)
        views = reported(venue, sessions=4)
        assert {it["state"] for it in venue.report("orders")} > {"carried", "triggered", "replaced"}
        assert {it["amended"] for it in venue.report("trades")} == {"", "busted", "corrected"}

        venue.run("market day-start")
        venue.trade("1 ACME 24.20")
        trading = threads.submit(keep_trading, venue, done := Event())
        try:
            query(venue.archive, on_disk, views)
        finally:
            done.set()
        trading.result()
    finds_missing_days(venue.archive, on_disk)
    print("the views agree with the reporter")


if __name__ == "__main__":
    main()
