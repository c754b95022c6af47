"""A generator ends with its caller even while it waits, and a plain function can ask whether it was cancelled."""

import pytest

import zyre
from tests.support.nodes import meeting, until
from tests.support.patience import PATIENCE


def never():
    """No node offers this function."""


#: Each of these waits for an item that never comes.
WAITS = {
    "subscription": lambda node: node.subscribe("alarm"),
    "state": lambda node: node.state("G").changes(),
    "event log": lambda node: node.eventlog("G").read(),
    "group": lambda node: node.group("H").changes(),
    "stream": lambda node: node.stream().of(zyre.Shout),
    "jobs": lambda node: node.jobs("G"),
    "remote generator": lambda node: node.call("quiet"),
}


def offer_alarms(node, wait):
    """Returns the list in which the generators note their ends."""
    ended = []

    @node.function
    def quiet():
        yield from node.subscribe("alarm")

    @node.function(at_once=1)
    def alarms():
        try:
            yield "all quiet"
            for _ in WAITS[wait](node):
                pass
        finally:
            ended.append(node.call("add", 1, 2))

    node.function(lambda x, y: x + y, name="add")
    return ended


@pytest.mark.parametrize("wait", WAITS)
@pytest.mark.parametrize("end", ["close", "kill", "cut"])
def test_a_waiting_generator_ends_with_its_caller(lan, wait, end, caplog):
    house, phone = lan.node("house"), lan.node("phone")
    ended = offer_alarms(house, wait)
    alarms = phone.call("alarms")
    assert next(alarms) == "all quiet"
    lan.run_for(3)
    assert ended == []
    {"close": alarms.close, "kill": lambda: lan.kill(phone), "cut": lambda: lan.partition(phone)}[end]()
    lan.run_until(lambda: ended == [3], within=1 if end == "close" else 60)
    assert next(house.call("alarms")) == "all quiet"
    assert "raised an exception" not in caplog.text


@pytest.mark.parametrize("wait", ["subscription", "jobs"])
def test_a_waiting_generator_of_a_real_node_frees_its_place(wait):
    with meeting("house", "phone") as (house, phone):
        ended = offer_alarms(house, wait)
        for _ in range(5):
            assert next(phone.remote("alarms", timeout=PATIENCE)()) == "all quiet"
        until(lambda: ended == [3] * 5)


def test_the_finally_of_an_interrupted_generator_may_wait_for_a_message(lan):
    house, got = lan.node("house"), []

    @house.function
    def alarms():
        news = house.subscribe("alarm")
        try:
            yield "all quiet"
            news.get()
        finally:
            got.append(news.get().value)

    phone = lan.node("phone")
    items = phone.call("alarms")
    next(items)
    items.close()
    lan.run_for(1)
    phone.publish("alarm", "off")
    lan.run_until(lambda: got == ["off"])


@pytest.mark.parametrize("end", ["timeout", "kill", "job", "named job"])
def test_a_plain_function_learns_of_its_cancellation(lan, end):
    worker, boss, steps = lan.node("worker"), lan.node("boss"), []

    @worker.function
    def search(job=None) -> None:
        while not zyre.cancelled() and len(steps) < 1000:
            steps.append("step")
            lan.sleep(0.1)
        steps.append("end")

    if end == "timeout":
        with pytest.raises(zyre.RequestTimeout):
            boss.remote(search, timeout=3)()
    elif end == "kill":
        lan.spawn(boss.remote(search, timeout=500), on=boss)
        lan.run_until(lambda: len(steps) > 5)
        lan.kill(boss)
    else:
        lan.spawn(lambda: worker.jobs("G").work(search), on=worker)
        ticket = boss.jobs(search).put() if end == "job" else boss.jobs("G").put("work")
        lan.run_until(lambda: len(steps) > 5)
        ticket.cancel()
    lan.run_until(lambda: steps[-1] == "end", within=20)
    assert len(steps) > 5
    assert not zyre.cancelled()


def test_a_function_that_has_stopped_at_the_timeout_sends_no_partial_result(lan):
    """If the caller's timer were late, it would take the partial result for the whole one."""
    worker, boss = lan.node("worker"), lan.node("boss")

    @worker.function
    def search() -> str:
        while not zyre.cancelled():
            lan.sleep(0.1)
        return "half"

    with pytest.raises(zyre.RequestTimeout):
        boss.remote(search, timeout=3)()
    lan.run_for(2)
    assert "late" not in boss.statistics().calls
