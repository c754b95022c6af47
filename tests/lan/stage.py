"""The interface of scenarios: nodes on hosts, the faults that can affect them, and the events that they reported.

Scenarios use only this module. `real` runs them with processes in network namespaces, `model` with simulated nodes. The
expectations of a scenario must hold in both.
"""

from abc import ABC, abstractmethod
from typing import NamedTuple

import zyre
from tests.support.patience import tolerance

EVASIVE, EXPIRED, BEACON = tolerance(0.5), tolerance(2.0), tolerance(0.2)
"""Seconds: a tenth of the default timing, to keep scenarios short. On a busy machine, a process may need half a second
to be scheduled."""

TIMING = zyre.Timing(
    ask=EVASIVE,
    evasive=EVASIVE,
    silent=EVASIVE + (EXPIRED - EVASIVE) / 5,
    expired=EXPIRED,
    unreachable=3 * EXPIRED,
    prove=EXPIRED,
    beacon=BEACON,
    ping=1.0,
    handshake=5.0,
)
"""The timing of our nodes. The peer processes of the harness derive the same one from these times."""

SOON = tolerance(8.0)
"""Seconds within which an event must occur that depends only on the network; far more than it needs."""


class Sighting(NamedTuple):
    """The parts of a node's event that scenarios use."""

    kind: str
    """Enter, Exit, Evasive, Silent, Returned, Gap or Whisper, like the classes of events."""
    who: str
    """The name of the peer, which is unique within a scenario."""
    reason: str = ""
    """The reason of an Exit; libzyre gives none."""
    missed: int = 0
    """The number of lost messages of a Gap."""


class Actor(ABC):
    """A node that a scenario controls. ``kind`` is "ours" or "libzyre"; in the simulator all are "ours"."""

    def __init__(self, name, kind, host):
        self.name = name
        self.kind = kind
        self.host = host
        """The host that it runs on; used by the stage."""

    # -- observations --------------------------------------------------------------------------------------------

    @property
    @abstractmethod
    def events(self):
        """All events of its application."""

    @property
    def sees(self):
        """The names of its current peers, according to its events."""
        there = set()
        for sighting in self.events:
            if sighting.kind == "Enter":
                there.add(sighting.who)
            elif sighting.kind == "Exit":
                there.discard(sighting.who)
        return there

    def saw(self, kind, who=None, reason=None):
        """Its events of one kind, from one peer or all."""
        return [
            sighting
            for sighting in self.events
            if sighting.kind == kind
            and (who is None or sighting.who == who.name)
            and (reason is None or sighting.reason == reason)
        ]

    def lost(self, who):
        """The number of messages from a peer that were reported as lost."""
        return sum(gap.missed for gap in self.saw("Gap", who))

    @property
    @abstractmethod
    def fates(self):
        """What became of the messages that it sent; only for our nodes."""

    # -- actions -------------------------------------------------------------------------------------------------

    @abstractmethod
    def whisper(self, to, count=1):
        """Send messages to a peer."""

    @abstractmethod
    def connect(self, to):
        """Connect explicitly to a peer, which must have a fixed ``tcp_port``."""

    @abstractmethod
    def stop(self):
        """Stop the node with a goodbye."""

    # -- faults of the process -----------------------------------------------------------------------------------

    @abstractmethod
    def kill(self):
        """Kill the process without a goodbye, as by SIGKILL."""

    @abstractmethod
    def freeze(self):
        """Suspend the process, as by SIGSTOP; its sockets stay open."""

    @abstractmethod
    def thaw(self):
        """Resume the process."""

    def __repr__(self):
        return self.name


