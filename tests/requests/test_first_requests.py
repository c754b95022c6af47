"""The first request of a node reaches the peers that are present."""

import pytest

import zyre
from tests.support.loops import LOOPS


@pytest.mark.parametrize("to_all", [True, False])
def test_a_new_node_asks_a_group(lan, to_all):
    for name in ("ada", "bob"):
        lan.node(name, groups=["CREW"]).service("ping")(lambda request: "pong")
    lan.run_for(5)
    node = lan.node("short")
    replies = node.ask("CREW", "ping").all() if to_all else [node.request("ping", group="CREW", one=True)]
    assert [reply.text for reply in replies] == ["pong"] * (1 + to_all)


@pytest.mark.parametrize("loop", LOOPS)
@pytest.mark.parametrize("way", ["all", "one", "name"])
async def test_a_new_node_asks_in_a_task(port, loop, way):
    with zyre.Node("ada", groups=["CREW"], port=port, interface="lo") as ada:
        ada.service("ping")(lambda request: "pong")
        async with zyre.AsyncNode(port=port, interface="lo") as node:
            if way == "all":
                (reply,) = await node.ask("CREW", "ping").all()
            elif way == "one":
                reply = await node.request("ping", group="CREW", one=True)
            else:
                reply = await node.request("ada", "ping")
    assert reply.text == "pong"
