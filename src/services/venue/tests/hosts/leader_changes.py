"""Plays the table of docs/connecting/failover.md. Runs inside `hwconfig/lab.sh --nodes 4`, in an
empty directory.

usage: leader_changes.py RIALTO (service | list) (all | quick) CHANGE...

Before each change every client enters two orders. The first trades as soon as a node serves again,
while its owner may still be away. The second trades when the owner has heard of that, and so is
back. `quick` leaves out the browser and the FIX engine with HeartBtInt=30.
"""

import re
import shutil
import subprocess
import sys
from pathlib import Path

from lab_clients import QUANTITY, Client, Ouch, Page, QuickFix, Rest, Ufo
from lab_hosts import HOSTS, SOURCE, eventually, make_hosts, nodes, on, play, run, start

RIALTO, ADDRESSING, CLIENTS, *CHANGES = sys.argv[1:]
HAS_LIST = ADDRESSING == "list"
IS_LONE = CHANGES == ["restart"]
FOUNDERS = [1] if IS_LONE else [1, 2, 3]
NEWCOMER = 4
SERVICE = "10.9.0.11" if IS_LONE else "10.9.0.1"
# Brokers learn of a new host before it can lead.
ADDRESSES = [f"10.9.1.{host}" for host in [*FOUNDERS, NEWCOMER]] if HAS_LIST else [SERVICE]
OWN_ADDRESS = "10.9.1.100" if HAS_LIST else "10.9.0.100"
NAME = "venue.example.com"
PRICES = ["24.50", "24.00"]

SETTINGS = """
venue = { long_days = true, without = ["desk", "metrics"] }
logs = { command_segment_mib = 2, event_segment_mib = 2, refuse_orders_percent = 101, hand_over_percent = 101 }
placement.idle_sleep_us = 3000
capacity = { orders = 65536, ports = 64, accounts = 64, instruments = 16 }
"""
CLUSTER = "cluster = { election_ms = 2000, heartbeat_ms = 100, tick_ms = 20 }\n"
WITH_PROXY = f"api = {{ trusted_proxies = ['{OWN_ADDRESS}'], names = ['{NAME}'] }}\n"
WITH_TLS = f"api = {{ tls_certificate = '{HOSTS}/venue.pem', tls_key = '{HOSTS}/venue.pem.key' }}\n"
MARKET = """
currency = [{ code = "USD", cash_decimals = 4 }]
firm = [{ code = "ALFA" }, { code = "BETA" }, { code = "RETL", self_match = "account" }]
instrument = [{ symbol = "ACME", currency = "USD", tick_size = "0.01", reference_price = "25.00" }]
"""
# The firm of each account, and its port. All ports but the taker's cancel on disconnect.
ACCOUNTS = {
    1001: ("ALFA", "OUCH"),
    1002: ("ALFA", "UFO"),
    1003: ("ALFA", "FIX"),
    1004: ("ALFA", "FIX30"),
    2001: ("BETA", "TAKER"),
    5001: ("RETL", None),
    5002: ("RETL", None),
}


def market() -> str:
    text = MARKET
    for number, (firm, port) in ACCOUNTS.items():
        text += f"[[account]]\nnumber = {number}\nfirm = '{firm}'\nstatus = 'approved'\n"
        text += "cash = { USD = '1000000.00' }\nshares = { ACME = 100000 }\n"
        if port:
            text += f"[[port]]\nname = '{port}'\nfirm = '{firm}'\nkind = 'order_entry'\n"
            text += f"disconnect = '{'keep' if port == 'TAKER' else 'cancel'}'\n"
            text += f"default_account = {number}\n"
    return text


def rialto(host: int, line: str) -> str:
    return run(on(host, ["rialto", *line.split()]))


def counter(host: int, name: str) -> int:
    found = re.search(rf"^{name} +(\d+)$", rialto(host, "stat"), re.MULTILINE)
    return int(found[1]) if found else 0


def leader() -> int:
    def find() -> int | None:
        return next((host for host in nodes if counter(host, "replica.leads")), None)

    return int(eventually("a host leads", find))


def join(host: int, maker: int, token: str) -> None:
    shutil.copy(HOSTS / str(maker) / token, HOSTS / f"{host}/own.token")
    eventually("the host joins", lambda: rialto(host, f"join 10.9.1.{maker} --token own.token"))
    start(host)


def found() -> None:
    make_hosts(Path(RIALTO), [*FOUNDERS, NEWCOMER])
    run(["ip", "address", "add", "10.9.1.100/24", "dev", "back"])
    shutil.copy(SOURCE / "tests/tls/certificate.pem", HOSTS / "venue.pem")
    shutil.copy(SOURCE / "tests/tls/key.pem", HOSTS / "venue.pem.key")
    options = f"--ufo --allow {OWN_ADDRESS}"
    settings = SETTINGS + (WITH_PROXY if HAS_LIST else WITH_TLS)
    if HAS_LIST or not IS_LONE:
        options += " --hosts " + ",".join(f"10.9.1.{host}" for host in FOUNDERS)
        settings += CLUSTER
    if not HAS_LIST:
        options += f" --address {SERVICE}"
    (HOSTS / "1/market.toml").write_text(market())
    (HOSTS / "1/settings.toml").write_text(settings)
    rialto(1, f"init --market market.toml --settings settings.toml {options}")
    start(1)
    for host in FOUNDERS[1:]:
        join(host, 1, f"lib/rialto/tokens/{host}.token")


