"""Iteration that survives Ctrl-C, which would end a generator and could tear an update."""

import signal
from collections.abc import Callable, Iterator
from contextlib import suppress
from threading import get_ident
from types import FrameType
from typing import Any, TypeVar

from ._errors import RialtoError

T = TypeVar("T")


class Guard:
    """Within `with`, defers the program's handlers of SIGINT and SIGTERM.

    An exception that leaves the block may have torn an update, so every later block fails.
    """

    def __init__(self) -> None:
        self.failure: str | None = None
        # How many blocks are open, and in which thread.
        self._depth, self._thread = 0, 0
        self._deferred: int | None = None
        self._handlers: dict[int, Any] = {}

    def install(self) -> None:
        # Only the main thread may set handlers, and only it is interrupted.
        with suppress(ValueError):
            for number in signal.SIGINT, signal.SIGTERM:
                if callable(handler := signal.getsignal(number)):
                    self._handlers[number] = handler
                    signal.signal(number, self._handle)

    def uninstall(self) -> None:
        with suppress(ValueError):
            for number, handler in self._handlers.items():
                if signal.getsignal(number) == self._handle:
                    signal.signal(number, handler)

    def _handle(self, number: int, frame: FrameType | None) -> None:
        # A second signal gets through, in case the block hangs.
        if self._depth and self._thread == get_ident() and self._deferred is None:
            self._deferred = number
        else:
            self._handlers[number](number, frame)

    def __enter__(self) -> None:
        if self.failure:
            raise RialtoError(self.failure)
        self._thread = get_ident()
        self._depth += 1

    def __exit__(self, _kind: object, error: BaseException | None, _trace: object) -> None:
        if isinstance(error, RialtoError):
            self.failure = str(error)
        elif error:
            self.failure = f"{error!r} interrupted an update of orders or books; connect again"
        self._depth -= 1
        if (number := self._deferred) and not self._depth:
            self._deferred = None
            self._handlers[number](number, None)


class Events(Iterator[T]):
    """Runs `steps` under the guard. Where it yields None, `wait` runs and may be interrupted."""

    def __init__(self, steps: Iterator[T | None], wait: Callable[[], object], guard: Guard) -> None:
        self._steps, self._wait, self._guard = steps, wait, guard
        # Keeps an event across the exception of a deferred signal.
        self._ready: T | None = None

    def __next__(self) -> T:
        while self._ready is None:
            with self._guard:
                try:
                    self._ready = next(self._steps)
                except StopIteration:
                    break
            if self._ready is None:
                self._wait()
        event, self._ready = self._ready, None
        if event is None:
            raise StopIteration
        return event
