"""The timeout of a new node's first call includes the wait for discovery, also if some peer is paused."""

import asyncio
from contextlib import suppress

import pytest

import zyre
from tests.support.patience import PATIENCE
from zyre.services.meeting.search import FirstPeers


@pytest.fixture
def client(lan):
    """A new node. Its server knows a member of the group that does not answer."""
    server, paused = lan.node("server", groups=["crew"]), lan.node("paused", groups=["crew"])
    server.function(abs)
    server.service("echo")(lambda request: request.content)
    server.service("slow")(lambda request: lan.sleep(10))
    lan.run_for(5)
    lan.stall(paused, 30)
    return lan.node("client")


REQUESTS = {
    "remote": lambda node: node.remote("abs", timeout=1)(-2),
    "remote to all": lambda node: node.remote("abs", timeout=1, all=True)(-2),
    "remote in a group": lambda node: node.remote("abs", timeout=1, group="crew")(-2),
    "request": lambda node: node.request("server", "echo", b"x", timeout=1),
    "request to one": lambda node: node.request("echo", b"x", group="crew", one=True, timeout=1),
    "ask": lambda node: list(node.ask("crew", "echo", b"x", timeout=1)),
    "ask of a group": lambda node: list(node.group("crew").ask("echo", b"x", timeout=1)),
}
WAITS = {
    "missing function": lambda node: node.remote("missing", timeout=1)(),
    "paused receiver": lambda node: node.request("paused", "echo", timeout=1),
    "wait_for": lambda node: node.wait_for("paused", timeout=1),
    "recv": lambda node: node.recv(timeout=1),
    "subscription": lambda node: node.subscribe("a/*").get(timeout=1),
    "members": lambda node: node.group("crew").wait_for(2, timeout=1),
    "leader": lambda node: node.group("crew").leader(timeout=1),
    "lock": lambda node: (node.join("crew"), node.group("crew").lock("door").acquire(timeout=1)),
    "state": lambda node: node.state("crew").sync(timeout=1),
    "log": lambda node: node.eventlog("crew").wait_complete(timeout=1),
    "reader": lambda node: node.eventlog("crew").read().get(timeout=1),
    "clock": lambda node: node.clock.wait(timeout=1),
}


@pytest.mark.parametrize("name", REQUESTS)
def test_a_request_is_answered_in_time_and_the_next_one_at_once(lan, client, name):
    for seconds in (1, 0.1):
        began = lan.now
        assert REQUESTS[name](client)
        assert lan.now - began < seconds


@pytest.mark.parametrize("name", WAITS)
def test_a_wait_ends_in_time(lan, client, name):
    began = lan.now
    with suppress(zyre.Timeout, zyre.NoSuchFunction, zyre.InvalidPeer):
        WAITS[name](client)
    assert lan.now - began < 1.1


def test_the_error_names_the_whole_timeout(lan, client):
    began = lan.now
    with pytest.raises(zyre.RequestTimeout, match="within 1 s"):
        client.request("slow", group="crew", one=True, timeout=1)
    assert lan.now - began < 1.1


def test_a_request_does_not_overtake_a_message_that_still_waits(lan, client):
    client.shout_nowait("crew", "first")
    began = lan.now
    with pytest.raises(zyre.RequestTimeout, match="was not sent"):
        client.request("server", "echo", timeout=1)
    assert lan.now - began < 1.1


def test_a_shout_after_a_hurried_call_still_waits_for_the_paused_member(lan):
    server, paused = lan.node("server"), lan.node("paused", groups=["crew"])
    server.function(abs)
    lan.run_for(5)
    lan.stall(paused, 2)
    client = lan.node("client")
    assert client.remote("abs", timeout=1)(-2) == 2
    assert client.shout("crew", "x") == 1


async def answers_of(node):
    return [reply async for reply in node.ask("crew", "echo", b"x", timeout=2)]


@pytest.mark.slow
@pytest.mark.parametrize(
    "call",
    [
        lambda node: node.remote("abs", timeout=2)(-2),
        lambda node: node.request("server", "echo", b"x", timeout=2),
        answers_of,
    ],
    ids=["remote", "request", "ask"],
)
def test_tasks_are_answered_although_discovery_never_ends(call, port, monkeypatch):
    monkeypatch.setattr(FirstPeers, "_expects_more", lambda self, group, name: True)

    async def main():
        async with zyre.AsyncNode("client", interface="lo", port=port) as client, asyncio.timeout(PATIENCE):
            return await asyncio.gather(call(client), call(client))

    with zyre.Node("server", interface="lo", port=port, groups=["crew"]) as server:
        server.function(abs)
        server.service("echo")(lambda request: request.content)
        assert all(asyncio.run(main()))
