"""Names the nodes with which a command cannot work, because their computers are not paired with this one."""

from __future__ import annotations

import zyre
from zyre.services.meeting.pairing_hint import unpaired_nodes
from zyre.services.runtime import runtime_of
from zyre.services.trust import pairing_advice

__all__ = ["unpaired_advice"]


def unpaired_advice(node: zyre.Node, kind: str = "", name: str = "") -> str:
    """The end of an error about an item, or about all services. It begins with a semicolon, or is empty."""
    advice = pairing_advice(unpaired_nodes(runtime_of(node).host, kind, name))
    return advice and f"; {advice}"
