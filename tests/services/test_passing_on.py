"""Everything that members copy also reaches those that have no connection to its writer."""

from itertools import combinations

import pytest

from zyre import NodeConfig

#: Seconds of virtual time.
SOON = 5


def state(node):
    shared = node.state("SHOW")
    return lambda number: shared.update(scene=number), lambda: shared.get("scene")


def document(node):
    pytest.importorskip("pycrdt", reason="the extra documents is not installed")
    text = node.document("notes")["text"]
    return lambda number: text.insert(0, "x"), lambda: len(text)


def eventlog(node):
    log = node.eventlog("SHOW")
    return lambda number: log.append(str(number)), lambda: log._replica.history.records


def timeline(node):
    film = node.timeline("film")
    return film.seek, lambda: film.position


SERVICES = pytest.mark.parametrize("service", [state, document, eventlog, timeline])
SHAPES = {
    "line": (4, lambda one, other: other - one == 1),
    "ring": (5, lambda one, other: other - one in (1, 4)),
    "star": (9, lambda one, other: 1 in (one, other)),
}


def build(lan, size, are_linked=lambda one, other: True):
    nodes = [lan.node(f"n{number}", config=NodeConfig(relay=False)) for number in range(size)]
    for one, other in combinations(range(size), 2):
        if not are_linked(one, other):
            lan.out_of_range(nodes[one], nodes[other])
    return nodes


def check_writes(lan, copies, rounds):
    for number in range(1, rounds + 1):
        copies[0][0](number)
        lan.run_for(SOON)
        assert [read() for _, read in copies] == [number] * len(copies)


@pytest.mark.slow
@SERVICES
@pytest.mark.parametrize("shape", ["line", "star"])
def test_changes_pass_several_members(lan, service, shape):
    nodes = build(lan, *SHAPES[shape])
    copies = [service(node) for node in nodes]
    lan.run_for(20)
    assert len(nodes[0].peers) == 1
    check_writes(lan, copies, 2)


@SERVICES
def test_changes_pass_a_broken_link_before_and_after_its_ends_notice_it(lan, service):
    nodes = build(lan, 3)
    copies = [service(node) for node in nodes]
    lan.run_for(10)
    lan.out_of_range(*nodes[:2])
    check_writes(lan, copies, 8)
    assert len(nodes[0].peers) == 1


@pytest.mark.parametrize("shape", ["line", "ring"])
def test_sync_includes_members_that_are_no_peers(lan, shape):
    states = [node.state("SHOW") for node in build(lan, *SHAPES[shape])]
    near, far = states[0], states[3]
    lan.run_for(20)
    for number in range(3):
        far["theirs"] = number
        lan.run_for(0.01)
        assert near.sync() > 0
        assert near["theirs"] == number
        near["ours"] = number
        near.sync()
        assert far["ours"] == number
