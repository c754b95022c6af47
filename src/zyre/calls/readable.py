"""Loads the check of ``json_readers`` only for messages to guests."""

from __future__ import annotations

from collections.abc import Sequence

from zyre.core.host import Host
from zyre.identity import PeerId

__all__ = ["readable"]


def readable(
    host: Host, frames: Sequence[object], content: tuple[bytes, ...], peer: PeerId | None, group: str = ""
) -> tuple[bytes, ...]:
    """Return the ``content`` of a message to ``group`` or, without one, to ``peer``. Raises InvalidPayload if no
    receiver can read a dict among its ``frames``, and warns of integers that a page rounds."""
    guests = host.machine.guests
    if guests.is_used and (group in guests.table.by_group if group else peer in guests.table.by_id):
        from zyre.calls.json_readers import require_readable

        require_readable(host, frames, content, peer, group)
    return content
