"""A node of this package in its own process, with the same interface as other reference peers.

A test can kill or suspend it, or observe it from the side of another implementation.
"""

import select
from dataclasses import asdict

import zyre

from .console import Peer, options_from_command_line

EVENTS_PER_TURN = 1000
GROUP_FIELDS = ("group", "address", "reason", "missed")


class ZyrePeer(Peer):
    """A node of this package."""

    def __init__(self, **options):
        super().__init__(**options)
        if options["certificate"]:
            raise NotImplementedError("our nodes take certificates from files")
        self._contested = options["contest"]
        self._running = False
        self._node = zyre.Node(
            options["name"],
            port=options["port"] or 0,
            interface=options["interface"],
            headers=options["headers"],
            groups=options["groups"],
            config=_config(options),
            gossip_bind=options["gossip_bind"] or (),
            gossip_connect=options["gossip_connect"] or (),
        )

    def introduce(self):
        return {"uuid": str(self._node.uuid), "name": self._node.name}

    def wait(self):
        """Wait for an event or a command. The descriptor of a stopped node stays readable, so it is polled only while
        events are left."""
        sources = [self.console, self._node] if self._running else [self.console]
        ready, _, _ = select.select(sources, [], [])
        return self.console in ready

    def drain(self):
        for _ in range(EVENTS_PER_TURN if self._running else 0):
            try:
                event = self._node.recv_nowait()
            except zyre.WouldBlock:
                return
            except zyre.NodeStopped:
                self._running = False
                return
            self._pass_on(event)

    def _pass_on(self, event):
        fields = {key: getattr(event, key) for key in GROUP_FIELDS if hasattr(event, key)}
        if hasattr(event, "headers"):
            fields["headers"] = dict(event.headers)
        if hasattr(event, "content"):
            fields["content"] = event.content
        self.report(type(event).__name__.upper(), str(event.peer), event.name, **fields)

    def whisper(self, peer, frames):
        self._node.whisper(peer, *frames)

    def shout(self, group, frames):
        self._node.shout(group, *frames)

    def do_start(self):
        self._node.start()
        self._running = True
        for group in self._contested:
            self._node.contest(group, open=True)

    def do_stop(self):
        self._node.stop()

    def do_join(self, group):
        self._node.join(group)

    def do_leave(self, group):
        self._node.leave(group)

    def do_contest(self, group):
        self._node.contest(group, open=True)

    def do_require_peer(self, peer, endpoint, key=""):
        self._node.connect(endpoint, peer=peer)

    def do_peers(self):
        return sorted(str(peer.uuid) for peer in self._node.peers)

    def do_peers_in(self, group):
        return sorted(str(peer.uuid) for peer in self._node.peers_in(group))

    def do_own_groups(self):
        return sorted(self._node.groups)

    def do_peer_groups(self):
        return sorted(self._node.peer_groups)

    def do_fates(self):
        return asdict(self._node.statistics().fates)

    def do_address(self, peer):
        return str(self._node.peers[peer].address)

    def do_links(self):
        return sorted(peer.link for peer in self._node.peers)

    def do_header(self, peer, key):
        return str(self._node.peers[peer].headers.get(key, ""))


def _config(options):
    """Convert the harness's milliseconds and endpoints. Missing options keep our defaults."""
    usual = zyre.Timing()
    evasive = _seconds(options["evasive"], usual.evasive)
    expired = _seconds(options["expired"], usual.expired)
    timing = zyre.Timing(
        ask=min(usual.ask, evasive),
        evasive=evasive,
        silent=evasive + (expired - evasive) / 5,  # in the same ratio as in the default timing
        expired=expired,
        unreachable=3 * expired,
        prove=expired,
        beacon=_seconds(options["interval"], usual.beacon),
        send_patience=1000.0,  # a flood loses no message because its receiver stands still for a moment
    )
    places = {key: options[key] for key in ("endpoint", "peer_port", "advertise") if options[key]}
    return zyre.NodeConfig(timing=timing, votes_to_all=bool(options["contest"]), **places)  # for libzyre members


def _seconds(milliseconds, otherwise):
    return milliseconds / 1000 if milliseconds else otherwise


if __name__ == "__main__":
    peer = ZyrePeer(**options_from_command_line())
    peer.serve(**peer.introduce())
