"""Classifies file names (system files, litter, invalid UTF-8) and converts them to text."""

from __future__ import annotations

import re
import unicodedata
from functools import lru_cache
from typing import Final

__all__ = ["NOT_UTF8", "OWN", "as_text", "composed", "is_litter", "is_system_file", "is_utf8", "readable"]

NOT_UTF8: Final = "the name is not UTF-8, so rename it"
#: The beginning of the names of zyre's working files.
OWN: Final = ".zyre-"
#: Matches surrogates, which a valid name never contains. Python represents the bytes of a name that are not UTF-8 by
#: surrogates, and Windows allows any unpaired surrogate in a name.
_NO_TEXT: Final = re.compile("[\ud800-\udfff]")
_VIEWS: Final = (".ds_store", "thumbs.db", "ehthumbs.db", "desktop.ini")
#: Names of system files and temporary files. docs/reference/folders.md lists them for users.
_NAMES: Final = re.compile(
    r"""
    # trash folders: Linux, macOS, Windows
    \.Trash(-\d+|es)? | \$RECYCLE\.BIN
    # files that systems keep on each drive or in each folder
    | System\ Volume\ Information | lost\+found | \.fseventsd | \.Spotlight-V100 | \.TemporaryItems
    | \.DocumentRevisions-V100 | \.apdisk | \.AppleDouble
    # deleted files that a program still has open, on NFS and FUSE
    | \.nfs[0-9a-f]{16,} | \.fuse_hidden[0-9a-f]+
    # open documents: Microsoft Office, LibreOffice
    | ~\$.+ | ~WR[A-Z]\d+\.tmp | \.~lock\..+\#
    # open texts: Vim, Emacs
    | \.(.+\.)?sw[k-p] | \.?\#.+\# | \.\#.+
    # Syncthing: its archive of old versions, the marker of its folder, and its partly received files
    | \.stversions | \.stfolder(\.removed-.+)? | \.syncthing\..* | ~syncthing~.*
    # partly received files
    | \.zyre-.+
    """,
    re.VERBOSE | re.IGNORECASE,
)


def is_litter(name: str) -> bool:
    """Whether this is the name of a metadata file that file managers create, such as .DS_Store, Thumbs.db or
    ``._NAME``.
    """
    return name.lower() in _VIEWS or name.startswith("._")


@lru_cache(10_000)
def is_system_file(name: str) -> bool:
    """Whether this name belongs to a file or folder that is useful only to one computer or program, such as a trash
    folder or an editor's swap file.
    """
    return is_litter(name) or _NAMES.fullmatch(name) is not None


def is_utf8(name: str) -> bool:
    """Whether a name is valid text."""
    return _NO_TEXT.search(name) is None


def readable(name: str) -> str:
    """Return a name with a replacement character for each byte that is not UTF-8."""
    return _NO_TEXT.sub("\ufffd", name)


def as_text(name: str) -> str:
    """Return a name in which each byte that is not UTF-8 is replaced by a code such as ``%E9``. Unlike with
    ``readable``, different bytes give different results.
    """
    return _NO_TEXT.sub(lambda match: f"%{ord(match[0]) & 0xFF:02X}", name)


def composed(name: str) -> str:
    """Return a name in the common Unicode form, NFC. macOS may write accents as characters of their own."""
    return unicodedata.normalize("NFC", name)
