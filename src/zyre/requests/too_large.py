"""The errors for a request or a reply that its receiver has refused for its size.

The receiver drops an oversized message without reading it, and so cannot tell which call it belongs to. The sender
therefore turns the refusal into an error for that call. Otherwise the call would time out, with the misleading advice
to wait longer.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from zyre.core.effects import ReportRefusal
from zyre.fates import Fate
from zyre.identity import PeerId
from zyre.requests.wire import Fault, Reason

__all__ = ["LateReply", "refused_reply", "refused_request"]

#: The ``kind`` of the ServiceError.
_KIND: Final = "MessageTooLarge"


def refused_request(id: int, refusal: ReportRefusal) -> Fault:
    """Return the error for a request that a peer has refused as too large. If the request may fit later, the error is
    BUSY, so that ``retry=True`` retries it."""
    if not refusal.is_final:
        return Fault(id, Reason.BUSY, text="is at its limit of large messages that arrive (Limits.unfinished_bytes)")
    text = (
        f"the request of {refusal.size:,} bytes is too large, so the function was not called. Raise "
        "Limits.unfinished_bytes of that node (a quarter of Limits.within), or send a file"
    )
    return Fault(id, Reason.RAISED, _KIND, text)


def refused_reply(id: int, refusal: ReportRefusal) -> Fault:
    """Return the error for a reply that the caller has refused as too large."""
    beside = "" if refusal.is_final else " while other large messages arrive"
    text = (
        f"the function has run, but its reply of {refusal.size:,} bytes is too large for the caller{beside}. Raise "
        "Limits.unfinished_bytes of the caller (a quarter of Limits.within), or send a file"
    )
    return Fault(id, Reason.RAISED, _KIND, text)


class LateReply:
    """Receives the delivery result of a reply that was sent as a reliable message. If the caller has refused the reply
    as too large, ``report`` is called."""

    def __init__(self, peer: PeerId, content: tuple[bytes, ...], report: Callable[[ReportRefusal], object]) -> None:
        # A receiver that only lacks room for the moment causes a reliable message to be retransmitted, not refused. So
        # a refusal means that the reply will never fit, and we mark it as final.
        self._refusal = ReportRefusal(peer, content[0], sum(map(len, content)), is_final=True)
        self._report = report

    def settle(self, fate: Fate) -> None:
        if fate is Fate.REFUSED:
            self._report(self._refusal)

    def store(self) -> None: ...
