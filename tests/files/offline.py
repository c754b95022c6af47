"""Nodes without sockets, for transfers in virtual time and in a fixed order."""

from unittest.mock import MagicMock, Mock
from uuid import uuid4

from zyre.config import BASE_EXTENSIONS, NodeConfig
from zyre.errors import PeerGone, ServiceError
from zyre.files.service import Files
from zyre.files.wire import SERVICE, encode
from zyre.identity import PeerId
from zyre.roster import Peer, Roster
from zyre.services.runtime import Runtime


class OfflineNode:
    """A node in the group LAB. ``site`` has the connected nodes by their uuids. A request is a plain call, and jobs for
    other threads wait for ``work``."""

    endpoint = "tcp://127.0.0.1:1"

    def __init__(self, name, site):
        self.name, self.uuid, self.site = name, PeerId.parse(uuid4().hex), site
        self.peer = Peer(self.uuid, name, self.endpoint, {}, frozenset({"LAB"}), "beacon", BASE_EXTENSIONS)
        self.jobs, self.requests = [], []
        self.on_request = lambda message, timeout: None
        """Called before each request of this node. It may raise an error, or return a reply."""
        self._host = MagicMock(spawn=lambda job: job())
        self._host.sending.whisper_nowait = lambda peer, frames: site[peer].files.take(self.uuid, frames[1:])
        self._host.machine.counters = Mock(sent=0, received=0)
        self._host.machine.directory.endpoint_of.return_value.is_paired_port = False
        self._host.ask = lambda question: question(self._host.machine)
        self._node_runtime = Runtime(self._host, NodeConfig(), None, is_async=False)
        self._node_runtime.made_calls = Mock(offer=lambda name, function, **_: setattr(self, "serve", function))
        self.files = Files(self)
        self.files.own_node.spawn, self.files.own_node.request = self.jobs.append, self.request
        site[self.uuid] = self

    @property
    def peers(self):
        return Roster({uuid: node.peer for uuid, node in self.site.items() if node is not self})

    def _stand_in(self):
        return self

    def request(self, peer, message, timeout=1.0):
        self.requests.append(message.do)
        assert len(self.requests) < 1000, "the transfer never ends"
        if reply := self.on_request(message, timeout):
            return reply
        if peer not in self.site:
            raise PeerGone(SERVICE, peer)
        request = Mock(peer=self.uuid, content=(encode(message),))
        request.name = self.name
        try:
            return self.site[peer].serve(request)
        except (OSError, LookupError, ValueError) as error:
            raise ServiceError(SERVICE, peer, type(error).__name__, str(error)) from None

    def work(self):
        """Do the waiting jobs, except for the sender's endless watch over its receivers."""
        while self.jobs:
            if getattr(job := self.jobs.pop(0), "__name__", "") != "_watch":
                job()
