"""Encodes events as WebSocket frames for web pages: each event only once, and not again for each page."""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Hashable, Mapping
from typing import Final

from zyre.conversion.arrays.plain import plain_frames
from zyre.events import Enter, Event, Shout, Whisper
from zyre.roster import Peer
from zyre.support.event_json import event_record, timestamp
from zyre.web.frames import Frame, Record, encode_frame

__all__ = ["Encoder", "shown_headers"]

#: Number of encoded events that are cached. Few are enough, because all pages get an event within a short time.
_MAX_CACHED_EVENTS: Final = 64
#: Number of encoded peers that are cached. Each new page gets the descriptions of all peers.
_MAX_CACHED_PEERS: Final = 4096


def shown_headers(headers: Mapping[str, str]) -> dict[str, str]:
    """Return the headers of a peer that pages may see. Those that sites exchange have digests of texts and of keys,
    with which a guest could test guesses about another site."""
    return {name: value for name, value in headers.items() if not name.startswith("X-WEB-")}


class Encoder:
    """Caches the frames of the latest events and peers. It needs no lock: in the worst case, two threads encode the
    same event."""

    def __init__(self) -> None:
        self._frames: OrderedDict[int, tuple[Event, Frame]] = OrderedDict()
        self._publications: OrderedDict[Hashable, tuple[Shout, Frame]] = OrderedDict()
        self._peers: OrderedDict[Hashable, Frame] = OrderedDict()

    def __call__(self, event: Event) -> Frame:
        """Return the frame of an event. It contains the JSON object that ``--json`` prints, but messages of all sending
        modes have the type ``shout`` or ``whisper``."""
        known = self._frames.get(id(event))
        if known is not None:
            return known[1]
        frame = _encode(event)
        self._frames[id(event)] = event, frame  # keeps the event alive, so that no other event gets its id
        if len(self._frames) > _MAX_CACHED_EVENTS:
            self._frames.popitem(last=False)
        return frame

    def publication(self, event: Shout, patterns: tuple[str, ...], *, is_shout: bool) -> Frame:
        """Return the frame for a shout that matches a page's subscription ``patterns``. With ``is_shout``, the page is
        also a member of the group, and gets the shout as an ordinary event, too."""
        key = (id(event), patterns, is_shout)
        known = self._publications.get(key)
        if known is None:
            frame = _encode(event, patterns=patterns, type="shout" if is_shout else "publication")
            known = self._publications[key] = event, frame
            if len(self._publications) > _MAX_CACHED_EVENTS:
                self._publications.popitem(last=False)
        return known[1]

    def peer(self, peer: Peer | Enter, groups: list[str]) -> Frame:
        """Return the ``enter`` frame that describes a peer. ``groups`` are those groups of the peer that the page may
        see. The frame's field ``time`` is the time at which it was encoded for the first page."""
        uuid = peer.peer if isinstance(peer, Enter) else peer.uuid
        key = (uuid, peer.name, peer.address, peer.via, *groups, *peer.headers.items())
        frame = self._peers.get(key)
        if frame is None:
            frame = self._peers[key] = _encode_peer(peer, groups)
            if len(self._peers) > _MAX_CACHED_PEERS:
                self._peers.popitem(last=False)
        return frame


def _encode(event: Event, **fields: object) -> Frame:
    record = event_record(event)
    if not isinstance(event, (Whisper, Shout)):
        return encode_frame(record)
    record["type"] = "shout" if isinstance(event, Shout) else "whisper"  # also if it is reliable, durable or late
    record.pop("content", None)
    record.pop("content_base64", None)
    return encode_frame({**record, **fields}, plain_frames(event.content))


def _encode_peer(peer: Peer | Enter, groups: list[str]) -> Frame:
    uuid = peer.peer if isinstance(peer, Enter) else peer.uuid
    record: Record = {"type": "enter", "time": timestamp(), "peer": uuid, "name": peer.name, "address": peer.address}
    if peer.via is not None:
        record["via"] = peer.via
    return encode_frame({**record, "headers": shown_headers(peer.headers), "groups": groups})
