"""The feed messages that a live strategy has not seen yet, and the age of its view.

A datagram arrived after the last time at which its socket was empty. A strategy that has seen all
messages before that datagram is therefore current as of that time. Silence renews nothing.
Times are seconds of the monotonic clock. src/client/strategy/backlog.rs has the same rule.
"""

import logging
from collections import deque

# A quiet feed has a heartbeat each second, and one may be lost.
BEHIND_SECONDS = 3
CURRENT_SECONDS = 1.5
# How long the age must stay low to end a warning. A single heartbeat is not enough.
STEADY_SECONDS = 2
# Further messages wait in the socket, and further checkpoints are dropped. Both overstate the age.
BACKLOG_MAX = 100_000
# How long a timer waits for the feed. A strategy that is slower than the feed never catches up.
HOLD_SECONDS = 5
# A program that takes so long from one timer to the next has paused.
PAUSE_SECONDS = 1

# The number of a datagram's first message, and a time before its arrival.
Checkpoint = tuple[int, float]


class Backlog:
    def __init__(self, snapshot: Checkpoint) -> None:
        self.messages: deque[bytes] = deque()
        # Whether the day's last message has been added.
        self.is_complete = False
        self._next, self._current_at = snapshot
        self._checkpoints: deque[Checkpoint] = deque()
        # During a warning: when the age was last too high to end it.
        self._behind_at: float | None = None
        # When the first timer began to wait.
        self._held_since = 0.0
        # When the last timer fired, until the next one begins to wait.
        self.fired_at: float | None = float("-inf")

    def add(self, messages: list[bytes], checkpoint: Checkpoint) -> None:
        self.messages += messages
        latest = self._checkpoints[-1][1] if self._checkpoints else self._current_at
        if checkpoint[1] > latest and len(self._checkpoints) < BACKLOG_MAX:
            self._checkpoints.append(checkpoint)
            self._renew()

    def pop(self) -> bytes:
        self._next += 1
        if self._checkpoints:
            self._renew()
        return self.messages.popleft()

    def _renew(self) -> None:
        while self._checkpoints and self._checkpoints[0][0] <= self._next:
            self._current_at = self._checkpoints.popleft()[1]

    def holds_timer(self, due: float, now: float, has_gap: bool) -> bool:
        """Whether the first timer still waits for messages that had arrived when it fell due."""
        if self.fired_at is not None:
            # The time that it has waited behind the last timer counts.
            has_queued = due <= self.fired_at and now - self.fired_at < PAUSE_SECONDS
            self._held_since = max(self._held_since, due) if has_queued else now
            self.fired_at = None
        is_behind = (has_gap or bool(self.messages)) and self._current_at < self._held_since
        return is_behind and now - self._held_since < HOLD_SECONDS

    def age(self, now: float) -> float:
        return 0.0 if self.is_complete and not self.messages else now - self._current_at

    def watch(self, now: float) -> None:
        """Logs when the strategy falls behind, and when it is current again."""
        age = self.age(now)
        if self._behind_at is None:
            if age > BEHIND_SECONDS:
                self._behind_at = now
                logging.getLogger("rialto").warning(
                    "the books are %.1f s old: the strategy is slow, or the feed is interrupted",
                    age,
                )
        elif age > CURRENT_SECONDS:
            self._behind_at = now
        elif now - self._behind_at >= STEADY_SECONDS:
            self._behind_at = None
            logging.getLogger("rialto").warning("the books are current again")
