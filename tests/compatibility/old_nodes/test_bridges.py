"""Bridges give no service to a node with another protocol, whether it is a bridge itself or only next to one."""

import re
import sys
from contextlib import ExitStack

import pytest

import zyre
import zyre.bridge
from tests.compatibility.old_nodes.other_process import why_no_file
from tests.support.nodes import expect, until, unused_port
from tests.support.patience import PATIENCE

pytestmark = [pytest.mark.slow, pytest.mark.lan]


@pytest.fixture(autouse=True)
def without_delay(monkeypatch):
    """The tests wait for the peers themselves."""
    monkeypatch.setattr(sys.modules["zyre.bridge.trunk"], "_DISCOVERY_DELAY", 0)


@pytest.fixture
def far():
    """A node at another site."""
    with zyre.Node("far", port=unused_port(), interface="lo", groups=["LAB"]) as node:
        yield node


@pytest.fixture
def bridged(new, far, tmp_path):
    """The far node, after a trunk has connected it to the new node, and so to the site of the other node."""
    with ExitStack() as stack:
        listening = stack.enter_context(zyre.bridge.trunk(new, groups=["LAB"], port=0, keys=tmp_path / "new"))
        options = {"groups": ["LAB"], "port": listening.port, "keys": tmp_path / "far", "code": listening.code}
        stack.enter_context(zyre.bridge.trunk(far, "127.0.0.1", **options))
        until(lambda: "other" in far.peers and "far" in new.peers)
        yield far


@pytest.mark.parametrize("listener", ["far", "other"])
def test_trunks_do_not_connect_and_both_say_where_to_upgrade(listener, far, other, tmp_path):
    other.run(f"""
        import functools, zyre.bridge
        sys.modules["zyre.bridge.trunk"]._DISCOVERY_DELAY = 0
        begin = functools.partial(zyre.bridge.trunk, node, groups=["LAB"], keys={str(tmp_path / "other")!r})
    """)
    options = {"groups": ["LAB"], "keys": tmp_path / "far"}
    if listener == "far":
        trunk = zyre.bridge.trunk(far, port=0, **options)
        other.run(f"trunk = stack.enter_context(begin('127.0.0.1', port={trunk.port}, code={trunk.code!r}))")
    else:
        port, code = other.get("trunk = stack.enter_context(begin(port=0)); trunk.port, trunk.code")
        trunk = zyre.bridge.trunk(far, "127.0.0.1", port=port, code=code, **options)
    with trunk:
        place = "there" if other.protocol == 1 else "here"
        until(lambda: re.search(f"'other'.* upgrade zyre {place}", trunk.problem), "the advice")
        if listener == "far":
            other.run("until(lambda: 'update zyre on this side' in trunk.problem or 'upgrade' in trunk.problem)")
        assert not far.peers
        assert other.get("len(node.peers)") == 0


def test_shouts_and_whispers_cross_a_bridge(bridged, other):
    bridged.shout("LAB", "to all")
    bridged.whisper("other", "to one")
    texts = other.get("[one.text for one in node.stream().of(zyre.Shout, zyre.Whisper).timeout(PATIENCE).take(2)]")
    assert texts == ["to all", "to one"]
    other.run("node.shout('LAB', 'answer')")
    assert expect(bridged, zyre.Shout).text == "answer"


@pytest.mark.parametrize("program", ["node.function(name='add')(lambda: 3)"], ids=["provider"])
def test_the_other_node_runs_nothing_for_a_far_node(bridged, other, tmp_path):
    assert "add" in bridged.peers["other"].headers.values()
    for call in (
        lambda: bridged.request("other", "read", timeout=PATIENCE),
        lambda: bridged.remote("add", timeout=0.1)(),
        lambda: list(bridged.ask("LAB", "read", quorum=2, timeout=0.1)),
    ):
        with pytest.raises(zyre.CallError, match=re.escape(other.notice)):
            call()
    (tmp_path / "film").write_text("film")
    assert why_no_file(bridged, "other", tmp_path / "film", other).endswith(other.notice)
    bridged.shout("LAB", "the end")
    other.run("until(lambda: any(frames[-1].endswith(b'the end') for frames in received))")
    assert not other.get("[frame for frames in received for frame in frames if frame[:4] in (b'ZYC\\1', b'ZYS\\1')]")


def test_a_far_node_runs_nothing_for_the_other_node(bridged, other):
    ran = []
    bridged.service("read")(ran.append)
    assert other.get("[reply.text for reply in node.ask('LAB', 'read', timeout=0.3)]") == []
    other.run("node.shout('LAB', 'the end')")
    expect(bridged, zyre.Shout, content=(b"the end",))
    assert not ran
