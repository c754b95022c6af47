"""Requests to any one member of a group: ``node.request(..., group=, one=True)``."""

from collections import Counter

import pytest

import zyre
from tests.support.nodes import expect, meeting
from tests.support.patience import PATIENCE


def crew(lan, count, seen):
    """A caller, and members that count their calls."""
    boss = lan.node("boss")
    members = [lan.node(f"worker{number}", groups=["CREW"]) for number in range(count)]
    for member in members:

        def work(request, name=member.name):
            seen[name] += 1
            return request.content[0] if request.content else b""

        member.service("work")(work)
    lan.settle()
    return boss, members


def test_the_members_share_the_requests(lan):
    seen = Counter()
    boss, _ = crew(lan, 3, seen)
    for number in range(9):
        assert boss.request("work", str(number), group="CREW", one=True).content == (str(number).encode(),)
    assert sorted(seen.values()) == [3, 3, 3]
    assert boss.request(service="work", group="CREW", one=True).content == (b"",)


def test_the_next_one_is_asked_if_the_first_cannot_answer(lan):
    seen = Counter()
    boss, members = crew(lan, 2, seen)
    idle = lan.node("idle", groups=["CREW"])  # has no such service
    idle.service("rest")(lambda request: None)
    lan.settle()
    lan.kill(members[0])
    for _ in range(6):
        assert boss.request("work", group="CREW", one=True, timeout=60, retry=True).name == members[1].name
    assert seen == {members[1].name: 6}


@pytest.mark.parametrize("retry", [False, True])
def test_a_service_runs_twice_only_with_retry(lan, retry):
    boss, members = crew(lan, 2, Counter())
    ran = []
    for member in members:
        member.service("pay")(lambda request, member=member: ran.append(member) or lan.sleep(1))

    def pay():
        try:
            return boss.request("pay", group="CREW", one=True, timeout=60, retry=retry)
        except zyre.PeerGone as error:
            return error

    task = lan.spawn(pay)
    lan.run_until(lambda: ran)
    lan.kill(ran[0])
    lan.run_until(lambda: task.finished)
    assert (len(ran), type(task.result)) == ((2, zyre.Reply) if retry else (1, zyre.PeerGone))


def test_silent_members_are_asked_last(lan):
    seen = Counter()
    boss, members = crew(lan, 2, seen)
    lan.suspend(members[0], 300)
    event = boss.recv(60)
    while not isinstance(event, zyre.Evasive):
        event = boss.recv(60)
    assert members[0] in boss.peers
    for _ in range(4):
        assert boss.request("work", group="CREW", one=True, timeout=0.5).name == members[1].name


def test_requests_wait_while_all_members_are_busy(lan):
    boss, (member,) = crew(lan, 1, Counter())
    member.service("slow", at_once=1)(lambda request: lan.sleep(0.1))
    tasks = [lan.spawn(lambda: boss.request("slow", group="CREW", one=True, timeout=60)) for _ in range(70)]
    lan.run_for(30)
    assert all(task.finished for task in tasks)
    assert member.statistics().calls["served"] == 70


def test_an_exception_of_the_service_is_an_answer(lan):
    calls = []
    boss, members = crew(lan, 3, Counter())
    for member in members:
        member.service("fail")(lambda request: calls.append(1) or 1 / 0)
    with pytest.raises(zyre.ServiceError):
        boss.request("fail", group="CREW", one=True)
    assert calls == [1], "a service that has run is not run again elsewhere"


def test_nobody_can_answer(lan):
    boss, _ = crew(lan, 2, Counter())
    with pytest.raises(zyre.NoQuorum) as caught:
        boss.request("sleep", group="CREW", one=True)
    assert isinstance(caught.value.__cause__, zyre.NoSuchService)
    with pytest.raises(zyre.NoQuorum) as caught:
        boss.request("work", group="EMPTY", one=True)
    assert caught.value.__cause__ is None


def test_wrong_arguments_are_refused(lan):
    boss, members = crew(lan, 1, Counter())
    with pytest.raises(zyre.UsageError, match="one=True"):
        boss.request("work", group="CREW")
    with pytest.raises(zyre.UsageError, match="group="):
        boss.request(members[0], "work", one=True)
    with pytest.raises(TypeError, match="peer and a service"):
        boss.request("work")
    assert boss.request(peer=members[0], service="work").name == "worker0"


def test_in_a_task():
    import asyncio

    async def ask(port):
        async with zyre.AsyncNode("carol", port=port, interface="lo") as carol:
            await anext(carol.stream().of(zyre.Join))
            return await carol.request("work", [1, 2], codec="json", group="CREW", one=True, timeout=PATIENCE)

    from tests.peers.harness import unused_port

    port = unused_port()
    with meeting("dave", port=port, groups=["CREW"]) as dave:
        dave.service("work", codec="json")(lambda request: sum(request.json()))
        assert asyncio.run(ask(port)).json() == 3
        expect(dave, zyre.Exit)
