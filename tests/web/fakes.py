"""A cluster without network for session tests: guests record their calls, and time is a number."""

import json

from zyre.events import Enter, Shout, Whisper
from zyre.identity import PeerId
from zyre.roster import Peer, Roster
from zyre.web.access.invitation import Invitation
from zyre.web.connection.event_encoder import Encoder
from zyre.web.connection.session import Session
from zyre.web.limits import WebLimits

GATEWAY, ME, BEN, EVE = (PeerId(digit * 32) for digit in "ABCD")


def peer(uuid, name, *groups):
    return Peer(uuid, name, "tcp://10.0.0.1:1", {}, frozenset(groups), "beacon")


class FakeGuest:
    """Records what a session lets its guest do."""

    def __init__(self, *peers):
        self.uuid = ME
        self.name = "Mia"
        self.groups = frozenset({"CLASS"})
        self.topics = frozenset()
        self.peers = Roster({one.uuid: one for one in peers})
        self.calls = []
        self.accepts = True

    def join(self, group):
        self.calls.append(("join", group))

    def set_header(self, name, value):
        self.calls.append(("header", name, value))

    def whisper(self, peer, *frames):
        self.calls.append(("whisper", peer, *frames))
        return self.accepts

    def shout(self, group, *frames, page):
        self.calls.append(("shout", group, *frames))
        return 1


class NoPublishers:
    """A cluster without retained values."""

    def now(self):
        return 0.0

    def has_new_drops(self):
        return False

    def ask(self, peer, patterns):
        return True


class Rig:
    """One session, and a page that counts the frames that it gets."""

    def __init__(self, *, latest=(), limits=None, excluded=(), **rights):
        self.now = 100.0
        self.guest = FakeGuest(
            peer(GATEWAY, "teacher"), peer(BEN, "Ben", "CLASS", "SECRET"), peer(EVE, "Eve", "SECRET")
        )
        invitation = Invitation("key", frozenset({"CLASS"}), functions=frozenset({"score"}), **rights)
        self.session = Session(
            guest=self.guest,
            invitation=invitation,
            gateway=GATEWAY,
            encode=Encoder(),
            limits=limits or WebLimits(),
            publishers=NoPublishers(),
            latest=frozenset(latest),
            is_excluded=lambda group, peer: (group, peer) in excluded,
        )
        self.seen = 0

    def connect(self, page="page"):
        """Connect the page, and return the welcome."""
        welcome = json.loads(self.session.connect(page, self.seen, self.now))
        if welcome["fresh"]:
            self.seen = 0
        return welcome

    def read(self):
        """Read the frames that are there."""
        frames = []
        while (frame := self.session.next_frame(self.now)) is not None:
            record = json.loads(frame)
            frames.append(record)
            self.seen += record["type"] != "ack"
        return frames

    def send(self, type, **fields):
        self.session.receive(json.dumps({"type": type, **fields}), self.now)

    def read_all(self):
        """Read and confirm frames until none is left."""
        frames = []
        while more := self.read():
            frames += more
            self.send("ack", seen=self.seen)
        return frames


def shout(text, sender=BEN, group="CLASS"):
    return Shout(sender, "Ben", group, (text.encode(),))


def whisper(*frames, sender=BEN):
    return Whisper(sender, "Ben", frames)


def enter(uuid, name, *groups):
    return Enter(uuid, name, "tcp://10.0.0.1:1", {}, frozenset(groups))
