"""The encrypted port of a node that also speaks plain 36/ZRE.

libzmq reads a socket's security options when it binds an address. So one ROUTER serves both ports, and the node reads
all messages in one place. The encrypted port accepts any key; ``core.admission.trust`` decides what a key may do.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from typing import TYPE_CHECKING, Final

import zmq

from zyre.core.admission.hello import IDENTITY_SIZE
from zyre.core.effects import PairingsChanged
from zyre.core.timers import NEVER
from zyre.endpoint import Endpoint, public_key_in
from zyre.engine import clock
from zyre.engine.background_thread import EngineAlarm
from zyre.engine.context import BareSocket
from zyre.engine.pairing.pairings import Pairings
from zyre.engine.pairing.spreading import Spreading
from zyre.engine.security.arguments_and_environment import is_private_ignored
from zyre.engine.security.zap_handler import shared_zap_handler
from zyre.engine.transport.sender_info import proven_key
from zyre.errors import DecodeError
from zyre.security.grants import PAIRED, Grant
from zyre.security.keys import encode_key
from zyre.wire import zre
from zyre.wire.security.pairing import ENCRYPTED_IDENTITY, read_claim
from zyre.wire.security.zap import ZapRequest

if TYPE_CHECKING:
    from zyre.core.host import Host
    from zyre.core.profile import NodeProfile

__all__ = ["PairedPort"]

#: Seconds between two checks whether ``zyre pair`` has changed the pairings.
_POLL_INTERVAL: Final = 1.0


class PairedPort:
    """Sets the keys of a node's sockets, and tells which computer has sent a message.

    ``on_change`` is called without the node's lock when ``take_change`` has something to report.
    """

    def __init__(self, host: Host, pairings: Pairings, profile: NodeProfile, on_change: Callable[[], object]) -> None:
        self.pairings = pairings
        self.spreading = Spreading(host, pairings, on_change)
        self._may_be_private = not (profile.is_open or is_private_ignored())
        self._is_private = False
        self.alarm = EngineAlarm(self._poll)
        self._identity = zre.identity_frame(profile.identity.octets)
        self._on_change = on_change
        self._reported: Mapping[str, Grant] = {}
        self._spread_list = pairings.shared_list
        self._token = os.urandom(12).hex()
        """The start of each ``User-Id`` that we give to a connection, and the name of our ZAP domain. A peer on the
        plain port can send a ``User-Id`` of its own, but cannot know this token."""
        self._prefix = self._token.encode()

    def open(self) -> None:
        """Begin to answer libzmq's questions about connections. Call this before ``binding``."""
        self.pairings.refresh()
        shared_zap_handler().register(self._token, self._name_connection)
        self.alarm.set(clock.now() + _POLL_INTERVAL)

    def close(self) -> None:
        self.alarm.set(NEVER)
        shared_zap_handler().unregister(self._token)

    def _name_connection(self, request: ZapRequest) -> str:
        # A socket's ZAP domain cannot be removed. So libzmq also asks about plain addresses that were bound later.
        return self._token + encode_key(request.key) if request.key else "plain"

    @contextmanager
    def binding(self, inbox: zmq.Socket[bytes]) -> Iterator[None]:
        """Encrypt the addresses that ``inbox`` binds within this block."""
        inbox.setsockopt_string(zmq.ZAP_DOMAIN, self._token)
        inbox.curve_secretkey = self.pairings.keys.secret.encode()
        inbox.curve_server = True
        try:
            yield
        finally:
            inbox.curve_server = False

    def guard_link(self, dealer: BareSocket, endpoint: Endpoint) -> None:
        """Encrypt a connection to a peer, so that it works only if the other end has the key in ``endpoint``."""
        dealer.set(zmq.ROUTING_ID, bytes((ENCRYPTED_IDENTITY,)) + self._identity[1:])
        dealer.set(zmq.CURVE_SERVERKEY, endpoint.public_key.encode())
        dealer.set(zmq.CURVE_PUBLICKEY, self.pairings.keys.public.encode())
        dealer.set(zmq.CURVE_SECRETKEY, self.pairings.keys.secret.encode())

    def hides_from(self, endpoint: Endpoint) -> bool:
        """Whether this node is private, and a connection to ``endpoint`` may lead to a stranger."""
        return self._is_private and endpoint.public_key not in self._reported

    def sender_of(self, identity: bytes, frame: zmq.Frame) -> bytes:
        """Translate an identity that isn't that of a plain 36/ZRE peer into the identity frame that the protocol code
        expects: the plain identity, followed by the key that libzmq has verified. Empty if there is no such key."""
        user = proven_key(frame)
        if len(identity) != IDENTITY_SIZE or identity[0] != ENCRYPTED_IDENTITY or not user.startswith(self._prefix):
            return b""
        return b"\x01" + identity[1:] + user[len(self._prefix) :]

    @staticmethod
    def identity_of(sender: bytes) -> bytes:
        """The reverse of ``sender_of``, for a reply on the sender's own connection."""
        return bytes((ENCRYPTED_IDENTITY,)) + sender[1:IDENTITY_SIZE] if len(sender) > IDENTITY_SIZE else sender

    def on_hello(self, sender: bytes, hello: bytes) -> None:
        """Bring the pairings up to date if a HELLO claims a key that is not paired. The user may just have paired that
        computer, or the HELLO may introduce it. ``sender`` is the result of ``sender_of``, or a plain identity."""
        try:
            claim = read_claim(zre.decode_hello(hello).headers)
        except DecodeError:
            return  # the protocol code counts it
        if claim is None:
            return
        if self.pairings.grants.get(key := public_key_in(claim.key)) != PAIRED:
            self.pairings.refresh()
            self.pairings.learn(key, claim.introduction)
        if sender[IDENTITY_SIZE:] == key.encode() and self.pairings.has_other_list(key, claim.introduction):
            self.spreading.send_soon([key])

    def take_change(self) -> PairingsChanged | None:
        """Return the pairings, unless they are the same as at the last call. The caller holds the node's lock."""
        pairings = self.pairings
        grants = pairings.grants
        if grants is self._reported:
            return None
        self._reported, self._is_private = grants, self._may_be_private and pairings.is_private
        if pairings.shared_list != self._spread_list:
            self._spread_list = pairings.shared_list
            self.spreading.send_soon(grants)
        return PairingsChanged(tuple(grants.items()), pairings.introduction, self._is_private)

    def _poll(self) -> None:
        self.alarm.set(clock.now() + _POLL_INTERVAL)
        self.spreading.retry()
        self.pairings.refresh()
        if self.pairings.grants is not self._reported:
            self._on_change()
