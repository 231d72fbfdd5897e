"""Runs the Debian package on emulated PCI cards. Changes nothing outside the guests.

usage: hwconfig/lab.sh python3 -B tests/guests/scenarios.py PACKAGE [one_card|new_server|cluster]..
"""

import re
import socket
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

from brokers import NODE, Brokers, Feed
from guest import SOURCE, TIMEOUT_S, Guest, eventually, output
from switch import Cable, Switch, brokers_switch

MARKET = "/usr/share/doc/rialto/examples/market-small.toml"
# Small tables and files, which an emulated processor fills sooner.
SMALL = """
logs.command_segment_mib = 1
logs.event_segment_mib = 1
capacity = { orders = 1024, ports = 16, accounts = 16, instruments = 16 }
"""


@dataclass
class Lab:
    """What a scenario gets: the unpacked package, an empty directory, and the brokers' network."""

    package: Path
    home: Path
    switch: Switch
    feed: Feed

    def brokers(self, guest: Guest, secrets: str) -> Brokers:
        return Brokers(self.package, self.home, self.feed, guest.must(f"cat {secrets}"))


def say(step: str) -> None:
    print(time.strftime("%H:%M:%S"), step, flush=True)


def expect(result: tuple[int, str], status: int, *parts: str) -> None:
    assert result[0] == status and all(part in result[1] for part in parts), (parts, result)


def node_file(number: int, card: str, more: str = "") -> str:
    return f"""{SMALL}
node = {{ id = {number}, name = "node-{number}", host_checks = "off" }}
logs.directory = "/var/lib/{number}"
control.directory = "/var/lib/{number}-control"
snapshots.every_commands = 0
admin.listen = "127.0.0.1:901{number}"
order_entry.backend = "dpdk"
order_entry.listen = "{NODE}:9001"
order_entry.ufo_port = 9001
order_entry.allow = ["10.9.0.0/24"]
order_entry.connections_max = 16
dpdk.device = "{card}"
feed.group = "239.9.9.9:9100"
placement.idle_sleep_us = 5000
{more}"""


def command(number: int) -> str:
    """Runs a node. The first one founds the exchange."""
    market = f" --market {MARKET} --secrets secrets.txt" if number == 1 else ""
    return f"rialto run --config {number}.toml{market}"


def start(guest: Guest, number: int) -> None:
    guest.must(f"{command(number)} >{number}.log 2>&1 & echo $! >{number}.pid")


def await_ready(guest: Guest, number: int) -> None:
    runs = f"[ -e /proc/$(cat {number}.pid)/exe ]"
    guest.must(f"until grep -qx ready {number}.log; do {runs}; sleep 3; done")


def stop(guest: Guest, number: int, signal: str = "TERM") -> None:
    guest.must(f"id=$(cat {number}.pid); kill -{signal} $id; tail --pid $id -f /dev/null")


def fill_transmit_ring(guest: Guest, brokers: Brokers) -> None:
    """Orders arrive while the switch accepts no frame. Each is answered and published once."""
    cable, count, sent = guest.cables[0], 100, 0
    ping = socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_ICMP)
    brokers.offer(5000)
    brokers.feed.messages.clear()
    with ping, brokers.session("ALFA01") as buyer:
        while not sent or not guest.counters("/var/lib/1")["order_entry.stack.tx_full"]:
            assert sent < 20 * count, "the ring never became full"
            cable.flows.clear()
            for _ in range(count):
                buyer.send("buy 1 ACME 25.00")
                for _ in range(5):
                    ping.sendto(b"\x08\x00\xf7\xff\x00\x00\x00\x00", (NODE, 0))
                time.sleep(0.03)
            cable.flows.set()
            for _ in range(count):
                buyer.expect("executed", " 1 at 25.0000")
            sent += count
    brokers.take(5000 - sent)
    assert brokers.feed.executions() == [1] * sent + [5000 - sent], brokers.feed.executions()


