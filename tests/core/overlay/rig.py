"""One member of a large cluster. The test plays all others, and sets the time without running any timer."""

from typing import NamedTuple

from tests.core.rig import PORT, Foreign, Rig, peer_id
from zyre.config import BASE_EXTENSIONS, Limits
from zyre.core.overlay.entry import entry_of
from zyre.core.timers import NEVER
from zyre.wire import gaps, relay, roster
from zyre.wire.discovery.introductions import Introduce
from zyre.wire.extensions import decode_extension, encode_extension
from zyre.wire.gaps import Total, TotalOk
from zyre.wire.relay import Begin, Fetch, Heads, Position, Relayed
from zyre.wire.roster import Details, Member, Resting, State

EXTENSIONS = BASE_EXTENSIONS | {"roster"}
LAYOUTS = {
    relay.RELAYED: Relayed,
    relay.HEADS: Heads,
    relay.FETCH: Fetch,
    relay.BEGIN: Begin,
    relay.AFTER: Position,
    relay.REACHED: Position,
    roster.REST: Resting,
    roster.RESTED: Resting,
    roster.OTHERS: Introduce,
    gaps.TOTAL: Total,
    gaps.TOTAL_OK: TotalOk,
}


class Status(NamedTuple):
    flags: int
    members: int
    digest: int
    root: bytes
    depth: int
    entries: list[bytes]


def alive(number, version=1, extensions=EXTENSIONS, **changes):
    """The entry of a running member."""
    details = Details(
        1, roster.extension_bits(extensions), f"tcp://10.0.0.{number % 250 + 1}:{PORT}", f"peer{number}", ("all",), {}
    )
    return entry_of(Member(peer_id(number), version, State.ALIVE, details._replace(**changes)), EXTENSIONS)


def lost(number, state=State.GONE, reason="expired", shouts=0):
    """The entry of a member that is suspected or gone."""
    return entry_of(Member(peer_id(number), 1, state, None, reason, shouts), EXTENSIONS)


class MemberRig(Rig):
    def __init__(self, mesh=2, **limits):
        super().__init__(groups=["all"], extensions=EXTENSIONS, incarnation=1, limits=Limits(mesh=mesh, **limits))
        self.overlay = overlay = self.machine.overlay
        self.table, self.exchange, self.relay = overlay.table, overlay.exchange, overlay.relay
        self.opening, self.upkeep, self.watch = overlay._opening, overlay._upkeep, overlay._failure_reporter
        self.isolation, self.greetings, self.outsiders = overlay._isolation, overlay._throttle, overlay._outsiders
        self.copies, self.listed = overlay.relay._copies, self.machine.directory.listed

    def neighbour(self, number=1, extensions=EXTENSIONS, **status):
        """A connected member. Its events and effects are already consumed."""
        peer = Neighbour(self, number, extensions)
        peer.greet()
        peer.status(alive(number, extensions=extensions), **status)
        # No timer runs here. So the cluster would seem to grow for ever, and the computer would seem overloaded.
        self.exchange.is_growing, self.overlay._overload.check_due = False, NEVER
        self.clear()
        return peer

    def learn(self, *numbers):
        """List members without a connection."""
        self.table.merge([alive(number) for number in numbers])
        self.clear()

    def live(self, seconds):
        self.now += seconds
        self.table.pass_time(seconds, is_growing=False)

    def clear(self):
        self.events()
        self.effects()

    def told(self, message_id, peer=None):
        """The new messages of one kind, decoded. All other effects are discarded."""
        frames = self.frames(message_id, peer)
        if message_id == roster.STATUS:
            return [Status(*roster.decode_status(frame)) for frame in frames]
        return [decode_extension(LAYOUTS[message_id], frame) for frame in frames] if message_id in LAYOUTS else frames


class Neighbour(Foreign):
    def __init__(self, rig, number, extensions=EXTENSIONS):
        super().__init__(rig, number, address=f"10.0.0.{number % 250 + 1}")
        self.extensions = extensions

    def greet(self, incarnation=1):
        self.hello(
            groups=("all",), headers={"X-ZYRE-EXT-2": " ".join(self.extensions), "X-ZYRE-INC": f"{incarnation:016x}"}
        )

    def status(self, *entries, flags=roster.CHOSEN, members=0, digest=0, root=1, depth=0):
        head = roster.pack_status(flags | roster.SPARSE, members, digest, peer_id(root).octets, depth)
        self.send(roster.STATUS, head + roster.SEPARATOR.join(entry.octets for entry in entries))

    def say(self, message_id, message):
        self.send(message_id, encode_extension(message))
