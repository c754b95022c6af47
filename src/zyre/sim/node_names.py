"""Find simulated nodes by name.

In scenario files, a text can name several nodes: ``"alice bob"``, ``"node1..node20"``, or ``"*"`` for all nodes.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator

from zyre.sim.computer import Box
from zyre.sim.world import SimNode, World

__all__ = ["boxes_named", "expand", "nodes_named", "pairs", "running"]

_RANGE = re.compile(r"(.*?)(\d+)\.\.\1(\d+)\Z")


def expand(text: str, known: list[str]) -> list[str]:
    """The node names in a text such as ``node1..node20``, without duplicates. ``*`` means all ``known`` names. A name
    with spaces is found if it is the whole text."""
    if text in known:
        return [text]
    names: dict[str, None] = {}
    for word in text.replace(",", " ").split():
        if word == "*":
            names.update(dict.fromkeys(known))
        elif match := _RANGE.match(word):
            prefix, first, last = match[1], int(match[2]), int(match[3])
            numbers = range(first, last + 1) if first <= last else range(first, last - 1, -1)
            width = len(match[2])  # keeps the zeros in names such as cam01
            for number in numbers:
                padded = f"{prefix}{number:0{width}}"
                names[padded if padded in known else f"{prefix}{number}"] = None
        else:
            names[word] = None
    return list(names)


def nodes_named(world: World, text: str) -> list[SimNode]:
    """The nodes that a text such as ``node1..node20`` names. After a restart, a name means only the latest node.
    Unknown names are ignored.
    """
    latest = {node.name: node for node in world.nodes}
    return [latest[name] for name in expand(text, list(latest)) if name in latest]


def boxes_named(world: World, text: str) -> list[Box]:
    """The computers of the nodes that a text such as ``node1..node20`` names, without duplicates."""
    return list(dict.fromkeys(node.box for node in nodes_named(world, text)))


def running(world: World, text: str) -> Iterator[SimNode]:
    """Those of the named nodes that run now. For each named node that does not run, count a skipped action."""
    for node in nodes_named(world, text):
        if node.alive and not node.host.stalled:
            yield node
        else:
            node.idle_steps += 1


def pairs(world: World, nodes: Iterable[SimNode], text: str) -> Iterator[tuple[SimNode, SimNode]]:
    """Each of the ``nodes`` with each other node that ``text`` names."""
    return ((node, other) for node in nodes for other in nodes_named(world, text) if other is not node)
