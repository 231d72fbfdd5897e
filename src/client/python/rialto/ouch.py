"""The venue's answers: OUCH 5.0. `number` is the order's user reference number."""

from collections.abc import Callable
from typing import NamedTuple

from . import _options, _reasons
from ._codec import Unknown, decoder


class SystemEvent(NamedTuple):
    """The day begins (S) or ends (E)."""

    time: int
    code: str


class Accepted(NamedTuple):
    """State L is live, D dead. `reference` names the order in the feed."""

    time: int
    number: int
    side: str
    shares: int
    symbol: str
    price: int
    reference: int
    state: str


class Replaced(NamedTuple):
    """As `Accepted`, in the place of the order `original`."""

    time: int
    original: int
    number: int
    side: str
    shares: int
    symbol: str
    price: int
    reference: int
    state: str


class Executed(NamedTuple):
    """A fill. Liquidity A is added, R removed."""

    time: int
    number: int
    shares: int
    price: int
    liquidity: str
    match: int


class Canceled(NamedTuple):
    """So many shares are canceled; reason Q is self-match prevention."""

    time: int
    number: int
    shares: int
    reason: str

    @property
    def reason_text(self) -> str:
        """The reason in words, for people. Programs compare `reason`."""
        return _reasons.CANCELED.get(self.reason, f"reason {self.reason}")


class Modified(NamedTuple):
    """So many shares are left."""

    time: int
    number: int
    side: str
    shares: int


class Rejected(NamedTuple):
    """docs/connecting/order-entry.md has the reasons.

    The package itself gives the reason 0 to a replace that was sent while an earlier one was
    unanswered, if that one is rejected.
    """

    time: int
    number: int
    reason: int

    @property
    def reason_text(self) -> str:
        """The reason in words, for people. Programs compare `reason`."""
        return _reasons.REJECTED.get(self.reason, f"reason 0x{self.reason:02X}")


class CancelRejected(NamedTuple):
    """The order waits for an auction that is near, or `reduce` could remove no whole lots."""

    time: int
    number: int


class CancelPending(NamedTuple):
    """The order still takes part in an auction that is near. Its rest is canceled after that."""

    time: int
    number: int


class Restated(NamedTuple):
    """An iceberg shows its next part: so many shares, under a new `reference` in the feed."""

    time: int
    number: int
    reason: str
    shares: int
    reference: int


class MassCanceled(NamedTuple):
    """A mass cancel is accepted, and a `Canceled` follows for each order. No symbol means all."""

    time: int
    number: int
    firm: str
    symbol: str


class EntryDisabled(NamedTuple):
    """New orders are rejected from now on."""

    time: int
    number: int
    firm: str


class EntryEnabled(NamedTuple):
    """New orders are accepted again."""

    time: int
    number: int
    firm: str


class BrokenTrade(NamedTuple):
    """A fill is busted."""

    time: int
    number: int
    match: int
    reason: str


class TradeCorrection(NamedTuple):
    """A fill has new terms."""

    time: int
    number: int
    shares: int
    price: int
    liquidity: str
    match: int
    reason: str


class AccountAnswer(NamedTuple):
    """The port's next user reference number."""

    time: int
    next_number: int


Message = (
    SystemEvent
    | Accepted
    | Replaced
    | Executed
    | Canceled
    | Modified
    | Rejected
    | CancelRejected
    | CancelPending
    | Restated
    | MassCanceled
    | EntryDisabled
    | EntryEnabled
    | BrokenTrade
    | TradeCorrection
    | AccountAnswer
    | Unknown
)


def _restated(message: bytes) -> Restated:
    options = _options.of(message)
    return Restated(
        time=int.from_bytes(message[1:9], "big"),
        number=int.from_bytes(message[9:13], "big"),
        reason=chr(message[13]),
        shares=_options.number(options, _options.DISPLAY_QUANTITY),
        reference=_options.number(options, _options.SECONDARY_REFERENCE),
    )


_DECODERS: dict[int, Callable[[bytes], Message]] = {
    ord("S"): decoder(SystemEvent, "Qc"),
    ord("A"): decoder(Accepted, "QIcI8sQ2xQ3xc"),
    ord("U"): decoder(Replaced, "QIIcI8sQ2xQ3xc"),
    ord("E"): decoder(Executed, "QIIQcQ"),
    ord("C"): decoder(Canceled, "QIIc"),
    ord("D"): decoder(Canceled, "QIIc"),
    ord("M"): decoder(Modified, "QIcI"),
    ord("J"): decoder(Rejected, "QIH"),
    ord("I"): decoder(CancelRejected, "QI"),
    ord("P"): decoder(CancelPending, "QI"),
    ord("R"): _restated,
    ord("X"): decoder(MassCanceled, "QI4s8s"),
    ord("G"): decoder(EntryDisabled, "QI4s"),
    ord("K"): decoder(EntryEnabled, "QI4s"),
    ord("B"): decoder(BrokenTrade, "QIQc"),
    ord("F"): decoder(TradeCorrection, "QIIQcQc"),
    ord("Q"): decoder(AccountAnswer, "QI"),
}


def decode(message: bytes) -> Message:
    """Decodes one message, without its framing."""
    return _DECODERS.get(message[0] if message else 0, Unknown)(message)
