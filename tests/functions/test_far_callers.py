"""Functions for callers that are not ordinary peers: pages, devices, and nodes behind a bridge."""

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


def add(x: int, y: int) -> int:
    return x + y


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


@pytest.mark.lan
def test_a_device_calls_a_function(port):
    with zyre.Node("hall", port=port) as node, zyre.devices.serve(node, tcp_port=0) as host, RawDevice(host) as device:
        node.function(add)
        device.send("hello", name="bulb", life="1", groups=[], port=port)
        device.read()
        device.confirmed("request", b'{"x": 1, "y": 2}', n=1, id=1, peer="hall", service="add", timeout=PATIENCE)
        assert device.next()["content"] == [b"3"]


def test_a_page_calls_a_function(port):
    node = zyre.Node("hall", interface="lo", port=port)
    with node, zyre.web.serve(node, groups=["HOME"], port=0) as site, PageClient(site) as page:
        node.function(add)
        page.read("enter")
        page.send("request", id=1, peer="hall", service="add", content=['{"x": 1, "y": 2}'])
        assert page.read("answer")["content"] == ["3"]
        page.send("request", id=2, peer="hall", service="add", content=['[1, "two"]'])
        assert "y must be int" in page.read("answer")["error"]
