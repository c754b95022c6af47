"""The members of an object, and the order of its calls, in the simulator."""

import numpy as np
import pytest

import zyre
from tests.objects.supplies import OverVoltage, Reading, Supply


def test_methods_and_properties_are_typed(psu, supply):
    assert psu.set(3.3) == psu.set(volts=3.3) == Reading(3.3)
    assert (psu.volts, psu.label("a"), psu.model, psu.model) == (3.3, "a", "PS-1", "PS-1")
    assert supply.log.count("model") == 1
    psu.limit = 5
    with pytest.raises(OverVoltage) as raised:
        psu.set(9)
    assert (raised.value.limit, psu.limit, psu.volts) == (5, 5, 3.3)


def test_a_call_by_name_has_the_member_as_its_first_argument(desk):
    assert desk.call("psu", "set", 2, seconds=0) == {"volts": 2, "unit": "V"}
    desk.call("psu", "limit", 7)
    assert [desk.call("psu", "volts"), desk.call("psu", "limit")] == [2, 7]
    with pytest.raises(AttributeError, match=r"node.remote\(CLASS, name='psu'\)"):
        desk.remote("psu").set(1)


def test_the_class_gives_the_default_name_and_a_stub_may_have_fewer_members(lan):
    class Camera:
        def flip(self, picture: np.ndarray, times: int = 1) -> np.ndarray:
            return picture[::-1] * times

        def focus(self): ...

    node = lan.node("one")
    node.object(Camera())

    class Camera:
        def flip(self, picture: np.ndarray, times: int = 2) -> np.ndarray: ...

    for caller in (node, lan.node("two")):
        assert caller.remote(Camera).flip(np.arange(3)).tolist() == [4, 2, 0]


@pytest.mark.parametrize(
    ("arguments", "text"),
    [
        ((), "must name one of its members: label, limit"),
        ((5,), "must name one of its members"),
        (("sett", 1), "did you mean 'set'"),
        (("set", "high"), "volts"),
        (("volts", 1), "read-only"),
        (("on_change", 1), "callback"),
        *[((name,), "no method or property") for name in ("_reset", "__init__", "serial", "load", "set.__func__")],
    ],
)
def test_the_provider_refuses_all_but_its_public_members(desk, supply, arguments, text):
    with pytest.raises(zyre.InvalidArguments, match=text):
        desk.call("psu", *arguments)
    assert supply.log == []


def test_a_proxy_refuses_what_would_not_reach_the_object(psu):
    with pytest.raises(AttributeError, match="make it a property"):
        psu.serial  # noqa: B018
    for name in ("serial", "volts", "set", "_volts"):
        with pytest.raises(AttributeError):
            setattr(psu, name, 1)
    with pytest.raises(zyre.InvalidArguments, match=r"psu\.set"):
        psu.set("high")
    assert (repr(psu), "ramp" in dir(psu)) == ("<remote Supply 'psu'>", True)


def test_wrong_uses_name_their_remedy(bench, supply):
    class Later:
        async def wait(self): ...

    for use, text in [
        (lambda: bench.object(Supply), r"Supply\(\.\.\.\)"),
        (lambda: bench.object(Reading(1)), "no public method"),
        (lambda: bench.object(Later()), "AsyncNode"),
        (lambda: bench.object(Supply(), name="psu"), "replace=True"),
        (lambda: bench.remote(Supply, all=True), "one provider"),
        (lambda: bench.call(Supply), "node.remote"),
    ]:
        with pytest.raises(zyre.UsageError, match=text):
            use()


def test_a_proxy_never_calls_a_function_and_an_object_takes_no_jobs(lan, bench, desk, supply):
    calls = []
    bench.function(lambda *args: calls.append(args), name="Supply")
    with pytest.raises(zyre.NoSuchFunction, match="plain function"):
        desk.remote(Supply).set(1)
    ticket = desk.jobs(lambda member, volts: None, name="psu").put("set", 1)
    lan.run_for(10)
    assert ticket.cancel()
    assert calls == supply.log == []


@pytest.mark.parametrize(("at_once", "log"), [(1, "begin end " * 3), (2, "begin begin end")])
def test_calls_run_one_at_a_time_unless_the_object_allows_more(lan, bench, at_once, log):
    supply = bench.object(Supply(lan.sleep), at_once=at_once)
    callers = [bench, lan.node("a"), lan.node("b")]
    lan.settle()
    lan.run_for(5)
    tasks = [lan.spawn(lambda one: one.remote(Supply).set(1, seconds=1), one) for one in callers]
    lan.run_until(lambda: all(task.finished for task in tasks))
    assert " ".join(supply.log).startswith(log.strip())


def test_a_method_that_hangs_fails_the_calls_of_its_own_object_only(lan, bench, desk, psu, supply, caplog):
    bench.object(Supply(), name="other")
    with pytest.raises(zyre.RequestTimeout):
        psu.set(1, seconds=100)
    lan.run_for(30)
    with pytest.raises(zyre.ServiceBusy, match="stuck"):
        psu.set(2)
    assert desk.remote(Supply, name="other").volts == 0
    assert "'psu' still runs" in caplog.text
    assert "supplies.py" in caplog.text
    lan.run_for(100)
    assert (psu.volts, supply.log) == (1, ["begin", "end"])


def test_a_method_that_calls_its_own_proxy_is_told_of_the_deadlock(bench):
    class Loop:
        def outer(self):
            return bench.remote(Loop, timeout=1).outer()

    bench.object(Loop())
    with pytest.raises(zyre.ServiceError, match="deadlock"):
        bench.remote(Loop).outer()
