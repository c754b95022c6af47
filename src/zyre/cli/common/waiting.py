"""Wait for events of a node, until a deadline or until Ctrl-C."""

from __future__ import annotations

import select
import sys
import time
from collections.abc import Callable, Iterator
from functools import partial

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
    "discover_members",
    "not_reached",
    "skip_events",
    "sleep_until",
    "wait_for",
    "wait_for_all_peers",
]


#: Default timeout, in seconds, for connecting to nodes that peers have told us about.
_DISCOVERY_TIMEOUT = 5.0
#: Seconds between two checks whether the output of a command is still read.
_READER_POLL_INTERVAL = 0.5
#: Longest time, in seconds, for which ``handled_events`` defers Ctrl-C while it waits for an event.
_MAX_INTERRUPT_DELAY = 0.2
#: Seconds without a new peer after which the list of a large cluster counts as complete.
_DISCOVERY_QUIET_PERIOD = 1.0
#: Longest time, in seconds, to wait for the list of peers to stop growing. Without a limit, a cluster in which nodes
#: enter all the time would block the command.
_PEER_LIST_TIMEOUT = 10.0
#: Seconds between two checks whether more peers are expected to connect through a relay.
_RELAY_POLL_INTERVAL = 0.1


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
        # We want only errors, but macOS reports none unless we also register for an event.
        poll.register(sys.stdout.fileno(), select.POLLOUT)
        found = poll.poll(0)
    except OSError, ValueError:  # standard output is closed, or is no file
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
    """Like ``events_until``, but pass each event to ``handle`` before yielding it.

    Ctrl-C is deferred until ``handle`` has returned. Otherwise it could strike after an event was taken from the node's
    queue and before it was handled, and the event would be lost.
    """
    shield = ShieldedLock()
    while deadline is None or time.monotonic() < deadline:
        end = time.monotonic() + _MAX_INTERRUPT_DELAY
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
        end = time.monotonic() + _READER_POLL_INTERVAL
        yield from events_until(node, end if deadline is None else min(end, deadline))
        check_reader()


def wait_for[Found](node: zyre.Node, find: Callable[[], Found | None], seconds: float) -> Found | None:
    """Call ``find`` after every event until it returns a result. Returns None after ``seconds``.

    The events themselves are lost, so this is for commands that need only the state of the node.
    """
    events = events_until(node, deadline_after(seconds))
    while True:
        found = find()
        if found is not None or next(events, None) is None:
            return found


def wait_for_all_peers(node: zyre.Node, wait: Callable[[float], object]) -> None:
    """Wait until the node's list of peers is complete. ``wait(seconds)`` is called to pass the time.

    First wait for the peers that are expected through relays. In a large cluster, then wait until no new peers appear.
    """
    _wait_for_far_peers(node, wait)
    if not any(peer.link == "on demand" for peer in node.peers):
        return
    for _ in range(round(_PEER_LIST_TIMEOUT / _DISCOVERY_QUIET_PERIOD)):
        before = len(node.peers)
        wait(_DISCOVERY_QUIET_PERIOD)
        if len(node.peers) <= before:
            return
    warn("zyre: nodes are still appearing, so the list may be incomplete")


def _wait_for_far_peers(node: zyre.Node, wait: Callable[[float], object]) -> None:
    for _ in range(round(_PEER_LIST_TIMEOUT / _RELAY_POLL_INTERVAL)):
        if not runtime_of(node).host.ask(lambda machine: machine.circuits.expects_peers):
            break
        wait(_RELAY_POLL_INTERVAL)


def skip_events(node: zyre.Node, seconds: float) -> None:
    """Wait for this time, and discard the node's events."""
    for _ in events_until(node, deadline_after(seconds)):
        pass


def sleep_until(deadline: float | None) -> None:
    """Wait until the deadline, or until Ctrl-C if that is None."""
    while deadline is None or time.monotonic() < deadline:
        time.sleep(1.0 if deadline is None else min(1.0, max(0.0, deadline - time.monotonic())))


def discover_members(
    node: zyre.Node, group: str, timeout: float, settle: float = SETTLE, *, only_admitted: bool = False
) -> list[str]:
    """Wait for the remaining members of ``group``, once the first ones have been found. Returns the names and addresses
    of the members that this node knows of but could not reach."""
    missing = Gathering(node, group, timeout + settle, settle, only_admitted=only_admitted).wait()
    # Peers behind a chain of relays may need longer than the timeout to connect.
    if not missing:
        _wait_for_far_peers(node, partial(skip_events, node))
    return missing


def let_others_answer(
    node: zyre.Node, group: str = "", timeout: float = _DISCOVERY_TIMEOUT, settle: float = SETTLE
) -> None:
    """Wait for the remaining members of ``group``, or for all nodes if it is empty. Print a warning that names the
    nodes that could not be reached."""
    if missing := discover_members(node, group, timeout, settle):
        warn(f"zyre: {not_reached(missing)}")


def not_reached(names: list[str]) -> str:
    """Return the error message for nodes that a command could not reach."""
    return f"no answer from {', '.join(names)}; `zyre doctor NAME` finds out why"
