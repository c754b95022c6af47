"""The stage of the network lab: processes on separate hosts, real sockets, real time."""

import threading
import time
from concurrent.futures import ThreadPoolExecutor

import zyre
from tests.support.patience import SLOWNESS

from ..peers.harness import ReferencePeer
from .lab import Lab
from .stage import BEACON, EVASIVE, EXPIRED, Actor, Sighting, Stage

PORT = 5670
"""The UDP port for beacons. All labs can use the same one, because their networks are separate."""


class _Process(ReferencePeer):
    """A peer process that notifies the stage about each report."""

    def __init__(self, kind, news, **options):
        super().__init__(kind, **options)
        self.sightings = []
        self._news = news

    def _take(self, message):
        super()._take(message)
        if "event" in message:
            with self._news:
                self.sightings.append(_sighting(**message["event"]))
                self._news.notify_all()


def _sighting(type, name, reason="", missed=0, **others):
    return Sighting("NetworkChanged" if type == "NETWORKCHANGED" else type.title(), name, reason, missed)


class RealActor(Actor):
    """A node in its own process, on a host of the lab."""

    def __init__(self, name, kind, host, tcp_port, one_interface, news):
        super().__init__(name, kind, host)
        self.tcp_port = tcp_port
        self.process = _Process(
            "zyre" if kind == "ours" else kind,
            news,
            name=name,
            port=PORT,
            # libzyre must be told its interface: with several, it would use the first one.
            interface="*" if kind == "ours" and not one_interface else host.cables[0].interface,
            evasive=round(EVASIVE * 1000),
            expired=round(EXPIRED * 1000),
            interval=round(BEACON * 1000),
            peer_port=tcp_port,
            prefix=host.prefix,
        )

    @property
    def events(self):
        return self.process.sightings

    @property
    def fates(self):
        return zyre.Fates(**self.process.command("fates"))

    def whisper(self, to, count=1):
        self.process.flood(to.process, count)

    def connect(self, to):
        endpoint = f"tcp://{to.host.address}:{to.tcp_port}"
        self.process.require_peer(to.process, endpoint)

    def stop(self):
        self.process.stop()

    def kill(self):
        self.process.kill()

    def freeze(self):
        self.process.pause()

    def thaw(self):
        self.process.resume()


class RealStage(Stage):
    """Runs scenarios in network namespaces."""

    slowness = SLOWNESS
    is_lossless = True

    def __init__(self):
        super().__init__()
        self.lab = Lab()
        self._news = threading.Condition()

    def __enter__(self):
        self.lab.__enter__()
        return self

    def __exit__(self, kind, error, at):
        try:
            for actor in self.actors:
                actor.kill()
        finally:
            self.lab.close()

    def host(self, *lans):
        return self.lab.host(f"host{len(self.lab.hosts) + 1}", *lans)

    def cast(self, *names, hosts=(), tcp_port=None, one_interface=False):
        places = list(hosts) or [self.host("lan") for _ in names]
        cast = [
            RealActor(name, "libzyre" if name.startswith("z") else "ours", host, tcp_port, one_interface, self._news)
            for name, host in zip(names, places, strict=True)
        ]
        with ThreadPoolExecutor(len(cast)) as starters:
            started = [(actor, starters.submit(actor.process.open)) for actor in cast]
        self.actors += [actor for actor, start in started if start.exception() is None]
        for _, start in started:
            start.result()
        return list(cast)

    def happens(self, condition, within):
        deadline = self.now() + within
        with self._news:
            while not condition():
                left = deadline - self.now()
                if left <= 0:
                    return False
                self._news.wait(min(left, 0.5))  # a condition about a node's counters can change without an event
            return True

    def now(self):
        return time.monotonic()

    def pass_time(self, seconds):
        time.sleep(seconds)

    def partition(self, one, other):
        left, right = [actor.host for actor in one], [actor.host for actor in other]
        self.lab.block(left, right)
        self.lab.block(right, left)

    def one_way(self, source, target):
        self.lab.block([source], [target])

    def heal(self):
        self.lab.unblock()

    def pull_cable(self, actor, number=0):
        actor.host.cables[number].pull()

    def plug_cable(self, actor, number=0):
        actor.host.cables[number].plug_in()

    def change_address(self, actor):
        cable = actor.host.cables[0]
        cable.change_address(self.lab.new_address(cable.lan))

    def add_address(self, host):
        cable = host.cables[0]
        cable.add_address(self.lab.new_address(cable.lan))

    def lose_datagrams(self, share):
        self.lab.lose(share)

    def drop_broadcasts(self):
        self.lab.drop_broadcasts()

    def reset(self, source, target):
        self.lab.reset(source.host, target.host)
