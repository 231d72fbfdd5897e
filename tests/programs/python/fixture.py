"""Tests of `rialto.Sandbox` and of the order types, for pytest."""

import json
import os
import re
import select
import shutil
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

import pytest
import rialto
from rialto import MARKET, RialtoError, Sandbox, ouch

ROOT = Path(__file__).parents[3]
# Another currency, fewer decimals, lots, a tick table, and a limit that no quote would pass.
EURO_MARKET = """
currency = [{ code = "EUR", cash_decimals = 2 }]
limit = [{ order_quantity_max = 90 }]
[[tick_table]]
name = "steps"
steps = [{ from = "0", tick = "0.01" }, { from = "10", tick = "0.05" }]
[[instrument]]
symbol = "VINO"
currency = "EUR"
price_decimals = 2
lot_size = 30
tick_table = "steps"
reference_price = "50.00"
issued_shares = 1000
"""

pytestmark = pytest.mark.filterwarnings("error")


@pytest.fixture(scope="module")
def sandbox() -> Iterator[Sandbox]:
    with Sandbox("--no-page", rate=0) as sandbox:
        yield sandbox


def until(venue: rialto.Venue, is_true: Callable[[rialto.Event], object]) -> rialto.Event:
    venue.after(60)
    event = next(it for it in venue if isinstance(it, rialto.Timer) or is_true(it))
    assert not isinstance(event, rialto.Timer), "it did not happen"
    return event


def test_the_test_of_the_readme_passes() -> None:
    names: dict[str, Callable[[], None]] = {}
    code = (ROOT / "README.md").read_text().split("```python\n")[1].split("```")[0]
    exec(code, names)  # noqa: S102
    names["test_a_market_order_fills"]()


def test_several_start_at_once_and_each_has_its_own_quoted_books() -> None:
    def start(_: int) -> Sandbox:
        return Sandbox("--no-page", market=ROOT / "hwconfig/market-small.toml", rate=1)

    with ExitStack() as opened, ThreadPoolExecutor() as pool:
        sandboxes = [opened.enter_context(it) for it in pool.map(start, range(3))]
        venues = [opened.enter_context(it.connect("ALFA01")) for it in sandboxes]
        for shares, venue in enumerate(venues, 1):
            assert [bool(it.bid and it.ask) for it in venue.books.values()] == [True] * 3
            venue.enter("B", shares, "ACME", 200_000)
        for shares, venue in enumerate(venues, 1):
            bids = venue.books["ACME"].bids
            until(venue, lambda _, bids=bids: 200_000 in bids)
            assert bids[200_000] == shares
        assert sandboxes[0].fault("delay ALFA01", 0) == "ALFA01 is delayed by 0 ms"
    assert not any(it.directory.exists() for it in sandboxes)


def test_a_market_file_needs_only_instruments_and_its_rules_apply(tmp_path: Path) -> None:
    (file := tmp_path / "market.toml").write_text(EURO_MARKET)
    with Sandbox("--no-page", market=file, rate=1) as sandbox, sandbox.connect() as venue:
        assert len(venue.books["VINO"].asks) > 4
        orders = [venue.enter("B", shares, "VINO", MARKET) for shares in (30, 31, 120)]
        stop = venue.enter("S", 30, "VINO", MARKET, stop_price=400_000)
    assert [it.filled for it in orders] == [30, 0, 0] and stop.open


@pytest.mark.parametrize(
    ("decimals", "tick", "reference", "near"),
    [(0, "1000", "900000", 900_000_000), (8, "0.000001", "0.0005", 500)],
)
def test_the_feed_has_the_decimals_that_the_prices_need(
    tmp_path: Path, decimals: int, tick: str, reference: str, near: int
) -> None:
    (file := tmp_path / "market.toml").write_text(f"""
        currency = [{{ code = "KRW", cash_decimals = {decimals} }}]
        [[instrument]]
        symbol = "CHIP"
        currency = "KRW"
        price_decimals = {decimals}
        tick_size = "{tick}"
        reference_price = "{reference}"
    """)
    with Sandbox("--no-page", market=file, rate=1) as sandbox, sandbox.connect() as venue:
        assert venue.books["CHIP"].ask == pytest.approx(near, rel=0.05)
        order = venue.enter("B", 1, "CHIP", venue.books["CHIP"].ask * 2)
    assert order.filled == 1


