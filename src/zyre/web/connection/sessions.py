"""All sessions of a site, one for each web page that has joined the cluster. Decides whether a page finds room, and
which name it gets."""

from __future__ import annotations

import hashlib
import logging
import re
import unicodedata
from collections.abc import Callable, Iterable, Iterator
from itertools import chain, count
from typing import Final, NamedTuple

from zyre.errors import DecodeError
from zyre.identity import PeerId
from zyre.web.access.grants import NotAdmitted
from zyre.web.access.invitation import EVERY_GROUP, Invitation
from zyre.web.connection.session import Session
from zyre.web.frames import Record, number_field, text_field
from zyre.wire.extensions import application_headers

__all__ = ["NO_NAME", "Hello", "Sessions", "guest_uuid", "read_hello"]

#: The name of a page that gives none.
NO_NAME: Final = "guest"
_SECRET: Final = re.compile(r"[0-9a-f]{32}\Z")
#: Largest number of characters in the name under which a page joins. Longer names would break the layout of pages that
#: show them.
_LONGEST_NAME: Final = 40
_MOST_HEADERS: Final = 16
_log = logging.getLogger("zyre")


def guest_uuid(secret: str) -> PeerId:
    """Return the identity of a page in the cluster. It is a hash of the secret, so every node that serves the site
    calculates the same identity, but peers cannot calculate the secret."""
    return PeerId.parse(hashlib.sha256(b"zyre guest " + secret.encode()).digest()[:16])


class Hello(NamedTuple):
    """The first frame that a web page sends over its WebSocket. With it, the page asks to join the cluster."""

    secret: str
    """128 random bits that the browser stores. With them, a page that returns gets its former identity. Peers never see
    this secret."""
    page: str
    """A text that is different each time the page is loaded."""
    key: str
    name: str
    groups: tuple[str, ...]
    """Groups to join. If there are none, the page joins all groups that its link permits."""
    headers: dict[str, str]
    seen: int
    tab: str = ""
    """Tells the tabs of one browser apart. They are one guest, but each has a session of its own."""
    color: int = -1
    """The number of the colour that the guest had before, or -1."""
    since: float = 0.0
    """The cluster's time at which this page has first joined, at any node; 0 for a new page."""
    prefix: str = ""
    """The path of the page below a home page, such as "/vote". It comes from the address of the WebSocket."""
    browser: str = ""
    """See ``Holder``. It comes from the request for the WebSocket."""

    @property
    def uuid(self) -> PeerId:
        """Identity of the page in the cluster."""
        return guest_uuid(self.secret)


def read_hello(record: Record) -> Hello:
    """Check the first frame of a page. Raises DecodeError."""
    secret, seen = text_field(record, "guest"), record.get("seen", 0)
    groups, headers = record.get("groups", []), record.get("headers", {})
    if record.get("type") != "hello" or not _SECRET.match(secret) or type(seen) is not int:
        raise DecodeError("the first frame of a page is not a hello with 32 hexadecimal digits as guest")
    if not isinstance(groups, list) or not all(isinstance(group, str) for group in groups):
        raise DecodeError("the groups in a hello are not a list of texts")
    if not isinstance(headers, dict) or not all(isinstance(value, str) for value in headers.values()):
        raise DecodeError("the headers in a hello are not texts")
    if len(headers) > _MOST_HEADERS:
        raise DecodeError(f"a guest has at most {_MOST_HEADERS} headers")
    name = tidy_name(text_field(record, "name", ""))
    page, key = text_field(record, "page", ""), text_field(record, "key", "")
    hello = Hello(secret, page, key, name, tuple(groups), application_headers(headers), seen)
    color, since = number_field(record, "color", -1), number_field(record, "since", 0)
    return hello._replace(tab=text_field(record, "tab", "")[:_LONGEST_NAME], color=int(color), since=since)


def tidy_name(name: str) -> str:
    """Return the name under which a page joins: ``name`` without control characters and repeated spaces, cut to 40
    characters."""
    kept = "".join(" " if char.isspace() else char for char in name if char.isspace() or _is_shown(char))
    return " ".join(kept.split())[:_LONGEST_NAME].strip() or NO_NAME


def _is_shown(char: str) -> bool:
    """Whether a character may be in a name. Control characters may not, nor may marks that reverse the text around
    them."""
    return unicodedata.category(char) not in ("Cc", "Cf", "Cs", "Co", "Cn") or char == "\u200d"  # it joins emoji


class Sessions:
    """The sessions of all web pages that have joined."""

    def __init__(self) -> None:
        self._sessions: dict[Session, None] = {}
        self._has_warned = False

    def __iter__(self) -> Iterator[Session]:
        return iter(tuple(self._sessions))

    def __len__(self) -> int:
        """Return the number of guests."""
        return len({session.guest.uuid for session in self})

    def enter(
        self, hello: Hello, invitation: Invitation, taken: Iterable[str], make: Callable[[str, frozenset[str]], Session]
    ) -> Session:
        """Let a page join: create its session by calling ``make`` with the page's name and groups. Raises NotAdmitted
        if its invitation does not permit this."""
        for group in hello.groups:
            if not invitation.permits(group):
                self._warn(group[:_LONGEST_NAME])
                raise NotAdmitted(f"This link does not include the group {group}.")
        present = {session.guest.uuid for session in self._sessions if session.invitation.key == invitation.key}
        if len(present - {hello.uuid}) >= invitation.guests:
            raise NotAdmitted(f"All {invitation.guests} places are taken. Try again when another guest has left.")
        groups = frozenset(hello.groups) or invitation.groups - {EVERY_GROUP}
        session = make(free_name(hello.name, set(taken)), groups)
        self._sessions[session] = None
        return session

    def _warn(self, group: str) -> None:
        """Log once why a page was refused. The developer of the page may have no other hint, because phones show no
        console."""
        if not self._has_warned:
            self._has_warned = True
            _log.warning(
                "refused a page: its link lacks the group %r; serve it with groups=[%r] or --group", group, group
            )

    def remove(self, session: Session) -> None:
        """Forget a session."""
        self._sessions.pop(session, None)


def free_name(name: str, taken: set[str]) -> str:
    """Return ``name`` if no peer has it, in any case of its letters. Otherwise add a number, as in "Mia 2"."""
    folded = {other.casefold() for other in taken}
    wishes = chain([name], (f"{name} {number}" for number in count(2)))
    return next(wish for wish in wishes if wish.casefold() not in folded)
