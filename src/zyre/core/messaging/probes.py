"""Timing and bookkeeping of probes, with which a sender asks a peer which of its messages have arrived."""

from __future__ import annotations

from typing import Final

__all__ = ["OpenProbes", "backoff"]

#: If a receiver does not reply, the interval between probes starts at ``Timing.resend`` and doubles, up to this
#: multiple of ``Timing.resend``.
_MAX_BACKOFF_FACTOR: Final = 8
#: Maximum number of unanswered probes that are remembered. That is enough for one minute of probes at the shortest
#: default interval.
_MAX_OPEN_PROBES: Final = 256


def backoff(wait: float, resend: float) -> float:
    """Exponential backoff: return the number of seconds until the next probe. ``wait`` is the previous interval, or 0.
    The interval starts at ``resend`` and doubles each time, up to a limit."""
    return min(max(2 * wait, resend), _MAX_BACKOFF_FACTOR * resend)


class OpenProbes:
    """The stream positions at which the sender has sent probes that are still unanswered.

    On a slow link several probes are in flight, and a reply does not identify its probe. But a probe travels behind the
    messages that were sent before it. So if nothing was lost, the position in the reply equals the position at which
    one of the probes was sent.
    """

    __slots__ = ("_positions",)

    def __init__(self) -> None:
        self._positions: list[int] = []

    def add(self, position: int) -> None:
        if len(self._positions) < _MAX_OPEN_PROBES:
            self._positions.append(position)

    def shows_loss(self, position: int) -> bool:
        """Match a reply that reports ``position`` with a probe. Returns True if messages that were sent before that
        probe have not arrived, and so must be lost."""
        self._positions = [asked for asked in self._positions if asked >= position]
        if position in self._positions:
            self._positions.remove(position)
            return False
        return bool(self._positions) and self._positions.pop(0) > position

    def on_rewind(self, position: int) -> None:
        """Note that the sender retransmits from ``position``. The probes that are still in flight will report the same
        loss, so expect ``position`` in their replies. Otherwise each of them would cause another retransmission."""
        self._positions = [position] * len(self._positions)

    def on_opening(self, position: int) -> None:
        """Handle the receiver's first reply to a probe on a new connection. The sender continues with the messages from
        ``position``."""
        del self._positions[:1]
        self.on_rewind(position)

    def clear(self) -> None:
        self._positions.clear()