def test_a_market_that_has_not_opened_is_ready_with_a_warning(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    schedule = 'schedule = [{ open = "40:00:00", close = "41:00:00" }]'
    (file := tmp_path / "market.toml").write_text(schedule + EURO_MARKET)
    with Sandbox("--no-page", market=file, rate=1) as sandbox, sandbox.connect() as venue:
        order = venue.enter("B", 30, "VINO", MARKET)
    assert order.filled == 0
    assert "scheduled from 40:00:00 to 41:00:00 (UTC)" in capsys.readouterr().err


def market_in_a_break(folder: Path) -> Path:
    """A market file in whose time zone it is about noon."""
    (file := folder / "market.toml").write_text(f"""
        time_zone = "Etc/GMT{time.gmtime().tm_hour - 12:+}"
        calendar.weekdays = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"]
        calendar.hours = ["07:00-17:30"]
        calendar.breaks = ["11:00-14:00"]
        {EURO_MARKET}
    """)
    return file


def must_trade(sandbox: Sandbox) -> None:
    """The traders quote as soon as the market is open, so a market order needs no wait."""
    with sandbox.connect() as venue:
        order = venue.enter("B", 30, "VINO", MARKET)
    assert order.filled == 30


def test_the_traders_quote_again_when_a_closed_market_goes_on() -> None:
    with Sandbox("--no-page", rate=1) as sandbox:
        for reopen in sandbox.open_market, lambda: sandbox.set_phase("continuous"):
            sandbox.set_phase("closed")
            reopen()
            with sandbox.connect() as venue:
                orders = [venue.enter("B", 100, symbol, MARKET) for symbol in ("GLAS", "SALT")]
            assert [it.filled for it in orders] == [100, 100]


@pytest.mark.parametrize("hours", [("40:00:00", "41:00:00"), ("00:00:01", "00:00:02")])
def test_a_market_opens_outside_its_hours_and_after_its_day(
    tmp_path: Path, hours: tuple[str, str]
) -> None:
    schedule = 'schedule = [{{ open = "{}", close = "{}" }}]'.format(*hours)
    (file := tmp_path / "market.toml").write_text(schedule + EURO_MARKET)
    with Sandbox("--no-page", market=file, rate=20) as sandbox:
        sandbox.open_market()
        sandbox.open_market()
        must_trade(sandbox)
        command = [os.environ["RIALTO_PROGRAM"], "market", "day-end"]
        subprocess.run([*command, f"--config={sandbox.directory}/node.toml"], check=True)
        with pytest.raises(RialtoError, match="no trading day is open"):
            sandbox.set_phase("continuous")
        sandbox.open_market()
        must_trade(sandbox)


def test_a_market_opens_in_its_break(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    with Sandbox("--no-page", market=market_in_a_break(tmp_path), rate=20) as sandbox:
        assert "the market has a break until 14:00:00" in capsys.readouterr().err
        with pytest.raises(RialtoError, match="has a break"):
            sandbox.set_phase("continuous")
        sandbox.open_market()
        must_trade(sandbox)


def test_a_sandbox_without_the_program_for_its_calendar_says_so_at_its_start(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    program = shutil.copy(os.environ["RIALTO_PROGRAM"], tmp_path)
    with Sandbox("--no-page", market=market_in_a_break(tmp_path), rate=0, program=program):
        warnings = capsys.readouterr().err
    assert "rialto-venue is missing, so the market file's calendar" in warnings
    assert "has a break" not in warnings


@pytest.mark.parametrize(
    ("auction", "end", "liquidity"),
    [("opening-auction", "continuous", "O"), ("closing-auction", "closed", "C")],
)
def test_an_auction_starts_and_ends_on_demand(auction: str, end: str, liquidity: str) -> None:
    with Sandbox("--no-page", rate=0) as sandbox, sandbox.connect() as venue:
        sandbox.set_phase(auction)
        with sandbox.connect("USR2") as other:
            other.enter("S", 10, "GLAS", 840_000)
        order = venue.enter("B", 10, "GLAS", 840_000)
        until(venue, lambda _: order.reference)
        with pytest.raises(RialtoError, match=f"the market is already in the phase {auction}"):
            sandbox.set_phase(auction)
        sandbox.set_phase(end, "GLAS")
        assert until(venue, lambda _: order.filled).liquidity == liquidity


def test_a_phase_that_the_market_cannot_take_raises_the_reason(sandbox: Sandbox) -> None:
    for phase, symbol, reason in [
        ("lunch", None, "possible values: pre-open, opening-auction"),
        ("closing auction", None, "one word"),
        ("closed", "", "not blank"),
        ("closed", "NOPE", "instrument NOPE does not exist"),
        ("continuous", "GLAS", "GLAS is already in the phase continuous"),
    ]:
        with pytest.raises(RialtoError, match=reason) as raised:
            sandbox.set_phase(phase, symbol)
        assert "--help" not in str(raised.value)


def test_a_market_beyond_a_limit_is_named_by_its_own_file(tmp_path: Path) -> None:
    file = tmp_path / "mine.toml"
    for old, new, cause in [
        (
            "limit =",
            'firm = [{ code = "BIG", open_orders_max = 70000000 }]\nlimit =',
            "open_orders",
        ),
        ("order_quantity_max = 90", "message_rate_max = 2000000", "must be below"),
    ]:
        file.write_text(EURO_MARKET.replace(old, new))
        with pytest.raises(RialtoError, match=f"mine.toml: .*{cause}") as refusal:
            Sandbox("--no-page", market=file)
        assert "node.toml" not in str(refusal.value)


def test_a_symbol_may_have_a_space(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (file := tmp_path / "market.toml").write_text(EURO_MARKET.replace("VINO", "VINO A"))
    with Sandbox(market=file, rate=1) as sandbox:
        with sandbox.connect() as venue:
            orders = [venue.enter("B", 30, it, 520_000) for it in ("VINO A", "VINO A  ")]
        assert [it.filled for it in orders] == [30, 30]
        given = json.loads(sandbox.credentials.read_text())
        command = [os.environ["RIALTO_PROGRAM"], "client", "--user=USR2"]
        command += [
            f"--connect={given['ouch']['address']}",
            f"--secrets={sandbox.directory}/secrets",
        ]
        assert b"executed" in subprocess.check_output([*command, "buy", "30", "VINO A", "52"])
        sandbox.set_phase("closing-auction", "VINO A")
        assert sandbox.fault("halt VINO A").startswith("halt")
        monkeypatch.setenv("http_proxy", f"http://{given['faults']['address']}")
        monkeypatch.setenv("no_proxy", "")
        book = rialto.Rest(given).get("/v1/marketdata/orderBook/L2", symbol="VINO A")
        assert book["symbol"] == "VINO A"


def test_bad_input_raises_its_cause(sandbox: Sandbox, tmp_path: Path) -> None:
    with pytest.raises(RialtoError, match="No such file.*RIALTO_PROGRAM"):
        Sandbox(program=tmp_path / "rialto")
    with pytest.raises(RialtoError, match="market.toml: No such file"):
        Sandbox(market=tmp_path / "market.toml")
    for text, cause in ("", "nothing to trade"), (EURO_MARKET.replace("50.00", "50.01"), "50.01"):
        (file := tmp_path / "market.toml").write_text(text)
        with pytest.raises(RialtoError, match=f"market.toml.*{cause}"):
            Sandbox(market=file)
    with pytest.raises(RialtoError, match="one of USER"):
        sandbox.fault("delay NOBODY 1")
    with pytest.raises(RialtoError, match="instrument NOPE does not exist"):
        sandbox.fault("halt NOPE")


def test_a_second_sandbox_on_a_group_is_refused(sandbox: Sandbox) -> None:
    group = json.loads(sandbox.credentials.read_text())["feed"]["group"]
    with pytest.raises(RialtoError, match=f"already sends a feed to {group},\n.*--feed"):
        Sandbox("--no-page", "--feed", group, rate=0)


def family(process: int) -> list[int]:
    lists = Path(f"/proc/{process}/task").glob("*/children")
    children = [int(it) for file in lists for it in file.read_text().split()]
    return [process, *(it for child in children for it in family(child))]


def test_a_killed_run_leaves_no_process_and_no_file() -> None:
    # The forked child outlives the run, as a worker of multiprocessing can.
    code = """import os, rialto, sys
it = rialto.Sandbox('--no-page')
if child := os.fork():
    print(child, it.directory)
sys.stdin.read()"""
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    with subprocess.Popen([sys.executable, "-uc", code], **pipes) as run:
        child, directory = run.stdout.readline().strip().split(" ", 1)
        processes = [os.pidfd_open(it) for it in family(run.pid) if it != int(child)]
        run.kill()
        assert len(processes) >= 5
        assert all(select.select([it], [], [], 60)[0] for it in processes)
    assert not Path(directory).exists()


def test_several_clients_follow_the_feed_without_multicast(sandbox: Sandbox) -> None:
    given = json.loads(sandbox.credentials.read_text())
    given["faults"]["feed"], given["feed"]["group"] = True, "127.0.0.1:0"
    with rialto.connect(given) as buyer, rialto.connect(given, user="USR2") as seller:
        sandbox.fault("drop 1")
        buyer.enter("B", 1, "SILK", 1_300_000)
        seller.enter("S", 1, "SILK", 1_400_000)
        for venue in buyer, seller:
            book = venue.books["SILK"]
            until(venue, lambda _, it=book: (it.bid, it.ask) == (1_300_000, 1_400_000))


def test_a_snapshot_port_that_is_not_published_is_named(sandbox: Sandbox) -> None:
    given = json.loads(sandbox.credentials.read_text())
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        given["faults"]["feed"] = True
        given["feed"]["snapshots"] = f"127.0.0.1:{closed.getsockname()[1]}"
        with pytest.raises(RialtoError, match="refused; a container must publish"):
            rialto.Feed(given)


def test_a_sandbox_that_listens_on_all_addresses_offers_its_feed_over_tcp() -> None:
    code = """import json, rialto
with rialto.Sandbox('--no-page', '--listen=0.0.0.0', rate=1) as it, it.connect() as venue:
    given = json.loads(it.credentials.read_text())
    print(given['faults']['feed'], bool(venue.books['GLAS'].ask))"""
    container = [
        "unshare",
        "--map-root-user",
        "--net",
        "sh",
        "-c",
        'ip link set lo up && "$@"',
        "-",
    ]
    assert subprocess.check_output([*container, sys.executable, "-c", code]) == b"True True\n"


def test_a_stop_moves_and_is_a_limit_order_once_triggered(sandbox: Sandbox) -> None:
    with sandbox.connect() as venue:
        stop = venue.enter("S", 100, "GLAS", MARKET, stop_price=800_000)
        stop = venue.replace(stop, 100, MARKET, stop_price=830_000)
        until(venue, lambda _: stop.reference)
        with pytest.warns(UserWarning, match="trigger of this stop-market order stays"):
            stop = venue.replace(stop, 100, 810_000)
        until(venue, lambda _: stop.reference)
        with sandbox.connect("USR2") as other:
            other.enter("B", 41, "GLAS", 820_000)
            other.enter("S", 1, "GLAS", 820_000)
        until(venue, lambda _: stop.filled == 40)
        limit = venue.replace(stop, 100, 850_000)
        until(venue, lambda _: limit.reference and venue.books["GLAS"].ask == 850_000)
        assert venue.books["GLAS"].levels("S") == [(850_000, 60)]
        with pytest.warns(UserWarning, match="no waiting stop order"):
            venue.replace(limit, 100, 860_000, stop_price=800_000)


def test_an_iceberg_shows_a_part_and_an_auction_order_waits(sandbox: Sandbox) -> None:
    with sandbox.connect() as venue:
        on_close = venue.enter("B", 300, "SALT", MARKET, auction="close")
        venue.enter("S", 1000, "SALT", 213_500, display_shares=100)
        until(venue, lambda _: venue.books["SALT"].ask)
        assert venue.books["SALT"].levels("S") == [(213_500, 100)]
        for phase in "closing-auction", "closed":
            command = [os.environ["RIALTO_PROGRAM"], "market", "phase", phase, "--symbol=SALT"]
            subprocess.run([*command, f"--config={sandbox.directory}/node.toml"], check=True)
        assert until(venue, lambda _: on_close.filled == 300).liquidity == "C"


def test_each_documented_reason_has_a_text() -> None:
    page = (ROOT / "docs/connecting/order-entry.md").read_text()
    canceled, _, rejected = page.split("| `C` reason")[1].split("\n\n")[:3]
    answers = [ouch.Canceled(0, 1, 1, it) for it in re.findall(r"\| `(.)` \|", canceled)]
    answers += [ouch.Rejected(0, 1, int(it, 16)) for it in re.findall("0x..", rejected)]
    assert len(answers) > 40
    assert [it for it in answers if it.reason_text.startswith("reason ")] == []
    assert ouch.Rejected(0, 1, 0xFF).reason_text == "reason 0xFF"
