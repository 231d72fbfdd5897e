"""Updates that neither Ctrl-C nor another thread can tear, and an iterator that survives both."""

import signal
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import suppress
from threading import RLock, get_ident
from types import FrameType
from typing import Any, TypeVar

from ._errors import RialtoError

T = TypeVar("T")


class Lock:
    """A reentrant lock that also defers the program's handlers of SIGINT and SIGTERM.

    No thread waits for the network while it holds the lock. A deferred handler runs after the
    release, so it may itself trade or close the venue.
    """

    def __init__(self) -> None:
        self._lock = RLock()
        # The main thread, once the handlers are installed, and the number of its open blocks.
        self._main_thread: int | None = None
        self._depth = 0
        self._deferred: int | None = None
        self._handlers: dict[int, Any] = {}

    def install_handlers(self) -> None:
        # Only the main thread may set handlers, and only it is interrupted.
        with suppress(ValueError):
            for number in signal.SIGINT, signal.SIGTERM:
                if callable(handler := signal.getsignal(number)):
                    self._handlers[number] = handler
                    signal.signal(number, self._handle)
                    self._main_thread = get_ident()

    def restore_handlers(self) -> None:
        with suppress(ValueError):
            for number, handler in self._handlers.items():
                if signal.getsignal(number) == self._handle:
                    signal.signal(number, handler)

    def _handle(self, number: int, frame: FrameType | None) -> None:
        # A second signal gets through, in case the block hangs.
        if self._depth and self._deferred is None:
            self._deferred = number
        else:
            self._handlers[number](number, frame)

    def __enter__(self) -> None:
        # Signals are deferred first. One that came just after `acquire` would leak the lock.
        is_main = get_ident() == self._main_thread
        if is_main:
            self._depth += 1
        try:
            self._lock.acquire()
        except BaseException:
            if is_main:
                self._depth -= 1
            raise

    def __exit__(self, *_: object) -> None:
        self._lock.release()
        if get_ident() == self._main_thread:
            self._depth -= 1
            if (number := self._deferred) and not self._depth:
                self._deferred = None
                self._handlers[number](number, None)


class Guard:
    """Holds `lock` for an update of orders, books or the session.

    An exception that leaves the block may have torn the update, so every later block fails, in
    every thread. A block that changes nothing takes only `lock`.

    The blocks of each event and each request take `lock`, check `failure` and call `fail`
    themselves, because a second `with` would cost as much as their own work.
    """

    def __init__(self) -> None:
        self.lock = Lock()
        self.failure: str | None = None

    def __enter__(self) -> None:
        self.lock.__enter__()
        if self.failure:
            self.lock.__exit__()
            raise RialtoError(self.failure)

    def __exit__(self, _kind: object, error: BaseException | None, _trace: object) -> None:
        if error:
            self.fail(error)
        self.lock.__exit__()

    def fail(self, error: BaseException) -> None:
        if isinstance(error, RialtoError):
            self.failure = str(error)
        else:
            self.failure = f"{error!r} interrupted an update of orders or books; connect again"


class Events(Iterator[T]):
    """Runs `steps` under the guard. Where it yields None, `wait` runs and may be interrupted.

    If several threads iterate, each event goes to one of them.
    """

    def __init__(self, steps: Iterator[T | None], wait: Callable[[], object], guard: Guard) -> None:
        self._steps = steps
        self._wait = wait
        self._guard = guard
        # Keeps an event across the exception of a deferred signal.
        self._ready: deque[T] = deque()
        self._has_stopped = False
        self._error: str | None = None

    def stop(self, error: str | None) -> None:
        """Takes no further step. Iterating then raises `error`, or just ends if there is none."""
        with self._guard.lock:
            if not self._has_stopped:
                self._error = error
                self._has_stopped = True

    def __next__(self) -> T:
        guard = self._guard
        ready = self._ready
        while True:
            if not (ready or self._has_stopped):
                with guard.lock:
                    if guard.failure:
                        raise RialtoError(guard.failure)
                    try:
                        # Another thread may have stopped the events while this one waited.
                        if not self._has_stopped and (event := next(self._steps)) is not None:
                            ready.append(event)
                    except StopIteration:
                        self._has_stopped = True
                    except BaseException as error:
                        guard.fail(error)
                        raise
            if ready:
                # Another thread may take the event first.
                try:
                    return ready.popleft()
                except IndexError:
                    pass
            if not self._has_stopped:
                self._wait()
            elif self._error:
                raise RialtoError(self._error)
            else:
                raise StopIteration
