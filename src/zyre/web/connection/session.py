"""The session of one web page that has joined the cluster. It continues when the page disconnects and returns.

It is a state machine without sockets and clock. ``Gateway`` calls it with the frames of the page and the events of the
cluster, and sends the frames that ``next_frame`` returns.

    page       hello, then: join leave header shout whisper request answer, each counted; and subscribe, ack, bye
    gateway    welcome, then: events of the cluster, publication, answer, request, gap, refused, each counted; and ack

Both sides count the frames that they receive. ``ack`` reports this count. After a disconnection, ``hello`` and
``welcome`` report it, so that each side resends exactly the frames that did not arrive.

Shared state, people and the clock use other frames, which are not counted; see ``page_stores``.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import lru_cache
from types import MappingProxyType
from typing import Any, Final, NamedTuple

from zyre.errors import DecodeError, UsageError
from zyre.events import Enter, Event, Exit, Gap, Join, Leave, Shout, Updated, Whisper
from zyre.guests.fields import is_internal, plain_content, text_field
from zyre.guests.peer_calls import PeerCalls, require_same_protocol
from zyre.guests.publishers import Publishers
from zyre.guests.retained import RetainedValues
from zyre.identity import GuestId, PeerId
from zyre.node.protocol import ANY_GROUP
from zyre.peer_versions import upgrade_advice
from zyre.roster import Peer
from zyre.support.token_bucket import TokenBucket
from zyre.valid_names import RESERVED_PREFIX
from zyre.web.access.invitation import Invitation
from zyre.web.connection.callees import Callees
from zyre.web.connection.event_encoder import Encoder, shown_headers
from zyre.web.connection.message_receipts import MessageReceipts
from zyre.web.connection.outbox import UNKNOWN_SOURCE, Outbox, Source
from zyre.web.connection.subscriptions import Subscriptions
from zyre.web.connection.tab_groups import Tab
from zyre.web.frames import Frame, Record, decode_frame, encode_frame
from zyre.web.limits import WebLimits

__all__ = ["Session"]

#: If nothing was sent to the page for this many seconds, we send an ``ack`` as a heartbeat, because a page reconnects
#: after 25 s of silence.
_HEARTBEAT_INTERVAL: Final = 10.0
#: Seconds for which a session is kept after its page was closed. A reload looks like a close, and the reloaded page
#: returns within this time.
_RELOAD_GRACE_PERIOD: Final = 5.0
#: Number of recent senders that a session remembers.
_MAX_SENDERS: Final = 256


class _Shown(NamedTuple):
    """A peer that the page knows: its name, and those of its groups that the page may see."""

    name: str
    groups: frozenset[str]


#: Sessions share equal ``_Shown`` objects. With 200 guests, one object for each pair of guests would lengthen the
#: pauses of the garbage collector.
_shown: Final = lru_cache(4096)(_Shown)


class Session:
    """The session of one web page. ``guest`` is the peer that represents the page in the cluster.

    In the groups of ``latest``, messages are conflated: a slow page gets only the newest one of each sender.
    ``gateways`` returns the fields that describe the other nodes with this site. ``places`` are extra fields for the
    ``welcome`` frame, such as the URLs of the shared folder.

    With ``is_in_crowd``, the page sees neither other guests nor their shouts. ``is_excluded(group, peer)`` hides one
    peer in one group. ``is_personal(group)`` says whether a group is a page's own. ``callees``
    decides what the page may call. ``look_up`` returns one peer, without the cost of
    ``guest.peers``.
    """

    def __init__(
        self,
        guest: Tab,
        invitation: Invitation,
        gateway: PeerId,
        encode: Encoder,
        limits: WebLimits,
        publishers: Publishers,
        latest: frozenset[str] = frozenset(),
        gateways: Callable[[], Record] = lambda: {"gateways": []},
        places: Mapping[str, Any] = MappingProxyType({}),
        receipts: MessageReceipts | None = None,
        is_in_crowd: bool = False,
        is_excluded: Callable[[str, PeerId], bool] = lambda group, peer: False,
        is_personal: Callable[[str], bool] = lambda group: False,
        callees: Callees | None = None,
        look_up: Callable[[PeerId], Peer | None] = lambda uuid: None,
    ) -> None:
        self.is_in_crowd = is_in_crowd
        self._is_excluded = is_excluded
        self.guest = guest
        self.invitation = invitation
        self._gateway = gateway
        self._encode = encode
        self._limits = limits
        self._latest = latest
        self._gateways = gateways
        self._told: Record = {}
        self._places = {name: place for name, place in places.items() if name != "upload" or not invitation.read_only}
        self._outbox = Outbox(limits)
        self._calls = PeerCalls(guest.whisper, self._outbox, limits.requests)
        self._retained = RetainedValues(publishers)
        self._subscriptions = Subscriptions(guest, invitation, limits.groups, is_personal, self._retained)
        self._is_window_full = False
        """Whether a retained value waits in the outbox, so that no further one should be added."""
        self._callees = callees or Callees()
        self._look_up = look_up
        self._turn = 0
        """Counts the page's function calls, to choose among the providers by round robin."""
        self._page = ""
        self._visible: dict[PeerId, _Shown] = {}
        """The peers that the page knows."""
        self._senders: dict[PeerId, None] = {}
        """The peers that have shouted to the page. If the group of a lost shout is unknown, only these peers count."""
        self._received = 0
        self._receipts = receipts or MessageReceipts()
        self._bucket = TokenBucket(limits.rate, limits.burst)
        self._quiet_since = 0.0
        self._ends_at: float | None = None
        self._must_confirm = False
        self.has_left = False
        """Whether the page has said that it is closed."""

    # -- connections -----------------------------------------------------------------------------------------------

    def connect(self, page: str, seen: int, now: float) -> Frame:
        """Begin a new connection of the page, and return the first frame for it. ``page`` is a text that differs each
        time the page is loaded. ``seen`` is the number of the latest frame that the page has received."""
        self._ends_at, self.has_left = None, False
        is_fresh = page != self._page or self.is_overrun or not self._outbox.retransmit_after(seen)
        is_same_page, has_lost_session = page == self._page, seen > 0 and not self._page
        if not is_same_page:
            self._page, self._received = page, 0
            self.guest.page = page
            self._calls.forget(page)
            self._subscriptions.clear()
        if is_fresh:
            self._retained.doubt()
            self._restart(seen if is_same_page else None)
        if has_lost_session:  # the page's session has ended, here or at another gateway
            self._outbox.put_gap(UNKNOWN_SOURCE, 0)
        self._quiet_since = now
        self._must_confirm = False
        return encode_frame(
            {
                "type": "welcome",
                "uuid": self.guest.uuid,
                "name": self.guest.name,
                "groups": sorted(self.guest.groups, key=lambda group: (group != self.invitation.main, group)),
                "read_only": self.invitation.read_only,
                "rights": self.invitation.rights,
                **({"is_private": True} if self.invitation.is_private else {}),
                "gateway": self._gateway,
                **self._gateways(),
                **self._places,
                "fresh": is_fresh,
                "numbers": True,
                "got": self._received,
                "receipts": self._receipts.fields(),
                "longest": self._limits.frame,
                "shown": self._limits.shown,
                "merges": True,
                "topics": True,
            }
        )

    def _restart(self, seen: int | None) -> None:
        """Send the page the descriptions of all peers again, and then the messages that were waiting."""
        put_again = self._outbox.restart(seen)
        self._visible.clear()
        for peer in self.guest.peers:
            self._show(peer)
        put_again()

    def disconnect(self, now: float) -> None:
        """Record that the page has disconnected. The session stays for a while, in case the page returns."""
        if self._ends_at is None:
            self._ends_at = now + self._limits.patience

    def is_over(self, now: float) -> bool:
        """Whether the page has been away for too long."""
        return self._ends_at is not None and now >= self._ends_at

    @property
    def is_overrun(self) -> bool:
        """Whether events about peers were dropped because the page read too slowly. The page must then reconnect, to
        get the full list of peers again."""
        return self._outbox.is_overrun

    def next_frame(self, now: float) -> Frame | None:
        """Return the next frame for the page, or None if there is none at the moment."""
        frame = self._next_counted_frame()
        if frame is None and (self._must_confirm or now - self._quiet_since >= _HEARTBEAT_INTERVAL):
            self._must_confirm = False
            frame = encode_frame({"type": "ack", "got": self._received})
        if frame is not None:
            self._quiet_since = now
        return frame

    def _next_counted_frame(self) -> Frame | None:
        if self._outbox.has_dropped:
            self._retained.doubt()
        frame = self._outbox.next()
        if frame is not None:
            self._is_window_full = False
        elif not self._is_window_full and (value := self._subscriptions.next_retained(self._is_hidden)) is not None:
            self._outbox.put(value, source=UNKNOWN_SOURCE, count=0)
            frame = self._outbox.next()
            self._is_window_full = frame is None
        return frame

    def on_gateways(self) -> None:
        """Send the page the new list of other nodes at which it can continue when this node dies."""
        if self._told != (fields := self._gateways()):
            self._told = fields
            self._outbox.put(encode_frame({"type": "gateways", **fields}), key="gateways")

    def on_time(self, now: float) -> None:
        """End requests that have timed out. Called about once a second."""
        self._calls.expire(now)

    # -- frames of the page ----------------------------------------------------------------------------------------

    def pause(self, now: float) -> float:
        """Return the seconds until the next frame of the page may be read, which limits the rate of its messages."""
        return self._bucket.pause(now)

    def receive(self, frame: Frame, now: float) -> None:
        """Process a frame of the page. Raises DecodeError if it violates the protocol."""
        self.process(*decode_frame(frame), len(frame), now)

    def process(self, record: Record, content: tuple[bytes, ...], size: int, now: float) -> None:
        """Like ``receive``, for a decoded frame that had ``size`` bytes."""
        kind = text_field(record, "type")
        if kind == "ack":
            self._on_ack(record)
        elif kind == "subscribe":
            self._bucket.take()
            self._on_subscribe(record)
        elif kind == "bye":
            self._ends_at, self.has_left = now + _RELOAD_GRACE_PERIOD, True
        elif (handler := _HANDLERS.get(kind)) is not None:
            self._bucket.take()
            self._received += 1
            self._must_confirm = True
            if self._receipts.take(record):
                self._handle(handler, record, content if size <= self._limits.frame else None, now)
        else:
            raise DecodeError(f"a page sent the unknown frame {kind!r}")

    def _on_ack(self, record: Record) -> None:
        seen = record.get("seen")
        if type(seen) is not int or not self._outbox.confirm(seen):
            raise DecodeError("a page confirmed frames that it does not have")

    def _on_subscribe(self, record: Record) -> None:
        """Replace the page's subscriptions. This is allowed for a read-only page, too: it could receive the same shouts
        by naming the groups in its ``hello``."""
        try:
            reasons = self._subscriptions.replace(record.get("patterns"), record.get("again"))
        except UsageError as error:
            reasons = [str(error)]
        for reason in reasons:
            self._outbox.put(encode_frame({"type": "refused", "what": "subscribe", "why": reason}))

    def _handle(self, handler: _Handler, record: Record, content: tuple[bytes, ...] | None, now: float) -> None:
        kind = record["type"]
        try:
            if content is None:
                raise UsageError(f"messages of a page have at most {self._limits.frame:,} bytes; use an upload")
            if self.invitation.read_only:
                raise UsageError("this link is read-only")
            handler(self, record, content, now)
        # Report the error, but keep the connection open. If we closed it, the page would reconnect and retransmit the
        # same frame.
        except (UsageError, DecodeError) as error:
            if kind == "request":
                self._calls.fail(record.get("id"), str(error))
            else:
                self._outbox.put(encode_frame({"type": "refused", "what": kind, "why": str(error)}))

    def _on_join(self, record: Record, content: tuple[bytes, ...], now: float) -> None:
        group = self._permitted(record)
        if len(self.guest.groups) >= self._limits.groups:
            raise UsageError(f"a guest has at most {self._limits.groups} groups")
        self.guest.join(group)

    def _on_leave(self, record: Record, content: tuple[bytes, ...], now: float) -> None:
        self.guest.leave(text_field(record, "group"))

    def _on_header(self, record: Record, content: tuple[bytes, ...], now: float) -> None:
        name = text_field(record, "name")
        if name.startswith(RESERVED_PREFIX):
            raise UsageError(f"headers that begin with {RESERVED_PREFIX} belong to zyre itself")
        self.guest.set_header(name, text_field(record, "value"))

    def _on_shout(self, record: Record, content: tuple[bytes, ...], now: float) -> None:
        group, page = self._permitted(record), text_field(record, "by", self._page)
        self.guest.shout(group, *plain_content(content), page=page)
        if record.get("echo") and page == self._page and (patterns := self._subscriptions.matching(group)):
            own = Shout(self.guest.uuid, self.guest.name, group, content)
            self._retained.note(own.peer, group, content, patterns)
            source = Source(own.peer, own.name, group, patterns)
            self._outbox.put(self._encode.publication(own, patterns, is_shout=False), source=source)

    def _on_whisper(self, record: Record, content: tuple[bytes, ...], now: float) -> None:
        peer = self._find(text_field(record, "peer"))
        if not self.guest.whisper(peer, *plain_content(content)):
            raise UsageError(f"{record['peer']!r} is not here, or reads too slowly")

    def _on_request(self, record: Record, content: tuple[bytes, ...], now: float) -> None:
        function, wanted = text_field(record, "service"), text_field(record, "peer") if "peer" in record else None
        if wanted is not None and wanted in self._visible:  # the usual case, which needs no list of all peers
            found = [PeerId(wanted)]
        else:
            found = self._callees.find(function, wanted, self.guest.peers, self._visible)
        found = self._callees.permitted(self.invitation, function, found)
        if wanted is None:
            peer = self._next_provider(found, function)
        else:
            peer = self._only(found, wanted)
            require_same_protocol(self._look_up(peer))
            if wanted != peer:
                self._callees.check_name(peer, function)
        self._calls.ask(record, peer, content, now)

    def _on_answer(self, record: Record, content: tuple[bytes, ...], now: float) -> None:
        self._calls.answer(record, content)

    def _permitted(self, record: Record) -> str:
        group = text_field(record, "group")
        if not self.invitation.permits(group):
            raise UsageError(f"this link does not include the group {group!r}")
        return group

    def _find(self, wanted: str) -> PeerId:
        """Return the peer with the uuid or the name ``wanted``, if the page knows it. Raises UsageError if there is
        none, or if several peers have this name."""
        return self._only([peer for peer, shown in self._visible.items() if wanted in (peer, shown.name)], wanted)

    def _only(self, found: list[PeerId], wanted: str) -> PeerId:
        hint = "; a page in a crowd reaches only nodes" * self.is_in_crowd
        if not found:
            raise UsageError(f"no peer called {wanted!r} in the groups of this link{hint}")
        if len(found) > 1:
            raise UsageError(f"{len(found)} peers called {wanted!r} in the groups of this link{hint}")
        return found[0]

    def _next_provider(self, found: list[PeerId], function: str) -> PeerId:
        """Return the provider whose turn it is. Raises UsageError if there is none."""
        if not found:
            advice = upgrade_advice(peer for peer in self.guest.peers if peer.uuid in self._visible)
            raise UsageError(f"no node of this computer, or of a paired one, offers the function {function!r}{advice}")
        self._turn += 1
        return found[self._turn % len(found)]

    # -- events of the cluster -------------------------------------------------------------------------------------

    def wants(self, shout: Shout) -> bool:
        """Whether the page should get a shout. Requests to a group travel as shouts, too, but a page that only
        subscribes by pattern does not get those."""
        if shout.group in self.guest.groups or shout.group in self.guest.topics:
            return True
        return bool(self._subscriptions.matching(shout.group)) and not is_internal(shout.content)

    def on_event(self, event: Event) -> None:
        """Tell the page about an event."""
        if self._retained.take(event):
            return
        if isinstance(event, (Whisper, Shout)):
            self._on_message(event)
        elif isinstance(event, Gap):
            self._on_gap(event)
        elif isinstance(event, Enter):
            self._show(event)
        elif isinstance(event, Join):
            self._on_peer_joined(event)
        elif isinstance(event, Exit):
            self._calls.on_exit(event.peer)
            if self._visible.pop(event.peer, None) is not None:
                self._outbox.put(self._encode(event))
        elif isinstance(event, Leave):
            shown = self._visible.get(event.peer)
            if shown is not None and event.group in shown.groups:
                self._visible[event.peer] = _shown(shown.name, shown.groups - {event.group})
                self._outbox.put(self._encode(event))
        elif isinstance(event, Updated) and event.peer in self._visible:
            if (changed := shown_headers(event.changed)) == event.changed:
                self._outbox.put(self._encode(event))
            elif changed or event.removed:
                self._outbox.put(self._encode(replace(event, changed=changed)))

    def _on_message(self, event: Whisper | Shout) -> None:
        if (isinstance(event, Shout) and self._is_hidden(event.group, event.peer)) or self._calls.take(event):
            return
        if isinstance(event, Whisper):
            self._outbox.put(self._encode(event), source=Source(event.peer, event.name, "", ()))
            return
        key = (event.group, event.peer) if event.group in self._latest else None
        is_joined = event.group in self.guest.groups
        patterns = self._subscriptions.matching(event.group)
        source = Source(event.peer, event.name, event.group, patterns)
        if patterns:
            self._retained.note(event.peer, event.group, event.content, patterns)
            self._outbox.put(self._encode.publication(event, patterns, is_shout=is_joined), key=key, source=source)
        elif is_joined:
            self._outbox.put(self._encode(event), key=key, source=source)
        if event.peer not in self._senders:
            self._senders[event.peer] = None
            if len(self._senders) > _MAX_SENDERS:
                del self._senders[next(iter(self._senders))]

    def _on_gap(self, gap: Gap) -> None:
        for group, count in gap.groups:
            patterns = () if group in ("", ANY_GROUP) else self._subscriptions.matching(group)
            if group == ANY_GROUP:
                is_wanted = gap.peer in self._senders
            else:
                is_wanted = not group or (
                    bool(patterns or group in self.guest.groups) and not self._is_hidden(group, gap.peer)
                )
            if is_wanted:
                self._outbox.put_gap(Source(gap.peer, gap.name, group, patterns), count)

    def _is_hidden(self, group: str, peer: PeerId) -> bool:
        # A page in a crowd must not see other guests. Their events can still arrive here, if another tab of the same
        # guest is not in a crowd.
        return (self.is_in_crowd and isinstance(peer, GuestId)) or self._is_excluded(group, peer)

    def _on_peer_joined(self, event: Join) -> None:
        if self._is_hidden(event.group, event.peer) or not self.invitation.permits(event.group):
            return
        shown = self._visible.get(event.peer)
        if shown is not None and event.group not in shown.groups:
            self._visible[event.peer] = _shown(shown.name, shown.groups | {event.group})
            self._outbox.put(self._encode(event))
        elif shown is None and (peer := self.guest.peers.get(event.peer)) is not None:
            self._show(peer)

    def _show(self, peer: Peer | Enter) -> None:
        """Send the page the description of a peer, if the peer is in a group that the page may see. The node that
        represents the page is always described."""
        uuid = peer.peer if isinstance(peer, Enter) else peer.uuid
        groups = [group for group in self.invitation.visible(peer.groups) if not self._is_hidden(group, uuid)]
        if uuid in self._visible or uuid == self.guest.uuid or not (groups or uuid == self._gateway):
            return
        self._visible[uuid] = _shown(peer.name, frozenset(groups))
        self._outbox.put(self._encode.peer(peer, groups))


_Handler = Callable[[Session, Record, tuple[bytes, ...], float], None]

_HANDLERS: Final[Mapping[str, _Handler]] = {
    "join": Session._on_join,
    "leave": Session._on_leave,
    "header": Session._on_header,
    "shout": Session._on_shout,
    "whisper": Session._on_whisper,
    "request": Session._on_request,
    "answer": Session._on_answer,
}
