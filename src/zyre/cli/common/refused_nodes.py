"""Explains to the user why a command finds no peers if the cause is a mismatch of settings, such as a wrong secret."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

import zyre
from zyre.cli.common.errors_and_exit_codes import NoResult
from zyre.cli.common.terminal import warn
from zyre.services.meeting.absence import why_absent

__all__ = ["refusals_explained", "refusals_reported", "with_refusal"]

#: Seconds between two checks. Nodes send a beacon each second, so the first check finds peers that are present.
_REFUSAL_POLL_INTERVAL: Final = 3.0


def with_refusal(node: zyre.Node, sentence: str) -> str:
    """Extend ``sentence``, the message of a command that found nothing, by the likely cause: other nodes were refused,
    or a known node does not answer.

    Refusals are mentioned even if some peers are connected, because a refused node may be the one that the user wants.
    """
    statistics = node.statistics()
    why = why_absent(statistics.violations)
    if not why and statistics.pending and not node.peers:
        why = "a known node does not answer: `zyre doctor` finds out why"
    return sentence if why in sentence else f"{sentence}; {why}"


@contextmanager
def refusals_explained(node: zyre.Node) -> Iterator[None]:
    """If this block raises NoResult and other nodes were refused, add the reason of the refusal to the message."""
    try:
        yield
    except NoResult as error:
        raise type(error)(with_refusal(node, error.message)) from None


@contextmanager
def refusals_reported(node: zyre.Node) -> Iterator[None]:
    """During this block, report once on standard error if the node has no peers and has refused others."""
    over = threading.Event()
    threading.Thread(target=_watch, args=(node, over), daemon=True).start()
    try:
        yield
    finally:
        over.set()


def _watch(node: zyre.Node, over: threading.Event) -> None:
    while not over.wait(_REFUSAL_POLL_INTERVAL):
        if node.peers:
            return
        if why := why_absent(node.statistics().violations):
            warn(f"zyre: no other node is here; {why}")
            return
