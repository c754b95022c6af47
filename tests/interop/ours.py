"""A node of this package in the test process, with events that can be waited for in any order."""

import time

import zyre
from tests.support.nodes import matches
from tests.support.patience import PATIENCE, tolerance

from ..peers.harness import ReferencePeer

HASTY = zyre.Timing(
    evasive=tolerance(0.3),
    silent=tolerance(0.6),
    expired=tolerance(1.5),
    unreachable=tolerance(2.0),
    beacon=0.2,
    ping=0.1,
    handshake=tolerance(1.0),
)
"""Detects within seconds that a peer is gone. All implementations answer a PING fast enough for this."""


class Ours:
    """A zyre.Node on the interface ``va``, or another. Its events are read by the method that waits for one.

    Args:
        timing: shorthand for a NodeConfig that changes only the timing.
        options: arguments of zyre.Node.
    """

    def __init__(self, *, timing=None, **options):
        options.setdefault("interface", "va")
        if timing is not None:
            options["config"] = zyre.NodeConfig(timing=timing)
        self.node = zyre.Node(**options)
        self.events = []
        """All events that were read, in order."""
        self._pending = []

    def __enter__(self):
        self.node.start()
        return self

    def __exit__(self, kind, error, at):
        self.node.stop()

    @property
    def uuid(self):
        """The node's UUID. The peers of the harness have an attribute of the same name."""
        return self.node.uuid

    def wait_for(self, kind, timeout=PATIENCE, **fields):
        """Return the first event of this type and with these fields that was not returned before."""
        wanted = _plain(fields)
        deadline = time.monotonic() + timeout
        for event in self._pending:
            if matches(event, kind, wanted):
                self._pending.remove(event)
                return event
        while (event := self._read(deadline)) is not None:
            if matches(event, kind, wanted):
                self._pending.pop()
                return event
        seen = "\n  ".join(map(str, self.events[:30] + self.events[-20:])) or "nothing"
        raise AssertionError(
            f"no {kind.__name__} {wanted} within {timeout} s. There were:\n  {seen}\n{self.node.statistics()}"
        )

    def never(self, kind, within=0.0, **fields):
        """Check that no such event is left over, and that none arrives within ``seconds``."""
        wanted = _plain(fields)
        deadline = time.monotonic() + within
        while self._read(deadline) is not None:
            pass
        unwanted = [event for event in self._pending if matches(event, kind, wanted)]
        assert not unwanted

    def _read(self, deadline):
        """Return the next event and store it, or None on timeout."""
        try:
            event = self.node.recv(timeout=max(0.0, deadline - time.monotonic()))
        except zyre.RecvTimeout:
            return None
        self.events.append(event)
        self._pending.append(event)
        return event


def _plain(fields):
    """Replace a peer of the harness by its UUID."""
    return {key: _identity(value) for key, value in fields.items()}


def _identity(value):
    return value.uuid if isinstance(value, (ReferencePeer, Ours)) else value
