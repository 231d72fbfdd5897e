"""Brokers and a subscriber of the feed, on this machine's end of the cables."""

import contextlib
import socket
import subprocess
import threading
from pathlib import Path
from typing import Self

from guest import eventually
from switch import BROKER

NODE, GROUP = "10.9.0.1", "239.9.9.9"


class Feed:
    """Records the messages of MoldUDP64 by their sequence number."""

    def __init__(self) -> None:
        self.messages: dict[int, bytes] = {}
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind((GROUP, 9100))
        membership = socket.inet_aton(GROUP) + socket.inet_aton(BROKER)
        self.socket.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, membership)
        threading.Thread(target=self.listen, daemon=True).start()

    def listen(self) -> None:
        while packet := self.socket.recv(65536):
            sequence, rest = int.from_bytes(packet[10:18], "big"), packet[20:]
            while rest:
                end = 2 + int.from_bytes(rest[:2], "big")
                self.messages[sequence], rest, sequence = rest[2:end], rest[end:], sequence + 1

    def executions(self) -> list[int]:
        """The shares of each Order Executed message of ITCH."""
        messages = list(self.messages.values())
        return [int.from_bytes(one[19:23], "big") for one in messages if one[:1] == b"E"]


class Session:
    """A `rialto client` that is logged in and reads orders from a pipe."""

    def __init__(self, words: list[str]) -> None:
        self.words = words

    def __enter__(self) -> Self:
        eventually("a login", self.log_in)
        return self

    def __exit__(self, *_: object) -> None:
        with contextlib.suppress(BrokenPipeError):
            self.input.close()
        self.process.wait()

    def log_in(self) -> bool:
        pipe = subprocess.PIPE
        self.process = subprocess.Popen(
            self.words, stdin=pipe, stdout=pipe, stderr=subprocess.STDOUT, text=True, bufsize=1
        )
        assert self.process.stdin and self.process.stdout
        self.input, self.output = self.process.stdin, self.process.stdout
        first = self.output.readline()
        if "logged in" not in first:
            print("no login yet:", first.strip())
            self.process.communicate()
        return "logged in" in first

    def send(self, order: str) -> None:
        self.input.write(order + "\n")

    def expect(self, *words: str) -> None:
        """Reads up to a line with all these words."""
        skipped = []
        for line in self.output:
            if all(word in line for word in words):
                return
            skipped.append(line)
        raise AssertionError(f"the session ended without {words}:\n{''.join(skipped)}")


class Brokers:
    """The brokers of hwconfig/market-small.toml."""

    def __init__(self, package: Path, home: Path, feed: Feed, secrets: str) -> None:
        self.rialto, self.secrets, self.feed = (
            package / "usr/bin/rialto",
            home / "secrets.txt",
            feed,
        )
        self.secrets.write_text(secrets)
        self.secrets.chmod(0o600)

    def session(self, user: str, protocol: str = "soup") -> Session:
        options = f"--connect {NODE}:9001 --protocol {protocol} --user {user} --secrets"
        return Session([str(self.rialto), "client", *options.split(), str(self.secrets)])

    def offer(self, shares: int, protocol: str = "soup") -> None:
        with self.session("BETA01", protocol) as seller:
            seller.send(f"sell {shares} ACME 25.00")
            seller.expect("accepted", f" sell {shares} ")

    def take(self, shares: int, protocol: str = "soup") -> None:
        with self.session("ALFA01", protocol) as buyer:
            buyer.send(f"buy {shares} ACME 25.00")
            buyer.expect("executed", f" {shares} at 25.0000")
        eventually(f"{shares} shares in the feed", lambda: shares in self.feed.executions())

    def trade(self, shares: int, protocol: str = "soup") -> None:
        """The number of shares tells the trade from all others."""
        self.offer(shares, protocol)
        self.take(shares, protocol)
