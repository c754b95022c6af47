"""The handshake by which both ends of a direct connection authenticate each other and derive their keys.

One node listens, and sends an *offer* over ZeroMQ. The other node connects and sends a *greeting*, which proves that it
has the offer. The listening node proves its own identity with an *answer*. In a secured cluster, the connecting node
also returns an *acceptance* over ZeroMQ, with its share of the key material.

These classes do no I/O. ``zyre.wire.direct_offers`` defines the encoding, and the callers own the sockets:
``opening.py`` for messages, and ``files.data_connection`` for files. Each object serves one attempt and draws fresh
secrets, so no key ever encrypts two streams.
"""

from __future__ import annotations

import os
from hmac import compare_digest
from typing import NamedTuple

from zyre.engine.direct.ciphers import NO_CIPHER, agree, ciphers, fastest_cipher
from zyre.errors import DecodeError
from zyre.security.direct_keys import PROOF_SIZE, derive_keys, prove
from zyre.wire.direct_offers import (
    GREETING,
    KEY_PART_SIZE,
    SECRET_SIZE,
    SECURED_GREETING,
    Acceptance,
    Offer,
    SecuredOffer,
    decode_acceptance,
    decode_offer,
    decode_secured_offer,
    encode_acceptance,
    encode_offer,
    encode_secured_offer,
)

__all__ = ["Accepting", "Keys", "Offering", "Parties", "SecuredAccepting", "SecuredOffering", "greeting_size"]


class Parties(NamedTuple):
    """The UUIDs of this node and its peer, and a counter of their attempts to open a direct connection."""

    own: bytes
    peer: bytes
    attempt: int
    is_local: bool = False
    """Whether the peer runs on this computer with this user's key. The kernel then vouches for both ends, so they need
    no cipher, and need not import the library that has them."""


class Keys(NamedTuple):
    """The cipher of a connection, and the keys of one end."""

    cipher: int
    sending: bytes
    receiving: bytes

    def __repr__(self) -> str:
        return f"<Keys for cipher {self.cipher}>"


def greeting_size(start: bytes) -> int:
    """The size of the greeting that begins with these bytes. A node may expect both kinds at one listener: the secured
    one from paired computers, and the shorter one from strangers."""
    return (SecuredOffering if start.startswith(SECURED_GREETING) else Offering).greeting_size


def _preferred_cipher(parties: Parties) -> int:
    return NO_CIPHER if parties.is_local else fastest_cipher()


class Offering:
    """The listening side of the handshake, in a cluster without security."""

    greeting_size = len(GREETING) + SECRET_SIZE
    keys: Keys | None = None
    """After ``answer``, the keys of the connection; None if it is not encrypted."""

    def __init__(self) -> None:
        self._id, self._secret = os.urandom(SECRET_SIZE), os.urandom(SECRET_SIZE)

    def offer(self, port: int, name: str) -> bytes:
        """Encode an offer that invites the peer to connect to this TCP port or Unix domain socket."""
        return encode_offer(Offer(port, self._id, self._secret, name))

    def accept(self, acceptance: bytes) -> None:
        """Process the peer's acceptance of our offer. Only a secured handshake has one. Raises DecodeError."""

    @property
    def can_answer(self) -> bool:
        """Whether we have the keys to answer the peer's greeting. A secured handshake must first get the peer's
        acceptance, which carries its share of the key material; other handshakes can always answer.
        """
        return True

    def is_meant_by(self, greeting: bytes) -> bool:
        """Whether a greeting belongs to this offer. The comparison takes constant time, so that an attacker can't guess
        the secret byte by byte.
        """
        return compare_digest(greeting, GREETING + self._id)

    def answer(self, greeting: bytes, *, is_own_user: bool) -> bytes:
        """Return the bytes with which we prove our identity to a peer that has connected and sent ``greeting``. If the
        result is empty, the peer has failed to authenticate, and the caller must close the connection.
        """
        return self._secret


