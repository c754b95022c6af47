"""The program of the members. It uses only the public interface, and runs on simulated and real nodes."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Sequence
from typing import Any, Final

import zyre

KINDS: Final = ("counter", "keys", "log", "agreed", "document", "timeline")
VOTERS: Final = 3
_MOST_IN_A_PART: Final = 10_000


class Member:
    """One node with an object of each kind. Each object stands for a number, which a change raises."""

    def __init__(self, node: zyre.Node, number: int) -> None:
        self.node, self.number = node, number
        self.objects: dict[str, Any] = {}
        self._readings: dict[str, Any] = {}
        self._records = {"log": 0, "agreed": 0}

    def open(self, kind: str) -> None:
        """Open an object, and wait for its content."""
        node, size = self.node, VOTERS if self.number < VOTERS else 0
        openers: dict[str, Callable[[], Any]] = {
            "counter": lambda: node.state("ALL").counter("votes"),
            "keys": lambda: node.state("ALL").map("keys"),
            "log": lambda: node.eventlog("ALL"),
            "agreed": lambda: node.eventlog("ORDERS", order="agreed", size=size),
            "document": lambda: node.document("notes")["text"],
            "timeline": lambda: node.timeline("film"),
        }
        opened = openers[kind]()
        if kind in self._records:
            self._readings[kind] = opened.read()
        self._read(kind, opened)
        self.objects[kind] = opened

    def change(self, kind: str, position: int) -> None:
        """Add one. A timeline goes to ``position`` instead."""
        opened = self.objects[kind]
        if kind == "counter":
            opened.add(1)
        elif kind == "keys":  # all members also race for one key
            opened[f"{self.number} {position}"] = self.node.state("ALL")["last"] = self.number
        elif kind == "document":
            opened.insert(0, "x")
        elif kind == "timeline":
            opened.pause(position)
        else:
            opened.append("x")

    def value(self, kind: str) -> int | None:
        return self._read(kind, self.objects[kind]) if kind in self.objects else None

    def _read(self, kind: str, opened: Any) -> int:
        if kind in self._records:
            self._records[kind] += len(list(self._readings[kind].at_hand()))
            return self._records[kind]
        if kind in ("keys", "document"):
            return len(opened)
        return int(opened.value if kind == "counter" else opened.position)


class Tenth:
    """A tenth of the members. ``new_node`` starts the node with a number, and ``spawn`` a thread of a member."""

    def __init__(self, part: int, new_node: Callable[[int], zyre.Node], spawn: Callable[[Member, str], object]) -> None:
        self._new_node, self._spawn = new_node, spawn
        self._numbers = itertools.count(part * _MOST_IN_A_PART)
        self.members: list[Member] = []
        self._confirmed: dict[tuple[str, int], int] = {}

    def start(self, count: int, kinds: Sequence[str]) -> None:
        for number in itertools.islice(self._numbers, count):
            self.members.append(Member(self._new_node(number), number))
            for kind in kinds:
                self._spawn(self.members[-1], kind)

    def open(self, kind: str) -> None:
        for member in self.members:
            self._spawn(member, kind)

    def change(self, kind: str, count: int, position: int) -> None:
        for member in self.members[-count:]:
            member.change(kind, position)

    def have(self, kind: str, value: int) -> bool:
        """Whether all members have had this value. Each is read until then, because reading costs processor time."""
        done = self._confirmed.get((kind, value), 0)
        while done < len(self.members) and self.members[done].value(kind) == value:
            done = self._confirmed[kind, value] = done + 1
        return done == len(self.members)

    def know(self, peers: int) -> bool:
        return all(len(member.node.peers) == peers for member in self.members)

    def connections(self) -> int:
        return max(sum(peer.link != "on demand" for peer in member.node.peers) for member in self.members)

    def messages(self) -> int:
        return sum(member.node.statistics().messages_sent for member in self.members)
