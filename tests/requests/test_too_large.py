"""A request or reply that is refused for its size ends its call at once."""

import pytest

import zyre
from tests.support import loops
from tests.support.loops import LOOPS
from tests.support.nodes import meeting
from tests.support.patience import PATIENCE

SMALL = zyre.NodeConfig(limits=zyre.Limits.within("16 MB"), timing=zyre.Timing(request=PATIENCE))
LARGE = bytes(5 << 20)
TOO_LARGE = r"(request|reply) of 5,242,\d+ bytes is too large.*Limits.unfinished_bytes"


@pytest.mark.parametrize("seconds", [0, 3], ids=["a quick reply", "a late reply, which is a reliable message"])
def test_a_reply(lan, seconds, caplog):
    desk, camera = lan.node("desk", config=SMALL), lan.node("camera")
    lan.settle()
    camera.service("photo")(lambda request: lan.sleep(seconds) or (LARGE if request.text == "full" else "small"))
    for _ in range(2):
        with pytest.raises(zyre.ServiceError, match=TOO_LARGE) as caught:
            desk.request(camera, "photo", "full", timeout=10)
        assert caught.value.kind == "MessageTooLarge"
    assert sum("service 'photo', called by desk" in message for message in caplog.messages) == 2
    assert desk.request(camera, "photo", "preview", timeout=10).text == "small"


def test_a_request_to_a_peer_and_to_a_group(lan):
    desk = lan.node("desk")
    small, large = lan.node("small", config=SMALL, groups=["G"]), lan.node("large", groups=["G"])
    lan.settle()
    for node in (small, large):
        node.service("store")(lambda request: "stored")
    with pytest.raises(zyre.ServiceError, match=TOO_LARGE):
        desk.request(small, "store", LARGE, retry=True)
    answers = desk.ask("G", "store", LARGE, timeout=30)
    assert [reply.name for reply in answers] == ["large"]
    assert [error.peer for error in answers.errors] == [small.uuid]


def test_a_late_reply_with_more_frames_than_a_reliable_message_has(lan):
    desk, robot = lan.node("desk"), lan.node("robot")
    lan.settle()
    robot.service("list")(lambda request: lan.sleep(3) or [b"x"] * 70_000)
    assert len(desk.request(robot, "list", timeout=10).content) == 70_000


@pytest.mark.lan
def test_between_real_nodes():
    with meeting("desk", "camera", config=SMALL) as (desk, camera):
        camera.service("photo")(lambda request: LARGE)
        for content in (b"", LARGE, b""):
            with pytest.raises(zyre.ServiceError, match=TOO_LARGE):
                desk.request(camera, "photo", content)


@pytest.mark.lan
@pytest.mark.parametrize("loop", LOOPS)
async def test_in_an_event_loop(loop):
    async with loops.meeting(config=SMALL) as (alice, bob):
        alice.service("photo")(lambda request: LARGE)
        with pytest.raises(zyre.ServiceError, match=TOO_LARGE):
            await bob.request(alice, "photo")