# Where the page does not say otherwise, the scenarios run `rialto-hw`: `rialto` first loads DPDK.
def one_card(lab: Lab) -> None:
    """A bare node on one card: each obstacle to its start, TCP, UDP, and a full transmit ring."""
    with Guest(lab.package, lab.home, [Cable(lab.switch)]) as guest:
        card = guest.cards[0]
        guest.put("1.toml", node_file(1, card, "dpdk.tx_descriptors = 64\ndpdk.mbufs = 65535"))
        guest.put("2.toml", node_file(2, card))
        apply = "rialto-hw apply --config 1.toml --only "
        say("the card is not bound")
        expect(guest.run(command(1)), 1, "is bound to virtio-pci", "rialto hw apply")
        guest.must(apply + "card-driver")
        say("no huge pages")
        expect(guest.run(command(1)), 1, "huge pages", "rialto hw apply")
        guest.must(apply + "hugepages")
        say("too little locked memory")
        limited = f"prlimit --memlock=8388608 setpriv --bounding-set=-ipc_lock {command(1)}"
        expect(guest.run(limited), 1, "locked memory", "rialto hw nic probe")
        expect(guest.run(f"rialto-hw nic probe {card} --config 1.toml"), 0, "DPDK can use")

        say("a trade over TCP, and one over UDP")
        start(guest, 1)
        await_ready(guest, 1)
        brokers = lab.brokers(guest, "secrets.txt")
        brokers.trade(101)
        brokers.trade(102, "ufo")
        say("a full transmit ring")
        fill_transmit_ring(guest, brokers)

        say("the card is busy")
        second = f"{command(2)} --market {MARKET} --secrets 2.txt"
        expect(guest.run(second), 1, "in use", "rialto hw nic list")
        user = f"in use by rialto (process {guest.must('cat 1.pid').strip()})"
        expect(guest.run("rialto-hw nic list"), 0, user)
        expect(guest.run(f"rialto-hw nic unbind {card}"), 3, user)
        stop(guest, 1)
        guest.must(f"rialto-hw nic unbind {card}")
        assert guest.driver(0) == "virtio-pci"


def blocks_of_the_page() -> list[tuple[str, str]]:
    """Language and text of the code blocks that lead from a new server to a trading node."""
    page = (SOURCE / "docs/operating/hosts.md").read_text()
    section = page.split("## From a new server to a trading node\n")[1].split("\n## ")[0]
    blocks = re.findall(r"```(sh|toml)\n(.*?)```", section, re.DOTALL)
    return [(kind, re.sub(r"(?m)^   |\\\n", "", text).strip()) for kind, text in blocks]


def follow_the_page(lab: Lab, guest: Guest) -> Brokers:
    brokers = None
    for kind, text in blocks_of_the_page():
        if kind == "toml":
            guest.put("settings.toml", SMALL + text)
        elif text.startswith("# on a broker's machine"):
            say(text)
            brokers = lab.brokers(guest, "/var/lib/rialto/secrets.txt")
            script = f"PATH={lab.package}/usr/bin:$PATH\n{text}"
            assert "executed" in output("sh", "-ec", script, directory=lab.home)
        else:
            for line in text.splitlines():
                say(line)
                if line == "systemctl reboot":
                    say("no IOMMU")
                    # Opens the cards as the node does, and leaves no files of root.
                    opening = "rialto port-test --config /etc/rialto/node.toml --peer 10.9.0.2"
                    expect(guest.run(opening), 1, "not enabled the IOMMU", "rialto hw nic probe")
                    guest.reboot(line)
                    await_service(guest, "ready")
                elif line.startswith("rialto hw check"):
                    # The emulated processor has no invariant TSC.
                    failed = re.findall(r"(?m)^FAIL  (\S+)", guest.run(line)[1])
                    assert failed in (["tsc"], ["clocksource", "tsc"]), failed
                else:
                    print(guest.must(line))
    assert brokers, "the page has no trade"
    return brokers


def await_service(guest: Guest, *expected: str) -> None:
    """Waits until the node has become ready and has exited in this order, since the boot."""
    follow = "journalctl -b -u rialto -o cat --follow --no-tail"
    events = guest.must(f"{follow} | grep -Eo -m {len(expected)} '^ready$|Main process exited'")
    assert events.replace("Main process ", "").split() == list(expected), events


