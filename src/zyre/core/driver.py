"""The driver: passes all inputs to the state machine of a node, and performs the actions that the machine requests.

After each input the driver sends messages, delivers events and sets the timer. A callback (``Tap``) can record all
inputs. Two I/O layers use this class: the engine with real sockets, and the simulator with virtual time.

The driver is not thread-safe. The I/O layer holds the node's lock during each call.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from itertools import count
from typing import TYPE_CHECKING, Any, Final, Protocol, TypeAlias

from zyre.core.admission.trust import Item
from zyre.core.admission.views import PROGRAM
from zyre.core.beacon import Source
from zyre.core.circuits.effects import CircuitEffect
from zyre.core.effects import (
    AcceptDirect,
    AskRoom,
    Broadcast,
    CheckDirect,
    CloseDirect,
    CloseLink,
    DeliverEvents,
    DialDirect,
    DirectClosed,
    DirectOffered,
    DirectReturned,
    Discard,
    Effect,
    ExpectDirect,
    HelloFrom,
    ItemOpened,
    Keep,
    LinkBlocked,
    LinkFailed,
    LinkWritable,
    Mark,
    OfferDirect,
    OpenLink,
    Probe,
    ReadDirect,
    Rebind,
    ReclaimDirect,
    Report,
    ReportRefusal,
    Send,
    SendNewest,
    SkipUnread,
    SwitchToDirect,
    TimeLink,
    TryWay,
    Warn,
)
from zyre.core.host import SendBatch
from zyre.core.lossless.entry import bundle_entry
from zyre.core.messaging.outcome import BEST_EFFORT, Care, Outcome
from zyre.core.newest.subscription import NewestSubscription
from zyre.core.newest.wire import is_skippable
from zyre.core.node import NodeMachine
from zyre.core.peers.peer import PeerRecord
from zyre.core.subscriptions import Subscriber, Subscriptions
from zyre.core.timers import NEVER
from zyre.core.traffic import Traffic
from zyre.endpoint import Endpoint
from zyre.events import Enter, Event, Join, Leave, Shout, Updated, Whisper
from zyre.fates import Fate
from zyre.identity import PeerId
from zyre.payload import Join as Joiner
from zyre.roster import Peer, Roster
from zyre.support.frozen_dict import FrozenDict
from zyre.wire.bundle import Content
from zyre.wire.guests import GuestState

if TYPE_CHECKING:
    from zyre.core.io_layer import Alarm, Clock, DirectLinks, Links, Store, Transport

__all__ = ["Driver", "GuestData", "Sink", "Tap"]


#: Called before the state machine handles an input, with the time, the name of the input and its arguments.
Tap: TypeAlias = Callable[[float, str, tuple[object, ...]], None]

#: Arguments of ``Driver.put_guest``: identity, name, headers, groups and claim.
GuestData: TypeAlias = tuple[PeerId, str, Mapping[str, str], Sequence[str], int]

# Module-level aliases, because looking up the enum members would add measurable time to every message.
_SENT: Final = Outcome.SENT
_BLOCKED: Final = Outcome.BLOCKED


class Sink(Protocol):
    """Receives the outcome of a reliable or durable message. Its methods are called with the node's lock held."""

    def settle(self, fate: Fate) -> None:
        """Receive the final outcome. Called once."""

    def store(self) -> None:
        """Called when a durable message has been written to disk; never called if that fails."""


#: The event types that programs commonly pass to ``whisper`` as its receiver, in order to reply.
_REPLYABLE_EVENTS: Final = frozenset({Enter, Join, Shout, Whisper})


