"""Small writes overtake a large one, which travels in pieces. Members must get them all the same."""

from random import Random

import pytest

import zyre
from tests.services.test_slow_links import GROUP, document
from tests.support.slow_links import SlowLinks
from zyre.testing import Lan

LARGE, SMALL = 2_500_000, 100
KEYS = 50


def state(node):
    shared = node.state(GROUP)

    def write(number, size):
        noise = Random(number).randbytes  # states are compressed
        shared.update({f"{number} {part}": noise(size // KEYS) for part in range(KEYS)})

    return write, lambda: len(shared) // KEYS


@pytest.fixture
def lan():
    """Without the simulator's checkers, which do not follow messages in pieces."""
    made = Lan(checkers=())
    yield made
    made.close()


@pytest.mark.parametrize("stops", [False, True], ids=["runs on", "stops"])
@pytest.mark.parametrize("pause", [0, 0.3, 1.5])
@pytest.mark.parametrize("is_newcomer", [False, True], ids=["member", "newcomer"])
@pytest.mark.parametrize("service", [state, document])
def test_writes_after_a_large_one_arrive(lan, monkeypatch, caplog, service, is_newcomer, pause, stops):
    SlowLinks(monkeypatch, 500_000)
    writer, reader = (lan.node(name, groups=[GROUP]) for name in "ab")
    write, _ = service(writer)
    copies = [] if is_newcomer else [service(reader)]
    lan.run_for(5)
    write(0, LARGE)
    if is_newcomer:
        lan.run_for(1)
        lan.spawn(lambda: copies.append(service(reader)), on=reader)
        lan.run_for(0.1)
    for number in (1, 2, 3):
        lan.run_for(pause)
        write(number, SMALL)
    if stops:
        writer.stop(timeout=60)
    lan.run_for(30)
    _, count = copies[0]
    assert count() == 4
    assert not caplog.records


@pytest.mark.parametrize("pause", [0, 1.5, 6])
def test_sync_waits_until_a_far_member_has_the_small_write(lan, monkeypatch, pause):
    SlowLinks(monkeypatch, 500_000)
    nodes = [lan.node(name, groups=[GROUP], config=zyre.NodeConfig(relay=False)) for name in "abc"]
    lan.out_of_range(nodes[0], nodes[2])
    (write, _), _, (_, count) = map(state, nodes)
    lan.run_for(5)
    write(0, LARGE)
    lan.run_for(pause)
    write(1, SMALL)
    assert nodes[0].state(GROUP).sync(60)
    assert count() == 2


def test_writers_come_to_rest_although_each_answer_is_large(lan, monkeypatch):
    """Each answer of a document lists all deletions."""
    pytest.importorskip("pycrdt", reason="the extra documents is not installed")
    links = SlowLinks(monkeypatch, 500_000)
    config = zyre.NodeConfig(limits=zyre.Limits(chunk_bytes=1024, chunk_window=1024))
    one, other = (lan.node(name, config=config).document("notes")["text"] for name in "ab")
    other.insert(0, "ab" * 600)
    lan.run_for(5)
    for place in range(600):
        del one[place]
    one.insert(0, "c" * 2000)
    lan.run_for(10)
    assert str(other) == "c" * 2000 + "b" * 600
    links.bytes = 0
    lan.run_for(5)
    assert links.bytes < 2000
