"""Followers: peers that get the shouts to all groups that match their patterns, without being members.

A node lists its patterns in one header. So they arrive with its HELLO, or with its entry in a large cluster, and the
extension ``news`` keeps them up to date. Specified in docs/reference/protocol/wire-membership.md.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from fnmatch import fnmatchcase
from functools import lru_cache
from typing import Final

from zyre.core.peers.lag import MARKS
from zyre.identity import PeerId
from zyre.support.light.tuples import NamedTuple
from zyre.valid_names import ROLE_PREFIXES, STRING_MAX

__all__ = [
    "MAX_HEADER_BYTES",
    "MAX_PATTERNS",
    "PATTERNS_HEADER",
    "Followers",
    "Subscription",
    "format_patterns",
    "is_cheap",
    "is_for_followers",
    "permits",
    "read_patterns",
]

PATTERNS_HEADER: Final = "X-PATTERNS"
#: These limits bound the time that one peer can cost a sender: for compiling its patterns, and for each new group.
MAX_PATTERNS: Final = 64
MAX_HEADER_BYTES: Final = 2048
_MAX_WILDCARDS: Final = 16
#: Number of groups for which the followers are cached. A program may shout to any number of groups.
_MAX_CACHED_GROUPS: Final = 4096


def permits(permitted: tuple[str, ...], group: str) -> bool:
    """Whether a group's name equals one of the patterns, or matches one, for example ``lab-*``."""
    if group.startswith(ROLE_PREFIXES):  # the right to a group includes its roles
        group = group.partition("/")[2]
    return group in permitted or any(fnmatchcase(group, pattern) for pattern in permitted)


def format_patterns(patterns: Iterable[str]) -> str:
    """The value of the header: the patterns, separated by spaces."""
    return " ".join(pattern.replace("%", "%25").replace(" ", "%20") for pattern in patterns)


def read_patterns(text: str) -> tuple[str, ...] | None:
    """The opposite of ``format_patterns``. Returns None if the header exceeds a limit."""
    if len(text.encode(errors="replace")) > MAX_HEADER_BYTES:
        return None
    patterns = tuple(word.replace("%20", " ").replace("%25", "%") for word in text.split(" ") if word)
    return patterns if len(patterns) <= MAX_PATTERNS and all(map(is_cheap, patterns)) else None


def is_cheap(pattern: str) -> bool:
    """Whether senders accept a pattern. Python needs milliseconds to compile a set with a wide range of characters, so
    no character beyond Latin-1 may stand between the first and the last bracket."""
    sets = pattern.partition("[")[2].rpartition("]")[0]
    wildcards = pattern.count("*") + pattern.count("[")
    is_short = len(pattern.encode(errors="replace")) <= STRING_MAX
    return is_short and wildcards <= _MAX_WILDCARDS and max(sets, default="") <= "\xff"


def is_for_followers(contents: Sequence[Sequence[bytes | memoryview]]) -> bool:
    """Whether followers get these shouts. A request to a group is a shout, too, but only for members. It is never sent
    in a bundle if a node has followers."""
    return len(contents) != 1 or not contents[0] or contents[0][0][:4] not in MARKS


@lru_cache(maxsize=1024)
def _selector(text: str) -> Callable[[str], bool] | None:
    from zyre.support.patterns import group_selector  # most nodes never meet a follower

    patterns = read_patterns(text)
    return group_selector(patterns) if patterns else None


class Subscription(NamedTuple):
    """The header of a follower, and the groups that it may join; None for all groups."""

    text: str
    permitted: tuple[str, ...] | None

    def selects(self, group: str) -> bool:
        selector = _selector(self.text)
        return selector is not None and selector(group) and (self.permitted is None or permits(self.permitted, group))


class Followers:
    """A table of followers that quickly finds those of one group."""

    __slots__ = ("_by_group", "by_id", "is_enabled")

    def __init__(self) -> None:
        self.by_id: dict[PeerId, Subscription] = {}
        """Always the same object. Code that sends checks first whether it is empty."""
        self.is_enabled = True
        """False in a node without the extension ``news``, and in the replay of a journal of version 1.0 or earlier."""
        self._by_group: dict[str, tuple[PeerId, ...]] = {}

    def put(self, peer: PeerId, text: str, permitted: tuple[str, ...] | None) -> bool:
        """Set the header of a peer, which is empty if it has no patterns. Returns whether it is a follower."""
        if self.by_id.get(peer) == (text, permitted):
            return True
        self.discard(peer)
        if not text or not self.is_enabled or not read_patterns(text):
            return False
        self.by_id[peer] = Subscription(text, permitted)
        self._by_group.clear()
        return True

    def discard(self, peer: PeerId) -> None:
        if self.by_id.pop(peer, None) is not None:
            self._by_group.clear()

    def clear(self) -> None:
        self.by_id.clear()
        self._by_group.clear()

    def of(self, group: str) -> tuple[PeerId, ...]:
        """The followers with a pattern that matches a group. They may also be members of it."""
        found = self._by_group.get(group) if self.by_id else ()
        if found is None:
            if len(self._by_group) >= _MAX_CACHED_GROUPS:
                self._by_group.clear()
            found = tuple(peer for peer, subscription in self.by_id.items() if subscription.selects(group))
            self._by_group[group] = found
        return found
