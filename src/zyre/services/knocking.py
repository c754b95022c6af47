"""Finds out whether a peer has functions or jobs that it hides from this node.

Without this exchange, a caller that finds no provider would have to blame every neighbour's sensor, and could not go on
waiting for a paired provider that is still starting. The messages name a kind of item, but never an item.

Specified in docs/reference/protocol/wire-services.md.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from functools import partial
from typing import Final

from zyre.config import OPEN
from zyre.core.timers import NEVER
from zyre.identity import PeerId
from zyre.roster import Peer
from zyre.services.runtime import Runtime
from zyre.services.sending import send_to_all
from zyre.wire.services import HIDDEN, MARK

__all__ = ["QUESTION", "REFUSAL", "Knocking", "encode", "knocking_of"]

QUESTION: Final = 1
REFUSAL: Final = 2
#: Asks whether the receiver has ended its pairing with the sender.
_ANY_KIND: Final = ""


def encode(message: int, kind: str) -> tuple[bytes, bytes]:
    """The frames of a QUESTION or REFUSAL about a kind of item, such as "function"."""
    return MARK + bytes([HIDDEN]), bytes([message]) + kind.encode()


class Knocking:
    """Both sides of the exchange, for one node."""

    def __init__(self, runtime: Runtime) -> None:
        self._host, self._calls = runtime.host, runtime.calls
        self.hides: dict[str, Callable[[Peer], bool]] = {_ANY_KIND: self._is_stranger}
        """For each kind of item that this node has: whether it hides one from a peer. Called under the node's lock."""
        self._refused_at: dict[tuple[PeerId, str], float] = {}
        """For each present peer and kind that were asked about, the time of the latest refusal."""
        with self._host.calling("call") as driver:
            driver.pass_service(HIDDEN, self._receive)

    def ask(self, peers: Iterable[Peer], kind: str, name: str) -> None:
        """Ask those of the peers that could hide the item of this kind and name. A paired peer can, if its user has
        removed this computer. But the members of a large cluster are left out, because each question would open a
        connection."""
        roster, is_large = self._host.roster, self._host.machine.is_sparse()
        questions = [
            _question(peer, kind, name)
            for peer in peers
            if "services" in peer.extensions and OPEN not in peer.extensions and not (is_large and peer.paired)
        ]
        earlier = {key: time for key, time in self._refused_at.copy().items() if key[0] in roster}
        self._refused_at = dict.fromkeys(questions, -NEVER) | earlier
        for about in (kind, _ANY_KIND):
            send_to_all(self._host, [peer for peer, asked in questions if asked == about], encode(QUESTION, about))

    def refusing(self, peers: Iterable[Peer], kind: str, name: str, since: float) -> list[Peer]:
        """Those of the peers that have refused since a time. An earlier refusal may have been mended by a pairing."""
        return [peer for peer in peers if self._refused_at.get(_question(peer, kind, name), -NEVER) >= since]

    def _is_stranger(self, peer: Peer) -> bool:
        return not (self._host.machine.trust.admits(peer) or peer.paired_for)

    def _receive(self, peer: PeerId, frames: Sequence[bytes]) -> None:
        message, kind = int.from_bytes(frames[0][:1]), bytes(frames[0][1:]).decode(errors="replace")
        if message == REFUSAL and (peer, kind) in self._refused_at:
            self._refused_at[peer, kind] = self._host.now()
        elif message == QUESTION and kind in self.hides:
            caller = self._calls.find_caller(peer)
            if caller is not None and self.hides[kind](caller):
                self._calls.log_refusal(caller)
                self._host.call_soon(partial(send_to_all, self._host, [peer], encode(REFUSAL, kind)))


def _question(peer: Peer, kind: str, name: str) -> tuple[PeerId, str]:
    """A friend always hides its other items. So if it is paired for this name, only ask whether that still holds."""
    return peer.uuid, _ANY_KIND if name in peer.paired_for else kind


def knocking_of(runtime: Runtime) -> Knocking:
    with runtime._services_guard:
        if Knocking not in runtime.services:
            runtime.services[Knocking] = Knocking(runtime)
        found: Knocking = runtime.services[Knocking]
    return found
