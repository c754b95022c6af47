"""An object's provider restarts, moves, is cut off, has a rival or is a stranger, in the simulator."""

import pytest

import zyre
from tests.objects.supplies import Supply


def test_a_proxy_outlives_a_restart(lan, bench, psu):
    psu.set(3)
    again = lan.restart(bench)
    lan.run_for(2)
    lan.spawn(lambda: (lan.sleep(2), again.object(Supply(), name="psu")), on=again)
    assert psu.volts == 0


@pytest.mark.parametrize("end", ["stop", "power cut"])
def test_a_proxy_follows_its_object_to_another_computer(lan, bench, desk, supply, end):
    psu = desk.remote(Supply, name="psu", timeout=20)
    psu.set(3)
    if end == "stop":
        bench.stop()
    else:
        lan.partition(bench)
    spare = lan.node("spare")
    spare.object(Supply(), name="psu")
    desk.wait_for("spare")
    assert psu.volts == 0


def test_a_call_during_which_the_provider_dies_is_not_repeated(lan, bench, psu):
    psu.set(1)
    lan.spawn(lambda: (lan.sleep(1), lan.restart(bench).object(Supply(), name="psu")), on=None)
    with pytest.raises(zyre.PeerGone):
        psu.set(3, seconds=4)
    assert psu.volts == 0


def test_a_proxy_outlives_a_cut(lan, bench, psu):
    psu.set(3)
    lan.partition(bench)
    lan.run_for(30)
    with pytest.raises(zyre.NoSuchFunction):
        psu.set(4)
    lan.heal()
    lan.settle()
    assert psu.volts == 3


def test_two_providers_are_an_error_for_every_kind_of_call(lan, bench, supply):
    rival = lan.node("rival")
    other, desk = rival.object(Supply(), name="psu"), lan.node("desk")
    psu = desk.remote(Supply, name="psu", retry=True)
    for call in (lambda: psu.set(1), lambda: desk.call("psu", "set", 1), lambda: bench.call("psu", "set", 1)):
        with pytest.raises(zyre.SeveralProviders, match=r"2 nodes offer the object 'psu'.*bench.*rival"):
            call()
    assert supply.log == other.log == []
    desk.remote(Supply, name="psu", peer="rival").set(2)
    assert other.volts == 2
    lan.spawn(lambda: (lan.sleep(2), rival.stop()), on=rival)
    assert psu.volts == 0


def test_a_stranger_neither_sees_nor_calls_nor_replaces_an_object(lan, bench, psu, supply):
    eve = lan.node("eve", paired=False)
    with pytest.raises(zyre.NotPaired):
        eve.remote(Supply, name="psu", open=True).set(1)
    with pytest.raises(zyre.NotPaired):
        eve.request(bench.uuid, "psu", b'["set", 1]')
    assert "psu" not in repr(dict(eve.peers["bench"].headers))
    fake = eve.object(Supply(), name="psu", open=True)
    lan.run_for(2)
    psu.set(2)
    assert (supply.volts, fake.log) == (2, [])


def test_an_open_object_and_a_friend_get_only_that_object(lan, bench, supply):
    bench.object(Supply(), name="demo", open=True)
    eve, friend = lan.node("eve", paired=False), lan.node("friend", paired_for=["psu"])
    assert eve.remote(Supply, name="demo", open=True).volts == 0
    assert eve.peers["bench"].headers["X-FUNCTIONS-OBJECTS"] == "demo"
    assert list(friend.remote(Supply, name="psu").ramp(2)) == [1, 2]
