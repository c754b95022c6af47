"""Limits the program's bytes on their way to another computer to what the link carries in a moment.

Nothing can overtake a message in a socket, and the fixed limits of a link allow megabytes: many seconds on Wi-Fi. So
the sender times its requests for delivery reports, and keeps the other messages in the peer's ``OutQueue``.
"""

from __future__ import annotations

from typing import Final

from zyre.support.light.dataclasses import dataclass, field

__all__ = ["Pace"]

#: Seconds for which a message may wait on the link. A shorter time would let a stall of Wi-Fi close the window.
_DELAY: Final = 0.4
#: Most seconds that count as latency, as through a satellite. Each measurement includes the transfer of a message.
_LONGEST_LATENCY: Final = 0.6
#: Bytes that are added to each measured window, so that senders on one link approach equal shares.
_LEAST: Final = 128 << 10
#: Window in bytes for an unknown link: two seconds on a crowded Wi-Fi.
_FIRST: Final = 512 << 10
#: Largest ratio of a window to the bytes that were measured. A link with a limited rate may allow a short burst.
_GROWTH: Final = 4
#: Questions in each window, and most bytes between two of them.
_QUESTIONS, _MOST_UNASKED = 4, 2 << 20
#: Bytes per second from which a link empties its fixed limit of 8 MiB in about ``_DELAY``.
_FAST: Final = 20e6


@dataclass(slots=True)
class Question:
    """A request for a delivery report after so many ``messages`` and bytes, of which some were still ``ahead``."""

    messages: int
    sent: int
    ahead: int
    asked_at: float | None = None


@dataclass(slots=True)
class Pace:
    """The window of one connection. All amounts are bytes."""

    window: float = _FIRST
    sent: int = 0
    confirmed: int = 0
    free: float = 0
    """While ``sent`` stays below this, the window has room and no question is due. It spares most messages the rest."""
    latency: float = _LONGEST_LATENCY
    is_fast: bool = False
    """According to the last answer."""
    questions: list[Question] = field(default_factory=list)

    @property
    def room(self) -> float:
        return self.window - (self.sent - self.confirmed)

    @property
    def unasked(self) -> int:
        return self.sent - (self.questions[-1].sent if self.questions else self.confirmed)

    @property
    def must_ask(self) -> bool:
        return self.unasked >= min(self.window / _QUESTIONS, _MOST_UNASKED)

    def ask(self, messages: int) -> None:
        self.questions.append(Question(messages, self.sent, self.sent - self.confirmed))
        self._plan()

    def _plan(self) -> None:
        self.free = self.sent + min(self.room, min(self.window / _QUESTIONS, _MOST_UNASKED) - self.unasked)

    def date(self, now: float) -> None:
        """Note the time of the questions that were just sent."""
        for question in self.questions:
            if question.asked_at is None:
                question.asked_at = now

    def take_back(self, messages: int, size: int) -> None:
        """Undo the count of a message that the connection has refused. It has accepted ``messages`` in all."""
        while self.questions and self.questions[-1].messages > messages:
            self.questions.pop()
        self.sent -= min(size, self.unasked)
        self._plan()

    def on_report(self, messages: int, now: float, *, is_complete: bool) -> None:
        """Take a delivery report that covers the first ``messages``."""
        while self.questions and self.questions[0].messages <= messages:
            question = self.questions.pop(0)
            self.confirmed = question.sent
            if question.asked_at is not None:
                self._measure(question.ahead, now - question.asked_at)
        if is_complete:
            self.confirmed = self.sent
        self._plan()

    def _measure(self, size: int, seconds: float) -> None:
        self.latency = min(self.latency, seconds)
        self.is_fast = size >= _FAST * seconds
        allowed = self.latency + _DELAY
        window = _LEAST + size * allowed / max(seconds, allowed / _GROWTH)
        # a timely answer to a few bytes says nothing against a larger window
        self.window = window if seconds > allowed else max(self.window, window)
