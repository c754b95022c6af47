"""Remembers the links of a site's earlier starts, so that other computers learn which of them were replaced.

Each set of links has a random *token*. Other computers get the links with its hash, the *seal*. To end the links, this
computer publishes the token. Any computer can check a token and pass it on, none can forge one, and no clock is needed.
"""

from __future__ import annotations

import hashlib
import secrets
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from zyre.errors import StoreError
from zyre.support.disk.checked_text import read_records, write_records

__all__ = ["LinkHistory", "last_key", "links_in_use", "seal_of"]

_TITLE: Final = "zyre link history 1"
#: Number of sets of links that are remembered. Other computers keep a link only until their own next start.
_MOST: Final = 100


def _new_token() -> str:
    return secrets.token_hex(16)


def seal_of(token: str) -> str:
    """Return the text by which other computers recognize a token."""
    return hashlib.sha256(token.encode("utf-8", "replace")).hexdigest()[:32]


@dataclass(frozen=True, slots=True)
class LinkHistory:
    """The token of the present links, and the tokens and keys of replaced ones."""

    is_passing: bool = False
    """Whether the site has no files, and its link is new only because each start makes one. Such a link does not
    replace that of a crashed run, so that its guests can stay at the computer that has taken them over."""
    token: str = field(default_factory=_new_token)
    ended_tokens: tuple[str, ...] = ()
    ended_keys: frozenset[str] = frozenset()


@contextmanager
def links_in_use(
    path: Path | None, keys: Sequence[str], replaced: Sequence[str] = (), is_passing: bool = False
) -> Iterator[LinkHistory]:
    """Note in the file ``path`` that a site has these ``keys`` now, which ends all others. The file may lack the
    ``replaced`` keys, because earlier versions did not write it. Raises StoreError."""
    if path is None:
        yield LinkHistory(is_passing)
        return
    try:
        token, records = _begin(path, list(keys), list(replaced), is_passing)
    except OSError as error:
        raise StoreError(f"the links cannot be stored in {path}: {error.strerror}") from None
    ended = {other: record["keys"] for other, record in records.items() if record["ended"]}
    try:
        yield LinkHistory(is_passing, token, tuple(ended), frozenset().union(*ended.values()).difference(keys))
    finally:
        if is_passing:
            with suppress(OSError):  # the next start then takes this end for a crash
                write_records(path, _TITLE, records | {token: {"keys": list(keys), "ended": True}})


def last_key(path: Path) -> str | None:
    """Return the key for guests of the last start, if it is known. Raises OSError."""
    return next((str(record["keys"][0]) for record in reversed(_read(path).values())), None)


def _read(path: Path) -> dict[str, Any]:
    loss, remedy = "other computers may still accept a replaced link", "Start 'zyre web' again on all of them"
    return read_records(path, _TITLE, loss=loss, remedy=remedy) or {}


def _begin(path: Path, keys: list[str], replaced: list[str], is_passing: bool) -> tuple[str, dict[str, Any]]:
    stored = _read(path)
    present = {"keys": keys, "ended": False}
    token = next((token for token, record in stored.items() if record == present), _new_token())
    earlier = [(other, one if is_passing else one | {"ended": True}) for other, one in stored.items() if other != token]
    if replaced:
        earlier.append((_new_token(), {"keys": replaced, "ended": True}))
    records = dict(earlier[-_MOST:]) | {token: present}
    if records != stored:
        write_records(path, _TITLE, records)
    return token, records
