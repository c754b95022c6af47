"""Followers: peers that subscribe to groups by pattern. They get the shouts to all matching groups without being
members.

A node lists its patterns in the header X-PATTERNS. So peers learn them from its HELLO, or from its roster entry in a
large cluster, and the extension ``news`` sends later changes. Specified in docs/reference/protocol/wire-membership.md.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from fnmatch import fnmatchcase
from functools import lru_cache
from typing import Final, NamedTuple

from zyre.core.peers.lag import URGENT_PREFIXES
from zyre.identity import PeerId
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
#: A sender has to compile the patterns of each follower, and to match them against each new group. These limits bound
#: the processor time that one follower can cost.
MAX_PATTERNS: Final = 64
MAX_HEADER_BYTES: Final = 2048
_MAX_WILDCARDS: Final = 16
#: Maximum number of groups in the cache of followers. The cache needs a limit, because a program may shout to any
#: number of groups.
_MAX_CACHED_GROUPS: Final = 4096


def permits(permitted: tuple[str, ...], group: str) -> bool:
    """Whether a group is among the ``permitted`` ones. Each of these is a group's name, or a pattern such as
    ``lab-*``."""
    if group.startswith(ROLE_PREFIXES):  # permission for a group also covers its roles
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
    """Whether a pattern is cheap enough to compile for senders to accept it.

    Besides the length and the number of wildcards, this limits character sets. Python needs milliseconds to compile a
    set with a wide range, so only Latin-1 characters may appear between the first ``[`` and the last ``]``.
    """
    sets = pattern.partition("[")[2].rpartition("]")[0]
    wildcards = pattern.count("*") + pattern.count("[")
    is_short = len(pattern.encode(errors="replace")) <= STRING_MAX
    return is_short and wildcards <= _MAX_WILDCARDS and max(sets, default="") <= "\xff"


def is_for_followers(contents: Sequence[Sequence[bytes | memoryview]]) -> bool:
    """Whether shouts with these contents also go to followers, the peers that subscribe to the group by pattern.

    Ordinary shouts do. A request to a group is sent as a shout, too, but is meant only for members. If there are
    several contents, none is a request, because a node with followers always sends a request on its own.
    """
    return len(contents) != 1 or not contents[0] or contents[0][0][:4] not in URGENT_PREFIXES


@lru_cache(maxsize=1024)
def _selector(text: str) -> Callable[[str], bool] | None:
    from zyre.support.patterns import group_selector  # imported late: most nodes have no followers

    patterns = read_patterns(text)
    return group_selector(patterns) if patterns else None


class Subscription(NamedTuple):
    """A follower's patterns, as the text of its header, and the patterns of the groups that it is permitted to join.
    ``permitted`` is None if all groups are allowed."""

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
        """The subscription of each follower. This dict is never replaced, so the sending code can keep a reference and
        cheaply check whether it is empty."""
        self.is_enabled = True
        """False in a node without extensions."""
        self._by_group: dict[str, tuple[PeerId, ...]] = {}

    def put(self, peer: PeerId, text: str, permitted: tuple[str, ...] | None) -> bool:
        """Store the patterns of a peer. ``text`` is the value of its header, which is empty if it has none. Returns
        whether the peer is now a follower."""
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
