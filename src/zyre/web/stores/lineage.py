"""After ``zyre web --fresh``, keeps the old data on other computers from merging with the new data. Nothing is deleted.

Each fresh start creates a random id, a *mark*, and *ends* the marks that the site had before. When two sites discover
each other, they adopt each other's marks and share their data, unless one is *superseded*. A site is superseded if the
other has ended one of its marks, or has marks while it has none. A superseded site without data replaces its marks with
the newer ones. A superseded site with data stays apart. No clock is involved.

Sites that stay apart exchange no states, logs, documents or lists of people, even after restarts. Ordinary messages
still pass. If two sites have each started fresh without having met since, neither is superseded, and they share their
data.

Ordinary programs, including ``serve`` and the ready pages, have no marks, and could carry old data to the fresh site.
So once a paired computer has started fresh, a superseded site shares its data with no further programs. The block ends
when the site restarts without finding the fresh site. A program that was admitted earlier still carries data both ways.
"""

from __future__ import annotations

import json
import logging
import secrets
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import Any, Final, NamedTuple

from zyre.identity import PeerId
from zyre.roster import Roster
from zyre.services.circles import Circles
from zyre.support.disk.checked_text import read_or_give_up, write_checked

__all__ = ["HEADER", "Claim", "Lineage", "read_claim", "write_claim"]

#: The header that identifies a node with a lineage. We use a header because it arrives before any data does, whereas
#: the claim could be overtaken by the messages of other services.
HEADER: Final = "X-WEB-LINEAGE"
_TITLE: Final = "zyre lineage 1"
#: Maximum number of marks, ended marks, names and remembered sites. It equals the maximum number of stores of a site.
_MAX_ITEMS: Final = 1000
#: Characters of a mark.
_MARK_CHARS: Final = 16

_log = logging.getLogger("zyre")


