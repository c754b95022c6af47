"""Counters of real and simulated nodes, which answer although their programs do nothing."""

import os

import pytest

import zyre
from tests.support.nodes import meeting, until
from zyre.services.runtime import runtime_of
from zyre.vitals import Watch
from zyre.vitals.service import vitals_of


@pytest.mark.slow
def test_a_node_answers_although_its_program_does_nothing():
    with meeting("viewer", "idle", "sender") as (viewer, idle, sender), Watch(viewer) as watch:
        until(lambda: watch.vitals(idle.uuid) and watch.vitals(sender.uuid), "both have answered")
        vitals = watch.vitals(idle.uuid)
        assert vitals.pid == os.getpid()
        assert vitals.version == zyre.__version__
        assert vitals.round_trip > 0
        assert abs(vitals.clock_offset) <= vitals.clock_error + 0.001, "both have the same system clock"
        assert vitals.links == ()

        def has_traffic():
            for _ in range(10):  # more could fill the queue, because idle reads none
                sender.whisper(idle.uuid, b"x" * 1000)
            rates = watch.vitals(idle.uuid)
            is_received = (rates.received_rate or 0) > 50 and rates.bytes_received_rate > 50_000
            return is_received and (watch.vitals(sender.uuid).sent_rate or 0) > 50

        until(has_traffic, "the rates of both nodes have risen")
        until(lambda: watch.vitals(idle.uuid).unread >= 100, "the unread messages")

        watch.open(idle.uuid)
        until(lambda: any(link.round_trip for link in watch.vitals(idle.uuid).links), "connections with round trips")
        link = next(link for link in watch.vitals(idle.uuid).links if link.peer == sender.uuid)
        assert link.received >= 100
        watch.open(None)
        until(lambda: not watch.vitals(idle.uuid).links, "the node is closed")


def test_a_node_has_one_watch_at_a_time_and_measures_only_while_it_is_watched():
    with meeting("viewer", "other") as (viewer, other):
        assert "vitals" not in runtime_of(other).services
        with Watch(viewer) as watch:
            until(lambda: watch.vitals(other.uuid), "an answer")
            with pytest.raises(zyre.UsageError, match="has a Watch already"):
                Watch(viewer)
        until(lambda: other._host._driver._traffic is None, "the end of all measurements")
        with Watch(viewer) as watch:
            until(lambda: watch.vitals(other.uuid), "an answer to a second watch")


def test_simulated_nodes_are_watched_in_virtual_time(lan):
    viewer = lan.node("viewer")
    others = [lan.node(f"node{number}", groups=["ROOM"]) for number in range(5)]
    plain = lan.node("plain", extensions=())
    others[0].contest("STAGE")
    lan.settle()
    watch = Watch(viewer)
    lan.run_for(3)
    assert all(watch.vitals(node.uuid) for node in others)
    assert watch.vitals(plain.uuid) is None
    lan.run_until(lambda: watch.vitals(others[0].uuid).leads == ("STAGE",))
    assert all(watch.vitals(node.uuid).received_rate == 0 for node in others), "own messages are not counted"

    def chat(node):
        for _ in range(100):
            node.shout("ROOM", b"hello")
            lan.sleep(0.1)

    lan.spawn(chat, others[0])
    lan.run_for(5)
    assert watch.vitals(others[0].uuid).sent_rate == pytest.approx(40, abs=5)
    assert watch.vitals(others[1].uuid).received_rate == pytest.approx(10, abs=2)
    assert watch.vitals(others[1].uuid).bytes_received_rate >= 8 * len(b"hello")
    lan.run_for(10)
    assert watch.vitals(others[1].uuid).received_rate == 0


def test_idle_nodes_send_no_probes_that_count(lan):
    viewer, *others = (lan.node(f"node{number}") for number in range(4))
    lan.settle()
    watch = Watch(viewer)
    watch.open(others[0].uuid)
    vitals_of(others[1]).take(viewer.uuid, [b"\1"])  # too short for any kind of message
    for _ in range(10):
        lan.run_for(1)
        rates = [watch.vitals(node.uuid).sent_rate for node in others if watch.vitals(node.uuid)]
        assert all(not rate for rate in rates), rates
    assert [len(watch.vitals(node.uuid).links) for node in others] == [3, 0, 0]
    assert all(link.round_trip and link.sent and not link.lost for link in watch.vitals(others[0].uuid).links)
