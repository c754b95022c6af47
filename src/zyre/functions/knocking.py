"""Finds out whether a stranger has functions that this node may not call.

A stranger's functions are hidden. Without this exchange, a caller that finds no provider would have to blame every
neighbour's sensor, and could not go on waiting for a paired provider that is still starting. No message names a
function.

Specified in docs/reference/protocol/wire-functions.md.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from functools import partial

from zyre.functions.wire import QUESTION, REFUSAL
from zyre.identity import PeerId
from zyre.roster import Peer
from zyre.services.runtime import Runtime
from zyre.services.sending import send_to_all
from zyre.wire.services import FUNCTIONS

__all__ = ["Knocking", "knocking_of"]


class Knocking:
    """Both sides of the exchange, for one node."""

    def __init__(self, runtime: Runtime) -> None:
        self._host, self._calls = runtime.host, runtime.calls
        self.hides_functions: Callable[[Peer], bool] = lambda peer: False
        """Whether this node has a function that a peer may not call. Called under the node's lock."""
        self._has_refused: dict[PeerId, bool] = {}
        """For each present peer that was asked, whether it has replied."""
        with self._host.calling("call") as driver:
            driver.pass_service(FUNCTIONS, self._receive)

    def ask(self, peers: Iterable[Peer]) -> None:
        """Ask those of the peers that can reply, and have not done so yet."""
        roster, before = self._host.roster, self._has_refused.copy()
        asked = [one.uuid for one in peers if "services" in one.extensions and not before.get(one.uuid)]
        self._has_refused = {peer: bool(before.get(peer)) for peer in (*before, *asked) if peer in roster}
        send_to_all(self._host, asked, QUESTION)

    def has_refused(self, peer: Peer) -> bool:
        """Whether a peer has replied that it keeps functions from this node."""
        return self._has_refused.get(peer.uuid, False)

    def _receive(self, peer: PeerId, frames: Sequence[bytes]) -> None:
        if frames[0] == REFUSAL[1] and peer in self._has_refused:
            self._has_refused[peer] = True
        elif frames[0] == QUESTION[1] and (caller := self._calls.find_caller(peer)) and self.hides_functions(caller):
            self._calls.log_refusal(caller)
            self._host.call_soon(partial(send_to_all, self._host, [peer], REFUSAL))


def knocking_of(runtime: Runtime) -> Knocking:
    with runtime._services_guard:
        if Knocking not in runtime.services:
            runtime.services[Knocking] = Knocking(runtime)
        found: Knocking = runtime.services[Knocking]
    return found
