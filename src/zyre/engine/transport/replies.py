"""Reads the short replies that a peer sends back on this node's own connection to it."""

from __future__ import annotations

from zyre.core.circuits.effects import Replied
from zyre.core.effects import Redirected
from zyre.endpoint import Endpoint
from zyre.engine.transport.dealers import Dealers
from zyre.wire.security.pairing import REFUSAL, decode_redirect

__all__ = ["read_reply"]


def read_reply(dealers: Dealers, link: int) -> Redirected | Replied | None:
    """Return the report for a reply that waits on a link: a redirect, a refusal, or else the offer of a circuit."""
    if not (reply := dealers.read_reply(link)):
        return None
    if (key := decode_redirect(reply)) or reply == REFUSAL:
        return Redirected(link, key)
    return Replied(link, Endpoint.parse(dealers.endpoints[link]).host, reply.hex())
