"""One node in the table, and its counters as short texts."""

from __future__ import annotations

from collections.abc import Callable, Collection
from dataclasses import dataclass
from functools import cached_property

from zyre.identity import PeerId
from zyre.peer_versions import upgrade_notice
from zyre.roster import Peer
from zyre.services.trust import pairing_advice
from zyre.vitals import Vitals

__all__ = ["Entry", "duration", "left_out", "short", "size"]

#: Shown for a value that is not known.
UNKNOWN = "-"


@dataclass(frozen=True)
class Entry:
    """One node in the table. ``clean`` is applied to the texts that the node has chosen, such as its name and groups.
    The screen escapes control characters whatever ``clean`` does.
    """

    peer: Peer
    vitals: Vitals | None
    clean: Callable[[str], str] = str
    is_silent: bool = False
    """Whether the node does not answer at the moment."""
    is_losing: bool = False
    """Whether messages were lost in the last seconds."""
    relay: str = ""
    """The name of the node that relays our connection to this node. Empty for a direct connection."""
    is_unpaired: bool = False
    """Whether the node gives no counters, because its computer is not paired with this one."""

    @property
    def uuid(self) -> PeerId:
        return self.peer.uuid

    @property
    def can_answer(self) -> bool:
        """Whether this peer can report its counters."""
        return self.peer.via is None and bool(self.peer.extensions) and not self.is_unpaired

    @cached_property
    def name(self) -> str:
        return self.clean(self.peer.name)

    @cached_property
    def led_groups(self) -> list[str]:
        return [self.clean(group) for group in sorted(self.peer.groups.intersection(self._leads))]

    @cached_property
    def other_groups(self) -> list[str]:
        return [self.clean(group) for group in sorted(self.peer.groups.difference(self._leads))]

    @property
    def _leads(self) -> tuple[str, ...]:
        return () if self.vitals is None else self.vitals.leads

    @cached_property
    def groups(self) -> list[str]:
        """The node's groups for display. The groups that it leads come first, marked with an asterisk. If the name of
        another group begins with an asterisk, that is escaped with a backslash.
        """
        others = [f"\\{group}" if group.startswith("*") else group for group in self.other_groups]
        return [f"*{group}" for group in self.led_groups] + others

    @cached_property
    def headers(self) -> list[str]:
        return [f"{self.clean(name)}={self.clean(value)}" for name, value in sorted(self.peer.headers.items())]

    @property
    def bytes_rate(self) -> float | None:
        """Bytes per second in both directions."""
        if self.vitals is None or self.vitals.bytes_received_rate is None or self.vitals.bytes_sent_rate is None:
            return None
        return self.vitals.bytes_received_rate + self.vitals.bytes_sent_rate

    def matches(self, text: str) -> bool:
        """Whether the name, the address, a group or a header contains ``text``, which is in lower case."""
        return any(text in known.lower() for known in (self.name, self.peer.address, *self.groups, *self.headers))


def left_out(entries: Collection[Entry]) -> str:
    """Name the nodes that have no counters because they must be upgraded or paired. Empty if there are none."""
    unpaired = pairing_advice(entry.peer for entry in entries if entry.is_unpaired)
    return "; ".join(filter(None, (upgrade_notice(entry.peer for entry in entries), unpaired)))


def short(number: float | None) -> str:
    """Format a number with at most five characters: 0, 3.5, 120, 12.3k, 4M."""
    if number is None:
        return UNKNOWN
    for unit in ("", "k", "M", "G", "T"):
        if number < 999.5 or unit == "T":
            digits = f"{number:.1f}" if number < 99.95 else f"{number:.0f}"
            return digits.removesuffix(".0") + unit
        number /= 1000
    raise AssertionError("the last unit has no limit")


def size(size_bytes: float | None) -> str:
    """Format a number of bytes: 0 B, 1.2 kB, 45 MB."""
    text = short(size_bytes)
    if size_bytes is None:
        return text
    return f"{text[:-1]} {text[-1]}B" if text[-1].isalpha() else f"{text} B"


def duration(seconds: float | None) -> str:
    """Format a short duration: 0.3 ms, 12 ms, 1.5 s."""
    if seconds is None:
        return UNKNOWN
    if abs(seconds) >= 0.9995:
        return f"{seconds:.1f} s"
    return f"{seconds * 1000:.1f} ms" if abs(seconds) < 0.00995 else f"{seconds * 1000:.0f} ms"