class Accepting:
    """The connecting side of the handshake, in a cluster without security."""

    answer_size = SECRET_SIZE
    acceptance = b""
    """The message that the listening node must get over ZeroMQ before it can answer; empty if it needs none."""
    keys: Keys | None = None
    """After ``check``, the keys of the connection; None if it is not encrypted."""

    def take(self, offer: bytes) -> tuple[int, str]:
        """Decode and store the peer's offer of a direct connection. Returns where the peer listens: its TCP port, and
        the name of its Unix domain socket. Raises DecodeError.
        """
        self._open_offer = decode_offer(offer)
        return self._open_offer.port, self._open_offer.name

    def greeting(self, *, is_own_user: bool) -> bytes:
        return GREETING + self._open_offer.secret

    def check(self, answer: bytes) -> bool:
        """Whether the answer comes from the node that has made the offer."""
        return compare_digest(answer, self._open_offer.answer)


class SecuredOffering(Offering):
    """The listening side of the handshake, in a secured cluster."""

    greeting_size = len(SECURED_GREETING) + SECRET_SIZE + PROOF_SIZE

    def __init__(self, parties: Parties) -> None:
        self._parties = parties
        self._id, self._secret = os.urandom(SECRET_SIZE), os.urandom(KEY_PART_SIZE)
        self._derived: Keys | None = None

    def offer(self, port: int, name: str) -> bytes:
        return encode_secured_offer(SecuredOffer(port, _preferred_cipher(self._parties), self._id, self._secret, name))

    def accept(self, acceptance: bytes) -> None:
        if self._derived is None:
            theirs = decode_acceptance(acceptance)
            own, peer, attempt, _ = self._parties
            cipher = agree(_preferred_cipher(self._parties), theirs.cipher)
            self._derived = Keys(cipher, *derive_keys((self._secret, theirs.secret), (own, peer), attempt, cipher))

    @property
    def can_answer(self) -> bool:
        return self._derived is not None

    def is_meant_by(self, greeting: bytes) -> bool:
        return compare_digest(greeting[:-PROOF_SIZE], SECURED_GREETING + self._id)

    def answer(self, greeting: bytes, *, is_own_user: bool) -> bytes:
        assert self._derived is not None
        try:
            self.keys = _keys_after(greeting[-PROOF_SIZE:], self._derived, is_own_user=is_own_user)
        except DecodeError:
            return b""
        return prove(self._derived.sending, is_own_user)


class SecuredAccepting(Accepting):
    """The connecting side of the handshake, in a secured cluster."""

    answer_size = PROOF_SIZE

    def __init__(self, parties: Parties) -> None:
        self._parties = parties
        self._secret = os.urandom(KEY_PART_SIZE)
        self.acceptance = encode_acceptance(Acceptance(_preferred_cipher(parties), self._secret))

    def take(self, offer: bytes) -> tuple[int, str]:
        theirs = decode_secured_offer(offer)
        own, peer, attempt, _ = self._parties
        cipher = agree(_preferred_cipher(self._parties), theirs.cipher)
        receiving, sending = derive_keys((theirs.secret, self._secret), (peer, own), attempt, cipher)
        self._id, self._derived = theirs.id, Keys(cipher, sending, receiving)
        return theirs.port if cipher and cipher in ciphers() else 0, theirs.name

    def greeting(self, *, is_own_user: bool) -> bytes:
        self._is_own_user = is_own_user
        return SECURED_GREETING + self._id + prove(self._derived.sending, is_own_user)

    def check(self, answer: bytes) -> bool:
        try:
            self.keys = _keys_after(answer, self._derived, is_own_user=self._is_own_user)
        except DecodeError:
            return False
        return True


def _keys_after(proof: bytes, derived: Keys, *, is_own_user: bool) -> Keys | None:
    """Verify the peer's proof, and return the keys for the connection.

    Returns None if no encryption is needed, because the kernel has confirmed to both nodes that the other end belongs
    to the same user. Raises DecodeError if the proof is wrong, or if the nodes have no cipher in common.
    """
    is_vouched_for = proof[:1] == b"\x01"
    if not compare_digest(proof, prove(derived.receiving, is_vouched_for)):
        raise DecodeError("the proof on a direct connection is wrong")
    if is_vouched_for and is_own_user:
        return None
    if not derived.cipher or derived.cipher not in ciphers():
        raise DecodeError("the nodes have no cipher in common")
    return derived
