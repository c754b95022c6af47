import threading
import time
from contextlib import ExitStack, closing
from unittest.mock import Mock

import pytest

from tests.engine.helpers import VirtualTime
from tests.support.gossip import until
from tests.support.patience import PATIENCE
from zyre import Gossip
from zyre.config import GossipConfig
from zyre.core.gossip.machine import GossipMachine
from zyre.core.host import Closed
from zyre.engine.gossip import host
from zyre.engine.gossip.host import GossipHost
from zyre.engine.network import dns_lookup


def test_a_defect_ends_the_service_and_tells_its_reader(monkeypatch):
    monkeypatch.setattr(GossipMachine, "take_events", lambda _: 1 / 0)
    broken = GossipHost("broken", GossipConfig())
    broken.step("anything", lambda machine, now: None)
    with pytest.raises(Closed) as raised:
        broken.get(PATIENCE)
    assert isinstance(raised.value.defect, ZeroDivisionError)
    monkeypatch.undo()
    with Gossip() as other:
        other.publish("k", "v")
        other.recv(PATIENCE)


@pytest.mark.slow
def test_many_tuples_pass_in_order():
    with Gossip("hub") as hub, Gossip("a") as a:
        hub.bind("inproc://many")
        a.connect("inproc://many")
        for number in range(2000):
            a.publish(f"k{number}", "v" * 100)
        assert [hub.recv(PATIENCE).key for _ in range(2000)] == [f"k{n}" for n in range(2000)]


def test_a_network_of_many_with_cycles_agrees():
    with ExitStack() as stack:
        services = [stack.enter_context(Gossip(f"s{number}")) for number in range(8)]
        for number, service in enumerate(services):
            service.bind(f"inproc://ring{number}")
        for number, service in enumerate(services):
            service.connect(f"inproc://ring{(number + 1) % 8}")
            service.connect(f"inproc://ring{(number + 3) % 8}")
            service.publish(f"of {number}", "v")
        until(lambda: all(service.status() == 8 for service in services))
        assert all(len({service.recv(PATIENCE).key for _ in range(8)}) == 8 for service in services)


def test_a_client_that_goes_without_a_word_is_noticed():
    with Gossip("hub", config=GossipConfig(probe=0.1)) as hub:
        endpoint = hub.bind("tcp://127.0.0.1:*")
        with Gossip("a") as a:
            a.connect(endpoint)
            until(lambda: hub.statistics()["clients"] == 1)
        until(lambda: hub.statistics()["clients"] == 0)


def test_a_hub_is_found_at_any_address_of_its_host_name_while_another_name_blocks(monkeypatch):
    """libzmq resolved the name of a hub in the thread that carries all messages of the process."""
    go_on = threading.Event()

    def look_up(host):
        if host != "hub.example":
            go_on.wait(PATIENCE)
            return ()
        return ("127.0.0.2", "127.0.0.1")  # a computer with several networks, not all of which can be reached

    monkeypatch.setattr(dns_lookup, "look_up", look_up)
    with Gossip("hub") as hub, Gossip("a") as a:
        a.connect("tcp://silent.example:5670")
        a.connect(f"tcp://hub.example:{hub.bind('tcp://127.0.0.1:*').rpartition(':')[2]}")
        a.publish("k", "v")
        assert hub.recv(PATIENCE).key == "k"
        go_on.set()


@pytest.fixture
def service():
    with closing(GossipHost("service", GossipConfig(unread=2))) as made:
        yield made


def publish(service, key):
    service.step("publish", lambda machine, now: machine.publish(key, "v", now, lasting=True))
    service._engine.call(lambda: None)


def test_changes_beyond_the_unread_limit_are_counted_and_versions_are_the_time_of_day(service):
    for key in "abc":
        publish(service, key)
    until(lambda: service.dropped == 1)
    assert service._machine.table.get("c").stamp.version / 1000 == pytest.approx(time.time(), abs=PATIENCE)


def test_a_flush_waits_for_a_hub_until_its_timeout(service, port, monkeypatch):
    monkeypatch.setattr(host, "time", virtual := VirtualTime())
    monkeypatch.setattr(host, "FLUSH_POLL_INTERVAL", 0.25)
    service.step("connect", lambda machine, now: machine.connect(f"tcp://127.0.0.1:{port}", now))
    publish(service, "k")
    service.flush(1.0)
    assert virtual.at == 101.0


@pytest.mark.parametrize(("outcomes", "attempts"), [([False, True], 2), ([False] * 9, 3)])
def test_an_address_in_use_is_bound_again_a_limited_number_of_times(service, outcomes, attempts, monkeypatch):
    monkeypatch.setattr(service._sockets, "rebind", bind := Mock(side_effect=outcomes))
    monkeypatch.setattr(service, "rebind", service._rebind)
    service.rebind(2)
    assert bind.call_count == attempts
