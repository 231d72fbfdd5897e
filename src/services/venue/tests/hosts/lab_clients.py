"""A client for each row of the table in docs/connecting/failover.md, written from the manual alone.

Each knows only its list of `addresses`, which is the service address alone if there is one.
"""

import hashlib
import hmac
import itertools
import json
import select
import socket
import ssl
import struct
import subprocess
import sys
import threading
import time
import urllib.request
from typing import IO, Protocol

from lab_hosts import HOSTS, SOURCE, eventually

QUANTITY = 10
OUCH_PORT = 9001


class Client(Protocol):
    def buy(self, price: str) -> None:
        """Enters an order, and waits until it rests."""

    def await_fills(self, count: int) -> None:
        """Waits for so many fills in all. Fails at a further one, and at a cancel."""


class Broker:
    """The reports that a thread of a broker has heard, each as the order that it names."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.orders = 0
        self.accepted: list[int] = []
        self.filled: list[int] = []
        self.canceled: list[int] = []

    def await_fills(self, count: int) -> None:
        eventually(f"{self.name} hears", lambda: self.canceled or len(self.filled) >= count)
        assert not self.canceled, f"{self.name} has lost the orders {self.canceled}"
        assert self.filled == list(range(1, count + 1)), f"{self.name} heard {self.filled}"


class OuchBroker(Broker):
    """OUCH's messages, over TCP or UDP."""

    def __init__(self, addresses: list[str], port: str, secret: str) -> None:
        super().__init__(port)
        self.addresses = [(address, OUCH_PORT) for address in addresses]
        self.credentials = f"{port:6}{secret:10}".encode()
        self.session = b" " * 10
        self.next = 1
        self.unanswered: dict[int, bytes] = {}
        threading.Thread(target=self.run, daemon=True).start()

    def run(self) -> None:
        raise NotImplementedError

    def buy(self, price: str) -> None:
        self.orders += 1
        terms = (self.orders, b"B", QUANTITY, b"ACME    ", round(float(price) * 10_000))
        order = b"O" + struct.pack(">IcI8sQ", *terms) + b"0YANN" + b" " * 14 + bytes(2)
        self.unanswered[self.orders] = order
        eventually(f"{self.name}'s order rests", lambda: self.orders in self.accepted)

    def hear(self, message: bytes) -> None:
        self.next += 1
        reports = {b"A": self.accepted, b"E": self.filled, b"C": self.canceled}
        if message[:1] in reports:
            order = int.from_bytes(message[9:13], "big")
            reports[message[:1]].append(order)
            self.unanswered.pop(order, None)

    def due(self) -> bytes:
        """A heartbeat, and the orders without an answer. A repeated order has no effect."""
        orders = [b"U" + order for order in list(self.unanswered.values())]
        return b"".join(map(framed, [b"R", *orders]))


def framed(packet: bytes) -> bytes:
    return struct.pack(">H", len(packet)) + packet


def unframe(data: bytes) -> tuple[list[bytes], bytes]:
    """The complete packets, and the bytes after them."""
    packets = []
    while len(data) >= (end := 2 + int.from_bytes(data[:2], "big")):
        packets.append(data[2:end])
        data = data[end:]
    return packets, data


class Ouch(OuchBroker):
    """It has the usual timeout of SoupBinTCP."""

    SILENCE_S = 15

    def run(self) -> None:
        for address in itertools.cycle(self.addresses):
            try:
                with socket.create_connection(address, timeout=1) as connection:
                    self.serve(connection)
            except OSError:
                pass
            time.sleep(0.25)

    def serve(self, connection: socket.socket) -> None:
        connection.sendall(framed(b"L" + self.credentials + self.session + b"%20d" % self.next))
        rest = b""
        is_in = False
        heard = sent = time.monotonic()
        while time.monotonic() < heard + self.SILENCE_S:
            if is_in and time.monotonic() > sent + 1:
                connection.sendall(self.due())
                sent = time.monotonic()
            if not select.select([connection], [], [], 0.1)[0]:
                continue
            if not (more := connection.recv(4096)):
                return
            heard = time.monotonic()
            packets, rest = unframe(rest + more)
            for packet in packets:
                if packet[:1] == b"A":
                    self.session = packet[1:11]
                    is_in = True
                elif packet[:1] == b"S":
                    self.hear(packet[1:])


class Ufo(OuchBroker):
    """It follows docs/connecting/ufo.md."""

    SILENCE_S = 3

    def run(self) -> None:
        with socket.socket(type=socket.SOCK_DGRAM) as own:
            own.settimeout(0.25)
            while self.serve(own, self.log_in(own)):
                pass
        # The manual tells it to stop, so its orders will be canceled.
        self.canceled.append(0)

    def log_in(self, own: socket.socket) -> tuple[str, int]:
        while True:
            for address in self.addresses:
                own.sendto(framed(b"L" + self.credentials + self.session), address)
            try:
                packet, leader = own.recvfrom(2048)
            except OSError:
                continue
            if packet[:1] == b"A":
                self.session = packet[1:11]
                return leader

    def serve(self, own: socket.socket, leader: tuple[str, int]) -> bool:
        """Returns whether to log in again."""
        heard = sent = time.monotonic()
        while time.monotonic() < heard + self.SILENCE_S:
            if time.monotonic() > sent + 0.5:
                own.sendto(self.due(), leader)
                sent = time.monotonic()
            try:
                packet = own.recv(2048)
            except OSError:
                continue
            heard = time.monotonic()
            if packet[:1] == b"J":
                return packet == b"JA"
            if packet[:1] == b"S":
                first = int.from_bytes(packet[1:5], "big")
                if first > self.next:
                    own.sendto(framed(struct.pack(">cIH", b"T", self.next, 512)), leader)
                    continue
                for message in unframe(packet[7:])[0][self.next - first :]:
                    self.hear(message)
        return True