class Driver:
    """Runs one node.

    ``deliver`` is called with the list of new events after each input. With ``bursts``, messages that a peer has sent
    together in one frame appear in this list as one ReceivedBundle. ``on_settled`` is called after the outcomes of
    messages were reported to their senders. ``circuits`` is the function that performs the effects of
    ``core.circuits.effects``, and ``skip_unread`` the one that performs SkipUnread.
    """

    __slots__ = (
        "_alarm", "_alarm_at", "_bundles", "_clock", "_deliver", "_direct_links", "_directory", "_dispatch",
        "_durable", "_effects", "_guests", "_handshake", "_is_observed", "_links", "_on_settled",
        "_outgoing", "_reliable", "_roster", "_sinks", "_store", "_take_events", "_tap", "_tickets", "_traffic",
        "_transport", "_warn", "_circuits", "flooded", "machine", "now", "subscriptions", "_skip_unread",
        "_on_refusal", "_last_receivers",
    )  # fmt: skip

    def __init__(
        self,
        machine: NodeMachine,
        *,
        links: Links,
        transport: Transport,
        clock: Clock,
        alarm: Alarm,
        deliver: Callable[[list[Event]], None],
        tap: Tap | None = None,
        bursts: bool = False,
        store: Store | None = None,
        on_settled: Callable[[], None] | None = None,
        direct_links: DirectLinks | None = None,
        warn: Callable[[str], object] = lambda text: None,
        circuits: Callable[[CircuitEffect], object] = lambda effect: None,
        skip_unread: Callable[[], object] = lambda: None,
    ) -> None:
        self.machine = machine
        self.flooded: SendBatch | None = None
        """The batch of whispers that the program has used last. If the next whisper names its receiver with the batch's
        ``alias``, it can join the batch without a lookup of the peer."""
        # Components of the state machine that are used for every message. Storing them here saves one attribute lookup
        # for each call.
        self._effects = machine.effects
        self._outgoing = machine.outgoing
        self._bundles = machine.bundles
        self._reliable = machine.reliable
        self._durable = machine.durable
        self._handshake = machine.handshake
        self._directory = machine.directory
        self._dispatch = machine.dispatch
        self._guests = machine.guests.table.by_id
        self._store = store
        self._take_events = self._bundles.take_unexpanded if bursts else self._bundles.take_events
        self._roster: Roster = machine.roster
        self._last_receivers: tuple[Roster, object, Roster] = self._roster, None, self._roster
        """Caches the last result of ``receivers``, with the roster and the key for which it is valid. Every reliable
        shout calls that method."""
        self._links = links
        self._direct_links = direct_links
        self._transport = transport
        self._clock = clock
        self._alarm = alarm
        self._alarm_at = -NEVER
        """The time to which the alarm was last set."""
        self._deliver = deliver
        self._tap = tap
        self._warn = warn
        self._on_refusal: Callable[[ReportRefusal], object] = lambda refusal: None
        self._circuits = circuits
        self._skip_unread = skip_unread
        self._is_observed = not bursts or store is not None
        """Whether every event must go through ``deliver``. Then ``on_whisper`` handles no messages."""
        self._on_settled = on_settled
        self._tickets = count(1)
        """Generates tickets: the numbers by which the state machine identifies a message when it reports the outcome. A
        message with the ticket 0 gets no report."""
        self._traffic: Traffic | None = None
        self._sinks: dict[int, Sink] = {}
        self.now = clock.now()
        """The time of the last input."""
        self.subscriptions = Subscriptions()

    def _record(self, name: str, *arguments: object) -> float:
        """Return the present time. If inputs are being recorded, pass this input to the recorder."""
        self.now = now = self._clock.now()
        if self._tap is not None:
            self._tap(now, name, arguments)
        return now

    def _record_send(self, name: str, care: Care, *arguments: object) -> None:
        """Record a call that sends messages. ``arguments`` are those of its best-effort form."""
        if care:
            self._record("lossless", int(care), name, arguments)
        else:
            self._record(name, *arguments)

    # -- start and stop of the node ------------------------------------------------------------------------------

    def start(self) -> None:
        """Open the sockets and announce the node. Raises NetworkError; then no socket is open."""
        locality = self._transport.open()
        self.machine.start(locality, self._record("start", locality))
        self._settle()

    def stop(self) -> None:
        """Send GOODBYE to the peers, and ignore further inputs. The I/O layer closes the sockets afterwards."""
        self.machine.stop(self._record("stop"))
        self._settle()
        self._alarm_at = NEVER
        self._alarm.set(NEVER)

    def farewell(self) -> None:
        """Send the last beacon, which tells peers that this node has left. Called after ``stop``."""
        self.machine.farewell(self._record("farewell"))
        self._settle()

    # -- inputs from the I/O layer ------------------------------------------------------------------------------------

    def on_alarm(self) -> None:
        """Handle the timers that are due. If none is due yet, set the alarm again."""
        now, deadlines = self._clock.now(), self.machine.deadlines
        if now < deadlines.next_at:
            self._alarm_at = deadlines.next_at
            self._alarm.set(self._alarm_at)
            return
        self.now = now
        if self._tap is not None:
            self._tap(now, "handle_timeout", ())
        self.machine.handle_timeout(now)
        self._settle()
        assert deadlines.next_at > now, "a deadline was put back without moving it"

    def on_messages(self, messages: Iterable[Sequence[bytes]]) -> None:
        """Handle messages that arrived together. They share one timestamp, and wake a waiting reader only once."""
        self.now = now = self._clock.now()
        if self._traffic is not None:
            messages = self._traffic.count_received(messages)
        receive = self.machine.receive_frames
        tap = self._tap
        for frames in messages:
            if tap is not None:
                tap(now, "receive_frames", (frames,))
            receive(frames, now)
        if self._handshake.senders:
            self._handshake.senders.clear()
        machine = self.machine
        if machine.effects or machine.asides or machine.settled or machine.deadlines.next_at != self._alarm_at:
            self._settle()
        elif machine.events:
            self._deliver_events()

    def on_whisper(self, frames: Sequence[bytes]) -> Whisper | None:
        """Handle a whisper with one frame, and return its event instead of delivering it. This fast path works only for
        such whispers, and only if nothing else, such as a subscriber or the traffic counter, needs to see them.
        Otherwise it does nothing and returns None, and the caller must pass the message to ``on_messages``."""
        if self._is_observed or self._traffic is not None or self.subscriptions.subscribers:
            return None
        self.now = now = self._clock.now()
        return self.machine.receive_whisper(frames, now)

    def on_datagrams(self, datagrams: Sequence[tuple[bytes, Source]]) -> None:
        """Handle UDP datagrams that arrived together, each with its sender's address and port."""
        self.now = now = self._clock.now()
        if self._tap is not None:
            for datagram in datagrams:
                self._tap(now, "receive_datagram", datagram)
        if self.machine.receive_datagrams(datagrams, now):
            self._settle()

    def on_report(self, report: Report) -> None:
        """Handle a report of the I/O layer: the result of a requested action, or a change outside of this node."""
        self.machine.receive_report(report, self._record("receive_report", report))
        self._settle()

    def on_hello_from(self, sender: HelloFrom) -> None:
        """Store what the I/O layer knows about a sender: its address and permissions. The sender's HELLO follows."""
        self._record("receive_report", sender)
        self._handshake.on_hello_from(sender)

    # -- calls of the program: membership ------------------------------------------------------------------------

    def join(self, group: str, user: str = PROGRAM, item: Item | None = None) -> None:
        """Join a group, and tell the peers; see ``Host.join``."""
        is_plain = user == PROGRAM and item is None
        now = self._record("join", group) if is_plain else self._record("change", "join", (group, user, item))
        joined = self.machine.join(group, now, user, item and (item[0], item[1]))  # a journal replays it as a list
        self._settle()
        if joined:
            self._notify_own_change(Join, group)

    def join_seen(self, group: str, user: str) -> None:
        """See ``Host.join_seen``."""
        self.join(group, user, None if self.machine.has_stranger(group) else ("group", group))

    def leave(self, group: str) -> None:
        """Leave a group, and tell all peers."""
        left = self.machine.leave(group, self._record("leave", group))
        self._settle()
        if left:
            self._notify_own_change(Leave, group)

    def release_group(self, group: str, user: str) -> None:
        """Leave a group that the service ``user`` does not need any more, unless another service or the program needs
        it."""
        self.remove_user(group, user)
        if not self.machine.views.is_used(group):
            self.leave(group)

    def remove_user(self, group: str, user: str) -> None:
        """The first step of ``release_group``. A journal records the second one by itself."""
        self.machine.release(group, user, self._record("change", "remove_user", (group, user)))
        self._settle()

    def open_item(self, kind: str, name: str) -> None:
        """Admit strangers to one item, such as a function."""
        self.on_report(ItemOpened(kind, name))

    def has_program_joined(self, group: str) -> bool:
        """Whether the program itself has joined a group, and not only a service."""
        return self.machine.views.has_program_joined(group)

    def contest(self, group: str) -> None:
        """Join a group and become a candidate for its leadership."""
        joined = self.machine.contest(group, self._record("contest", group))
        self._settle()
        if joined:
            self._notify_own_change(Join, group)

    def _notify_own_change(self, kind: type[Join | Leave], group: str) -> None:
        """Tell subscribers that this node has joined or left a group. The program gets no event about its own calls."""
        self.subscriptions.notify([kind(self.machine.identity, self.machine.name, group)])

    def connect(self, endpoint: Endpoint, peer: PeerId | None) -> None:
        """Connect to the node at ``endpoint``, and reconnect whenever the connection is lost."""
        self.machine.connect(endpoint, peer, self._record("connect", endpoint, peer))
        self._settle()

    def set_header(self, name: str, value: str) -> None:
        """Set a header of this node, and tell all peers."""
        now, former = self._record("set_header", name, value), self.machine.headers.get(name)
        self.machine.state_sync.set_header(name, value, now)
        self._settle()
        if self.machine.headers.get(name) != former:
            self._notify_own_headers({name: value}, frozenset())

    # The following methods have no record type of their own in the journal (the recording of all inputs). They share
    # the type "change", whose records contain the name of the call.

    def remove_header(self, name: str) -> None:
        """Remove a header of this node, and tell all peers."""
        now, former = self._record("change", "remove_header", (name,)), self.machine.headers.get(name)
        self.machine.state_sync.remove_header(name, now)
        self._settle()
        if former is not None:
            self._notify_own_headers({}, frozenset((name,)))

    def restrict_header(self, name: str, kind: str, item: str | None) -> None:
        """See ``Host.restrict_header``."""
        now = self._record("change", "restrict_header", (name, kind, item))
        self.machine.state_sync.restrict_header(name, kind, item, now)
        self._settle()

    def restrict_name(self) -> None:
        """See ``Host.restrict_name``."""
        self._record("change", "restrict_name", ())
        self.machine.state_sync.restrict_name()
        self._settle()

    def _notify_own_headers(self, changed: Mapping[str, str], removed: frozenset[str]) -> None:
        self.subscriptions.notify([Updated(self.machine.identity, self.machine.name, FrozenDict(changed), removed)])

    def claim(self, group: str, name: str, seconds: float, size: int) -> None:
        """Try to acquire a lock or the leadership of a group, and keep it until ``unclaim`` is called. ``name`` is the
        lock's name. ``seconds`` is the time after which other members may acquire the lock or leadership if this node
        fails. ``size`` is the largest number of members that the group can have; 0 if unknown."""
        now = self._record("change", "claim", (group, name, seconds, size))
        self.machine.leases.claim(group, name, seconds, size, now)
        self._settle()

    def unclaim(self, group: str, name: str) -> None:
        """Release a lock or a leadership, or stop trying to acquire it."""
        self._record("change", "unclaim", (group, name))
        self.machine.leases.unclaim(group, name)
        self._settle()

    def want_newest(self, wishes: Sequence[Sequence[Any]]) -> None:
        """Tell senders for which messages the program wants only the newest, so that they can skip outdated ones
        (conflation). Each item of ``wishes`` has the fields of a ``NewestSubscription``."""
        self._record("change", "want_newest", (wishes,))
        self.machine.newest_receiver.set_subscriptions(NewestSubscription(*fields) for fields in wishes)
        self._settle()

    def make_live(self, group: str, keep_last: bool) -> None:
        """Send each member of a group only the newest shout. With ``keep_last``, new members get the last one."""
        self._record("change", "make_live", (group, keep_last))
        self._outgoing.live_groups.add(group, keep_last=keep_last)

    def make_private(self, group: str, item: Item) -> None:
        """See ``Host.make_private``."""
        self.machine.make_private(group, item, self._record("change", "make_private", (group, item)))
        self._settle()

    def take_service_messages(self) -> None:
        """Deliver messages for services, for example the cluster clock, to subscribers from now on. Until then they are
        dropped."""
        self._record("change", "take_service_messages", ())
        self._dispatch.has_services = True

    def pass_service(self, service: int, receive: Callable[[PeerId, Sequence[bytes]], object]) -> None:
        """Pass the messages for one service, for example the cluster clock, to ``receive``, with their sender.
        ``receive`` is called with the node's lock held, so it must neither wait nor send. These messages cause no
        events, so subscribers need not filter them."""
        self._dispatch.pass_service(service, receive)

    def begin_traffic(self) -> Traffic:
        """Start to count the bytes of all messages. Counting ends when ``end_traffic`` has been called as often as this
        method. It is off by default, because it slows down every message."""
        if self._traffic is None:
            self._links = self._traffic = Traffic(self._links)
        self._traffic.users += 1
        return self._traffic

    def end_traffic(self) -> None:
        """Undo one call of ``begin_traffic``."""
        if self._traffic is not None:
            self._traffic.users -= 1
            if not self._traffic.users:
                self._links, self._traffic = self._traffic.links, None

    def set_unicast_hosts(self, addresses: Sequence[str]) -> None:
        """Set the hosts to which beacons are sent by unicast, in addition to the broadcast."""
        now = self._record("change", "seek", (addresses,))
        self.machine.introductions.set_unicast_hosts(addresses)
        self.machine.introductions.ask_unasked(now)
        self.machine.lost_peers.doubt_broadcasts()
        self._settle()

    def stop_connecting(self, endpoint: str) -> None:
        """Make no further attempts to connect to ``endpoint``. A peer that is connected stays."""
        self._record("change", "stop_connecting", (endpoint,))
        self.machine.stop_connecting(Endpoint.parse(endpoint))
        self._settle()

    def connect_earlier_peers(self, places: Sequence[Sequence[str]]) -> None:
        """Connect to peers that were stored in an earlier run, as pairs of UUID and endpoint."""
        self.machine.connect_earlier_peers(places, self._record("change", "recall", (places,)))
        self._settle()

    def on_gossip(self, key: str, contact: str) -> None:
        """Handle a key-value pair from a gossip service, which may contain the endpoint of a peer."""
        self.machine.on_gossip(key, contact, self._record("change", "gossiped", (key, contact)))
        self._settle()

    def refuse(self, messages: int) -> None:
        """Count messages that were not sent, because their receivers do not support reliable or durable messages."""
        self._record("change", "refuse", (messages,))
        self.machine.reliable.refuse(messages)
        self._settle()

    def call_roll(self, group: str, only_admitted: bool = False) -> None:
        """Ask peers for the members of a group; see ``RollCalls``."""
        self._record("change", "call_roll", (group, only_admitted))
        self.machine.roll_calls.ask(group, only_admitted)
        self._settle()

    def ping(self, peers: Sequence[PeerId]) -> None:
        """Ask peers for a reply, which shows that this node's connections to them work."""
        self._record("change", "ping", (tuple(peers),))
        self.machine.ping(peers)
        self._settle()

    def ask_for_reports(self, peers: Sequence[PeerId]) -> dict[PeerId, tuple[int, int]]:
        """Ask peers at once which messages have arrived; see ``DeliveryReports.ask_now``."""
        self._record("change", "ask_for_reports", (tuple(peers),))
        asked = self.machine.delivery_reports.ask_now(peers)
        self.machine.lossless.ask_for_acks(peers)
        self._settle()
        return asked

    def ask_for_last_reports(self) -> None:
        """Before the node stops, ask peers to confirm its numbered messages, and other data of which much is in
        flight."""
        if (waiting := self.machine.lossless.waiting()) or self.machine.slow_peers.receivers():
            self._record("change", "ask_for_last_reports", ())
            self.machine.lossless.ask_for_acks(waiting)
            self.machine.slow_peers.ask_for_last_reports()
            self._settle()

    def probe_link(self, peer: PeerId) -> None:
        """Request a delivery report from a peer, even if all messages to it are confirmed."""
        self._record("change", "probe_link", (peer,))
        self.machine.delivery_reports.probe(peer)
        self._settle()

    def is_silent(self, record: PeerRecord, seconds: float | None) -> bool:
        """Whether nothing has been received from a peer for ``seconds``. If ``seconds`` is None, ``Timing.evasive`` is
        used."""
        earlier = 0.0 if seconds is None else self.machine.timing.evasive - seconds
        return self._clock.now() + earlier >= record.quiet_at

    def subscribe[T](self, subscriber: Subscriber[T], question: Callable[[NodeMachine], T]) -> None:
        """Add a subscriber. It first gets the result of ``question``, a function of the state machine, and then all
        later events."""
        subscriber.begin(question(self.machine))
        self.subscriptions.add(subscriber)

    # -- calls for guests of this node ---------------------------------------------------------------------------

    def put_guest(self, guest: PeerId, name: str, headers: Mapping[str, str], groups: Sequence[str], claim: int) -> str:
        """Add or change a guest: a participant without a node, such as a browser page, that this node represents.
        Returns an empty string, or the reason if the guest is refused. ``claim`` is the time in nanoseconds at which
        the guest connected to this node: if two nodes represent the same guest, the one with the later time keeps
        it."""
        (refusal,) = self.put_guests([(guest, name, headers, groups, claim)])
        return refusal

    def put_guests(self, guests: Sequence[GuestData]) -> list[str]:
        """Add or change several guests; see ``put_guest``. Other nodes are notified of all of them in one step, so that
        they can resend recent messages for these guests in the original order."""
        recorded = [(guest, name, dict(headers), list(groups), claim) for guest, name, headers, groups, claim in guests]
        states = [
            GuestState(PeerId(guest).octets, claim, name, headers, tuple(groups))
            for guest, name, headers, groups, claim in guests
        ]
        refusals = self.machine.guests.put_all(states, self._record("change", "put_guests", (recorded,)))
        self._settle()
        return refusals

    def remove_guest(self, guest: PeerId, is_lost: bool = False) -> None:
        """Remove a guest that this node represents. ``is_lost`` means that the guest may still run, but cannot be
        reached."""
        now = self._record("change", "remove_guest", (guest, True) if is_lost else (guest,))
        self.machine.guests.remove(PeerId(guest), now, is_lost=is_lost)
        self._settle()

    def tell_site(self, site: str, peers: int) -> None:
        """Tell all nodes of this network that a bridge has lost or restored its connection to another network, the
        ``site``. ``peers`` is the number of peers that were lost with the connection; 0 means that it is restored."""
        self._record("change", "tell_site", (site, peers))
        self.machine.guests.tell_site(site, peers)
        self._settle()

    def number_message(self, number: int) -> None:
        """Set the number of the next message that a guest sends. A bridge does this for messages from another network,
        so that receivers recognise duplicates by their number."""
        self._record("change", "number_message", (number,))
        self.machine.guests.messages.next_number = number

    def whisper_from(self, guest: PeerId, peer: PeerId, content: tuple[bytes, ...]) -> bool:
        """Send a message of a guest to a node or to another guest. Returns False if the message was dropped."""
        self._record("whisper_from", guest, peer, content)
        accepted = self.machine.guests.messages.whisper_from(guest, peer, content)
        self._settle()
        return accepted

    def shout_from(self, guest: PeerId, group: str, content: tuple[bytes, ...]) -> int:
        """Send a message of a guest to a group. Returns the number of nodes and guests that get it."""
        self._record("shout_from", guest, group, content)
        reached = self.machine.guests.messages.shout_from(guest, group, content)
        self._settle()
        return reached

    # -- calls of the program: messages --------------------------------------------------------------------------

    def whisper(self, peer: PeerId, content: tuple[bytes, ...], care: Care = BEST_EFFORT) -> Outcome:
        """Send a message to one peer. A whisper starts no timer and creates no event, so this method skips those checks
        to save time."""
        if self._tap is not None:
            self._record_send("whisper", care, peer, content)
        if not care and (message := self._outgoing.number_whisper(peer, content)) is not None:
            if not self._links.send(*message):
                self._refuse(*message)
            return _SENT
        outcome = self._outgoing.whisper(peer, content, care)
        self._perform()
        return outcome

    def tell(self, peers: Sequence[PeerId], content: tuple[bytes, ...]) -> tuple[int, list[PeerId]]:
        """Send one message of a service to several peers. Returns how many of them are connected, and those with full
        queues."""
        if self._tap is not None and len(peers) > 1:
            # While a journal is recorded, send to one peer at a time. The journal notes after each send whether the
            # connection refused the message, and a replay has to read that before the next send.
            each = [self.tell((peer,), content) for peer in peers]
            return sum(connected for connected, _ in each), [peer for _, blocked in each for peer in blocked]
        if self._tap is not None and peers:
            self._record("change", "count_unhurried", (tuple(peers),))
        self.machine.delivery_reports.count_unhurried(peers)
        if self._tap is not None and peers:
            self._record("whisper", peers[0], content)
        connected_and_blocked = self._outgoing.tell(peers, content)
        self._perform()
        return connected_and_blocked

    def shout(self, group: str, content: tuple[bytes, ...], care: Care = BEST_EFFORT) -> tuple[int, tuple[PeerId, ...]]:
        """Send a message to a group. Returns the number of peers that get it, and the peers with full queues."""
        if self._tap is not None:
            self._record_send("shout", care, group, content)
        self._set_shout_time()
        sent_and_blocked = self._outgoing.shout(group, content, care)
        self._perform()
        return sent_and_blocked

    def _set_shout_time(self) -> None:
        """Give the relay of a large cluster the current time, which it needs for the next shout. In a small cluster
        this is skipped, to save reading the clock."""
        if self.machine.overlay.is_running:
            self.machine.overlay.relay.now = self._clock.now()

    def receivers(self, group: str) -> Roster:
        """The peers that get the shouts to a group: its members, and the peers with a pattern that matches it."""
        roster, followers = self.roster, self.machine.followers(group)
        if not followers:
            return self.machine.without_excluded(roster.in_group(group), group)
        known_roster, known_key, receivers = self._last_receivers
        key = group, followers
        if roster is not known_roster or key != known_key:
            wanted = set(followers)
            receivers = Roster({peer.uuid: peer for peer in roster if group in peer.groups or peer.uuid in wanted})
            self._last_receivers = roster, key, receivers
        return self.machine.without_excluded(receivers, group)

    def miss_shouts(self, group: str, shouts: int) -> None:
        """Count shouts as missed by the absent members of a group, which get a Gap event if they return. A caller that
        sends a shout to each member separately must call this, because ``shout`` is bypassed."""
        if self.machine.gaps.absences.may_miss(group):
            self._record("change", "miss_shouts", (group, shouts))
            self.machine.gaps.absences.miss(group, shouts)

    def keep_for_absent(self, group: str, contents: Sequence[Content], care: Care) -> None:
        """Keep shouts for the absent members of a group or, if they are best-effort, count them as missed. A caller
        that sends shouts to each member separately must call this, because ``shout`` is bypassed."""
        if not self._outgoing.care_for_shouts(care):
            self.miss_shouts(group, len(contents))
        elif self.machine.lossless.absent.want(group):
            self._record_send("keep_for_absent", care, group, contents)
            self.machine.lossless.absent.add(bundle_entry(group, contents))

    def begin_reliable_shout(self, group: str, content: Content) -> Roster:
        """Keep a reliable shout for the absent members of a group, and return the present ``receivers``."""
        if self.machine.lossless.absent.want(group):
            self._record_send("begin_reliable_shout", Care.LOSSLESS, group, content)
            self._reliable.keep_for_absent(group, content)
        return self.receivers(group)

    def shout_to(self, peer: PeerId, group: str, content: tuple[bytes, ...], care: Care = BEST_EFFORT) -> Outcome:
        """Send a shout to one member of the group, after ``shout`` has reported that the member's queue is full."""
        if self._tap is not None:
            self._record_send("shout_to", care, peer, group, content)
        outcome = self._outgoing.shout_to(peer, group, content, care)
        self._perform()
        return outcome

    def shout_to_guests(self, peer: PeerId, group: str, content: Content, care: Care) -> None:
        """See ``GuestMessages.shout_to_guests``."""
        self._record_send("shout_to_guests", care, peer, group, content)
        self.machine.guests.messages.shout_to_guests(peer, group, content, care)
        self._perform()

    def bundle(
        self, peer: PeerId, group: str, contents: Sequence[Content], join: Joiner = b"".join, care: Care = BEST_EFFORT
    ) -> tuple[int, int]:
        """Send messages with equal numbers of frames to one peer: whispers, or shouts to ``group``. They are combined
        into one message if the peer supports that.

        Returns how many messages were handled before the peer's queue was full, and how many of these were sent; the
        others were dropped.
        """
        if len(contents) > 1 and self._bundles.takes(peer, group, contents):
            if self._tap is not None:
                self._record_send("bundle", care, peer, group, contents)
            outcome = self._bundles.bundle(peer, group, contents, join, care)
            self._perform()
            if outcome is _BLOCKED:
                return 0, 0
            return len(contents), len(contents) if outcome is _SENT else 0
        sent = 0
        for handled, content in enumerate(contents):
            outcome = self.shout_to(peer, group, content, care) if group else self.whisper(peer, content, care)
            if outcome is _BLOCKED:
                return handled, sent
            sent += outcome is _SENT
        return len(contents), sent

    def shout_many(
        self, group: str, contents: Sequence[Content], join: Joiner = b"".join, care: Care = BEST_EFFORT
    ) -> tuple[int, list[tuple[PeerId, int]]]:
        """Send messages with equal numbers of frames to all members of a group.

        Returns the number of messages sent, each counted once per receiver. Also returns each member with a full queue,
        and how many messages to this member were handled before the queue was full.
        """
        if group in self._outgoing.live and all(map(is_skippable, contents)):
            return sum(self.shout(group, content)[0] for content in contents), []
        able, others = self._bundles.members(group, contents)
        sent, behind = 0, []
        if able and (len(contents) > 1 or self._directory.listed_receivers(group, contents)):
            members, blocked = self.shout_bundle(group, contents, join, care)
            sent = members * len(contents)
            behind = [(peer, 0) for peer in blocked]
        else:
            others += able
            self.keep_for_absent(group, contents, care)
        for peer in others:
            handled, sent_here = self.bundle(peer, group, contents, care=care)
            sent += sent_here
            if handled < len(contents):
                behind.append((peer, handled))
        return sent, behind

    def shout_bundle(
        self, group: str, contents: Sequence[Content], join: Joiner = b"".join, care: Care = BEST_EFFORT
    ) -> tuple[int, tuple[PeerId, ...]]:
        """Send several shouts as one message, to the members that support that. Returns the number of members that get
        them, and the members with full queues."""
        if self._tap is not None:
            self._record_send("shout_bundle", care, group, contents)
        self._set_shout_time()
        sent_and_blocked = self._bundles.shout_bundle(group, contents, join, care)
        self._perform()
        return sent_and_blocked

    def shout_mixed(self, groups: Sequence[str], contents: Sequence[Content]) -> bool:
        """See ``MixedShouts.shout``."""
        if self._tap is not None:
            self._record("shout_mixed", groups, contents)
        has_space = self.machine.mixed_shouts.shout(groups, contents)
        self._perform()
        return has_space

    def post(self, peer: PeerId, group: str, content: tuple[bytes, ...], sink: Sink | None) -> Outcome:
        """Send a reliable message to one peer: a whisper, or a shout to ``group``. ``sink`` is told the outcome."""
        if peer in self._guests:
            return Outcome.PLAIN
        ticket = 0 if sink is None else next(self._tickets)
        self.now = now = self._clock.now()
        if self._tap is not None:
            self._tap(now, "post", (peer, ticket, group, content))
        return self._accepted(self._reliable.post(peer, ticket, group, content, now), ticket, sink)

    def keep(self, peer: PeerId, group: str, content: tuple[bytes, ...], ttl: float, sink: Sink | None) -> Outcome:
        """Send a durable message to one peer. It is stored on disk until the peer's program has processed it, but for
        at most ``ttl`` seconds."""
        if peer in self._guests:
            return Outcome.PLAIN
        ticket = 0 if sink is None else next(self._tickets)
        now = self._record("keep", peer, ticket, group, content, ttl)
        return self._accepted(self._durable.keep(peer, ticket, group, content, ttl, now), ticket, sink)

    def _accepted(self, outcome: Outcome, ticket: int, sink: Sink | None) -> Outcome:
        if sink is not None and outcome is _SENT:
            self._sinks[ticket] = sink
        machine = self.machine
        # During a burst, most messages are only added to a batch, and cause no action, event or new timer. Skip
        # ``_settle`` then, to save time.
        is_quiet = not (machine.effects or machine.asides or machine.events or machine.settled)
        if not is_quiet or machine.deadlines.next_at != self._alarm_at:
            self._settle()
        return outcome

    def shed(self, peer: PeerId, group: str = "", care: Care = BEST_EFFORT) -> None:
        """Drop messages to a peer from now on, because its queue has been full for too long. That does not apply to
        numbered messages, for which the stream decides how long the program waits."""
        if self._outgoing.is_numbered(peer, group, care):
            return
        if self._tap is not None:
            self._tap(self._clock.now(), "shed", (peer,))
        self._outgoing.start_dropping(peer)

    # -- the connected peers -------------------------------------------------------------------------------------

    @property
    def roster_if_current(self) -> Roster | None:
        """The last result of ``roster``, or None if a peer has changed since then. Can be read without the node's
        lock."""
        return None if self._directory.changed else self._roster

    @property
    def roster(self) -> Roster:
        """All connected peers, as an immutable object. A new one is created only after a change."""
        if self._directory.changed:
            self._roster = self.machine.roster
            # Set this last, because other threads read it without the lock.
            self._directory.changed = False
        return self._roster

    def recognise(self, peer: Any) -> PeerId | None:
        """Fast path for ``host.identify``: return the identity of a peer that is given in one of the usual ways, as a
        string, a ``Peer`` or an event. Returns None if the caller must use ``identify``. Can be called without the
        node's lock."""
        kind = type(peer)
        if kind is str:
            if not self._directory.changed and (named := self._roster._identified.get(peer)):
                return named
            record = self._directory.by_id.get(peer)
            return None if record is None else record.peer
        found = peer.uuid if kind is Peer else peer.peer if kind in _REPLYABLE_EVENTS else None
        return found if type(found) is PeerId else None

    def note_flood(self, batch: SendBatch, peer: PeerId, alias: object) -> None:
        """Cache ``batch`` as the batch of whispers to ``peer``, so that the next whispers can be added to it without
        looking up the peer. ``alias`` is the object by which the program has named the peer, such as a string or an
        event."""
        if batch.capacity and (alias is peer or self.recognise(alias) == peer):
            batch.alias, self.flooded = alias, batch

    # -- after each input ----------------------------------------------------------------------------------------

    def _settle(self) -> None:
        """After an input: perform the requested actions, deliver the events, and set the timer."""
        machine = self.machine
        if machine.effects:
            self._perform()
        if machine.asides:
            asides = machine.asides[:]
            machine.asides.clear()
            self.subscriptions.notify(asides)
        if machine.events:
            self._deliver_events()
        if machine.settled:
            self._report_fates()
        self._alarm_at = machine.deadlines.next_at
        self._alarm.set(self._alarm_at)

    def _deliver_events(self) -> None:
        # Clear the cache that maps a peer's name to its batch of whispers. If a peer has entered or left, that name may
        # now mean another peer.
        self.flooded = None
        events = self._take_events()
        if self.subscriptions.subscribers:
            self.subscriptions.notify(events)
        if self._dispatch.has_service_messages:
            events = self._dispatch.without_service_messages(events)
        self._deliver(events)

    def _report_fates(self) -> None:
        settled, self.machine.settled[:] = self.machine.settled[:], []
        for ticket, fate in settled:
            if fate is None:
                if (stored := self._sinks.get(ticket)) is not None:
                    stored.store()
                continue
            sink = self._sinks.pop(ticket, None)
            if sink is not None:
                sink.settle(fate)
        if self._on_settled is not None:
            self._on_settled()

    def _perform(self) -> None:
        """Perform the actions that the state machine requests, until it requests no more."""
        effects = self._effects
        if len(effects) != 1 or type(only := effects[0]) is not Send:
            self._perform_all(set())
            return
        effects.clear()
        link, frames = only
        if not self._links.send(link, frames):
            self._refuse(link, frames)

    def _refuse(self, link: int, frames: Sequence[bytes]) -> None:
        """Give a message back to the state machine, because the queue of its connection is full."""
        self.machine.receive_report(LinkBlocked(link, frames), self._clock.now())
        self._perform_all({link})

    def _perform_all(self, refused: set[int]) -> None:
        """Perform all requested actions. ``refused`` collects the connections with full queues. They get no further
        messages until this method returns, because these could overtake the first refused message.
        """
        machine, links = self.machine, self._links
        while machine.effects:
            effects = machine.effects[:]
            machine.effects.clear()
            for effect in effects:
                if type(effect) is Send:
                    link, frames = effect
                    if link in refused or not links.send(link, frames):
                        refused.add(link)
                        machine.receive_report(LinkBlocked(link, frames), self._clock.now())
                elif type(effect) is OpenLink:
                    link, endpoint = effect
                    if not links.open_link(link, endpoint):
                        refused.add(link)  # the HELLO on this connection follows, and cannot be sent either
                        machine.receive_report(LinkFailed(link), self._clock.now())
                elif type(effect) is SwitchToDirect:
                    link, frames = effect
                    if link in refused or not (self._direct_links and self._direct_links.switch(link, frames)):
                        refused.add(link)
                        machine.receive_report(LinkBlocked(link, frames), self._clock.now())
                elif type(effect) is AskRoom:
                    if effect.link not in refused:
                        machine.receive_report(LinkWritable(effect.link), self._clock.now())
                else:
                    self._perform_other(effect)

    def _perform_other(self, effect: Effect) -> None:
        if isinstance(effect, CloseLink):
            self._links.close_link(effect.link, effect.flush)
        elif isinstance(effect, (SendNewest, TimeLink)):
            self._provide_time(effect)
        elif isinstance(effect, Probe):
            self._transport.probe(effect.link, effect.endpoint)
        elif isinstance(effect, TryWay):
            self._transport.try_way(*effect)
        elif isinstance(effect, Broadcast):
            self._transport.broadcast(effect.payload)
        elif self._store is not None and isinstance(effect, (Keep, Discard, Mark)):
            self._store.write(effect)
        elif isinstance(effect, Rebind):
            self._transport.rebind_inbox()
        elif isinstance(effect, Warn):
            self._warn(effect.text)
        elif isinstance(effect, ReportRefusal):
            self._on_refusal(effect)
        elif isinstance(effect, SkipUnread):
            self._skip_unread()
        elif isinstance(effect, DeliverEvents):
            self._deliver_events()
        elif isinstance(effect, (OfferDirect, CloseDirect, ReclaimDirect)):
            self._ask_direct_links(effect)
        elif isinstance(effect, CircuitEffect):
            self._circuits(effect)
        elif self._direct_links is not None:
            self._tell_direct_links(self._direct_links, effect)

    def report_refusals(self, report: Callable[[ReportRefusal], object]) -> None:
        """Call ``report`` whenever a peer refuses a large best-effort message. It must neither wait nor send."""
        self._on_refusal = report

    def _provide_time(self, effect: SendNewest | TimeLink) -> None:
        # A replay must see the same time as the original run. So while a journal is recorded, use the time of the
        # recorded call instead of reading the clock again.
        now = self._clock.now() if self._tap is None else self.now
        if isinstance(effect, TimeLink):
            self.machine.slow_peers.on_time(effect.link, now)
        else:
            self.machine.newest_sender.send_new(now)
        if self.machine.deadlines.next_at != self._alarm_at:
            self._alarm_at = self.machine.deadlines.next_at
            self._alarm.set(self._alarm_at)

    def _ask_direct_links(self, effect: OfferDirect | CloseDirect | ReclaimDirect) -> None:
        direct_links = self._direct_links
        if isinstance(effect, OfferDirect):
            offer = b"" if direct_links is None else direct_links.offer(effect.link)
            self.machine.receive_report(DirectOffered(effect.link, offer), self._clock.now())
        elif isinstance(effect, CloseDirect):
            closed = DirectClosed(effect.link) if direct_links is None else direct_links.close(effect.link)
            self.machine.receive_report(closed, self._clock.now())
        else:
            returned = DirectReturned(effect.link) if direct_links is None else direct_links.reclaim(*effect)
            self.machine.receive_report(returned, self._clock.now())

    @staticmethod
    def _tell_direct_links(direct_links: DirectLinks, effect: Effect) -> None:
        if isinstance(effect, DialDirect):
            direct_links.dial(*effect)
        elif isinstance(effect, AcceptDirect):
            direct_links.accept(*effect)
        elif isinstance(effect, ExpectDirect):
            direct_links.expect(*effect)
        elif isinstance(effect, ReadDirect):
            direct_links.read(effect.link)
        elif isinstance(effect, CheckDirect):
            direct_links.check(effect.link)
