"""Followers: peers that subscribe to groups by pattern. They get the shouts to all matching groups without being
members.

A node lists its patterns in the header X-PATTERNS. So peers learn them from its HELLO, or from its roster entry in a
large cluster, and the extension ``news`` sends later changes. Specified in docs/reference/protocol/wire-membership.md.
"""

from __future__ import annotations

import re
from bisect import bisect_left
from collections.abc import Iterable, Mapping, Sequence
from fnmatch import fnmatchcase
from functools import lru_cache
from typing import Final, NamedTuple

from zyre.core.peers.lag import URGENT_PREFIXES
from zyre.core.peers.pattern_index import PatternIndex
from zyre.identity import PeerId
from zyre.valid_names import ROLE_PREFIXES, STRING_MAX

__all__ = [
    "MAX_GUEST_PATTERNS",
    "MAX_GUEST_PATTERN_BYTES",
    "MAX_HEADER_BYTES",
    "MAX_PATTERNS",
    "PATTERNS_HEADER",
    "Edit",
    "Followers",
    "Subscription",
    "fits_a_guest",
    "format_for_guest",
    "format_patterns",
    "is_cheap",
    "is_for_followers",
    "longest_header",
    "permits",
    "read_patterns",
]

PATTERNS_HEADER: Final = "X-PATTERNS"
#: Limits of one node's patterns, which bound the memory that a follower costs each sender.
MAX_PATTERNS: Final = 20_000
MAX_HEADER_BYTES: Final = 2 << 20
#: The limits for a guest are lower, because its headers must fit into its gateway's announcement.
MAX_GUEST_PATTERNS: Final = 64
MAX_GUEST_PATTERN_BYTES: Final = 2048
#: A sender compiles at most this many patterns of a follower for one group, which bounds its processor time. If more
#: patterns differ only in their wildcards and could match, the follower gets the shouts, so that it misses none.
_MAX_TESTS: Final = 1024
_MAX_WILDCARDS: Final = 16
_MAX_RANGE: Final = 256
#: Maximum number of groups in the cache of followers. The cache needs a limit, because a program may shout to any
#: number of groups.
_MAX_CACHED_GROUPS: Final = 32_768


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


def fits_a_guest(text: str) -> bool:
    """Whether a guest may have this header."""
    is_small = len(text.encode(errors="replace")) <= MAX_GUEST_PATTERN_BYTES and text.count(" ") < MAX_GUEST_PATTERNS
    return is_small and read_patterns(text) is not None


def format_for_guest(patterns: Sequence[str]) -> str:
    """The header of a guest that stands for a node with these patterns. If they do not fit, they are shortened to
    wider ones. The node drops the shouts that it gets in excess."""
    if fits_a_guest(text := format_patterns(patterns)):
        return text
    # Cut each pattern at its first wildcard. Cut also at a character beyond ASCII, where a letter may lose its accent.
    starts = {re.split(r"[*?\[]|.?[^\x00-\x7f]", pattern, maxsplit=1)[0] for pattern in patterns}
    for length in range(max(map(len, starts)), 0, -1):
        starts = {start[:length] for start in starts}
        if fits_a_guest(text := format_patterns(sorted(start + "*" for start in starts))):
            return text
    return "*"


def longest_header(headers: Mapping[str, str]) -> int:
    """The size in bytes that ``Limits.header_value`` applies to. The patterns have their own limit."""
    return max((len(value.encode()) for name, value in headers.items() if name != PATTERNS_HEADER), default=0)


class Edit(NamedTuple):
    """Appends one pattern to the header, or removes one. ``word`` is the pattern as ``format_patterns`` writes it."""

    is_added: bool
    word: str

    @classmethod
    def between(cls, old: str, new: str) -> Edit | None:
        """The edit that turns one header into the other, or None if they differ in another way. This is much faster
        than parsing a large header."""
        if not old or not new:
            return None
        if len(new) > len(old):
            word = new[len(old) + 1 :]
            is_appended = word and " " not in word and new[len(old)] == " " and new.startswith(old)
            return cls(True, word) if is_appended else None
        # The removed word begins at the last space before the first difference, or directly after the end of ``new``.
        padded = new + " "
        differs_at = bisect_left(range(len(padded)), True, key=lambda last: not old.startswith(padded[: last + 1]))
        start = old.rfind(" ", 0, differs_at) + 1
        edit = cls(False, old[start : start + len(old) - len(new)].partition(" ")[0])
        end = start + len(edit.word)
        rest = old[:start] + old[end + 1 :] if end < len(old) else old[: max(0, start - 1)]
        return edit if edit.word and old[end : end + 1] in ("", " ") and rest == new else None

    def apply(self, text: str) -> str:
        """Return the edited header."""
        if self.is_added:
            return f"{text} {self.word}" if text else self.word
        return f" {text} ".replace(f" {self.word} ", " ", 1)[1:-1]


