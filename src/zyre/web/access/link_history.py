"""Remembers the links of a site's earlier runs, so that replaced links can be revoked on other computers, too.

Each set of links has a random *token*. Other computers receive the links together with the token's hash, the *seal*. To
revoke the links, this computer publishes the token. Any computer can check a token against the seal and forward it,
none can forge one, and no clock is needed.
"""

from __future__ import annotations

import hashlib
import secrets
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from zyre.errors import StoreError
from zyre.support.disk.checked_text import read_records, write_records
from zyre.web.access.invitation import plain_key

__all__ = ["LinkHistory", "last_key", "links_in_use", "seal_of"]

_TITLE: Final = "zyre link history 1"
#: Number of sets of links that are remembered. Other computers keep a link only until their own next start.
_MAX_LINK_SETS: Final = 100


def _new_token() -> str:
    return secrets.token_hex(16)


def seal_of(token: str) -> str:
    """Return the hash of a token. Other computers store it with the links that the token can revoke."""
    return hashlib.sha256(token.encode("utf-8", "replace")).hexdigest()[:32]


@dataclass(frozen=True, slots=True)
class LinkHistory:
    """The token of the present links, and the tokens and keys of replaced ones."""

    is_passing: bool = False
    """Whether the link is temporary: a program serves the site without a key and without shared files, so each start
    makes a new link. A temporary link does not revoke the link of a crashed run, so the guests of that run can stay at
    the computer that has taken them over."""
    token: str = field(default_factory=_new_token)
    ended_tokens: tuple[str, ...] = ()
    ended_keys: frozenset[str] = frozenset()
    """In the form of ``plain_key``."""


def links_in_use(path: Path | None, keys: Sequence[str], replaced: Sequence[str] = ()) -> LinkHistory:
    """Record in the file ``path`` that ``keys`` are now the site's links, which revokes its earlier links.

    ``replaced`` are further keys to revoke. A site's stored folder from version 0.3 has the keys of its links, but
    not this file. Raises StoreError.
    """
    if path is None:
        return LinkHistory()
    try:
        token, records = _begin(path, list(keys), list(replaced))
    except OSError as error:
        raise StoreError(f"the links cannot be stored in {path}: {error.strerror}") from None
    ended = {other: record["keys"] for other, record in records.items() if record["ended"]}
    ended_keys = frozenset(plain_key(key) for old in ended.values() for key in old).difference(map(plain_key, keys))
    return LinkHistory(False, token, tuple(ended), ended_keys)


def last_key(path: Path) -> str | None:
    """Return the guests' key from the site's last run, or None if it is unknown. Raises OSError."""
    return next((str(record["keys"][0]) for record in reversed(_read(path).values())), None)


def _read(path: Path) -> dict[str, Any]:
    loss, remedy = "other computers may still accept a replaced link", "Start 'zyre web' again on all of them"
    return read_records(path, _TITLE, loss=loss, remedy=remedy) or {}


def _begin(path: Path, keys: list[str], replaced: list[str]) -> tuple[str, dict[str, Any]]:
    stored = _read(path)
    present = {"keys": keys, "ended": False}
    token = next((token for token, record in stored.items() if record == present), _new_token())
    earlier = [(other, one | {"ended": True}) for other, one in stored.items() if other != token]
    if replaced:
        earlier.append((_new_token(), {"keys": replaced, "ended": True}))
    records = dict(earlier[-_MAX_LINK_SETS:]) | {token: present}
    if records != stored:
        write_records(path, _TITLE, records)
    return token, records
