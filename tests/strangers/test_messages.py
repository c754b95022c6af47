"""Messages pass between strangers without any set-up. Kept values stay in the network in which they were published."""

import pytest

import zyre
from tests.support.computers import meet, overhear, unread
from tests.support.nodes import drain, expect
from tests.support.patience import PATIENCE


@pytest.mark.parametrize("mode", ["best_effort", "reliable", "durable"])
def test_a_stranger_gets_shouts_and_whispers(own, stranger, tmp_path, mode):
    sensor, display = own("sensor", store=tmp_path / "a"), stranger("display", groups=["G"], store=tmp_path / "b")
    meet(sensor, display)
    sensor.shout("G", "21", mode=mode)
    assert expect(display, zyre.Shout).text == "21"
    display.whisper("sensor", "thanks", mode=mode)
    assert expect(sensor, zyre.Whisper).text == "thanks"


def test_a_stranger_gets_retained_and_live_values(own, stranger):
    sensor = own("sensor")
    sensor.publish("sensors/oven", 180, retain=True)
    sensor.group("camera", keep_last=True).shout("frame")
    display = stranger("display")
    with display.subscribe("sensors/*") as values:
        assert values.get(PATIENCE).value == 180
        sensor.publish("sensors/oven", 181)
        assert values.get(PATIENCE).value == 181
    display.join("camera", newest=True)
    assert expect(display, zyre.Shout, group="camera").text == "frame"


def kept_values(lan, node):
    """What a new subscriber gets: the retained values, and the last shouts."""
    node.join("camera")
    with node.subscribe("sensors/*") as values:
        lan.run_for(5)
        last = [event.text for event in drain(node) if isinstance(event, zyre.Shout)]
        return [message.value for message in unread(values)], last


def test_kept_values_end_for_strangers_in_a_new_network(lan):
    laptop = lan.node("laptop")
    laptop.publish("sensors/oven", "old", retain=True)
    laptop.group("camera", keep_last=True).shout("old")
    assert kept_values(lan, lan.node("neighbour", paired=False)) == (["old"], ["old"])
    lan.world.change_address(lan.sims(laptop)[0].box)
    assert kept_values(lan, lan.node("cafe", paired=False)) == ([], [])
    assert kept_values(lan, lan.node("desk")) == (["old"], ["old"])
    laptop.publish("sensors/oven", "new", retain=True)
    laptop.shout("camera", "new")
    assert kept_values(lan, lan.node("later", paired=False)) == (["new"], ["new"])


def test_a_stranger_gets_no_retained_value_of_a_private_group(lan):
    laptop = lan.node("laptop")
    laptop._host.make_private("sensors/page")
    laptop.publish("sensors/page", 1, retain=True)
    assert kept_values(lan, lan.node("eve", paired=False)) == ([], [])


def test_an_idle_node_sends_a_stranger_no_more_than_a_paired_peer(lan):
    laptop = lan.node("laptop")
    laptop._host.join("score", "state", ("state", "score"))
    laptop.publish("sensors/oven", 180, retain=True)
    peers, sizes = (lan.node("eve", paired=False), lan.node("desk")), []
    lan.run_for(30)
    for peer in peers:
        heard = overhear(lan, peer)
        lan.run_for(60)
        sizes.append(len(heard))
    assert sizes[0] <= sizes[1]


def test_a_new_address_in_one_network_does_not_affect_the_other(lan):
    box = lan.world.box(segments=["lan", "vpn"])
    lan.node("laptop", box=box).publish("sensors/oven", 180, retain=True)
    lan.run_for(2)
    lan.world.change_address(box, "eth1")
    assert kept_values(lan, lan.node("neighbour", paired=False))[0] == [180]
    assert kept_values(lan, lan.node("far", box=lan.world.box(segments=["vpn"]), paired=False))[0] == []