def new_server(lab: Lab) -> None:
    """The page on hosts, on a server whose cards are at its second socket. Then faults."""
    cables = [Cable(lab.switch, vlan=100), Cable(lab.switch, vlan=100)]
    with Guest(lab.package, lab.home, cables, server=True) as guest:
        guest.must("/layers/package/DEBIAN/postinst configure")
        brokers = follow_the_page(lab, guest)
        assert [guest.driver(0), guest.driver(1)] == ["vfio-pci"] * 2
        pages = "cat /sys/devices/system/node/node?/hugepages/hugepages-2048kB/nr_hugepages"
        assert guest.must(pages).split() == ["0", "64"]

        say("a restart of the tuning, then kill -9")
        brokers.offer(201)
        guest.must("systemctl restart rialto-hw")
        expect(guest.run("journalctl -b -u rialto-hw -o cat"), 0, "left at vfio-pci; in use by")
        guest.must("systemctl kill --kill-whom main --signal KILL rialto")
        await_service(guest, "ready", "exited", "ready")
        brokers.take(201)

        say("a pulled cable")
        with brokers.session("BETA01") as seller:
            guest.plug(0, False)
            before = cables[1].received
            seller.send("sell 202 ACME 25.00")
            seller.expect("accepted", " sell 202 ")
        brokers.take(202)
        assert cables[1].received > before
        assert guest.counters("/var/lib/rialto/logs")["order_entry.link.on_standby"] == 1
        guest.plug(0, True)
        guest.plug(1, False)
        brokers.trade(203)
        assert [cable.mistagged for cable in cables] == [0, 0]

        say("revert")
        guest.must("systemctl stop rialto; rialto hw revert")
        assert [guest.driver(0), guest.driver(1)] == ["virtio-pci"] * 2
        assert guest.must(pages).split() == ["0", "0"]
        expect(guest.run("rialto hw status"), 0, "no setting is changed")


def cluster(lab: Lab) -> None:
    """Three nodes, each with a card for brokers and one for replication, lose their leader."""
    numbers, replication = [1, 2, 3], Switch()
    cables = [Cable(switch) for _ in numbers for switch in (lab.switch, replication)]
    members = ", ".join(f'{{ host = {at}, address = "10.9.1.{at}:9200" }}' for at in numbers)
    with Guest(lab.package, lab.home, cables) as guest:
        guest.must("umask 77; od -An -N32 -tx1 /dev/urandom | tr -d ' \\n' >cluster.key")
        for number in numbers:
            entry, second = guest.cards[2 * number - 2 : 2 * number]
            more = f"""control.cluster_key_file = "/root/cluster.key"
cluster.members = [{members}]
cluster.election_ms = 10000
cluster.heartbeat_ms = 500
cluster.dpdk.device = "{second}"
"""
            guest.put(f"{number}.toml", node_file(number, entry, more))
            guest.must(f"rialto-hw apply --config {number}.toml --only card-driver")
        # `rialto hw` expects one node on a host.
        guest.must("echo 192 >/proc/sys/vm/nr_hugepages")
        say("three nodes start")
        for number in numbers:
            start(guest, number)
        for number in numbers:
            await_ready(guest, number)

        def leader_of_three() -> int | None:
            all_counters = [guest.counters(f"/var/lib/{number}") for number in numbers]
            if any(counters["replica.voters"] < 3 for counters in all_counters):
                return None
            return all_counters[0]["replica.leader"]

        brokers = lab.brokers(guest, "secrets.txt")
        brokers.trade(301)
        brokers.offer(302)
        leader = eventually("three voters", leader_of_three)
        say(f"node {leader} leads, and is killed")
        stop(guest, leader, "KILL")
        brokers.take(302)
        assert all(cable.received for cable in cables[1::2])


def main(deb: str, *names: str) -> None:
    scenarios = {scenario.__name__: scenario for scenario in (one_card, new_server, cluster)}
    chosen = [scenarios[name] for name in names or scenarios]
    switch, feed = brokers_switch(), Feed()
    with tempfile.TemporaryDirectory(prefix="rialto-guests-", dir="/var/tmp") as directory:
        package = Path(directory, "package")
        subprocess.run(["dpkg-deb", "--raw-extract", deb, package], check=True, timeout=TIMEOUT_S)
        for scenario in chosen:
            say(f"== {scenario.__name__}")
            home = Path(directory, scenario.__name__)
            home.mkdir()
            feed.messages.clear()
            scenario(Lab(package, home, switch, feed))
    say("all scenarios passed")


if __name__ == "__main__":
    main(*sys.argv[1:])
