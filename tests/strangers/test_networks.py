"""Strangers in simulated networks with walls, and in a large cluster: messages pass, and nothing else does."""

import pytest

import zyre
from tests.support.computers import overhear, unread
from tests.support.nodes import drain

#: Simulated seconds in which a relay is surely found.
SEARCH = 15


def two_networks(lan):
    """A laptop in the networks "lan" and "cafe", and a computer in the second one."""
    lan.world.segment("cafe", routed=False)
    return lan.world.box(segments=["lan", "cafe"]), lan.world.box(segments=["cafe"])


def values(lan, sensor, display):
    with display.subscribe("climate/*") as subscription:
        lan.run_for(SEARCH)
        sensor.publish("climate/bedroom", 21)
        lan.run_for(2)
        return [message.value for message in unread(subscription)]


@pytest.mark.parametrize("stranger", ["sensor", "laptop", "display", None])
def test_two_networks_are_joined_only_if_all_are_paired(lan, stranger):
    both, far = two_networks(lan)
    boxes = {"sensor": None, "laptop": both, "display": far}
    sensor, _, display = (lan.node(name, box=box, paired=name != stranger) for name, box in boxes.items())
    assert values(lan, sensor, display) == ([] if stranger else [21])


@pytest.mark.parametrize("unwilling", ["sensor", "laptop", "display", None])
def test_strangers_join_two_networks_only_if_each_asks_for_it(lan, unwilling):
    both, far = two_networks(lan)
    sensor, _, display = (
        lan.node(name, box=box, paired=False, config=zyre.NodeConfig(relay=None if name == unwilling else True))
        for name, box in {"sensor": None, "laptop": both, "display": far}.items()
    )
    assert values(lan, sensor, display) == ([] if unwilling else [21])


def test_strangers_are_relayed_within_one_subnet(lan):
    sensor, _, display = (lan.node(name, paired=False) for name in ("sensor", "cable", "display"))
    lan.out_of_range(sensor, display)
    assert values(lan, sensor, display) == [21]
    assert display.peers["sensor"].link == "relayed"


def test_a_member_carries_nothing_of_home_to_a_stranger_in_its_other_network(lan):
    both, far = two_networks(lan)
    desk, laptop = lan.node("home-desk"), lan.node("laptop", box=both)
    eve = lan.node("eve", box=far, paired=False, open=True, groups=["plans"])
    heard = overhear(lan, eve)
    states = [node.state("plans") for node in (desk, laptop, eve)]
    states[0]["holiday"] = "nobody is at home"
    desk.publish("plans", "nobody is at home", retain=True)
    lan.run_for(SEARCH)
    assert [state.get("holiday") for state in states] == ["nobody is at home", "nobody is at home", None]
    assert (b"nobody" in heard, b"home-desk" in heard) == (False, False)


def test_a_stranger_exchanges_messages_with_each_member_of_a_large_cluster(lan):
    config = zyre.NodeConfig(limits=zyre.Limits(mesh=6))
    members = [lan.node(f"member{number}", config=config, groups=["ALL"]) for number in range(16)]
    states = [member.state("plans") for member in members]
    states[0]["holiday"] = "nobody is at home"
    lan.run_for(SEARCH)
    assert any(peer.link == "on demand" for member in members for peer in member.peers)
    eve = lan.node("eve", config=config, groups=["ALL"], paired=False)
    heard = overhear(lan, eve)
    lan.run_for(SEARCH)
    for node in (*members, eve):
        node.shout("ALL", "hello")
    lan.run_for(5)
    for node in (members[-1], eve):
        assert sum(isinstance(event, zyre.Shout) for event in drain(node)) == len(members)
    assert not any(member.peers["eve"].paired for member in members)
    assert {state["holiday"] for state in states} == {"nobody is at home"}
    assert (b"plans" in heard, b"nobody" in heard) == (False, False)