def pipes(process: subprocess.Popen[str]) -> tuple[IO[str], IO[str]]:
    assert process.stdin and process.stdout
    return process.stdin, process.stdout


class QuickFix(Broker):
    """QuickFIX with the shipped initiator.cfg."""

    def __init__(self, addresses: list[str], port: str, secret: str, heartbeat_s: int = 0) -> None:
        super().__init__(port)
        shipped = SOURCE / "docs/connecting/quickfix"
        settings = (shipped / "initiator.cfg").read_text()
        settings = settings.replace("=ALFA", f"={port}").replace("=FIX44", f"={shipped}/FIX44")
        settings = settings.replace("=127.0.0.1", f"={addresses[0]}")
        # The program between the pipes wants a log.
        settings = settings.replace("[DEFAULT]", "[DEFAULT]\nFileLogPath=quickfix")
        for number, address in enumerate(addresses[1:], 1):
            settings += f"SocketConnectHost{number}={address}\nSocketConnectPort{number}=9878\n"
        if heartbeat_s:
            settings += f"HeartBtInt={heartbeat_s}\n"
        (HOSTS / f"{port}.cfg").write_text(settings)
        pipe = SOURCE / "tests/checker/src/clients/pipe.py"
        command = [sys.executable, "-B", pipe, f"{port}.cfg"]
        engine = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.requests, self.answers = pipes(engine)
        print(secret, file=self.requests, flush=True)
        self.is_on = False
        self.rejected: list[int] = []
        threading.Thread(target=self.run, daemon=True).start()

    def run(self) -> None:
        reports = {"0": self.accepted, "F": self.filled, "4": self.canceled, "8": self.rejected}
        exec_ids = set()
        for line in self.answers:
            word, _, text = line.strip().partition(" ")
            if word in ("on", "off"):
                self.is_on = word == "on"
            fields = dict(field.split("=", 1) for field in text.split("|") if field)
            if word == "<" and fields.get("150") in reports and fields["17"] not in exec_ids:
                exec_ids.add(fields["17"])
                reports[fields["150"]].append(int(fields["11"].partition("-")[0]))

    def buy(self, price: str) -> None:
        self.orders += 1
        eventually(f"{self.name}'s order rests", lambda: self.try_to_buy(price))

    def try_to_buy(self, price: str) -> bool:
        """A gateway that is behind the log, as on a busy machine, rejects the order."""
        eventually(f"{self.name} is logged on", lambda: self.is_on)
        rejects = len(self.rejected)
        now = time.strftime("%Y%m%d-%H:%M:%S", time.gmtime())
        order = f"D 11={self.orders}-{rejects}|55=ACME|54=1|60={now}|38={QUANTITY}|40=2|44={price}|"
        print(order, file=self.requests, flush=True)
        eventually("an answer", lambda: self.orders in self.accepted or self.rejected[rejects:])
        return self.orders in self.accepted


class Rest:
    """It repeats a request that has failed, at the next address."""

    def __init__(self, addresses: list[str], scheme: str, key: str, secret: str) -> None:
        self.sites = itertools.cycle(f"{scheme}://{address}:8080" for address in addresses)
        self.key = key
        self.secret = secret
        self.orders: list[str] = []
        # No authority has signed the certificate of the tests.
        unverified = ssl.create_default_context()
        unverified.check_hostname = False
        unverified.verify_mode = ssl.CERT_NONE
        handlers = urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=unverified)
        self.opener = urllib.request.build_opener(*handlers)

    def call(self, method: str, path: str, body: str = "") -> str:
        now = str(time.time_ns() // 10**6)
        signed = f"{now}{method}{path}{body}".encode()
        headers = {
            "X-API-KEY": self.key,
            "X-TIMESTAMP": now,
            "X-SIGNATURE": hmac.new(self.secret.encode(), signed, hashlib.sha256).hexdigest(),
            "Content-Type": "application/json",
        }
        url = next(self.sites) + path
        request = urllib.request.Request(url, body.encode() or None, headers, method=method)
        with self.opener.open(request, timeout=5) as answer:
            return answer.read().decode()

    def buy(self, price: str) -> None:
        order = {"symbol": "ACME", "side": "BUY", "quantity": str(QUANTITY), "price": price}
        body = json.dumps(order | {"clientOrderId": f"order-{len(self.orders)}"})
        answer = eventually("REST's order rests", lambda: self.call("POST", "/v1/order", body))
        self.orders.append(json.loads(answer)["orderId"])

    def await_fills(self, count: int) -> None:
        def filled() -> list[str] | None:
            executions = json.loads(self.call("GET", "/v1/execution"))["executions"]
            return [it["orderId"] for it in executions] if len(executions) >= count else None

        assert eventually("REST lists the fill", filled) == str(self.orders[:count])
        # Lists would work also on a leader that takes no orders.
        eventually("REST trades", lambda: json.loads(self.call("GET", "/v1/status"))["trading"])


class Page:
    """A customer in Chromium, who signs in once and never reloads."""

    def __init__(self, site: str, proxy: str, key: str, secret: str) -> None:
        command = ["node", SOURCE / "tests/page/live/leader_changes.js", site, proxy, key, secret]
        node = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.requests, self.answers = pipes(node)

    def ask(self, request: str) -> None:
        print(request, file=self.requests, flush=True)
        assert self.answers.readline() == "done\n", f"the page fails at: {request}"

    def buy(self, price: str) -> None:
        self.ask(f"buy {QUANTITY} {price}")

    def await_fills(self, count: int) -> None:
        self.ask(f"fills {count}")
