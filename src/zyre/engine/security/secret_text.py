"""Creates secrets that show their own damage: a mark, 160 random bits, and their checksum.

    zsec1-abcd-efgh-ijkl-mnop-qrst-uvwx-yz23-4567-0123abcd

The checksum is a part of the secret, not of its file. So the file stays one secret on each line, people can add lines
of their own, and earlier versions and ``ZYRE_SECRET=$(cat FILE)`` get the same secret.
"""

from __future__ import annotations

import base64
import os
import re
from typing import Final

from zyre.support.disk.checked_text import checksum_of

__all__ = ["damage_in", "may_be_cut", "new_secret"]

_MARK: Final = "zsec1-"
#: Size of a secret in bytes. 160 bits are too many to guess, and few enough to read out over a telephone.
_SIZE: Final = 20
_GROUP: Final = 4
#: The beginning of a secret of earlier versions, which had eight groups and no mark.
_EARLIER_BEGINNING: Final = re.compile(r"([a-z2-7]{4}-){1,7}[a-z2-7]{0,3}|([a-z2-7]{4}-){1,6}[a-z2-7]{4}")


def new_secret() -> str:
    """Create a secret for a cluster."""
    letters = base64.b32encode(os.urandom(_SIZE)).decode().lower()
    groups = "-".join(letters[at : at + _GROUP] for at in range(0, len(letters), _GROUP))
    return f"{_MARK}{groups}-{checksum_of(groups)}"


def damage_in(text: str) -> str:
    """Return the reason why the text of a secrets file is damaged, or an empty text."""
    if "\0" in text:
        return "it contains zero bytes"
    if not text.strip():
        return "it contains no secret"
    for number, line in enumerate(map(str.strip, text.splitlines()), 1):
        groups, _, checksum = line[len(_MARK) :].rpartition("-")
        has_checksum = bool(groups) and checksum == checksum_of(groups)
        if has_checksum != line.startswith(_MARK) or (line and _MARK.startswith(line)):
            return f"the secret in line {number} is cut off or changed"
    return ""


def may_be_cut(text: str) -> bool:
    """Whether a file ends within a secret of an earlier version. A person may have typed such a text, too."""
    return _EARLIER_BEGINNING.fullmatch(text.rpartition("\n")[2]) is not None
