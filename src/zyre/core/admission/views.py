"""Decides which of this node's groups and headers each peer may see.

What the program itself announces is public. A group or header of a service would reveal the name of a folder, a state
or a function, so a peer sees it only if ``Trust.admits`` the peer to that item.

Peers with equal rights share a ``View``. To each of them, this node looks like one that has only the groups and headers
of that view.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import TYPE_CHECKING, Final

from zyre.core.admission.trust import Item, Trust
from zyre.core.peers.groups import STATUS_MODULUS, Groups
from zyre.wire.roster import USES_HEADER

if TYPE_CHECKING:
    from zyre.core.peers.peer import PeerRecord
    from zyre.security.grants import Grantee

__all__ = ["PROGRAM", "STRANGERS", "View", "Views"]

#: The user of a group that the program itself has joined. Other users are the names of services.
PROGRAM: Final = ""


class View:
    """What this node has announced to the peers with these rights."""

    __slots__ = ("groups", "paired", "paired_for", "restricted_headers", "status")

    def __init__(self, paired: bool, paired_for: frozenset[str] = frozenset()) -> None:
        self.paired, self.paired_for = paired, paired_for
        self.groups: dict[str, None] = {}
        """The visible groups, in the order in which they were announced."""
        self.status = 0
        """How often ``groups`` has changed, modulo 256. HELLO, JOIN and LEAVE contain it. libzyre aborts its process at
        a wrong value, so a change of a hidden group must not count."""
        self.restricted_headers: set[str] = set()
        """The restricted headers that these peers have ever seen."""

    def show(self, group: str, is_visible: bool) -> bool:
        """Add or remove a group. Returns whether that is a change."""
        if is_visible == (group in self.groups):
            return False
        if is_visible:
            self.groups[group] = None
        else:
            del self.groups[group]
        self.status = (self.status + 1) % STATUS_MODULUS
        return True

    def leave_statuses(self, groups: Iterable[str]) -> Iterator[tuple[str, int]]:
        """For each of ``groups`` that is visible: its name, and the status for a LEAVE message.

        Used when the node stops, so ``status`` itself does not change.
        """
        for number, group in enumerate((group for group in groups if group in self.groups), 1):
            yield group, (self.status + number) % STATUS_MODULUS


#: Stands for any stranger in a question to ``Trust.admits``.
STRANGERS: Final = View(paired=False)


class Views:
    """Who uses each of this node's groups, and the views that follow from that."""

    __slots__ = ("_groups", "_header_items", "_paired", "_trust", "_unpaired", "_users")

    def __init__(self, groups: Groups, trust: Trust) -> None:
        self._groups, self._trust = groups, trust
        self._users: dict[str, set[tuple[str, Item | None]]] = {}
        """For each group: its users, each with the item for which it needs the group, or None if anybody may know."""
        self._header_items: dict[str, tuple[str, str | None]] = {USES_HEADER: ("", "")}
        self._paired = View(paired=True)
        self._unpaired = {frozenset[str](): View(paired=False)}
        """The views of strangers and friends, by ``paired_for``."""

    def of(self, record: PeerRecord) -> View:
        if record.paired:
            return self._paired
        view = self._unpaired.get(record.paired_for)
        if view is None:
            view = self._unpaired[record.paired_for] = View(False, record.paired_for)
            for group in self._groups.own:
                view.show(group, not self.hides(view, group))
        return view

    def may_know_hosts(self, peer: Grantee) -> bool:
        """Whether a peer may see the host in a name such as "share@desk". A friend has learned it when it paired."""
        return self._trust.admits(peer) or bool(peer.paired_for)

    # -- groups ----------------------------------------------------------------------------------------------------

    def use(self, group: str, user: str, item: Item | None) -> None:
        self._users.setdefault(group, set()).add((user, item))

    def release(self, group: str, user: str) -> None:
        if rest := {use for use in self._users.pop(group, ()) if use[0] != user}:
            self._users[group] = rest

    def is_used(self, group: str) -> bool:
        return group in self._users

    def has_program_joined(self, group: str) -> bool:
        return (PROGRAM, None) in self._users.get(group, ())

    def hides(self, peer: Grantee, group: str) -> bool:
        """Whether a peer must not learn that this node uses a group."""
        if group in self._groups.private:
            return self._groups.excludes(peer, group)
        if peer.paired:
            return False
        users = self._users.get(group)
        return users is not None and not any(item is None or self._trust.admits(peer, *item) for _, item in users)

    def accepts(self, record: Grantee, group: str) -> bool:
        """Whether to deliver a peer's shout. One to a hidden group is delivered only to a program with a matching
        pattern, and never if the group is private."""
        if not self.hides(record, group):
            return True
        return group not in self._groups.private and bool(self._groups.own_patterns.of(group))

    def update(self, group: str) -> list[View]:
        """Apply a change of a group's membership, users or rights. Returns the views that have changed."""
        is_member = group in self._groups.own
        views = (self._paired, *self._unpaired.values())
        return [view for view in views if view.show(group, is_member and not self.hides(view, group))]

    # -- headers ---------------------------------------------------------------------------------------------------

    def restrict_header(self, name: str, kind: str, item: str | None) -> None:
        """See ``Host.restrict_header``."""
        self._header_items[name] = kind, item

    def headers_about(self, kind: str) -> list[str]:
        """The restricted headers that depend on items of this kind."""
        return [name for name, item in self._header_items.items() if item[0] == kind]

    def may_know_header(self, view: View, name: str) -> bool:
        """Whether the peers of a view may be told that a header is gone."""
        return view.paired or name not in self._header_items or name in view.restricted_headers

    def visible_headers(self, view: View, headers: Mapping[str, str]) -> Mapping[str, str]:
        """The part of ``headers`` that the peers of a view may see."""
        if view.paired:
            return headers
        visible = dict(headers)
        for name in self._header_items.keys() & headers.keys():
            kind, item = self._header_items[name]
            if item is None:
                visible[name] = " ".join(word for word in headers[name].split() if self._trust.admits(view, kind, word))
            if visible[name] if item is None else self._trust.admits(view, kind, item):
                view.restricted_headers.add(name)
            else:
                del visible[name]
        return visible