class Stage(ABC):
    """Hosts, LANs and actors; all are removed at the end of a ``with`` block."""

    slowness = 1.0
    """Factor for the deadlines of `wait`."""
    is_lossless = False
    """Whether the actors whisper in the default mode, and not in the mode best_effort."""

    def __init__(self):
        self.actors = []

    # -- building ------------------------------------------------------------------------------------------------

    @abstractmethod
    def host(self, *lans):
        """Create a host with an interface in each of the LANs."""

    @abstractmethod
    def cast(self, *names, hosts=(), tcp_port=None, one_interface=False):
        """Start nodes, each on its own host, in the LAN "lan" by default.

        A name that starts with "z" is a libzyre node, any other one of ours. ``tcp_port`` sets the port of their
        inboxes. With ``one_interface``, our nodes use only the first interface of the host, as libzyre always does.
        """

    # -- time ----------------------------------------------------------------------------------------------------

    @abstractmethod
    def happens(self, condition, within):
        """Run until ``condition()`` holds, for at most so many seconds. Returns whether it does."""

    @abstractmethod
    def now(self):
        """The time in seconds, since any moment."""

    def check_not_before(self, seconds, condition, action):
        """Perform an action, after which ``condition()`` must not hold for so many seconds. A test process that stands
        still in the meantime proves nothing, but does not fail either."""
        began = self.now()
        action()
        happened = self.happens(condition, seconds)
        assert not happened or self.now() >= began + seconds, self.report()

    @abstractmethod
    def pass_time(self, seconds):
        """Run for a fixed time: for scenarios about durations, or about events that must not occur."""

    def wait(self, condition, within=SOON, *, why):
        """Run until ``condition()`` holds. On timeout, fail with all events of all nodes."""
        if not self.happens(condition, within * self.slowness):
            raise AssertionError(f"not within {within:g} s: {why}\n{self.report()}")

    def meet(self, *actors, within=SOON):
        """Wait until each of these nodes sees exactly the others."""
        names = {actor.name for actor in actors}
        self.wait(
            lambda: all(actor.sees == names - {actor.name} for actor in actors),
            within,
            why=f"{sorted(names)} see each other and nobody else",
        )

    def apart(self, one, other, within=EXPIRED + SOON):
        """Wait until no node on one side sees a node on the other."""
        one, other = tuple(one), tuple(other)
        self.wait(
            lambda: not any(b.name in a.sees or a.name in b.sees for a in one for b in other),
            within,
            why=f"{one} and {other} see each other no more",
        )

    def report(self):
        """Return all events of all nodes, for a failing test."""
        lines = []
        for actor in self.actors:
            lines.append(f"{actor.name} ({actor.kind}) sees {sorted(actor.sees)}; it saw:")
            told = [sighting for sighting in actor.events if sighting.kind != "Whisper"][-25:]
            lines += [
                f"    {sighting.kind} {sighting.who} {sighting.reason or sighting.missed or ''}" for sighting in told
            ]
            whispers = len(actor.saw("Whisper"))
            lines += [f"    and {whispers} whispers"] if whispers else []
        return "\n".join(lines)

    # -- network faults ------------------------------------------------------------------------------------------

    @abstractmethod
    def partition(self, one, other):
        """Block all traffic between the hosts of two sides."""

    @abstractmethod
    def one_way(self, source, target):
        """Block traffic from one host to another; the other direction stays open."""

    @abstractmethod
    def heal(self):
        """Remove all blocks."""

    @abstractmethod
    def pull_cable(self, actor, number=0):
        """Disconnect one interface of a host."""

    @abstractmethod
    def plug_cable(self, actor, number=0):
        """Connect the interface again."""

    @abstractmethod
    def change_address(self, actor):
        """Replace the address of a host's first interface."""

    @abstractmethod
    def add_address(self, host):
        """Add an address in the same network to a host's first interface."""

    @abstractmethod
    def lose_datagrams(self, share):
        """Drop this share of all datagrams from now on."""

    @abstractmethod
    def drop_broadcasts(self):
        """Drop all broadcasts between hosts from now on."""

    @abstractmethod
    def reset(self, source, target):
        """Reset the connection on which one node sends to the other, at the latest when it sends again."""
