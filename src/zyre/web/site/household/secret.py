"""The secret of a household's cluster.

A file that an earlier version has stored has 48 hexadecimal digits, and no checksum. It stays as it is, because other
computers and programs have the same secret. Its checksums are kept in a file beside it.
"""

from __future__ import annotations

import logging
import re
from contextlib import suppress
from pathlib import Path
from typing import Final

from zyre.node.computer import SecretFile, new_secret
from zyre.support.disk.checked_text import checksum_of, read_or_give_up, write_checked
from zyre.support.disk.syncing import write_file

__all__ = ["household_secret"]

_TITLE: Final = "zyre household checksums 1"
_EARLIER_LENGTH: Final = 48

_log = logging.getLogger("zyre")


def household_secret(path: Path, *, is_expected: bool) -> str:
    """Return the secret in a file, which is created if it is missing. Raises InvalidConfig, OSError."""
    if not path.exists():
        with suppress(FileExistsError):  # of two programs that start at once, both use the file of the first
            write_file(path, new_secret() + "\n", replace=False)
        if is_expected:
            _log.warning("%s was missing, and has a new secret: copy it to the household's other computers", path)
    file = SecretFile(str(path))
    if re.fullmatch(rb"[0-9a-f]{1,47}", path.read_bytes()):
        raise file.damaged("its end is missing")
    if _has_changed_in_part(file.secrets[0], path.with_suffix(".checksums")):
        raise file.damaged("its checksum is wrong")
    return file.secrets[0]


def _has_changed_in_part(secret: str, path: Path) -> bool:
    """Detect damage to a secret of the earlier format, from the checksums of its two halves in the file ``path``. If
    only one half has changed, the secret is damaged. If both have, a person has replaced it on purpose."""
    half = _EARLIER_LENGTH // 2
    now = {checksum_of(secret[:half]), checksum_of(secret[-half:])}
    noted = read_or_give_up(path, _TITLE, loss="the secret cannot be checked this time", remedy="It is written again")
    before = set((noted or "").split())
    if now & before:
        return now != before
    if len(secret) == _EARLIER_LENGTH:
        with suppress(OSError):  # a folder that is only readable
            write_checked(path, _TITLE, " ".join(sorted(now)))
    return False
