"""Hosts in the network of `hwconfig/lab.sh --nodes N`, each with its own /etc, /var/lib and
/dev/shm. Their files are in the current directory.
"""

import os
import re
import shlex
import shutil
import subprocess
import sys
import time
from collections.abc import Callable, Iterable
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[5]
# The programs and the hosts' files may lie below a directory that the hosts cover.
PROGRAMS, HOSTS = Path("/run/programs"), Path("/run/hosts")
TIMEOUT_S = 120
nodes: dict[int, subprocess.Popen[bytes]] = {}


def on(host: int, words: list[str]) -> list[str]:
    """The command line that runs `words` on a host."""
    own = HOSTS / str(host)
    enter = f"mount --bind {own}/etc /etc && mount --bind {own}/lib /var/lib && cd {own}"
    enter += f" && mount --bind /dev/shm/{host} /dev/shm"
    return ["ip", "netns", "exec", f"node{host}", "sh", "-c", f'{enter} && exec "$@"', "-", *words]


def run(words: list[str]) -> str:
    done = subprocess.run(words, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
    if done.returncode != 0:
        raise OSError(f"{shlex.join(words)}: {done.stdout}{done.stderr}")
    return done.stdout


def eventually(what: str, attempt: Callable[[], object]) -> str:
    """Repeats an attempt until it has a result: an election may come at any time."""
    deadline, last = time.monotonic() + TIMEOUT_S, None
    while time.monotonic() < deadline:
        try:
            if result := attempt():
                return str(result)
        except OSError as error:
            last = error
        time.sleep(0.2)
    raise TimeoutError(f"{what}: {last}")


def make_hosts(rialto: Path, hosts: Iterable[int]) -> None:
    for source, target in [(rialto.parent, PROGRAMS), (Path.cwd(), HOSTS)]:
        target.mkdir()
        run(["mount", "--bind", str(source), str(target)])
    os.environ["PATH"] = f"{PROGRAMS}:{os.environ['PATH']}"
    os.environ.pop("RIALTO_CONFIG", None)
    run(["mount", "-t", "tmpfs", "none", "/dev/shm"])
    for host in hosts:
        Path(f"/dev/shm/{host}").mkdir()
        own = HOSTS / str(host)
        (own / "lib").mkdir(parents=True)
        (own / "etc").mkdir()
        shutil.copy("/etc/ld.so.cache", own / "etc")


def start(host: int, unit: str = "rialto.service") -> None:
    """Runs the command line of a shipped service."""
    text = (SOURCE / "hwconfig/systemd" / unit).read_text()
    (line,) = re.findall(r"^ExecStart=(.*)", text, re.MULTILINE)
    with (HOSTS / f"{host}.log").open("ab") as log:
        nodes[host] = subprocess.Popen(on(host, line.split()), stdout=log, stderr=log)


def play(story: Callable[[], None]) -> None:
    """Runs a story, and shows the ends of all logs if it fails."""
    try:
        story()
    except BaseException:
        for log in sorted(HOSTS.glob("*.log")):
            print(log.name, *log.read_text().splitlines()[-60:], sep="\n", file=sys.stderr)
        raise
