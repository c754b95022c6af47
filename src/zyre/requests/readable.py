"""Checks that guests can read a message. The check itself is in ``json_readers``, which is imported only when a message
goes to a guest."""

from __future__ import annotations

from collections.abc import Sequence

from zyre.core.host import Host
from zyre.identity import PeerId

__all__ = ["readable"]


def readable(
    host: Host, frames: Sequence[object], content: tuple[bytes, ...], peer: PeerId | None, group: str = ""
) -> tuple[bytes, ...]:
    """Check a message to ``group`` or, if that is empty, to ``peer``, and return its ``content`` unchanged.

    Raises InvalidPayload if no receiver can read a dict among ``frames``. Logs a warning for integers that are so large
    that a browser page would round them.
    """
    guests = host.machine.guests
    if guests.is_used and (group in guests.table.by_group if group else peer in guests.table.by_id):
        from zyre.requests.json_readers import require_readable

        require_readable(host, frames, content, peer, group)
    return content
