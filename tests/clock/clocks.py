"""Nodes with the clock's protocol in virtual time, where the true time is known."""

from zyre.clock.machine import ClockMachine
from zyre.services.testing import Network


class Clocks(Network):
    """A network in which each direction of a connection has its own delay. ``delay`` has its limits in seconds."""

    def __init__(self, seed=0, delay=(2e-4, 2e-3)):
        super().__init__(seed, delay=self._delay_of)
        self.limits = delay
        self.paths = {}
        """The lowest delay of each direction, and the average addition to it."""
        self.started = []

    def _delay_of(self, source, target):
        if (source, target) not in self.paths:
            self.paths[source, target] = self.random.uniform(*self.limits), self.random.uniform(*self.limits)
        lowest, more = self.paths[source, target]
        return lowest + self.random.expovariate(1 / more)

    def start(self, name="", groups=(), apart=()):
        """Start a node, with a timescale that begins up to an hour too early or too late. It does not see the nodes in
        ``apart`` until ``heal``."""
        host = self.add(self._new_clock, name, groups)
        self.cut(host, apart)
        self.call_later(0.01, host.service.open)
        host.net, host.woke_at, host.answered_at = self, -1, -1
        host.error = self.random.uniform(-1e-4, 1e-4)
        self.change_speed(host)
        self.started.append(host)
        return host

    def _new_clock(self, member):
        wall = 1.8e9 + self.now + self.random.uniform(-3600, 3600)
        return ClockMachine(member.peer, member.peer.octets[:8], wall, member.now(), member.now)

    def change_speed(self, host):
        """Change the speed of a clock a little, as the temperature does. Its crystal stays within 100 ppm."""
        error = host.error + self.random.uniform(-5e-6, 5e-6)
        host.set_clock(host.now(), 1 + max(-1e-4, min(error, 1e-4)))

    def sleep(self, host, seconds, counted):
        """Let a computer sleep. Its clock counts that time, or stops."""
        if not counted:
            self.call_later(seconds, host.set_clock, host.now())
        self.pause(host, seconds)

    def run_for(self, seconds, watch=None, each=1.0):
        """Run for some seconds. ``watch`` is called every ``each`` seconds, and at the end."""
        end = self.now + seconds
        while watch is not None and self.now + each < end:
            super().run_for(each)
            watch()
        super().run_for(end - self.now)
        if watch is not None:
            watch()
