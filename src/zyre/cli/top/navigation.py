"""The state of the screen: what the user has selected, filtered, sorted and opened.

table of nodes ──Enter──> one node          Escape leads back
    ^   │ g
    │   v
table of groups ──Enter──> table of nodes with the group as the filter
"""

from __future__ import annotations

from collections.abc import Sequence
from enum import Enum, auto
from typing import Final

from zyre.cli.top.columns import GROUP_COLUMNS, SORTS, GroupEntry, groups_of, node_columns
from zyre.cli.top.details import details
from zyre.cli.top.entries import Entry, left_out, short, size
from zyre.cli.top.lines import Column, Line, Piece, fit, heading, layout, paragraph, row, sentence
from zyre.identity import PeerId
from zyre.support.plain_text import counted

__all__ = ["Overview", "View"]


#: Maximum length of the filter text, in characters.
_MAX_FILTER_CHARS: Final = 60


class View(Enum):
    NODES = auto()
    GROUPS = auto()
    NODE = auto()


_KEYS: Final = {
    View.NODES: "/ filter  Up Down  Enter open  l logs  d doctor  s sort  g groups  q quit",
    View.GROUPS: "Up Down select  Enter its nodes  g nodes  q quit",
    View.NODE: "Up Down scroll  l logs  d doctor  Escape back  q quit",
}
#: Keys that run another command for the selected node.
_COMMANDS: Final = {"l": "logs", "d": "doctor"}
_MOVES: Final = {"up": -1, "down": 1, "k": -1, "j": 1}


