"""Sets up three hosts as docs/operating/getting-started.md says, and trades before and after the
leader's host dies. Runs inside `hwconfig/lab.sh --nodes 3`, in an empty directory.

usage: namespaces.py RIALTO [dpdk | dpdk-aeron]

`scp` and `systemctl` are played by this script.
`dpdk-aeron` takes the commands around `init` from docs/operating/cluster.md.
"""

import hashlib
import hmac
import json
import re
import shlex
import shutil
import socket
import subprocess
import sys
import threading
import time
import urllib.error
import urllib.request
from pathlib import Path

from lab_hosts import HOSTS, SOURCE, TIMEOUT_S, eventually, make_hosts, nodes, on, play, run, start

RIALTO = Path(sys.argv[1])
DPDK = sys.argv[2:] == ["dpdk"]
DPDK_AERON = sys.argv[2:] == ["dpdk-aeron"]
SERVICE = "10.9.0.1"
OUCH = ("10.9.0.2" if DPDK else "10.9.5.1" if DPDK_AERON else SERVICE) + ":9001"
DPDK_SETTINGS = f"""
order_entry = {{ backend = "dpdk", listen = "{OUCH}" }}
dpdk.device = "net_af_packet0,iface=card"
"""
CARDS_SWITCH = """
ip link add trading address 02:00:00:00:00:fe up type bridge mcast_snooping 0
ip addr add 10.9.5.100/24 dev trading
ethtool -K trading tx off tso off gso off
"""
SIXTEEN_CORES = "src/services/hw/tests/fixtures/hosts/e810-fresh.txt"


def prepare() -> None:
    make_hosts(RIALTO, (1, 2, 3))
    if DPDK_AERON:
        run(["sh", "-ec", CARDS_SWITCH])
    for host in (1, 2, 3):
        if DPDK or DPDK_AERON:
            inside = ["ip", "netns", "exec", f"node{host}"]
            pair = f"ip link add card{host} type veth peer name card netns node{host}"
            run(pair.split())
            run(f"ip link set card{host} master {'trading' if DPDK_AERON else 'front'} up".split())
            run([*inside, "ip", "link", "set", "card", "up"])
            run([*inside, "ethtool", "-K", "front", "tx", "off", "tso", "off", "gso", "off"])
    shutil.copy(SOURCE / "hwconfig/market-small.toml", HOSTS / "1/market.toml")
    shutil.copy(SOURCE / SIXTEEN_CORES, HOSTS / "1/server.txt")
    (HOSTS / "1/dpdk.toml").write_text(DPDK_SETTINGS)


def commands(page: str, heading: str) -> str:
    text = (SOURCE / "docs/operating" / page).read_text()
    return text.split(heading)[1].split("```sh\n")[1].split("```")[0]


def follow_the_page() -> None:
    block = commands("getting-started.md", "### Three hosts")
    parts = re.findall(r"# on 10\.9\.1\.(\d)\n([^#]*)", block)
    assert [host for host, _ in parts] == ["1", "2", "3"], block
    for host, lines in parts:
        assert len(lines.splitlines()) <= 3, lines
        for line in lines.splitlines():
            operate(int(host), shlex.split(line))


def operate(host: int, words: list[str]) -> None:
    match words:
        case ["systemctl", "enable", "--now", unit]:
            start(host, unit)
        case ["scp", remote, "."]:
            path = remote.removeprefix("10.9.1.1:/var/")
            shutil.copy(HOSTS / "1" / path, HOSTS / str(host))
        case ["rialto", "init", *_] if DPDK_AERON:
            typed = commands("cluster.md", "### With DPDK and Aeron")
            typed = typed.replace("--nic 0000:81:00.0", "--nic ens3f0 --root server.txt")
            run(on(host, ["sh", "-ec", typed.replace("0000:81:00.0", "net_af_packet0,iface=card")]))
            # This machine may lack the server's cores, so its threads run unpinned.
            file = HOSTS / "1/etc/rialto/node.toml"
            pins = r'(journal_)?core = \d+,?|idle = "spin"'
            text, count = re.subn(pins, "", file.read_text())
            # The spinning, four threads of agents, the journal's, and that of the feed over Aeron.
            assert count == 7, text
            file.write_text(text)
        case ["rialto", "init", *_]:
            run(on(host, words + (["--settings", "dpdk.toml"] if DPDK else [])))
        case _:
            # A person takes longer to reach the next host than the first takes to start.
            listens = ["ip", "netns", "exec", "node1", "ss", "-Hltn", "sport", "9200"]
            eventually("the first host listens", lambda: run(listens))
            run(on(host, words))


def over_ouch(port: str, order: str) -> str:
    secrets = str(HOSTS / "1/lib/rialto/secrets.txt")
    return run(["rialto", "client", "--connect", OUCH, "--secrets", secrets, "--user", port, order])


