"""Functions for callers that are not ordinary peers: pages, devices, and nodes behind a bridge."""

from collections.abc import Iterator
from contextlib import ExitStack

import pytest

import zyre
import zyre.bridge
import zyre.devices
import zyre.web
from tests.bridge.support import new_node
from tests.devices.raw import RawDevice
from tests.support.patience import PATIENCE
from tests.web.page_client import PageClient
from zyre.requests.open_streams import Streams


def add(x: int, y: int) -> int:
    return x + y


def lines(sizes: list[int], fails: bool = False) -> Iterator[str]:
    for size in sizes:
        yield "x" * size
    if fails:
        raise OSError("the disk is gone")


@pytest.mark.slow
def test_a_call_crosses_a_bridge(tmp_path):
    with ExitStack() as stack:
        alice, bob = (new_node(stack, name, groups=["lab"]) for name in ("alice", "bob"))
        near, far = new_node(stack, "near", alice), new_node(stack, "far", bob)
        first = stack.enter_context(zyre.bridge.trunk(near, groups=["lab"], port=0, keys=tmp_path / "a"))
        options = {"port": first.port, "keys": tmp_path / "b", "code": first.code}
        stack.enter_context(zyre.bridge.trunk(far, "127.0.0.1", groups=["lab"], **options))
        alice.wait_for("bob", PATIENCE)
        bob.function(add)
        assert alice.remote(add, timeout=PATIENCE)(1, 2) == 3

        bob.function(lines)
        far_lines = alice.remote(lines, timeout=PATIENCE)
        for sizes in ([], list(range(3000)), [1, 3 << 20, 2, 3, 2 << 20]):  # small messages overtake large ones
            assert [len(line) for line in far_lines(sizes)] == sizes
        failing = far_lines([1], fails=True)
        assert next(failing) == "x"
        with pytest.raises(zyre.ServiceError, match="the disk is gone"):
            next(failing)


@pytest.fixture
def plain_pair(lan):
    """A caller without extensions, and a provider of ``lines``."""
    provider = lan.node("provider")
    caller = lan.node("caller", extensions=())
    provider.function(lines)
    caller.function(lines, name="back")  # a plain node tells its functions only in HELLO
    lan.settle()
    return caller, provider


def test_a_stream_needs_no_reliable_messages(plain_pair):
    caller, provider = plain_pair
    sizes = [1, 3 << 20, *range(2000)]
    assert [len(line) for line in caller.call("lines", sizes)] == sizes
    assert list(provider.call("back", [1, 2])) == ["x", "xx"]


@pytest.mark.parametrize(("count", "lost"), [(5, [2]), (5, [4]), (5, [5]), (5, [3, 4, 5]), (2000, range(3, 2000))])
def test_a_lost_item_is_an_error(plain_pair, monkeypatch, count, lost):
    caller, _ = plain_pair
    on_item = Streams.on_item

    def lose_some(streams, peer, message, content):
        if message.number not in lost:
            on_item(streams, peer, message, content)

    monkeypatch.setattr(Streams, "on_item", lose_some)
    items = caller.call("lines", list(range(count)))
    assert [len(next(items)) for _ in range(lost[0])] == list(range(lost[0]))
    with pytest.raises(zyre.ServiceError) as raised:
        next(items)
    assert raised.value.kind == "StreamBroken"


@pytest.mark.lan
def test_a_device_calls_a_function(port):
    with zyre.Node("hall", port=port) as node, zyre.devices.serve(node, tcp_port=0) as host, RawDevice(host) as device:
        node.function(add, open=True)  # a device without a key is a stranger
        device.send("hello", name="bulb", life="1", groups=[], port=port)
        device.read()
        device.confirmed("request", b'{"x": 1, "y": 2}', n=1, id=1, peer="hall", service="add", timeout=PATIENCE)
        assert device.next()["content"] == [b"3"]


def test_a_page_calls_a_function(port):
    node = zyre.Node("hall", interface="lo", port=port)
    with node, zyre.web.serve(node, groups=["HOME"], functions=["add"], port=0) as site, PageClient(site) as page:
        node.function(add)
        page.read("enter")
        page.send("request", id=1, peer="hall", service="add", content=['{"x": 1, "y": 2}'])
        assert page.read("answer")["content"] == ["3"]
        page.send("request", id=2, peer="hall", service="add", content=['[1, "two"]'])
        assert "y must be int" in page.read("answer")["error"]
