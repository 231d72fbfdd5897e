"""The JSON file of `rialto sandbox --credentials`."""

import json
import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from ._errors import RialtoError

# A file, its content, or None for the file in RIALTO_CREDENTIALS.
Source = str | os.PathLike[str] | Mapping[str, Any] | None
Address = tuple[str, int]


class Credentials:
    def __init__(self, source: Source) -> None:
        source = os.environ.get("RIALTO_CREDENTIALS") if source is None else source
        if source is None:
            raise RialtoError(
                "no venue: set RIALTO_CREDENTIALS to the file of `rialto sandbox --credentials`, "
                "or let `rialto replay --lockstep` start this program"
            )
        try:
            self._all = (
                source if isinstance(source, Mapping) else json.loads(Path(source).read_bytes())
            )
        except (OSError, ValueError) as why:
            raise RialtoError(f"cannot read the credentials in {source}: {why}") from None

    def text(self, table: str, key: str, default: str | None = None) -> str:
        try:
            return str(self._all[table][key])
        except (KeyError, TypeError):
            if default is None:
                raise RialtoError(f"the credentials lack {table}.{key}") from None
            return default

    def address(self, table: str, key: str) -> Address:
        host, _, port = self.text(table, key).rpartition(":")
        if not (host and port.isdecimal() and int(port) < 65536):
            raise RialtoError(f"{table}.{key} of the credentials must be HOST:PORT")
        return host, int(port)
