"""The messages of which a program wants only the newest."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from typing import Final

from zyre.identity import PeerId
from zyre.support.light.tuples import NamedTuple

__all__ = ["WISHES_HEADER", "Wish", "covered", "format_wishes", "read_wishes"]

WISHES_HEADER: Final = "X-ZYRE-NEWEST"
#: Most characters in that header, because a HELLO has little room for the protocol. Further wishes come with WANT.
_LONGEST: Final = 1024


class Wish(NamedTuple):
    """Selects messages by their kind, group and sender. An empty text selects all."""

    whispers: bool = True
    shouts: bool = True
    group: str = ""
    uuid: str = ""
    name: str = ""

    def covers(self, peer: PeerId, name: str, group: str) -> bool:
        """Whether a peer's shouts to a group are selected. The group "" stands for whispers."""
        is_kind = self.shouts if group else self.whispers
        return is_kind and self.group in ("", group) and self.uuid in ("", peer) and self.name in ("", name)


def covered(wishes: Sequence[Wish], peer: PeerId, name: str, groups: Iterable[str]) -> list[str]:
    """The groups in which a sender's messages are selected, with "" for its whispers."""
    return [group for group in sorted({"", *groups}) if any(wish.covers(peer, name, group) for wish in wishes)]


def _quote(text: str) -> str:
    """Percent-encoding. ``urllib.parse`` is too large to load it in every node."""
    return re.sub(rb"[^\w.~/-]", lambda found: b"%%%02X" % found[0][0], text.encode(errors="replace")).decode()


def _unquote(text: str) -> str:
    return re.sub(
        r"(?:%[0-9A-Fa-f]{2})+", lambda found: bytes.fromhex(found[0].replace("%", "")).decode(errors="replace"), text
    )


def format_wishes(wishes: Iterable[Wish], longest: int) -> str:
    """As many wishes as fit, such as ``s,frames,,;w,,,camera;``."""
    text = "".join(
        ",".join(_quote(part) for part in ("w" * whispers + "s" * shouts, group, uuid, name)) + ";"
        for whispers, shouts, group, uuid, name in wishes
    )
    return text[: text.rfind(";", 0, min(longest, _LONGEST)) + 1]


def read_wishes(text: str) -> list[Wish]:
    """The opposite of ``format_wishes``. Malformed wishes are left out."""
    items = (item.split(",") for item in text[:_LONGEST].split(";")[:-1])
    return [Wish("w" in kinds, "s" in kinds, *map(_unquote, rest)) for kinds, *rest in items if len(rest) == 3]
