"""What the scripts share that run against a sandbox with empty books."""

import json
import os
import socket
from pathlib import Path

import rialto

BID, ASK = 830000, 840000


def fault(words: str) -> None:
    faults = json.loads(Path(os.environ["RIALTO_CREDENTIALS"]).read_text())["faults"]
    host, port = faults["address"].split(":")
    with socket.create_connection((host, int(port))) as control:
        control.sendall(f"{faults['secret']} {words}\n".encode())
        answer = control.recv(1000)
        assert answer.startswith(b"ok"), (words, answer)


def quote() -> None:
    """Lets another port bid and offer more than any script trades."""
    with rialto.connect(user="USR2") as other:
        other.enter("B", 90_000, "GLAS", BID)
        other.enter("S", 90_000, "GLAS", ASK)


def crowd() -> None:
    """Lets another port bid 100 shares at 80.00, each in a datagram of its own."""
    with rialto.connect(user="USR2") as other:
        for shares in range(1, 101):
            other.enter("B", 1, "GLAS", 800000)
            next(it for it in other if other.books["GLAS"].bids.get(800000) == shares)
