"""Validates the server's OpenAPI document, generates a client from it, and trades with that.

The generated package is written to the current directory.
"""

import hashlib
import hmac
import os
import subprocess
import sys
import time
from pathlib import Path

import httpx
from openapi_spec_validator import validate

URL = os.environ["RIALTO"]
document = httpx.get(URL + "/openapi.json", trust_env=False)
validate(document.json())
Path("openapi.json").write_text(document.text)
# The hooks would only format the code.
Path("config.yaml").write_text("post_hooks: []")
options = "--path openapi.json --config config.yaml --meta none --output-path made"
generate = [sys.executable, "-m", "openapi_python_client", "generate", "--fail-on-warning"]
subprocess.run([*generate, *options.split()], check=True, stdout=sys.stderr)


def sign(request: httpx.Request) -> httpx.Request:
    # Equal requests with one timestamp have one signature, which counts once.
    time.sleep(0.001)
    now = str(time.time_ns() // 1_000_000)
    signed = (now + request.method).encode() + request.url.raw_path + request.content
    signature = hmac.new(os.environ["SECRET"].encode(), signed, hashlib.sha256).hexdigest()
    request.headers.update(
        {"X-API-KEY": os.environ["KEY"], "X-TIMESTAMP": now, "X-SIGNATURE": signature}
    )
    return request


def trade() -> None:
    from made import Client
    from made.api.market import book, candles, tickers, trades
    from made.api.trading import account, cancel, cancel_all, enter, executions, list_, replace
    from made.models import Kind, NewOrder, Problem, Side, Terms

    client = Client(URL, httpx_args={"auth": sign, "trust_env": False})
    offer = NewOrder(symbol="ACME", side=Side.SELL, quantity="10", price="25.10", post_only=True)
    first = enter.sync(client=client, body=offer)
    second = replace.sync(first.order_id, client=client, body=Terms(quantity="8", price="25.05"))
    assert (second.replaces, second.post_only) == (first.order_id, True), second
    assert book.sync(client=client, symbol="ACME").asks == [["25.05", "8"]]
    buy = NewOrder(symbol="ACME", side=Side.BUY, quantity="3", type_=Kind.MARKET)
    bought = enter.sync(client=client, body=buy)
    assert (bought.status, bought.average_price) == ("FILLED", "25.05"), bought
    fills = executions.sync(client=client, order_id=int(bought.order_id)).executions
    public = trades.sync(client=client, symbol="ACME", after=0)
    assert [row.id for row in public] == [row.execution_id for row in fills] != []
    assert candles.sync(client=client, symbol="ACME", resolution="1d").candles[0][5] == "3"
    assert tickers.sync(client=client).tickers[0].last == "25.05"
    assert account.sync(client=client).positions[0].held == "5"
    assert len(list_.sync(client=client, open_=True).orders) == 1
    assert cancel_all.sync(client=client).canceled == [second.order_id]
    missing = cancel.sync("1", client=client)
    assert isinstance(missing, Problem) and missing.code == "ORDER_NOT_FOUND", missing


trade()
print("fine")
