"""The generators of an object run in lockstep with their readers, in the simulator."""

import pytest

import zyre
from tests.objects.supplies import OverVoltage, Supply
from zyre.testing import LOSSY_WIFI


@pytest.mark.parametrize("by_name", [False, True])
def test_a_generator_does_not_run_ahead(lan, desk, psu, supply, by_name):
    ramp = desk.call("psu", "ramp", 3) if by_name else psu.ramp(3)
    for volts in range(3):
        lan.run_for(5)
        assert supply.volts == volts
        assert next(ramp) == volts + 1
    assert list(ramp) == []
    ramp.close()


def test_an_exception_arrives_after_the_items(psu):
    psu.limit, got = 2, []
    with pytest.raises(OverVoltage):
        got.extend(psu.ramp(5))
    assert got == [1, 2]


@pytest.mark.parametrize("is_lossy", [False, True])
def test_close_returns_after_the_finally(lan, desk, supply, is_lossy):
    if is_lossy:
        lan.weather(LOSSY_WIFI)
    psu = desk.remote(Supply, name="psu", timeout=60)
    for _ in range(5):
        with psu.ramp(11, closing=2) as ramp:
            volts = next(ramp)
        assert (supply.log[-1], supply.volts) == ("closed", volts)
    assert list(ramp) == []


def test_close_survives_the_loss_of_its_message(desk, psu, supply, monkeypatch):
    ramp = psu.ramp(11)
    next(ramp)
    send, lost = ramp._calls.send_or_drop, []
    monkeypatch.setattr(ramp._calls, "send_or_drop", lambda *message: send(*message) if lost else lost.append(message))
    ramp.close()
    assert (len(lost), supply.log[-1], supply.volts) == (1, "closed", 1)


@pytest.mark.parametrize(
    ("closing", "error"), [(-1, OverVoltage), (20, zyre.RequestTimeout), (4, zyre.PeerGone)], ids=str
)
def test_close_raises_if_the_finally_fails_or_is_not_confirmed(lan, bench, psu, closing, error):
    ramp = psu.ramp(11, closing=closing)
    next(ramp)
    if error is zyre.PeerGone:
        lan.spawn(lambda: (lan.sleep(1), lan.kill(bench)), on=None)
    with pytest.raises(error):
        ramp.close()


@pytest.mark.parametrize("at_once", [1, 4])
def test_the_call_after_a_break_runs_after_the_finally(lan, bench, at_once):
    supply = bench.object(Supply(lan.sleep), at_once=at_once)
    psu = lan.node("desk").remote(Supply)
    for volts in psu.ramp(11, closing=1):
        if volts > 1:
            break
    psu.set(0)
    assert supply.log == ["begin", "end"] * 2 + ["closed", "begin", "end"]


def test_other_calls_run_between_the_steps_but_never_during_one(lan, desk, psu, supply):
    assert [(volts, psu.volts) for volts in psu.ramp(2)] == [(1, 1), (2, 2)]
    supply.log.clear()
    readers = [lan.spawn(lambda: list(psu.ramp(12, seconds=0.3)), on=desk) for _ in range(2)]
    setters = [lan.spawn(lambda: [psu.set(3, seconds=0.2) for _ in range(5)], on=desk) for _ in range(2)]
    lan.run_until(lambda: all(task.finished for task in readers + setters))
    steps = [step for step in supply.log if step != "closed"]
    assert steps == ["begin", "end"] * (len(steps) // 2)
    assert all(len(task.result) > 3 for task in readers)


@pytest.mark.parametrize("end", ["kill", "cut", "stop"])
def test_a_generator_ends_with_its_caller_or_its_node(lan, bench, desk, psu, supply, end):
    ramp = psu.ramp(11)
    next(ramp)
    {"kill": lambda: lan.kill(desk), "cut": lambda: lan.partition(desk), "stop": bench.stop}[end]()
    lan.run_until(lambda: supply.log == ["begin", "end", "closed"])
    if end != "kill":
        with pytest.raises((zyre.PeerGone, zyre.ServiceError)):
            next(ramp)


def test_a_generator_that_waits_for_a_message_frees_the_object_when_its_caller_dies(lan, bench):
    class Door:
        def rings(self):
            yield from bench.subscribe("bell")

        def open(self):
            return "open"

    bench.object(Door())
    phone = lan.node("phone")
    lan.spawn(lambda: list(phone.remote(Door).rings()), on=phone)
    lan.run_for(5)
    lan.kill(phone)
    assert bench.remote(Door).open() == "open"
