"""Waits for sockets, whatever the numbers of their descriptors."""

import select
import socket
import time
from collections.abc import Sequence
from contextlib import suppress

# `select` takes only descriptors below this number, except on Windows, which lacks `poll`.
_SELECT_END = 1024


def wait_for(
    readable: Sequence[socket.socket], seconds: float, writable: Sequence[socket.socket] = ()
) -> bool:
    """Waits until a socket is ready, or another thread has closed one. False after `seconds`."""
    reads = [it.fileno() for it in readable]
    writes = [it.fileno() for it in writable]
    if not reads + writes:
        time.sleep(seconds)
        return False
    if min(reads + writes) < 0:
        return True
    # `select` is preferred, because `poll` rounds the time up to a millisecond.
    if max(reads + writes) < _SELECT_END or not hasattr(select, "poll"):
        with suppress(OSError):
            return any(select.select(reads, writes, [], seconds))
        return True
    poll = select.poll()
    for number in {*reads, *writes}:
        is_read, is_written = number in reads, number in writes
        poll.register(number, select.POLLIN * is_read | select.POLLOUT * is_written)
    return bool(poll.poll(seconds * 1000))
