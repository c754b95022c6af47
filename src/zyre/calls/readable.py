"""Loads the check of ``json_readers`` only in clusters with guests."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from zyre.core.host import Host
from zyre.identity import PeerId

__all__ = ["readable"]


def readable(
    host: Host, frames: Sequence[object], content: tuple[bytes, ...], peer: PeerId | None, group: str = ""
) -> tuple[bytes, ...]:
    """Return the ``content`` of a message to ``group`` or, without one, to ``peer``. Raises InvalidPayload if no
    receiver can read a dict among its ``frames``."""
    if host.machine.guests.is_used and any(isinstance(frame, Mapping) for frame in frames):
        from zyre.calls.json_readers import require_readable

        require_readable(host, frames, content, peer, group)
    return content
