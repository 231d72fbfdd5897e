"""The live feed: MoldUDP64 behind a snapshot, with retransmission of what is lost."""

import ipaddress
import socket
import struct
import time
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import ExitStack, suppress

from . import itch
from ._credentials import Address, Credentials, Source, show
from ._errors import RialtoError
from ._events import Events, Guard
from ._faults import Stream
from ._soup import Soup, login_seconds
from ._wait import wait_for
from .book import Books

_HEADER = struct.Struct(">10sQH")
_END_OF_SESSION = 0xFFFF
_RETRY_SECONDS = 0.02
# Messages that are kept behind a gap. Later ones are requested in their turn.
_AHEAD_MAX = 1_000_000
# Datagrams that one `poll` reads from a socket.
_READS_MAX = 1024
# Larger than any datagram of the feed. Python allocates this much for each read.
_DATAGRAM_BYTES = 2048


class Feed:
    """Iterates over the feed's messages until the day ends, each once and in order.

    It begins with those of a snapshot. Raises `RialtoError` after `patience` seconds without news,
    and between two days. With `session`, it takes only a snapshot of the day with that session id.
    """

    def __init__(
        self, credentials: Source = None, *, patience: float = 30, session: str | None = None
    ) -> None:
        given = Credentials(credentials)
        self.books, self.has_ended = Books(), False
        # The first of these is asked for lost messages.
        self._servers = deque(given.addresses("feed", "requests"))
        self._patience = patience
        group, snapshots = given.address("feed", "group"), given.addresses("feed", "snapshots")
        # When the group's socket was last empty.
        self._drained_at = time.monotonic()
        with ExitStack() as opened:
            self.sockets = [
                opened.enter_context(socket.socket(type=socket.SOCK_DGRAM)) for _ in range(2)
            ]
            self._receive: Callable[[int], bytes] = self.sockets[0].recv
            self._remedy = ""
            if given.text("faults", "feed", "") == "True":
                try:
                    stream = Stream(given)
                    self.sockets[0] = opened.enter_context(stream.socket)
                    self._receive = stream.recv
                except RialtoError as why:
                    # Multicast may still reach this host.
                    self._remedy = f"; {why}"
            try:
                if self.sockets[0].type == socket.SOCK_DGRAM:
                    self._join(group, given.text("feed", "interface", "0.0.0.0"))
                for each in self.sockets:
                    each.setblocking(False)
            except (OSError, ValueError) as why:
                raise RialtoError(f"cannot join {show(group)}: {why}{self._remedy}") from None
            self._read_any_snapshot(snapshots, session)
            self._guard = Guard()
            self._messages = Events(self._follow(), self._wait, self._guard)
            self._is_iterated = False
            opened.callback(self._stop)
            self.close = opened.pop_all().close
        for message in self.snapshot:
            self.books.apply(message)
        self._checkpoint = self._next, self._drained_at
        self._ahead: dict[int, bytes] = {}
        self._is_complete, self._asked, self._moved = False, (0, 0.0), time.monotonic()

    def _read_any_snapshot(self, servers: list[Address], session: str | None) -> None:
        failures: list[str] = []
        remedy = ""
        for server in servers:
            try:
                self._read_snapshot(server, login_seconds(servers))
            except (OSError, ValueError) as why:
                failures.append(f"{show(server)}: {why}")
                if self.sockets[0].type == socket.SOCK_STREAM:
                    remedy = "; a container must publish the port of feed.snapshots"
                elif isinstance(why, ConnectionRefusedError):
                    remedy = "; the venue needs a [recovery] table"
                else:
                    remedy = self._remedy
                continue
            # A host that lags behind its cluster still has an earlier day.
            day = self._session.decode()
            if any(isinstance(it, itch.SystemEvent) and it.code == "C" for it in self.snapshot):
                failures.append(f"{show(server)}: its session {day} has ended")
            elif session not in (None, day):
                failures.append(f"{show(server)}: it has session {day}, not {session}")
            else:
                return
            remedy = "; connect again when a trading day is open"
        raise RialtoError(f"cannot read a snapshot at {'; at '.join(failures)}{remedy}")

    def _read_snapshot(self, server: Address, seconds: float) -> None:
        soup = Soup(server, ("FEED", ""), "", 1, seconds)
        self.snapshot: list[itch.Message] = []
        with soup.socket:
            while (packet := soup.next())[:2] != b"SG":
                self.snapshot.append(itch.decode(packet[1:]))
        self._session = soup.session.encode()
        # The numbers of the next message, and of the first that is not known to exist.
        self._next = self._known = int(packet[2:])

    def _join(self, group: Address, interface: str) -> None:
        member = self.sockets[0]
        member.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        with suppress(OSError):
            member.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 64 << 20)
        member.bind(group)
        if ipaddress.ip_address(group[0]).is_multicast:
            membership = socket.inet_aton(group[0]) + socket.inet_aton(interface)
            member.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, membership)

    def poll(self) -> list[bytes]:
        """The raw messages that are in order by now. It neither waits nor updates `books`."""
        now = time.monotonic()
        messages: list[bytes] = []
        try:
            for _ in range(_READS_MAX):
                self._take(self._receive(_DATAGRAM_BYTES), now, messages, is_group=True)
                if self._is_complete:
                    # The next day's datagrams may follow.
                    break
        except BlockingIOError:
            self._drained_at = now
        except RialtoError:
            # The cause lasts, so the next call raises it after these messages.
            if not messages:
                raise
        if self._next < self._known:
            with suppress(BlockingIOError):
                for _ in range(_READS_MAX):
                    self._take(self.sockets[1].recv(_DATAGRAM_BYTES), now, messages, is_group=False)
        missing = self._known - self._next
        if missing and (self._asked[0] != self._next or now > self._asked[1] + _RETRY_SECONDS):
            # A repeated request goes to the next server.
            if self._asked[0] == self._next:
                self._servers.rotate(-1)
            self._asked = self._next, now
            with suppress(OSError):
                self.sockets[1].sendto(
                    _HEADER.pack(self._session, self._next, min(missing, 1000)), self._servers[0]
                )
        self.has_ended = self._is_complete and not missing
        if now > self._moved + self._patience:
            cause = (
                "feed.requests does not answer"
                if missing
                else f"check feed.group and feed.interface{self._remedy}"
            )
            raise RialtoError(f"the feed stands still for {self._patience} s: {cause}")
        return messages

    def _has_gap(self) -> bool:
        return self._next < self._known

    def _take(self, datagram: bytes, now: float, messages: list[bytes], *, is_group: bool) -> None:
        """Adds the messages that are in order after this datagram."""
        size = len(datagram)
        if size < _HEADER.size:
            return
        session, first, count = _HEADER.unpack_from(datagram)
        if session != self._session:
            if session > self._session and session.isdigit():
                raise RialtoError("the venue has begun a new session; connect again")
            return
        if count == _END_OF_SESSION:
            count = 0
            self._is_complete = True
        # A retransmission or a duplicate says nothing about the present, and a later datagram
        # after the same time says nothing new.
        if is_group and first >= self._known and self._drained_at > self._checkpoint[1]:
            self._checkpoint = first, self._drained_at
        wanted = self._next
        at = _HEADER.size
        for number in range(first, first + count):
            start = at + 2
            if start > size or (at := start + (datagram[at] << 8 | datagram[at + 1])) > size:
                break
            if number == wanted:
                messages.append(datagram[start:at])
                wanted += 1
            elif wanted < number < wanted + _AHEAD_MAX:
                self._ahead[number] = datagram[start:at]
        if self._ahead:
            for number in range(self._next, wanted):
                self._ahead.pop(number, None)
            while wanted in self._ahead:
                messages.append(self._ahead.pop(wanted))
                wanted += 1
        if wanted > self._next or self._known == wanted:
            self._moved = now
        self._next = wanted
        self._known = max(self._known, first + count)

    def _awaited(self) -> list[socket.socket]:
        """The sockets that `poll` reads. A late retransmission stays unread until the next gap."""
        return self.sockets if self._next < self._known else self.sockets[:1]

    def _follow(self) -> Iterator[itch.Message | None]:
        yield from self.snapshot
        while not self.has_ended:
            yield None
            for message in map(itch.decode, self.poll()):
                self.books.apply(message)
                yield message

    def _wait(self) -> None:
        wait_for(self._awaited(), _RETRY_SECONDS)

    def _stop(self) -> None:
        """Ends the iteration, also in another thread, before the sockets are closed."""
        self._messages.stop(None if self.has_ended else "the feed is closed; open another")
        self._guard.lock.restore_handlers()

    def __iter__(self) -> Iterator[itch.Message]:
        if not self._is_iterated:
            self._is_iterated = True
            self._guard.lock.install_handlers()
        return self._messages

    def __enter__(self) -> "Feed":  # noqa: PYI034 (Python 3.10 lacks Self)
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
