"""A node of zeromq-pyre 0.3.4 that a test controls; started by `harness.ReferencePeer`.

This module works around four flaws: pyre uses the first interface that it finds, its `set_port` needs bytes, it filters
datagrams only some time after its start, and it drops a peer with 3,000 queued messages, so a flood needs pauses.
"""

import math
import uuid

import pyre
import zmq
from pyre import pyre_peer, zbeacon, zhelper

from .console import Peer, options_from_command_line

AF_INET = 2


class PyrePeer(Peer):
    """A node of pyre. After an exception in its thread, which prints a traceback, the node stays silent."""

    batch = 1000
    pause = 0.03

    def __init__(self, **options):
        super().__init__(**options)
        _use_interface(options["interface"])
        if options["evasive"]:
            pyre_peer.PyrePeer.PEER_EVASIVE = options["evasive"] / 1000
        if options["expired"]:
            # Pyre computes the length of its queue from this, so it must be a whole number of seconds.
            pyre_peer.PyrePeer.PEER_EXPIRED = math.ceil(options["expired"] / 1000)
        self._node = pyre.Pyre(options["name"])
        self._node.set_port(str(options["port"]).encode())
        for key, value in options["headers"].items():
            self._node.set_header(key, value)
        for group in options["groups"]:
            self._node.join(group)
        self._poller = zmq.Poller()
        self._poller.register(self._node.socket(), zmq.POLLIN)
        self._poller.register(self.console.fileno(), zmq.POLLIN)

    def introduce(self):
        return {
            "uuid": _text(self._node.uuid()),
            "name": self._node.name(),
            "version": ".".join(map(str, self._node.version())),
        }

    def wait(self):
        return self.console.fileno() in dict(self._poller.poll())

    def drain(self):
        for event in self._node.recent_events():
            fields = {
                "content": event.msg,
                "group": event.group,
                "headers": event.headers,
                "address": event.peer_addr,
            }
            known = {key: value for key, value in fields.items() if value is not None}
            self.report(event.type, _text(event.peer_uuid), event.peer_name, **known)

    def whisper(self, peer, frames):
        self._node.whisper(uuid.UUID(peer), list(frames))

    def shout(self, group, frames):
        self._node.shout(group, list(frames))

    def do_start(self):
        self._node.start()

    def do_stop(self):
        """Stop the node. Pyre.stop would also wait for its thread, but the process ends anyway."""
        self._node.actor.send_unicode("STOP")
        self._node.actor.resolve().wait()

    def do_join(self, group):
        self._node.join(group)

    def do_leave(self, group):
        self._node.leave(group)

    def do_peers(self):
        return sorted(map(_text, self._node.peers()))

    def do_peers_in(self, group):
        return sorted(map(_text, self._node.peers_by_group(group)))

    def do_own_groups(self):
        return sorted(self._node.own_groups())

    def do_peer_groups(self):
        return sorted(self._node.peer_groups())

    def do_address(self, peer):
        return str(self._node.peer_address(uuid.UUID(peer)))

    def do_header(self, peer, key):
        return str(self._node.peer_header_value(uuid.UUID(peer), key))


def _text(identity):
    return identity.hex.upper()


def _use_interface(wanted):
    """Show pyre only the interface with this name or address, because it has no option for it."""

    def only():
        return [
            {name: families}
            for entry in every()
            for name, families in entry.items()
            if wanted in (name, _address(families))
        ]

    every = zhelper.get_ifaddrs
    zhelper.get_ifaddrs = only


def _filter_from_the_start():
    """Pyre sets this filter by a message to another thread. It crashes on a foreign datagram that comes earlier."""

    def filtered(beacon):
        beacon.filter = b"ZRE"
        run(beacon)

    run = zbeacon.ZBeacon.run
    zbeacon.ZBeacon.run = filtered


def _address(families):
    address = families.get(AF_INET, {}).get("addr", "")
    return address.decode() if isinstance(address, bytes) else str(address)


if __name__ == "__main__":
    _filter_from_the_start()
    peer = PyrePeer(**options_from_command_line())
    peer.serve(**peer.introduce())
