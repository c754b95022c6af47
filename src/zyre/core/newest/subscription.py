"""Subscriptions with which a program selects the messages that are conflated, so that it gets only the newest."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple

from zyre.identity import PeerId

__all__ = ["SUBSCRIPTIONS_HEADER", "NewestSubscription", "covered", "format_subscriptions", "read_subscriptions"]

SUBSCRIPTIONS_HEADER: Final = "X-ZYRE-NEWEST"
#: Maximum length of the X-ZYRE-NEWEST header, which has to fit into HELLO. Dropping the subscriptions that do not fit
#: is safe: after the handshake, each peer gets a WANT message with all that apply to it.
_MAX_HEADER_CHARS: Final = 1024


class NewestSubscription(NamedTuple):
    """Selects the messages to conflate by their kind, group and sender. An empty string matches every value."""

    whispers: bool = True
    shouts: bool = True
    group: str = ""
    uuid: str = ""
    name: str = ""

    def covers(self, peer: PeerId, name: str, group: str) -> bool:
        """Whether a peer's shouts to a group are selected. The group "" stands for whispers."""
        is_kind = self.shouts if group else self.whispers
        return is_kind and self.group in ("", group) and self.uuid in ("", peer) and self.name in ("", name)


def covered(subscriptions: Sequence[NewestSubscription], peer: PeerId, name: str, groups: Iterable[str]) -> list[str]:
    """The groups in which a sender's messages are selected, with "" for its whispers."""
    return [
        group
        for group in sorted({"", *groups})
        if any(subscription.covers(peer, name, group) for subscription in subscriptions)
    ]


def _quote(text: str) -> str:
    """Percent-encode a text. This avoids ``urllib.parse``, which is too large to import in every node."""
    return re.sub(rb"[^\w.~/-]", lambda found: b"%%%02X" % found[0][0], text.encode(errors="replace")).decode()


def _unquote(text: str) -> str:
    return re.sub(
        r"(?:%[0-9A-Fa-f]{2})+", lambda found: bytes.fromhex(found[0].replace("%", "")).decode(errors="replace"), text
    )


def format_subscriptions(subscriptions: Iterable[NewestSubscription], max_chars: int) -> str:
    """Encode subscriptions for a header, for example as ``s,frames,,;w,,,camera;``. Those that do not fit into
    ``max_chars`` characters are left out."""
    text = "".join(
        ",".join(_quote(part) for part in ("w" * whispers + "s" * shouts, group, uuid, name)) + ";"
        for whispers, shouts, group, uuid, name in subscriptions
    )
    return text[: text.rfind(";", 0, min(max_chars, _MAX_HEADER_CHARS)) + 1]


def read_subscriptions(text: str) -> list[NewestSubscription]:
    """Decode the result of ``format_subscriptions``. Malformed entries are skipped."""
    items = (item.split(",") for item in text[:_MAX_HEADER_CHARS].split(";")[:-1])
    return [
        NewestSubscription("w" in kinds, "s" in kinds, *map(_unquote, rest)) for kinds, *rest in items if len(rest) == 3
    ]
