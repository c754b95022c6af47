"""The key of this user on this computer, and the computers with which the user has paired it."""

from __future__ import annotations

import os
from collections.abc import Mapping
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Final

import zmq

from zyre.security.grants import PAIRED, Grant
from zyre.security.keys import KeyPair
from zyre.support.disk.syncing import write_file
from zyre.support.environment import from_environment

__all__ = ["Pairings", "shared_pairings"]

_DIRECTORY: Final = "~/.zyre-pairings"


class Pairings:
    """The pairings in one directory. Any thread may call the methods."""

    def __init__(self, directory: Path) -> None:
        self.keys = _load_key(directory / "key")
        self.grants: Mapping[str, Grant] = {self.keys.public: PAIRED}
        """The rights of computers, by their public keys. Each change replaces this object."""
        self.introduction = ""
        """The text by which this computer introduces itself to own computers that do not know its key yet."""

    def refresh(self) -> None:
        """Read the pairings again if their file has changed."""

    def learn(self, key: str, introduction: str) -> None:
        """Add the computer with this public key, if one of the user's computers has signed its ``introduction``."""


def _load_key(path: Path) -> KeyPair:
    secret = zmq.curve_keypair()[1].decode()
    with suppress(OSError):
        if not path.exists():
            path.parent.mkdir(0o700, parents=True, exist_ok=True)
            with suppress(FileExistsError):
                write_file(path, secret, replace=False)
        secret = path.read_text()
    return KeyPair(zmq.curve_public(secret.encode()).decode(), secret)


def shared_pairings() -> Pairings:
    """The pairings of the present user, which all nodes of this process share."""
    return _pairings_in(os.path.expanduser(from_environment("ZYRE_PAIRINGS") or _DIRECTORY))


@cache
def _pairings_in(directory: str) -> Pairings:
    return Pairings(Path(directory))
