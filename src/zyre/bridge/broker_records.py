"""Encodes what bridges exchange through a message broker: descriptions of peers, and messages with several frames."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Collection, Mapping
from operator import index
from typing import Any, NamedTuple

from zyre.bridge.route import MAX_HOPS, claim_of, route_of
from zyre.bridge.wire import FarPeer
from zyre.errors import ZyreError
from zyre.identity import PeerId
from zyre.valid_names import check_group, check_name
from zyre.version import PROTOCOL
from zyre.wire.guests import BROKER, NO_NODE_HEADER

__all__ = ["Labels", "PeerRecord", "join_frames", "read_identity", "split_frames"]

_IDENTITY = re.compile(r"([0-9a-f]{16}) ([0-9A-F]{32})")


class Labels(NamedTuple):
    """The names of the fields that a bridge adds to each message on the broker."""

    sender: str
    """The field with the sender's UUID."""
    number: str
    """The field with the bridge's sequence number on the topic; see Numbering."""
    frames: str
    """The field with the sizes of the frames, if there are several."""
    identity: str
    """The field with the sender's own message number, which is the same on every path and so reveals duplicates,
    followed by the UUID of the broker's guest."""


class PeerRecord(NamedTuple):
    """The description of a peer, which a bridge publishes on the broker."""

    uuid: PeerId
    name: str
    groups: frozenset[str]
    headers: Mapping[str, str]
    bridge: str
    """UUID of the node that runs the bridge."""
    guest: str = ""
    """UUID of the guest that stands for the broker in the cluster of the bridge; see ``BrokerBridge._meet``."""
    has_same_uuid: bool = False
    """Whether the peer keeps its uuid across restarts. This isn't published, so it is always False in descriptions from
    other bridges."""
    protocol: int = PROTOCOL
    """The number of zyre's protocol at the bridge that has published the description."""

    @property
    def route(self) -> tuple[str, ...]:
        return route_of(self.headers)

    @property
    def rank(self) -> tuple[int, bool, str]:
        """If several bridges describe the same peer, the description with the greatest rank is used. The shorter route
        ranks higher."""
        return claim_of(self.route), NO_NODE_HEADER not in self.headers, self.bridge

    def far_peer(self) -> FarPeer:
        headers = {**self.headers, NO_NODE_HEADER: BROKER}
        return FarPeer(0, self.uuid, self.name, headers, tuple(sorted(self.groups)), (*self.route, self.bridge))

    def fields(self) -> dict[str, Any]:
        """Return the description as values for JSON, without the UUIDs of the peer, the bridge and the guest."""
        return {"name": self.name, "groups": sorted(self.groups), "headers": dict(self.headers), "protocol": PROTOCOL}

    @classmethod
    def read(cls, uuid: object, fields: Any, bridge: object, admits: Callable[[str], bool]) -> PeerRecord | None:
        """Read a description from JSON. Groups that ``admits`` refuses are left out. Returns None if the fields are
        invalid: any program can publish on a broker."""
        try:
            groups = frozenset(filter(admits, map(check_group, fields["groups"])))
            headers = {str(name): str(value) for name, value in dict(fields["headers"]).items()}
            for name, value in headers.items():  # raise for texts that cannot be sent to nodes
                check_name(name)
                value.encode()
            if len([PeerId.parse(step) for step in route_of(headers)]) > 2 * MAX_HOPS:
                return None
            known = PeerId.parse(uuid), check_name(fields["name"]), groups, headers, PeerId.parse(bridge)
            return cls(*known, str(fields.get("guest", "")), protocol=index(fields.get("protocol", 0)))
        except ValueError, TypeError, KeyError, ZyreError:
            return None

    def encode(self) -> str:
        """Return the description as a JSON text, with the UUIDs of the bridge and its guest."""
        return json.dumps({**self.fields(), "bridge": self.bridge, "guest": self.guest, "state": "online"})

    @classmethod
    def decode(cls, uuid: str, payload: bytes, admits: Callable[[str], bool]) -> PeerRecord | None:
        """Decode a text that ``encode`` has returned. Groups that ``admits`` refuses are left out. Returns None if
        the text is invalid."""
        try:
            fields = json.loads(payload)
            return cls.read(uuid, fields, fields["bridge"], admits)
        except ValueError, TypeError, KeyError, RecursionError:
            return None


def read_identity(text: str) -> tuple[int, str]:
    """Return the message number and the guest's UUID from the field ``Labels.identity``. Devices don't send this
    field; the result is then ``(0, "")``."""
    found = _IDENTITY.match(text)
    return (int(found[1], 16), found[2]) if found else (0, "")


def join_frames(frames: Collection[bytes]) -> tuple[bytes, str]:
    """Return the payload for a message, and the sizes of its frames as a text. The text is empty for a single
    frame."""
    return b"".join(frames), "" if len(frames) == 1 else ",".join(str(len(frame)) for frame in frames)


def split_frames(payload: bytes, sizes: str) -> tuple[bytes, ...]:
    """Divide a payload into frames with these sizes. If the sizes are missing or wrong, the payload is one
    frame."""
    try:
        lengths = [int(size) for size in sizes.split(",")]
    except ValueError:
        return (payload,)
    if min(lengths) < 0 or sum(lengths) != len(payload):
        return (payload,)
    frames, start = [], 0
    for length in lengths:
        frames.append(payload[start : start + length])
        start += length
    return tuple(frames)
