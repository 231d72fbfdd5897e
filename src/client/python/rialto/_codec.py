"""Decodes fixed-width messages into named tuples."""

import struct
from collections.abc import Callable
from functools import lru_cache
from typing import Any, NamedTuple


class Unknown(NamedTuple):
    """A message of a type that this package does not decode."""

    data: bytes


@lru_cache(maxsize=1 << 16)
def text(field: bytes) -> str:
    return field.decode("latin-1").rstrip()


def decoder(kind: type[tuple[Any, ...]], layout: str) -> Callable[[bytes], Any]:
    """`layout` is a format of `struct` for the bytes after the message's type."""
    form = struct.Struct(">x" + layout)
    unpack, new = form.unpack_from, tuple.__new__
    texts = [at for at, zero in enumerate(unpack(bytes(form.size))) if isinstance(zero, bytes)]

    def with_texts(message: bytes) -> Any:
        fields = list(unpack(message))
        for at in texts:
            fields[at] = text(fields[at])
        return new(kind, fields)

    return with_texts if texts else lambda message: new(kind, unpack(message))
