"""Tells which files in a served folder are private. People often serve a folder in which they also work, so it may have
passwords, keys, and earlier versions of its pages."""

from __future__ import annotations

import os
import re
from pathlib import Path
from typing import Final

from zyre.support.disk.user_files import open_user_file
from zyre.support.folders.names import is_system_file

__all__ = ["has_private_content", "has_private_name"]

_NAMES: Final = re.compile(
    r"""
      \..*                                          # hidden on Linux and macOS, such as .git, .env and .zyre-share
    | .*~ | ~\$.* | \#.*\#                          # backups and locks of editors
    | .*\.(bak|old|orig|save|sw[g-p])               # index.html.bak, index.html.swp
    | .*\.env | .*[._]secrets?                      # passwords; node.cert_secret
    | .*\.(kdbx?|p12|pfx|ppk|jks|keystore)          # key stores
    | cluster\.checksums                            # beside the secret of a household
    | id_(rsa|dsa|ecdsa|ed25519)                    # keys of SSH
    | .*\.(identity(\.spare)?|eventlogs|jobs)       # files of a node beside its store
    | .*\.\w+-(wal|shm|journal|commits|repair.*)    # files of SQLite beside a database
    | .*\.damaged(-\w+)*                            # a damaged store or secret that zyre has kept
    | __pycache__
    """,
    re.VERBOSE | re.IGNORECASE | re.DOTALL,
)
#: Signatures of private files: PEM keys, CZMQ's secret certificates, keys of bridges, generated cluster secrets (with
#: and without a checksum), and the files in which zyre stores pairings, states, documents and pages. The last pattern
#: matches an SQLite database in WAL mode, such as a node's store, which a browser could not read anyway.
_CONTENT: Final = re.compile(
    rb'-----BEGIN [A-Z0-9 ]*PRIVATE KEY-----|\s+secret-key = "|\A# zyre bridge \d'
    rb"|zsec1(-[a-z2-7]{4}){8}|\A([a-z2-7]{4}-){7}[a-z2-7]{4}\s"
    rb"|\Azyre (pairing \w+|state|document|notes|door|inbox|camera|links|link history) \d"
    rb"|\ASQLite format 3\0..\x02\x02",
    re.DOTALL,
)
#: Pages and scripts may quote a key, for example in a manual.
_PAGES: Final = (".html", ".htm", ".js", ".mjs", ".css", ".md")
#: Bytes of a file that are searched for a key. A PEM file can have certificates before its key.
_MAX_SEARCHED_BYTES: Final = 16 << 10


def has_private_name(path: str | Path) -> bool:
    """Whether a file or one of its folders has the name of a private file. ``path`` is relative to the served
    folder."""
    parts = os.fspath(path).replace(os.sep, "/").split("/")
    return any(_NAMES.fullmatch(part) or is_system_file(part) for part in parts if part != ".")


def has_private_content(path: Path) -> bool:
    """Whether a file begins like a key or a store. Raises OSError."""
    if path.suffix.lower() in _PAGES:
        return False
    with open_user_file(path) as file:
        return _CONTENT.search(file.read(_MAX_SEARCHED_BYTES)) is not None