def start_proxy() -> None:
    """Runs nginx with the block of the manual."""
    manual = (SOURCE / "docs/operating/api-server.md").read_text()
    block = manual.split("```nginx\n")[1].split("```")[0].replace("/etc/ssl", str(HOSTS))
    servers = "".join(f"server {address}:8080;\n" for address in ADDRESSES)
    block = re.sub(r"( *server 10\.0\.0\.\d+:8080;\n)+", servers, block)
    kinds = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
    folders = "".join(f"{kind}_temp_path {kind};" for kind in kinds)
    (HOSTS / "nginx.conf").write_text(
        "daemon off; master_process off; user root; pid nginx.pid; events {}\n"
        f"http {{ access_log off; {folders}\n{block}}}\n"
    )
    subprocess.Popen(["nginx", "-p", HOSTS, "-e", "nginx.log", "-c", "nginx.conf"])


def api_key(account: int) -> tuple[str, str]:
    said = eventually("a key", lambda: rialto(1, f"api key --account {account} --scope trade"))
    _, key, _, secret = said.split()
    return key, secret


def connect() -> list[Client]:
    rest = Rest(ADDRESSES, "http" if HAS_LIST else "https", *api_key(5001))
    lines = (HOSTS / "1/lib/rialto/secrets.txt").read_text().splitlines()
    secrets = dict(line.split() for line in lines)
    clients: list[Client] = [
        rest,
        Ouch(ADDRESSES, "OUCH", secrets["OUCH"]),
        Ufo(ADDRESSES, "UFO", secrets["UFO"]),
        QuickFix(ADDRESSES, "FIX", secrets["FIX"]),
    ]
    if CLIENTS == "all":
        clients.append(QuickFix(ADDRESSES, "FIX30", secrets["FIX30"], heartbeat_s=30))
        if HAS_LIST:
            start_proxy()
        site = f"https://{NAME}" if HAS_LIST else f"https://{SERVICE}:8080"
        clients.append(Page(site, OWN_ADDRESS, *api_key(5002)))
    return clients


def hand_over() -> None:
    old = leader()
    eventually("another leads", lambda: leader() != old or not rialto(old, "cluster transfer"))


def set_links(host: int, state: str) -> None:
    for link in ("front", "back"):
        run(["ip", "link", "set", f"{link}{host}", state])


def kill(host: int) -> None:
    node = nodes.pop(host)
    node.kill()
    node.wait()


def die_in_silence() -> None:
    host = leader()
    set_links(host, "down")
    kill(host)


def restart() -> None:
    nodes[1].terminate()
    assert nodes[1].wait() == 0
    start(1)


def lead_at_new_address() -> None:
    maker = leader()
    rialto(maker, f"cluster add {NEWCOMER}@10.9.1.{NEWCOMER}:9200 --token new.token")
    join(NEWCOMER, maker, "new.token")
    eventually("it leads", lambda: rialto(leader(), f"cluster transfer --to {NEWCOMER}"))


PLAYS = {
    "hand-over": hand_over,
    "kill": lambda: kill(leader()),
    "silence": die_in_silence,
    "restart": restart,
    "new-address": lead_at_new_address,
}


def repair() -> None:
    """Boots the hosts that are down, and waits until the leader has a successor."""
    for host in set(FOUNDERS) - set(nodes):
        run(["ip", "-n", f"node{host}", "address", "flush", "to", f"{SERVICE}/32"])
        set_links(host, "up")
        start(host)
    if not IS_LONE:
        eventually("all are fit", lambda: counter(leader(), "replica.fit_voters") == len(nodes) - 1)


def sell(shares: int, price: str) -> None:
    """The order is immediate or cancel, so a second attempt does no harm."""
    hosts = ",".join(f"{address}:9001" for address in ADDRESSES)
    line = f"rialto client --connect {hosts} --secrets {HOSTS}/1/lib/rialto/secrets.txt"
    order = f"sell {shares} ACME {price} ioc"
    eventually("the sale", lambda: run([*line.split(), "--user", "TAKER", order]))


def main() -> None:
    found()
    repair()
    clients = connect()
    fills = 0
    for change in CHANGES:
        repair()
        for client in clients:
            for price in PRICES:
                client.buy(price)
        PLAYS[change]()
        for price in PRICES:
            sell(QUANTITY * len(clients), price)
            fills += 1
            for client in clients:
                client.await_fills(fills)
        print(f"{change}: all kept their orders, and heard each fill once", flush=True)


play(main)
