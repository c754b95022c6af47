"""The rights of web pages that join the cluster as guests. The link to a page contains a key, and an ``Invitation`` has
the rights that belong to this key."""

from __future__ import annotations

import hashlib
import sys
import time
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import lru_cache
from typing import Any, Final, Literal, TypeAlias

from zyre.security.pasted_text import as_typed

__all__ = [
    "EVERY_DOCUMENT",
    "EVERY_FUNCTION",
    "EVERY_GROUP",
    "HIDDEN",
    "Invitation",
    "Rights",
    "drop_expired",
    "steady_time",
    "PASS",
    "link_id",
    "plain_key",
    "stretched",
]


def _running_time() -> float:
    """Return the seconds of a clock that is never set, and that runs on while the computer sleeps."""
    if sys.platform == "win32":
        return time.monotonic()
    return time.clock_gettime(getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC))


_BEGAN: Final = time.time() - _running_time()


def steady_time() -> float:
    """Return the Unix time as if the computer's clock had not been set since the program began.

    A computer without a clock battery may boot in 1970 and get the right date later. With ``time.time()``, all links
    would expire at that moment.
    """
    return _BEGAN + _running_time()


#: Stands for all groups of the cluster.
EVERY_GROUP: Final = "*"
#: Stands for all documents of the cluster.
EVERY_DOCUMENT: Final = "*"
#: Stands for all functions and services of the cluster.
EVERY_FUNCTION: Final = "*"

#: Prefix of a hashed key. Other nodes get such hashes in place of the keys.
HIDDEN: Final = "\0"
#: Prefix of a *pass*: a substitute key that only one other node accepts; see ``received_links``.
PASS: Final = "pass~"
#: Rounds of PBKDF2 for hashing a key. Keys are short, so each guess must be expensive: it takes about 10 ms.
_ROUNDS: Final = 30_000


@lru_cache(maxsize=256)
def stretched(key: str, purpose: bytes) -> bytes:
    """Return a slow hash of a key (key stretching with PBKDF2). ``purpose`` is the salt."""
    return hashlib.pbkdf2_hmac("sha256", key.encode("utf-8", "replace"), purpose, _ROUNDS)


def plain_key(key: str) -> str:
    """Return the form in which keys are compared, so that a pasted key equals a typed one that looks the same."""
    # A key without visible characters must not equal the empty key, which a page without a link presents.
    return (key.strip() if key.isascii() else as_typed(key)) or key


def link_id(key: str) -> str:
    """Return the id of a link: a hash with which another node can verify the key, but cannot present it."""
    return HIDDEN + stretched(plain_key(key), b"zyre link").hex()


Rights: TypeAlias = Literal["all", "own", "nothing"]
"""The values of a shared state that guests may write: all of them, only free keys and their own values, or none."""


@dataclass(frozen=True, slots=True)
class Invitation:
    """A key, and the rights of the pages that are opened with it."""

    key: str
    """Random text in the link, after ``#``. Browsers do not send this part of a URL, so the key appears in no server
    log."""
    groups: frozenset[str] = frozenset()
    """Groups that pages with this key may join and shout to. The pages see the members of these groups. ``*`` stands
    for all groups."""
    read_only: bool = False
    """Whether pages with this key may only receive messages, not send any."""
    expires: float = float("inf")
    """Time after which the key is invalid, and pages that have joined with it are disconnected; see ``steady_time``."""
    guests: int = 200
    """Largest number of pages that may use this key at the same time."""

    documents: frozenset[str] = frozenset()
    """Documents that pages with this key may edit, or only read if ``read_only`` is set. ``*`` stands for all
    documents."""
    once: bool = False
    """Whether only the first page that uses this key may join. Such a key is valid only at the node that has made it,
    because two nodes cannot agree in time which page was first."""
    only_own: bool = False
    """Whether pages with this key may not change the values that others have written to a shared state."""
    main: str = ""
    """The group that a page uses by default. It is set if the site is a single file or an app that names its own
    groups, or if ``zyre web`` serves it."""
    open_groups: frozenset[str] = frozenset()
    """Groups in which pages may change all values, even if ``only_own`` is set. The pages behind one home page share a
    link, but need different rights."""
    is_host: bool = False
    """Whether pages with this key show the controls of the host."""
    is_private: bool = False
    """Whether this link must not be passed on. Its pages invite others with the site's first link instead."""
    functions: frozenset[str] = frozenset()
    """Functions and services that pages with this key may call, unless ``read_only`` is set. ``*`` stands for all."""
    fixed_groups: frozenset[str] = frozenset()
    """Those of ``groups`` that stay if the page is edited to name other groups."""

    def rights_in(self, group: str) -> Rights:
        """Return the values of a group's shared state that pages with this key may write."""
        return "all" if group in self.open_groups and not self.read_only else self.rights

    @property
    def rights(self) -> Rights:
        """The values of a shared state that pages with this key may write."""
        return "nothing" if self.read_only else "own" if self.only_own else "all"

    def permits_document(self, name: str) -> bool:
        """Whether pages with this key may open a document."""
        return name in self.documents or EVERY_DOCUMENT in self.documents

    def permits_function(self, name: str) -> bool:
        """Whether pages with this key may call a function or service."""
        return name in self.functions or EVERY_FUNCTION in self.functions

    def permits(self, group: str) -> bool:
        """Whether pages with this key may join a group."""
        return group in self.groups or EVERY_GROUP in self.groups

    def visible(self, groups: Iterable[str]) -> list[str]:
        """Return those of the ``groups`` that pages with this key may see, sorted."""
        return sorted(group for group in groups if self.permits(group))

    def record(self) -> Mapping[str, Any]:
        """Return the invitation as a JSON object, for other nodes that serve the site."""
        left = None if self.expires == float("inf") else self.expires - steady_time()
        return {
            "key": self.key,
            "groups": sorted(self.groups),
            "read_only": self.read_only,
            "left": left,  # relative, because clocks differ
            "guests": self.guests,
            "documents": sorted(self.documents),
            "functions": sorted(self.functions),
            "only_own": self.only_own,
            "main": self.main,
            "open_groups": sorted(self.open_groups),
            "is_host": self.is_host,
            "is_private": self.is_private,
        }

    @classmethod
    def from_record(cls, record: Mapping[str, Any]) -> Invitation:
        """Create an invitation from the JSON object that ``record`` returns. Raises KeyError, TypeError, ValueError."""
        return cls(
            str(record["key"]),
            frozenset(map(str, record["groups"])),
            bool(record["read_only"]),
            float("inf") if record["left"] is None else steady_time() + float(record["left"]),
            int(record["guests"]),
            frozenset(map(str, record["documents"])),
            functions=frozenset(map(str, record["functions"])),
            only_own=bool(record["only_own"]),
            main=str(record["main"]),
            open_groups=frozenset(map(str, record["open_groups"])),
            is_host=bool(record["is_host"]),
            is_private=bool(record["is_private"] or record["is_host"]),
        )


def drop_expired(invitations: dict[str, Invitation]) -> None:
    """Remove the expired invitations from a dict of invitations by key."""
    now = steady_time()
    for key, invitation in tuple(invitations.items()):
        if invitation.expires <= now:
            invitations.pop(key, None)  # another thread may do the same
