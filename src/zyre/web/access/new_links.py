"""Makes the random key of a new link, and checks the rights that a program wants for it."""

from __future__ import annotations

import secrets
from collections.abc import Iterable
from importlib.util import find_spec
from typing import Final, get_args

from zyre.errors import InvalidConfig
from zyre.support.deadline import require_seconds
from zyre.support.installation import how_to_install
from zyre.valid_names import check_collection, check_group, check_service
from zyre.web.access.invitation import EVERY_GROUP, Invitation, Rights, steady_time

__all__ = ["new_invitation", "new_key"]

#: Characters of the keys in links: letters and digits that cannot be confused in any font.
_ALPHABET: Final = "23456789abcdefghjkmnpqrstuvwxyz"
_KEY_LENGTH: Final = 8


def new_key(length: int = _KEY_LENGTH) -> str:
    """Return a random text for a link."""
    return "".join(secrets.choice(_ALPHABET) for _ in range(length))


def new_invitation(
    groups: Iterable[str] = (),
    *,
    read_only: bool = False,
    seconds: float | None = None,
    guests: int = 200,
    key: str | None = None,
    documents: Iterable[str] = (),
    once: bool = False,
    rights: Rights = "all",
    functions: Iterable[str] = (),
) -> Invitation:
    """Return an invitation with a new key. With a link that contains this key, up to ``guests`` web pages at a time may
    join ``groups``, edit ``documents`` and call ``functions``, for ``seconds`` or without end. With ``read_only`` they
    may not send, and with ``once`` only the first page may join. Raises InvalidName, InvalidConfig."""
    require_seconds(seconds or 0, "seconds")
    if rights not in get_args(Rights):
        raise InvalidConfig(f"rights= is 'all', 'own' or 'nothing', not {rights!r}")
    if guests < 1 or (seconds is not None and seconds <= 0):
        raise InvalidConfig("a link needs room for at least one guest, and a time above 0")
    if not isinstance(key, str | None):
        raise InvalidConfig(f"the key of a link is a text: write key='{key}'")
    expires = float("inf") if seconds is None else steady_time() + seconds
    chosen = new_key() if key is None else key
    names = check_collection("groups", groups)
    wanted = frozenset(group if group == EVERY_GROUP else check_group(group) for group in names)
    editable = frozenset(map(check_group, check_collection("documents", documents)))  # the rules are those of groups
    if editable and find_spec("pycrdt") is None:
        raise InvalidConfig(f"documents= needs pycrdt; {how_to_install('documents')}")
    named = frozenset(map(check_service, check_collection("functions", functions)))
    is_read_only = read_only or rights == "nothing"
    return Invitation(chosen, wanted, is_read_only, expires, guests, editable, once, rights == "own", functions=named)
