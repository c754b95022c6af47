"""The partnerships of one copy. Both sides of each begin and end their exchange together."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from zyre.core.timers import NEVER
from zyre.identity import PeerId
from zyre.services.tree.routes import Copy
from zyre.services.tree.wire import ANSWER, ASKS, KEEP, OPEN, Branch

__all__ = ["NOTHING", "Link", "Links"]

NOTHING: Final = Branch()
#: Seconds after which a partner that does not answer is dropped, unless this node has chosen it. It has another parent
#: by then.
_GIVEN_UP: Final = 30.0


@dataclass(slots=True, eq=False)
class Link:
    """One partnership. It is a *branch* if one side has chosen the other, and otherwise belongs to a mesh."""

    peer: PeerId
    is_chosen: bool = False
    heard: Branch = NOTHING
    told: Branch = NOTHING
    owed: int = 0
    """ASKS and ANSWER for the next message."""
    asked_at: float = NEVER
    """The time of the oldest ASKS without an answer."""
    late_until: float = -NEVER

    @property
    def is_branch(self) -> bool:
        return self.is_chosen or bool(self.heard.flags & KEEP)


class Links:
    """Tells a copy of its partners."""

    def __init__(self, copy: Copy, send: Callable[[PeerId, Branch], None]) -> None:
        self._copy, self._send = copy, send
        self.all: dict[PeerId, Link] = {}
        self.branches: dict[PeerId, Link] = {}

    def works(self, link: Link, now: float) -> bool:
        return link.asked_at == NEVER and now >= link.late_until and self._copy.has_partner(link.peer)

    def choose(self, peer: PeerId, now: float) -> None:
        """Make a branch, or ask again if it has no answer."""
        if (link := self.all.get(peer)) is None:
            link = self.all[peer] = self.branches[peer] = Link(peer, is_chosen=True, owed=ASKS, asked_at=now)
            self.tell(link, NOTHING)  # first, because the peer accepts the greeting only from a partner
            self._copy.enter(peer, now)
        elif not link.is_chosen or link.asked_at != NEVER:
            link.is_chosen, self.branches[peer] = True, link
            self.repeat(link, now)

    def release(self, link: Link, now: float) -> None:
        """End a partnership, unless the partner has chosen it."""
        link.is_chosen = False
        if not link.is_branch:
            self.part(link.peer, now)

    def part(self, peer: PeerId, now: float) -> None:
        """End or refuse a partnership, and tell the peer."""
        self._copy.doubt(peer)
        self.drop(peer, now)
        self._send(peer, NOTHING)

    def drop(self, peer: PeerId, now: float) -> None:
        self.branches.pop(peer, None)
        if self.all.pop(peer, None) is not None:
            self._copy.leave(peer, now)

    def repeat(self, link: Link, now: float) -> None:
        """Compare the copies again, because messages may be lost."""
        if not link.is_chosen and now >= link.asked_at + _GIVEN_UP:
            self.part(link.peer, now)
            return
        self._copy.greet(link.peer, now)
        if link.is_branch:
            link.owed, link.asked_at = link.owed | ASKS, min(link.asked_at, now)

    def receive(self, peer: PeerId, branch: Branch, now: float) -> None:
        """Process a message with OPEN."""
        link = self.all.get(peer) or Link(peer)
        link.heard = branch
        if not link.is_branch or (peer not in self.all and not branch.flags & ASKS):
            self.part(peer, now)
            return
        is_new = peer not in self.all
        self.all[peer] = self.branches[peer] = link
        if branch.flags & ANSWER:
            link.asked_at = NEVER
        if branch.flags & ASKS:
            link.owed |= ANSWER | ASKS * (link.asked_at != NEVER)  # the own question may be lost
            (self._copy.enter if is_new else self._copy.greet)(peer, now)

    def tell(self, link: Link, news: Branch) -> None:
        """Send a message, unless the partner knows its content."""
        branch = Branch(news.flags & ~KEEP | OPEN | KEEP * link.is_chosen, news.wave, news.members)
        if link.owed or branch != link.told:
            self._send(link.peer, branch._replace(flags=branch.flags | link.owed))
            link.told, link.owed = branch, 0