class Claim(NamedTuple):
    """What a site announces about the origin of its data. ``ended`` lists its former marks, oldest first, and ``names``
    its groups and documents."""

    marks: frozenset[str] = frozenset()
    ended: tuple[str, ...] = ()
    names: frozenset[str] = frozenset()
    has_data: bool = False
    has_begun: bool = False
    """Whether the site has started fresh itself, and has not only taken the marks of another one."""

    def renewed(self) -> Claim:
        """Return the claim after a fresh start."""
        ended = (*self.ended, *sorted(self.marks))[-_MAX_ITEMS:]
        return Claim(frozenset({secrets.token_hex(_MARK_CHARS // 2)}), ended, has_begun=True)

    def supersedes(self, other: Claim) -> bool:
        """Whether the data of the other site is from before a fresh start of this one."""
        return not other.marks.isdisjoint(self.ended) if other.marks else bool(self.marks)

    def agrees(self, other: Claim) -> bool:
        """Whether both sites share their data."""
        is_related = self.marks == other.marks or not self.marks.isdisjoint(other.marks)
        return is_related and not self.supersedes(other) and not other.supersedes(self)

    def joined(self, other: Claim) -> Claim:
        """Return this claim with the marks of another site."""
        marks = frozenset(sorted(other.marks if other.supersedes(self) else self.marks | other.marks)[:_MAX_ITEMS])
        ended = tuple(dict.fromkeys((*other.ended, *self.ended)))[-_MAX_ITEMS:]
        has_begun = self.has_begun and not other.supersedes(self)
        return self if marks == self.marks else self._replace(marks=marks, ended=ended, has_begun=has_begun)

    def origin(self) -> dict[str, Any]:
        """Return the part of ``record`` that outlasts a run."""
        return {"marks": sorted(self.marks), "ended": self.ended, "begun": self.has_begun}

    def record(self) -> dict[str, Any]:
        """Return the claim as a JSON object."""
        return self.origin() | {"names": sorted(self.names), "data": self.has_data}

    @classmethod
    def from_record(cls, record: Mapping[str, Any]) -> Claim:
        """Decode the result of ``record``. Raises TypeError."""
        marks, ended = ([str(mark)[:_MARK_CHARS] for mark in record.get(field, ())] for field in ("marks", "ended"))
        names = [str(name) for name in record.get("names", ())]
        rest = bool(record.get("data")), bool(record.get("begun"))
        return cls(frozenset(marks[:_MAX_ITEMS]), tuple(ended[-_MAX_ITEMS:]), frozenset(names[:_MAX_ITEMS]), *rest)


def read_claim(path: Path) -> Claim:
    """Return the stored marks. A site that has never met a fresh start has no file. Raises OSError."""
    loss, remedy = "this site counts as older than every --fresh", "To share again, start it with --fresh"
    return Claim.from_record(json.loads(read_or_give_up(path, _TITLE, loss=loss, remedy=remedy) or "{}"))


def write_claim(path: Path, claim: Claim) -> None:
    """Store the marks of a claim. Raises OSError."""
    write_checked(path, _TITLE, json.dumps(claim.origin()))


class Lineage:
    """Decides with which peers a site shares its data, and stores the site's marks in ``path``. ``report`` prints a
    notice, like ``SiteRules.report``. ``is_own`` tells whether a peer's fresh start may close our data to programs.

    Any thread may call ``admits``. All other methods need the lock of the gateway's state machine.
    """

    def __init__(
        self,
        claim: Claim,
        path: Path | None,
        circles: Circles,
        roster: Callable[[], Roster],
        report: Callable[[str, str, str], None],
        is_own: Callable[[PeerId], bool],
    ) -> None:
        self.claim, self._is_own = claim, is_own
        self.others: dict[PeerId, Claim | None] = {}
        """The present sites; None until a site has sent its claim."""
        self._path, self._circles, self._roster, self._report = path, circles, roster, report
        self._stored = claim.marks
        self._is_in_use = False
        self._verdicts: dict[PeerId, bool] = {}
        """For each site, whether we share data with it. An entry stays after its peer has left, because other services
        may still have messages from that peer to process."""
        self._programs: dict[str, frozenset[PeerId]] = {}
        """For each group or document that a newer site of our owner uses: the programs that remain admitted, because
        they may have our data already. An entry lasts for the whole run, because a newer site that disappears may only
        be restarting."""
        self._reported: set[str] = set()

    def admits(self, name: str, peer: PeerId) -> bool:
        """Whether this node may exchange the content of a group or a document with a peer."""
        if (verdict := self._verdicts.get(peer)) is not None:
            return verdict
        return not self._is_site(peer) and (name not in self._programs or peer in self._programs[name])

    def _is_site(self, peer: PeerId) -> bool:
        known = self._roster().get(peer)
        return known is not None and HEADER in known.headers

    def enter(self, peer: PeerId) -> None:
        """Record a new peer. If it is a site, it gets no data until its claim has arrived."""
        if self._is_site(peer):
            self.others[peer] = None
            self._decide(peer, is_admitted=False)
        if len(self._verdicts) > _MAX_ITEMS + len(self.others):
            self._verdicts = {peer: verdict for peer, verdict in self._verdicts.items() if peer in self.others}

    def note(self, names: Iterable[str], is_open: bool, has_data: bool) -> None:
        """Add groups or documents of the site. Call it with ``is_open`` before their content is opened."""
        self._is_in_use |= is_open
        self.claim = self.claim._replace(names=self.claim.names.union(names), has_data=self.claim.has_data or has_data)

    def settle(self) -> bool:
        """Adopt the marks of compatible sites, and decide for each site whether we share data with it. Returns whether
        a decision has changed."""
        before = self._verdicts.copy()
        claims = {peer: claim for peer, claim in self.others.items() if claim is not None}
        related = {peer: claim for peer, claim in claims.items() if claim.names & self.claim.names}
        if self._is_in_use and any(claim.has_data and self._verdicts[peer] for peer, claim in related.items()):
            self.claim = self.claim._replace(has_data=True)  # the other site's data may already be in flight to us
        self._join(list(related.values()))
        self._store()
        for peer, claim in claims.items():
            if self.claim.has_data and claim.supersedes(self.claim) and claim.has_begun and self._is_own(peer):
                self._withhold(claim.names)
            self._decide(peer, self.claim.agrees(claim))
            if peer in related:
                self._explain(peer, claim)
        return self._verdicts != before

    def _join(self, claims: list[Claim]) -> None:
        if self.claim.has_data and any(claim.supersedes(self.claim) for claim in claims):
            return
        for claim in claims:
            if not claim.marks <= self.claim.marks and not any(one.supersedes(claim) for one in (self.claim, *claims)):
                self.claim = self.claim.joined(claim)

    def _store(self) -> None:
        # A site that has not used any data does not store the marks that it has adopted. Otherwise, starting it with
        # --fresh a moment later would end those marks, and supersede the site that they came from.
        is_involved = self._is_in_use or self.claim.has_data or bool(self._stored & self.claim.marks)
        if self._path is None or self.claim.marks == self._stored or not is_involved:
            return
        self._stored = self.claim.marks
        try:
            write_claim(self._path, self.claim)
        except OSError as error:
            _log.warning("%s cannot be written (%s): a restart may part this site", self._path, error.strerror)

    def _withhold(self, names: frozenset[str]) -> None:
        present = frozenset(peer.uuid for peer in self._roster() if self._is_in_use)
        for name in names:
            if name in self.claim.names or len(self._programs) < _MAX_ITEMS:
                self._programs.setdefault(name, present)

    def _decide(self, peer: PeerId, is_admitted: bool) -> None:
        before, self._verdicts[peer] = self._verdicts.get(peer, False), is_admitted
        if before != is_admitted:
            for name in self.claim.names:
                self._circles.announce(name, peer)

    def _explain(self, peer: PeerId, claim: Claim) -> None:
        known = self._roster().get(peer)
        name = peer.short if known is None else known.name
        if claim.has_data and self.claim.supersedes(claim):
            sentence = f"{name} has data from before --fresh, and stays apart until it starts with --fresh, too."
        elif self.claim.has_data and claim.supersedes(self.claim):
            sentence = f"{name} has begun again, so this site keeps its data from it"
            if self._programs.keys().isdisjoint(claim.names):
                sentence += ". A program that meets both merges their data."
            else:
                sentence += " and, until a restart, from new programs."
            sentence += " To delete that data and join, start with --fresh."
        else:
            return
        if sentence not in self._reported and len(self._reported) < _MAX_ITEMS:
            self._reported.add(sentence)
            self._report("apart", sentence, name)
