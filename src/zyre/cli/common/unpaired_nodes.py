"""Names the nodes with which a command cannot work, because their computers are not paired with this one."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

import zyre
from zyre.cli.common.terminal import warn
from zyre.services.meeting.pairing_hint import unpaired_nodes
from zyre.services.runtime import runtime_of
from zyre.services.trust import pairing_advice

__all__ = ["unpaired_advice", "unpaired_reported"]

#: Seconds in which paired nodes that are already running get found.
_REPORT_DELAY: Final = 1.0
#: Seconds between two later checks.
_POLL_INTERVAL: Final = 0.1


def unpaired_advice(node: zyre.Node, kind: str = "", name: str = "") -> str:
    """The end of an error about an item, or about all services. It begins with a semicolon, or is empty."""
    advice = pairing_advice(unpaired_nodes(runtime_of(node).host, kind, name), name)
    return advice and f"; {advice}"


@contextmanager
def unpaired_reported(node: zyre.Node, kind: str = "", name: str = "") -> Iterator[None]:
    """For a block that waits for members: print the remedy once if only unpaired nodes are here. The wait goes on,
    because a paired program may still be starting."""
    over = threading.Event()
    thread = threading.Thread(target=_watch, args=(node, kind, name, over), daemon=True)
    thread.start()
    try:
        yield
    finally:
        over.set()
        thread.join()


def _watch(node: zyre.Node, kind: str, name: str, over: threading.Event) -> None:
    host, delay = runtime_of(node).host, _REPORT_DELAY
    while not over.wait(delay):
        delay, unpaired = _POLL_INTERVAL, unpaired_nodes(host, kind, name)
        if unpaired and len(unpaired) == sum(bool(peer.extensions) for peer in host.roster.nodes):
            warn(f"zyre: still waiting; {pairing_advice(unpaired, name)}")
            return
