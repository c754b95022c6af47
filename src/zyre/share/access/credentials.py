"""Lets a shared folder show that it is the one that another folder has met before. A name or uuid can be copied.

At the first meeting, the asking folder sends a random *ticket*, and gets a *key*: a MAC of the ticket's digest, made
with the secret of the answering folder. Later it sends only the digest and a nonce, and gets a *proof*: a MAC of the
nonce and both uuids, made with that key. A node that poses as the answering folder learns the digest, but needs the
ticket to get the key. A proof that it passes on has the wrong uuids.

The answering folder stores nothing for those that ask. A person that records the first meeting has the key, but can
read all files of an open cluster anyway.
"""

from __future__ import annotations

import hashlib
import hmac
import secrets
import threading
from pathlib import Path
from typing import Final

from zyre.identity import PeerId
from zyre.share.wire import Question
from zyre.support.disk.checked_text import read_or_give_up, write_checked

__all__ = ["MOST_TICKETS", "Credentials", "digest_of_ticket", "proof_of"]

#: Largest number of digests in one request.
MOST_TICKETS: Final = 1000
_TITLE: Final = "zyre folder secret 1"


def _mac(key: bytes, text: str) -> bytes:
    return hmac.digest(key, text.encode("utf-8", "replace"), "sha256")


def digest_of_ticket(ticket: str) -> str:
    """Return the text that stands for a ticket after the first meeting."""
    return hashlib.sha256(ticket.encode("utf-8", "replace")).hexdigest()


def proof_of(key: bytes, nonce: str, asking: PeerId, answering: PeerId) -> bytes:
    """Return the proof for one request."""
    return _mac(key, f"{asking} {answering} {nonce}")


class Credentials:
    """The answering side, of the folder with the control folder ``control`` on the node ``own``."""

    def __init__(self, control: Path, own: PeerId) -> None:
        self._path, self._own = control / "secret", own
        self._guard = threading.Lock()
        self._secret = b""

    def answer(self, peer: PeerId, question: Question) -> tuple[bytes, ...]:
        """Return the reply to the request ``key`` or ``prove``. It is empty if the secret cannot be stored."""
        try:
            secret = self.secret()
        except OSError:
            return ()
        if question.do == "key":
            return (_mac(secret, digest_of_ticket(question.epoch)),)
        keys = (_mac(secret, digest) for digest in question.digests[:MOST_TICKETS])
        return tuple(proof_of(key, question.epoch, peer, self._own) for key in keys)

    def secret(self) -> bytes:
        """Return the secret of the folder. The first call creates it. Raises OSError."""
        with self._guard:
            if not self._secret:
                loss, remedy = "other computers take this one for a stranger", "Accept it there again"
                if (text := read_or_give_up(self._path, _TITLE, loss=loss, remedy=remedy)) is None:
                    write_checked(self._path, _TITLE, text := secrets.token_hex(32))
                self._secret = text.encode()
            return self._secret