def buys_over_fix() -> bool:
    secrets = (HOSTS / "1/lib/rialto/secrets.txt").read_text()
    password = dict(line.split() for line in secrets.splitlines())["ALFA01"]
    now, name = time.strftime("%Y%m%d-%H:%M:%S", time.gmtime()), f"F{time.time_ns() % 10**12}"

    def message(kind: str, number: int, fields: str) -> bytes:
        body = f"35={kind}|49=ALFA01|56=RIALTO|34={number}|52={now}|{fields}|"
        text = f"8=FIX.4.4|9={len(body)}|{body}".replace("|", "\x01").encode()
        return text + f"10={sum(text) % 256:03}\x01".encode()

    with socket.create_connection((SERVICE, 9878), timeout=10) as gateway:

        def hears(pattern: str) -> bool:
            heard = ""
            while not any(re.search(pattern, each) for each in heard.split("|10=")):
                if not (more := gateway.recv(4096)):
                    raise OSError(f"FIX ended after {heard}")
                heard += more.decode().replace("\x01", "|")
            return True

        gateway.sendall(message("A", 1, f"98=0|108=30|141=Y|554={password}"))
        hears(r"\|35=A\|")
        gateway.sendall(message("D", 2, f"11={name}|55=ACME|54=1|60={now}|38=1|40=2|44=25.00"))
        return hears(rf"(?=.*\|11={name}\|)(?=.*\|150=F\|)")


def buys_over_rest(key: dict[str, str]) -> bool:
    body = json.dumps({"symbol": "ACME", "side": "BUY", "quantity": "1", "price": "25.00"})
    now = str(time.time_ns() // 10**6)
    signed = f"{now}POST/v1/order{body}".encode()
    headers = {
        "X-API-KEY": key["id"],
        "X-TIMESTAMP": now,
        "X-SIGNATURE": hmac.new(key["secret"].encode(), signed, hashlib.sha256).hexdigest(),
        "Content-Type": "application/json",
    }
    request = urllib.request.Request(f"http://{SERVICE}:8080/v1/order", body.encode(), headers)
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with direct.open(request, timeout=10) as answer:
        return json.load(answer)["status"] == "FILLED"


def takes_no_secret_in_clear(address: str) -> bool:
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        direct.open(f"http://{address}:8080/sign-in?token=5f0c", timeout=10).close()
    except urllib.error.HTTPError as refusal:
        return json.load(refusal)["code"] == "TLS_REQUIRED"
    return False


def trade(key: dict[str, str]) -> None:
    eventually("OUCH", lambda: "executed" in over_ouch("ALFA01", "buy 1 ACME 25.00"))
    eventually("FIX", buys_over_fix)
    eventually("REST", lambda: buys_over_rest(key))


def multicasts(host: int) -> bool:
    """Whether a leader has no standing warning that it sends Aeron's stream by unicast."""
    log = (HOSTS / f"{host}.log").read_text()
    return log.count("do not take Aeron's stream") == log.count("take Aeron's stream again")


def holder() -> int | None:
    """The one running host that has the service address."""
    hosts = [host for host in nodes if f" {SERVICE}/" in run(["ip", "-n", f"node{host}", "addr"])]
    return hosts[0] if len(hosts) == 1 else None


def warns_of_another_exchange(host: int) -> bool:
    doctor = on(host, ["rialto", "doctor"])
    done = subprocess.run(doctor, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
    return "another exchange sends to 239.9.9.9:9100" in done.stdout


def share_the_group() -> None:
    """Plays another exchange on the cards' network. Only the DPDK ports receive its feed."""
    assert not any(map(warns_of_another_exchange, nodes))
    is_over = threading.Event()

    def send_heartbeats() -> None:
        with socket.socket(type=socket.SOCK_DGRAM) as feed:
            source = socket.inet_aton("10.9.5.100")
            feed.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, source)
            while not is_over.wait(0.5):
                feed.sendto(b"2701010001" + (1).to_bytes(8) + bytes(2), ("239.9.9.9", 9100))

    threading.Thread(target=send_heartbeats, daemon=True).start()
    for host in nodes:
        eventually("the doctor warns", lambda host=host: warns_of_another_exchange(host))
    is_over.set()


def main() -> None:
    prepare()
    follow_the_page()
    for host in nodes:
        stat = on(host, ["rialto", "stat"])
        eventually("all vote", lambda stat=stat: re.search(r"replica\.voters +3\n", run(stat)))
    new_key = on(2, ["rialto", "api", "key", "--account", "5001", "--scope", "trade"])
    key = dict(
        re.findall(r"^(id|secret) +(\S+)", eventually("a key", lambda: run(new_key)), re.MULTILINE)
    )
    eventually("an offer", lambda: "accepted" in over_ouch("BETA01", "sell 1000 ACME 25.00"))
    trade(key)
    print("traded before the failover")
    # A follower must judge the connection itself, because it forwards over loopback.
    for host in nodes:
        eventually("TLS is required", lambda host=host: takes_no_secret_in_clear(f"10.9.0.1{host}"))
    if DPDK_AERON:
        time.sleep(3)  # The warning takes 2 s.
        eventually("multicast", lambda: (host := holder()) and multicasts(host))
        share_the_group()
    leader = int(eventually("one host has the address", holder))
    nodes.pop(leader).kill()
    for link in ("front", "back"):
        run(["ip", "link", "set", f"{link}{leader}", "down"])
    trade(key)
    print("traded after the failover")


play(main)
