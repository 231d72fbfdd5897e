"""Waits for sockets, whatever the numbers of their descriptors."""

import select
import socket
import time
from collections.abc import Sequence


def wait_for(
    readable: Sequence[socket.socket], seconds: float, writable: Sequence[socket.socket] = ()
) -> bool:
    """Waits until a socket is ready, or another thread has closed one. False after `seconds`."""
    # `select` is preferred, because `poll` rounds the time up to a millisecond.
    try:
        if readable or writable:
            return any(select.select(readable, writable, (), seconds))
        time.sleep(seconds)
        return False
    except OSError:
        return True
    except ValueError:
        # A socket is closed, or its descriptor is too high for `select`. Windows has no such limit.
        pass
    reads = [it.fileno() for it in readable]
    writes = [it.fileno() for it in writable]
    if min(reads + writes) < 0:
        return True
    poll = select.poll()
    for number in {*reads, *writes}:
        is_read, is_written = number in reads, number in writes
        poll.register(number, select.POLLIN * is_read | select.POLLOUT * is_written)
    return bool(poll.poll(seconds * 1000))
