"""Finds the peer that a user names on the command line."""

from __future__ import annotations

import re

import zyre
from zyre.cli.common.errors_and_exit_codes import NoResult

__all__ = ["find_peer"]

#: Shortest abbreviation of a uuid, in digits. With fewer digits, a name such as "ada" or "cafe" could be taken for a
#: uuid.
_LEAST_DIGITS = 6
_PREFIX = re.compile(rf"[0-9A-F-]{{{_LEAST_DIGITS},}}\Z")


def find_peer(here: zyre.Roster, wanted: str) -> zyre.Peer | None:
    """The peer with this name, uuid or abbreviated uuid; None if there is none. Raises NoResult if several peers
    match."""
    found = here.named(wanted)
    if not found and _PREFIX.match(wanted.upper()):
        digits = wanted.upper().replace("-", "")
        found = tuple(peer for peer in here if peer.uuid.startswith(digits))
    if len(found) > 1:
        choices = ", ".join(sorted(peer.uuid for peer in found))
        raise NoResult(f"{len(found)} nodes match {wanted!r}; give the uuid of one: {choices}")
    return found[0] if found else None
