"""A whole exchange as a test fixture."""

import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import IO
from weakref import WeakSet

from ._credentials import Credentials
from ._errors import RialtoError
from ._faults import request
from .venue import Venue, connect

_PATIENCE_SECONDS = 60
# A sandbox ends when its standard input closes, so no forked child may keep that open.
_inputs: WeakSet[IO[str]] = WeakSet()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=lambda: [it.close() for it in _inputs])


class Sandbox:
    """Starts `rialto sandbox` on free ports, and waits until it is ready.

    `market` is a market file. `rate` is the traders' orders a second; 0 leaves the books empty.
    `options` are further words of the command. `program` is the path of `rialto`: by default that
    in RIALTO_PROGRAM, or else the one on the PATH.

    Its warnings go to standard error: those of the start at once, and later ones at `close`.
    It ends with `close`, or with this process, even if that is killed.
    """

    # The file for `rialto.connect`, `Feed`, `Rest` and RIALTO_CREDENTIALS.
    credentials: Path
    # The venue's files, such as node.toml and node.log.
    directory: Path

    def __init__(
        self,
        *options: str | os.PathLike[str],
        market: str | os.PathLike[str] | None = None,
        rate: int | None = None,
        program: str | os.PathLike[str] | None = None,
    ) -> None:
        program = program or os.environ.get("RIALTO_PROGRAM") or "rialto"
        command = [os.fspath(it) for it in (program, "sandbox", "--until-eof", *options)]
        if not any(it.startswith("--port-base") for it in command):
            command.append("--port-base=0")
        if market is not None:
            command.append(f"--market={os.fspath(market)}")
        if rate is not None:
            command.append(f"--rate={rate}")
        with tempfile.TemporaryDirectory(prefix="rialto-") as folder:
            file = Path(folder, "venue.json")
            # A file, and no pipe, so that it can be read at any time without waiting.
            errors = Path(folder, "stderr")
            errors.touch()
            self._errors = errors.open(errors="replace")
            try:
                with errors.open("a") as stderr:
                    # Ctrl-C must not reach it, so that a strategy can still wind down.
                    self._process = subprocess.Popen(
                        [*command, f"--credentials={file}"],
                        stdin=subprocess.PIPE,
                        stdout=subprocess.PIPE,
                        stderr=stderr,
                        errors="replace",
                        start_new_session=True,
                    )
            except OSError as why:
                self._errors.close()
                raise RialtoError(
                    f"cannot run {program}: {why.strerror}; put the program rialto on the PATH, "
                    "or set RIALTO_PROGRAM to its path"
                ) from None
            _inputs.update(filter(None, [self._process.stdin]))
            try:
                if not any(line.startswith("ready") for line in self._process.stdout or ()):
                    raise RialtoError(f"the sandbox did not start: {self._stop().strip()}")
                self._given = Credentials(file)
                self.directory = Path(self._given.text("sandbox", "directory"))
                self.credentials = self.directory / file.name
                shutil.move(file, self.credentials)
                sys.stderr.write(self._errors.read())
            except BaseException:
                self._stop()
                raise

    def connect(self, user: str | None = None, *, patience: float = 30, feed: bool = True) -> Venue:
        """Logs in as USER, or to another port such as USR2."""
        return connect(self.credentials, user=user, patience=patience, feed=feed)

    def fault(self, *words: object) -> str:
        """Causes a fault such as `fault("cut USER")`, and returns the sandbox's answer."""
        link, answer = request(self._given, " ".join(map(str, words)), _PATIENCE_SECONDS)
        link.close()
        return answer

    def open_market(self) -> None:
        """Begins continuous trading: outside the market's hours, in a break, or after a day's end.

        The collected orders trade in an auction first. A symbol's own halt stays. It returns when
        the traders quote every share, so a market order fills at once.
        """
        self.fault("open")

    def set_phase(self, phase: str, symbol: str | None = None) -> None:
        """Puts a symbol into a phase, or else all symbols that are not halted.

        The phases are pre-open, opening-auction, continuous, volatility-auction, halted,
        reopening-auction, closing-auction and closed. An auction trades when `continuous` follows
        it, and the closing auction when `closed` does.

        Raises `RialtoError` with the reason if the market cannot take the phase.
        """
        if len(phase.split()) != 1 or (symbol is not None and not symbol.strip()):
            raise RialtoError(
                f"a phase is one word and a symbol is not blank: {phase!r}, {symbol!r}"
            )
        self.fault("phase", phase, *filter(None, [symbol]))

    def close(self) -> None:
        """Stops the exchange, removes its temporary files, and prints its warnings and errors."""
        sys.stderr.write(self._stop())

    def _stop(self) -> str:
        """Returns the standard error that has not been read yet."""
        if self._errors.closed:
            return ""
        with self._errors:
            self._process.terminate()
            try:
                self._process.communicate(timeout=_PATIENCE_SECONDS)
            except subprocess.TimeoutExpired:
                self._process.kill()
                self._process.communicate()
            return self._errors.read()

    def __enter__(self) -> "Sandbox":  # noqa: PYI034 (Python 3.10 lacks Self)
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