def is_cheap(pattern: str) -> bool:
    """Whether a pattern is cheap enough to compile for senders to accept it.

    Besides the length and the number of wildcards, this limits character sets. Python needs milliseconds to compile a
    set with a wide range, so a range between the first ``[`` and the last ``]`` may span at most 256 characters.
    """
    sets = pattern.partition("[")[2].rpartition("]")[0]
    wildcards = pattern.count("*") + pattern.count("[")
    is_short = len(pattern.encode(errors="replace")) <= STRING_MAX
    if not is_short or wildcards > _MAX_WILDCARDS:
        return False
    ranges = zip(sets, sets[1:], sets[2:], strict=False)
    return all(ord(last) - ord(first) < _MAX_RANGE for first, dash, last in ranges if dash == "-")


def is_for_followers(contents: Sequence[Sequence[bytes | memoryview]]) -> bool:
    """Whether shouts with these contents also go to followers, the peers that subscribe to the group by pattern.

    Ordinary shouts do. A request to a group is sent as a shout, too, but is meant only for members. If there are
    several contents, none is a request, because a node with followers always sends a request on its own.
    """
    return len(contents) != 1 or not contents[0] or contents[0][0][:4] not in URGENT_PREFIXES


@lru_cache(maxsize=256)
def _index_of(text: str) -> PatternIndex:
    return PatternIndex(read_patterns(text) or ())


class Subscription(NamedTuple):
    """A follower's patterns, as the text of its header, and the patterns of the groups that it is permitted to join.
    ``permitted`` is None if all groups are allowed."""

    text: str
    permitted: tuple[str, ...] | None

    def selects(self, group: str) -> bool:
        return _index_of(self.text).selects(group) and self.may_join(group)

    def may_join(self, group: str) -> bool:
        return self.permitted is None or permits(self.permitted, group)


class Followers:
    """A table of followers that quickly finds those of one group. Unless ``is_exact`` is set, the result may include a
    follower that has too many patterns to test."""

    __slots__ = ("_by_group", "_indexes", "_max_tests", "by_id", "is_enabled")

    def __init__(self, *, is_exact: bool = False) -> None:
        self._max_tests = None if is_exact else _MAX_TESTS
        self._indexes: dict[PeerId, PatternIndex] = {}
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
        if not self._edit_index(peer, text):
            self.discard(peer)
            if not text or not self.is_enabled or not (patterns := read_patterns(text)):
                return False
            self._indexes[peer] = PatternIndex(patterns)
        self.by_id[peer] = Subscription(text, permitted)
        self._by_group.clear()
        return True

    def _edit_index(self, peer: PeerId, text: str) -> bool:
        """If a follower has added or removed one valid pattern, update its index. Returns whether that was so."""
        if peer not in self.by_id or (edit := Edit.between(old := self.by_id[peer].text, text)) is None:
            return False
        index, patterns = self._indexes[peer], read_patterns(edit.word)
        if not patterns:
            return False
        if not edit.is_added:
            if old.count(" ") + 1 != len(index):  # the header may list the pattern twice
                return False
            index.discard(patterns[0])
        elif len(index) < MAX_PATTERNS and len(text.encode(errors="replace")) <= MAX_HEADER_BYTES:
            index.add(patterns[0])
        else:
            return False
        return True

    def discard(self, peer: PeerId) -> None:
        if self.by_id.pop(peer, None) is not None:
            del self._indexes[peer]
            self._by_group.clear()

    def clear(self) -> None:
        self.by_id.clear()
        self._indexes.clear()
        self._by_group.clear()

    def of(self, group: str) -> tuple[PeerId, ...]:
        """The followers with a pattern that matches a group. They may also be members of it."""
        found = self._by_group.get(group) if self.by_id else ()
        if found is None:
            if len(self._by_group) >= _MAX_CACHED_GROUPS:
                self._by_group.clear()
            found = tuple(
                peer
                for peer, index in self._indexes.items()
                if index.selects(group, self._max_tests) and self.by_id[peer].may_join(group)
            )
            self._by_group[group] = found
        return found