class Overview:
    """The content of the screen. ``press`` processes a key, and ``lines`` returns the lines.

    ``own`` is the UUID and the name of the node that ``zyre top`` itself runs. It is not in the table, but it appears
    in the other nodes' lists of connections, which need its name.
    """

    def __init__(self, own: tuple[PeerId, str] | None = None) -> None:
        self._own = dict([own] if own else ())
        self.view = View.NODES
        self.is_over = False
        """Whether the user has ended the program."""
        self.opened: PeerId | None = None
        """The node that the user has opened: the page NODE shows it."""
        self.filter = ""
        self._group = ""
        """The group that the user has opened: the table shows only its members. Its name is also the ``filter``. If the
        user changes the filter, no group is open any more."""
        self.sort = "NAME"
        self.news = ""
        """A sentence about the last change, such as a node that has crashed."""
        self.refusal = ""
        """Why a node was refused. This is shown while the table has no nodes."""
        self.command: tuple[str, Entry] | None = None
        """The command that the user has chosen for a node, ``logs`` or ``doctor``, with that node. The caller runs the
        command, and sets this attribute back to None.
        """
        self.is_partial = False
        """Whether the cluster is so large that only the nodes from ``wanted`` are asked for their counters."""
        self._is_untouched = True
        self._is_typing = False
        self.entries: list[Entry] = []
        """The nodes in the table, in its order."""
        self._groups: list[GroupEntry] = []
        self._last_opened: Entry | None = None
        self._selected: dict[View, object] = {}
        """The selected node or group on each page. It stays selected when it moves to another line."""
        self._index = {View.NODES: 0, View.GROUPS: 0}
        self._first = {View.NODES: 0, View.GROUPS: 0, View.NODE: 0}
        """The number of the first visible line on each page."""
        self._page = 10
        self._everything: Sequence[Entry] = ()

    # -- content -------------------------------------------------------------------------------------------------------

    def update(self, entries: Sequence[Entry]) -> None:
        """Show these nodes from now on."""
        self._everything = entries
        wanted = self.filter.strip().lower()
        if self._group:
            found = [entry for entry in entries if self._group in (*entry.led_groups, *entry.other_groups)]
        else:
            found = [entry for entry in entries if not wanted or entry.matches(wanted)]
        key = SORTS[self.sort]
        self.entries = sorted(found, key=lambda entry: (key(entry), entry.name.lower(), entry.uuid))
        self._groups = groups_of(entries)
        self._last_opened = next((entry for entry in entries if entry.uuid == self.opened), self._last_opened)
        # Until the user presses a key, keep the cursor in the top row. Otherwise it would follow the first discovered
        # node down the table as more nodes are sorted in.
        if self.is_partial and self._is_untouched:
            self._selected.clear()
            self._index[View.NODES] = 0
        self._find(View.NODES, [entry.uuid for entry in self.entries])
        self._find(View.GROUPS, [group.name for group in self._groups])

    def wanted(self, *, is_screen: bool) -> list[PeerId]:
        """The nodes to ask for counters in a large cluster, the most important first."""
        # While the user types a filter, keep asking the same nodes. Otherwise each letter would open connections to
        # other nodes.
        if is_screen and self._is_typing:
            return [entry.uuid for entry in self._everything if entry.vitals is not None]
        if is_screen and self.sort == "NAME":
            first = self._first[View.NODES]
            return [entry.uuid for entry in self.entries[first : first + self._page]]
        # Choose by name, even if the table is sorted by a counter. If the choice depended on the counters, each reply
        # could change it, and the rows would keep changing places.
        return [entry.uuid for entry in sorted(self.entries, key=lambda entry: (entry.name.lower(), entry.uuid))]

    def _find(self, view: View, keys: Sequence[object]) -> None:
        """After an update, move the cursor to the new row of the selected item. If the item is gone, select its
        neighbour.
        """
        selected = self._selected.get(view)
        if selected in keys:
            self._index[view] = keys.index(selected)
        else:
            self._index[view] = max(0, min(self._index[view], len(keys) - 1))
        if keys:
            self._selected[view] = keys[self._index[view]]

    # -- keys ----------------------------------------------------------------------------------------------------------

    def press(self, key: str) -> None:
        """Process a key: a character, or a name such as ``up``, ``enter`` or ``page down``."""
        self._is_untouched = False
        if self._is_typing:
            self._type(key)
        elif key == "q":
            self.is_over = True
        elif key in _MOVES:
            self._move(_MOVES[key])
        elif key in ("page up", "page down"):
            self._move(self._page if key == "page down" else -self._page)
        elif key in ("home", "end"):
            self._move(len(self._everything) * 100 * (1 if key == "end" else -1))
        elif key == "escape":
            self._go_back()
        elif key in _COMMANDS:
            self._request(_COMMANDS[key])
        elif self.view is not View.NODE:
            self._press_in_table(key)

    def _type(self, key: str) -> None:
        if key in ("enter", "up", "down"):
            self._is_typing = False
        elif key == "escape":
            self._is_typing, self.filter = False, ""
        elif key == "backspace":
            self.filter = self.filter[:-1]
        elif len(key) == 1:
            self.filter = (self.filter + key)[:_MAX_FILTER_CHARS]
        if self.filter != self._group:
            self._group = ""
        self.update(self._everything)

    def _move(self, by: int) -> None:
        if self.view is View.NODE:
            self._first[self.view] = max(0, self._first[self.view] + by)
            return
        keys: list[object] = [entry.uuid for entry in self.entries]
        if self.view is View.GROUPS:
            keys = [group.name for group in self._groups]
        if keys:
            self._index[self.view] = max(0, min(self._index[self.view] + by, len(keys) - 1))
            self._selected[self.view] = keys[self._index[self.view]]

    def _go_back(self) -> None:
        if self.view is View.NODES:
            self.filter = self._group = ""
        self.view, self.opened = View.NODES, None
        self.update(self._everything)

    def _request(self, command: str) -> None:
        if self.view is View.NODE and self._last_opened is not None:
            self.command = command, self._last_opened
        elif self.view is View.NODES and self.entries:
            self.command = command, self.entries[self._index[View.NODES]]

    def _press_in_table(self, key: str) -> None:
        if key == "g":
            self.view = View.NODES if self.view is View.GROUPS else View.GROUPS
        elif key == "enter" and self.view is View.GROUPS:
            if self._groups:
                self.filter = self._group = self._groups[self._index[View.GROUPS]].name
                self.view = View.NODES
        elif self.view is View.GROUPS:
            return
        elif key == "enter" and self.entries:
            self._last_opened = self.entries[self._index[View.NODES]]
            self.opened = self._last_opened.uuid
            self.view = View.NODE
            self._first[View.NODE] = 0
        elif key == "/":
            self._is_typing = True
        elif key == "s":
            titles = list(SORTS)
            self.sort = titles[(titles.index(self.sort) + 1) % len(titles)]
        self.update(self._everything)

    # -- lines ---------------------------------------------------------------------------------------------------------

    def lines(self, width: int, height: int) -> list[Line]:
        """The lines of a terminal of this size."""
        news: list[Line] = [sentence(self.news, width, "red")] if self.news and height > 8 else []
        if self.view is View.NODES and height > 8 and (notice := left_out(self._everything)):
            news += paragraph(notice, width, "yellow")[:2]
        has_coverage = self.is_partial and self.view is not View.NODE
        room = max(1, height - 2 - len(news) - has_coverage)
        if self.view is View.NODE:
            body = self._opened_lines(width, room)
        elif self.view is View.GROUPS:
            body = self._table(GROUP_COLUMNS, self._groups, width, room)
        else:
            body = self._table(node_columns(self.entries), self.entries, width, room)
            if not self.entries:
                body += paragraph(self._emptiness(), width, "dim")
        body = body[:room]
        body += [()] * (room - len(body))
        if has_coverage:
            body.append(sentence(self._coverage(), width, "yellow"))
        return [self._title(width), *body, *news, self._footer(width)][:height]

    def _coverage(self) -> str:
        """Return the status line for a large cluster: which rows are visible, and from how many nodes we
        have counters.
        """
        nodes = counted(sum(entry.vitals is not None for entry in self._everything), "node")
        if self.view is View.GROUPS:
            return f"Totals and leaders cover only {nodes}."
        first, count = self._first[View.NODES], len(self.entries)
        rows = f"Rows {first + 1:,}-{min(first + self._page, count):,} of {count:,}. " if count else ""
        figures = "Counters and totals" if self.sort == "NAME" else "Order and totals"
        return f"{rows}{figures} cover only {nodes}."

    def _table[T](self, columns: Sequence[Column[T]], items: Sequence[T], width: int, room: int) -> list[Line]:
        shown = layout(columns, width)
        self._page = max(1, room - 1)
        index = self._index[self.view]
        last_first = max(0, len(items) - self._page)
        first = min(max(self._first[self.view], index - self._page + 1), index, last_first)
        self._first[self.view] = first
        found = [heading(shown, self.sort if self.view is View.NODES else "")]
        for number, item in enumerate(items[first : first + self._page], first):
            found.append(row(shown, item, "reverse" if number == index else ""))
        return found

    def _opened_lines(self, width: int, room: int) -> list[Line]:
        entry = self._last_opened
        assert entry is not None, "the page of a node is shown without a node"
        lines = details(entry, self._own | {known.uuid: known.name for known in self._everything}, width)
        self._page = max(1, room - 1)
        first = self._first[View.NODE] = max(0, min(self._first[View.NODE], len(lines) - room))
        return lines[first:]

    def _emptiness(self) -> str:
        if self._everything:
            return f"No node has {self.filter!r} in its name, address, groups or headers."
        if self.refusal:
            return self.refusal
        return "No nodes yet. If there should be some, 'zyre doctor' finds the reason."

    def _title(self, width: int) -> Line:
        if self.view is View.NODE and self._last_opened is not None:
            gone = "" if any(entry.uuid == self.opened for entry in self._everything) else "  (gone)"
            return sentence(self._last_opened.name + gone, width, "bold green")
        known = [entry.vitals for entry in self._everything if entry.vitals is not None]
        nodes = counted(len(self._everything), "node")
        if self.filter:
            nodes = f"{len(self.entries):,} of {nodes}"
        rate = sum(vitals.received_rate or 0 for vitals in known)
        bytes_rate = sum(vitals.bytes_received_rate or 0 for vitals in known)
        lost = sum(vitals.lost for vitals in known)
        groups = counted(len(self._groups), "group")
        text = f"{nodes}, {groups}, {short(rate)} messages/s, {size(bytes_rate)}/s, {short(lost)} lost"
        return Piece(" zyre top  ", "bold green"), Piece(fit(text, width - 11))

    def _footer(self, width: int) -> Line:
        if self._is_typing:
            return Piece(" filter: ", "bold"), Piece(fit(self.filter, width - 10)), Piece("_", "blink")
        if self.filter and self.view is View.NODES:
            text = f"filter: {self.filter}  Escape removes it  Enter open  l logs  d doctor  q quit"
            return sentence(text, width, "dim")
        return sentence(_KEYS[self.view], width, "dim")
