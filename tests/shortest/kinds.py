"""Each kind of shared data, as the shortest program opens, writes and reads it."""

from collections.abc import Callable
from typing import NamedTuple

import pytest

from zyre.node.services import Services


class Kind(NamedTuple):
    open: Callable
    write: Callable
    read: Callable
    """Returns 23 after ``write``."""


def append_text(document):
    document["text"] += "x" * 23


KINDS = {
    "state": Kind(lambda node: node.state("G"), lambda one: one.update(a=23), lambda one: one.get("a")),
    "counter": Kind(lambda node: node.state("G").counter("c"), lambda one: one.add(23), lambda one: one.value),
    "map": Kind(lambda node: node.state("G").map("m"), lambda one: one.update(a=23), lambda one: sum(one.values())),
    "eventlog": Kind(
        lambda node: node.eventlog("G"),
        lambda one: one.append("23"),
        lambda one: sum(int(record.text) for record in one.read().at_hand()),
    ),
    "timeline": Kind(lambda node: node.timeline("G"), lambda one: one.pause(23), lambda one: one.position),
    "document": Kind(lambda node: node.document("G"), append_text, lambda one: len(one["text"])),
}
#: Jobs are no copies: they stay with their issuer, which warns of unfinished ones.
assert {name for name in vars(Services) if name[0] != "_"} - {"files", "guests", "clock", "jobs"} <= KINDS.keys()


@pytest.fixture(params=KINDS)
def kind(request):
    if request.param == "document":
        pytest.importorskip("pycrdt")
    return KINDS[request.param]
