"""Wait for events of a node, until a deadline or until Ctrl-C."""

from __future__ import annotations

import select
import sys
import time
from collections.abc import Callable, Iterator
from functools import partial
from typing import TypeVar

import zyre
from zyre.cli.common.terminal import warn
from zyre.groups.gathering import SETTLE, Gathering
from zyre.services.runtime import runtime_of
from zyre.support.signals import ShieldedLock

__all__ = [
    "check_reader",
    "deadline_after",
    "events_to_print",
    "events_until",
    "handled_events",
    "let_others_answer",
    "meet_members",
    "not_reached",
    "skip_events",
    "sleep_until",
    "wait_for",
    "wait_for_all_peers",
]

Found = TypeVar("Found")

#: Seconds for which a command without a timeout waits for nodes that others have named.
_NAMED = 5.0
#: Seconds between two checks whether the output of a command is still read.
_LOOK = 0.5
#: Seconds for which ``handled_events`` lets Ctrl-C wait if no event arrives.
_SHIELDED = 0.2
#: Seconds without a new peer after which the list of a large cluster counts as complete.
_COMPLETE = 1.0
#: Longest time in seconds to wait for that, because nodes may enter all the time.
_LONGEST_GROWTH = 10.0
#: Seconds between two looks at the peers that are expected through a relay.
_RELAY_STEP = 0.1


def deadline_after(seconds: float | None) -> float | None:
    """The time that is ``seconds`` from now, by the monotonic clock. None means that there is no deadline."""
    return None if seconds is None else time.monotonic() + seconds


def check_reader() -> None:
    """Raise BrokenPipeError if the program that reads this command's output, such as ``head``, has ended. A command
    that prints nothing does not notice this by itself."""
    if not hasattr(select, "poll"):  # Windows
        return
    try:
        poll = select.poll()
        poll.register(sys.stdout.fileno(), select.POLLOUT)  # without an event, macOS reports no errors either
        found = poll.poll(0)
    except (OSError, ValueError):  # standard output is closed, or is no file
        return
    if found and found[0][1] & (select.POLLERR | select.POLLHUP):
        raise BrokenPipeError


def events_until(node: zyre.Node, deadline: float | None) -> Iterator[zyre.Event]:
    """Yield the node's events until the ``deadline``, or without end if that is None."""
    while True:
        left = None if deadline is None else deadline - time.monotonic()
        if left is not None and left <= 0:
            return
        try:
            event = node.recv(left)
        except zyre.RecvTimeout:
            return
        yield event


def handled_events(
    node: zyre.Node, deadline: float | None, handle: Callable[[zyre.Event], object]
) -> Iterator[zyre.Event]:
    """Like ``events_until``, but call ``handle`` with each event first. Ctrl-C waits until it has returned, so that no
    event is taken from the node and then lost."""
    shield = ShieldedLock()
    while deadline is None or time.monotonic() < deadline:
        end = time.monotonic() + _SHIELDED
        with shield:
            event = next(events_until(node, end if deadline is None else min(end, deadline)), None)
            if event is not None:
                handle(event)
        if event is not None:
            yield event


def events_to_print(node: zyre.Node, deadline: float | None) -> Iterator[zyre.Event]:
    """Yield the node's events for a command that only prints them. Raises BrokenPipeError when nothing reads the output
    any more, even if no more events arrive."""
    while deadline is None or time.monotonic() < deadline:
        end = time.monotonic() + _LOOK
        yield from events_until(node, end if deadline is None else min(end, deadline))
        check_reader()


def wait_for(node: zyre.Node, find: Callable[[], Found | None], seconds: float) -> Found | None:
    """Call ``find`` after every event until it returns a result. Returns None after ``seconds``.

    The events themselves are lost, so this is for commands that need only the state of the node.
    """
    events = events_until(node, deadline_after(seconds))
    while True:
        found = find()
        if found is not None or next(events, None) is None:
            return found


def wait_for_all_peers(node: zyre.Node, wait: Callable[[float], object]) -> None:
    """Call ``wait(seconds)`` while peers behind relays are expected, and in a large cluster until no more appear."""
    _wait_for_far_peers(node, wait)
    if not any(peer.link == "on demand" for peer in node.peers):
        return
    for _ in range(round(_LONGEST_GROWTH / _COMPLETE)):
        before = len(node.peers)
        wait(_COMPLETE)
        if len(node.peers) <= before:
            return
    warn("zyre: nodes are still appearing, so the list may be incomplete")


def _wait_for_far_peers(node: zyre.Node, wait: Callable[[float], object]) -> None:
    for _ in range(round(_LONGEST_GROWTH / _RELAY_STEP)):
        if not runtime_of(node).host.ask(lambda machine: machine.circuits.expects_peers):
            break
        wait(_RELAY_STEP)


def skip_events(node: zyre.Node, seconds: float) -> None:
    """Wait for this time, and discard the node's events."""
    for _ in events_until(node, deadline_after(seconds)):
        pass


def sleep_until(deadline: float | None) -> None:
    """Wait until the deadline, or until Ctrl-C if that is None."""
    while deadline is None or time.monotonic() < deadline:
        time.sleep(1.0 if deadline is None else min(1.0, max(0.0, deadline - time.monotonic())))


def meet_members(node: zyre.Node, group: str, timeout: float, settle: float = SETTLE) -> list[str]:
    """Wait for the other members of a group, after some were found. Returns those that this node has not reached."""
    missing = Gathering(node, group, timeout + settle, settle).wait()
    if not missing:  # a chain of relays may need longer than the timeout
        _wait_for_far_peers(node, partial(skip_events, node))
    return missing


def let_others_answer(node: zyre.Node, group: str = "", timeout: float = _NAMED, settle: float = SETTLE) -> None:
    """Like ``meet_members``, by default for all nodes, but warn of those that were not reached."""
    if missing := meet_members(node, group, timeout, settle):
        warn(f"zyre: {not_reached(missing)}")


def not_reached(names: list[str]) -> str:
    """Return the sentence about nodes that a command has missed."""
    return f"no answer from {', '.join(names)}; `zyre doctor NAME` finds out why"
