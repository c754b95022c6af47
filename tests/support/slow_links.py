"""Limits the rate of all connections in the simulator, and counts their bytes."""

from functools import partial

from zyre.sim.direct_links import DirectEnd
from zyre.sim.links import SimLink


class SlowLinks:
    """Each connection carries ``rate`` bytes a second, and loses nothing. With ``only``, a list of simulated nodes,
    connections to other nodes stay fast."""

    def __init__(self, monkeypatch, rate):
        self.rate, self.only, self.bytes = rate, None, 0
        self._travelling = {}
        by_zeromq, directly = SimLink._hand_over, DirectEnd._hand_over

        def hand_over(link, target, room):
            if seconds := self._time_left(link, target, link._queue[0]):
                link._waiting = True
                target.network.agenda.at(target.network.agenda.time + seconds, partial(link.arrive, link._flight))
            else:
                by_zeromq(link, target, 1)

        def hand_over_directly(end, target, arrived):
            if seconds := self._time_left(end, target, arrived[0]):
                end.depart(seconds)
            else:
                directly(end, target, arrived[:1])

        monkeypatch.setattr(SimLink, "_hand_over", hand_over)
        monkeypatch.setattr(DirectEnd, "_hand_over", hand_over_directly)

    def _time_left(self, connection, target, frames):
        if self._travelling.pop(connection, None) is frames:
            return 0
        size = sum(map(len, frames))
        self.bytes += size
        if self.only is not None and not any(node.transport is target for node in self.only):
            return 0
        self._travelling[connection] = frames
        return size / self.rate
