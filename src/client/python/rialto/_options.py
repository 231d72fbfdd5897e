"""The options in the appendage of an OUCH message, by their tags."""

from collections.abc import Mapping

SECONDARY_REFERENCE = 1
MAX_FLOOR = 5
POST_ONLY = 12
EXPIRE_TIME = 15
DISPLAY_QUANTITY = 22
SHARES_LOCATED = 25
LOCATE_BROKER = 26
SIDE = 27
CHANNEL = 28
ACCOUNT = 0x80
PORT = 0x81
CLIENT_ORDER_ID = 0x83
KEEP_ORIGINAL = 0x84
EXPIRY = 0x85
KEEP_PLACE = 0x86
STOP_PRICE = 0x87
LAST_DATE = 0x88
# The options that the venue echoes, and that an order loses unless its replace repeats them.
REPEATED = MAX_FLOOR, POST_ONLY, SHARES_LOCATED, LOCATE_BROKER, EXPIRY, STOP_PRICE, LAST_DATE

# The size of each of the venue's messages without its appendage, by type.
_FIXED_BYTES = {
    b"A": 62,
    b"B": 36,
    b"C": 18,
    b"D": 32,
    b"E": 34,
    b"F": 49,
    b"G": 17,
    b"I": 13,
    b"J": 29,
    b"K": 17,
    b"M": 18,
    b"P": 13,
    b"Q": 13,
    b"R": 14,
    b"U": 66,
    b"X": 25,
}
_LENGTH_BYTES = 2


def of(message: bytes) -> dict[int, bytes]:
    """The options of a message from the venue."""
    rest = message[_FIXED_BYTES.get(message[:1], len(message)) + _LENGTH_BYTES :]
    options = {}
    while len(rest) > 1:
        end = 1 + rest[0]
        options[rest[1]] = rest[2:end]
        rest = rest[end:]
    return options


def number(options: Mapping[int, bytes], tag: int) -> int:
    """The value of an option that is an integer; 0 if it is absent."""
    return int.from_bytes(options.get(tag, b""), "big")


def appendage(options: Mapping[int, bytes]) -> bytes:
    """The options of a request, without their total length."""
    return b"".join(bytes([1 + len(value), tag]) + value for tag, value in options.items())
