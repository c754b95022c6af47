"""Tells pages which people are in a group."""

from __future__ import annotations

from collections import deque

from zyre.identity import PeerId
from zyre.node.base import BaseNode
from zyre.services.circles import circles_of
from zyre.web.frames import json_text
from zyre.web.stores.gateway_machine import runner_of
from zyre.web.stores.store import Store

__all__ = ["PeopleStore"]


class PeopleStore(Store):
    """The guests in a group, at all gateways. The fields that a guest shows are an item of their own, because they
    change far more often than its name."""

    def __init__(self, name: str, node: BaseNode, group: str) -> None:
        super().__init__(name)
        self._group = group
        self._runner, self._circles = runner_of(node), circles_of(node)
        self._changed: deque[str] = deque()

    async def serve(self) -> None:
        """Pass changes of people to the pages."""
        with self._runner.use() as machine:
            people = machine.people
            people.listeners.add(self._on_change)
            self._changed.extend(people.present)

        def on_circle(group: str, peer: PeerId) -> None:
            self._changed.extend(people.present)
            self.wake()

        self._circles.listeners.append(on_circle)
        try:
            while True:
                for uuid in {self._changed.popleft() for _ in range(len(self._changed))}:
                    person = people.present.get(uuid)
                    if person is None or not people.is_in(uuid, self._group, self._circles):
                        self.index.delete((uuid, "is"), json_text([uuid, "is"]))
                        self.index.delete((uuid, "shows"), json_text([uuid, "shows"]))
                        continue
                    about = {"name": person.name, "color": person.color, "since": person.since, "away": person.away}
                    self.index.put((uuid, "is"), json_text([uuid, "is", about]))
                    self.index.put((uuid, "shows"), f'[{json_text(uuid)},"shows",{person.shown}]')
                self.publish()
                await self.wait(None)
        finally:
            self._circles.listeners.remove(on_circle)
            with self._runner.use():
                people.listeners.discard(self._on_change)

    def _on_change(self, uuid: str) -> None:
        self._changed.append(uuid)
        self.wake()
