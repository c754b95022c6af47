"""The methods of one guest of this node."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any

from zyre.events import Event
from zyre.identity import PeerId
from zyre.payload import Codec, encode_content
from zyre.roster import Roster
from zyre.support.frozen_dict import FrozenDict
from zyre.support.plain_text import safe
from zyre.valid_names import check_group, check_header

if TYPE_CHECKING:
    from zyre.guests.service import Guests

__all__ = ["Guest"]


class Guest:
    """A participant without a node, such as a browser page, which this node represents; see ``Guests.add``. No method
    waits, and any thread may call them.

    ``is_here`` becomes False when the guest is removed, when another node takes it over, or when the node stops. Then
    messages are not sent, and changes have no effect.
    """

    def __init__(
        self,
        guests: Guests,
        uuid: PeerId,
        name: str,
        headers: Mapping[str, str],
        groups: frozenset[str],
        claim: int,
        on_event: Callable[[Event], object] | None,
    ) -> None:
        self.uuid = uuid
        self.name = name
        self.headers: Mapping[str, str] = FrozenDict(dict(headers))
        self.groups = groups
        self.claim = claim
        """Time at which the guest was added, in nanoseconds since 1970. If several nodes have the guest, the one with
        the latest time represents it."""
        self.on_event = on_event
        """Called in a background thread with each event."""
        self.is_here = True
        self._guests = guests
        self._json_mark: str | None = None
        self._is_vouched = True

    def join(self, group: str) -> None:
        """Join a group. Raises InvalidName, and UsageError if the guest is in too many groups."""
        self._guests.change(self, joined={check_group(group)})

    def leave(self, group: str) -> None:
        """Leave a group. Raises InvalidName."""
        self._guests.change(self, left={check_group(group)})

    def set_header(self, name: str, value: str) -> None:
        """Set a header, which all peers see. Raises InvalidName, and UsageError if the headers become too long."""
        self._guests.change(self, headers=[check_header(name, value, self._guests.limits.header_value)])

    def _check_name(self, peer: PeerId, service: str) -> None:
        """Check a request to a peer that the guest has given by its name. Raises UsageError."""
        self._guests._check_name(peer, service)

    def whisper(self, peer: object, *frames: Any, codec: str | Codec | None = None) -> bool:
        """Send a message to one peer, which may be given by its UUID or by the name of a node or guest.

        Returns False if there is no such peer, or if its queue is full. For nodes of other implementations, the message
        seems to come from this node, which also gets their answers. Raises InvalidPeer, InvalidFrame.
        """
        return self._guests.whisper(self, peer, encode_content(frames, codec))

    def shout(self, group: str, *frames: Any, codec: str | Codec | None = None) -> int:
        """Send a message to all others in a group. Returns the number of nodes and guests that get it. Raises
        InvalidName, InvalidFrame."""
        return self._guests.shout(self, check_group(group), encode_content(frames, codec))

    @property
    def peers(self) -> Roster:
        """All nodes, including the one that represents this guest, and all other guests."""
        return self._guests.peers_of(self)

    def remove(self) -> None:
        """Leave the network. All peers get an Exit event. A second call does nothing."""
        self._guests.remove(self)

    def __repr__(self) -> str:
        return f"<Guest {safe(self.name)} {self.uuid.short}>"
