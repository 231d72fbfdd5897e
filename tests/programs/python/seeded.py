"""Runs a seeded strategy under faults and signals, and holds its position against the reporter's.

usage: seeded.py RIALTO SEED [PROGRAM...]

The strategy is PROGRAM, or else the one here. It prints `step` for each order that it sends. On
SIGTERM it leaves with an order in flight, and prints its position.
"""

import json
import os
import random
import signal
import subprocess
import sys
import time
from pathlib import Path

import rialto
from sandbox import ASK, BID, fault, quote


def trade(venue: rialto.Venue) -> None:
    side, shares = random.choice("BS"), random.randint(1, 50)
    taking, resting = (ASK, BID) if side == "B" else (BID, ASK)
    order = venue.enter(side, shares, "GLAS", random.choice([taking, resting]))
    if random.random() < 0.5:
        venue.cancel(order)
    else:
        venue.replace(order, shares + 1, taking)


def strategy() -> None:
    stops: list[object] = []
    signal.signal(signal.SIGINT, signal.default_int_handler)
    signal.signal(signal.SIGTERM, lambda number, _: stops.append(number))
    with rialto.connect(patience=120) as venue:
        while not stops:
            try:
                # An interrupt may have come between a timer and the request for the next.
                venue.after(0, chain := object())
                os.write(1, b"listening\n")
                for event in venue:
                    if stops:
                        break
                    if isinstance(event, rialto.Timer) and event.tag is chain:
                        os.write(1, b"step\n")
                        trade(venue)
                        venue.after(0.02, chain)
                assert stops, "the loop has ended"
            except KeyboardInterrupt:
                pass
        venue.enter("B", 7, "GLAS", ASK)
    print("position", venue.positions["GLAS"])


def report(*words: str) -> list[dict[str, object]]:
    database = next(Path("site").rglob("report.db"), "none")
    command = [sys.argv[1], "report", *words, "--format=json", f"--database={database}"]
    rows = subprocess.run(command, capture_output=True, check=False).stdout
    return [json.loads(row) for row in rows.splitlines()]


def disturb(child: subprocess.Popen[str], troubles: list[str]) -> int:
    def hear(word: str) -> str:
        return next(line for line in child.stdout or [] if word in line)

    hear("step")
    for trouble in troubles:
        if trouble == "interrupt":
            child.send_signal(signal.SIGINT)
            hear("listening")
        elif trouble == "freeze":
            child.send_signal(signal.SIGSTOP)
            time.sleep(0.2)
            child.send_signal(signal.SIGCONT)
        else:
            fault(trouble)
        if trouble in ("cut USER", "failover"):
            hear("reconnecting")
        for _ in range(random.randint(1, 5)):
            hear("step")
    fault("delay USER 100")
    child.terminate()
    return int(hear("position ").split()[-1])


def main(program: list[str]) -> None:
    quote()
    troubles = ["freeze", "drop 3", "delay USER 30", "delay USER 0"] * 2
    troubles += ["cut USER"] * 3 + ["failover"]
    if not program:
        # Only in Python does a signal interrupt the client.
        troubles += ["interrupt"] * 20
    random.shuffle(troubles)
    child = subprocess.Popen(
        program or [sys.executable, *sys.argv],
        env={**os.environ, "STRATEGY_SEED": sys.argv[2]},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )
    try:
        believed = disturb(child, troubles)
        assert child.wait() == 0
    finally:
        child.kill()
    # Once the reporter has this order, it has all that came before.
    with rialto.connect(user="USR2") as other:
        other.enter("B", 1, "SALT", 210000)
    deadline = time.monotonic() + 120
    while not report("orders", "--symbol=SALT"):
        assert time.monotonic() < deadline, "the reporter lags"
        time.sleep(0.1)
    (row,) = report("positions", "--account=101", "--symbol=GLAS")
    assert row["closing"] == 100_000 + believed, (row, believed)


random.seed(sys.argv[2])
if "STRATEGY_SEED" in os.environ:
    strategy()
else:
    main(sys.argv[3:])
